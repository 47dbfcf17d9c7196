//! Finds the rules that fail a command, in few runs.
//!
//! A run applies a batch of rules. If it fails, the most suspicious rule is tried alone, and then bisection finds those that
//! are needed. A failure that needs many retries is an *overload* of a test's time limit or of an SDK's retry
//! quota. It is no finding, and later runs have fewer retries. Any other cause is repeated, with a run without deviations in
//! between, so that a flaky command is not blamed on it.

mod flakiness;

use std::collections::BTreeSet;

use growler_results::internal::{FindingStatus, Tally};
use growler_workloads::internal::{Applied, Effect, Rule, load};

use self::flakiness::{add_controls, recheck_if_flaky};
use super::batch::{RETRIES_TOLERATED, causes_retry};
use super::gate::{Case, Gate, Standing};
use super::runner::{Run, Stop};
use super::schedule::{SAMPLING_ROUNDS, Schedule};

/// The further runs that confirm one rule, and any other cause. A flaky command usually leads to the latter.
const REPEATS: u32 = 2;
const DOUBTFUL_REPEATS: u32 = 5;

/// How often each twin deviates before their failure counts as an overload, if the order is fixed.
const ORDERED_ROUNDS: usize = 2;

/// The search ends after this many failures that did not repeat.
const FLAKY_MAX: usize = 3;

type Oracle<'o> = &'o mut dyn FnMut(&[Rule]) -> Result<Run, Stop>;

/// A failure, as far as it is explained.
#[derive(Debug)]
pub(super) struct Finding {
    pub(super) status: FindingStatus,
    /// The last run that failed.
    pub(super) run: Run,
    pub(super) with: Tally,
    pub(super) without: Tally,
    /// The case that is blamed, and the tests that it fails.
    pub(super) case: Option<Case>,
    pub(super) tests: BTreeSet<String>,
}

impl Finding {
    pub(super) fn new(run: Run) -> Self {
        let once = Tally { runs: 1, failed: 1 };
        let (status, with, without) = if run.journal.applied.is_empty() {
            (FindingStatus::Flaky, Tally::default(), once)
        } else {
            (FindingStatus::Unfinished, once, Tally::default())
        };
        Self { status, run, with, without, case: None, tests: BTreeSet::new() }
    }

    /// If its case is known, the tests that the baseline lacks.
    pub(super) fn new_tests(&self, gate: &Gate) -> Option<Vec<&String>> {
        let known = gate.known.get(self.case.as_ref()?).filter(|_| !self.is_allowed(gate))?;
        Some(self.tests.iter().filter(|test| !known.contains(*test)).collect())
    }

    pub(super) fn is_recorded(&self, gate: &Gate) -> bool {
        gate.is_update
            && self.status == FindingStatus::Confirmed
            && !self.run.rules().iter().any(|rule| gate.allows(rule))
    }

    pub(super) fn is_allowed(&self, gate: &Gate) -> bool {
        let standings: Vec<_> = self.run.rules().iter().map(|rule| gate.standing(rule)).collect();
        let Some(&least) = standings.iter().min() else { return false };

        match self.status {
            // A baseline cannot list what two known findings do together.
            FindingStatus::Confirmed if standings.len() > 1 && least > Standing::New => true,
            FindingStatus::Confirmed => gate.is_update || least == Standing::Accepted,
            FindingStatus::Flaky => least > Standing::KnownByTests,
            FindingStatus::Unfinished => least == Standing::Accepted,
        }
    }
}

/// Why a run failed.
enum Cause {
    /// These rules, which are all needed.
    Rules(Vec<Rule>),
    /// Too many retries. Later runs have fewer.
    Overload,
    /// It did not fail again.
    Unknown,
}

pub(super) struct Search<'s> {
    pub(super) schedule: Schedule<'s>,
    pub(super) findings: Vec<Finding>,
    pub(super) overloads: usize,
    pub(super) gate: &'s Gate,
    /// Whether a failure has not repeated, so that the next needs more proof.
    is_wary: bool,
    /// The number of requests in a clean run.
    requests: u64,
}

impl<'s> Search<'s> {
    pub(super) fn new(schedule: Schedule<'s>, gate: &'s Gate, requests: u64) -> Self {
        Self { schedule, findings: Vec::new(), overloads: 0, is_wary: false, gate, requests }
    }

