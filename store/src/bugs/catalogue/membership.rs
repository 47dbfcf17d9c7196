//! The planted bugs of membership.

use super::{Bug, Entry, REGISTER_ALONE};

const MEMBERSHIP: &str =
    "--workload register --faults membership --nodes 3 --spare-nodes 4 --zones 3 --set partitions=6";

/// What registers show when one replica has missed writes.
const DIVERGED: &[&str] =
    &["stale-read", "lost-write", "lost-update", "resurrected", "double-apply", "nonlinearizable"];

pub(super) const BUGS: &[Entry] = &[
    Entry {
        bug: Bug::ZonesIgnored,
        name: "zones-ignored",
        about: "rebalancing ignores zones, so two replicas of a partition end up in one",
        stores: &["leader"],
        expect: &["misplaced-replica"],
        options: MEMBERSHIP,
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::ReplicaNotReplaced,
        name: "replica-not-replaced",
        about: "the replicas of a node that leaves or loses its disk are dropped, and never rebuilt",
        stores: &["leader"],
        expect: &["under-replicated"],
        options: "--workload register --faults replace",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::RemovedReplicaReads,
        name: "removed-replica-reads",
        about: "a node keeps a replica that was moved away, and serves strong reads from it",
        stores: &["leader"],
        expect: DIVERGED,
        options: MEMBERSHIP,
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::CatchUpSkipped,
        name: "catch-up-skipped",
        about: "a new replica acknowledges the writes that it is sent during its move, but does not store them",
        stores: &["leader"],
        expect: DIVERGED,
        options: MEMBERSHIP,
        quiet: REGISTER_ALONE,
    },
];
