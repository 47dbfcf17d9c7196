//! Requests, one type per operation, serialised directly from borrowed parts.
//!
//! [`Request`] ties an operation to its output and to the meaning of its failure: a read never has an effect. A new
//! operation needs only a new type.

use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

use super::value::{Item, Number, Pairs};

/// A request, with the type of its output.
pub trait Request: Serialize + Send + Sync {
    /// The response's body.
    type Output: DeserializeOwned + Send;
    /// The name of the operation, as it stands in `X-Amz-Target`.
    const OPERATION: &'static str;
    /// What it does.
    const KIND: RequestKind;
    /// The API that it is one of, with its version.
    const API: &'static str = "DynamoDB_20120810";
    /// Whether the response keeps its empty items and the spelling of its numbers, because a model judges them.
    const IS_VERBATIM: bool = false;
}

/// What an operation does, which decides how its failures are classified and its cost is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestKind {
    /// Reads only: no effect, whatever happens.
    Read,
    /// Writes items.
    Write,
    /// Reads several items as one transaction.
    ReadTransaction,
    /// Writes several items as one transaction.
    WriteTransaction,
    /// Makes, removes or describes tables: not counted as a request against the caps.
    Control,
}

impl RequestKind {
    /// True where no failure can leave an effect behind.
    #[must_use]
    pub fn only_reads(self) -> bool {
        matches!(self, Self::Read | Self::ReadTransaction)
    }
}

/// Implements [`Request`] for a type that is named after its operation, or that is sent `as` another one.
macro_rules! request {
    ($type:ident $(< $($parameter:ident),+ >)? , $kind:ident, $output:ty) => {
        request!($type $(< $($parameter),+ >)? as $type, $kind, $output);
    };
    ($type:ident $(< $($parameter:ident),+ >)? as $operation:ident, $kind:ident, $output:ty) => {
        impl<$($($parameter: Serialize + Send + Sync),+)?> $crate::dynamodb::request::Request for $type<'_ $(, $($parameter),+)?> {
            type Output = $output;
            const OPERATION: &'static str = stringify!($operation);
            const KIND: $crate::dynamodb::request::RequestKind = $crate::dynamodb::request::RequestKind::$kind;
        }
    };
}
pub(crate) use request;

pub(crate) mod backup;
mod batch;
pub(crate) mod replica;
mod stream;
mod table;

pub use batch::{
    BatchGetItem, BatchGetOutput, BatchWriteItem, BatchWriteOutput, DeleteRequest, Keys, PutRequest,
    WriteRequest,
};
pub use stream::{
    DescribeStream, Description as StreamDescription, GetRecords, GetShardIterator, Image,
    Iterator as ShardIterator, Record, Records, Shard,
};
pub use table::{
    AttributeDefinition, CreateTable, DeleteTable, DescribeOutput, DescribeTable, Index, IndexState,
    IndexUpdate, KeyAttribute, KeyPart, KeySchema, ListOutput, ListTables, Projection, StreamSpecification,
    TableDescription, TimeToLive, UpdateTable, UpdateTimeToLive,
};

/// Asks the server to return the item as it was.
pub const ALL_OLD: &str = "ALL_OLD";

/// A condition, and the placeholders of all expressions, flattened into the requests that take them.
#[derive(Debug, Clone, Copy, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Expressions<'a> {
    /// The condition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub condition_expression: Option<&'a str>,
    /// Names behind `#` placeholders.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expression_attribute_names: Option<Pairs<'a, &'a str>>,
    /// Values behind `:` placeholders.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expression_attribute_values: Option<Pairs<'a, Number>>,
    /// Whether the item that failed the condition is returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub return_values_on_condition_check_failure: Option<&'static str>,
}

impl<'a> Expressions<'a> {
    /// A condition, if any, and the values of all placeholders.
    pub(crate) fn new(condition_expression: Option<&'a str>, values: &'a [(&'a str, Number)]) -> Self {
        let expression_attribute_values = (!values.is_empty()).then_some(Pairs(values));
        Self { condition_expression, expression_attribute_values, ..Self::default() }
    }
}

/// Reads one item.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct GetItem<'a, K> {
    /// The table.
    pub table_name: &'a str,
    /// The key.
    pub key: K,
    /// A strong read.
    pub consistent_read: bool,
}
request!(GetItem<K>, Read, GetOutput);

/// What [`GetItem`] returns.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct GetOutput {
    /// The item, where there is one.
    pub item: Option<Item>,
    /// All versions, where they were asked for and the server keeps them.
    pub siblings: Option<Vec<Sibling>>,
}

/// One of the concurrent versions of an item.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Sibling {
    /// The item; none: a deletion.
    pub item: Option<Item>,
    /// Its version.
    pub version: String,
    /// When it was written, in nanoseconds, and the node whose clock that was.
    pub timestamp: (i64, String),
}

/// Writes one whole item.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct PutItem<'a, I> {
    /// The table.
    pub table_name: &'a str,
    /// The item.
    pub item: I,
    /// The condition, where there is one.
    #[serde(flatten)]
    pub expressions: Expressions<'a>,
    /// Whether the old item is returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub return_values: Option<&'static str>,
}
request!(PutItem<I>, Write, WriteOutput);

/// Removes one item.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DeleteItem<'a, K> {
    /// The table.
    pub table_name: &'a str,
    /// The key.
    pub key: K,
    /// The condition, where there is one.
    #[serde(flatten)]
    pub expressions: Expressions<'a>,
    /// Whether the old item is returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub return_values: Option<&'static str>,
}
request!(DeleteItem<K>, Write, WriteOutput);

