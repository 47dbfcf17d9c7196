//! Anomalies of restored tables.

use crate::anomaly::descriptor::anomalies;

const POINT_IN_TIME: &str = "A restored table holds each item as it was at the time of the backup, or at the \
    requested time, within the tolerance.";

anomalies! {
    RESTORE_VIOLATED = "restore-violated",
        about: "a restored table contradicts the writes to its source",
        parent: None, severity: Corrupt, cause: Inferred(Restores), outdated: false,
        script: Replay, expected: None;
    RESTORE_MISSING_WRITE = "restore-missing-write",
        about: "a restored table lacks a write that was acknowledged before the restore's window",
        parent: Some(RESTORE_VIOLATED), severity: Lost, cause: Inferred(Restores), outdated: false,
        script: Replay, expected: Some(POINT_IN_TIME);
    RESTORE_FUTURE_WRITE = "restore-future-write",
        about: "a restored table has a write that began after the restore's window",
        parent: Some(RESTORE_VIOLATED), severity: Corrupt, cause: Inferred(Restores), outdated: false,
        script: Replay, expected: Some(POINT_IN_TIME);
    RESTORE_PHANTOM = "restore-phantom",
        about: "a restored table has an item that was never written, or whose write definitely failed",
        parent: Some(RESTORE_VIOLATED), severity: Corrupt, cause: Inferred(Restores), outdated: false,
        script: Replay, expected: Some(POINT_IN_TIME);
    RESTORE_INDEX_MISMATCH = "restore-index-mismatch",
        about: "the index of a restored table does not match its items",
        parent: Some(RESTORE_VIOLATED), severity: Corrupt, cause: Inferred(Restores), outdated: false,
        script: Replay, expected: Some("The indexes of a restored table match its items.");
    RESTORE_TORN_TRANSACTION = "restore-torn-transaction",
        about: "a restored table has only part of a transaction, although the store declares whole ones",
        parent: Some(RESTORE_VIOLATED), severity: Corrupt, cause: Inferred(Restores), outdated: false,
        script: Replay,
        expected: Some("With --restore-transactions, a restore holds all writes of a transaction or none. AWS does \
            not promise this.");
}
