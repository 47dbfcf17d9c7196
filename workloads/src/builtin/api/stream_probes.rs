//! Sends the requests of a probe of a stream, and returns what the history records of them.

use std::time::Duration;

use growler_checker::api::{AttributeValue, Call, Change, IteratorType, Schema, StreamQuestion, Write};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::execution::{Execution, rejection};
use crate::builtin::stream::consumer::{Consumer, Delivery};
use crate::dynamodb::request::{DescribeStream, DescribeTable, GetShardIterator, request};
use crate::dynamodb::{Answer, Failure, Outcome};
use crate::tables::settling::{is_unknown, settled};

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
request!(UpdateStream as UpdateTable, Control, Value);

/// A `DescribeTable`, read for what it says about the stream.
#[derive(Serialize)]
struct DescribeStreamState<'a>(DescribeTable<'a>);
request!(DescribeStreamState as DescribeTable, Control, StreamStateOutput);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct StreamStateOutput {
    table: StreamState,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct StreamState {
    table_status: Option<String>,
    stream_specification: Value,
    latest_stream_arn: Option<String>,
}

impl StreamState {
    fn is_updating(&self) -> bool {
        self.table_status.as_deref() == Some("UPDATING")
    }
}

/// A probe changes no table of the model, so a request without a response only leaves it unanswered.
pub(super) fn answer(result: Result<Value, Failure>) -> Answer<Value> {
    match result {
        Ok(response) => Outcome::Ok(response).into(),
        // An IAM policy may lack UpdateTable. A repetition would not change that.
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

        let name = &schema.name;
        let former =
            self.describe_stream(name, |table| table.latest_stream_arn.is_none()).await?.latest_stream_arn;
        self.update_stream(name, json!({"StreamEnabled": false})).await?;
        self.describe_stream(name, |table| table.stream_specification["StreamEnabled"] == true).await?;

        let enabled = json!({"StreamEnabled": true, "StreamViewType": schema.stream});
        let announced = self.update_stream(name, enabled).await.map_err(undecided_while_settling)?;
        let is_new = |arn: &Option<String>| arn.is_some() && *arn != former;
        let described = self.describe_stream(name, |table| !is_new(&table.latest_stream_arn)).await?;

        // A server that names no new stream in either response has kept the former one, whose records then count.
        let stream_arn = if is_new(&announced) { announced } else { described.latest_stream_arn };
        let stream_arn = stream_arn.ok_or_else(|| Failure::new("table-not-ready", "it has no stream"))?;
        self.first_records(&stream_arn).await.map_err(undecided_while_settling)
    }

    /// Returns the table's latest stream, if the response names it.
    async fn update_stream(
        &self,
        table_name: &str,
        stream_specification: Value,
    ) -> Result<Option<String>, Failure> {
        let update = UpdateStream { table_name, stream_specification };
        let response = self.client.send(self.node, &update).await.outcome.into_result()?;
        Ok(response["TableDescription"]["LatestStreamArn"].as_str().map(str::to_owned))
    }

    /// The state of a table's stream once no update is in progress. A description that `may_be_stale` counts only if it lasts.
    async fn describe_stream(
        &self,
        table_name: &str,
        may_be_stale: impl Fn(&StreamState) -> bool,
    ) -> Result<StreamState, Failure> {
        let request = DescribeStreamState(DescribeTable { table_name });
        let ask = || async {
            self.client.send(self.node, &request).await.outcome.into_result().map(|output| output.table)
        };
        let is_stale = |response: &Result<StreamState, Failure>| {
            is_unknown(response)
                || response.as_ref().is_ok_and(|table| !table.is_updating() && may_be_stale(table))
        };

        for _ in 0..DESCRIPTIONS_MAX {
            let table = settled(ask, is_stale).await.map_err(undecided_while_settling)?;
            if !table.is_updating() {
                return Ok(table);
            }
            tokio::time::sleep(PAUSE).await;
        }
        Err(Failure::new("table-not-ready", "its update does not end"))
    }

    async fn first_shard(&self, stream_arn: &str) -> Result<String, Failure> {
        let request = DescribeStream { stream_arn, exclusive_start_shard_id: None };
        let described = self.client.send(self.node, &request).await.outcome.into_result();
        let shard = described
            .map_err(undecided_while_settling)?
            .stream_description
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