/// Changes attributes of one item.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct UpdateItem<'a, K> {
    /// The table.
    pub table_name: &'a str,
    /// The key.
    pub key: K,
    /// What is changed.
    pub update_expression: &'a str,
    /// The condition, where there is one, and the placeholders of both expressions.
    #[serde(flatten)]
    pub expressions: Expressions<'a>,
    /// Whether the old item is returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub return_values: Option<&'static str>,
}
request!(UpdateItem<K>, Write, WriteOutput);

/// What [`PutItem`], [`DeleteItem`] and [`UpdateItem`] return.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct WriteOutput {
    /// The old item, where it was asked for, the server returns it, and there was one.
    #[serde(rename = "Attributes", default)]
    pub attributes: Option<Item>,
}

/// A request that is answered in pages.
pub(crate) trait InPages: Request<Output = QueryOutput> {
    /// Asks for what comes after the item with this key.
    fn go_on_after(&mut self, last: Item);
}

/// Reads the items of one partition key, a page at a time.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Query<'a, V> {
    /// The table.
    pub table_name: &'a str,
    /// The index, where one is asked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub index_name: Option<&'a str>,
    /// Which items.
    pub key_condition_expression: &'a str,
    /// Values behind `:` placeholders.
    pub expression_attribute_values: V,
    /// A strong read.
    pub consistent_read: bool,
    /// Items on a page at most.
    pub limit: u32,
    /// False: from the last item to the first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scan_index_forward: Option<bool>,
    /// Where the page before ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exclusive_start_key: Option<Item>,
}
request!(Query<V>, Read, QueryOutput);

impl<'a, V: Default> Query<'a, V> {
    /// A strong Query of the partition that `values` names as `:pk`.
    pub(crate) fn partition(table_name: &'a str, expression_attribute_values: V, limit: u32) -> Self {
        let query = Self { key_condition_expression: "pk = :pk", consistent_read: true, ..Self::default() };
        Self { table_name, expression_attribute_values, limit, ..query }
    }
}

impl<V: Serialize + Send + Sync> InPages for Query<'_, V> {
    fn go_on_after(&mut self, last: Item) {
        self.exclusive_start_key = Some(last);
    }
}

/// What [`Query`] and [`Scan`] return.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct QueryOutput {
    /// The page.
    pub items: Vec<Item>,
    /// Where the next page starts, if there is one.
    pub last_evaluated_key: Option<Item>,
}

/// Reads a whole table, a page at a time, and returns what passes the filter.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Scan<'a, V> {
    /// The table.
    pub table_name: &'a str,
    /// The index, where one is asked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub index_name: Option<&'a str>,
    /// Which items.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub filter_expression: Option<&'a str>,
    /// Values behind `:` placeholders.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expression_attribute_values: Option<V>,
    /// What of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub projection_expression: Option<&'a str>,
    /// A strong read.
    pub consistent_read: bool,
    /// Items that are looked at for a page at most.
    pub limit: u32,
    /// Which part of the table, of so many that are read concurrently.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub segment: Option<u32>,
    /// See [`Scan::segment`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total_segments: Option<u32>,
    /// Where the page before ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exclusive_start_key: Option<Item>,
}
request!(Scan<V>, Read, QueryOutput);

impl<V: Serialize + Send + Sync> InPages for Scan<'_, V> {
    fn go_on_after(&mut self, last: Item) {
        self.exclusive_start_key = Some(last);
    }
}

/// Reads several items as one transaction.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct TransactGetItems<'a, T> {
    /// Which items, each as a [`TransactGetItem`].
    pub transact_items: &'a [T],
}
request!(TransactGetItems<T>, ReadTransaction, TransactGetOutput);

/// One read of [`TransactGetItems`].
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct TransactGetItem<'a, K> {
    get: ItemAddress<'a, K>,
}

#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
struct ItemAddress<'a, K> {
    table_name: &'a str,
    key: K,
}

impl<'a, K> TransactGetItem<'a, K> {
    /// Reads the item with this key.
    pub const fn new(table_name: &'a str, key: K) -> Self {
        Self { get: ItemAddress { table_name, key } }
    }
}

/// What [`TransactGetItems`] returns.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct TransactGetOutput {
    /// One entry for each item that was asked for, in that order.
    #[serde(rename = "Responses")]
    pub responses: Vec<GetOutput>,
}

/// Writes several items as one transaction.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct TransactWriteItems<'a, T> {
    /// The writes, each as `{"Update": …}` and its like.
    pub transact_items: &'a [T],
    /// The idempotency token.
    pub client_request_token: &'a str,
}
request!(TransactWriteItems<T>, WriteTransaction, IgnoredAny);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dynamodb::value::Text;
    use serde_json::json;

    #[test]
    fn a_conditional_put_is_what_dynamodb_expects() {
        let put = PutItem {
            table_name: "t",
            item: Pairs(&[("pk", Text("k1"))]),
            expressions: Expressions {
                condition_expression: Some("#v = :old"),
                expression_attribute_names: Some(Pairs(&[("#v", "v")])),
                expression_attribute_values: Some(Pairs(&[(":old", Number(3))])),
                return_values_on_condition_check_failure: Some(ALL_OLD),
            },
            return_values: None,
        };
        let expected = json!({
            "TableName": "t", "Item": {"pk": {"S": "k1"}}, "ConditionExpression": "#v = :old",
            "ExpressionAttributeNames": {"#v": "v"}, "ExpressionAttributeValues": {":old": {"N": "3"}},
            "ReturnValuesOnConditionCheckFailure": "ALL_OLD",
        });
        assert_eq!(serde_json::to_value(put).unwrap(), expected);
        assert_eq!(<PutItem<'_, ()> as Request>::OPERATION, "PutItem");
    }
}
