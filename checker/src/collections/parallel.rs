//! Work on many objects at once: pure functions, on as many threads as there are processors.
//!
//! What comes out is in the order of what went in, however the work was shared, so that an answer never
//! depends on scheduling.

use std::sync::{Mutex, PoisonError};
use std::thread;

/// Applies a pure function to every item, on as many threads as there are processors. The results are in the
/// order of the items, however the work was shared.
pub(crate) fn in_parallel<T, R: Send>(
    items: impl ExactSizeIterator<Item = T> + Send,
    apply: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let count = items.len();
    if count <= 1 {
        return items.map(apply).collect();
    }
    let results: Mutex<Vec<Option<R>>> = Mutex::new((0..count).map(|_| None).collect());
    let items = Mutex::new(items.enumerate());
    until_done(count, &|| {
        let next = items.lock().unwrap_or_else(PoisonError::into_inner).next();
        let Some((at, item)) = next else { return false };
        let result = apply(item);
        results.lock().unwrap_or_else(PoisonError::into_inner)[at] = Some(result);
        true
    });
    results.into_inner().unwrap_or_else(PoisonError::into_inner).into_iter().flatten().collect()
}

/// Takes steps on as many threads as there are processors, but no more than `most`, until one says that nothing is
/// left. It knows nothing of the items, so that it is built once and not for each type of them.
fn until_done(most: usize, step: &(dyn Fn() -> bool + Sync)) {
    let threads = thread::available_parallelism().map_or(1, usize::from).min(most);
    thread::scope(|scope| {
        // This thread works too, so the work gets done where a limit allows no other.
        let start = |_| thread::Builder::new().spawn_scoped(scope, || while step() {}).ok();
        let workers: Vec<_> = (1..threads).filter_map(start).collect();
        while step() {}
        for worker in workers {
            worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
    });
}
