//! What a red gate shows first, and what it advises.

use growler_results::baseline::{Change, Changes};
use growler_results::files::audit::Audit;
use growler_results::views::suite::runs::SuiteRuns;
use growler_results::views::summary::text::Layout;

use super::*;

fn changes(workload: &str, before: &Run, now: Run, sweep: &[&str]) -> Changes {
    Changes { workload: workload.to_owned(), ..gate(before, now, sweep).baseline.unwrap() }
}

fn position(text: &str, part: &str) -> usize {
    text.find(part).unwrap_or_else(|| panic!("no `{part}` in {text}"))
}

#[test]
fn one_wrong_item_comes_before_any_number_of_rejections_and_lost_features() {
    let ids = Vec::from_iter((0..50).map(|number| format!("c{number:02}")));
    let result = |number| match number {
        49 => "1",
        0..30 => "warning",
        _ => "unsupported",
    };
    let now = Vec::from_iter(ids.iter().zip(0..).map(|(id, number)| format!("{id}={}", result(number))));
    let sweep = Vec::from_iter(ids.iter().map(String::as_str));
    let results = gate(&cases(&ids.join(" ")), cases(&now.join(" ")), &sweep);
    assert_eq!(results.findings[0].name(), "wrong-item");

    let directory = tempfile::tempdir().unwrap();
    let summary = Summary::of_run(directory.path(), &results);
    assert_eq!(
        summary.lines(Layout::default())[..4],
        [
            "baseline b.json: 50 new from 3 causes, 0 known",
            "  new: An item is not what the writes before the read specify (case c49).",
            "  new: A valid request was rejected, or an option of it ignored (30 cases, such as c00).",
            "  new: The server no longer supports some requests (19 cases, such as c30).",
        ]
    );
    let markdown = summary.markdown();
    assert!(position(&markdown, "An item is not") < position(&markdown, "no longer supports"), "{markdown}");
}

#[test]
fn an_audit_ranks_the_regressions_of_all_its_workloads_together() {
    let mut audit = Audit::new(Violation, "t".to_owned(), String::new(), Vec::new(), Vec::new());
    audit.reasons = vec!["broken: api".to_owned()];
    audit.changes = vec![
        changes("api", &cases("a b c"), wrong_steps(&[(1, SHAPE, "<b>")]), &SWEEP),
        changes("batch", &probed("Scan"), probed("-Scan"), &[]),
        changes("register", &races(""), races("stale-read lost-write"), &[]),
        changes("upsert", &races(""), races("lost-write"), &[]),
    ];

    let text = Summary::of_audit(&audit, &SuiteRuns::default()).lines(Layout::default()).join("\n");
    let page = audit.page().unwrap();
    let order = [
        "(lost-write in register and upsert).",
        "(stale-read in register).",
        "probe for Scan (in batch).",
        "(case a).",
    ];
    for shown in [&text, &page] {
        assert!(order.map(|part| position(shown, part)).is_sorted(), "{shown}");
        assert!(position(shown, order[3]) < position(shown, "broken: api"), "{shown}");
    }
    assert!(page.contains("&lt;b&gt;"), "{page}");
}

#[test]
fn no_update_is_advised_while_any_workload_has_wrong_data() {
    let absent = races("").against(Gate::new("b.json".to_owned(), "absent", None, &[].into()));
    let harmless = [
        changes("api", &cases("a b"), cases("a=unsupported b=warning"), &SWEEP),
        changes("api", &cases("a b c"), cases("a=crash b c"), &SWEEP),
        changes("batch", &probed("Scan"), probed("-Scan"), &[]),
        absent.baseline.unwrap(),
    ];
    let wrong = [
        changes("counter", &races(""), races("lost-increment"), &[]),
        changes("api", &cases("a b c"), cases("a b=1 c"), &SWEEP),
        changes("api", &cases("a b c"), cases("a b c random=1"), &SWEEP),
    ];

    let details = |runs: &[Changes]| Digest::of(runs).unwrap().details().join("\n");
    for run in harmless {
        assert!(details(std::slice::from_ref(&run)).contains("--baseline-update"), "{run:?}");
        for wrong in wrong.clone() {
            let text = details(&[run.clone(), wrong]);
            assert!(!text.contains("update"), "{text}");
        }
    }
}

#[test]
fn an_unrecorded_violation_that_fails_the_gate_comes_before_a_new_warning() {
    let results = gate(&cases("a b c"), cases("a=warning b c random=1"), &SWEEP);
    let details = Digest::of(results.baseline.as_slice()).unwrap().details();
    assert!(
        details[0].starts_with("unrecorded: random: wrong-item") && details[1].starts_with("new: "),
        "{details:?}"
    );
}

#[test]
fn many_variants_of_one_anomaly_hide_no_other() {
    let mut api = changes("api", &cases("a b c"), cases("a=1 b c"), &SWEEP);
    let example = api.new.remove(0);
    for number in 0..20 {
        api.new.push(Change { cause: Some(format!("Variant {number}")), ..example.clone() });
    }
    api.new.push(Change {
        name: "wrong-read-result".to_owned(),
        cause: Some("A read".to_owned()),
        ..example
    });
    let load = changes("list-append", &races(""), races("condition-check-ignored"), &[]);

    let details = Digest::of(&[api, load]).unwrap().details();
    let expected = ["condition-check-ignored in list-append", "Variant 0", "A read", "Variant 1"];
    assert!(details.iter().zip(expected).all(|(line, part)| line.contains(part)), "{details:#?}");
    assert_eq!(details.last().unwrap(), "new: … and 12 more causes in the report");
}
