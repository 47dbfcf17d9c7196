//! Runs checks within limits of time and memory, and keeps what they found before a limit was reached.

use std::time::Duration;

use growler_checker::Evaluation;

use crate::error::{Blame, CommandError};
use crate::judge::Checks;
use crate::memory::MemoryLimit;
use crate::terminal::say;

const LATE: &str = "the check ran out of time; raise --time-limit";

/// Runs the checks, and reports each that takes long. Those that do not finish within the shared limits are unknown.
pub(super) fn run(
    checks: Checks,
    time: Option<Duration>,
    memory: &'static MemoryLimit,
) -> Result<Evaluation, CommandError> {
    let over = async {
        tokio::select! {
            () = tokio::time::sleep(time.unwrap_or_default()), if time.is_some() => LATE.to_owned(),
            reason = memory.reached() => reason,
        }
    };
    let told =
        |name: &str, waited: Duration| say(&format!("{name}: checking for {:.0} s", waited.as_secs_f64()));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().environment()?;
    Ok(runtime.block_on(Checks { memory: Some(memory), ..checks }.run(over, told)))
}
