//! The kinds of goal: what each demands, which scenario serves it, and which observation proves it.

use std::time::Duration;

use growler_plan::site::{DiskCall, Site};
use growler_plan::{Change, NodeName};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};

use super::record::GoalKind;
use super::variants;
use crate::fault::registry::find;
use crate::fault::registry::kinds::MEMBERSHIP;
use crate::planner::Episodes;
use crate::scenario::activity::Activity;
use crate::scenario::catalogue::{BuiltInScenario, Demand, POWER_LOSS, built_in_scenarios};
use crate::scenario::combination::{Combination, Pair, Target};
use crate::scenario::composition::{CHAIN, chain, change_name, episode, injection, member_change};
use crate::scenario::crash_sites::CrashSites;
use crate::scenario::disk_scenarios::{
    CORRUPT, CORRUPTION, Crashes, SITE_WAIT, can_elect_corrupted, corruption, crash_kind,
};
use crate::scenario::execution::fault::Fault;
use crate::scenario::lag::{CRASHES_AFTER_LONG_LAG, LONG_LAG, crashes_after_long_lag, long_lag};
use crate::scenario::messages::nanoseconds;
use crate::scenario::omission::{Obstacle, UNCOMMITTED_MIN};
use crate::scenario::settings::ScenarioSettings;
use crate::scenario::states::{EMPTY_STORE, UNCOMMITTED_TAIL, empty_store, uncommitted_tail};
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
    /// A crash at this site during this activity.
    Site(Site, Activity),
    /// A power loss tears a write at this site.
    TornWrite(Site),
    Pair(Pair),
    EmptyStore,
    UncommittedTail,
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
    pub(in crate::scenario) now: Duration,
    /// Whether the cluster has stopped recovering.
    pub(in crate::scenario) is_broken: bool,
}

