//! Explains one test's failure that no single rule with few retries accounts for, in runs of its own.
//!
//! Several rules may be needed together, or the faulty call may move with the order of the tests. A failure that needs many
//! retries is an *overload* of a test's time limit or of an SDK's retry quota. It is no finding, and later runs have fewer
//! retries.

use std::collections::BTreeSet;

use growler_results::files::app::{FindingStatus, Tally};
use growler_workloads::deviation::{Effect, Rule, load};

use super::super::batch::{RETRIES_TOLERATED, causes_retry};
use super::super::finding::Finding;
use super::super::gate::{DeviationCase, Standing};
use super::super::run::{Run, suspicion};
use super::super::runner::Stop;
use super::super::schedule::SAMPLING_ROUNDS;
use super::super::test_report::Test;
use super::experiment::Experiment;
use super::rare_pages;

/// The further runs that confirm one rule, and any other cause. A flaky test usually leads to the latter.
const REPEATS: u32 = 2;
const DOUBTFUL_REPEATS: u32 = 5;

/// How often each equivalent call deviates before their failure counts as an overload, if the order is fixed.
const ORDERED_ROUNDS: usize = 2;

/// Why a run failed.
enum Cause {
    /// These rules, which are all needed.
    Rules(Vec<Rule>),
    /// Too many retries. Later runs have fewer.
    Overload,
    /// An empty page that the data allows only now and then. The finding is complete.
    RarePage,
    /// It did not fail again.
    Unknown,
}

pub(super) struct Isolation<'i, 's> {
    experiment: &'i mut Experiment<'s>,
    test: Test,
    /// Its run is the last one in which the test failed.
    finding: Finding,
    /// Whether the failure has not repeated, so that a cause needs more proof.
    is_wary: bool,
}

impl<'i, 's> Isolation<'i, 's> {
    pub(super) fn new(experiment: &'i mut Experiment<'s>, test: &Test, failure: Run) -> Self {
        let finding = Finding::new(failure, BTreeSet::from([test.clone()]));
        Self { experiment, test: test.clone(), finding, is_wary: false }
    }

    /// The finding, which is unfinished after a stop. None for an overload. `hint` is a rule to try first.
    pub(super) fn explain(mut self, hint: Option<&Rule>) -> (Option<Finding>, Result<(), Stop>) {
        if self.finding.run.journal.applied.is_empty() {
            return (Some(self.finding), Ok(()));
        }

        let outcome = match self.cause(hint) {
            Ok(Cause::Overload) => return (None, Ok(())),
            _ if self.finding.run.journal.applied.is_empty() => {
                self.finding = Finding::new(self.finding.run, self.finding.tests);
                Ok(())
            }
            Ok(Cause::Rules(rules)) => self.settle(&rules),
            Ok(Cause::RarePage) => Ok(()),
            Ok(Cause::Unknown) => {
                self.finding.status = FindingStatus::Flaky;
                self.finding.with.runs += 1;
                Ok(())
            }
            Err(stop) => Err(stop),
        };
        (Some(self.finding), outcome)
    }

    /// A failure that did not repeat is not flaky if the repeats lacked its empty page. Returns whether that is so.
    fn blame_rare_page(&mut self) -> Result<bool, Stop> {
        let Some(finding) = rare_pages::pursue(self.experiment, &self.test, &self.finding.run)? else {
            return Ok(false);
        };
        self.finding = finding;
        Ok(true)
    }

    /// A run may name its failed tests one time and not the next, as when it times out on a busy machine.
    fn has_failed(&self, run: &Run) -> bool {
        let failed = self.experiment.surprises(run);
        failed.contains(&self.test)
            || failed.contains(&Test::Command)
            || (self.test == Test::Command && !failed.is_empty())
    }

    /// Runs a plan. If the test fails, that run becomes the finding's.
    fn fails(&mut self, plan: &[Rule]) -> Result<bool, Stop> {
        let run = self.experiment.run(plan)?;
        let has_failed = self.has_failed(&run);
        if has_failed {
            self.finding.run = run;
        } else {
            self.experiment.credit(plan, &run);
        }
        Ok(has_failed)
    }

