//! Small histories with two causes, or with a cause that only seems to fit.

use growler_checker::finding::Finding;
use growler_checker::history::HistoryBuilder;
use growler_checker::{Evaluation, Options};
use serde_json::json;

use crate::causes::support::{evaluated, evaluated_with};
use crate::support::Anomalies;

#[derive(Debug, Clone, Copy)]
enum Step {
    Add(i64),
    Failed(i64),
    Read(i64),
    Final(i64),
}

use Step::{Add, Failed, Final, Read};
use growler_checker::verdict::Report;

fn counter(promise: &str, steps: &[Step]) -> Evaluation {
    let step = |history: HistoryBuilder, (reader, step): (u64, &Step)| match *step {
        Add(delta) => history.invoke(0, "add", delta).ok(0, delta),
        Failed(delta) => history.invoke(0, "add", delta).fail(0),
        Read(sum) => history.read(0, sum),
        Final(sum) => history.read(reader, sum).edit(|event| event.via = Some("final".into())),
    };
    evaluated("counter", promise, &(1..).zip(steps).fold(HistoryBuilder::new(), step).events())
}

/// The names of the findings, sorted, each once.
fn names(evaluation: &Evaluation) -> Vec<&str> {
    let mut names: Vec<&str> = evaluation.findings().map(Finding::name).collect();
    names.sort_unstable();
    names.dedup();
    names
}

fn sentences(evaluation: &Evaluation) -> Vec<String> {
    let checks = &evaluation.reports;
    checks.values().flat_map(Report::anomalies).map(|found| found.explanation.clone()).collect()
}

#[test]
fn a_counter_fault_explains_only_its_own_amount() {
    let (aborted, twice, lost, stale) = ("aborted-read", "double-apply", "lost-increment", "stale-read");
    let cases: [(&str, &[Step], &[&str]); 12] = [
        (
            "linearizable",
            &[Add(1), Add(1), Add(1), Read(0), Add(1), Add(1), Read(4), Final(4)],
            &[lost, stale],
        ),
        ("linearizable", &[Failed(10), Read(10), Add(1000), Read(10), Read(1010)], &[aborted, stale]),
        ("linearizable", &[Failed(10), Read(10), Add(1000), Read(10), Read(10)], &[aborted, lost]),
        ("linearizable", &[Failed(10), Read(10), Read(10), Read(0)], &[aborted]),
        ("linearizable", &[Failed(100), Add(7), Read(8), Read(8)], &["phantom-value"]),
        (
            "linearizable",
            &[Failed(38), Add(17), Read(34), Add(100), Read(134), Add(26), Read(134), Read(134)],
            &[twice, lost],
        ),
        ("linearizable", &[Add(10), Read(20), Add(1000), Read(20), Read(1020)], &[twice, stale]),
        ("linearizable", &[Add(17), Read(34), Add(26), Read(34), Read(34)], &[twice, lost]),
        (
            "bounded",
            &[Failed(10), Read(10), Add(100), Read(110), Add(1000), Read(110), Read(1110)],
            &[aborted, stale],
        ),
        (
            "bounded",
            &[Failed(1000), Read(1000), Add(3), Read(1000), Read(1000)],
            &[aborted, "nonlinearizable"],
        ),
        ("eventual", &[Add(10), Failed(200), Add(3), Final(210), Final(210)], &[aborted, lost]),
        (
            "eventual",
            &[Add(10), Add(3), Read(10), Read(10), Failed(200), Final(210), Final(210)],
            &[aborted, lost],
        ),
    ];
    for (promise, steps, expected) in cases {
        let evaluation = counter(promise, steps);
        let label = format!("{steps:?} as {promise}: {:#?}", sentences(&evaluation));
        assert_eq!(names(&evaluation), expected, "{label}");
        // The general name covers all the others.
        for &name in expected.iter().filter(|&&name| expected.len() > 1 && name != "nonlinearizable") {
            assert!(!evaluation.passes(&[name]), "allowing {name}: {label}");
        }
    }
}

#[test]
fn an_increment_that_a_final_read_has_is_not_lost() {
    let behind = counter("eventual", &[Add(1), Add(2), Final(1), Final(3)]);
    assert_eq!(names(&behind), ["diverged"]);
    assert!(behind.passes(&["diverged"]) && !behind.passes(&["lost-increment"]));
    let all_wrong = counter("eventual", &[Add(1), Add(2), Final(0), Final(1)]);
    assert_eq!(names(&all_wrong), ["diverged"]);
    assert!(!all_wrong.passes(&["diverged"]));
    assert_eq!(names(&counter("eventual", &[Add(1), Add(2), Final(1), Final(1)])), ["lost-increment"]);
}

#[test]
fn a_lost_initial_element_is_named() {
    let mut options = Options::default();
    (options.model, options.initial) = (Some("queue".to_owned()), Some(json!([7, 8])));
    let history =
        HistoryBuilder::new().invoke(0, "enqueue", 1).ok(0, 1).invoke(0, "drain", ()).ok(0, json!([7, 1]));
    let sentences = sentences(&evaluated_with(&options, &history.events()));
    assert_eq!(sentences.len(), 1);
    assert!(sentences[0].starts_with("The queue initially held 8; "), "{sentences:?}");
    assert!(sentences[0].ends_with("No dequeue ever returned 8, so it is lost."), "{sentences:?}");
}

