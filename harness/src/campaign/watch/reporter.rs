//! Turns what happens in a window into metrics, alarms and entries of the page, and notices when nothing happens.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use growler_checker::history::{EventType, Key};
use growler_clock::Moment;
use growler_results::text::visible::without_secrets;
use growler_results::views::watch::violation_sentence;
use parking_lot::Mutex;

use super::alarm::{Alarm, Alarms, Evidence};
use super::metrics::Metrics;
use super::page::{Page, time_of};
use crate::run::{Access, Listener, Mark, Outage, Part, Scope};
use crate::spec::{Target, TestSpec};

/// The key of all violations: one defect shows as several anomalies.
pub(super) const VIOLATION: &str = "violation";
/// The key of windows that do not pass for another reason.
pub(super) const WINDOW: &str = "window";
const OUTAGE: &str = "outage";
const UNHEALED: &str = "fault-unhealed";
const NOT_TESTING: &str = "not-testing";

const TICK: Duration = Duration::from_millis(100);

/// A shorter gap between operations is not time without testing.
const GAP_MIN: Duration = Duration::from_secs(2);
/// Neither is a gap of fewer mean intervals. Random arrivals leave a longer one once in three million.
const GAP_INTERVALS: f64 = 15.0;

pub(super) struct Reporter {
    pub(super) metrics: Arc<Metrics>,
    pub(super) alarms: Alarms,
    pub(super) page: Arc<Page>,
    /// How sentences name the system: by its endpoints, if it was given as such.
    pub(super) target: String,
    /// Its URL, if it was given as one endpoint.
    endpoint: Option<String>,
    /// The number and directory of the window that is running.
    window: Mutex<(u64, Option<PathBuf>)>,
    operations: AtomicU64,
    /// The last window in which the online monitor found a violation.
    violated: AtomicU64,
    /// When an operation last succeeded.
    tested: Mutex<Instant>,
    /// The longest gap between operations that the rate explains.
    gap: Mutex<Duration>,
    /// What is not served.
    down: Mutex<BTreeSet<(String, Access)>>,
}

impl Reporter {
    pub(super) fn new(spec: &TestSpec, metrics: Arc<Metrics>, alarms: Alarms) -> Self {
        metrics.tested();
        let urls = spec.target.endpoints().into_iter().flat_map(|endpoints| &endpoints.urls);
        let urls: Vec<_> = urls.map(|url| without_secrets(url)).collect();
        let target = match &spec.target {
            Target::Endpoints(_) => urls.join(", "),
            Target::Cluster(file) => format!("the cluster of {}", file.path.display()),
            Target::Bundled(_) => "the bundled store".to_owned(),
        };
        Self {
            page: Arc::new(Page::new(spec, &target)),
            target,
            endpoint: urls.first().filter(|_| urls.len() == 1).cloned(),
            metrics,
            alarms,
            window: Mutex::default(),
            operations: AtomicU64::new(0),
            violated: AtomicU64::new(0),
            tested: Mutex::new(Instant::now()),
            gap: Mutex::new(GAP_MIN),
            down: Mutex::default(),
        }
    }

    /// The operations since the last call.
    pub(super) fn take_operations(&self) -> u64 {
        self.operations.swap(0, Ordering::Relaxed)
    }

    pub(super) fn last_violated(&self) -> u64 {
        self.violated.load(Ordering::Relaxed)
    }

    /// Sets the operations per second of the next window.
    pub(super) fn expect_rate(&self, rate: Option<f64>) {
        self.metrics.rate.set(rate.unwrap_or(f64::INFINITY));
        let gap = rate.and_then(|rate| Duration::try_from_secs_f64(GAP_INTERVALS / rate).ok());
        *self.gap.lock() = gap.unwrap_or_default().max(GAP_MIN);
    }

    /// Fires an alarm about the whole system, and names that in its sentence.
    pub(super) fn fire(&self, mut alarm: Alarm) {
        // The page has entries of their own for windows and their findings.
        if ![VIOLATION, WINDOW].contains(&alarm.key.as_str()) && !self.alarms.is_firing(&alarm.key) {
            let text = without_secrets(&alarm.explanation);
            self.page.record(|timeline, now| timeline.add_alarm(&alarm.kind, &text, now));
        }
        if !alarm.explanation.contains(&self.target) {
            alarm.explanation = format!("{}: {}", self.target, alarm.explanation);
        }
        self.alarms.fire(Alarm { endpoint: self.endpoint.clone(), ..alarm });
    }

    /// Fires the alarm for these faults, or resolves it if there are none.
    pub(super) fn unhealed(&self, faults: &[String]) {
        if faults.is_empty() {
            self.alarms.resolve(UNHEALED, "all faults are healed".to_owned());
        } else {
            self.fire(self.alarm(UNHEALED, faults.join("; ")));
        }
    }

