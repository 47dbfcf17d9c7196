//! The planted bugs in the semantics of requests. Each is of a kind that DynamoDB emulators have had.

use super::{Bug, Entry, REGISTER_ALONE};

const API_ALONE: &str = "--workload api --faults none";

/// A bug that one client sees, given the right request.
const fn of_one_client(bug: Bug, name: &'static str, about: &'static str) -> Entry {
    let expect = &["api-mismatch"];
    Entry { bug, name, about, stores: &["leader"], expect, options: API_ALONE, quiet: REGISTER_ALONE }
}

pub(super) const BUGS: &[Entry] = &[
    // floci-io/floci#798
    of_one_client(
        Bug::UpdateReadsOwnWrites,
        "update-reads-own-writes",
        "the operands of a SET action see the actions before it, so `SET a = b, b = a` does not swap",
    ),
    // getmoto/moto#1289
    of_one_client(
        Bug::ParenthesesIgnored,
        "parentheses-ignored",
        "a write's condition loses its parentheses, so `(a OR b) AND c` means `a OR (b AND c)`",
    ),
    // getmoto/moto#3909
    of_one_client(
        Bug::FilterBeforeLimit,
        "filter-before-limit",
        "the Limit of a Query or Scan counts the items that match the filter, not those that were read",
    ),
    // getmoto/moto#2760
    of_one_client(
        Bug::NegativeKeysReversed,
        "negative-keys-reversed",
        "a Query of a table orders negative sort keys by their magnitude, so -1 comes before -2",
    ),
    // floci-io/floci#572
    Entry {
        bug: Bug::NestedUpdateNotAtomic,
        name: "nested-update-not-atomic",
        about: "an update of a nested path is a non-atomic read-modify-write, and undoes concurrent writes",
        stores: &["leader"],
        expect: &["nonlinearizable"],
        options: "--workload api-concurrent --faults none",
        quiet: API_ALONE,
    },
    // What is stored does not survive deserialization, as in floci-io/floci#2415.
    Entry {
        bug: Bug::SetsReplayedAsLists,
        name: "sets-replayed-as-lists",
        about: "a restarted node recovers the sets in its log as lists",
        stores: &["leader"],
        expect: &["api-mismatch"],
        options: "--workload api --faults kill",
        quiet: API_ALONE,
    },
];
