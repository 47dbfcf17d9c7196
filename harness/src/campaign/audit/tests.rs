//! Which guarantees the findings of an audit break, and what it reports.

use growler_checker::api::{Feature, Kind};
use growler_checker::finding::Facts;
use growler_checker::finding::facts::api::ApiFacts;
use growler_results::audit::Answer::{self, Broken, Kept, NotOffered, NotShown};
use growler_results::suite::{Row, Run, junit, page};
use growler_workloads::GUARANTEES;
use serde_json::{Value, json};

use super::*;
use Verdict::{Internal, Pass, Usage, Vacuous, Violation};

/// An audit's directory, in which every run passed unless a test says otherwise.
struct Runs {
    directory: tempfile::TempDir,
    suite: SuiteFile,
    selection: Selection,
}

impl Runs {
    fn new() -> Self {
        let row = |guarantee: &Guarantee| Row {
            name: guarantee.workload.to_owned(),
            test: String::new(),
            options: serde_json::Map::new(),
            judge: true,
            expect_verdict: None,
            measure: Vec::new(),
            all_reads: false,
            verdict: None,
            runs: vec![Run { verdict: Some(Pass), ..Run::default() }],
        };
        let suite = SuiteFile { rows: GUARANTEES.iter().map(row).collect(), ..SuiteFile::default() };
        Self { directory: tempfile::tempdir().unwrap(), suite, selection: Selection::default() }
    }

    fn run(&mut self, workload: &str) -> &mut Run {
        &mut self.suite.rows.iter_mut().find(|row| row.name == workload).unwrap().runs[0]
    }

    fn write(&mut self, workload: &str, verdict: Verdict, checks: &Value, notes: &[&str]) {
        *self.run(workload) =
            Run { verdict: Some(verdict), run: Some(workload.to_owned()), ..Run::default() };
        let stats = json!({"ops": 1, "ok": 1, "fail": 0, "info": 0});
        let results = json!({"verdict": verdict, "valid": true, "checks": checks, "stats": stats});
        self.suite.notes.insert(workload.to_owned(), names(notes));
        let path = self.directory.path().join(workload);
        std::fs::create_dir_all(&path).unwrap();
        std::fs::write(path.join("test.json"), "{}").unwrap();
        std::fs::write(path.join("results.json"), results.to_string()).unwrap();
    }

    fn ended(mut self, workload: &str, verdict: Verdict, notes: &[&str]) -> Self {
        self.write(workload, verdict, &json!({}), notes);
        self
    }

    /// A run that could not start its load.
    fn rejected(self, workload: &str, limitation: &str) -> Self {
        let typed = [json!({"verdict": "usage", "text": "x"})];
        let limitation = Some(limitation).filter(|name| !name.is_empty());
        // A server's message may end like one of growler's.
        self.rejected_with(
            workload,
            json!({"limitation": limitation, "reasons": ["(not offered)"], "typed_reasons": typed}),
        )
    }

    fn rejected_with(self, workload: &str, mut results: Value) -> Self {
        let runs = self.ended(workload, Usage, &[]);
        let path = runs.directory.path().join(workload).join("results.json");
        let mut others: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        results.as_object_mut().unwrap().append(others.as_object_mut().unwrap());
        std::fs::write(path, results.to_string()).unwrap();
        runs
    }

    /// A run with one anomaly about one call. `name` may be `specific/general`.
    fn found(mut self, workload: &str, name: &str, api: &str) -> Self {
        let (name, stats) = match name.split_once('/') {
            Some((name, general)) => (name, json!({"general_names": {format!("{name} [0]"): general}})),
            None => (name, json!({})),
        };
        let anomaly = json!({"type": name, "ops": [0], "explanation": "<i>why\u{1b}"});
        self.write(
            workload,
            Violation,
            &json!({"c": {"valid": false, "anomalies": [anomaly], "stats": stats}}),
            &[],
        );
        let invoke = json!({"process": 0, "type": "invoke", "f": "write", "value": 1});
        let ok = json!({"process": 0, "type": "ok", "f": "write", "value": 1, "api": api});
        let history = self.directory.path().join(workload).join("history.jsonl");
        std::fs::write(history, format!("{invoke}\n{ok}\n")).unwrap();
        self
    }

