//! Requests about tables.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// One key attribute of a table.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct KeySchema<'a> {
    /// Its name.
    pub attribute_name: &'a str,
    /// `HASH` or `RANGE`.
    pub key_type: &'a str,
}

/// The type of one key attribute.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct AttributeDefinition<'a> {
    /// Its name.
    pub attribute_name: &'a str,
    /// `S` or `N`.
    pub attribute_type: &'a str,
}

/// An index of a table.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Index<'a> {
    /// Its name.
    pub index_name: &'a str,
    /// Its key.
    pub key_schema: &'a [KeySchema<'a>],
    /// What it has of each item.
    pub projection: Projection<'a>,
}

/// What an index has of each item.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Projection<'a> {
    /// `ALL`, `KEYS_ONLY` or `INCLUDE`.
    pub projection_type: &'a str,
}

/// What a table's stream has of each change.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct StreamSpecification<'a> {
    /// Whether there is one.
    pub stream_enabled: bool,
    /// `NEW_AND_OLD_IMAGES`, say.
    pub stream_view_type: &'a str,
}

/// Makes a table that is paid by the request.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct CreateTable<'a> {
    /// Its name.
    pub table_name: &'a str,
    /// Its key.
    pub key_schema: &'a [KeySchema<'a>],
    /// The types of its key's attributes, and of its indexes' keys.
    pub attribute_definitions: &'a [AttributeDefinition<'a>],
    /// Indexes with the table's partition key.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub local_secondary_indexes: &'a [Index<'a>],
    /// Indexes with a partition key of their own.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub global_secondary_indexes: &'a [Index<'a>],
    /// What its stream has, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stream_specification: Option<StreamSpecification<'a>>,
    /// `PAY_PER_REQUEST`.
    pub billing_mode: &'a str,
}
request!(CreateTable, Control, IgnoredAny);

/// Changes a table: adds indexes.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct UpdateTable<'a> {
    /// Its name.
    pub table_name: &'a str,
    /// The types of the new indexes' keys.
    pub attribute_definitions: &'a [AttributeDefinition<'a>],
    /// What is changed.
    pub global_secondary_index_updates: &'a [IndexUpdate<'a>],
}
request!(UpdateTable, Control, IgnoredAny);

/// A change of a table's indexes.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct IndexUpdate<'a> {
    /// A new one.
    pub create: Index<'a>,
}

/// Describes a table.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DescribeTable<'a> {
    /// Its name.
    pub table_name: &'a str,
}
request!(DescribeTable, Control, DescribeOutput);

/// What [`DescribeTable`] returns, as much as is needed of it.
#[derive(Debug, Clone, Deserialize)]
pub struct DescribeOutput {
    /// The table.
    #[serde(rename = "Table")]
    pub table: TableDescription,
}

/// A table, as the server describes it.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct TableDescription {
    /// `CREATING`, `ACTIVE`, `DELETING` and so on, if the server reports it.
    #[serde(default)]
    pub table_status: Option<String>,
    /// When it was made, if the server reports it: seconds since 1970, or whatever else it takes for a time.
    #[serde(default)]
    pub creation_date_time: Option<Value>,
    /// The name of its stream, where it has one.
    #[serde(default)]
    pub latest_stream_arn: Option<String>,
    /// Its key, if the server reports it.
    #[serde(default)]
    pub key_schema: Vec<KeyPart>,
    /// The types of its key's attributes, if the server reports it.
    #[serde(default)]
    pub attribute_definitions: Vec<KeyAttribute>,
    /// Its global indexes, where it has any.
    #[serde(rename = "GlobalSecondaryIndexes", default)]
    pub global_indexes: Vec<IndexState>,
}

/// An index, as the server describes it.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct IndexState {
    /// Its name.
    pub index_name: String,
    /// `CREATING`, `ACTIVE` and so on. A server that says nothing has it.
    #[serde(default = "active")]
    pub index_status: String,
}

fn active() -> String {
    "ACTIVE".to_owned()
}

/// One attribute of a table's key, as the server describes it.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct KeyPart {
    /// Its name.
    pub attribute_name: String,
    /// `HASH` or `RANGE`.
    pub key_type: String,
}

/// The type of an attribute, as the server describes it.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct KeyAttribute {
    /// The attribute.
    pub attribute_name: String,
    /// `S`, `N` or `B`.
    pub attribute_type: String,
}

/// Lists the tables, a page at a time.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ListTables<'a> {
    /// The last name of the page before.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exclusive_start_table_name: Option<&'a str>,
}
request!(ListTables, Control, ListOutput);

/// What [`ListTables`] returns.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct ListOutput {
    /// The names.
    #[serde(rename = "TableNames", default)]
    pub table_names: Vec<String>,
    /// The last name, where there are more.
    #[serde(rename = "LastEvaluatedTableName", default)]
    pub last: Option<String>,
}

/// Removes a table.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DeleteTable<'a> {
    /// Its name.
    pub table_name: &'a str,
}
request!(DeleteTable, Control, IgnoredAny);

/// Lets items expire.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct UpdateTimeToLive<'a> {
    /// The table.
    pub table_name: &'a str,
    /// How.
    pub time_to_live_specification: TimeToLive<'a>,
}
request!(UpdateTimeToLive, Control, IgnoredAny);

/// How items expire.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct TimeToLive<'a> {
    /// The attribute that says when, in seconds since 1970.
    pub attribute_name: &'a str,
    /// Whether they do.
    pub enabled: bool,
}
