//! The workloads `item`, `scan`, `batch`, `index`, `cancel` and `upsert`: items of several attributes, written and read in every way
//! that DynamoDB has.
//!
//! Each item is a register. What differs is how it is asked: by itself, by a Query or a Scan in pages, in a batch or a transaction,
//! through an index. A request about several items is an operation on each of them, which took place at some moment between the
//! request and its answer: that is what DynamoDB promises of pages and batches, and so all are held to what holds of one item. An
//! item that a page leaves out was not there; one that is shown twice, or half written, is a value that nobody wrote.
//!
//! [`habits`] lists the workloads. [`contents`] says what an item holds, [`writes`] and [`reads`] how it is asked, [`choose`] what
//! comes next; [`added`] is an index that comes later, and [`costs`] looks at what requests cost. [`create`] is the load of `upsert`, whose items live shortly, and [`transactions`] makes transactions of all this, of [`versions`] and of [`forks`].

mod added;
mod choose;
mod contents;
mod costs;
mod create;
mod forks;
mod habits;
mod moves;
mod reads;
mod settled;
mod transactions;
mod versions;
mod writes;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};

use async_trait::async_trait;
use growler_checker::convergence::staleness::Staleness;
use growler_checker::history::{Consistency, Key};
use growler_checker::promise::Terms;
use growler_checker::verdict::Check;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::dynamodb::outcome::is_refusal;
use crate::dynamodb::{Answer, Client, Failure, Item, Outcome};
use crate::generator::invocation;
use crate::patience::Patient;
use crate::replaced::Replaced;
use crate::request_tokens::RequestTokens;
use crate::tables::{IndexedBy, ItemKey, Table};
use crate::workload::{Completion, Description, Generator, Invocation, Journal, SetUpError, Shape, Workload};
use added::Added;
use choose::ItemsGenerator;
use contents::{PLACE, Place};
use create::CreateGenerator;
pub(crate) use habits::{BATCHES, CANCEL, Habits, INDEX, ITEM, LONG_FORK, RW_REGISTER, SCAN_PAGES, UPSERT};
use moves::Moves;
pub(crate) use transactions::Transactions;

// How an operation is asked, as the history has it in `via`.

/// By itself.
const GET: &str = "get";
/// All items of a group, in pages.
const QUERY: &str = "query";
/// All items, in pages.
const SCAN: &str = "scan";
/// Reads or writes of many items.
const BATCH: &str = "batch";
/// Reads at one moment, or writes that take place together.
const TXN: &str = "txn";
/// A group, through the local index.
const LSI: &str = "lsi";
/// All items, through the global index.
const GSI: &str = "gsi";
/// Through an index in which the item may just be moving: if it is not shown, that says nothing, unless nobody wrote it ([`moves`]).
const IF_SHOWN: &str = "index-if-shown";
/// The same of an item that no index should have any more.
const IF_LEFT: &str = "index-if-left";
/// A whole item, or none.
const PUT: &str = "put";
/// All attributes, each by itself.
const UPDATE: &str = "update";
/// The same, in the middle of lists and maps.
const NESTED: &str = "nested";

/// A part of a transaction that only looks whether an item is still so. It is no operation of the history.
const CHECK: &str = "check";

/// What the history records of an item that a batch did not get to.
const UNPROCESSED: &str = "unprocessed";

/// A value that is never written: a condition on it fails.
const NEVER_WRITTEN: i64 = 0;

/// The indexes of `index`.
const INDEXES: &[IndexedBy] = &[IndexedBy { name: LSI, partition_key: "pk", sort_key: PLACE }, GLOBAL];

/// The global one.
const GLOBAL: IndexedBy = IndexedBy { name: GSI, partition_key: PLACE, sort_key: "pk" };

/// The sort key of an item whose key in the history names none.
const ONLY: &str = "-";

/// Items under test.
pub(crate) struct Items {
    habits: &'static Habits,
    shape: Shape,
    table: Table,
    tokens: RequestTokens,
    replaced: Replaced,
    /// Ways of the habits that this system offers.
    offered: Offered,
    /// Requests so far: pages of each have another size.
    requests: AtomicU32,
    added: Added,
    /// What the table showed last of each item: where two indexes differ, it tells which one is behind.
    last_read: Mutex<BTreeMap<Key, i64>>,
    moves: Moves,
}

