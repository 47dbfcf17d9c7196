//! Scenarios that are generated from their parts: a *disruption*, its *target*, and a *background* that lasts meanwhile.
//!
//! Most bugs need at most two of these to meet, so a run pursues every [`Pair`] of them, and not every [`Combination`].

use std::fmt;
use std::time::Duration;

use growler_plan::NodeName;
use serde_json::json;

use super::settings::ScenarioSettings;
use super::step::Until::{Failover, Serving, Writes};
use super::step::{Nodes, OFFSET_NS, Role, SKEW_NS, Scenario, Step};
use crate::fault::registry::kinds::{CLOCK, DELAY, KILL, PARTITION, PAUSE, POWER_LOSS};

/// Long enough for a few requests and heartbeats.
pub(super) const MOMENT: Duration = Duration::from_millis(200);

/// How long a background precedes the disruption, and how long it follows a restart.
const LEAD_TIME: Duration = Duration::from_millis(500);

/// Long enough for messages to be under way, and too short to cause an election.
const DELAY_MS: u64 = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Disruption {
    Isolate,
    Pause,
    Kill,
    PowerLoss,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    Leader,
    Follower,
    /// One scenario for each node, so that the cluster recovers in between.
    EachNode,
    All,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Background {
    ClockBehind,
    ClockAhead,
    SlowLinks,
    Maintenance,
    Nothing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Combination {
    pub(super) disruption: Disruption,
    pub(super) target: Target,
    pub(super) background: Background,
}

/// Two parts of a combination.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pair {
    DisruptionWith(Disruption, Background),
    TargetWith(Target, Background),
    DisruptionOn(Disruption, Target),
}

impl Disruption {
    const ALL: [Self; 4] = [Self::Isolate, Self::Pause, Self::Kill, Self::PowerLoss];

    pub(super) fn of(kind: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|disruption| disruption.kind() == kind)
    }

    fn kind(self) -> &'static str {
        match self {
            Self::Isolate => PARTITION.name,
            Self::Pause => PAUSE.name,
            Self::Kill => KILL.name,
            Self::PowerLoss => POWER_LOSS.name,
        }
    }

    fn name(self) -> &'static str {
        if self == Self::Isolate { "isolate" } else { self.kind() }
    }

    fn is_crash(self) -> bool {
        matches!(self, Self::Kill | Self::PowerLoss)
    }
}

impl Target {
    const ALL: [Self; 4] = [Self::Leader, Self::Follower, Self::EachNode, Self::All];

    fn name(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::EachNode => "each-node",
            Self::All => "all",
        }
    }
}

impl Background {
    pub(super) const ALL: [Self; 5] =
        [Self::ClockBehind, Self::ClockAhead, Self::SlowLinks, Self::Maintenance, Self::Nothing];

