//! The workloads that only an external client serves: locks, queues, logs and unique IDs.

use growler_checker::history::{Event, pair};
use growler_results::verdict::Ending;

use super::{Place, outcome};
use crate::support::json;

const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/object_client.py");

/// Runs a workload, expects this exit code from the run and from a second check, and returns all that the run printed.
fn test(workload: &str, habit: &str, expected: i32) -> (Place, String) {
    let place = Place::new();
    let client = format!("python3 -S {CLIENT} {} {habit}", place.data.path().display());
    let more = format!("--workload {workload} --concurrency 4 --recovery 3s --timeout 60s --min-ok 5");
    let (code, said) = place.test(&client, &more);
    assert!(code == expected && !said.contains("client-"), "{workload} {habit}: {code}: {said}");
    let (code, again) = outcome(&["check", place.run_directory().to_str().unwrap()]);
    assert_eq!(code, expected, "{workload} {habit}: {again}");
    (place, said)
}

fn assert_finds(workload: &str, habit: &str, anomaly: &str) {
    let (_, said) = test(workload, habit, 1);
    assert!(said.contains(anomaly), "{workload} {habit}: {said}");
}

/// Every object that was written has been read to its end.
fn assert_swept(place: &Place) {
    let ending = &json(&place.run_directory().join("test.json"))["end"]["coverage"]["ending"];
    assert!(ending["keys"].as_u64() >= Some(4), "{ending}");
    assert!(ending["unanswered"] == 0 && ending["unasked"] == 0, "{ending}");
}

#[test]
#[ignore = "long"]
fn correct_locks_pass_with_fencing_tokens_and_with_owners() {
    for habit in ["honest", "owners"] {
        assert_swept(&test("mutex", habit, 0).0);
    }
}

#[test]
#[ignore = "long"]
fn broken_locks_are_caught() {
    assert_finds("mutex", "ignores-holder", "lock-held-twice");
    assert_finds("mutex", "repeats-token", "stale-fencing-token");
}

#[test]
#[ignore = "long"]
fn the_picture_blames_the_later_acquire_even_if_its_token_is_less() {
    let directory = tempfile::tempdir().unwrap();
    let (history, page) = (directory.path().join("history.jsonl"), directory.path().join("page.html"));
    let lease = r#"{"lease_ms":3000}"#;
    let events = [(3, "invoke", lease), (3, "ok", "9"), (0, "invoke", lease), (0, "ok", "5")];
    let line = |((client, kind, value), index): ((u8, &str, &str), u8)| {
        format!(
            r#"{{"index":{index},"time":{index},"process":{client},"type":"{kind}","f":"acquire","key":"m0","value":{value}}}"#
        )
    };
    std::fs::write(&history, events.into_iter().zip(0..).map(line).collect::<Vec<_>>().join("\n") + "\n")
        .unwrap();
    let (code, said) = outcome(&["check", history.to_str().unwrap(), "--html", page.to_str().unwrap()]);
    assert_eq!(code, 1, "{said}");
    let page = std::fs::read_to_string(page).unwrap();
    assert!(page.contains("gave lock m0 to client 0 while client 3 held it") && !page.contains("a total of"));
}

#[test]
fn a_correct_queue_passes_and_is_drained() {
    let (place, _) = test("queue", "honest", 0);
    assert_swept(&place);
    let history = place.history();
    let elements = |f: &str| {
        let of_f = history.iter().filter(|event| event["type"] == "ok" && event["f"] == f);
        of_f.filter_map(|event| event["value"].as_i64()).collect::<std::collections::BTreeSet<_>>()
    };
    assert_eq!(elements("enqueue"), elements("dequeue"));
}

#[test]
#[ignore = "long"]
fn only_a_fifo_queue_must_keep_the_order() {
    assert_finds("queue", "reorders", "out-of-order-dequeue");
    test("unordered-queue", "reorders", 0);
}

#[test]
#[ignore = "long"]
fn queues_that_lose_or_repeat_elements_are_caught() {
    assert_finds("unordered-queue", "loses", "lost-");
    let (_, said) = test("queue", "never-removes", 1);
    assert!(!said.contains("did not finish"), "{said}");
}

#[test]
#[ignore = "long"]
fn a_log_that_is_not_polled_to_its_end_counts_as_unread() {
    let place = test("log", "honest", 0).0;
    let text = std::fs::read_to_string(place.run_directory().join("history.jsonl")).unwrap();
    let mut events: Vec<Event> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let is_final = |event: &Event| event.via.as_deref() == Some("final");
    let from_ns = events.iter().find(|event| is_final(event)).unwrap().time;
    let is_end_of_l0 = |event: &&mut Event| {
        is_final(event) && event.key == Some("l0".into()) && event.value.as_array().is_some_and(Vec::is_empty)
    };
    events.iter_mut().filter(is_end_of_l0).for_each(|event| event.value = serde_json::json!([[0, 1]]).into());
    let ending = Ending::of(&pair(&events).unwrap(), from_ns, false);
    assert_eq!((ending.keys, ending.unanswered, ending.first.as_deref()), (4, 1, Some("l0")));
}

#[test]
#[ignore = "long"]
fn correct_logs_pass_with_and_without_offsets() {
    for habit in ["honest", "no-offsets"] {
        assert_swept(&test("log", habit, 0).0);
    }
}

#[test]
#[ignore = "long"]
fn broken_logs_are_caught() {
    let (place, said) = test("log", "loses", 1);
    let page = std::fs::read_to_string(place.run_directory().join("index.html")).unwrap();
    assert!(said.contains("lost-"), "{said}");
    assert!(
        page.contains("missed the record")
            && page.contains("poll from ")
            && !page.contains("polled the stream")
    );
    let appends =
        place.history().into_iter().filter(|event| event["type"] == "invoke" && event["f"] == "append");
    let exposure = &json(&place.run_directory().join("results.json"))["exposure"];
    assert_eq!(exposure["blind"]["operations"], appends.count(), "polls are no writes");
    assert_finds("log", "skips", "skipped-");
}

#[test]
#[ignore = "long"]
fn ids_must_be_unique() {
    test("unique-ids", "honest", 0);
    assert_finds("unique-ids", "repeats-id", "duplicate-id");
}

#[test]
#[ignore = "long"]
fn locks_and_ids_are_asked_for_again_after_the_load() {
    assert_finds("mutex", "forgets-at-the-end", "stale-fencing-token");
    assert_finds("unique-ids", "forgets-at-the-end", "duplicate-id");
}

#[test]
fn a_workload_that_needs_a_client_says_so() {
    let (_, listed) = outcome(&["list", "workloads"]);
    for workload in ["queue", "unordered-queue", "log", "unique-ids"] {
        let (code, said) = outcome(&["test", "--workload", workload, "--dry-run"]);
        assert!(code == 254 && said.contains("needs an external client"), "{said}");
        let (code, said) = outcome(&["test", "--workload", workload, "--client", "true", "--dry-run"]);
        assert!(code == 0 && said.contains("checked against: "), "{said}");
        let line = listed.lines().find(|line| line.starts_with(&format!("{workload} ")));
        assert!(line.is_some_and(|line| line.ends_with("[needs --client]")), "{listed}");
    }
    assert_eq!(listed.lines().filter(|line| line.starts_with("mutex ")).count(), 1);
}
