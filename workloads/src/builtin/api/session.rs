//! One client of the workload `api`: rounds of generated requests on its own tables, and the trials that shrink a mismatch.
//!
//! It runs the model as it goes, only to choose its next request. The check replays the history and decides.
//!
//! A round starts with empty tables. Most rounds read each write back at once, so that a wrong item points to one write. At
//! its end the session compares the tables and their indexes, deletes the items, and drains the streams. It never writes a key
//! that had an indeterminate write. It also leaves a key alone while its index entry is late, so that a lost update of the
//! index still shows at the end of the run.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use growler_checker::internal::api::{
    CONFIRMATIONS, Call, Causes, Change, Database, Deadline, Features, Get, Item, IteratorType, Kind,
    Mismatch, Outcome, Poll, Recorded, Request, Schema, Search, Signature, Table, Text, Trial, Verdict,
    Write,
};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::grammar::Round;
use super::shrinker::{Sequence, Shrinker};

/// How long an index or stream gets to catch up during the load. Within these bounds it is a few times the longest lag so far.
const PATIENCE: [Duration; 2] = [Duration::from_millis(300), Duration::from_secs(5)];

/// The longest pause between two reads of an index or stream that lags.
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// How long after the load a new mismatch is still shrunk.
const LATE_SHRINKING: Duration = Duration::from_secs(10);

/// Attempts at a request that the server fails for a passing reason.
const ATTEMPTS: u32 = 4;

/// Keys of a table that are left alone because an index lags.
const PARKED_MAX: usize = 8;

/// What all sessions have learned about the server.
#[derive(Default)]
pub(super) struct Knowledge {
    causes: Causes,
    /// Features that only ever got server errors.
    pub(super) crashing: Vec<Features>,
}

/// The end of the load.
#[derive(Debug, Clone, Copy)]
pub(super) struct Ending {
    pub(super) began: Duration,
    /// When indexes and streams must have caught up.
    pub(super) due: Duration,
    pub(super) deadline: Deadline,
}

enum Phase {
    /// With so many requests to go.
    Round(Box<Round>, usize),
    /// The queue compares the tables with the model. The deletes follow.
    Comparing,
    Emptying,
    /// The queue holds this trial, which began with this operation.
    Trial(Sequence, Option<u64>),
    Final,
}

/// A request, until it has a verdict.
struct Step {
    request: Arc<Request>,
    /// Its place in a trial.
    trial: Option<Trial>,
    attempts: u32,
    /// When it was first sent.
    since: Option<Duration>,
    /// The keys that lagged before then, and are not waited for again.
    parked: Vec<Item>,
}

impl<T: Into<Arc<Request>>> From<T> for Step {
    fn from(request: T) -> Self {
        Self { request: request.into(), trial: None, attempts: 0, since: None, parked: Vec::new() }
    }
}

impl Step {
    /// Its place in [`Session::lags`].
    fn lag(&self) -> usize {
        usize::from(matches!(self.request.call, Call::Poll(_)))
    }
}

fn scan(table: &Text) -> Request {
    Call::Search(Search::scan(table)).into()
}

fn poll(table: &Table) -> Option<Request> {
    let name = table.schema.name.clone();
    table.schema.stream.map(|_| Call::Poll(Poll { table: name, ..Poll::default() }).into())
}

pub(super) struct Session {
    database: Database,
    rng: ChaCha8Rng,
    /// The tables that work.
    tables: Vec<Text>,
    /// Those that the current round or shrinker may have written.
    used: Vec<Text>,
    phase: Phase,
    queue: VecDeque<Step>,
    pub(super) is_busy: bool,
    /// It sends nothing before this time.
    pub(super) resumes: Duration,
    /// The requests of the current round.
    log: Sequence,
    shrinker: Option<Shrinker>,
    reads_back: bool,
    /// Whether the server supports reading streams.
    has_streams: bool,
    /// The longest that a global index, and a stream, took to catch up. None before one has.
    lags: [Option<Duration>; 2],
}

impl Session {
    pub(super) fn new(schemas: &[Schema], seed: u64) -> Self {
        let mut database = Database::default();
        schemas.iter().for_each(|schema| database.create(schema));
        Self {
            database,
            rng: ChaCha8Rng::seed_from_u64(seed),
            tables: schemas.iter().map(|schema| schema.name.clone()).collect(),
            used: Vec::new(),
            phase: Phase::Emptying,
            queue: VecDeque::new(),
            is_busy: false,
            resumes: Duration::ZERO,
            log: Vec::new(),
            shrinker: None,
            reads_back: true,
            has_streams: true,
            lags: [None; 2],
        }
    }

