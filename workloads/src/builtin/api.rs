//! The workloads `api` and `api-concurrent`: generated requests, checked against a model of DynamoDB
//! (`docs/guides/generated-requests.md`).
//!
//! | area | features |
//! |---|---|
//! | tables | S, N and B keys, with and without a sort key; local and global indexes with each projection; index keys of several attributes; each stream view type |
//! | values | all ten types, nested; 38 digits, fractions and several spellings of a number; Unicode, separators and empty values |
//! | writes | PutItem, UpdateItem, DeleteItem; all actions, functions and conditions; every `ReturnValues` |
//! | reads | GetItem, Query and Scan, with filters, projections, `Select`, `Limit`, both directions, start keys and segments |
//! | several items | batches and transactions, across tables; repeated idempotency tokens |
//! | syntax | expressions, with and without placeholders; legacy parameters such as `Expected`; PartiQL; the spellings of real clients |
//! | limits | the size and depth of an item, the size of a page, the length of keys, the number of members and operands |
//! | streams | all four iterator types |
//! | parameters | every one of the data plane, except those that the manual lists as left out; a table's ARN as its name |
//! | invalid requests | bad keys, values, expressions and parameters, also in one member of a batch or transaction |
//!
//! A remote endpoint gets six tables instead of ten, and two requests at a time, unless you give `--concurrency`.
//!
//! One finding stands for a group of failing cases. Grouping may join two defects or split one, but it never decides a
//! verdict: `--allow`, `--expect` and baselines see each case.

mod case;
mod concurrent;
mod execution;
mod generator;
mod grammar;
mod hazard;
mod live_tables;
mod operations;
mod placement;
mod random;
mod selection;
mod shrinker;
mod simplify;
mod stream_probes;
mod sweep;
mod tables;

use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::join_all;
use growler_checker::api::{Call, Recorded, Request, Role, Schema, StreamProbe, StreamQuestion, Style, Text};
use serde::Deserialize;
use serde_json::{Value, json};

pub use self::case::is_hazard;
use self::concurrent::{CLIENTS_PER_ITEM, ConcurrentGenerator, REQUESTS_PER_ITEM};
use self::execution::Execution;
use self::generator::{ApiGenerator, Settings, invocation_of, table_name};
use self::live_tables::LiveTables;
use self::selection::{Selection, Server};
use self::tables::{PLAIN, STRINGS};
use crate::descriptor::prelude::*;
use crate::set_up::features::{FeatureSupport, Features};
use crate::tables::Tracker;

/// The further tables of `api`, so that several cases can run at once. With the canary and a replacement, that makes twelve.
const COPIES: [&str; 4] = [PLAIN, PLAIN, PLAIN, STRINGS];
/// The most requests that `api` has open on a local endpoint, without `--concurrency`.
pub const LOCAL_SESSIONS: usize = 8;
/// The operations of a run for each step of its cases. The others clean up.
const OPERATIONS_PER_STEP: f64 = 1.2;
/// The share of the load's part of a cap after which a run starts no new case of the sweep.
const RECORDED_SHARE: f64 = 0.8;

/// The most requests that `api` has open on a remote endpoint, without `--concurrency`.
pub const REMOTE_SESSIONS: usize = 2;

const PARTIQL: [&str; 4] = ["PartiQLDelete", "PartiQLInsert", "PartiQLSelect", "PartiQLUpdate"];

pub(crate) static API: Descriptor = Descriptor {
    name: "api",
    about: "Generated requests from the whole API, one client to a table: each response must be DynamoDB's",
    stores: &["leader"],
    model: "api",
    promises: &["dynamodb-region", "dynamodb-exact"],
    needs: table_and!["PutItem", "DeleteItem", "GetItem", "Scan"],
    lags: false,
    scenario: Scenario { functions: &["PutItem", "Scan"], races: false, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Generated::new(&API, shape, logical_tables(shape))),
        promised: &[
            promised::leader(
                "dynamodb-region",
                "each request has the effect and the response that DynamoDB's has",
            ),
            promised::ONE_REGION,
        ],
        tables: TableKind::Generated { has_indexes: true },
        actions: &[
            "UpdateItem",
            "Query",
            "BatchGetItem",
            "BatchWriteItem",
            "ConditionCheckItem",
            "UpdateTable",
            "DescribeStream",
            "GetShardIterator",
            "GetRecords",
            PARTIQL[0],
            PARTIQL[1],
            PARTIQL[2],
            PARTIQL[3],
        ],
        cost: |_| {
            Cost::new(
                spending(1.3, 1.5, 0.1, 0.7),
                tables::schemas().len() as f64,
                spending(6.0, 0.0, 0.0, 3.0),
            )
        },
        contribution: Contribution { ok: 0.9, contended: 0.0 },
        footprint: Footprint { disk_bytes: 4_950, memory_bytes: 8_000, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 21,
            statement: "with one client, each request has the documented effect and response",
            source: "API Reference, and Developer Guide, Using expressions in DynamoDB",
            causes: &[Cause::Requests],
        }),
    }),
    external: None,
};