    fn cause(&mut self, hint: Option<&Rule>) -> Result<Cause, Stop> {
        let mut needed = None;
        if let Some(rule) = hint {
            needed = self.try_alone(rule)?;
        }
        if needed.is_none() && self.fails(&self.finding.run.rules())? {
            needed = self.minimize()?;
        }

        if needed.is_none() {
            if self.blame_rare_page()? {
                return Ok(Cause::RarePage);
            }

            self.is_wary = true;
            let wider = self.wider_rules();
            if !wider.is_empty() && self.fails(&wider)? {
                needed = self.minimize()?;
            }
        }

        match needed {
            Some(rules) if !self.is_heavy() => Ok(Cause::Rules(rules)),
            Some(rules) if rules.len() == 1 && self.tolerates_retries(&rules[0])? => Ok(Cause::Rules(rules)),
            Some(rules) if rules.len() == 1 => self.thin_out(&rules[0]),
            None if self.has_failed_before() => Ok(Cause::Unknown),
            _ if self.is_heavy() && self.relieve() => Ok(Cause::Overload),
            _ => Ok(Cause::Unknown),
        }
    }

    /// The rule, if it is the cause. In random order it may hit other calls next time, so a pass does not clear it.
    fn try_alone(&mut self, rule: &Rule) -> Result<Option<Vec<Rule>>, Stop> {
        let alone = vec![rule.clone()];
        if self.finding.run.rules() == alone || self.fails(&alone)? {
            return Ok(Some(alone));
        }
        if self.experiment.schedule.survey.is_ordered || self.finding.run.hits(rule).next().is_none() {
            return Ok(None);
        }

        self.finding.run = self.finding.run.with_only(&alone);
        Ok(Some(alone))
    }

    /// In another order of the tests, the same rules may hit other calls. These hit all calls of their shapes.
    fn wider_rules(&self) -> Vec<Rule> {
        let is_light = !self.is_heavy();
        let suspects =
            self.finding.run.journal.applied.iter().filter(|applied| is_light || suspicion(applied) > 0);
        let wider: BTreeSet<_> =
            suspects.map(|applied| self.experiment.schedule.for_shape(&applied.hit.rule)).collect();
        Vec::from_iter(wider)
    }

    /// A named test that fails now and then, and never twice with the same rules, is flaky rather than near its time limit.
    fn has_failed_before(&self) -> bool {
        self.test.name().is_some() && self.experiment.roster.failure_count(&self.test) > 1
    }

    fn retries(&self) -> usize {
        self.finding
            .run
            .journal
            .applied
            .iter()
            .filter(|applied| causes_retry(applied.hit.rule.effect))
            .count()
    }

    /// Whether the number of retries alone may have caused the failure.
    fn is_heavy(&self) -> bool {
        self.retries() > RETRIES_TOLERATED
    }

    /// Lets later runs have fewer retries than the failure. Returns whether that is possible.
    fn relieve(&mut self) -> bool {
        let retries = self.retries();
        let schedule = &mut self.experiment.schedule;

        let mut is_lower = schedule.lower_budget(retries);
        for rule in self.finding.run.rules().iter().filter(|rule| rule.numbers.len() >= retries) {
            is_lower |= schedule.lower_limit(&rule.shape, retries / 2);
        }
        is_lower
    }

    /// Rules of the failure that are all needed, unless it is an overload. None if it does not repeat.
    fn minimize(&mut self) -> Result<Option<Vec<Rule>>, Stop> {
        let mut suspects = self.finding.run.rules();
        let mut needed: Vec<Rule> = Vec::new();
        while !suspects.is_empty() {
            // The last rule of the shortest prefix that fails is needed.
            let mut passing = 0;
            while suspects.len() - passing > 1 {
                let length = passing.midpoint(suspects.len());
                if self.fails(&[&needed, &suspects[..length]].concat())? {
                    suspects.truncate(length);
                } else {
                    passing = length;
                }
            }

            needed.extend(suspects.pop());
            if suspects.is_empty() || self.fails(&needed)? || (needed.len() > 1 && self.is_heavy()) {
                break;
            }
            if !self.fails(&self.finding.run.rules())? {
                return Ok(None);
            }
        }
        Ok(Some(needed))
    }

    /// Whether the retries of a rule are spread over tables, and pass if throttling causes them. That takes one run, while
    /// finding the faulty one in random order takes many.
    fn tolerates_retries(&mut self, rule: &Rule) -> Result<bool, Stop> {
        let tables = self.finding.run.hits(rule).map(|applied| applied.hit.table);
        if rule.effect.is_transient() || load(tables) > RETRIES_TOLERATED {
            return Ok(false);
        }

        let control = self.experiment.run(&[Rule { effect: Effect::Throttled, ..rule.clone() }])?;
        Ok(!self.has_failed(&control))
    }

