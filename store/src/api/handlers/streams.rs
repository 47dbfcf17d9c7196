//! ListStreams, DescribeStream, GetShardIterator and GetRecords.
//!
//! A stream has a shard for each partition of its table; a split closes it and opens two children. Sequence numbers are
//! positions in the partition's log. Iterators are stateless and do not expire.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::api::api_error::ApiError;
use crate::api::arn;
use crate::api::backend::{Backend, BackendError};
use crate::api::exception::Exception;
use crate::api::request::constraint::Constraints;
use crate::api::request::definition::KeySchemaElement;
use crate::api::response::description::{seconds, view_name};
use crate::api::response::reply::{Reply, reply, reply_member};
use crate::api::response::stream_record::RecordResponse;
use crate::item::{Stream, TableSchema};
use crate::record::{ShardPart, ShardRead};

/// The most streams, or shards, in one response.
const MAX_LISTED: i64 = 100;
/// The most records in one response.
const MAX_RECORDS: i64 = 1000;
/// The most bytes of items in one response.
const MAX_BYTES: usize = 1 << 20;
/// Prefixes a sequence number, so that it is as long as AWS's and has no leading zero.
const SEQUENCE_MARK: &str = "1";

/// The parameters of all operations on streams; each looks at its own.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct StreamRequest {
    table_name: Option<String>,
    stream_arn: Option<String>,
    exclusive_start_stream_arn: Option<String>,
    exclusive_start_shard_id: Option<String>,
    shard_filter: Option<ShardFilter>,
    shard_id: Option<String>,
    shard_iterator_type: Option<String>,
    sequence_number: Option<String>,
    shard_iterator: Option<String>,
    limit: Option<i64>,
}

