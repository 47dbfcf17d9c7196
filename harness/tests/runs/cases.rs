//! Small histories that once got a wrong answer, each with the right one.
//!
//! Every file in `cases/` stands for a kind of mistake: a pass that means nothing, a violation under the wrong
//! name, a file that was half read. A row names the file, the options of `growler check`, and the answer.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Output;

use crate::support::{code, run, stderr, stdout};
use serde_json::Value;

/// A history and what `growler check` must say of it.
struct Case {
    file: &'static str,
    options: &'static str,
    answer: Answer,
}

enum Answer {
    /// Exit code 1, and one of the anomalies has one of these names.
    Violation(&'static [&'static str]),
    /// Exit code 0.
    Pass,
    /// Exit code 0, and the terminal says this.
    Says(&'static str),
    /// The same with `-v`.
    SaysInFull(&'static str),
    /// Exit code 2, and the verdict says this.
    Unknown(&'static str),
    /// Exit code 3.
    Vacuous,
    /// Exit code 254, and standard error says this.
    Refused(&'static str),
}

use Answer::{Pass, Refused, Says, SaysInFull, Unknown, Vacuous, Violation};

const fn case(file: &'static str, options: &'static str, answer: Answer) -> Case {
    Case { file, options, answer }
}

/// What nobody wrote, by any name.
const NOBODYS: &[&str] = &["phantom-value", "future-read", "aborted-read", "unexpected-element"];

const EVENTUAL_SET: &str = "--model set --promise eventual";

/// The one file that is no history.
const PLAN: &str = "plan-no-seed.json";

const CASES: &[Case] = &[
    // No check ignores an operation, or passes what it did not examine.
    case("bank-numeric-accounts.jsonl", "", Violation(&["lost-write"])),
    case("bank-lost-after-info.jsonl", "", Violation(&["lost-write"])),
    case("bank-untouched-account.jsonl", "", Violation(&["aborted-read"])),
    case("bank-allow-negative.jsonl", "", Violation(&["negative-value"])),
    case("bank-allow-negative.jsonl", "--allow negative-value", Pass),
    case("bank-amount-as-text.jsonl", "", Refused("text.jsonl:3: not a valid bank history")),
    case(
        "bank-amount-as-text.jsonl",
        "--initial 5",
        Refused("event 2: `transfer` of the `bank` model needs"),
    ),
    case("bank-two-keys.jsonl", "", Pass),
    case("bank-keyed-transfer.jsonl", "", Refused("the same `key`")),
    case("bank-lost-within-bounds.jsonl", "", Violation(&["stale-read"])),
    case("bank-first-transfer-lost.jsonl", "", Says("transfers: not checked")),
    case("bank-first-transfer-lost.jsonl", "--initial 50", Violation(&["stale-read"])),
    case("bank-first-transfer-lost.jsonl", r#"--initial {"a":54,"b":46}"#, Says("transfers: valid")),
    case("bank-first-transfer-lost.jsonl", r#"--initial {"a":54,"b":47}"#, Violation(&["wrong-total"])),
    case("bank-first-transfer-lost.jsonl", r#"--initial {"a":54}"#, Refused("a balance for every account")),
    case("cart-lost-element.jsonl", "--model cart", Violation(&["lost-element"])),
    case("cart-unknown-function.jsonl", "--model cart", Refused("function.jsonl:3: ")),
    case("mutex-release-ignored.jsonl", "", Violation(&["nonlinearizable"])),
    case(
        "set-resurrected.jsonl",
        "--model set --promise eventual --ordered-writes",
        Violation(&["resurrected"]),
    ),
    case("set-resurrected.jsonl", "--model set --promise eventual", Pass),
    case("set-resurrected.jsonl", "--model cart --promise eventual", Pass),
    case(
        "set-resurrected-and-removed-again.jsonl",
        "--model set --promise eventual --ordered-writes",
        Violation(&["resurrected"]),
    ),
    case("set-resurrected.jsonl", "--model cart", Says("resurrection: not checked")),
    case("set-back-after-indeterminate-add.jsonl", EVENTUAL_SET, Says("an add was indeterminate")),
    case("set-back-after-indeterminate-remove.jsonl", EVENTUAL_SET, Says("the remove was indeterminate")),
    case(
        "set-back-after-concurrent-add.jsonl",
        EVENTUAL_SET,
        Says("1, such as 1 of the object; an add was concurrent"),
    ),
    case("set-back-by-timestamp.jsonl", EVENTUAL_SET, Says("won by its timestamp")),
    case("set-back-by-timestamp.jsonl", EVENTUAL_SET, SaysInFull("availability: not checked (only measured")),
    case("late-failed-invoke.edn", "--promise serializable", Pass),
    case("late-failed-invoke.edn", "--min-availability 0.9", Unknown("has no such period")),
    case("eventual-unread.edn", "--promise eventual", Unknown("or more after its last write")),
    // Transactions with blind writes get a verdict.
    case("rw-stale.edn", "--promise strict-serializable", Violation(&["G-single-key-realtime"])),
    case("rw-fractured.edn", "--promise read-atomic", Violation(&["fractured-read"])),
    case("rw-valid-unknown.edn", "--promise snapshot-isolation", Pass),
    case("si-list-unknown.edn", "--promise snapshot-isolation", Violation(&["G-single"])),
    case("rw-initial.edn", "--initial 0", Pass),
    // Where did this value come from?
    case("phantom-eventual-read.jsonl", "--model register --promise eventual", Violation(NOBODYS)),
    case("phantom-eventual-read.jsonl", "--model register --promise sessions", Violation(NOBODYS)),
    case("phantom-eventual-read.jsonl", "--model register --promise dynamodb-region", Violation(NOBODYS)),
    case("sessions-phantom.jsonl", "--model register --promise sessions", Violation(NOBODYS)),
    case("eventual-conv-phantom-final.jsonl", "--model register --promise eventual", Violation(NOBODYS)),
    case("eventual-conv-failed-final.jsonl", "--model register --promise eventual", Violation(NOBODYS)),
    case("eventual-set-set-phantom-replicas.jsonl", "--model set --promise eventual", Violation(NOBODYS)),
    case(
        "eventual-set-set-lost-in-replicas-only.jsonl",
        "--model set --promise eventual",
        Violation(&["lost-element"]),
    ),
    case("phantom_in_repeated_values.jsonl", "--model cas-register", Violation(&["phantom-value"])),
    case("unverified_multi_20.jsonl", "--model multi-register", Violation(&["phantom-value"])),
    case("unverified_counter_20.jsonl", "--model counter", Violation(&["double-apply"])),
    case("aborted_read_before_write.jsonl", "", Violation(&["future-read", "phantom-value"])),
    // What is it called?
    case("stale_read_names_wrong_witness.jsonl", "", Violation(&["stale-read"])),
    case("two_puts_replaced_absence.jsonl", "--model register", Violation(&["stale-image"])),
    // Does what is known hide what is not?
    case(
        "allowed_image_hides_lost_write.jsonl",
        "--model register --allow stale-image",
        Violation(&["stale-read"]),
    ),
    case(
        "allowed_image_hides_lost_write.jsonl",
        "--model register --allow lost-update",
        Violation(&["stale-read"]),
    ),
    case("old_image_and_old_read.jsonl", "--model register --allow stale-image", Violation(&["lost-write"])),
    // How long does a violation take, and can a person read it?
    case("stale_read_in_six_values_800.jsonl.zst", "--model register", Violation(&["stale-read"])),
    case("stale_read_in_twenty_values_400.jsonl.zst", "--model register", Violation(&["stale-read"])),
    // What was in the file? (What is said of this one is in `words.rs`.)
    case("ansi-key.jsonl", "", Violation(&["phantom-value"])),
    case("bigint-collapse.jsonl", "", Violation(&["phantom-value"])),
    case("great_integer_and_its_text.jsonl", "", Violation(&["phantom-value"])),
    case("great_keys.jsonl", "", Violation(&["phantom-value"])),
    case("keyword_processes.edn", "", Violation(&["nonlinearizable", "lost-write", "stale-read"])),
    case("named_processes.log", "", Violation(&["nonlinearizable", "lost-write", "stale-read"])),
    case("zero-ops.edn", "", Refused("zero-ops.edn:1: this collection is never closed")),
    case("open_list.edn", "--model register", Refused("open_list.edn:1: this collection is never closed")),
    case("open_text.edn", "", Refused("open_text.edn:1: this string is never closed")),
    case("wrong_last_line.jsonl", "", Refused("wrong_last_line.jsonl:4: not JSON")),
    case("operation_of_another_logger.log", "", Refused("operation_of_another_logger.log:4: ")),
    case("completion_value_differs.jsonl", "", Refused("is ok with 2")),
    case("cas_completes_another.edn", "", Refused("cas_completes_another.edn:4: ")),
    case("value_in_the_completion.edn", "", Violation(&["nonlinearizable", "lost-write", "stale-read"])),
    case("jepsen_history.txt", "", Violation(&["phantom-value"])),
    case("jepsen_log_with_other_lines.log", "", Violation(&["phantom-value"])),
    case("register_reads_a_list.edn", "", Refused("a `read` returned [1], and no list was written")),
    case("history_with_exceptions.txt", "", Violation(&["stale-read"])),
    case("log_of_todays_jepsen.log", "", Violation(&["stale-read"])),
    case("set_without_a_model.edn", "", Violation(&["lost-write"])),
    case("counter_without_reads.edn", "", Vacuous),
    case("transactions_called_read.edn", "", Violation(&["G-single-key-realtime"])),
    case("transactions_called_read.edn", "--promise linearizable", Refused("`strict-serializable`")),
    case("own_appends_reversed.jsonl", "--promise serializable", Violation(&["incompatible-order"])),
    case("transactions_called_read.edn", "--model multi-register", Violation(&["stale-read"])),
    case("strange_functions.edn", "", Refused("no model has all of the functions `debit`")),
    case("value_never_said.edn", "", Refused("put values into invocations")),
    // What was there before?
    case("initial_value_4.edn", "--initial 4", Pass),
    case("initial_value_4.edn", "--initial 5", Violation(&["condition-held-though-it-failed"])),
    case("initial_value_4.edn", "", Violation(&["condition-held-though-it-failed"])),
    // Did it test anything?
    case("nothing_ok.jsonl", "", Vacuous),
    case("empty_list.edn", "", Vacuous),
];

fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/cases")
}

fn check_with(case: &Case, options: &[&str]) -> Output {
    let file = folder().join(case.file);
    let mut arguments = [&["check", file.to_str().unwrap()], options].concat();
    arguments.extend(case.options.split_whitespace());
    run(&arguments)
}

/// What `growler check --json` says.
fn check(case: &Case) -> (i32, Value, String) {
    let output = check_with(case, &["--json"]);
    (code(output.status), serde_json::from_str(&stdout(&output)).unwrap_or_default(), stderr(&output))
}

fn names(results: &Value) -> Vec<&str> {
    let checks = results["checks"].as_object().into_iter().flat_map(|checks| checks.values());
    let anomalies = checks.flat_map(|check| check["anomalies"].as_array().into_iter().flatten());
    anomalies.filter_map(|anomaly| anomaly["type"].as_str()).collect()
}

#[test]
fn every_case_gets_its_answer() {
    let mut wrong = Vec::new();
    for case in CASES {
        let (exit, results, said) = check(case);
        let found = names(&results);
        let right = match case.answer {
            Violation(expected) => exit == 1 && found.iter().any(|name| expected.contains(name)),
            Pass => exit == 0,
            Says(text) => exit == 0 && stdout(&check_with(case, &[])).contains(text),
            SaysInFull(text) => exit == 0 && stdout(&check_with(case, &["-v"])).contains(text),
            Unknown(reason) => exit == 2 && results["reasons"].to_string().contains(reason),
            Vacuous => exit == 3,
            Refused(reason) => exit == 254 && said.contains(reason),
        };
        if !right {
            wrong.push(format!(
                "{} {}: {exit} {found:?} {}\n{said}",
                case.file, case.options, results["reasons"]
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_file_is_a_case() {
    let files = std::fs::read_dir(folder()).unwrap().map(|entry| entry.unwrap().file_name());
    let files: BTreeSet<_> =
        files.map(|name| name.into_string().unwrap()).filter(|name| name != "findings").collect();
    let named: BTreeSet<_> = CASES.iter().map(|case| case.file).chain([PLAN]).map(str::to_owned).collect();
    assert_eq!(files, named);
}

#[test]
#[ignore = "long"]
fn a_handwritten_plan_needs_no_seed() {
    let output = run(&["test", "--dry-run", "--plan", folder().join(PLAN).to_str().unwrap()]);
    assert_eq!(code(output.status), 0, "{}", stderr(&output));
    assert!(stdout(&output).contains("delay"), "{}", stdout(&output));
}

#[test]
fn who_reads_what_was_there_at_first_is_told_how_to_say_it() {
    let file = folder().join("initial_value_4.edn");
    let said = |options: &[&str]| {
        let told = run(&[&["check", file.to_str().unwrap()], options].concat());
        (code(told.status), stdout(&told).contains("--initial '4'"))
    };
    assert_eq!(said(&[]), (1, true));
    assert_eq!(said(&["--initial", "5"]), (1, false));
    assert_eq!(said(&["--initial", "4"]), (0, false));
}

#[test]
#[ignore = "long"]
fn a_value_that_nobody_wrote_is_confirmed_with_the_read_alone() {
    for case in CASES.iter().filter(|case| case.file.starts_with("unverified_")) {
        let (_, results, _) = check(case);
        let check = &results["checks"]["linearizable"];
        assert_eq!(check["stats"]["certificates_confirmed"], check["anomalies"].as_array().unwrap().len());
        assert_eq!(check["stats"]["certificates_undecided"], 0, "{results:#}");
        assert_eq!(check["anomalies"][0]["ops"].as_array().unwrap().len(), 1, "{results:#}");
    }
}

#[test]
fn a_stale_read_names_only_operations_that_make_the_point() {
    let (_, results, _) =
        check(CASES.iter().find(|case| case.file == "stale_read_names_wrong_witness.jsonl").unwrap());
    let told = results["checks"]["linearizable"]["anomalies"][0]["explanation"].as_str().unwrap();
    assert!(told.contains("1115"), "{told}");
}

#[test]
#[ignore = "long"]
fn where_values_repeat_a_certificate_is_a_handful_and_costs_no_more_than_some_checks() {
    for case in CASES.iter().filter(|case| case.file.starts_with("stale_read_in_")) {
        let (_, results, _) = check(case);
        let check = &results["checks"]["linearizable"];
        assert_eq!(check["stats"]["certificates_confirmed"], 1, "{results:#}");
        assert!(check["anomalies"][0]["ops"].as_array().unwrap().len() <= 4, "{results:#}");
        assert_eq!(check["anomalies"][0]["irreducible"], Value::Null, "it is, and so it need not be said");
        let steps = |name: &str| check["stats"][name].as_u64().unwrap();
        assert!(steps("certificate_steps") < 10 * steps("steps").max(200_000), "{results:#}");
    }
}
