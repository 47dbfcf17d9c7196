//! What DynamoDB does instead of each anomaly, for a reader who does not know growler.

use growler_checker::anomaly;

/// Anomalies, and the behaviour that they contradict.
#[rustfmt::skip]
const EXPECTED: &[(&[&str], &str)] = &[
    (&["nonlinearizable"],
     "Each request on an item takes effect atomically, at one instant between the request and its response."),
    (&["stale-read"], "A strongly consistent read reflects every write that was acknowledged before it was sent."),
    (&["lost-write", "lost-element", "resurrected"],
     "An acknowledged write or delete stays in effect until a later write replaces it."),
    (&["lost-update", "lost-increment"],
     "Concurrent writes to an item are applied one at a time, each to the result of the one before."),
    (&["condition-held-though-it-failed", "condition-failed-though-it-held", "lock-held-twice", "negative-value"],
     "A conditional write succeeds if its ConditionExpression is true at the instant of the write, and otherwise fails \
      with no effect."),
    (&["stale-image", "wrong-return-values"],
     "ALL_OLD and UPDATED_OLD return the item as it was immediately before the write. ALL_NEW and UPDATED_NEW return it \
      as it was immediately after."),
    (&["phantom-value", "phantom-item", "phantom-index-entry", "unexpected-element", "unexpected-key", "future-read"],
     "A read returns only what was written."),
    (&["aborted-read", "cancelled-write-applied", "throttled-write-applied", "unprocessed-write-applied"],
     "A write that is rejected, cancelled, throttled or returned as unprocessed has no effect."),
    (&["double-apply", "duplicate-element"], "One request takes effect at most once."),
    (&["torn-item"], "A write changes all of its attributes atomically. No read returns a mixture of two writes."),
    (&["wrong-key", "wrong-attributes", "nil-balance"],
     "A response holds the requested item, with the requested attributes as they were written."),
    (&["wrong-error"], "An error describes the request: only a request with a condition can fail that condition."),
    (&["wrong-batch-result", "missing-batch-item", "lost-batch-write"],
     "Each key or write of a batch is either processed or returned as unprocessed, exactly once."),
    (&["wrong-transaction-result"],
     "Responses and CancellationReasons have one entry for each action of the transaction, in the order of the request."),
    (&["nonserializable", "wrong-total", "fractured-read", "incompatible-order"],
     "Transactions are atomic, and serializable with each other and with single-item reads and writes."),
    (&["condition-check-ignored"], "A transaction commits only if every ConditionCheck is true when it commits."),
    (&["token-applied-twice"],
     "Identical TransactWriteItems calls with one ClientRequestToken take effect once within ten minutes."),
    (&["token-mismatch-accepted"],
     "Reusing a ClientRequestToken with other parameters within ten minutes fails with \
      IdempotentParameterMismatchException."),
    (&["skipped-item", "repeated-item"],
     "Following LastEvaluatedKey to the end returns each matching item exactly once, if it exists throughout."),
    (&["item-outside-query"], "A page holds only items that match the key condition, the filter and the segment."),
    (&["page-out-of-order"],
     "A Query returns items after ExclusiveStartKey in sort key order, descending if ScanIndexForward is false."),
    (&["page-over-limit"], "A page holds at most Limit items."),
    (&["wrong-count"], "Count is the number of items returned. ScannedCount is the number evaluated before the filter."),
    (&["wrong-cursor"], "LastEvaluatedKey is the key of the item at which the page stopped."),
    (&["missing-index-entry", "orphaned-index-entry", "stale-index-entry"],
     "An index has one current entry for each item that has its key attributes, and no others. A strongly consistent \
      read of a local index shows this at once; a global index converges to it."),
    (&["vanished-index-entry"],
     "With --strict-indexes, an item stays visible while its index key changes. AWS does not document this."),
    (&["lost-stream-record", "duplicate-stream-record", "reordered-stream-record", "phantom-stream-record"],
     "A stream has exactly one record for each change of an item, in the order of that item's changes."),
    (&["wrong-stream-record"], "A stream record's eventName, Keys, OldImage and NewImage describe the change."),
    (&["wrong-stream-metadata"],
     "A stream's responses describe the requested stream, and sequence numbers increase within a shard."),
    (&["early-expiry"], "Time to Live deletes an item only after the time in its current TTL attribute."),
    (&["wrong-ttl"], "An item's TTL attribute keeps the value that was written."),
    (&["regions-diverged"], "Once writes stop, all replicas of a global table converge to the same item."),
    (&["replicated-write-lost", "replicated-delete-undone"],
     "In a global table the last writer wins: a write is replaced only by a later or conflicting one."),
    (&["restore-missing-write", "restore-future-write", "restore-phantom"],
     "A restored table holds each item as it was at the time of the backup, or at the requested time, within the tolerance."),
    (&["restore-index-mismatch"], "The indexes of a restored table match its items."),
    (&["restore-torn-transaction"],
     "With --restore-transactions, a restore holds all writes of a transaction or none. AWS does not promise this."),
    (&["not-recovered"], "The system serves requests again within --recovery after the faults are healed."),
    (&["node-crashed"], "A node runs until it is stopped, and restarts from its own data."),
];

/// The expected behaviour for this anomaly or its nearest ancestor in the catalogue.
pub(super) fn expected(kind: &str) -> Option<&'static str> {
    let own = EXPECTED.iter().find(|(kinds, _)| kinds.contains(&kind)).map(|(_, text)| *text);
    own.or_else(|| expected(anomaly::find(kind)?.parent?))
}

/// The page of AWS's API reference for a call.
pub(super) fn reference(api: &str) -> String {
    let service =
        if matches!(api, "DescribeStream" | "GetShardIterator" | "GetRecords") { "streams_" } else { "" };
    format!("https://docs.aws.amazon.com/amazondynamodb/latest/APIReference/API_{service}{api}.html")
}
