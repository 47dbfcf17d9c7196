//! Finds the rules that fail each test, in few runs. Without JUnit results, the whole command is the one test.
//!
//! A run applies a batch of rules. If tests fail, a few more batches gather further failures. Then all failing tests share
//! the runs that narrow and confirm their causes: the [`evidence`] says what each test still needs, and the [`planner`]
//! serves as many as it can. A failure that no single rule explains is investigated in [`isolation`], and one
//! that depends on random data in [`rare_pages`].
//!
//! A known failure hides what the other rules of its run do to the test. Where a baseline lists tests, those rules run again
//! without the test's causes.

mod evidence;
mod experiment;
mod flakiness;
mod isolation;
mod planner;
mod rare_pages;
mod run_log;
mod trial;

use std::collections::BTreeSet;

use growler_results::files::app::FindingStatus;
use growler_workloads::deviation::Rule;

pub(super) use self::experiment::Experiment;

use self::evidence::{Evidence, Lead, Needs, Question};
use self::flakiness::{add_controls, recheck_if_flaky, unconfirm_without_controls};
use self::isolation::Isolation;
use self::trial::Source;
use super::finding::Finding;
use super::gate::{DeviationCase, Standing};
use super::run::{Run, suspicion};
use super::runner::Stop;
use super::schedule::Outcome;
use super::test_report::{Test, TestName};

/// The search ends after this many failures of the whole command that did not repeat.
const FLAKY_MAX: usize = 3;

/// A failure waits for its explanation during at most this many further batches.
const GATHERING_RUNS_MAX: usize = 16;

pub(super) struct Search<'s> {
    pub(super) experiment: Experiment<'s>,
    pub(super) findings: Vec<Finding>,
    pub(super) overloads: usize,
    /// Whether the search ended before it knew all tests of a finding whose tests a baseline lists.
    pub(super) lacks_tests: bool,
    /// The tests on which such a finding's effect stays hidden, because no run brought the two together.
    pub(super) hidden_tests: BTreeSet<Test>,
    /// The number of requests in a clean run.
    requests: u64,
}

impl<'s> Search<'s> {
    pub(super) fn new(experiment: Experiment<'s>, requests: u64) -> Self {
        Self {
            experiment,
            findings: Vec::new(),
            overloads: 0,
            lacks_tests: false,
            hidden_tests: BTreeSet::new(),
            requests,
        }
    }

    pub(super) fn run(&mut self) -> Result<(), Stop> {
        let outcome = self.try_all_batches();
        self.add_tests_of_crashes();
        unconfirm_without_controls(&mut self.findings, &self.experiment);
        outcome
    }

    fn try_all_batches(&mut self) -> Result<(), Stop> {
        loop {
            while let Some(batch) = self.next_batch() {
                self.try_batch(&batch)?;
            }

            self.pursue_rare_pages()?;
            add_controls(&mut self.findings, &mut self.experiment)?;
            // A finding that is withdrawn returns its rules to the schedule.
            recheck_if_flaky(&mut self.findings, &mut self.experiment)?;
            if self.next_batch().is_none() {
                return Ok(());
            }
        }
    }

    /// A test may have failed in a run for another one. The schedule brings its other causes again, but not a rare page.
    fn pursue_rare_pages(&mut self) -> Result<(), Stop> {
        let tests: Vec<_> = self.unexplained_tests().into_iter().cloned().map(Test::Named).collect();
        for test in tests {
            let Some(failure) = self.experiment.log.page_failures.remove(&test) else { continue };
            match rare_pages::pursue(&mut self.experiment, &test, &failure)? {
                Some(finding) if finding.has_cause() => self.add(finding),
                finding => self.findings.extend(finding),
            }
        }
        Ok(())
    }

    /// An exception that crashes the command in one run may fail any test in another, and so never repeat on that test.
    fn add_tests_of_crashes(&mut self) {
        let mut names = self.unexplained_tests();
        names.extend(self.experiment.roster.doubtful_tests().filter_map(Test::name));

        for name in names.into_iter().cloned().collect::<Vec<_>>() {
            let test = Test::Named(name.clone());
            let Some(case) = self.experiment.crash_behind(&test).map(DeviationCase::of) else { continue };

            let mut crashes = self.findings.iter_mut().filter(|found| found.tests.contains(&Test::Command));
            if let Some(finding) = crashes.find(|found| found.case.as_ref() == Some(&case)) {
                self.experiment.roster.restore(&test);
                finding.run.report.failed.insert(name, self.experiment.roster.first_failure(&test));
                finding.tests.insert(test);
            }
        }
    }