    /// Its next request. None if it has finished.
    pub(super) fn next(
        &mut self,
        now: Duration,
        ending: Option<Ending>,
        knowledge: &mut Knowledge,
    ) -> Option<Recorded> {
        loop {
            let is_trial = matches!(self.phase, Phase::Trial(..));
            let stale = self
                .database
                .tables()
                .find(|table| table.is_stale() && self.tables.contains(&table.schema.name));
            if let Some(scan) = stale.filter(|_| !is_trial).map(|table| scan(&table.schema.name))
                && self.queue.front().is_none_or(|step| *step.request != scan)
            {
                self.queue.push_front(scan.into());
            }
            match self.queue.front().map(|step| self.can_send(&step.request)) {
                Some(true) => break,
                Some(false) if is_trial => self.queue.clear(),
                Some(false) => drop(self.queue.pop_front()),
                None if matches!(self.phase, Phase::Final) || self.tables.is_empty() => return None,
                None => self.advance(now, ending, knowledge),
            }
        }
        let step = self.queue.front_mut()?;
        if step.since.is_none() {
            step.since = Some(now);
            let table = step.request.tables().next().and_then(|name| self.database.table(name));
            step.parked.extend(table.into_iter().flat_map(Table::lagging).cloned());
            self.log.extend(
                matches!(self.phase, Phase::Round(..) | Phase::Comparing).then(|| Arc::clone(&step.request)),
            );
        }
        self.is_busy = true;
        Some(Recorded { request: Arc::clone(&step.request), trial: step.trial })
    }

    fn is_writable(table: &Table, key: &Item) -> bool {
        let is_parked =
            table.lagging().any(|lagging| lagging == key) && table.lagging().count() <= PARKED_MAX;
        !table.is_frozen(key) && !is_parked
    }

    fn can_send(&self, request: &Request) -> bool {
        let is_retired = |name: &Text| self.database.table(name).is_some() && !self.tables.contains(name);
        let is_writable = |write: &Write| {
            self.database
                .table(&write.table)
                .is_none_or(|table| Self::is_writable(table, &write.canonical_key()))
        };
        !request.tables().any(is_retired)
            && request.writes().iter().all(is_writable)
            && (self.has_streams || !matches!(request.call, Call::Poll(_)))
    }

    fn used(&self) -> impl Iterator<Item = &Table> {
        self.used.iter().filter_map(|name| self.database.table(name))
    }

    /// Fills the empty queue, or moves to the next phase.
    fn advance(&mut self, now: Duration, ending: Option<Ending>, knowledge: &mut Knowledge) {
        match self.phase {
            Phase::Round(_, 1..) if ending.is_none() => self.generate(knowledge),
            Phase::Round(..) if ending.is_some() => self.begin_final_reads(),
            Phase::Round(..) => self.compare(true),
            Phase::Comparing | Phase::Trial(..) => self.empty(),
            Phase::Emptying | Phase::Final => {
                if self.begin_trial(now, knowledge) {
                } else if ending.is_some() {
                    self.begin_final_reads();
                } else {
                    self.begin_round();
                }
            }
        }
    }

    fn begin_round(&mut self) {
        let mut round = Round::new(self.rng.random());
        let first = round.below(self.tables.len());
        let count = if round.chance(35) { 2 } else { 1 };
        self.used =
            self.tables.iter().cycle().skip(first).take(count.min(self.tables.len())).cloned().collect();
        for table in self.used.iter().filter_map(|name| self.database.table(name)) {
            round.add_table(&table.schema, |key| Self::is_writable(table, key));
        }
        let keys = round
            .pools
            .iter()
            .flat_map(|pool| pool.keys.iter().map(|key| (Arc::clone(&pool.schema), key.clone())));
        for (schema, key) in keys.collect::<Vec<_>>() {
            if round.chance(80) {
                let put = Write::new(&schema.name, key, Change::Put(round.attributes(&schema)));
                self.queue.push_back(Request::from(Call::Write(put)).into());
            }
        }
        self.queue.extend(self.used.iter().map(|table| Step::from(scan(table))));
        self.log.clear();
        self.reads_back = round.chance(80);
        let length = 15 + round.below(30);
        self.phase = Phase::Round(Box::new(round), length);
    }

