//! What the runs since an unexplained failure show about each test.
//!
//! A rule is *harmless* to a test that has passed with it. The other rules of a run in which the test failed are its
//! *suspects*. A rule is the test's cause if it was the only suspect in repeated runs, and no other rule was in all of them.
//!
//! A test with many causes rarely passes. So where it fails at the same line each time, the causes of other tests do not
//! count as its suspects either.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use growler_results::files::app::{FindingStatus, Tally};
use growler_workloads::deviation::{Applied, Rule, load};

use super::super::batch::{RETRIES_TOLERATED, Retries, causes_retry};
use super::super::finding::Finding;
use super::super::gate::{DeviationCase, is_variant};
use super::super::run::{Run, suspicion};
use super::super::test_report::Test;
use super::experiment::Experiment;
use super::trial::{Harmless, RuleSet, Source, Trial};

/// The failures that confirm a rule.
pub(super) const FAILURES_MIN: usize = 3;

/// The same if the application seems to have coped with it. The rule was then chosen because it fits some of them.
const INVISIBLE_FAILURES_MIN: usize = 5;

/// The same for a further cause of a named test. A test stops at its first failure, so its causes cannot share runs.
const FURTHER_FAILURES_MIN: usize = 2;

/// The likely causes of some of a test's failures.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Lead {
    pub(super) rules: RuleSet,
    /// What is missing to confirm it, if it has one rule.
    pub(super) needs: Needs,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Needs {
    /// Further failures with the rule.
    pub(super) repeats: usize,
    /// The rules that have accompanied it in each failure.
    pub(super) companions: RuleSet,
    /// The other suspects of those failures. The test must pass with them.
    pub(super) other_suspects: RuleSet,
    /// A failure with too few retries to be an overload.
    pub(super) light_run: bool,
    /// A run without deviations.
    pub(super) control: bool,
}

/// What is still open about a test.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Question {
    pub(super) test: Test,
    /// A failure that no single rule can have caused has none.
    pub(super) leads: Vec<Lead>,
    /// The causes of other tests whose effect on this one its own causes may have hidden.
    pub(super) hidden: RuleSet,
    /// The rules that are known to fail it, or that may keep it from running.
    pub(super) obstacles: RuleSet,
}

/// Whether a rule that fails a test must be confirmed.
pub(super) type NeedsProof<'p> = &'p dyn Fn(&Rule, &Test) -> bool;

#[derive(Default)]
pub(super) struct Evidence {
    /// The number of requests in a clean run.
    requests: u64,
    pub(super) rules: Vec<Rule>,
    /// The retries that each rule caused when it was first applied.
    pub(super) retries: Vec<Retries>,
    indexes: HashMap<Rule, usize>,
    trials: Vec<Trial>,
    causes: BTreeMap<Test, RuleSet>,
    /// The rules whose failing tests a baseline lists, or will list.
    recorded: RuleSet,
    /// The rules that have had a run of their own, because shared ones left them hidden.
    singled_out: RuleSet,
    /// The tests for which no run can show what is hidden.
    pub(super) abandoned: BTreeSet<Test>,
}

impl Evidence {
    pub(super) fn new(requests: u64) -> Self {
        Self { requests, ..Self::default() }
    }

    pub(super) fn add(&mut self, mut run: Run, source: Source, experiment: &Experiment<'_>) {
        let failed = experiment.roster.failures(&run);
        let not_run = experiment.roster.not_run(&run);

        let mut rules = RuleSet::new();
        let mut tested = RuleSet::new();
        for rule in run.rules() {
            let index = self.index_of(&rule, &run);
            rules.insert(index);
            if experiment.needs_all_tests(&rule) {
                self.record(index);
            }
            if !experiment.schedule.has_spared(&rule, &run) {
                tested.insert(index);
            }
            for test in failed.iter().filter(|test| experiment.is_known(&rule, test)) {
                self.causes.entry(test.clone()).or_default().insert(index);
            }
        }

        let applied = &run.journal.applied;
        let index_of = |one: &Applied| self.indexes[&*one.hit.rule];
        let suspicious = applied.iter().filter(|one| suspicion(one) > 0).map(index_of).collect();
        let has_stopped = run.journal.requests < self.requests;
        let last = applied.iter().max_by_key(|one| suspicion(one)).filter(|_| has_stopped).map(index_of);

        run.keep_one_example_of_each_rule();
        self.trials.push(Trial {
            rules,
            tested,
            suspicious,
            last,
            failed,
            not_run,
            closed: BTreeSet::new(),
            source,
            run,
        });
    }

