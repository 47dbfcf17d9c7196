//! The built-in scenarios, the most fruitful first.
//!
//! A scenario makes a node lead by leaving it as the only one of a majority with the latest writes. If `power-loss` is
//! enabled, it replaces half of the kills. The bundled store gets the last three only with a `--time` above 30 s.

pub mod replicas;

use std::time::Duration;

use growler_plan::NodeName;
use serde_json::{Value, json};

use self::replicas::REPLICA_SCENARIOS;
use super::combination::{Background, Combination, Disruption, MOMENT, Target};
use super::omission::Obstacle;
use super::settings::ScenarioSettings;
use super::step::Role::{All, Follower, Followers, FormerLeader, Lagging, Leader, Minority};
use super::step::Until::{Failover, FirstCommit, ManyWrites, Read, Serving, Writes};
use super::step::{Scenario, Step};
use super::topology::{Topology, may_have_one_leader};
use crate::fault::registry::kinds;
use crate::stage::minority;

pub(super) const PARTITION: &str = kinds::PARTITION.name;
pub(super) const PAUSE: &str = kinds::PAUSE.name;
pub(super) const KILL: &str = kinds::KILL.name;
const CLOCK: &str = kinds::CLOCK.name;
pub(super) const POWER_LOSS: &str = kinds::POWER_LOSS.name;
const DELAY: &str = kinds::DELAY.name;
const DISK_ERROR: &str = kinds::DISK_ERROR.name;

/// A built-in scenario.
#[derive(Debug)]
pub struct BuiltInScenario {
    /// Its name.
    pub name: &'static str,
    /// A description for users.
    pub about: &'static str,
    group: Group,
    pub(super) needs_failover: bool,
    fewest_nodes: usize,
    /// The most nodes that it makes unavailable, of so many, if isolated ones count or not. They always do beside a crash,
    /// which may erase the only other copy in a system without disks.
    unavailable: fn(usize, bool) -> usize,
    steps: fn(&Variant<'_>) -> Vec<Step>,
}

impl PartialEq for BuiltInScenario {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// Decides how often and how early a scenario runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Group {
    /// It runs once, before any other.
    Opening,
    Main,
    /// As `Main`, but it only names a [`Combination`].
    Combination,
    /// A brief run leaves it out.
    Further,
    /// As `Further`, but early without a single leader: there an isolated node acknowledges writes that only it holds.
    Isolation,
    /// This group and the next two are meant for stores without a single leader.
    Skew,
    Absence,
    Timing,
}

/// What a run asks of a goal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Demand {
    /// How often it must be reached. With none, the run does not pursue it.
    pub(super) needed: u32,
    /// The time of one try for what it is likely to find, where 2 is usual. The goal with the least cost so far goes next.
    pub(super) cost: u32,
}

/// What differs between the runs of one scenario.
struct Variant<'a> {
    settings: &'a ScenarioSettings,
    /// The members, in a random order.
    nodes: &'a [NodeName],
    /// `kill` or `power-loss`.
    crash: &'static str,
    /// Whether optional restarts happen.
    restarts: bool,
    round: usize,
    can_fail_over: bool,
}

/// Until its first election or checkpoint, a cluster may hold what set-up created only in its logs. Any other fault can end
/// that state for the rest of the run.
const EARLY_RESTART: BuiltInScenario = BuiltInScenario {
    name: "early-restart",
    about: "kills all nodes before any other fault, while the cluster is new",
    group: Group::Opening,
    needs_failover: false,
    fewest_nodes: 1,
    unavailable: |nodes, _| nodes,
    steps: |_| vec![Step::inject(KILL, All).hold(MOMENT)],
};

