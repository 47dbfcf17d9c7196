//! The workload `counter`: clients increment the same counters concurrently, and no increment may be lost.
//!
//! An increment is an UpdateItem, by `ADD` or by `SET n = n + …`, and the item need not exist. It requests the old image,
//! so that each response shows the sum that it found.

mod increments;

use growler_checker::verdict::features::TRIES;

use crate::descriptor::prelude::*;
use crate::dynamodb::AttributeValue;
use crate::dynamodb::request::{ALL_OLD, Expressions, UpdateItem, WriteOutput};
use crate::generator::invocation;
use crate::operations::creation::ItemCreation;
use crate::set_up::features::{self, Feature, FeatureSupport, Features, NO_IMAGE};
use increments::CounterGenerator;

pub(crate) static COUNTER: Descriptor = Descriptor {
    name: "counter",
    about: "Concurrent increments of counters, by ADD and by SET",
    stores: &["leader"],
    model: "counter",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["GetItem", "UpdateItem"],
    lags: false,
    scenario: Scenario { functions: &["add", "read"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Counters::new(shape)),
        promised: promised::ITEMS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &[],
        cost: |load| {
            let counters = load.keys + load.operations / 150.0;
            Cost::new(spending(1.0, 0.6, 0.0, 0.4), counters, load.final_read(1.0, 1.0))
        },
        contribution: Contribution { ok: 1.0, contended: 0.14 },
        footprint: Footprint { disk_bytes: 280, memory_bytes: 700, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 4,
            statement: "concurrent increments are atomic: none is lost, and each returns the value it found",
            source: "Developer Guide, Working with items: atomic counters",
            causes: &[Cause::Counters],
        }),
    }),
    external: Some(External {
        position: 3,
        object: Object::Counter,
        needs: &["increment", "read"],
        promises: &["linearizable", "dynamodb-region", "bounded"],
        generator: |shape| Box::new(CounterGenerator::new(shape)),
    }),
};

/// The `via` of an increment by `SET`. The others use `ADD`.
const BY_SET: &str = "set";

/// The item and the values of the probes.
const PROBE: &str = "probe";
const PROBE_VALUES: [(&str, Number); 2] = [(":d", Number(1)), (":none", Number(0))];

const OLD_IMAGES: Feature = Feature::OldImagesOf("UpdateItem");

pub(crate) struct Counters {
    table: Table,
    features: Features,
    creation: ItemCreation,
}

impl Counters {
    pub(crate) fn new(shape: &Shape) -> Self {
        let table = shape.tables.table(COUNTER.name, false, Some(Layout::Counter));
        Self { table, features: Features::default(), creation: ItemCreation::default() }
    }

    fn addition<'a>(
        &'a self,
        key: &'a str,
        via: Option<&str>,
        values: &'a [(&'a str, Number); 2],
    ) -> UpdateItem<'a, ItemKey<'a>> {
        let by_set = via == Some(BY_SET);
        UpdateItem {
            table_name: self.table.name(),
            key: self.table.only(key),
            update_expression: if by_set { "SET n = if_not_exists(n, :none) + :d" } else { "ADD n :d" },
            // DynamoDB rejects a value that the expression does not use.
            expressions: Expressions::new(None, if by_set { values } else { &values[..1] }),
            return_values: self.features.has(Feature::OldImages).then_some(ALL_OLD),
        }
    }

    /// Increments the item of the probes, and creates it first if UpdateItem does not.
    async fn probe_increment(
        &self,
        client: &Client,
        via: Option<&str>,
        expects_item: bool,
    ) -> Result<(), SetUpError> {
        let partition = self.table.partition(PROBE);
        let update = UpdateItem { return_values: None, ..self.addition(&partition, via, &PROBE_VALUES) };
        let retrier = Retrier::new(client, COUNTER.name);
        self.creation.set_up(client, &retrier, &self.table, &update, expects_item).await.map(drop)
    }

    /// Finds out whether an increment of an existing item returns its old image.
    async fn probe_images(&self, client: &Client) -> Result<Features, SetUpError> {
        let partition = self.table.partition(PROBE);
        let update = self.addition(&partition, Some(BY_SET), &PROBE_VALUES);
        let mut features = Features::default();
        for _ in 0..TRIES {
            let send = || client.send(client.home(), &update);
            let response = features::response(client, COUNTER.name, Feature::OldImages, send).await?;
            features.record(Feature::OldImages, response.as_ref().err().cloned());
            let Ok(written) = response else { return Ok(features) };

            if written.attributes.is_some_and(|item| item.0.contains_key("n")) {
                features.record(OLD_IMAGES, None);
                return Ok(features);
            }
        }
        features.record(OLD_IMAGES, Some(NO_IMAGE.to_owned()));
        Ok(features)
    }
}

fn has_images(features: &Features) -> bool {
    features.has(Feature::OldImages) && features.has(OLD_IMAGES)
}

/// The value of a counter: 0 if the item or its number is absent.
fn sum(item: Option<&Item>) -> Value {
    item.and_then(|item| item.0.get("n")).map_or_else(|| Value::from(0), AttributeValue::recorded)
}

#[async_trait]
impl Workload for Counters {
    fn table(&self) -> &Table {
        &self.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await?;
        self.probe_increment(client, None, false).await?;
        let mut features = self.probe_images(client).await?;
        // Perhaps there was no item. Only now is it read, since a read may be stale.
        if !has_images(&features) {
            self.probe_increment(client, Some(BY_SET), true).await?;
            features = self.probe_images(client).await?;
        }
        self.features = features;
        Ok(())
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        let (update, op) = (self.addition("", None, &PROBE_VALUES), invocation("add", 1.into()));
        self.creation.probe(client, journal, &self.table, &update, op).await;
        Ok(self.features.notes())
    }

    fn feature_support(&self) -> FeatureSupport {
        self.features.support()
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(CounterGenerator::new(shape))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let key = op.key_text();
        let partition = self.table.partition(&key);
        if op.f == "read" {
            let request = self.table.get(self.table.only(&partition), true);
            return client.send(node, &request).await.map(|got| sum(got.item.as_ref())).completion(op);
        }
        if let Err(failure) = self.creation.ensure(client, node, &self.table, &partition).await {
            return Answer::<Value>::from(Outcome::Fail(failure)).completion(op);
        }
        let values = [(":d", Number(op.value.as_i64().unwrap_or_default())), (":none", Number(0))];
        let mut observed = None;
        let answer = client.send(node, &self.addition(&partition, op.via.as_deref(), &values)).await;
        let answer = answer.map(|written: WriteOutput| {
            observed = has_images(&self.features).then(|| sum(written.attributes.as_ref()));
            op.value.clone()
        });
        Completion { observed, ..answer.completion(op) }
    }

    fn may_repeat(&self, f: &str) -> bool {
        f == "add"
    }
}
