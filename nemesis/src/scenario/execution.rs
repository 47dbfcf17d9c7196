//! Runs the steps of one scenario.
//!
//! A step acts, waits until its action is done, waits for its condition, and holds. Some steps begin together.
//! Whatever ends a scenario early heals all its faults.

use std::time::Duration;

use super::condition::{MANY_WRITES_TIME, Status, Successor, Wait};
use super::failover_time::FailoverTime;
use super::messages::{Command, Observation, WitnessOrder, nanoseconds};
use super::roles::Roles;
use super::settings::ScenarioSettings;
use super::step::{Nodes, SCENARIO, Scenario, ScenarioOutcome, Step, Until};
use super::view::View;
use crate::cluster::NodeName;
use crate::fault::outage::{Outage, Unavailability};

/// The longest wait for the witnesses that precede the first fault.
const PREPARATION: Duration = Duration::from_millis(500);

/// What a scenario needs from its scheduler to decide.
pub(super) struct Context<'a> {
    pub(super) now: Duration,
    pub(super) settings: &'a ScenarioSettings,
    pub(super) view: &'a View,
    pub(super) failover: &'a mut FailoverTime,
    pub(super) commands: &'a mut Vec<Command>,
}

#[derive(Debug)]
pub(super) struct Execution {
    scenario: Scenario,
    roles: Roles,
    /// Whether the scenario runs again if its leader turns out to be none.
    may_retry: bool,
    pub(super) faults: Vec<Fault>,
    step: usize,
    phase: Phase,
    /// Whether the leader was out when the step began to wait.
    awaits_successor: bool,
    has_missed_leader: bool,
    /// How long the first write before the faults took to come.
    preparation: Duration,
}

#[derive(Debug)]
enum Phase {
    Preparing(Wait),
    Ready,
    Acting { since: Duration },
    Waiting(Wait),
    Holding { until: Duration },
    Ending,
}

#[derive(Debug)]
pub(super) struct Fault {
    pub(super) kind: String,
    step: usize,
    nodes: Option<Nodes>,
    targets: Vec<NodeName>,
    is_outage: bool,
    unavailability: Unavailability,
    ordered: Duration,
    pub(super) injected: Option<Duration>,
    heal_ordered: Option<Duration>,
    /// Known once it has ended.
    pub(super) took_effect: Option<bool>,
}

impl Fault {
    fn has_ended(&self) -> bool {
        self.took_effect.is_some()
    }

    /// Whether it stays until a step heals it.
    fn is_held(&self) -> bool {
        self.heal_ordered.is_none() && !self.has_ended()
    }

    fn healing_since(&self) -> Option<Duration> {
        self.heal_ordered.filter(|_| !self.has_ended())
    }
}

impl Execution {
    pub(super) fn begin(
        mut scenario: Scenario,
        roles: Roles,
        may_retry: bool,
        context: &mut Context<'_>,
    ) -> Self {
        scenario.actual = Some([nanoseconds(context.now); 2]);
        let mut execution = Self {
            scenario,
            roles,
            may_retry,
            faults: Vec::new(),
            step: 0,
            phase: Phase::Ready,
            awaits_successor: false,
            has_missed_leader: false,
            preparation: Duration::ZERO,
        };
        execution.phase = Phase::Preparing(execution.wait(Until::Writes, PREPARATION, context));
        execution
    }

    pub(super) fn observe(&mut self, observation: &Observation, now: Duration) {
        match (observation, &mut self.phase) {
            (Observation::Served(served), Phase::Preparing(wait) | Phase::Waiting(wait)) => {
                wait.observe(served, now);
            }
            (Observation::Injected { fault, kind, targets, detail }, _) => {
                let fault = &mut self.faults[*fault];
                fault.injected = Some(now);
                fault.targets.clone_from(targets);

                if self.scenario.steps[fault.step].has_crash_point() {
                    self.scenario.record_crash(fault.step, kind, targets, detail);
                    fault.kind.clone_from(kind);
                    fault.unavailability = Unavailability::Targets;
                    self.roles.note_crash(targets);
                }
            }
            (Observation::Ended { fault, took_effect }, _) => {
                self.faults[*fault].took_effect = Some(*took_effect);
            }
            _ => (),
        }
    }

    pub(super) fn has_healed(&self) -> bool {
        self.faults.iter().any(|fault| fault.heal_ordered.is_some())
    }

