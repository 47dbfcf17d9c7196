//! The workload `ttl`: items expire within seconds, and most are renewed just in time.
//!
//! The history records the service's deletion as a client's operation: each write of an expiring item comes with an
//! indeterminate conditional delete of its value. That delete may apply at any later time if clocks jump, and otherwise
//! from shortly before the expiry. It can never remove a renewed item, which has another value and a month to live.

mod renewals;
mod witnesses;

use std::time::Duration;

use growler_checker::history::Key;
use serde::Serialize;

use crate::descriptor::prelude::*;
use crate::dynamodb::request::{ALL_OLD, Expressions, PutItem, TimeToLive, UpdateItem, UpdateTimeToLive};
use crate::operations::expiry::{self, MONTH, in_seconds};
use crate::operations::old_images::{Replaced, WriteCall};
use renewals::RenewalGenerator;

pub(crate) static TTL: Descriptor = Descriptor {
    name: "ttl",
    about: "Items with a TTL of seconds, most of them renewed just in time: none may expire early",
    stores: &["leader"],
    model: "cas-register",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["UpdateTimeToLive", "PutItem", "UpdateItem", "GetItem"],
    lags: false,
    scenario: Scenario { functions: &["write", "read"], races: false, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Expiring::new(shape)),
        promised: promised::ITEMS,
        tables: TableKind::Expiring,
        actions: &[],
        cost,
        contribution: Contribution { ok: 1.0, contended: 0.0 },
        footprint: Footprint { disk_bytes: 470, memory_bytes: 1_200, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 17,
            statement: "an item does not expire before its time to live, including an extended one",
            source: "Developer Guide, Using time to live (TTL) in DynamoDB",
            causes: &[Cause::Expiry],
        }),
    }),
    external: None,
};

/// It creates an item every 10 ms at most, follows each for some seconds, and fills the rest of the load with reads.
fn cost(load: &Load) -> Cost {
    let reached = |after: f64| (1.0 - after / load.seconds).max(0.0);
    let writes = 1.5 + 0.8 * reached(2.3) + 3.2 * reached(6.0);
    let reads = 2.0 * reached(0.8) + 1.8 * reached(6.7);
    let items = 1.0 / ((writes + reads) / load.operations + 0.007 / load.seconds);
    let writing = items * writes / load.operations.max(1.0);
    Cost::new(spending(1.0, writing, 0.0, 1.0 - writing), items, load.final_read(1.0, 1.0))
}

/// A write of an item that soon expires.
const SOON: &str = "expires-soon";

/// A write without an expiry time.
const LASTING: &str = "lasting";

/// A write that gives an item more time.
const RENEWED: &str = "renewed";

/// The TTL attribute.
const EXPIRES: &str = "e";

/// The seconds that an expiring item lives. DynamoDB counts whole seconds, so it may be one less.
const SECONDS: u64 = 3;

/// An item is not removed earlier than this after it was written, with clocks that differ by a second at most.
const NOT_BEFORE: Duration = Duration::from_secs(1);

pub(crate) struct Expiring {
    table: Table,
    replaced: Replaced,
    /// How long the first expired item may stay.
    wait: Duration,
    witnesses: Vec<Key>,
}

#[derive(Serialize)]
struct Register<'a> {
    #[serde(flatten)]
    key: ItemKey<'a>,
    v: Number,
    #[serde(skip_serializing_if = "Option::is_none")]
    e: Option<Number>,
}

impl Expiring {
    pub(crate) fn new(shape: &Shape) -> Self {
        let table = shape.tables.table(TTL.name, false, Some(Layout::Expiring));
        Self { table, replaced: Replaced::default(), wait: shape.ttl_wait, witnesses: Vec::new() }
    }

    fn put<'a>(&'a self, partition: &'a str, value: i64, via: &str) -> PutItem<'a, Register<'a>> {
        let e = (via == SOON).then(|| in_seconds(SECONDS));
        let item = Register { key: self.table.only(partition), v: Number(value), e };
        PutItem { return_values: Some(ALL_OLD), ..self.table.put(item) }
    }
}

#[async_trait]
impl Workload for Expiring {
    fn table(&self) -> &Table {
        &self.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        if !self.table.is_own() {
            let why = format!(
                "it enables TTL, and growler does not change the existing table {}",
                self.table.name()
            );
            return Err(SetUpError::untestable(client, TTL.name, &why));
        }
        self.table.create(client).await?;
        let retrier = Retrier::new(client, TTL.name);
        let time_to_live_specification = TimeToLive { attribute_name: EXPIRES, enabled: true };
        retrier.ask(&UpdateTimeToLive { table_name: self.table.name(), time_to_live_specification }).await?;
        Ok(())
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        Ok(Vec::from_iter(self.witness_sweep(client, journal).await?))
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(RenewalGenerator::new(shape, self.witnesses.clone()))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let key = op.key_text();
        let partition = self.table.partition(&key);
        if op.f == "read" {
            let answer = client.send(node, &self.table.get(self.table.only(&partition), true)).await;
            return answer.map(|got| got.item.map_or(Value::Null, |item| item.recorded("v"))).completion(op);
        }
        let value = op.value.as_i64().unwrap_or_default();
        let (sent, written) = if let Some(via @ (SOON | LASTING)) = op.via.as_deref() {
            (WriteCall::Put, client.send(node, &self.put(&partition, value, via)).await)
        } else {
            let is_renewal = op.via.as_deref() == Some(RENEWED);
            let values = [(":v", Number(value)), (":e", in_seconds(MONTH))];
            let expressions = Expressions::new(None, &values[..1 + usize::from(is_renewal)]);
            let request = UpdateItem {
                table_name: self.table.name(),
                key: self.table.only(&partition),
                update_expression: if is_renewal { "SET v = :v, e = :e" } else { "SET v = :v" },
                expressions,
                return_values: Some(ALL_OLD),
            };
            (WriteCall::Update, client.send(node, &request).await)
        };
        let mut observed = None;
        let answer = written.map(|written| {
            observed = self.replaced.observed(sent, &written, |item| item.recorded("v"));
            op.value.clone()
        });
        expiry::may_follow(op, Completion { observed, ..answer.completion(op) })
    }
}
