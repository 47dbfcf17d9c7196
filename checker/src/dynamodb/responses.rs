//! The check `responses`: each response against its request, by the rules of AWS's API Reference.
//!
//! These are all rules for responses, also those of other checks. After the arrow comes what breaking one gives: the
//! named anomaly; a *note*, which fails nothing; or *model*, an anomaly from the workload's consistency check.
//!
//! **Any call**
//!
//! - an item: has the requested key → `wrong-key`.
//! - an item: has exactly the written or projected attributes, with their types → `wrong-attributes`.
//! - an item: comes from one write → `torn-item`, `wrong-ttl`.
//! - an item: is current, or absent → model.
//!
//! **PutItem, UpdateItem, DeleteItem**
//!
//! - `Attributes`: only with `ReturnValues`; `ALL_OLD` is the old item, `UPDATED_NEW` the updated attributes →
//!   `wrong-return-values`, model; key attributes or a missing attribute: note.
//! - `ConditionalCheckFailedException`: only with a false condition → `wrong-error`, model.
//! - its `Item`: exactly if requested → `wrong-return-values`; missing: model, or note.
//!
//! **UpdateItem**
//!
//! - an absent item: is created → `item-not-created`, model.
//! - a removed attribute: is gone → `attribute-not-removed`, from a probe of `mutex` and `index`.
//!
//! **PutItem, GetItem**
//!
//! - `ConsumedCapacity`, `ItemCollectionMetrics`: units by item size; collections only with a local index → note, from
//!   one probe of `item`.
//!
//! **Query, Scan**
//!
//! - `Items`: satisfy the key condition and filter → `item-outside-query`.
//! - `Items`: every item, once, over all pages and segments → `skipped-item`, `repeated-item`, `phantom-item`.
//! - `Items`: Query: in sort key order, by `ScanIndexForward`, after `ExclusiveStartKey` → `page-out-of-order`.
//! - `Items`: at most `Limit` are evaluated → `page-over-limit`.
//! - `Items`: at most 1 MB → note.
//! - `Count`, `ScannedCount`: items after and before the filter → `wrong-count`; missing, or counting the item beyond 1
//!   MB: note.
//! - `LastEvaluatedKey`: the key at which the page stopped → `wrong-cursor`; other attributes: note.
//! - `LastEvaluatedKey`: of an index: has the index key too → `wrong-cursor` if that does harm: the next page is
//!   rejected, repeats an entry, or skips entries that reads without such a cursor show. Otherwise a warning.
//!
//! **BatchGetItem**
//!
//! - `Responses`, `UnprocessedKeys`: requested tables and keys, each once → `wrong-batch-result`, `missing-batch-item`.
//!
//! **BatchWriteItem**
//!
//! - `UnprocessedItems`: exactly the requested writes that were not applied → `wrong-batch-result`, `lost-batch-write`,
//!   `unprocessed-write-applied`.
//!
//! **TransactGetItems**
//!
//! - `Responses`: one per item, in order → `wrong-transaction-result`, `wrong-key`.
//!
//! **Transactions**
//!
//! - `CancellationReasons`: one per item, in order, not all `None`; `ConditionalCheckFailed` only with a condition →
//!   `wrong-transaction-result`; missing, or unknown code: note.
//!
//! **TransactWriteItems**
//!
//! - outcome: one token applies once, and is rejected for another transaction → `token-applied-twice`,
//!   `token-mismatch-accepted`, `wrong-error`.
//!
//! **GetRecords**
//!
//! - `Records`: every change once, in order per item → `lost-`, `duplicate-`, `reordered-`, `phantom-stream-record`.
//! - `eventName`, `OldImage`: match the change → `wrong-stream-record`.
//! - `OldImage`, `NewImage`: absent, and not empty, if there is no item → note.
//! - `Keys`, `StreamViewType`, `SequenceNumber`, `eventID`: the images' key; as created; increasing in a shard; unique →
//!   `wrong-stream-metadata`.
//! - `eventSource`, `eventVersion`, `awsRegion`, `SizeBytes`, `ApproximateCreationDateTime`, `userIdentity`: present; an
//!   identity only after expiry → note.
//!
//! **GetRecords, GetShardIterator**
//!
//! - iterators: lead to the remaining records → through the records.
//!
//! **DescribeStream**
//!
//! - `StreamArn`, `StreamViewType`, `Shards`: as requested; each shard once → `wrong-stream-metadata`.
//! - `ParentShardId`: of two shards with records of one item, one descends from the other → `wrong-stream-metadata`.
//!
//! **CreateTable, DescribeTable, UpdateTable, DescribeStream, UpdateTimeToLive**
//!
//! - name, keys, indexes, stream and TTL settings: as requested → note.
//!
//! Each rule is checked on its own, so `--allow` of one name hides no other. One error in a response is reported only
//! once: for example, growler removes a repeated item before it checks the page's order, counts and cursor.
//!
//! Not checked: unknown fields, error messages, the order of a Scan, and statuses, sizes, times, ARNs and sequence ranges
//! in descriptions. Nor are the responses to recovery probes and to clean-up (DeleteTable, ListTables).
//!
//! The rules are those of AWS's API Reference: keys, attributes, counts, cursors, batch results and cancellation reasons. A
//! difference in consumed capacity or in a table's description is only a note.

