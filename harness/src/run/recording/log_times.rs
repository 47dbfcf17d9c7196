//! Timestamps node logs on the run's clock: `nodes/NODE/node.times`.
//!
//! A line `NS BYTES` says that `node.log` had reached that length at that time. Nodes write straight to their logs and
//! only the length is watched, so nothing here can block a node or lose its last lines.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use super::line_file::LineFile;
use crate::clock::RunClock;

const POLL_NS: u64 = 10_000_000;
/// The least time between two lines of `node.times` doubles after each this many lines, about a megabyte. For a node
/// that never stops logging, it is 80 ms after an hour, and the file stays below 10 MB in a day.
const LINES_PER_DOUBLING: u64 = 50_000;

type Growths = Sender<(String, u64, u64)>;

/// The thread that polls the length of each node's log and writes `node.times`. It runs until this is stopped or dropped.
pub(crate) struct LogTimes {
    stop: Sender<()>,
    /// A thread, since a busy runtime would make the times late.
    thread: io::Result<JoinHandle<Vec<String>>>,
}

impl LogTimes {
    /// Starts watching the nodes' logs below `logs`, which need not exist yet.
    pub(crate) fn start(logs: &Path, nodes: &[String], clock: RunClock) -> Self {
        Self::reporting_to(logs, nodes, clock, None)
    }

    /// Like `start`, and also sends `grown` the node, the length and the time when a log appears, and for each line of
    /// `node.times`.
    pub(super) fn reporting_to(
        logs: &Path,
        nodes: &[String],
        clock: RunClock,
        grown: Option<&Growths>,
    ) -> Self {
        let log = |node: &String| Log {
            grown: grown.map(|to| (node.clone(), to.clone())),
            ..Log::new(&logs.join(node))
        };
        let mut logs: Vec<_> = nodes.iter().map(log).collect();
        let (stop, stopped) = channel();
        let thread = thread::Builder::new().name("log-times".to_owned()).spawn(move || {
            loop {
                let is_last =
                    stopped.recv_timeout(Duration::from_nanos(POLL_NS)) != Err(RecvTimeoutError::Timeout);
                for log in &mut logs {
                    // Read the length before the clock, so that the time is never earlier than the write.
                    if let Ok(metadata) = log.path.metadata() {
                        log.observe(metadata.len(), clock.now_ns());
                    }
                }
                if is_last {
                    logs.iter_mut().for_each(Log::flush);
                    return logs.iter().filter_map(|log| log.times.note()).collect();
                }
            }
        });
        Self { stop, thread }
    }

    /// Polls the logs one last time, and stops. Returns notes on the files that could not be written.
    pub(crate) fn stop(self) -> Vec<String> {
        drop(self.stop);
        match self.thread {
            // The panic hook reports a panic.
            Ok(thread) => thread.join().unwrap_or_default(),
            Err(e) => vec![format!("cannot timestamp the nodes' logs: {e}")],
        }
    }
}

struct Log {
    path: PathBuf,
    times: LineFile,
    exists: bool,
    length: u64,
    /// When the log reached `length`. `None` once that has been written to `node.times`.
    pending_ns: Option<u64>,
    lines: u64,
    /// No line is written before this time.
    next_ns: u64,
    /// The node's name, and who is told when its log has grown.
    grown: Option<(String, Growths)>,
}

impl Log {
    fn new(directory: &Path) -> Self {
        let (path, times) = (directory.join("node.log"), LineFile::new(directory.join("node.times")));
        Self { path, times, exists: false, length: 0, pending_ns: None, lines: 0, next_ns: 0, grown: None }
    }

    fn observe(&mut self, length: u64, now_ns: u64) {
        if !std::mem::replace(&mut self.exists, true) {
            self.report(now_ns);
        }
        if length < self.length {
            // The node truncated its log: the times are those of lines that are gone.
            self.times.clear();
            (self.length, self.pending_ns, self.lines) = (0, None, 0);
        }
        if length > self.length {
            (self.length, self.pending_ns) = (length, Some(now_ns));
        }
        if self.pending_ns.is_some() && now_ns >= self.next_ns {
            self.flush();
            self.next_ns = now_ns + (POLL_NS << (self.lines / LINES_PER_DOUBLING).min(20));
        }
    }

    fn flush(&mut self) {
        if let Some(ns) = self.pending_ns.take() {
            self.times.append(&format!("{ns} {}", self.length));
            self.lines += 1;
            self.report(ns);
        }
    }

    fn report(&self, ns: u64) {
        if let Some((node, grown)) = &self.grown {
            // A receiver that could not start is reported when it is stopped.
            let _ = grown.send((node.clone(), self.length, ns));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn times(directory: &Path) -> String {
        fs::read_to_string(directory.join("node.times")).unwrap()
    }

    #[test]
    fn only_growth_is_recorded_and_truncation_starts_over() {
        let directory = tempfile::tempdir().unwrap();
        let mut log = Log::new(directory.path());
        for (length, poll) in [(0, 1), (7, 2), (7, 3), (30, 4)] {
            log.observe(length, poll * POLL_NS);
        }
        assert_eq!(times(directory.path()), "20000000 7\n40000000 30\n");
        log.observe(5, 5 * POLL_NS);
        assert_eq!(times(directory.path()), "50000000 5\n");
    }

    #[test]
    fn a_chatty_node_gets_fewer_lines_and_its_last_one_keeps_its_time() {
        let directory = tempfile::tempdir().unwrap();
        let mut log = Log { lines: 3 * LINES_PER_DOUBLING, ..Log::new(directory.path()) };
        for poll in 1..=40 {
            log.observe(poll.min(12), poll * POLL_NS);
        }
        assert_eq!(times(directory.path()), "10000000 1\n90000000 9\n120000000 12\n");
    }

    #[test]
    fn the_last_bytes_get_a_time_and_a_failure_is_a_note() {
        let logs = tempfile::tempdir().unwrap();
        let [n1, n2] = ["n1", "n2"].map(|node| logs.path().join(node));
        fs::create_dir(&n1).unwrap();
        fs::create_dir_all(n2.join("node.times")).unwrap();
        let watching = LogTimes::start(logs.path(), &["n1", "n2", "n3"].map(String::from), RunClock::start());
        for directory in [&n1, &n2] {
            fs::write(directory.join("node.log"), "bye\n").unwrap();
        }
        let notes = watching.stop();
        assert!(times(&n1).ends_with(" 4\n"));
        assert!(notes.len() == 1 && notes[0].contains("n2/node.times"), "{notes:?}");
    }
}
