//! Confirms a failing case on fresh keys, and searches for the fewest and simplest requests that still fail.
//!
//! First it locates the defect: if the unchanged requests leave a wrong item, a write is to blame, and not the read that
//! showed it. Then it removes and simplifies requests one step at a time, until no step works or the budget ends. A server
//! may have other defects, so a step counts only if the symptom stays the same, and the blamed request keeps what
//! distinguishes it from passing cases.
//!
//! A trial may use keys that were used before, so the result counts only once it is confirmed too. All attempts are ordinary operations, so the caps
//! apply and the check sees them.
//!
//! One case of each group is confirmed, and a violation that recurs is shrunk by up to 200 trials. Warnings and the known
//! failures of a baseline are only confirmed. A mismatch that does not recur stays a violation, with `"reproduced":
//! false` and the requests of its case. There is one such finding for each anomaly name.

use std::collections::HashSet;
use std::sync::Arc;

use growler_checker::api::{
    Call, Database, Ending, Failure, Feature, Features, Get, Kind, Purpose, Request, Search, Write,
};

use super::case::{ApiCase, Scope, reads_across_partitions};
use super::{hazard, placement, simplify};

type Sequence = Vec<Arc<Request>>;

/// Trials for one failure.
const TRIALS_MAX: u32 = 200;
/// Confirmations of one failure that a fault may disturb.
const DISTURBANCES_MAX: u32 = 3;
/// Requests that are simplified one by one.
const SHORT: usize = 8;

/// How far the requests of a failure may be changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Freedom {
    /// The baseline has the failure, so it is only confirmed.
    None,
    /// The failure is a regression. Another request might show a known defect instead, and then fail on the last good release too.
    DropRequests,
    ChangeRequests,
}

pub(super) struct Shrinker {
    freedom: Freedom,
    id: String,
    scope: Scope,
    /// The simplest requests that have failed, and how they did.
    best: Sequence,
    failure: Failure,
    /// The features that tell the case from passing ones.
    distinguishing: Features,
    /// So many of `steps` locate the defect. There are none once a request has been changed.
    locating: usize,
    /// The attempt that is due, and its requests.
    purpose: Purpose,
    current: Sequence,
    is_last: bool,
    /// The steps from `best`, and the next to try. Continuing from there keeps a pass linear.
    steps: Vec<Sequence>,
    cursor: usize,
    tried: HashSet<Sequence>,
    trials: u32,
    disturbances: u32,
}

impl Shrinker {
    /// Warnings and known failures are only confirmed. So are those whose trials would be slow, costly or dangerous.
    pub(super) fn new(case: &ApiCase, failure: &Failure, distinguishing: Features, freedom: Freedom) -> Self {
        let best: Sequence = case.steps.iter().take(failure.step + 1).cloned().map(Arc::new).collect();
        let is_unsuitable = failure.is_at_deadline()
            || failure.has_repeated_page
            || case.is_large()
            || case.probes_stream()
            || case.steps.iter().any(hazard::may_crash);

        Self {
            freedom,
            id: case.id.clone(),
            scope: if placement::uses_whole_tables(case) { Scope::Table } else { Scope::Items },
            current: best.clone(),
            best,
            failure: failure.clone(),
            distinguishing,
            locating: 0,
            purpose: Purpose::Confirmation,
            is_last: freedom == Freedom::None || is_unsuitable || !failure.kind.is_violation(),
            steps: Vec::new(),
            cursor: 0,
            tried: HashSet::new(),
            trials: 0,
            disturbances: 0,
        }
    }

    pub(super) fn purpose(&self) -> Purpose {
        self.purpose
    }

    pub(super) fn failure(&self) -> &Failure {
        &self.failure
    }

    /// What to send next.
    pub(super) fn case(&self) -> ApiCase {
        let steps = self.current.iter().map(|request| Request::clone(request)).collect();
        ApiCase { id: self.id.clone(), scope: self.scope, steps }
    }

    /// Takes the result of the last attempt. Returns whether another is due. `tables` are the logical ones.
    pub(super) fn advance(&mut self, ending: Option<&Ending>, tables: &Database, has_time: bool) -> bool {
        let sound = ending.filter(|ending| !ending.is_disturbed);
        let shown =
            sound.and_then(|ending| ending.failure.as_ref()).filter(|failure| self.is_same_defect(failure));

        if self.purpose != Purpose::Trial {
            if shown.is_none() && sound.is_none_or(|ending| ending.error.is_some()) {
                self.disturbances += 1;
                return self.disturbances < DISTURBANCES_MAX;
            }

            if self.is_last || !has_time || shown.is_none() {
                return false;
            }
        }

        if let Some(failure) = shown {
            self.best = self.current.iter().take(failure.step + 1).cloned().collect();
            self.failure = failure.clone();

            self.tried.insert(self.best.clone());
            self.list_steps(tables);
        }

        self.choose(has_time);
        true
    }

    /// Whether the current requests are the case's own, apart from how they end.
    fn is_unchanged(&self) -> bool {
        self.purpose != Purpose::Trial || self.cursor < self.locating
    }

