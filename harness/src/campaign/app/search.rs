//! Finds the rules that fail each test, in few runs. Without JUnit results, the whole command is the one test.
//!
//! A run applies a batch of rules. If tests fail, a few more batches gather further failures. Then all failing tests share
//! the runs that narrow and confirm their causes: the [`evidence`] says what each test still needs, and the [`planner`]
//! serves as many as it can. A failure that no single rule explains is investigated in [`isolation`].

mod evidence;
mod experiment;
mod flakiness;
mod isolation;
mod planner;
mod trial;

use growler_results::internal::FindingStatus;
use growler_workloads::internal::{Effect, Rule};

pub(super) use self::experiment::Experiment;

use self::evidence::{Evidence, Lead, Needs, Question};
use self::flakiness::{add_controls, recheck_if_flaky};
use self::isolation::Isolation;
use super::finding::Finding;
use super::gate::{Case, Standing};
use super::run::Run;
use super::runner::Stop;
use super::test_report::Test;

/// The search ends after this many failures of the whole command that did not repeat.
const FLAKY_MAX: usize = 3;

/// A failure waits for its explanation during at most this many further batches.
const GATHERING_RUNS_MAX: usize = 16;

pub(super) struct Search<'s> {
    pub(super) experiment: Experiment<'s>,
    pub(super) findings: Vec<Finding>,
    pub(super) overloads: usize,
    /// The number of requests in a clean run.
    requests: u64,
}

impl<'s> Search<'s> {
    pub(super) fn new(experiment: Experiment<'s>, requests: u64) -> Self {
        Self { experiment, findings: Vec::new(), overloads: 0, requests }
    }

    pub(super) fn run(&mut self) -> Result<(), Stop> {
        loop {
            while let Some(batch) = self.next_batch() {
                self.try_batch(&batch)?;
            }

            add_controls(&mut self.findings, &mut self.experiment)?;
            // A finding that is withdrawn returns its rules to the schedule.
            recheck_if_flaky(&mut self.findings, &mut self.experiment)?;
            if self.next_batch().is_none() {
                return Ok(());
            }
        }
    }

    fn next_batch(&self) -> Option<Vec<Rule>> {
        Some(self.experiment.schedule.batch(&[], &[]))
            .filter(|batch| !batch.is_empty() && !self.is_hopeless())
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
        if self.experiment.surprises(&run).is_empty() {
            self.finish(batch, &run);
            return Ok(());
        }

        let mut inquiry = Inquiry { evidence: Evidence::new(self.requests), proven: self.confirmed_cases() };
        let has_other_tests = !run.report.passed.is_empty();
        self.record(&mut inquiry.evidence, batch, run, true);

        let gathered = if has_other_tests { self.gather(&mut inquiry.evidence, batch) } else { Ok(()) };
        let outcome = gathered.and_then(|()| self.explain(&mut inquiry));

        let open = self.questions(&inquiry);
        if self.findings.iter().all(|finding| {
            finding.status != FindingStatus::Unfinished || finding.is_allowed(self.experiment.gate)
        }) {
            self.findings.extend(inquiry.evidence.unfinished(&open));
        }
        outcome?;
        recheck_if_flaky(&mut self.findings, &mut self.experiment)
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
    fn record(&mut self, evidence: &mut Evidence, plan: &[Rule], run: Run, is_batch: bool) {
        let failed = self.experiment.roster.failures(&run);
        if is_batch && self.experiment.surprises(&run).is_empty() {
            self.finish(plan, &run);
        } else if !failed.contains(&Test::Command) {
            let mut passed = plan.to_vec();
            passed.retain(|rule| failed.iter().all(|test| evidence.is_harmless(rule, test)));
            self.experiment.schedule.advance(&passed, &run, false);
        }

        evidence.add(run, failed, is_batch, &|rule, test| self.experiment.is_known(rule, test));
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
            self.record(evidence, &batch, run, true);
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
            let Some(first) = questions.first().cloned() else { break };

            // A crash hides the results of the named tests, so it goes first.
            if first.test == Test::Command {
                questions.truncate(1);
            }
            let has_progressed = questions != previous;
            previous.clone_from(&questions);

            match self.shared_plan(questions, &inquiry.evidence, runs).filter(|_| has_progressed) {
                Some(plan) => {
                    let run = self.experiment.run(&plan)?;
                    self.record(&mut inquiry.evidence, &plan, run, false);
                    runs += 1;
                }
                None => self.isolate(&first, &mut inquiry.evidence)?,
            }
        }
        Ok(())
    }

