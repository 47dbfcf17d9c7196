//! The workload `index`: items move within a local and a global secondary index, and a second global index is added under load.
//!
//! A read of an index is one operation, whose result lists its pages.

mod checkpoints;
mod generator;
mod retired_items;

use futures_util::future::join_all;
use growler_checker::convergence::staleness::Staleness;
use growler_checker::dynamodb::deadline;
use growler_checker::dynamodb::indexes::backfill::{REJECTED, REQUESTED};
use growler_checker::dynamodb::indexes::{self, LOCAL_INDEX, WithIndexEntries};
use growler_checker::dynamodb::item::{INDEX_KEY, INDEX_KEYS};
use growler_checker::dynamodb::projection::index_entry;
use growler_checker::history::{INDEX_READ, INDEX_STATUS};
use growler_checker::verdict::Check;
use serde_json::json;

use crate::builtin::items::{COLD, COLD_PREFIX, GET, Items, Mix, PUT, QUERY, UPDATE};
use crate::descriptor::prelude::*;
use crate::dynamodb::Text;
use crate::dynamodb::request::{Query, Scan};
use crate::pages::{self, Options, Pages};
use crate::set_up::error::rejects_shape;
use crate::set_up::features::{self, Feature, FeatureSupport, Omission};
use crate::tables::{IndexedBy, add_index, describe};
use generator::IndexGenerator;

pub(crate) static INDEX: Descriptor = Descriptor {
    name: "index",
    about: "Items that move within secondary indexes: a local index must be strongly consistent, and global ones must \
                converge, also one that is added under load",
    stores: &["leader"],
    model: "register",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["PutItem", "DeleteItem", "UpdateItem", "GetItem", "Query", "UpdateTable"],
    lags: true,
    scenario: Scenario { functions: &["write", "read", INDEX_READ], races: true, checks },
    dynamodb: Some(DynamoDb {
        create: |shape| {
            let mut items = Items::new(&INDEX, &MIX, shape);
            if !adds_index(shape.is_remote, shape.duration.as_secs_f64()) {
                let why = format!(
                    "AWS needs up to 17 minutes for it; use --time {REMOTE_BACKFILL_MINUTES}m or more"
                );
                items.features.record_omission(Feature::AddedIndex, Some(Omission::Skipped(why)));
            }
            Box::new(Indexes(items))
        },
        promised: promised::ITEMS,
        tables: TableKind::Indexed,
        actions: &["Scan"],
        cost: |load| {
            let items = MIX.items_in(load) + (load.operations / 6.0).min(COLD as f64);
            // The third index is added after three seconds, and a Scan of an index grows with the items.
            let added = if adds_index(load.is_remote, load.seconds) { 1.0 - 3.5 / load.seconds } else { 0.0 };
            let indexes = 2.0 + added.max(0.0);
            let each = spending(1.7, 0.65 * (1.0 + indexes), 0.0, 1.0 + 0.0007 * items);
            Cost::new(each, items, load.final_read(0.6, 0.7))
        },
        contribution: Contribution { ok: 1.5, contended: 0.03 },
        footprint: Footprint { disk_bytes: 380, memory_bytes: 2_100, has_checks_across_keys: true },
        audit: Some(Audited {
            position: 9,
            statement: "local secondary indexes are strongly consistent, and global ones eventually consistent",
            source: "Developer Guide, Improving data access with secondary indexes",
            causes: &[Cause::Indexes],
        }),
    }),
    external: None,
};

/// The shortest load in which an index is added to a remote table. AWS cannot delete a table until it has built the index.
const REMOTE_BACKFILL_MINUTES: f64 = 20.0;

fn adds_index(is_remote: bool, seconds: f64) -> bool {
    !is_remote || seconds >= REMOTE_BACKFILL_MINUTES * 60.0
}

pub(crate) static MIX: Mix = Mix {
    writes: &[(PUT, 6), (UPDATE, 4)],
    reads: &[(QUERY, 2), (GET, 3)],
    layout: Layout::Indexed,
    // The next write would repair an entry that a global index lost.
    cold_writes: 1.0 / 3.0,
    ..Mix::DEFAULT
};

