//! The workloads `api` and `api-concurrent`: generated requests, checked against a model of DynamoDB
//! (`docs/checks/generated-requests.md`).

mod case;
mod concurrent;
mod execution;
mod generator;
mod grammar;
mod schemas;
mod session;
mod shrinker;
mod simplify;
mod sweep;
mod tables;

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::join_all;
use growler_checker::finding::NoteKind;
use growler_checker::internal::api::{Call, Index, Recorded, Schema, Text};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::Mutex;

use self::concurrent::{CLIENTS_PER_ITEM, ConcurrentGenerator, REQUESTS_PER_ITEM};
use self::execution::Execution;
use self::generator::{ApiGenerator, invocation_of, session_key};
use super::stream::consumer::Consumer;
use crate::case_plan::CasePlan;
use crate::descriptor::prelude::*;
use crate::set_up::error::concerns_access;
use crate::tables::describe;
use crate::workload::Options;

/// The tables of `api`, and the clients that share them out. A remote endpoint gets fewer, since each takes long to create.
const LOCAL: (usize, usize) = (12, 6);
const REMOTE: (usize, usize) = (4, REMOTE_SESSIONS);

/// The most requests that `api` has open on a remote endpoint.
pub const REMOTE_SESSIONS: usize = 2;

/// The tables of `api-concurrent`: one with a sort key, and one without.
const SHARED_TABLES: usize = 2;

const PARTIQL: [&str; 4] = ["PartiQLDelete", "PartiQLInsert", "PartiQLSelect", "PartiQLUpdate"];

pub(crate) static API: Descriptor = Descriptor {
    description: Description {
        name: "api",
        about: "Generated requests from the whole API, one client to a table: each response must be DynamoDB's",
        stores: &["leader"],
        model: "api",
        promises: &["dynamodb-region", "dynamodb-exact"],
        needs: table_and!["PutItem", "DeleteItem", "GetItem", "Scan"],
        lags: false,
    },
    scenario: Scenario { functions: &["PutItem", "Scan"], races: false, checks: model_checks },
    promised: &[
        promised::leader(
            "dynamodb-region",
            "each request has the effect and the response that DynamoDB's has",
        ),
        promised::ONE_REGION,
    ],
    dynamodb: |shape, options| {
        let (tables, clients) = if options.is_remote { REMOTE } else { LOCAL };
        let prefix = format!("{}{}", shape.tables.prefix, API.name());
        let schemas = schemas::draw(&prefix, tables, &mut ChaCha8Rng::seed_from_u64(!shape.seed));
        Box::new(Generated::new(&API, shape, schemas, Some(clients.min(shape.concurrency))))
    },
    tables: TableKind::Generated { has_indexes: true },
    actions: &[
        "UpdateItem",
        "Query",
        "BatchGetItem",
        "BatchWriteItem",
        "ConditionCheckItem",
        "DescribeStream",
        "GetShardIterator",
        "GetRecords",
        PARTIQL[0],
        PARTIQL[1],
        PARTIQL[2],
        PARTIQL[3],
    ],
    cost: |_| Cost::new(spending(1.4, 0.8, 0.1, 0.9), REMOTE.0 as f64, spending(6.0, 0.0, 0.0, 3.0)),
    contribution: Contribution { ok: 0.9, contended: 0.0 },
    audit: Some(Audited {
        position: 21,
        statement: "with one client, each request has the documented effect and response",
        source: "API Reference, and Developer Guide, Using expressions in DynamoDB",
        causes: &[Cause::Requests],
    }),
    external: None,
};

