//! Streams: their own endpoint, late records, many shards and empty pages.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use async_trait::async_trait;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::chain::{Mode, Next, Reply, error};
use crate::request::{Request, elements};

const RECORDS_PER_PAGE: usize = 1000;
const SHARDS_PER_PAGE: usize = 100;

fn empty_page(next_iterator: &str) -> Value {
    json!({"Records": [], "NextShardIterator": next_iterator})
}

/// AWS serves the two APIs from two hosts, and neither knows the other's operations.
pub(super) struct StreamsElsewhere;

#[async_trait]
impl Mode for StreamsElsewhere {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        if request.api.starts_with("DynamoDBStreams") != request.on_streams_port {
            return Err(error("UnknownOperationException", ""));
        }
        next.send(request).await
    }
}

/// Alternator withholds a record for a while after its write.
///
/// Clients get the proxy's own iterators, `delayed/READER/POSITION`, so a request can be repeated without losing records.
pub(super) struct StreamDelay {
    delay: Duration,
    readers: Mutex<Vec<Arc<tokio::sync::Mutex<Reader>>>>,
}

/// The server's latest page for one call of GetShardIterator.
#[derive(Default)]
struct Reader {
    /// How many records came before this page.
    start: usize,
    records: Vec<Value>,
    fetched: f64,
    next_iterator: Value,
}

/// Unix seconds, as in `ApproximateCreationDateTime`.
fn now() -> f64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64()
}

impl StreamDelay {
    pub(super) fn new(delay: Duration) -> Self {
        Self { delay, readers: Mutex::default() }
    }

    fn open(&self, next_iterator: Value) -> String {
        let mut readers = self.readers.lock();
        readers.push(Arc::new(Reader { next_iterator, ..Reader::default() }.into()));
        format!("delayed/{}/0", readers.len() - 1)
    }

    fn parse(iterator: &str) -> Option<(usize, usize)> {
        let (reader, position) = iterator.strip_prefix("delayed/")?.split_once('/')?;
        Some((reader.parse().ok()?, position.parse().ok()?))
    }

    /// A record's time is rounded down to seconds. Its write came before the next second, and before it was fetched.
    fn is_due(&self, record: &Value, fetched: f64) -> bool {
        let second = record["dynamodb"]["ApproximateCreationDateTime"].as_f64();
        second.map_or(fetched, |second| fetched.min(second + 1.0)) + self.delay.as_secs_f64() <= now()
    }

    async fn read(&self, mut request: Request, next: Next<'_>) -> Reply {
        let invalid = || error("ValidationException", "Invalid ShardIterator");
        let (id, position) = Self::parse(request.text("ShardIterator")).ok_or_else(invalid)?;
        let reader = self.readers.lock().get(id).cloned().ok_or_else(invalid)?;
        let (mut reader, limit) = (reader.lock().await, request.limit(RECORDS_PER_PAGE));
        if position == reader.start + reader.records.len() && !reader.next_iterator.is_null() {
            request.body["ShardIterator"] = reader.next_iterator.clone();
            let mut page = next.send(request).await?;
            let (records, next_iterator) =
                (elements(&page["Records"]).to_vec(), page["NextShardIterator"].take());
            *reader = Reader { start: position, records, fetched: now(), next_iterator };
        }
        let Some(unread) = position.checked_sub(reader.start).and_then(|at| reader.records.get(at..)) else {
            return Err(error("ExpiredIteratorException", "the iterator has expired"));
        };
        let due = unread.iter().take(limit).take_while(|record| self.is_due(record, reader.fetched)).count();
        let mut page = json!({"Records": unread[..due]});
        if due < unread.len() || !reader.next_iterator.is_null() {
            page["NextShardIterator"] = json!(format!("delayed/{id}/{}", position + due));
        }
        Ok(page)
    }
}

#[async_trait]
impl Mode for StreamDelay {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        if request.is("GetRecords") {
            return self.read(request, next).await;
        }
        let mut response = next.send(request).await?;
        if let Some(iterator) = response.get_mut("ShardIterator") {
            *iterator = Value::from(self.open(iterator.take()));
        }
        Ok(response)
    }
}

/// Alternator's streams have hundreds of shards per core. These extra ones stay open and empty; each is its own iterator.
pub(super) struct ManyShards(pub(super) usize);

const IDLE: &str = "idle-";

impl ManyShards {
    async fn describe(&self, mut request: Request, next: Next<'_>) -> Reply {
        let (after, limit) =
            (request.text("ExclusiveStartShardId").to_owned(), request.limit(SHARDS_PER_PAGE));
        request.remove("ExclusiveStartShardId");
        request.remove("Limit");
        let mut response = next.send(request).await?;
        let stream = &mut response["StreamDescription"];
        let range = json!({"StartingSequenceNumber": "0".repeat(21)});
        let idle = (0..self.0).map(|number| format!("{IDLE}{number:028}")).filter(|id| *id > after);
        let idle = idle.take(limit + 1).map(|id| json!({"ShardId": id, "SequenceNumberRange": range}));
        let mut shards: Vec<_> = elements(&stream["Shards"]).iter().cloned().chain(idle).collect();
        shards.retain(|shard| shard["ShardId"].as_str() > Some(after.as_str()));
        shards.sort_by(|one, other| one["ShardId"].as_str().cmp(&other["ShardId"].as_str()));
        if shards.len() > limit {
            shards.truncate(limit);
            stream["LastEvaluatedShardId"] = shards[limit - 1]["ShardId"].clone();
        }
        stream["Shards"] = Value::Array(shards);
        Ok(response)
    }
}

#[async_trait]
impl Mode for ManyShards {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        if request.is("DescribeStream") {
            self.describe(request, next).await
        } else if request.text("ShardId").starts_with(IDLE) {
            Ok(json!({"ShardIterator": request.text("ShardId")}))
        } else if request.text("ShardIterator").starts_with(IDLE) {
            Ok(empty_page(request.text("ShardIterator")))
        } else {
            next.send(request).await
        }
    }
}

/// GetRecords may return empty pages although the shard has more records. Each one adds a prefix to the iterator.
pub(super) struct EmptyPages(pub(super) usize);

const EMPTY: &str = "empty/";

#[async_trait]
impl Mode for EmptyPages {
    async fn handle(&self, mut request: Request, next: Next<'_>) -> Reply {
        if request.is("GetRecords") {
            let iterator = request.text("ShardIterator");
            let Some(inner) = iterator.strip_prefix(&EMPTY.repeat(self.0)) else {
                return Ok(empty_page(&format!("{EMPTY}{iterator}")));
            };
            request.body["ShardIterator"] = Value::from(inner);
        }
        next.send(request).await
    }
}
