//! Elle's histories without invocations: each process's order counts, and the order of lines is no real time.

use serde_json::{Value, json};

use crate::support::{code, run, stderr, stdout};

/// A process, a type and the steps in JSON.
type Completion = (u64, &'static str, &'static str);

/// The history as JSON Lines, a JSON array, EDN and Jepsen's `history.txt`.
fn spellings(history: &[Completion]) -> [String; 4] {
    let edn = |steps: &str| steps.replace("[\"", "[:").replace(['"', ','], " ").replace("null", "nil");
    let all = |line: &dyn Fn(&Completion) -> String| history.iter().map(line).collect::<Vec<_>>();
    let json =
        all(&|(process, kind, steps)| format!(r#"{{"process":{process},"type":"{kind}","value":{steps}}}"#));
    [
        json.join("\n"),
        format!("[{}]", json.join(",")),
        all(&|(process, kind, steps)| {
            format!("{{:process {process} :type :{kind} :value {}}}\n", edn(steps))
        })
        .concat(),
        all(&|(process, kind, steps)| format!("{process}\t:{kind}\t:txn\t{}\n", edn(steps))).concat(),
    ]
}

/// The exit code, the results and standard error.
fn check(text: &str, options: &[&str]) -> (i32, Value, String) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let output = run(&[&["check", "--json", file.path().to_str().unwrap()], options].concat());
    (code(output.status), serde_json::from_str(&stdout(&output)).unwrap_or_default(), stderr(&output))
}

/// The results, which all formats must agree on.
fn results(history: &[Completion], promise: &str, expected: i32) -> Value {
    let all = spellings(history).map(|text| {
        let (code, results, errors) = check(&text, &["--promise", promise]);
        assert_eq!(code, expected, "{promise}: {text}\n{results}{errors}");
        results
    });
    assert!(all.iter().all(|results| *results == all[0]), "{all:#?}");
    all[0].clone()
}

const WRITE_SKEW: [Completion; 2] =
    [(0, "ok", r#"[["append",1,3],["r",2,null]]"#), (1, "ok", r#"[["append",2,6],["r",1,null]]"#)];

#[test]
fn a_violation_names_the_events_of_the_file() {
    let found = results(&WRITE_SKEW, "serializable", 1);
    let isolation = &found["checks"]["isolation"];
    assert_eq!((&isolation["anomalies"][0]["ops"], &found["stats"]["ops"]), (&json!([0, 1]), &json!(2)));
    assert_eq!(isolation["stats"]["certificates_confirmed"], 1);
    results(&WRITE_SKEW, "strict-serializable", 1);
    results(&WRITE_SKEW, "snapshot-isolation", 0);
}

#[test]
fn a_real_time_model_is_neither_refuted_by_the_order_of_lines_nor_passed() {
    let stale =
        [(0, "ok", r#"[["append",1,3]]"#), (1, "ok", r#"[["r",2,[]]]"#), (1, "ok", r#"[["r",1,[]]]"#)];
    let passed = results(&stale, "strong-session-serializable", 0);
    assert!(passed["notes"].to_string().contains("no real-time order"), "{passed}");
    let stats = &passed["checks"]["isolation"]["stats"];
    assert_eq!(stats["refuted"], json!([]));
    assert!(stats["undecided"].as_array().unwrap().contains(&json!("strict-serializable")), "{stats}");
    for promise in ["strict-serializable", "dynamodb-region", "strong-read-committed"] {
        let open = results(&stale, promise, 2);
        assert!(open["reasons"][0].as_str().unwrap().contains("needs real time"), "{open}");
    }
}

#[test]
fn each_process_keeps_its_order() {
    for write in [r#"[["append",1,3]]"#, r#"[["w",1,3]]"#] {
        let forgets = [(0, "ok", write), (0, "ok", r#"[["r",1,null]]"#)];
        results(&forgets, "serializable", 0);
        results(&forgets, "strict-serializable", 1);
    }
}

#[test]
fn only_an_ok_vouches_for_its_reads() {
    let seen = |kind| [(0, kind, r#"[["r",2,[9]],["append",1,3]]"#), (1, "ok", r#"[["r",1,[3]]]"#)];
    results(&seen("info"), "serializable", 0);
    results(&seen("fail"), "serializable", 1);
    results(&seen("ok"), "serializable", 1);
}

#[test]
fn transactions_without_processes_share_no_session() {
    let text = "{:type :ok, :value [[:append 1 3]]}\n{:type :ok, :value [[:r 1 []]]}\n";
    assert_eq!(check(text, &["--promise", "strong-session-serializable"]).0, 0);
}

#[test]
fn other_histories_still_need_their_invocations() {
    let some = [WRITE_SKEW[0], (1, "invoke", WRITE_SKEW[1].2), WRITE_SKEW[1]];
    let register = r#"{"process":0,"type":"ok","f":"write","value":1}"#.to_owned();
    let transactions = spellings(&some).map(|text| (text, "list-append"));
    for (text, model) in transactions.into_iter().chain([(register, "register")]) {
        let (code, _, errors) = check(&text, &["--model", model]);
        assert!(code == 254 && errors.contains("has no operation open"), "{text}: {code} {errors}");
    }
    let (code, _, errors) = check(&spellings(&WRITE_SKEW)[0], &["--model", "multi-register"]);
    assert!(code == 254 && errors.contains("no invocations"), "{code} {errors}");
}
