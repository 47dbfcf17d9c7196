//! The tables that a run has on the server, with the consumers of their streams.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use growler_checker::api::{Index, Request, Schema, Text};
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::Value;

use crate::builtin::stream::consumer::Consumer;
use crate::descriptor::prelude::*;
use crate::dynamodb::request::{DescribeTable, RequestKind};
use crate::set_up::error::is_rejection;
use crate::set_up::features::{Feature, Features};
use crate::tables::settling::STALE_FOR;
use crate::tables::{Tables, stream_arn};

type SharedConsumer = Arc<tokio::sync::Mutex<Consumer>>;

/// DescribeTable, with every field of its response.
#[derive(Serialize)]
struct DescribeInFull<'a>(DescribeTable<'a>);

impl crate::dynamodb::request::Request for DescribeInFull<'_> {
    type Output = Value;
    const OPERATION: &'static str = DescribeTable::OPERATION;
    const KIND: RequestKind = DescribeTable::KIND;
}

pub(super) struct LiveTables {
    workload: &'static str,
    destination: Tables,
    /// Every table that may exist.
    tables: Mutex<Vec<Arc<Table>>>,
    consumers: Mutex<BTreeMap<Text, SharedConsumer>>,
    /// Held while a table and its replacement both exist.
    replacing: tokio::sync::Mutex<()>,
}

impl LiveTables {
    pub(super) fn new(workload: &'static str, destination: &Tables) -> Self {
        Self {
            workload,
            destination: destination.clone(),
            tables: Mutex::default(),
            consumers: Mutex::default(),
            replacing: tokio::sync::Mutex::default(),
        }
    }

    pub(super) fn consumer(&self, table: &str) -> Option<SharedConsumer> {
        self.consumers.lock().get(table).cloned()
    }

    /// The ARN of each table of a request. A server that describes none gets one of the usual form.
    pub(super) async fn arns(
        client: &Client,
        node: usize,
        request: &Request,
    ) -> Result<BTreeMap<Text, String>, Failure> {
        let mut arns = BTreeMap::new();
        for name in request.tables() {
            let answer = client.send(node, &DescribeInFull(DescribeTable { table_name: name })).await;
            let description = answer.outcome.into_result()?;
            let usual = format!("arn:aws:dynamodb:us-east-1:000000000000:table/{name}");
            arns.insert(name.clone(), description["Table"]["TableArn"].as_str().map_or(usual, str::to_owned));
        }
        Ok(arns)
    }

    async fn create(&self, client: &Client, schema: &Schema) -> Result<(), SetUpError> {
        let table = Arc::new(self.destination.defined(self.workload, schema));
        self.tables.lock().push(Arc::clone(&table));
        table.create(client).await
    }

    /// Creates a table, without the stream or the indexes if the server rejects them.
    pub(super) async fn set_up(&self, client: &Client, schema: &mut Schema) -> Result<Features, SetUpError> {
        let mut fallbacks = fallbacks(schema).into_iter();
        let mut rejected: &[Feature] = &[];
        while let Err(error) = self.create(client, schema).await {
            let Some(fallback) = fallbacks.next().filter(|_| may_accept_simpler_table(&error)) else {
                return Err(error);
            };
            (*schema, rejected) = fallback;
        }

        let mut features = Features::default();
        for feature in rejected {
            features.record(*feature, Some("the server rejects tables with them".to_owned()));
        }
        for feature in features_of(schema) {
            features.record(feature, None);
        }
        if let Some(why) = self.open_stream(client, schema).await? {
            schema.stream = None;
            features.record(Feature::Streams, Some(why));
        }
        Ok(features)
    }

