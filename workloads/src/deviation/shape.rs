//! A request's shape: what stays the same each time a program reaches the same line. Values are not part of it.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;

use super::expression::{Token, normalize, tokenize};
use super::names::Names;
use super::request::{Action, ApiRequest, members};

/// The longest description, in characters.
const DETAIL_MAX: usize = 8_000;

/// The parameters that hold expressions, with their labels.
pub(super) const EXPRESSIONS: [(&str, &str); 5] = [
    ("where", "KeyConditionExpression"),
    ("update", "UpdateExpression"),
    ("if", "ConditionExpression"),
    ("filter", "FilterExpression"),
    ("projection", "ProjectionExpression"),
];

/// The parameters that preceded expressions. They are maps by attribute name.
pub(super) const LEGACY: [&str; 5] =
    ["KeyConditions", "AttributeUpdates", "Expected", "QueryFilter", "ScanFilter"];

/// A request without its values, its random names and the order of its clauses. Baselines store it, so it must not change.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Shape {
    /// Such as `PutItem`.
    pub operation: String,
    /// Its tables.
    pub tables: Vec<String>,
    /// Its index, expressions and attribute names.
    pub detail: String,
}

impl Shape {
    pub(super) fn new(operation: &str, tables: BTreeSet<String>, actions: BTreeSet<String>) -> Self {
        let detail = Vec::from_iter(actions).join(" | ").chars().take(DETAIL_MAX).collect();
        Self { operation: operation.to_owned(), tables: Vec::from_iter(tables), detail }
    }

    /// With `*` in place of the attributes of its items.
    #[must_use]
    pub(crate) fn loosened(&self) -> Self {
        Self::new(
            &self.operation,
            self.tables.iter().cloned().collect(),
            self.detail.split(" | ").map(loosened).collect(),
        )
    }

    /// Whether both may be of the same requests, if other names were taken for random.
    #[must_use]
    pub fn resembles(&self, other: &Self) -> bool {
        self.operation == other.operation
            && has_tables_of(self, other)
            && has_tables_of(other, self)
            && (self.detail == other.detail
                || self.loosened().detail == other.detail
                || self.detail == other.loosened().detail)
    }
}

fn loosened(action: &str) -> String {
    let end = action.find(';').unwrap_or(action.len());
    match ["item ", "Put item ", "PutRequest item "].iter().find(|label| action.starts_with(*label)) {
        Some(label) => format!("{label}*{}", &action[end..]),
        None => action.to_owned(),
    }
}

fn has_tables_of(shape: &Shape, other: &Shape) -> bool {
    other
        .tables
        .iter()
        .all(|theirs| shape.tables.iter().any(|ours| covers(ours, theirs) || covers(theirs, ours)))
}

fn covers(pattern: &str, table: &str) -> bool {
    pattern.split_once('*').map_or(pattern == table, |(prefix, _)| table.starts_with(prefix))
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let colon = if self.detail.is_empty() { "" } else { ": " };
        let on = if self.tables.is_empty() { "" } else { " on " };
        write!(f, "{}{on}{}{colon}{}", self.operation, self.tables.join(", "), self.detail)
    }
}

/// A request without its values. It gives a shape once the random names are known.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Outline {
    operation: String,
    pub(super) tables: BTreeSet<String>,
    actions: BTreeSet<ActionOutline>,
}

impl Outline {
    /// That of a request without attributes.
    #[must_use]
    pub fn bare(operation: &str, tables: BTreeSet<String>) -> Self {
        Self { operation: operation.to_owned(), tables, actions: BTreeSet::new() }
    }

    pub(super) fn of(request: &ApiRequest) -> Self {
        let mut actions: BTreeSet<_> = request.actions().iter().map(ActionOutline::of).collect();
        actions.extend(request.statements().map(ActionOutline::of_statement));
        Self { actions, ..Self::bare(&request.operation, request.named_tables()) }
    }

    /// Without `names`, all names are fixed.
    #[must_use]
    pub fn shape(&self, names: Option<&Names>) -> Shape {
        let tables = match names {
            Some(names) => self.tables.iter().map(|table| names.table(table)).collect(),
            None => self.tables.clone(),
        };
        let shape = Shape::new(
            &self.operation,
            tables,
            self.actions.iter().map(|action| action.describe(names)).collect(),
        );

        let Some(names) = names.filter(|names| !names.varying.is_empty()) else { return shape };
        Some(shape.loosened()).filter(|loose| names.varying.contains(&loose.to_string())).unwrap_or(shape)
    }

    pub(super) fn add_names_to(&self, names: &mut Names) {
        names.tables.extend(self.tables.iter().cloned());

        for token in self.actions.iter().flat_map(|action| &action.parts).flat_map(|(_, tokens)| tokens) {
            if let Token::Name(name) = token {
                names.attributes.insert(name.clone());
            }
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct ActionOutline {
    verb: String,
    /// Each parameter with its label.
    parts: Vec<(&'static str, Vec<Token>)>,
    is_consistent: bool,
}

impl ActionOutline {
    fn of(action: &Action<'_>) -> Self {
        let parameters = action.parameters;
        let index = parameters["IndexName"].as_str().map(|index| Token::Name(index.to_owned()));
        let item = if parameters.get("Item").is_some() { "item" } else { "key" };

        let mut parts = vec![("index", Vec::from_iter(index)), (item, list_of_names(action.item))];
        parts.extend(LEGACY.map(|name| (name, list_of_names(&parameters[name]))));
        for (label, name) in EXPRESSIONS {
            let text = parameters[name].as_str().unwrap_or_default();
            let tokens = tokenize(text, &parameters["ExpressionAttributeNames"]);
            parts.push((label, tokens.into_iter().map(|(token, _)| token).collect()));
        }
        parts.retain(|(_, tokens)| !tokens.is_empty());

        Self { verb: action.verb.to_owned(), parts, is_consistent: parameters["ConsistentRead"] == true }
    }

    /// Only the verb counts, since a statement's text has values in it.
    fn of_statement(statement: &str) -> Self {
        let verb =
            statement.trim_start().split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default();
        Self { verb: verb.to_ascii_uppercase(), parts: Vec::new(), is_consistent: false }
    }

    fn describe(&self, names: Option<&Names>) -> String {
        let mut parts: Vec<_> = self
            .parts
            .iter()
            .map(|(label, tokens)| format!("{label} {}", normalize(tokens, names)))
            .collect();
        parts.extend(self.is_consistent.then(|| "consistent".to_owned()));
        format!("{} {}", self.verb, parts.join("; ")).trim().to_owned()
    }
}

fn list_of_names(map: &Value) -> Vec<Token> {
    let tokens =
        members(map).flat_map(|(name, _)| [Token::Symbol(",".to_owned()), Token::Name(name.clone())]);
    tokens.skip(1).collect()
}
