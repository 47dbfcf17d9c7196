//! Faults that are asked for by name, those that only clients feel, and those that somebody else makes.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use crate::support::{TestRun, code, json, latest, run, stderr, stdout};

#[test]
fn requests_go_wrong_and_what_is_told_meanwhile_stands_beside_it() {
    let out = tempfile::tempdir().unwrap();
    let options = "--seed 2 --faults request --workload bank --time 10s --rate 50 --min-ok 50";
    let mut running = TestRun::new(&out).options(options).start();
    running.wait_for_line("main");
    let of_run = latest(out.path());
    let mark = |more: &[&str]| run(&[&["mark", "--run", of_run.to_str().unwrap()], more].concat());
    for told in [
        &["failover by hand"][..],
        &["--begin", "deployment"],
        &["--end", "deployment"],
        &["--begin", "night"],
    ] {
        let said = mark(told);
        assert_eq!(code(said.status), 0, "{}", stderr(&said));
    }
    let never = mark(&["--end", "nothing"]);
    assert!(code(never.status) == 4 && stderr(&never).contains("has begun"), "{}", stderr(&never));
    let (status, said) = running.wait();
    assert_eq!(code(status), 0, "{said:#?}");

    let plan = json(&of_run.join("plan.json"));
    let faults = plan["faults"].as_array().unwrap();
    let told: Vec<_> = faults.iter().filter(|fault| fault["fault"] == "told").collect();
    let texts: Vec<_> = told.iter().map(|fault| fault["detail"]["text"].as_str().unwrap()).collect();
    assert_eq!(texts, ["failover by hand", "deployment", "night"]);
    assert!(told.iter().all(|fault| fault["actual"][0].as_u64() <= fault["actual"][1].as_u64()), "{plan:#}");
    assert!(
        faults.iter().any(|fault| fault["fault"] == "request" && fault["outcome"] == "installed"),
        "{plan:#}"
    );
    let history = std::fs::read_to_string(of_run.join("history.jsonl")).unwrap();
    assert_eq!(history.matches(r#""f":"told""#).count(), 3);
    assert_eq!(history.matches(r#""f":"end-told""#).count(), 3);
    assert!(std::fs::read_to_string(of_run.join("index.html")).unwrap().contains("failover by hand"));

    assert!(!of_run.join("marks.sock").exists());
    let late = mark(&["too late"]);
    assert!(code(late.status) == 4 && stderr(&late).contains("no run is active"), "{}", stderr(&late));
    let again = run(&["test", "--dry-run", "--plan", of_run.join("plan.json").to_str().unwrap()]);
    assert!(code(again.status) == 0 && !stdout(&again).contains("told"), "{}", stdout(&again));
}

#[test]
fn a_write_that_arrives_twice_is_two_operations() {
    let out = tempfile::tempdir().unwrap();
    let detail = r#"{"mishaps":["twice"],"every":5,"delay_ms":10}"#;
    let window = format!(r#""targets":["n1"],"detail":{detail},"planned":[0,600000000000]"#);
    let plan = out.path().join("twice.json");
    std::fs::write(&plan, format!(r#"{{"seed":1,"faults":[{{"fault":"request",{window}}}]}}"#)).unwrap();
    let run = TestRun::new(&out)
        .option("--plan", &plan)
        .options("--workload counter --time 6s --min-ok 50")
        .output();
    assert_eq!(code(run.status), 0, "{}{}", stdout(&run), stderr(&run));
    let of_run = latest(out.path());
    let copies =
        json(&of_run.join("plan.json"))["faults"][0]["evidence"]["requests"]["twice"].as_u64().unwrap();
    let history = std::fs::read_to_string(of_run.join("history.jsonl")).unwrap();
    let told = history.lines().filter(|line| line.contains(r#""error":"duplicate-delivery""#));
    let told: Vec<_> = told.collect();
    assert!(!told.is_empty() && told.len() as u64 <= copies, "{} told of {copies}", told.len());
    assert!(told.iter().all(|line| line.contains(r#""type":"info""#) && line.contains(r#""f":"add""#)));
}

#[test]
#[ignore = "long"]
fn a_sequence_of_faults_is_asked_for_by_its_name() {
    let dry = run(&["test", "--dry-run", "-v", "--plan", "swizzle-clog", "--time", "20s"]);
    assert!(code(dry.status) == 0 && stdout(&dry).matches("partition of n").count() >= 3, "{}", stdout(&dry));
    let wrong = run(&["test", "--dry-run", "--plan", "swizle-clog"]);
    assert!(
        code(wrong.status) == 254 && stderr(&wrong).contains("did you mean `swizzle-clog`?"),
        "{}",
        stderr(&wrong)
    );
}
