//! Chooses the next scenario.
//!
//! The first round has the built-in scenarios, and then each kind of fault that they left out. Later rounds mix them with
//! random scenarios. A kind is *owed* until a fault of it takes effect, or three in a row have not. With disks, a few crashes at
//! disk calls follow each of these scenarios.

use std::collections::VecDeque;
use std::time::Duration;

use rand::rngs::ChaCha8Rng;

use super::catalogue::{BuiltInScenario, built_in_scenarios};
use super::composition::{chain, episode, injection};
use super::crash_sites::CrashSites;
use super::disk_scenarios::{CORRUPT, Crashes, SITE_WAIT, can_crash, corruption};
use super::messages::nanoseconds;
use super::settings::{Leaders, ScenarioSettings};
use super::step::Scenario;
use crate::cluster::NodeName;
use crate::fault::properties::Property;
use crate::planner::Episodes;

/// How often each built-in scenario runs before the run has tested enough.
const ROUNDS: usize = 2;

/// The attempts that a kind gets to take effect.
const ATTEMPTS: u32 = 3;

/// In the second round, a random scenario follows this many built-in ones. Later, each built-in one has this many random ones.
const RATIO: usize = 3;

/// How many disk scenarios follow each other scenario.
const DISK_SCENARIOS_IN_A_ROW: usize = 2;

/// One disk scenario in so many is a corruption, and one crash in so many is repeated in its recovery.
const CORRUPTION_EVERY: usize = 5;
const DOUBLE_CRASH_EVERY: usize = 4;

const SHORT_RUN: Duration = Duration::from_secs(60);

/// What the choice depends on.
pub(super) struct Situation<'a> {
    pub(super) settings: &'a ScenarioSettings,
    pub(super) members: &'a [NodeName],
    pub(super) sites: &'a CrashSites,
    pub(super) long_hold: Duration,
    pub(super) expects_failover: bool,
    /// Whether the owed kinds cannot wait.
    pub(super) is_urgent: bool,
}

pub(super) struct Agenda {
    /// The rest of a plan file's scenarios.
    script: VecDeque<Scenario>,
    scripted: usize,
    /// The built-in scenarios that apply.
    entries: Vec<Entry>,
    /// The kinds whose heal may be slow come last.
    debts: Vec<Debt>,
    /// None with a script.
    episodes: Option<Episodes>,
    /// The scenarios of the rounds that are mixed with random ones.
    later: usize,
    random: usize,
    /// The disk scenarios so far, and how many more come before the next other one.
    on_disks: usize,
    due_on_disks: usize,
}

struct Entry {
    built_in: &'static BuiltInScenario,
    runs: usize,
}

struct Debt {
    kind: String,
    /// How many of its latest faults had no effect. None before the first.
    misses: Option<u32>,
}

impl Debt {
    fn is_owed(&self) -> bool {
        self.misses.is_none_or(|misses| (1..ATTEMPTS).contains(&misses))
    }
}

/// Whether the run has yet to try a site that recurs.
pub(super) fn owes_crashes(settings: &ScenarioSettings, sites: &CrashSites) -> bool {
    settings.script.is_none() && can_crash(settings) && sites.has_untried()
}

impl Agenda {
    pub(super) fn new(settings: &ScenarioSettings) -> Self {
        let mut agenda = Self {
            script: VecDeque::new(),
            scripted: 0,
            entries: Vec::new(),
            debts: Vec::new(),
            episodes: None,
            later: 0,
            random: 0,
            on_disks: 0,
            due_on_disks: 0,
        };

        if let Some(script) = &settings.script {
            agenda.script.extend(script.iter().map(Scenario::without_results));
            agenda.scripted = agenda.script_left();
        } else {
            let applicable =
                built_in_scenarios(settings).filter(|built_in| built_in.obstacle(settings).is_none());
            agenda.entries.extend(applicable.map(|built_in| Entry { built_in, runs: 0 }));
            agenda
                .debts
                .extend(settings.request.kinds.iter().map(|kind| Debt { kind: kind.clone(), misses: None }));
            agenda.debts.sort_by_key(|debt| Property::OutlastsHeal.holds_for(&debt.kind));
            agenda.episodes = Episodes::new(&settings.request);
        }
        agenda
    }

    pub(super) fn script_left(&self) -> usize {
        self.script.iter().map(|scenario| usize::from(scenario.repeat.unwrap_or(1))).sum()
    }

    pub(super) fn owed_kinds(&self) -> impl Iterator<Item = &str> {
        self.debts.iter().filter(|debt| debt.is_owed()).map(|debt| debt.kind.as_str())
    }

    pub(super) fn note_fault(&mut self, kind: &str, took_effect: bool) {
        if let Some(debt) = self.debts.iter_mut().find(|debt| debt.kind == kind) {
            debt.misses = Some(if took_effect { 0 } else { debt.misses.unwrap_or(0) + 1 });
        }
    }

    /// How many of the required scenarios have begun, and how many there are.
    pub(super) fn progress(&self, expects_failover: bool) -> (usize, usize) {
        let runs = self.possible(expects_failover).map(|index| self.entries[index].runs.min(ROUNDS));
        let begun = self.scripted - self.script_left() + runs.sum::<usize>();
        (begun, self.scripted + ROUNDS * self.possible(expects_failover).count())
    }

    /// The indexes of the entries that are worth running.
    fn possible(&self, expects_failover: bool) -> impl Iterator<Item = usize> {
        (0..self.entries.len())
            .filter(move |index| expects_failover || !self.entries[*index].built_in.needs_failover)
    }

