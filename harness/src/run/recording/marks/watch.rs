//! The annotations of a watch. They are accepted at any time, also between two windows' loads, and an interval may span windows.
//!
//! The socket moves to the directory of each new window. A window's history and plan get what falls within its load.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::{Annotations, Mark, Part, Socket};

#[derive(Default)]
pub(crate) struct WatchMarks {
    socket: Mutex<Option<Socket>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The texts of the intervals that have begun and not ended.
    open: BTreeSet<String>,
    load: Weak<Annotations>,
}

impl WatchMarks {
    /// Moves the socket to `folder`, and calls `on_mark` for each annotation that is accepted there.
    pub(crate) fn listen(self: &Arc<Self>, folder: &Path, on_mark: impl Fn(&Mark) + Send + Sync + 'static) {
        let marks = Arc::clone(self);
        let socket = Socket::open(folder, move |mark| marks.accept(mark).map(|()| on_mark(mark)));
        // This is no warning: some file systems do not support sockets.
        let socket = socket.inspect_err(|e| tracing::info!("`growler mark` cannot reach this watch: {e}"));
        *self.socket.lock() = socket.ok();
    }

    pub(crate) fn close(&self) {
        self.socket.lock().take();
    }

    /// Passes the open intervals, and all later annotations, on to a load that begins.
    pub(super) fn pass_on_to(&self, load: &Arc<Annotations>) {
        let mut state = self.state.lock();
        for text in state.open.iter().cloned() {
            let _ = load.accept(&Mark { text, part: Part::Begin });
        }
        state.load = Arc::downgrade(load);
    }

    fn accept(&self, mark: &Mark) -> anyhow::Result<()> {
        let mut state = self.state.lock();
        mark.check(state.open.contains(&mark.text))?;
        match mark.part {
            Part::Begin => _ = state.open.insert(mark.text.clone()),
            Part::End => _ = state.open.remove(&mark.text),
            Part::Moment => (),
        }
        if let Some(load) = state.load.upgrade() {
            // A load that has just ended rejects it.
            let _ = load.accept(mark);
        }
        Ok(())
    }
}
