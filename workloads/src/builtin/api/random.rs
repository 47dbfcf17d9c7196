//! The random cases of `api`. Each is a function of its number: it is drawn against the items that the model predicts.

use std::sync::Arc;

use growler_checker::api::{
    Call, Change, Condition, Database, Get, Poll, RANDOM, Request, Search, Table, Type, Write,
};

use super::case::{ApiCase, Scope, reads_across_partitions};
use super::grammar::Round;
use super::tables::{BINARIES, HASH, NUMBERS, PLAIN, STRINGS};
use super::{hazard, placement, tables};

/// A table that is listed twice is drawn twice as often.
const TABLES: [&str; 7] = [PLAIN, PLAIN, STRINGS, STRINGS, NUMBERS, BINARIES, HASH];

pub(super) fn number_of(id: &str) -> Option<u32> {
    id.strip_prefix(RANDOM)?.parse().ok().filter(|number| id == format!("{RANDOM}{number}"))
}

pub(super) fn case(number: u32) -> ApiCase {
    let mut draft = Draft::new(number);
    draft.fill_tables();

    // Without a read in between, a write meets what the one before has left in the server's caches.
    let reads_back = draft.round.chance(80);
    for _ in 0..6 + draft.round.below(12) {
        if !draft.add_request(reads_back) {
            break;
        }
    }
    draft.compare_tables();
    if draft.round.chance(30) {
        draft.delete_items();
        draft.compare_tables();
    }

    let has_string_keys = draft.database.tables().all(|table| table.schema.key.partition.kind == Type::S);
    let is_confined = has_string_keys && !draft.steps.iter().any(reads_across_partitions);
    let scope = if is_confined { Scope::Items } else { Scope::Table };
    let mut case = ApiCase { id: format!("{RANDOM}{number}"), scope, steps: draft.steps };

    // With keys that were used before, a stream would need a new table.
    if !placement::takes_prefix(&case) {
        case.steps.retain(|step| !matches!(step.call, Call::Poll(_)));
    }
    case
}

/// One valid request, between the puts of the items that it meets and the reads of those that it writes.
pub(super) struct SingleRequest {
    pub(super) tested: Request,
    pub(super) steps: Vec<Request>,
}

/// None if the request that this number draws is a poll, a hazard or invalid, or if the model cannot predict it.
pub(super) fn single_request(number: u32) -> Option<SingleRequest> {
    let mut draft = Draft::new(number);
    draft.fill_tables();

    let database = &draft.database;
    let tested = draft.round.request(&|table, key| database.table(table)?.item(key));
    if matches!(tested.call, Call::Poll(_))
        || hazard::may_crash(&tested)
        || database.invalidity(&tested).is_some()
    {
        return None;
    }

    let puts = database.restoration(&tested).into_iter().map(Arc::unwrap_or_clone);
    let reads = tested.writes().iter().map(read_back);
    let steps = puts.chain([tested.clone()]).chain(reads).collect();
    draft.push(tested.clone()).then_some(SingleRequest { tested, steps })
}

fn read_back(write: &Write) -> Request {
    Call::Get(Get::new(&write.table, write.canonical_key())).into()
}

struct Draft {
    round: Round,
    database: Database,
    steps: Vec<Request>,
}

impl Draft {
    fn new(number: u32) -> Self {
        let mut round = Round::new(number.into());
        let count = if round.chance(25) { 2 } else { 1 };
        let names: Vec<_> = (0..count).map(|_| TABLES[round.below(TABLES.len())]).collect();

        let mut database = Database::default();
        for schema in tables::schemas().into_iter().filter(|schema| names.contains(&schema.name.as_str())) {
            database.create(&schema);
            round.add_table(&Arc::new(schema), |_| true);
        }
        Self { round, database, steps: Vec::new() }
    }

    /// False if the model cannot predict its result.
    fn push(&mut self, request: Request) -> bool {
        self.steps.push(request.clone());
        self.database.assume(&Arc::new(request))
    }

    fn fill_tables(&mut self) {
        let pools: Vec<_> =
            self.round.pools.iter().map(|pool| (Arc::clone(&pool.schema), pool.keys.clone())).collect();
        for (schema, keys) in pools {
            for key in keys {
                if self.round.chance(80) {
                    let attributes = self.round.attributes(&schema);
                    self.push(Call::Write(Write::new(&schema.name, key, Change::Put(attributes))).into());
                }
            }
        }
    }

    /// False if the case must end here.
    fn add_request(&mut self, reads_back: bool) -> bool {
        let database = &self.database;
        let request = self.round.request(&|table, key| database.table(table)?.item(key));
        if hazard::may_crash(&request) {
            return true;
        }

        // LATEST skips what has not been read, and the other iterators need a record to start from.
        if let Call::Poll(poll) = &request.call {
            self.steps.push(Call::Poll(Poll { iterator: None, ..poll.clone() }).into());
        }

        let reads = request.writes().iter().take(4).map(read_back);
        let reads: Vec<_> = reads.filter(|read| reads_back && database.invalidity(read).is_none()).collect();
        let is_predicted = self.push(request);
        self.steps.extend(reads);
        is_predicted
    }

    fn delete_items(&mut self) {
        let pools = self.round.pools.iter();
        let deletes: Vec<_> = pools
            .flat_map(|pool| {
                pool.keys.iter().map(|key| Write::new(&pool.schema.name, key.clone(), Change::Delete))
            })
            .collect();
        for delete in deletes {
            self.push(Call::Write(delete).into());
        }
    }

    fn compare_tables(&mut self) {
        let scans = self.round.chance(40);
        let polls = self.round.chance(30);

        for pool in &self.round.pools {
            let name = &pool.schema.name;
            match self.database.table(name).filter(|_| scans) {
                Some(table) => {
                    self.steps.extend(whole_reads(table).map(|search| Request::from(Call::Search(search))));
                }
                None => self.steps.extend(
                    pool.keys.iter().map(|key| Request::from(Call::Get(Get::new(name, key.clone())))),
                ),
            }
            if polls && pool.schema.stream.is_some() {
                self.steps.push(Call::Poll(Poll { table: name.clone(), ..Poll::default() }).into());
            }
        }
    }
}

/// A Scan of the table and of each global index, and a Query, since a Scan has no order.
fn whole_reads(table: &Table) -> impl Iterator<Item = Search> {
    let scan = Search::scan(&table.schema.name);
    let partition = &table.schema.key.partition.name;
    let first = table.items().find_map(|item| item.get(partition));
    let query =
        first.map(|value| Search { key: vec![Condition::equals(partition, value.clone())], ..scan.clone() });

    let indexes = table.schema.indexes.iter().filter(|index| index.is_global);
    let of_indexes = indexes.map(|index| Search {
        index: Some(index.name.clone()),
        rounds: 1,
        limit: Some(2),
        ..Search::scan(&table.schema.name)
    });
    [scan].into_iter().chain(query).chain(of_indexes)
}