    /// None at the end of a script.
    pub(super) fn next(&mut self, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<Scenario> {
        if situation.settings.script.is_some() {
            return self.next_scripted();
        }

        let due = self.possible(situation.expects_failover).min_by_key(|index| self.entries[*index].runs);
        let round = due.map_or(ROUNDS, |index| self.entries[index].runs);
        if let Some(scenario) = self.next_on_disks(round, situation, rng) {
            return Some(scenario);
        }
        self.due_on_disks = DISK_SCENARIOS_IN_A_ROW;

        let yields = due.is_some_and(|index| self.may_use_up_time(index, situation));
        let mut owed = self.debts.iter().filter(|debt| debt.is_owed());
        if let Some(debt) =
            owed.find(|debt| situation.is_urgent || yields || round > 0 || debt.misses.is_some())
        {
            let kind = debt.kind.clone();
            return self.urgent_crash(&kind, situation, rng).or_else(|| self.with_kind(&kind, situation));
        }

        let is_hurried = situation.settings.is_brief && situation.settings.earliest_end.is_some();
        let is_mixed = round >= if is_hurried { ROUNDS } else { 1 };
        self.later += usize::from(is_mixed);
        let is_exception = self.later.is_multiple_of(RATIO + 1);
        match due.filter(|_| !is_mixed || is_exception == (round >= ROUNDS)) {
            Some(index) => Some(self.take(index, situation)),
            None => self.next_random(situation, rng),
        }
    }

    /// None if it is another scenario's turn, or the nodes have no disks.
    fn next_on_disks(
        &mut self,
        round: usize,
        situation: &Situation<'_>,
        rng: &mut ChaCha8Rng,
    ) -> Option<Scenario> {
        let Situation { settings, sites, .. } = *situation;
        let is_all_that_is_left = round >= ROUNDS && owes_crashes(settings, sites);
        if situation.is_urgent || (self.due_on_disks == 0 && !is_all_that_is_left) {
            return None;
        }
        self.due_on_disks = self.due_on_disks.saturating_sub(1);
        self.on_disks += 1;

        if self.on_disks.is_multiple_of(CORRUPTION_EVERY)
            && let Some(scenario) = self.next_corruption(situation, rng)
        {
            return Some(scenario);
        }
        let crashes = Crashes { settings, sites, kinds: &settings.request.kinds, wait: SITE_WAIT };
        let strikes_again = sites.is_recovery_due() || self.on_disks.is_multiple_of(DOUBLE_CRASH_EVERY);
        let double = if strikes_again { crashes.double(rng) } else { None };
        double.or_else(|| crashes.single(rng))
    }

    /// In a short run, each kind has only one scenario. The first that kills is a built-in one, and the next has a crash point.
    fn urgent_crash(&self, kind: &str, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<Scenario> {
        let has_killed =
            self.debts.iter().any(|debt| !debt.is_owed() && Property::Kills.holds_for(&debt.kind));
        if !situation.is_urgent || !has_killed {
            return None;
        }
        let Situation { settings, sites, long_hold, .. } = *situation;
        Crashes { settings, sites, kinds: &[kind.to_owned()], wait: SITE_WAIT.min(long_hold) }.single(rng)
    }

    fn next_corruption(&mut self, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<Scenario> {
        if !situation.settings.has_kind(CORRUPT) || !situation.expects_failover {
            return None;
        }
        let faults = self.episodes.as_mut()?.of_kind(CORRUPT, situation.members, 1);
        corruption(injection(faults.first()?), situation.settings, rng)
    }

    /// Whether an entry must wait for the owed kinds: a restart cannot be cut short, and a slow one fills a short run.
    fn may_use_up_time(&self, index: usize, situation: &Situation<'_>) -> bool {
        let [start, end] = situation.settings.request.window;
        let restarts = self.peek(index, situation).kinds().any(|kind| Property::Kills.holds_for(kind));
        restarts && end - start <= nanoseconds(SHORT_RUN)
    }

    fn next_scripted(&mut self) -> Option<Scenario> {
        let mut next = self.script.pop_front()?;
        if let Some(times @ 2..) = next.repeat.take() {
            self.script.push_front(Scenario { repeat: Some(times - 1), ..next.clone() });
        }
        Some(next)
    }

    fn peek(&self, index: usize, situation: &Situation<'_>) -> Scenario {
        let Entry { built_in, runs } = self.entries[index];
        built_in.scenario(situation.settings, runs, situation.expects_failover)
    }

    fn take(&mut self, index: usize, situation: &Situation<'_>) -> Scenario {
        let scenario = self.peek(index, situation);
        self.entries[index].runs += 1;
        scenario
    }

    /// A scenario that injects this kind before it waits for any condition.
    fn with_kind(&mut self, kind: &str, situation: &Situation<'_>) -> Option<Scenario> {
        let fitting = self
            .possible(situation.expects_failover)
            .filter(|index| self.peek(*index, situation).kinds().next() == Some(kind));
        if let Some(index) = fitting.min_by_key(|index| self.entries[*index].runs) {
            return Some(self.take(index, situation));
        }
        Some(episode(&self.episodes.as_mut()?.of_kind(
            kind,
            situation.members,
            nanoseconds(situation.long_hold),
        )))
    }

    fn next_random(&mut self, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<Scenario> {
        let Situation { settings, members, long_hold, expects_failover, .. } = *situation;
        self.random += 1;

        // An external node, or one of a limited cluster, gets the time to recover before the next one is taken out.
        let can_chain = expects_failover
            && settings.leaders != Leaders::Absent
            && members.len() >= 3
            && !settings.is_external
            && settings.allows_all_out();
        if can_chain
            && self.random % RATIO == 2
            && let Some(chain) = chain(settings, long_hold, rng)
        {
            return Some(chain);
        }
        Some(episode(&self.episodes.as_mut()?.next(members, nanoseconds(long_hold))))
    }
}