    /// A run of `api` with a reproduced mismatch in a request with these features.
    fn mismatched(self, features: &[Feature]) -> Self {
        let runs = self.found("api", "wrong-item", "UpdateItem");
        let difference = json!({"aspect": "item", "expected": [], "actual": null});
        let counterexample = json!({"tables": [], "requests": [], "difference": difference});
        let facts = Facts::Api(ApiFacts::Mismatch {
            kind: Kind::WrongItem,
            features: features.to_vec().into(),
            reproduced: true,
            counterexample: serde_json::from_value(counterexample).unwrap(),
        });
        let path = runs.directory.path().join("api/results.json");
        let mut results: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        let mut finding = results["checks"]["c"]["anomalies"][0].clone();
        (finding["check"], finding["count"], finding["facts"]) = ("c".into(), 1.into(), json!(facts));
        results["findings"] = json!([finding]);
        results["checks"]["api"] = json!({"valid": true, "anomalies": [], "stats": {"features": {"ADD": 7}}});
        std::fs::write(path, results.to_string()).unwrap();
        runs
    }

    /// The audit, after asserting that every output agrees with its verdict.
    fn audit(&self, earlier: Option<&Audit>) -> Audit {
        let mut suite = self.suite.clone();
        let audit =
            evaluate(&mut suite, String::new(), self.directory.path(), &self.selection, earlier, None);
        let verdict = audit.table.verdict;
        assert_eq!((suite.verdict, audit.reasons.is_empty()), (Some(verdict), verdict == Pass));
        let xml = junit::render(&suite).unwrap();
        assert_eq!(!xml.contains("<error") && !xml.contains("<failure"), verdict == Pass, "{xml}");
        assert!(audit.summary(&suite).lines().next().unwrap().contains(verdict.name()));
        for html in [audit.page().unwrap(), page::render(&suite).unwrap()] {
            assert!(html.contains(&format!("class=\"verdict {verdict}\"")));
        }
        serde_json::from_value(json!(audit)).unwrap()
    }

    fn verdict(&self, earlier: &Audit) -> Verdict {
        self.audit(Some(earlier)).table.verdict
    }
}

fn rows(audit: &Audit, answer: Answer) -> Vec<&str> {
    audit.table.promises.iter().filter(|row| row.answer == answer).map(|row| row.workload.as_str()).collect()
}

/// An expect-file in the format of release b6563cb, which lists an anomaly under the workload that found it.
fn old_file(broken: &[(&str, &str)]) -> Audit {
    let row = |&(workload, name): &(&str, &str)| {
        json!({"promise": "", "source": "", "workload": workload, "answer": "broken", "anomalies": {name: 1},
            "operations": 1, "races": 1})
    };
    let other = |workload: &str| json!({"promise": "", "source": "", "workload": workload, "answer": "not-shown", "operations": 0, "races": 0});
    let released = GUARANTEES.iter().map(|row| row.workload).filter(|name| *name != "api");
    let others = released.filter(|name| broken.iter().all(|(workload, _)| workload != name)).map(other);
    let rows: Vec<_> = broken.iter().map(row).chain(others).collect();
    let file = json!({"schema": 1, "verdict": "violation", "target": "", "started": "", "command": [], "promises": rows});
    serde_json::from_value(file).unwrap()
}

const NOT_OFFERED: &str = "not-offered";
const UNTESTABLE: &str = "untestable";

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

#[test]
fn a_limitation_passes_and_any_other_obstacle_does_not() {
    let runs = Runs::new().rejected("bank", NOT_OFFERED).rejected("ttl", UNTESTABLE);
    let audit = runs.audit(None);
    assert_eq!((audit.table.verdict, rows(&audit, NotOffered)), (Pass, vec!["bank"]));
    assert_eq!(rows(&audit, NotShown), ["ttl"]);
    assert_eq!(runs.ended("set", Vacuous, &[]).audit(None).table.verdict, Vacuous);
    let typo = Runs::new().rejected("bank", "").audit(None);
    assert_eq!((typo.table.verdict, rows(&typo, NotOffered)), (Usage, vec![]));
    let earlier = Runs::new().rejected_with("bank", json!({"reasons": ["no transactions (not offered)"]}));
    assert_eq!(rows(&earlier.audit(None), NotOffered), ["bank"]);
    let mut defective = Runs::new().rejected("bank", NOT_OFFERED);
    defective.run("bank").also.push(Internal);
    assert_eq!(defective.audit(None).table.verdict, Internal);
}

