//! The bugs of the leader style, and those that both styles have.

use super::{Bug, BugInfo, REGISTER_ALONE};

/// A bug of what registers know nothing of, and another workload shows.
const fn shown_by(
    options: &'static [&'static str],
    bug: Bug,
    name: &'static str,
    about: &'static str,
    expect: &'static [&'static str],
) -> BugInfo {
    BugInfo { bug, name, about, stores: &["leader"], expect, options, quiet: REGISTER_ALONE }
}

/// A bug of transactions that the bank shows without faults.
const fn of_the_bank(
    bug: Bug,
    name: &'static str,
    about: &'static str,
    expect: &'static [&'static str],
) -> BugInfo {
    // No transactions are there with registers.
    BugInfo { bug, name, about, stores: &["leader"], expect, options: BANK_ALONE, quiet: REGISTER_ALONE }
}

const LISTS_ALONE: &[&str] = &["--workload", "list-append", "--faults", "none"];
const BANK_ALONE: &[&str] = &["--workload", "bank", "--faults", "none"];
const INDEX_ALONE: &[&str] = &["--workload", "index", "--faults", "none"];

/// What an index shows that is not as the table.
const OF_INDEXES: &[&str] = &["stale-read", "phantom-value", "resurrected", "lost-write", "nonlinearizable"];
/// What a read shows that leaves an item out.
const MISSED: &[&str] = &["stale-read", "lost-write", "lost-update", "nonlinearizable"];

