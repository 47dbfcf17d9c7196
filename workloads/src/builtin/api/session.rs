//! One client of the workload `api`: rounds of generated requests on its own tables, and the trials that shrink a mismatch.
//!
//! It runs the model as it goes, only to choose its next request. The check replays the history and decides.
//!
//! A round starts with empty tables. Most rounds read each write back at once, so that a wrong item points to one write. At
//! its end the session compares the tables and their indexes, deletes the items, and drains the streams. It never writes a key
//! that had an indeterminate write. It also leaves a key alone while its index entry is late, so that a lost update of the
//! index still shows at the end of the run.

mod completion;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use growler_checker::internal::api::{
    Call, Causes, Change, Condition, Database, Deadline, Features, Get, Index, Item, Kind, Poll, Recorded,
    Request, Schema, Search, Support, Table, Text, Trial, Write,
};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

pub(super) use self::completion::Completed;
use super::grammar::{Round, Toggle};
use super::shrinker::{Sequence, Shrinker};

/// Keys of a table that are left alone because an index lags.
const PARKED_MAX: usize = 8;

/// A table with more items that must not be deleted is scanned only rarely. Otherwise the history would grow quadratically.
const FROZEN_MAX: usize = 40;

/// What all sessions have learned about the server.
#[derive(Default)]
pub(super) struct Knowledge {
    causes: Causes,
    /// A feature that only gets server errors is avoided, since each such write costs its keys.
    pub(super) support: Support,
    has_wrong_stream: bool,
}

/// The end of the load.
#[derive(Debug, Clone, Copy)]
pub(super) struct Ending {
    pub(super) began: Duration,
    /// How long indexes and streams get after a session's last write.
    pub(super) wait: Duration,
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
    /// Indexes and streams must have caught up by this time.
    Final(Duration),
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
    /// Deletes of the keys that were written in another spelling. A server that tells spellings apart would keep those items.
    respelled: Vec<Write>,
    shrinker: Option<Shrinker>,
    reads_back: bool,
    /// Whether the current round reads whole tables and indexes.
    scans: bool,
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
            respelled: Vec::new(),
            shrinker: None,
            reads_back: true,
            scans: true,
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
                .find(|table| table.needs_scan() && self.tables.contains(&table.schema.name));
            if stale.is_some() && is_trial {
                // The model could not check the rest of it.
                self.queue.clear();
                self.phase = Phase::Comparing;
                continue;
            }
            if let Some(scan) = stale.map(|table| scan(&table.schema.name))
                && self.queue.front().is_none_or(|step| *step.request != scan)
            {
                self.queue.push_front(scan.into());
            }
            match self.queue.front().map(|step| self.can_send(&step.request)) {
                Some(true) => break,
                Some(false) if is_trial => self.queue.clear(),
                Some(false) => drop(self.queue.pop_front()),
                None if matches!(self.phase, Phase::Final(_)) || self.tables.is_empty() => return None,
                None => self.advance(now, ending, knowledge),
            }
        }
        let step = self.queue.front_mut()?;
        if step.since.is_none() {
            step.since = Some(now);
            let is_respelled =
                |write: &&Write| write.change != Change::Delete && write.key != write.canonical_key();
            for write in step.request.writes().iter().filter(is_respelled) {
                let delete = Write::new(&write.table, write.key.clone(), Change::Delete);
                self.respelled.extend((!self.respelled.contains(&delete)).then_some(delete));
            }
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
        match (&self.phase, ending) {
            (Phase::Round(_, 1..), None) => self.generate(knowledge),
            (Phase::Round(..), None) => self.compare(true),
            (Phase::Comparing | Phase::Trial(..), _) => self.empty(),
            (Phase::Emptying, _) if self.shrinker.is_some() => self.begin_trial(now, knowledge),
            (_, Some(ending)) => self.begin_final_reads(now.saturating_add(ending.wait)),
            (_, None) => self.begin_round(),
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
        let frozen = self.used().map(Table::frozen).sum::<usize>();
        self.scans = round.below(frozen) < FROZEN_MAX;
        if !self.scans {
            round.set(Toggle::Scans, false);
            round.set(Toggle::Indexes, false);
        }
        self.queue.extend(self.used.iter().filter(|_| self.scans).map(|table| Step::from(scan(table))));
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
        let features = Features::of(&request);
        let is_known = knowledge.support.failing().any(|(failing, _)| features.includes(failing))
            || (!knowledge.causes.is_empty()
                && knowledge.causes.expects(features, database.invalidity(&request)));
        if is_known && round.chance(98) {
            return;
        }
        let mut checks: Vec<Request> = match request.writes() {
            _ if !self.reads_back => Vec::new(),
            writes if !self.scans => writes
                .iter()
                .map(|write| Call::Get(Get::new(&write.table, write.canonical_key())).into())
                .collect(),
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

    fn comparisons(table: &Table, is_thorough: bool) -> impl Iterator<Item = Request> {
        let indexes = table.schema.indexes.iter().filter(move |index| index.is_global && is_thorough);
        // Each comes with an unpaged Scan, so the read itself has small pages.
        let limit = Some(1 + table.items().count() as u32 / 4);
        let read = move |index: &Index| {
            Call::Search(Search {
                index: Some(index.name.clone()),
                rounds: 1,
                limit,
                ..Search::scan(&table.schema.name)
            })
            .into()
        };
        // A Scan has no order.
        let (name, partition) = (&table.schema.name, &table.schema.key.partition.name);
        let first = table.items().next().filter(|_| is_thorough && table.schema.key.sort.is_some());
        let key = first
            .and_then(|item| item.get(partition))
            .map(|value| Condition::equals(partition, value.clone()));
        let query = key.map(|key| Call::Search(Search { key: vec![key], ..Search::scan(name) }).into());
        [scan(name)].into_iter().chain(query).chain(indexes.map(read))
    }

    fn compare(&mut self, is_thorough: bool) {
        self.queue = self
            .used()
            .filter(|_| self.scans)
            .flat_map(|table| Self::comparisons(table, is_thorough))
            .map(Step::from)
            .collect();
        self.phase = Phase::Comparing;
    }

    fn empty(&mut self) {
        let mut requests: Vec<Request> =
            self.respelled.drain(..).map(|delete| Call::Write(delete).into()).collect();
        requests.retain(|delete| self.database.invalidity(delete).is_none());
        for table in self.used() {
            let delete =
                |key: &Item| Call::Write(Write::new(&table.schema.name, key.clone(), Change::Delete)).into();
            requests.extend(table.deletable().map(delete));
            // A server with wrong data may also fail to delete it, and the next trial must start from a known state.
            if self.shrinker.as_ref().map_or(self.scans, |shrinker| shrinker.original.kind.is_violation()) {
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

    fn begin_trial(&mut self, now: Duration, knowledge: &mut Knowledge) {
        let Some(mut shrinker) = self.shrinker.take() else { return };
        let Some(requests) = shrinker.next(&self.database, now, |request| self.can_send(request)) else {
            shrinker
                .result()
                .into_iter()
                .for_each(|shrunk| _ = knowledge.causes.add(shrinker.original, shrunk));
            return self.empty();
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
    }

    fn begin_final_reads(&mut self, due: Duration) {
        self.scans = true;
        self.used.clone_from(&self.tables);
        self.queue = self
            .used()
            .flat_map(|table| Self::comparisons(table, true).chain(poll(table)))
            .map(Step::from)
            .collect();
        self.phase = Phase::Final(due);
    }
}