    /// Draws a request. It mostly avoids those that would show a known defect again, and hide the next.
    fn generate(&mut self, knowledge: &Knowledge) {
        let Phase::Round(round, left) = &mut self.phase else { return };
        *left -= 1;
        let database = &self.database;
        let request = round.request(&|table, key| database.table(table)?.item(key));
        if !knowledge.causes.is_empty() || !knowledge.crashing.is_empty() {
            let features = Features::of(&request);
            let is_known = knowledge.causes.expects(features, database.invalidity(&request))
                || knowledge.crashing.iter().any(|crashing| features.includes(*crashing));
            if is_known && round.chance(98) {
                return;
            }
        }
        let mut checks: Vec<Request> = match request.writes() {
            _ if !self.reads_back => Vec::new(),
            [write] if database.invalidity(&request).is_none() => {
                vec![Call::Get(Get::new(&write.table, write.canonical_key())).into()]
            }
            writes => self
                .used
                .iter()
                .filter(|name| writes.iter().any(|one| one.table == **name))
                .map(scan)
                .collect(),
        };
        // LATEST skips what has not been read, and the others need a record to start from.
        if let Call::Poll(Poll { table, .. }) = &request.call {
            self.queue.extend(database.table(table).and_then(poll).map(Step::from));
        }
        checks.insert(0, request);
        self.queue.extend(checks.into_iter().map(Step::from));
    }

    fn comparisons(table: &Table, with_indexes: bool) -> impl Iterator<Item = Request> {
        let indexes = table.schema.indexes.iter().filter(move |index| index.is_global && with_indexes);
        let read = |index: &growler_checker::internal::api::Index| {
            Call::Search(Search {
                index: Some(index.name.clone()),
                rounds: 1,
                ..Search::scan(&table.schema.name)
            })
            .into()
        };
        [scan(&table.schema.name)].into_iter().chain(indexes.map(read))
    }

    fn compare(&mut self, with_indexes: bool) {
        self.queue =
            self.used().flat_map(|table| Self::comparisons(table, with_indexes)).map(Step::from).collect();
        self.phase = Phase::Comparing;
    }

    fn empty(&mut self) {
        let mut requests: Vec<Request> = Vec::new();
        for table in self.used() {
            let delete =
                |key: &Item| Call::Write(Write::new(&table.schema.name, key.clone(), Change::Delete)).into();
            requests.extend(table.deletable().map(delete));
            if self.shrinker.is_none() {
                requests.push(scan(&table.schema.name));
            }
            if self
                .shrinker
                .as_ref()
                .is_none_or(|shrinker| shrinker.original.kind == Kind::WrongStreamContent)
            {
                requests.extend(poll(table));
            }
        }
        self.queue = requests.into_iter().map(Step::from).collect();
        self.phase = Phase::Emptying;
    }

    fn begin_trial(&mut self, now: Duration, knowledge: &mut Knowledge) -> bool {
        let Some(mut shrinker) = self.shrinker.take() else { return false };
        let Some(requests) = shrinker.next(&self.database, now, |request| self.can_send(request)) else {
            shrinker
                .result()
                .into_iter()
                .for_each(|shrunk| _ = knowledge.causes.add(shrinker.original, shrunk));
            self.empty();
            return true;
        };
        let step = |(step, request): (usize, &Arc<Request>)| Step {
            trial: Some(Trial { of: shrinker.op, number: shrinker.trials, step }),
            ..Arc::clone(request).into()
        };
        self.queue = requests.iter().enumerate().map(step).collect();
        for name in requests.iter().flat_map(|request| request.tables()) {
            self.used.extend((self.tables.contains(name) && !self.used.contains(name)).then(|| name.clone()));
        }
        (self.phase, self.shrinker) = (Phase::Trial(requests, None), Some(shrinker));
        true
    }

    fn begin_final_reads(&mut self) {
        self.used.clone_from(&self.tables);
        self.queue = self
            .used()
            .flat_map(|table| Self::comparisons(table, true).chain(poll(table)))
            .map(Step::from)
            .collect();
        self.phase = Phase::Final;
    }

    /// The request in flight, which is operation `op`, has ended.
    pub(super) fn complete(
        &mut self,
        op: u64,
        outcome: &Outcome,
        now: Duration,
        ending: Option<Ending>,
        knowledge: &Knowledge,
    ) {
        self.is_busy = false;
        let Some(mut step) = self.queue.pop_front() else { return };
        if let Phase::Trial(_, start) = &mut self.phase {
            start.get_or_insert(op);
        }
        let verdict = self.database.observe(op, &step.request, outcome);
        step.attempts += 1;
        let again = match verdict {
            Verdict::Mismatch(mismatch) => {
                return self.mismatch(op, &step, mismatch, now, (ending, knowledge));
            }
            Verdict::Lagging => self.wait(&mut step, now, ending),
            Verdict::Suspect => confirm(&mut step),
            Verdict::Unchecked => self.retries(&mut step, outcome, now, ending),
            Verdict::Agrees
                if matches!(step.request.call, Call::Poll(_) | Call::Search(Search { rounds: 1, .. })) =>
            {
                let lag = &mut self.lags[step.lag()];
                *lag = (*lag).max(step.since.map(|since| now.saturating_sub(since)));
                false
            }
            Verdict::Agrees | Verdict::Overdue(_) => false,
        };
        if again {
            self.queue.push_front(step);
        }
    }

