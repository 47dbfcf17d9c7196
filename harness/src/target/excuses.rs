//! Which exits and alarms of a node are due to a disk fault. They are no crashes, and are reported as notes.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use growler_nemesis::Exit;
use growler_nemesis::cluster::{DiskEvent, NodeName};
use parking_lot::Mutex;

/// An exit is timed by the thread that reaps the process, which may be this late. The nemesis still reports a restarted process
/// that dies so soon.
const REAPED_WITHIN: Duration = Duration::from_millis(250);

/// A time during which a node may fail.
#[derive(Debug)]
struct Period {
    from: Instant,
    until: Option<Instant>,
    /// The bytes of the node's log that were written meanwhile.
    log: Range<u64>,
}

#[derive(Debug, Default)]
struct Record {
    errors: Vec<Period>,
    /// Never ends.
    corruption: Option<Period>,
    failed_starts: Vec<String>,
}

impl Record {
    fn periods(&self) -> impl Iterator<Item = &Period> {
        self.errors.iter().chain(&self.corruption)
    }
}

/// The first alarm in a node's log that a disk fault excuses, and the first that none does.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Alarms {
    pub(crate) excused: Option<String>,
    pub(crate) unexcused: Option<String>,
    /// When the unexcused line was captured, ns since the run began.
    pub(crate) at_ns: Option<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct Excuses {
    logs: BTreeMap<NodeName, PathBuf>,
    records: Mutex<BTreeMap<NodeName, Record>>,
}

impl Excuses {
    pub(crate) fn new(logs: BTreeMap<NodeName, PathBuf>) -> Self {
        Self { logs, records: Mutex::default() }
    }

    pub(crate) fn note(&self, node: &str, event: DiskEvent) {
        let logged = self.logs.get(node).and_then(|log| log.metadata().ok()).map_or(0, |log| log.len());
        let period = Period { from: Instant::now(), until: None, log: logged..u64::MAX };
        let mut records = self.records.lock();
        let record = records.entry(node.to_owned()).or_default();
        match event {
            DiskEvent::Failing => record.errors.push(period),
            DiskEvent::Repaired => {
                for open in record.errors.iter_mut().filter(|period| period.until.is_none()) {
                    (open.until, open.log.end) = (Some(period.from + REAPED_WITHIN), logged);
                }
            }
            DiskEvent::Corrupted => record.corruption = record.corruption.take().or(Some(period)),
            DiskEvent::StartFailed(reason) => record.failed_starts.push(reason),
            _ => (),
        }
    }

    /// The logs are empty again, so the bytes that were excused are gone.
    pub(crate) fn logs_were_cut(&self) {
        for period in self.records.lock().values_mut().flat_map(|record| &mut record.errors) {
            period.log = if period.until.is_some() { 0..0 } else { 0..u64::MAX };
        }
    }

    pub(crate) fn is_corrupted(&self, node: &str) -> bool {
        self.records.lock().get(node).is_some_and(|record| record.corruption.is_some())
    }

    pub(crate) fn covers(&self, exit: &Exit) -> bool {
        self.any_period(&exit.node, |period| {
            period.from <= exit.time && period.until.is_none_or(|until| exit.time <= until)
        })
    }

    /// Searches the node's log for lines that contain one of these texts.
    pub(crate) fn alarms(&self, node: &str, texts: &[String]) -> Alarms {
        let Some(path) = self.logs.get(node).filter(|_| !texts.is_empty()) else { return Alarms::default() };
        let (mut alarms, mut offset) = (Alarms::default(), 0);
        for bytes in std::fs::read(path).unwrap_or_default().split_inclusive(|byte| *byte == b'\n') {
            let line = String::from_utf8_lossy(bytes);
            if texts.iter().any(|text| line.contains(text)) {
                let excused = self.any_period(node, |period| period.log.contains(&offset));
                if !excused && alarms.unexcused.is_none() {
                    alarms.at_ns = growler_results::internal::capture_time(path, offset);
                }
                let first = if excused { &mut alarms.excused } else { &mut alarms.unexcused };
                first.get_or_insert_with(|| line.trim().chars().take(300).collect());
            }
            offset += bytes.len() as u64;
        }
        alarms
    }

