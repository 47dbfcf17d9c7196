//! The workloads `item`, `batch`, `cancel` and `upsert`: items of several attributes, written and read by every API call. The
//! workloads of pagination and indexes build on them.
//!
//! Each item is a register. A request about several items is one operation on each, and the checker's projection gives each its
//! result.
//!
//! [`operation_mix`] lists the workloads. [`writes`] and [`reads`] send requests, [`probes`] finds out which the server accepts, and
//! [`costs`] what they cost. [`item_generator`] and [`create`] generate the load. [`transactions`] builds `rw-register` ([`versions`]) and
//! `long-fork` ([`long_fork`]) on top. `upsert` and `rw-register` provoke [`races`], those of `upsert` also in other [`dialects`].

mod costs;
mod create;
mod dialects;
mod item_generator;
mod long_fork;
mod operation_mix;
mod probes;
mod races;
mod reads;
mod transactions;
mod versions;
mod writes;

use std::sync::atomic::{AtomicU32, Ordering};

use async_trait::async_trait;
use growler_checker::dynamodb::call::Schema;
use growler_checker::dynamodb::projection::register_value;
use growler_checker::finding::Note;
use serde_json::{Value, json};

use crate::descriptor::Descriptor;
use crate::dynamodb::{Answer, Client, Failure, Item, Outcome};
use crate::generator::invocation;
use crate::operations::old_images::Replaced;
use crate::operations::request_tokens::RequestTokens;
use crate::pages::Options;
use crate::set_up::error::SetUpError;
use crate::set_up::features::{Feature, FeatureSupport, Features};
use crate::tables::{ItemKey, Table};
use crate::workload::{Completion, Generator, Invocation, Journal, Shape, Workload};
use create::CreateGenerator;
use dialects::DIALECTS;
pub(crate) use item_generator::COLD_PREFIX;
use item_generator::ItemsGenerator;
use long_fork::ForkGenerator;
use operation_mix::Pattern;
pub(crate) use operation_mix::{BATCHES, CANCEL, ITEM, Mix, UPSERT};
pub(crate) use transactions::{LONG_FORK, RW_REGISTER};
use versions::VersionsGenerator;

/// The number of cold items.
pub(crate) const COLD: usize = 2048;

// The values of `via`, which say how an operation is sent.

/// GetItem.
pub(crate) const GET: &str = "get";
/// All items of a group, in pages.
pub(crate) const QUERY: &str = "query";
/// All items, in pages.
pub(crate) const SCAN: &str = "scan";
/// Reads or writes of many items.
const BATCH: &str = "batch";
/// A transaction.
const TXN: &str = "txn";
/// PutItem or DeleteItem.
pub(crate) const PUT: &str = "put";
/// An UpdateItem that sets every attribute.
pub(crate) const UPDATE: &str = "update";
/// The same, by paths into lists and maps.
const NESTED: &str = "nested";

/// A ConditionCheck in a transaction. It is not an operation of the history.
const CHECK: &str = "check";

/// The error of an item that a batch left unprocessed.
const UNPROCESSED: &str = "unprocessed";

/// A value that is never written: a condition on it fails.
const NEVER_WRITTEN: i64 = 0;

/// The sort key of an item whose key in the history names none.
const ONLY: &str = "-";

pub(crate) struct Items {
    descriptor: &'static Descriptor,
    mix: &'static Mix,
    pub(crate) table: Table,
    pub(crate) schema: Schema,
    tokens: RequestTokens,
    replaced: Replaced,
    offered: Offered,
    /// Requests so far, which vary the page size.
    requests: AtomicU32,
    pub(crate) features: Features,
    provokes_races: bool,
}

/// The writes and reads of the mix that the server supports, each with its weight.
#[derive(Debug, Clone)]
struct Offered {
    writes: Vec<(&'static str, u32)>,
    reads: Vec<(&'static str, u32)>,
}

/// An operation with the key of its item.
struct ItemOp<'a> {
    op: &'a Invocation,
    partition: String,
    sort: String,
}

impl ItemOp<'_> {
    fn key(&self) -> ItemKey<'_> {
        ItemKey::sorted(&self.partition, &self.sort)
    }
}

impl Items {
    pub(crate) fn new(descriptor: &'static Descriptor, mix: &'static Mix, shape: &Shape) -> Self {
        let table = shape.tables.table(descriptor.name, true, Some(mix.layout));
        let mut reads = mix.reads.to_vec();
        // An existing table may be of any size.
        reads.retain(|(way, _)| *way != SCAN || table.is_own());
        Self {
            descriptor,
            mix,
            tokens: RequestTokens::new(&table),
            replaced: Replaced::default(),
            offered: Offered { writes: mix.writes.to_vec(), reads },
            schema: table.schema(mix.layout),
            table,
            requests: AtomicU32::new(0),
            features: Features::default(),
            provokes_races: false,
        }
    }

