//! The tables and requests of the workload `api`, as a history records them (`checker/RULES.md#histories`).
//!
//! A *case* is a short sequence of requests that is tested on its own. A *mismatch* is a response that the model does not allow.
//! In *canonical* form, numbers are normalised and sets are sorted.

mod mistake;
mod stream_probe;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

pub use self::mistake::Mistake;
pub use self::stream_probe::{StreamProbe, StreamQuestion};
use super::expression::{Action, Condition, Path};
use super::role::Role;
pub use super::style::Style;
use super::value::{Item, Text, Type, canonical};
use crate::collections::collect_tree::CollectTree;

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The definition of a table.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Schema {
    pub name: Text,
    pub key: KeySchema,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub indexes: Vec<Index>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream: Option<ViewType>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct KeySchema {
    pub partition: Attribute,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sort: Option<Attribute>,
    /// The further attributes of a global index's partition key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub partition_rest: Vec<Attribute>,
    /// The further attributes of a global index's sort key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sort_rest: Vec<Attribute>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Attribute {
    pub name: Text,
    #[serde(rename = "type")]
    pub kind: Type,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Index {
    pub name: Text,
    pub is_global: bool,
    pub key: KeySchema,
    pub projection: Projection,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Projection {
    All,
    KeysOnly,
    Include(Vec<Text>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[rustfmt::skip]
pub enum ViewType { KeysOnly, NewImage, OldImage, NewAndOldImages }

impl KeySchema {
    /// Creates a key schema whose partition key and optional sort key have one attribute each.
    #[must_use]
    pub fn new(partition: Attribute, sort: Option<Attribute>) -> Self {
        Self { partition, sort, partition_rest: Vec::new(), sort_rest: Vec::new() }
    }

    pub fn partition_attributes(&self) -> impl Iterator<Item = &Attribute> {
        std::iter::once(&self.partition).chain(&self.partition_rest)
    }

    pub fn sort_attributes(&self) -> impl Iterator<Item = &Attribute> {
        self.sort.iter().chain(&self.sort_rest)
    }

    pub fn attributes(&self) -> impl Iterator<Item = &Attribute> {
        self.partition_attributes().chain(self.sort_attributes())
    }

    /// Whether its partition key or its sort key has several attributes.
    #[must_use]
    pub fn is_composite(&self) -> bool {
        !self.partition_rest.is_empty() || !self.sort_rest.is_empty()
    }

    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.attributes().any(|attribute| attribute.name == name)
    }

    /// The key attributes that an item has, in canonical form.
    #[must_use]
    pub fn extract(&self, item: &Item) -> Item {
        let value = |key: &Attribute| Some((key.name.clone(), item.get(&key.name)?.canonical()));
        self.attributes().filter_map(value).collect_tree()
    }
}

impl Schema {
    #[must_use]
    pub fn index(&self, name: &str) -> Option<&Index> {
        self.indexes.iter().find(|index| index.name == name)
    }

    /// Whether the entries of an index hold this attribute.
    #[must_use]
    pub fn projects(&self, index: &Index, name: &str) -> bool {
        self.key.has(name)
            || index.key.has(name)
            || match &index.projection {
                Projection::All => true,
                Projection::KeysOnly => false,
                Projection::Include(names) => names.iter().any(|included| included == name),
            }
    }

    /// The entry of `item` in `index`: the attributes that the index projects. None if the item lacks a key attribute of the
    /// index.
    pub(super) fn entry(&self, index: &Index, item: &Item) -> Option<Item> {
        let projected = item.iter().filter(|(name, _)| self.projects(index, name));
        let is_indexed = index.key.attributes().all(|key| item.contains_key(&key.name));
        is_indexed.then(|| projected.map(|(name, value)| (name.clone(), value.clone())).collect_tree())
    }
}

/// The value of an invocation in the history: the request, and why it was sent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Recorded {
    pub request: Arc<Request>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<Trial>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
}

/// Marks a request as a step of an attempt to reproduce a mismatch. Only histories without cases have trials.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trial {
    /// The index of the operation that had the mismatch.
    pub of: u64,
    pub number: u32,
    /// The step of the trial. A read that is repeated while it waits for an index or stream keeps its step.
    pub step: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Request {
    pub call: Call,
    #[serde(default, skip_serializing_if = "is_default")]
    pub syntax: Syntax,
    #[serde(default, skip_serializing_if = "is_default")]
    pub style: Style,
    /// Transactions with the same number here, and the same first item, have the same idempotency token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mistake: Option<Mistake>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    CreateTable(Schema),
    Write(Write),
    Get(Get),
    Search(Search),
    BatchWrite(Vec<Write>),
    /// Outside PartiQL, the first read of each table gives the projection for all.
    BatchGet(Vec<Get>),
    TransactWrite(Vec<Write>),
    TransactGet(Vec<Get>),
    Poll(Poll),
    ProbeStream(StreamProbe),
}

/// The language in which a request is written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Syntax {
    #[default]
    Expression,
    /// `Expected`, `AttributeUpdates` and the other parameters from before expressions.
    Legacy,
    Partiql,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Write {
    pub table: Text,
    pub key: Item,
    pub change: Change,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<Condition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub returns: Option<ReturnValues>,
    /// `ReturnValuesOnConditionCheckFailure` is `ALL_OLD`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub returns_on_failure: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flaw: Option<Flaw>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Change {
    /// Puts an item with these non-key attributes. In PartiQL this is INSERT, which fails if the item exists.
    Put(Item),
    /// In PartiQL it fails if the item does not exist.
    Update(Vec<Action>),
    Delete,
    /// A transaction's `ConditionCheck`.
    Check,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[rustfmt::skip]
pub enum ReturnValues { None, AllOld, AllNew, UpdatedOld, UpdatedNew }

/// A deliberate mistake in the text of a write's condition, which a syntax tree cannot hold. Each makes the request invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[rustfmt::skip]
pub enum Flaw { UnusedName, UnusedValue, UndefinedName, UndefinedValue, ReservedWord, Syntax, MixedWithLegacy }

/// A strongly consistent read of one item.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Get {
    pub table: Text,
    pub key: Item,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub projection: Vec<Path>,
}

/// A Query, or without a key condition a Scan, with all its pages.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Search {
    pub table: Text,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub index: Option<Text>,
    /// The parts of the key condition.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub key: Vec<Condition>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub filter: Option<Condition>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub projection: Vec<Path>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub select: Option<Select>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
    #[serde(skip_serializing_if = "is_default")]
    pub descending: bool,
    /// PartiQL's ORDER BY. Without it, SELECT has no order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_by: Option<Text>,
    /// The first page's `ExclusiveStartKey`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start: Option<Item>,
    /// `TotalSegments`. Each segment is read in turn.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub segments: Option<u32>,
    /// How many times to read a global index, each time between unpaged Scans of that index. With 0, the read is
    /// strongly consistent.
    #[serde(skip_serializing_if = "is_default")]
    pub rounds: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline: Option<Deadline>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[rustfmt::skip]
pub enum Select { AllAttributes, AllProjectedAttributes, SpecificAttributes, Count }

/// A read of the new records in all shards of a table's stream. A table's first poll starts at `TRIM_HORIZON`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Poll {
    pub table: Text,
    /// If set, the poll first gets new iterators of this type, relative to the last record that it read in each shard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub iterator: Option<IteratorType>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline: Option<Deadline>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[rustfmt::skip]
pub enum IteratorType { TrimHorizon, Latest, AtSequenceNumber, AfterSequenceNumber }

/// The time limit that expired while the client waited for a global index or a stream to catch up. It is set on the last read
/// of that wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Deadline {
    /// `--max-lag` has passed, so what is missing is a violation.
    MaxLag,
    /// `--catch-up` has passed, so what is missing is undecided.
    CatchUp,
}

impl From<Call> for Request {
    fn from(call: Call) -> Self {
        Self { call, syntax: Syntax::Expression, style: Style::Plain, token: None, mistake: None }
    }
}

impl Write {
    /// An unconditional write that returns nothing.
    #[must_use]
    pub fn new(table: &Text, key: Item, change: Change) -> Self {
        let table = table.clone();
        Self { table, key, change, condition: None, returns: None, returns_on_failure: false, flaw: None }
    }

    /// An unconditional put of `item`, which includes its key attributes, into the table of `schema`.
    #[must_use]
    pub fn put(schema: &Schema, item: &Item) -> Self {
        let (key, attributes) = item.clone().into_iter().partition(|(name, _)| schema.key.has(name));
        Self::new(&schema.name, key, Change::Put(attributes))
    }

    #[must_use]
    pub fn canonical_key(&self) -> Item {
        canonical(&self.key)
    }
}

impl Get {
    #[must_use]
    pub fn new(table: &Text, key: Item) -> Self {
        Self { table: table.clone(), key, projection: Vec::new() }
    }
}

impl Search {
    /// A Scan of a whole table, without options.
    #[must_use]
    pub fn scan(table: &Text) -> Self {
        Self { table: table.clone(), ..Self::default() }
    }
}

impl Request {
    /// DynamoDB's name for its operation.
    #[must_use]
    pub fn operation(&self) -> &'static str {
        match (&self.call, self.syntax) {
            (Call::CreateTable(_), _) => "CreateTable",
            (Call::Poll(_) | Call::ProbeStream(_), _) => "GetRecords",
            (Call::Write(_) | Call::Get(_) | Call::Search(_), Syntax::Partiql) => "ExecuteStatement",
            (Call::BatchWrite(_) | Call::BatchGet(_), Syntax::Partiql) => "BatchExecuteStatement",
            (Call::TransactWrite(_) | Call::TransactGet(_), Syntax::Partiql) => "ExecuteTransaction",
            (Call::Write(Write { change: Change::Put(_), .. }), _) => "PutItem",
            (Call::Write(Write { change: Change::Delete, .. }), _) => "DeleteItem",
            (Call::Write(_), _) => "UpdateItem",
            (Call::Get(_), _) => "GetItem",
            (Call::Search(search), _) if search.key.is_empty() => "Scan",
            (Call::Search(_), _) => "Query",
            (Call::BatchWrite(_), _) => "BatchWriteItem",
            (Call::BatchGet(_), _) => "BatchGetItem",
            (Call::TransactWrite(_), _) => "TransactWriteItems",
            (Call::TransactGet(_), _) => "TransactGetItems",
        }
    }

    #[must_use]
    pub fn writes(&self) -> &[Write] {
        match &self.call {
            Call::Write(write) => std::slice::from_ref(write),
            Call::BatchWrite(writes) | Call::TransactWrite(writes) => writes,
            _ => &[],
        }
    }

    #[must_use]
    pub fn gets(&self) -> &[Get] {
        match &self.call {
            Call::Get(get) => std::slice::from_ref(get),
            Call::BatchGet(gets) | Call::TransactGet(gets) => gets,
            _ => &[],
        }
    }

    /// The names of the tables that the request addresses, possibly with duplicates.
    pub fn tables(&self) -> impl Iterator<Item = &Text> {
        let own = match &self.call {
            Call::CreateTable(Schema { name: table, .. })
            | Call::Search(Search { table, .. })
            | Call::Poll(Poll { table, .. })
            | Call::ProbeStream(StreamProbe { table, .. }) => Some(table),
            _ => None,
        };
        let written = self.writes().iter().map(|write| &write.table);
        own.into_iter().chain(written).chain(self.gets().iter().map(|get| &get.table))
    }

    #[must_use]
    pub fn deadline(&self) -> Option<Deadline> {
        match &self.call {
            Call::Search(Search { deadline, .. }) | Call::Poll(Poll { deadline, .. }) => *deadline,
            _ => None,
        }
    }

    /// Whether the request is a GetItem or Scan without options, which shows the stored items as they are. False for PartiQL, for
    /// a request with a deliberate mistake, and for one that uses a table ARN or asks for consumed capacity.
    #[must_use]
    pub fn is_plain_read(&self) -> bool {
        self.syntax != Syntax::Partiql
            && !matches!(self.style, Style::Arn | Style::Metered)
            && self.mistake.is_none()
            && match &self.call {
                Call::Get(get) => get.projection.is_empty(),
                Call::Search(search) => *search == Search::scan(&search.table),
                _ => false,
            }
    }
}
