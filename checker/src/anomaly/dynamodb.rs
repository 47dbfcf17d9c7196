//! Anomalies in the terms of DynamoDB's API.

use super::{
    ABORTED_READ, AnomalyKind, DUPLICATE_ELEMENT, FUTURE_READ, G_SINGLE, G0, INCOMPATIBLE_ORDER, LOST_UPDATE,
    LOST_WRITE, NONLINEARIZABLE, NONSERIALIZABLE, PHANTOM_VALUE, RESURRECTED, STALE_READ, kind,
};

/// Defines each name's constant and its entry in the catalogue.
macro_rules! anomalies {
    ($($constant:ident = $name:literal, $parent:expr, $about:literal;)*) => {
        $(#[doc = concat!("`", $name, "`: ", $about, ".")] pub const $constant: &str = $name;)*
        pub(super) const KINDS: &[AnomalyKind] = &[$(kind($constant, $parent, $about)),*];
    };
}

anomalies! {
    INVALID_RESPONSE = "invalid-response", None,
        "a response breaks a rule that AWS documents for its API call";
    WRONG_KEY = "wrong-key", Some(INVALID_RESPONSE),
        "a response holds an item with another key than the one requested";
    WRONG_ATTRIBUTES = "wrong-attributes", Some(INVALID_RESPONSE),
        "an item has the wrong attributes: one that was never written or not projected, one too few, or one \
         of another type";
    WRONG_RETURN_VALUES = "wrong-return-values", Some(INVALID_RESPONSE),
        "a write returned other attributes than ReturnValues asks for";
    WRONG_BATCH_RESULT = "wrong-batch-result", Some(INVALID_RESPONSE),
        "a batch response does not match its request: it names a key twice, or an item or table that was not \
         requested";
    WRONG_TRANSACTION_RESULT = "wrong-transaction-result", Some(INVALID_RESPONSE),
        "a transaction's responses or cancellation reasons do not match its items";
    WRONG_ERROR = "wrong-error", Some(INVALID_RESPONSE),
        "a request was rejected with an error that cannot apply to it";
    WRONG_STREAM_METADATA = "wrong-stream-metadata", Some(INVALID_RESPONSE),
        "a stream or record is described wrongly: its keys, view type, shards, sequence number or event id";
    PHANTOM_ITEM = "phantom-item", Some(INVALID_RESPONSE),
        "a Query or Scan returned an item whose key was never written";
    ITEM_OUTSIDE_QUERY = "item-outside-query", Some(INVALID_RESPONSE),
        "a page holds an item that fails the key condition or the filter";
    PAGE_OUT_OF_ORDER = "page-out-of-order", Some(INVALID_RESPONSE),
        "a Query returned items out of sort key order";
    PAGE_OVER_LIMIT = "page-over-limit", Some(INVALID_RESPONSE),
        "a page evaluated more items than its Limit";
    WRONG_COUNT = "wrong-count", Some(INVALID_RESPONSE),
        "Count or ScannedCount contradicts the items of a page";
    WRONG_CURSOR = "wrong-cursor", Some(INVALID_RESPONSE),
        "LastEvaluatedKey is not the key at which the page stopped";
    REPEATED_ITEM = "repeated-item", Some(PHANTOM_VALUE),
        "a Query or Scan returned the same item more than once";
    SKIPPED_ITEM = "skipped-item", Some(NONLINEARIZABLE),
        "a strongly consistent Query or Scan omitted an item that existed";
    TORN_ITEM = "torn-item", Some(PHANTOM_VALUE),
        "an item was read half updated: its attributes come from different writes";
    MISSING_BATCH_ITEM = "missing-batch-item", Some(NONLINEARIZABLE),
        "BatchGetItem omitted an item that existed, and did not list it as unprocessed";
    LOST_BATCH_WRITE = "lost-batch-write", Some(NONLINEARIZABLE),
        "BatchWriteItem did not apply a write, and did not list it as unprocessed";
    UNPROCESSED_WRITE_APPLIED = "unprocessed-write-applied", Some(ABORTED_READ),
        "a write that BatchWriteItem listed as unprocessed was applied";
    CANCELLED_WRITE_APPLIED = "cancelled-write-applied", Some(ABORTED_READ),
        "a write of a cancelled transaction was applied";
    THROTTLED_WRITE_APPLIED = "throttled-write-applied", Some(ABORTED_READ),
        "a write that was rejected by throttling was applied";
    LOST_INCREMENT = "lost-increment", Some(NONLINEARIZABLE),
        "a counter lacks an acknowledged increment";
    LOCK_HELD_TWICE = "lock-held-twice", Some(NONLINEARIZABLE),
        "a lock was acquired by a conditional write while another client held it";
    EARLY_EXPIRY = "early-expiry", Some(NONLINEARIZABLE),
        "an item with a time to live disappeared before that time";
    WRONG_TTL = "wrong-ttl", None,
        "an item's expiry time is not the one that was written";
    TOKEN_APPLIED_TWICE = "token-applied-twice", Some(DUPLICATE_ELEMENT),
        "a transaction with one ClientRequestToken was applied twice";
    TOKEN_MISMATCH_ACCEPTED = "token-mismatch-accepted", None,
        "a used ClientRequestToken was accepted for a different transaction";
    PARTIAL_TRANSACTION = "partial-transaction", Some(NONSERIALIZABLE),
        "a transaction was acknowledged, but only some of its writes were applied";
    CONDITION_CHECK_IGNORED = "condition-check-ignored", Some(NONSERIALIZABLE),
        "a transaction committed although its ConditionCheck no longer held";
    INDEX_VIOLATED = "index-violated", None,
        "a secondary index contradicts its table";
    MISSING_INDEX_ENTRY = "missing-index-entry", Some(INDEX_VIOLATED),
        "an index lacks the entry of an item in the table";
    ORPHANED_INDEX_ENTRY = "orphaned-index-entry", Some(INDEX_VIOLATED),
        "an index keeps an entry after its item was deleted or changed its index key";
    STALE_INDEX_ENTRY = "stale-index-entry", Some(INDEX_VIOLATED),
        "an index entry holds a value that was overwritten";
    PHANTOM_INDEX_ENTRY = "phantom-index-entry", Some(INDEX_VIOLATED),
        "an index entry holds what no write gave the item";
    VANISHED_INDEX_ENTRY = "vanished-index-entry", Some(INDEX_VIOLATED),
        "an item vanished from a local index while its index key changed: a single page has it at neither key \
         (a warning, unless --strict-indexes is given)";
    STREAM_VIOLATED = "stream-violated", None,
        "a stream contradicts the writes to its table";
    LOST_STREAM_RECORD = "lost-stream-record", Some(STREAM_VIOLATED),
        "a stream never delivered a change that was applied";
    DUPLICATE_STREAM_RECORD = "duplicate-stream-record", Some(STREAM_VIOLATED),
        "a stream delivered the same change twice";
    REORDERED_STREAM_RECORD = "reordered-stream-record", Some(STREAM_VIOLATED),
        "a stream delivered the changes of an item out of order";
    PHANTOM_STREAM_RECORD = "phantom-stream-record", Some(STREAM_VIOLATED),
        "a stream delivered a change that no write made";
    WRONG_STREAM_RECORD = "wrong-stream-record", Some(STREAM_VIOLATED),
        "a stream record has the wrong eventName or OldImage";
    GLOBAL_TABLE_VIOLATED = "global-table-violated", None,
        "the regions of a global table contradict last-writer-wins replication";
    REGIONS_DIVERGED = "regions-diverged", Some(GLOBAL_TABLE_VIOLATED),
        "regions still disagree on an item after the writes stopped and the deadline passed";
    REPLICATED_WRITE_LOST = "replicated-write-lost", Some(GLOBAL_TABLE_VIOLATED),
        "a region lost a write without a conflict: it went back to an older state, or never got the last write of \
         the only region that writes the item";
    REPLICATED_DELETE_UNDONE = "replicated-delete-undone", Some(GLOBAL_TABLE_VIOLATED),
        "a region shows a value again that a delete had superseded";
    RESTORE_VIOLATED = "restore-violated", None,
        "a restored table contradicts the writes to its source";
    RESTORE_MISSING_WRITE = "restore-missing-write", Some(RESTORE_VIOLATED),
        "a restored table lacks a write that was acknowledged before the restore's window";
    RESTORE_FUTURE_WRITE = "restore-future-write", Some(RESTORE_VIOLATED),
        "a restored table has a write that began after the restore's window";
    RESTORE_PHANTOM = "restore-phantom", Some(RESTORE_VIOLATED),
        "a restored table has an item that was never written, or whose write definitely failed";
    RESTORE_INDEX_MISMATCH = "restore-index-mismatch", Some(RESTORE_VIOLATED),
        "the index of a restored table does not match its items";
    RESTORE_TORN_TRANSACTION = "restore-torn-transaction", Some(RESTORE_VIOLATED),
        "a restored table has only part of a transaction, although the store declares whole ones";
}

/// The names under which earlier releases reported the same defect. They still match it in `--allow` and `--expect`.
pub(super) fn former_names(name: &str) -> &'static [&'static str] {
    match name {
        WRONG_KEY | WRONG_ATTRIBUTES | WRONG_STREAM_RECORD => &[PHANTOM_VALUE],
        REPEATED_ITEM => &[DUPLICATE_ELEMENT],
        WRONG_TTL => &[LOST_WRITE, LOST_UPDATE, STALE_READ],
        TOKEN_MISMATCH_ACCEPTED => &[DUPLICATE_ELEMENT, G0[2], G_SINGLE[2]],
        MISSING_INDEX_ENTRY | STALE_INDEX_ENTRY => &[STALE_READ, LOST_WRITE],
        ORPHANED_INDEX_ENTRY => &[STALE_READ, LOST_WRITE, RESURRECTED, PHANTOM_VALUE],
        PHANTOM_INDEX_ENTRY | PHANTOM_STREAM_RECORD => &[PHANTOM_VALUE, ABORTED_READ, FUTURE_READ],
        LOST_STREAM_RECORD | REORDERED_STREAM_RECORD => {
            &[PHANTOM_VALUE, G0[2], G_SINGLE[2], INCOMPATIBLE_ORDER]
        }
        DUPLICATE_STREAM_RECORD => &[PHANTOM_VALUE, DUPLICATE_ELEMENT],
        _ => &[],
    }
}

/// Whether a name is one of this module's.
#[must_use]
pub fn is_specific(name: &str) -> bool {
    KINDS.iter().any(|kind| kind.name == name)
}
