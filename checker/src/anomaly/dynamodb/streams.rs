//! Anomalies of streams.

use crate::anomaly::descriptor::anomalies;

const ONE_RECORD_PER_CHANGE: &str =
    "A stream has exactly one record for each change of an item, in the order of that item's changes.";

anomalies! {
    STREAM_VIOLATED = "stream-violated",
        about: "a stream contradicts the writes to its table",
        parent: None, severity: Inconsistent, cause: Inferred(Streams), outdated: false,
        script: Replay, expected: None;
    LOST_STREAM_RECORD = "lost-stream-record",
        about: "a stream never delivered a change that was applied",
        parent: Some(STREAM_VIOLATED), severity: Lost, cause: Inferred(Streams), outdated: false,
        script: Replay,
        expected: Some(ONE_RECORD_PER_CHANGE);
    DUPLICATE_STREAM_RECORD = "duplicate-stream-record",
        about: "a stream delivered the same change twice",
        parent: Some(STREAM_VIOLATED), severity: Inconsistent, cause: Certain(Streams), outdated: false,
        script: Replay, expected: Some(ONE_RECORD_PER_CHANGE);
    REORDERED_STREAM_RECORD = "reordered-stream-record",
        about: "a stream delivered the changes of an item out of order",
        parent: Some(STREAM_VIOLATED), severity: Inconsistent, cause: Certain(Streams), outdated: false,
        script: Replay,
        expected: Some(ONE_RECORD_PER_CHANGE);
    PHANTOM_STREAM_RECORD = "phantom-stream-record",
        about: "a stream delivered a change that no write made",
        parent: Some(STREAM_VIOLATED), severity: Inconsistent, cause: Inferred(Streams), outdated: false,
        script: Replay, expected: Some(ONE_RECORD_PER_CHANGE);
    WRONG_STREAM_RECORD = "wrong-stream-record",
        about: "a stream record has the wrong eventName or OldImage",
        parent: Some(STREAM_VIOLATED), severity: Inconsistent, cause: Inferred(Streams), outdated: false,
        script: Replay,
        expected: Some("A stream record's eventName, Keys, OldImage and NewImage describe the change.");
}
