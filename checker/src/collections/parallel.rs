//! A parallel map. Results keep the order of the input, so a verdict never depends on scheduling.

use std::sync::{Mutex, PoisonError};
use std::thread;

/// Applies a pure function to every item, with up to one thread per CPU. Results keep the order of the items.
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

/// Runs one thread per CPU, but at most `most` including the current one, and waits for them. Each calls `step` until it returns
/// false. Not generic, so it is compiled only once.
fn until_done(most: usize, step: &(dyn Fn() -> bool + Sync)) {
    let threads = thread::available_parallelism().map_or(1, usize::from).min(most);
    thread::scope(|scope| {
        // This thread works too, so the work completes even if no thread can be spawned.
        let start = |_| thread::Builder::new().spawn_scoped(scope, || while step() {}).ok();
        let workers: Vec<_> = (1..threads).filter_map(start).collect();
        while step() {}
        for worker in workers {
            worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
    });
}
