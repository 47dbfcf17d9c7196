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
use crate::verdict::{Expectations, Results, Verdict};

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
    let recorded = test.expectations();
    let Expectations { allow, expect } = recorded.clone();
    Expectations {
        allow: with_specific_names(allow, &recorded, results),
        expect: with_specific_names(expect, &recorded, results),
    }
}

fn with_specific_names(mut names: Vec<String>, recorded: &Expectations, results: &Results) -> Vec<String> {
    let found = || results.findings_of_all_checks().map(|finding| finding.anomaly.kind.as_str());
    let accepted = |specific: &str, name: &str| {
        match results.findings_of_all_checks().find(|finding| finding.name() == specific) {
            // If another option or the baseline accepted it, only a pass shows that the former name matched too.
            Some(finding) if recorded.permit_finding(finding) => results.verdict == Verdict::Pass,
            Some(_) => results.allowed.iter().any(|allowed| allowed == specific),
            None => found().any(|kind| admits(name, kind)),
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

#[cfg(test)]
mod tests {
    use growler_checker::finding::{Facts, Finding};
    use growler_checker::verdict::Anomaly;

    use super::*;
    use crate::judge::tests::Input;
    use crate::verdict::findings::run_report;

    #[test]
    fn an_expected_anomaly_that_was_missing_stays_missing() {
        let options = serde_json::json!({"allow": [MISSING_INDEX_ENTRY], "expect": [STALE_READ]});
        let test = TestFile { options: options.as_object().cloned().unwrap(), ..TestFile::default() };
        let mut input = Input::default();
        let finding = Finding::of(Anomaly::claim(MISSING_INDEX_ENTRY, &[]), Facts::Unstated);
        input.checked.evaluation.add_report("index", run_report([finding]));
        input.checked.expectations = test.expectations();
        assert_eq!(recorded_expectations(&test, &input.results()), test.expectations());
    }
}
