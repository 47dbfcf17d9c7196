//! What a node was doing when it made a disk call. A scenario can repeat that, and so provoke the call.

use std::collections::BTreeMap;
use std::time::Duration;

use growler_plan::NodeName;

use super::execution::Execution;
use super::execution::fault::Fault;
use super::step::Until;
use crate::fault::properties::Property;

/// The work of an election or a maintenance command goes on for a moment after its visible end.
const AFTERMATH: Duration = Duration::from_millis(500);

/// A node that returns is catching up or starting for the time of a failover, and at least for this long.
const RETURN_MIN: Duration = Duration::from_secs(1);

/// Those that a scenario can repeat at will come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    /// Nothing but the load.
    Service,
    Maintenance,
    /// The node has returned from a partition or a pause.
    CatchUp,
    /// The leader is out.
    Election,
    /// The node has been restarted.
    Start,
    /// The node has returned from a long lag.
    LongCatchUp,
    /// Before the load, when no fault can strike.
    FirstStart,
}

impl Activity {
    /// The words for it after the name of a site.
    pub(super) fn phrase(self) -> &'static str {
        match self {
            Self::Service => "",
            Self::Maintenance => " during maintenance",
            Self::CatchUp => " in a catch-up",
            Self::Election => " in an election",
            Self::Start | Self::FirstStart => " in a start",
            Self::LongCatchUp => " after a long lag",
        }
    }
}

/// The activities that are under way, each with its end.
#[derive(Debug, Default)]
pub(super) struct Activities {
    returns: BTreeMap<NodeName, (Activity, Duration)>,
    election: Duration,
    maintenance: Duration,
}

impl Activities {
    pub(super) fn note_maintenance(&mut self, now: Duration) {
        self.maintenance = now + AFTERMATH;
    }

    /// Called after each decision of a scenario. `failover` is the time of one.
    pub(super) fn follow(&mut self, execution: &Execution, failover: Duration, now: Duration) {
        if execution.lacks_leader() {
            // A new election explains the calls of a node that returned before it.
            if self.election <= now {
                self.returns.clear();
            }
            self.election = now + AFTERMATH;
        }

        if execution.is_waiting_for(Until::Serving) {
            self.prolong_returns(now);
        }
        let end = now + failover.max(RETURN_MIN);
        for fault in execution.faults.iter().filter(|fault| fault.healing_since().is_some()) {
            let Some(activity) = after_heal(fault) else { continue };
            self.returns.extend(fault.targets.iter().map(|node| (node.clone(), (activity, end))));
        }
    }

    /// Called while some node may not serve yet.
    pub(super) fn prolong_returns(&mut self, now: Duration) {
        for (_, until) in self.returns.values_mut().filter(|(_, until)| *until >= now) {
            *until = (now + RETURN_MIN).max(*until);
        }
    }

    /// What this node was doing at that time, which is about now.
    pub(super) fn of(&self, node: &str, at: Duration) -> Activity {
        match self.returns.get(node) {
            Some(&(activity, until)) if at < until => activity,
            _ if at < self.maintenance => Activity::Maintenance,
            _ if at < self.election => Activity::Election,
            _ => Activity::Service,
        }
    }
}

/// What the targets of a fault do after its heal.
fn after_heal(fault: &Fault) -> Option<Activity> {
    if fault.is_long_lag {
        Some(Activity::LongCatchUp)
    } else if Property::OutlastsHeal.holds_for(&fault.kind) {
        Some(Activity::Start)
    } else {
        fault.is_outage.then_some(Activity::CatchUp)
    }
}