    fn index_of(&mut self, rule: &Rule, run: &Run) -> usize {
        if let Some(&index) = self.indexes.get(rule) {
            return index;
        }

        let index = self.rules.len();
        self.indexes.insert(rule.clone(), index);
        self.rules.push(rule.clone());
        self.retries.push(Retries::of(run.hits(rule)));
        index
    }

    pub(super) fn is_harmless(&self, rule: &Rule, test: &Test) -> bool {
        let Some(index) = self.indexes.get(rule) else { return false };
        self.trials.iter().any(|trial| trial.has_passed(test) && trial.tested.contains(index))
    }

    fn harmless_to(&self, test: &Test) -> RuleSet {
        let passes = self.trials.iter().filter(|trial| trial.has_passed(test));
        passes.flat_map(|trial| &trial.tested).copied().collect()
    }

    /// What crashes the command fails each test.
    fn causes_of(&self, test: &Test) -> RuleSet {
        let lists = [test, &Test::Command].into_iter().filter_map(|test| self.causes.get(test));
        lists.flatten().copied().collect()
    }

    fn unexplained(&self, test: &Test) -> Vec<&Trial> {
        let causes = self.causes_of(test);
        let failures = self.trials.iter().filter(|trial| trial.failed.contains(test));
        failures.filter(|trial| !trial.closed.contains(test) && trial.rules.is_disjoint(&causes)).collect()
    }

    /// The unexplained failure of a test that has the fewest rules.
    fn simplest_failure(&self, test: &Test) -> Option<&Run> {
        let failures = self.unexplained(test).into_iter();
        failures.min_by_key(|trial| trial.rules.len()).map(|trial| &trial.run)
    }

    /// The failure to try again. Of those with many retries, the heaviest repeats most reliably.
    pub(super) fn failure_to_isolate(&self, test: &Test) -> Option<&Run> {
        let failures = self.unexplained(test);
        let light =
            failures.iter().filter(|trial| self.is_light(&trial.rules)).min_by_key(|trial| trial.rules.len());
        let heaviest = failures.iter().max_by_key(|trial| trial.rules.len());
        light.or(heaviest).map(|trial| &trial.run)
    }

    /// Asks no more about the failures of a test so far.
    pub(super) fn close(&mut self, test: &Test) {
        for trial in &mut self.trials {
            trial.closed.insert(test.clone());
        }
    }

    pub(super) fn close_all(&mut self) {
        for trial in &mut self.trials {
            trial.closed.clone_from(&trial.failed);
        }
    }

    /// The rules for single calls that the application did not seem to cope with, in the runs that failed. Their variants
    /// would fail alike. Those of a short page may not, since it depends on the data whether that loses anything.
    pub(super) fn prime_suspects(&self) -> Vec<&Rule> {
        let failures = self.trials.iter().filter(|trial| !trial.failed.is_empty());
        let suspects: RuleSet = failures.flat_map(|trial| &trial.suspicious).copied().collect();
        suspects
            .into_iter()
            .map(|index| &self.rules[index])
            .filter(|rule| !rule.effect.is_blanket())
            .collect()
    }

    /// The tests that did not pass in some run.
    fn affected_tests(&self) -> BTreeSet<&Test> {
        self.trials.iter().flat_map(|trial| trial.failed.iter().chain(&trial.not_run)).collect()
    }

    /// One for each test about which something is open.
    pub(super) fn questions(&self, needs_proof: NeedsProof<'_>) -> Vec<Question> {
        let mut open = self.affected_tests();
        let harmless: Harmless<'_> = open.iter().map(|&test| (test, self.harmless_to(test))).collect();
        open.retain(|test| self.has_unexplained(test) || !self.hidden(test, &harmless[test]).is_empty());

        // A rule usually belongs to one test, so the others look elsewhere first.
        let mut claimed: RuleSet = self.causes.values().flatten().copied().collect();
        for test in &open {
            let leads = self.leads(test, &RuleSet::new(), &harmless);
            claimed.extend(leads.into_iter().filter(|rules| rules.len() == 1).flatten());
        }

        let mut questions = Vec::new();
        for test in open {
            let sets = self.leads(test, &claimed, &harmless);
            let leads =
                sets.iter().map(|rules| self.lead(test, rules, &sets, &claimed, needs_proof)).collect();
            let hidden = self.hidden(test, &harmless[test]);
            questions.push(Question {
                test: test.clone(),
                leads,
                hidden,
                obstacles: self.obstacles_of(test),
            });
        }
        questions
    }

    fn hidden(&self, test: &Test, harmless: &RuleSet) -> RuleSet {
        if test.name().is_none() || self.abandoned.contains(test) {
            return RuleSet::new();
        }
        &(&self.recorded - harmless) - &self.obstacles_of(test)
    }

