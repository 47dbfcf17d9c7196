//! What can end a run before its time, and how those who work are told that it ends.
//!
//! Two may end it: the user ([`Interrupt`]), and a violation that has become certain ([`super::fail_fast`]). Both are
//! waited for as one thing ([`EarlyEnd`]). Workers and nemesis hear from here only when to hold and to stop.

use std::sync::Arc;

use tokio::sync::watch;

use super::fail_fast::{Alarm, AlarmSignal, EventFeed, Watched, Watcher, Watching};
use super::load::Mode;
use crate::interrupt::Interrupt;

/// Holds and stops the load and the nemesis of one run.
pub(crate) struct Control {
    early_end: EarlyEnd,
    watcher: Option<Watcher>,
    workers: watch::Sender<Mode>,
    nemesis: watch::Sender<bool>,
}

/// Who may end a run early. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct EarlyEnd {
    interrupt: Interrupt,
    signal: AlarmSignal,
}

impl EarlyEnd {
    /// Waits until somebody does; for ever, where nobody does.
    pub(crate) async fn comes(&self) {
        tokio::select! {
            biased;
            () = self.interrupt.wait() => (),
            () = self.signal.raised() => (),
        }
    }
}

impl Control {
    /// Control over a load that has not begun. It may be watched, on a thread.
    pub(crate) fn new(interrupt: Interrupt, watching: Option<Watching>) -> std::io::Result<Self> {
        let watcher = watching.map(Watcher::start).transpose()?;
        let signal = watcher.as_ref().map_or_else(AlarmSignal::never, Watcher::signal);
        Ok(Self {
            early_end: EarlyEnd { interrupt, signal },
            watcher,
            workers: watch::Sender::new(Mode::Go),
            nemesis: watch::Sender::new(false),
        })
    }

    /// Where the load hands its events over, if somebody watches.
    pub(crate) fn feed(&self) -> Option<Arc<EventFeed>> {
        self.watcher.as_ref().map(Watcher::feed)
    }

    /// What the workers are to do.
    pub(crate) fn mode(&self) -> watch::Receiver<Mode> {
        self.workers.subscribe()
    }

    /// Tells them.
    pub(crate) fn tell_workers(&self, mode: Mode) {
        self.workers.send_replace(mode);
    }

    /// Whether the nemesis is to heal and leave.
    pub(crate) fn faults_end(&self) -> watch::Receiver<bool> {
        self.nemesis.subscribe()
    }

    /// Tells it to.
    pub(crate) fn end_faults(&self) {
        self.nemesis.send_replace(true);
    }

    /// Who may end this run early.
    pub(crate) fn early_end(&self) -> &EarlyEnd {
        &self.early_end
    }

    /// What rings when a violation has become certain.
    pub(crate) fn signal(&self) -> AlarmSignal {
        self.early_end.signal.clone()
    }

    /// The violation that has become certain, if one has.
    pub(crate) fn alarm(&self) -> Option<Alarm> {
        self.early_end.signal.alarm()
    }

    /// What watching came to. Nothing may be recorded any more.
    pub(crate) async fn finish(self) -> Watched {
        match self.watcher {
            Some(watcher) => watcher.finish().await,
            None => Watched::default(),
        }
    }
}