    pub(super) fn run(&mut self, oracle: Oracle<'_>) -> Result<(), Stop> {
        let mut passes = 0;
        self.try_batches(&mut |plan| oracle(plan).inspect(|run| passes += u32::from(!run.has_failed())))?;

        add_controls(&mut self.findings, self.gate, passes, oracle)?;
        recheck_if_flaky(&mut self.findings, self.gate, oracle)
    }

    fn try_batches(&mut self, oracle: Oracle<'_>) -> Result<(), Stop> {
        while !self.is_hopeless() {
            let batch = self.schedule.batch();
            let Some(first) = batch.first() else { break };

            let run = oracle(&batch)?;
            if self.is_surprise(&run) {
                self.investigate(run, oracle)?;
                recheck_if_flaky(&mut self.findings, self.gate, oracle)?;
                continue;
            }

            self.schedule.finish(&batch, &run);
            if run.has_failed() && self.gate.standing(first) == Standing::Known {
                // Without the names of tests, further runs could show nothing new.
                for (case, _) in self.gate.known.iter().filter(|(_, tests)| tests.is_empty()) {
                    self.schedule.set_aside(case.clone());
                }
            }
        }
        Ok(())
    }

    fn is_surprise(&self, run: &Run) -> bool {
        run.has_failed() && !self.gate.expects(run)
    }

    /// Whether the command is too flaky for its results to mean anything.
    fn is_hopeless(&self) -> bool {
        let flaky = self.findings.iter().filter(|finding| finding.status == FindingStatus::Flaky);
        flaky.clone().count() >= FLAKY_MAX || flaky.clone().any(|finding| finding.without.failed > 0)
    }

    fn investigate(&mut self, run: Run, oracle: Oracle<'_>) -> Result<(), Stop> {
        let mut finding = Finding::new(run);
        let outcome = match self.cause(&mut finding.run, oracle) {
            Ok(Cause::Overload) => {
                self.overloads += 1;
                return Ok(());
            }
            _ if finding.run.journal.applied.is_empty() => {
                finding = Finding::new(finding.run);
                Ok(())
            }
            Ok(Cause::Rules(rules)) => self.settle(&rules, &mut finding, oracle),
            Ok(Cause::Unknown) => {
                finding.status = FindingStatus::Flaky;
                finding.with.runs += 1;
                Ok(())
            }
            Err(stop) => Err(stop),
        };

        self.findings.push(finding);
        outcome
    }

    /// Runs a plan. If it fails, that run replaces `failure`.
    fn fails(&mut self, plan: &[Rule], failure: &mut Run, oracle: Oracle<'_>) -> Result<bool, Stop> {
        let run = oracle(plan)?;
        let is_surprise = self.is_surprise(&run);
        if is_surprise {
            *failure = run;
        } else {
            self.schedule.advance(plan, &run);
        }
        Ok(is_surprise)
    }

    fn cause(&mut self, failure: &mut Run, oracle: Oracle<'_>) -> Result<Cause, Stop> {
        let mut needed = self.minimize(failure, oracle)?;
        if needed.is_none() {
            self.is_wary = true;
            // In another order of the tests, the same rules may hit other calls.
            let is_light = !is_heavy(failure);
            let suspects =
                failure.journal.applied.iter().filter(|applied| is_light || suspicion(applied) > 0);
            let wider: BTreeSet<_> =
                suspects.map(|applied| self.schedule.for_shape(&applied.hit.rule)).collect();
            if !wider.is_empty() && self.fails(&Vec::from_iter(wider), failure, oracle)? {
                needed = self.minimize(failure, oracle)?;
            }
        }

        match needed {
            Some(rules) if !is_heavy(failure) => Ok(Cause::Rules(rules)),
            Some(rules) if rules.len() == 1 && tolerates_retries(&rules[0], failure, oracle)? => {
                Ok(Cause::Rules(rules))
            }
            Some(rules) if rules.len() == 1 => self.thin_out(&rules[0], failure, oracle),
            _ if is_heavy(failure) && self.relieve(failure) => Ok(Cause::Overload),
            _ => Ok(Cause::Unknown),
        }
    }

    /// Lets later runs have fewer retries than this one. Returns whether that is possible.
    fn relieve(&mut self, failure: &Run) -> bool {
        let retries = retries(failure);
        let mut is_lower = self.schedule.lower_budget(retries);
        for rule in failure.rules().iter().filter(|rule| rule.numbers.len() >= retries) {
            is_lower |= self.schedule.lower_limit(&rule.shape, retries / 2);
        }
        is_lower
    }

