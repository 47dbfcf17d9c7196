//! Runs plans, and keeps the schedule and the roster up to date.

use std::collections::BTreeSet;

use growler_workloads::deviation::{Effect, Rule};

use super::super::finding::Finding;
use super::super::gate::{DeviationCase, Gate, Standing, is_variant};
use super::super::roster::Roster;
use super::super::run::Run;
use super::super::runner::Stop;
use super::super::schedule::{Outcome, Schedule};
use super::super::test_report::Test;
use super::run_log::RunLog;

/// Runs the command with these rules.
pub(in crate::campaign::app) type Oracle<'o> = &'o mut dyn FnMut(&[Rule]) -> Result<Run, Stop>;

pub(in crate::campaign::app) struct Experiment<'s> {
    pub(in crate::campaign::app) schedule: Schedule<'s>,
    pub(in crate::campaign::app) roster: Roster,
    pub(in crate::campaign::app) gate: &'s Gate,
    pub(super) log: RunLog,
    oracle: Oracle<'s>,
    /// The rules that are confirmed to fail a test.
    causes: Vec<(Rule, Test)>,
    /// The tests that a baseline's findings kept from running.
    pub(in crate::campaign::app) not_run: BTreeSet<Test>,
}

impl<'s> Experiment<'s> {
    pub(in crate::campaign::app) fn new(
        schedule: Schedule<'s>,
        roster: Roster,
        gate: &'s Gate,
        oracle: Oracle<'s>,
    ) -> Self {
        Self {
            schedule,
            roster,
            gate,
            log: RunLog::default(),
            oracle,
            causes: Vec::new(),
            not_run: BTreeSet::new(),
        }
    }

    pub(super) fn run(&mut self, plan: &[Rule]) -> Result<Run, Stop> {
        let run = (self.oracle)(plan)?;
        self.roster.observe(&run);
        self.schedule.observe(&run);
        self.log.add(&run, &self.roster);
        if self.has_only_listed_failures(&run) {
            self.not_run.extend(self.roster.not_run(&run));
        }
        Ok(run)
    }

    /// Whether tests failed, and the baseline lists them all, or will after this update.
    fn has_only_listed_failures(&self, run: &Run) -> bool {
        let failed = self.roster.failures(run);
        if failed.is_empty() || failed.contains(&Test::Command) {
            return false;
        }
        self.gate.is_update
            || (self.surprises(run).is_empty() && run.rules().iter().any(|rule| self.needs_all_tests(rule)))
    }

    pub(super) fn run_batch(&mut self, batch: &[Rule]) -> Result<Run, Stop> {
        let run = self.run(batch)?;
        self.schedule.raise_budget(&run);
        Ok(run)
    }

    /// Decides what is left to try of a confirmed finding's case.
    pub(super) fn note_finding(&mut self, finding: &Finding) {
        let rules = finding.run.rules();
        let blamed =
            rules.iter().find(|rule| Some(DeviationCase::of(rule)) == finding.case).or(rules.first());
        let Some(blamed) = blamed else { return };
        self.causes.extend(finding.tests.iter().map(|test| (blamed.clone(), test.clone())));

        let case = DeviationCase::of(blamed);
        let is_allowed = finding.is_allowed(self.gate);
        // The other calls of a known shape may still fail a new test.
        let may_fail_new_test = is_allowed && self.gate.standing(blamed) == Standing::KnownByTests;
        let has_progressed = self.schedule.advance(&rules, &finding.run, Outcome::Failed).is_empty();

        if finding.is_recorded(self.gate) && !finding.tests.contains(&Test::Command) {
            self.schedule.require_rest(blamed);
        } else if !may_fail_new_test || !has_progressed {
            self.schedule.set_aside(case.clone());
        }

        // The same handler gets both cancellations, so it is reported once.
        if blamed.effect == Effect::Conflict && !is_allowed {
            self.schedule
                .set_aside(DeviationCase { kind: Effect::CancelledForThrottling.kind().name, ..case });
        }
    }

    /// Whether the baseline lists the test for the rule's case, or a variant of the rule has failed it.
    pub(super) fn is_known(&self, rule: &Rule, test: &Test) -> bool {
        let is_expected = !self.gate.is_update && self.gate.lists(rule, test);
        is_expected || self.causes.iter().any(|(cause, failed)| failed == test && is_variant(rule, cause))
    }

    /// Whether a finding or the baseline has a cause for this test.
    pub(super) fn has_cause(&self, test: &Test) -> bool {
        let is_listed = test.name().is_some_and(|name| self.gate.lists_anywhere(name));
        is_listed || self.causes.iter().any(|(_, failed)| failed == test)
    }

    /// A rule that crashes the command, and that each failure of this test had.
    pub(super) fn crash_behind(&self, test: &Test) -> Option<&Rule> {
        let crashes = self.causes.iter().filter(|(_, failed)| *failed == Test::Command);
        crashes.map(|(rule, _)| rule).find(|rule| self.log.has_failed_only_with(rule, test))
    }

    /// Whether each test that a rule fails must be found, because a baseline lists the tests of its case.
    pub(super) fn needs_all_tests(&self, rule: &Rule) -> bool {
        if !self.gate.is_update {
            return self.gate.standing(rule) == Standing::KnownByTests;
        }

        let case = DeviationCase::of(rule);
        let mut causes = self.causes.iter().filter(|(_, test)| test.name().is_some());
        !self.gate.allows(rule) && causes.any(|(cause, _)| DeviationCase::of(cause) == case)
    }

    /// Whether a run shows all that is needed of its rules. A test that one rule is known to fail says nothing of the others.
    pub(super) fn is_conclusive(&self, run: &Run) -> bool {
        let failed = self.roster.failures(run);

        let mut rules = run.rules();
        rules.retain(|rule| self.needs_all_tests(rule));
        let is_hidden = rules.iter().any(|rule| failed.iter().any(|test| !self.is_known(rule, test)));
        !is_hidden && self.surprises(run).is_empty()
    }

    /// The tests that failed for no known reason.
    pub(super) fn surprises(&self, run: &Run) -> BTreeSet<Test> {
        let rules = run.rules();
        let mut failed = self.roster.failures(run);
        failed.retain(|test| !rules.iter().any(|rule| self.is_known(rule, test)));
        failed
    }

    /// Counts the rules of a run as tried, unless it had a surprise.
    pub(super) fn credit(&mut self, plan: &[Rule], run: &Run) {
        if self.surprises(run).is_empty() {
            let has_failed = !self.roster.failures(run).is_empty();
            self.schedule.advance(plan, run, Outcome::of(has_failed));
        }
    }
}