fn checks(descriptor: &Descriptor, shape: &Shape, promise: &str) -> Vec<Box<dyn Check>> {
    let mut checks = model_checks(descriptor, shape, promise);
    checks.push(Box::new(indexes::Indexes::new(false)));
    // With a bound it is among the checks already.
    if shape.terms.max_staleness.is_none() {
        checks.push(Box::new(WithIndexEntries(Staleness::new(shape.terms.rules, None))));
    }
    checks
}

const LOCAL: IndexedBy = IndexedBy { name: LOCAL_INDEX, partition_key: "pk", sort_key: INDEX_KEY };
const GLOBAL: IndexedBy = IndexedBy { name: "gsi", partition_key: INDEX_KEY, sort_key: "pk" };
const ADDED: IndexedBy = IndexedBy { name: "gsi-added-live", ..GLOBAL };

pub(crate) struct Indexes(Items);

/// A read of an index.
#[derive(Clone, Copy)]
enum Read<'a> {
    /// One partition of the local index.
    Local(&'a str),
    /// A global index, by one Query per index key. Filtered, it leaves out the cold items.
    Queries(&'a str),
    /// The same by Scan.
    Scan(&'a str),
}

impl Indexes {
    async fn send(&self, client: &Client, node: usize, read: Read<'_>, options: Options) -> Answer<Pages> {
        let (table_name, cold) = (self.0.table.name(), (":cold", Text(COLD_PREFIX)));
        match read {
            Read::Local(partition) => self.0.query(client, node, Some(LOCAL.name), partition, options).await,
            Read::Queries(index) => {
                let queries = INDEX_KEYS.map(|key| async move {
                    let values = [(":x", Text(key)), cold];
                    let condition = if options.filtered { "x = :x AND pk < :cold" } else { "x = :x" };
                    let query = Query {
                        table_name,
                        index_name: Some(index),
                        key_condition_expression: condition,
                        expression_attribute_values: Pairs(&values[..=usize::from(options.filtered)]),
                        ..Query::default()
                    };
                    pages::query(client, node, query, options).await
                });
                pages::concatenate(join_all(queries).await)
            }
            Read::Scan(index) => {
                let values = [cold];
                let scan = Scan {
                    table_name,
                    index_name: Some(index),
                    filter_expression: Some("pk < :cold"),
                    expression_attribute_values: Some(Pairs(&values)),
                    ..Scan::default()
                };
                pages::scan(client, node, scan, options).await
            }
        }
    }

    /// Reads the partitions that the operation lists, or the whole index if it lists none.
    async fn read(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let (features, turn) = (&self.0.features, self.0.turn());
        let small = Options { projection: None, filtered: false, ..Options::vary(turn / 2, features) };
        let large = Options { limit: Options::PLAIN.limit - small.limit, ..small };
        let index = op.via.as_deref().unwrap_or_default();
        let partition = op.value[0].as_str().filter(|_| !deadline::is_argument(&op.value));
        let (read, options) = match partition {
            // Only a single page shows whether an item vanishes while it moves.
            Some(partition) if index == LOCAL.name => {
                (Read::Local(partition), if turn.is_multiple_of(2) { small } else { large })
            }
            _ if turn.is_multiple_of(2) && features.has(Feature::IndexScan) => (
                Read::Scan(index),
                Options { filtered: partition.is_some() && features.has(Feature::ScanFilter), ..large },
            ),
            Some(_) if features.has(Feature::IndexRange) => {
                let items = op.value.as_array().map_or(0, Vec::len) * MIX.items;
                (Read::Queries(index), Options { filtered: true, ..small.for_items(items) })
            }
            _ => (Read::Queries(index), large),
        };
        let page = |items: &Vec<Item>| {
            items.iter().map(|item| index_entry(&self.0.schema, &json!(item))).collect::<Value>()
        };
        self.send(client, node, read, options)
            .await
            .map(|pages| pages.iter().map(page).collect())
            .completion(op)
    }

    /// The status of the added index. Requests it if the node knows none.
    async fn status(&self, client: &Client, node: usize) -> Outcome<Value> {
        let indexes = match describe(client, node, self.0.table.name()).await {
            Ok(table) => table.global_indexes,
            Err(failure) => return Outcome::Fail(failure),
        };
        if let Some(added) = indexes.iter().find(|index| index.index_name == ADDED.name) {
            return Outcome::Ok(added.index_status.chars().take(40).collect::<String>().into());
        }
        match add_index(client, node, self.0.table.name(), &ADDED).await {
            Outcome::Fail(failure) | Outcome::Info(failure) if rejects_shape(&failure) => {
                Outcome::Ok(json!({ REJECTED: failure.to_string() }))
            }
            outcome => outcome.map(|()| REQUESTED.into()),
        }
    }
}

#[async_trait]
impl Workload for Indexes {
    fn table(&self) -> &Table {
        &self.0.table
    }

    /// Creates the table with both indexes, or else with the one that the server accepts.
    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.0.table.set_indexes(&[LOCAL, GLOBAL]);
        let Err(error) = self.0.set_up(client).await else { return Ok(()) };
        let reason = match &error {
            SetUpError::Refused { reason, .. } | SetUpError::Unsupported { reason, .. } => reason.clone(),
            _ => return Err(error),
        };
        for (indexes, missing) in [(&[GLOBAL], Feature::LocalIndex), (&[LOCAL], Feature::GlobalIndex)] {
            self.0.table.set_indexes(indexes);
            if self.0.set_up(client).await.is_ok() {
                self.0.features.record(missing, Some(reason));
                return Ok(());
            }
        }
        Err(error)
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        use Feature::{
            DescendingQuery, GlobalIndex, IndexRange, IndexScan, LocalIndex, ParallelScan, ScanFilter,
        };
        self.0.probe_removal(client, journal).await?;
        self.0.probe_requests(client, journal).await?;
        let (local, queries, scan) = (Read::Local("g0"), Read::Queries(GLOBAL.name), Read::Scan(GLOBAL.name));
        let probes: [(Feature, &[Feature], Read<'_>); 8] = [
            (LocalIndex, &[LocalIndex], local),
            (DescendingQuery, &[LocalIndex], local),
            (GlobalIndex, &[GlobalIndex], queries),
            (DescendingQuery, &[GlobalIndex], queries),
            (IndexRange, &[GlobalIndex], queries),
            (IndexScan, &[GlobalIndex], scan),
            (ParallelScan, &[GlobalIndex, IndexScan], scan),
            (ScanFilter, &[GlobalIndex, IndexScan], scan),
        ];
        let name = INDEX.name;
        for (feature, needs, read) in probes {
            if needs.iter().all(|needed| self.0.features.has(*needed)) {
                let send = || self.send(client, client.home(), read, Options::PLAIN.with(feature));
                let rejection = features::rejection(client, name, feature, send).await?;
                self.0.features.record(feature, rejection);
            }
        }
        let notes = self.0.features.notes();
        if !self.0.features.has(LocalIndex) && !self.0.features.has(GlobalIndex) {
            let notes: Vec<_> = notes.iter().map(Note::to_string).collect();
            let why = format!("it rejects Query on an index; {}", notes.join("; "));
            return Err(SetUpError::unsupported(client, name, why));
        }
        Ok(notes)
    }

    fn feature_support(&self) -> FeatureSupport {
        self.0.feature_support()
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(IndexGenerator::new(self.0.generator(shape), shape, &self.0.features, shape.catch_up))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        match op.f.as_str() {
            INDEX_READ => self.read(client, node, op).await,
            INDEX_STATUS => Answer::from(self.status(client, node).await).completion(op),
            _ => self.0.invoke(client, node, op).await,
        }
    }
}