pub(crate) static API_CONCURRENT: Descriptor = Descriptor {
    name: "api-concurrent",
    about: "Generated updates, conditions and reads on a few shared items: linearizable against a model of DynamoDB",
    stores: &["leader"],
    model: "api-concurrent",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["PutItem", "UpdateItem", "DeleteItem", "GetItem"],
    lags: false,
    scenario: Scenario { functions: &["UpdateItem", "GetItem"], races: false, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Generated::new(&API_CONCURRENT, shape, tables::shared())),
        promised: promised::ITEMS,
        tables: TableKind::Generated { has_indexes: false },
        actions: &PARTIQL,
        cost: |load| {
            let items = load.clients / CLIENTS_PER_ITEM as f64
                + load.operations / load.ops_per_key.min(REQUESTS_PER_ITEM as f64);
            Cost::new(spending(1.0, 0.6, 0.12, 0.25), items, spending(1.0, 0.0, 0.0, 1.0))
        },
        contribution: Contribution { ok: 0.8, contended: 0.0 },
        footprint: Footprint { disk_bytes: 540, memory_bytes: 3_100, has_checks_across_keys: false },
        audit: None,
    }),
    external: None,
};

/// The ids of the sweep's cases, in running order.
pub fn sweep_ids() -> impl Iterator<Item = &'static str> {
    sweep::cases().iter().map(|case| case.id.as_str())
}

/// Whether a case of the sweep, or a random one, has this id.
#[must_use]
pub fn is_case(id: &str) -> bool {
    selection::find(id).is_some()
}

/// The requests of a case of the sweep, in short.
#[must_use]
pub fn case_requests(id: &str) -> Vec<String> {
    selection::find(id).iter().flat_map(|case| &case.steps).map(Request::short_summary).collect()
}

/// The operations that a healthy server gets for these cases of the sweep, or for all.
#[must_use]
pub fn sweep_operations(selected: Option<&BTreeSet<String>>) -> f64 {
    let cases = sweep::cases().iter().filter(|case| selected.is_none_or(|ids| ids.contains(&case.id)));
    cases.map(|case| case.steps.len()).sum::<usize>() as f64 * OPERATIONS_PER_STEP
}

fn sessions(shape: &Shape) -> usize {
    shape.cases.concurrency.unwrap_or(if shape.is_remote { REMOTE_SESSIONS } else { LOCAL_SESSIONS })
}

/// The logical tables of `api`. A remote endpoint gets copies only if it can use them, since each takes long to create.
fn logical_tables(shape: &Shape) -> Vec<Schema> {
    let schemas = tables::schemas();
    let has_copies = !shape.is_remote || sessions(shape) > REMOTE_SESSIONS;
    let copies = COPIES
        .iter()
        .filter(|_| has_copies)
        .filter_map(|name| schemas.iter().find(|schema| schema.name == *name));
    schemas.iter().chain(copies).cloned().collect()
}

struct Generated {
    workload: &'static str,
    settings: Settings,
    /// It stands for all where the run needs one table.
    first: Table,
    live: LiveTables,
    /// That of the set-up. It also follows the tables that workers create.
    tracker: Option<Tracker>,
    /// What the server's tables have and lack.
    features: Features,
    /// The optional operations that it has and lacks. They share one note.
    operations: Features,
    /// The last idempotency token. They start at a number that is unique to the run.
    token: AtomicU64,
    /// How many tables probes of streams have created.
    temporary_tables: AtomicU64,
}

impl Generated {
    fn new(descriptor: &'static Descriptor, shape: &Shape, logical: Vec<Schema>) -> Self {
        let workload = descriptor.name;
        let namespace = format!("{}{workload}", shape.tables.prefix);
        let numbered = logical.into_iter().enumerate();
        let tables: Vec<_> = numbered
            .map(|(number, schema)| {
                (schema.name.clone(), Schema { name: table_name(&namespace, number), ..schema })
            })
            .collect();

        Self {
            workload,
            first: shape.tables.defined(workload, &tables[0].1),
            settings: Settings {
                plan: shape.cases.clone(),
                namespace,
                tables,
                sessions: sessions(shape),
                server: Server { is_remote: shape.is_remote, missing_operations: BTreeSet::new() },
                has_unit_caps: false,
                is_near_cap: Arc::default(),
            },
            live: LiveTables::new(workload, &shape.tables),
            tracker: None,
            temporary_tables: AtomicU64::default(),
            features: Features::default(),
            operations: Features::default(),
            token: BuildHasherDefault::<DefaultHasher>::default().hash_one(&shape.tables.prefix).into(),
        }
    }

    fn has_cases(&self) -> bool {
        self.workload == API.name
    }

    async fn replace(&self, client: &Client, schema: &Schema, retired: &[Text]) -> Answer<Value> {
        let work = Box::pin(self.live.replace(client, schema, retired));
        let result = match &self.tracker {
            Some(tracker) => tracker.track(work).await,
            None => work.await,
        };

        match result {
            Ok(()) => Outcome::Ok(json!({})).into(),
            Err(why) => Outcome::Info(Failure::new("table-not-ready", why)).into(),
        }
    }