/// The scenarios that depose, restart and elect leaders.
pub const SCENARIOS: &[BuiltInScenario] = &[
    BuiltInScenario {
        name: "isolate-leader",
        about: "isolates the leader, and heals soon after its successor's first writes",
        group: Group::Combination,
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |_, counts_isolated| usize::from(counts_isolated),
        steps: |_| on_leader(PARTITION, Background::Nothing),
    },
    BuiltInScenario {
        name: "pause-isolated-leader",
        about: "pauses and isolates the leader, and resumes it before the heal",
        group: Group::Main,
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |_, _| 1,
        steps: |_| {
            vec![
                Step::inject(PAUSE, Leader),
                Step::inject(PARTITION, Leader).until(Failover),
                Step::wait(Writes),
                Step::heal(PAUSE).hold(MOMENT),
            ]
        },
    },
    BuiltInScenario {
        name: "rewind-isolated-leader",
        about: "isolates the leader and sets its clock back, so that its lease seems to last",
        group: Group::Combination,
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |_, counts_isolated| usize::from(counts_isolated),
        steps: |_| on_leader(PARTITION, Background::ClockBehind),
    },
    BuiltInScenario {
        name: "full-restart",
        about: "kills all nodes, and brings the former leader back last",
        group: Group::Main,
        needs_failover: false,
        fewest_nodes: 1,
        unavailable: |nodes, _| nodes,
        steps: full_restart,
    },
    BuiltInScenario {
        name: "old-leader-returns",
        about: "lets an isolated leader gather writes, kills the others at their first commit, and brings the old \
                leader back first",
        group: Group::Main,
        needs_failover: true,
        fewest_nodes: 3,
        unavailable: |nodes, _| nodes,
        steps: old_leader_returns,
    },
    BuiltInScenario {
        name: "lagging-follower-leads",
        about: "lets a follower fall far behind and catch up, and then makes it lead, sometimes after a restart",
        group: Group::Main,
        needs_failover: true,
        fewest_nodes: 3,
        unavailable: |nodes, counts_isolated| if counts_isolated { 2 * minority(nodes) } else { 0 },
        steps: lagging_follower_leads,
    },
    BuiltInScenario {
        name: "kill-leader",
        about: "kills the leader, and restarts it after the failover",
        group: Group::Combination,
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |_, _| 1,
        steps: |variant| on_leader(variant.crash, Background::Nothing),
    },
    BuiltInScenario {
        name: "pause-leader",
        about: "pauses the leader, and resumes it after the failover",
        group: Group::Combination,
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |_, _| 1,
        steps: |_| on_leader(PAUSE, Background::Nothing),
    },
    BuiltInScenario {
        name: "deposed-leader-leads",
        about: "lets an isolated leader gather writes, sometimes restarts it, and makes it lead again after the heal",
        group: Group::Isolation,
        needs_failover: true,
        fewest_nodes: 3,
        unavailable: |nodes, counts_isolated| if counts_isolated { 2 * minority(nodes) } else { 0 },
        steps: deposed_leader_leads,
    },
    BuiltInScenario {
        name: "deposed-leader-restarts",
        about: "lets an isolated leader gather writes, restarts it soon after the heal, and makes it lead again",
        group: Group::Further,
        needs_failover: true,
        fewest_nodes: 3,
        unavailable: |nodes, _| nodes,
        steps: |variant| {
            [vec![Step::inject(PARTITION, Leader).until(FirstCommit)], elect_lagging(Some(variant.crash))]
                .concat()
        },
    },
    BuiltInScenario {
        name: "pause-followers",
        about: "pauses all followers until the leader has given up on its writes, which may still commit",
        group: Group::Further,
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |nodes, _| nodes - 1,
        steps: |variant| vec![Step::inject(PAUSE, Followers).hold(variant.settings.failover)],
    },
];

