//! The planted bugs of global tables.

use super::{Bug, Entry, REGISTER_ALONE};

pub(super) const BUGS: &[Entry] = &[
    Entry {
        bug: Bug::ReplicationCursorSkips,
        name: "replication-cursor-skips",
        about: "a new leader resumes replication at the end of its log, so unsent writes never reach other regions",
        stores: &["leader"],
        expect: &["regions-diverged", "replicated-write-lost", "replicated-delete-undone"],
        options: "--workload global-table --nodes 1 --faults region,region-partition --fault-window 1s",
        quiet: "--workload global-table --nodes 1 --faults none",
    },
    Entry {
        bug: Bug::RegionsBreakTiesDifferently,
        name: "regions-break-ties-differently",
        about: "conflicts are decided by whole seconds, and in a tie each region keeps its own write",
        stores: &["leader"],
        expect: &["regions-diverged"],
        options: "--workload global-table --nodes 1 --faults region-delay,region-partition",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::RegionTombstoneDropped,
        name: "region-tombstone-dropped",
        about: "a region forgets a deletion at once, so an older write that arrives late brings the item back",
        stores: &["leader"],
        expect: &["replicated-delete-undone", "regions-diverged", "replicated-write-lost", "stale-read"],
        options: "--workload global-table --nodes 1 --faults region-delay,region-partition",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::OldWriteEchoes,
        name: "old-write-echoes",
        about: "a region sends a write that it received back as a new one, which overwrites the next",
        stores: &["leader"],
        expect: &["replicated-write-lost", "replicated-delete-undone", "stale-read", "regions-diverged"],
        options: "--workload global-table --nodes 1 --faults region-delay,region-partition",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::StrongReadStaysLocal,
        name: "strong-read-stays-local",
        about: "a strongly consistent global table serves strong reads from one region alone",
        stores: &["leader"],
        expect: &["stale-read", "lost-write", "resurrected", "nonlinearizable"],
        options: "--workload global-table-strong --nodes 1 --faults region-delay,region-partition",
        quiet: REGISTER_ALONE,
    },
];
