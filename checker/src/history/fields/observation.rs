//! The API calls behind a completion: the fields `api` and `calls` of its line.

use serde_json::value::RawValue;

/// The calls that can complete an operation. Other tools may use the same field names for something else.
const APIS: [&str; 15] = [
    "GetItem",
    "PutItem",
    "UpdateItem",
    "DeleteItem",
    "Query",
    "Scan",
    "BatchGetItem",
    "BatchWriteItem",
    "TransactGetItems",
    "TransactWriteItems",
    "DescribeStream",
    "GetShardIterator",
    "GetRecords",
    "DescribeTable",
    "UpdateTable",
];

/// The DynamoDB API that a completion's value came from, such as `GetItem`, and optionally the recorded calls as JSON text.
#[derive(Debug, Clone)]
pub struct Observation {
    pub(crate) api: &'static str,
    /// Stays text until a check needs it, since parsed JSON takes ten times the memory.
    pub(crate) calls: Option<Box<RawValue>>,
}

impl Observation {
    /// An observation made through `api`, with its recorded `calls`. None unless `api` is one of DynamoDB's calls.
    pub(crate) fn new(api: &str, calls: Option<Box<RawValue>>) -> Option<Self> {
        Some(Self { api: APIS.into_iter().find(|known| *known == api)?, calls })
    }

    /// A copy with the API's name but without the recorded calls, for the other operations that share the same request.
    #[must_use]
    pub fn without_calls(&self) -> Self {
        Self { api: self.api, calls: None }
    }
}
