//! The kinds of goal: what each demands, which scenario serves it, and which observation proves it.

use std::time::Duration;

use growler_plan::site::{DiskCall, Site};
use growler_plan::{Change, NodeName};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};

use super::record::GoalKind;
use super::variants;
use crate::fault::registry::kinds::MEMBERSHIP;
use crate::planner::Episodes;
use crate::scenario::activity::Activity;
use crate::scenario::catalogue::{BuiltInScenario, Demand, built_in_scenarios};
use crate::scenario::composition::{CHAIN, chain, change_name, episode, injection, member_change};
use crate::scenario::crash_sites::CrashSites;
use crate::scenario::disk_scenarios::{
    CORRUPT, CORRUPTION, Crashes, SITE_WAIT, can_elect_corrupted, corruption, crash_kind,
};
use crate::scenario::execution::fault::Fault;
use crate::scenario::lag::{CRASHES_AFTER_LONG_LAG, LONG_LAG, crashes_after_long_lag, long_lag};
use crate::scenario::messages::nanoseconds;
use crate::scenario::omission::Obstacle;
use crate::scenario::settings::ScenarioSettings;
use crate::scenario::step::{Scenario, ScenarioOutcome};
use crate::scenario::topology::{Topology, may_have_one_leader};
use crate::scenario::view::View;

/// A state that is worth reaching.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::scenario) enum Aim {
    /// The scenarios of a plan file that have this name, and how often they run.
    Written {
        name: String,
        runs: u32,
    },
    BuiltIn(&'static BuiltInScenario),
    LongLag,
    CrashesAfterLongLag,
    Corruption,
    /// A random chain of outages.
    Chain,
    /// Random faults, which may overlap.
    Episode,
    /// A fault of this kind takes effect.
    Kind(String),
    Variant {
        kind: String,
        name: String,
    },
    Change(Change),
    Site(Site),
}

/// What the choice of a scenario depends on.
pub(in crate::scenario) struct Situation<'a> {
    pub(in crate::scenario) settings: &'a ScenarioSettings,
    pub(in crate::scenario) view: &'a View,
    pub(in crate::scenario) sites: &'a CrashSites,
    pub(in crate::scenario) topology: Option<Topology>,
    /// The time of a failover.
    pub(in crate::scenario) failover: Duration,
    pub(in crate::scenario) long_hold: Duration,
    pub(in crate::scenario) expects_failover: bool,
    /// Whether the kinds that have yet to take effect cannot wait.
    pub(in crate::scenario) is_urgent: bool,
    /// Whether a long lag cannot wait, because the run must still have room for its repetition.
    pub(in crate::scenario) is_lag_due: bool,
    /// Whether the cluster has stopped recovering.
    pub(in crate::scenario) is_broken: bool,
}

/// A scenario that has ended.
pub(in crate::scenario) struct Attempt<'a> {
    pub(in crate::scenario) record: &'a Scenario,
    pub(in crate::scenario) faults: &'a [Fault],
    pub(in crate::scenario) has_caught_up: bool,
    pub(in crate::scenario) lacks_single_leader: bool,
}

impl Situation<'_> {
    pub(in crate::scenario) fn crashes(&self) -> Crashes<'_> {
        Crashes {
            settings: self.settings,
            sites: self.sites,
            nodes: self.view.members.len(),
            failover: self.failover,
            expects_failover: self.expects_failover,
            has_leader: may_have_one_leader(self.topology),
            wait: if self.is_urgent { SITE_WAIT.min(self.long_hold) } else { SITE_WAIT },
        }
    }

    /// The possible changes of membership of this sort, or without one of any.
    fn changes(&self, wanted: Option<Change>) -> Vec<&(Change, NodeName)> {
        let all = self.view.possible_changes.iter();
        all.filter(|(change, _)| wanted.is_none_or(|wanted| wanted == *change)).collect()
    }
}

impl Attempt<'_> {
    /// A step that was refused counts too, or its kind would be owed for ever.
    pub(super) fn has_tried(&self, kind: &str) -> bool {
        self.record.steps.iter().any(|step| step.actual.is_some() && step.inject.as_deref() == Some(kind))
    }

    fn effective(&self) -> impl Iterator<Item = &Fault> {
        self.faults.iter().filter(|fault| fault.took_effect == Some(true))
    }

    /// The scenario that ends a search in vain has done all that is possible without a leader.
    fn is_complete(&self) -> bool {
        match self.record.outcome {
            Some(ScenarioOutcome::Completed) => true,
            Some(ScenarioOutcome::Uninterrupted) => self.lacks_single_leader,
            _ => false,
        }
    }
}

impl Aim {
    /// One for each name.
    pub(super) fn of_script(script: &[Scenario]) -> Vec<Self> {
        let mut names: Vec<(&String, u32)> = Vec::new();
        for scenario in script {
            let runs = u32::from(scenario.repeat.unwrap_or(1));
            match names.iter_mut().find(|(name, _)| **name == scenario.name) {
                Some((_, earlier)) => *earlier += runs,
                None => names.push((&scenario.name, runs)),
            }
        }
        names.into_iter().map(|(name, runs)| Self::Written { name: name.clone(), runs }).collect()
    }