    /// The rule that is worth trying alone.
    fn prime_suspect(&self, failure: &Run) -> Option<Rule> {
        let applied = failure.journal.applied.iter().max_by_key(|applied| suspicion(applied))?;
        // A program that stopped early probably did so at its last deviation.
        let is_likely = suspicion(applied) > 0 || failure.journal.requests < self.requests;
        is_likely.then(|| Rule::clone(&applied.hit.rule))
    }

    /// Rules of the failed run that are all needed, unless it is an overload. None if the failure does not repeat.
    fn minimize(&mut self, failure: &mut Run, oracle: Oracle<'_>) -> Result<Option<Vec<Rule>>, Stop> {
        let mut suspects = failure.rules();
        if suspects.len() > 1
            && let Some(rule) = self.prime_suspect(failure)
            && self.fails(std::slice::from_ref(&rule), failure, oracle)?
        {
            return Ok(Some(vec![rule]));
        }

        let mut needed: Vec<Rule> = Vec::new();
        while !suspects.is_empty() {
            // The last rule of the shortest prefix that fails is needed.
            let mut passing = 0;
            while suspects.len() - passing > 1 {
                let length = passing.midpoint(suspects.len());
                if self.fails(&[&needed, &suspects[..length]].concat(), failure, oracle)? {
                    suspects.truncate(length);
                } else {
                    passing = length;
                }
            }

            needed.extend(suspects.pop());
            if suspects.is_empty()
                || self.fails(&needed, failure, oracle)?
                || (needed.len() > 1 && is_heavy(failure))
            {
                break;
            }
            if !self.fails(&failure.rules(), failure, oracle)? {
                return Ok(None);
            }
        }
        Ok(Some(needed))
    }

    /// Halves the twins of a rule until a few of them fail the command.
    fn thin_out(&mut self, whole: &Rule, failure: &mut Run, oracle: Oracle<'_>) -> Result<Cause, Stop> {
        let is_ordered = self.schedule.survey.is_ordered;
        let rounds = if is_ordered { ORDERED_ROUNDS } else { SAMPLING_ROUNDS };
        // In random order, the faulty call may be any twin next time.
        let mut twins =
            if is_ordered { whole.numbers.clone() } else { self.schedule.for_twins(whole).numbers };
        let mut rule = whole.clone();

        while is_heavy(failure) {
            let size = RETRIES_TOLERATED.max(rule.numbers.len() / 2);
            let mut tries = rounds * twins.len().div_ceil(size);
            loop {
                rule.numbers = twins[..size].to_vec();
                if self.fails(std::slice::from_ref(&rule), failure, oracle)? {
                    break;
                }

                twins.rotate_left(size);
                tries -= 1;
                if tries == 0 {
                    self.schedule.lower_limit(&rule.shape, size);
                    self.schedule.lower_budget(2 * size);
                    return Ok(Cause::Overload);
                }
            }
        }
        Ok(Cause::Rules(vec![rule]))
    }

    /// Decides the status of a finding, and sets its case aside.
    fn settle(&mut self, rules: &[Rule], finding: &mut Finding, oracle: Oracle<'_>) -> Result<(), Stop> {
        let Some(blamed) = rules.first() else { return Ok(()) };
        let is_confirmed =
            self.gate.standing(blamed) == Standing::Accepted || self.confirm(rules, finding, oracle)?;

        let case = Case::of(blamed);
        finding.tests.extend(finding.run.result.failed_tests.iter().cloned());
        if is_confirmed && self.gate.is_update && !finding.tests.is_empty() && !self.gate.allows(blamed) {
            self.schedule.advance(rules, &finding.run);
            self.add_failing_tests(&case, &mut finding.tests, oracle)?;
        }

        self.is_wary |= !is_confirmed;
        finding.status = if is_confirmed { FindingStatus::Confirmed } else { FindingStatus::Flaky };
        if finding.without.failed > 0 {
            return Ok(());
        }

        // The other calls of a known shape may still fail a new test.
        let is_known = self.gate.standing(blamed) == Standing::KnownByTests && finding.is_allowed(self.gate);
        if is_known && self.schedule.advance(rules, &finding.run).is_empty() {
            return Ok(());
        }

        // The same handler gets both cancellations, so it is reported once.
        if blamed.effect == Effect::Conflict && !finding.is_allowed(self.gate) {
            self.schedule
                .set_aside(Case { kind: Effect::CancelledForThrottling.kind().name, ..case.clone() });
        }
        self.schedule.set_aside(case.clone());
        finding.case = Some(case);
        Ok(())
    }

