//! The built-in scenarios, the most fruitful first.
//!
//! A scenario makes a node lead by leaving it as the only one of a majority with the latest writes. If `power-loss` is
//! enabled, it replaces half of the kills. The bundled store gets the last three only with a `--time` above 30 s.

use std::time::Duration;

use serde_json::{Value, json};

use super::omission::Obstacle;
use super::settings::{Leaders, ScenarioSettings};
use super::step::Role::{All, Follower, Followers, FormerLeader, Lagging, Leader, Minority};
use super::step::Until::{Failover, FirstCommit, ManyWrites, Read, Serving, Writes};
use super::step::{Scenario, Step};
use crate::fault::registry::kinds;
use crate::stage::minority;

pub(super) const PARTITION: &str = kinds::PARTITION.name;
pub(super) const PAUSE: &str = kinds::PAUSE.name;
pub(super) const KILL: &str = kinds::KILL.name;
const CLOCK: &str = kinds::CLOCK.name;
pub(super) const POWER_LOSS: &str = kinds::POWER_LOSS.name;
const DISK_ERROR: &str = kinds::DISK_ERROR.name;

/// Long enough for a few requests and heartbeats.
const MOMENT: Duration = Duration::from_millis(200);

/// A built-in scenario.
#[derive(Debug)]
pub struct BuiltInScenario {
    /// Its name.
    pub name: &'static str,
    /// A description for users.
    pub about: &'static str,
    pub(super) needs_failover: bool,
    fewest_nodes: usize,
    /// The most nodes that it makes unavailable, of so many, if isolated ones count or not. They always do beside a crash,
    /// which may erase the only other copy in a system without disks.
    unavailable: fn(usize, bool) -> usize,
    steps: fn(&Variant) -> Vec<Step>,
}

/// What differs between the runs of one scenario.
struct Variant {
    /// `kill` or `power-loss`.
    crash: &'static str,
    /// Whether optional restarts happen.
    restarts: bool,
    has_power_loss: bool,
    /// Whether all nodes may be out at once.
    allows_all_out: bool,
    round: usize,
    can_fail_over: bool,
    is_brief: bool,
    /// The bound on the time of a failover.
    failover: Duration,
}

/// All built-in scenarios.
pub const SCENARIOS: &[BuiltInScenario] = &[
    BuiltInScenario {
        name: "isolate-leader",
        about: "isolates the leader, and heals soon after its successor's first writes",
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |_, counts_isolated| usize::from(counts_isolated),
        steps: |_| vec![Step::inject(PARTITION, Leader).until(Failover), Step::wait(Writes)],
    },
    BuiltInScenario {
        name: "pause-isolated-leader",
        about: "pauses and isolates the leader, and resumes it before the heal",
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
        about: "isolates the leader and sets all clocks back, so that its lease seems to last",
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |_, counts_isolated| usize::from(counts_isolated),
        steps: |_| {
            vec![
                // A response that is under way would renew the lease on the new clock.
                Step::inject(PARTITION, Leader).hold(MOMENT / 2),
                Step::inject(CLOCK, All).until(Failover),
                Step::wait(Writes).hold(MOMENT),
                // The burst before this heal must meet the wrong clock.
                Step::heal(PARTITION),
            ]
        },
    },
    BuiltInScenario {
        name: "full-restart",
        about: "kills all nodes, and brings the former leader back last",
        needs_failover: false,
        fewest_nodes: 1,
        unavailable: |nodes, _| nodes,
        steps: full_restart,
    },
    BuiltInScenario {
        name: "old-leader-returns",
        about: "lets an isolated leader gather writes, kills the others at their first commit, and brings the old \
                leader back first",
        needs_failover: true,
        fewest_nodes: 3,
        unavailable: |nodes, _| nodes,
        steps: old_leader_returns,
    },
    BuiltInScenario {
        name: "lagging-follower-leads",
        about: "lets a follower fall far behind and catch up, and then makes it lead, sometimes after a restart",
        needs_failover: true,
        fewest_nodes: 3,
        unavailable: |nodes, counts_isolated| if counts_isolated { 2 * minority(nodes) } else { 0 },
        steps: lagging_follower_leads,
    },
    BuiltInScenario {
        name: "kill-leader",
        about: "kills the leader, and restarts it after the failover",
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |_, _| 1,
        steps: |variant| vec![Step::inject(variant.crash, Leader).until(Failover), Step::wait(Writes)],
    },
    BuiltInScenario {
        name: "pause-leader",
        about: "pauses the leader, and resumes it after the failover",
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |_, _| 1,
        steps: |_| vec![Step::inject(PAUSE, Leader).until(Failover), Step::wait(Writes)],
    },
    BuiltInScenario {
        name: "deposed-leader-leads",
        about: "lets an isolated leader gather writes, sometimes restarts it, and makes it lead again after the heal",
        needs_failover: true,
        fewest_nodes: 3,
        unavailable: |nodes, counts_isolated| if counts_isolated { 2 * minority(nodes) } else { 0 },
        steps: deposed_leader_leads,
    },
    BuiltInScenario {
        name: "deposed-leader-restarts",
        about: "lets an isolated leader gather writes, restarts it soon after the heal, and makes it lead again",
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
        needs_failover: true,
        fewest_nodes: 2,
        unavailable: |nodes, _| nodes - 1,
        steps: |variant| vec![Step::inject(PAUSE, Followers).hold(variant.failover)],
    },
];