    /// Adds races to the load, unless the run rules them out. A race takes two clients.
    fn with_races(self, shape: &Shape) -> Self {
        Self { provokes_races: shape.provokes_races && shape.concurrency > 1, ..self }
    }

    /// The ways of writing that race with each other in `upsert`.
    fn racing_ways(&self) -> Vec<&'static str> {
        let with_expressions = self.offered.writes.iter().map(|(way, _)| *way).filter(|way| *way != BATCH);
        with_expressions.chain(self.offered_optional_ways()).filter(|_| self.provokes_races).collect()
    }

    /// The ways of writing that only races use, each with the feature that it needs.
    fn optional_ways(&self) -> Vec<(&'static str, Feature)> {
        let update = (self.mix.pattern == Pattern::Versions).then_some((UPDATE, Feature::Call("UpdateItem")));
        update.into_iter().chain(DIALECTS).collect()
    }

    fn offered_optional_ways(&self) -> impl Iterator<Item = &'static str> {
        self.optional_ways()
            .into_iter()
            .filter(|(_, feature)| self.features.has(*feature))
            .map(|(way, _)| way)
    }

    /// An operation, and those that go with it.
    fn steps<'a>(&self, op: &'a Invocation) -> Vec<ItemOp<'a>> {
        let step = |op: &'a Invocation| {
            let key = op.key_text();
            let (group, sort) = key.split_once('/').unwrap_or((&key, ONLY));
            ItemOp { op, partition: self.table.partition(group).into_owned(), sort: sort.to_owned() }
        };
        std::iter::once(op).chain(&op.with).map(step).collect()
    }

    /// A new number for each request.
    pub(crate) fn turn(&self) -> u32 {
        self.requests.fetch_add(1, Ordering::Relaxed)
    }

    /// Whether the load reads in this way.
    pub(crate) fn reads_by(&self, via: &str) -> bool {
        self.offered.reads.iter().any(|(offered, _)| *offered == via)
    }

    fn value_of(&self, item: &Item) -> Value {
        register_value(self.mix.layout, &json!(item), None)
    }

    async fn send(&self, client: &Client, node: usize, op: &Invocation, options: Options) -> Completion {
        if op.f == "read" {
            self.read(client, node, op, options).await
        } else {
            self.write(client, node, &self.steps(op)).await
        }
    }
}

pub(crate) fn write(via: &str, value: Value) -> Invocation {
    invocation("write", value).by(via)
}

pub(crate) fn read(via: &str) -> Invocation {
    invocation("read", Value::Null).by(via)
}

/// The completion of a served request, from the outcome of each of its operations.
fn each(steps: &[ItemOp<'_>], of: impl Fn(&ItemOp<'_>) -> Outcome<Value>) -> Completion {
    let ended = |step: &ItemOp<'_>| Answer::from(of(step)).completion(step.op);
    Completion { with: steps[1..].iter().map(ended).collect(), ..ended(&steps[0]) }
}

fn unprocessed() -> Outcome<Value> {
    Outcome::Fail(Failure::new(UNPROCESSED, ""))
}

/// The key of an item, or of an unprocessed key.
fn key_of(item: &Item) -> Option<(String, String)> {
    let text = |name: &str| item.0.get(name)?.s.clone();
    Some((text("pk")?, text("sk")?))
}

#[async_trait]
impl Workload for Items {
    fn table(&self) -> &Table {
        &self.table
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        self.probe_requests(client, journal).await?;
        if self.provokes_races {
            self.probe_dialects(client, journal).await;
        }
        let costs = if self.mix.removes { Vec::new() } else { self.odd_costs(client, journal).await };
        Ok(costs.into_iter().map(Note::remark).chain(self.features.notes()).collect())
    }

    fn feature_support(&self) -> FeatureSupport {
        self.features.support()
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        let Self { mix, offered, .. } = self;
        match mix.pattern {
            Pattern::Mixed => Box::new(ItemsGenerator::new(mix, shape, offered)),
            Pattern::Creation => Box::new(CreateGenerator::new(shape, offered).racing(&self.racing_ways())),
            Pattern::Versions => {
                let returns_images = self.replaced.is_returned_by_put();
                let generator =
                    VersionsGenerator::new(mix.groups, mix.items, shape.seed, offered, returns_images);
                Box::new(if self.provokes_races {
                    generator.racing(self.offered_optional_ways())
                } else {
                    generator
                })
            }
            Pattern::Forks => Box::new(ForkGenerator::new(shape.seed)),
        }
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        self.send(client, node, op, Options::vary(self.turn(), &self.features)).await
    }
}