/// Selects the children of a shard.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ShardFilter {
    r#type: Option<String>,
    shard_id: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    streams: Vec<ListedStream>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_evaluated_stream_arn: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ListedStream {
    stream_arn: String,
    stream_label: String,
    table_name: String,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Description {
    #[serde(flatten)]
    stream: ListedStream,
    stream_status: &'static str,
    stream_view_type: &'static str,
    creation_request_date_time: f64,
    key_schema: Vec<KeySchemaElement>,
    shards: Vec<Shard>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_evaluated_shard_id: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Shard {
    shard_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    parent_shard_id: Option<String>,
    sequence_number_range: Range,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Range {
    starting_sequence_number: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    ending_sequence_number: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Records {
    records: Vec<RecordResponse>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_shard_iterator: Option<String>,
}

pub(crate) async fn list_streams(backend: &dyn Backend, request: StreamRequest) -> Result<Reply, ApiError> {
    let mut constraints = Constraints::default();
    constraints.between("limit", request.limit, 1, MAX_LISTED);
    constraints.finish()?;
    // In this node's own region, since ARNs are compared as text.
    let behind = request.exclusive_start_stream_arn.as_deref().map(|given| arn::read(given, "ListStreams"));
    let behind = behind
        .transpose()?
        .map(|(table, path)| format!("{}/{}", arn::of_table(table), path.unwrap_or_default()));
    let mut streams = Vec::new();
    let mut start: Option<String> = None;
    loop {
        let (names, more) = match &request.table_name {
            Some(name) => (vec![arn::table_name(name)?.to_owned()], false),
            None => backend.list_tables(start.as_deref(), 100).await?,
        };
        start = names.last().cloned();
        for name in names {
            // A table that was just deleted has no streams.
            let Some(table) = find_table(backend, &name).await? else { continue };
            streams.extend(table.extras.streams.iter().map(|stream| listed(&name, stream)));
        }
        if !more {
            break;
        }
    }
    streams.sort_by(|one, other| one.stream_arn.cmp(&other.stream_arn));
    streams.retain(|stream| behind.as_ref().is_none_or(|behind| stream.stream_arn > *behind));
    let limit = limit(request.limit, MAX_LISTED);
    let more = streams.len() > limit;
    streams.truncate(limit);
    let last = streams.last().filter(|_| more).map(|stream| stream.stream_arn.clone());
    reply(&Listed { streams, last_evaluated_stream_arn: last }, None)
}

pub(crate) async fn describe_stream(
    backend: &dyn Backend,
    request: StreamRequest,
) -> Result<Reply, ApiError> {
    let mut constraints = Constraints::default();
    constraints.required("streamArn", request.stream_arn.as_ref());
    constraints.between("limit", request.limit, 1, MAX_LISTED);
    if let Some(filter) = &request.shard_filter {
        constraints.required("shardFilter.type", filter.r#type.as_ref());
        constraints.required("shardFilter.shardId", filter.shard_id.as_ref());
        constraints.one_of("shardFilter.type", filter.r#type.as_deref(), &["CHILD_SHARDS"]);
    }
    constraints.finish()?;
    let (schema, stream) = find_stream(backend, request.arn(), "DescribeStream").await?;
    let parent = request.shard_filter.as_ref().and_then(|filter| filter.shard_id.as_deref());
    let start = match &request.exclusive_start_shard_id {
        Some(id) => read_shard_id(id, &stream)?.saturating_add(1),
        None => 0,
    };
    let is_wanted = |number: &u32| {
        parent.is_none_or(|id| backend.parent_shard(*number).is_some_and(|of| shard_id(of, &stream) == id))
    };
    let mut numbers = (start..backend.shards()).filter(is_wanted).collect::<Vec<_>>().into_iter();
    let mut shards = Vec::new();
    while shards.len() < limit(request.limit, MAX_LISTED)
        && let Some(number) = numbers.next()
    {
        shards.extend(describe_shard(backend, &schema.name, number, &stream).await?);
    }
    let is_last = numbers.len() == 0;
    let description = Description {
        stream: listed(&schema.name, &stream),
        stream_status: if stream.is_on { "ENABLED" } else { "DISABLED" },
        stream_view_type: view_name(stream.view),
        creation_request_date_time: seconds(stream.created_ms),
        key_schema: KeySchemaElement::all(schema.key_attributes()),
        last_evaluated_shard_id: shards.last().filter(|_| !is_last).map(|shard| shard.shard_id.clone()),
        shards,
    };
    reply_member("StreamDescription", &description)
}

/// None if the partition has not heard of the stream yet, or was closed before it.
async fn describe_shard(
    backend: &dyn Backend,
    table: &str,
    number: u32,
    stream: &Stream,
) -> Result<Option<Shard>, ApiError> {
    let read = ShardRead { stream: stream.id, from: 0, max_records: 0, max_bytes: 0 };
    let Some(part) = backend.shard(table, number, read).await? else { return Ok(None) };
    let parent = match backend.parent_shard(number) {
        Some(parent) => backend.shard(table, parent, read).await?.map(|_| parent),
        None => None,
    };
    Ok(Some(Shard {
        shard_id: shard_id(number, stream),
        parent_shard_id: parent.map(|parent| shard_id(parent, stream)),
        sequence_number_range: Range {
            starting_sequence_number: sequence_text(part.first),
            ending_sequence_number: part.last.map(sequence_text),
        },
    }))
}

pub(crate) async fn get_shard_iterator(
    backend: &dyn Backend,
    request: StreamRequest,
) -> Result<Reply, ApiError> {
    let mut constraints = Constraints::default();
    constraints.required("streamArn", request.stream_arn.as_ref());
    constraints.required("shardId", request.shard_id.as_ref());
    constraints.required("shardIteratorType", request.shard_iterator_type.as_ref());
    let kinds = ["TRIM_HORIZON", "LATEST", "AT_SEQUENCE_NUMBER", "AFTER_SEQUENCE_NUMBER"];
    constraints.one_of("shardIteratorType", request.shard_iterator_type.as_deref(), &kinds);
    constraints.finish()?;
    let (schema, stream) = find_stream(backend, request.arn(), "DescribeStream").await?;
    let shard = read_shard_id(request.shard_id.as_deref().unwrap_or_default(), &stream)?;
    let part = part(backend, &schema.name, shard, &stream, 0, 0).await?;
    let kind = request.shard_iterator_type.as_deref().unwrap_or_default();
    let from = match (kind, &request.sequence_number) {
        ("TRIM_HORIZON", None) => part.first.max(part.trimmed + 1),
        ("LATEST", None) => part.end,
        ("TRIM_HORIZON" | "LATEST", Some(_)) => {
            return Err(ApiError::validation(format!(
                "Invalid SequenceNumber: ShardIteratorType {kind} takes none"
            )));
        }
        (_, None) => {
            return Err(ApiError::validation(format!(
                "Invalid SequenceNumber: ShardIteratorType {kind} needs one"
            )));
        }
        (_, Some(text)) => {
            let at = read_sequence(text)?;
            check_trimmed(at, &part)?;
            if kind == "AT_SEQUENCE_NUMBER" { at } else { at + 1 }
        }
    };
    let arn = arn::of_stream(&schema.name, &stream);
    reply_member("ShardIterator", &iterator(&arn, shard, from))
}

pub(crate) async fn get_records(backend: &dyn Backend, request: StreamRequest) -> Result<Reply, ApiError> {
    let mut constraints = Constraints::default();
    constraints.required("shardIterator", request.shard_iterator.as_ref());
    constraints.between("limit", request.limit, 1, MAX_RECORDS);
    constraints.finish()?;
    let wrong = || ApiError::validation("Invalid ShardIterator");
    let mut parts = request.shard_iterator.as_deref().unwrap_or_default().rsplitn(3, '|');
    let (from, shard, arn) = (parts.next(), parts.next(), parts.next());
    let from: u64 = from.and_then(|from| from.parse().ok()).ok_or_else(wrong)?;
    let shard: u32 = shard.and_then(|shard| shard.parse().ok()).ok_or_else(wrong)?;
    let arn = arn.ok_or_else(wrong)?;
    let (schema, stream) = find_stream(backend, arn, "GetRecords").await?;
    let part = part(backend, &schema.name, shard, &stream, from, limit(request.limit, MAX_RECORDS)).await?;
    check_trimmed(from, &part)?;
    let next = part.records.last().map_or(from, |(at, _)| at + 1);
    // An empty page ends the iteration only if the shard is closed.
    let is_over = part.last.is_some_and(|last| next >= last || part.records.is_empty());
    let records = part.records.iter().map(|(at, record)| {
        let event_id = format!("{:012x}{shard:04x}{at:016x}", stream.id);
        RecordResponse::new(&schema, stream.view, event_id, sequence_text(*at), record)
    });
    let next_shard_iterator = (!is_over).then(|| iterator(arn, shard, next));
    reply(&Records { records: records.collect(), next_shard_iterator }, None)
}

impl StreamRequest {
    fn arn(&self) -> &str {
        self.stream_arn.as_deref().unwrap_or_default()
    }
}

/// None only if there is no such table: one that is unavailable may have streams.
async fn find_table(backend: &dyn Backend, name: &str) -> Result<Option<Arc<TableSchema>>, BackendError> {
    match backend.describe_table(name).await {
        Ok(table) => Ok(Some(table.schema)),
        Err(BackendError::TableNotFound(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// The stream with this ARN, and its table.
async fn find_stream(
    backend: &dyn Backend,
    arn: &str,
    operation: &str,
) -> Result<(Arc<TableSchema>, Stream), ApiError> {
    let none = || {
        let message = format!("Requested resource not found: Stream: {arn} not found");
        ApiError::new(Exception::ResourceNotFound, message)
    };
    let (table, path) = arn::read(arn, operation)?;
    let label = path.and_then(|path| path.strip_prefix("stream/")).ok_or_else(none)?;
    let schema = find_table(backend, table).await?.ok_or_else(none)?;
    let stream = schema.extras.streams.iter().find(|stream| arn::label(stream) == label);
    let stream = stream.cloned().ok_or_else(none)?;
    Ok((schema, stream))
}

async fn part(
    backend: &dyn Backend,
    table: &str,
    shard: u32,
    stream: &Stream,
    from: u64,
    max_records: usize,
) -> Result<ShardPart, ApiError> {
    let read = ShardRead { stream: stream.id, from, max_records, max_bytes: MAX_BYTES };
    let part = if backend.has_shard(shard).await? { backend.shard(table, shard, read).await? } else { None };
    part.ok_or_else(no_shard)
}

fn no_shard() -> ApiError {
    ApiError::new(Exception::ResourceNotFound, "Requested resource not found: Shard does not exist")
}

fn listed(table: &str, stream: &Stream) -> ListedStream {
    ListedStream {
        stream_arn: arn::of_stream(table, stream),
        stream_label: arn::label(stream),
        table_name: table.to_owned(),
    }
}

fn check_trimmed(from: u64, part: &ShardPart) -> Result<(), ApiError> {
    if from > part.trimmed {
        return Ok(());
    }
    Err(ApiError::new(
        Exception::TrimmedDataAccess,
        "The operation attempted to read past the oldest stream record in a shard",
    ))
}

fn limit(asked: Option<i64>, most: i64) -> usize {
    usize::try_from(asked.unwrap_or(most)).unwrap_or_default()
}

fn shard_id(number: u32, stream: &Stream) -> String {
    format!("shardId-{number:020}-{:08x}", stream.id)
}

fn read_shard_id(id: &str, stream: &Stream) -> Result<u32, ApiError> {
    let number = id.strip_prefix("shardId-").and_then(|rest| rest.split('-').next()?.parse().ok());
    number.filter(|number| shard_id(*number, stream) == id).ok_or_else(no_shard)
}

fn iterator(arn: &str, shard: u32, from: u64) -> String {
    format!("{arn}|{shard}|{from}")
}

fn sequence_text(at: u64) -> String {
    format!("{SEQUENCE_MARK}{at:020}")
}

fn read_sequence(text: &str) -> Result<u64, ApiError> {
    let at =
        text.strip_prefix(SEQUENCE_MARK).filter(|rest| rest.len() == 20).and_then(|rest| rest.parse().ok());
    at.ok_or_else(|| ApiError::validation(format!("Invalid SequenceNumber: {text} is none of this store")))
}
