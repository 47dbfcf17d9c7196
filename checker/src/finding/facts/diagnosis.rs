//! The facts of *diagnoses*: the causes of findings that DynamoDB's API calls reveal.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. Its
//! *proof* is the operations that show the violation. The *general* sentence is the one from before the diagnosis. The
//! *catalogue* is the list of anomaly names.

use serde_json::Value;

use crate::anomaly::dynamodb as names;
use crate::anomaly::{Anomaly, LOST_WRITE};
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{capitalised, listed, named, shown};

facts! {
    enum DiagnosisFacts {
        /// ALL_OLD returned the value that was written.
        NewItemReturned { write: Op, key: Value, value: Value },
        TornItem { read: Op, observed: Value },
        /// `observed` has one value for each time that the item was returned.
        RepeatedItem { read: Op, key: Value, observed: Vec<Value> },
        /// A Query or Scan omitted an item.
        SkippedItem { read: Op, key: Value },
        /// BatchGetItem omitted an item.
        MissingBatchItem { read: Op, key: Value },
        SkippedAccount { read: Op, account: String },
        RejectedWriteObserved { write: Op, rejection: Rejection, read: Op, observed: Value },
        RejectedWriteApplied { write: Op, rejection: Rejection },
        /// No response shows the `value` that BatchWriteItem wrote. Null is a delete.
        UnseenBatchWrite { write: Op, value: Value, read: Op, observed: Value },
        /// No response shows `value`, and a `later` write returned the same old image as `write`.
        UnseenWrite { write: Op, value: Value, later: Op },
        /// No response shows one write of a transaction.
        UnseenTransactionWrite {
            write: Op,
            key: Value,
            value: Value,
            read: Op,
            /// Another key of the transaction, whose write was observed.
            applied_key: Option<Value>,
            /// False if a stale read explains `read` too.
            is_permanent: bool,
        },
        /// `expiry` is in Unix seconds.
        EarlyExpiry { write: Op, expiry: i64, read: Op, was_observed: bool },
        LostIncrement { shortfall: Option<Shortfall> },
        LockHeldTwice { first: Op, first_token: Value, second: Op, second_token: Value },
        /// `positions` count from 1.
        TokenAppliedTwice {
            write: Op,
            token: Option<String>,
            requests: usize,
            key: Value,
            element: Value,
            read: Op,
            positions: Vec<u64>,
        },
        TokenReused { write: Op },
        ConditionCheckIgnored { transaction: Op, key: Value },
    }

    /// How a write was reported as not applied.
    choice Rejection { Unprocessed, Throttled, Cancelled }

    /// The last response about a counter, the value that it `observed`, and the `expected` sum of the increments acknowledged
    /// before it.
    struct Shortfall { read: Op, expected: i64, observed: i64 }
}

impl Rejection {
    fn predicate(self) -> &'static str {
        match self {
            Self::Unprocessed => "listed the write in UnprocessedItems",
            Self::Throttled => "was throttled",
            Self::Cancelled => "was cancelled",
        }
    }
}

