//! Short and empty pages. The store cuts a page itself when the proxy lowers the `Limit`, so the cursor is a real one.

pub(super) mod lists;

use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::effect::Effect;
use super::node::Node;
use super::request::ApiRequest;
use super::tables::hash;
use crate::relay::{Broken, json};

const START: &str = "ExclusiveStartKey";
const CURSOR: &str = "LastEvaluatedKey";

/// Only a result of at most so many items is cut into single ones.
const SINGLES_MAX: u64 = 32;

/// Identifies the page that a search asks for. A later page is known by its cursor, since a filter's values may change.
pub(super) fn page_id(request: &ApiRequest) -> u64 {
    request.body.get(START).map_or_else(|| hash(&request.body), |start| page_after(request, start))
}

fn page_after(request: &ApiRequest, start: &Value) -> u64 {
    hash((request.table(), &request.body["IndexName"], start))
}

/// The `Limit` that has this effect on a search whose `whole` page is known, if it can have the effect.
fn limit_for(effect: Effect, request: &ApiRequest, whole: &Value) -> Option<u64> {
    let scanned = whole["ScannedCount"].as_u64()?;
    let is_partly_filtered = (1..scanned).contains(&whole["Count"].as_u64()?);
    let may_end_early = scanned >= 2 && request.may_reach_a_megabyte();

    match effect {
        Effect::EarlyEnd => may_end_early.then_some(scanned / 2),
        Effect::EmptyFirstPage => (is_partly_filtered && request.body.get(START).is_none()).then_some(1),
        Effect::EmptyPages => (is_partly_filtered && may_end_early && scanned <= SINGLES_MAX).then_some(1),
        _ => (may_end_early && whole.get(CURSOR).is_none()).then_some(scanned),
    }
}

/// The short or empty page in place of the `whole` one, and the identity of the next page.
pub(super) async fn cut(
    node: &Node,
    effect: Effect,
    request: &ApiRequest,
    whole: &Value,
) -> Result<Option<(Response<Bytes>, u64)>, Broken> {
    let Some(limit) = limit_for(effect, request, whole) else { return Ok(None) };

    let response = node.send(&request.setting("Limit", limit.into())).await?;
    let page = json(&response);
    if effect == Effect::EmptyFirstPage && page["Count"] != 0 {
        return Ok(None);
    }
    Ok(page.get(CURSOR).map(|cursor| (response, page_after(request, cursor))))
}
