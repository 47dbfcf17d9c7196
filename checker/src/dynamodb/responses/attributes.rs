//! Rules of the check `responses` for a returned item: its key, and the names, types and agreement of its attributes.
//!
//! An `Inspection` holds the API calls of one operation, and collects their violations. A *layout* is the set of attributes that
//! a workload writes. A *composite* item repeats its numeric value in several attributes, and is *torn* if they disagree.

use serde_json::{Map, Value, json};

use crate::anomaly::dynamodb::{
    PHANTOM_INDEX_ENTRY, TORN_ITEM, WRONG_ATTRIBUTES, WRONG_KEY, WRONG_RETURN_VALUES,
};
use crate::dynamodb::item::{Item, Layout, integer, shorten, typed};
use crate::dynamodb::rule::Inspection;
use crate::finding::facts::dynamodb::response::ResponseRule as Rule;

/// The `Key` of a request, or of one action of a batch or transaction, or else its `Item`.
pub(super) fn target(request: &Value) -> Item<'_> {
    Item(request.get("Key").unwrap_or(&request["Item"]))
}

/// Checks that the item `returned` has the key that `request` names (`wrong-key`), and checks its attributes. Does nothing if
/// `returned` is null.
pub(super) fn inspect_requested(inspection: &mut Inspection<'_>, request: &Value, returned: &Value) {
    let (wanted, item) = (target(request), Item(returned));
    if returned.is_null() {
        return;
    }
    if wanted.key() == item.key() {
        return inspect(inspection, request, item);
    }
    inspection.violation(WRONG_KEY, Some(wanted), Rule::WrongKey { observed: inspection.key(item) });
    // A missing key attribute is already reported as the wrong key. Fill it in, and check the other attributes.
    let mut attributes = item.expand(inspection.table.layout);
    if attributes.keys().any(|name| name != "pk" && name != "sk") {
        for name in ["pk", "sk"].into_iter().filter(|name| item.text(name).is_none()) {
            attributes.extend(wanted.text(name).map(|text| (name.to_owned(), json!({"S": text}))));
        }
        inspect(inspection, request, Item(&attributes.into()));
    }
}

/// Checks the `Item` in `error`, a ConditionalCheckFailedException or a cancellation reason: it may be present only if `request`
/// asked for it, and must have the right key and attributes. A requested item that must exist but is missing is only noted.
pub(super) fn inspect_failed_condition(inspection: &mut Inspection<'_>, request: &Value, error: &Value) {
    let (is_requested, is_returned) =
        (request["ReturnValuesOnConditionCheckFailure"] == "ALL_OLD", error.get("Item").is_some());
    let has_failed = error.get("Code").is_none_or(|code| code == "ConditionalCheckFailed");
    let needs_absence =
        request["ConditionExpression"].as_str().is_some_and(|text| text.starts_with("attribute_not_exists"));
    if is_requested && !is_returned && has_failed && needs_absence {
        inspection.oddity("a failed condition without the requested `Item`");
    }
    if is_returned && !is_requested {
        inspection.violation(WRONG_RETURN_VALUES, Some(target(request)), Rule::UnrequestedItem {});
    }
    inspect_requested(inspection, request, &error["Item"]);
}

/// Checks that an item in a response to `request` has exactly the layout's projected attributes, with their types
/// (`wrong-attributes`), and that they agree (`torn-item`, or `phantom-index-entry` in an index).
pub(super) fn inspect(inspection: &mut Inspection<'_>, request: &Value, item: Item<'_>) {
    let (layout, projection) = (inspection.table.layout, request["ProjectionExpression"].as_str());
    let is_projected = |name: &str| projection.is_none_or(|names| names.split(", ").any(|one| one == name));
    match item.value(layout) {
        Some(observed) if layout == Layout::Element && item.text("sk") != Some(&observed.to_string()) => {
            inspection.violation(WRONG_ATTRIBUTES, Some(item), Rule::ForeignElement { observed });
        }
        // Only an item with the right attributes is abbreviated.
        Some(_) if item.0.is_array() && projection.is_none() => {}
        _ => {
            let mut attributes = item.expand(layout);
            if let Some(rule) = repair_torn(layout, item, &mut attributes, &is_projected) {
                let kind = if request.get("IndexName").is_some() { PHANTOM_INDEX_ENTRY } else { TORN_ITEM };
                inspection.violation(kind, Some(item), rule);
            }
            if let Some(rule) = malformed(layout, &attributes, &is_projected) {
                inspection.violation(WRONG_ATTRIBUTES, Some(item), rule);
            }
        }
    }
}