/// Ways to write and to read, each with its share.
#[derive(Debug, Clone)]
struct Offered {
    writes: Vec<(&'static str, u32)>,
    reads: Vec<(&'static str, u32)>,
}

/// An operation, and where its item stands.
struct Step<'a> {
    op: &'a Invocation,
    partition: String,
    sort: String,
}

impl Step<'_> {
    fn key(&self) -> ItemKey<'_> {
        ItemKey::sorted(&self.partition, &self.sort)
    }

    /// Which item of its group it is.
    fn place(&self) -> Place {
        Place(self.sort.parse().unwrap_or_default())
    }
}

impl Items {
    pub(crate) fn new(habits: &'static Habits, shape: &Shape) -> Self {
        let table = shape.tables.table(habits.description.name, true);
        let table = if habits.is_indexed() { table.indexed(INDEXES) } else { table };
        let mut reads = habits.reads.to_vec();
        // A table of somebody else's may be of any size.
        reads.retain(|(way, _)| *way != SCAN || table.is_own());
        Self {
            habits,
            shape: shape.clone(),
            tokens: RequestTokens::new(&table),
            replaced: Replaced::default(),
            offered: Offered { writes: habits.writes.to_vec(), reads },
            table,
            requests: AtomicU32::new(0),
            added: Added::default(),
            last_read: Mutex::default(),
            moves: Moves::default(),
        }
    }

    /// An operation, and those that go with it.
    fn steps<'a>(&self, op: &'a Invocation) -> Vec<Step<'a>> {
        let step = |op: &'a Invocation| {
            let key = op.key.as_ref().map(ToString::to_string).unwrap_or_default();
            let (group, sort) = key.split_once('/').unwrap_or((&key, ONLY));
            Step { op, partition: self.table.partition(group).into_owned(), sort: sort.to_owned() }
        };
        std::iter::once(op).chain(&op.with).map(step).collect()
    }

    /// Where an item of this step stands in the indexes, if there are any.
    fn place(&self, step: &Step<'_>) -> Option<Place> {
        self.habits.is_indexed().then(|| step.place())
    }

    /// Another number for each request.
    fn turn(&self) -> u32 {
        self.requests.fetch_add(1, Ordering::Relaxed)
    }

    /// Puts every item there, so that updates have something to change.
    async fn fill(&self, client: &Client, journal: &dyn Journal) -> Result<(), SetUpError> {
        let patient = Patient::new(client, self.habits.description.name);
        let mut written = 0;
        for key in self.habits.keys() {
            loop {
                written -= 1;
                let op = Invocation { key: Some(key.clone()), ..write(PUT, written.into()) };
                match self.attempt(client, journal, &op).await {
                    Ok(()) => break,
                    Err(failure) => patient.give_up_or_wait(client.home(), "PutItem", failure).await?,
                }
            }
        }
        Ok(())
    }

    /// Sends an operation before the load.
    async fn attempt(&self, client: &Client, journal: &dyn Journal, op: &Invocation) -> Result<(), Failure> {
        journal.begin(op);
        let completion = self.invoke(client, op).await;
        journal.end(&completion);
        if completion.is_at_work() {
            return Ok(());
        }
        Err(Failure::read_back(&completion.error.unwrap_or_default()))
    }

    /// Whether the system takes an operation of this sort. The first ones of the habits it must take.
    async fn offers(
        &self,
        client: &Client,
        journal: &dyn Journal,
        op: &Invocation,
        is_needed: bool,
    ) -> Result<bool, SetUpError> {
        let workload = self.habits.description.name;
        let patient = Patient::new(client, workload);
        loop {
            match self.attempt(client, journal, op).await {
                Ok(()) => return Ok(true),
                // The batch was taken, and it is its right not to get to an item.
                Err(failure) if failure.error == UNPROCESSED => return Ok(true),
                Err(failure)
                    if is_refusal(&failure.error, &failure.message) && !patient.is_settling(&failure) =>
                {
                    if !is_needed {
                        return Ok(false);
                    }
                    let reason = format!("it refuses what is asked {}: {failure}", words(op));
                    return Err(SetUpError::unsupported(client, workload, reason));
                }
                Err(failure) => patient.give_up_or_wait(client.home(), words(op), failure).await?,
            }
        }
    }
}

