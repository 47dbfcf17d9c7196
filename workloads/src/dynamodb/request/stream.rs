//! Requests about a table's stream: the changes of its items, in shards, each to be read from an iterator on.

use serde::{Deserialize, Serialize};

use super::{Request, RequestKind};
use crate::dynamodb::value::Item;

macro_rules! of_streams {
    ($type:ident, $output:ty) => {
        impl Request for $type<'_> {
            type Output = $output;
            const OPERATION: &'static str = stringify!($type);
            const KIND: RequestKind = RequestKind::Read;
            const API: &'static str = "DynamoDBStreams_20120810";
        }
    };
}

/// Lists the shards of a stream, a page at a time.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DescribeStream<'a> {
    /// The stream.
    pub stream_arn: &'a str,
    /// The last shard of the page before.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exclusive_start_shard_id: Option<&'a str>,
}
of_streams!(DescribeStream, DescribeOutput);

/// What [`DescribeStream`] returns.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct DescribeOutput {
    /// The stream.
    pub stream_description: Description,
}

/// A stream, as much as is needed of it.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Description {
    /// Its shards, or a page of them.
    #[serde(default)]
    pub shards: Vec<Shard>,
    /// The last shard, where there are more.
    pub last_evaluated_shard_id: Option<String>,
}

/// A part of a stream.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Shard {
    /// Its name.
    pub shard_id: String,
    /// The shard that it continues.
    pub parent_shard_id: Option<String>,
}

/// Asks from where a shard can be read.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct GetShardIterator<'a> {
    /// The stream.
    pub stream_arn: &'a str,
    /// The shard.
    pub shard_id: &'a str,
    /// `TRIM_HORIZON`, or `AFTER_SEQUENCE_NUMBER`.
    pub shard_iterator_type: &'a str,
    /// After which record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sequence_number: Option<&'a str>,
}
of_streams!(GetShardIterator, Iterator);

/// What [`GetShardIterator`] returns.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Iterator {
    /// From where.
    pub shard_iterator: String,
}

/// Reads records.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct GetRecords<'a> {
    /// From where.
    pub shard_iterator: &'a str,
}
of_streams!(GetRecords, Records);

/// What [`GetRecords`] returns.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Records {
    /// The records, in their order.
    #[serde(default)]
    pub records: Vec<Record>,
    /// From where to go on. None: the shard has ended.
    pub next_shard_iterator: Option<String>,
}

/// A change of an item.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct Record {
    /// The change.
    pub dynamodb: Image,
}

/// An item before and after a change.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Image {
    /// Its key.
    #[serde(default)]
    pub keys: Item,
    /// Before. None: there was none.
    pub old_image: Option<Item>,
    /// After. None: there is none.
    pub new_image: Option<Item>,
    /// Its place in the shard.
    pub sequence_number: Option<String>,
}
