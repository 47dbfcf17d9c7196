//! Searches for the fewest and simplest requests that still show a mismatch on the live server.
//!
//! It first tries the model's own suggestion, and then the whole round. From the first that works it removes requests and
//! simplifies them, one step at a time, until no step works or the budget ends. The session sends each trial to its emptied
//! tables as ordinary operations, so the caps apply and the check sees them.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use growler_checker::internal::api::{
    Call, Change, Database, Get, Item, Kind, Mismatch, Request, Search, Signature, Text, Write,
};

use super::grammar::numbered;
use super::simplify;

pub(super) type Sequence = Vec<Arc<Request>>;

/// The time for one mismatch.
const TIME: Duration = Duration::from_secs(15);

/// Requests that are simplified one by one.
const SHORT: usize = 8;

pub(super) struct Shrinker {
    /// The index of the operation that had the mismatch.
    pub(super) op: u64,
    pub(super) original: Signature,
    pub(super) trials: u32,
    ends: Duration,
    /// The last trial that showed it, up to the request that did.
    best: Option<(Sequence, Box<Mismatch>)>,
    /// Trials that come before the steps from `best`, the next one last.
    proposals: Vec<Sequence>,
    /// The steps from `best`, and the next to try. Continuing from there keeps a pass linear.
    steps: Vec<Sequence>,
    cursor: usize,
    tried: HashSet<Sequence>,
    is_finished: bool,
}

impl Shrinker {
    pub(super) fn new(op: u64, mismatch: &Mismatch, round: &[Arc<Request>], now: Duration) -> Self {
        let once = |request: &Arc<Request>| match &request.call {
            Call::Search(search) if search.rounds > 1 => {
                Arc::new(Request { call: Call::Search(Search { rounds: 1, ..search.clone() }), ..**request })
            }
            _ => Arc::clone(request),
        };
        let proposals = [round, &mismatch.sequence[..]].map(|requests| requests.iter().map(once).collect());
        Self {
            op,
            original: Signature::of(mismatch),
            trials: 0,
            ends: now + TIME,
            best: None,
            proposals: proposals.into(),
            steps: Vec::new(),
            cursor: 0,
            tried: HashSet::new(),
            is_finished: false,
        }
    }

    /// Warnings get few trials: a lenient server has dozens.
    fn budget(&self) -> u32 {
        match self.original.kind {
            Kind::ValidRequestRejected | Kind::WrongErrorType(None) => 30,
            kind if kind.is_violation() => 200,
            _ => 6,
        }
    }

    /// The next trial, which is one that the session `can_send`.
    pub(super) fn next(
        &mut self,
        database: &Database,
        now: Duration,
        can_send: impl Fn(&Request) -> bool,
    ) -> Option<Sequence> {
        let is_new = |trial: &Sequence| {
            !trial.is_empty() && !self.tried.contains(trial) && trial.iter().all(|request| can_send(request))
        };
        if self.is_finished {
            return None;
        }
        let mut next = None;
        if self.trials < self.budget() && now < self.ends {
            next = std::iter::from_fn(|| self.proposals.pop()).find(is_new).or_else(|| {
                let (before, after) = (0..self.cursor.min(self.steps.len()), self.cursor..self.steps.len());
                self.cursor = after.chain(before).find(|at| is_new(&self.steps[*at]))?;
                Some(self.steps[self.cursor].clone())
            });
        }
        self.is_finished = next.is_none();
        let next =
            next.or_else(|| self.completed(database).filter(|trial| trial.iter().all(|one| can_send(one))))?;
        self.tried.insert(next.clone());
        self.trials += 1;
        Some(self.rekeyed(database, next, (self.op as usize * 256 + self.trials as usize) * 64))
    }

    /// These requests of the current trial showed the mismatch.
    pub(super) fn reproduced(&mut self, database: &Database, requests: Sequence, mismatch: Box<Mismatch>) {
        let requests = self.rekeyed(database, requests, 0);
        self.steps = steps(database, &requests, mismatch.kind);
        self.tried.insert(requests.clone());
        self.proposals.clear();
        if mismatch.sequence.len() < requests.len() {
            self.proposals.push(self.rekeyed(database, mismatch.sequence.clone(), 0));
        }
        self.best = Some((requests, mismatch));
    }

    /// Gives a trial of a stream its own partition keys, numbered from `first`. Deleting an item does not delete its records.
    fn rekeyed(&self, database: &Database, mut requests: Sequence, first: usize) -> Sequence {
        let mut known = Vec::new();
        let mut rekey = |table: &Text, key: &mut Item| {
            let partition = &database.table(table)?.schema.key.partition;
            let value = key.get_mut(&partition.name).filter(|value| value.kind() == partition.kind)?;
            let at = known.iter().position(|one| *one == value.canonical()).unwrap_or(known.len());
            known.extend((at == known.len()).then(|| value.canonical()));
            *value = numbered(partition.kind, first + at);
            Some(())
        };
        for request in requests.iter_mut().filter(|_| self.original.kind == Kind::WrongStreamContent) {
            match &mut Arc::make_mut(request).call {
                Call::Write(Write { table, key, .. }) | Call::Get(Get { table, key, .. }) => {
                    _ = rekey(table, key);
                }
                Call::BatchWrite(writes) | Call::TransactWrite(writes) => {
                    writes.iter_mut().for_each(|write| _ = rekey(&write.table, &mut write.key));
                }
                _ => {}
            }
        }
        requests
    }

    /// What it shrank to, if it recurred at all.
    pub(super) fn result(&self) -> Option<Signature> {
        self.best.as_ref().map(|(_, mismatch)| Signature::of(mismatch))
    }

    /// The best trial with a put of an item that it returned and never wrote. A server may remember such a key from earlier
    /// trials, and the counterexample must work in a new table.
    fn completed(&self, database: &Database) -> Option<Sequence> {
        let (requests, mismatch) = self.best.as_ref()?;
        let schema = &database.table(requests.last()?.tables().next()?)?.schema;
        let actual = &mismatch.difference.actual;
        let items = actual.as_array().map_or(std::slice::from_ref(actual), Vec::as_slice);
        let keys = items
            .iter()
            .filter_map(|item| Some(schema.key.extract(&serde_json::from_value(item.clone()).ok()?)));
        let is_written =
            |key: &Item| requests.iter().flat_map(|one| one.writes()).any(|one| one.canonical_key() == *key);
        let key =
            keys.filter(|key| key.len() == schema.key.attributes().count()).find(|key| !is_written(key))?;
        let put: Arc<Request> =
            Arc::new(Call::Write(Write::new(&schema.name, key, Change::Put(Item::new()))).into());
        database
            .invalidity(&put)
            .is_none()
            .then(|| [put].into_iter().chain(requests.iter().cloned()).collect())
    }
}

/// The sequences that are one step simpler.
fn steps(database: &Database, requests: &[Arc<Request>], kind: Kind) -> Vec<Sequence> {
    let Some((last, rest)) = requests.split_last() else { return Vec::new() };
    let mut steps = Vec::new();
    if kind.is_violation() && kind != Kind::WrongStreamContent {
        steps.extend(plain_endings(rest, last).into_iter().map(|ending| [rest, &ending].concat()));
    }
    let mut length = rest.len().next_power_of_two();
    while length > 0 {
        let without = |from: usize| [&rest[..from], &requests[rest.len().min(from + length)..]].concat();
        steps.extend((0..rest.len()).step_by(length).map(without));
        length /= 2;
    }
    // A long round is cut down first.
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
