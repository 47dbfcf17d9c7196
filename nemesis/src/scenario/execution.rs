//! Runs the steps of one scenario.
//!
//! A step acts, waits until its action is done, waits for its condition, and holds. Some steps begin together.
//! Whatever ends a scenario early heals all its faults.

pub(super) mod fault;
mod waiting;

use std::time::Duration;

use growler_plan::{FaultFacts, NodeName, SCENARIO};

use self::fault::Fault;
use self::waiting::{deadline, is_prepared};
use super::condition::{Status, Wait};
use super::failover_time::FailoverTime;
use super::messages::{Command, LoadMix, Observation, nanoseconds};
use super::roles::Roles;
use super::settings::ScenarioSettings;
use super::step::{Scenario, ScenarioOutcome, Step, Until};
use super::topology::{Guess, Writes};
use super::view::View;
use crate::fault::outage::Unavailability;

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
    pub(super) guess: Guess,
    pub(super) faults: Vec<Fault>,
    step: usize,
    phase: Phase,
    /// Whether the leader was out when the step began to wait.
    awaits_successor: bool,
    /// What the first wait for a failover showed, if only the leader was out.
    pub(super) without_leader: Option<Writes>,
    /// Whether a node has served again after a long lag.
    pub(super) has_caught_up: bool,
    /// How long the first write before the faults took to come.
    preparation: Duration,
    mix: LoadMix,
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

impl Execution {
    pub(super) fn begin(
        mut scenario: Scenario,
        roles: Roles,
        guess: Guess,
        context: &mut Context<'_>,
    ) -> Self {
        scenario.actual = Some([nanoseconds(context.now); 2]);
        let mut execution = Self {
            scenario,
            roles,
            guess,
            faults: Vec::new(),
            step: 0,
            phase: Phase::Ready,
            awaits_successor: false,
            without_leader: None,
            has_caught_up: false,
            preparation: Duration::ZERO,
            mix: LoadMix::Usual,
        };
        execution.phase = Phase::Preparing(execution.wait(Until::Writes, PREPARATION, context));
        execution
    }

    pub(super) fn observe(&mut self, observation: &Observation, now: Duration) {
        if let Observation::Served(served) = observation {
            self.faults.iter_mut().for_each(|fault| fault.observe(served));
        }
        match (observation, &mut self.phase) {
            (Observation::Served(served), Phase::Preparing(wait) | Phase::Waiting(wait)) => {
                wait.observe(served, now);
            }
            (Observation::Injected { fault, kind, targets, detail }, _) => {
                let fault = &mut self.faults[*fault];
                fault.injected = Some(now);
                fault.targets.clone_from(targets);
                fault.facts = FaultFacts::of_detail(detail);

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

    /// Whether the leader is out, and no successor has shown yet.
    pub(super) fn lacks_leader(&self) -> bool {
        self.out().contains(&self.roles.leader)
    }

    pub(super) fn is_waiting_for(&self, until: Until) -> bool {
        matches!(&self.phase, Phase::Waiting(wait) if wait.until == until)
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
        self.set_mix(LoadMix::Usual, context);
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
        let has_missed_leader = self.guess == Guess::Last && self.without_leader == Some(Writes::WentOn);
        Some(Scenario {
            actual: self.scenario.actual.map(|[began, _]| [began, nanoseconds(now)]),
            outcome: Some(match outcome {
                ScenarioOutcome::Completed | ScenarioOutcome::Deadline if is_void => {
                    ScenarioOutcome::NoEffect
                }
                ScenarioOutcome::Completed if has_missed_leader => ScenarioOutcome::Uninterrupted,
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
                status => self.end_wait(status, successor, context),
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

    fn set_mix(&mut self, mix: LoadMix, context: &mut Context<'_>) {
        if std::mem::replace(&mut self.mix, mix) != mix {
            context.commands.push(Command::Mix(mix));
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
        planned.planned = Some([context.now, context.now + self.longest_fault(context)].map(nanoseconds));

        let fault = Fault::ordered(&planned, self.step, step.nodes.clone(), context);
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
        steps.map(|step| deadline(step, context, true) + step.hold.unwrap_or_default()).sum()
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
}
