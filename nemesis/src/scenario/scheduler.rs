//! Runs scenarios one after the other, with a rest between them, until the time is up or the run has tested enough.
//!
//! Each owed kind of fault has a reserve at the end of the main phase. A scenario or a rest that would use it up ends early.

use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;

use super::agenda::{Agenda, Situation, owes_crashes};
use super::catalogue::built_in_scenarios;
use super::crash_sites::{Activity, CrashSites, SiteTally};
use super::execution::{Context, Execution};
use super::failover_time::FailoverTime;
use super::leader_search::{may_retry, next_guess, wrong_guesses};
use super::messages::{Command, Observation, ScenarioProgress, WitnessOrder};
use super::omission::{Obstacle, Omission};
use super::roles::Roles;
use super::settings::{Leaders, ScenarioSettings};
use super::step::{Scenario, ScenarioOutcome};
use super::view::View;
use crate::planner::Episodes;

/// The random stream of roles and chains, separate from that of the episodes.
const STREAM: u64 = 3;

/// The most time that is reserved for one kind of fault.
const RESERVE_MAX: Duration = Duration::from_secs(4);

/// The last tenth of the main phase has no faults, up to this long.
const TAIL_MAX: Duration = Duration::from_secs(2);

/// Even when time is short, a fault lasts long enough to leave evidence.
const FAULT_MIN: Duration = Duration::from_millis(500);

/// How long a rest waits for the claims of leadership to agree, and for the load.
const AGREEMENT: Duration = Duration::from_millis(1_500);
const LOAD_WAIT: Duration = Duration::from_secs(10);

/// After this many missed recoveries in a row, more scenarios would test nothing.
const MISSED_RECOVERIES_MAX: u32 = 2;

pub(crate) struct Scheduler {
    settings: ScenarioSettings,
    rng: ChaCha8Rng,
    view: View,
    sites: CrashSites,
    failover: FailoverTime,
    agenda: Agenda,
    state: State,
    /// Selects the node that is taken for the leader, if none is reported.
    guess: usize,
    records: Vec<Scenario>,
}

enum State {
    /// Until the probes that follow the last injection are over.
    Recovering {
        injected: Option<Duration>,
        since: Duration,
    },
    /// The witnesses are read, and the load has some time without faults.
    Resting {
        since: Duration,
    },
    Running(Box<Execution>),
    Done,
}

impl Scheduler {
    pub(crate) fn new(mut settings: ScenarioSettings) -> Self {
        settings.request = Episodes::with_room_for_corruption(settings.request);
        let mut rng = ChaCha8Rng::seed_from_u64(settings.request.seed);
        rng.set_stream(STREAM);
        Self {
            rng,
            view: View::new(settings.request.nodes.clone()),
            sites: CrashSites::default(),
            failover: FailoverTime::new(&settings),
            agenda: Agenda::new(&settings),
            state: State::Resting { since: Duration::from_nanos(settings.request.window[0]) },
            guess: settings.request.nodes.len().saturating_sub(1),
            records: Vec::new(),
            settings,
        }
    }

    pub(crate) fn observe(&mut self, observation: Observation, now: Duration) {
        if let State::Running(execution) = &mut self.state {
            execution.observe(&observation, now);
        }
        match &observation {
            Observation::DiskCall { site, at } => self.sites.note_use(site.clone(), self.activity(*at), *at),
            Observation::Injected { detail, .. } => self.sites.note_fault(detail, self.activity(now), now),
            _ => (),
        }
        self.view.observe(observation);
    }