    /// Those that are known before the run, in the order in which equals are served.
    pub(super) fn built_in(settings: &ScenarioSettings, variants: Vec<(String, String)>) -> Vec<Self> {
        let (main, mut others): (Vec<_>, Vec<_>) =
            built_in_scenarios(settings).partition(|one| one.is_main());
        let mut aims = Vec::from_iter(main.into_iter().map(Self::BuiltIn));
        // The lag and its repetition are long, and must not begin too late for the run's limit.
        aims.extend([Self::LongLag, Self::CrashesAfterLongLag]);
        others.sort_by_key(|one| one.is_basic());
        aims.extend(others.into_iter().map(Self::BuiltIn));
        if settings.has_kind(MEMBERSHIP.name) {
            aims.extend([Change::Join, Change::Leave, Change::Rejoin].map(Self::Change));
        }
        aims.extend(can_elect_corrupted(settings).then_some(Self::Corruption));

        // An external node, or one of a limited cluster, gets the time to recover before the next one is taken out.
        let can_chain = settings.request.nodes.len() >= 3
            && !settings.is_external
            && settings.allows_all_out()
            && settings.outage().is_some();
        aims.extend(can_chain.then_some(Self::Chain));
        aims.extend(variants.into_iter().map(|(kind, name)| Self::Variant { kind, name }));
        aims.push(Self::Episode);
        aims.extend(settings.request.kinds.iter().cloned().map(Self::Kind));
        aims
    }

    pub(super) fn name(&self) -> String {
        match self {
            Self::Written { name, .. } | Self::Kind(name) => name.clone(),
            Self::BuiltIn(built_in) => built_in.name.to_owned(),
            Self::LongLag => LONG_LAG.name.to_owned(),
            Self::CrashesAfterLongLag => CRASHES_AFTER_LONG_LAG.name.to_owned(),
            Self::Corruption => CORRUPTION.name.to_owned(),
            Self::Chain => CHAIN.to_owned(),
            Self::Episode => "random faults".to_owned(),
            Self::Variant { kind, name } => format!("{kind} ({name})"),
            Self::Change(change) => change_name(*change),
            Self::Site(site) => format!("a crash at `{site}`"),
        }
    }

    pub(super) fn goal_kind(&self) -> GoalKind {
        match self {
            Self::Kind(_) | Self::Variant { .. } | Self::Change(_) => GoalKind::Fault,
            Self::Site(_) | Self::CrashesAfterLongLag => GoalKind::Site,
            Self::LongLag => GoalKind::Lag,
            _ => GoalKind::Scenario,
        }
    }

    /// The kind of fault, if this is the goal that it takes effect.
    pub(super) fn kind(&self) -> Option<&str> {
        if let Self::Kind(kind) = self { Some(kind) } else { None }
    }

    /// Whether it can be reached only before any other fault.
    pub(super) fn is_opening(&self) -> bool {
        matches!(self, Self::BuiltIn(built_in) if built_in.is_opening())
    }

    /// Whether it cannot be tried again, or would take too much of the run.
    pub(super) fn has_one_try(&self) -> bool {
        self.is_opening() || matches!(self, Self::LongLag | Self::CrashesAfterLongLag)
    }

    pub(super) fn demand(&self, situation: &Situation<'_>) -> Demand {
        let Situation { settings, sites, topology, .. } = *situation;
        let (needed, cost) = match self {
            Self::BuiltIn(built_in) => return built_in.demand(topology, settings.is_brief),
            Self::Written { runs, .. } => (*runs, 2),
            Self::LongLag => (1, if situation.crashes().has_leader { 2 } else { 3 }),
            Self::CrashesAfterLongLag => {
                let is_due = crash_kind(settings).is_some() && !sites.steps_of_long_catch_up().is_empty();
                (u32::from(is_due), 1)
            }
            Self::Corruption => (2, 2),
            Self::Chain | Self::Episode | Self::Variant { .. } => {
                // With a leader, the second round of the built-in scenarios finds more.
                (u32::from(!settings.is_brief), if may_have_one_leader(topology) { 5 } else { 3 })
            }
            Self::Kind(_) => (1, 3),
            Self::Change(Change::Join) => (settings.spares as u32, 2),
            Self::Change(_) => (2, 2),
            Self::Site(site) => {
                let activity = situation.crashes().provocation(site);
                let is_slow =
                    matches!(activity, Some(Activity::CatchUp | Activity::Election | Activity::Start));
                let commits = matches!(site.call, DiskCall::Rename | DiskCall::Sync);
                (1, if is_slow && !commits { 3 } else { 2 })
            }
        };
        Demand { needed, cost }
    }

    /// What rules it out for the whole run.
    pub(super) fn lasting_obstacle(&self, settings: &ScenarioSettings) -> Option<Obstacle> {
        match self {
            Self::BuiltIn(built_in) => built_in.obstacle(settings),
            Self::LongLag => settings.obstacle_to_long_lag(),
            _ => None,
        }
    }

