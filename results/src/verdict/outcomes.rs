//! The outcomes of operations: their counts, and the reasons for failed and indeterminate ones.
//!
//! "3 430 fail" may be false conditions, which are normal, or a server that does not support conditions at all. So each
//! reason is counted separately, and requests *rejected as invalid* are shown with the server's message. The driver knows
//! the protocol, and decides which errors those are.
//!
//! Error messages contain keys and values, so a word with a digit is replaced by `…`. An error that still has more than
//! [`MESSAGES_MAX`] messages is counted under its name alone.

use std::collections::BTreeMap;

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::history::{Event, EventType, Name, Process};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::errors::{ErrorCounts, RequestError};
use crate::history::requests::{Clients, is_unserved};
use crate::series::{ERRORS_MAX, OTHER_ERRORS};
use crate::text::words::{count, share, unquoted};

/// The most distinct messages of one error that are counted separately.
const MESSAGES_MAX: usize = 4;

/// A run is vacuous if more than one in this many operations of a function is rejected as invalid.
const ONE_IN: u64 = 100;

/// The most reasons in one function's line.
const LISTED_MAX: usize = 6;

/// One reason why operations of one function did not succeed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FailureReason {
    /// The operations' function, such as `read` or `cas`.
    pub f: String,
    /// `fail` if the operations definitely failed, or `info` if they are indeterminate.
    #[serde(rename = "type")]
    pub kind: EventType,
    /// The error's name.
    pub error: String,
    /// Whether the system rejected the requests as invalid.
    pub refused: bool,
    /// The message of a rejection, or any error's codes, without the parts that vary between operations. Absent if there is none,
    /// or if the error has too many different messages.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// The number of operations.
    pub count: u64,
}

impl FailureReason {
    /// Counts why a history's operations failed or are indeterminate, sorted by function and outcome and then the most frequent
    /// first. Operations without an error are left out. `is_refusal(name, message)` says whether an error is the rejection of
    /// an invalid request.
    #[must_use]
    pub fn table(events: &[Event], is_refusal: impl Fn(&str, &str) -> bool) -> Vec<Self> {
        let mut outcomes = Outcomes::default();
        outcomes.add(events, is_refusal);
        outcomes.failures()
    }

    /// The error with its message, such as `ValidationException (unsupported ConditionExpression)`.
    fn why(&self) -> String {
        if self.message.is_empty() {
            self.error.clone()
        } else {
            format!("{} ({})", self.error, self.message)
        }
    }
}

/// Formats a sorted table of reasons as one pair for each function and outcome: a label such as `cas fail`, and a list of the
/// first `LISTED_MAX` reasons with their counts, followed by the count of the rest.
#[must_use]
pub(crate) fn failure_lines(table: &[FailureReason]) -> Vec<(String, String)> {
    let same = |a: &FailureReason, b: &FailureReason| (&a.f, a.kind) == (&b.f, b.kind);
    let line = |rows: &[FailureReason]| {
        let mut reasons: Vec<_> =
            rows.iter().take(LISTED_MAX).map(|row| format!("{} {}", count(row.count), row.why())).collect();
        let rest: u64 = rows.iter().skip(LISTED_MAX).map(|row| row.count).sum();
        reasons.extend((rest > 0).then(|| format!("{} for other reasons", count(rest))));
        let outcome = if rows[0].kind == EventType::Fail { "fail" } else { "info" };
        (format!("{} {outcome}", rows[0].f), reasons.join(", "))
    };
    table.chunk_by(same).map(line).collect()
}

/// Whether an error's details are short codes instead of a sentence.
fn is_code(event: &Event) -> bool {
    let is_word = |text: &str| {
        text.starts_with(|c: char| c.is_ascii_uppercase()) && text.chars().all(|c| c.is_ascii_alphanumeric())
    };
    let parts = event.error.as_deref().and_then(Value::as_array);
    parts.is_some_and(|parts| parts.iter().all(|part| part.as_str().is_some_and(is_word)))
}

/// An error's codes or message.
fn details(event: &Event) -> Vec<String> {
    let parts = event.error.as_deref().and_then(Value::as_array);
    parts.into_iter().flatten().skip(1).map(unquoted).collect()
}

/// An error's codes or message, normalized so that equal errors group together: each word with a digit becomes `…`.
fn message(event: &Event) -> String {
    let mut parts = details(event);
    if is_code(event) {
        // There is one code for each item of a transaction. Their positions do not matter.
        parts.retain(|code| code != "None");
        parts.sort_unstable();
        parts.dedup();
    }
    let message = parts.join(", ");
    let word = |word| if str::contains(word, |c: char| c.is_ascii_digit()) { "…" } else { word };
    message.split_whitespace().map(word).collect::<Vec<_>>().join(" ")
}

