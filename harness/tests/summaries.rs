//! What each command says about recorded results: snapshots, and the limits on their length and width.
//!
//! After a deliberate change, run these tests with `INSTA_UPDATE=always`, and read the difference.

use std::path::Path;

use growler_checker::history::History;
use growler_results::files::audit::Audit;
use growler_results::files::suite::{SuiteFile, SuiteFolder};
use growler_results::history::read_history;
use growler_results::views::app::AppFolder;
use growler_results::views::render::show;
use growler_results::views::suite::runs::SuiteRuns;
use growler_results::views::summary::data::Summary;
use growler_results::views::summary::text::Layout;
use growler_results::{Results, RunFolder};
use serde_json::{Value, json};

use crate::support::fixture::{names_in, recorded_run, unpack, unpack_into};
use crate::support::{growler, stdout};

const TERMINAL: Layout = Layout { columns: Some(100), is_verbose: false };

/// `verdict:` before the summary, and `report:` and the directory after it.
const OTHER_LINES: usize = 3;

/// Writes the reports of a recorded run as its end does, and returns its results.
fn publish(directory: &Path) -> Results {
    let run = RunFolder::open(directory).unwrap();
    let events = read_history(&run.find_history().unwrap()).unwrap().events;
    assert!(show(&run, &History::new(&events).unwrap(), None).is_empty());
    run.read_json(&run.results_json()).unwrap().unwrap()
}

/// The text without the name of the temporary directory.
fn stable(text: &str, directory: &Path) -> String {
    text.replace(directory.canonicalize().unwrap().to_str().unwrap(), "DIR")
}

fn terminal(summary: &Summary, directory: &Path) -> String {
    stable(&summary.lines(TERMINAL).join("\n"), directory)
}

fn of_recorded_run(name: &str, layout: Layout) -> String {
    let (directory, run) = recorded_run(name);
    let summary = Summary::of_run(&run, &publish(&run));
    stable(&summary.lines(layout).join("\n"), directory.path())
}

#[test]
fn a_test_names_its_target_and_shows_the_rest_on_request() {
    insta::assert_snapshot!("test-pass", of_recorded_run("bank", TERMINAL));
    insta::assert_snapshot!("test-verbose", of_recorded_run("bank", Layout { is_verbose: true, ..TERMINAL }));
}

#[test]
fn a_finding_has_its_operations_and_the_faults_of_its_time() {
    insta::assert_snapshot!("test-faults", of_recorded_run("set+ack-before-quorum", TERMINAL));
    insta::assert_snapshot!("test-register", of_recorded_run("cas-register+condition-ignored", TERMINAL));
    insta::assert_snapshot!("test-cycle", of_recorded_run("long-fork+torn-read", TERMINAL));
    insta::assert_snapshot!("test-api", of_recorded_run("api+filter-before-limit", TERMINAL));
}

#[test]
fn every_recorded_run_is_short_and_fits_the_terminal() {
    let runs = unpack("7994766", "runs");
    for name in names_in(runs.path()) {
        let run = runs.path().join(&name);
        let results = publish(&run);
        let summary = Summary::of_run(&run, &results);

        let lines = summary.lines(TERMINAL);
        // What limits a verdict is never left out for the sake of length.
        let without_notes = lines.iter().take_while(|line| !line.starts_with("note: "));
        let plain = without_notes.filter(|line| !line.contains(": not checked (")).count();
        if results.reasons.is_empty() {
            assert!(plain + OTHER_LINES <= 15, "{name}: {lines:#?}");
        }
        assert!(lines.len() + OTHER_LINES <= 45, "{name}: {lines:#?}");

        for columns in [60, 100] {
            let findings = summary.indented_findings(Layout { columns: Some(columns), is_verbose: true });
            assert!(findings.iter().all(|line| line.chars().count() <= columns), "{name}: {findings:#?}");
        }
    }
}

#[test]
fn check_shows_a_bare_history_in_the_same_way() {
    let cases = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cases");
    let output = growler(&["check", "stale_read_names_wrong_witness.jsonl"]).current_dir(cases).output();
    insta::assert_snapshot!("check", stdout(&output.unwrap()));
}