    fn is_same_defect(&self, failure: &Failure) -> bool {
        if self.is_unchanged() {
            return failure.reproduces(&self.failure);
        }

        if self.freedom == Freedom::DropRequests {
            return failure.has_symptom_of(&self.failure) && failure.features == self.failure.features;
        }

        let mut kept = self.distinguishing;
        if self.failure.kind == Kind::WrongReadResult {
            kept = kept.union(vec![Feature::Query, Feature::Scan].into());
        }
        failure.has_symptom_of(&self.failure)
            && failure.features.includes(kept.intersection(self.failure.features))
    }

    fn list_steps(&mut self, tables: &Database) {
        let kind = self.failure.kind;
        let is_unchanged = self.is_unchanged();
        let may_change = self.freedom == Freedom::ChangeRequests;
        self.steps = if is_unchanged && may_change { locating_steps(&self.best, kind) } else { Vec::new() };
        self.cursor = if is_unchanged { 0 } else { self.cursor - self.locating };
        self.locating = self.steps.len();
        self.steps.extend(shorter_steps(&self.best));
        if may_change {
            self.steps.extend(simpler_steps(tables, &self.best, kind));
        }
    }

    fn choose(&mut self, has_time: bool) {
        let start = self.cursor.min(self.steps.len());
        let next =
            (start..self.steps.len()).chain(0..start).find(|at| self.is_worth_a_trial(&self.steps[*at]));

        if let Some(at) = next.filter(|_| has_time && self.trials < TRIALS_MAX) {
            self.purpose = Purpose::Trial;
            self.current.clone_from(&self.steps[at]);
            self.tried.insert(self.current.clone());
            self.cursor = at;
            self.trials += 1;
        } else {
            self.purpose = if next.is_none() { Purpose::Minimal } else { Purpose::Confirmation };
            self.current.clone_from(&self.best);
            self.is_last = true;
        }
    }

    fn is_worth_a_trial(&self, trial: &Sequence) -> bool {
        let leaves_scope =
            self.scope == Scope::Items && trial.iter().any(|request| reads_across_partitions(request));
        !leaves_scope
            && !self.tried.contains(trial)
            && !trial.iter().any(|request| hazard::may_crash(request))
    }
}

/// The sequences that end otherwise: with a look at the stored items, or with the same look one request earlier.
fn locating_steps(requests: &[Arc<Request>], kind: Kind) -> Vec<Sequence> {
    let Some((last, rest)) = requests.split_last().filter(|_| kind != Kind::WrongStreamContent) else {
        return Vec::new();
    };

    let mut steps =
        Vec::from_iter(plain_endings(rest, last).into_iter().map(|ending| [rest, &ending].concat()));
    if let Some((_, earlier)) = rest.split_last().filter(|_| last.is_plain_read()) {
        steps.push([earlier, std::slice::from_ref(last)].concat());
    }
    steps
}

/// The sequences that lack some of the requests before the last one, the shortest first.
fn shorter_steps(requests: &[Arc<Request>]) -> Vec<Sequence> {
    let Some((_, rest)) = requests.split_last() else { return Vec::new() };
    let mut steps = Vec::new();
    let mut length = rest.len().next_power_of_two();
    while length > 0 {
        let without = |from: usize| [&rest[..from], &requests[rest.len().min(from + length)..]].concat();
        steps.extend((0..rest.len()).step_by(length).map(without));
        length /= 2;
    }
    steps
}

/// The sequences in which one request or one value is simpler.
fn simpler_steps(database: &Database, requests: &[Arc<Request>], kind: Kind) -> Vec<Sequence> {
    let mut steps = Vec::new();
    // A long case is cut down first.
    let is_as_valid = |trial: &Sequence| {
        trial.iter().zip(requests).all(|(new, old)| database.invalidity(new) == database.invalidity(old))
    };
    let substitutions = if requests.len() <= SHORT && kind != Kind::WrongStreamContent {
        simplify::substitutions(requests)
    } else {
        Vec::new()
    };
    for (at, request) in requests.iter().enumerate().rev().take(SHORT) {
        let invalidity = database.invalidity(request);
        let simpler =
            simplify::request(request).into_iter().filter(|one| database.invalidity(one) == invalidity);
        steps.extend(simpler.map(|one| [&requests[..at], &[Arc::new(one)], &requests[at + 1..]].concat()));
    }
    steps.extend(substitutions.into_iter().filter(is_as_valid));
    steps
}

/// Endings that look at the stored items directly. If one works, the defect is in a write, not in the last request's response.
fn plain_endings(rest: &[Arc<Request>], last: &Request) -> Vec<Sequence> {
    let get = |write: &Write| Arc::new(Request::from(Call::Get(Get::new(&write.table, write.key.clone()))));
    let mut endings = Vec::new();
    if !matches!(&last.call, Call::Get(_) if last.is_plain_read()) {
        endings.extend(
            rest.last().into_iter().flat_map(|one| one.writes()).take(4).map(|write| vec![get(write)]),
        );
    }
    if let Some(table) = last.tables().next().filter(|_| !last.is_plain_read()) {
        endings.push(vec![Arc::new(Call::Search(Search::scan(table)).into())]);
    }
    if let Call::Write(write @ Write { returns: Some(_), .. }) = &last.call {
        let silent = Request { call: Call::Write(Write { returns: None, ..write.clone() }), ..*last };
        endings.push(vec![Arc::new(silent), get(write)]);
    }
    endings
}