/// The operations of one function that the system rejected as invalid. Normal outcomes and throttling do not count.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Refused {
    /// The number of operations that were rejected.
    pub count: u64,
    /// The number of operations of this function that were invoked.
    pub of: u64,
    /// The most frequent error, with its message.
    pub reason: String,
}

impl Refused {
    /// A message if more than one in `ONE_IN` operations of the function `f` was rejected, which makes the run vacuous.
    pub(crate) fn too_many(&self, f: &str) -> Option<String> {
        let Self { count: refused, of, reason } = self;
        (refused * ONE_IN > *of).then(|| {
            format!(
                "{} of {} `{f}` operations ({}) were rejected as invalid requests: {reason}",
                count(*refused),
                count(*of),
                share(*refused, *of)
            )
        })
    }
}

/// The number of operations by outcome. One that never completed counts as `info`, so `ok`, `fail` and `info` add up to `ops`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct OpCounts {
    /// The number of operations that clients invoked.
    pub ops: u64,
    /// The number that succeeded.
    pub ok: u64,
    /// The number that definitely failed.
    pub fail: u64,
    /// The number that are indeterminate.
    pub info: u64,
}

impl OpCounts {
    /// Counts the client operations in a history.
    #[must_use]
    pub fn of(events: &[Event]) -> Self {
        let mut counts = Self::default();
        for event in events.iter().filter(|e| e.process != Process::Nemesis) {
            match event.kind {
                EventType::Invoke => counts.ops += 1,
                EventType::Ok => counts.ok += 1,
                EventType::Fail => counts.fail += 1,
                EventType::Info => {}
            }
        }
        counts.info = counts.ops.saturating_sub(counts.ok + counts.fail);
        counts
    }
}

/// Counts the outcomes of a history, one block of events at a time.
#[derive(Debug, Clone, Default)]
pub struct Outcomes {
    invoked: FxHashMap<Name, u64>,
    counts: OpCounts,
    /// The count of each message, by function, outcome, error name and whether the error is a rejection.
    errors: BTreeMap<(Name, EventType, String, bool), BTreeMap<String, u64>>,
    unserved: ErrorCounts,
    unserved_final_reads: ErrorCounts,
    clients: Clients,
}

impl From<OpCounts> for Outcomes {
    fn from(counts: OpCounts) -> Self {
        Self { counts, ..Self::default() }
    }
}

impl Outcomes {
    pub(crate) fn of(clients: Clients) -> Self {
        Self { clients, ..Self::default() }
    }

    /// Counts further events. `is_refusal` says whether an error's name and message mean that the request was invalid.
    pub fn add(&mut self, events: &[Event], is_refusal: impl Fn(&str, &str) -> bool) {
        let more = OpCounts::of(events);
        self.counts.ops += more.ops;
        self.counts.ok += more.ok;
        self.counts.fail += more.fail;
        self.counts.info = self.counts.ops.saturating_sub(self.counts.ok + self.counts.fail);

        for event in events.iter().filter(|event| event.process != Process::Nemesis) {
            match (event.kind, event.error_name()) {
                (EventType::Invoke, _) => *self.invoked.entry(event.f.clone()).or_default() += 1,
                (EventType::Fail | EventType::Info, Some(name)) => {
                    let message = message(event);
                    let refused = is_refusal(name, &message);
                    if is_unserved(event) && !self.clients.is_deliberate(event) {
                        self.add_unserved(
                            &RequestError::new(name, &details(event).join(", "), refused),
                            event.time,
                        );
                    }

                    let mut error = (event.f.clone(), event.kind, name.to_owned(), refused);
                    if self.errors.len() >= ERRORS_MAX && !self.errors.contains_key(&error) {
                        OTHER_ERRORS.clone_into(&mut error.2);
                    }
                    let messages = self.errors.entry(error).or_default();
                    let is_kept = (refused || is_code(event)) && messages.len() <= MESSAGES_MAX;
                    *messages.entry(if is_kept { message } else { String::new() }).or_default() += 1;
                }
                _ => {}
            }
        }
    }

    fn add_unserved(&mut self, error: &RequestError, time_ns: u64) {
        self.unserved.add(error);
        if self.clients.final_reads_ns.is_some_and(|from_ns| time_ns >= from_ns) {
            self.unserved_final_reads.add(error);
        }
    }

    /// The number of operations so far, by outcome.
    #[must_use]
    pub fn counts(&self) -> OpCounts {
        self.counts
    }

    /// The errors of the requests that were not served. Normal outcomes, such as false conditions and conflicts, are excluded.
    #[must_use]
    pub fn unserved(&self) -> &ErrorCounts {
        &self.unserved
    }

