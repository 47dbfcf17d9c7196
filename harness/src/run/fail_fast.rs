//! Checks the history as it is recorded, so that a certain violation can end the run: at once with `--fail-fast`, and soon
//! without `--time`.
//!
//! The load passes each event on under the lock that orders the history. A thread of its own, the *monitor*, runs the
//! workload's checks on them ([`periodic_check`]), and no worker waits for it. If [`BACKLOG`] events ever queue up, the
//! rest of the run is not monitored, and a warning says so. [`Growing`] decides which findings are *certain*: no later
//! event can explain them, and they will not be allowed. Only such a finding raises the *alarm*.
//!
//! An alarm ends the load as `--time` would: open operations complete or time out, active faults are healed, and later
//! ones are skipped. With `--fail-fast`, recovery is neither awaited nor checked, and final reads follow only if the system
//! serves them soon: they distinguish a stale read from a lost write. Then the whole history is checked as usual, and only that check decides
//! the verdict. If it does not confirm the alarm, that is a bug in growler ([`contradiction`]).

mod periodic_check;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use growler_checker::checks_for;
use growler_checker::evaluation::batches::growing::{Growing, Subject};
use growler_checker::history::{Event, Key};
use growler_checker::verdict::{Check, Report, Validity};
use growler_nemesis::fault::properties::Property;
use growler_workloads::workload::Mode;
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use self::periodic_check::Found;
use crate::checking::LINEARIZABLE;
use crate::spec::TestSpec;

/// The models whose linearizability alarms have the general name [`OF_REGISTERS`], because the final reads may still change the
/// anomaly's specific name.
const REGISTERS: [&str; 2] = ["register", "cas-register"];
const OF_REGISTERS: &str = "nonlinearizable";
/// The most events that may be queued for the monitor. They take some tens of megabytes.
const BACKLOG: usize = 1 << 16;
/// The most memory that the events kept by the monitor may take.
const BYTES_MAX: u64 = 128 << 20;

/// How long the monitor may take to end its last check.
const LAST_CHECK: Duration = Duration::from_secs(2);

/// The configuration and the growing history of a monitor, before its thread starts.
pub(crate) struct Watching {
    history: Growing,
    is_of_registers: bool,
    /// The name of the workload, unless it is the run's first.
    companion: Option<String>,
}

impl Watching {
    /// Prepares a monitor that runs `checks`.
    pub(crate) fn of(spec: &TestSpec, checks: Vec<Box<dyn Check>>) -> Self {
        Self { companion: companion(spec), ..Self::new(subject(spec), checks) }
    }

    fn new(subject: Subject<'_>, checks: Vec<Box<dyn Check>>) -> Self {
        Self {
            history: Growing::new(subject, checks, BYTES_MAX),
            is_of_registers: REGISTERS.contains(&subject.model),
            companion: None,
        }
    }

    /// Checks the incoming events until a violation is certain, and returns its alarm. `None` if the events end, or the monitor
    /// is stopped, before that.
    fn alarm(self, events: &Receiver<Fed>, shared: &Shared) -> Option<Alarm> {
        let Found { finding, index, time } = periodic_check::until_violation(self.history, events, shared)?;
        let is_unnamed = self.is_of_registers && finding.check == LINEARIZABLE;
        let kind = Some(finding.anomaly.kind).filter(|_| !is_unnamed);
        Some(Alarm { kind, key: finding.anomaly.key, companion: self.companion, index, time })
    }
}

fn companion(spec: &TestSpec) -> Option<String> {
    spec.is_companion().then(|| spec.workload.name.to_owned())
}

fn subject(spec: &TestSpec) -> Subject<'_> {
    Subject {
        model: spec.workload.model,
        promise: &spec.promise,
        allow: &spec.options.allow,
        moves_clocks: Property::MovesClocks.holds_for_any(&spec.faults.kinds),
        has_checkpoints: spec.has_checkpoints && Mode::of(&spec.promise) == Mode::Eventual,
    }
}