/// The broken rule for the first projected attribute of a composite item that disagrees with its value, if any. Corrects all
/// such entries of `attributes`, so that other rules do not report them again.
fn repair_torn(
    layout: Layout,
    item: Item<'_>,
    attributes: &mut Map<String, Value>,
    is_projected: &dyn Fn(&str) -> bool,
) -> Option<Rule> {
    let value = item.value(layout).filter(|_| layout.is_composite())?;
    let mut expected = layout.attributes(item.text("sk")?, value);
    expected.values_mut().for_each(shorten);
    let names = layout.required().iter().copied().chain(layout.optional()).map(|(name, _)| name);
    let mut first = None;
    for name in names.filter(|name| is_projected(name)) {
        let expected = expected.remove(name);
        let observed = match &expected {
            Some(expected) => attributes.insert(name.to_owned(), expected.clone()),
            None => attributes.remove(name),
        };
        if observed != expected && first.is_none() {
            let (expected, observed) = (expected.unwrap_or_default(), observed.unwrap_or_default());
            first = Some(Rule::TornItem { value, attribute: name.to_owned(), expected, observed });
        }
    }
    first
}

/// The broken rule for the first attribute that is outside the projection, is not in the layout, has the wrong type, or is
/// missing. Attributes named `aws:rep:…` are ignored.
fn malformed(
    layout: Layout,
    attributes: &Map<String, Value>,
    is_projected: &dyn Fn(&str) -> bool,
) -> Option<Rule> {
    // Legacy global tables add attributes of their own.
    for (name, value) in attributes.iter().filter(|(name, _)| !name.starts_with("aws:rep:")) {
        if !is_projected(name) {
            return Some(Rule::UnprojectedAttribute { attribute: name.clone() });
        }
        if !is_possible(layout, attributes, name, value) {
            return Some(Rule::UnwrittenAttribute { attribute: name.clone(), observed: value.clone() });
        }
    }
    let sort_key = layout.is_composite().then_some("sk");
    let mut required = layout.required().iter().map(|(name, _)| *name).chain(["pk"]).chain(sort_key);
    let missing = required.find(|name| is_projected(name) && !attributes.contains_key(*name))?;
    Some(Rule::MissingAttribute { attribute: missing.to_owned() })
}

/// Whether an item of the layout can have the attribute `name`, with a value of this type. `item` is used only for
/// `Layout::Ring`, whose slots `e1` to `e8` must be 0 beyond the item's length `n`.
pub(super) fn is_possible(layout: Layout, item: &Map<String, Value>, name: &str, value: &Value) -> bool {
    // The slots of a ring beyond its length hold 0, and the model does not see them.
    let slot =
        name.strip_prefix('e').and_then(|slot| slot.parse::<i64>().ok()).filter(|_| layout == Layout::Ring);
    if slot.zip(item.get("n").and_then(integer)).is_some_and(|(slot, length)| slot > length) {
        return integer(value) == Some(0);
    }
    let mut all =
        layout.required().iter().copied().chain(layout.optional()).chain([("pk", "S"), ("sk", "S")]);
    match all.find(|(known, _)| *known == name) {
        Some((_, "N")) => integer(value).is_some(),
        Some((_, "L")) => typed(value, "L")
            .and_then(Value::as_array)
            .is_some_and(|list| list.iter().all(|one| integer(one).is_some())),
        Some((_, of_type)) => typed(value, of_type).is_some(),
        None => false,
    }
}
