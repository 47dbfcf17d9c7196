//! A successful response before it becomes HTTP.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::api::api_error::ApiError;
use crate::api::backend::Extension;
use crate::api::exception::Exception;

/// The body of a 200, the partition that served it, and its version headers.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) body: Vec<u8>,
    pub(crate) partition: Option<String>,
    pub(crate) extension: Option<Box<Extension>>,
}

impl Reply {
    pub(crate) fn with(self, extension: Option<Box<Extension>>) -> Self {
        Self { extension, ..self }
    }
}

pub(crate) fn reply<T: Serialize>(answer: &T, partition: Option<String>) -> Result<Reply, ApiError> {
    match serde_json::to_vec(answer) {
        Ok(body) => Ok(Reply { body, partition, extension: None }),
        // The operation was applied and only its response is lost, so this must be a 500.
        Err(error) => Err(ApiError::new(Exception::InternalServerError, error.to_string()).at(partition)),
    }
}

/// A response whose only member is `name`.
pub(crate) fn reply_member(name: &str, value: &impl Serialize) -> Result<Reply, ApiError> {
    reply(&BTreeMap::from([(name, value)]), None)
}
