//! `--fail-fast`: monitors the history as it is recorded, and ends the run at a certain violation.
//!
//! The load passes each event on under the lock that orders the history, so the [`Monitor`] sees the clients' events in
//! that order. It has its own thread, and no worker waits for it. If [`BACKLOG`] events ever queue up, the rest of the run
//! is not monitored, and a warning says so.
//!
//! An alarm ends the load as `--time` would: open operations complete or time out, active faults are healed, and later ones
//! are skipped. Recovery is neither awaited nor checked. Final reads follow if the system serves them soon: they
//! distinguish a stale read from a lost write. Then the whole history is checked as usual, and only that check decides the
//! verdict. If it finds nothing where the alarm was, that is a defect of growler ([`contradiction`]).
//!
//! The monitor reads register histories. Other workloads are checked periodically ([`periodic_check`]).
//!
//! It never produces a finding: silence proves nothing, and an alarm is only a reason to check now.
//!
//! The monitor has these limits:
//!
//! - The option is rejected under `eventual`, `sessions`, `causal` and `sequential`, which can be checked only at the
//!   end. That includes `set` with its default model.
//! - Some names are decided only at the end, so the monitor could stop for an anomaly that you allow. Growler therefore
//!   rejects `--fail-fast` if `--allow` has such a name, for example `skipped-item` or `lost-increment`. On a register,
//!   that includes `stale-read` and every other case of `nonlinearizable`.
//! - In other workloads you may allow a stale read or a lost write. The two look the same at first, so if you allow
//!   either, the monitor stops for neither.
//! - If you allow `lost-write` or `double-apply`, the monitor of transactions never stops the run.
//! - Response fields and global indexes are checked only at the end.

mod live_keys;
mod periodic_check;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::time::Duration;

use anyhow::bail;
use growler_checker::anomaly::admits;
use growler_checker::dynamodb::diagnosis::may_rename_to;
use growler_checker::history::{Event, Key};
use growler_checker::linearizability::online::Monitor as RegisterMonitor;
use growler_checker::promise::EVENTUAL;
use growler_checker::transactions::Isolation;
use growler_checker::transactions::online::{GENERATION, Monitor};
use growler_checker::verdict::{Check, CheckResult, Validity};
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use self::live_keys::LiveKeys;
use crate::judge::LINEARIZABLE;
use crate::spec::TestSpec;
pub(crate) use periodic_check::{Again, Judge, Recent};

/// The models whose histories the monitor can read.
const MODELS: [&str; 2] = ["register", "cas-register"];
/// The name of all violations that an alarm may stand for.
const WATCHED_FOR: &str = "nonlinearizable";
/// The check that needs the whole run.
const AVAILABILITY: &str = "availability";
/// Events that may wait for the monitor: some tens of megabytes.
const BACKLOG: usize = 1 << 16;
/// The keys that the monitor of registers follows at a time.
const KEYS_MAX: usize = 10_000;

/// How long the monitor may take to catch up once the load has ended.
const CATCH_UP: Duration = Duration::from_secs(2);

/// How a run is watched.
pub(crate) enum Watching {
    /// At every completion.
    Online,
    /// By periodic checks.
    Again(Again),
}

impl Watching {
    /// How this test is monitored. None without `--fail-fast`.
    pub(crate) fn of(spec: &TestSpec, checks: impl FnOnce() -> Vec<Box<dyn Check>>) -> Option<Self> {
        if !spec.fail_fast {
            return None;
        }
        // The monitor of registers does not see indexes.
        if MODELS.contains(&spec.workload.model) && !spec.workload.lags {
            return Some(Self::Online);
        }
        let judge = match Isolation::of(spec.workload.model, &spec.promise) {
            Some(isolation) => Judge::Isolation(Monitor::new(isolation, GENERATION)),
            None => {
                let mut checks = checks();
                // Availability is known only at the end.
                checks.retain(|check| check.name() != AVAILABILITY);
                Judge::Whole(Recent::new(checks, spec.workload.model))
            }
        };
        Some(Self::Again(Again { judge, allow: spec.options.allow.clone() }))
    }
}

