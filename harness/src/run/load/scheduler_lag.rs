//! Measures how late growler's own tasks run, to tell a starved harness from a slow system.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use growler_results::files::test_file::Pacing;
use tokio::time::Instant;

use super::Load;
use crate::clock::nanoseconds;

const PERIOD: Duration = Duration::from_millis(10);

/// Tokio's timers fire up to this late on an idle machine.
const RESOLUTION: Duration = Duration::from_millis(2);

/// Runs `phase`, and returns its output with two measurements: how late a timer on the workers' runtime fired meanwhile, and how
/// far `load` fell behind its rate.
pub(crate) async fn measure<T>(load: &Arc<Load>, phase: impl Future<Output = T>) -> (T, Pacing) {
    let (stop, mut stopped) = tokio::sync::oneshot::channel::<()>();
    let watched = Arc::clone(load);
    let timer = tokio::spawn(async move {
        // Missed ticks are made up, so a stall counts for as long as it lasted.
        let mut ticks = tokio::time::interval(PERIOD);
        let (mut delays, mut calm) = (Vec::new(), Vec::new());
        loop {
            tokio::select! {
                biased;
                due = ticks.tick() => {
                    let delay = nanoseconds((Instant::now() - due).saturating_sub(RESOLUTION));
                    delays.push(delay);
                    calm.extend((!watched.is_surging.load(Ordering::Relaxed)).then_some(delay));
                }
                _ = &mut stopped => return (delays, calm),
            }
        }
    });
    let arrivals = || load.arrivals.as_ref().map(|arrivals| arrivals.lock());
    let skipped_before = arrivals().map_or(0, |all| all.skipped);
    let output = phase.await;
    let (backlog, age) = arrivals().map(|all| all.backlog(load.clock.elapsed())).unwrap_or_default();
    let skipped = arrivals().map_or(0, |all| all.skipped) - skipped_before;
    drop(stop);
    let (delays, calm) = timer.await.unwrap_or_default();
    let calm = if calm.len() < delays.len() { calm } else { Vec::new() };
    let mut pacing = Pacing::with_delays(delays).with_calm_delays(calm);
    pacing.shed = arrivals().map_or(0, |all| all.shed);
    (pacing.backlog, pacing.backlog_age_ns, pacing.skipped) = (backlog, nanoseconds(age), skipped);
    (output, pacing)
}