    /// Goes on as far as the observations allow.
    pub(super) fn advance(&mut self, context: &mut Context<'_>) {
        if let Some(outcome) = self.obstacle(context) {
            self.end(outcome, context);
        }
        while self.next_phase(context) {}
    }

    /// Heals everything, unless the scenario is ending already.
    pub(super) fn end(&mut self, outcome: ScenarioOutcome, context: &mut Context<'_>) {
        if self.scenario.outcome.is_some() {
            return;
        }
        self.scenario.outcome = Some(outcome);
        self.phase = Phase::Ending;
        self.close_step(context.now);

        for number in 0..self.faults.len() {
            self.heal(number, context);
        }
    }

    /// The record of the scenario, once all its faults have ended.
    pub(super) fn record(&self, now: Duration) -> Option<Scenario> {
        let outcome = self.scenario.outcome.filter(|_| self.faults.iter().all(Fault::has_ended))?;
        let is_void =
            self.faults.is_empty() || self.faults.iter().any(|fault| fault.took_effect == Some(false));
        Some(Scenario {
            actual: self.scenario.actual.map(|[began, _]| [began, nanoseconds(now)]),
            outcome: Some(match outcome {
                ScenarioOutcome::Completed | ScenarioOutcome::Deadline if is_void => {
                    ScenarioOutcome::NoEffect
                }
                ScenarioOutcome::Completed if self.has_missed_leader => ScenarioOutcome::Uninterrupted,
                other => other,
            }),
            ..self.scenario.clone()
        })
    }

    /// What ends the scenario in any phase.
    fn obstacle(&self, context: &Context<'_>) -> Option<ScenarioOutcome> {
        let Context { now, settings, .. } = *context;
        if self.faults.iter().any(|fault| fault.has_ended() && fault.heal_ordered.is_none()) {
            return Some(ScenarioOutcome::NoEffect);
        }

        let oldest = self.faults.iter().find(|fault| fault.is_held())?;
        let is_too_long = settings.is_external && now >= oldest.ordered + settings.fault_window();
        // A node may need its peers to become ready, and must not miss its own deadline through the scenario.
        let mut heals = self.faults.iter().filter_map(Fault::healing_since);
        let blocks_start = heals.any(|since| now >= since + settings.start_deadline / 3);
        let outcome = if self.only_holds() { ScenarioOutcome::Completed } else { ScenarioOutcome::Deadline };
        (is_too_long || blocks_start).then_some(outcome)
    }

    /// Whether nothing is left but to wait for a time, and to heal.
    fn only_holds(&self) -> bool {
        let mut later = self.scenario.steps.iter().skip(self.step + 1);
        matches!(self.phase, Phase::Holding { .. })
            && later.all(|step| step.inject.is_none() && step.until.is_none())
    }

    /// Returns whether the new phase may be over already.
    fn next_phase(&mut self, context: &mut Context<'_>) -> bool {
        let now = context.now;
        let successor = self.successor(context);

        match &self.phase {
            Phase::Preparing(wait) if is_prepared(wait, context) => {
                self.preparation = wait.first_write.unwrap_or(PREPARATION);
                self.phase = Phase::Ready;
            }
            Phase::Ready if self.step == self.scenario.steps.len() => {
                self.end(ScenarioOutcome::Completed, context);
            }
            Phase::Ready => self.act(context),
            Phase::Acting { since } if self.has_acted(now - *since, context) => {
                return self.begin_wait(context);
            }
            Phase::Waiting(wait) => match wait.status(now, successor, context.view) {
                Status::Pending => return false,
                status => self.end_wait(status, now - wait.since, successor, context),
            },
            Phase::Holding { until } if now >= *until => {
                self.close_step(now);
                self.step += 1;
                self.phase = Phase::Ready;
            }
            _ => return false,
        }
        true
    }

    fn successor(&mut self, context: &Context<'_>) -> Successor {
        if self.roles.follow(context.view, &self.out()) {
            Successor::Claims
        } else if self.roles.partition.is_some() {
            Successor::Missing
        } else if self.may_retry && self.tests_leader() {
            // A wrong guess is healed before its node starts an election.
            Successor::Unknown(Duration::ZERO)
        } else {
            // An external node's fault must leave time for the remaining steps.
            let share = if context.settings.is_external { 0.7 } else { 1.0 };
            Successor::Unknown(context.failover.long_hold().mul_f64(share))
        }
    }

    fn current(&self) -> &Step {
        &self.scenario.steps[self.step]
    }