#[test]
fn a_failed_remove_explains_a_read_that_overlaps_the_last_one_with_the_element() {
    let history = HistoryBuilder::new().invoke(0, "add", 6).ok(0, 6).invoke(1, "read", ());
    let history = history.invoke(0, "remove", 6).fail(0).invoke(0, "add", 7).ok(0, 7);
    let history = history.invoke(2, "read", ()).ok(1, json!([6])).ok(2, json!([7]));
    let events = history.read(0, json!([7])).read(0, json!([7])).events();
    let evaluation = evaluated("set", "linearizable", &events);
    assert_eq!(super::main_findings(&evaluation), [("aborted-read", 3)]);
}

#[test]
fn a_planted_fault_of_a_lock_is_one_finding() {
    let acquire = |history: HistoryBuilder, token: u64| history.invoke(token, "acquire", ()).ok(token, token);
    let release =
        |history: HistoryBuilder, token: u64| history.invoke(token, "release", token).ok(token, token);
    let reject = |history: HistoryBuilder| history.invoke(0, "acquire", ()).condition_failed(0);
    let turn = |history, token| release(reject(acquire(history, token)), token);
    for (before, after) in [(0, 0), (3, 0), (3, 3)] {
        let start = || (1..=before).fold(HistoryBuilder::new(), turn);
        let both = || acquire(acquire(start(), 10), 11);
        for (fault, history, name) in [
            ("released in order", release(release(both(), 10), 11), "lock-held-twice"),
            ("released in reverse", release(release(both(), 11), 10), "lock-held-twice"),
            ("rejected meanwhile", release(reject(release(both(), 10)), 11), "lock-held-twice"),
            ("released once", release(both(), 10), "lock-held-twice"),
            ("lost release", reject(reject(turn(start(), 10))), "nonlinearizable"),
        ] {
            let evaluation =
                evaluated("mutex", "linearizable", &(20..20 + after).fold(history, turn).events());
            let found: Vec<&str> = evaluation.findings().map(Finding::name).collect();
            assert_eq!(found, [name], "{fault} after {before}: {:#?}", sentences(&evaluation));
            assert!(evaluation.passes(&[name]) && evaluation.passes(&["nonlinearizable"]), "{fault}");
        }
        let two = reject(release(release(both(), 10), 11));
        assert!(!evaluated("mutex", "linearizable", &two.events()).passes(&["lock-held-twice"]));
    }
}

#[test]
fn a_sum_that_needs_a_later_increment_has_one_name() {
    for promise in ["linearizable", "bounded"] {
        let evaluation = counter(promise, &[Add(4), Read(1), Add(1)]);
        assert_eq!(names(&evaluation), ["future-read"], "{promise}");
        assert!(evaluation.passes(&["future-read"]), "{promise}: {evaluation:#?}");
        let lost = counter(promise, &[Add(4), Read(1), Add(1), Read(1), Read(1)]);
        assert!(!lost.passes(&["future-read"]), "{promise}: {lost:#?}");
    }
}

#[test]
fn a_dirty_read_that_is_rolled_back_has_one_name_and_hides_no_other_fault() {
    // A step is a failed write (-), an acknowledged one (+), a failed put (=), or the writes that a read shows.
    let evaluate = |model: &str, steps: &str| {
        let (write, read) = if model == "set" { ("add", "read") } else { ("append", "get") };
        let step = |history: HistoryBuilder, step: &str| match step.split_at_checked(1) {
            Some(("-", value)) => history.invoke(0, write, value).fail(0),
            Some(("=", value)) => history.invoke(0, "put", value).fail(0),
            Some(("+", value)) => history.invoke(0, write, value).ok(0, value),
            _ if model == "set" => history.invoke(0, read, ()).ok(0, json!(step.chars().collect::<Vec<_>>())),
            _ => history.invoke(0, read, ()).ok(0, step),
        };
        evaluated(model, "linearizable", &steps.split(',').fold(HistoryBuilder::new(), step).events())
    };
    let dirty = ["-a,a,,", "+b,-a,ba,ba,b,+c,bc", "-a,a,-b,ab,b,b", "-a,a,,-b,b,b"];
    let cases = ["set", "kv"].into_iter().flat_map(|model| dirty.map(|steps| (model, steps)));
    for (model, steps) in cases.chain([("kv", "+b,=a,a,b,b")]) {
        let evaluation = evaluate(model, steps);
        assert_eq!(names(&evaluation), ["aborted-read"], "{model}: {steps}");
        assert!(evaluation.passes(&["aborted-read"]), "{model}: {steps}: {evaluation:#?}");
    }
    for model in ["set", "kv"] {
        for steps in ["+b,-a,a,b,b", "+b,-a,ba,,", "-a,a,,+b,,"] {
            assert!(!evaluate(model, steps).passes(&["aborted-read"]), "{model}: {steps}");
        }
    }
}

#[test]
fn a_falling_token_has_one_name_in_both_lock_models() {
    for (model, lease) in [("mutex", json!(null)), ("leased-mutex", json!({"lease_ms": 1000}))] {
        let first = HistoryBuilder::new()
            .invoke(0, "acquire", lease.clone())
            .ok(0, 5)
            .invoke(0, "release", 5)
            .ok(0, 5);
        let events = first.invoke(1, "acquire", lease).ok(1, 4).events();
        let evaluation = evaluated(model, growler_checker::default_promise(model), &events);
        assert_eq!(names(&evaluation), ["stale-fencing-token"], "{model}");
    }
}

#[test]
fn stale_reads_that_contradict_each_other_are_not_allowed_as_lag() {
    let adds = HistoryBuilder::new().invoke(0, "add", 1).invoke(1, "add", 2).ok(0, 1).ok(1, 2);
    let events = adds.read(0, json!([1])).read(0, json!([2])).read(0, json!([1, 2])).events();
    assert!(!evaluated("set", "linearizable", &events).passes(&["stale-read"]));
}
