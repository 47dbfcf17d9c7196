//! The workload `mutex`: locks built from conditional writes, as applications build them.
//!
//! A lock is an item with a *fencing token*, which grows with each holder, and an expiry time. A client acquires it by an
//! UpdateItem on the condition that it is free or has expired. Most holders have a lease that outlasts the run, and release
//! it. Some never release, and their lease expires after a second; the history records that as an indeterminate release.

mod leases;

use crate::descriptor::prelude::*;
use crate::dynamodb::request::{Expressions, UpdateItem, WriteOutput};
use crate::generator::invocation;
use crate::operations::creation::ItemCreation;
use crate::operations::expiry::{self, MONTH, in_seconds};
use crate::operations::removal;
use crate::set_up::features::{Feature, FeatureSupport, Features};
use leases::LeaseGenerator;

pub(crate) static MUTEX: Descriptor = Descriptor {
    name: "mutex",
    about: "Locks built from conditional writes: one holder at a time, each with a greater fencing token",
    stores: &["leader"],
    model: "mutex",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["UpdateItem"],
    lags: false,
    scenario: Scenario { functions: &["acquire", "release"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Locks::new(shape)),
        promised: promised::ITEMS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &[],
        cost: |load| {
            // All clients compete for four locks.
            let served = 7.0 / (load.clients + 6.0);
            let locks = 4.0 + load.operations / 300.0;
            Cost::new(spending(1.0, served, 1.0 - served, 0.0), locks, spending(0.0, 0.0, 0.0, 0.0))
        },
        contribution: Contribution { ok: 0.2, contended: 0.13 },
        footprint: Footprint { disk_bytes: 300, memory_bytes: 800, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 3,
            statement: "a lock built on conditional writes has one holder at a time",
            source: Audited::CONDITIONS,
            causes: &[Cause::Conditions, Cause::Locks],
        }),
    }),
    external: None,
};

/// The `via` of an acquisition that is never released.
const FOR_A_SECOND: &str = "for-a-second";

/// Free, or held until `u`.
const ACQUIRE: &str = "SET n = if_not_exists(n, :none) + :one, u = :until";
const IS_FREE: &str = "attribute_not_exists(u) OR u < :now";

pub(crate) struct Locks {
    table: Table,
    features: Features,
    creation: ItemCreation,
}

impl Locks {
    pub(crate) fn new(shape: &Shape) -> Self {
        Self {
            table: shape.tables.table(MUTEX.name, false, Some(Layout::Lock)),
            features: Features::default(),
            creation: ItemCreation::default(),
        }
    }

    fn acquisition<'a>(
        &'a self,
        partition: &'a str,
        values: &'a [(&'a str, Number)],
    ) -> UpdateItem<'a, ItemKey<'a>> {
        UpdateItem {
            table_name: self.table.name(),
            key: self.table.only(partition),
            update_expression: ACQUIRE,
            expressions: Expressions::new(Some(IS_FREE), values),
            return_values: Some("UPDATED_NEW"),
        }
    }
}

/// The placeholder values for a lease of `holds` seconds.
fn acquisition(holds: u64) -> [(&'static str, Number); 4] {
    [(":none", Number(0)), (":one", Number(1)), (":now", in_seconds(0)), (":until", in_seconds(holds))]
}

fn token(written: &WriteOutput) -> Value {
    written.attributes.as_ref().map_or(Value::Null, |item| item.recorded("n"))
}

#[async_trait]
impl Workload for Locks {
    fn table(&self) -> &Table {
        &self.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await?;
        let partition = self.table.partition("probe").into_owned();
        let values = acquisition(0);
        let (retrier, update) = (Retrier::new(client, MUTEX.name), self.acquisition(&partition, &values));
        let written = self.creation.set_up(client, &retrier, &self.table, &update, true).await?;
        if token(&written).is_i64() {
            return Ok(());
        }
        let why = "its UpdateItem does not return UPDATED_NEW, which holds the fencing token";
        Err(SetUpError::cannot_run(client, MUTEX.name, why.to_owned()))
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        let (values, op) = (acquisition(0), invocation("acquire", Value::Null));
        self.creation.probe(client, journal, &self.table, &self.acquisition("", &values), op).await;
        let release = invocation("release", 0.into()).on("probe");
        let defect = removal::defect(client, journal, MUTEX.name, &self.table, release).await?;
        self.features.record(Feature::Remove, defect);
        Ok(self.features.notes())
    }

    fn feature_support(&self) -> FeatureSupport {
        self.features.support()
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(LeaseGenerator::new(shape))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let key = op.key_text();
        let partition = self.table.partition(&key);
        if op.f == "release" {
            let values = [(":token", Number(op.value.as_i64().unwrap_or_default())), (":past", Number(0))];
            let removes = self.features.has(Feature::Remove);
            let request = UpdateItem {
                table_name: self.table.name(),
                key: self.table.only(&partition),
                update_expression: if removes { "REMOVE u" } else { "SET u = :past" },
                expressions: Expressions::new(
                    Some("n = :token"),
                    if removes { &values[..1] } else { &values },
                ),
                return_values: None,
            };
            return client.send(node, &request).await.map(|_| op.value.clone()).completion(op);
        }
        if let Err(failure) = self.creation.ensure(client, node, &self.table, &partition).await {
            return expiry::may_follow(op, Answer::<Value>::from(Outcome::Fail(failure)).completion(op));
        }
        let holds = if op.via.as_deref() == Some(FOR_A_SECOND) { 1 } else { MONTH };
        let acquired = client.send(node, &self.acquisition(&partition, &acquisition(holds))).await;
        expiry::may_follow(op, acquired.map(|written| token(&written)).completion(op))
    }

    fn services(&self) -> &'static [Service] {
        &[Service::Write]
    }
}