#[test]
fn an_audit_that_tested_nothing_is_vacuous() {
    let runs = GUARANTEES.iter().fold(Runs::new(), |runs, all| runs.rejected(all.workload, NOT_OFFERED));
    let audit = runs.audit(None);
    assert_eq!((audit.table.verdict, audit.reasons), (Vacuous, names(&["no guarantee was tested"])));
}

#[test]
fn what_is_required_or_was_kept_must_be_decided() {
    let kept = Runs::new().audit(None);
    for (reason, verdict) in [(NOT_OFFERED, Violation), (UNTESTABLE, Vacuous)] {
        let mut runs = Runs::new().rejected("bank", reason);
        assert_eq!((runs.verdict(&kept), runs.verdict(&runs.audit(None))), (verdict, Pass));
        for (required, expected) in [("bank", verdict), ("all", verdict), ("set", Pass)] {
            runs.selection.require = names(&[required]);
            assert_eq!(runs.audit(None).table.verdict, expected, "{required}");
        }
    }
}

#[test]
fn an_optional_row_fails_only_with_a_violation_unless_it_is_named() {
    for verdict in [Vacuous, Verdict::Unknown, Verdict::Environment] {
        let mut runs = Runs::new().ended("restore", verdict, &[]);
        runs.selection.require = names(&["all"]);
        let audit = runs.audit(None);
        assert_eq!((audit.table.verdict, rows(&audit, NotShown)), (Pass, vec!["restore"]));
        runs.selection.include = names(&["restore"]);
        assert_eq!(runs.audit(None).table.verdict, verdict);
    }
    assert_eq!(
        Runs::new().found("restore", "restore-missing-write", "").audit(None).table.verdict,
        Violation
    );
}

#[test]
fn a_selection_is_checked() {
    let select = |only, skip, require| Selection {
        requires_races: false,
        include: Vec::new(),
        only: names(only),
        skip: names(skip),
        require: names(require),
    };
    for (selection, error) in [
        (select(&["bnak"], &[], &[]), "did you mean `bank`"),
        (select(&[], &["cart"], &[]), "--skip: unknown guarantee"),
        (select(&["set"], &[], &["bank"]), "--require bank"),
        (select(&["set"], &["set"], &["all"]), "no guarantee to test"),
    ] {
        let message = selection.check().unwrap_err().to_string();
        assert!(message.contains(error), "{message}");
    }
}

#[test]
fn ignored_conditions_are_broken_even_if_their_workload_was_rejected() {
    let runs = Runs::new().rejected("cas-register", "it rejects PutItem");
    let audit = runs.found("upsert", "condition-held-though-it-failed", "PutItem").audit(None);
    assert_eq!(rows(&audit, Broken), ["cas-register", "upsert"]);
}

#[test]
fn the_calls_in_the_history_decide_which_guarantee_is_broken() {
    for (api, broken) in [("GetItem", "register"), ("Scan", "scan"), ("BatchGetItem", "batch")] {
        let audit = Runs::new().found("item", "stale-read", api).audit(None);
        assert_eq!((rows(&audit, Broken), rows(&audit, NotShown)), (vec![broken], vec!["item"]));
        assert_eq!(audit.causes[0].undecided, ["item"]);
    }
}

#[test]
fn an_anomaly_that_fits_no_row_fails_unless_it_is_expected() {
    let runs = Runs::new().found("set", "node-crashed", "");
    let audit = runs.audit(None);
    assert_eq!((audit.table.verdict, rows(&audit, Broken)), (Violation, vec![]));
    assert_eq!(runs.verdict(&old_file(&[("set", "node-crashed")])), Pass);
    assert_eq!(Runs::new().found("bank", "node-crashed", "").verdict(&audit), Pass);
    assert_eq!(runs.found("bank", "not-recovered", "").verdict(&audit), Violation);
}

