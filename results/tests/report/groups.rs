//! Findings are grouped by kind, or by incident.

use growler_checker::finding::{Facts, Finding};
use growler_checker::verdict::{Anomaly, Report, Validity};
use growler_results::Results;
use serde_json::json;

use super::{built, section, support};

/// Asserts that the page has these texts in this order, given three stale reads, and a lost write at operation `lost`.
fn assert_lists(lost: u64, order: &[&str]) {
    let out = tempfile::tempdir().unwrap();
    let run = support::run(out.path(), 3_000, true);
    let mut results: Results = run.read_json(&run.results_json()).unwrap().unwrap();
    let found = |kind: &str, ops: &[u64]| {
        let explanation = format!("{kind} of {} operations", ops.len());
        Finding::of(Anomaly { explanation, ..Anomaly::claim(kind, ops) }, Facts::Unstated)
    };
    let check = results.checks.get_mut("linearizable").unwrap();
    check.findings = vec![found("stale-read", &[0, 2, 4, 6]), found("lost-write", &[lost])];
    check.findings.extend([found("stale-read", &[0, 2]), found("stale-read", &[0, 2, 4])]);
    check.stats.insert("lost-write".to_owned(), json!(300));
    run.write_json(&run.results_json(), &results).unwrap();

    let page = built(&run);
    let findings = section(&page, "findings");
    let places = order.iter().map(|text| findings.find(text).unwrap_or_else(|| panic!("no {text}")));
    assert!(places.is_sorted(), "{findings}");
}

#[test]
fn findings_of_one_moment_are_one_incident() {
    assert_lists(0, &["Incident 1", "stale-read of 2 operations", "stale-read of 4 operations"]);
}

#[test]
fn a_kind_is_counted_and_its_simplest_finding_comes_first() {
    let order = [
        "stale-read <span class=\"count\">× 3<",
        "lost-write <span class=\"count\">× 300<",
        "results.json lists 1 of the 300.",
        "stale-read of 2 operations",
        "stale-read of 3 operations",
        "stale-read of 4 operations",
        "lost-write of 1 operations",
    ];
    assert_lists(5_000, &order);
}

#[test]
fn a_crash_does_not_clear_an_undecided_model() {
    let out = tempfile::tempdir().unwrap();
    let run = support::run(out.path(), 100, true);
    let mut results: Results = run.read_json(&run.results_json()).unwrap().unwrap();
    let findings = vec![Finding::of(Anomaly::claim("node-crashed", &[]), Facts::Unstated)];
    let crashed = Report { valid: Validity::Invalid, findings, ..Report::valid() };
    for (check, lead) in
        [(Report::valid(), "was not violated"), (Report::undecided("no time"), "was not decided")]
    {
        results.checks = [("crashes".to_owned(), crashed.clone()), ("linearizable".to_owned(), check)].into();
        run.write_json(&run.results_json(), &results).unwrap();
        assert!(section(&built(&run), "verdict").contains(lead), "{lead}");
    }
}
