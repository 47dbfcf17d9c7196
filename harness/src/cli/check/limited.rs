//! Runs checks within limits of time and memory, and keeps what they found before a limit was reached.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use growler_checker::history::History;
use growler_checker::verdict::{Budget, Check, CheckResult, Validity};
use parking_lot::Mutex;

use crate::error::{Blame, CommandError};
use crate::judge::{Checked, Checks};
use crate::memory::MemoryLimit;
use crate::terminal::say;

/// Why a check is unknown that ran out of time.
const LATE: &str = "the check ran out of time; raise --time-limit";

/// What threads and the allocator take beside the state of a search.
const OVERHEAD: u64 = 32 << 20;

/// Runs the checks, and tells of each that takes long. Those that have not answered within the limits, all of them
/// together, are unknown.
pub(super) fn run(
    mut checks: Checks,
    time: Option<Duration>,
    memory: &'static MemoryLimit,
) -> Result<Checked, CommandError> {
    let kept = Arc::new(Mutex::new(Kept::default()));
    let limited = |check| Box::new(Limited { check, memory, kept: Arc::clone(&kept) }) as Box<dyn Check>;
    checks.checks = checks.checks.into_iter().map(limited).collect();
    let over = async {
        tokio::select! {
            () = tokio::time::sleep(time.unwrap_or_default()), if time.is_some() => LATE.to_owned(),
            reason = memory.reached() => reason,
        }
    };
    let told =
        |name: &str, waited: Duration| say(&format!("{name}: checking for {:.0} s", waited.as_secs_f64()));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().environment()?;
    let mut checked = runtime.block_on(checks.run(over, told));
    // A thread that got no memory may hold the lock for good.
    let kept = kept.try_lock_for(Duration::from_secs(1)).map(|mut kept| std::mem::take(&mut *kept));
    kept.unwrap_or_default().restore(&mut checked, memory);
    Ok(checked)
}

/// What the checks returned, before it was verified.
#[derive(Default)]
struct Kept {
    violations: BTreeMap<&'static str, CheckResult>,
    /// Whether a check was left undecided with less than its usual budget.
    was_short: bool,
}

impl Kept {
    /// Puts back violations whose verification did not end. They stand, as they do where the verifier cannot decide.
    fn restore(self, checked: &mut Checked, memory: &MemoryLimit) {
        for (name, found) in self.violations {
            if let Some(result) = checked.checks.get_mut(name).filter(|result| result.anomalies.is_empty()) {
                let why = std::mem::replace(result, found).unknown.join("; ");
                checked
                    .warnings
                    .push(format!("not confirmed: the violations that the check {name} found ({why})"));
            }
        }
        if self.was_short {
            checked.warnings.push(format!("searches had a reduced memory budget: {}", memory.advice()));
        }
    }
}

/// A check whose searches give up before the process must, so that it still returns what it found on other keys.
struct Limited {
    check: Box<dyn Check>,
    memory: &'static MemoryLimit,
    kept: Arc<Mutex<Kept>>,
}

impl Check for Limited {
    fn name(&self) -> &'static str {
        self.check.name()
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        // A table that grows is there twice while it moves.
        let bytes = budget.bytes.min(self.memory.left().saturating_sub(OVERHEAD) / 2);
        let result = self.check.judge(history, &Budget { bytes, ..*budget });
        let violation =
            (result.valid == Validity::Invalid && !result.anomalies.is_empty()).then(|| result.clone());
        let mut kept = self.kept.lock();
        kept.violations.extend(violation.map(|violation| (self.name(), violation)));
        kept.was_short |= bytes < budget.bytes && result.unknown.iter().any(|why| why.contains("memory"));
        result
    }
}