    /// The tests that failed in some run, and that no finding or baseline names. They may be further tests of a violation,
    /// overloaded, or flaky.
    pub(super) fn unexplained_tests(&self) -> Vec<&TestName> {
        let Experiment { roster, gate, .. } = &self.experiment;
        let mut tests: Vec<_> = roster.failed_tests().filter(|test| !roster.is_set_aside(test)).collect();
        tests.retain(|test| !self.findings.iter().any(|finding| finding.tests.contains(test)));
        tests.into_iter().filter_map(Test::name).filter(|name| !gate.lists_anywhere(name)).collect()
    }

    fn next_batch(&self) -> Option<Vec<Rule>> {
        if self.is_hopeless() {
            return None;
        }
        Some(self.experiment.schedule.batch(&[], &[])).filter(|batch| !batch.is_empty())
    }

    /// Whether the command is too flaky for its results to mean anything.
    fn is_hopeless(&self) -> bool {
        let flaky = self.findings.iter().filter(|finding| finding.status == FindingStatus::Flaky);
        flaky.clone().count() >= FLAKY_MAX
            || flaky.clone().any(|finding| finding.without.failed > 0)
            || self.experiment.roster.is_exhausted()
    }

    fn try_batch(&mut self, batch: &[Rule]) -> Result<(), Stop> {
        let run = self.experiment.run_batch(batch)?;
        if self.experiment.is_conclusive(&run) {
            self.finish(batch, &run);
            return Ok(());
        }

        let mut inquiry = Inquiry { evidence: Evidence::new(self.requests), proven: self.confirmed_cases() };
        let has_other_tests = !run.report.passed.is_empty();
        self.record(&mut inquiry.evidence, batch, run, Source::Schedule);

        let gathered = if has_other_tests { self.gather(&mut inquiry.evidence, batch) } else { Ok(()) };
        let outcome = gathered.and_then(|()| self.explain(&mut inquiry));

        let open = self.questions(&inquiry);
        self.hidden_tests.append(&mut inquiry.evidence.abandoned);
        self.lacks_tests |= open.iter().any(|question| !question.hidden.is_empty());
        if !self.has_unfinished_finding() {
            self.findings.extend(inquiry.evidence.unfinished(&open));
        }
        // Even after a stop, no finding may rest on a test that is set aside.
        let rechecked = recheck_if_flaky(&mut self.findings, &mut self.experiment);
        outcome.and(rechecked)
    }

    fn has_unfinished_finding(&self) -> bool {
        let mut unfinished =
            self.findings.iter().filter(|finding| finding.status == FindingStatus::Unfinished);
        unfinished.any(|finding| !finding.is_allowed(self.experiment.gate))
    }

    /// Notes a batch that passed, or failed as expected.
    fn finish(&mut self, batch: &[Rule], run: &Run) {
        let Experiment { schedule, roster, gate, .. } = &mut self.experiment;
        let has_failed = !roster.failures(run).is_empty();
        schedule.finish(batch, run, has_failed);

        if has_failed && batch.first().is_some_and(|first| gate.standing(first) == Standing::Known) {
            // Without the names of tests, further runs could show nothing new.
            for (case, _) in gate.known.iter().filter(|(_, tests)| tests.is_empty()) {
                schedule.set_aside(case.clone());
            }
        }
    }

    /// Adds a run to the evidence. A rule has passed once each test has passed with it, in whichever runs.
    fn record(&mut self, evidence: &mut Evidence, plan: &[Rule], run: Run, source: Source) {
        let failed = self.experiment.roster.failures(&run);
        if source == Source::Schedule && self.experiment.surprises(&run).is_empty() {
            self.finish(plan, &run);
        } else if !failed.contains(&Test::Command) {
            let mut passed = plan.to_vec();
            passed.retain(|rule| failed.iter().all(|test| evidence.is_harmless(rule, test)));
            let outcome = if failed.is_empty() { Outcome::Passed } else { Outcome::Harmless };
            self.experiment.schedule.advance(&passed, &run, outcome);
        }

        evidence.add(run, source, &self.experiment);
    }

