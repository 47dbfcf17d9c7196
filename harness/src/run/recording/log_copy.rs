//! Copies a node's live log into the run's directory, without secrets.
//!
//! The copy has its own `node.times`, because redaction changes the lengths of lines.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use growler_results::text::redaction::stream::OutputRedactor;

use super::line_file::LineFile;

const PIECE_BYTES: u64 = 64 << 10;
/// How many of the last bytes that were read are compared again, to notice that the log was replaced.
const OVERLAP_BYTES: usize = 64;

pub(super) struct LogCopy {
    live: PathBuf,
    path: PathBuf,
    times: LineFile,
    progress: Progress,
    /// After the first error, nothing more is copied.
    error: Option<io::Error>,
}

#[derive(Default)]
struct Progress {
    file: Option<File>,
    redactor: OutputRedactor,
    /// The number of bytes read, and the last of them.
    read: u64,
    overlap: Vec<u8>,
    written: u64,
    /// The time and the length in the last line of `node.times`.
    timed: (u64, u64),
    /// When the line that the redactor holds back began.
    held_since_ns: Option<u64>,
}

impl LogCopy {
    /// Will copy `node.log` from the directory `live` to the directory `kept`.
    pub(super) fn new(live: &Path, kept: &Path) -> Self {
        let (live, path) = (live.join("node.log"), kept.join("node.log"));
        let times = LineFile::new(kept.join("node.times"));
        Self { live, path, times, progress: Progress::default(), error: None }
    }

    /// Copies the log up to `length`, which it had at the time `ns`.
    pub(super) fn advance(&mut self, length: u64, ns: u64) {
        if self.error.is_none() {
            self.error = self.copy(length, ns).err();
        }
    }

    /// Copies the rest, and empties the live log for the next window of a watch. As with logrotate's `copytruncate`, a line that
    /// is written between the two steps is lost. Returns notes on the files that could not be written.
    pub(super) fn finish(mut self, now_ns: impl Fn() -> u64) -> Vec<String> {
        // The second round copies what was logged during the first.
        for _ in 0..2 {
            let Ok(metadata) = self.live.metadata() else { break };
            self.advance(metadata.len(), now_ns());
        }
        let emptied = match File::options().write(true).open(&self.live) {
            Err(e) if e.kind() == ErrorKind::NotFound => Ok(()),
            log => log.and_then(|log| log.set_len(0)),
        };
        // A log that never grew has no times.
        let _ = fs::remove_file(self.live.with_extension("times"));

        let rest = self.progress.redactor.finish();
        let ns = self.progress.held_since_ns.unwrap_or_else(&now_ns);
        let error = self.error.take().or_else(|| self.write(&rest, ns).and(emptied).err());
        self.time(ns, self.progress.written);
        let note =
            error.map(|e| format!("cannot write {}, so the log is incomplete: {e}", self.path.display()));
        note.into_iter().chain(self.times.note()).collect()
    }

    fn copy(&mut self, length: u64, ns: u64) -> io::Result<()> {
        let live = File::open(&self.live)?;
        let mut overlap = vec![0; self.progress.overlap.len()];
        let start = self.progress.read - overlap.len() as u64;
        if live.read_exact_at(&mut overlap, start).is_err() || overlap != self.progress.overlap {
            // The log was truncated or replaced. Going on at the old offset could copy the second half of a secret.
            self.progress = Progress::default();
            self.times.clear();
        }
        if self.progress.file.is_none() {
            self.path.parent().map(fs::create_dir_all).transpose()?;
            self.progress.file = Some(File::create(&self.path)?);
        }

        while self.progress.read < length {
            let mut piece = vec![0; (length - self.progress.read).min(PIECE_BYTES) as usize];
            let count = live.read_at(&mut piece, self.progress.read)?;
            if count == 0 {
                break;
            }
            self.progress.read += count as u64;
            self.progress.overlap = piece[count.saturating_sub(OVERLAP_BYTES)..count].to_vec();
            let redacted = self.progress.redactor.push(&piece[..count]);
            self.write(&redacted, ns)?;
        }
        self.time(ns, self.progress.written);
        if self.progress.redactor.is_holding() {
            self.progress.held_since_ns.get_or_insert(ns);
        }
        Ok(())
    }

    /// Appends bytes that were complete at the time `ns`.
    fn write(&mut self, bytes: &[u8], ns: u64) -> io::Result<()> {
        let Some(file) = self.progress.file.as_mut().filter(|_| !bytes.is_empty()) else { return Ok(()) };
        file.write_all(bytes)?;
        // A line has the time of its first byte: a dying node may not finish its last one.
        if let Some(began_ns) = self.progress.held_since_ns.take().filter(|began_ns| *began_ns < ns) {
            self.time(began_ns, self.progress.written + 1);
        }
        self.progress.written += bytes.len() as u64;
        Ok(())
    }

    /// Records that the copy had this length at the time `ns`. Times and lengths must both increase.
    fn time(&mut self, ns: u64, length: u64) {
        let (last_ns, last_length) = self.progress.timed;
        if length > last_length {
            let ns = ns.max(last_ns + 1);
            self.progress.timed = (ns, length);
            self.times.append(&format!("{ns} {length}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copy_lacks_secrets_keeps_the_times_of_lines_and_follows_a_replaced_log() {
        crate::spec::secrets::register_commands(["--password Copied-secret-7"]);
        let [live, kept] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let mut copy = LogCopy::new(live.path(), kept.path());
        let mut log = |text: &str, ns| {
            fs::write(live.path().join("node.log"), text).unwrap();
            copy.advance(text.len() as u64, ns);
        };
        let files =
            || ["node.log", "node.times"].map(|name| fs::read_to_string(kept.path().join(name)).unwrap());

        log("up\nas Copied-se", 10);
        assert_eq!(files(), ["up\n", "10 3\n"]);
        log("up\nas Copied-secret-7\n", 20);
        assert_eq!(files(), ["up\nas REDACTED\n", "10 3\n11 4\n20 15\n"]);

        log("another log, with Copied-secret-7\nbye", 30);
        assert_eq!(copy.finish(|| 40), [""; 0]);
        assert_eq!(files(), ["another log, with REDACTED\nbye", "30 27\n31 30\n"]);
        assert_eq!(fs::read(live.path().join("node.log")).unwrap(), b"");
    }
}
