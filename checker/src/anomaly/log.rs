//! Anomalies of append-only logs.

use super::descriptor::anomalies;

const ONE_OFFSET: &str = "Each acknowledged append has one offset of its own, and keeps it.";
const CONTIGUOUS_POLLS: &str =
    "A poll returns consecutive records in order, from the first one at or after the requested offset.";

anomalies! {
    LOG_VIOLATED = "log-violated",
        about: "no single append-only log explains the responses",
        parent: None, severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted, expected: None;
    LOST_RECORD = "lost-record",
        about: "an acknowledged or polled record disappeared from a log: a final poll or two later polls missed it, \
            and no poll returned it again",
        parent: Some(LOG_VIOLATED), severity: Lost, cause: Certain(Other), outdated: false,
        script: Permitted, expected: Some(ONE_OFFSET);
    SKIPPED_RECORD = "skipped-record",
        about: "a poll passed over a record of a log; the record is not known to be lost",
        parent: Some(LOG_VIOLATED), severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted, expected: Some(CONTIGUOUS_POLLS);
    DUPLICATE_RECORD = "duplicate-record",
        about: "a log delivered one append twice: at two offsets, or twice in one poll",
        parent: Some(LOG_VIOLATED), severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted, expected: Some(ONE_OFFSET);
    REORDERED_RECORD = "reordered-record",
        about: "the records of a log are out of order: a poll's offsets decrease, or an append got a lower offset \
            than a record that was acknowledged or polled before it began",
        parent: Some(LOG_VIOLATED), severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted,
        expected: Some("A log grows only at its end, and a poll returns records in the order of their offsets.");
    CONFLICTING_OFFSETS = "conflicting-offsets",
        about: "responses disagree about a log's offsets: one offset has two records, or a record moved to another \
            offset",
        parent: Some(LOG_VIOLATED), severity: Corrupt, cause: Certain(Other), outdated: false,
        script: Permitted, expected: Some(ONE_OFFSET);
    REWOUND_POLL = "rewound-poll",
        about: "a poll returned a record from before the requested offset",
        parent: Some(LOG_VIOLATED), severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted, expected: Some(CONTIGUOUS_POLLS);
}
