//! Checks that one item (a register) is linearizable, and continues after each anomaly.
//!
//! A *certificate* is a minimal counterexample, and its operations are its *members*. A *facet* is a kind of observation, and a
//! finding *denies* the observation that it blames. A *trial* is a search that lets reads lag.
//!
//! A history may contain several anomalies, and allowing one (`--allow`) must not hide the next. So after each anomaly
//! the observation that it contradicts is [excluded](super::register::exclusion) and the rest is checked again, until it
//! is linearizable. Each anomaly is a violation on its own.
//!
//! To decide which of two contradictory observations to blame, each kind (reads, condition outcomes, old images) is first
//! checked alone, together with the acknowledged writes. A kind that is valid alone is trusted over one that is not; on a
//! tie, reads are trusted over conditions, and conditions over images. The item is then checked in three stages, each
//! adding one kind, and an anomaly is blamed on the kind that its stage added. For example, if only the conditions are
//! invalid alone, the stages add reads, images, conditions. If each kind is valid alone, this key does not show which is
//! wrong, but other keys may ([`judge_all`]).
//!
//! Unless other keys implicate conditions or images, reads come last if [stale reads](super::register::stale_reads)
//! explain everything, since that is the mildest cause.
//!
//! If every response of one kind is wrong, [`Remainder`] excludes many at once.

use std::ops::Range;

use super::budget::{ObjectBudget, StepCost};
use super::counterexample::certificate;
use super::counterexample::classify::{self, Classified, Denied};
use super::counterexample::remainder::{MOST, Remainder};
use super::counterexample::weaken::Weakening;
use super::general::{Answer, Limits};
use super::merge::{
    FacetResults, ObjectReport, Observed, Unaffected, are_stale_reads, plain_finding, unproved,
};
use super::register::object::Object;
use super::register::problem::Problem;
use super::register::solve::{Engine, Solution};
use super::register::stale_reads;
use crate::anomaly::STALE_READ;
use crate::collections::parallel::in_parallel;
use crate::history::{Moment, Operation};
use crate::verdict::interim::Interim;
use crate::verdict::{Facet, Validity};

/// How many members of a certificate are tested as the source of the wrong observation.
const SUSPECTS: usize = 8;
/// How many successive rollbacks (acknowledged writes that were undone) are searched for a stale read before them.
const NESTED_ROLLBACKS: usize = 3;

/// The kinds of observation that are checked separately, most trusted first.
const FACETS: [Facet; 3] = [Facet::Reads, Facet::Conditions, Facet::Images];