    fn close_step(&mut self, now: Duration) {
        if let Some([_, end]) = self.scenario.steps.get_mut(self.step).and_then(|step| step.actual.as_mut()) {
            *end = nanoseconds(now);
        }
    }

    /// The nodes that are dead, paused or isolated.
    fn out(&self) -> Vec<NodeName> {
        let outages = self.faults.iter().filter(|fault| fault.is_outage && !fault.has_ended());
        outages.flat_map(|fault| fault.targets.clone()).collect()
    }

    fn act(&mut self, context: &mut Context<'_>) {
        let step = self.current().clone();
        let out = if step.heal.is_some() { Vec::new() } else { self.out() };
        let mut targets =
            step.nodes.as_ref().map(|nodes| self.roles.resolve(nodes, &out)).unwrap_or_default();

        if step.heal.is_some() {
            let number = self.fault_to_heal(&step, &targets);
            targets = number.map(|number| self.faults[number].targets.clone()).unwrap_or_default();
            number.into_iter().for_each(|number| self.heal(number, context));
        }

        self.phase = Phase::Acting { since: context.now };
        self.scenario.steps[self.step].actual = Some([nanoseconds(context.now); 2]);
        self.scenario.steps[self.step].targets.clone_from(&targets);

        // In a small cluster, no node may have the role.
        if step.nodes.is_none() || !targets.is_empty() {
            self.inject(&step, targets, context);
        }
    }

    /// Roles move, so the fault that was injected on the same role comes first.
    fn fault_to_heal(&self, step: &Step, targets: &[NodeName]) -> Option<usize> {
        let mut held = self
            .faults
            .iter()
            .enumerate()
            .filter(|(_, fault)| fault.is_held() && Some(&fault.kind) == step.heal.as_ref());
        let by_role = held.clone().find(|(_, fault)| step.nodes.is_none() || fault.nodes == step.nodes);
        let by_node = held.find(|(_, fault)| fault.targets.iter().any(|node| targets.contains(node)));
        by_role.or(by_node).map(|(number, _)| number)
    }

    fn heal(&mut self, number: usize, context: &mut Context<'_>) {
        if self.faults[number].is_held() {
            self.faults[number].heal_ordered = Some(context.now);
            context.commands.push(Command::Heal(number));
        }
    }

    fn inject(&mut self, step: &Step, targets: Vec<NodeName>, context: &mut Context<'_>) {
        let Some(mut planned) = step.fault(targets, &context.view.members) else { return };
        planned.detail[SCENARIO] = self.scenario.name.clone().into();
        planned.planned = [context.now, context.now + self.longest_fault(context)].map(nanoseconds);

        let fault = Fault {
            kind: planned.fault.clone(),
            step: self.step,
            nodes: step.nodes.clone(),
            targets: planned.targets.clone(),
            is_outage: Outage::of(&planned).is_some(),
            unavailability: Unavailability::of(&planned, context.settings.is_external),
            ordered: context.now,
            injected: None,
            heal_ordered: None,
            took_effect: None,
        };
        if !self.has_room_for(&fault, context) {
            return self.end(ScenarioOutcome::MaxUnavailable, context);
        }

        context.commands.push(Command::Inject(self.faults.len(), Box::new(planned)));
        self.faults.push(fault);
    }

    /// How long the current step's fault lasts at most. A custom fault tells its command.
    fn longest_fault(&self, context: &Context<'_>) -> Duration {
        let steps =
            self.scenario.steps[self.step..].iter().take_while(|step| step.heal != self.current().inject);
        steps.map(|step| deadline(step, context.failover, true) + step.hold.unwrap_or_default()).sum()
    }

    /// Whether `max-unavailable` allows this fault beside the active ones.
    fn has_room_for(&self, new: &Fault, context: &Context<'_>) -> bool {
        let most = context.settings.request.can.most_away;
        if new.unavailability == Unavailability::None || most >= context.view.members.len() {
            return true;
        }

        let mut away: Vec<_> = context.view.unserving.iter().collect();
        let mut unnamed = 0;
        for fault in self.faults.iter().filter(|fault| !fault.has_ended()).chain([new]) {
            match fault.unavailability {
                Unavailability::None => (),
                Unavailability::Targets => away.extend(&fault.targets),
                Unavailability::Unnamed => unnamed += most.max(1),
            }
        }
        let named = context.view.members.iter().filter(|member| away.contains(member)).count();
        named + unnamed <= most
    }