/// Whether this test can be watched, if it is to be.
pub(crate) fn check(spec: &TestSpec) -> anyhow::Result<()> {
    if !spec.fail_fast {
        return Ok(());
    }
    if EVENTUAL.contains(&spec.promise.as_str()) || spec.promise == "sequential" {
        bail!(
            "--fail-fast: `{}` can be checked only at the end of the run; omit the option, or choose a \
             stronger --promise",
            spec.promise
        );
    }
    let is_online = MODELS.contains(&spec.workload.model);
    let about = |name: &&String| may_rename_to(name) || (is_online && admits(WATCHED_FOR, name));
    if let Some(allowed) = spec.options.allow.iter().find(about) {
        bail!(
            "--fail-fast stops at the first violation before classifying it, so it cannot honour --allow \
             {allowed}; omit one of the two"
        );
    }
    Ok(())
}

/// A violation that has become certain.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Alarm {
    /// The anomaly, where it has a name already.
    kind: Option<String>,
    /// The key whose history is not linearizable.
    key: Option<Key>,
    /// The event that made it certain.
    index: u64,
    /// When that was, ns since the run began.
    time: u64,
}

impl Alarm {
    /// The anomaly's name, as far as it is known.
    pub(crate) fn kind(&self) -> &str {
        self.kind.as_deref().unwrap_or(WATCHED_FOR)
    }

    /// What is certain, as the beginning of a sentence.
    pub(crate) fn describe(&self) -> String {
        let Self { kind, index, time, .. } = self;
        let (key, seconds) = (self.key(), *time as f64 / 1e9);
        match kind {
            None => format!("event {index} at {seconds:.3} s made a violation on {key} certain"),
            Some(kind) => format!("by event {index} at {seconds:.3} s a {kind} on {key} was certain"),
        }
    }

    fn key(&self) -> String {
        self.key.as_ref().map_or_else(|| "the object".to_owned(), |key| format!("key {key}"))
    }
}

/// Where the load hands the events over.
#[derive(Debug)]
pub(crate) struct EventFeed {
    /// None once monitoring has ended.
    sender: Mutex<Option<SyncSender<Event>>>,
    sent: AtomicU64,
    overflowed: AtomicBool,
}

impl EventFeed {
    fn new(backlog: usize) -> (Self, Receiver<Event>) {
        let (sender, receiver) = sync_channel(backlog);
        let sender = Mutex::new(Some(sender));
        (Self { sender, sent: AtomicU64::new(0), overflowed: AtomicBool::new(false) }, receiver)
    }

    /// Hands an event over; it was recorded right now, and no other since. Never waits.
    pub(crate) fn send(&self, event: Event) {
        let mut sender = self.sender.lock();
        let Some(open) = sender.as_ref() else { return };
        match open.try_send(event) {
            Ok(()) => {
                self.sent.fetch_add(1, Ordering::Relaxed);
            }
            Err(e) => {
                // A monitor that missed an event might be wrong about all that come later.
                self.overflowed.store(matches!(e, TrySendError::Full(_)), Ordering::Relaxed);
                *sender = None;
            }
        }
    }

    fn close(&self) {
        *self.sender.lock() = None;
    }
}

/// What the monitor's thread and the driver share.
#[derive(Debug, Default)]
struct Shared {
    seen: AtomicU64,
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
    /// What was not watched, as a sentence.
    pub(crate) warning: Option<String>,
    /// A defect of growler, as a sentence.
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
            match watching {
                Watching::Online => look(&events, &counted, &raise),
                Watching::Again(again) => again.look(&events, &counted, &raise),
            }
            let _ = end.send(());
        };
        std::thread::Builder::new().name("fail-fast".to_owned()).spawn(watch)?;
        Ok(Self { feed: Arc::new(feed), alarm, ended, shared })
    }

    pub(crate) fn feed(&self) -> Arc<EventFeed> {
        Arc::clone(&self.feed)
    }

    pub(crate) fn signal(&self) -> AlarmSignal {
        AlarmSignal(Some(self.alarm.clone()))
    }

    /// Ends when everything has been looked at, or it takes too long. Nothing may be recorded any more.
    pub(crate) async fn finish(self) -> Watched {
        self.feed.close();
        let ended = tokio::time::timeout(CATCH_UP, self.ended).await;
        self.shared.stop.store(true, Ordering::Relaxed);
        let alarm = self.alarm.borrow().clone();
        let defect = matches!(ended, Ok(Err(_))).then(|| {
            "--fail-fast: the monitor panicked. The check of the whole history does not depend on it, but \
             this is a bug in growler, not in the system under test: please report it with the history"
                .to_owned()
        });
        let behind =
            self.feed.sent.load(Ordering::Relaxed).saturating_sub(self.shared.seen.load(Ordering::Relaxed));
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
            (behind > 0).then(|| {
                format!(
                    "--fail-fast: the monitor was {behind} events behind when the load had ended; the check \
                     of the whole history misses nothing"
                )
            })
        };
        Watched { alarm, warning, defect }
    }
}

