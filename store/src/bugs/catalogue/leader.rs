//! The bugs of the leader mode, and those that both modes have.

use super::{Bug, Entry, REGISTER_ALONE};

/// A bug that register workloads cannot expose, and another workload does.
const fn shown_by(
    options: &'static str,
    bug: Bug,
    name: &'static str,
    about: &'static str,
    expect: &'static [&'static str],
) -> Entry {
    Entry { bug, name, about, stores: &["leader"], expect, options, quiet: REGISTER_ALONE }
}

/// A bug of transactions that the bank shows without faults.
const fn of_the_bank(
    bug: Bug,
    name: &'static str,
    about: &'static str,
    expect: &'static [&'static str],
) -> Entry {
    // Register workloads use no transactions.
    Entry { bug, name, about, stores: &["leader"], expect, options: BANK_ALONE, quiet: REGISTER_ALONE }
}

const LISTS_ALONE: &str = "--workload list-append --faults none";
const BANK_ALONE: &str = "--workload bank --faults none";
const INDEX_ALONE: &str = "--workload index --faults none";

/// The anomalies of an index that disagrees with its table.
const OF_INDEXES: &[&str] = &[
    "missing-index-entry",
    "orphaned-index-entry",
    "stale-index-entry",
    "stale-read",
    "phantom-value",
    "resurrected",
    "lost-write",
    "nonlinearizable",
];
/// The anomalies of a read that omits an item.
const MISSED: &[&str] = &["skipped-item", "stale-read", "lost-write", "lost-update", "nonlinearizable"];

