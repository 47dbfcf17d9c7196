//! Anomalies of items: updates, batches, rejected writes, counters, locks and expiry.

use crate::anomaly::descriptor::anomalies;
use crate::anomaly::{ABORTED_READ, NONLINEARIZABLE, PHANTOM_VALUE, expected};

anomalies! {
    TORN_ITEM = "torn-item",
        about: "an item was read half updated: its attributes come from different writes",
        parent: Some(PHANTOM_VALUE), severity: Inconsistent, cause: Certain(TornItems), outdated: false,
        script: Replay,
        expected: Some("A write changes all of its attributes atomically. No read returns a mixture of two writes.");
    MISSING_BATCH_ITEM = "missing-batch-item",
        about: "BatchGetItem omitted an item that existed, and did not list it as unprocessed",
        parent: Some(NONLINEARIZABLE), severity: Inconsistent, cause: Inferred(BatchReads), outdated: true,
        script: Replay, expected: Some(expected::COMPLETE_BATCHES);
    LOST_BATCH_WRITE = "lost-batch-write",
        about: "BatchWriteItem did not apply a write, and did not list it as unprocessed",
        parent: Some(NONLINEARIZABLE), severity: Lost, cause: Inferred(BatchWrites), outdated: true,
        script: Replay, expected: Some(expected::COMPLETE_BATCHES);
    UNPROCESSED_WRITE_APPLIED = "unprocessed-write-applied",
        about: "a write that BatchWriteItem listed as unprocessed was applied",
        parent: Some(ABORTED_READ), severity: Corrupt, cause: Certain(BatchWrites), outdated: false,
        script: Replay, expected: Some(expected::NO_EFFECT_IF_REJECTED);
    CANCELLED_WRITE_APPLIED = "cancelled-write-applied",
        about: "a write of a cancelled transaction was applied",
        parent: Some(ABORTED_READ), severity: Corrupt, cause: Certain(Cancellation), outdated: false,
        script: Replay, expected: Some(expected::NO_EFFECT_IF_REJECTED);
    THROTTLED_WRITE_APPLIED = "throttled-write-applied",
        about: "a write that was rejected by throttling was applied",
        parent: Some(ABORTED_READ), severity: Corrupt, cause: General(LostWrites), outdated: false,
        script: Replay, expected: Some(expected::NO_EFFECT_IF_REJECTED);
    LOST_INCREMENT = "lost-increment",
        about: "a counter lacks an acknowledged increment",
        parent: Some(NONLINEARIZABLE), severity: Lost, cause: Inferred(Counters), outdated: false,
        script: Replay, expected: Some(expected::SERIAL_WRITES);
    LOCK_HELD_TWICE = "lock-held-twice",
        about: "a lock was acquired while another client held it",
        parent: Some(NONLINEARIZABLE), severity: Inconsistent, cause: Inferred(Conditions), outdated: false,
        script: Replay, expected: Some(expected::ATOMIC_CONDITIONS);
    EARLY_EXPIRY = "early-expiry",
        about: "an item with a time to live disappeared before that time",
        parent: Some(NONLINEARIZABLE), severity: Lost, cause: Inferred(Expiry), outdated: true,
        script: Replay,
        expected: Some("Time to Live deletes an item only after the time in its current TTL attribute.");
    WRONG_TTL = "wrong-ttl",
        about: "an item's expiry time is not the one that was written",
        parent: None, severity: Inconsistent, cause: Inferred(Expiry), outdated: false,
        script: Replay,
        expected: Some("An item's TTL attribute keeps the value that was written.");
}
