//! Reads a table's stream: all shards, each child after its parent, each record once.
//!
//! The next poll repeats a failed request from the same position. An expired iterator is replaced by one after the last
//! record that was read.

use std::collections::BTreeMap;

use growler_checker::dynamodb::stream::StreamRecord;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::dynamodb::request::{DescribeStream, GetRecords, GetShardIterator, Request, RequestKind, Shard};
use crate::dynamodb::{Client, Failure, exchange};

/// Records and requests of one poll together, which keeps its line of the history readable. The next poll continues.
const POLL_MAX: usize = 4_000;

/// DynamoDB returns no more records at once.
const PAGE_MAX: usize = 1_000;

/// GetRecords, with every field of its records.
#[derive(Serialize)]
struct Fetch<'a>(GetRecords<'a>);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Page {
    #[serde(default)]
    records: Vec<Value>,
    next_shard_iterator: Option<String>,
}

impl Request for Fetch<'_> {
    type Output = Page;
    const OPERATION: &'static str = GetRecords::OPERATION;
    const KIND: RequestKind = GetRecords::KIND;
    const API: &'static str = GetRecords::API;
}

#[derive(Debug, Default)]
pub(super) struct Consumer {
    stream: String,
    shards: BTreeMap<String, Position>,
}

/// How far a shard has been read.
#[derive(Debug, Default)]
struct Position {
    parent: Option<String>,
    iterator: Option<String>,
    sequence: Option<String>,
    is_closed: bool,
}

/// A poll in progress.
struct Poll<'a> {
    client: &'a Client,
    node: usize,
    requests: usize,
    records: Vec<StreamRecord>,
}

impl Poll<'_> {
    async fn send<R: Request>(&mut self, request: &R) -> Result<R::Output, Failure> {
        self.requests += 1;
        if self.requests + self.records.len() > POLL_MAX || exchange::is_full() {
            return Err(Failure::new("poll-limit", "the stream has more than one poll reads"));
        }
        self.client.send(self.node, request).await.outcome.into_result()
    }

    /// Reads a shard until a page is empty, or the shard ends.
    async fn read(&mut self, stream_arn: &str, shard_id: &str, shard: &mut Position) -> Result<(), Failure> {
        loop {
            let Some(shard_iterator) = &shard.iterator else {
                let sequence_number = shard.sequence.as_deref();
                let shard_iterator_type =
                    if sequence_number.is_some() { "AFTER_SEQUENCE_NUMBER" } else { "TRIM_HORIZON" };
                let request = GetShardIterator { stream_arn, shard_id, shard_iterator_type, sequence_number };
                shard.iterator = Some(self.send(&request).await?.shard_iterator);
                continue;
            };
            let page = match self.send(&Fetch(GetRecords { shard_iterator })).await {
                Err(failure) if failure.error == "ExpiredIteratorException" => {
                    shard.iterator = None;
                    continue;
                }
                page => page?,
            };
            if page.records.len() > PAGE_MAX {
                self.client.note_odd("GetRecords", "more than 1,000 records at once");
            }
            if page.records.len() > 2 * POLL_MAX {
                return Err(Failure::new(
                    "garbled-answer",
                    format!("GetRecords returned {} records", page.records.len()),
                ));
            }
            self.records.extend(page.records.iter().map(|record| StreamRecord::new(shard_id, record)));
            if let Some(last) = page.records.last() {
                shard.sequence = last["dynamodb"]["SequenceNumber"].as_str().map(str::to_owned);
            }
            shard.iterator = page.next_shard_iterator;
            shard.is_closed = shard.iterator.is_none();
            if page.records.is_empty() || shard.is_closed {
                return Ok(());
            }
        }
    }
}

impl Consumer {
    /// Follows this stream from its beginning.
    pub(super) fn new(stream: String) -> Self {
        Self { stream, shards: BTreeMap::new() }
    }

    /// The new records, and whether they are all that there are.
    pub(super) async fn poll(
        &mut self,
        client: &Client,
        node: usize,
    ) -> (Vec<StreamRecord>, Result<(), Failure>) {
        let mut poll = Poll { client, node, requests: 0, records: Vec::new() };
        let drained = self.drain(&mut poll).await;
        (poll.records, drained)
    }

    async fn drain(&mut self, poll: &mut Poll<'_>) -> Result<(), Failure> {
        loop {
            self.list_shards(poll).await?;
            let is_due = |shard: &Position| {
                let parent = shard.parent.as_ref().and_then(|parent| self.shards.get(parent));
                !shard.is_closed && parent.is_none_or(|parent| parent.is_closed)
            };
            let due: Vec<bool> = self.shards.values().map(is_due).collect();
            let mut has_closed = false;
            for ((id, shard), _) in self.shards.iter_mut().zip(due).filter(|(_, is_due)| *is_due) {
                poll.read(&self.stream, id, shard).await?;
                has_closed |= shard.is_closed;
            }
            // The children of a closed shard continue it.
            if !has_closed {
                return Ok(());
            }
        }
    }

    async fn list_shards(&mut self, poll: &mut Poll<'_>) -> Result<(), Failure> {
        let mut after: Option<String> = None;
        loop {
            let request =
                DescribeStream { stream_arn: &self.stream, exclusive_start_shard_id: after.as_deref() };
            let stream = poll.send(&request).await?.stream_description;
            for Shard { shard_id, parent_shard_id } in stream.shards {
                self.shards.entry(shard_id).or_default().parent = parent_shard_id;
            }
            match stream.last_evaluated_shard_id {
                Some(last) if after.as_ref() != Some(&last) => after = Some(last),
                _ => return Ok(()),
            }
        }
    }
}
