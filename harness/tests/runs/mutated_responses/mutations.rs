//! Generic mutations of a JSON response.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

type Edit<'a> = &'a dyn Fn(&mut Vec<Value>);

/// Makes each mutation of each field once.
#[derive(Default)]
pub(super) struct Mutations {
    done: BTreeSet<String>,
    /// No item follows the current response's cursor. Dropping it then counts as another mutation.
    pub(super) is_last_page: bool,
    /// By path: the members that objects there have had, to be added to those that lack them.
    members: BTreeMap<String, BTreeMap<String, Value>>,
}

impl Mutations {
    /// Applies a mutation that was not made yet, and names it: `Query.Items[].v drop`.
    pub(super) fn next(&mut self, path: &str, value: &mut Value) -> Option<String> {
        for (name, mutated) in self.variants(path, value) {
            if mutated != *value && self.done.insert(name.clone()) {
                *value = mutated;
                return Some(name);
            }
        }
        match value {
            Value::Array(elements) => {
                elements.iter_mut().find_map(|one| self.next(&format!("{path}[]"), one))
            }
            Value::Object(members) => {
                members.iter_mut().find_map(|(name, one)| self.next(&format!("{path}.{name}"), one))
            }
            _ => None,
        }
    }

    fn variants(&mut self, path: &str, value: &Value) -> Vec<(String, Value)> {
        let (mut variants, is_last) = (Vec::new(), self.is_last_page);
        let mut vary = |name: String, change: &dyn Fn(&mut Value)| {
            if !self.done.contains(&name) {
                let mut copy = value.clone();
                change(&mut copy);
                variants.push((name, copy));
            }
        };
        match value {
            Value::Object(members) => {
                let known = self.members.entry(path.to_owned()).or_default();
                known.insert("Unknown".to_owned(), json!({"S": "?"}));
                for (name, member) in members {
                    known.entry(name.clone()).or_insert_with(|| member.clone());
                }
                for (name, member) in &*known {
                    if let Some(present) = members.get(name) {
                        let empty = if *present == json!({}) { " (empty)" } else { "" };
                        let last =
                            if is_last && name == "LastEvaluatedKey" { " (no more items)" } else { "" };
                        vary(format!("{path}.{name} drop{empty}{last}"), &|all| {
                            drop(all.as_object_mut().unwrap().remove(name));
                        });
                    } else {
                        vary(format!("{path}.{name} add"), &|all| all[name] = member.clone());
                    }
                }
            }
            Value::Array(elements) => {
                // An empty object stands for nothing, so there is nothing to alter or repeat in it.
                let Some(at) = elements.iter().position(|one| *one != json!({})) else { return Vec::new() };
                let edits: [(&str, Edit<'_>); 4] = [
                    ("add", &|all| all.push(altered(&all[at]))),
                    ("drop", &|all| drop(all.remove(at))),
                    ("repeat", &|all| all.insert(at, all[at].clone())),
                    ("swap", &|all| all.swap(0, elements.len() - 1)),
                ];
                for (name, edit) in edits {
                    vary(format!("{path}[] {name}"), &|all| edit(all.as_array_mut().unwrap()));
                }
            }
            _ => vary(format!("{path} alter"), &|scalar| *scalar = altered(scalar)),
        }
        variants
    }
}

/// A value of the same shape whose every scalar differs.
fn altered(value: &Value) -> Value {
    match value {
        Value::String(text) => {
            text.parse::<i128>().map_or_else(|_| format!("{text}x"), |n| (2 * n + 7_001).to_string()).into()
        }
        Value::Number(number) => json!(number.as_i64().unwrap_or_default() + 1),
        Value::Bool(flag) => json!(!flag),
        Value::Array(elements) => elements.iter().map(altered).collect(),
        Value::Object(members) => members.iter().map(|(name, one)| (name.clone(), altered(one))).collect(),
        Value::Null => json!(0),
    }
}
