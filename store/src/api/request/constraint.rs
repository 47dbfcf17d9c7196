//! The constraints on single fields of a request, which DynamoDB checks first and reports together:
//! "2 validation errors detected: Value … at … failed to satisfy constraint: …; Value …".

use std::ops::RangeInclusive;

use crate::api::api_error::ApiError;
use crate::api::arn::{self, SHORTEST_TABLE_NAME};

/// The most violations in one error.
const MAX_REPORTED: usize = 10;

const TABLE_NAME_PATTERN: &str = "[a-zA-Z0-9_.-]+";

/// Whether all letters are those of [`TABLE_NAME_PATTERN`].
fn is_name(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte))
}

/// The violations found so far.
#[derive(Debug, Default)]
pub(crate) struct Constraints(Vec<String>);

impl Constraints {
    /// Records a violation. `value` is as the message shows it, with its quotes.
    pub(crate) fn breach(&mut self, value: &str, field: &str, constraint: &str) {
        self.0.push(format!("Value {value} at '{field}' failed to satisfy constraint: {constraint}"));
    }

    /// A table's name or ARN that must be there. An invalid ARN is reported when the table is looked up.
    pub(crate) fn table_name(&mut self, field: &str, name: Option<&str>, shortest: usize) {
        let Some(name) = name else { return self.breach("null", field, "Member must not be null") };
        if let Ok(name) = arn::table_name(name) {
            self.plain_table_name(field, name, shortest);
        }
    }

    /// A table's name. For an empty one, DynamoDB's message gives a minimum length of `shortest`, which varies by operation.
    pub(crate) fn plain_table_name(&mut self, field: &str, name: &str, shortest: usize) {
        self.length(field, Some(name), if name.is_empty() { shortest } else { SHORTEST_TABLE_NAME });
        if !name.is_empty() {
            self.pattern(field, name);
        }
    }

    /// The name of an index, if it is there.
    pub(crate) fn index_name(&mut self, field: &str, name: Option<&str>) {
        let Some(name) = name else { return };
        self.pattern(field, name);
        self.length(field, Some(name), SHORTEST_TABLE_NAME);
    }

    fn pattern(&mut self, field: &str, name: &str) {
        if name.is_empty() || !is_name(name) {
            let constraint = format!("Member must satisfy regular expression pattern: {TABLE_NAME_PATTERN}");
            self.breach(&format!("'{name}'"), field, &constraint);
        }
    }

    /// A text of at least `shortest` and at most 255 bytes, if it is there.
    pub(crate) fn length(&mut self, field: &str, value: Option<&str>, shortest: usize) {
        if let Some(value) = value {
            self.size(field, value.len(), shortest..=255, || value.to_owned());
        }
    }

    /// The length of a string or list. `shown` renders it only if the length is out of range.
    pub(crate) fn size(
        &mut self,
        field: &str,
        size: usize,
        allowed: RangeInclusive<usize>,
        shown: impl FnOnce() -> String,
    ) {
        let bound = match size {
            size if size < *allowed.start() => format!("greater than or equal to {}", allowed.start()),
            size if size > *allowed.end() => format!("less than or equal to {}", allowed.end()),
            _ => return,
        };
        self.breach(&format!("'{}'", shown()), field, &format!("Member must have length {bound}"));
    }

    pub(crate) fn required<T>(&mut self, field: &str, value: Option<&T>) {
        if value.is_none() {
            self.breach("null", field, "Member must not be null");
        }
    }

    /// A field that is one of a few words, if it is there.
    pub(crate) fn one_of(&mut self, field: &str, value: Option<&str>, words: &[&str]) {
        if let Some(value) = value.filter(|value| !words.contains(value)) {
            let constraint = format!("Member must satisfy enum value set: [{}]", words.join(", "));
            self.breach(&format!("'{value}'"), field, &constraint);
        }
    }

    /// A number within bounds, if it is there.
    pub(crate) fn between(&mut self, field: &str, value: Option<i64>, least: i64, most: i64) {
        let Some(value) = value else { return };
        let shown = format!("'{value}'");
        if value < least {
            let constraint = format!("Member must have value greater than or equal to {least}");
            self.breach(&shown, field, &constraint);
        }
        if value > most {
            let constraint = format!("Member must have value less than or equal to {most}");
            self.breach(&shown, field, &constraint);
        }
    }

    /// The table names that are keys of a map. One violation lists all keys and all constraints.
    pub(crate) fn map_of_tables(&mut self, field: &str, names: &[&str]) {
        let mut tables = names.iter().filter_map(|name| arn::table_name(name).ok());
        if !tables.all(|name| (SHORTEST_TABLE_NAME..=255).contains(&name.len()) && is_name(name)) {
            let constraint = format!(
                "Map keys must satisfy constraint: [Member must have length less than or equal to 255, Member must have length greater than or equal to {SHORTEST_TABLE_NAME}, Member must satisfy regular expression pattern: {TABLE_NAME_PATTERN}]"
            );
            self.breach(&format!("'{{{}}}'", names.join(", ")), field, &constraint);
        }
    }

    pub(crate) fn collection_metrics(&mut self, value: Option<&str>) {
        self.one_of("returnItemCollectionMetrics", value, &["SIZE", "NONE"]);
    }

    pub(crate) fn consumed_capacity(&mut self, value: Option<&str>) {
        self.one_of("returnConsumedCapacity", value, &["INDEXES", "TOTAL", "NONE"]);
    }

    /// Fails with all violations, if there are any.
    pub(crate) fn finish(self) -> Result<(), ApiError> {
        let reported = &self.0[..self.0.len().min(MAX_REPORTED)];
        if reported.is_empty() {
            return Ok(());
        }
        let plural = if reported.len() == 1 { "" } else { "s" };
        let text = reported.join("; ");
        Err(ApiError::validation(format!("{} validation error{plural} detected: {text}", reported.len())))
    }
}