    /// If the rules do not fail each time, the faulty call may have moved. They are then widened to its twins and its shape.
    fn confirm(&self, rules: &[Rule], finding: &mut Finding, oracle: Oracle<'_>) -> Result<bool, Stop> {
        let for_twins = rules.iter().map(|rule| self.schedule.for_twins(rule)).collect();
        let for_shapes = rules.iter().map(|rule| self.schedule.for_shape(rule)).collect();
        let mut plans: Vec<Vec<Rule>> = vec![rules.to_vec(), for_twins, for_shapes];
        plans.dedup();

        // If the application seems to have coped, only the runs speak against it.
        let is_visible = finding.run.journal.applied.iter().any(|applied| suspicion(applied) > 0);
        let usual = REPEATS + u32::from(!is_visible);

        for (width, plan) in plans.iter().enumerate() {
            let repeats =
                if width == 0 && rules.len() == 1 && !self.is_wary { usual } else { DOUBTFUL_REPEATS };
            if self.repeats(plan, repeats, finding, oracle)? {
                if width > 0 {
                    finding.with = Tally { runs: repeats, failed: repeats };
                }
                return Ok(true);
            }
            if finding.without.failed > 0 {
                break;
            }
        }
        Ok(false)
    }

    /// Whether a plan fails so many times in a row, while the runs without deviations in between pass.
    fn repeats(
        &self,
        plan: &[Rule],
        times: u32,
        finding: &mut Finding,
        oracle: Oracle<'_>,
    ) -> Result<bool, Stop> {
        for time in 0..times {
            if time % 2 == 1 {
                let control = oracle(&[])?;
                finding.without.runs += 1;
                if control.has_failed() {
                    finding.without.failed += 1;
                    finding.run = control;
                    return Ok(false);
                }
            }

            let run = oracle(plan)?;
            finding.with.runs += 1;
            if !self.is_surprise(&run) || run.journal.applied.is_empty() {
                return Ok(false);
            }
            finding.with.failed += 1;
            // On a busy machine, a repeat may time out before it names its failed tests.
            if time == 0 || run.result.exit_code.is_some() {
                finding.run = run;
            }
        }
        Ok(true)
    }

    /// Tries the remaining rules of a case, since a baseline must list every test that it fails.
    /// If a failure names none, it lists none.
    fn add_failing_tests(
        &mut self,
        case: &Case,
        tests: &mut BTreeSet<String>,
        oracle: Oracle<'_>,
    ) -> Result<(), Stop> {
        loop {
            let batch = self.schedule.batch_of(case);
            if batch.is_empty() {
                return Ok(());
            }

            let run = oracle(&batch)?;
            self.schedule.finish(&batch, &run);
            if run.has_failed() && run.result.failed_tests.is_empty() {
                tests.clear();
                return Ok(());
            }
            tests.extend(run.result.failed_tests);
        }
    }
}

/// How likely a deviation is to have failed its run, from 0.
pub(super) fn suspicion(applied: &Applied) -> u8 {
    let Rule { effect, shape, .. } = &*applied.hit.rule;
    match effect {
        // Nothing is lost if this is ignored.
        Effect::EmptyLastPage => 0,
        Effect::Rollover | Effect::StillCreating | Effect::ExpiredItemsStay => {
            u8::from(!applied.is_recovered)
        }
        _ if !applied.is_recovered => 2,
        _ => u8::from(effect.is_ambiguous() && shape.operation == "UpdateItem"),
    }
}

/// Whether the retries of a rule are spread over tables, and pass if throttling causes them. That takes one run, while
/// finding a faulty twin in random order takes many.
fn tolerates_retries(rule: &Rule, failure: &Run, oracle: Oracle<'_>) -> Result<bool, Stop> {
    if rule.effect.is_transient()
        || load(failure.hits(rule).map(|applied| applied.hit.table)) > RETRIES_TOLERATED
    {
        return Ok(false);
    }

    let control = oracle(&[Rule { effect: Effect::Throttled, ..rule.clone() }])?;
    Ok(!control.has_failed())
}

fn retries(run: &Run) -> usize {
    run.journal.applied.iter().filter(|applied| causes_retry(applied.hit.rule.effect)).count()
}

/// Whether the number of retries alone may have failed it.
fn is_heavy(run: &Run) -> bool {
    retries(run) > RETRIES_TOLERATED
}

#[cfg(test)]
mod tests;
