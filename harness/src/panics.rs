//! Collects the panics of all tasks and threads, so that none can end unnoticed beside a passing verdict.
//!
//! A thread reports to the process's list, unless it was given another: a library's run must not see the panics of other
//! tests in its process.

use std::cell::RefCell;
use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::{Arc, LazyLock, Once};

use futures_util::FutureExt;
use parking_lot::Mutex;

/// Different panics that are kept. Every worker may hit the same one.
const KEPT: usize = 10;

/// A list of panics, each as `panicked at LOCATION: MESSAGE`.
#[derive(Clone, Default)]
pub(crate) struct Panics(Arc<Mutex<Vec<String>>>);

static OF_PROCESS: LazyLock<Panics> = LazyLock::new(Panics::default);

thread_local! {
    static OF_THREAD: RefCell<Option<Panics>> = const { RefCell::new(None) };
}

impl Panics {
    /// The list to which this thread reports.
    pub(crate) fn current() -> Self {
        OF_THREAD.try_with(|own| own.borrow().clone()).ok().flatten().unwrap_or_else(|| OF_PROCESS.clone())
    }

    /// Makes this thread report here from now on.
    pub(crate) fn adopt_thread(&self) {
        OF_THREAD.set(Some(self.clone()));
    }

    /// Makes this thread report here during `work`.
    pub(crate) fn collect<T>(&self, work: impl FnOnce() -> T) -> T {
        let before = OF_THREAD.replace(Some(self.clone()));
        let result = work();
        OF_THREAD.set(before);
        result
    }
}

/// Records each panic from now on, and still prints it.
pub(crate) fn watch() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            let location = panic.location().map(|location| format!(" at {location}")).unwrap_or_default();
            let what = format!("panicked{location}: {}", panic.payload_as_str().unwrap_or("no message"));
            let list = Panics::current();
            let mut panics = list.0.lock();
            if panics.len() < KEPT && !panics.contains(&what) {
                panics.push(what);
            }
            drop(panics);
            print(panic);
        }));
    });
}

/// The panics so far, as sentences.
pub(crate) fn seen() -> Vec<String> {
    Panics::current().0.lock().iter().map(|what| format!("a task {what}")).collect()
}

/// Awaits a user's code, whose panic is no bug in growler: it is returned, and not [`seen`].
pub(crate) async fn catch<T>(work: impl Future<Output = T>) -> Result<T, String> {
    let panics = Panics::default();
    let mut work = pin!(AssertUnwindSafe(work).catch_unwind());
    let ended = poll_fn(|context| panics.collect(|| work.as_mut().poll(context))).await;
    ended.map_err(|_| panics.0.lock().pop().unwrap_or_else(|| "panicked".to_owned()))
}

#[cfg(test)]
mod tests {
    #[tokio::test]
    async fn a_panic_is_seen_although_its_task_is_ignored() {
        super::watch();
        for _ in 0..2 {
            let _ = tokio::spawn(async { panic!("a worker broke") }).await;
        }
        assert_eq!(super::seen().iter().filter(|panic| panic.ends_with(": a worker broke")).count(), 1);
    }

    #[test]
    fn a_run_sees_neither_its_clients_panics_nor_those_of_other_threads() {
        super::watch();
        super::Panics::default().collect(|| {
            assert!(std::thread::spawn(|| panic!("another test failed")).join().is_err());
            let client = super::catch(async { panic!("a client broke") });
            let caught: Result<(), _> = futures_util::FutureExt::now_or_never(client).unwrap();
            assert!(caught.unwrap_err().ends_with(": a client broke"));
            assert!(super::seen().is_empty());
        });
    }
}