    /// The errors of the requests that were not served, from the start of the final reads on.
    #[must_use]
    pub(crate) fn unserved_final_reads(&self) -> &ErrorCounts {
        &self.unserved_final_reads
    }

    /// The reasons why operations failed or are indeterminate, with their counts, sorted by function and outcome and then the
    /// most frequent first.
    #[must_use]
    pub fn failures(&self) -> Vec<FailureReason> {
        let mut table = Vec::new();
        for ((f, kind, error, refused), mut messages) in self.errors.clone() {
            if messages.len() > MESSAGES_MAX {
                messages = [(String::new(), messages.values().sum())].into();
            }
            let row = |(message, count)| FailureReason {
                f: f.to_string(),
                kind,
                error: error.clone(),
                refused,
                message,
                count,
            };
            table.extend(messages.into_iter().map(row));
        }
        table.index_sort_by(|a, b| (&a.f, a.kind, b.count).cmp(&(&b.f, b.kind, a.count)));
        table
    }

    pub(super) fn refused(&self) -> BTreeMap<String, Refused> {
        let mut refusals = BTreeMap::new();
        for row in self.failures().into_iter().filter(|row| row.refused) {
            let of = self.invoked.get(row.f.as_str()).copied().unwrap_or(0);
            refusals
                .entry(row.f.clone())
                .or_insert_with(|| Refused { count: 0, of, reason: row.why() })
                .count += row.count;
        }
        refusals
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn ended(f: &str, kind: EventType, error: Value, times: u64) -> Vec<Event> {
        let invoke = Event::new(Process::Client(0), EventType::Invoke, f, Value::Null);
        let end = Event { kind, error: Some(error.into()), ..invoke.clone() };
        (0..times).flat_map(|_| [invoke.clone(), end.clone()]).collect()
    }

    fn refuse(error: &str, _: &str) -> bool {
        error == "ValidationException"
    }

    #[test]
    fn failures_are_reported_by_reason_and_not_by_key() {
        let said = |words: &str| json!(["ValidationException", words]);
        let mut events = [
            ended("cas", EventType::Fail, json!("condition-failed"), 2),
            ended("cas", EventType::Fail, said("no item k7 in table t1"), 1),
            ended("cas", EventType::Fail, said("no item k8 in table t1"), 2),
            ended("cas", EventType::Info, json!(["timeout"]), 1),
            ended("read", EventType::Fail, json!(["http-503", "busy"]), 1),
            ended(
                "transfer",
                EventType::Fail,
                json!(["TransactionCanceled", "ConditionalCheckFailed", "None"]),
                1,
            ),
            ended(
                "transfer",
                EventType::Fail,
                json!(["TransactionCanceled", "None", "ConditionalCheckFailed"]),
                1,
            ),
        ]
        .concat();
        events.push(Event::new(Process::Nemesis, EventType::Info, "kill", Value::Null));
        let lines = failure_lines(&FailureReason::table(&events, refuse));
        let expected = [
            ("cas fail", "3 ValidationException (no item … in table …), 2 condition-failed"),
            ("cas info", "1 timeout"),
            ("read fail", "1 http-503"),
            ("transfer fail", "2 TransactionCanceled (ConditionalCheckFailed)"),
        ];
        assert_eq!(lines, expected.map(|(whose, why)| (whose.to_owned(), why.to_owned())));
    }

    #[test]
    fn an_error_with_many_wordings_is_counted_under_its_name() {
        let words = ["one", "two", "three", "four", "five"];
        let events = words
            .map(|word| ended("write", EventType::Fail, json!(["ValidationException", word]), 1))
            .concat();
        let table = FailureReason::table(&events, refuse);
        assert_eq!(table.len(), 1);
        assert_eq!((table[0].message.as_str(), table[0].count), ("", 5));
    }

    #[test]
    fn refusals_are_counted_by_function_and_few_of_them_are_no_gap() {
        let refused = |times| {
            let history = [
                ended("cas", EventType::Fail, json!(["ValidationException", "unsupported"]), times),
                ended("cas", EventType::Fail, json!("condition-failed"), 200 - times),
            ];
            let mut outcomes = Outcomes::default();
            outcomes.add(&history.concat(), refuse);
            outcomes.refused()
        };
        assert_eq!(refused(0), BTreeMap::new());
        assert_eq!(refused(2)["cas"].too_many("cas"), None);
        let reason = refused(50)["cas"].too_many("cas").unwrap();
        assert_eq!(
            reason,
            "50 of 200 `cas` operations (25.00 %) were rejected as invalid requests: ValidationException \
             (unsupported)"
        );
    }
}