    fn has_acted(&self, waited: Duration, context: &Context<'_>) -> bool {
        let step = self.current();
        let next = self.scenario.steps.get(self.step + 1);
        if next.is_some_and(|next| step.begins_with(next)) {
            return true;
        }

        let is_injecting = self.faults.iter().any(|fault| fault.is_held() && fault.injected.is_none());
        let is_healing = self.faults.iter().any(|fault| fault.healing_since().is_some());
        // The next heal may be what a starting node waits for.
        let yields = step.until.is_none() && next.is_none_or(|next| next.heal.is_some());
        let grace = context.failover.long_hold().min(context.settings.start_deadline / 10);
        !is_injecting && (!is_healing || (yields && waited >= grace))
    }

    /// Returns false if there is a condition: the load has yet to get its order.
    fn begin_wait(&mut self, context: &mut Context<'_>) -> bool {
        let step = self.current();
        let Some(until) = step.until else {
            if step.hold.is_some() {
                context.commands.push(Command::Witness(WitnessOrder::Write));
            }
            self.hold(context.now);
            return true;
        };

        self.awaits_successor =
            matches!(until, Until::Failover | Until::FirstCommit) && self.out().contains(&self.roles.leader);
        let deadline = deadline(self.current(), context.failover, self.tests_leader());
        self.phase = Phase::Waiting(self.wait(until, deadline, context));
        false
    }

    fn wait(&self, until: Until, deadline: Duration, context: &mut Context<'_>) -> Wait {
        context.commands.push(Command::Witness(match until {
            Until::Read => WitnessOrder::Read,
            Until::FirstCommit => WitnessOrder::Flood,
            _ => WitnessOrder::Write,
        }));

        let out = self.out();
        let mut awaited =
            self.scenario.steps.get(self.step).map(|step| step.targets.clone()).unwrap_or_default();
        if awaited.is_empty() {
            awaited.extend(context.view.members.iter().filter(|node| !out.contains(node)).cloned());
        }
        let partition =
            self.roles.partition.as_ref().and_then(|name| context.view.written_name(name)).cloned();
        Wait {
            until,
            since: context.now,
            deadline,
            out,
            partition,
            awaited,
            usual: self.preparation,
            writes: 0,
            first_write: None,
        }
    }

    /// Whether the step waits for a failover with only the leader out. Only then does the wait say something about that node, and
    /// about the time of a failover.
    fn tests_leader(&self) -> bool {
        let mut outages = self.faults.iter().filter(|fault| fault.is_outage);
        let first = outages.clone().next().map(|fault| &fault.targets);
        self.awaits_successor && outages.all(|fault| fault.is_held() && Some(&fault.targets) == first)
    }

    fn end_wait(
        &mut self,
        status: Status,
        waited: Duration,
        successor: Successor,
        context: &mut Context<'_>,
    ) {
        let tests_leader = self.tests_leader();
        match status {
            Status::Expired => {
                if tests_leader {
                    context.failover.note_deadline(waited);
                }
                return self.end(ScenarioOutcome::Deadline, context);
            }
            Status::Uninterrupted if tests_leader && self.may_retry => {
                return self.end(ScenarioOutcome::NotLeader, context);
            }
            // The steps go on, since a fast failover looks the same.
            Status::Uninterrupted if tests_leader => self.has_missed_leader = true,
            Status::Met if tests_leader && successor != Successor::Missing => {
                context.failover.note_failover(waited);
            }
            _ => (),
        }

        if self.awaits_successor {
            self.roles.guess_successor(&self.out());
        }
        self.hold(context.now);
    }

    fn hold(&mut self, now: Duration) {
        self.phase = Phase::Holding { until: now + self.current().hold.unwrap_or_default() };
    }
}

/// An external cluster that is already stalled gets more time, since no later fault could be blamed for its outage.
fn is_prepared(wait: &Wait, context: &Context<'_>) -> bool {
    let is_stalled = context.settings.is_external && wait.writes == 0;
    let has_time = context.now < wait.since + context.failover.deadline();
    wait.status(context.now, Successor::Missing, context.view) != Status::Pending && !(is_stalled && has_time)
}

fn deadline(step: &Step, failover: &FailoverTime, tests_leader: bool) -> Duration {
    step.deadline.unwrap_or(match step.until {
        None => Duration::ZERO,
        Some(Until::Failover | Until::FirstCommit) if tests_leader => failover.failover_deadline(),
        Some(Until::ManyWrites) => failover.deadline().min(failover.window).min(MANY_WRITES_TIME),
        Some(_) => failover.deadline(),
    })
}