#[test]
fn an_expected_defect_covers_the_rows_it_leaves_undecided_and_nothing_else() {
    let lossy = || Runs::new().found("register", "lost-write", "PutItem");
    for earlier in [lossy().audit(None), old_file(&[("register", "lost-write")])] {
        let runs =
            lossy().found("scan", "lost-write", "PutItem").found("stream", "lost-stream-record", "PutItem");
        let audit = runs.audit(Some(&earlier));
        assert_eq!((audit.table.verdict, rows(&audit, NotShown)), (Pass, vec!["scan", "stream"]));
        assert_eq!(
            lossy().found("stream", "duplicate-stream-record", "PutItem").verdict(&earlier),
            Violation
        );
        assert_eq!(lossy().found("batch", "lost-write", "BatchWriteItem").verdict(&earlier), Violation);
        let mut defective = lossy();
        defective.run("register").also.push(Internal);
        assert_eq!(defective.verdict(&earlier), Internal);
    }
}

#[test]
fn old_names_match_what_they_matched() {
    let runs = Runs::new()
        .found("scan", "wrong-return-values/double-apply", "PutItem")
        .found("ttl", "wrong-return-values", "PutItem")
        .found("stream", "lost-stream-record", "PutItem");
    assert_eq!(runs.verdict(&old_file(&[("scan", "double-apply"), ("stream", "G0-key-realtime")])), Pass);
    assert_eq!(runs.verdict(&old_file(&[("scan", "double-apply")])), Violation);
    let stale = Runs::new().found("register", "stale-read", "GetItem");
    assert_eq!(stale.verdict(&old_file(&[("register", "nonlinearizable")])), Violation);
}

#[test]
fn a_violation_whose_files_are_unreadable_still_fails() {
    let runs = Runs::new().found("register", "lost-write", "PutItem");
    let earlier = runs.audit(None);
    std::fs::remove_file(runs.directory.path().join("register/history.jsonl")).unwrap();
    let audit = runs.audit(Some(&earlier));
    assert_eq!(audit.table.verdict, Violation);
    assert!(audit.table.promises[1].grounds().contains("cannot be read"));
}

#[test]
fn reports_show_causes_by_severity_and_what_was_left_out() {
    let mut audit = Runs::new()
        .ended("index", Pass, &["not tested: local indexes", "3 entries vanished"])
        .found("scan", "wrong-return-values", "PutItem")
        .found("bank", "money-lost", "TransactGetItems")
        .audit(None);
    audit.not_tested.insert("index".to_owned(), vec!["not tested: local indexes".to_owned()]);
    assert!(rows(&audit, Kept).contains(&"index"));
    assert_eq!(
        audit.causes.iter().map(|group| &group.cause).collect::<Vec<_>>(),
        ["atomicity", "return-values"]
    );
    let page = audit.page().unwrap();
    assert!(!page.contains("<i>why"));
    let screen = audit.lines().join("\n");
    for text in ["not tested: local indexes", "3 entries vanished", "another defect", "money-lost (1)"] {
        assert!(page.contains(text), "{text}");
    }
    for text in ["another defect", "\nmoney-lost: ", "cause: Writes return", "not tested: local indexes"] {
        assert!(screen.contains(text), "{text}: {screen}");
    }
    assert!(screen.contains("1 more note") && !screen.contains("3 entries vanished"), "{screen}");
    assert!(!page.contains('\u{1b}') && !screen.contains('\u{1b}'));
}

#[test]
fn the_reasons_agree_with_the_table() {
    let mut runs = Runs::new()
        .found("item", "stale-read", "GetItem")
        .ended("set", Vacuous, &[])
        .rejected("bank", NOT_OFFERED);
    runs.selection.require = names(&["bank"]);
    let mut reasons = runs.audit(None).reasons;
    reasons.sort();
    let expected = [
        "broken: register",
        "not offered, but required: bank",
        "not shown, with a violation in the run: item",
        "not shown, with the verdict vacuous: set",
    ];
    assert_eq!(reasons, expected);
}

#[test]
fn the_text_fits_one_screen_and_blames_no_option_that_was_not_given() {
    let long = "a long note ".repeat(100);
    let mut runs =
        GUARANTEES.iter().fold(Runs::new(), |runs, row| runs.ended(row.workload, Vacuous, &[&long]));
    GUARANTEES.iter().for_each(|row| runs.run(row.workload).reasons.push(long.clone()));
    runs.selection.skip = names(&["restore"]);
    let mut audit = runs.audit(None);
    assert!(audit.lines().contains(&"note: left out by --only or --skip: restore".to_owned()));
    audit.left_out.insert("restore".to_owned(), "it needs more load".to_owned());
    let screen = audit.lines().join("\n");
    assert!(screen.lines().count() < 30 && screen.len() < 2_000, "{screen}");
    assert!(screen.contains("optional, and not run: restore") && !screen.contains("--skip"), "{screen}");
}

