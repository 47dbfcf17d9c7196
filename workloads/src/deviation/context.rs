//! A request together with its tables: its items, the effects that fit it, and what it shows of TTL.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::effect::Effect;
use super::node::Node;
use super::pagination::{lists, page_id};
use super::request::{Action, ApiRequest, Call, elements, members, table_name};
use super::tables::{Table, Tables, hash};
use crate::relay::{Broken, json};

/// DynamoDB ignores a TTL that is more than five years in the past.
const LONG_AGO: f64 = 5.0 * 365.0 * 24.0 * 3600.0;

pub(super) fn unix_seconds() -> f64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64()
}

/// What an exchange shows of late TTL, from the least to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TtlEvidence {
    Enabled,
    FailedCondition,
    ExpiredItem,
}

impl TtlEvidence {
    /// The first expired item is kept, or else the last failed condition, since a program usually stops at its failure.
    pub(super) fn replaces(self, kept: Self) -> bool {
        self > kept || (self == kept && kept == Self::FailedCondition)
    }
}

/// A request, with what the proxy knows of its tables.
pub(super) struct Context<'r> {
    pub(super) request: &'r ApiRequest,
    pub(super) actions: Vec<(Action<'r>, Arc<Table>)>,
    /// Identifies each of its items, or its page.
    pub(super) subjects: Vec<u64>,
}

impl<'r> Context<'r> {
    pub(super) async fn new(request: &'r ApiRequest, tables: &Tables, store: &Node) -> Result<Self, Broken> {
        let mut actions = Vec::new();
        for action in request.actions() {
            let table = tables.get(store, request, action.table).await?;
            actions.push((action, table));
        }
        let subjects = match request.call {
            Call::Search => vec![page_id(request)],
            _ if !request.is_for_items() => vec![lists::page_id(request)],
            _ => actions.iter().map(|(action, table)| hash((table.id, table.item_id(action.item)))).collect(),
        };
        Ok(Self { request, actions, subjects })
    }

    /// The actions of a write, each with its item.
    pub(super) fn writes(&self) -> impl Iterator<Item = (&Action<'r>, u64)> {
        let actions = self.actions.iter().filter(|_| self.request.is_write());
        actions.map(|(action, _)| action).zip(self.subjects.iter().copied())
    }

    /// Identifies the keys of its items, whatever their tables are called.
    pub(super) fn keys(&self) -> Vec<u64> {
        self.actions.iter().map(|(action, table)| table.item_id(action.item)).collect()
    }

    /// Whether the request is of a type that can have this effect.
    pub(super) fn fits(&self, effect: Effect) -> bool {
        let request = self.request;
        let is_global = || {
            self.actions.iter().any(|(action, table)| table.is_global_index(&action.parameters["IndexName"]))
        };
        // Withholding a part must not make an invalid batch valid.
        let is_divisible = |most: usize| {
            let all = &self.subjects;
            (2..=most).contains(&all.len()) && all.iter().collect::<HashSet<_>>().len() == all.len()
        };
        match effect {
            Effect::ErrorAfterWrite | Effect::NoResponse => request.is_write(),
            Effect::InternalError | Effect::Unavailable | Effect::Throttled | Effect::PersistentError => {
                request.is_for_items()
            }
            Effect::TableInternalError | Effect::TableThrottled => request.is_for_tables(),
            Effect::StreamInternalError | Effect::StreamThrottled | Effect::ShortStreamPage => {
                request.call == Call::Streams
            }
            Effect::StatementInternalError | Effect::StatementThrottled => request.call == Call::Statement,
            Effect::FewerTables => request.operation == "ListTables",
            Effect::ShortStatementPage => request.operation == "ExecuteStatement",
            Effect::NoRecordsYet | Effect::LastRecords => request.operation == "GetRecords",
            Effect::ThroughputExceeded => {
                !request.is_transaction() && self.actions.iter().any(|(_, table)| table.is_provisioned)
            }
            Effect::CancelledForThrottling => request.is_transaction(),
            Effect::StillCreating => request.is_creation(),
            Effect::FirstUnprocessed | Effect::LastUnprocessed => match request.call {
                Call::BatchGet => is_divisible(100),
                call => call == Call::BatchWrite && is_divisible(25),
            },
            Effect::EarlyEnd | Effect::EmptyFirstPage | Effect::EmptyPages | Effect::EmptyLastPage => {
                request.call == Call::Search
            }
            Effect::Conflict => request.call == Call::Write || request.is_transaction(),
            Effect::ExpiredItemsStay => false,
            Effect::StaleTable => request.is_eventual() && !is_global(),
            Effect::StaleIndex => request.is_eventual() && is_global(),
            Effect::Rollover => request.is_write() && self.actions.iter().any(|(_, table)| table.has_stream),
        }
    }