/// A sentence that names the violations which the monitor cannot detect in this test, if there are any.
pub(crate) fn limit(spec: &TestSpec) -> Option<String> {
    let checks = match checks_for(spec.workload.model, &spec.promise) {
        Ok(checks) => checks.iter().map(|check| check.name()).collect(),
        // The model is the user's own.
        Err(_) => vec![LINEARIZABLE],
    };
    subject(spec).limit(&checks)
}

/// A violation that has become certain.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Alarm {
    /// The anomaly's name so far. `None` if a register is not linearizable, since the final reads may change that name.
    kind: Option<String>,
    pub(crate) key: Option<Key>,
    /// The name of its workload, unless that is the run's first.
    companion: Option<String>,
    /// The index of the last event that was checked.
    index: u64,
    /// The time of that event, in nanoseconds since the run began.
    time: u64,
}

impl Alarm {
    /// Whether it concerns the workload of this spec.
    pub(crate) fn is_of(&self, spec: &TestSpec) -> bool {
        self.companion == companion(spec)
    }

    /// The anomaly's name, as far as it is known.
    pub(crate) fn kind(&self) -> &str {
        self.kind.as_deref().unwrap_or(OF_REGISTERS)
    }

    /// Says when and on which key the violation became certain, as the beginning of a sentence.
    pub(crate) fn describe(&self) -> String {
        let seconds = self.time as f64 / 1e9;
        format!("by event {} at {seconds:.3} s {}", self.index, self.reason())
    }

    /// A clause that says why the run stops: on which key a violation was certain, and its name if that is known.
    pub(crate) fn reason(&self) -> String {
        let name = self.kind.as_ref().map(|kind| format!(" (so far `{kind}`)")).unwrap_or_default();
        let workload = self.companion.as_ref().map(|name| format!(" in {name}")).unwrap_or_default();
        format!("a first violation on {}{workload}{name} was certain", self.key())
    }

    fn key(&self) -> String {
        self.key.as_ref().map_or_else(|| "the object".to_owned(), |key| format!("key {key}"))
    }
}

/// What the monitor learns, in the order of the history.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "nearly all are events")]
enum Fed {
    Event(Event),
    /// A checkpoint has ended, and all final reads that it made have completed.
    Checkpoint,
}

/// The bounded queue through which the load sends events to the monitor.
#[derive(Debug)]
pub(crate) struct EventFeed {
    /// None once monitoring has ended.
    sender: Mutex<Option<SyncSender<Fed>>>,
    overflowed: AtomicBool,
}

impl EventFeed {
    fn new(backlog: usize) -> (Self, Receiver<Fed>) {
        let (sender, receiver) = sync_channel(backlog);
        let sender = Mutex::new(Some(sender));
        (Self { sender, overflowed: AtomicBool::new(false) }, receiver)
    }

    /// Queues an event without blocking. Call it in the order of the history. A full queue ends the monitoring.
    pub(crate) fn send(&self, event: Event) {
        self.queue(Fed::Event(event));
    }

    /// Has the monitor judge the final reads that a checkpoint has made.
    pub(crate) fn end_checkpoint(&self) {
        self.queue(Fed::Checkpoint);
    }

    fn queue(&self, fed: Fed) {
        let mut sender = self.sender.lock();
        let Some(open) = sender.as_ref() else { return };
        if let Err(e) = open.try_send(fed) {
            // A monitor that missed an event might be wrong about all that come later.
            self.overflowed.store(matches!(e, TrySendError::Full(_)), Ordering::Relaxed);
            *sender = None;
        }
    }

    fn close(&self) {
        *self.sender.lock() = None;
    }
}

/// The flags that the monitor's thread shares with its `Watcher`.
#[derive(Debug, Default)]
struct Shared {
    stop: AtomicBool,
    /// Whether the monitor left out events to save memory.
    is_full: AtomicBool,
}

/// The monitor of one run, on a thread of its own.
#[derive(Debug)]
pub(crate) struct Watcher {
    feed: Arc<EventFeed>,
    alarm: watch::Receiver<Option<Alarm>>,
    /// Resolves when the thread has ended normally.
    ended: oneshot::Receiver<()>,
    shared: Arc<Shared>,
}

