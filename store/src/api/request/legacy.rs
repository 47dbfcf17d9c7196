//! The parameters that DynamoDB had before expressions: `Expected`, `QueryFilter`, `ScanFilter`, `KeyConditions`,
//! `ConditionalOperator`, `AttributeUpdates` and `AttributesToGet`.
//!
//! They are translated into the trees that expressions are parsed into, so the rest of the store evaluates only one form.
//! Their error messages are DynamoDB's, and differ from those of expressions.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::constraint::Constraints;
use crate::api::api_error::{ApiError, invalid};
use crate::expression::{
    Comparator, Condition, KeyCondition, Operand, Path, Projection, SetOperand, SetValue, Update,
    UpdateError, order,
};
use crate::item::AttributeValue;
use crate::item::json::RawValue;

const MAX_ATTRIBUTES: usize = 255;

const OPERATORS: [&str; 13] = [
    "IN",
    "NULL",
    "BETWEEN",
    "LT",
    "NOT_CONTAINS",
    "EQ",
    "GT",
    "NOT_NULL",
    "NE",
    "LE",
    "BEGINS_WITH",
    "GE",
    "CONTAINS",
];

/// A filter or key conditions, by attribute.
pub(crate) type Comparisons = BTreeMap<String, Comparison>;
/// `Expected`, by attribute.
pub(crate) type Expectations = BTreeMap<String, Expectation>;

/// A condition on one attribute.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename = "Condition", rename_all = "PascalCase", default)]
pub(crate) struct Comparison {
    attribute_value_list: Option<Vec<RawValue>>,
    comparison_operator: Option<String>,
}

/// A condition in `Expected`, where a value alone means equality.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename = "ExpectedAttributeValue", rename_all = "PascalCase", default)]
pub(crate) struct Expectation {
    attribute_value_list: Option<Vec<RawValue>>,
    comparison_operator: Option<String>,
    exists: Option<bool>,
    value: Option<RawValue>,
}

/// An entry of `AttributeUpdates`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename = "AttributeValueUpdate", rename_all = "PascalCase", default)]
pub(crate) struct AttributeUpdate {
    action: Option<String>,
    value: Option<RawValue>,
}

/// The constraints on a filter, or on conditions on keys.
pub(crate) fn constrain(constraints: &mut Constraints, field: &str, tests: Option<&Comparisons>) {
    for (name, test) in tests.into_iter().flatten() {
        let field = format!("{field}.{name}.member.comparisonOperator");
        constraints.required(&field, test.comparison_operator.as_ref());
        constraints.one_of(&field, test.comparison_operator.as_deref(), &OPERATORS);
    }
}

pub(crate) fn constrain_expected(constraints: &mut Constraints, tests: Option<&Expectations>) {
    for (name, test) in tests.into_iter().flatten() {
        let field = format!("expected.{name}.member.comparisonOperator");
        constraints.one_of(&field, test.comparison_operator.as_deref(), &OPERATORS);
    }
}

pub(crate) fn constrain_attributes(constraints: &mut Constraints, field: &str, names: Option<&Vec<String>>) {
    if let Some(names) = names {
        constraints.size(field, names.len(), 1..=MAX_ATTRIBUTES, || format!("[{}]", names.join(", ")));
    }
}

/// `AttributesToGet` as a projection.
pub(crate) fn projection(names: &[String]) -> Result<Projection, ApiError> {
    match names.iter().enumerate().find(|(index, name)| names[..*index].contains(name)) {
        Some((_, name)) => Err(invalid(format!("Duplicate value in attribute name: {name}"))),
        None => Ok(Projection(names.iter().map(|name| Path::attribute(name)).collect())),
    }
}

/// `QueryFilter` or `ScanFilter` as a condition; none when it is empty.
pub(crate) fn filter(
    tests: Option<Comparisons>,
    operator: Option<&str>,
) -> Result<Option<Condition>, ApiError> {
    let tests = tests.unwrap_or_default().into_iter().map(|(name, test)| test.condition(&name));
    joined(tests.collect::<Result<_, _>>()?, operator)
}

/// `Expected` as a condition; none when it is empty.
pub(crate) fn expected(
    tests: Option<Expectations>,
    operator: Option<&str>,
) -> Result<Option<Condition>, ApiError> {
    let tests = tests.unwrap_or_default().into_iter().map(|(name, test)| test.condition(&name));
    joined(tests.collect::<Result<_, _>>()?, operator)
}

