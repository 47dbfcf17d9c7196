//! The facts of the rules that compare one DynamoDB response with its request. `member` is the name of a field of the response.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. Its
//! *proof* is the operations that show the violation.

use serde_json::Value;

use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{clipped, shown};
use crate::history::Key;

const MISMATCH: &str = "IdempotentParameterMismatchException";

facts! {
    enum ResponseRule {
        WrongKey { observed: Key },
        /// An item that stands for an element of a set holds a different element than its sort key names.
        ForeignElement { observed: i64 },
        /// The item has `value`, whose write sets `attribute` to `expected`, but the attribute is `observed`. Null
        /// means that the attribute is absent.
        TornItem { value: i64, attribute: String, expected: Value, observed: Value },
        UnprojectedAttribute { attribute: String },
        UnwrittenAttribute { attribute: String, observed: Value },
        MissingAttribute { attribute: String },
        /// `write` wrote `value` with the `expected` expiry time, in Unix seconds.
        WrongExpiry { write: Op, value: i64, expected: Option<i64>, observed: Option<i64> },
        /// `write` wrote `value` without changing the expiry time, and no write set that time to `observed`.
        UnwrittenExpiry { write: Op, value: i64, observed: i64 },

        UnrequestedAttributes {},
        /// A failed condition returned the item.
        UnrequestedItem {},
        WrongUpdatedValue { attribute: String, expected: Option<Value>, observed: Value },
        AttributeNotUpdated { attribute: String },
        FailedWithoutCondition {},
        /// UpdateItem of an absent item ended with this error, or with none, and the item was still absent.
        ItemNotCreated { error: Option<String> },
        /// A `REMOVE` of the attribute was acknowledged, but the item that the next update returned still has it.
        AttributeNotRemoved { attribute: String },

        UnrequestedTable { member: String, table: String },
        UnrequestedKey { member: String },
        UnrequestedWrite {},
        RepeatedKey { member: String },

        WrongEntryCount { member: String, expected: usize, observed: usize },
        NoCancellationReason {},
        CancelledWithoutCondition {},
        TokenMismatchAccepted { token: Value },
        FalseTokenMismatch { token: Value },

        WrongMember { member: String, expected: Value, observed: Value },
        RepeatedShard { shard: Value },
        ShardIsOwnParent { shard: Value },
        MalformedKeys { observed: Value },
        ImageOfOtherKey { member: String, observed: Key },
    }
}

impl ResponseRule {
    /// The write that a wrong expiry time contradicts. `None` for all other rules, which the response's own operation proves.
    pub(crate) fn write(&self) -> Option<Op> {
        match self {
            Self::WrongExpiry { write, .. } | Self::UnwrittenExpiry { write, .. } => Some(*write),
            _ => None,
        }
    }

    /// Says how an API call broke this rule, as the rest of a sentence whose subject is that call, without the full stop. `item`
    /// is the phrase for the finding's key, such as `key 7`.
    pub(super) fn predicate(&self, text: &Narrator<'_, '_>, item: &str) -> String {
        let returned = self.about_item(text).map(|what| format!("returned {item} {what}"));
        returned.or_else(|| self.about_request(item)).unwrap_or_else(|| self.about_many(item))
    }

    fn about_item(&self, text: &Narrator<'_, '_>) -> Option<String> {
        let expiry = |time: &Option<i64>| {
            time.map_or("no expiry time".to_owned(), |time| format!("expiry time {time}"))
        };
        let setting = |attribute: &str, value: &Value| match value {
            Value::Null => format!("no `{attribute}`"),
            value => format!("`{attribute}` = {}", shown(Some(value))),
        };
        Some(match self {
            Self::ForeignElement { observed } => format!("with the element {observed} of another item"),
            Self::TornItem { value, attribute, expected, observed } => format!(
                "with `v` = {value} and {}. A write of {value} leaves {}",
                setting(attribute, observed),
                setting(attribute, expected)
            ),
            Self::UnprojectedAttribute { attribute } => {
                format!("with attribute `{}`, which is not in the ProjectionExpression", clipped(attribute))
            }
            Self::UnwrittenAttribute { attribute, observed } => {
                format!(
                    "with `{}` = {}, which was never written",
                    clipped(attribute),
                    clipped(&observed.to_string())
                )
            }
            Self::MissingAttribute { attribute } => format!("without its attribute `{attribute}`"),
            Self::WrongExpiry { write, value, expected, observed } => format!(
                "with value {value} and {}. But {} wrote that value with {}",
                expiry(observed),
                text.call(*write),
                expiry(expected)
            ),
            Self::UnwrittenExpiry { write, value, observed } => format!(
                "with value {value} and expiry time {observed}. {} wrote that value without changing the expiry time, and \
                 no write set that time",
                text.call(*write)
            ),
            _ => return None,
        })
    }