/// The result of monitoring.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Watched {
    /// The alarm, if there was one.
    pub(crate) alarm: Option<Alarm>,
    /// A sentence that says why a part of the history was not monitored.
    pub(crate) warning: Option<String>,
    /// A sentence that reports a panic of the monitor.
    pub(crate) defect: Option<String>,
}

impl Watcher {
    pub(crate) fn start(watching: Watching) -> std::io::Result<Self> {
        let (feed, events) = EventFeed::new(BACKLOG);
        let (raise, alarm) = watch::channel(None);
        let (end, ended) = oneshot::channel();
        let shared = Arc::new(Shared::default());
        let counted = Arc::clone(&shared);
        let watch = move || {
            raise.send_replace(watching.alarm(&events, &counted));
            let _ = end.send(());
        };
        std::thread::Builder::new().name("fail-fast".to_owned()).spawn(watch)?;
        Ok(Self { feed: Arc::new(feed), alarm, ended, shared })
    }

    pub(crate) fn feed(&self) -> Arc<EventFeed> {
        Arc::clone(&self.feed)
    }

    pub(crate) fn signal(&self) -> AlarmSignal {
        AlarmSignal(vec![self.alarm.clone()])
    }

    /// Closes the event queue and signals the monitor's thread to stop, without waiting for it.
    pub(crate) fn stop(&self) {
        self.feed.close();
        self.shared.stop.store(true, Ordering::Relaxed);
    }

    /// Stops the monitor, waits up to `LAST_CHECK` for a check that is under way, and returns the result of monitoring.
    pub(crate) async fn finish(self) -> Watched {
        self.stop();
        let ended = tokio::time::timeout(LAST_CHECK, self.ended).await;
        let alarm = self.alarm.borrow().clone();
        let defect = matches!(ended, Ok(Err(_))).then(|| {
            "the online monitor panicked. The check of the whole history does not depend on it, but \
             this is a bug in growler, not in the system under test: please report it with the history"
                .to_owned()
        });
        let warning = if alarm.is_some() || defect.is_some() {
            None
        } else if self.shared.is_full.load(Ordering::Relaxed) {
            Some(
                "--fail-fast: the history grew too large for the monitor, and a part of it was not monitored"
                    .to_owned(),
            )
        } else if self.feed.overflowed.load(Ordering::Relaxed) {
            Some(format!(
                "--fail-fast: the monitor fell behind by {BACKLOG} events, and the rest of the run was \
                 not monitored; the check of the whole history misses nothing"
            ))
        } else {
            None
        };
        Watched { alarm, warning, defect }
    }
}

/// A handle by which a task waits for the alarm, or reads it. It is never raised if the run is not monitored. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct AlarmSignal(Vec<watch::Receiver<Option<Alarm>>>);

impl AlarmSignal {
    /// The signal that is raised by any of these monitors.
    pub(crate) fn of(watchers: &[Watcher]) -> Self {
        Self(watchers.iter().flat_map(|watcher| watcher.signal().0).collect())
    }

    /// Waits for the alarm. It never returns if none is raised.
    pub(crate) async fn raised(&self) {
        let waits = self
            .0
            .iter()
            .cloned()
            .map(|mut alarm| async move { alarm.wait_for(Option::is_some).await.is_ok() });
        if !FuturesUnordered::from_iter(waits).any(std::future::ready).await {
            std::future::pending::<()>().await;
        }
    }

    /// The earliest alarm.
    pub(crate) fn alarm(&self) -> Option<Alarm> {
        self.0.iter().filter_map(|alarm| alarm.borrow().clone()).min_by_key(|alarm| alarm.time)
    }
}

