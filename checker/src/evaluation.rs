//! The one entry point: from a history to its verified, named and explained findings.
//!
//! A finding's *proof* is the operations that show the violation. It is *refuted* if an independent verifier finds no violation
//! in it. A *defect* is a bug in growler. The *plan* lists the checks to run, and the *main check* is its first.
//!
//! Each check goes through the same steps: it examines the history, accounts for every operation, has its findings verified
//! and diagnosed, and only then has them put into words. A panic in any step is a bug in growler; the other checks still run.

pub mod batches;
pub mod details;
mod final_state;
mod lag_or_loss;
mod naming;
pub mod obstacles;
mod part;
mod plan;
mod renaming;
mod responses;
mod vacuity;
mod verification;

use std::any::Any;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, PoisonError};

use serde_json::Value;

pub use obstacles::{Obstacle, is_violation, obstacles, obstacles_with_baseline};
pub use plan::{EvaluationError, Options, Plan};
pub use responses::DISCARDED_RESULT;
use responses::Responses;
pub use vacuity::Vacuity;

use crate::accounting::final_coverage::FinalCoverage;
use crate::accounting::{account, impossible_values};
use crate::anomaly::admits;
use crate::finding::{Finding, Note, Verification};
use crate::history::History;
use crate::initial::Begun;
use crate::linearizability::budget::{StepCost, shrinking_steps};
use crate::verdict::cases::Cases;
use crate::verdict::features::FeatureSupport;
use crate::verdict::interim::Interim;
use crate::verdict::summands::Summands;
use crate::verdict::{Budget, Check, Report, Validity};

/// A repeated check of a part of the history gets at most this multiple of the step budget for shrinking one proof.
const RECHECK_FACTOR: u64 = 10;

/// Checks a history, as `growler check` does. The [crate's front page](crate) has an example.
///
/// # Errors
///
/// If the model cannot be inferred, or does not fit the consistency model or the initial value.
pub fn evaluate(history: &History<'_>, options: &Options) -> Result<Evaluation, EvaluationError> {
    let plan = Plan::new(history, options)?;
    let mut evaluation = plan.begin();
    plan.run(history, &mut evaluation);
    Ok(evaluation)
}

/// What the checks found in one history.
#[derive(Debug, Clone, Default)]
pub struct Evaluation {
    /// The data model.
    pub model: String,
    /// The consistency model.
    pub promise: String,
    /// The initial value, if one was given.
    pub initial: Option<Value>,
    /// The names of the history's checks, the main one first.
    planned: Vec<&'static str>,
    responses: Responses,
    cases: Option<Cases>,
    features: FeatureSupport,
    /// Each check's report by name.
    pub reports: BTreeMap<String, Report>,
    /// Remarks that concern no single check's result.
    pub remarks: Vec<Note>,
    /// Bugs in growler that the evaluation exposed: panics and wrong proofs.
    pub defects: Vec<String>,
}

impl Evaluation {
    /// The findings of all checks, without those whose proof was refuted.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        let all = self.reports.values().flat_map(|report| &report.findings);
        all.filter(|finding| finding.verification != Verification::Refuted)
    }

    /// Stores the report of a check that ran elsewhere, and labels its findings with its name.
    pub fn add_report(&mut self, check: &str, mut report: Report) {
        report.findings.iter_mut().for_each(|finding| check.clone_into(&mut finding.check));
        self.reports.insert(check.to_owned(), report);
    }

    /// The notes of the whole evaluation: things that users should know, but that are not violations.
    pub fn notes(&self) -> impl Iterator<Item = &Note> {
        let of_checks = self.reports.values().flat_map(|report| &report.notes);
        self.remarks.iter().chain(of_checks).chain(&self.responses.blind_spot)
    }

    /// The worst result of any check: invalid, then unknown, then valid. Valid if no check has reported.
    #[must_use]
    pub fn validity(&self) -> Validity {
        self.reports.values().map(|report| report.valid).max().unwrap_or(Validity::Valid)
    }

    /// The first reason why the history proves too little to pass, if any: no operation was `ok`, the main check examined
    /// nothing, or the final reads failed.
    #[must_use]
    pub fn vacuity(&self) -> Option<Vacuity> {
        self.vacuities().next()
    }

    fn main_check(&self) -> &'static str {
        self.planned.first().copied().unwrap_or_default()
    }

    fn vacuities(&self) -> impl Iterator<Item = Vacuity> {
        let main = self.main_check();
        let unexamined = if self.responses.is_none_ok {
            Some(Vacuity::of_history(main, "no operation was ok: nothing was tested".to_owned()))
        } else {
            Vacuity::of(&self.model, &self.planned, &self.reports)
        };

        let final_reads = &self.responses.final_reads;
        let unread =
            final_reads.prevents_a_pass().then(|| Vacuity::of_history(main, final_reads.to_string()));
        unexamined.into_iter().chain(unread)
    }

    /// Whether the history passes: something was examined, everything was decided, and every finding is allowed.
    ///
    /// As with `--allow`, a name in `allowed` also covers the more specific anomalies below it.
    #[must_use]
    pub fn passes(&self, allowed: &[&str]) -> bool {
        obstacles(self, &|name| allowed.iter().any(|allowed| admits(allowed, name))).is_empty()
    }
}