    /// Halves the equivalent calls of a rule until a few of them fail the test.
    fn thin_out(&mut self, whole: &Rule) -> Result<Cause, Stop> {
        let is_ordered = self.experiment.schedule.survey.is_ordered;
        let rounds = if is_ordered { ORDERED_ROUNDS } else { SAMPLING_ROUNDS };
        // In random order, the faulty call may be any equivalent call next time.
        let mut equivalent_calls = if is_ordered {
            whole.numbers.clone()
        } else {
            self.experiment.schedule.for_equivalent_calls(whole).numbers
        };
        let mut rule = whole.clone();

        while self.is_heavy() {
            let size = RETRIES_TOLERATED.max(rule.numbers.len() / 2);
            let mut tries = rounds * equivalent_calls.len().div_ceil(size);
            loop {
                rule.numbers = equivalent_calls[..size].to_vec();
                if self.fails(std::slice::from_ref(&rule))? {
                    break;
                }

                equivalent_calls.rotate_left(size);
                tries -= 1;
                if tries == 0 {
                    self.experiment.schedule.lower_limit(&rule.shape, size);
                    self.experiment.schedule.lower_budget(2 * size);
                    return Ok(Cause::Overload);
                }
            }
        }
        Ok(Cause::Rules(vec![rule]))
    }

    /// Decides the status of the finding.
    fn settle(&mut self, rules: &[Rule]) -> Result<(), Stop> {
        let Some(blamed) = rules.first() else { return Ok(()) };
        self.finding.tests = self.experiment.surprises(&self.finding.run);

        let is_confirmed =
            self.experiment.gate.standing(blamed) == Standing::Accepted || self.confirm(rules)?;
        if !is_confirmed && self.finding.without.failed == 0 && self.blame_rare_page()? {
            return Ok(());
        }

        self.finding.status = if is_confirmed { FindingStatus::Confirmed } else { FindingStatus::Flaky };
        self.finding.case = (self.finding.without.failed == 0).then(|| DeviationCase::of(blamed));
        Ok(())
    }

    /// If the rules do not fail each time, the faulty call may have moved. They are then widened to its equivalent
    /// calls and its shape.
    fn confirm(&mut self, rules: &[Rule]) -> Result<bool, Stop> {
        let schedule = &self.experiment.schedule;
        let for_equivalent_calls = rules.iter().map(|rule| schedule.for_equivalent_calls(rule)).collect();
        let for_shapes = rules.iter().map(|rule| schedule.for_shape(rule)).collect();
        let mut plans: Vec<Vec<Rule>> = vec![rules.to_vec(), for_equivalent_calls, for_shapes];
        plans.dedup();

        // If the application seems to have coped, only the runs speak against it.
        let is_visible = self.finding.run.journal.applied.iter().any(|applied| suspicion(applied) > 0);
        let usual = if is_visible { REPEATS } else { DOUBTFUL_REPEATS };

        for (width, plan) in plans.iter().enumerate() {
            let repeats =
                if width == 0 && rules.len() == 1 && !self.is_wary { usual } else { DOUBTFUL_REPEATS };
            if self.repeats(plan, repeats)? {
                if width > 0 {
                    self.finding.with = Tally { runs: repeats, failed: repeats };
                }
                return Ok(true);
            }
            if self.finding.without.failed > 0 || self.experiment.roster.is_set_aside(&self.test) {
                break;
            }
        }
        Ok(false)
    }

    /// Whether a plan fails so many times in a row, while the runs without deviations in between pass.
    fn repeats(&mut self, plan: &[Rule], times: u32) -> Result<bool, Stop> {
        for time in 0..times {
            if time % 2 == 1 {
                let control = self.experiment.run(&[])?;
                self.finding.without.runs += 1;
                if self.experiment.surprises(&control).contains(&Test::Command) {
                    self.finding.without.failed += 1;
                    self.finding.tests = BTreeSet::from([Test::Command]);
                    self.finding.run = control;
                    return Ok(false);
                }
            }

            let run = self.experiment.run(plan)?;
            self.finding.with.runs += 1;
            if !self.has_failed(&run) || run.journal.applied.is_empty() {
                return Ok(false);
            }
            self.finding.with.failed += 1;

            // The finding has the tests that fail each time. A repeat that timed out names none.
            let failed = self.experiment.surprises(&run);
            if failed.contains(&self.test) {
                self.finding.tests.retain(|test| failed.contains(test));
                self.finding.tests.insert(self.test.clone());
                self.finding.run = run;
            }
        }
        Ok(true)
    }
}