mod attributes;
mod batch;
mod metadata;
mod transaction;

use serde_json::Value;

use super::call::Call;
use super::item::Item;
use super::rule::{self, Inspection};
use crate::anomaly::dynamodb::{ATTRIBUTE_NOT_REMOVED, ITEM_NOT_CREATED, WRONG_ERROR, WRONG_RETURN_VALUES};
use crate::finding::facts::dynamodb::response::ResponseRule as Rule;
use crate::history::{CONDITION_FAILED, History};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};

pub(super) struct Responses;

impl Check for Responses {
    fn name(&self) -> &'static str {
        "responses"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        let operations = history.operations().iter().filter(|operation| operation.api().is_some());
        rule::apply(operations, |_, inspection| inspect(inspection)).report()
    }
}

pub(super) fn inspect(inspection: &mut Inspection<'_>) {
    inspection.each(|inspection, call| match (call.api.as_str(), call.error.as_deref()) {
        ("TransactWriteItems" | "TransactGetItems", _) => transaction::inspect(inspection, call),
        ("UpdateItem", error) if leaves_item_absent(inspection, call) => {
            let name =
                |error| if error == CONDITION_FAILED { "ConditionalCheckFailedException" } else { error };
            let rule = Rule::ItemNotCreated { error: error.map(name).map(str::to_owned) };
            inspection.violation(ITEM_NOT_CREATED, Some(attributes::target(&call.request)), rule);
        }
        (_, Some(CONDITION_FAILED)) => {
            if ["ConditionExpression", "Expected"].iter().all(|name| call.request.get(name).is_none()) {
                let target = attributes::target(&call.request);
                inspection.violation(WRONG_ERROR, Some(target), Rule::FailedWithoutCondition {});
            }
            attributes::inspect_failed_condition(inspection, &call.request, &call.response);
        }
        (_, Some(_)) => {}
        ("GetItem", None) => attributes::inspect_requested(inspection, &call.request, &call.response["Item"]),
        ("PutItem" | "UpdateItem" | "DeleteItem", None) => match removed_before(inspection, call) {
            Some(attribute) if call.response["Attributes"].get(attribute).is_some() => {
                let rule = Rule::AttributeNotRemoved { attribute: attribute.to_owned() };
                inspection.violation(ATTRIBUTE_NOT_REMOVED, Some(attributes::target(&call.request)), rule);
            }
            // The item of this probe does not have the table's layout.
            Some(_) => {}
            None => return_values(inspection, call),
        },
        ("Query" | "Scan", None) => {
            call.items().for_each(|item| attributes::inspect(inspection, &call.request, item));
        }
        ("BatchGetItem", None) => batch::inspect_get(inspection, call),
        ("BatchWriteItem", None) => batch::inspect_write(inspection, call),
        ("DescribeStream", None) => metadata::inspect_stream(inspection, call),
        ("GetRecords", None) => metadata::inspect_records(inspection, call),
        _ => {}
    });
}

