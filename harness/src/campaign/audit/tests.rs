//! Which guarantees the findings of an audit break, and what it reports.

use growler_checker::api::{Feature, Kind};
use growler_checker::finding::Facts;
use growler_checker::finding::facts::api::ApiFacts;
use growler_results::Results;
use growler_results::baseline::Changes;
use growler_results::files::audit::Answer;
use growler_results::files::audit::Answer::{Broken, Kept, NotOffered, NotShown};
use growler_results::files::suite::{Row, Run};
use growler_results::views::suite::runs::SuiteRuns;
use growler_results::views::suite::{junit, page};
use growler_results::views::summary::data::Summary;
use growler_results::views::summary::text::Layout;
use growler_workloads::GUARANTEES;
use growler_workloads::audit::Guarantee;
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
        let fields = json!({"limitation": limitation, "reasons": ["(not offered)"], "typed_reasons": typed});
        self.ended(workload, Usage, &[]).with_results(workload, fields)
    }

    /// Sets these fields in the results of a run.
    fn with_results(self, workload: &str, mut fields: Value) -> Self {
        let path = self.directory.path().join(workload).join("results.json");
        let mut results: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        results.as_object_mut().unwrap().append(fields.as_object_mut().unwrap());
        std::fs::write(path, results.to_string()).unwrap();
        self
    }

    /// A run that was compared with a baseline, which has `recorded` its workload or not.
    fn gated(self, workload: &str, recorded: bool) -> Self {
        let changes = Changes { recorded, ..Changes::default() };
        self.with_results(workload, json!({"baseline": changes}))
    }

    /// A run with one anomaly about one call.
    fn found(mut self, workload: &str, name: &str, api: &str) -> Self {
        let anomaly = json!({"type": name, "ops": [0], "explanation": "<i>why\u{1b}"});
        self.write(
            workload,
            Violation,
            &json!({"c": {"valid": false, "anomalies": [anomaly], "stats": {}}}),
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

    /// Gives the only finding of a run this status against a baseline.
    fn compared(self, workload: &str, status: &str) -> Self {
        let path = self.directory.path().join(workload).join("results.json");
        let results: Results = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
        let mut finding = json!(results.findings[0]);
        finding["baseline"] = status.into();
        self.with_results(workload, json!({"findings": [finding]})).gated(workload, true)
    }

    /// The audit, after asserting that every output agrees with its verdict.
    fn audit(&self) -> Audit {
        let mut suite = self.suite.clone();
        let audit = evaluate(&mut suite, String::new(), self.directory.path(), &self.selection, None);
        let verdict = audit.verdict;
        assert_eq!((suite.verdict, audit.reasons.is_empty()), (Some(verdict), verdict == Pass));
        let xml = junit::render(&suite).unwrap();
        assert_eq!(!xml.contains("<error") && !xml.contains("<failure"), verdict == Pass, "{xml}");
        assert!(
            Summary::of_audit(&audit, &SuiteRuns::default())
                .markdown()
                .lines()
                .next()
                .unwrap()
                .contains(verdict.name())
        );
        for html in [audit.page().unwrap(), page::render(&suite).unwrap()] {
            assert!(html.contains(&format!("class=\"verdict {verdict}\"")));
        }
        serde_json::from_value(json!(audit)).unwrap()
    }
}

fn rows(audit: &Audit, answer: Answer) -> Vec<&str> {
    audit.promises.iter().filter(|row| row.answer == answer).map(|row| row.workload.as_str()).collect()
}

const NOT_OFFERED: &str = "not-offered";
const UNTESTABLE: &str = "untestable";

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

/// What an audit prints after its verdict.
fn lines(audit: &Audit) -> Vec<String> {
    Summary::of_audit(audit, &SuiteRuns::default()).lines(Layout::default())
}

#[test]
fn a_limitation_passes_and_any_other_obstacle_does_not() {
    let runs = Runs::new().rejected("bank", NOT_OFFERED).rejected("ttl", UNTESTABLE);
    let audit = runs.audit();
    assert_eq!((audit.verdict, rows(&audit, NotOffered)), (Pass, vec!["bank"]));
    assert_eq!(rows(&audit, NotShown), ["ttl"]);
    assert_eq!(runs.ended("set", Vacuous, &[]).audit().verdict, Vacuous);
    let typo = Runs::new().rejected("bank", "").audit();
    assert_eq!((typo.verdict, rows(&typo, NotOffered)), (Usage, vec![]));
    let mut defective = Runs::new().rejected("bank", NOT_OFFERED);
    defective.run("bank").also.push(Internal);
    assert_eq!(defective.audit().verdict, Internal);
}

#[test]
fn an_audit_that_tested_nothing_is_vacuous() {
    let runs = GUARANTEES.iter().fold(Runs::new(), |runs, all| runs.rejected(all.workload, NOT_OFFERED));
    let audit = runs.audit();
    assert_eq!((audit.verdict, audit.reasons), (Vacuous, names(&["no guarantee was tested"])));
}

#[test]
fn what_is_required_or_in_the_baseline_must_be_decided() {
    for (reason, verdict) in [(NOT_OFFERED, Violation), (UNTESTABLE, Vacuous)] {
        for (recorded, expected) in [(true, verdict), (false, Pass)] {
            let runs = Runs::new().rejected("bank", reason).gated("bank", recorded);
            assert_eq!(runs.audit().verdict, expected, "{reason}");
        }
        let mut runs = Runs::new().rejected("bank", reason);
        for (required, expected) in [("bank", verdict), ("all", verdict), ("set", Pass)] {
            runs.selection.require = names(&[required]);
            assert_eq!(runs.audit().verdict, expected, "{required}");
        }
    }
}

#[test]
fn an_optional_row_fails_only_with_a_violation_unless_it_is_named() {
    for verdict in [Vacuous, Verdict::Unknown, Verdict::Environment] {
        let mut runs = Runs::new().ended("restore", verdict, &[]);
        runs.selection.require = names(&["all"]);
        let audit = runs.audit();
        assert_eq!((audit.verdict, rows(&audit, NotShown)), (Pass, vec!["restore"]));
        runs.selection.include = names(&["restore"]);
        assert_eq!(runs.audit().verdict, verdict);
    }
    assert_eq!(Runs::new().found("restore", "restore-missing-write", "").audit().verdict, Violation);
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
    let audit = runs.found("upsert", "condition-held-though-it-failed", "PutItem").audit();
    assert_eq!(rows(&audit, Broken), ["cas-register", "upsert"]);
}

#[test]
fn the_calls_in_the_history_decide_which_guarantee_is_broken() {
    for (api, broken) in [("GetItem", "register"), ("Scan", "scan"), ("BatchGetItem", "batch")] {
        let audit = Runs::new().found("item", "stale-read", api).audit();
        assert_eq!((rows(&audit, Broken), rows(&audit, NotShown)), (vec![broken], vec!["item"]));
        assert_eq!(audit.causes[0].undecided, ["item"]);
    }
}

#[test]
fn an_anomaly_that_fits_no_row_fails() {
    let audit = Runs::new().found("set", "node-crashed", "").audit();
    assert_eq!((audit.verdict, rows(&audit, Broken)), (Violation, vec![]));
}

#[test]
fn a_defect_leaves_the_rows_of_its_side_effects_undecided() {
    let runs = Runs::new()
        .found("register", "lost-write", "PutItem")
        .found("scan", "lost-write", "PutItem")
        .found("stream", "lost-stream-record", "PutItem");
    assert_eq!(rows(&runs.audit(), NotShown), ["scan", "stream"]);
}

#[test]
fn a_violation_whose_files_are_unreadable_still_fails() {
    let runs = Runs::new().found("register", "lost-write", "PutItem");
    std::fs::remove_file(runs.directory.path().join("register/history.jsonl")).unwrap();
    let audit = runs.audit();
    assert_eq!(audit.verdict, Violation);
    assert!(audit.promises[1].grounds().contains("cannot be read"));
}

#[test]
fn reports_show_causes_by_severity_and_what_was_left_out() {
    let mut audit = Runs::new()
        .ended("index", Pass, &["not tested: local indexes", "3 entries vanished"])
        .found("scan", "wrong-return-values", "PutItem")
        .found("bank", "money-lost", "TransactGetItems")
        .audit();
    audit.not_tested.insert("index".to_owned(), vec!["not tested: local indexes".to_owned()]);
    assert!(rows(&audit, Kept).contains(&"index"));
    assert_eq!(
        audit.causes.iter().map(|group| &group.cause).collect::<Vec<_>>(),
        ["atomicity", "return-values"]
    );
    let page = audit.page().unwrap();
    assert!(!page.contains("<i>why"));
    let screen = lines(&audit).join("\n");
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
    let mut reasons = runs.audit().reasons;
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
    let mut audit = runs.audit();
    assert!(lines(&audit).contains(&"note: left out by --only or --skip: restore".to_owned()));
    audit.left_out.insert("restore".to_owned(), "it needs more load".to_owned());
    let screen = lines(&audit).join("\n");
    assert!(screen.lines().count() < 30 && screen.len() < 2_000, "{screen}");
    assert!(screen.contains("optional, and not run: restore") && !screen.contains("--skip"), "{screen}");
}

const ADD: &[Feature] = &[Feature::UpdateItem, Feature::Add];

#[test]
fn a_defect_of_one_client_comes_first_and_is_not_called_a_race() {
    let audit = Runs::new().mismatched(ADD).found("counter", "lost-increment", "UpdateItem").audit();
    assert_eq!((rows(&audit, Broken), rows(&audit, NotShown)), (vec!["api"], vec!["counter"]));
    assert_eq!((audit.promises[0].workload.as_str(), audit.causes.len()), ("api", 1));
    assert_eq!((audit.features["ADD"], audit.features["REMOVE"]), (7, 0));
    for report in [lines(&audit).join("\n"), audit.page().unwrap()] {
        assert!(
            report.contains("wrong-item: UpdateItem, ADD") && report.contains("api exercised 1 of"),
            "{report}"
        );
    }
}

#[test]
fn a_regression_is_listed_as_a_side_effect_only_of_another_regression() {
    let audit = |of_api| {
        let runs = Runs::new().mismatched(ADD).found("counter", "lost-increment", "UpdateItem");
        runs.compared("api", of_api).compared("counter", "new").audit()
    };

    let beside_known = audit("known");
    let [regression, known] = &beside_known.causes[..] else { panic!("{:?}", beside_known.causes) };
    assert_eq!(regression.summary, "Increments are not atomic, or a known defect has a new effect");
    assert_eq!((known.cause.as_str(), known.known, regression.known), ("requests", true, false));
    assert!(!beside_known.page().unwrap().contains("possible side effects"));
    assert_eq!((rows(&beside_known, Broken), rows(&beside_known, NotShown)), (vec!["api"], vec!["counter"]));

    let beside_new = audit("new");
    let [cause] = &beside_new.causes[..] else { panic!("{:?}", beside_new.causes) };
    assert_eq!(cause.summary, "Requests have wrong results even with one client");
    assert!(cause.findings.iter().all(|finding| finding.side_effect == (finding.workload == "counter")));
}

#[test]
fn by_default_a_guarantee_is_kept_only_if_its_races_occurred() {
    let mut runs = Runs::new().ended("upsert", Pass, &[]);
    let path = runs.directory.path().join("upsert/results.json");
    let mut results: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    results["notes"] = json!(["not tested: races of put against put"]);
    results["typed_notes"] = json!([{"kind": "missing-races", "text": "races of put against put"}]);
    std::fs::write(path, results.to_string()).unwrap();

    for (requires_races, answer, verdict) in [(true, NotShown, Vacuous), (false, Kept, Pass)] {
        runs.selection.requires_races = requires_races;
        let Audit { verdict: found, promises, .. } = runs.audit();
        let row = promises.iter().find(|row| row.workload == "upsert").unwrap();
        assert_eq!((row.answer, found), (answer, verdict));
    }
}