pub(crate) static API_CONCURRENT: Descriptor = Descriptor {
    description: Description {
        name: "api-concurrent",
        about: "Generated updates, conditions and reads on a few shared items: linearizable against a model of DynamoDB",
        stores: &["leader"],
        model: "api-concurrent",
        promises: &["linearizable", "dynamodb-region"],
        needs: table_and!["PutItem", "UpdateItem", "DeleteItem", "GetItem"],
        lags: false,
    },
    scenario: Scenario { functions: &["UpdateItem", "GetItem"], races: false, checks: model_checks },
    promised: promised::ITEMS,
    dynamodb: |shape, _| {
        let prefix = format!("{}{}", shape.tables.prefix, API_CONCURRENT.name());
        let schemas = (0..SHARED_TABLES).map(|number| schemas::plain(&prefix, number)).collect();
        Box::new(Generated::new(&API_CONCURRENT, shape, schemas, None))
    },
    tables: TableKind::Generated { has_indexes: false },
    actions: &PARTIQL,
    cost: |load| {
        let items = load.clients / CLIENTS_PER_ITEM as f64
            + load.operations / load.ops_per_key.min(REQUESTS_PER_ITEM as f64);
        Cost::new(spending(1.0, 0.6, 0.12, 0.25), items, spending(1.0, 0.0, 0.0, 1.0))
    },
    contribution: Contribution { ok: 0.8, contended: 0.0 },
    audit: None,
    external: None,
};

/// The same options, with this plan for the workload `api`.
#[must_use]
pub fn with_cases(options: Options, cases: CasePlan) -> Options {
    Options { cases, ..options }
}

/// The ids of the sweep's cases, in running order.
pub fn sweep_ids() -> impl Iterator<Item = &'static str> {
    std::iter::empty()
}

/// Whether a case of the sweep, or a random one, has this id.
#[must_use]
pub fn is_case(id: &str) -> bool {
    sweep_ids().any(|known| known == id)
}

struct Generated {
    workload: &'static str,
    tables: Vec<(Schema, Table)>,
    /// The number of clients with tables of their own. None if all share them.
    sessions: Option<usize>,
    consumers: BTreeMap<Text, Mutex<Consumer>>,
    /// What the server's tables lack.
    missing: Vec<String>,
    /// The last idempotency token. They start at a number that is unique to the run.
    token: AtomicU64,
}

impl Generated {
    fn new(
        descriptor: &'static Descriptor,
        shape: &Shape,
        schemas: Vec<Schema>,
        sessions: Option<usize>,
    ) -> Self {
        let workload = descriptor.name();
        let table = |schema: Schema| {
            let table = shape.tables.defined(workload, &schema);
            (schema, table)
        };
        Self {
            workload,
            tables: schemas.into_iter().map(table).collect(),
            sessions,
            consumers: BTreeMap::new(),
            missing: Vec::new(),
            token: BuildHasherDefault::<DefaultHasher>::default().hash_one(&shape.tables.prefix).into(),
        }
    }

    /// The tables of each session.
    fn shares(&self) -> Vec<Vec<Schema>> {
        let schemas: Vec<_> = self.tables.iter().map(|(schema, _)| schema.clone()).collect();
        schemas.chunks(schemas.len().div_ceil(self.sessions.unwrap_or(1).max(1))).map(<[_]>::to_vec).collect()
    }
}

