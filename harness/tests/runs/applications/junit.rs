//! Suites whose tests each have their own result.

use serde_json::{Value, json};

use super::Project;
use crate::support::{code, json as read, stdout};

const JUNIT: [&str; 4] = ["--deviations", "ambiguous-write,short-page", "--junit", "results"];

#[track_caller]
fn suite(project: &Project, options: &[&str], oddities: &[&str], expected: i32) -> (Value, String) {
    let command = [&["python3", "-S", "programs.py", "suite"], oddities].concat();
    let (file, output) = project.test(&[&JUNIT, options].concat(), &command, expected);
    (file, stdout(&output))
}

#[test]
#[ignore = "long"]
fn a_failing_test_is_set_aside_and_findings_at_one_line_are_shown_once() {
    let Some(project) = Project::new() else { return };
    let (file, text) = suite(&project, &[], &["users", "orders", "broken"], 1);

    assert_eq!(file["set_aside_tests"][0]["name"], "legacy > never passes");
    assert_eq!(file["findings"][1]["merged_into"], 1);
    assert_eq!(text.matches("Make the write idempotent").count(), 1, "{text}");
    for told in
        ["users > inserts", "orders > inserts", "GetItem on items: ValidationException", "too little data"]
    {
        assert!(text.contains(told), "{told}: {text}");
    }

    assert_eq!(code(project.replay(&["--allow-commands"]).status), 1);
    assert_eq!(code(project.replay(&["--", "python3", "-S", "programs.py", "suite", "broken"]).status), 0);
    suite(&project, &[], &["broken"], 2);
}

#[test]
#[ignore = "long"]
fn a_baseline_tells_tests_apart_by_their_suites_and_accepts_those_that_are_set_aside() {
    let Some(project) = Project::new() else { return };
    let path = project.path().join("known.json");
    let gate = ["--baseline", "known.json"];
    let update = ["--baseline", "known.json", "--baseline-update"];

    suite(&project, &update, &["users", "cut"], 2);
    assert!(!path.exists(), "an unreadable report must prevent an update");

    suite(&project, &update, &["users", "broken"], 0);
    let mut known = read(&path);
    assert_eq!(known["app"][0]["tests"], json!(["users > inserts"]));
    assert_eq!(known["app_set_aside"], json!(["legacy > never passes"]));
    suite(&project, &gate, &["users", "broken"], 0);

    let later_step_fails = ["sh", "-c", "python3 -S programs.py suite users broken; exit 5"];
    project.test(&[&JUNIT[..], &gate].concat(), &later_step_fails, 4);

    known["app"][0]["tests"] = json!(["orders > inserts"]);
    std::fs::write(&path, known.to_string()).unwrap();
    assert_eq!(
        suite(&project, &gate, &["users"], 1).0["findings"][0]["new_tests"],
        json!(["users > inserts"])
    );

    // As release 7381558 wrote it.
    known["app"][0]["tests"] = json!(["inserts"]);
    known.as_object_mut().unwrap().retain(|key, _| !key.starts_with("app_"));
    std::fs::write(&path, known.to_string()).unwrap();
    suite(&project, &gate, &["users"], 0);
}

#[test]
#[ignore = "long"]
fn a_known_finding_that_begins_to_stop_the_suite_is_no_pass() {
    let Some(project) = Project::new() else { return };
    let gate = ["--baseline", "known.json"];
    let update = ["--baseline", "known.json", "--baseline-update"];

    suite(&project, &update, &["users"], 0);
    let (_, text) = suite(&project, &gate, &["users", "bail"], 2);
    assert!(text.contains("keep 1 more test from running, such as `orders > inserts`"), "{text}");

    suite(&project, &update, &["users", "bail"], 0);
    assert_eq!(read(&project.path().join("known.json"))["app_not_run"], json!(["orders > inserts"]));
    let (_, text) = suite(&project, &gate, &["users", "bail"], 0);
    assert!(text.contains("--bail"), "{text}");
}

#[test]
#[ignore = "long"]
fn an_empty_page_that_does_not_recur_is_an_unconfirmed_finding_that_a_baseline_can_record() {
    let Some(project) = Project::new() else { return };
    let program = "reads_one_page_of_changing_data";
    let gate = ["--deviations", "short-page", "--baseline", "known.json"];

    let file = project.test_program(&gate[..2], program, 2);
    let finding = &file["findings"][0];
    assert_eq!((&finding["status"], &finding["with"]), (&json!("rare"), &json!({"runs": 1, "failed": 1})));
    assert_eq!(finding["deviations"][0]["operation"], "Scan");

    for options in [&[&gate[..], &["--baseline-update"]].concat(), &gate[..]] {
        std::fs::remove_file(project.path().join("has-failed")).unwrap();
        project.test_program(options, program, 0);
    }
}

#[test]
#[ignore = "long"]
fn all_leaves_out_the_kinds_that_an_older_baseline_lacks() {
    let Some(project) = Project::new() else { return };
    std::fs::write(project.path().join("known.json"), r#"{"schema": 1, "workloads": {}}"#).unwrap();

    let options = ["--deviations", "all,table-page", "--baseline", "known.json", "--allow", "slow-table"];
    let file = project.test_program(&options, "create", 0);
    let kinds: Vec<_> = file["coverage"].as_array().unwrap().iter().map(|kind| &kind["kind"]).collect();
    assert!(kinds.contains(&&json!("table-page")) && !kinds.contains(&&json!("table-error")), "{kinds:?}");
    assert!(file["notes"].to_string().contains("unrecorded"), "{}", file["notes"]);
}