    fn confirmed_cases(&self) -> Vec<Case> {
        let confirmed = self.findings.iter().filter(|finding| finding.status == FindingStatus::Confirmed);
        confirmed.filter_map(|finding| finding.case.clone()).collect()
    }

    fn questions(&self, inquiry: &Inquiry) -> Vec<Question> {
        let gate = self.experiment.gate;
        let needs_proof = |rule: &Rule, test: &Test| {
            !gate.allows(rule) && !gate.lists(rule, test) && !inquiry.proven.contains(&Case::of(rule))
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
        questions.retain(|question| !question.leads.is_empty() && heavy_rule(question, evidence).is_none());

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
        let Some(failure) = evidence.failure_to_isolate(&question.test).cloned() else { return Ok(()) };
        let hint = heavy_rule(question, evidence).map(|rule| evidence.rules[rule].clone());
        evidence.close(&question.test);

        let (finding, outcome) =
            Isolation::new(&mut self.experiment, &question.test, failure).explain(hint.as_ref());
        let Some(finding) = finding else {
            self.overloads += 1;
            // The other failures of that run are likely to be overloads too. If not, they will come again.
            evidence.close_all();
            return outcome;
        };

        let is_about_command = finding.without.failed > 0 && finding.tests.contains(&Test::Command);
        match (finding.status, question.test.name()) {
            (FindingStatus::Flaky, Some(name)) if !is_about_command => self.experiment.roster.set_aside(name),
            (FindingStatus::Confirmed, _) => {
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

    /// Adds a confirmed finding, or its tests to that of its case.
    fn add(&mut self, mut finding: Finding) {
        let Some(case) = finding.case.clone() else { return };
        let rules = finding.run.rules();
        let Some(blamed) = rules.iter().find(|rule| Case::of(rule) == case) else { return };
        for test in &finding.tests {
            self.experiment.add_cause(blamed, test);
        }

        let Experiment { schedule, gate, .. } = &mut self.experiment;
        let is_allowed = finding.is_allowed(gate);
        let has_progressed = schedule.advance(&rules, &finding.run, true).is_empty();
        if finding.is_recorded(gate) && !finding.tests.contains(&Test::Command) {
            // A baseline must list every test that the case fails.
            schedule.require_rest(blamed);
        } else if gate.standing(blamed) == Standing::KnownByTests && is_allowed && has_progressed {
            // The other calls of a known shape may still fail a new test.
            finding.case = None;
        } else {
            schedule.set_aside(case.clone());
        }

        // The same handler gets both cancellations, so it is reported once.
        if blamed.effect == Effect::Conflict && !is_allowed {
            schedule.set_aside(Case { kind: Effect::CancelledForThrottling.kind().name, ..case });
        }

        let mut earlier =
            self.findings.iter_mut().filter(|earlier| earlier.status == FindingStatus::Confirmed);
        match earlier.find(|earlier| earlier.case.is_some() && earlier.case == finding.case) {
            Some(earlier) => earlier.absorb(finding),
            None => self.findings.push(finding),
        }
    }
}

/// The work on the failures of one batch, and of those that were gathered with it.
struct Inquiry {
    evidence: Evidence,
    /// The cases that had a finding before. Their further tests need no repeats.
    proven: Vec<Case>,
}

fn only_rule(lead: &Lead) -> Option<usize> {
    lead.rules.first().copied().filter(|_| lead.rules.len() == 1)
}

/// A rule that is suspected, but whose retries alone may overload the test.
fn heavy_rule(question: &Question, evidence: &Evidence) -> Option<usize> {
    question.leads.iter().filter_map(only_rule).find(|&rule| evidence.is_heavy(rule))
}

#[cfg(test)]
mod tests;
