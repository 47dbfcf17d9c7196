//! Recognises the requests that never reached the system.
//!
//! A write that the system rejected may have been applied all the same, so it can explain a wrong response. One that was
//! never sent cannot: a lost value is not blamed on a delete whose connection was refused, nor a wrong sum on such an
//! increment.
//!
//! A response that returns a value which only such a write had is still an `aborted-read`. The value identifies the write,
//! and so shows that the client was wrong about its failure.

use serde_json::Value;

use super::{Operation, Outcome};

/// Growler's own error names for a request that was never sent. The last is that of a client which could not connect.
const NAMES: [&str; 12] = [
    "cap-reached",
    "unsendable",
    "unsent",
    "connection-refused",
    "connect-timeout",
    "untrusted-certificate",
    "not-connected",
    "connection-closed",
    "client-busy",
    "client-not-running",
    "client-incompatible",
    "client:connect",
];

/// How other clients and Jepsen's tests say that there was no connection, in lower case and without separators.
const NO_CONNECTION: [&str; 9] = [
    "connectionrefused",
    "connrefused",
    "connectfailed",
    "connecttimeout",
    "connecttimedout",
    "connectexception",
    "couldnotconnect",
    "noroutetohost",
    "unknownhost",
];

/// The phrase, normalised by `letters`, by which an injected error says that the request was not sent. Such an error
/// has the same name as a real error of the server, so only its message identifies it.
const WITHHELD: &str = "requestwasnotsent";

impl Operation<'_> {
    /// Whether the operation is `fail` with an error whose name or message shows that its request never reached the system.
    pub(crate) fn was_never_sent(&self) -> bool {
        let Some(failure) = self.completion.filter(|_| self.outcome() == Outcome::Fail) else { return false };
        let Some(name) = failure.error_name().filter(|_| !self.condition_failed()) else { return false };
        if NAMES.contains(&name) || lacks_connection(&letters(name)) {
            return true;
        }

        let message = self.error().and_then(|error| error.get(1)).and_then(Value::as_str);
        let message = letters(message.unwrap_or_default());
        // A server's message may be about its connections to other nodes, which says nothing about this request.
        let is_from_server = name.starts_with(char::is_uppercase) || name.starts_with("http-");
        message.contains(WITHHELD) || (!is_from_server && lacks_connection(&message))
    }
}

/// Whether an operation failed before its request reached the system.
#[must_use]
pub fn was_never_sent(operation: &Operation<'_>) -> bool {
    operation.was_never_sent()
}

fn lacks_connection(letters: &str) -> bool {
    NO_CONNECTION.iter().any(|words| letters.contains(words))
}

/// Keeps only the ASCII letters, in lower case, so that "Connection refused" matches `connection-refused`.
fn letters(text: &str) -> String {
    text.chars().filter(char::is_ascii_alphabetic).map(|letter| letter.to_ascii_lowercase()).collect()
}
