//! The planted bugs of restores.

use super::{Bug, Entry, REGISTER_ALONE};

const RESTORES: &str = "--workload restore --faults none";

pub(super) const BUGS: &[Entry] = &[
    Entry {
        bug: Bug::RestoreMissesTail,
        name: "restore-misses-tail",
        about: "a point-in-time restore stops at the last whole segment of the log before the requested time",
        stores: &["leader"],
        expect: &["restore-missing-write"],
        options: RESTORES,
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::RestoreTearsTransaction,
        name: "restore-tears-transaction",
        about: "a point-in-time restore cuts each partition at a slightly different time",
        stores: &["leader"],
        expect: &["restore-torn-transaction"],
        options: RESTORES,
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::RestoreSkipsIndex,
        name: "restore-skips-index",
        about: "a restore leaves some items out of global indexes",
        stores: &["leader"],
        expect: &["restore-index-mismatch"],
        options: RESTORES,
        quiet: REGISTER_ALONE,
    },
];