    async fn probe_stream(&self, execution: &Execution<'_>, probe: &StreamProbe) -> Result<Value, Failure> {
        let no_stream = || Failure::new("unsendable", format!("{} has no stream", probe.table));
        if probe.question != StreamQuestion::EnabledAgain {
            let consumer = self.live.consumer(&probe.table).ok_or_else(no_stream)?;
            let stream_arn = consumer.lock().await.stream_arn().to_owned();
            return execution.probe_stream(&stream_arn, probe.question).await;
        }

        // Other cases rely on the table's own stream, and an update without a response may disable it at any later time.
        let (_, model) =
            self.settings.tables.iter().find(|(logical, _)| logical == STRINGS).ok_or_else(no_stream)?;
        let number = self.temporary_tables.fetch_add(1, Ordering::Relaxed);
        let name = format!("{}-stream{number}", self.settings.namespace).into();
        let schema = Schema { name, indexes: Vec::new(), ..model.clone() };

        let work =
            Box::pin(self.live.with_temporary(execution.client, &schema, execution.enable_again(&schema)));
        match &self.tracker {
            Some(tracker) => tracker.track(work).await,
            None => work.await,
        }
    }

    async fn send(
        &self,
        client: &Client,
        node: usize,
        Recorded { request, role, .. }: Recorded,
    ) -> Answer<Value> {
        let mut execution = Execution { client, node, expects_missing_tables: self.has_cases(), arns: None };
        if request.style == Style::Arn {
            match LiveTables::arns(client, node, &request).await {
                Ok(arns) => execution.arns = Some(arns),
                Err(failure) => return Outcome::Fail(failure).into(),
            }
        }

        match (&request.call, role) {
            (Call::CreateTable(schema), Some(Role::Replace(retired))) => {
                self.replace(client, schema, &retired).await
            }
            (Call::ProbeStream(probe), _) => {
                stream_probes::answer(Box::pin(self.probe_stream(&execution, probe)).await)
            }
            (Call::Poll(poll), _) => match self.live.consumer(&poll.table) {
                Some(consumer) => execution.poll(poll, &consumer).await,
                None => unsendable(format!("{} has no stream", poll.table)),
            },
            _ => {
                execution
                    .run(&request, || format!("{:016x}", self.token.fetch_add(1, Ordering::Relaxed)))
                    .await
            }
        }
    }
}

fn unsendable(why: String) -> Answer<Value> {
    Outcome::Fail(Failure::new("unsendable", why)).into()
}

#[async_trait]
impl Workload for Generated {
    fn table(&self) -> &Table {
        &self.first
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        if !self.table().is_own() {
            return Err(SetUpError::untestable(client, self.workload, "it needs tables of its own"));
        }

        self.tracker = Tracker::current();
        self.settings.has_unit_caps = client.has_caps();
        let creations = self.settings.tables.iter_mut().map(|(_, schema)| self.live.set_up(client, schema));
        for features in join_all(creations).await {
            self.features.extend(features?);
        }

        // A single case is sent in any event, so that its finding shows the server's response.
        if self.has_cases() && self.settings.plan.only.is_none() {
            let missing_table = format!("{}-missing", self.settings.namespace).into();
            let probes = operations::probe(client, &missing_table, &mut self.operations);
            self.settings.server.missing_operations = Box::pin(probes).await;
        }
        Ok(())
    }

    /// Records the tables as they were created, for the model.
    async fn probe(&mut self, _: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        let Settings { plan, tables, server, .. } = &self.settings;
        for (at, (_, schema)) in tables.iter().enumerate() {
            let request = Arc::new(Call::CreateTable(schema.clone()).into());
            let op = match at {
                _ if !self.has_cases() => invocation_of(request, None).on("tables"),
                0 => {
                    invocation_of(request, Some(Role::Start(Selection::new(plan, tables, server).manifest())))
                }
                _ => invocation_of(request, Some(Role::Upkeep)),
            };

            journal.begin(&op);
            journal.end(&Answer::from(Outcome::Ok(json!({}))).completion(&op));
        }

        let mut notes = self.features.notes();
        if self.has_cases() {
            notes.extend(Selection::new(plan, tables, server).notes());
        }
        Ok(notes)
    }

    fn feature_support(&self) -> FeatureSupport {
        let mut support = self.features.support();
        support.extend(self.operations.support());
        support
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        if self.has_cases() {
            return Box::new(ApiGenerator::new(&self.settings, shape.seed, shape.catch_up));
        }

        let schemas: Vec<_> = self.settings.tables.iter().map(|(_, schema)| schema.clone()).collect();
        Box::new(ConcurrentGenerator::new(&schemas, shape))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let answer = match Recorded::deserialize(&op.value) {
            Ok(recorded) => self.send(client, node, recorded).await,
            Err(error) => unsendable(error.to_string()),
        };

        self.settings.is_near_cap.store(client.spent_share() >= RECORDED_SHARE, Ordering::Relaxed);
        answer.completion(op)
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        self.live.delete(client, |_| true).await
    }
}