pub(super) const BUGS: &[Entry] = &[
    Entry {
        bug: Bug::AckBeforeQuorum,
        name: "ack-before-quorum",
        about: "an isolated leader acknowledges writes that it has not replicated",
        stores: &["leader"],
        expect: &["lost-write", "lost-update", "resurrected", "double-apply", "stale-read"],
        options: "--workload register --faults partition --set partitions=1",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::StaleLeaderRead,
        name: "stale-leader-read",
        about: "a deposed leader serves strong reads without consulting a quorum",
        stores: &["leader"],
        expect: &["stale-read"],
        options: "--workload register --faults partition --set partitions=1",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::NoFsync,
        name: "no-fsync",
        about: "writes are acknowledged before they are synced; a power loss discards them",
        stores: &["leader", "quorum"],
        expect: &[
            "lost-write",
            "lost-update",
            "resurrected",
            "stale-read",
            "nonlinearizable",
            "sibling-lost",
            "unresolved-siblings",
        ],
        options: "--workload register --faults kill",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::NoReplay,
        name: "no-replay",
        about: "a restarted node does not replay the log after its last checkpoint",
        stores: &["leader"],
        expect: &["lost-write", "lost-update", "resurrected", "stale-read", "nonlinearizable"],
        options: "--workload register --faults kill",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::ConditionIgnored,
        name: "condition-ignored",
        about: "a conditional write is sometimes applied despite a false condition",
        stores: &["leader"],
        expect: &["condition-held-though-it-failed", "phantom-value"],
        options: "--workload cas-register --faults none",
        // Nothing is conditional there.
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::SplitBrain,
        name: "split-brain",
        about: "an isolated leader keeps serving reads and writes",
        stores: &["leader"],
        expect: &[
            "lost-write",
            "lost-update",
            "stale-read",
            "resurrected",
            "double-apply",
            "nonlinearizable",
        ],
        options: "--workload register --faults partition",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::LeaseOnWallClock,
        name: "lease-on-wall-clock",
        about: "the leader lease uses the wall clock; a backward jump revives an isolated leader's lease",
        stores: &["leader"],
        expect: &["stale-read"],
        options: "--workload register --faults partition,clock --set reads=lease --set partitions=1 --timeout 300ms",
        quiet: "--workload register --faults none --set reads=lease --set partitions=1 --timeout 300ms",
    },
    Entry {
        bug: Bug::DeletedComesBack,
        name: "deleted-comes-back",
        about: "a deleted item sometimes reappears, as if its tombstone were dropped early",
        stores: &["leader"],
        expect: &["resurrected", "lost-update", "lost-write", "stale-read", "nonlinearizable"],
        options: "--workload register --faults none",
        // Nothing is deleted there.
        quiet: "--workload set --faults none",
    },
    Entry {
        bug: Bug::DecidedEarly,
        name: "decided-early",
        about: "a condition is evaluated before the write is proposed; one conditional write in fifty is \
             applied without a recheck, and races with concurrent proposals",
        stores: &["leader"],
        expect: &[
            "lost-update",
            "lost-write",
            "stale-read",
            "resurrected",
            "condition-held-though-it-failed",
            "condition-failed-though-it-held",
            "nonlinearizable",
        ],
        options: "--workload cas-register --faults none",
        // Nothing is conditional there.
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::ImageReadApart,
        name: "image-read-apart",
        about: "an unconditional write's old image is not read atomically with the write",
        stores: &["leader"],
        expect: &["stale-image"],
        options: REGISTER_ALONE,
        // No old item is asked for there.
        quiet: "--workload set --faults none",
    },
    shown_by(
        INDEX_ALONE,
        Bug::LocalIndexApart,
        "local-index-apart",
        "local index entries are written only with the table's next change",
        OF_INDEXES,
    ),
    Entry {
        quiet: INDEX_ALONE,
        ..shown_by(
            "--workload index --faults kill",
            Bug::IndexForgetsOnFailover,
            "index-forgets-on-failover",
            "a new leader drops global index updates that the old one had not sent",
            OF_INDEXES,
        )
    },
    shown_by(
        INDEX_ALONE,
        Bug::IndexEntryStays,
        "index-entry-stays",
        "a global index entry sometimes outlives its item or its index key",
        OF_INDEXES,
    ),
    shown_by(
        INDEX_ALONE,
        Bug::IndexOvertaken,
        "index-overtaken",
        "a late duplicate update overwrites a newer global index entry",
        OF_INDEXES,
    ),
    shown_by(
        "--workload stream --faults none",
        Bug::StreamRecordLost,
        "stream-record-lost",
        "a change is sometimes missing from the stream",
        &["lost-stream-record", "phantom-value", "nonserializable"],
    ),
    shown_by(
        "--workload ttl --faults none",
        Bug::ExpiresRenewed,
        "expires-renewed",
        "an expired item is deleted although its TTL was extended in the meantime",
        &["early-expiry", "lost-write", "lost-update", "stale-read", "stale-image", "nonlinearizable"],
    ),
    of_the_bank(
        Bug::TornTransaction,
        "torn-transaction",
        "a participant sometimes unlocks without applying a committed transaction",
        &["wrong-total", "money-lost", "money-created", "lost-write", "stale-read", "torn-read"],
    ),
    of_the_bank(
        Bug::TornRead,
        "torn-read",
        "a read transaction ignores concurrent changes to its items",
        &["torn-read", "wrong-total"],
    ),
    Entry {
        bug: Bug::PresumedCancelled,
        name: "presumed-cancelled",
        about: "a new leader aborts prepared transactions that may have committed",
        stores: &["leader"],
        expect: &["wrong-total", "money-lost", "money-created", "lost-write", "stale-read", "torn-read"],
        options: "--workload bank --faults kill",
        quiet: BANK_ALONE,
    },
    of_the_bank(
        Bug::TransactionRepeated,
        "transaction-repeated",
        "a duplicate commit message applies a transaction twice in one partition",
        &["wrong-total", "money-created", "money-lost", "lost-write", "stale-read", "torn-read"],
    ),
    Entry {
        bug: Bug::CheckNotHeld,
        name: "check-not-held",
        about: "items that a transaction only checks are not locked until it commits",
        stores: &["leader"],
        expect: &["condition-check-ignored", "nonserializable"],
        options: LISTS_ALONE,
        quiet: BANK_ALONE,
    },
    of_the_bank(
        Bug::CancelledLeaves,
        "cancelled-leaves-write",
        "a participant sometimes applies the writes of a cancelled transaction",
        &[
            "wrong-total",
            "money-lost",
            "money-created",
            "lost-write",
            "aborted-read",
            "stale-read",
            "torn-read",
        ],
    ),
    Entry {
        bug: Bug::TokenLostOnFailover,
        name: "token-lost-on-failover",
        about: "a new leader forgets ClientRequestTokens, so retries commit again",
        stores: &["leader"],
        expect: &["token-applied-twice", "duplicate-element"],
        options: "--workload list-append --faults restart",
        quiet: LISTS_ALONE,
    },
    Entry {
        bug: Bug::TokenSeenLate,
        name: "token-seen-late",
        about: "a ClientRequestToken is recorded late, so concurrent retries both commit",
        stores: &["leader"],
        expect: &["token-applied-twice", "token-mismatch-accepted", "duplicate-element"],
        options: LISTS_ALONE,
        quiet: BANK_ALONE,
    },
    of_the_bank(
        Bug::OldAfterCommit,
        "old-after-commit",
        "a transaction is acknowledged before all participants have applied it",
        &["stale-read"],
    ),
    shown_by(
        "--workload batch --faults none --set capacity=50",
        Bug::ThrottledApplied,
        "throttled-applied",
        "a throttled write is applied anyway",
        &[
            "throttled-write-applied",
            "unprocessed-write-applied",
            "aborted-read",
            "lost-write",
            "lost-update",
            "stale-read",
            "nonlinearizable",
        ],
    ),
    Entry {
        bug: Bug::AddNotAtomic,
        name: "add-not-atomic",
        about: "UpdateItem is a non-atomic read-modify-write; one of two concurrent updates is lost",
        stores: &["leader"],
        expect: &["lost-increment", "nonlinearizable"],
        options: "--workload counter --faults none",
        quiet: REGISTER_ALONE,
    },
    shown_by(
        "--workload item --faults none",
        Bug::UpdateInHalves,
        "update-in-halves",
        "an update sets its attributes in two steps, visible to readers",
        &["torn-item", "phantom-value"],
    ),
    shown_by(
        "--workload scan --faults none",
        Bug::PageSkipsOne,
        "page-skips-one",
        "the first item of a continuation page is sometimes skipped",
        MISSED,
    ),
    Entry {
        bug: Bug::SilenceNotNoticed,
        name: "silence-not-noticed",
        about: "a node keeps using a half-open connection to a peer",
        stores: &["leader"],
        expect: &["not-recovered"],
        options: "--workload register --faults connection",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::AnswersMixedUp,
        name: "answers-mixed-up",
        about: "after a reconnect, a pending request receives another request's response",
        stores: &["leader"],
        expect: &["wrong-key", "phantom-value", "stale-image", "stale-read", "lost-write", "not-recovered"],
        options: "--workload register --faults connection",
        quiet: REGISTER_ALONE,
    },
];