    /// Runs more batches of other rules, since the runs that explain one failure can explain many.
    fn gather(&mut self, evidence: &mut Evidence, first_batch: &[Rule]) -> Result<(), Stop> {
        let gate = self.experiment.gate;
        let standing = first_batch.first().map(|rule| gate.standing(rule));

        for _ in 0..GATHERING_RUNS_MAX {
            let batch = self.experiment.schedule.batch(&evidence.rules, &evidence.prime_suspects());
            let is_promising = batch.iter().any(|rule| !rule.effect.is_transient());
            if !is_promising || batch.first().map(|rule| gate.standing(rule)) != standing {
                break;
            }

            let run = self.experiment.run_batch(&batch)?;
            self.record(evidence, &batch, run, Source::Schedule);
        }
        Ok(())
    }

    fn explain(&mut self, inquiry: &mut Inquiry) -> Result<(), Stop> {
        let mut previous = Vec::new();
        let mut runs = 0;
        while !self.is_hopeless() {
            let mut questions = self.questions(inquiry);
            if self.confirm_causes(&questions, &mut inquiry.evidence) {
                continue;
            }
            let failing = questions.iter().find(|question| inquiry.evidence.has_unexplained(&question.test));
            let Some(first) = failing.or(questions.first()).cloned() else { break };

            // A crash hides the results of the named tests, so it goes first.
            if first.test == Test::Command {
                questions.truncate(1);
            }
            let has_progressed = questions != previous;
            previous.clone_from(&questions);

            match self.shared_plan(questions, &inquiry.evidence, runs).filter(|_| has_progressed) {
                Some(plan) => {
                    self.run_plan(&plan, &mut inquiry.evidence)?;
                    runs += 1;
                }
                None => self.isolate(&first, &mut inquiry.evidence)?,
            }
        }
        Ok(())
    }

    fn run_plan(&mut self, plan: &[Rule], evidence: &mut Evidence) -> Result<(), Stop> {
        let run = self.experiment.run(plan)?;
        self.record(evidence, plan, run, Source::Planner);
        Ok(())
    }

    fn confirmed_cases(&self) -> Vec<DeviationCase> {
        let confirmed = self.findings.iter().filter(|finding| finding.status == FindingStatus::Confirmed);
        confirmed.filter_map(|finding| finding.case.clone()).collect()
    }

    fn questions(&self, inquiry: &Inquiry) -> Vec<Question> {
        let gate = self.experiment.gate;
        let needs_proof = |rule: &Rule, test: &Test| {
            !gate.allows(rule)
                && !gate.lists(rule, test)
                && !inquiry.proven.contains(&DeviationCase::of(rule))
        };

        let mut questions = inquiry.evidence.questions(&needs_proof);
        questions.retain(|question| !self.experiment.roster.is_set_aside(&question.test));
        questions
    }

    /// Makes a finding of each lead that needs nothing more. Returns whether there was one.
    fn confirm_causes(&mut self, questions: &[Question], evidence: &mut Evidence) -> bool {
        let mut has_confirmed = false;
        for Question { test, leads, .. } in questions {
            let complete = leads.iter().filter(|lead| lead.needs == Needs::default());
            for rule in complete.filter_map(only_rule) {
                if !evidence.is_heavy(rule)
                    && let Some(finding) = evidence.confirm(test, rule)
                {
                    if finding.is_recorded(self.experiment.gate) && test.name().is_some() {
                        evidence.record(rule);
                    }
                    self.add(finding);
                    has_confirmed = true;
                }
            }
        }
        has_confirmed
    }

    /// The next run for the tests that can share one, after so many `runs`. An empty plan is the control.
    fn shared_plan(
        &self,
        mut questions: Vec<Question>,
        evidence: &Evidence,
        runs: usize,
    ) -> Option<Vec<Rule>> {
        questions.retain(|question| can_share_runs(question, evidence));

        let schedule = &self.experiment.schedule;
        let plan = planner::plan(&questions, evidence, &|rules| schedule.fit_together(rules));
        let needs_control =
            questions.iter().flat_map(|question| &question.leads).any(|lead| lead.needs.control);
        if needs_control && (runs > 0 || plan.is_empty()) {
            return Some(Vec::new());
        }
        (!plan.is_empty()).then_some(plan)
    }

