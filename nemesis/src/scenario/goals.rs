//! The goals of a run: states that are worth reaching, each with the observation that proves it.
//!
//! This one list decides which scenario is next, and when the run has tested enough. The progress line, the summary and
//! `plan.json` report it. [`aim`] has the kinds of goal, and [`choice`] the order in which they are served.

pub(super) mod aim;
mod choice;
mod pairs;
pub(crate) mod record;
mod variants;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use growler_plan::site::Site;
use rand::rngs::ChaCha8Rng;

use self::aim::{Aim, Attempt, Situation};
use self::pairs::Series;
use self::record::GoalRecord;
use super::activity::Activity;
use super::catalogue::POWER_LOSS;
use super::combination::Combination;
use super::disk_scenarios::crash_kind;
use super::omission::{Obstacle, Omission};
use super::settings::ScenarioSettings;
use super::step::{Scenario, ScenarioOutcome};
use crate::fault::properties::Property;
use crate::planner::{Episodes, PlanRequest};

/// A goal is given up after so many failures in a row.
const FAILURES_MAX: u32 = 3;

/// The least time that a scenario adds to `TimeSpent`. Even the shortest one is followed by a recovery.
const CHARGE_MIN: Duration = Duration::from_secs(1);

/// The most time that a scenario adds. Otherwise one long lag would leave every other share of the time far behind.
const CHARGE_MAX: Duration = Duration::from_secs(10);

struct Goal {
    aim: Aim,
    /// How many scenarios have been run for it.
    tries: u32,
    /// How many scenarios have reached it, also in passing.
    reached: u32,
    failed: u32,
    failed_in_a_row: u32,
    /// What stopped the last scenario that did not reach it.
    obstacle: Option<Obstacle>,
}

pub(super) struct Goals {
    all: Vec<Goal>,
    /// The rest of a plan file's scenarios, which run in their order, whatever they reach.
    script: Option<VecDeque<Scenario>>,
    /// None if no kind of fault can be drawn at random.
    episodes: Option<Episodes>,
    /// The index of the goal that the latest scenario served.
    current: Option<usize>,
    /// The combination that the latest scenario belongs to.
    series: Option<Series>,
    spent: TimeSpent,
}

/// How long the scenarios have lasted.
#[derive(Default)]
struct TimeSpent {
    total: Duration,
    on_sites: Duration,
    on_pairs: Duration,
    /// The whole length of the long lag.
    on_lag: Duration,
    /// A scenario counts for each kind of fault that it injected.
    on_kinds: BTreeMap<String, Duration>,
}

impl Goal {
    fn new(aim: Aim) -> Self {
        Self { aim, tries: 0, reached: 0, failed: 0, failed_in_a_row: 0, obstacle: None }
    }

    fn is_given_up(&self) -> bool {
        self.failed_in_a_row >= FAILURES_MAX
    }

    fn is_met(&self, situation: &Situation<'_>) -> bool {
        self.reached >= self.aim.demand(situation).needed
    }

    /// Whether the run pursues it, as far as its settings and the topology go.
    fn applies(&self, situation: &Situation<'_>) -> bool {
        self.aim.demand(situation).needed > 0 && self.aim.lasting_obstacle(situation.settings).is_none()
    }

    /// Whether a scenario could serve it now.
    fn can_be_served(&self, situation: &Situation<'_>) -> bool {
        let is_spent = self.aim.has_one_try() && self.tries > 0;
        self.applies(situation) && !self.is_given_up() && !is_spent && self.aim.obstacle(situation).is_none()
    }

    fn is_open(&self, situation: &Situation<'_>) -> bool {
        self.can_be_served(situation) && !self.is_met(situation)
    }

    fn note_failure(&mut self, obstacle: Obstacle) {
        self.failed += 1;
        self.failed_in_a_row += 1;
        self.obstacle = Some(obstacle);
    }

    /// Why it was never reached. None if it was.
    fn why_not(&self, situation: &Situation<'_>) -> Option<Obstacle> {
        let unserved = if situation.is_broken { Obstacle::NotRecovered } else { Obstacle::OutOfTime };
        let present = self.aim.lasting_obstacle(situation.settings).or_else(|| self.aim.obstacle(situation));
        // A cluster that does not fail over also misses the deadlines of scenarios. Report that cause, not those deadlines.
        let past = self.obstacle.clone().filter(|_| present != Some(Obstacle::NoFailover));
        (self.reached == 0).then(|| past.or(present).unwrap_or(unserved))
    }
}