/// The outcome of each API test case. `None` unless the check `api` finished on a history with cases.
#[must_use]
pub fn cases_of(evaluation: &Evaluation) -> Option<&Cases> {
    evaluation.cases.as_ref()
}

/// The server's support for the optional features that the workload tried, as the checks observed it.
#[must_use]
pub fn features_of(evaluation: &Evaluation) -> &FeatureSupport {
    &evaluation.features
}

/// Returns `evaluation` with two facts that a run knows better than its history: whether any operation succeeded (`ok` is
/// their number), and what the final reads covered. If `final_reads` is `None`, the history's coverage is kept.
#[must_use]
pub fn with_run(mut evaluation: Evaluation, ok: u64, final_reads: Option<FinalCoverage>) -> Evaluation {
    evaluation.responses.is_none_ok = ok == 0;
    if let Some(coverage) = final_reads {
        evaluation.responses.set_final_reads(coverage);
    }
    evaluation
}

/// Callbacks that follow an evaluation, so that a caller can limit its time and memory and keep what was found until then.
pub trait Progress: Send {
    /// Called before each check with its name and default budget. Returns the budget to use, or `None` to stop.
    fn budget(&mut self, _check: &'static str, usual: Budget) -> Option<Budget> {
        Some(usual)
    }

    /// Called when a check has found violations but is still running. `report` builds an unverified report of them.
    fn refuted(&mut self, _check: &'static str, _report: &dyn Fn() -> Report) {}

    /// Called when a check has ended with violations, before they are verified. `report` builds a report of them.
    fn found(&mut self, _check: &'static str, _report: &dyn Fn() -> Report) {}

    /// Called with the outcome of a check once it has finished.
    fn finished(&mut self, check: &'static str, outcome: Finished);
}

/// Everything that one finished check produced: its report, and the data that goes with it.
#[derive(Debug, Clone)]
pub struct Finished {
    /// The check's report, with its findings explained in words.
    pub report: Report,
    /// The outcome of each case, if it checked cases.
    pub cases: Option<Cases>,
    /// The server's support for the optional features that the workload tried.
    pub features: FeatureSupport,
    /// The raw data needed to merge this outcome with the same check's outcome on other keys.
    pub summands: Summands,
    /// Remarks on its verification.
    pub remarks: Vec<Note>,
    /// Bugs in growler that the check exposed: panics and wrong proofs.
    pub defects: Vec<String>,
}

impl From<Report> for Finished {
    fn from(report: Report) -> Self {
        Self {
            report,
            cases: None,
            features: FeatureSupport::new(),
            summands: Summands::default(),
            remarks: Vec::new(),
            defects: Vec::new(),
        }
    }
}

impl Progress for Evaluation {
    fn finished(&mut self, check: &'static str, outcome: Finished) {
        self.reports.insert(check.to_owned(), outcome.report);
        self.cases = outcome.cases.or(self.cases.take());
        self.features.extend(outcome.features);
        self.remarks.extend(outcome.remarks);
        self.defects.extend(outcome.defects);
    }
}

/// The history as the checks see it, and as the user gave it.
///
/// `checked` has extra operations that set up the initial state, and omits the values that the data model cannot hold.
struct Histories<'a, 'h> {
    checked: &'a History<'h>,
    given: &'a History<'h>,
    initial: Option<&'a Begun>,
}

impl Plan {
    /// An evaluation to which no check has contributed yet.
    #[must_use]
    pub fn begin(&self) -> Evaluation {
        let planned = self.checks.iter().map(|check| check.name()).collect();
        Evaluation {
            planned,
            responses: self.responses.clone(),
            initial: self.initial.as_ref().map(|(value, _)| value.clone()),
            model: self.model.clone(),
            promise: self.promise.clone(),
            ..Evaluation::default()
        }
    }

    /// Runs the checks in turn, on the history for which the plan was made, and passes each outcome to `progress`. Stops early if
    /// `progress` grants no budget.
    pub fn run(&self, history: &History<'_>, progress: &mut dyn Progress) {
        self.run_selected(history, &|_| true, progress);
    }

    fn run_selected(
        &self,
        history: &History<'_>,
        selected: &dyn Fn(&dyn Check) -> bool,
        progress: &mut dyn Progress,
    ) {
        let checks = || self.checks.iter().filter(|check| selected(check.as_ref()));
        let run = |histories: &Histories<'_, '_>, progress: &mut dyn Progress| {
            for check in checks() {
                let Some(budget) = progress.budget(check.name(), self.budget) else { return };
                let outcome = self.run_check(&**check, histories, &budget, progress);
                progress.finished(check.name(), outcome);
            }
        };
        let initial = self.initial.as_ref().map(|(_, initial)| initial);
        let Some(events) = initial.map(|initial| &initial.events).or(self.possible_events.as_ref()) else {
            return run(&Histories { checked: history, given: history, initial: None }, progress);
        };
        // `History` is invariant in its lifetime, so the given history is rebuilt to share the checked one's.
        match History::new(events).and_then(|checked| Ok((checked, History::new(history.events())?))) {
            Ok((mut checked, given)) => {
                checked.initial_process =
                    initial.filter(|initial| initial.has_process()).map(|initial| initial.process);
                run(&Histories { checked: &checked, given: &given, initial }, progress);
            }
            Err(error) => checks().for_each(|check| {
                let report = Report::undecided(error.to_string());
                progress.finished(check.name(), report.into());
            }),
        }
    }

    fn setting<'a, 'h>(&'a self, history: &'a History<'h>) -> details::Setting<'a, 'h> {
        let initial = self.initial.as_ref().map(|(value, _)| value);
        details::Setting {
            operations: history.operations(),
            model: &self.model,
            promise: &self.promise,
            initial,
        }
    }

    /// Runs one check, then verifies, names and explains its findings. `progress` hears of violations before they are verified.
    /// A panic in a step is recorded as a defect of the outcome.
    fn run_check(
        &self,
        check: &dyn Check,
        histories: &Histories<'_, '_>,
        budget: &Budget,
        progress: &mut dyn Progress,
    ) -> Finished {
        let name = check.name();
        // Only the given history still has the impossible values.
        let is_of_given = name == impossible_values::CHECK;
        let given = Histories { checked: histories.given, given: histories.given, initial: None };
        let understood = histories.checked;
        let histories = if is_of_given { &given } else { histories };
        let history = histories.checked;

        // Run the check, and count the operations that it examined or ignored.
        let mut defects = Vec::new();
        let Finished { mut report, cases, features, summands, .. } =
            guarded(&mut defects, &format!("the check {name}"), || {
                let mut outcome = self.examine(histories, check, budget, progress);
                account(name, &self.model, understood, &mut outcome.report);
                outcome
            })
            .unwrap_or_else(|| Report::undecided("it did not finish").into());
        // Publish the findings first, so that they survive if the caller stops the verification.
        let mut remarks = Vec::new();
        if !report.findings.is_empty() {
            let all = report.findings.iter_mut().chain(&mut report.unlisted);
            all.for_each(|finding| name.clone_into(&mut finding.check));
            progress.found(name, &|| {
                let mut unverified = Report { unlisted: Vec::new(), ..report.clone() };
                self.conclude(histories, &mut unverified, |_| {});
                unverified
            });
            remarks.extend(verification::verify(name, &self.model, history, &mut report, &mut defects));
        }
        // Name the findings after their causes, explain them, and add the details that reports draw.
        let mut later_defects = Vec::new();
        guarded(&mut defects, &format!("naming the findings of the check {name}"), || {
            self.conclude(histories, &mut report, |report| {
                // Not every finding of a repeated check is reported, so only the known ones can start its bound.
                let has_failed = report.findings.iter().any(|finding| self.fails(name, finding));
                let mut examine = |rest: &History<'_>| {
                    self.examine_again(check, rest, budget, has_failed, &mut later_defects)
                };
                if !self.is_of_prefix {
                    final_state::name_wrong_final_reads(
                        history,
                        self.setting(history),
                        self.load_end_ns,
                        has_failed,
                        report,
                        &mut examine,
                    );
                }
            });
            details::complete_all(&mut report, self.setting(histories.given));
        });
        defects.append(&mut later_defects);
        Finished { report, cases, features, summands, remarks, defects }
    }

    /// Runs `check` on `part` of the history, with a reduced budget of steps, and returns its report with the findings verified
    /// and named. Defects that verification exposes are added to `defects`. `has_failed` says that the run fails already.
    fn examine_again(
        &self,
        check: &dyn Check,
        part: &History<'_>,
        budget: &Budget,
        has_failed: bool,
        defects: &mut Vec<String>,
    ) -> Report {
        // Fewer reads can make a search much harder, and the violation is already known.
        let steps = shrinking_steps(0, part.operations().len(), StepCost::Computation);
        let mut report = check.check(
            part,
            &Budget { steps: budget.steps.min(RECHECK_FACTOR * steps), ..*budget },
            &Interim::default().failing(&|_| has_failed),
        );
        for finding in &mut report.findings {
            check.name().clone_into(&mut finding.check);
        }
        verification::verify(check.name(), &self.model, part, &mut report, defects);
        self.name_findings(part, &mut report, |_| {});
        report
    }

    /// Runs a check, and passes its violations to `progress` as soon as it finds them. The returned findings are not yet
    /// verified, named or explained.
    fn examine(
        &self,
        histories: &Histories<'_, '_>,
        check: &dyn Check,
        budget: &Budget,
        progress: &mut dyn Progress,
    ) -> Finished {
        let progress = Mutex::new(progress);
        let publish = |findings: &[Finding]| {
            let mut progress = progress.lock().unwrap_or_else(PoisonError::into_inner);
            progress.refuted(check.name(), &|| self.interim_report(histories, check.name(), findings));
        };
        let fails = |finding: &Finding| self.fails(check.name(), finding);
        let interim = Interim::new(&publish).failing(&fails);
        let report = check.check(histories.checked, budget, &interim);

        Finished {
            cases: interim.cases.into_inner(),
            features: interim.features.into_inner().unwrap_or_default(),
            summands: interim.summands.into_inner().unwrap_or_default(),
            ..report.into()
        }
    }

    fn interim_report(&self, histories: &Histories<'_, '_>, check: &str, findings: &[Finding]) -> Report {
        let mut report = Report { valid: Validity::Invalid, findings: findings.to_vec(), ..Report::valid() };
        for finding in &mut report.findings {
            check.clone_into(&mut finding.check);
        }
        self.conclude(histories, &mut report, |_| {});
        report
    }

    /// Names the findings after their causes, maps them back to the history that the user gave, and writes their
    /// explanations. `refine` runs during the naming, and may rename and add findings.
    fn conclude(&self, histories: &Histories<'_, '_>, report: &mut Report, refine: impl FnOnce(&mut Report)) {
        self.name_findings(histories.checked, report, refine);
        if let Some(initial) = histories.initial {
            initial.restore_report(report);
        }
        report.explain(histories.given);
    }

    /// Gives the findings their most specific names. `refine` runs after stale reads have been distinguished from lost
    /// writes, and may rename and add findings.
    fn name_findings(&self, history: &History<'_>, report: &mut Report, refine: impl FnOnce(&mut Report)) {
        naming::diagnose(history, report, |report| {
            lag_or_loss::name_by_fate(history, self.setting(history), &mut report.findings);
            refine(report);
        });
    }
}

/// Runs `work`. If it panics, records a defect that names the `step`, and returns `None`.
fn guarded<T>(defects: &mut Vec<String>, step: &str, work: impl FnOnce() -> T) -> Option<T> {
    let message = |panic: Box<dyn Any + Send>| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let why = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("without a message");
        defects.push(format!("{step} panicked ({why})"));
    };
    catch_unwind(AssertUnwindSafe(work)).map_err(message).ok()
}