    /// Its causes, and those of the failures that kept it from running.
    fn obstacles_of(&self, test: &Test) -> RuleSet {
        let mut obstacles = self.causes_of(test);
        for trial in self.trials.iter().filter(|trial| trial.not_run.contains(test)) {
            let causes = trial.failed.iter().filter_map(|failed| self.causes.get(failed));
            obstacles.extend(causes.flat_map(|rules| rules & &trial.rules));
        }
        obstacles
    }

    /// Asks for every test that a rule fails.
    pub(super) fn record(&mut self, rule: usize) {
        self.recorded.insert(rule);
    }

    /// One of these rules that has not been returned before.
    pub(super) fn single_out(&mut self, rules: &RuleSet) -> Option<Rule> {
        let rule = *rules.difference(&self.singled_out).next()?;
        self.singled_out.insert(rule);
        Some(self.rules[rule].clone())
    }

    pub(super) fn has_unexplained(&self, test: &Test) -> bool {
        !self.unexplained(test).is_empty()
    }

    /// Whether a named test has passed with each rule of an unexplained failure, as a flaky one does.
    pub(super) fn has_failed_with_harmless_rules(&self, test: &Test) -> bool {
        let harmless = self.harmless_to(test);
        test.name().is_some() && self.unexplained(test).iter().any(|trial| trial.rules.is_subset(&harmless))
    }

    /// Failures with a suspect in common are taken to have one cause. If that is wrong, the suspect proves harmless.
    fn leads(&self, test: &Test, claimed: &RuleSet, harmless: &Harmless<'_>) -> Vec<RuleSet> {
        let mut leads: Vec<RuleSet> = Vec::new();
        for trial in self.unexplained(test) {
            let suspects = &trial.rules - &harmless[test];
            if suspects.is_empty() && self.may_depend_on_data(test, trial, &harmless[test]) {
                continue;
            }
            if suspects.is_empty() {
                return Vec::new();
            }

            let mut sharing: Vec<_> = leads.iter_mut().filter(|lead| !lead.is_disjoint(&suspects)).collect();
            match &mut sharing[..] {
                [] => leads.push(trial.likeliest(test, suspects, harmless)),
                [lead] => lead.retain(|rule| suspects.contains(rule)),
                _ => {}
            }
        }

        for lead in leads.iter_mut().filter(|lead| !lead.is_subset(claimed)) {
            lead.retain(|rule| !claimed.contains(rule));
        }
        leads
    }

    /// Whether a failure had a short page, which loses nothing on some data, and another kind of short page is suspected.
    fn may_depend_on_data(&self, test: &Test, trial: &Trial, harmless: &RuleSet) -> bool {
        let failures = self.unexplained(test);
        let suspects: RuleSet = failures.iter().flat_map(|other| &other.suspicious).copied().collect();
        let suspects = &suspects - harmless;

        let mut pages =
            trial.suspicious.iter().map(|&rule| &self.rules[rule]).filter(|rule| rule.effect.is_blanket());
        pages.any(|page| suspects.iter().any(|&suspect| is_variant(&self.rules[suspect], page)))
    }

    /// Whether a test keeps failing for no common or visible reason, as a flaky one does. One bug may give two leads, since
    /// an ambiguous write has two effects.
    pub(super) fn is_erratic(&self, question: &Question) -> bool {
        let suspicious: RuleSet = self.trials.iter().flat_map(|trial| &trial.suspicious).copied().collect();
        question.leads.iter().filter(|lead| lead.rules.is_disjoint(&suspicious)).count() > 2
    }

    fn lead(
        &self,
        test: &Test,
        rules: &RuleSet,
        all: &[RuleSet],
        claimed: &RuleSet,
        needs_proof: NeedsProof<'_>,
    ) -> Lead {
        let mut rivals = self.causes_of(test);
        rivals.extend(all.iter().filter(|&other| other != rules).flatten());

        let only = rules.first().filter(|_| rules.len() == 1);
        let needs =
            only.map(|&rule| self.needs(test, rule, &rivals, claimed, needs_proof(&self.rules[rule], test)));
        Lead { rules: rules.clone(), needs: needs.unwrap_or_default() }
    }

    fn failures_with(&self, test: &Test, rule: usize) -> Vec<&Trial> {
        self.trials
            .iter()
            .filter(|trial| trial.failed.contains(test) && trial.rules.contains(&rule))
            .collect()
    }

