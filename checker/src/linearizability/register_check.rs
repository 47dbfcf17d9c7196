//! One item, judged to the end.
//!
//! A history that is refuted may hold more than one fault, and who knows of one (`--allow`) must not miss the next. So
//! after each finding the observation that it denies is [set aside](super::register::exclusion), and what is left is judged again,
//! until it can be explained. Each finding is a refutation in its own right.
//!
//! Which observation is it that is wrong, where two contradict each other? First each sort is judged by itself: what
//! was read, how conditions came out, and the images, each together with the writes that were acknowledged. A sort that
//! can be explained by itself is believed before one that cannot; of equals, reads before conditions before images. So
//! the item is judged in three stages, with one sort more in each, and what is found in a stage denies an observation
//! of the sort that came with it: without that, all could be explained. Where each sort by itself is right and only
//! together they are not, this key does not tell which is wrong. Others may ([`judge_all`]).
//!
//! Unless other keys point at conditions or images, reads come last if [stale reads](super::register::stale_reads) explain everything, since
//! that is the mildest cause.
//!
//! A server may be wrong in every answer of a sort. Then [`Remainder`] excludes many at once. What comes after the first
//! finding has a small budget of its own ([`GOING_ON`]).

use super::counterexample::certificate;
use super::counterexample::classify::{self, Classified, Denied};
use super::counterexample::minimise::Core;
use super::counterexample::remainder::{MOST, Remainder};
use super::counterexample::weaken::Weakening;
use super::general::{Answer, END, Exhausted, Limits};
use super::merge::{Apart, ObjectReport, Observed};
use super::register::object::Object;
use super::register::problem::Problem;
use super::register::solve::{Engine, Solution};
use super::register::stale_reads;
use crate::collections::parallel::in_parallel;
use crate::history::{Moment, Operation};
use crate::verdict::{Facet, Validity};

/// Steps for each operation of an item that all searches after the first one may take together. Where that is not
/// enough, what is left beside the findings is undecided; but nobody waits for a violation that was found.
const GOING_ON: u64 = 1_000;

/// So many steps they may take in any case.
const LEAST: u64 = 100_000;

/// To judge one sort of observation by itself may cost such a part of what is left of the budget.
const SORT_SHARE: u64 = 8;

/// And no more steps than this, or than so many for each operation: it only tells which sort is wrong, and a million operations are
/// judged in less than a second.
const SORT_MOST: u64 = 2_000_000;
/// See [`SORT_MOST`].
const SORT_EACH: u64 = 2;

/// Of so many members of a certificate it is asked whether it is their observation that is wrong.
const SUSPECTS: usize = 8;

/// The sorts of observation by which a history is judged apart, those first that are believed first.
const FACETS: [Facet; 3] = [Facet::Reads, Facet::Conditions, Facet::Images];