/// The operation behind a way to ask, for messages.
fn words(op: &Invocation) -> &'static str {
    match (op.f.as_str(), op.via.as_deref()) {
        ("read", Some(QUERY)) => "Query",
        ("read", Some(LSI)) => "Query of a local index",
        ("read", Some(GSI | IF_SHOWN | IF_LEFT)) => "Query of a global index",
        ("read", Some(SCAN)) => "Scan",
        ("read", Some(BATCH)) => "BatchGetItem",
        ("read", Some(TXN)) => "TransactGetItems",
        ("read", _) => "GetItem",
        (_, Some(BATCH)) => "BatchWriteItem",
        (_, Some(TXN)) => "TransactWriteItems",
        (_, Some(UPDATE | NESTED)) => "UpdateItem",
        _ => "PutItem",
    }
}

fn write(via: &str, value: Value) -> Invocation {
    Invocation { via: Some(via.into()), ..invocation("write", value) }
}

fn read(via: &str) -> Invocation {
    let consistency = (via == GSI).then_some(Consistency::Eventual);
    Invocation { via: Some(via.into()), consistency, ..invocation("read", Value::Null) }
}

/// The completion of a request that was served: what came of each of its operations.
fn each(steps: &[Step<'_>], of: impl Fn(&Step<'_>) -> Outcome<Value>) -> Completion {
    let ended =
        |step: &Step<'_>| Answer { outcome: of(step), partition: None, versioning: None }.completion(step.op);
    Completion { with: steps[1..].iter().map(ended).collect(), ..ended(&steps[0]) }
}

/// What an operation came to that its batch did not get to.
fn unprocessed() -> Outcome<Value> {
    Outcome::Fail(Failure::new(UNPROCESSED, ""))
}

/// The key of an item, or of what was named by its key.
fn key_of(item: &Item) -> Option<(String, String)> {
    let text = |name: &str| item.0.get(name)?.s.clone();
    Some((text("pk")?, text("sk")?))
}

#[async_trait]
impl Workload for Items {
    fn description(&self) -> &'static Description {
        &self.habits.description
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<String>, SetUpError> {
        if !self.habits.removes {
            self.fill(client, journal).await?;
        }
        // An item of its own, where one need not be there for an update.
        let filled = self.habits.keys().next().filter(|_| !self.habits.removes);
        let key = Some(filled.unwrap_or_else(|| Key::from("g0/probe")));
        let (mut missing, mut written) = (Vec::new(), -10_000);
        let Offered { writes, reads } = self.offered.clone();
        for (place, (way, _)) in writes.iter().enumerate() {
            written -= 1;
            let op = match *way {
                TXN => {
                    Invocation { via: Some(TXN.into()), ..invocation("cas", json!([NEVER_WRITTEN, written])) }
                }
                way => write(way, written.into()),
            };
            let op = Invocation { key: key.clone(), ..op };
            if !self.offers(client, journal, &op, place == 0 || self.habits.groups > 0).await? {
                self.offered.writes.retain(|(offered, _)| offered != way);
                missing.push(words(&op));
            }
        }
        for (place, (way, _)) in reads.iter().enumerate() {
            let op = Invocation { key: key.clone(), ..read(way) };
            let is_needed = place == 0 || matches!(*way, GET | GSI);
            if !self.offers(client, journal, &op, is_needed).await? {
                self.offered.reads.retain(|(offered, _)| offered != way);
                missing.push(words(&op));
            }
        }
        let mut told = if self.habits.removes { Vec::new() } else { self.odd_costs(client).await };
        if !missing.is_empty() {
            told.push(format!("not offered by the server, and done without: {}", missing.join(", ")));
        }
        Ok(told)
    }

    fn generator(&self) -> Box<dyn Generator> {
        if self.habits.groups == 0 {
            return Box::new(CreateGenerator::new(&self.shape, &self.offered));
        }
        Box::new(ItemsGenerator::new(self.habits, &self.shape, &self.offered))
    }

    async fn invoke(&self, client: &Client, op: &Invocation) -> Completion {
        let (node, steps) = (op.node.unwrap_or(client.home()), self.steps(op));
        if op.f == "read" {
            self.read(client, node, &steps).await
        } else {
            self.write(client, node, &steps).await
        }
    }

    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        let mut checks = self.habits.description.checks(promise, &self.shape.terms);
        let Terms { rules, max_staleness, .. } = self.shape.terms;
        if self.habits.description.lags && max_staleness.is_none() && !checks.is_empty() {
            checks.push(Box::new(Staleness::new(rules, None)));
        }
        checks
    }

    fn functions(&self) -> Vec<&str> {
        if self.habits.groups == 0 { vec!["write", "read", "cas"] } else { vec!["write", "read"] }
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        self.table.delete(client).await
    }
}
