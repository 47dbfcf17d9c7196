//! The check `responses`: each response against its request, by the rules in `docs/responses.md`.

mod attributes;
mod batch;
mod metadata;
mod transaction;

use serde_json::Value;

use super::call::Call;
use super::item::Item;
use super::rule::{self, Inspection};
use crate::anomaly::dynamodb::{WRONG_ERROR, WRONG_RETURN_VALUES};
use crate::history::{CONDITION_FAILED, History};
use crate::verdict::{Budget, Check, CheckResult};
use crate::wording::shown;

pub(super) struct Responses;

impl Check for Responses {
    fn name(&self) -> &'static str {
        "responses"
    }

    fn judge(&self, history: &History<'_>, _budget: &Budget) -> CheckResult {
        let operations = history.operations().iter().filter(|operation| operation.api().is_some());
        rule::apply(operations, |_, inspection| inspect(inspection)).answer()
    }
}

pub(super) fn inspect(inspection: &mut Inspection<'_>) {
    inspection.each(|inspection, call| match (call.api.as_str(), call.error.as_deref()) {
        ("TransactWriteItems" | "TransactGetItems", _) => transaction::inspect(inspection, call),
        (_, Some(CONDITION_FAILED)) => {
            if call.request.get("ConditionExpression").is_none() {
                let predicate = "failed with ConditionalCheckFailedException, but has no condition";
                inspection.violation(WRONG_ERROR, Some(attributes::target(&call.request)), predicate.into());
            }
            attributes::inspect_failed_condition(inspection, &call.request, &call.response);
        }
        (_, Some(_)) => {}
        ("GetItem", None) => attributes::inspect_requested(inspection, &call.request, &call.response["Item"]),
        ("PutItem" | "UpdateItem" | "DeleteItem", None) => return_values(inspection, call),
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
        None => {
            let predicate =
                format!("returned Attributes of key {} without ReturnValues", inspection.key(target));
            inspection.violation(WRONG_RETURN_VALUES, Some(target), predicate);
        }
    }
}

/// `UPDATED_NEW` returns the updated attributes with their new values, and no others.
fn updated_attributes(inspection: &mut Inspection<'_>, request: &Value, returned: &Value) {
    let (layout, target) = (inspection.table.layout, attributes::target(request));
    let (mut returned, key) = (Item(returned).expand(layout), inspection.key(target));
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
            let set = assigned.map(|assigned| format!(", which it set to {assigned}")).unwrap_or_default();
            let predicate = format!("returned {} as the new `{name}` of key {key}{set}", shown(Some(&value)));
            inspection.violation(WRONG_RETURN_VALUES, Some(target), predicate);
        }
    }
    for (name, value) in returned {
        if target.expand(layout).get(&name) == Some(&value) {
            inspection.oddity("`UPDATED_NEW` with the key attributes");
        } else {
            let name = shown(Some(&name.into()));
            let predicate =
                format!("returned attribute {name} of key {key} for UPDATED_NEW, but did not update it");
            inspection.violation(WRONG_RETURN_VALUES, Some(target), predicate);
        }
    }
}
