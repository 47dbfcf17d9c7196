//! Runs scenarios one after the other, with a rest between them, until the time is up or the goals are met.
//!
//! A kind of fault is *owed* until it has taken effect or is given up. Each owed kind has a reserve at the end of the main phase. A scenario or a rest that would use it up ends early.
//!
//! A rest may begin with a *checkpoint*, at which the load verifies that the replicas have converged. No scenario interrupts one, and
//! the time for which it pauses the load prolongs the main phase.

use std::time::Duration;

use growler_plan::FaultFacts;
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;

use super::activity::{Activities, Activity};
use super::crash_sites::{CrashSites, SiteTally};
use super::execution::{Context, Execution};
use super::failover_time::FailoverTime;
use super::goals::Goals;
use super::goals::aim::{Aim, Attempt, Situation};
use super::goals::record::GoalRecord;
use super::messages::{Command, Observation, ScenarioProgress, WitnessOrder};
use super::omission::Omission;
use super::settings::ScenarioSettings;
use super::step::{Scenario, ScenarioOutcome};
use super::topology::{Leadership, Topology};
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

/// No checkpoint begins while those so far have taken more than one part in this many of the main phase.
const CHECKPOINT_PART: u32 = 5;

/// In a short run, no scenario is repeated in search of the leader once that has taken one part in this many of the main phase.
const SEARCH_PART: u32 = 6;

/// How long a checkpoint may take without pausing the load. One begins only if that fits before the reserves.
const CHECKPOINT_MARGIN: Duration = Duration::from_secs(2);

/// After this many missed recoveries in a row, more scenarios would test nothing.
const MISSED_RECOVERIES_MAX: u32 = 2;

/// What became of a run's scenarios.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ScenarioReport {
    /// Those that began, in order.
    pub scenarios: Vec<Scenario>,
    /// What they set out to reach.
    pub goals: Vec<GoalRecord>,
    /// The goals that they never reached.
    pub omissions: Vec<Omission>,
    /// How many runs of a plan file's scenarios never began.
    pub unreached: usize,
    /// The sites of the nodes' disks.
    pub sites: Vec<SiteTally>,
    /// None if nothing showed it.
    pub topology: Option<Topology>,
    /// The most writes that were acknowledged while one fault kept a node out.
    pub longest_lag: u64,
}

pub(crate) struct Scheduler {
    known: Knowledge,
    goals: Goals,
    rng: ChaCha8Rng,
    state: State,
    records: Vec<Scenario>,
    longest_lag: u64,
    /// The total time of the checkpoints that have ended.
    at_checkpoints: Duration,
    /// The total time of the scenarios that hit a follower in place of the leader, with their recoveries.
    in_searches: Duration,
}

/// What the scheduler was told, and what it has observed.
struct Knowledge {
    settings: ScenarioSettings,
    view: View,
    leadership: Leadership,
    failover: FailoverTime,
    activities: Activities,
    sites: CrashSites,
    /// The time of the latest decision.
    now: Duration,
}

impl Knowledge {
    fn is_broken(&self) -> bool {
        self.view.missed_recoveries >= MISSED_RECOVERIES_MAX
    }

    /// With a `reserve`, time is short, and a scenario must fit into that.
    fn situation(&self, reserve: Option<Duration>) -> Situation<'_> {
        let long_hold = self.failover.long_hold();
        Situation {
            settings: &self.settings,
            view: &self.view,
            sites: &self.sites,
            topology: self.leadership.topology(),
            failover: self.failover.bound(),
            long_hold: reserve.map_or(long_hold, |reserve| long_hold.min(reserve * 2 / 3)),
            expects_failover: self.failover.is_expected(),
            is_urgent: reserve.is_some() || self.is_broken(),
            now: self.now,
            is_broken: self.is_broken(),
        }
    }
}