/// Creates a table, without the stream or the indexes if the server rejects them. Returns what it lacks, and its consumer.
async fn create(
    client: &Client,
    (schema, table): &mut (Schema, Table),
) -> Result<(Vec<String>, Option<Consumer>), PrepareError> {
    let whole = schema.clone();
    let without = |has_stream: bool, keeps: fn(&Index) -> bool| Schema {
        stream: whole.stream.filter(|_| has_stream),
        indexes: whole.indexes.iter().filter(|index| keeps(index)).cloned().collect(),
        ..whole.clone()
    };
    let fallbacks = [
        (without(false, |_| true), "streams"),
        (without(true, |index| index.is_global), "local indexes"),
        (without(true, |_| false), "indexes"),
        (without(false, |_| false), "streams and indexes"),
    ];
    let (mut fallbacks, mut missing) = (fallbacks.into_iter().filter(|(one, _)| *one != whole), Vec::new());
    while let Err(error) = table.create(client).await {
        let is_rejected = matches!(
            error,
            PrepareError::Limited { .. }
                | PrepareError::Other(SetUpError::Refused { .. } | SetUpError::Unsupported { .. })
        );
        let Some((simpler, features)) = fallbacks.next().filter(|_| is_rejected) else { return Err(error) };
        (*schema, missing) =
            (simpler, vec![format!("{features}, because the server rejects tables with them")]);
        table.redefine(schema);
    }
    if schema.stream.is_none() {
        return Ok((missing, None));
    }
    let retrier = Retrier::new(client, API.name());
    let description =
        retrier.repeat("DescribeTable", client.home(), |node| describe(client, node, table.name())).await?;
    let Some(mut consumer) = description.latest_stream_arn.map(Consumer::verbatim) else {
        schema.stream = None;
        return Ok((vec!["streams, because the server's tables have none".to_owned()], None));
    };
    while let Err(failure) = consumer.probe(client).await {
        if failure.is_refusal() && !concerns_access(&failure) {
            schema.stream = None;
            return Ok((vec![format!("streams, because reading one failed with {}", failure.error)], None));
        }
        retrier.give_up_or_wait(client.home(), "DescribeStream", failure).await?;
    }
    Ok((missing, Some(consumer)))
}

#[async_trait]
impl Binding for Generated {
    fn table(&self) -> &Table {
        &self.tables[0].1
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), PrepareError> {
        if !self.table().is_own() {
            return Err(PrepareError::untestable(client, self.workload, "it needs tables of its own"));
        }
        let created = join_all(self.tables.iter_mut().map(|table| create(client, table))).await;
        for ((schema, _), created) in self.tables.iter().zip(created) {
            let (missing, consumer) = created?;
            self.missing.extend(missing);
            self.consumers.extend(consumer.map(|consumer| (schema.name.clone(), Mutex::new(consumer))));
        }
        Ok(())
    }

    /// Records the tables as they were created, for the model.
    async fn probe(&mut self, _: &Client, journal: &dyn Journal) -> Result<Vec<Note>, PrepareError> {
        for (session, schemas) in self.shares().into_iter().enumerate() {
            for schema in schemas {
                let key = if self.sessions.is_some() { session_key(session) } else { "tables".into() };
                let op = invocation_of(
                    key,
                    &Recorded { request: Arc::new(Call::CreateTable(schema).into()), trial: None },
                );
                journal.begin(&op);
                journal.end(&Answer::from(Outcome::Ok(json!({}))).completion(&op));
            }
        }
        self.missing.sort();
        self.missing.dedup();
        Ok(self.missing.iter().map(|what| Note::new(NoteKind::NotTested, what)).collect())
    }

    fn generator(&self, shape: &Shape, deadline: Deadline) -> Box<dyn Generator> {
        match self.sessions {
            Some(_) => Box::new(ApiGenerator::new(&self.shares(), shape.seed, deadline)),
            None => Box::new(ConcurrentGenerator::new(&self.shares().concat(), shape)),
        }
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let execution = Execution { client, node, expects_missing_tables: self.sessions.is_some() };
        let unsendable = |why: String| Outcome::Fail(Failure::new("unsendable", why)).into();
        let answer = match Recorded::deserialize(&op.value).map(|recorded| recorded.request) {
            Ok(request) => match &request.call {
                Call::Poll(poll) => match self.consumers.get(&poll.table) {
                    Some(consumer) => execution.poll(poll, consumer).await,
                    None => unsendable(format!("{} has no stream", poll.table)),
                },
                _ => {
                    execution
                        .run(&request, || format!("{:016x}", self.token.fetch_add(1, Ordering::Relaxed)))
                        .await
                }
            },
            Err(error) => unsendable(error.to_string()),
        };
        answer.completion(op)
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        join_all(self.tables.iter().map(|(_, table)| table.delete(client))).await.into_iter().collect()
    }
}