/// A scenario that has ended.
pub(in crate::scenario) struct Attempt<'a> {
    pub(in crate::scenario) record: &'a Scenario,
    pub(in crate::scenario) faults: &'a [Fault],
    pub(in crate::scenario) has_caught_up: bool,
    pub(in crate::scenario) lacks_single_leader: bool,
    pub(in crate::scenario) unanswered_writes: u64,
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
            now: self.now,
        }
    }

    /// The combinations that a scenario can bring about now.
    pub(super) fn combinations(&self) -> Vec<Combination> {
        let mut all = Combination::possible(self.settings);
        all.retain(|one| one.target != Target::Leader || self.expects_failover);
        all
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

    /// Whether each of its faults took effect, although the cluster may have missed the deadline of a step.
    pub(super) fn has_injected_all(&self) -> bool {
        (self.is_complete() || self.record.outcome == Some(ScenarioOutcome::Deadline))
            && self.record.steps.iter().all(|step| step.inject.is_none() || step.actual.is_some())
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
        others.sort_by_key(|one| one.is_basic());
        aims.extend(others.into_iter().map(Self::BuiltIn));
        aims.extend(settings.state_scenarios().map(|scenario| match scenario.name == EMPTY_STORE.name {
            true => Self::EmptyStore,
            false => Self::UncommittedTail,
        }));
        aims.extend([Self::LongLag, Self::CrashesAfterLongLag]);
        let combinations = Combination::possible(settings).into_iter().filter(|_| settings.is_thorough());
        for pair in combinations.flat_map(Combination::pairs).map(Self::Pair) {
            aims.extend((!aims.contains(&pair)).then_some(pair));
        }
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
            Self::Site(site, activity) => format!("a crash at `{site}`{}", activity.phrase()),
            Self::TornWrite(site) => format!("a torn write to `{}`", site.path),
            Self::Pair(pair) => pair.to_string(),
            Self::EmptyStore => EMPTY_STORE.name.to_owned(),
            Self::UncommittedTail => UNCOMMITTED_TAIL.name.to_owned(),
        }
    }

    pub(super) fn goal_kind(&self) -> GoalKind {
        match self {
            Self::Kind(_) | Self::Variant { .. } | Self::Change(_) => GoalKind::Fault,
            Self::Site(..) | Self::TornWrite(_) | Self::CrashesAfterLongLag => GoalKind::Site,
            Self::LongLag => GoalKind::Lag,
            _ => GoalKind::Scenario,
        }
    }

    /// The kind of fault, if this is the goal that it takes effect.
    pub(super) fn kind(&self) -> Option<&str> {
        if let Self::Kind(kind) = self { Some(kind) } else { None }
    }

    /// The activity during which its scenario aims a crash at a site. None if it has no single such crash.
    pub(in crate::scenario) fn activity(&self) -> Option<Activity> {
        match self {
            Self::Site(_, activity) => Some(*activity),
            Self::TornWrite(_) => Some(Activity::Service),
            _ => None,
        }
    }

    /// Whether its scenario would wait long for a periodic call, if it began now.
    pub(super) fn must_wait(&self, situation: &Situation<'_>) -> bool {
        matches!(self, Self::Site(site, Activity::Service) | Self::TornWrite(site) if !situation.crashes().is_due(site))
    }

    /// Whether it can be reached only before any other fault.
    pub(super) fn is_opening(&self) -> bool {
        matches!(self, Self::BuiltIn(built_in) if built_in.is_opening())
    }

    /// Whether it cannot be tried again, or would take too much of the run.
    pub(super) fn has_one_try(&self) -> bool {
        self.is_opening()
            || matches!(
                self,
                Self::LongLag | Self::CrashesAfterLongLag | Self::EmptyStore | Self::UncommittedTail
            )
    }

    pub(super) fn demand(&self, situation: &Situation<'_>) -> Demand {
        let Situation { settings, sites, topology, view, .. } = *situation;
        let (needed, cost) = match self {
            Self::BuiltIn(built_in) => return built_in.demand(topology, settings),
            Self::Written { runs, .. } => (*runs, 2),
            Self::LongLag => (1, 4),
            Self::EmptyStore => (u32::from(view.load.can_empty), 2),
            Self::UncommittedTail => (u32::from(view.load.has_witnesses && may_have_one_leader(topology)), 3),
            Self::Pair(_) => (1, 3),
            Self::TornWrite(_) => (1, 2),
            Self::CrashesAfterLongLag => {
                let is_due = crash_kind(settings).is_some() && !sites.steps_of_long_catch_up().is_empty();
                (u32::from(is_due), if sites.has_new_step() { 1 } else { 5 })
            }
            Self::Corruption => (2, 2),
            Self::Chain | Self::Episode | Self::Variant { .. } => {
                // With a leader, the second round of the built-in scenarios finds more.
                (u32::from(!settings.is_brief), if may_have_one_leader(topology) { 5 } else { 3 })
            }
            Self::Kind(_) => (1, 3),
            Self::Change(Change::Join) => (settings.spares as u32, 2),
            Self::Change(_) => (2, 2),
            Self::Site(_, Activity::Election) if !may_have_one_leader(topology) => (0, 2),
            Self::Site(site, activity) => return site_demand(site, *activity, sites),
        };
        Demand { needed, cost }
    }

    /// What rules it out for the whole run.
    pub(super) fn lasting_obstacle(&self, settings: &ScenarioSettings) -> Option<Obstacle> {
        match self {
            Self::BuiltIn(built_in) => built_in.obstacle(settings),
            Self::LongLag => settings.obstacle_to_long_lag(),
            Self::TornWrite(_) => (!settings.has_kind(POWER_LOSS)).then_some(Obstacle::Kind(POWER_LOSS)),
            Self::Variant { kind, .. } if !settings.has_kind(kind) => {
                find(kind).map(|kind| Obstacle::Kind(kind.name))
            }
            _ => None,
        }
    }

    /// What rules it out for now.
    pub(super) fn obstacle(&self, situation: &Situation<'_>) -> Option<Obstacle> {
        let lacks_failover = (!situation.expects_failover).then_some(Obstacle::NoFailover);
        match self {
            Self::BuiltIn(built_in) => lacks_failover.filter(|_| built_in.needs_failover),
            Self::Corruption | Self::Chain | Self::UncommittedTail => lacks_failover,
            Self::Pair(pair) => {
                let is_possible = situation.combinations().iter().any(|one| one.covers(*pair, true));
                (!is_possible).then(|| lacks_failover.unwrap_or(Obstacle::NoEffect))
            }
            Self::LongLag | Self::CrashesAfterLongLag => {
                situation.is_broken.then_some(Obstacle::NotRecovered)
            }
            Self::Change(change) => {
                situation.changes(Some(*change)).is_empty().then_some(Obstacle::NoCandidate)
            }
            Self::Site(site, _) | Self::TornWrite(site) => {
                (!situation.crashes().can_provoke(site, self.activity()?)).then_some(Obstacle::Unprovoked)
            }
            _ => None,
        }
    }

    /// Why a scenario that ran to its end has not reached it.
    pub(super) fn usual_failure(&self) -> Obstacle {
        match self {
            Self::UncommittedTail => Obstacle::FewWrites,
            _ if self.goal_kind() == GoalKind::Site => Obstacle::RareCall,
            _ => Obstacle::NoEffect,
        }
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
            Self::Site(_, Activity::CatchUp | Activity::Election) => {
                vec![settings.outage(), crash_kind(settings)]
            }
            Self::Site(..) => vec![crash_kind(settings)],
            _ => Vec::new(),
        };
        kinds.into_iter().flatten().map(str::to_owned).collect()
    }

    /// The scenario that serves it, after so many `tries` of which some have `reached` it. None if the cluster allows none now.
    /// That of a pair depends on the other pairs: see [`super::pairs`].
    pub(super) fn scenario(
        &self,
        [tries, reached]: [u32; 2],
        situation: &Situation<'_>,
        episodes: Option<&mut Episodes>,
        rng: &mut ChaCha8Rng,
    ) -> Option<Scenario> {
        let Situation { settings, view, long_hold, expects_failover, .. } = *situation;
        let length_ns = nanoseconds(long_hold);
        match self {
            Self::Written { .. } | Self::Pair(_) => None,
            Self::BuiltIn(built_in) => {
                let mut nodes = view.members.clone();
                nodes.shuffle(rng);
                Some(built_in.scenario(settings, tries as usize, expects_failover, &nodes))
            }
            Self::LongLag => long_lag(&situation.crashes(), rng),
            Self::CrashesAfterLongLag => crashes_after_long_lag(&situation.crashes(), rng),
            Self::Site(site, activity) => situation.crashes().at((site, *activity), [tries, reached], rng),
            Self::TornWrite(site) => situation.crashes().tear(site, rng),
            Self::EmptyStore => Some(empty_store(settings)),
            Self::UncommittedTail => Some(uncommitted_tail(settings)),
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

    /// Whether a scenario has reached it. That scenario has `served` an aim, perhaps another, and may have completed a `combination`.
    pub(super) fn is_proved_by(
        &self,
        attempt: &Attempt<'_>,
        served: Option<&Self>,
        combination: Option<Combination>,
    ) -> bool {
        let is_served = served == Some(self);
        let mut struck_sites = attempt.faults.iter().filter_map(|fault| fault.facts.struck_site());
        match self {
            Self::Kind(kind) => attempt.effective().any(|fault| fault.kind == *kind),
            Self::Variant { kind, name } => attempt
                .effective()
                .any(|fault| fault.kind == *kind && fault.facts.variant.as_ref() == Some(name)),
            Self::Change(change) => attempt.effective().any(|fault| fault.facts.change == Some(*change)),
            Self::Site(site, activity) => {
                let is_after_lag = served == Some(&Self::CrashesAfterLongLag);
                let during =
                    if is_after_lag { Some(Activity::LongCatchUp) } else { served.and_then(Self::activity) };
                during == Some(*activity) && struck_sites.any(|struck| struck == *site)
            }
            Self::TornWrite(_) => is_served && struck_sites.next().is_some(),
            Self::Pair(pair) => {
                combination.is_some_and(|one| one.covers(*pair, !attempt.lacks_single_leader))
            }
            Self::UncommittedTail => {
                let has_hit_leader = attempt.record.outcome != Some(ScenarioOutcome::Uninterrupted);
                is_served && has_hit_leader && attempt.unanswered_writes >= UNCOMMITTED_MIN
            }
            Self::CrashesAfterLongLag => is_served && struck_sites.next().is_some(),
            Self::LongLag => is_served && attempt.has_caught_up,
            _ => is_served && attempt.is_complete(),
        }
    }
}

/// A site's first crash matters most. A call of the load coincides with every other activity.
fn site_demand(site: &Site, activity: Activity, sites: &CrashSites) -> Demand {
    let is_of_load = sites.is_expected(site, Activity::Service);
    let is_needed = match activity {
        Activity::Service => is_of_load || !sites.has_other_activity(site, activity),
        Activity::LongCatchUp => sites.steps_of_long_catch_up().contains(&site),
        _ => true,
    };
    let is_slow = matches!(activity, Activity::CatchUp | Activity::Election | Activity::Start);
    // These commit something, or leave an empty file.
    let is_telling = matches!(site.call, DiskCall::Create | DiskCall::Rename | DiskCall::Sync);
    let is_further = activity != Activity::Service && (is_of_load || sites.strikes(site) > 0);
    Demand {
        needed: u32::from(is_needed),
        cost: 2 + u32::from(is_slow && !is_telling) + 2 * u32::from(is_further),
    }
}

/// Most changes meet another fault.
fn draw_change(wanted: Option<Change>, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<Scenario> {
    let change = *situation.changes(wanted).choose(rng)?;
    let is_disturbed = !situation.is_urgent && rng.random_bool(0.75);
    Some(member_change(change, is_disturbed, situation.settings, situation.long_hold, rng))
}