const ADD: &[Feature] = &[Feature::UpdateItem, Feature::Add];

#[test]
fn a_defect_of_one_client_comes_first_and_is_not_called_a_race() {
    let audit = Runs::new().mismatched(ADD).found("counter", "lost-increment", "UpdateItem").audit(None);
    assert_eq!((rows(&audit, Broken), rows(&audit, NotShown)), (vec!["api"], vec!["counter"]));
    assert_eq!((audit.table.promises[0].workload.as_str(), audit.causes.len()), ("api", 1));
    assert_eq!((audit.features["ADD"], audit.features["REMOVE"]), (7, 0));
    for report in [audit.lines().join("\n"), audit.page().unwrap()] {
        assert!(
            report.contains("wrong-item: UpdateItem, ADD") && report.contains("api exercised 1 of"),
            "{report}"
        );
    }
}

#[test]
fn a_row_that_the_expect_file_lacks_is_reported_and_does_not_fail() {
    let mut earlier = Runs::new().audit(None);
    earlier.table.promises.retain(|row| row.workload != "api");
    let mut runs = Runs::new().mismatched(ADD);
    let audit = runs.audit(Some(&earlier));
    assert_eq!(
        (audit.table.verdict, rows(&audit, Broken), &audit.unlisted),
        (Pass, vec!["api"], &names(&["api"]))
    );
    assert!(audit.lines().iter().any(|line| line.starts_with("note: not in --expect-file")));
    assert_eq!(Runs::new().ended("api", Vacuous, &[]).verdict(&earlier), Pass);
    assert_eq!(Runs::new().ended("api", Internal, &[]).verdict(&earlier), Internal);
    for required in ["api", "all"] {
        runs.selection.require = names(&[required]);
        assert_eq!(runs.verdict(&earlier), Violation);
    }

    // Its side effects fail only a guarantee that was kept.
    let runs = Runs::new().mismatched(ADD).found("counter", "lost-increment", "UpdateItem");
    assert_eq!(runs.verdict(&earlier), Violation);
    assert_eq!(runs.verdict(&old_file(&[("counter", "lost-increment")])), Pass);
}

#[test]
fn a_known_defect_of_requests_covers_no_other_of_its_name() {
    let earlier = Runs::new().mismatched(ADD).audit(None);
    let verdict = |features: &[Feature]| Runs::new().mismatched(features).verdict(&earlier);
    assert_eq!(verdict(ADD), Pass);
    assert_eq!(verdict(&[Feature::UpdateItem, Feature::Add, Feature::Number]), Pass);
    assert_eq!(verdict(&[Feature::UpdateItem, Feature::Remove]), Violation);
    assert_eq!(verdict(&[Feature::UpdateItem]), Violation);
    let bare = Runs::new().mismatched(&[Feature::UpdateItem]);
    assert_eq!(bare.verdict(&bare.audit(None)), Pass);
    assert_eq!(Runs::new().mismatched(ADD).verdict(&bare.audit(None)), Violation);
    let race = Runs::new().mismatched(ADD).found("counter", "lost-increment", "UpdateItem");
    assert_eq!(race.verdict(&earlier), Violation);
}

#[test]
fn by_default_a_guarantee_is_kept_only_if_its_races_occurred() {
    let mut runs = Runs::new().ended("upsert", Pass, &[]);
    let path = runs.directory.path().join("upsert/results.json");
    let mut results: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    results["typed_notes"] = json!([{"kind": "missing-races", "text": "races of put against put"}]);
    std::fs::write(path, results.to_string()).unwrap();

    for (requires_races, answer, verdict) in [(true, NotShown, Vacuous), (false, Kept, Pass)] {
        runs.selection.requires_races = requires_races;
        let AuditFile { verdict: found, promises, .. } = runs.audit(None).table;
        let row = promises.iter().find(|row| row.workload == "upsert").unwrap();
        assert_eq!((row.answer, found), (answer, verdict));
    }
}