/// Looks at the events until one raises the alarm, or there are no more.
fn look(events: &Receiver<Event>, shared: &Shared, raise: &watch::Sender<Option<Alarm>>) {
    let mut keys = LiveKeys::default();
    let mut monitors: HashMap<Option<Key>, RegisterMonitor> = HashMap::new();
    for event in events {
        if shared.stop.load(Ordering::Relaxed) {
            return;
        }
        if monitors.len() > KEYS_MAX {
            keys.forget_half();
            monitors.retain(|key, _| keys.follows(key));
        }
        let alarm = keys
            .admit(&event)
            .then(|| monitors.entry(event.key.clone()).or_default().observe(&event))
            .flatten();
        shared.seen.fetch_add(1, Ordering::Relaxed);
        shared.is_full.store(keys.has_missed, Ordering::Relaxed);
        if let Some(alarm) = alarm {
            raise.send_replace(Some(Alarm {
                kind: None,
                key: alarm.key,
                index: event.index,
                time: event.time,
            }));
            return;
        }
    }
}

/// Resolves at the alarm, or never if the run is not monitored. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct AlarmSignal(Option<watch::Receiver<Option<Alarm>>>);

impl AlarmSignal {
    /// One that never rings.
    pub(crate) fn never() -> Self {
        Self(None)
    }

    /// Waits for the alarm; for ever, where none comes.
    pub(crate) async fn raised(&self) {
        if let Some(mut alarm) = self.0.clone()
            && alarm.wait_for(Option::is_some).await.is_ok()
        {
            return;
        }
        std::future::pending::<()>().await;
    }

    pub(crate) fn alarm(&self) -> Option<Alarm> {
        self.0.as_ref()?.borrow().clone()
    }
}

/// A defect of growler, as a sentence: the check of the whole history, of so many events, found nothing
/// where the alarm was. None where the check could not decide, or the event did not get into the history.
pub(crate) fn contradiction(
    alarm: &Alarm,
    checks: &BTreeMap<String, CheckResult>,
    events: usize,
) -> Option<String> {
    let is_of_key = |result: &CheckResult| result.anomalies.iter().any(|anomaly| anomaly.key == alarm.key);
    let stands = match &alarm.kind {
        None => {
            let result = checks.get(LINEARIZABLE)?;
            result.valid == Validity::Invalid && is_of_key(result) || !result.unknown.is_empty()
        }
        // The final checks may report it under another name or key.
        Some(_) => {
            checks.values().any(|result| result.valid == Validity::Invalid || !result.unknown.is_empty())
        }
    };
    let lost = usize::try_from(alarm.index).is_ok_and(|index| index >= events);
    if stands || lost {
        return None;
    }
    Some(format!(
        "--fail-fast: {}, and the check of the whole history finds none there. One of the two is wrong. \
         This is a bug in growler, not in the system under test: please report it with the history",
        alarm.describe()
    ))
}

#[cfg(test)]
mod tests {
    use growler_checker::history::HistoryBuilder;
    use growler_checker::linearizability::Linearizable;
    use growler_checker::verdict::{Budget, Check};

    use super::*;

    /// A stale read of key `a`, and something harmless after it.
    fn stale() -> Vec<Event> {
        HistoryBuilder::new().on("a").write(0, 1).write(0, 2).read(1, 1).on("b").write(0, 7).events()
    }

