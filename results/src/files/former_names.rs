//! Reads a stored run's `--allow` and `--expect`, which may name a defect of DynamoDB's API by a *former name*: the general
//! anomaly as which it was reported, such as `stale-read` for `missing-index-entry`.
//!
//! The options do not match by former names. So that checking a run again keeps its verdict, the specific name is added where the
//! run's results show that it accepted the defect.

use growler_checker::anomaly::dynamodb::{
    DUPLICATE_STREAM_RECORD, LOST_STREAM_RECORD, MISSING_INDEX_ENTRY, ORPHANED_INDEX_ENTRY,
    PHANTOM_INDEX_ENTRY, PHANTOM_STREAM_RECORD, REORDERED_STREAM_RECORD, REPEATED_ITEM, STALE_INDEX_ENTRY,
    TOKEN_MISMATCH_ACCEPTED, WRONG_ATTRIBUTES, WRONG_KEY, WRONG_STREAM_RECORD, WRONG_TTL,
};
use growler_checker::anomaly::{
    ABORTED_READ, DUPLICATE_ELEMENT, FUTURE_READ, G_SINGLE, G0, INCOMPATIBLE_ORDER, LOST_UPDATE, LOST_WRITE,
    PHANTOM_VALUE, RESURRECTED, STALE_READ, admits,
};

use super::contents::RecordedRun;
use super::test_file::TestFile;
use crate::verdict::{Expectations, Results};

/// Each anomaly that has former names, with those names.
const FORMER_NAMES: [(&str, &[&str]); 14] = [
    (MISSING_INDEX_ENTRY, &[STALE_READ, LOST_WRITE]),
    (ORPHANED_INDEX_ENTRY, &[STALE_READ, LOST_WRITE, RESURRECTED, PHANTOM_VALUE]),
    (STALE_INDEX_ENTRY, &[STALE_READ, LOST_WRITE]),
    (PHANTOM_INDEX_ENTRY, &[PHANTOM_VALUE, ABORTED_READ, FUTURE_READ]),
    (WRONG_TTL, &[LOST_WRITE, LOST_UPDATE, STALE_READ]),
    (WRONG_KEY, &[PHANTOM_VALUE]),
    (WRONG_ATTRIBUTES, &[PHANTOM_VALUE]),
    (REPEATED_ITEM, &[DUPLICATE_ELEMENT]),
    (LOST_STREAM_RECORD, &[PHANTOM_VALUE, G0[2], G_SINGLE[2], INCOMPATIBLE_ORDER]),
    (DUPLICATE_STREAM_RECORD, &[PHANTOM_VALUE, DUPLICATE_ELEMENT]),
    (REORDERED_STREAM_RECORD, &[PHANTOM_VALUE, G0[2], G_SINGLE[2], INCOMPATIBLE_ORDER]),
    (PHANTOM_STREAM_RECORD, &[PHANTOM_VALUE, ABORTED_READ, FUTURE_READ]),
    (WRONG_STREAM_RECORD, &[PHANTOM_VALUE]),
    (TOKEN_MISMATCH_ACCEPTED, &[DUPLICATE_ELEMENT, G0[2], G_SINGLE[2]]),
];

/// The `--allow` and `--expect` of the run that stored `test` and `results`, in today's names.
#[must_use]
pub fn recorded_expectations(test: &TestFile, results: &Results) -> Expectations {
    let Expectations { allow, expect } = test.expectations();
    Expectations { allow: with_specific_names(allow, results), expect: with_specific_names(expect, results) }
}

fn with_specific_names(mut names: Vec<String>, results: &Results) -> Vec<String> {
    let found = || results.findings_of_all_checks().map(|finding| finding.anomaly.kind.as_str());
    let accepted = |specific: &str, name: &str| {
        if found().any(|kind| kind == specific) {
            results.allowed.iter().any(|allowed| allowed == specific)
        } else {
            found().any(|kind| admits(name, kind))
        }
    };
    for (specific, formers) in FORMER_NAMES {
        let stands_for =
            |name: &String| formers.iter().any(|former| admits(name, former)) && accepted(specific, name);
        if names.iter().any(stands_for) {
            names.push(specific.to_owned());
        }
    }
    names
}

impl RecordedRun {
    /// The run's `--allow` and `--expect`, in today's names. Without readable results there is no verdict to keep, so they are as
    /// the run recorded them.
    #[must_use]
    pub fn expectations(&self) -> Expectations {
        let recorded = self.test.expectations();
        if recorded == Expectations::default() {
            return recorded;
        }
        let results = self.folder.read_json(&self.folder.results_json()).ok().flatten();
        results.map_or(recorded, |results| recorded_expectations(&self.test, &results))
    }
}
