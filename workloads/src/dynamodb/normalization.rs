//! Normalizes responses in which a compatible server means the same as DynamoDB, in another shape.
//!
//! [`mend`] converts each unambiguous shape to the documented one, and [`OddShapes`] counts them for the run's notes. So no
//! workload needs to know the many forms of "no item". An ambiguous shape stays as it is: the types in [`super::request`]
//! accept or reject it.
//!
//! | a server writes | it means |
//! |---|---|
//! | `"Item": {}`, `"Attributes": {}`, `{}` among `Items` | no item: whole items are asked for everywhere, and each has its key |
//! | `"LastEvaluatedKey": {}`, `"LastEvaluatedTableName": ""` | this page is the last |
//! | `"TableStatus": ""`, or none | the table is there, and its status is not told |
//! | no `Items`, where `Count` is 0 or absent | an empty page |
//! | `null` | the same as nothing |
//! | `{"N": 5}`, `{"N": "5.0"}` | `{"N": "5"}` |

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use serde_json::{Map, Value, json};

/// The oddities of a response, as phrases that follow the name of an operation.
pub(crate) type Odd = BTreeSet<&'static str>;

/// How often each odd shape came, by operation and what was odd.
pub type ShapeCounts = BTreeMap<(&'static str, &'static str), u64>;

/// Objects that are items, or keys of items: without an attribute there is none.
const ITEMS: [&str; 3] = ["Item", "Attributes", "LastEvaluatedKey"];

/// Names that are left out where there is nothing to be named.
const NAMES: [&str; 2] = ["TableStatus", "LastEvaluatedTableName"];

/// An extension of the bundled store, whose shapes are our own.
const SIBLINGS: &str = "Siblings";

/// Integers below this are exact in a floating-point number.
const EXACT_BELOW: f64 = 9_007_199_254_740_992.0;

/// The odd shapes that the clients of a run have met.
#[derive(Debug, Default)]
pub(crate) struct OddShapes(Mutex<ShapeCounts>);

impl OddShapes {
    /// Counts what was odd in one answer.
    pub(crate) fn note(&self, operation: &'static str, odd: &Odd) {
        if odd.is_empty() {
            return;
        }
        let mut counts = self.0.lock();
        for what in odd {
            *counts.entry((operation, what)).or_default() += 1;
        }
    }

    pub(crate) fn counts(&self) -> ShapeCounts {
        self.0.lock().clone()
    }
}

/// Brings the members of a response, good or not, into the documented shape.
pub(crate) fn mend(members: &mut Map<String, Value>) -> Odd {
    let mut odd = Odd::new();
    mend_members(members, &mut odd);
    odd
}

/// Mends only what is not DynamoDB's JSON at all: `null`, and numbers that are not strings.
pub(crate) fn mend_json(members: &mut Map<String, Value>) -> Odd {
    fn mend(members: &mut Map<String, Value>, odd: &mut Odd) {
        let before = members.len();
        members.retain(|_, value| !value.is_null());
        odd.extend((members.len() < before).then_some("`null` instead of an absent field"));
        for (name, value) in members {
            let values =
                if let Value::Array(elements) = value { elements } else { std::slice::from_mut(value) };
            for value in values {
                match value {
                    Value::Object(inner) => mend(inner, odd),
                    Value::Null => *value = json!({}),
                    Value::Number(number) if name == "N" || name == "NS" => {
                        *value = Value::from(number.to_string());
                        odd.insert("a number that is not a string");
                    }
                    _ => {}
                }
            }
        }
    }
    let mut odd = Odd::new();
    mend(members, &mut odd);
    odd
}

/// Adds the empty fields that a server may omit from a successful response.
pub(crate) fn complete(operation: &str, answer: &mut Map<String, Value>, odd: &mut Odd) {
    match operation {
        // A page that counts items and lists none is ambiguous, and its type rejects it.
        "Query" | "Scan"
            if !answer.contains_key("Items") && answer.get("Count").is_none_or(|count| *count == 0) =>
        {
            answer.insert("Items".to_owned(), json!([]));
            odd.insert("an empty page without `Items`");
        }
        "DescribeTable" => {
            let table = answer.entry("Table").or_insert_with(|| json!({}));
            if table.get("TableStatus").is_none() {
                odd.insert("a table without a status");
            }
        }
        _ => {}
    }
}

fn mend_members(members: &mut Map<String, Value>, odd: &mut Odd) {
    for (name, value) in members.iter_mut().filter(|(name, _)| *name != SIBLINGS) {
        match value {
            Value::Object(inner) => mend_members(inner, odd),
            Value::Array(elements) => mend_elements(name, elements, odd),
            Value::Number(number) if name == "N" => {
                *value = Value::from(number.to_string());
                odd.insert("a number that is not a string");
            }
            _ => {}
        }
        if name == "N"
            && let Some(plain) = value.as_str().and_then(plainly)
        {
            *value = Value::from(plain);
            odd.insert("an integer in another notation");
        }
    }
    members.retain(|name, value| {
        let name = name.as_str();
        let nothing = match value {
            Value::Null => Some("`null` instead of an absent field"),
            Value::Object(item) if item.is_empty() && ITEMS.contains(&name) => {
                Some("an empty item instead of none")
            }
            Value::String(text) if text.is_empty() && NAMES.contains(&name) => {
                Some("an empty name instead of none")
            }
            _ => None,
        };
        odd.extend(nothing);
        nothing.is_none()
    });
}

