//! The bugs of the quorum mode.

use super::{Bug, Entry, REGISTER_ALONE};

/// Turns off anti-entropy and read repair, which would repair the damage.
const HINTS_ALONE: &str =
    "--workload register --faults partition --set anti-entropy=off --set read-repair=off";

const REGISTER_LWW: &str = "--workload register --faults none --set resolve=lww";

pub(super) const BUGS: &[Entry] = &[
    Entry {
        bug: Bug::HintDropped,
        name: "hint-dropped",
        about: "a fallback node acknowledges a write without storing a hint",
        stores: &["quorum"],
        expect: &["diverged", "unresolved-siblings"],
        options: HINTS_ALONE,
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::HintToWrongNode,
        name: "hint-to-wrong-node",
        about: "hints are delivered to the wrong node and then dropped",
        stores: &["quorum"],
        expect: &["diverged", "unresolved-siblings"],
        options: HINTS_ALONE,
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::ReadRepairOverwrites,
        name: "read-repair-overwrites",
        about: "read repair overwrites a replica's newer row",
        stores: &["quorum"],
        expect: &[
            "diverged",
            "lost-write",
            "sibling-lost",
            "false-conflict",
            "unresolved-siblings",
            "resurrected",
        ],
        options: "--workload register --faults none --set anti-entropy=off",
        quiet: "--workload register --faults none --set anti-entropy=off --set read-repair=off",
    },
    Entry {
        bug: Bug::PlainVersionVectors,
        name: "plain-version-vectors",
        about: "plain version vectors lose a concurrent write: of two writes with the same context through \
             one node, the first is lost",
        stores: &["quorum"],
        expect: &["sibling-lost", "lost-write"],
        options: "--workload cart --faults none",
        // Last-writer-wins does not use the vectors.
        quiet: REGISTER_LWW,
    },
    Entry {
        bug: Bug::VectorPrunedEarly,
        name: "vector-pruned-early",
        about: "a write's version vector is truncated to two entries; versions covered by the other entries \
             count as unseen",
        stores: &["quorum"],
        expect: &["false-conflict", "resurrected", "unresolved-siblings", "lost-write", "sibling-lost"],
        options: "--workload register --faults none",
        quiet: REGISTER_LWW,
    },
    Entry {
        bug: Bug::SiblingsCollapsed,
        name: "siblings-collapsed",
        about: "only the latest concurrent version is kept, despite resolve=siblings",
        stores: &["quorum"],
        expect: &["sibling-lost", "lost-write"],
        options: "--workload register --faults none",
        // Last-writer-wins keeps only the latest version anyway.
        quiet: REGISTER_LWW,
    },
    Entry {
        bug: Bug::TombstoneCollectedEarly,
        name: "tombstone-collected-early",
        about: "tombstones are collected while a replica is down; that replica may still hold the item",
        stores: &["quorum"],
        expect: &["diverged", "resurrected"],
        options: FORGOTTEN,
        quiet: "--workload lww --faults none",
    },
    Entry {
        bug: Bug::MerkleRangeSkipped,
        name: "merkle-range-skipped",
        about: "the last quarter of every Merkle tree is never compared",
        stores: &["quorum"],
        expect: &["diverged", "unresolved-siblings"],
        options: "--workload register --faults partition --set quorum=strict --set hints=off --set read-repair=off",
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::DuplicatesCounted,
        name: "duplicates-counted",
        about: "a coordinator that stores a hint counts twice towards W",
        stores: &["quorum"],
        expect: &["read-your-writes-violated"],
        options: W_OF_A_SESSION,
        quiet: W_OF_A_SESSION_QUIET,
    },
    Entry {
        bug: Bug::AcknowledgedBeforeW,
        name: "acknowledged-before-w",
        about: "a write is acknowledged before it is replicated",
        stores: &["quorum"],
        expect: &["read-your-writes-violated"],
        options: "--workload session --faults none --set quorum=strict --set r=2 --promise sessions \
            --allow monotonic-reads-violated --allow monotonic-writes-violated \
            --allow writes-follow-reads-violated",
        // The write still reaches every replica.
        quiet: "--workload session --faults none --set quorum=strict --set r=2",
    },
    Entry {
        bug: Bug::NeverHandsBack,
        name: "never-hands-back",
        about: "a fallback node never delivers its hints",
        stores: &["quorum"],
        expect: &["diverged", "unresolved-siblings", "lost-write"],
        options: HINTS_ALONE,
        quiet: REGISTER_ALONE,
    },
    Entry {
        bug: Bug::NodeBeforeTime,
        name: "node-before-time",
        about: "last-writer-wins compares node names instead of timestamps",
        stores: &["quorum"],
        expect: &["lost-against-lww", "lost-write", "resurrected", "diverged"],
        options: "--workload lww --faults none --set resolve=lww",
        // With siblings, no version has to win.
        quiet: "--workload lww --faults none",
    },
    Entry {
        bug: Bug::TrustsItsClock,
        name: "trusts-its-clock",
        about: "a write may get a lower timestamp than the version it replaces; it always takes its \
             coordinator's time",
        stores: &["quorum"],
        expect: &["lost-against-lww", "resurrected"],
        options: "--workload lww --faults clock --set resolve=lww",
        quiet: "--workload lww --faults none --set resolve=lww",
    },
];

/// With R + W > N a client reads its own writes, unless fewer than W nodes have an acknowledged write. W = N, so that one
/// isolated replica is enough, and slow failure detection widens the window.
const W_OF_A_SESSION: &str = "--workload session --faults partition --set quorum=strict --set w=3 --set suspect-ms=2000 \
    --promise sessions --allow monotonic-reads-violated --allow writes-follow-reads-violated";
/// Where no hints are kept none can be counted.
const W_OF_A_SESSION_QUIET: &str = "--workload session --faults none --set quorum=strict --set w=3 --set hints=off --promise sessions \
    --allow monotonic-reads-violated --allow writes-follow-reads-violated";

/// Three nodes, so that any isolated node is a replica. Many short-lived keys, so that some are deleted during a partition.
/// Tombstones are collected quickly, and no fallback node or hint delays that. Anti-entropy repairs one ring partition at a
/// time, so few of them and a long recovery let it finish on a slow machine too.
const FORGOTTEN: &str = "--nodes 3 --workload lww --faults partition --keys 300 --ops-per-key 8 --recovery 30s \
    --set quorum=strict --set hints=off --set request-timeout-ms=400 --set suspect-ms=1000 \
    --set tombstones-ms=100 --set partitions=8";
