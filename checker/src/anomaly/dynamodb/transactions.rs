//! Anomalies of TransactWriteItems.

use crate::anomaly::descriptor::anomalies;
use crate::anomaly::{DUPLICATE_ELEMENT, NONSERIALIZABLE, expected};

anomalies! {
    TOKEN_APPLIED_TWICE = "token-applied-twice",
        about: "a transaction with one ClientRequestToken was applied twice",
        parent: Some(DUPLICATE_ELEMENT), severity: Corrupt, cause: Certain(Tokens), outdated: false,
        script: RepeatToken,
        expected: Some("Identical TransactWriteItems calls with one ClientRequestToken take effect once within ten \
            minutes.");
    TOKEN_MISMATCH_ACCEPTED = "token-mismatch-accepted",
        about: "a used ClientRequestToken was accepted for a different transaction",
        parent: None, severity: Inconsistent, cause: Certain(Tokens), outdated: false,
        script: ReuseToken,
        expected: Some("Reusing a ClientRequestToken with other parameters within ten minutes fails with \
            IdempotentParameterMismatchException.");
    PARTIAL_TRANSACTION = "partial-transaction",
        about: "a transaction was acknowledged, but only some of its writes were applied",
        parent: Some(NONSERIALIZABLE), severity: Corrupt, cause: Inferred(Atomicity), outdated: false,
        script: Replay, expected: Some(expected::SERIALIZABLE);
    CONDITION_CHECK_IGNORED = "condition-check-ignored",
        about: "a transaction committed although its ConditionCheck no longer held",
        parent: Some(NONSERIALIZABLE), severity: Corrupt, cause: Inferred(TransactionConditions), outdated: false,
        script: Replay,
        expected: Some("A transaction commits only if every ConditionCheck is true when it commits.");
}