#[test]
fn replicas_with_equal_values_are_shown_to_differ_in_their_versions() {
    let operations = [
        ("write", "n2", 1, "n2/1:1"),
        ("write", "n1", 2, "n1/1:1"),
        ("replica-read", "n1", 2, "n1/1:1|n2/1:1"),
        ("replica-read", "n2", 2, "n1/1:1"),
    ];
    let mut lines = Vec::new();
    for ((f, node, value, version), start) in operations.into_iter().zip((0..).step_by(2)) {
        let argument = (f == "write").then_some(value);
        let invocation =
            json!({"time": start, "process": 0, "type": "invoke", "f": f, "node": node, "value": argument});
        let completion = json!({
            "time": start + 1, "process": 0, "type": "ok", "f": f, "node": node, "value": value, "version": version,
        });
        lines.push(format!("{invocation}\n{completion}\n"));
    }
    let directory = tempfile::tempdir().unwrap();
    let history = directory.path().join("history.jsonl");
    std::fs::write(&history, lines.concat()).unwrap();

    let output = growler(&["check", history.to_str().unwrap(), "--promise", "eventual"]).output().unwrap();
    let printed = stdout(&output);
    assert!(printed.contains("diverged") && printed.contains("n2/1:1"), "{printed}");
}

/// A finished suite in `directory`, with a row for each of these recorded runs.
fn suite_of(directory: &Path, rows: &[(&str, &str)]) -> (SuiteFile, SuiteRuns) {
    let runs = directory.join("runs");
    std::fs::create_dir(&runs).unwrap();
    let row = |(name, recorded): &(&str, &str)| {
        unpack_into(&runs, "7994766", "runs", &format!("./{recorded}"));
        let results = publish(&runs.join(recorded));
        let (verdict, reasons, stats) = (results.verdict, results.reason_texts(), &results.stats);
        let run = json!({"seed": 1, "verdict": verdict, "reasons": reasons, "stats": stats, "run": format!("runs/{recorded}")});
        json!({"name": name, "test": name, "options": {}, "judge": true, "runs": [run]})
    };
    let rows: Vec<Value> = rows.iter().map(row).collect();

    let record = json!({"name": "gate", "command": ["suite", "gate.toml"], "seeds": [1], "rows": rows});
    let mut suite: SuiteFile = serde_json::from_value(record).unwrap();
    (0..suite.rows.len()).for_each(|row| suite.note_end(row, 0));
    suite.conclude();
    let runs = SuiteRuns::read(&SuiteFolder::at(directory), &suite);
    (suite, runs)
}

#[test]
fn a_suite_names_its_target_everywhere_and_shows_the_findings_of_its_runs() {
    let directory = tempfile::tempdir().unwrap();
    let rows = [("items", "cas-register"), ("conditions", "cas-register+condition-ignored")];
    let (suite, runs) = suite_of(directory.path(), &rows);
    let summary = Summary::of_suite(&suite, &runs);
    insta::assert_snapshot!("suite", terminal(&summary, directory.path()));
    insta::assert_snapshot!("suite-markdown", stable(&summary.markdown(), directory.path()));

    for report in [summary.suite_page(&suite).unwrap(), summary.suite_junit(&suite, &runs).unwrap()] {
        assert!(report.contains("the bundled store") && report.contains("PutItem 12 if absent"), "{report}");
    }
}

