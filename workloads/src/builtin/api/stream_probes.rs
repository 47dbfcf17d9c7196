//! Sends the requests of a probe of a stream, and returns what the history records of them.

use std::time::Duration;

use growler_checker::internal::api::{
    AttributeValue, Call, Change, IteratorType, Schema, StreamQuestion, Write,
};
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::execution::{Execution, rejection};
use crate::builtin::stream::consumer::{Consumer, Delivery};
use crate::dynamodb::request::{DescribeStream, DescribeTable, GetShardIterator, request};
use crate::dynamodb::{Answer, Failure, Outcome};

/// It has the form of DynamoDB's ids.
const UNKNOWN_SHARD: &str = "shardId-00000000000000000001-00000001";

/// The records that a probe lists at most, which keeps its line of the history short.
const RECORDS_MAX: usize = 200;

/// A table is described so often, with this pause, until its update has ended.
const DESCRIPTIONS_MAX: u32 = 240;
const PAUSE: Duration = Duration::from_millis(250);

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct UpdateStream<'a> {
    table_name: &'a str,
    stream_specification: Value,
}
request!(UpdateStream as UpdateTable, Control, IgnoredAny);

/// A probe changes no table of the model, so a request without a response only leaves it unanswered.
pub(super) fn answer(result: Result<Value, Failure>) -> Answer<Value> {
    match result {
        Ok(response) => Outcome::Ok(response).into(),
        // A policy for an earlier release lacks UpdateTable. A repetition would not change that.
        Err(failure) if rejection(&failure).is_some() || is_denial(&failure) => {
            Outcome::Ok(json!({"Error": failure.error, "Message": failure.message})).into()
        }
        Err(failure) => Outcome::Fail(failure).into(),
    }
}

fn is_denial(failure: &Failure) -> bool {
    matches!(failure.error.as_str(), "AccessDeniedException" | "http-401" | "http-403")
}

/// A table that is still being updated, or a stream that is not visible yet, leaves the question open.
fn undecided_while_settling(failure: Failure) -> Failure {
    match failure.error.as_str() {
        "ResourceInUseException" | "ResourceNotFoundException" => {
            Failure::new("table-not-ready", failure.message)
        }
        _ => failure,
    }
}

impl Execution<'_> {
    /// Answers a question that needs no table of its own.
    pub(super) async fn probe_stream(
        &self,
        stream_arn: &str,
        question: StreamQuestion,
    ) -> Result<Value, Failure> {
        let (shard_id, shard_iterator_type) = match question {
            StreamQuestion::EventIds | StreamQuestion::EnabledAgain => {
                return self.first_records(stream_arn).await;
            }
            StreamQuestion::UnknownShard => (UNKNOWN_SHARD.to_owned(), "TRIM_HORIZON"),
            StreamQuestion::NoSequenceNumber(IteratorType::AtSequenceNumber) => {
                (self.first_shard(stream_arn).await?, "AT_SEQUENCE_NUMBER")
            }
            StreamQuestion::NoSequenceNumber(_) => {
                (self.first_shard(stream_arn).await?, "AFTER_SEQUENCE_NUMBER")
            }
        };

        let request =
            GetShardIterator { stream_arn, shard_id: &shard_id, shard_iterator_type, sequence_number: None };
        self.client.send(self.node, &request).await.outcome.into_result()?;
        Ok(json!({}))
    }

    /// Writes an item to a new table with a stream, disables and enables that stream, and reads it.
    pub(super) async fn enable_again(&self, schema: &Schema) -> Result<Value, Failure> {
        let key = ["pk", "sk"].map(|name| (name.into(), AttributeValue::S("earlier".into())));
        let put = Call::Write(Write::new(&schema.name, key.into(), Change::Put([].into())));
        if let Some(failure) = self.failure_of(&put.into()).await {
            return Err(failure);
        }

        self.update_stream(&schema.name, json!({"StreamEnabled": false})).await?;
        let enabled = json!({"StreamEnabled": true, "StreamViewType": schema.stream});
        let stream_arn = self.update_stream(&schema.name, enabled).await.map_err(undecided_while_settling)?;
        let stream_arn = stream_arn.ok_or_else(|| Failure::new("table-not-ready", "it has no stream"))?;
        self.first_records(&stream_arn).await.map_err(undecided_while_settling)
    }

    /// Returns the table's latest stream, once the update has ended.
    async fn update_stream(
        &self,
        table_name: &str,
        stream_specification: Value,
    ) -> Result<Option<String>, Failure> {
        let update = UpdateStream { table_name, stream_specification };
        self.client.send(self.node, &update).await.outcome.into_result()?;

        for _ in 0..DESCRIPTIONS_MAX {
            let table =
                self.client.send(self.node, &DescribeTable { table_name }).await.outcome.into_result()?.table;
            if table.table_status.as_deref() != Some("UPDATING") {
                return Ok(table.latest_stream_arn);
            }
            tokio::time::sleep(PAUSE).await;
        }
        Err(Failure::new("table-not-ready", "its update does not end"))
    }

    async fn first_shard(&self, stream_arn: &str) -> Result<String, Failure> {
        let request = DescribeStream { stream_arn, exclusive_start_shard_id: None };
        let stream = self.client.send(self.node, &request).await.outcome.into_result()?.stream_description;
        let shard = stream
            .shards
            .into_iter()
            .next()
            .ok_or_else(|| Failure::new("table-not-ready", "its stream has no shard"))?;
        Ok(shard.shard_id)
    }

    /// The position and the id of the stream's first records. A read that fails after some records still shows those.
    async fn first_records(&self, stream_arn: &str) -> Result<Value, Failure> {
        let mut consumer = Consumer::verbatim(stream_arn.to_owned());
        let (records, drained) = consumer.poll(self.client, self.node, true).await;
        if records.is_empty() {
            drained?;
        }

        let listed = |Delivery { shard, record, .. }: &Delivery| {
            let [number, id] = [&record["dynamodb"]["SequenceNumber"], &record["eventID"]]
                .map(|text| text.as_str().unwrap_or_default());
            json!({"Shard": shard, "SequenceNumber": number, "EventId": id})
        };
        Ok(json!({"Records": Vec::from_iter(records.iter().take(RECORDS_MAX).map(listed))}))
    }
}
