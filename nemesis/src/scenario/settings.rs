//! What the scheduler knows of a run before it begins.

use std::time::Duration;

use super::step::Scenario;
use crate::draw::PlanRequest;
use crate::fault::registry::kinds::{DELAY, KILL, PARTITION, PAUSE, POWER_LOSS};

const LONG_RUN: Duration = Duration::from_secs(120);

/// The parameters of a run of scenarios.
#[derive(Debug, Clone)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct ScenarioSettings {
    /// The seed, the kinds and the cluster. Its window is the longest main phase.
    pub request: PlanRequest,
    /// The scenarios of a plan file. None: the built-in ones, and random ones.
    pub script: Option<Vec<Scenario>>,
    /// When the load began.
    pub load_start: Duration,
    /// From when on the run ends once it has tested enough. None: it fills its window.
    pub earliest_end: Option<Duration>,
    /// Whether the further scenarios are left out, so that the run takes less than a minute.
    pub is_brief: bool,
    /// Whether the user named the kinds of fault. They then share the time, and no other kind is used.
    pub has_named_kinds: bool,
    /// The kinds that nobody asked for, and that the nodes may be unable to take. The run drops one that never takes effect.
    pub optional_kinds: Vec<String>,
    /// Whether the nodes say what they lead.
    pub reports_leaders: bool,
    /// How many nodes wait to join the cluster.
    pub spares: usize,
    /// Whether the run has maintenance commands.
    pub has_maintenance: bool,
    /// Whether the links between nodes, if growler has any, can be delayed. Agents can only cut them.
    pub can_delay_links: bool,
    /// The longest time that a failover takes.
    pub failover: Duration,
    /// Whether `failover` is only a default, which the first failover may raise.
    pub learns_failover: bool,
    /// Whether somebody else runs the nodes. Isolated ones then count as unavailable, and no fault outlasts the fault window.
    pub is_external: bool,
    /// How long a node may take to become ready.
    pub start_deadline: Duration,
    /// How long the probes after a heal may take.
    pub recovery: Duration,
}

impl ScenarioSettings {
    pub(super) fn has_kind(&self, kind: &str) -> bool {
        self.request.kinds.iter().any(|enabled| enabled == kind)
    }

    /// Whether scenarios may inject this kind. The default faults include delays, but never require them.
    pub(super) fn may_inject(&self, kind: &str) -> bool {
        let is_implied = kind == DELAY.name && !self.has_named_kinds && self.has_kind(PARTITION.name);
        let lacks_links = [PARTITION.name, DELAY.name].contains(&kind) && !self.request.can.peer_links;
        let lacks_delays = kind == DELAY.name && !self.can_delay_links;
        (self.has_kind(kind) || is_implied) && !lacks_links && !lacks_delays
    }

    /// The kind of fault that keeps a node away from its peers: the one that disturbs it least.
    pub(super) fn outage(&self) -> Option<&'static str> {
        [PARTITION.name, PAUSE.name, KILL.name, POWER_LOSS.name]
            .into_iter()
            .find(|kind| self.may_inject(kind))
    }

    /// Whether the run pursues the goals that take more faults and more time than the named scenarios.
    #[must_use]
    pub fn is_thorough(&self) -> bool {
        !self.is_external && !self.is_brief
    }

    /// The longest main phase.
    pub(super) fn limit(&self) -> Duration {
        let [start, end] = self.request.window;
        Duration::from_nanos(end - start)
    }

    /// Whether the run can afford to serve slow goals before their turn.
    pub(super) fn is_long(&self) -> bool {
        self.limit() >= LONG_RUN
    }

    pub(super) fn allows_all_out(&self) -> bool {
        self.request.can.most_away >= self.request.nodes.len()
    }

    pub(super) fn fault_window(&self) -> Duration {
        Duration::from_nanos(self.request.min_window_ns)
    }
}
