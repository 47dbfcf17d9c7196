//! The workload `stream`: clients write and delete items while one consumer polls the table's stream.
//!
//! Each value is written once, and deleted only on the condition that the item has it, so every record belongs to one
//! operation. A poll lists the records that it got. After the load each item gets a closing write, whose record shows that
//! the stream has caught up with that item.

mod closing;
pub(super) mod consumer;
mod generator;

use growler_checker::dynamodb::deadline;
use growler_checker::dynamodb::stream::StreamRecord;
use growler_checker::history::POLL;
use serde_json::json;
use tokio::sync::Mutex;

use crate::descriptor::prelude::*;
use crate::dynamodb::request::{DeleteItem, Expressions, UpdateItem};
use crate::tables::{Register, stream_arn};
use consumer::Consumer;
use generator::StreamGenerator;

pub(crate) static STREAM: Descriptor = Descriptor {
    name: "stream",
    about: "Writers beside a consumer of the table's stream: every change is delivered once, in order per item",
    stores: &["leader"],
    model: "stream",
    promises: &["dynamodb-region"],
    needs: table_and![
        "PutItem",
        "UpdateItem",
        "DeleteItem",
        "DescribeStream",
        "GetShardIterator",
        "GetRecords"
    ],
    lags: false,
    scenario: Scenario { functions: &["write", POLL], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Streamed::new(shape)),
        promised: &[
            promised::leader(
                "dynamodb-region",
                "a stream delivers each change to an item exactly once, in order",
            ),
            promised::ONE_REGION,
        ],
        tables: TableKind::Streamed,
        actions: &[],
        cost: |load| {
            let items = load.keys / 2.0 + load.clients + load.operations / 60.0;
            Cost::new(spending(0.98, 0.95, 0.03, 0.0), items, spending(1.0, 1.0, 0.0, 0.0))
        },
        contribution: Contribution { ok: 0.95, contended: 0.04 },
        footprint: Footprint { disk_bytes: 460, memory_bytes: 3_700, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 16,
            statement: "a stream delivers each change to an item exactly once, in order",
            source: "Developer Guide, Change data capture for DynamoDB Streams",
            causes: &[Cause::Streams],
        }),
    }),
    external: None,
};

/// A write of the whole item; the others are by UpdateItem.
const PUT: &str = "put";

pub(crate) struct Streamed {
    table: Table,
    consumer: Mutex<Consumer>,
}

impl Streamed {
    pub(crate) fn new(shape: &Shape) -> Self {
        let table = shape.tables.table(STREAM.name, false, Some(Layout::Register)).streamed();
        Self { table, consumer: Mutex::new(Consumer::default()) }
    }

    async fn write(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let name = op.key_text();
        let value = Number(op.value.get(0).unwrap_or(&op.value).as_i64().unwrap_or_default());
        let partition = self.table.partition(&name);
        let (table_name, key) = (self.table.name(), self.table.only(&partition));
        let values = [(":v", value)];
        let of = |condition| Expressions::new(condition, &values);
        let answer = if op.f == "cas" {
            let request =
                DeleteItem { table_name, key, expressions: of(Some("v = :v")), return_values: None };
            client.send(node, &request).await
        } else if op.via.as_deref() == Some(PUT) {
            client.send(node, &self.table.put(Register { key, v: value })).await
        } else {
            let update_expression = "SET v = :v";
            let request =
                UpdateItem { table_name, key, update_expression, expressions: of(None), return_values: None };
            client.send(node, &request).await
        };
        answer.map(|_| op.value.clone()).completion(op)
    }

    /// A poll that fails halfway still lists the records that it got, since no later one returns them.
    async fn poll(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let mut consumer = self.consumer.lock().await;
        let (deliveries, drained) = consumer.poll(client, node, deadline::is_argument(&op.value)).await;
        let outcome = drained.map_or_else(Outcome::Fail, |()| Outcome::Ok(Value::Null));
        let mut records = Vec::new();

        for delivery in deliveries {
            let mut record = StreamRecord::new(&delivery.shard, &delivery.record);
            record.parents = consumer.take_parents(&delivery.shard);
            records.push(record);
        }

        Completion { value: json!(records), ..Answer::from(outcome).completion(op) }
    }
}

#[async_trait]
impl Workload for Streamed {
    fn table(&self) -> &Table {
        &self.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await?;
        let retrier = Retrier::new(client, STREAM.name);
        let Some(stream) = stream_arn(client, &retrier, self.table.name()).await? else {
            return Err(SetUpError::unsupported(client, STREAM.name, "its tables have no streams"));
        };
        *self.consumer.get_mut() = Consumer::new(stream);
        while let Err(failure) = self.consumer.get_mut().probe(client).await {
            retrier.give_up_or_wait(client.home(), "DescribeStream", failure).await?;
        }
        Ok(())
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(StreamGenerator::new(shape, shape.catch_up))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        if op.f == POLL { self.poll(client, node, op).await } else { self.write(client, node, op).await }
    }
}