/// Checks each item of a history within its `limits`, in parallel, and returns the reports in the order of `objects`. Early
/// findings go to `interim`. If exactly one kind of observation is invalid alone on some keys, the keys that are invalid only
/// in combination are checked again with that kind suspected.
pub(crate) fn judge_all(
    objects: &[Object<'_>],
    engine: Engine,
    interim: &Interim<'_>,
    limits: impl Fn(&Object<'_>) -> Limits + Sync,
) -> Vec<ObjectReport> {
    let mut findings =
        in_parallel(objects.iter(), |object| judge(object, engine, limits(object), None, interim));
    // Find the kinds of observation that are invalid alone on some key. Continue only if there is exactly one.
    let wrong = |finding: &ObjectReport| {
        finding.apart.as_ref().map_or([false; 3], |apart| apart.alone.map(is_refuted))
    };
    let is_wrong = |&sort: &usize| findings.iter().any(|finding| wrong(finding)[sort]);
    let refuted: Vec<usize> = (0..FACETS.len()).filter(is_wrong).collect();
    let [suspected] = refuted[..] else { return findings };
    let suspected = FACETS[suspected];
    // With that kind suspected, check again the invalid keys on which no kind is invalid alone.
    let is_open = |finding: &ObjectReport| !finding.findings.is_empty() && wrong(finding) == [false; 3];
    let open: Vec<usize> = (0..objects.len()).filter(|&at| is_open(&findings[at])).collect();
    let again = in_parallel(open.iter(), |&at| {
        judge(&objects[at], engine, limits(&objects[at]), Some(suspected), interim)
    });
    for (at, finding) in open.into_iter().zip(again) {
        findings[at] = finding;
    }
    findings
}

/// Checks one item, excluding each anomaly and continuing, and returns its findings and the result for the rest. `suspected` is
/// the kind of observation that other keys implicate. Early findings go to `interim`.
fn judge(
    object: &Object<'_>,
    engine: Engine,
    limits: Limits,
    suspected: Option<Facet>,
    interim: &Interim<'_>,
) -> ObjectReport {
    let mut progress = CheckProgress::new(limits, object.entries.len());
    let mut remainder = Remainder::new(object);
    let whole = progress.solve(object, &[], engine, limits);
    let mut rest = whole.answer;
    let mut whole = Some(whole);
    let mut alone = [validity(rest); 3];
    let (mut sorts, mut stages, mut observed) = (FACETS, 0..0, Vec::new());
    if let Answer::Not { at } = rest {
        interim.refuted(|| plain_finding(object, at));
        observed.extend(FACETS.into_iter().filter(|&sort| object.depends_on(sort)));
        alone = match observed[..] {
            [only] => FACETS.map(|sort| if sort == only { Validity::Invalid } else { Validity::Valid }),
            _ => progress.judge_each(object, engine, |sort, other| other != sort),
        };
        (sorts, stages) = progress.stages(object, engine, alone, suspected);
    }
    // Each stage adds one kind and ignores the ones after it. It reports and excludes anomalies until the rest
    // has an order or is undecided. A kind that the object lacks adds nothing.
    'stages: for stage in stages.filter(|&stage| observed.contains(&sorts[stage])) {
        let ignored = &sorts[stage + 1..];
        loop {
            // The last stage can reuse the result for the whole history, if nothing has been excluded yet.
            let known = whole
                .take_if(|_| !ignored.iter().any(|sort| observed.contains(sort)) && remainder.is_whole());
            let solution = known.unwrap_or_else(|| {
                progress.solve(&remainder.left, ignored, engine, progress.budget.for_search())
            });
            rest = solution.answer;
            let Answer::Not { at } = rest else { break };
            let found = progress
                .budget
                .admits_another()
                .then(|| progress.finding((object, &remainder.left), at, &solution, engine, sorts[stage]));
            let Some(found) = found.flatten() else {
                rest = unproved(at);
                break 'stages;
            };
            let found =
                progress.hidden_stale_read(&found, (object, &remainder.left), engine).unwrap_or(found);
            progress.exclude(object, &found);
            progress.budget.found(&found.finding, interim);
            // Report early only if the blame is final. If no kind is invalid alone, other keys may still shift it.
            if suspected.is_some() || alone.into_iter().any(is_refuted) {
                interim.found(&found.finding);
            }
            remainder.add(found);
        }
    }
    let unchecked = remainder.unchecked;
    let (findings, left) = remainder.finish();
    let apart = FacetResults {
        alone,
        facets: match findings.is_empty() {
            true => alone,
            false => blamed(progress.facets(object, alone, engine), suspected),
        },
        observed: Observed::of(object),
        left: Observed::of(&left),
        unchecked,
    };
    let has_more_than_lag = !progress.budget.naming.is_cut_short()
        && are_stale_reads(&findings)
        && progress.refutes_lag(object, engine);
    let CheckProgress { same_until, budget: ObjectBudget { steps, certificate_steps, naming, .. }, .. } =
        progress;
    ObjectReport {
        rest,
        findings,
        has_more_than_lag,
        naming,
        same_until,
        apart: Some(apart),
        steps,
        certificate_steps,
    }
}

/// Narrows `wrong`, the validity of each kind in `FACETS`, so that only the `suspected` kind is invalid. Returns `wrong`
/// unchanged if that kind is not invalid in it.
fn blamed(wrong: [Validity; 3], suspected: Option<Facet>) -> [Validity; 3] {
    match suspected.and_then(|suspected| FACETS.iter().position(|&sort| sort == suspected)) {
        Some(at) if is_refuted(wrong[at]) => {
            let mut only = [Validity::Valid; 3];
            only[at] = Validity::Invalid;
            only
        }
        _ => wrong,
    }
}

/// The budget and progress of one object's check.
struct CheckProgress {
    budget: ObjectBudget,
    /// The kind of observation that each anomaly blamed.
    denied: Vec<Facet>,
    /// Whether stale reads explain everything.
    lags: bool,
    same_until: Unaffected,
}

impl CheckProgress {
    /// Starts the check of an object with this many operations.
    fn new(limits: Limits, operations: usize) -> Self {
        let budget = ObjectBudget::new(limits, operations, StepCost::Computation);
        Self { budget, denied: Vec::new(), lags: false, same_until: Unaffected::ALL }
    }

    /// The kinds of observation from most to least trusted, and the stages to run, as positions in that order. `alone` is the
    /// validity of each kind in `FACETS`, and `suspected` the kind that other keys implicate.
    fn stages(
        &mut self,
        object: &Object<'_>,
        engine: Engine,
        alone: [Validity; 3],
        suspected: Option<Facet>,
    ) -> ([Facet; 3], Range<usize>) {
        let are_writes_right = alone[1..].iter().all(|&sort| !is_refuted(sort));
        if are_writes_right && suspected.is_none_or(|sort| sort == Facet::Reads) {
            self.look_for_lag(object, engine);
        }
        // In order of weight, a kind comes later if it is the reads and lag explains everything, if it is not valid alone,
        // and if other keys implicate it. `FACETS` breaks ties.
        let mut order = [0, 1, 2].map(|at| {
            let is_stale = self.lags && FACETS[at] == Facet::Reads;
            (is_stale, alone[at] != Validity::Valid, Some(FACETS[at]) == suspected, at)
        });
        order.sort_unstable();
        // Skip the first stage if its kind is already known to be valid alone.
        let (_, is_refuted, ..) = order[0];
        (order.map(|(.., at)| FACETS[at]), usize::from(!is_refuted)..FACETS.len())
    }

    /// Records the facet that `found` denied, and lowers `same_until`, the moment before which exclusions affect no operation.
    /// Does not change `object`.
    fn exclude(&mut self, object: &Object<'_>, found: &Classified) {
        for &Denied { op, facet } in &found.excluded {
            // An observation matters only from the operation's return, but a condition also determines its effect.
            let Operation { call, ret, .. } = object.ops[op];
            self.same_until.limit(if facet == Facet::Conditions { Some(call) } else { ret });
        }

        let facet = found.denied.facet;
        self.denied.push(facet);
        // After `MOST` anomalies of one kind, its observations are excluded in bulk, which may affect any operation.
        if self.denied.iter().filter(|&&denied| denied == facet).count() == MOST {
            self.same_until.limit(None);
        }
    }

    /// Searches for an order without the `ignored` kinds of observation, and charges the steps to the budget. The solution's
    /// suspects are indexes into `object.entries`.
    fn solve(&mut self, object: &Object<'_>, ignored: &[Facet], engine: Engine, limits: Limits) -> Solution {
        let (problem, origins) = Problem::without(object, ignored);
        let mut solution = problem.solve(engine, limits);
        self.budget.searched(solution.steps);
        solution.suspects.iter_mut().for_each(|job| *job = origins[*job]);
        solution
    }

    /// Whether a trial shows that the object has no order even if every read may lag. False if the trial is undecided.
    fn refutes_lag(&mut self, object: &Object<'_>, engine: Engine) -> bool {
        if self.lags {
            return false;
        }
        let solution = stale_reads::relaxed(object, None).solve(engine, self.budget.for_trial());
        self.budget.searched(solution.steps);
        matches!(solution.answer, Answer::Not { .. })
    }

    /// Sets [`lags`](Self::lags) to whether trial searches show that stale reads alone explain the object.
    fn look_for_lag(&mut self, object: &Object<'_>, engine: Engine) {
        self.lags = object.entries.iter().any(|entry| entry.says(Facet::Reads))
            && stale_reads::problems(object).any(|problem| {
                let Solution { answer, steps, .. } = problem.solve(engine, self.budget.for_trial());
                self.budget.searched(steps);
                answer == Answer::Linearizable
            });
    }

    /// Checks the history once for each kind of observation, ignoring every `other` for which `is_ignored(kind, other)`
    /// holds. Returns the results in the order of `FACETS`. Each check may use a fraction of the remaining budget.
    fn judge_each(
        &mut self,
        object: &Object<'_>,
        engine: Engine,
        is_ignored: impl Fn(Facet, Facet) -> bool + Sync,
    ) -> [Validity; 3] {
        let part = self.budget.for_trial();
        let judged = in_parallel(FACETS.iter(), |&sort| {
            let (ignored, kept): (Vec<Facet>, Vec<Facet>) =
                FACETS.iter().partition(|&&other| is_ignored(sort, other));
            if !object.entries.iter().any(|entry| kept.iter().any(|&sort| entry.says(sort))) {
                return (Validity::Valid, 0);
            }
            let Solution { answer, steps, .. } = Problem::without(object, &ignored).0.solve(engine, part);
            (validity(answer), steps)
        });
        judged.iter().for_each(|&(_, steps)| self.budget.searched(steps));
        [0, 1, 2].map(|at| judged[at].0)
    }

    /// Builds the counterexample for a violation detected `at` this moment, and picks the observation to blame: one of
    /// kind `sort`, if the counterexample depends on one. `recorded` is the object before any exclusion. `None` if this
    /// is not the first finding and its certificate could not be made irreducible.
    fn finding(
        &mut self,
        (recorded, object): (&Object<'_>, &Object<'_>),
        at: Moment,
        solution: &Solution,
        engine: Engine,
        sort: Facet,
    ) -> Option<Classified> {
        let mut history = Weakening::new(object);
        let (certificate, steps) =
            certificate::find(&mut history, at, solution, engine, self.budget.for_next_proof());
        self.budget.shrank(steps);
        // The first certificate is always reported. A later one must be irreducible: if its budget ran out, it may contain
        // every operation, and be too large to read or to describe in time.
        if !certificate.irreducible && !self.denied.is_empty() {
            return None;
        }
        // A *cure* is a single observation without which the certificate has an order.
        let mut cures = Vec::new();
        for &member in certificate.members.iter().take(SUSPECTS) {
            for facet in { FACETS }.into_iter().filter(|&facet| object.entries[member].says(facet)) {
                let problem = history.problem_without(&certificate.members, (member, facet));
                let Solution { answer, steps, .. } = problem.solve(engine, self.budget.for_next_proof());
                self.budget.shrank(steps);
                cures.extend(matches!(answer, Answer::Linearizable).then_some((member, facet)));
            }
        }
        Some(classify::finding(recorded, &history, &certificate, &cures, sort, self.lags))
    }

    /// Looks for a stale read that came before the rollback that `rollback` reports. The caller must report it first,
    /// because excluding the undone writes would hide it. `None` if there is none, or the finding is no rollback of
    /// writes that had been read.
    fn hidden_stale_read(
        &mut self,
        rollback: &Classified,
        (recorded, object): (&Object<'_>, &Object<'_>),
        engine: Engine,
    ) -> Option<Classified> {
        let mut end = rollback.last_witness?;
        let mut earlier = object.clone();
        for _ in 0..NESTED_ROLLBACKS {
            earlier.entries.retain(|entry| entry.call <= end || !entry.says(Facet::Reads));
            let solution =
                self.solve(&earlier, &[Facet::Conditions, Facet::Images], engine, self.budget.for_trial());
            let Answer::Not { at } = solution.answer else { return None };

            let found = self.finding((recorded, &earlier), at, &solution, engine, Facet::Reads)?;
            if found.finding.name() == STALE_READ {
                return Some(found);
            }
            end = found.last_witness?;
        }
        None
    }

    /// Marks as invalid, in the order of `FACETS`, the kinds of observation to blame: those that are invalid `alone`;
    /// otherwise those in an invalid pair; otherwise all.
    fn facets(&mut self, object: &Object<'_>, alone: [Validity; 3], engine: Engine) -> [Validity; 3] {
        if alone.into_iter().any(is_refuted) {
            return alone;
        }
        let pairs = self.judge_each(object, engine, |sort, other| other == sort);
        match pairs.map(is_refuted) {
            [false, false, false] => [Validity::Invalid; 3],
            [no_reads, no_conditions, no_images] => {
                let wrong = [no_conditions || no_images, no_reads || no_images, no_reads || no_conditions];
                wrong.map(|is_wrong| if is_wrong { Validity::Invalid } else { Validity::Valid })
            }
        }
    }
}

fn is_refuted(answer: Validity) -> bool {
    answer == Validity::Invalid
}

fn validity(answer: Answer) -> Validity {
    match answer {
        Answer::Linearizable => Validity::Valid,
        Answer::Not { .. } => Validity::Invalid,
        Answer::Unknown { .. } => Validity::Unknown,
    }
}
