//! Invalid parameters that the workload `api` sends on purpose, and that a request's syntax tree cannot hold. DynamoDB rejects
//! each with a `ValidationException`.
//!
//! The values and lengths are those of the API Reference. The rules of expressions are in the Developer Guide, and in
//! ScyllaDB's `test/alternator`. No expression here names an attribute that the workload stores.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The longest expression, in bytes.
const EXPRESSION_MAX: usize = 4096;
/// The longest `ClientRequestToken`.
const TOKEN_MAX: usize = 36;

macro_rules! mistakes {
    ($($mistake:ident: $parameter:literal = $value:expr,)+) => {
        /// A wrong value of one top-level parameter.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Mistake { $($mistake),+ }

        impl Mistake {
            pub const ALL: &[Self] = &[$(Self::$mistake),+];

            #[must_use]
            pub fn parameter(self) -> &'static str {
                match self { $(Self::$mistake => $parameter),+ }
            }

            /// The wrong value. Null if the mistake is to leave the parameter out.
            #[must_use]
            pub fn value(self) -> Value {
                match self { $(Self::$mistake => json!($value)),+ }
            }
        }
    };
}

mistakes! {
    UnknownReturnValues: "ReturnValues" = "ALL",
    UnknownFailureValues: "ReturnValuesOnConditionCheckFailure" = "ALL_NEW",
    UnknownCapacity: "ReturnConsumedCapacity" = "ALL",
    UnknownMetrics: "ReturnItemCollectionMetrics" = "ALL",
    UnknownSelect: "Select" = "ALL",
    UnknownConnective: "ConditionalOperator" = "XOR",

    EmptyCondition: "ConditionExpression" = "",
    UnknownFunction: "ConditionExpression" = "attribute_is_absent(z9)",
    RedundantParentheses: "ConditionExpression" = "((attribute_not_exists(z9)))",
    LongCondition: "ConditionExpression" = format!("attribute_not_exists(z9){}", " ".repeat(EXPRESSION_MAX)),
    EmptyUpdate: "UpdateExpression" = "",
    MalformedUpdate: "UpdateExpression" = "SET z9",
    RepeatedClause: "UpdateExpression" = "REMOVE z8 REMOVE z9",
    UndefinedNameInUpdate: "UpdateExpression" = "REMOVE #undefined",
    ReservedWordInUpdate: "UpdateExpression" = "REMOVE comment",
    EmptyProjection: "ProjectionExpression" = "",
    MalformedProjection: "ProjectionExpression" = "z9,",
    UndefinedNameInProjection: "ProjectionExpression" = "#undefined",
    ReservedWordInProjection: "ProjectionExpression" = "comment",
    EmptyFilter: "FilterExpression" = "",
    MalformedFilter: "FilterExpression" = "attribute_not_exists(z9",
    UndefinedValueInFilter: "FilterExpression" = "z9 <> :undefined",
    ReservedWordInFilter: "FilterExpression" = "attribute_not_exists(comment)",
    EmptyKeyCondition: "KeyConditionExpression" = "",
    MalformedKeyCondition: "KeyConditionExpression" = "pk = = :v0",
    EmptyNames: "ExpressionAttributeNames" = json!({}),
    UnusedName: "ExpressionAttributeNames" = json!({"#unused": "unused"}),
    EmptyValues: "ExpressionAttributeValues" = json!({}),
    UnusedValue: "ExpressionAttributeValues" = json!({":unused": {"S": "unused"}}),

    NoAttributesToGet: "AttributesToGet" = json!([]),
    RepeatedAttributeToGet: "AttributesToGet" = ["z9", "z9"],
    UnknownComparison: "Expected" = json!({"z9": {"ComparisonOperator": "ABSENT"}}),
    ExistsWithoutValue: "Expected" = json!({"z9": {"Exists": true}}),
    UnknownAction: "AttributeUpdates" = json!({"z9": {"Action": "SET", "Value": {"S": "a"}}}),
    PutWithoutValue: "AttributeUpdates" = json!({"z9": {"Action": "PUT"}}),
    QueryFilterWithoutValue: "QueryFilter" = json!({"z9": {"ComparisonOperator": "EQ"}}),
    ScanFilterWithoutValue: "ScanFilter" = json!({"z9": {"ComparisonOperator": "EQ"}}),

    SegmentBeyondTotal: "Segment" = 2,
    NoSegment: "Segment" = Value::Null,
    NoTotalSegments: "TotalSegments" = Value::Null,
    LongToken: "ClientRequestToken" = "t".repeat(TOKEN_MAX + 1),
    MalformedStatement: "Statement" = "SELECT * FROM",
    NoStatements: "Statements" = json!([]),
    NoTransactStatements: "TransactStatements" = json!([]),
    NoParameters: "Parameters" = json!([]),
    TooManyParameters: "Parameters" = json!([{"S": "a"}, {"S": "a"}, {"S": "a"}]),
}

impl Mistake {
    pub(in crate::api) fn apply(self, body: &mut serde_json::Map<String, Value>) {
        match self.value() {
            Value::Null => body.remove(self.parameter()),
            value => body.insert(self.parameter().to_owned(), value),
        };
    }

    /// Describes the mistake, for example `with Select: "ALL"`.
    pub(in crate::api) fn summary(self) -> String {
        match self.value() {
            Value::Null => format!("without {}", self.parameter()),
            value => format!("with {}: {value}", self.parameter()),
        }
    }
}
