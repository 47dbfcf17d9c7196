//! Stops an abandoned thread, one that growler no longer waits for, from overwriting result files that were written since.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

/// How long revoking a permit waits for a write in progress. The writer may be suspended forever, for lack of memory.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

thread_local! {
    static CURRENT: RefCell<Arc<State>> = RefCell::default();
}

#[derive(Debug, Default)]
struct State {
    is_revoked: AtomicBool,
    writing: Mutex<()>,
}

/// Allows another thread to write result files. Dropping the permit revokes it.
#[derive(Debug, Default)]
pub struct WritePermit(Arc<State>);

impl WritePermit {
    /// Wraps `work` so that the thread that runs it writes under this permit. `work` must be all that the thread does.
    pub fn bind<F: FnOnce()>(&self, work: F) -> impl FnOnce() + use<F> {
        let state = Arc::clone(&self.0);
        move || {
            CURRENT.set(state);
            work();
        }
    }
}

impl Drop for WritePermit {
    fn drop(&mut self) {
        self.0.is_revoked.store(true, Ordering::SeqCst);
        drop(self.0.writing.try_lock_for(WRITE_TIMEOUT));
    }
}

/// Calls `write`, or returns an error if this thread's permit has been revoked. A thread without a permit may always write.
pub(crate) fn if_permitted<T>(write: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    CURRENT.with_borrow(|state| {
        let _writing = state.writing.lock();
        if state.is_revoked.load(Ordering::SeqCst) {
            Err(io::Error::other("the work was abandoned"))
        } else {
            write()
        }
    })
}