enum State {
    /// Until the probes that follow the last injection are over.
    Recovering {
        injected: Option<Duration>,
        since: Duration,
    },
    /// Until the load has ended its checkpoint. That time counts towards the rest.
    AtCheckpoint {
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
            goals: Goals::new(&settings),
            rng,
            state: State::Resting { since: Duration::from_nanos(settings.request.window[0]) },
            records: Vec::new(),
            longest_lag: 0,
            at_checkpoints: Duration::ZERO,
            in_searches: Duration::ZERO,
            known: Knowledge {
                view: View::new(settings.request.nodes.clone()),
                leadership: Leadership::default(),
                failover: FailoverTime::new(&settings),
                activities: Activities::default(),
                sites: CrashSites::default(),
                now: Duration::ZERO,
                settings,
            },
        }
    }

    pub(crate) fn observe(&mut self, observation: Observation, now: Duration) {
        if let State::Running(execution) = &mut self.state {
            execution.observe(&observation, now);
        }

        let Knowledge { settings, view, activities, sites, .. } = &mut self.known;
        match &observation {
            Observation::Maintaining => activities.note_maintenance(now),
            Observation::DiskCall { site, node, at, can_be_torn } => {
                let activity =
                    if *at < settings.load_start { Activity::FirstStart } else { activities.of(node, *at) };
                sites.note_use(site, node, activity, *at);
                self.goals.note_use(site, activity, *can_be_torn, settings);
            }
            Observation::Injected { detail, .. } => {
                if let Some(crash) = FaultFacts::of_detail(detail).crash {
                    sites.note_crash(&crash, self.goals.current().and_then(Aim::activity), now);
                }
            }
            _ => (),
        }
        view.observe(observation);
    }

    pub(crate) fn is_done(&self) -> bool {
        matches!(self.state, State::Done)
    }

    /// What to do now. Once the run `is_stopped`, it only heals.
    pub(crate) fn decide(&mut self, now: Duration, is_stopped: bool) -> Vec<Command> {
        self.known.now = now;
        let mut commands = Vec::new();
        let is_due = now >= self.time_limit();

        match self.state {
            State::Running(_) => self.advance(now, is_stopped, &mut commands),
            _ if is_stopped => self.state = State::Done,
            // An external cluster always gets its time to recover.
            State::Recovering { injected, since } => {
                self.known.activities.prolong_returns(now);
                let deadline = since + self.known.settings.recovery + self.known.view.catch_up_time;
                let is_over = self.known.view.probed >= injected || now > deadline + AGREEMENT;
                if is_over || (is_due && !self.known.settings.is_external) {
                    commands.push(Command::Witness(WitnessOrder::Read));
                    self.state = if is_over && self.affords_checkpoint(now) {
                        commands.push(Command::Checkpoint);
                        State::AtCheckpoint { since: now }
                    } else {
                        State::Resting { since: now }
                    };
                }
            }
            State::AtCheckpoint { since } if !self.known.view.load.is_at_checkpoint => {
                self.at_checkpoints += now.saturating_sub(since);
                self.state = State::Resting { since };
            }
            State::Resting { since } if is_due || self.has_rested(now.saturating_sub(since)) => {
                self.state = self.begin(now, &mut commands).map_or(State::Done, State::Running);
            }
            State::AtCheckpoint { .. } | State::Resting { .. } | State::Done => (),
        }
        commands
    }

    /// When the last fault is healed at the latest, unless a checkpoint pauses the load again.
    fn end(&self) -> Duration {
        let [start, end] = self.known.settings.request.window.map(Duration::from_nanos);
        end - (end.saturating_sub(start) / 10).min(TAIL_MAX) + self.known.view.load.paused
    }

    /// Whether every node serves, and the run has time for a checkpoint.
    fn affords_checkpoint(&self, now: Duration) -> bool {
        let elapsed = now.saturating_sub(Duration::from_nanos(self.known.settings.request.window[0]));
        self.known.view.missed_recoveries == 0
            && self.at_checkpoints * CHECKPOINT_PART <= elapsed
            && self.has_time(now + CHECKPOINT_MARGIN)
    }

    fn reserve(&self) -> Duration {
        let start = Duration::from_nanos(self.known.settings.request.window[0]);
        let length = self.end().saturating_sub(start + self.known.view.load.paused);
        let share = length / self.known.settings.request.kinds.len().max(1) as u32;
        share.min(RESERVE_MAX)
    }

    /// The part of a reserve that has no faults.
    fn rest_reserve(&self) -> Duration {
        if self.known.settings.script.is_some() { Duration::ZERO } else { self.reserve() / 4 }
    }

    /// When the reserves begin of the owed kinds that are not under way.
    fn time_limit(&self) -> Duration {
        let faults = if let State::Running(execution) = &self.state { &execution.faults[..] } else { &[] };
        let waiting = self.goals.owed_kinds().filter(|kind| faults.iter().all(|fault| fault.kind != *kind));
        self.end().saturating_sub(self.reserve() * waiting.count() as u32)
    }

    /// The time without faults that follows the last scenario.
    fn quiet_time(&self) -> Duration {
        let Some(Scenario { actual: Some([began, ended]), outcome, .. }) = self.records.last() else {
            return Duration::ZERO;
        };
        let length = Duration::from_nanos(ended - began).min(self.known.settings.fault_window());
        match outcome {
            // The next one would be refused as quickly.
            Some(ScenarioOutcome::MaxUnavailable | ScenarioOutcome::NoEffect) => length.max(AGREEMENT),
            _ if self.known.settings.is_external => length,
            _ => length / 5,
        }
    }

    fn has_rested(&self, rested: Duration) -> bool {
        let awaits_claim =
            self.known.settings.reports_leaders && !self.known.leadership.lacks_single_leader();
        let knows_leaders = !awaits_claim || self.known.view.has_undisputed_leaders();
        let is_busy = self.known.view.load.is_reading_witnesses || self.known.view.load.is_ahead_of_rate;
        rested >= self.quiet_time()
            && (knows_leaders || rested >= AGREEMENT)
            && (!is_busy || rested >= LOAD_WAIT)
    }

    fn has_tested_enough(&self, now: Duration) -> bool {
        let Knowledge { settings, view, failover, leadership, .. } = &self.known;
        let lacks_minimums =
            view.load.lacks_minimums || (view.load.lacks_failovers && failover.is_expected());
        let is_complete = self.goals.are_settled(&self.known.situation(None)) && !leadership.is_searching();
        let may_end = settings.earliest_end.is_some_and(|end| now >= end);
        may_end && ((is_complete && !lacks_minimums) || self.known.is_broken())
    }

    /// Whether a scenario fits before the reserves.
    fn has_time(&self, now: Duration) -> bool {
        let margin =
            if self.known.settings.script.is_some() { Duration::ZERO } else { self.reserve() * 3 / 4 };
        now + margin < self.time_limit()
    }

    fn next_scenario(&mut self, now: Duration) -> Option<Scenario> {
        let owes_kinds = self.goals.owed_kinds().next().is_some();
        let has_time = self.has_time(now);
        if !owes_kinds && (!has_time || self.has_tested_enough(now)) {
            return None;
        }
        if has_time && self.known.leadership.is_searching() {
            return self.records.last().map(Scenario::without_results);
        }

        let situation = self.known.situation((!has_time).then(|| self.reserve()));
        self.goals.next(&situation, &mut self.rng)
    }

    fn begin(&mut self, now: Duration, commands: &mut Vec<Command>) -> Option<Box<Execution>> {
        if self.known.view.members.is_empty() {
            return None;
        }
        let scenario = self.next_scenario(now)?;
        if let Some(Scenario {
            outcome: Some(ScenarioOutcome::NotLeader), actual: Some([began, _]), ..
        }) = self.records.last()
        {
            self.in_searches += now.saturating_sub(Duration::from_nanos(*began));
        }
        let settings = &self.known.settings;
        let is_short = !settings.is_long() && settings.script.is_none();
        // The first search must end, since it shows whether there is a leader.
        let has_searched_enough = is_short
            && self.known.leadership.topology().is_some()
            && self.in_searches * SEARCH_PART > settings.limit();
        let has_time = self.has_time(now) && !has_searched_enough;
        let is_scripted = self.known.settings.script.is_some();
        let (roles, guess) =
            self.known.leadership.cast(&self.known.view, has_time, is_scripted, &mut self.rng);

        let percent_met = self.goals.percent_met(&self.known.situation(None));
        commands.push(Command::Announce(ScenarioProgress { name: scenario.name.clone(), percent_met }));

        let Knowledge { settings, view, failover, .. } = &mut self.known;
        let context = &mut Context { now, settings, view, failover, commands };
        Some(Box::new(Execution::begin(scenario, roles, guess, context)))
    }

    fn advance(&mut self, now: Duration, is_stopped: bool, commands: &mut Vec<Command>) {
        // Without that rest, a short run would have faults throughout, and few operations with a known outcome.
        let time_limit = self.time_limit().saturating_sub(self.rest_reserve());
        let State::Running(execution) = &mut self.state else { return };
        let Knowledge { settings, view, failover, leadership, activities, .. } = &mut self.known;
        let context = &mut Context { now, settings, view, failover, commands };

        let injected = execution.faults.iter().filter_map(|fault| fault.injected).max();
        if is_stopped || injected.is_some_and(|injected| now >= time_limit.max(injected + FAULT_MIN)) {
            execution.end(ScenarioOutcome::OutOfTime, context);
        }
        execution.advance(context);
        activities.follow(execution, failover.bound(), now);

        let Some(record) = execution.record(now) else { return };
        leadership.note(execution.guess, execution.without_leader, view.members.len());
        self.goals.note(&Attempt {
            record: &record,
            faults: &execution.faults,
            has_caught_up: execution.has_caught_up,
            lacks_single_leader: leadership.lacks_single_leader(),
            unanswered_writes: view.load.unanswered_writes,
        });
        let outages = execution.faults.iter().filter(|fault| fault.took_effect == Some(true));
        self.longest_lag = outages.map(|fault| fault.missed_writes).fold(self.longest_lag, u64::max);

        commands.push(Command::Witness(WitnessOrder::Rest));
        self.records.push(record);
        self.state = State::Recovering { injected, since: now };
        self.drop_void_kinds();
    }

    /// Goes on without the optional kinds that the nodes cannot take, such as a power loss if they write no file.
    fn drop_void_kinds(&mut self) {
        let settings = &mut self.known.settings;
        let void = Vec::from_iter(settings.optional_kinds.extract_if(.., |kind| self.goals.is_void(kind)));
        if !void.is_empty() {
            settings.request.kinds.retain(|kind| !void.contains(kind));
            self.goals.narrow_to(settings);
        }
    }

    pub(crate) fn finish(self) -> ScenarioReport {
        let (goals, omissions) = self.goals.report(&self.known.situation(None));
        ScenarioReport {
            scenarios: self.records,
            goals,
            omissions,
            unreached: self.goals.script_left(),
            sites: self.known.sites.tallies(),
            topology: self.known.leadership.topology(),
            longest_lag: self.longest_lag,
        }
    }
}
