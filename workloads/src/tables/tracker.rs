//! Waits for a slow control plane, reports progress, and knows which tables exist.
//!
//! A [`Tracker`] is per task, like the capture of exchanges, so it covers the tables of any workload.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::dynamodb::Client;
use crate::set_up::error::SetUpError;
use crate::set_up::retry::Retrier;

/// How long a table may take to become active, or deletable, by default. AWS's SDKs wait 500 s.
pub const TABLE_WAIT: Duration = Duration::from_secs(600);

/// The pause between two requests is a tenth of the time waited, within these limits.
const PAUSE: [Duration; 2] = [Duration::from_millis(50), Duration::from_secs(2)];

/// A shorter wait is not reported.
const REPORT_AFTER: Duration = Duration::from_secs(1);

/// Between two reports.
const REPORT_EVERY: Duration = Duration::from_secs(10);

tokio::task_local! {
    static TRACKER: Tracker;
}

/// Follows the creation and deletion of tables. Cheap to clone.
#[derive(Clone)]
pub struct Tracker {
    limit: Duration,
    report: Arc<dyn Fn(&str) + Send + Sync>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    tables: BTreeMap<String, bool>,
    waited: Duration,
    /// Up to when `waited` counts, so that concurrent waits count once.
    counted: Option<Instant>,
    reported: Option<Instant>,
}

impl Tracker {
    /// Gives each table `limit` to be created, and again to be deleted. `report` gets a line now and then during a wait.
    pub fn new(limit: Duration, report: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self { limit, report: Arc::new(report), state: Arc::default() }
    }

    /// The tracker of this task.
    pub(crate) fn current() -> Option<Self> {
        TRACKER.try_with(Clone::clone).ok()
    }

    /// Runs `work` under this tracker.
    pub fn track<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        TRACKER.scope(self.clone(), work)
    }

    /// The time spent waiting for tables so far.
    #[must_use]
    pub fn waited(&self) -> Duration {
        self.state.lock().waited
    }

    /// The tables that were requested and not deleted, each with whether it is known to exist.
    #[must_use]
    pub fn remaining(&self) -> Vec<(String, bool)> {
        self.state.lock().tables.clone().into_iter().collect()
    }

    fn waiting(&self, waited: Duration, why: &str) {
        let (now, mut state) = (Instant::now(), self.state.lock());
        let uncounted = state.counted.replace(now).map_or(waited, |counted| waited.min(now - counted));
        state.waited += uncounted;
        drop(state);
        self.report(why, waited, self.limit);
    }

    /// Reports a wait of the set-up that is not for a table, if this task has a tracker.
    pub(crate) fn report_wait(why: &str, waited: Duration, limit: Duration) {
        let _ = TRACKER.try_with(|tracker| tracker.report(why, waited, limit));
    }

    fn report(&self, why: &str, waited: Duration, limit: Duration) {
        let (now, mut state) = (Instant::now(), self.state.lock());
        if waited >= REPORT_AFTER && state.reported.is_none_or(|reported| now - reported >= REPORT_EVERY) {
            state.reported = Some(now);
            (self.report)(&format!("{why} ({} s of at most {limit:?})", waited.as_secs()));
        }
    }
}

/// Notes that a table exists (true), may exist (false) or does not.
pub(super) fn note(table: &str, exists: Option<bool>) {
    let _ = TRACKER.try_with(|tracker| match exists {
        Some(is_certain) => tracker.state.lock().tables.insert(table.to_owned(), is_certain),
        None => tracker.state.lock().tables.remove(table),
    });
}

/// Pauses while the server says that it is working on a table, which `why` describes.
///
/// # Errors
/// When the time is up.
pub(super) async fn wait(
    client: &Client,
    retrier: &Retrier<'_>,
    node: usize,
    operation: &'static str,
    why: String,
) -> Result<(), SetUpError> {
    let patience = TRACKER.try_with(|tracker| tracker.limit).unwrap_or(TABLE_WAIT);
    let left = patience.saturating_sub(retrier.waited());
    if left.is_zero() {
        let (endpoint, reason) =
            (client.endpoint(node).url.clone(), format!("{why}; --table-wait waits longer"));
        return Err(SetUpError::NotReady { endpoint, operation, patience, reason });
    }
    tokio::time::sleep((retrier.waited() / 10).clamp(PAUSE[0], PAUSE[1]).min(left)).await;
    let _ = TRACKER.try_with(|tracker| tracker.waiting(retrier.waited(), &why));
    retrier.renew();
    Ok(())
}