/// What random faults are drawn from. Which changes of membership are possible depends on the earlier ones, so they are left out.
fn random_request(settings: &ScenarioSettings) -> PlanRequest {
    let mut request = settings.request.clone();
    request.kinds.retain(|kind| !Property::UsesSpares.holds_for(kind));
    request
}

impl Goals {
    pub(super) fn new(settings: &ScenarioSettings) -> Self {
        let script =
            settings.script.as_ref().map(|script| script.iter().map(Scenario::without_results).collect());
        let request = random_request(settings);

        let aims = match &settings.script {
            Some(script) => Aim::of_script(script),
            None => Aim::built_in(settings, variants::of(&request)),
        };
        Self {
            all: aims.into_iter().map(Goal::new).collect(),
            script,
            episodes: Episodes::new(&request),
            current: None,
            series: None,
            spent: TimeSpent::default(),
        }
    }

    /// Adds the goals that follow from a use of a site, if they are new and the run can crash nodes.
    pub(super) fn note_use(
        &mut self,
        site: &Site,
        activity: Activity,
        can_be_torn: bool,
        settings: &ScenarioSettings,
    ) {
        if self.script.is_some() || crash_kind(settings).is_none() || activity == Activity::FirstStart {
            return;
        }
        let tears = can_be_torn && activity == Activity::Service && crash_kind(settings) == Some(POWER_LOSS);
        let torn_write = tears.then(|| Aim::TornWrite(site.clone()));
        for aim in [Aim::Site(site.clone(), activity)].into_iter().chain(torn_write) {
            if self.all.iter().all(|goal| goal.aim != aim) {
                self.all.push(Goal::new(aim));
            }
        }
    }

    /// Whether this kind of fault was given up before it ever took effect.
    pub(super) fn is_void(&self, kind: &str) -> bool {
        self.all.iter().any(|goal| goal.aim.kind() == Some(kind) && goal.reached == 0 && goal.is_given_up())
    }

    /// Forgets the pairs and the random faults that the settings no longer allow.
    pub(super) fn narrow_to(&mut self, settings: &ScenarioSettings) {
        self.episodes = Episodes::new(&random_request(settings));
        let possible =
            Vec::from_iter(Combination::possible(settings).into_iter().flat_map(Combination::pairs));
        self.all.retain(|goal| !matches!(goal.aim, Aim::Pair(pair) if !possible.contains(&pair)));
        (self.current, self.series) = (None, None);
    }

    /// The kinds of fault that have yet to take effect, and are not given up.
    pub(super) fn owed_kinds(&self) -> impl Iterator<Item = &str> {
        let owed = self.all.iter().filter(|goal| goal.reached == 0 && !goal.is_given_up());
        owed.filter_map(|goal| goal.aim.kind())
    }

    /// Whether nothing is left to pursue.
    pub(super) fn are_settled(&self, situation: &Situation<'_>) -> bool {
        match &self.script {
            Some(script) => script.is_empty(),
            None => !self.all.iter().any(|goal| goal.is_open(situation)),
        }
    }

    /// How far the goals are met. One that is needed twice counts twice.
    pub(super) fn percent_met(&self, situation: &Situation<'_>) -> u64 {
        let mut all_needed = 0;
        let mut all_reached = 0;
        for goal in self.all.iter().filter(|goal| goal.applies(situation)) {
            let needed = goal.aim.demand(situation).needed;
            all_needed += u64::from(needed);
            all_reached += u64::from(goal.reached.min(needed));
        }
        100 * all_reached / all_needed.max(1)
    }

    /// How many runs of a plan file's scenarios have not begun.
    pub(super) fn script_left(&self) -> usize {
        self.script.iter().flatten().map(|scenario| usize::from(scenario.repeat.unwrap_or(1))).sum()
    }

    /// The aim of the scenario that is running, or that ran last.
    pub(super) fn current(&self) -> Option<&Aim> {
        self.current.map(|index| &self.all[index].aim)
    }