    /// Whether more items would let the request have this effect, given its `usual` response.
    pub(super) fn lacks_data_for(&self, effect: Effect, usual: &Value) -> bool {
        match (effect, self.request.call, &self.actions[..]) {
            (Effect::FirstUnprocessed, Call::BatchGet | Call::BatchWrite, [_]) => true,
            (Effect::EarlyEnd, Call::Search, [(_, table)]) => {
                self.request.may_reach_a_megabyte()
                    && !names_one_item(self.request, table)
                    && usual["ScannedCount"].as_u64() < Some(2)
            }
            _ => false,
        }
    }

    /// The expiries that a write may have set, in Unix seconds, with their tables.
    pub(super) fn expiries(&self) -> Vec<(&str, f64)> {
        let (mut expiries, earliest) = (Vec::new(), unix_seconds() - LONG_AGO);
        for (action, table) in
            self.actions.iter().filter(|(_, table)| self.request.is_write() && table.ttl_attribute.is_some())
        {
            let updated = table.ttl_attribute.as_deref().and_then(|name| assigned(action.parameters, name));
            let times = updated
                .and_then(|value| value["N"].as_str()?.parse().ok())
                .into_iter()
                .chain(table.expiry(action.item));
            expiries.extend(times.filter(|&time| time > earliest).map(|time| (action.table, time)));
        }
        expiries
    }

    /// What an exchange shows of late TTL.
    pub(super) fn ttl_evidence(&self, response: &Response<Bytes>) -> Option<TtlEvidence> {
        if self.request.operation == "UpdateTimeToLive" {
            return response.status().is_success().then_some(TtlEvidence::Enabled);
        }
        let mut expiring = self.actions.iter().filter(|(_, table)| table.ttl_attribute.is_some()).peekable();
        let body = expiring.peek().map(|_| json(response))?;
        let has_expired = |table: &Table, item| table.expiry(item).is_some_and(|time| time < unix_seconds());
        if expiring.any(|(action, table)| items_in(&body, action.table).any(|item| has_expired(table, item)))
        {
            return Some(TtlEvidence::ExpiredItem);
        }
        is_failed_condition(&body).then_some(TtlEvidence::FailedCondition)
    }
}

/// Whether a Query compares each key of its table for equality, so that it can never have two items.
fn names_one_item(request: &ApiRequest, table: &Table) -> bool {
    let condition = request.body["KeyConditionExpression"].as_str().unwrap_or_default();
    let in_expression = condition.replace("<=", "").replace(">=", "").matches('=').count();
    let legacy = members(&request.body["KeyConditions"]).filter(|(_, one)| one["ComparisonOperator"] == "EQ");

    request.body.get("IndexName").is_none() && in_expression + legacy.count() >= table.keys.len()
}

/// Whether this response rejects a write or a transaction that is valid.
pub(super) fn is_failed_condition(body: &Value) -> bool {
    let error = body["__type"].as_str().unwrap_or_default();
    error.ends_with("ConditionalCheckFailedException") || error.ends_with("TransactionCanceledException")
}

/// The first value in what an update assigns to an attribute.
fn assigned<'p>(parameters: &'p Value, attribute: &str) -> Option<&'p Value> {
    let Some(expression) = parameters["UpdateExpression"].as_str() else {
        return parameters["AttributeUpdates"][attribute].get("Value");
    };
    let is_separator = |c: char| c.is_whitespace() || ",()+-".contains(c);
    let sides: Vec<&str> = expression.split('=').collect();
    let sets_it = |left: &str| {
        let name = left.trim_end().rsplit(is_separator).next().unwrap_or_default();
        parameters["ExpressionAttributeNames"][name].as_str().unwrap_or(name) == attribute
    };
    let right = sides.windows(2).find(|sides| sets_it(sides[0]))?[1];
    parameters["ExpressionAttributeValues"].get(right.split(is_separator).find(|word| word.starts_with(':'))?)
}

/// The items that a read of a table may have returned.
fn items_in<'b>(body: &'b Value, table: &'b str) -> impl Iterator<Item = &'b Value> {
    let of_batch = members(&body["Responses"])
        .filter(move |(name, _)| table_name(name) == table)
        .flat_map(|(_, items)| elements(items));
    let of_transaction = elements(&body["Responses"]).iter().map(|one| &one["Item"]);
    std::iter::once(&body["Item"]).chain(elements(&body["Items"])).chain(of_batch).chain(of_transaction)
}