    /// What was excused of a node with these exits and alarm texts, as a note; none if there was nothing to excuse.
    pub(crate) fn summary(&self, node: &str, exits: &[Exit], texts: &[String]) -> Option<String> {
        let corrupted = self.records.lock().get(node)?.corruption.is_some();
        let exits: Vec<_> = exits.iter().filter(|exit| exit.node == node && self.covers(exit)).collect();
        let starts = self.records.lock().get(node)?.failed_starts.clone();
        let times = |count: usize| if count > 1 { format!(" {count} times") } else { String::new() };
        let failures = [
            exits.first().map(|exit| format!("it exited{} ({})", times(exits.len()), exit.status)),
            starts.first().map(|reason| format!("it failed to start{} ({reason})", times(starts.len()))),
            self.alarms(node, texts).excused.map(|line| format!("its log contains `{line}`")),
        ];
        let failures = failures.into_iter().flatten().collect::<Vec<_>>().join("; ");
        match (corrupted, failures.is_empty()) {
            (false, true) => None,
            (false, false) => {
                Some(format!("{node} failed during a disk fault, which is allowed: {failures}"))
            }
            (true, true) => Some(format!("{node} was corrupted, and from then on not required to recover")),
            (true, false) => {
                Some(format!("{node} was corrupted, and from then on allowed to fail: {failures}"))
            }
        }
    }

    fn any_period(&self, node: &str, test: impl Fn(&Period) -> bool) -> bool {
        self.records.lock().get(node).is_some_and(|record| record.periods().any(test))
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    use super::*;

    fn exit(node: &str, time: Instant) -> Exit {
        Exit { node: node.to_owned(), status: ExitStatus::from_raw(1 << 8), time }
    }

    #[test]
    fn an_alarm_has_the_time_at_which_its_line_was_captured() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("node.log");
        std::fs::write(&log, "started\npanic: one\npanic: two\n").unwrap();
        std::fs::write(folder.path().join("node.times"), "100 8\n200 19\n300 30\n").unwrap();
        let alarms = Excuses::new([("n1".to_owned(), log)].into()).alarms("n1", &["panic".to_owned()]);
        assert_eq!((alarms.unexcused.as_deref(), alarms.at_ns), (Some("panic: one"), Some(200)));
    }

    #[test]
    fn disk_errors_excuse_only_their_own_node_and_time() {
        let mut log = tempfile::NamedTempFile::new().unwrap();
        let excuses = Excuses::new([("n1".to_owned(), log.path().to_owned())].into());
        let texts = ["panic".to_owned()];
        let before = exit("n1", Instant::now().checked_sub(Duration::from_millis(1)).unwrap());
        log.write_all(b"started \xff\xff\xff\n").unwrap();
        excuses.note("n1", DiskEvent::Failing);
        assert_eq!(excuses.summary("n1", &[], &texts), None);
        writeln!(log, "panic: EIO").unwrap();
        let during = exit("n1", Instant::now());
        excuses.note("n1", DiskEvent::Repaired);
        assert_eq!(excuses.alarms("n1", &texts).unexcused, None);
        writeln!(log, "panic: bad index").unwrap();

        let exits = [before, exit("n2", during.time), during, exit("n1", Instant::now() + 2 * REAPED_WITHIN)];
        assert_eq!(exits.each_ref().map(|exit| excuses.covers(exit)), [false, false, true, false]);
        assert_eq!(excuses.alarms("n1", &texts).unexcused.unwrap(), "panic: bad index");
        assert_eq!(
            excuses.summary("n1", &exits, &texts).unwrap(),
            "n1 failed during a disk fault, which is allowed: it exited (exit status: 1); its log contains \
             `panic: EIO`"
        );
    }

    #[test]
    fn corruption_excuses_the_rest_of_the_run() {
        let excuses = Excuses::default();
        for event in [DiskEvent::Corrupted, DiskEvent::Failing, DiskEvent::Repaired] {
            excuses.note("n1", event);
        }
        assert!(excuses.covers(&exit("n1", Instant::now() + Duration::from_secs(600))));
        assert!(excuses.is_corrupted("n1") && !excuses.is_corrupted("n2"));
        excuses.note("n1", DiskEvent::StartFailed("bad checksum".to_owned()));
        assert!(excuses.summary("n1", &[], &[]).unwrap().ends_with("it failed to start (bad checksum)"));
    }
}
