//! Anomalies of transactions, with Adya's names for dependency cycles.
//!
//! Each kind of cycle has four names: for data dependencies alone, and with session, per-item real-time or real-time order added.

use super::descriptor::anomalies;
use super::expected;

/// The four names for a cycle of write-write dependencies.
pub const G0: [&str; 4] = ["G0", "G0-process", "G0-key-realtime", "G0-realtime"];
/// The four names for a cycle of write-write and write-read dependencies.
pub(crate) const G1C: [&str; 4] = ["G1c", "G1c-process", "G1c-key-realtime", "G1c-realtime"];
/// The four names for a cycle with exactly one anti-dependency.
pub const G_SINGLE: [&str; 4] =
    ["G-single", "G-single-process", "G-single-key-realtime", "G-single-realtime"];
/// The four names for a cycle with several anti-dependencies, none of them adjacent.
pub(crate) const G_NONADJACENT: [&str; 4] =
    ["G-nonadjacent", "G-nonadjacent-process", "G-nonadjacent-key-realtime", "G-nonadjacent-realtime"];
/// The four names for a cycle with adjacent anti-dependencies.
pub(crate) const G2_ITEM: [&str; 4] = ["G2-item", "G2-item-process", "G2-item-key-realtime", "G2-item-realtime"];

/// Expands to the catalogue's four descriptors for one kind of cycle, one for each of its names.
macro_rules! cycles {
    ($names:ident, $cause:expr, $title:literal, $edges:literal) => {[
        cycle!($names[0], NONSERIALIZABLE, $cause, concat!($title, ": transactions form a cycle ", $edges)),
        cycles!($names[1] under "each client's session order", $cause, $title, $edges),
        cycles!($names[2] under "real-time order on each item", $cause, $title, $edges),
        cycles!($names[3] under "real-time order", $cause, $title, $edges),
    ]};
    ($names:ident[$at:literal] under $order:literal, $cause:expr, $title:literal, $edges:literal) => {
        cycle!($names[$at], $names[0], $cause, concat!(
            $title, " under ", $order, ": transactions form a cycle ", $edges, " once that order is included"
        ))
    };
}

macro_rules! cycle {
    ($name:expr, $parent:expr, $cause:expr, $about:expr) => {
        Descriptor {
            name: $name,
            about: $about,
            parent: Some($parent),
            severity: Inconsistent,
            cause: $cause,
            outdated: false,
            script: Replay,
            expected: Some(expected::SERIALIZABLE),
        }
    };
}

anomalies! {
    NONSERIALIZABLE = "nonserializable",
        about: "no serial order of the transactions explains their results",
        parent: None, severity: Inconsistent, cause: General(LostWrites), outdated: false,
        script: Replay, expected: Some(expected::SERIALIZABLE);
    ..cycles!(G0, General(LostWrites), "dirty write", "of write-write dependencies");
    ..cycles!(G1C, General(Reads), "circular information flow", "of write-read and write-write dependencies");
    FRACTURED_READ = "fractured-read",
        about: "a transaction observed only some of another transaction's writes",
        parent: Some(NONSERIALIZABLE), severity: Inconsistent, cause: Inferred(Atomicity), outdated: false,
        script: Replay, expected: Some(expected::SERIALIZABLE);
    ..cycles!(G_SINGLE, General(Reads), "read skew", "with exactly one anti-dependency (a read that missed a write)");
    ..cycles!(G_NONADJACENT, General(Reads), "long fork",
        "with non-adjacent anti-dependencies (reads that missed a write)");
    ..cycles!(G2_ITEM, General(Reads), "write skew", "with adjacent anti-dependencies (reads that missed a write)");
    INTERMEDIATE_READ = "intermediate-read",
        about: "a transaction read another's intermediate state: a value that the writer overwrote or appended to \
            before it committed (G1b)",
        parent: Some(NONSERIALIZABLE), severity: Inconsistent, cause: General(LostWrites), outdated: false,
        script: Replay, expected: Some(expected::SERIALIZABLE);
    INTERNAL = "internal",
        about: "a transaction's read missed its own earlier write",
        parent: Some(NONSERIALIZABLE), severity: Inconsistent, cause: General(LostWrites), outdated: false,
        script: Replay, expected: Some(expected::SERIALIZABLE);
    INCOMPATIBLE_ORDER = "incompatible-order",
        about: "reads disagree on the order of a list: two reads returned its elements in different orders, or one \
            transaction's appends were out of order",
        parent: Some(NONSERIALIZABLE), severity: Inconsistent, cause: General(LostWrites), outdated: false,
        script: Replay, expected: Some(expected::SERIALIZABLE);
}
