//! Counts the errors of requests that were not served, so that a verdict can quote the most frequent one.
//!
//! Errors are classified by their names. A message is only ever quoted.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::dynamodb::error_class::{ClientFailure, ErrorClass};
use serde::{Deserialize, Serialize};

use crate::text::redaction::known::masked_output;
use crate::text::words::count;

/// The most error names that are counted separately. Further ones count as `OTHER_NAMES`.
const NAMES_MAX: usize = 32;
const OTHER_NAMES: &str = "other errors";

/// The most distinct messages that are kept for one error name.
const MESSAGES_MAX: usize = 8;
const MESSAGE_CHARS_MAX: usize = 2000;

/// The names of transient errors: growler's own for the failures of a slow or starting node, and the two that the protocol for
/// external clients defines.
const PASSING: [&str; 9] = [
    "connection-refused",
    "connection-closed",
    "connection-lost",
    "not-connected",
    "truncated-answer",
    "http-408",
    "unhealthy",
    "client:timeout",
    "client:conflict",
];

/// The error of one request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestError {
    /// Its name in a history.
    pub name: String,
    /// The server's or client's message, which may be empty.
    pub message: String,
    /// Whether it is a timeout, or an error that is known to be transient.
    pub is_retryable: bool,
}

impl RequestError {
    /// Creates an error, and decides from its name whether it is retryable. `is_refusal` says whether the protocol treats it as
    /// a rejection of an invalid request, which is never retryable.
    #[must_use]
    pub fn new(name: &str, message: &str, is_refusal: bool) -> Self {
        let may_pass = match ErrorClass::of(name) {
            ErrorClass::Throttled | ErrorClass::TimedOut | ErrorClass::ServerError => true,
            ErrorClass::Client(failure) => matches!(failure, ClientFailure::Timeout | ClientFailure::Busy),
            ErrorClass::MissingTable => false,
            // A capitalized name is one of DynamoDB's exceptions. Those not documented as transient have `is_refusal` set.
            ErrorClass::Other => {
                PASSING.contains(&name) || name.starts_with(|c: char| c.is_ascii_uppercase())
            }
        };
        let is_retryable = may_pass && !is_refusal;
        Self { name: name.to_owned(), message: message.to_owned(), is_retryable }
    }

    /// Whether it says that the table, and so its data, is gone.
    pub(super) fn shows_missing_data(&self) -> bool {
        ErrorClass::of(&self.name) == ErrorClass::MissingTable
    }

    /// A clause that quotes this error as the most frequent one. It can follow any sentence about availability.
    pub(crate) fn quotation(&self) -> String {
        format!("the most frequent error was {self}")
    }
}

impl fmt::Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, message, .. } = self;
        if name.ends_with(message) { f.write_str(name) } else { write!(f, "{name} “{message}”") }
    }
}

/// How often each error occurred, in bounded memory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ErrorCounts(BTreeMap<String, Occurrences>);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
struct Occurrences {
    count: u64,
    is_retryable: bool,
    messages: Vec<Message>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Message {
    text: String,
    count: u64,
}

impl ErrorCounts {
    /// Counts an error under its name, and keeps its message, redacted and truncated. Once there are `NAMES_MAX` names, an error
    /// with a new one counts as `other errors`.
    pub fn add(&mut self, error: &RequestError) {
        let has_room = self.0.len() < NAMES_MAX || self.0.contains_key(&error.name);
        let name = if has_room { &error.name } else { OTHER_NAMES };
        // Redact before truncating, because half of a secret would not be recognized.
        let text = masked_output(&error.message).chars().take(MESSAGE_CHARS_MAX).collect();

        let messages = vec![Message { text, count: 1 }];
        let one = Occurrences { count: 1, is_retryable: error.is_retryable, messages };
        self.0.entry(name.to_owned()).or_default().merge(&one);
    }

    pub(super) fn sum<'a>(parts: impl Iterator<Item = &'a Self>) -> Self {
        let mut sum = Self::default();
        for (name, occurrences) in parts.flat_map(|part| &part.0) {
            sum.0.entry(name.clone()).or_default().merge(occurrences);
        }
        sum
    }

    pub(crate) fn most_frequent(&self) -> Option<RequestError> {
        let (name, _) = self.0.iter().min_by_key(|(_, occurrences)| Reverse(occurrences.count))?;
        self.named(name)
    }

    /// The error of this name, with its most frequent message.
    pub(crate) fn named(&self, name: &str) -> Option<RequestError> {
        let occurrences = self.0.get(name)?;
        let message = occurrences.messages.iter().min_by_key(|message| Reverse(message.count))?.text.clone();
        Some(RequestError { name: name.to_owned(), message, is_retryable: occurrences.is_retryable })
    }

    pub(super) fn are_retryable(&self) -> bool {
        self.0.values().all(|occurrences| occurrences.is_retryable)
    }

    /// Whether more than half of the counted errors belong to these classes.
    pub(super) fn are_mostly(&self, classes: &[ErrorClass]) -> bool {
        let all: u64 = self.0.values().map(|occurrences| occurrences.count).sum();
        let matching = self.0.iter().filter(|(name, _)| classes.contains(&ErrorClass::of(name)));
        2 * matching.map(|(_, occurrences)| occurrences.count).sum::<u64>() > all
    }

    /// Lists the counts, the most frequent first: `7 timeout, 2 http-500`.
    pub(super) fn list(&self) -> String {
        let mut all: Vec<_> = self.0.iter().collect();
        all.index_sort_by_key(|(_, occurrences)| Reverse(occurrences.count));
        let counts: Vec<_> = all.iter().map(|(name, one)| format!("{} {name}", count(one.count))).collect();
        counts.join(", ")
    }
}

impl Occurrences {
    fn merge(&mut self, other: &Self) {
        self.count += other.count;
        self.is_retryable = other.is_retryable;

        for message in &other.messages {
            if let Some(known) = self.messages.iter_mut().find(|known| are_alike(&known.text, &message.text))
            {
                known.count += message.count;
            } else if self.messages.len() < MESSAGES_MAX {
                self.messages.push(message.clone());
            }
        }
    }
}

/// Whether two messages are equal apart from words with digits, such as keys and request ids.
fn are_alike(one: &str, other: &str) -> bool {
    fn fixed_words(text: &str) -> impl Iterator<Item = &str> {
        text.split_whitespace().filter(|word| !word.contains(|c: char| c.is_ascii_digit()))
    }
    one == other || fixed_words(one).eq(fixed_words(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_frequent_message_is_quoted_although_its_keys_vary() {
        let mut errors = ErrorCounts::default();
        for _ in 0..5 {
            errors.add(&RequestError::new("client:Error", "no leader", false));
            errors.add(&RequestError::new("timeout", "", false));
        }
        for key in 0..100 {
            errors.add(&RequestError::new("client:Error", &format!("stream s{key} not found"), false));
        }

        let quotation = errors.most_frequent().unwrap().quotation();
        assert_eq!(quotation, "the most frequent error was client:Error “stream s0 not found”");
        assert_eq!(errors.list(), "105 client:Error, 5 timeout");
    }

    #[test]
    fn a_message_never_makes_an_error_retryable() {
        for (name, is_refusal, is_retryable) in [
            ("timeout", false, true),
            ("http-503", false, true),
            ("connection-refused", false, true),
            ("client:timeout", false, true),
            ("client:ServerError", false, false),
            ("streamNotFound", false, false),
            ("ResourceNotFoundException", true, false),
        ] {
            assert_eq!(
                RequestError::new(name, "timeout, try again", is_refusal).is_retryable,
                is_retryable,
                "{name}"
            );
        }
    }
}
