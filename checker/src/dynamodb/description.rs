//! Compares the descriptions of tables and streams with the requests that created them.
//!
//! A difference says nothing about the consistency of items, so it is a note, not a violation.

use serde_json::Value;

use super::call::Call;
use super::rule::Deviations;

/// Members of CreateTable that a table's description repeats, each with the note for a difference. A stream's description
/// repeats the first two.
const REPEATED: [(&str, &str); 6] = [
    ("TableName", "a description that differs from the request in `TableName`"),
    ("KeySchema", "a description that differs from the request in `KeySchema`"),
    ("AttributeDefinitions", "a description that differs from the request in `AttributeDefinitions`"),
    ("LocalSecondaryIndexes", "a description that differs from the request in `LocalSecondaryIndexes`"),
    ("GlobalSecondaryIndexes", "a description that differs from the request in `GlobalSecondaryIndexes`"),
    ("StreamSpecification", "a description that differs from the request in `StreamSpecification`"),
];

pub(super) fn oddities(calls: &[Call]) -> Deviations {
    let mut oddities = Deviations::new();
    for (at, call) in calls.iter().enumerate().filter(|(_, call)| call.error.is_none()) {
        let (request, response) = (&call.request, &call.response);
        let mut created =
            calls[..=at].iter().rev().filter(|call| call.api == "CreateTable").map(|call| &call.request);
        let (requested, described, members) = match call.api.as_str() {
            "CreateTable" => (request, &response["TableDescription"], &REPEATED[..]),
            "UpdateTable" => (request, &response["TableDescription"], &REPEATED[..1]),
            "DescribeTable" => {
                let table = created.find(|table| table["TableName"] == request["TableName"]);
                (table.unwrap_or(request), &response["Table"], &REPEATED[..])
            }
            "DescribeStream" => {
                let table = created.find(|table| table.get("StreamSpecification").is_some());
                (table.unwrap_or(request), &response["StreamDescription"], &REPEATED[..2])
            }
            "UpdateTimeToLive" => (
                request,
                response,
                &[("TimeToLiveSpecification", "another `TimeToLiveSpecification` than requested")][..],
            ),
            _ => continue,
        };
        let differs = |name: &str| match requested.get(name) {
            Some(wanted) => !includes(&described[name], wanted),
            // CreateTable requested no such index or stream.
            None => {
                let is_described =
                    described[name].get(0).is_some() || described[name]["StreamEnabled"] == true;
                is_described && requested.get("KeySchema").is_some()
            }
        };
        oddities.extend(members.iter().filter(|(name, _)| differs(name)).map(|(_, what)| (at, *what)));
    }
    oddities
}

/// Whether a description includes everything requested. Objects may have extra members, and lists may be in any order.
fn includes(described: &Value, requested: &Value) -> bool {
    match (described, requested) {
        (_, Value::Object(members)) => {
            members.iter().all(|(name, wanted)| includes(&described[name], wanted))
        }
        (Value::Array(found), Value::Array(wanted)) => {
            found.len() == wanted.len()
                && wanted.iter().all(|wanted| found.iter().any(|one| includes(one, wanted)))
        }
        _ => described == requested,
    }
}