    async fn watch(events: Vec<Event>) -> Watched {
        let watcher = Watcher::start(Watching::Online).unwrap();
        let feed = watcher.feed();
        events.into_iter().for_each(|event| feed.send(event));
        watcher.finish().await
    }

    fn checked(events: &[Event]) -> BTreeMap<String, CheckResult> {
        let result = Linearizable::cas_register().check(events, &Budget::default());
        BTreeMap::from([(LINEARIZABLE.to_owned(), result)])
    }

    #[tokio::test]
    async fn the_alarm_names_the_key_and_the_event_that_made_it_certain() {
        let alarm = watch(stale()).await.alarm.unwrap();
        assert_eq!((alarm.key, alarm.index), (Some("a".into()), 5));
    }

    #[test]
    fn the_checks_of_the_whole_history_see_what_is_wrong_in_a_part_of_it() {
        let alarm = |allow: &[&str]| {
            let checks: Vec<Box<dyn Check>> = vec![Box::new(Linearizable::cas_register())];
            let allow = allow.iter().map(|&name| name.to_owned()).collect();
            let mut again = Again { judge: Judge::Whole(Recent::new(checks, "cas-register")), allow };
            stale().into_iter().find_map(|event| again.see(event, true))
        };
        let (events, alarm, allowed) = (stale(), alarm(&[]).unwrap(), alarm(&["stale-read"]));
        assert_eq!(alarm.describe(), "by event 5 at 0.005 s a stale-read on key a was certain");
        assert_eq!(allowed, None);
        assert_eq!(contradiction(&alarm, &checked(&events), events.len()), None);
        let honest = HistoryBuilder::new().on("a").write(0, 1).write(0, 2).read(1, 2).events();
        assert!(contradiction(&alarm, &checked(&honest), honest.len()).is_some());
    }

    #[tokio::test]
    async fn an_honest_history_rings_no_bell() {
        let honest = HistoryBuilder::new().on("a").write(0, 1).read(1, 1).write(0, 2).events();
        assert_eq!(watch(honest).await, Watched::default());
    }

    #[tokio::test]
    async fn the_bell_rings_while_the_load_goes_on() {
        let watcher = Watcher::start(Watching::Online).unwrap();
        let (feed, signal) = (watcher.feed(), watcher.signal());
        stale().into_iter().for_each(|event| feed.send(event));
        tokio::time::timeout(Duration::from_secs(60), signal.raised()).await.unwrap();
        assert!(signal.alarm().is_some() && AlarmSignal::never().alarm().is_none());
    }

    #[tokio::test]
    async fn a_monitor_that_falls_behind_is_given_up_and_makes_nobody_wait() {
        let mut watcher = Watcher::start(Watching::Online).unwrap();
        let (feed, nobody_looks) = EventFeed::new(3);
        watcher.feed = Arc::new(feed);
        stale().into_iter().for_each(|event| watcher.feed.send(event));
        assert_eq!(nobody_looks.iter().count(), 3, "nothing comes after what was lost");
        let watched = watcher.finish().await;
        assert!(watched.alarm.is_none() && watched.warning.unwrap().contains("not monitored"));
    }

    #[test]
    fn an_alarm_that_the_check_does_not_confirm_is_a_defect_of_growler() {
        let alarm = |key: &str, index| Alarm { kind: None, key: Some(key.into()), index, time: 0 };
        let (events, checks) = (stale(), checked(&stale()));
        assert_eq!(contradiction(&alarm("a", 5), &checks, events.len()), None);
        let why = contradiction(&alarm("b", 7), &checks, events.len()).unwrap();
        assert!(why.contains("key b") && why.contains("a bug in growler"), "{why}");
        assert_eq!(contradiction(&alarm("b", 8), &checks, events.len()), None, "it was never written");
        let undecided = CheckResult::undecided("it took too long");
        let undecided = BTreeMap::from([(LINEARIZABLE.to_owned(), undecided)]);
        assert_eq!(contradiction(&alarm("a", 5), &undecided, events.len()), None);
    }
}