    /// What rules it out for now.
    pub(super) fn obstacle(&self, situation: &Situation<'_>) -> Option<Obstacle> {
        let lacks_failover = (!situation.expects_failover).then_some(Obstacle::NoFailover);
        match self {
            Self::BuiltIn(built_in) => lacks_failover.filter(|_| built_in.needs_failover),
            Self::Corruption | Self::Chain => lacks_failover,
            Self::LongLag | Self::CrashesAfterLongLag => {
                situation.is_broken.then_some(Obstacle::NotRecovered)
            }
            Self::Change(change) => {
                situation.changes(Some(*change)).is_empty().then_some(Obstacle::NoCandidate)
            }
            Self::Site(site) => {
                situation.crashes().provocation(site).is_none().then_some(Obstacle::Unprovoked)
            }
            _ => None,
        }
    }

    /// Why a scenario that ran to its end has not reached it.
    pub(super) fn usual_failure(&self) -> Obstacle {
        if self.goal_kind() == GoalKind::Site { Obstacle::RareCall } else { Obstacle::NoEffect }
    }

    /// The kinds of fault that its next scenario is sure to inject, in order.
    pub(super) fn injected_kinds(&self, tries: u32, situation: &Situation<'_>) -> Vec<String> {
        let Situation { settings, view, expects_failover, .. } = *situation;
        let kinds = match self {
            Self::BuiltIn(built_in) => {
                let scenario = built_in.scenario(settings, tries as usize, expects_failover, &view.members);
                return scenario.kinds().map(str::to_owned).collect();
            }
            Self::Kind(kind) | Self::Variant { kind, .. } => vec![Some(kind.as_str())],
            Self::Change(_) => vec![Some(MEMBERSHIP.name)],
            Self::Corruption => vec![Some(CORRUPT)],
            Self::Site(site) => match situation.crashes().provocation(site) {
                Some(Activity::CatchUp | Activity::Election) => vec![settings.outage(), crash_kind(settings)],
                _ => vec![crash_kind(settings)],
            },
            _ => Vec::new(),
        };
        kinds.into_iter().flatten().map(str::to_owned).collect()
    }

    /// The scenario that serves it, after so many tries. None if the cluster allows none now.
    pub(super) fn scenario(
        &self,
        tries: u32,
        situation: &Situation<'_>,
        episodes: Option<&mut Episodes>,
        rng: &mut ChaCha8Rng,
    ) -> Option<Scenario> {
        let Situation { settings, view, long_hold, expects_failover, .. } = *situation;
        let length_ns = nanoseconds(long_hold);
        match self {
            Self::Written { .. } => None,
            Self::BuiltIn(built_in) => {
                let mut nodes = view.members.clone();
                nodes.shuffle(rng);
                Some(built_in.scenario(settings, tries as usize, expects_failover, &nodes))
            }
            Self::LongLag => long_lag(&situation.crashes(), rng),
            Self::CrashesAfterLongLag => crashes_after_long_lag(&situation.crashes(), rng),
            Self::Site(site) => situation.crashes().at(site, tries, rng),
            Self::Corruption => {
                let faults = episodes?.of_kind(CORRUPT, &view.members, 1);
                corruption(injection(faults.first()?), settings, rng)
            }
            Self::Chain => chain(settings, long_hold, rng),
            Self::Episode => Some(episode(&episodes?.next(&view.members, length_ns))),
            Self::Change(change) => draw_change(Some(*change), situation, rng),
            Self::Kind(kind) if kind == MEMBERSHIP.name => draw_change(None, situation, rng),
            Self::Kind(kind) => Some(episode(&episodes?.of_kind(kind, &view.members, length_ns))),
            Self::Variant { kind, name } => {
                Some(episode(&variants::draw(episodes?, (kind, name), &view.members, length_ns)?))
            }
        }
    }

    /// Whether a scenario has reached it. That scenario may have served another goal.
    pub(super) fn is_proved_by(&self, attempt: &Attempt<'_>, is_served: bool) -> bool {
        let mut struck_sites = attempt.faults.iter().filter_map(|fault| fault.facts.struck_site());
        match self {
            Self::Kind(kind) => attempt.effective().any(|fault| fault.kind == *kind),
            Self::Variant { kind, name } => attempt
                .effective()
                .any(|fault| fault.kind == *kind && fault.facts.variant.as_ref() == Some(name)),
            Self::Change(change) => attempt.effective().any(|fault| fault.facts.change == Some(*change)),
            Self::Site(site) => struck_sites.any(|struck| struck == *site),
            Self::CrashesAfterLongLag => is_served && struck_sites.next().is_some(),
            Self::LongLag => is_served && attempt.has_caught_up,
            _ => is_served && attempt.is_complete(),
        }
    }
}

/// Most changes meet another fault.
fn draw_change(wanted: Option<Change>, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<Scenario> {
    let change = *situation.changes(wanted).choose(rng)?;
    let is_disturbed = !situation.is_urgent && rng.random_bool(0.75);
    Some(member_change(change, is_disturbed, situation.settings, situation.long_hold, rng))
}
