//! A run's clock for tests whose faults are only milliseconds apart.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The most that the clock advances at once.
const MAX_STEP: Duration = Duration::from_millis(5);

/// A clock that begins now, and stands still while the test's thread gets no processor. With the host's clock, a busy machine
/// would skip whole fault windows.
pub(crate) fn clock() -> Arc<dyn Fn() -> u64 + Send + Sync> {
    let now = Arc::new(AtomicU64::new(0));
    let ticking = Arc::downgrade(&now);
    tokio::spawn(async move {
        loop {
            let before = Instant::now();
            tokio::time::sleep(Duration::from_millis(1)).await;
            let Some(now) = ticking.upgrade() else { return };
            let step = u64::try_from(before.elapsed().min(MAX_STEP).as_nanos()).expect("a step is short");
            now.fetch_add(step, Ordering::Relaxed);
        }
    });
    Arc::new(move || now.load(Ordering::Relaxed))
}
