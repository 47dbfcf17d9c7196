//! Final reads that take many requests: the drain of a queue, the polls of a log, or the last grants of a lock or of IDs.
//!
//! Each object is swept through several nodes. A failed request is retried on the next node, until none has succeeded for
//! [`GIVE_UP_AFTER`].

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use growler_checker::history::{Event, EventType, FINAL};
use serde_json::Value;

use super::IDLE;
use super::final_reads::{FinalReads, GIVE_UP_AFTER};
use crate::workload::{BACK_OFF, Context, Invocation, Next};

/// One pass over an object.
pub(crate) trait Sweep: Clone {
    /// Its next request.
    fn request(&self) -> Invocation;

    /// Takes the result of that request.
    fn advance(&mut self, result: &Value, now: Duration) -> Progress;

    /// Whether that request is repeated until it succeeds. If not, its failure ends the sweep.
    fn insists(&self) -> bool {
        true
    }
}

/// What follows a successful request of a [`Sweep`].
pub(crate) enum Progress {
    More,
    /// The node may be behind: ask again after a pause.
    Stalled,
    Done,
}

struct Pass<S> {
    sweep: S,
    node: usize,
    due: Duration,
}

/// The sweeps that are not done.
struct Sweeps<S> {
    pending: VecDeque<Pass<S>>,
    open: BTreeMap<u64, Pass<S>>,
    now: Duration,
    last_success: Duration,
}

impl<S: Sweep> Sweeps<S> {
    fn new(sweeps: Vec<S>, context: &Context) -> Self {
        let (mut pending, now) = (VecDeque::new(), context.time);
        let spread = FinalReads::of_a_key(context.nodes.max(1) as u64) as usize;
        for (first, sweep) in sweeps.into_iter().enumerate() {
            pending.extend((first..first + spread).map(|node| Pass { sweep: sweep.clone(), node, due: now }));
        }
        Self { pending, open: BTreeMap::new(), now, last_success: now }
    }

    fn next(&mut self, context: &Context) -> Next {
        self.now = self.now.max(context.time);
        // A worker has one operation open: if it asks again, its last one was never sent.
        self.pending.extend(self.open.remove(&context.client));
        let is_done = self.pending.is_empty() && self.open.is_empty();
        if is_done || self.now.saturating_sub(self.last_success) >= GIVE_UP_AFTER {
            return Next::Done;
        }
        let due = self.pending.iter().position(|pass| pass.due <= self.now);
        let Some(pass) = due.and_then(|at| self.pending.remove(at)) else { return Next::Wait(IDLE) };
        let node = Some(pass.node % context.nodes.max(1));
        let op = Invocation { node, ..pass.sweep.request().by(FINAL) };
        self.open.insert(context.client, pass);
        Next::Op(op)
    }

    fn update(&mut self, event: &Event) {
        let client = event.session().filter(|_| event.kind != EventType::Invoke);
        let Some(mut pass) = client.and_then(|client| self.open.remove(&client)) else { return };
        if event.kind == EventType::Ok {
            self.last_success = self.now;
            match pass.sweep.advance(&event.value, self.now) {
                Progress::More => (),
                Progress::Stalled => pass.due = self.now + BACK_OFF,
                Progress::Done => return,
            }
        } else if pass.sweep.insists() {
            (pass.node, pass.due) = (pass.node + 1, self.now + BACK_OFF);
        } else {
            return;
        }
        self.pending.push_back(pass);
    }
}

/// The final phase of a load. Its sweeps begin once every operation of the load has ended, so that they know all writes.
pub(crate) struct FinalSweeps<S> {
    open: usize,
    is_load_over: bool,
    sweeps: Option<Sweeps<S>>,
}

impl<S: Sweep> FinalSweeps<S> {
    pub(crate) fn new() -> Self {
        Self { open: 0, is_load_over: false, sweeps: None }
    }

    pub(crate) fn end_load(&mut self) {
        self.is_load_over = true;
    }

    /// None during the load. `sweeps` is called once.
    pub(crate) fn next(&mut self, context: &Context, sweeps: impl FnOnce() -> Vec<S>) -> Option<Next> {
        self.is_load_over.then(|| match self.sweeps {
            None if self.open > 0 => Next::Wait(IDLE),
            _ => self.sweeps.get_or_insert_with(|| Sweeps::new(sweeps(), context)).next(context),
        })
    }

    pub(crate) fn update(&mut self, event: &Event) {
        match (&mut self.sweeps, event.kind) {
            (Some(sweeps), _) => sweeps.update(event),
            (None, EventType::Invoke) => self.open += 1,
            (None, _) => self.open = self.open.saturating_sub(1),
        }
    }
}