/// `KeyConditions` as a key condition.
pub(crate) fn key_condition(tests: Comparisons, reads_index: bool) -> Result<KeyCondition, ApiError> {
    let tests = tests.into_iter().map(|(name, test)| test.condition(&name).map(|test| (name, test)));
    Ok(KeyCondition::of_legacy_query(tests.collect::<Result<Vec<_>, _>>()?, reads_index)?)
}

/// Joins conditions with the `ConditionalOperator`.
fn joined(mut tests: Vec<Condition>, operator: Option<&str>) -> Result<Option<Condition>, ApiError> {
    match (tests.len(), operator) {
        (0, Some(_)) => {
            Err(ApiError::validation("ConditionalOperator cannot be used without Filter or Expected"))
        }
        (1, Some(_)) => Err(ApiError::validation(
            "ConditionalOperator can only be used when Filter or Expected has two or more elements",
        )),
        (0 | 1, None) => Ok(tests.pop()),
        (_, Some("OR")) => Ok(Some(Condition::Or(tests))),
        _ => Ok(Some(Condition::And(tests))),
    }
}

impl Expectation {
    fn condition(self, name: &str) -> Result<Condition, ApiError> {
        let wrong = |text: String| Err(invalid(format!("{text} for Attribute: {name}")));
        if self.attribute_value_list.is_some() && self.value.is_some() {
            return wrong("Value and AttributeValueList cannot be used together".to_owned());
        }
        let given = self.value.is_some();
        match (&self.comparison_operator, self.exists) {
            (Some(_), Some(_)) => wrong("Exists and ComparisonOperator cannot be used together".to_owned()),
            (Some(operator), None) => {
                let needs_none = matches!(operator.as_str(), "NULL" | "NOT_NULL");
                if !needs_none && !given && self.attribute_value_list.is_none() {
                    return wrong(format!(
                        "Value or AttributeValueList must be used with ComparisonOperator: {operator}"
                    ));
                }
                let values = self.attribute_value_list.or(self.value.map(|value| vec![value]));
                let test = Comparison {
                    attribute_value_list: values,
                    comparison_operator: self.comparison_operator,
                };
                // Surprisingly, NOT_CONTAINS fails on a missing attribute.
                Ok(match test.condition(name)? {
                    lacks @ Condition::Not(_) => {
                        Condition::And(vec![Condition::AttributeExists(Path::attribute(name)), lacks])
                    }
                    other => other,
                })
            }
            (None, _) if self.attribute_value_list.is_some() => {
                wrong("AttributeValueList can only be used with a ComparisonOperator".to_owned())
            }
            (None, Some(false)) if given => wrong("Value cannot be used when Exists is false".to_owned()),
            (None, Some(false)) => Ok(Condition::AttributeNotExists(Path::attribute(name))),
            (None, exists) => match self.value {
                Some(value) => {
                    let value = Operand::Value(value.check()?);
                    Ok(Condition::Compare(Comparator::Equal, Operand::Path(Path::attribute(name)), value))
                }
                None => {
                    let exists = exists.map_or("null", |_| "true");
                    wrong(format!("Value must be provided when Exists is {exists}"))
                }
            },
        }
    }
}

impl Comparison {
    fn condition(self, name: &str) -> Result<Condition, ApiError> {
        // The constraints ensured that it is present and known.
        let operator = self.comparison_operator.unwrap_or_default();
        let values = self.attribute_value_list.unwrap_or_default().into_iter().map(RawValue::check);
        let values = values.collect::<Result<Vec<_>, _>>()?;
        check_values(&operator, &values)?;
        let (path, mut values) = (Path::attribute(name), values.into_iter().map(Operand::Value));
        if operator == "IN" {
            return Ok(Condition::In(Operand::Path(path), values.collect()));
        }
        // there are as many as the operator takes
        let mut next = || values.next().unwrap_or(Operand::Value(AttributeValue::Null));
        Ok(match operator.as_str() {
            "NULL" => Condition::AttributeNotExists(path),
            "NOT_NULL" => Condition::AttributeExists(path),
            "BETWEEN" => Condition::Between(Operand::Path(path), next(), next()),
            "BEGINS_WITH" => Condition::BeginsWith(Operand::Path(path), next()),
            "CONTAINS" => Condition::Contains(Operand::Path(path), next()),
            "NOT_CONTAINS" => Condition::Not(Box::new(Condition::Contains(Operand::Path(path), next()))),
            operator => Condition::Compare(comparator(operator), Operand::Path(path), next()),
        })
    }
}

