//! Literal shapes, which keep random names and the order of clauses. A stored finding without fixed names replays by them.

use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

use super::request::{Action, ApiRequest, members};
use super::shape::Shape;

/// The longest description, in characters.
const DETAIL_MAX: usize = 600;

fn describe(action: &Action<'_>) -> String {
    let parameters = action.parameters;
    let mut parts = Vec::new();
    parts.extend(parameters["IndexName"].as_str().map(|index| format!("index {index}")));
    let item = if parameters.get("Item").is_some() { "item" } else { "key" };
    // The older parameters, which preceded expressions, are maps by attribute name.
    let older = ["KeyConditions", "AttributeUpdates", "Expected", "QueryFilter", "ScanFilter"];
    for (label, map) in
        std::iter::once((item, action.item)).chain(older.map(|name| (name, &parameters[name])))
    {
        let names: BTreeSet<&str> = members(map).map(|(name, _)| name.as_str()).collect();
        parts.extend((!names.is_empty()).then(|| format!("{label} {}", Vec::from_iter(names).join(", "))));
    }
    for (label, name) in [
        ("where", "KeyConditionExpression"),
        ("update", "UpdateExpression"),
        ("if", "ConditionExpression"),
        ("filter", "FilterExpression"),
        ("projection", "ProjectionExpression"),
    ] {
        let names = &parameters["ExpressionAttributeNames"];
        parts.extend(
            parameters[name].as_str().map(|text| format!("{label} {}", without_placeholders(text, names))),
        );
    }
    parts.extend((parameters["ConsistentRead"] == true).then(|| "consistent".to_owned()));
    format!("{} {}", action.verb, parts.join("; ")).trim().to_owned()
}

/// Libraries number their placeholders, sometimes across calls. So names are filled in, and each value becomes `?`.
fn without_placeholders(expression: &str, names: &Value) -> String {
    let (mut text, mut rest) = (String::new(), expression);
    while let Some(start) = rest.find(['#', ':']) {
        let length = rest[start + 1..].find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let end = length.map_or(rest.len(), |length| start + 1 + length);
        text.push_str(&rest[..start]);
        text.push_str(names[&rest[start..end]].as_str().unwrap_or("?"));
        rest = &rest[end..];
    }
    text.push_str(rest);
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The letters that a name begins with, without those that may start a random hexadecimal number. They tell apart the tables
/// of concurrent tests, which are created in any order.
fn stem(name: &str) -> &str {
    let letters = name.split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default();
    letters.trim_end_matches(|c: char| c.is_ascii_hexdigit())
}

/// Tests often give a table a random name. A name that the clean run did not have stands for the next one that it had.
#[derive(Debug, Default)]
pub(super) struct Aliases {
    /// The clean run's tables that this run has not created yet, in the order of creation.
    unused: Vec<String>,
    aliases: HashMap<String, String>,
}

impl Aliases {
    pub(super) fn new(clean: Vec<String>) -> Self {
        Self { unused: clean, ..Self::default() }
    }

    pub(super) fn create(&mut self, name: &str) {
        if self.aliases.contains_key(name) {
            return;
        }
        let at = (self.unused.iter().position(|other| other == name))
            .or_else(|| self.unused.iter().position(|other| stem(other) == stem(name)))
            .or((!self.unused.is_empty()).then_some(0));
        self.aliases.insert(name.to_owned(), at.map_or_else(|| name.to_owned(), |at| self.unused.remove(at)));
    }

    pub(super) fn shape(&self, request: &ApiRequest) -> Shape {
        let actions = request.actions();
        let tables = actions.iter().map(|action| self.of(action.table));
        let shape = Shape::new(&request.operation, tables.collect(), actions.iter().map(describe).collect());
        Shape { detail: shape.detail.chars().take(DETAIL_MAX).collect(), ..shape }
    }

    fn of(&self, name: &str) -> String {
        self.aliases.get(name).map_or(name, String::as_str).to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_random_name_stands_for_the_next_one_of_its_stem() {
        let clean = ["7f3", "a91", "usersa1", "fixed", "users7c", "orders-1"];
        let mut aliases = Aliases::new(clean.map(str::to_owned).into());
        let names = ["a22", "orders-9", "fixed", "users55", "usersa8", "3e1", "extra"];
        names.iter().for_each(|name| aliases.create(name));
        assert_eq!(
            names.map(|name| aliases.of(name)),
            ["7f3", "orders-1", "fixed", "usersa1", "users7c", "a91", "extra"]
        );
    }
}