/// Whether `update` failed to create an item: the operation's next call, a strong read of that key, finds none. The two
/// calls before `update` must be a control: the same update succeeded, and a read then found its item. That shows that
/// the table exists, that the server accepts the update, and that reads work.
fn leaves_item_absent(inspection: &Inspection<'_>, update: &Call) -> bool {
    let ([.., control, control_read], Some(read)) =
        (inspection.earlier(), inspection.calls.get(inspection.current + 1))
    else {
        return false;
    };
    let finds_item = |read: &Call, update: &Call| {
        let is_served = read.api == "GetItem" && read.error.is_none() && !read.response.is_null();
        (is_served && read.request["ConsistentRead"] == true && read.request["Key"] == update.request["Key"])
            .then(|| read.response.get("Item").is_some())
    };
    let is_same = ["UpdateExpression", "ConditionExpression", "ExpressionAttributeValues"]
        .iter()
        .all(|member| control.request[member] == update.request[member]);
    let condition = update.request["ConditionExpression"].as_str();
    let definite = [CONDITION_FAILED, "ResourceNotFoundException", "ValidationException"];
    is_same
        && control.error.is_none()
        && condition.is_none_or(|text| text.starts_with("attribute_not_exists") && !text.contains(" AND "))
        && update.error.as_deref().is_none_or(|error| definite.contains(&error))
        && (finds_item(control_read, control), finds_item(read, update)) == (Some(true), Some(false))
}

/// The attribute that the operation's previous call successfully removed with `REMOVE`, if `update` requests that same item
/// with `ALL_NEW`.
fn removed_before<'c>(inspection: &Inspection<'c>, update: &Call) -> Option<&'c str> {
    let removal = inspection.earlier().last()?;
    let is_acknowledged = removal.error.is_none() && !removal.response.is_null();
    let shows_item =
        update.request["ReturnValues"] == "ALL_NEW" && update.request["Key"] == removal.request["Key"];
    removal.request["UpdateExpression"]
        .as_str()?
        .strip_prefix("REMOVE ")
        .filter(|_| is_acknowledged && shows_item)
}

fn return_values(inspection: &mut Inspection<'_>, call: &Call) {
    let (request, returned) = (&call.request, &call.response["Attributes"]);
    let target = attributes::target(request);
    match request["ReturnValues"].as_str() {
        Some("UPDATED_NEW") => updated_attributes(inspection, request, returned),
        _ if returned.is_null() => {}
        Some(_) if call.api == "UpdateItem" && returned == target.0 => {
            inspection.oddity("only the key as the old item, where there was none");
        }
        Some(_) => attributes::inspect_requested(inspection, request, returned),
        None => inspection.violation(WRONG_RETURN_VALUES, Some(target), Rule::UnrequestedAttributes {}),
    }
}

/// Checks that `returned`, the result of `UPDATED_NEW`, has the updated attributes with their new values, and no others. A
/// missing attribute, or an added key attribute, is only a note. Anything else is added to `inspection` as `wrong-return-values`.
fn updated_attributes(inspection: &mut Inspection<'_>, request: &Value, returned: &Value) {
    let (layout, target) = (inspection.table.layout, attributes::target(request));
    let mut returned = Item(returned).expand(layout);
    let words: Vec<&str> = request["UpdateExpression"].as_str().unwrap_or_default().split(' ').collect();
    for words in words.windows(3) {
        let (name, assigned) = match *words {
            [name, "=", value] => {
                (name, request["ExpressionAttributeValues"].get(value.trim_end_matches(',')))
            }
            ["ADD", name, _] => (name, None),
            _ => continue,
        };
        let Some(value) = returned.remove(name) else {
            inspection.oddity("`UPDATED_NEW` without an updated attribute");
            continue;
        };
        if assigned.is_some_and(|assigned| *assigned != value)
            || !attributes::is_possible(layout, &returned, name, &value)
        {
            let rule = Rule::WrongUpdatedValue {
                attribute: name.into(),
                expected: assigned.cloned(),
                observed: value,
            };
            inspection.violation(WRONG_RETURN_VALUES, Some(target), rule);
        }
    }
    for (name, value) in returned {
        if target.expand(layout).get(&name) == Some(&value) {
            inspection.oddity("`UPDATED_NEW` with the key attributes");
        } else {
            let rule = Rule::AttributeNotUpdated { attribute: name };
            inspection.violation(WRONG_RETURN_VALUES, Some(target), rule);
        }
    }
}
