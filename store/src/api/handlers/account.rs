//! DescribeLimits and DescribeEndpoints.
//!
//! The store has no accounts. It reports DynamoDB's default limits without enforcing them, and the endpoint that was called.

use http::HeaderMap;
use http::header::HOST;
use serde_json::json;

use crate::api::api_error::ApiError;
use crate::api::response::reply::{Reply, reply};

const ACCOUNT_MAX_UNITS: u32 = 80_000;
const TABLE_MAX_UNITS: u32 = 40_000;
const CACHE_MINUTES: u32 = 1440;

pub(crate) fn describe_limits() -> Result<Reply, ApiError> {
    let limits = json!({
        "AccountMaxReadCapacityUnits": ACCOUNT_MAX_UNITS, "AccountMaxWriteCapacityUnits": ACCOUNT_MAX_UNITS,
        "TableMaxReadCapacityUnits": TABLE_MAX_UNITS, "TableMaxWriteCapacityUnits": TABLE_MAX_UNITS,
    });
    reply(&limits, None)
}

pub(crate) fn describe_endpoints(headers: &HeaderMap) -> Result<Reply, ApiError> {
    let address = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    reply(&json!({"Endpoints": [{"Address": address, "CachePeriodInMinutes": CACHE_MINUTES}]}), None)
}