    /// The next scenario. None at the end of a script, or if no goal can be served.
    pub(super) fn next(&mut self, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<Scenario> {
        if self.script.is_some() {
            return self.next_scripted();
        }

        if let Some(series) = self.series.as_mut().filter(|series| series.has_more() && !situation.is_urgent)
        {
            return Some(series.next_scenario(situation));
        }

        // Each goal that yields no scenario fails, so this ends.
        while let Some(index) = self.choose(situation, rng) {
            (self.current, self.series) = (Some(index), None);
            match self.scenario_for(index, situation, rng) {
                Some(scenario) => return Some(scenario),
                None if self.all[index].is_given_up() => break,
                None => self.all[index].note_failure(Obstacle::NoCandidate),
            }
        }
        None
    }

    fn scenario_for(
        &mut self,
        index: usize,
        situation: &Situation<'_>,
        rng: &mut ChaCha8Rng,
    ) -> Option<Scenario> {
        let Goal { ref aim, tries, reached, .. } = self.all[index];
        if let Aim::Pair(pair) = *aim {
            return self.combine(pair, situation, rng);
        }
        let mut scenario = aim.scenario([tries, reached], situation, self.episodes.as_mut(), rng)?;
        if let Aim::BuiltIn(built_in) = *aim
            && situation.settings.is_thorough()
        {
            self.begin_named(&mut scenario, tries > 0 && built_in.takes_background(), situation, rng);
        }
        Some(scenario)
    }

    fn next_scripted(&mut self) -> Option<Scenario> {
        let script = self.script.as_mut()?;
        let mut next = script.pop_front()?;
        if let Some(times @ 2..) = next.repeat.take() {
            script.push_front(Scenario { repeat: Some(times - 1), ..next.clone() });
        }
        self.current = self.all.iter().position(|goal| goal.aim.name() == next.name);
        Some(next)
    }

    /// Takes what a scenario has reached.
    pub(super) fn note(&mut self, attempt: &Attempt<'_>) {
        // A wrong guess of the leader was healed at once, and its scenario runs again.
        if attempt.record.outcome == Some(ScenarioOutcome::NotLeader) {
            return;
        }
        self.note_time(attempt);

        let stopped_by = Obstacle::of_run(attempt.record);
        let combination = self.series.as_mut().and_then(|series| series.note(attempt));
        // Only the last scenario of a series decides its goal.
        let served = self.current().filter(|_| !self.series.as_ref().is_some_and(Series::has_more)).cloned();
        for goal in &mut self.all {
            let is_served = served.as_ref() == Some(&goal.aim);
            goal.tries += u32::from(is_served);

            if goal.aim.is_proved_by(attempt, served.as_ref(), combination) {
                goal.reached += 1;
                goal.failed_in_a_row = 0;
            } else if is_served
                && attempt.record.outcome == Some(ScenarioOutcome::OutOfTime)
                && goal.aim.kind().is_none()
            {
                goal.obstacle = goal.obstacle.take().or(stopped_by.clone());
            } else if is_served || goal.aim.kind().is_some_and(|kind| attempt.has_tried(kind)) {
                goal.note_failure(stopped_by.clone().unwrap_or_else(|| goal.aim.usual_failure()));
            }
        }
    }

    fn note_time(&mut self, attempt: &Attempt<'_>) {
        let [began, ended] = attempt.record.actual.unwrap_or_default();
        let lasted = Duration::from_nanos(ended - began).clamp(CHARGE_MIN, CHARGE_MAX);
        self.spent.total += lasted;
        if self.current().and_then(Aim::activity).is_some() {
            self.spent.on_sites += lasted;
        }
        if matches!(self.current(), Some(Aim::Pair(_))) {
            self.spent.on_pairs += lasted;
        }
        if self.current() == Some(&Aim::LongLag) {
            self.spent.on_lag = Duration::from_nanos(ended - began);
        }

        let kinds = self.all.iter().filter_map(|goal| goal.aim.kind());
        for kind in kinds.filter(|kind| attempt.has_tried(kind)) {
            *self.spent.on_kinds.entry(kind.to_owned()).or_default() += lasted;
        }
    }

    /// The record of each goal, and those that were never reached.
    pub(super) fn report(&self, situation: &Situation<'_>) -> (Vec<GoalRecord>, Vec<Omission>) {
        let mut records = Vec::new();
        let mut omissions = Vec::new();
        for goal in &self.all {
            let needed = goal.aim.demand(situation).needed;
            if needed == 0 {
                continue;
            }

            let obstacle = goal.why_not(situation);
            records.push(GoalRecord {
                name: goal.aim.name(),
                kind: goal.aim.goal_kind(),
                needed,
                reached: goal.reached,
                failed: goal.failed,
                why_not: obstacle.as_ref().map(ToString::to_string),
            });
            omissions.extend(obstacle.map(|obstacle| Omission { goal: goal.aim.name(), obstacle }));
        }
        (records, omissions)
    }
}