fn comparator(operator: &str) -> Comparator {
    match operator {
        "NE" => Comparator::NotEqual,
        "LT" => Comparator::Less,
        "LE" => Comparator::LessOrEqual,
        "GT" => Comparator::Greater,
        "GE" => Comparator::GreaterOrEqual,
        _ => Comparator::Equal,
    }
}

/// Checks that an operator has as many values as it takes, of one type, and of one that it takes.
fn check_values(operator: &str, values: &[AttributeValue]) -> Result<(), ApiError> {
    let fits = match operator {
        "NULL" | "NOT_NULL" => values.is_empty(),
        "IN" => !values.is_empty(),
        "BETWEEN" => values.len() == 2,
        _ => values.len() == 1,
    };
    if !fits {
        return Err(invalid(format!("Invalid number of argument(s) for the {operator} ComparisonOperator")));
    }
    let Some(kind) = values.first().map(AttributeValue::type_name) else { return Ok(()) };
    if values.iter().any(|value| value.type_name() != kind) {
        return Err(invalid("AttributeValues inside AttributeValueList must be of same type"));
    }
    let taken: &[&str] = match operator {
        "EQ" | "NE" => return Ok(()),
        "CONTAINS" | "NOT_CONTAINS" => &["S", "N", "B", "BOOL", "NULL"],
        "BEGINS_WITH" => &["S", "B"],
        _ => &["S", "N", "B"],
    };
    if !taken.contains(&kind) {
        return Err(invalid(format!(
            "ComparisonOperator {operator} is not valid for {kind} AttributeValue type"
        )));
    }
    if let ("BETWEEN", [low, high]) = (operator, values)
        && order(low, high).is_some_and(std::cmp::Ordering::is_gt)
    {
        return Err(ApiError::validation(
            "The BETWEEN condition was provided a range where the lower bound is greater than the upper bound",
        ));
    }
    Ok(())
}

/// `AttributeUpdates` as an update.
pub(crate) fn update(updates: BTreeMap<String, AttributeUpdate>) -> Result<Update, ApiError> {
    let mut all = Update::default();
    for (name, update) in updates {
        let (path, action) = (Path::attribute(&name), update.action.as_deref().unwrap_or("PUT"));
        let Some(value) = update.value.map(RawValue::check).transpose()? else {
            if action != "DELETE" {
                return Err(invalid("Only DELETE action is allowed when no attribute value is specified"));
            }
            all.remove.push(path);
            continue;
        };
        let kind = value.type_name();
        match (action, kind) {
            ("PUT", _) => all.set.push((path, SetValue::Operand(SetOperand::Value(value)))),
            ("ADD", "N" | "SS" | "NS" | "BS") => all.add.push((path, value)),
            ("ADD", "L") => all.set.push((path.clone(), appended(path, value))),
            ("DELETE", "SS" | "NS" | "BS") => all.delete.push((path, value)),
            ("ADD", _) => return Err(invalid(format!("ADD action is not supported for the type {kind}"))),
            _ => {
                return Err(invalid(format!(
                    "DELETE action with value is not supported for the type {kind}"
                )));
            }
        }
    }
    Ok(all)
}

/// Replaces a type mismatch's message by that for `AttributeUpdates`.
pub(crate) fn reword(error: &mut ApiError) {
    if error.message == UpdateError::WrongType.to_string() {
        "Type mismatch for attribute to update".clone_into(&mut error.message);
    }
}

pub(crate) fn constrain_updates(
    constraints: &mut Constraints,
    updates: Option<&BTreeMap<String, AttributeUpdate>>,
) {
    for (name, update) in updates.into_iter().flatten() {
        let field = format!("attributeUpdates.{name}.member.action");
        constraints.one_of(&field, update.action.as_deref(), &["ADD", "PUT", "DELETE"]);
    }
}

/// `ADD` of a list, which is `list_append` in expressions.
fn appended(path: Path, more: AttributeValue) -> SetValue {
    let empty = Box::new(SetOperand::Value(AttributeValue::L(Vec::new())));
    let before = Box::new(SetOperand::IfNotExists(path, empty));
    SetValue::Operand(SetOperand::ListAppend(before, Box::new(SetOperand::Value(more))))
}