/// The scenarios of `disk-error`. Only a run that names this kind has them, and there they come first.
pub const DISK_ERROR_SCENARIOS: &[BuiltInScenario] = &[
    BuiltInScenario {
        name: "failed-write",
        about: "fails some writes, and then cuts the power",
        needs_failover: false,
        fewest_nodes: 1,
        unavailable: |_, _| 1,
        steps: |variant| failing_disk(variant, json!({"call": "write", "eio_every": eio_every(variant)})),
    },
    BuiltInScenario {
        name: "failed-sync",
        about: "fails some syncs, and then cuts the power",
        needs_failover: false,
        fewest_nodes: 1,
        unavailable: |_, _| 1,
        steps: |variant| failing_disk(variant, json!({"call": "sync", "eio_every": eio_every(variant)})),
    },
    BuiltInScenario {
        name: "slow-sync",
        about: "delays syncs, and cuts the power during one",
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
    on_disks.iter().chain(SCENARIOS)
}

/// A brief run has only so many of the scenarios.
const MAIN_SCENARIOS: usize = 8;

/// Frequent errors meet an idle node too. Rare ones let a node get further between two.
fn eio_every(variant: &Variant) -> u64 {
    [3, 10, 30][variant.round % 3]
}

/// The power fails before the heal, whose restart would let a node repair or sync its files.
fn failing_disk(variant: &Variant, detail: Value) -> Vec<Step> {
    // Replication would hide what a single node loses, but only a single node shows what the others do about it.
    let takes_all = variant.allows_all_out && variant.round.is_multiple_of(2);
    let [first, again] = if takes_all { [All, All] } else { [Leader, Lagging] };

    let mut steps = vec![Step::inject(DISK_ERROR, first).with(detail).hold(DISK_ERROR_TIME)];
    if variant.has_power_loss {
        // The nodes restart on a working disk, so that nothing excuses a failed recovery.
        steps.extend([Step::inject(POWER_LOSS, again).hold(MOMENT), Step::heal(DISK_ERROR)]);
    }
    steps
}

fn full_restart(&Variant { crash, can_fail_over, is_brief, .. }: &Variant) -> Vec<Step> {
    if !can_fail_over {
        return vec![Step::inject(crash, All).hold(MOMENT)];
    }

    let mut steps =
        vec![Step::inject(crash, Followers), Step::inject(crash, Leader), Step::heal(crash).until(Failover)];
    // It returns to an election, which it must lose although it led before the others' restart.
    if !is_brief {
        steps.extend([Step::wait(Read), Step::inject(crash, Leader), Step::heal(crash).until(Writes)]);
    }
    steps
}

/// The old leader has the longer log, and one follower has the newer one. Only the follower may win.
fn old_leader_returns(&Variant { crash, restarts, .. }: &Variant) -> Vec<Step> {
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

fn lagging_follower_leads(&Variant { crash, restarts, .. }: &Variant) -> Vec<Step> {
    let mut steps = vec![Step::inject(PARTITION, Follower).until(ManyWrites)];
    steps.extend(elect_lagging(restarts.then_some(crash)));
    steps
}

/// Only a leader shows its own state, and this one has had to drop the writes that it never committed.
fn deposed_leader_leads(&Variant { crash, restarts, .. }: &Variant) -> Vec<Step> {
    let mut steps = vec![Step::inject(PARTITION, Leader).until(FirstCommit)];
    if restarts {
        steps.extend([Step::inject(crash, Lagging), Step::heal(crash)]);
    }
    steps.extend(elect_lagging(None));
    steps
}

/// Lets an isolated node catch up. A minority then misses some commits, and the other nodes that have them are cut off. In the
/// remaining majority, only that node can win.
fn elect_lagging(restart: Option<&str>) -> Vec<Step> {
    let mut steps = vec![
        Step::heal(PARTITION).until(Serving),
        Step::inject(PARTITION, Minority).until(Writes),
        Step::inject(PARTITION, Minority),
    ];
    if let Some(crash) = restart {
        steps.extend([Step::inject(crash, Lagging), Step::heal(crash)]);
    }
    steps.extend([Step::heal(PARTITION).until(Failover), Step::wait(Read)]);
    steps
}

impl BuiltInScenario {
    /// Its steps in this round, counted from zero.
    #[must_use]
    pub fn scenario(&self, settings: &ScenarioSettings, round: usize, expects_failover: bool) -> Scenario {
        let nodes = settings.request.nodes.len();
        let crashes: Vec<_> = [KILL, POWER_LOSS].into_iter().filter(|kind| settings.has_kind(kind)).collect();
        // Neighbours in the catalogue differ, so that one round has both kinds.
        let place = self.place();
        // The last ones begin with their restart, so that the first round restarts a node while it is isolated.
        let round = round + usize::from(place >= MAIN_SCENARIOS);

        let variant = Variant {
            failover: settings.failover,
            is_brief: settings.is_brief,
            crash: crashes.get((round + place) % crashes.len().max(1)).unwrap_or(&KILL),
            restarts: round % 2 == 1 && !crashes.is_empty() && settings.allows_all_out(),
            has_power_loss: settings.has_kind(POWER_LOSS),
            allows_all_out: settings.allows_all_out(),
            round,
            can_fail_over: expects_failover && nodes >= 3 && settings.leaders != Leaders::Absent,
        };
        Scenario::new(self.name, (self.steps)(&variant))
    }

    fn place(&self) -> usize {
        SCENARIOS.iter().position(|other| other.name == self.name).unwrap_or(0)
    }

    /// Why it does not apply to this run, if it does not.
    #[must_use]
    pub fn obstacle(&self, settings: &ScenarioSettings) -> Option<Obstacle> {
        let request = &settings.request;
        if self.needs_failover && settings.leaders == Leaders::Absent {
            return Some(Obstacle::Leaderless);
        }
        if settings.is_brief && self.place() >= MAIN_SCENARIOS {
            return Some(Obstacle::BriefRun);
        }
        if request.nodes.len() < self.fewest_nodes {
            return Some(Obstacle::Nodes(self.fewest_nodes));
        }

        let scenario = self.scenario(settings, 0, true);
        let mut used = [PARTITION, PAUSE, KILL, CLOCK]
            .into_iter()
            .filter(|kind| scenario.kinds().any(|used| used == *kind));
        if let Some(kind) = used.clone().find(|kind| !settings.has_kind(kind)) {
            return Some(Obstacle::Kind(kind));
        }
        if used.any(|kind| kind == PARTITION) && !request.can.peer_links {
            return Some(Obstacle::Links);
        }
        let unavailable = (self.unavailable)(request.nodes.len(), settings.is_external);
        (unavailable > request.can.most_away).then_some(Obstacle::MaxUnavailable)
    }
}
