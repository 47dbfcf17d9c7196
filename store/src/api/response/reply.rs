//! A successful answer before it becomes HTTP: its JSON, the partition that gave it, and what a store with
//! versions says besides.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::api::api_error::ApiError;
use crate::api::backend::Extension;
use crate::api::exception::Exception;

/// The body of a 200, and where it came from.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) body: Vec<u8>,
    pub(crate) partition: Option<String>,
    pub(crate) extension: Option<Box<Extension>>,
}

impl Reply {
    /// The same answer, with what the store says besides.
    pub(crate) fn with(self, extension: Option<Box<Extension>>) -> Self {
        Self { extension, ..self }
    }
}

/// Serialises an answer.
pub(crate) fn reply<T: Serialize>(answer: &T, partition: Option<String>) -> Result<Reply, ApiError> {
    match serde_json::to_vec(answer) {
        Ok(body) => Ok(Reply { body, partition, extension: None }),
        // The operation took place; only its answer is lost. That is a 500 and nothing milder.
        Err(error) => Err(ApiError::new(Exception::InternalServerError, error.to_string()).at(partition)),
    }
}

/// A response whose only member is `name`.
pub(crate) fn reply_member(name: &str, value: &impl Serialize) -> Result<Reply, ApiError> {
    reply(&BTreeMap::from([(name, value)]), None)
}
