//! Anomalies of global tables.

use crate::anomaly::descriptor::anomalies;

const LAST_WRITER_WINS: &str =
    "In a global table the last writer wins: a write is replaced only by a later or conflicting one.";

anomalies! {
    GLOBAL_TABLE_VIOLATED = "global-table-violated",
        about: "the regions of a global table contradict last-writer-wins replication",
        parent: None, severity: Inconsistent, cause: Inferred(Replication), outdated: false,
        script: Replay, expected: None;
    REGIONS_DIVERGED = "regions-diverged",
        about: "regions still disagree on an item after the writes stopped and the deadline passed",
        parent: Some(GLOBAL_TABLE_VIOLATED), severity: Corrupt, cause: Inferred(Replication), outdated: false,
        script: Replay,
        expected: Some("Once writes stop, all replicas of a global table converge to the same item.");
    REPLICATED_WRITE_LOST = "replicated-write-lost",
        about: "a region lost a write without a conflict: it went back to an older state, or never got the last \
            write of the only region that writes the item",
        parent: Some(GLOBAL_TABLE_VIOLATED), severity: Lost, cause: Inferred(Replication), outdated: false,
        script: Replay, expected: Some(LAST_WRITER_WINS);
    REPLICATED_DELETE_UNDONE = "replicated-delete-undone",
        about: "a region shows a value again that a delete had superseded",
        parent: Some(GLOBAL_TABLE_VIOLATED), severity: Corrupt, cause: Inferred(Replication), outdated: false,
        script: Replay, expected: Some(LAST_WRITER_WINS);
}
