//! Rules of the check `responses` for batches: a response may list only requested keys, each at most once.
//!
//! An `Inspection` holds the API calls of one operation, and collects their violations.

use std::collections::BTreeSet;

use serde_json::Value;

use super::attributes;
use crate::anomaly::dynamodb::WRONG_BATCH_RESULT;
use crate::collections::collect_tree::CollectTree;
use crate::dynamodb::call::Call;
use crate::dynamodb::item::Item;
use crate::dynamodb::rule::Inspection;
use crate::finding::facts::dynamodb::response::ResponseRule as Rule;
use crate::history::elements;

/// For each table listed in the response's field `member`, returns what was requested and what was returned. Reports
/// and skips a table that was not requested.
fn tables<'c>(inspection: &mut Inspection<'_>, call: &'c Call, member: &str) -> Vec<(&'c Value, &'c Value)> {
    let requested = |(table, returned): (&String, &'c Value)| {
        let request = call.request["RequestItems"].get(table);
        if request.is_none() {
            let rule = Rule::UnrequestedTable { member: member.into(), table: table.clone() };
            inspection.violation(WRONG_BATCH_RESULT, None, rule);
        }
        Some((request?, returned))
    };
    call.response[member].as_object().into_iter().flatten().filter_map(requested).collect()
}

pub(super) fn inspect_get(inspection: &mut Inspection<'_>, call: &Call) {
    let mut seen = BTreeSet::new();
    for member in ["Responses", "UnprocessedKeys"] {
        for (request, returned) in tables(inspection, call, member) {
            let is_read = member == "Responses";
            let requested: BTreeSet<_> =
                elements(&request["Keys"]).iter().map(|key| Item(key).key()).collect_tree();
            let items = elements(if is_read { returned } else { &returned["Keys"] });
            if !is_read && !items.is_empty() && returned["ConsistentRead"] != request["ConsistentRead"] {
                inspection.oddity("`UnprocessedKeys` without the request's `ConsistentRead`");
            }
            for item in items.iter().map(Item) {
                if !requested.contains(&item.key()) || !(is_read || item.is_key()) {
                    let rule = Rule::UnrequestedKey { member: member.into() };
                    inspection.violation(WRONG_BATCH_RESULT, Some(item), rule);
                } else if !seen.insert(item.key()) {
                    let rule = Rule::RepeatedKey { member: member.into() };
                    inspection.violation(WRONG_BATCH_RESULT, Some(item), rule);
                }
                // An item without a key was already reported as unrequested.
                if is_read && item.text("pk").is_some() {
                    attributes::inspect(inspection, request, item);
                }
            }
        }
    }
}

pub(super) fn inspect_write(inspection: &mut Inspection<'_>, call: &Call) {
    let member = "UnprocessedItems";
    for (requested, returned) in tables(inspection, call, member) {
        let mut seen = BTreeSet::new();
        for write in elements(returned) {
            let item = attributes::target(write.get("PutRequest").unwrap_or(&write["DeleteRequest"]));
            if !elements(requested).contains(write) {
                inspection.violation(WRONG_BATCH_RESULT, Some(item), Rule::UnrequestedWrite {});
            } else if !seen.insert(item.key()) {
                let rule = Rule::RepeatedKey { member: member.into() };
                inspection.violation(WRONG_BATCH_RESULT, Some(item), rule);
            }
        }
    }
}