    pub(super) fn stopped(&self, why: String) {
        self.fire(self.alarm("watch-stopped", why));
    }

    /// Sends the alarms that come due, and measures the time without testing, until the future is dropped.
    pub(super) async fn keep_time(&self, untested_after: Duration) {
        // When another alarm last explained it. The load needs time to resume after that.
        let mut explained = Instant::now();
        loop {
            let before = Instant::now();
            tokio::time::sleep(TICK).await;
            let (idle, gap) = (self.tested.lock().elapsed(), *self.gap.lock());
            if idle > gap {
                self.metrics.untested.inc_by(before.elapsed().as_secs_f64());
            }
            if self.alarms.is_firing(OUTAGE) || self.alarms.is_firing(WINDOW) {
                explained = Instant::now();
            }
            let limit = gap.max(untested_after);
            if idle <= limit {
                self.alarms.resolve(NOT_TESTING, "operations succeed again".to_owned());
            } else if explained.elapsed() > limit {
                let cause = if self.metrics.paused.get() > 0 { ": an hourly cap is used up" } else { "" };
                let why = format!("no operation has succeeded for {} s{cause}", idle.as_secs());
                self.fire(self.alarm(NOT_TESTING, why));
            }
            self.alarms.send_due();
        }
    }

    fn alarm(&self, kind: &str, explanation: String) -> Alarm {
        let (number, folder) = self.window.lock().clone();
        Alarm::new(kind, explanation, number, folder)
    }
}

fn key_of(outage: &Outage) -> String {
    match (outage.scope, &outage.endpoint) {
        (Scope::Endpoint(_), Some(url)) => format!("{OUTAGE}:{url}"),
        _ => OUTAGE.to_owned(),
    }
}

impl Listener for Reporter {
    fn window_begins(&self, number: u64, folder: &Path) {
        *self.window.lock() = (number, Some(folder.to_owned()));
        self.page.begin_window(number, folder);
    }

    fn marked(&self, Mark { text, part }: &Mark) {
        self.page.record(|timeline, now| match part {
            Part::Moment => timeline.add_mark(text, now, Some(now)),
            Part::Begin => timeline.add_mark(text, now, None),
            Part::End => timeline.end_mark(text, now),
        });
    }

    fn requested(&self, at: Moment, is_served: bool) {
        self.page.count_request(time_of(at), is_served);
    }

    fn completed(&self, function: &str, outcome: EventType, latency: Duration) {
        self.operations.fetch_add(1, Ordering::Relaxed);
        self.metrics.operation(function, outcome, latency);
        if outcome == EventType::Ok {
            *self.tested.lock() = Instant::now();
            self.metrics.tested();
        }
    }

    fn violation(&self, kind: &str, key: Option<&Key>) {
        let alarm = self.alarm(kind, violation_sentence(&self.target, kind, key)).keyed(VIOLATION);
        self.violated.store(alarm.window, Ordering::Relaxed);
        self.fire(Alarm { evidence: Evidence::Preliminary, ..alarm });
    }

    fn outage_begins(&self, outage: &Outage) {
        let (symptom, began) = (without_secrets(&outage.symptom), time_of(outage.began));
        self.page.record(|timeline, _| timeline.begin_outage(&key_of(outage), &symptom, began));
        let kind = if outage.is_total { "endpoint-down" } else { "requests-failing" };
        let alarm = self.alarm(kind, outage.explanation.clone()).keyed(&key_of(outage));
        self.alarms.fire(Alarm { endpoint: outage.endpoint.clone(), ..alarm });
    }

    fn outage_ends(&self, outage: &Outage, is_narrowed: bool) {
        self.page.record(|timeline, now| timeline.end_outage(&key_of(outage), now));
        let seconds = outage.began.elapsed().as_secs_f64();
        let at_endpoint = outage.endpoint.as_ref().map(|url| format!(" at {url}")).unwrap_or_default();
        let why = if is_narrowed {
            format!("some endpoints serve again after {seconds:.1} s; the others have their own alarms")
        } else {
            format!("the outage is over after {seconds:.1} s{at_endpoint}")
        };
        self.alarms.resolve(&key_of(outage), why);
    }

    fn serves(&self, endpoint: &str, access: Access, serves: bool) {
        let (mut down, requests) = (self.down.lock(), (endpoint.to_owned(), access));
        if serves {
            down.remove(&requests);
        } else {
            down.insert(requests);
        }
        self.metrics.serves(endpoint, access.name(), serves);
        self.metrics.up.set(down.is_empty().into());
    }
}