/// Describes a bug in growler if the checks of the whole history do not confirm the alarm. `events` is the history's length.
///
/// Returns `None` also if a check could not decide, or if the alarm's event was never written to the history.
pub(crate) fn contradiction(
    alarm: &Alarm,
    checks: &BTreeMap<String, Report>,
    events: usize,
) -> Option<String> {
    let is_of_key = |result: &Report| result.findings.iter().any(|finding| finding.anomaly.key == alarm.key);
    let stands = match &alarm.kind {
        None => {
            let result = checks.get(LINEARIZABLE)?;
            result.valid == Validity::Invalid && is_of_key(result) || result.why_undecided().next().is_some()
        }
        // The final checks may report it under another name or key.
        Some(_) => checks
            .values()
            .any(|result| result.valid == Validity::Invalid || result.why_undecided().next().is_some()),
    };
    let lost = usize::try_from(alarm.index).is_ok_and(|index| index >= events);
    if stands || lost {
        return None;
    }
    Some(format!(
        "the online monitor says that {}, and the check of the whole history finds none there. One of the two is wrong. \
         This is a bug in growler, not in the system under test: please report it with the history",
        alarm.describe()
    ))
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{History, HistoryBuilder};
    use growler_checker::linearizability::Linearizable;
    use growler_checker::verdict::interim::Interim;
    use growler_checker::verdict::{Budget, Check};

    use super::*;

    /// A stale read of key `a`, and something harmless after it.
    fn stale() -> Vec<Event> {
        HistoryBuilder::new().on("a").write(0, 1).write(0, 2).read(1, 1).on("b").write(0, 7).events()
    }

    fn watcher() -> Watcher {
        let subject = Subject {
            model: "cas-register",
            promise: "linearizable",
            allow: &[],
            moves_clocks: false,
            has_checkpoints: false,
        };
        Watcher::start(Watching::new(subject, vec![Box::new(Linearizable::cas_register())])).unwrap()
    }

    fn checked(events: &[Event]) -> BTreeMap<String, Report> {
        let history = History::new(events).unwrap();
        let report = Linearizable::cas_register().check(&history, &Budget::default(), &Interim::default());
        BTreeMap::from([(LINEARIZABLE.to_owned(), report)])
    }

    #[tokio::test]
    async fn the_alarm_is_raised_while_the_load_goes_on_and_names_the_key() {
        let watcher = watcher();
        let (feed, signal) = (watcher.feed(), watcher.signal());
        stale().into_iter().take(6).for_each(|event| feed.send(event));
        tokio::time::timeout(Duration::from_secs(60), signal.raised()).await.unwrap();

        let alarm = watcher.finish().await.alarm.unwrap();
        assert_eq!(alarm.describe(), "by event 5 at 0.005 s a first violation on key a was certain");
        assert_eq!(alarm.kind(), "nonlinearizable");
        assert!(AlarmSignal::of(&[]).alarm().is_none());
    }

    #[tokio::test]
    async fn a_monitor_that_falls_behind_is_given_up_and_makes_nobody_wait() {
        let mut watcher = watcher();
        let (feed, nobody_looks) = EventFeed::new(3);
        watcher.feed = Arc::new(feed);
        stale().into_iter().for_each(|event| watcher.feed.send(event));
        assert_eq!(nobody_looks.iter().count(), 3, "nothing comes after what was lost");
        let watched = watcher.finish().await;
        assert!(watched.alarm.is_none() && watched.warning.unwrap().contains("not monitored"));
    }

    #[test]
    fn an_alarm_that_the_check_does_not_confirm_is_a_defect_of_growler() {
        let alarm =
            |key: &str, index| Alarm { kind: None, key: Some(key.into()), companion: None, index, time: 0 };
        let (events, checks) = (stale(), checked(&stale()));
        assert_eq!(contradiction(&alarm("a", 5), &checks, events.len()), None);
        let why = contradiction(&alarm("b", 7), &checks, events.len()).unwrap();
        assert!(why.contains("key b") && why.contains("a bug in growler"), "{why}");
        assert_eq!(contradiction(&alarm("b", 8), &checks, events.len()), None, "it was never written");
        let undecided = Report::undecided("it took too long");
        let undecided = BTreeMap::from([(LINEARIZABLE.to_owned(), undecided)]);
        assert_eq!(contradiction(&alarm("a", 5), &undecided, events.len()), None);
    }
}