    fn about_request(&self, item: &str) -> Option<String> {
        Some(match self {
            Self::WrongKey { observed } => {
                format!("requested {item}, but returned an item with key {observed}")
            }
            Self::UnrequestedAttributes {} => format!("returned Attributes of {item} without ReturnValues"),
            Self::UnrequestedItem {} => {
                format!("returned the item of {item} without ReturnValuesOnConditionCheckFailure")
            }
            Self::WrongUpdatedValue { attribute, expected, observed } => format!(
                "returned {} as the new `{attribute}` of {item}, {}",
                shown(Some(observed)),
                match expected {
                    Some(expected) => format!("but had set it to {}", shown(Some(expected))),
                    None => "which its update cannot produce".to_owned(),
                }
            ),
            Self::AttributeNotUpdated { attribute } => format!(
                "returned attribute `{}` of {item} for UPDATED_NEW, but did not update it",
                clipped(attribute)
            ),
            Self::ItemNotCreated { error } => format!(
                "did not create {item}: it {}, and a strongly consistent GetItem then found no item. The same update of \
                 an existing item succeeded",
                error.as_ref().map_or("was acknowledged".to_owned(), |error| format!("failed with {error}"))
            ),
            Self::AttributeNotRemoved { attribute } => format!(
                "returned {item} with its attribute `{0}`, although `REMOVE {0}` had just been acknowledged and no \
                 other client uses the item",
                clipped(attribute)
            ),
            Self::FailedWithoutCondition {} => {
                "failed with ConditionalCheckFailedException, but has no condition".to_owned()
            }
            _ => return None,
        })
    }

    /// Says how an API call broke a rule of batches, transactions or streams, as the rest of a sentence whose subject is that
    /// call. `item` is the phrase for the finding's key. Empty for any other rule.
    fn about_many(&self, item: &str) -> String {
        match self {
            Self::UnrequestedTable { member, table } => {
                format!("listed table {} in {member}, which was not requested", clipped(table))
            }
            Self::UnrequestedKey { member } => format!("listed {item} in {member}, which was not requested"),
            Self::UnrequestedWrite {} => {
                format!("listed {item} in UnprocessedItems, with a write that was not requested")
            }
            Self::RepeatedKey { member } => {
                format!("listed {item} in {member}, although the response already has that key")
            }
            Self::WrongEntryCount { member, expected, observed } => {
                format!("returned {observed} {member} for {expected} items")
            }
            Self::NoCancellationReason {} => {
                "was cancelled, but every cancellation reason is None".to_owned()
            }
            Self::CancelledWithoutCondition {} => {
                format!("was cancelled with ConditionalCheckFailed for {item}, which has no condition")
            }
            Self::TokenMismatchAccepted { token } => format!(
                "succeeded for two different transactions with ClientRequestToken {token}. The second must fail with \
                 {MISMATCH}"
            ),
            Self::FalseTokenMismatch { token } => {
                format!("failed with {MISMATCH}, but no other transaction used token {token}")
            }
            Self::WrongMember { member, expected, observed } => {
                format!("returned {member} {} instead of {expected}", clipped(&observed.to_string()))
            }
            Self::RepeatedShard { shard } => format!("listed shard {shard} twice"),
            Self::ShardIsOwnParent { shard } => format!("listed shard {shard} as its own parent"),
            Self::MalformedKeys { observed } => {
                format!("returned a record whose Keys are no primary key: {}", shown(Some(observed)))
            }
            Self::ImageOfOtherKey { member, observed } => {
                format!("returned a record of {item} whose {member} has key {observed}")
            }
            _ => String::new(),
        }
    }
}