    /// Whether to send a request again that was not checked.
    fn retries(&mut self, step: &mut Step, outcome: &Outcome, now: Duration, ending: Option<Ending>) -> bool {
        let stale = step
            .request
            .tables()
            .next()
            .filter(|name| self.database.table(name).is_some_and(Table::is_stale));
        if let Some(name) =
            stale.filter(|name| *step.request == scan(name) && matches!(outcome, Outcome::Response(_)))
        {
            // Its Scan does not end, so the model cannot follow it any more.
            self.tables.retain(|table| table != name);
        }
        if !matches!(outcome, Outcome::Failed) {
            return false;
        }
        match (&self.phase, ending) {
            (Phase::Final, Some(ending)) => now < ending.due || step.attempts < ATTEMPTS,
            (Phase::Round(..), _) => false,
            (Phase::Trial(..), _) if step.attempts >= ATTEMPTS => {
                self.queue.clear();
                false
            }
            _ => step.attempts < ATTEMPTS,
        }
    }

    /// Whether to read a lagging index or stream again.
    fn wait(&mut self, step: &mut Step, now: Duration, ending: Option<Ending>) -> bool {
        let ending = ending.filter(|_| matches!(self.phase, Phase::Final));
        let waited = now.saturating_sub(step.since.unwrap_or(now));
        let table = step.request.tables().next().and_then(|name| self.database.table(name));
        let is_old = matches!(step.request.call, Call::Search(_))
            && table.is_some_and(|table| table.lagging().all(|key| step.parked.contains(key)));
        let patience =
            self.lags[step.lag()].map_or(PATIENCE[1], |lag| (lag * 4).clamp(PATIENCE[0], PATIENCE[1]));
        if ending.is_none() && (waited >= patience || is_old) {
            self.lags[step.lag()] = Some(if is_old { patience / 4 } else { patience / 2 });
            // LATEST would skip the records that are still due.
            let skips = |next: &mut Step| {
                matches!(next.request.call, Call::Poll(Poll { iterator: Some(IteratorType::Latest), .. }))
            };
            self.queue.pop_front_if(skips);
            return false;
        }
        let deadline = ending.filter(|ending| now >= ending.due).map(|ending| ending.deadline);
        match &mut Arc::make_mut(&mut step.request).call {
            Call::Search(search) => search.deadline = deadline,
            Call::Poll(poll) => (poll.iterator, poll.deadline) = (None, deadline),
            _ => {}
        }
        self.resumes = now + (waited / 2).min(PAUSE_MAX);
        true
    }

    fn mismatch(
        &mut self,
        op: u64,
        step: &Step,
        mismatch: Box<Mismatch>,
        now: Duration,
        (ending, knowledge): (Option<Ending>, &Knowledge),
    ) {
        if mismatch.kind == Kind::WrongStreamContent {
            // What it waited for was missing, not late.
            self.lags[1] = Some(Duration::ZERO);
        }
        let is_rejection = matches!(mismatch.kind, Kind::ValidRequestRejected | Kind::MissingTable);
        match &step.request.call {
            Call::Search(search) if is_rejection && step.request.is_plain_read() => {
                return self.tables.retain(|table| *table != search.table);
            }
            Call::Poll(Poll { iterator: None, .. }) if is_rejection => return self.has_streams = false,
            _ => {}
        }
        match (&self.phase, &mut self.shrinker, step.trial) {
            (Phase::Trial(requests, Some(start)), Some(shrinker), Some(trial)) => {
                if mismatch.reproduces(shrinker.original.kind, *start) {
                    shrinker.reproduced(&self.database, requests[..=trial.step].to_vec(), mismatch);
                }
                self.queue.clear();
            }
            (_, None, _) => {
                let is_late = ending.is_some_and(|ending| now >= ending.began + LATE_SHRINKING);
                if !is_late
                    && mismatch.kind != Kind::MissingTable
                    && knowledge.causes.find(Signature::of(&mismatch)).is_none()
                {
                    self.shrinker = Some(Shrinker::new(op, &mismatch, std::mem::take(&mut self.log), now));
                    self.compare(false);
                }
            }
            _ => {}
        }
    }
}

/// Whether to repeat a read that differed from its global index, in enough rounds to rule out lag.
fn confirm(step: &mut Step) -> bool {
    let Call::Search(search) = &mut Arc::make_mut(&mut step.request).call else { return false };
    std::mem::replace(&mut search.rounds, CONFIRMATIONS) < CONFIRMATIONS
}
