//! Checks that a request has a complete signature, in its headers or its query string.
//!
//! The signature is not verified: the store has no accounts and serves loopback. But a client that signs incompletely gets
//! the error that AWS would return.

use http::header::{AUTHORIZATION, DATE};
use http::{HeaderMap, Uri};

use crate::api::api_error::ApiError;
use crate::api::exception::Exception;

const IN_HEADER: [&str; 3] = ["Credential", "Signature", "SignedHeaders"];
const IN_QUERY: [&str; 5] =
    ["X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Signature", "X-Amz-SignedHeaders", "X-Amz-Date"];

pub(crate) fn check(uri: &Uri, headers: &HeaderMap) -> Result<(), ApiError> {
    let header = headers.get(AUTHORIZATION).map(|value| value.to_str().unwrap_or_default());
    let query = uri.query().unwrap_or_default();
    let is_in_query = query.split('&').any(|part| part.split('=').next() == Some(IN_QUERY[0]));
    let missing = match header {
        Some(_) if is_in_query => {
            let message =
                "Found both 'X-Amz-Algorithm' as a query-string param and 'Authorization' as HTTP header.";
            return Err(ApiError::new(Exception::InvalidSignature, message));
        }
        Some(header) if header.trim_start().starts_with("AWS4-") => missing_in_header(header, headers),
        None if is_in_query => missing_in_query(query),
        _ => {
            let message = "Request is missing Authentication Token";
            return Err(ApiError::new(Exception::MissingAuthenticationToken, message));
        }
    };
    missing.map_or(Ok(()), |message| Err(ApiError::new(Exception::IncompleteSignature, message)))
}

/// Whether one of several `name=value` is this one, with a value.
fn has<'a>(mut parts: impl Iterator<Item = &'a str>, name: &str) -> bool {
    parts.any(|part| part.split_once('=').is_some_and(|(found, value)| found == name && !value.is_empty()))
}

fn missing_in_header(header: &str, headers: &HeaderMap) -> Option<String> {
    let parts = || header.split([',', ' ']).skip(1);
    let missing = IN_HEADER.iter().filter(|name| !has(parts(), name));
    let mut message: String =
        missing.map(|name| format!("Authorization header requires '{name}' parameter. ")).collect();
    if !headers.contains_key("x-amz-date") && !headers.contains_key(DATE) {
        message += "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header. ";
    }
    (!message.is_empty()).then(|| format!("{message}Authorization={header}"))
}

fn missing_in_query(query: &str) -> Option<String> {
    let missing = IN_QUERY.iter().filter(|name| !has(query.split('&'), name));
    let message: String =
        missing.map(|name| format!("AWS query-string parameters must include '{name}'. ")).collect();
    (!message.is_empty()).then(|| format!("{message}Re-examine the query-string parameters."))
}
