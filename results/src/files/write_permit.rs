//! Keeps abandoned work from replacing the files that were written in its place.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

/// The wait for a write in progress. Its thread may have stopped for good, for lack of memory.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

thread_local! {
    static CURRENT: RefCell<Arc<State>> = RefCell::default();
}

#[derive(Debug, Default)]
struct State {
    is_revoked: AtomicBool,
    writing: Mutex<()>,
}

/// Lets another thread write result files until it is dropped.
#[derive(Debug, Default)]
pub struct WritePermit(Arc<State>);

impl WritePermit {
    /// Wraps all the work of that thread.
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

/// Writes, unless this thread had a permit and lost it.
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