    fn activity(&self, at: Duration) -> Activity {
        match &self.state {
            _ if at < self.settings.load_start => Activity::FirstStart,
            State::Recovering { .. } => Activity::Recovery,
            State::Running(execution) if execution.has_healed() => Activity::Recovery,
            _ => Activity::Service,
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        matches!(self.state, State::Done)
    }

    /// What to do now. Once the run `is_stopped`, it only heals.
    pub(crate) fn decide(&mut self, now: Duration, is_stopped: bool) -> Vec<Command> {
        let mut commands = Vec::new();
        let is_due = now >= self.time_limit();

        match self.state {
            State::Running(_) => self.advance(now, is_stopped, &mut commands),
            _ if is_stopped => self.state = State::Done,
            // An external cluster always gets its time to recover.
            State::Recovering { injected, since } => {
                let is_over = self.view.probed >= injected
                    || now.saturating_sub(since + AGREEMENT) > self.settings.recovery;
                if is_over || (is_due && !self.settings.is_external) {
                    commands.push(Command::Witness(WitnessOrder::Read));
                    self.state = State::Resting { since: now };
                }
            }
            State::Resting { since } if is_due || self.has_rested(now.saturating_sub(since)) => {
                self.state = self.begin(now, &mut commands).map_or(State::Done, State::Running);
            }
            State::Resting { .. } | State::Done => (),
        }
        commands
    }

    /// When the last fault is healed at the latest.
    fn end(&self) -> Duration {
        let [start, end] = self.settings.request.window.map(Duration::from_nanos);
        end - (end.saturating_sub(start) / 10).min(TAIL_MAX)
    }

    fn reserve(&self) -> Duration {
        let length = self.end().saturating_sub(Duration::from_nanos(self.settings.request.window[0]));
        let share = length / self.settings.request.kinds.len().max(1) as u32;
        share.min(RESERVE_MAX)
    }

    /// The part of a reserve that has no faults.
    fn rest_reserve(&self) -> Duration {
        if self.settings.script.is_some() { Duration::ZERO } else { self.reserve() / 4 }
    }

    /// When the reserves begin of the owed kinds that are not under way.
    fn time_limit(&self) -> Duration {
        let faults = if let State::Running(execution) = &self.state { &execution.faults[..] } else { &[] };
        let waiting = self.agenda.owed_kinds().filter(|kind| faults.iter().all(|fault| fault.kind != *kind));
        self.end().saturating_sub(self.reserve() * waiting.count() as u32)
    }

    /// The time without faults that follows the last scenario.
    fn quiet_time(&self) -> Duration {
        let Some(Scenario { actual: Some([began, ended]), outcome, .. }) = self.records.last() else {
            return Duration::ZERO;
        };
        let length = Duration::from_nanos(ended - began).min(self.settings.fault_window());
        match outcome {
            // The next one would be refused as quickly.
            Some(ScenarioOutcome::MaxUnavailable | ScenarioOutcome::NoEffect) => length.max(AGREEMENT),
            _ if self.settings.is_external => length,
            _ => length / 5,
        }
    }

    fn has_rested(&self, rested: Duration) -> bool {
        let knows_leaders = self.settings.leaders != Leaders::Reported || self.view.has_undisputed_leaders();
        let is_busy = self.view.load.is_reading_witnesses || self.view.load.is_ahead_of_rate;
        rested >= self.quiet_time()
            && (knows_leaders || rested >= AGREEMENT)
            && (!is_busy || rested >= LOAD_WAIT)
    }

    fn is_broken(&self) -> bool {
        self.view.missed_recoveries >= MISSED_RECOVERIES_MAX
    }

    fn has_tested_enough(&self, now: Duration) -> bool {
        let (begun, required) = self.agenda.progress(self.failover.is_expected());
        let lacks_minimums =
            self.view.load.lacks_minimums || (self.view.load.lacks_failovers && self.failover.is_expected());
        let has_run_all = begun == required && !owes_crashes(&self.settings, &self.sites);
        let is_complete = has_run_all && !lacks_minimums && wrong_guesses(&self.records) == 0;
        self.settings.earliest_end.is_some_and(|end| now >= end) && (is_complete || self.is_broken())
    }

    /// Whether a scenario fits before the reserves.
    fn has_time(&self, now: Duration) -> bool {
        let margin = if self.settings.script.is_some() { Duration::ZERO } else { self.reserve() * 3 / 4 };
        now + margin < self.time_limit()
    }

    fn next_scenario(&mut self, now: Duration) -> Option<Scenario> {
        let owes_kinds = self.agenda.owed_kinds().next().is_some();
        let has_time = self.has_time(now);
        if !owes_kinds && (!has_time || self.has_tested_enough(now)) {
            return None;
        }
        if has_time && wrong_guesses(&self.records) > 0 {
            return self.records.last().map(Scenario::without_results);
        }

        let long_hold = self.failover.long_hold();
        let situation = Situation {
            settings: &self.settings,
            members: &self.view.members,
            sites: &self.sites,
            long_hold: if has_time { long_hold } else { long_hold.min(self.reserve() * 2 / 3) },
            expects_failover: self.failover.is_expected(),
            is_urgent: !has_time || self.is_broken(),
        };
        self.agenda.next(&situation, &mut self.rng)
    }

    fn begin(&mut self, now: Duration, commands: &mut Vec<Command>) -> Option<Box<Execution>> {
        let scenario = self.next_scenario(now).filter(|_| !self.view.members.is_empty())?;
        let (begun, required) = self.agenda.progress(self.failover.is_expected());
        commands.push(Command::Announce(ScenarioProgress { name: scenario.name.clone(), begun, required }));

        let nodes = self.view.members.len();
        let is_searching = self.settings.leaders != Leaders::Absent && self.view.led_partitions().is_empty();
        let may_retry = is_searching && self.has_time(now) && may_retry(&scenario, nodes, &self.records);
        self.guess = next_guess(self.guess, nodes, &self.records, &mut self.rng);
        let roles = Roles::draw(&self.view, self.guess, &mut self.rng);

        let Self { settings, view, failover, .. } = self;
        let context = &mut Context { now, settings, view, failover, commands };
        Some(Box::new(Execution::begin(scenario, roles, may_retry, context)))
    }

    fn advance(&mut self, now: Duration, is_stopped: bool, commands: &mut Vec<Command>) {
        // Without that rest, a short run would have faults throughout, and few operations with a known outcome.
        let time_limit = self.time_limit().saturating_sub(self.rest_reserve());
        let Self { settings, view, failover, state: State::Running(execution), .. } = self else { return };
        let context = &mut Context { now, settings, view, failover, commands };

        let injected = execution.faults.iter().filter_map(|fault| fault.injected).max();
        if is_stopped || injected.is_some_and(|injected| now >= time_limit.max(injected + FAULT_MIN)) {
            execution.end(ScenarioOutcome::OutOfTime, context);
        }
        execution.advance(context);

        let Some(record) = execution.record(now) else { return };
        // A step that was refused counts as an attempt, or its kind would be owed for ever.
        let attempted = record.steps.iter().filter(|step| step.actual.is_some());
        let is_test = record.outcome != Some(ScenarioOutcome::NotLeader);
        for kind in settings.request.kinds.iter().filter(|_| is_test) {
            if attempted.clone().any(|step| step.inject.as_ref() == Some(kind)) {
                let mut faults = execution.faults.iter().filter(|fault| fault.kind == *kind);
                self.agenda.note_fault(kind, faults.any(|fault| fault.took_effect == Some(true)));
            }
        }

        commands.push(Command::Witness(WitnessOrder::Rest));
        self.records.push(record);
        self.state = State::Recovering { injected, since: now };
    }

    /// How many runs of a plan file's scenarios have not begun.
    pub(crate) fn unreached(&self) -> usize {
        self.agenda.script_left()
    }

    pub(crate) fn sites(&self) -> Vec<SiteTally> {
        self.sites.tallies()
    }

    /// The scenarios that ran, and those that never ran to their end.
    pub(crate) fn finish(self) -> (Vec<Scenario>, Vec<Omission>) {
        let mut omissions: Vec<Omission> = Vec::new();
        let mut add = |name: &str, obstacle: Option<Obstacle>| {
            if let Some(obstacle) = obstacle.filter(|_| omissions.iter().all(|known| known.scenario != name))
            {
                omissions.push(Omission { scenario: name.to_owned(), obstacle });
            }
        };

        match &self.settings.script {
            Some(script) => script.iter().for_each(|one| add(&one.name, self.obstacle(&one.name, false))),
            None => {
                for one in built_in_scenarios(&self.settings) {
                    add(
                        one.name,
                        one.obstacle(&self.settings).or_else(|| self.obstacle(one.name, one.needs_failover)),
                    );
                }
            }
        }
        (self.records, omissions)
    }

    fn obstacle(&self, name: &str, needs_failover: bool) -> Option<Obstacle> {
        let unreached = if needs_failover && !self.failover.is_expected() {
            Obstacle::NoFailover
        } else if self.is_broken() {
            Obstacle::NotRecovered
        } else {
            Obstacle::OutOfTime
        };
        Obstacle::of_runs(self.records.iter().filter(|record| record.name == name), unreached)
    }
}
