//! The planted bugs of ring changes. They show with one replica per key, where no other copy hides the loss.

use super::{Bug, Entry};

const CHANGING: &str = "--workload set --spare-nodes 2 --faults membership --set n=1 --set w=1";

const STEADY: &str = "--workload set --faults none";

pub(super) const BUGS: &[Entry] = &[
    Entry {
        bug: Bug::RangeDroppedEarly,
        name: "range-dropped-early",
        about: "when the ring changes, a range's old owner drops it before the new owner has copied it",
        stores: &["quorum"],
        expect: &["lost-element"],
        options: CHANGING,
        quiet: STEADY,
    },
    Entry {
        bug: Bug::LeavesBeforeHandoff,
        name: "leaves-before-handoff",
        about: "a leaving node reports that it has left before it has handed over its ranges and hints",
        stores: &["quorum"],
        expect: &["lost-element"],
        options: CHANGING,
        quiet: STEADY,
    },
];
