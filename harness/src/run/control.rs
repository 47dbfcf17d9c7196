//! Pauses and stops the load and the nemesis.
//!
//! The *online monitor* checks the history while it grows. It raises the *alarm* at a *certain* violation: one
//! that no later event can explain.
//!
//! Three things end a run at once: the user ([`Interrupt`]), the loss of a node, and with `--fail-fast` the alarm
//! ([`super::fail_fast`]). [`EarlyEnd`] waits for any.

use std::sync::Arc;

use tokio::sync::watch;

use super::fail_fast::{Alarm, AlarmSignal, EventFeed, Watched, Watcher, Watching};
use super::load::Mode;
use crate::interrupt::Interrupt;

pub(crate) struct Control {
    early_end: EarlyEnd,
    /// One for each workload, or none.
    watchers: Vec<Watcher>,
    workers: watch::Sender<Mode>,
    nemesis: watch::Sender<bool>,
}

#[derive(Debug, Clone)]
pub(crate) struct EarlyEnd {
    interrupt: Interrupt,
    /// Never raised without `--fail-fast`.
    signal: AlarmSignal,
    has_lost_node: Arc<watch::Sender<bool>>,
}

impl EarlyEnd {
    /// Waits for the end, which may never come.
    pub(crate) async fn comes(&self) {
        let mut has_lost_node = self.has_lost_node.subscribe();
        tokio::select! {
            biased;
            () = self.interrupt.wait() => (),
            () = self.signal.raised() => (),
            _ = has_lost_node.wait_for(|is_lost| *is_lost) => (),
        }
    }
}

impl Control {
    /// Creates the controls of a run. It also starts the thread of an online monitor for each of `watching`.
    pub(crate) fn new(
        interrupt: Interrupt,
        watching: Vec<Watching>,
        fails_fast: bool,
    ) -> std::io::Result<Self> {
        let watchers = watching.into_iter().map(Watcher::start).collect::<std::io::Result<Vec<_>>>()?;
        let signal = AlarmSignal::of(if fails_fast { &watchers } else { &[] });
        Ok(Self {
            early_end: EarlyEnd { interrupt, signal, has_lost_node: Arc::default() },
            watchers,
            workers: watch::Sender::new(Mode::Go),
            nemesis: watch::Sender::new(false),
        })
    }

    /// The queue through which the load at this position passes history events to its online monitor. `None` without one.
    pub(crate) fn feed(&self, lane: usize) -> Option<Arc<EventFeed>> {
        self.watchers.get(lane).map(Watcher::feed)
    }

    pub(crate) fn mode(&self) -> watch::Receiver<Mode> {
        self.workers.subscribe()
    }

    pub(crate) fn tell_workers(&self, mode: Mode) {
        self.workers.send_replace(mode);
    }

    /// Returns a receiver whose value becomes true when the nemesis must heal its faults and stop.
    pub(crate) fn faults_end(&self) -> watch::Receiver<bool> {
        self.nemesis.subscribe()
    }

    pub(crate) fn end_faults(&self) {
        self.nemesis.send_replace(true);
    }

    pub(crate) fn early_end(&self) -> &EarlyEnd {
        &self.early_end
    }

    /// The signal that is raised when a violation becomes certain.
    pub(crate) fn signal(&self) -> AlarmSignal {
        self.early_end.signal.clone()
    }

    /// The violation that has become certain, if one has.
    pub(crate) fn alarm(&self) -> Option<Alarm> {
        AlarmSignal::of(&self.watchers).alarm()
    }

    /// Ends the run at once, because a node has crashed.
    pub(crate) fn note_lost_node(&self) {
        self.early_end.has_lost_node.send_replace(true);
    }

    /// Stops the online monitor. Call it before the final reads, because an incomplete set of them proves nothing.
    pub(crate) fn stop_monitoring(&self) {
        self.watchers.iter().for_each(Watcher::stop);
    }

    /// Waits for the online monitors and returns their results. No event may be recorded after this.
    pub(crate) async fn finish(self) -> Vec<Watched> {
        futures_util::future::join_all(self.watchers.into_iter().map(Watcher::finish)).await
    }
}
