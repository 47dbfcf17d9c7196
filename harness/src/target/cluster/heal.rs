//! The heal loop of runs, watches and `clean`. It retries each fault separately, until the heal is verified or
//! `deadline` is over.
//!
//! A fault is *open* until its heal is verified. `deadline` is the cluster file's timeout for commands.
//!
//! If a heal fails, the load ends and the loop tries again. A failed heal excuses later outages of its nodes, and
//! violations of availability and convergence, so final reads are then made only under strong consistency.
//!
//! It does not excuse wrong data, nor a node that ran after its restart and then crashed. Nor does it excuse a node
//! that stays down after `start` succeeds, if that command started it earlier in the run.

use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_clock::Moment;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

/// The least number of attempts, even if the first one hangs and uses up all the time.
const ATTEMPTS_MIN: u32 = 2;
const FIRST_BACKOFF: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_secs(2);

/// A fault that may be active.
#[derive(Debug, Clone)]
pub(super) struct OpenFault {
    /// Such as `kill n1`.
    pub(super) name: String,
    /// The command that heals it, without secrets.
    pub(super) command: String,
}

/// Something that injects faults which can outlive this process.
#[async_trait]
pub(super) trait Heal: Send + Sync {
    /// The faults whose heal has not been verified.
    fn open_faults(&self) -> Vec<OpenFault>;

    /// Tries once, in bounded time, to heal a fault. Succeeds, and forgets the fault, only if it has verified the heal.
    async fn try_heal(&self, name: &str) -> Result<(), String>;

    /// Returns a sentence that says that a fault remains, `why`, and the command that heals it.
    fn describe_unhealed(&self, OpenFault { name, command }: &OpenFault, why: &str) -> String {
        format!("`{name}` is not healed: {why}; heal it with `{command}`")
    }
}

/// Runs the heal loop for single faults, and remembers when a heal first failed for good, after all its retries.
#[derive(Debug, Default)]
pub(super) struct HealTracker {
    gave_up: Mutex<Option<Instant>>,
}

impl HealTracker {
    pub(super) async fn heal(&self, source: &dyn Heal, name: &str, patience: Duration) -> Result<(), String> {
        let healed = one(source, name, patience).await;
        if healed.is_err() {
            self.gave_up.lock().get_or_insert_with(Instant::now);
        }
        healed
    }

    pub(super) fn has_given_up(&self) -> bool {
        self.gave_up.lock().is_some()
    }

    /// Takes the time at which a heal first ran out of time since the last call. `None` if none has.
    pub(super) fn take_gave_up(&self) -> Option<std::time::Instant> {
        self.gave_up.lock().take().map(Instant::into_std)
    }
}

/// Retries the heal of one fault until it succeeds, or until `patience` is over and `ATTEMPTS_MIN` attempts have failed. The
/// error is that of the last attempt.
async fn one(source: &dyn Heal, name: &str, patience: Duration) -> Result<(), String> {
    let began = Moment::now();
    let mut backoff = FIRST_BACKOFF;
    let mut attempts = 0;

    loop {
        let Err(why) = source.try_heal(name).await else { return Ok(()) };
        attempts += 1;
        if attempts >= ATTEMPTS_MIN && began.elapsed() >= patience {
            return Err(why);
        }

        if attempts == 1 {
            tracing::warn!("`{name}` is not healed yet: {why}");
        }
        sleep(backoff).await;
        backoff = (backoff * 2).min(BACKOFF_MAX);
    }
}

/// The outcome of [`all`], as a sentence for each fault.
#[derive(Debug, Default)]
pub(crate) struct HealReport {
    pub(crate) healed: Vec<String>,
    pub(crate) unhealed: Vec<String>,
}

impl HealReport {
    pub(super) fn extend(&mut self, other: Self) {
        self.healed.extend(other.healed);
        self.unhealed.extend(other.unhealed);
    }
}

/// Heals the open faults of all `sources` concurrently, retries each for up to `patience`, and reports the outcome of each.
pub(super) async fn all(sources: &[&dyn Heal], patience: Duration) -> HealReport {
    let mut heals = Vec::new();
    for source in sources {
        for fault in source.open_faults() {
            heals.push(async move { (one(*source, &fault.name, patience).await, fault, source) });
        }
    }

    let mut report = HealReport::default();
    for (outcome, fault, source) in join_all(heals).await {
        match outcome {
            Ok(()) => report.healed.push(format!("healed `{}` with `{}`", fault.name, fault.command)),
            Err(why) => report.unhealed.push(source.describe_unhealed(&fault, &why)),
        }
    }
    report
}
