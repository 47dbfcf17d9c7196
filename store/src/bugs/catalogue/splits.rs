//! The planted bugs of splits.

use super::{Bug, Entry, REGISTER_ALONE};

pub(super) const BUGS: &[Entry] = &[
    Entry {
        bug: Bug::SplitLosesWrites,
        name: "split-loses-writes",
        about: "a sealed partition acknowledges writes that its children never receive",
        stores: &["leader"],
        expect: &["lost-write", "lost-update", "stale-read", "stale-image", "resurrected", "nonlinearizable"],
        options: "--workload register --faults split",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::SplitForgetsTokens,
        name: "split-forgets-tokens",
        about: "the children of a split do not inherit ClientRequestTokens, so retries commit again",
        stores: &["leader"],
        expect: &["token-applied-twice", "duplicate-element"],
        options: "--workload list-append --faults split",
        quiet: "--workload list-append --faults none",
    },
    Entry {
        bug: Bug::SplitDropsIndexUpdates,
        name: "split-drops-index-updates",
        about: "a splitting partition stops sending global index updates, and the rest are lost",
        stores: &["leader"],
        expect: &["missing-index-entry", "orphaned-index-entry", "stale-index-entry"],
        options: "--workload index --faults split --fault-window 300ms --ops-per-key 20",
        quiet: "--workload index --faults none",
    },
    Entry {
        bug: Bug::SplitTruncatesShard,
        name: "split-truncates-shard",
        about: "a split ends the parent's shard before consumers have read its last records",
        stores: &["leader"],
        expect: &["lost-stream-record", "phantom-value", "nonserializable"],
        options: "--workload stream --faults split",
        quiet: "--workload stream --faults none",
    },
];
