//! Anomalies of the bank: totals and balances.

use super::descriptor::anomalies;
use super::expected;

anomalies! {
    WRONG_TOTAL = "wrong-total",
        about: "the balances in one transactional read do not sum to the initial total",
        parent: None, severity: Inconsistent, cause: Inferred(Atomicity), outdated: false,
        script: Replay, expected: Some(expected::SERIALIZABLE);
    MONEY_CREATED = "money-created",
        about: "the total balance grew permanently: after the last transfer, all transactional reads return the same \
            total, and it is too high",
        parent: Some(WRONG_TOTAL), severity: Corrupt, cause: Inferred(Atomicity), outdated: false,
        script: Replay, expected: Some(expected::SERIALIZABLE);
    MONEY_LOST = "money-lost",
        about: "the total balance shrank permanently: after the last transfer, all transactional reads return the \
            same total, and it is too low",
        parent: Some(WRONG_TOTAL), severity: Lost, cause: Inferred(Atomicity), outdated: false,
        script: Replay, expected: Some(expected::SERIALIZABLE);
    TORN_READ = "torn-read",
        about: "a transactional read observed half of a concurrent transfer; later reads return the correct total",
        parent: Some(WRONG_TOTAL), severity: Inconsistent, cause: Inferred(Atomicity), outdated: false,
        script: Replay, expected: Some(expected::SERIALIZABLE);
    NEGATIVE_VALUE = "negative-value",
        about: "a balance became negative although transfers are conditional",
        parent: None, severity: Corrupt, cause: Inferred(TransactionConditions), outdated: false,
        script: Replay, expected: Some(expected::ATOMIC_CONDITIONS);
    UNEXPECTED_KEY = "unexpected-key",
        about: "a read returned an account that does not exist",
        parent: None, severity: Inconsistent, cause: General(Reads), outdated: false,
        script: Replay, expected: Some(expected::ONLY_WRITTEN_VALUES);
    NIL_BALANCE = "nil-balance",
        about: "a read returned an existing account without a balance",
        parent: None, severity: Inconsistent, cause: General(Reads), outdated: false,
        script: Replay, expected: Some(expected::REQUESTED_ITEM);
}