#[test]
fn a_finding_on_the_page_of_a_suite_links_to_its_run() {
    let directory = tempfile::tempdir().unwrap();
    let (suite, runs) = suite_of(directory.path(), &[("conditions", "cas-register+condition-ignored")]);
    let page = Summary::of_suite(&suite, &runs).suite_page(&suite).unwrap().replace("&#x2f;", "/");
    assert!(
        page.contains(r#""runs/cas-register+condition-ignored/index.html">Report of that run"#),
        "{page}"
    );
}

#[test]
fn what_did_not_run_is_not_called_tested() {
    let run = json!({"seed": 1, "verdict": "environment"});
    let row = json!({"name": "a", "test": "a", "options": {}, "judge": true, "runs": [run]});
    let suite: SuiteFile = serde_json::from_value(json!({"seeds": [1], "rows": [row]})).unwrap();
    let lines = Summary::of_suite(&suite, &SuiteRuns::default()).lines(TERMINAL);
    assert!(lines.contains(&"tested: nothing".to_owned()), "{lines:#?}");

    let project = unpack("7994766", "app");
    let (_, mut file) = AppFolder::open(&project.path().join("results")).unwrap().unwrap();
    let mut related = file.coverage[0].clone();
    related.kind = "throttled-transaction".to_owned();
    related.passed = 0;
    related.set_aside = 1;
    file.coverage.push(related);
    let lines = Summary::of_app(&file).lines(TERMINAL);
    assert!(lines.contains(&"tested: ambiguous-write".to_owned()), "{lines:#?}");
}

#[test]
fn many_untested_features_take_one_line_that_names_their_rows() {
    let not_tested =
        json!({"api": ["not tested: streams", "not tested: indexes"], "item": ["not tested: Scan"]});
    let mut notes = not_tested.clone();
    notes["item"] = json!(["not tested: Scan", "a table is left"]);
    let rows = ["api", "item"]
        .map(|name| json!({"name": name, "test": name, "options": {}, "judge": true, "runs": []}));
    let suite: SuiteFile =
        serde_json::from_value(json!({"rows": rows, "notes": notes, "not_tested": not_tested})).unwrap();
    let audit: Audit = serde_json::from_value(json!({
        "verdict": "pass", "target": "", "started": "", "command": [], "promises": [],
        "notes": notes, "not_tested": not_tested, "left_behind": {"item": ["a table is left"]},
        "cases": {"run": 7, "sweep": 90, "random": 0},
    }))
    .unwrap();
    let of_suite = Summary::of_suite(&suite, &SuiteRuns::default());
    let of_audit = Summary::of_audit(&audit, &SuiteRuns::default());

    assert!(of_audit.lines(TERMINAL).concat().contains("api ran 7 of the sweep's 90 cases"));
    for summary in [of_suite, of_audit] {
        let mut short = summary.lines(TERMINAL);
        short.retain(|line| line.starts_with("note:"));
        short.sort();
        assert_eq!(
            short,
            ["note: item: a table is left", "note: only partly tested: api and item (see -v or the report)"]
        );

        for full in [summary.lines(Layout { is_verbose: true, ..TERMINAL }).join("\n"), summary.markdown()] {
            assert_eq!(full.matches("not tested: ").count(), 3, "{full}");
        }
    }
}

#[test]
fn a_failed_audit_gate_shows_its_regressions_and_what_is_left_behind() {
    let audit: Audit = serde_json::from_value(json!({
        "verdict": "violation", "target": "", "started": "", "command": [],
        "promises": [{"promise": "", "source": "", "workload": "item", "answer": "kept", "operations": 9, "races": 1}],
        "changes": [{"workload": "api", "recorded": true, "lost_features": ["Scan"]}],
        "notes": {"item": ["a table is left"]}, "left_behind": {"item": ["a table is left"]},
        "skipped": ["bank"],
    }))
    .unwrap();
    let summary = Summary::of_audit(&audit, &SuiteRuns::default());
    let short = summary.lines(TERMINAL).join("\n");
    let full = summary.lines(Layout { is_verbose: true, ..TERMINAL }).join("\n");

    assert!(short.contains("Scan") && short.contains("a table is left"), "{short}");
    for routine in ["kept: item", "left out by --only or --skip: bank"] {
        assert!(!short.contains(routine), "{short}");
        assert!(full.contains(routine), "{full}");
    }
}

#[test]
fn an_audit_puts_new_findings_first_and_shows_requests_on_its_page() {
    let directory = tempfile::tempdir().unwrap();
    let rows = [("api", "api+filter-before-limit"), ("cas-register", "cas-register+condition-ignored")];
    let (_, runs) = suite_of(directory.path(), &rows);
    let api = publish(&directory.path().join("runs/api+filter-before-limit"));

    let guarantee = |workload: &str, answer: &str| json!({"promise": "a guarantee", "source": "", "workload": workload, "answer": answer, "operations": 9, "races": 1});
    let cause = |workload: &str, summary: &str, known: bool, mut finding: Value| {
        finding["workload"] = workload.into();
        finding["side_effect"] = false.into();
        json!({"cause": workload, "summary": summary, "breaks": [workload], "undecided": [], "known": known, "findings": [finding]})
    };
    let known =
        json!({"anomaly": "condition-held-though-it-failed", "status": "known", "count": 2, "example": ""});
    let new = json!({
        "anomaly": "wrong-read-result", "status": "new", "count": 1, "features": ["Scan", "Limit"],
        "example": api.findings[0].anomaly.explanation,
    });
    let audit: Audit = serde_json::from_value(json!({
        "verdict": "violation", "target": "http://127.0.0.1:8000", "started": "", "command": ["audit"],
        "reasons": ["broken: api"],
        "promises": [guarantee("api", "broken"), guarantee("cas-register", "broken"), guarantee("bank", "not-offered")],
        "causes": [cause("cas-register", "Conditions are ignored", true, known), cause("api", "Wrong results", false, new)],
    }))
    .unwrap();

    let summary = Summary::of_audit(&audit, &runs);
    insta::assert_snapshot!("audit", terminal(&summary, directory.path()));
    insta::assert_snapshot!("audit-markdown", stable(&summary.markdown(), directory.path()));
    let page = summary.audit_page(&audit, &runs).unwrap();
    assert!(page.contains("<td>expected</td><td>at most 1</td>"), "{page}");
}

#[test]
fn an_application_has_the_same_summary() {
    let project = unpack("7994766", "app");
    let (_, file) = AppFolder::open(&project.path().join("results")).unwrap().unwrap();
    insta::assert_snapshot!("app", terminal(&Summary::of_app(&file), project.path()));
}

#[test]
fn a_recorded_finding_of_an_application_has_one_label_everywhere() {
    let project = unpack("7994766", "app");
    let (folder, mut file) = AppFolder::open(&project.path().join("results")).unwrap().unwrap();
    file.findings[0].allowed = true;
    file.findings[0].recorded = true;
    assert!(folder.publish(&file, None).is_empty());

    let printed = Summary::of_app(&file).lines(Layout { is_verbose: true, ..TERMINAL }).join("\n");
    let reports =
        ["index.html", "junit.xml"].map(|name| std::fs::read_to_string(folder.path().join(name)).unwrap());
    for text in reports.iter().chain([&printed]) {
        assert!(text.contains("(recorded)") && !text.contains("(accepted)"), "{text}");
    }
}

#[test]
fn a_recheck_with_other_options_suggests_nothing_that_needs_the_stored_findings() {
    let (_directory, run) = recorded_run("set");
    let arguments = ["check", run.to_str().unwrap(), "--promise", "linearizable", "--all-reads"];
    let printed = stdout(&growler(&arguments).output().unwrap());
    assert!(printed.contains("--all-reads --html report.html") && !printed.contains("repro"), "{printed}");
}

#[test]
fn the_lines_that_scripts_read_stay_whole_on_a_narrow_terminal() {
    let lines = of_recorded_run("bank", Layout { columns: Some(20), ..TERMINAL });
    let operations = lines.lines().find(|line| line.starts_with("operations: "));
    assert!(operations.unwrap().ends_with(" info)"), "{lines}");
}

#[test]
fn a_violation_without_a_failing_finding_still_has_its_reason() {
    let (_directory, run) = recorded_run("api+filter-before-limit");
    let mut results = publish(&run);
    std::fs::remove_file(run.join("diagnostics.json")).unwrap();
    // As when a case fails under another name than the allowed finding that counts it.
    results.allowed = vec!["wrong-read-result".to_owned()];
    results.reasons[0].anomaly = Some("wrong-item".to_owned());

    let lines = Summary::of_run(&run, &results).lines(Layout::default());
    assert_eq!(lines[0].trim_start(), results.reasons[0].text);
}
