//! Records *interventions* for the node log: the periods in which growler acts on nodes in ways that may end their
//! processes. An exit during one may not be a crash.
//!
//! The *node log* is the run's record of what happened to its nodes.

use std::time::Instant;

use growler_plan::NodeName;
use growler_results::verdict::node_events;
use growler_results::verdict::node_events::{Action, NodeEvent, Period};
use parking_lot::Mutex;

use crate::clock::RunClock;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Intervention {
    /// None if it may act on any node.
    node: Option<NodeName>,
    pub(super) action: Action,
    began: Instant,
    ended: Option<Instant>,
}

impl Intervention {
    fn event(&self, clock: RunClock) -> NodeEvent {
        let period =
            Period { from: clock.time_of(self.began), until: self.ended.map(|ended| clock.time_of(ended)) };
        NodeEvent::Intervention(node_events::Intervention {
            node: self.node.clone(),
            action: self.action.clone(),
            period,
        })
    }

    fn acts_on(&self, node: &str) -> bool {
        self.node.as_ref().is_none_or(|target| target == node)
    }

    fn is_open(&self, node: Option<&str>, action: &Action) -> bool {
        self.ended.is_none() && self.node.as_deref() == node && self.action == *action
    }

    fn lasts_until(&self, time: Instant) -> bool {
        self.ended.is_none_or(|ended| time <= ended)
    }
}

#[derive(Debug, Default)]
pub(super) struct Interventions(Mutex<Vec<Intervention>>);

impl Interventions {
    /// Records the start of an intervention on `node`, or on all nodes if that is `None`. Does nothing if the same one is under
    /// way.
    pub(super) fn begin(&self, node: Option<&str>, action: Action, began: Instant) {
        let mut all = self.0.lock();
        if !all.iter().any(|known| known.is_open(node, &action)) {
            all.push(Intervention { node: node.map(str::to_owned), action, began, ended: None });
        }
    }

    pub(super) fn end(&self, node: Option<&str>, action: &Action) {
        self.end_at(node, action, Instant::now());
    }

    pub(super) fn end_at(&self, node: Option<&str>, action: &Action, ended: Instant) {
        if let Some(open) = self.0.lock().iter_mut().find(|known| known.is_open(node, action)) {
            open.ended = Some(ended);
        }
    }

    /// Records a command on `node`, or on all nodes if that is `None`, as an intervention from now until the returned guard is
    /// dropped. The record is only added then, also if the command is cancelled.
    pub(super) fn command<'a>(&'a self, node: Option<&'a str>) -> RunningCommand<'a> {
        RunningCommand { interventions: self, node, began: Instant::now() }
    }

    /// The interventions that acted on the node at some time between `from` and `until`.
    pub(super) fn during(&self, node: &str, from: Instant, until: Instant) -> Vec<Intervention> {
        let all = self.0.lock();
        let own = all.iter().filter(|known| known.acts_on(node));
        own.filter(|known| known.began <= until && known.lasts_until(from)).cloned().collect()
    }

    /// All interventions, as events.
    pub(super) fn events(&self, clock: RunClock) -> Vec<NodeEvent> {
        self.0.lock().iter().map(|known| known.event(clock)).collect()
    }

    /// Returns all interventions as events. Those that ended before `end` are then forgotten unless they are in `kept`, so that
    /// they do not accumulate over the consecutive runs of `growler watch`.
    pub(super) fn take_events(&self, clock: RunClock, end: Instant, kept: &[Intervention]) -> Vec<NodeEvent> {
        let mut all = self.0.lock();
        let events = all.iter().map(|known| known.event(clock)).collect();
        all.retain(|known| known.lasts_until(end) || kept.contains(known));
        events
    }
}

pub(super) struct RunningCommand<'a> {
    interventions: &'a Interventions,
    node: Option<&'a str>,
    began: Instant,
}

impl Drop for RunningCommand<'_> {
    fn drop(&mut self) {
        let node = self.node.map(str::to_owned);
        let ended = Some(Instant::now());
        self.interventions.0.lock().push(Intervention {
            node,
            action: Action::Command,
            began: self.began,
            ended,
        });
    }
}
