//! The protocol's extension: headers beside DynamoDB's API, for stores that keep versions of an item.
//!
//! A request may override the quorum, give the causal context of a write, list all siblings, or read one node's own row. A
//! response reports the versions read or written. These are headers so that any DynamoDB client can add them with a hook.
//!
//! The backend interprets them, and one without versions ignores them. This module rejects a header that is malformed or
//! does not belong to the operation, since ignoring a misspelt quorum would be worse.
//! Batches and PartiQL reject them all. See `docs/reference/store.md#headers`.
//!
//! Histories record a response's headers as `version`, `context` (the clock), `timestamp` and, if above one, `siblings`. An
//! invocation's `context` is the clock that was sent.

use http::{HeaderMap, HeaderName, HeaderValue};

use super::api_error::ApiError;
use super::backend::{Ask, Extension};

/// Overrides the quorum: `r=2`, `w=1`, or both with a comma.
pub(crate) const QUORUM_HEADER: HeaderName = HeaderName::from_static("x-growler-quorum");
/// The causal context: that of a write in a request, the client's new one in a response.
pub(crate) const CONTEXT_HEADER: HeaderName = HeaderName::from_static("x-growler-context");
/// `all` in a request of GetItem; in a response, how many versions there are.
pub(crate) const SIBLINGS_HEADER: HeaderName = HeaderName::from_static("x-growler-siblings");
/// `local` in a request of GetItem: this node's own row.
pub(crate) const REPLICA_HEADER: HeaderName = HeaderName::from_static("x-growler-replica");
/// In a response: the context, to be read by people and checkers.
pub(crate) const CLOCK_HEADER: HeaderName = HeaderName::from_static("x-growler-clock");
/// In a response: the versions read, or the one written.
pub(crate) const VERSION_HEADER: HeaderName = HeaderName::from_static("x-growler-version");
/// In a response: the time of what is shown or written, `nanoseconds,node`.
pub(crate) const TIMESTAMP_HEADER: HeaderName = HeaderName::from_static("x-growler-timestamp");

/// The extension's headers of one request, each well-formed.
#[derive(Debug, Default)]
pub(crate) struct ExtensionHeaders(Ask);

impl ExtensionHeaders {
    pub(crate) fn read(headers: &HeaderMap) -> Result<Self, ApiError> {
        let mut asked = Self::default();
        if let Some(quorum) = text(headers, &QUORUM_HEADER)? {
            asked.read_quorum(quorum)?;
        }
        if let Some(context) = text(headers, &CONTEXT_HEADER)? {
            let possible = |byte: u8| byte.is_ascii_alphanumeric() || b"-_=".contains(&byte);
            if context.is_empty() || !context.bytes().all(possible) {
                return Err(malformed(&CONTEXT_HEADER, context, "send back one that an answer carried"));
            }
            asked.0.context = Some(context.to_owned());
        }
        asked.0.siblings = flag(headers, &SIBLINGS_HEADER, "all")?;
        asked.0.local = flag(headers, &REPLICA_HEADER, "local")?;
        Ok(asked)
    }

    fn read_quorum(&mut self, quorum: &str) -> Result<(), ApiError> {
        let wrong =
            || malformed(&QUORUM_HEADER, quorum, "write r=N, w=N or both with a comma, each N at least 1");
        for part in quorum.split(',') {
            let (name, number) = part.trim().split_once('=').ok_or_else(wrong)?;
            let number: u32 = number.parse().ok().filter(|number| *number > 0).ok_or_else(wrong)?;
            let field = match name {
                "r" => &mut self.0.r,
                "w" => &mut self.0.w,
                _ => return Err(wrong()),
            };
            if field.replace(number).is_some() {
                return Err(wrong());
            }
        }
        Ok(())
    }

    /// The options of a GetItem.
    pub(crate) fn of_read(self) -> Result<Ask, ApiError> {
        if self.0.context.is_some() {
            return Err(misplaced(&CONTEXT_HEADER, "PutItem, DeleteItem and UpdateItem"));
        }
        Ok(Ask { siblings: self.0.siblings || self.0.local, ..self.0 })
    }

    /// The options of a write. `old_image`: its response includes the old item.
    pub(crate) fn of_write(self, old_image: bool) -> Result<Ask, ApiError> {
        self.refuse_flags()?;
        Ok(Ask { old_image, ..self.0 })
    }

    /// Operations on several items take none.
    pub(crate) fn of_several(self) -> Result<(), ApiError> {
        if self.0.r.is_some() || self.0.w.is_some() {
            return Err(misplaced(&QUORUM_HEADER, "GetItem, PutItem, DeleteItem and UpdateItem"));
        }
        if self.0.context.is_some() {
            return Err(misplaced(&CONTEXT_HEADER, "PutItem, DeleteItem and UpdateItem"));
        }
        self.refuse_flags()
    }

    fn refuse_flags(&self) -> Result<(), ApiError> {
        match self.0 {
            Ask { siblings: true, .. } => Err(misplaced(&SIBLINGS_HEADER, "GetItem")),
            Ask { local: true, .. } => Err(misplaced(&REPLICA_HEADER, "GetItem")),
            _ => Ok(()),
        }
    }
}

/// A header's value, if present. It must not be repeated.
fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Result<Option<&'a str>, ApiError> {
    let mut values = headers.get_all(name).iter();
    let Some(value) = values.next() else { return Ok(None) };
    if values.next().is_some() {
        return Err(ApiError::validation(format!("The header {name} can be sent only once")));
    }
    match value.to_str() {
        Ok(text) => Ok(Some(text.trim())),
        Err(_) => Err(ApiError::validation(format!("The header {name} is not ASCII text"))),
    }
}

/// Whether a header is present whose value must be `only`.
fn flag(headers: &HeaderMap, name: &HeaderName, only: &str) -> Result<bool, ApiError> {
    match text(headers, name)? {
        None => Ok(false),
        Some(value) if value == only => Ok(true),
        Some(value) => Err(malformed(name, value, &format!("it can only be `{only}`"))),
    }
}

fn malformed(name: &HeaderName, value: &str, hint: &str) -> ApiError {
    ApiError::validation(format!("The header {name} cannot be `{value}`: {hint}"))
}

fn misplaced(name: &HeaderName, operations: &str) -> ApiError {
    ApiError::validation(format!("The header {name} belongs to {operations}, not to this operation"))
}

/// Writes the version headers of a response.
pub(crate) fn write(extension: &Extension, headers: &mut HeaderMap) {
    // a map of strings and numbers always has a JSON form
    let clock = serde_json::to_string(&extension.clock).unwrap_or_default();
    let timestamp = extension.timestamp.as_ref().map(|at| format!("{},{}", at.ns, at.node));
    let all = [
        (CONTEXT_HEADER, Some(extension.context.clone())),
        (CLOCK_HEADER, Some(clock)),
        (VERSION_HEADER, Some(extension.version.clone())),
        (TIMESTAMP_HEADER, timestamp),
        (SIBLINGS_HEADER, Some(extension.siblings.to_string())),
    ];
    for (name, value) in all {
        if let Some(value) = value.and_then(|value| HeaderValue::try_from(value).ok()) {
            headers.insert(name, value);
        }
    }
}
