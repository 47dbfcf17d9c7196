//! The periods in which the commands of a cluster file act on its nodes, and so may end their processes.

use std::time::Instant;

use growler_nemesis::cluster::NodeName;
use parking_lot::Mutex;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Action {
    /// Lasts until the node is ready for the first time. With agents, founders join too.
    Join,
    /// Lasts until it is ready again.
    Replace,
    /// Never ends.
    Leave,
    /// A command that may exchange the node's process, as the launcher of a daemon does.
    Command,
    CustomFault(String),
}

impl Action {
    pub(super) fn changes_members(&self) -> bool {
        matches!(self, Self::Join | Self::Replace | Self::Leave)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Intervention {
    /// None if it may act on any node.
    pub(super) node: Option<NodeName>,
    pub(super) action: Action,
    pub(super) began: Instant,
    pub(super) ended: Option<Instant>,
}

impl Intervention {
    /// The name and the end of a custom fault that is over.
    pub(super) fn ended_fault(&self) -> Option<(&str, Instant)> {
        let Action::CustomFault(name) = &self.action else { return None };
        Some((name, self.ended?))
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
    /// Does nothing if the same action is under way.
    pub(super) fn begin(&self, node: Option<&str>, action: Action, began: Instant) {
        let mut all = self.0.lock();
        if !all.iter().any(|known| known.is_open(node, &action)) {
            all.push(Intervention { node: node.map(str::to_owned), action, began, ended: None });
        }
    }

    pub(super) fn end(&self, node: Option<&str>, action: &Action) {
        if let Some(open) = self.0.lock().iter_mut().find(|known| known.is_open(node, action)) {
            open.ended = Some(Instant::now());
        }
    }

    /// Records a command until the result is dropped, so that it also ends if it is cancelled.
    pub(super) fn command<'a>(&'a self, node: Option<&'a str>) -> RunningCommand<'a> {
        RunningCommand { interventions: self, node, began: Instant::now() }
    }

    /// Those that acted on the node at some time from `from` to `until`.
    pub(super) fn during(&self, node: &str, from: Instant, until: Instant) -> Vec<Intervention> {
        let all = self.0.lock();
        let own = all.iter().filter(|known| known.acts_on(node));
        own.filter(|known| known.began <= until && known.lasts_until(from)).cloned().collect()
    }

    /// Forgets the commands and faults that ended before `time`, since a watch has any number of them.
    pub(super) fn forget_before(&self, time: Instant, except: &[Intervention]) {
        let mut all = self.0.lock();
        all.retain(|known| {
            known.action.changes_members() || known.lasts_until(time) || except.contains(known)
        });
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