/// The elements of `Items`, `Responses`, or of a list in an item.
fn mend_elements(name: &str, elements: &mut Vec<Value>, odd: &mut Odd) {
    for element in elements.iter_mut() {
        if let Value::Object(inner) = element {
            mend_members(inner, odd);
        } else if element.is_null() && name == "Responses" {
            // The position identifies the item.
            *element = json!({});
            odd.insert("`null` instead of an absent field");
        }
    }
    if name == "Items" {
        let before = elements.len();
        elements.retain(|item| item.as_object().is_none_or(|item| !item.is_empty()));
        if elements.len() < before {
            odd.insert("an empty item instead of none");
        }
    }
}

/// The plain digits of an integer that is written otherwise: `5.0`, `+5`, `5E0`. None where `text` is plain, or no
/// integer that is known exactly.
fn plainly(text: &str) -> Option<String> {
    if text.parse::<i64>().is_ok_and(|number| number.to_string() == text) {
        return None;
    }
    let number = text.parse::<f64>().ok()?;
    (number.fract() == 0.0 && number.abs() < EXACT_BELOW).then(|| (number as i64).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What a response becomes, and how many things were odd in it.
    fn mended(operation: &str, answer: Value) -> (Value, usize) {
        let Value::Object(mut members) = answer else { panic!("an answer is an object") };
        let mut odd = mend(&mut members);
        complete(operation, &mut members, &mut odd);
        (Value::Object(members), odd.len())
    }

    #[test]
    fn the_documented_shapes_stay_as_they_are() {
        for (operation, answer) in [
            ("GetItem", json!({})),
            ("GetItem", json!({"Item": {"pk": {"S": ""}, "v": {"N": "-5"}, "l": {"L": []}, "m": {"M": {}}}})),
            ("PutItem", json!({"Attributes": {"pk": {"S": "k"}, "v": {"N": "0.5"}, "b": {"NULL": true}}})),
            ("Query", json!({"Items": [], "Count": 0, "ScannedCount": 0})),
            ("DescribeTable", json!({"Table": {"TableStatus": "ACTIVE", "ItemCount": 0}})),
            ("GetItem", json!({"Siblings": [{"Item": null, "Version": "n1/1:1", "Timestamp": [1, "n1"]}]})),
        ] {
            assert_eq!(mended(operation, answer.clone()), (answer, 0), "{operation}");
        }
    }

    #[test]
    fn an_item_without_attributes_is_none() {
        for (operation, odd) in [
            ("PutItem", json!({"Attributes": {}})),
            ("PutItem", json!({"Attributes": null})),
            ("GetItem", json!({"Item": {}})),
            ("GetItem", json!({"Item": {"v": null}})),
        ] {
            let (answer, count) = mended(operation, odd.clone());
            assert!(answer == json!({}) && count > 0, "{odd}: {answer}");
        }
        let page = json!({"Items": [{}, {"pk": {"S": "k"}}], "LastEvaluatedKey": {}});
        assert_eq!(mended("Query", page), (json!({"Items": [{"pk": {"S": "k"}}]}), 1));
        let responses = json!({"Responses": [null, {"Item": {}}, {"Item": {"pk": {"S": "k"}}}]});
        let expected = json!({"Responses": [{}, {}, {"Item": {"pk": {"S": "k"}}}]});
        assert_eq!(mended("TransactGetItems", responses), (expected, 2));
    }

    #[test]
    fn integers_are_the_same_however_they_are_written() {
        let number =
            |n: Value| mended("GetItem", json!({"Item": {"v": {"N": n}}})).0["Item"]["v"]["N"].clone();
        for odd in [json!(5), json!(5.0), json!("5.0"), json!("+5"), json!("5E0"), json!("05")] {
            assert_eq!(number(odd.clone()), json!("5"), "{odd}");
        }
        for other in ["5.5", "five", "", "NaN", "inf", "92233720368547758070"] {
            assert_eq!(number(json!(other)), json!(other), "it stays a value that nobody wrote");
        }
    }

    #[test]
    fn what_is_left_out_is_nothing_unless_something_says_otherwise() {
        assert_eq!(mended("Query", json!({"Count": 0})).0["Items"], json!([]));
        assert_eq!(mended("Query", json!({"Items": null})).0["Items"], json!([]));
        assert_eq!(mended("Query", json!({"Count": 3})), (json!({"Count": 3}), 0));
        assert_eq!(mended("DescribeTable", json!({"Table": {"TableStatus": ""}})), (json!({"Table": {}}), 2));
        assert_eq!(mended("DescribeTable", json!({})), (json!({"Table": {}}), 1));
        let tables = json!({"TableNames": ["a"], "LastEvaluatedTableName": ""});
        assert_eq!(mended("ListTables", tables), (json!({"TableNames": ["a"]}), 1));
    }

    #[test]
    fn shapes_are_counted_by_operation() {
        let shapes = OddShapes::default();
        shapes.note("PutItem", &Odd::new());
        shapes.note("PutItem", &Odd::from(["a", "b"]));
        shapes.note("PutItem", &Odd::from(["a"]));
        assert_eq!(shapes.counts(), ShapeCounts::from([(("PutItem", "a"), 2), (("PutItem", "b"), 1)]));
    }
}