/// The scenarios of `disk-error`. Only a run that names this kind has them, and there they come first.
pub const DISK_ERROR_SCENARIOS: &[BuiltInScenario] = &[
    BuiltInScenario {
        name: "failed-write",
        about: "fails some writes, and then cuts the power",
        group: Group::Main,
        needs_failover: false,
        fewest_nodes: 1,
        unavailable: |_, _| 1,
        steps: |variant| failing_disk(variant, json!({"call": "write", "eio_every": eio_every(variant)})),
    },
    BuiltInScenario {
        name: "failed-sync",
        about: "fails some syncs, and then cuts the power",
        group: Group::Main,
        needs_failover: false,
        fewest_nodes: 1,
        unavailable: |_, _| 1,
        steps: |variant| failing_disk(variant, json!({"call": "sync", "eio_every": eio_every(variant)})),
    },
    BuiltInScenario {
        name: "slow-sync",
        about: "delays syncs, and cuts the power during one",
        group: Group::Main,
        needs_failover: false,
        fewest_nodes: 1,
        unavailable: |_, _| 1,
        steps: |variant| failing_disk(variant, json!({"sync_delay_ms": 400})),
    },
];

/// How long a disk fails: long enough for a node to go on after an error, and to acknowledge more writes.
const DISK_ERROR_TIME: Duration = Duration::from_millis(1_500);

/// The scenarios that a run with these settings considers, in order.
pub fn built_in_scenarios(
    settings: &ScenarioSettings,
) -> impl Iterator<Item = &'static BuiltInScenario> + use<> {
    let on_disks = if settings.has_kind(DISK_ERROR) { DISK_ERROR_SCENARIOS } else { &[] };
    // A restart may be slow, and must not fill a short run.
    let has_opening = settings.is_long() && !settings.is_brief && EARLY_RESTART.obstacle(settings).is_none();
    let opening = has_opening.then_some(&EARLY_RESTART);
    opening.into_iter().chain(on_disks).chain(SCENARIOS).chain(REPLICA_SCENARIOS)
}

fn on_leader(kind: &str, background: Background) -> Vec<Step> {
    let disruption = Disruption::of(kind).unwrap_or(Disruption::Kill);
    Combination { disruption, target: Target::Leader, background }.steps(None, Duration::ZERO)
}

/// Frequent errors meet an idle node too. Rare ones let a node get further between two.
fn eio_every(variant: &Variant<'_>) -> u64 {
    [3, 10, 30][variant.round % 3]
}

/// The power fails before the heal, whose restart would let a node repair or sync its files.
fn failing_disk(variant: &Variant<'_>, detail: Value) -> Vec<Step> {
    // Replication would hide what a single node loses, but only a single node shows what the others do about it.
    let takes_all = variant.settings.allows_all_out() && variant.round.is_multiple_of(2);
    let [first, again] = if takes_all { [All, All] } else { [Leader, Lagging] };

    let mut steps = vec![Step::inject(DISK_ERROR, first).with(detail).hold(DISK_ERROR_TIME)];
    if variant.settings.has_kind(POWER_LOSS) {
        // The nodes restart on a working disk, so that nothing excuses a failed recovery.
        steps.extend([Step::inject(POWER_LOSS, again).hold(MOMENT), Step::heal(DISK_ERROR)]);
    }
    steps
}

fn full_restart(&Variant { crash, can_fail_over, settings, .. }: &Variant<'_>) -> Vec<Step> {
    if !can_fail_over {
        return vec![Step::inject(crash, All).hold(MOMENT)];
    }

    let mut steps =
        vec![Step::inject(crash, Followers), Step::inject(crash, Leader), Step::heal(crash).until(Failover)];
    // It returns to an election, which it must lose although it led before the others' restart.
    if !settings.is_brief {
        steps.extend([Step::wait(Read), Step::inject(crash, Leader), Step::heal(crash).until(Writes)]);
    }
    steps
}