    fn name(self) -> &'static str {
        match self {
            Self::ClockBehind => "clock-behind",
            Self::ClockAhead => "clock-ahead",
            Self::SlowLinks => "slow-links",
            Self::Maintenance => "maintenance",
            Self::Nothing => "no-background",
        }
    }

    fn kind(self) -> Option<&'static str> {
        match self {
            Self::ClockBehind | Self::ClockAhead => Some(CLOCK.name),
            Self::SlowLinks => Some(DELAY.name),
            Self::Maintenance | Self::Nothing => None,
        }
    }

    pub(super) fn is_possible(self, settings: &ScenarioSettings) -> bool {
        let has_peers = settings.request.nodes.len() > 1;
        self.kind().is_none_or(|kind| settings.may_inject(kind))
            && (self != Self::SlowLinks || has_peers)
            && (self != Self::Maintenance || settings.has_maintenance)
    }

    /// Whether these steps can get it. A heal could not tell it from a fault of theirs of the same kind.
    pub(super) fn fits(self, steps: &[Step]) -> bool {
        self.kind().is_none_or(|kind| steps.iter().all(|step| step.inject.as_deref() != Some(kind)))
    }

    /// Adds it to the nodes of the first disruption among the steps, and lets all nodes return while it lasts.
    pub(super) fn add_to(self, steps: &mut Vec<Step>) {
        let Some(first) = steps.iter().position(|step| disruption_of(step).is_some()) else { return };
        let nodes = match &steps[first].nodes {
            // Those exclude the nodes that are out.
            Some(Nodes::Role(Role::Followers)) => Some(Nodes::Role(Role::All)),
            nodes => nodes.clone(),
        };
        let fault = Step { inject: self.kind().map(str::to_owned), nodes, ..Step::default() };
        match self {
            Self::Nothing => return,
            // The disruption interrupts one run of the commands, and those that are idle then start on the nodes that are left.
            Self::Maintenance => {
                steps[first].maintain = true;
                steps.insert(first, Step::default().maintaining(true).hold(MOMENT / 4));
            }
            // The other nodes must have seen the node's timestamps, and its messages must be under way.
            Self::ClockAhead => {
                steps.insert(first, fault.with(json!({ OFFSET_NS: SKEW_NS })).hold(LEAD_TIME));
            }
            Self::SlowLinks => {
                steps.insert(first, fault.with(json!({ "delay_ms": DELAY_MS })).hold(LEAD_TIME));
            }
            // The clock goes back once the node is out, and a response that was under way can no longer renew a lease on it.
            Self::ClockBehind => {
                let disruption = &mut steps[first];
                let is_of_one = matches!(fault.nodes, Some(Nodes::Role(Role::Leader | Role::Follower)));
                let fault = if is_of_one { fault.on(Role::Lagging) } else { fault };
                let (until, deadline) = (disruption.until.take(), disruption.deadline.take());
                let hold = disruption.hold;
                disruption.hold = (until.is_some() || hold.is_some()).then_some(MOMENT / 2);
                steps.insert(first + 1, Step { until, deadline, hold, ..fault });
            }
        }
        end_disruptions(steps);
    }
}

/// Whether the first disruption among steps that have run hit the nodes of their background. The background may have moved the leader.
pub(super) fn has_met_background(steps: &[Step]) -> bool {
    let Some(first) = steps.iter().position(|step| disruption_of(step).is_some()) else { return false };
    let mut backgrounds = steps[..first].iter().filter(|step| step.inject.is_some());
    backgrounds.all(|background| steps[first].targets.iter().all(|node| background.targets.contains(node)))
}

fn disruption_of(step: &Step) -> Option<Disruption> {
    Disruption::of(step.inject.as_ref()?)
}

/// Heals the disruptions that the steps leave, which would otherwise end together with the background.
fn end_disruptions(steps: &mut Vec<Step>) {
    let mut has_restart = false;
    for disruption in Disruption::ALL {
        let kind = Some(disruption.kind());
        let injected = steps.iter().filter(|step| step.inject.as_deref() == kind).count();
        let healed = steps.iter().filter(|step| step.heal.as_deref() == kind).count();
        // A clock fault takes effect only when a process that runs reads the clock.
        let hold = if disruption == Disruption::Pause { MOMENT } else { Duration::ZERO };
        steps.extend(vec![Step::heal(disruption.kind()).hold(hold); injected.saturating_sub(healed)]);
        has_restart |= disruption.is_crash() && injected > healed;
    }
    if has_restart {
        steps.push(Step::wait(Serving).hold(LEAD_TIME));
    }
}

impl Combination {
    /// Those that the settings allow. A single node is only ever the target `EachNode`.
    pub(super) fn possible(settings: &ScenarioSettings) -> Vec<Self> {
        let has_peers = settings.request.nodes.len() > 1;
        let mut all = Vec::new();
        for background in Background::ALL.into_iter().filter(|one| one.is_possible(settings)) {
            for disruption in Disruption::ALL.into_iter().filter(|one| settings.may_inject(one.kind())) {
                all.extend(Target::ALL.map(|target| Self { disruption, target, background }));
            }
        }
        all.retain(|one| match one.target {
            Target::EachNode => has_peers || one.disruption != Disruption::Isolate,
            Target::Leader | Target::Follower => has_peers,
            Target::All => has_peers && settings.allows_all_out(),
        });
        all
    }

