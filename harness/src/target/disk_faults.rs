//! Records when the nodes' disks had faults, and orders the alarms in their logs relative to those faults.
//!
//! An *alarm* is a logged line that counts as a crash, such as `panicked at`. The *node log* is the run's record of what happened
//! to its nodes. A *window* is one of the consecutive runs of a *watch* (`growler watch`).

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Instant;

use growler_nemesis::cluster::DiskEvent;
use growler_plan::NodeName;
use growler_results::files::log_search::LogSearch;
use growler_results::files::node_log::capture_time;
use growler_results::verdict::node_events::{Action, NodeEvent, Time};
use parking_lot::Mutex;

use super::interventions::Interventions;
use crate::clock::RunClock;

/// The length of a log when a disk fault began or ended. The lines' timestamps are too coarse to tell which came first.
#[derive(Debug, Clone)]
struct Boundary {
    length: u64,
    time: Instant,
}

#[derive(Debug)]
struct FailedStart {
    node: NodeName,
    time: Instant,
    reason: String,
}

#[derive(Debug, Default)]
pub(crate) struct DiskFaults {
    logs: BTreeMap<NodeName, PathBuf>,
    faults: Interventions,
    boundaries: Mutex<BTreeMap<NodeName, Vec<Boundary>>>,
    failed_starts: Mutex<Vec<FailedStart>>,
    /// The offset in each log at which the next preview begins.
    previewed: Mutex<BTreeMap<NodeName, u64>>,
}

impl DiskFaults {
    pub(super) fn new(logs: BTreeMap<NodeName, PathBuf>) -> Self {
        Self { logs, ..Self::default() }
    }

    pub(super) fn note(&self, node: &str, event: DiskEvent) {
        let length = self.logs.get(node).and_then(|log| log.metadata().ok()).map_or(0, |log| log.len());
        let time = Instant::now();
        match event {
            DiskEvent::Failing => self.faults.begin(Some(node), Action::DiskErrors, time),
            DiskEvent::Repaired => self.faults.end_at(Some(node), &Action::DiskErrors, time),
            DiskEvent::Corrupted => self.faults.begin(Some(node), Action::Corruption, time),
            DiskEvent::StartFailed(reason) => {
                return self.failed_starts.lock().push(FailedStart { node: node.to_owned(), time, reason });
            }
        }
        self.boundaries.lock().entry(node.to_owned()).or_default().push(Boundary { length, time });
    }

    pub(crate) fn is_corrupted(&self, node: &str) -> bool {
        let now = Instant::now();
        self.faults.during(node, now, now).iter().any(|fault| fault.action == Action::Corruption)
    }

    /// Takes the disk faults and failed starts of a run, or of a window of a watch, as events for the node log.
    pub(super) fn take_events(&self, clock: RunClock) -> Vec<NodeEvent> {
        let mut events = self.faults.take_events(clock, Instant::now(), &[]);
        for FailedStart { node, time, reason } in self.failed_starts.lock().drain(..) {
            events.push(NodeEvent::FailedStart { node, at: clock.time_of(time), reason });
        }
        events
    }

    /// Splits the node's log at the points where a disk fault began or ended, and returns an alarm for the first line of each
    /// section that contains one of `texts`. An alarm's time is clamped to its section. The points are forgotten, so the log must
    /// be emptied before the next call.
    pub(super) fn take_alarms(&self, node: &str, texts: &[String], clock: RunClock) -> Vec<NodeEvent> {
        let boundaries = self.boundaries.lock().remove(node).unwrap_or_default();
        self.alarms(node, texts, &boundaries, 0, clock).0
    }

    /// The disk faults so far, as events.
    pub(super) fn preview_faults(&self, clock: RunClock) -> Vec<NodeEvent> {
        self.faults.events(clock)
    }

    /// As `take_alarms`, for the lines since the last preview. Nothing is forgotten.
    pub(super) fn preview_alarms(&self, node: &str, texts: &[String], clock: RunClock) -> Vec<NodeEvent> {
        let boundaries = self.boundaries.lock().get(node).cloned().unwrap_or_default();
        let mut previewed = self.previewed.lock();
        let offset = previewed.entry(node.to_owned()).or_default();
        let alarms;
        (alarms, *offset) = self.alarms(node, texts, &boundaries, *offset, clock);
        alarms
    }