    fn isolate(&mut self, question: &Question, evidence: &mut Evidence) -> Result<(), Stop> {
        let Some(failure) = evidence.failure_to_isolate(&question.test).cloned() else {
            return self.try_hidden_rule(question, evidence);
        };
        let hint = heavy_rule(question, evidence).map(|rule| evidence.rules[rule].clone());
        let may_be_flaky = evidence.has_failed_with_harmless_rules(&question.test);
        evidence.close(&question.test);
        if question.test.name().is_some() && self.experiment.crash_behind(&question.test).is_some() {
            return Ok(());
        }

        let has_rare_page = !rare_pages::suspects(&self.experiment, &question.test, &failure).is_empty();
        if !may_be_flaky && !has_rare_page && self.is_covered_by_findings(&failure) {
            return Ok(());
        }

        let isolation = Isolation::new(&mut self.experiment, &question.test, failure);
        let (finding, outcome) = isolation.explain(hint.as_ref());
        let Some(finding) = finding else {
            self.overloads += 1;
            // The other failures of that run are likely to be overloads too. If not, they will come again.
            evidence.close_all();
            return outcome;
        };

        let is_about_command = finding.without.failed > 0 && finding.tests.contains(&Test::Command);
        match (finding.status, question.test.name()) {
            (FindingStatus::Flaky, Some(name)) if !is_about_command => self.experiment.roster.set_aside(name),
            _ if finding.has_cause() => {
                finding.tests.iter().for_each(|test| evidence.close(test));
                self.add(finding);
            }
            _ => {
                finding.case.iter().for_each(|case| self.experiment.schedule.set_aside(case.clone()));
                self.findings.push(finding);
            }
        }
        outcome
    }

    /// Runs a rule alone, so that no other can keep it from its calls. Gives the test up once all have had that.
    fn try_hidden_rule(&mut self, question: &Question, evidence: &mut Evidence) -> Result<(), Stop> {
        if let Some(rule) = evidence.single_out(&question.hidden) {
            return self.run_plan(&[rule], evidence);
        }

        evidence.abandoned.insert(question.test.clone());
        Ok(())
    }

    /// Whether all suspects of a failure are of cases that already have a violation. Only a baseline would need to know more.
    fn is_covered_by_findings(&self, failure: &Run) -> bool {
        let gate = self.experiment.gate;
        let violations = self
            .findings
            .iter()
            .filter(|finding| finding.status == FindingStatus::Confirmed && !finding.is_allowed(gate));
        let cases: Vec<_> = violations.filter_map(|finding| finding.case.as_ref()).collect();

        let mut suspects = failure.journal.applied.iter().filter(|applied| suspicion(applied) > 0).peekable();
        suspects.peek().is_some()
            && suspects.all(|applied| cases.contains(&&DeviationCase::of(&applied.hit.rule)))
    }

    /// Adds a finding that has a cause, or its tests to the confirmed one of its case.
    fn add(&mut self, finding: Finding) {
        self.experiment.note_finding(&finding);
        self.findings.retain(|earlier| !finding.supersedes(earlier));

        let mut confirmed =
            self.findings.iter_mut().filter(|earlier| earlier.status == FindingStatus::Confirmed);
        match confirmed.find(|earlier| earlier.case == finding.case && earlier.is_like(&finding)) {
            Some(earlier) => earlier.absorb(finding),
            None => self.findings.push(finding),
        }
    }
}

/// The work on the failures of one batch, and of those that were gathered with it.
struct Inquiry {
    evidence: Evidence,
    /// The cases that had a finding before. Their further tests need no repeats.
    proven: Vec<DeviationCase>,
}

fn only_rule(lead: &Lead) -> Option<usize> {
    lead.rules.first().copied().filter(|_| lead.rules.len() == 1)
}

fn can_share_runs(question: &Question, evidence: &Evidence) -> bool {
    let has_leads = !question.leads.is_empty()
        && heavy_rule(question, evidence).is_none()
        && !evidence.is_erratic(question);
    has_leads || !evidence.has_unexplained(&question.test)
}

/// A rule that is suspected, but whose retries alone may overload the test.
fn heavy_rule(question: &Question, evidence: &Evidence) -> Option<usize> {
    question.leads.iter().filter_map(only_rule).find(|&rule| evidence.is_heavy(rule))
}

#[cfg(test)]
mod tests;