/// The old leader has the longer log, and one follower has the newer one. Only the follower may win.
fn old_leader_returns(&Variant { crash, restarts, .. }: &Variant<'_>) -> Vec<Step> {
    let mut steps = vec![
        Step::inject(PARTITION, Leader).until(FirstCommit),
        Step::inject(crash, Followers),
        Step::inject(crash, Leader),
    ];
    // Without a restart it may still act as the leader. With one, it is the first candidate.
    if restarts {
        steps.extend([Step::inject(crash, FormerLeader), Step::heal(crash).on(FormerLeader).hold(MOMENT)]);
    }
    steps.extend([Step::heal(PARTITION), Step::heal(crash).on(Followers).until(Writes), Step::wait(Read)]);
    steps
}

fn lagging_follower_leads(&Variant { crash, restarts, .. }: &Variant<'_>) -> Vec<Step> {
    let mut steps = vec![Step::inject(PARTITION, Follower).until(ManyWrites)];
    steps.extend(elect_lagging(restarts.then_some(crash)));
    steps
}

/// Only a leader shows its own state, and this one has had to drop the writes that it never committed.
fn deposed_leader_leads(&Variant { crash, restarts, .. }: &Variant<'_>) -> Vec<Step> {
    let mut steps = vec![Step::inject(PARTITION, Leader).until(FirstCommit)];
    if restarts {
        steps.extend([Step::inject(crash, Lagging), Step::heal(crash)]);
    }
    steps.extend(elect_lagging(None));
    steps
}

/// Lets an isolated node catch up, and makes it lead.
pub(super) fn elect_lagging(restart: Option<&str>) -> Vec<Step> {
    [vec![Step::heal(PARTITION).until(Serving)], make_lagging_lead(restart)].concat()
}

/// A minority misses some commits, and the other nodes that have them are cut off. In the remaining majority, only the node that
/// had lagged can win.
pub(super) fn make_lagging_lead(restart: Option<&str>) -> Vec<Step> {
    let mut steps = vec![Step::inject(PARTITION, Minority).until(Writes), Step::inject(PARTITION, Minority)];
    if let Some(crash) = restart {
        steps.extend([Step::inject(crash, Lagging), Step::heal(crash)]);
    }
    steps.extend([Step::heal(PARTITION).until(Failover), Step::wait(Read)]);
    steps
}

impl BuiltInScenario {
    /// Its steps in the first round.
    #[must_use]
    pub fn example(&self, settings: &ScenarioSettings) -> Scenario {
        self.scenario(settings, 0, true, &settings.request.nodes)
    }

    /// Its steps in this round, counted from zero. Steps that name nodes take the first of `nodes`.
    pub(super) fn scenario(
        &self,
        settings: &ScenarioSettings,
        round: usize,
        expects_failover: bool,
        nodes: &[NodeName],
    ) -> Scenario {
        let crashes: Vec<_> = [KILL, POWER_LOSS].into_iter().filter(|kind| settings.has_kind(kind)).collect();
        // Neighbours in the catalogue differ, so that one round has both kinds.
        let index = SCENARIOS.iter().position(|other| other.name == self.name).unwrap_or(0);
        // The later ones begin with their restart, so that the first round restarts a node while it is isolated.
        let variant_number = round + usize::from(!self.is_main());

        let variant = Variant {
            settings,
            nodes,
            crash: crashes.get((variant_number + index) % crashes.len().max(1)).unwrap_or(&KILL),
            restarts: variant_number % 2 == 1 && !crashes.is_empty() && settings.allows_all_out(),
            round: variant_number,
            can_fail_over: expects_failover && nodes.len() >= 3,
        };
        let mut steps = (self.steps)(&variant);

        // Commands run throughout, but a short fault may fall between two of them.
        let first_wait = steps.iter_mut().find(|step| step.inject.is_some() && step.until.is_some());
        if let Some(step) = first_wait.filter(|_| round % 2 == 1) {
            step.maintain = settings.has_maintenance && !settings.is_external;
        }
        Scenario::new(self.name, steps)
    }

    pub(super) fn is_opening(&self) -> bool {
        self.group == Group::Opening
    }

    pub(super) fn is_main(&self) -> bool {
        matches!(self.group, Group::Main | Group::Combination)
    }