/// Judges all items of a history, each within its limits.
///
/// Where only sorts of observation together are refuted on a key, nothing there says which of them is wrong. If but one
/// sort is refuted by itself on other keys, that one is suspected, and such keys are judged once more.
pub(crate) fn judge_all(
    objects: &[Object<'_>],
    engine: Engine,
    limits: impl Fn(&Object<'_>) -> Limits + Sync,
) -> Vec<ObjectReport> {
    let mut findings = in_parallel(objects.iter(), |object| judge(object, engine, limits(object), None));
    let wrong = |finding: &ObjectReport| {
        finding.apart.as_ref().map_or([false; 3], |apart| apart.alone.map(is_refuted))
    };
    let is_wrong = |&sort: &usize| findings.iter().any(|finding| wrong(finding)[sort]);
    let refuted: Vec<usize> = (0..FACETS.len()).filter(is_wrong).collect();
    let [suspected] = refuted[..] else { return findings };
    let suspected = FACETS[suspected];
    let is_open = |finding: &ObjectReport| !finding.findings.is_empty() && wrong(finding) == [false; 3];
    let open: Vec<usize> = (0..objects.len()).filter(|&at| is_open(&findings[at])).collect();
    let again =
        in_parallel(open.iter(), |&at| judge(&objects[at], engine, limits(&objects[at]), Some(suspected)));
    for (at, finding) in open.into_iter().zip(again) {
        findings[at] = finding;
    }
    findings
}

/// Judges one item. One sort of observation may be suspected.
fn judge(object: &Object<'_>, engine: Engine, limits: Limits, suspected: Option<Facet>) -> ObjectReport {
    let mut course = Course::new(limits, object.entries.len());
    let mut remainder = Remainder::new(object);
    let whole = course.solve(object, &[], engine);
    let mut rest = whole.answer;
    let mut whole = Some(whole);
    let mut alone = [validity(rest); 3];
    let (mut sorts, mut stages) = (FACETS, 0..0);
    if matches!(rest, Answer::Not { .. }) {
        alone = course.judge_each(object, engine, |sort, other| other != sort);
        let are_writes_right = alone[1..].iter().all(|&sort| !is_refuted(sort));
        if are_writes_right && suspected.is_none_or(|sort| sort == Facet::Reads) {
            course.look_for_lag(object, engine);
        }
        let mut order = [0, 1, 2].map(|at| {
            let is_stale = course.lags && FACETS[at] == Facet::Reads;
            (is_stale, alone[at] != Validity::Valid, Some(FACETS[at]) == suspected, at)
        });
        order.sort_unstable();
        sorts = order.map(|(.., at)| FACETS[at]);
        // Of the first stage it is known whether there is anything to find.
        let (_, is_refuted, ..) = order[0];
        stages = usize::from(!is_refuted)..FACETS.len();
    }
    'stages: for stage in stages {
        let untold = &sorts[stage + 1..];
        loop {
            // So it is of the last one, before anything was set aside.
            let known = whole.take_if(|_| untold.is_empty() && remainder.is_whole());
            let solution = known.unwrap_or_else(|| course.solve(&remainder.left, untold, engine));
            rest = solution.answer;
            let Answer::Not { at } = rest else { break };
            let Some(found) = course.finding((object, &remainder.left), at, &solution, engine, sorts[stage])
            else {
                rest = undecided(at);
                break 'stages;
            };
            for &Denied { op, facet } in &found.excluded {
                // An operation that is still open has observed nothing; but only a condition says what it does.
                let Operation { call, ret, .. } = object.ops[op];
                course.same_until(if facet == Facet::Conditions { Some(call) } else { ret });
            }
            course.denies(found.denied.facet);
            remainder.add(found);
        }
    }
    let unchecked = remainder.unchecked;
    let (findings, left) = remainder.finish();
    let apart = Apart {
        alone,
        facets: match findings.is_empty() {
            true => alone,
            false => blamed(course.facets(object, alone, engine), suspected),
        },
        observed: Observed::of(object),
        left: Observed::of(&left),
        unchecked,
    };
    let Course { same_until, steps, certificate_steps, .. } = course;
    ObjectReport { rest, findings, same_until, apart: Some(apart), steps, certificate_steps }
}

/// Of the sorts of observation that are wrong, the one that is suspected, if it is among them: other keys show that it is,
/// and nothing that the others are.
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

/// What judging an object has cost, and denied.
pub(crate) struct Course {
    /// What the first search for an order may cost, and the first for a certificate.
    limits: Limits,
    /// What is left for all other searches for an order, in steps.
    to_order: u64,
    /// The same for certificates.
    to_prove: u64,
    /// The steps of the searches for an order.
    pub(crate) steps: u64,
    /// The steps of the searches for certificates.
    pub(crate) certificate_steps: u64,
    /// What each finding denied.
    denied: Vec<Facet>,
    /// Whether stale reads explain everything.
    lags: bool,
    /// What had ended before this moment is as it was, whatever was denied.
    pub(crate) same_until: Option<Moment>,
}

impl Course {
    /// For an object of so many operations.
    pub(crate) fn new(limits: Limits, operations: usize) -> Self {
        let later = limits.steps.min((GOING_ON * operations as u64).max(LEAST));
        Self {
            limits,
            to_order: later,
            to_prove: later,
            steps: 0,
            certificate_steps: 0,
            denied: Vec::new(),
            lags: false,
            same_until: Some(END),
        }
    }

    /// What the next search for an order may cost.
    pub(crate) fn to_order(&self) -> Limits {
        if self.steps == 0 { self.limits } else { Limits { steps: self.to_order, ..self.limits } }
    }

    /// What the next search for a certificate may cost.
    pub(crate) fn to_prove(&self) -> Limits {
        if self.denied.is_empty() { self.limits } else { Limits { steps: self.to_prove, ..self.limits } }
    }

    /// Counts a search for an order.
    pub(crate) fn ordered(&mut self, steps: u64) {
        if self.steps > 0 {
            self.to_order = self.to_order.saturating_sub(steps);
        }
        self.steps += steps;
    }

    /// Counts a search for a certificate.
    pub(crate) fn proved(&mut self, steps: u64) {
        if !self.denied.is_empty() {
            self.to_prove = self.to_prove.saturating_sub(steps);
        }
        self.certificate_steps += steps;
    }

    /// Whether a finding can be made of a certificate. The first one is in any case; a later one whose budget ended early
    /// may have all operations as members, which nobody could read, or even put into words in time.
    pub(crate) fn is_worth_telling(&self, certificate: &Core) -> bool {
        certificate.irreducible || self.denied.is_empty()
    }

    /// Notes that a finding denied an observation of this sort. Whether all that are left of it are to be set aside.
    pub(crate) fn denies(&mut self, facet: Facet) -> bool {
        self.denied.push(facet);
        let is_enough = self.denied.iter().filter(|&&denied| denied == facet).count() == MOST;
        self.same_until = self.same_until.filter(|_| !is_enough);
        is_enough
    }

    /// Notes that what is set aside changes nothing for what had ended before the event at this position. None: it may
    /// change anything.
    pub(crate) fn same_until(&mut self, position: Option<usize>) {
        self.same_until = self.same_until.zip(position).map(|(before, now)| before.min(Moment::of(now)));
    }

    /// Looks for an order, with these sorts of observation untold.
    fn solve(&mut self, object: &Object<'_>, untold: &[Facet], engine: Engine) -> Solution {
        let (problem, places) = Problem::without(object, untold);
        let mut solution = problem.solve(engine, self.to_order());
        self.ordered(solution.steps);
        solution.suspects.iter_mut().for_each(|job| *job = places[*job]);
        solution
    }

    /// What a search may cost that only tells which sort is wrong.
    fn to_blame(&self, object: &Object<'_>) -> Limits {
        let most = (SORT_EACH * object.entries.len() as u64).max(SORT_MOST);
        Limits { steps: (self.to_order / SORT_SHARE).min(most), ..self.limits }
    }

    /// Finds out whether the object [lags](Self::lags).
    fn look_for_lag(&mut self, object: &Object<'_>, engine: Engine) {
        self.lags = object.entries.iter().any(|entry| entry.says(Facet::Reads))
            && stale_reads::problems(object).any(|problem| {
                let Solution { answer, steps, .. } = problem.solve(engine, self.to_blame(object));
                self.ordered(steps);
                answer == Answer::Linearizable
            });
    }

    /// Judges the history three times: for each sort of observation without those that `is_untold` beside it. To know which sort is
    /// wrong is worth a part of what is left of the budget.
    fn judge_each(
        &mut self,
        object: &Object<'_>,
        engine: Engine,
        is_untold: impl Fn(Facet, Facet) -> bool + Sync,
    ) -> [Validity; 3] {
        let part = self.to_blame(object);
        let judged = in_parallel(FACETS.iter(), |&sort| {
            let (untold, told): (Vec<Facet>, Vec<Facet>) =
                FACETS.iter().partition(|&&other| is_untold(sort, other));
            if !object.entries.iter().any(|entry| told.iter().any(|&sort| entry.says(sort))) {
                return (Validity::Valid, 0);
            }
            let Solution { answer, steps, .. } = Problem::without(object, &untold).0.solve(engine, part);
            (validity(answer), steps)
        });
        judged.iter().for_each(|&(_, steps)| self.ordered(steps));
        [0, 1, 2].map(|at| judged[at].0)
    }

    /// The proof that there is no order, which was found out `at` this moment, and what it denies: an observation of
    /// this sort, if it proves nothing without one.
    fn finding(
        &mut self,
        (recorded, object): (&Object<'_>, &Object<'_>),
        at: Moment,
        solution: &Solution,
        engine: Engine,
        sort: Facet,
    ) -> Option<Classified> {
        let mut history = Weakening::new(object);
        let (certificate, steps) = certificate::find(&mut history, at, solution, engine, self.to_prove());
        self.proved(steps);
        if !self.is_worth_telling(&certificate) {
            return None;
        }
        let mut cures = Vec::new();
        for &member in certificate.members.iter().take(SUSPECTS) {
            for facet in { FACETS }.into_iter().filter(|&facet| object.entries[member].says(facet)) {
                let problem = history.problem_without(&certificate.members, (member, facet));
                let Solution { answer, steps, .. } = problem.solve(engine, self.to_prove());
                self.proved(steps);
                cures.extend(matches!(answer, Answer::Linearizable).then_some((member, facet)));
            }
        }
        Some(classify::finding(recorded, &history, &certificate, &cures, sort, self.lags))
    }

    /// Which sorts of observation are wrong: those that are refuted `alone`; where there is none, those that two
    /// together are.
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

/// The answer where the budget ended with a violation in sight that cannot be told.
pub(crate) fn undecided(at: Moment) -> Answer {
    Answer::Unknown { from: Moment::START, to: at, why: Exhausted::Steps }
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