    /// Returns why its stream cannot be read, if it cannot.
    async fn open_stream(&self, client: &Client, schema: &Schema) -> Result<Option<String>, SetUpError> {
        if schema.stream.is_none() {
            return Ok(None);
        }

        let retrier = Retrier::new(client, self.workload);
        let Some(mut consumer) = stream_arn(client, &retrier, &schema.name).await?.map(Consumer::verbatim)
        else {
            return Ok(Some("the server's tables have none".to_owned()));
        };

        while let Err(failure) = consumer.probe(client).await {
            if retrier.should_repeat(&failure).await {
                continue;
            }
            let may_be_new = failure.error == "ResourceNotFoundException" && retrier.waited() < STALE_FOR;
            if is_rejection(&failure) && !may_be_new {
                return Ok(Some(format!("reading one failed with {failure}")));
            }
            retrier.give_up_or_wait(client.home(), "DescribeStream", failure).await?;
        }
        self.consumers.lock().insert(schema.name.clone(), Arc::new(consumer.into()));
        Ok(None)
    }

    /// Creates a table during the load, and then deletes the `retired` ones. The error says why it cannot be used.
    pub(super) async fn replace(
        &self,
        client: &Client,
        schema: &Schema,
        retired: &[Text],
    ) -> Result<(), String> {
        let _turn = self.replacing.lock().await;
        let result = self.add(client, schema).await;
        let unused = if result.is_ok() { retired } else { std::slice::from_ref(&schema.name) };

        self.consumers.lock().retain(|name, _| !unused.contains(name));
        // The tear-down tries again, and reports a table that remains.
        _ = self.delete(client, |name| unused.iter().any(|one| one == name)).await;
        result
    }

    /// Creates a table, runs `work`, and deletes the table again.
    pub(super) async fn with_temporary<T>(
        &self,
        client: &Client,
        schema: &Schema,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let _turn = self.replacing.lock().await;
        let result = match self.create(client, schema).await {
            Ok(()) => work.await,
            Err(error) => Err(Failure::new("table-not-ready", error.to_string())),
        };

        // The tear-down tries again, and reports a table that remains.
        _ = self.delete(client, |name| schema.name == name).await;
        result
    }

    async fn add(&self, client: &Client, schema: &Schema) -> Result<(), String> {
        self.create(client, schema).await.map_err(|error| error.to_string())?;
        self.open_stream(client, schema)
            .await
            .map_err(|error| error.to_string())?
            .map_or(Ok(()), |why| Err(format!("it has no stream ({why})")))
    }

    pub(super) async fn delete(
        &self,
        client: &Client,
        is_chosen: impl Fn(&str) -> bool,
    ) -> Result<(), SetUpError> {
        let chosen: Vec<_> =
            self.tables.lock().iter().filter(|table| is_chosen(table.name())).cloned().collect();
        join_all(chosen.iter().map(|table| table.delete(client))).await.into_iter().collect()
    }
}

fn may_accept_simpler_table(error: &SetUpError) -> bool {
    matches!(error, SetUpError::Refused { .. } | SetUpError::Unsupported { .. })
}

/// The optional features that a table uses.
fn features_of(schema: &Schema) -> impl Iterator<Item = Feature> {
    let uses = [
        (Feature::Streams, schema.stream.is_some()),
        (Feature::Indexes, !schema.indexes.is_empty()),
        (Feature::LocalIndex, schema.indexes.iter().any(|index| !index.is_global)),
        (Feature::CompositeIndexKeys, schema.indexes.iter().any(|index| index.key.is_composite())),
    ];
    uses.into_iter().filter(|(_, is_used)| *is_used).map(|(feature, _)| feature)
}

/// Simpler tables to try in turn, each with what it lacks.
fn fallbacks(whole: &Schema) -> Vec<(Schema, &'static [Feature])> {
    let without = |has_stream: bool, keeps: fn(&Index) -> bool| Schema {
        stream: whole.stream.filter(|_| has_stream),
        indexes: whole.indexes.iter().filter(|index| keeps(index)).cloned().collect(),
        ..whole.clone()
    };

    let mut all: Vec<(Schema, &[Feature])> = vec![
        (without(true, |index| !index.key.is_composite()), &[Feature::CompositeIndexKeys]),
        (without(false, |_| true), &[Feature::Streams]),
        (without(true, |index| index.is_global), &[Feature::LocalIndex]),
        (without(true, |_| false), &[Feature::Indexes]),
        (without(false, |_| false), &[Feature::Streams, Feature::Indexes]),
    ];
    all.retain(|(schema, _)| schema != whole);
    all
}
