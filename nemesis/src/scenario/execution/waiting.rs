//! The part of a step that follows its action: the wait for its condition, and what that shows about the leader.

use std::time::Duration;

use super::{Context, Execution, Phase};
use crate::scenario::condition::{MANY_WRITES_TIME, Status, Successor, Wait};
use crate::scenario::messages::{Command, LoadMix, WitnessOrder};
use crate::scenario::step::{ScenarioOutcome, Step, Until};
use crate::scenario::topology::{Guess, Writes};

/// The share of a long hold for which an external node's leader is out. The rest is left for the remaining steps.
const EXTERNAL_SHARE: f64 = 0.7;

/// The least deadline for reading the witnesses.
const SWEEP_TIME: Duration = Duration::from_secs(3);

impl Execution {
    pub(super) fn successor(&mut self, context: &Context<'_>) -> Successor {
        if self.roles.follow(context.view, &self.out()) {
            return Successor::Claims;
        }
        if self.roles.partition.is_some() {
            return Successor::Missing;
        }

        let long_hold = context.failover.long_hold();
        let failover = context.failover.bound();
        let limit =
            if context.settings.is_external { long_hold.mul_f64(EXTERNAL_SHARE) } else { Duration::MAX };
        match (self.guess, self.tests_leader()) {
            // A wrong guess is healed before its node starts an election.
            (Guess::Retried, true) => Successor::Unknown(Duration::ZERO),
            // An external node returns as soon as writes resume.
            (Guess::OneOfSeveral | Guess::Leaderless, true) if !context.settings.is_external => {
                Successor::Unneeded(failover)
            }
            // A plan file's scenario holds its faults as it did when it was stored.
            (Guess::Leaderless, false)
                if !context.settings.is_external && context.settings.script.is_none() =>
            {
                Successor::Unneeded(Duration::ZERO)
            }
            (Guess::OneOfSeveral | Guess::Leaderless, _) => Successor::Unknown(failover.min(limit)),
            _ => Successor::Unknown(long_hold.min(limit)),
        }
    }

    /// Returns false if there is a condition: the load has yet to get its order.
    pub(super) fn begin_wait(&mut self, context: &mut Context<'_>) -> bool {
        let step = self.current();
        if step.maintain {
            context.commands.push(Command::Maintain);
        }
        if step.flood {
            context.commands.push(Command::Flood);
        }
        let Some(until) = step.until else {
            if step.hold.is_some() {
                context.commands.push(Command::Witness(WitnessOrder::Write));
            }
            self.hold(context.now);
            return true;
        };

        if let Some(mix) = until.mix() {
            self.set_mix(mix, context);
        }
        if until == Until::LongLag {
            let outages = self.faults.iter_mut().filter(|fault| fault.is_outage && fault.is_held());
            outages.for_each(|fault| fault.is_long_lag = true);
        }
        self.awaits_successor = matches!(until, Until::Failover | Until::FirstCommit) && self.lacks_leader();
        let deadline = deadline(self.current(), context, self.tests_leader());
        self.phase = Phase::Waiting(self.wait(until, deadline, context));
        false
    }

    pub(super) fn wait(&self, until: Until, deadline: Duration, context: &mut Context<'_>) -> Wait {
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
            follows_long_lag: self.faults.iter().any(|fault| fault.is_long_lag),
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

    pub(super) fn end_wait(&mut self, status: Status, successor: Successor, context: &mut Context<'_>) {
        let Phase::Waiting(wait) = &self.phase else { return };
        let until = wait.until;
        let waited = context.now - wait.since;
        let writes = if wait.has_resumed() { Writes::Stopped } else { Writes::WentOn };
        let tests_leader = self.tests_leader();

        if status == Status::Expired {
            if tests_leader {
                context.failover.note_deadline(waited);
            }
            return self.end(ScenarioOutcome::Deadline, context);
        }
        if tests_leader && matches!(successor, Successor::Unknown(_) | Successor::Unneeded(_)) {
            self.without_leader.get_or_insert(writes);
        }
        // After the last guess the steps go on, since a fast failover looks the same.
        if tests_leader && status == Status::Uninterrupted && self.guess == Guess::Retried {
            return self.end(ScenarioOutcome::NotLeader, context);
        }
        if tests_leader
            && status == Status::Met
            && matches!(successor, Successor::Claims | Successor::Unknown(_))
        {
            context.failover.note_failover(waited);
        }

        match until {
            Until::LongLag => self.set_mix(LoadMix::Usual, context),
            Until::Serving => {
                self.has_caught_up |=
                    self.faults.iter().any(|fault| fault.is_long_lag && fault.took_effect == Some(true));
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
pub(super) fn is_prepared(wait: &Wait, context: &Context<'_>) -> bool {
    let is_stalled = context.settings.is_external && wait.writes == 0;
    let has_time = context.now < wait.since + context.failover.deadline();
    wait.status(context.now, Successor::Missing, context.view) != Status::Pending && !(is_stalled && has_time)
}

pub(super) fn deadline(step: &Step, context: &Context<'_>, tests_leader: bool) -> Duration {
    let failover = &*context.failover;
    step.deadline.unwrap_or(match step.until {
        None => Duration::ZERO,
        Some(Until::Failover | Until::FirstCommit) if tests_leader => failover.failover_deadline(),
        Some(Until::ManyWrites) => failover.deadline().min(failover.window).min(MANY_WRITES_TIME),
        Some(Until::LongLag) => context.settings.longest_lag(),
        Some(Until::Emptied | Until::Reread) => context.settings.recovery,
        // A sweep keeps to the rate, so its time does not depend on that of a failover.
        Some(Until::Read) if !context.settings.is_external => failover.deadline().max(SWEEP_TIME),
        Some(_) => failover.deadline(),
    })
}