pub(super) const BUGS: &[BugInfo] = &[
    BugInfo {
        bug: Bug::AckBeforeQuorum,
        name: "ack-before-quorum",
        about: "a leader that does not hear its followers acknowledges writes that no other node has",
        stores: &["leader"],
        expect: &["lost-write", "lost-update", "resurrected", "double-apply", "stale-read"],
        options: &["--workload", "register", "--faults", "partition", "--set", "partitions=1"],
        quiet: REGISTER_ALONE,
    },
    BugInfo {
        bug: Bug::StaleLeaderRead,
        name: "stale-leader-read",
        about: "a node that believes to be leader answers strong reads without asking a quorum",
        stores: &["leader"],
        expect: &["stale-read"],
        options: &["--workload", "register", "--faults", "partition", "--set", "partitions=1"],
        quiet: REGISTER_ALONE,
    },
    BugInfo {
        bug: Bug::NoFsync,
        name: "no-fsync",
        about: "a write is acknowledged before the disk has it: a power loss takes it away",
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
        options: &["--workload", "register", "--faults", "kill"],
        quiet: REGISTER_ALONE,
    },
    BugInfo {
        bug: Bug::NoReplay,
        name: "no-replay",
        about: "a restarted node keeps its tables as of the last checkpoint and never replays the log after it",
        stores: &["leader"],
        expect: &["lost-write", "lost-update", "resurrected", "stale-read", "nonlinearizable"],
        options: &["--workload", "register", "--faults", "kill"],
        quiet: REGISTER_ALONE,
    },
    BugInfo {
        bug: Bug::ConditionIgnored,
        name: "condition-ignored",
        about: "now and then a conditional write takes place although its condition does not hold",
        stores: &["leader"],
        expect: &["condition-held-though-it-failed", "phantom-value"],
        options: &["--workload", "cas-register", "--faults", "none"],
        // Nothing is conditional there.
        quiet: REGISTER_ALONE,
    },
    BugInfo {
        bug: Bug::SplitBrain,
        name: "split-brain",
        about: "a leader that is cut off goes on answering reads and writes by itself",
        stores: &["leader"],
        expect: &[
            "lost-write",
            "lost-update",
            "stale-read",
            "resurrected",
            "double-apply",
            "nonlinearizable",
        ],
        options: &["--workload", "register", "--faults", "partition"],
        quiet: REGISTER_ALONE,
    },
    BugInfo {
        bug: Bug::LeaseOnWallClock,
        name: "lease-on-wall-clock",
        about: "the leader's lease is measured on the wall clock: a jump back while cut off revives it",
        stores: &["leader"],
        expect: &["stale-read"],
        options: &[
            "--workload",
            "register",
            "--faults",
            "partition,clock",
            "--set",
            "reads=lease",
            "--set",
            "partitions=1",
            "--timeout",
            "300ms",
        ],
        quiet: &[
            "--workload",
            "register",
            "--faults",
            "none",
            "--set",
            "reads=lease",
            "--set",
            "partitions=1",
            "--timeout",
            "300ms",
        ],
    },
    BugInfo {
        bug: Bug::DeletedComesBack,
        name: "deleted-comes-back",
        about: "now and then a deleted item is back a little later, as if its tombstone were dropped too soon",
        stores: &["leader"],
        expect: &["resurrected", "lost-update", "lost-write", "stale-read", "nonlinearizable"],
        options: &["--workload", "register", "--faults", "none"],
        // Nothing is deleted there.
        quiet: &["--workload", "set", "--faults", "none"],
    },
    BugInfo {
        bug: Bug::DecidedEarly,
        name: "decided-early",
        about: "one conditional write in fifty is decided before it is proposed, and applied unchecked: it races with \
                whatever is proposed at the same time",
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
        options: &["--workload", "cas-register", "--faults", "none"],
        // Nothing is conditional there.
        quiet: REGISTER_ALONE,
    },
    BugInfo {
        bug: Bug::ImageReadApart,
        name: "image-read-apart",
        about: "the old item that an unconditional write returns is read just before the write, and not with it",
        stores: &["leader"],
        expect: &["stale-image"],
        options: REGISTER_ALONE,
        // No old item is asked for there.
        quiet: &["--workload", "set", "--faults", "none"],
    },
    shown_by(
        INDEX_ALONE,
        Bug::LocalIndexApart,
        "local-index-apart",
        "an item's entries in local indexes are written with the next change of the table, not with the item",
        OF_INDEXES,
    ),
    BugInfo {
        quiet: INDEX_ALONE,
        ..shown_by(
            &["--workload", "index", "--faults", "kill"],
            Bug::IndexForgetsOnFailover,
            "index-forgets-on-failover",
            "who comes to lead a partition feeds global indexes from then on: what his predecessor had not sent yet is lost",
            OF_INDEXES,
        )
    },
    shown_by(
        INDEX_ALONE,
        Bug::IndexEntryStays,
        "index-entry-stays",
        "now and then an entry of a global index stays although its item went or has another key there",
        OF_INDEXES,
    ),
    shown_by(
        INDEX_ALONE,
        Bug::IndexOvertaken,
        "index-overtaken",
        "a message to a global index that was sent twice, and comes late, puts an older entry in the place of a newer one",
        OF_INDEXES,
    ),
    shown_by(
        &["--workload", "stream", "--faults", "none"],
        Bug::StreamRecordLost,
        "stream-record-lost",
        "now and then a change of an item is missing in the stream",
        &["phantom-value", "nonserializable"],
    ),
    shown_by(
        &["--workload", "ttl", "--faults", "none"],
        Bug::ExpiresRenewed,
        "expires-renewed",
        "an item whose time was over when it was looked at is removed later, though it was given more time",
        &["lost-write", "lost-update", "stale-read", "stale-image", "nonlinearizable"],
    ),
    of_the_bank(
        Bug::TornTransaction,
        "torn-transaction",
        "now and then a partition lets go of the items of a transaction that took place, and leaves them as they were",
        &["wrong-total", "money-lost", "money-created", "lost-write", "stale-read", "torn-read"],
    ),
    of_the_bank(
        Bug::TornRead,
        "torn-read",
        "a transaction that reads looks at each item once, whoever changes them meanwhile",
        &["torn-read", "wrong-total"],
    ),
    BugInfo {
        bug: Bug::PresumedCancelled,
        name: "presumed-cancelled",
        about: "who comes to lead a partition takes the transactions that he finds unfinished for cancelled, and does not ask whether they took place",
        stores: &["leader"],
        expect: &["wrong-total", "money-lost", "money-created", "lost-write", "stale-read", "torn-read"],
        options: &["--workload", "bank", "--faults", "kill"],
        quiet: BANK_ALONE,
    },
    of_the_bank(
        Bug::TransactionRepeated,
        "transaction-repeated",
        "a transaction that took place takes place in a partition once more when the message comes twice",
        &["wrong-total", "money-created", "money-lost", "lost-write", "stale-read", "torn-read"],
    ),
    BugInfo {
        bug: Bug::CheckNotHeld,
        name: "check-not-held",
        about: "an item that a transaction only checks is not held until it ends: somebody else may change it meanwhile",
        stores: &["leader"],
        expect: &["nonserializable"],
        options: LISTS_ALONE,
        quiet: BANK_ALONE,
    },
    of_the_bank(
        Bug::CancelledLeaves,
        "cancelled-leaves-write",
        "now and then a partition makes the changes of a transaction that was cancelled",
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
    BugInfo {
        bug: Bug::TokenLostOnFailover,
        name: "token-lost-on-failover",
        about: "who comes to lead a partition does not know the tokens of transactions before his time: sent again, they take place again",
        stores: &["leader"],
        expect: &["duplicate-element"],
        options: &["--workload", "list-append", "--faults", "restart"],
        quiet: LISTS_ALONE,
    },
    BugInfo {
        bug: Bug::TokenSeenLate,
        name: "token-seen-late",
        about: "a transaction's token is not known until some time after it took place: sent twice at once, it takes place twice",
        stores: &["leader"],
        expect: &["duplicate-element"],
        options: LISTS_ALONE,
        quiet: BANK_ALONE,
    },
    of_the_bank(
        Bug::OldAfterCommit,
        "old-after-commit",
        "a transaction is acknowledged when it is decided, and some partitions show the items as they were for a while",
        &["stale-read"],
    ),
    shown_by(
        &["--workload", "batch", "--faults", "none", "--set", "capacity=50"],
        Bug::ThrottledApplied,
        "throttled-applied",
        "a write that is refused for want of capacity takes place all the same",
        &["aborted-read", "lost-write", "lost-update", "stale-read", "nonlinearizable"],
    ),
    BugInfo {
        bug: Bug::AddNotAtomic,
        name: "add-not-atomic",
        about: "an update is worked out from the item as it is, and put in its place later: of two at once one is lost",
        stores: &["leader"],
        expect: &["nonlinearizable"],
        options: &["--workload", "counter", "--faults", "none"],
        quiet: REGISTER_ALONE,
    },
    shown_by(
        &["--workload", "item", "--faults", "none"],
        Bug::UpdateInHalves,
        "update-in-halves",
        "the attributes that an update sets come in two steps, and readers see the item in between",
        &["phantom-value"],
    ),
    shown_by(
        &["--workload", "scan", "--faults", "none"],
        Bug::PageSkipsOne,
        "page-skips-one",
        "now and then the first item of a page that goes on after another one is left out",
        MISSED,
    ),
    BugInfo {
        bug: Bug::SilenceNotNoticed,
        name: "silence-not-noticed",
        about: "a node goes on with a connection to another one on which nothing has been heard for long",
        stores: &["leader"],
        expect: &["not-recovered"],
        options: &["--workload", "register", "--faults", "connection"],
        quiet: REGISTER_ALONE,
    },
    BugInfo {
        bug: Bug::AnswersMixedUp,
        name: "answers-mixed-up",
        about: "who waits for another node's answer when the connection breaks takes one that comes on the next connection to somebody else",
        stores: &["leader"],
        expect: &["phantom-value", "stale-image", "stale-read", "lost-write", "not-recovered"],
        options: &["--workload", "register", "--faults", "connection"],
        quiet: REGISTER_ALONE,
    },
];