    /// The alarms from `offset` on, and the offset at which the next search must begin.
    fn alarms(
        &self,
        node: &str,
        texts: &[String],
        boundaries: &[Boundary],
        offset: u64,
        clock: RunClock,
    ) -> (Vec<NodeEvent>, u64) {
        let open = |path: &PathBuf| {
            LogSearch::open(path, texts.iter().map(String::as_str)).ok().map(LogSearch::with_last_line)
        };
        let path = self.logs.get(node).filter(|_| !texts.is_empty());
        let Some((path, search)) = path.zip(path.and_then(open)) else { return (Vec::new(), offset) };

        let mut alarms = BTreeMap::new();
        let mut from = offset;
        while let Ok(Some((found, _))) = search.find(from) {
            let (start, line) = search.quote(found).unwrap_or((found, String::new()));
            let passed = boundaries.partition_point(|boundary| boundary.length <= start);
            let captured = capture_time(path, start).map_or_else(|| clock.now(), Time::from_ns);
            let at = between(captured, boundaries[..passed].last(), boundaries.get(passed), clock);
            alarms.entry(passed).or_insert(NodeEvent::Alarm { node: node.to_owned(), at, line });

            let Some(next) = boundaries.get(passed) else { break };
            from = next.length.max(found + 1);
        }
        (alarms.into_values().collect(), search.resumption().max(offset))
    }
}

/// Clamps `time` so that it is strictly later than `before` and earlier than `after`. `None` sets no limit on that side.
fn between(time: Time, before: Option<&Boundary>, after: Option<&Boundary>, clock: RunClock) -> Time {
    let earliest = before.map_or(i64::MIN, |boundary| clock.time_of(boundary.time).0 + 1);
    let latest = after.map_or(i64::MAX, |boundary| clock.time_of(boundary.time).0 - 1);
    Time(time.0.max(earliest).min(latest))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn alarms(faults: &DiskFaults, clock: RunClock) -> Vec<(String, Time)> {
        let events = faults.take_alarms("n1", &["panic".to_owned()], clock).into_iter();
        let alarm = |event| if let NodeEvent::Alarm { line, at, .. } = event { (line, at) } else { panic!() };
        events.map(alarm).collect()
    }

    #[test]
    fn an_alarm_has_the_time_at_which_its_line_was_captured() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("node.log");
        std::fs::write(&log, "started\npanic: one\npanic: two\n").unwrap();
        std::fs::write(folder.path().join("node.times"), "100 8\n200 19\n300 30\n").unwrap();

        let faults = DiskFaults::new([("n1".to_owned(), log)].into());
        assert_eq!(alarms(&faults, RunClock::start()), [("panic: one".to_owned(), Time(200))]);
    }

    #[test]
    fn an_alarm_is_timed_within_a_disk_fault_only_if_it_was_logged_then() {
        let clock = RunClock::start();
        let mut log = tempfile::NamedTempFile::new().unwrap();
        let faults = DiskFaults::new([("n1".to_owned(), log.path().to_owned())].into());

        log.write_all(b"panic: \xff\xff\xff\n").unwrap();
        faults.note("n1", DiskEvent::Failing);
        writeln!(log, "panic: EIO").unwrap();
        faults.note("n1", DiskEvent::Repaired);
        writeln!(log, "panic: bad index").unwrap();

        let [NodeEvent::Intervention(fault)] = &faults.take_events(clock)[..] else { panic!() };
        let period = fault.period.from..=fault.period.until.unwrap();
        let are_within: Vec<_> = alarms(&faults, clock).iter().map(|(_, at)| period.contains(at)).collect();
        assert_eq!(are_within, [false, true, false]);
    }

    #[test]
    fn corruption_outlasts_a_repair_and_a_window() {
        let faults = DiskFaults::default();
        for event in [DiskEvent::Corrupted, DiskEvent::Failing, DiskEvent::Repaired] {
            faults.note("n1", event);
        }
        assert_eq!([(); 2].map(|()| faults.take_events(RunClock::start()).len()), [2, 1]);
        assert!(faults.is_corrupted("n1") && !faults.is_corrupted("n2"));
    }
}
