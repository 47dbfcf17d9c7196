//! Writes conditions and updates as DynamoDB's legacy parameters from before expressions, such as `Expected`.
//!
//! These parameters can hold only one comparison with literals for each top-level attribute. The generator produces
//! nothing else for them.

use serde_json::{Map, Value, json};

use crate::api::expression::{Action, Condition, Operand};
use crate::api::request::Style;

pub(super) fn updates(actions: &[Action], style: Style) -> Map<String, Value> {
    let update = |action: &Action| match action {
        Action::Set(_, operand) if style == Style::Terse => json!({"Value": operand.literal()}),
        Action::Set(_, operand) => json!({"Action": "PUT", "Value": operand.literal()}),
        Action::Remove(_) => json!({"Action": "DELETE"}),
        Action::Add(_, value) => json!({"Action": "ADD", "Value": value}),
        Action::Delete(_, value) => json!({"Action": "DELETE", "Value": value}),
    };
    actions.iter().map(|action| (action.path().attribute().to_owned(), update(action))).collect()
}

/// Adds `condition` to `body` as the parameter `name`, which is `Expected`, `QueryFilter` or `ScanFilter`. For an OR, and for an
/// AND unless `style` is `Terse`, it also adds `ConditionalOperator`.
pub(super) fn condition(body: &mut Map<String, Value>, name: &str, condition: &Condition, style: Style) {
    let parts = match condition {
        Condition::And(parts) if style == Style::Terse => parts,
        Condition::And(parts) | Condition::Or(parts) => {
            let operator = if matches!(condition, Condition::And(_)) { "AND" } else { "OR" };
            body.insert("ConditionalOperator".to_owned(), operator.into());
            parts
        }
        single => std::slice::from_ref(single),
    };
    let mut comparisons = comparisons(parts);

    if name == "Expected" && (parts.len() == 1 || matches!(style, Style::Explicit | Style::Terse)) {
        comparisons.values_mut().for_each(|comparison| shorten(comparison, style));
    }

    body.insert(name.to_owned(), comparisons.into());
}

/// Rewrites an `EQ` or `NULL` comparison to use `Value` and `Exists`, the oldest members of `Expected`. Others stay unchanged.
fn shorten(comparison: &mut Value, style: Style) {
    let value = &comparison["AttributeValueList"][0];

    *comparison = match comparison["ComparisonOperator"].as_str() {
        Some("NULL") => json!({"Exists": false}),
        Some("EQ") if style == Style::Explicit => json!({"Exists": true, "Value": value}),
        Some("EQ") => json!({"Value": value}),
        _ => return,
    };
}

pub(super) fn comparisons(parts: &[Condition]) -> Map<String, Value> {
    let comparison = |part: &Condition| {
        let operator = match part {
            Condition::Compare(_, comparator, _) => {
                ["EQ", "NE", "LT", "LE", "GT", "GE"][*comparator as usize]
            }
            Condition::Between(..) => "BETWEEN",
            Condition::In(..) => "IN",
            Condition::Exists(_) => "NOT_NULL",
            Condition::NotExists(_) => "NULL",
            Condition::BeginsWith(..) => "BEGINS_WITH",
            Condition::Contains(..) => "CONTAINS",
            Condition::Not(_) => "NOT_CONTAINS",
            Condition::Type(..) | Condition::And(_) | Condition::Or(_) => return None,
        };
        let part = part.parts().first().unwrap_or(part);
        let values: Vec<_> = part.operands().into_iter().filter_map(Operand::literal).collect();
        let mut comparison = json!({"ComparisonOperator": operator});
        if !values.is_empty() {
            comparison["AttributeValueList"] = json!(values);
        }
        Some((part.subject()?.attribute().to_owned(), comparison))
    };
    parts.iter().filter_map(comparison).collect()
}