    /// `rivals` are the other rules that may fail the test, and `claimed` those that seem to fail any test.
    fn needs(
        &self,
        test: &Test,
        rule: usize,
        rivals: &RuleSet,
        claimed: &RuleSet,
        needs_proof: bool,
    ) -> Needs {
        let failures = self.failures_with(test, rule);
        let total = if needs_proof { self.failures_required(test, rule) } else { 1 };
        // The batch that revealed the failure counts, whatever else it had.
        let isolated = (total - 1).max(1);

        let mut usable = failures.clone();
        usable.retain(|trial| trial.rules.is_disjoint(rivals));

        let mut cleared = self.harmless_to(test);
        cleared.insert(rule);
        if fails_at_one_line(test, &usable) {
            cleared.extend(claimed);
        }
        usable.retain(|trial| trial.source == Source::Planner || trial.rules.is_subset(&cleared));

        let mut suspects: Vec<_> = usable.iter().map(|trial| &trial.rules - &cleared).collect();
        suspects.sort_by_key(RuleSet::len);

        let mut companions = failures.first().map(|trial| trial.rules.clone()).unwrap_or_default();
        companions.retain(|other| *other != rule && failures.iter().all(|trial| trial.rules.contains(other)));

        let may_overload = causes_retry(self.rules[rule].effect);
        Needs {
            repeats: total.saturating_sub(failures.len()).max(isolated.saturating_sub(usable.len())),
            companions,
            other_suspects: suspects.into_iter().take(isolated).flatten().collect(),
            light_run: may_overload && !usable.iter().any(|trial| self.is_light(&trial.rules)),
            control: needs_proof && self.controls() == 0,
        }
    }

    fn failures_required(&self, test: &Test, rule: usize) -> usize {
        let is_visible = self.failures_with(test, rule).iter().any(|trial| trial.suspicious.contains(&rule));
        let is_further = test.name().is_some() && self.causes.contains_key(test);
        match (is_visible, is_further) {
            (false, _) => INVISIBLE_FAILURES_MIN,
            (true, false) => FAILURES_MIN,
            (true, true) => FURTHER_FAILURES_MIN,
        }
    }

    fn is_light(&self, rules: &RuleSet) -> bool {
        rules.iter().map(|&rule| self.retries[rule]).sum::<Retries>().are_tolerated()
    }

    /// Whether the retries of this rule alone may overload a test.
    pub(super) fn is_heavy(&self, rule: usize) -> bool {
        let own = &self.rules[rule];
        // A deviation that fails its test ends it, and adds nothing to the waits of the others.
        let is_crowded = |trial: &Trial| {
            let most = load(trial.run.hits(own).map(|applied| applied.hit.table));
            most > RETRIES_TOLERATED + trial.failed.len().saturating_sub(1)
        };
        causes_retry(own.effect)
            && (self.trials.iter().any(is_crowded) || !self.retries[rule].are_tolerated())
    }

    fn controls(&self) -> usize {
        self.trials.iter().filter(|trial| trial.rules.is_empty() && trial.failed.is_empty()).count()
    }

    /// Records that a rule, and so each of its variants, is the cause of a test's failures.
    pub(super) fn confirm(&mut self, test: &Test, rule: usize) -> Option<Finding> {
        let failures = self.failures_with(test, rule);
        let simplest = failures.iter().min_by_key(|trial| trial.rules.len())?;
        let blamed = &self.rules[rule];

        let count = u32::try_from(failures.len()).unwrap_or(u32::MAX);
        let finding = Finding {
            status: FindingStatus::Confirmed,
            run: simplest.run.with_only(std::slice::from_ref(blamed)),
            with: Tally { runs: count, failed: count },
            without: Tally { runs: u32::try_from(self.controls()).unwrap_or(u32::MAX), failed: 0 },
            case: Some(DeviationCase::of(blamed)),
            tests: BTreeSet::from([test.clone()]),
        };
        let variants = (0..self.rules.len()).filter(|&other| is_variant(&self.rules[other], blamed));
        self.causes.entry(test.clone()).or_default().extend(variants);
        Some(finding)
    }

    /// The record of the first failure that is left when the search ends, with its suspects.
    pub(super) fn unfinished(&self, open: &[Question]) -> Option<Finding> {
        let first = open.iter().find(|question| self.has_unexplained(&question.test))?;
        let run = self.simplest_failure(&first.test)?;

        let mut suspects = run.rules();
        suspects.retain(|rule| !self.is_harmless(rule, &first.test));
        let run = if suspects.is_empty() { run.clone() } else { run.with_only(&suspects) };
        Some(Finding::new(run, BTreeSet::from([first.test.clone()])))
    }
}

fn fails_at_one_line(test: &Test, failures: &[&Trial]) -> bool {
    let stacks: Vec<_> = failures.iter().map(|trial| trial.stack_of(test)).collect();
    stacks.len() > 1 && stacks.iter().all(|stack| stack.is_some() && *stack == stacks[0])
}
