//! Pages of tables, streams, shards, records and the results of statements.

use bytes::Bytes;
use http::{Response, StatusCode};
use serde_json::{Value, json};

use super::super::node::Node;
use super::super::request::{ApiRequest, elements};
use super::super::tables::hash;
use crate::relay::{Broken, json, response};

const ITERATOR: &str = "ShardIterator";
const NEXT_ITERATOR: &str = "NextShardIterator";

/// How many empty pages are read to find the end of a closed shard.
const EMPTY_PAGES_MAX: usize = 3;

/// How an operation pages. The entries and the cursor are JSON pointers into its response.
struct Listing {
    entries: &'static str,
    cursor: &'static str,
    /// The parameter that takes the cursor.
    start: &'static str,
}

impl Listing {
    fn of(request: &ApiRequest) -> Option<Self> {
        let (entries, cursor, start) = match request.operation.as_str() {
            "ListTables" => ("/TableNames", "/LastEvaluatedTableName", "ExclusiveStartTableName"),
            "ListStreams" => ("/Streams", "/LastEvaluatedStreamArn", "ExclusiveStartStreamArn"),
            "DescribeStream" => (
                "/StreamDescription/Shards",
                "/StreamDescription/LastEvaluatedShardId",
                "ExclusiveStartShardId",
            ),
            "GetRecords" => ("/Records", "/NextShardIterator", ITERATOR),
            "ExecuteStatement" => ("/Items", "/NextToken", "NextToken"),
            _ => return None,
        };
        Some(Self { entries, cursor, start })
    }
}

/// Identifies what a request asks for. A later page is known by its cursor.
pub(in crate::deviation) fn page_id(request: &ApiRequest) -> u64 {
    let start = Listing::of(request).and_then(|listing| request.body.get(listing.start));
    hash(start.unwrap_or(&request.body))
}

/// The first half of the `whole` page, and the identity of the next page.
pub(in crate::deviation) async fn halve(
    node: &Node,
    request: &ApiRequest,
    whole: &Value,
) -> Result<Option<(Response<Bytes>, u64)>, Broken> {
    let Some(listing) = Listing::of(request).filter(|_| is_repeatable(request)) else { return Ok(None) };
    let count = whole.pointer(listing.entries).map_or(0, |entries| elements(entries).len());
    if count < 2 || !request.may_reach_a_megabyte() {
        return Ok(None);
    }

    let response = node.send(&request.setting("Limit", (count / 2).into())).await?;
    let next = json(&response).pointer(listing.cursor).map(hash);
    Ok(next.map(|next| (response, next)))
}

fn is_repeatable(request: &ApiRequest) -> bool {
    request.statements().all(|text| text.trim_start().to_ascii_uppercase().starts_with("SELECT"))
}

pub(in crate::deviation) fn has_records(page: &Value) -> bool {
    !elements(&page["Records"]).is_empty()
}

/// A page without records, whose iterator leads to those that were asked for.
pub(in crate::deviation) fn without_records(request: &ApiRequest) -> Response<Bytes> {
    response(StatusCode::OK, &json!({"Records": [], NEXT_ITERATOR: request.body[ITERATOR]}))
}

/// What follows a page of records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::deviation) enum ShardRest {
    Records,
    /// Nothing yet, but the shard is open.
    Open,
    Closed,
}

pub(in crate::deviation) async fn rest_of_shard(
    node: &Node,
    request: &ApiRequest,
    page: &Value,
) -> Result<ShardRest, Broken> {
    let mut iterator = page[NEXT_ITERATOR].clone();
    for _ in 0..EMPTY_PAGES_MAX {
        if iterator.is_null() {
            return Ok(ShardRest::Closed);
        }

        let response = node.send(&request.setting(ITERATOR, iterator)).await?;
        let next = json(&response);
        if has_records(&next) || !response.status().is_success() {
            return Ok(ShardRest::Records);
        }
        iterator = next[NEXT_ITERATOR].clone();
    }
    Ok(ShardRest::Open)
}

/// This page as the last of its shard.
pub(in crate::deviation) fn without_iterator(page: &Value) -> Response<Bytes> {
    response(StatusCode::OK, &json!({"Records": page["Records"]}))
}