impl DiagnosisFacts {
    /// The name of this cause in the catalogue.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::NewItemReturned { .. } => names::WRONG_RETURN_VALUES,
            Self::TornItem { .. } => names::TORN_ITEM,
            Self::RepeatedItem { .. } => names::REPEATED_ITEM,
            Self::SkippedItem { .. } | Self::SkippedAccount { .. } => names::SKIPPED_ITEM,
            Self::MissingBatchItem { .. } => names::MISSING_BATCH_ITEM,
            Self::RejectedWriteObserved { rejection, .. } | Self::RejectedWriteApplied { rejection, .. } => {
                match rejection {
                    Rejection::Unprocessed => names::UNPROCESSED_WRITE_APPLIED,
                    Rejection::Throttled => names::THROTTLED_WRITE_APPLIED,
                    Rejection::Cancelled => names::CANCELLED_WRITE_APPLIED,
                }
            }
            Self::UnseenBatchWrite { .. } => names::LOST_BATCH_WRITE,
            Self::UnseenWrite { .. } | Self::UnseenTransactionWrite { applied_key: None, .. } => LOST_WRITE,
            Self::UnseenTransactionWrite { .. } => names::PARTIAL_TRANSACTION,
            Self::EarlyExpiry { .. } => names::EARLY_EXPIRY,
            Self::LostIncrement { .. } => names::LOST_INCREMENT,
            Self::LockHeldTwice { .. } => names::LOCK_HELD_TWICE,
            Self::TokenAppliedTwice { .. } => names::TOKEN_APPLIED_TWICE,
            Self::TokenReused { .. } => names::TOKEN_MISMATCH_ACCEPTED,
            Self::ConditionCheckIgnored { .. } => names::CONDITION_CHECK_IGNORED,
        }
    }

    /// The sentence for this cause. `anomaly.explanation` must already hold the general sentence, which states the
    /// proof. The result includes that sentence wherever the cause alone would not show the violation. If the finding is
    /// named after another cause, the result is the general sentence followed by this cause as an alternative.
    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let general = &anomaly.explanation;
        if anomaly.kind != self.name() {
            return format!("{general} {}", self.alternative(text));
        }
        // A finding about transactions has no key, and only its general sentence shows that the response is wrong.
        let is_complete = anomaly.key.is_some()
            && !matches!(self, Self::RejectedWriteApplied { .. } | Self::LostIncrement { .. })
            && !self.is_about_transactions();
        let cause = self.about_read(text, anomaly).or_else(|| self.about_write(text, anomaly));
        let cause = cause.unwrap_or_else(|| self.about_transaction(text));
        if is_complete { cause } else { format!("{cause} {general}") }
    }

    fn is_about_transactions(&self) -> bool {
        matches!(
            self,
            Self::UnseenTransactionWrite { .. }
                | Self::TokenAppliedTwice { .. }
                | Self::TokenReused { .. }
                | Self::ConditionCheckIgnored { .. }
        )
    }

    /// The sentence that offers this cause as an alternative, for a finding that is named after another cause.
    fn alternative(&self, text: &Narrator<'_, '_>) -> String {
        match self {
            Self::UnseenBatchWrite { write, .. } | Self::UnseenWrite { write, .. } => format!(
                "No response shows the effect of {}, so that write may have been lost instead.",
                text.call(*write)
            ),
            Self::UnseenTransactionWrite { write, key, .. } => format!(
                "No response shows what {} wrote to {}, so that write may have been lost instead.",
                text.call(*write),
                named_value(key)
            ),
            Self::EarlyExpiry { expiry, .. } => format!(
                "The item may instead have been deleted before its expiry time of {expiry} (Unix seconds)."
            ),
            _ => "An increment may have been lost instead.".to_owned(),
        }
    }

    fn about_read(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> Option<String> {
        let omitted = |read: &Op, key: &Value, location: &str| {
            let omitted =
                format!("A strongly consistent {} did not return {}", text.call(*read), named_value(key));
            let others = anomaly.ops.iter().map(|index| Op::Index(*index)).filter(|op| op != read);
            let others: Vec<String> = others.map(|op| text.clause(op)).collect();
            if anomaly.key.is_none() || others.is_empty() {
                return format!("{omitted} {location}, although the item existed.");
            }
            format!("{omitted} {location}, and no delete explains that. {}.", capitalised(&listed(&others)))
        };
        Some(match self {
            Self::TornItem { read, observed } => format!(
                "{} returned {} with attributes that no single write set: {observed}.",
                text.call(*read),
                named(anomaly.key.as_ref())
            ),
            Self::RepeatedItem { read, key, observed } => format!(
                "{} returned {} {}, with the values {}.",
                text.call(*read),
                named_value(key),
                if observed.len() == 2 { "twice".to_owned() } else { format!("{} times", observed.len()) },
                Narrator::list(observed, &[])
            ),
            Self::SkippedItem { read, key } => omitted(read, key, "on any of its pages"),
            Self::MissingBatchItem { read, key } => omitted(read, key, "in Responses or UnprocessedKeys"),
            Self::SkippedAccount { read, account } => format!(
                "A strongly consistent {} did not return account {account} on any of its pages.",
                text.call(*read)
            ),
            Self::EarlyExpiry { write, expiry, read, was_observed } => format!(
                "{} set the expiry time of {} to {expiry} (Unix seconds). {} then found the item gone before that time, \
                 although no client deletes items.{}",
                text.call(*write),
                named(anomaly.key.as_ref()),
                text.call(*read),
                if *was_observed {
                    ""
                } else {
                    " No response shows that write, so it may have been lost instead."
                }
            ),
            _ => return None,
        })
    }

    fn about_write(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> Option<String> {
        let item = named(anomaly.key.as_ref());
        Some(match self {
            Self::NewItemReturned { write, key, value } => format!(
                "{} wrote {} to {} with ReturnValues ALL_OLD, and got that same item as the old one. Either the server \
                 returned the new item instead of the old one, or the write was applied twice, as by a retry.",
                text.call(*write),
                shown(Some(value)),
                named_value(key)
            ),
            Self::RejectedWriteObserved { write, rejection, read, observed } => format!(
                "{} tried to {} {item}, and {}. But {} returned {}, which no other write explains.",
                text.call(*write),
                if observed.is_null() { "delete".to_owned() } else { format!("write {observed} to") },
                rejection.predicate(),
                text.call(*read),
                shown(Some(observed))
            ),
            Self::RejectedWriteApplied { write, rejection } => {
                format!("{} {}, but was applied.", text.call(*write), rejection.predicate())
            }
            Self::UnseenBatchWrite { write, value, read, observed } => format!(
                "{} acknowledged the {} {item}, and did not list it in UnprocessedItems. No response shows its effect: {} \
                 returned {}.",
                text.call(*write),
                if value.is_null() { "delete of".to_owned() } else { format!("write of {value} to") },
                text.call(*read),
                shown(Some(observed))
            ),
            Self::LostIncrement { shortfall: None } => format!("UpdateItem lost an increment of {item}."),
            Self::LostIncrement { shortfall: Some(Shortfall { read, expected, observed }) } => format!(
                "UpdateItem lost increments of {item}: the acknowledged ones add up to {expected}, but {} returned \
                 {observed}.",
                text.call(*read)
            ),
            Self::LockHeldTwice { first, first_token, second, second_token } => format!(
                "{} acquired the lock at {item} with token {}, and did not release it. {} then acquired it with token {}, \
                 on the condition that it is free.",
                text.call(*first),
                shown(Some(first_token)),
                text.call(*second),
                shown(Some(second_token))
            ),
            _ => return None,
        })
    }

    fn about_transaction(&self, text: &Narrator<'_, '_>) -> String {
        match self {
            Self::UnseenTransactionWrite { write, key, value, read, applied_key, .. } => format!(
                "{} acknowledged the write of {value} to {}, but {} missed it, and no other response shows it.{}",
                text.call(*write),
                named_value(key),
                text.call(*read),
                applied_key
                    .as_ref()
                    .map(|key| format!(" Its write to {} was applied.", named_value(key)))
                    .unwrap_or_default()
            ),
            Self::TokenAppliedTwice { write, token, requests, key, element, read, positions } => format!(
                "{} {}, and was applied twice. It appends {element} to list {key} once, but {} found that element at \
                 positions {}.",
                text.call(*write),
                match token.as_ref().filter(|_| *requests > 1) {
                    Some(token) => format!("was sent {requests} times with ClientRequestToken {token:?}"),
                    None => "had a ClientRequestToken".to_owned(),
                },
                text.call(*read),
                positions.iter().map(u64::to_string).collect::<Vec<_>>().join(" and ")
            ),
            Self::TokenReused { write } => format!(
                "{} reused the ClientRequestToken of a different transaction, and was acknowledged.",
                text.call(*write)
            ),
            Self::ConditionCheckIgnored { transaction, key } => format!(
                "{} committed with a ConditionCheck on {}, but there is no serial order in which every ConditionCheck \
                 holds.",
                text.call(*transaction),
                named_value(key)
            ),
            _ => String::new(),
        }
    }
}

/// A noun phrase for a key given as JSON: `key 7` or `key g0/01`. Null stands for the single object of a history without keys.
fn named_value(key: &Value) -> String {
    match key {
        Value::Null => named(None),
        Value::String(key) => format!("key {key}"),
        key => format!("key {key}"),
    }
}