    /// The one with which these steps begin, if they get this background.
    pub(super) fn beginning(steps: &[Step], background: Background) -> Option<Self> {
        let (first, disruption) = steps.iter().find_map(|step| Some((step, disruption_of(step)?)))?;
        let target = match first.nodes {
            Some(Nodes::Role(Role::Leader)) => Target::Leader,
            Some(Nodes::Role(Role::Follower)) => Target::Follower,
            Some(Nodes::Role(Role::All)) => Target::All,
            _ => return None,
        };
        Some(Self { disruption, target, background })
    }

    pub(super) fn pairs(self) -> [Pair; 3] {
        let Self { disruption, target, background } = self;
        [
            Pair::DisruptionWith(disruption, background),
            Pair::TargetWith(target, background),
            Pair::DisruptionOn(disruption, target),
        ]
    }

    /// Whether its scenario reaches this pair. Without a single leader, a leader is any node, and so is a follower.
    pub(super) fn covers(self, pair: Pair, has_leader: bool) -> bool {
        // A clock that goes back prolongs the lease of a node that is cut off or paused. Any node may hold one, whatever its role.
        let prolongs_lease = self.background == Background::ClockBehind && !self.disruption.is_crash();
        if prolongs_lease && matches!(pair, Pair::DisruptionWith(..)) && self.target != Target::EachNode {
            return false;
        }
        let target = match self.target {
            Target::Leader if !has_leader => Target::Follower,
            Target::Follower if !has_leader => Target::Leader,
            same => same,
        };
        self.pairs().contains(&pair) || Self { target, ..self }.pairs().contains(&pair)
    }

    /// Its steps. `node` is the target's turn in `EachNode`, and `hold` a time in which the others notice that a node is out.
    pub(super) fn steps(self, node: Option<&NodeName>, hold: Duration) -> Vec<Step> {
        let kind = self.disruption.kind();
        let mut steps = match (self.target, node) {
            (Target::Leader, _) => vec![Step::inject(kind, Role::Leader).until(Failover), Step::wait(Writes)],
            (Target::EachNode, Some(node)) => vec![Step::at(kind, node).hold(hold)],
            (Target::Follower | Target::EachNode, _) => vec![Step::inject(kind, Role::Follower).hold(hold)],
            (Target::All, _) => {
                vec![Step::inject(kind, Role::All).hold(if self.disruption.is_crash() {
                    MOMENT
                } else {
                    hold
                })]
            }
        };
        self.background.add_to(&mut steps);
        steps
    }

    pub(super) fn scenario(self, node: Option<&NodeName>, hold: Duration) -> Scenario {
        Scenario::new(&self.to_string(), self.steps(node, hold))
    }
}

/// `kill-follower+clock-behind`.
impl fmt::Display for Combination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.disruption.name(), self.target.name())?;
        match self.background {
            Background::Nothing => Ok(()),
            background => write!(f, "+{}", background.name()),
        }
    }
}

/// `kill with clock-behind`.
impl fmt::Display for Pair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DisruptionWith(disruption, background) => {
                write!(f, "{} with {}", disruption.name(), background.name())
            }
            Self::TargetWith(target, background) => {
                write!(f, "{} with {}", target.name(), background.name())
            }
            Self::DisruptionOn(disruption, target) => {
                write!(f, "{} on {}", disruption.name(), target.name())
            }
        }
    }
}

/// A dry run's line on the combinations that these settings allow. None if the run pursues none.
#[must_use]
pub fn describe(settings: &ScenarioSettings) -> Option<String> {
    let all =
        Some(Combination::possible(settings)).filter(|all| settings.is_thorough() && !all.is_empty())?;
    let names = |name: fn(&Combination) -> &'static str| {
        let mut names = Vec::new();
        for name in all.iter().map(name) {
            names.extend((!names.contains(&name)).then_some(name));
        }
        names.join(", ")
    };
    Some(format!(
        "every pair of a disruption ({}), a target ({}) and a background ({})",
        names(|one| one.disruption.name()),
        names(|one| one.target.name()),
        names(|one| one.background.name())
    ))
}