    /// Whether its later rounds get a background.
    pub(super) fn takes_background(&self) -> bool {
        self.group != Group::Combination && !DISK_ERROR_SCENARIOS.contains(self)
    }

    /// Whether a run to which it applies should have scenarios. The others only add to such a run.
    #[must_use]
    pub fn is_basic(&self) -> bool {
        self.is_main() || matches!(self.group, Group::Further | Group::Isolation)
    }

    /// Whether its second round differs from its first.
    fn varies(&self, settings: &ScenarioSettings) -> bool {
        self.example(settings) != self.scenario(settings, 1, true, &settings.request.nodes)
    }

    /// Whether it is cheap enough to run once before the pairs. Without a single leader, the scenarios that depose one find
    /// little, so only the cheapest are.
    pub(super) fn is_in_first_round(&self, topology: Option<Topology>, settings: &ScenarioSettings) -> bool {
        self.demand(topology, settings).cost <= if may_have_one_leader(topology) { 2 } else { 1 }
    }

    pub(super) fn demand(&self, topology: Option<Topology>, settings: &ScenarioSettings) -> Demand {
        let is_brief = settings.is_brief;
        let has_leader = may_have_one_leader(topology);
        let is_leaderless = topology == Some(Topology::NoSingleLeader);
        let (needed, cost) = match (self.group, has_leader) {
            (Group::Opening, _) => (1, 2),
            // The pairs bring it about again, with a background.
            (Group::Combination, _) if settings.is_thorough() => (1, 2),
            (Group::Main | Group::Combination, true) if is_brief && !self.varies(settings) => (1, 2),
            (Group::Main | Group::Combination | Group::Further | Group::Isolation, true) => (2, 2),
            (Group::Main | Group::Further, false)
                if self.needs_failover && is_leaderless && settings.is_thorough() =>
            {
                (1, 2)
            }
            (Group::Main | Group::Combination | Group::Further, false) => (if is_brief { 1 } else { 2 }, 2),
            (_, true) if is_brief => (0, 3),
            // Only after the first scenario, which shows the topology.
            (Group::Skew, true) if topology.is_some() => (1, 1),
            // After the second round of the others, which find more on such a cluster.
            (_, true) => (1, 5),
            (Group::Isolation | Group::Skew | Group::Absence, false) => (2, 1),
            (Group::Timing, false) => (if is_brief { 1 } else { 2 }, 2),
        };
        Demand { needed, cost }
    }

    /// Why it does not apply to this run, if it does not.
    #[must_use]
    pub fn obstacle(&self, settings: &ScenarioSettings) -> Option<Obstacle> {
        let request = &settings.request;
        if settings.is_brief && matches!(self.group, Group::Further | Group::Isolation) {
            return Some(Obstacle::BriefRun);
        }
        if settings.is_external && !self.is_basic() {
            return Some(Obstacle::External);
        }
        if request.nodes.len() < self.fewest_nodes {
            return Some(Obstacle::Nodes(self.fewest_nodes));
        }

        let scenario = self.example(settings);
        let used = [PARTITION, PAUSE, KILL, CLOCK, DELAY].into_iter();
        let mut missing =
            used.filter(|kind| scenario.kinds().any(|used| used == *kind) && !settings.may_inject(kind));
        let could_name_delay = settings.has_named_kinds && settings.can_delay_links;
        if let Some(kind) =
            missing.clone().find(|kind| !settings.has_kind(kind) && (*kind != DELAY || could_name_delay))
        {
            return Some(Obstacle::Kind(kind));
        }
        if missing.next().is_some() {
            return Some(if request.can.peer_links { Obstacle::Delays } else { Obstacle::Links });
        }
        let unavailable = (self.unavailable)(request.nodes.len(), settings.is_external);
        (unavailable > request.can.most_away).then_some(Obstacle::MaxUnavailable)
    }
}
