//! The check of every model but registers, against an oracle that tries every order.
//!
//! Verdicts must agree on every random history, and every certificate must be one by the definition: it still proves the
//! violation when everything else is weakened, and none of its members can be weakened too.

mod cost;
mod custom;
pub(crate) mod oracle;
mod remote;
mod unique;

use growler_checker::evidence::certificate::verify_all;
use growler_checker::history::{Event, History, HistoryBuilder, Process};
use growler_checker::verdict::{Budget, Validity};
use growler_checker::{checks_for, validate};
use oracle::{exclude, linearizable, operations, places, random_history};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use serde_json::json;

use crate::oracle_scale::{is_full_sample, sample};
use crate::support::{Anomalies, CheckEvents};

/// How many histories of each model are in the full sample.
const HISTORIES: usize = 4_000;

fn histories() -> usize {
    sample(HISTORIES as u64) as usize
}

fn agrees(model: &'static str, seed: u64) {
    agrees_on(model, seed, random_history);
}

/// An `unknown` fails too.
fn agrees_on(model: &'static str, seed: u64, history_of: fn(&mut ChaCha8Rng, &str) -> Vec<Event>) {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let check = checks_for(model, "linearizable").unwrap().remove(0);
    let (mut valid, mut invalid, mut several, mut partly, mut drains) = (0, 0, 0, 0, 0);
    for round in 0..histories() {
        let events = history_of(&mut random, model);
        assert_eq!(validate(model, &History::new(&events).unwrap()), Ok(()));
        drains += events.iter().filter(|event| event.f == "drain").count();
        let mut ops = operations(model, &events);
        let dequeued = unique::dequeues_of_unique_elements(&events);
        ops.iter_mut().for_each(|op| op.keeps_element |= dequeued.contains(&op.index));
        let all = u32::MAX;
        let expected = linearizable(model, &ops, all);
        let result = check.report(&events, &Budget::default());
        let history = || serde_json::to_string(&events).unwrap();
        let expected = if expected { Validity::Valid } else { Validity::Invalid };
        assert_eq!(result.valid, expected, "{model}: {}", history());
        if result.valid == Validity::Valid {
            valid += 1;
            continue;
        }
        invalid += 1;
        let kind = &result.findings[0].anomaly.kind;
        assert!(growler_checker::anomaly::admits("nonlinearizable", kind), "{kind}");
        let verified = verify_all(&events, model, &result.anomalies());
        assert!(verified.iter().all(Result::is_ok), "{model}: {verified:?} of {result:?}: {}", history());
        // Trying every weakening of a larger history is too slow for the long runs.
        if round >= HISTORIES && ops.len() > 6 {
            continue;
        }
        // What was set aside after a finding stays weakened.
        let mut left = all;
        for anomaly in &result.anomalies() {
            let members: Vec<u32> = anomaly.ops.iter().map(|&index| places(&ops, index) & left).collect();
            assert!(!members.contains(&0), "{model}: {anomaly:?} rests on what was set aside: {}", history());
            let strong: u32 = members.iter().sum();
            assert!(!linearizable(model, &ops, strong), "{model}: {anomaly:?} proves nothing: {}", history());
            for member in members {
                let rest = strong & !member;
                assert!(linearizable(model, &ops, rest), "{model}: {anomaly:?} is too much: {}", history());
            }
            for dropped in &anomaly.dropped {
                left &= !exclude(&mut ops, &anomaly.kind, dropped);
                partly += u32::from(!dropped.about.is_empty());
            }
        }
        assert!(
            linearizable(model, &ops, left),
            "{model}: {:?} are not all: {}",
            result.anomalies(),
            history()
        );
        several += u32::from(result.findings.len() > 1);
    }
    let counts = format!("{valid} valid, {invalid} invalid, {several} with several findings");
    eprintln!("{model}: {counts}");
    assert!(valid > 0 && invalid > 0, "{model}: {counts}");
    if is_full_sample() {
        assert!(valid > 300 && invalid > 300 && several > 30, "{model}: {counts}");
        assert_eq!(
            partly > 300,
            ["set", "multi-register"].contains(&model) || drains > 0,
            "{model}: {partly} answers set aside in part"
        );
    }
}

#[test]
fn counters_agree_with_the_oracle() {
    agrees("counter", 1);
}

#[test]
fn sets_agree_with_the_oracle() {
    agrees("set", 2);
}

#[test]
fn queues_agree_with_the_oracle() {
    agrees("queue", 3);
}

#[test]
fn strings_agree_with_the_oracle() {
    agrees("kv", 4);
}

#[test]
fn locks_agree_with_the_oracle() {
    agrees("mutex", 5);
}

#[test]
fn registers_of_transactions_agree_with_the_oracle() {
    agrees("multi-register", 6);
}

#[test]
fn queues_of_unique_elements_agree_with_the_oracle() {
    agrees_on("queue", 7, unique::history);
}

#[test]
fn drained_queues_agree_with_the_oracle() {
    agrees_on("queue", 11, unique::drained);
}

#[test]
fn sets_that_only_grow_agree_with_the_oracle() {
    agrees_on("set", 8, unique::history);
}

#[test]
fn sets_with_removes_agree_with_the_oracle() {
    agrees_on("set", 12, unique::removed);
}

#[test]
fn strings_of_unique_pieces_agree_with_the_oracle() {
    agrees_on("kv", 13, unique::pieces);
}

#[test]
fn counters_that_only_grow_agree_with_the_oracle() {
    agrees_on("counter", 9, unique::history);
}

#[test]
fn registers_with_unique_values_agree_with_the_oracle() {
    agrees_on("multi-register", 10, unique::history);
}

fn new() -> HistoryBuilder {
    HistoryBuilder::new()
}

#[test]
fn what_a_model_does_not_have_is_an_error_that_names_the_event() {
    let message = |model, events: Vec<Event>| match History::new(&events) {
        Ok(history) => validate(model, &history).unwrap_err().to_string(),
        Err(unpaired) => unpaired.to_string(),
    };
    let odd = new().write(0, 1).invoke(0, "dance", ()).events();
    assert!(message("queue", odd).contains("event 0: the `queue` model has no function `write`"));
    let half = new().invoke(0, "add", 1).ok(0, 1).invoke(0, "add", 0.5).events();
    assert_eq!(message("counter", half), "event 2: `add` of the `counter` model needs an integer, not 0.5");
    let text = new().invoke(0, "read", ()).ok(0, "x").events();
    assert!(message("set", text).contains("a list of elements, not \"x\""));
    assert!(message("kv", new().invoke(0, "put", 5).events()).contains("a string, not 5"));
    assert!(message("queue", new().invoke(0, "enqueue", ()).events()).contains("an element, not null"));
    let other = new().invoke(0, "txn", json!([["r", "x", null]])).ok(0, json!([["r", "y", 1]])).events();
    assert!(message("multi-register", other).contains("is ok with"));
}

#[test]
fn an_answer_is_wrong_about_one_thing_and_believed_in_the_rest() {
    // 1 is missing, and 9 was never there: who knows of the one must not miss the other.
    let events =
        new().invoke(0, "add", 1).ok(0, 1).invoke(0, "add", 2).ok(0, 2).read(1, json!([2, 9])).events();
    let result = checks_for("set", "linearizable").unwrap()[0].report(&events, &Budget::default());
    let mut found: Vec<_> =
        result.findings.iter().map(|found| (found.name(), found.anomaly.dropped[0].about.clone())).collect();
    found.sort_by_key(|(kind, _)| *kind);
    assert_eq!(found, [("lost-write", vec![]), ("phantom-value", vec![json!(9)])]);

    // An old read of many elements is one finding.
    let added = (0..5).fold(new(), |history, element| history.invoke(0, "add", element).ok(0, element));
    let result = checks_for("set", "linearizable").unwrap()[0]
        .report(&added.read(1, json!([])).events(), &Budget::default());
    assert_eq!((result.findings.len(), result.findings[0].anomaly.dropped[0].about.len()), (1, 5));
}

#[test]
fn a_violation_is_told_in_a_sentence() {
    let events = new().on("q").invoke(0, "enqueue", 7).ok(0, 7).invoke(1, "dequeue", ()).ok(1, ()).events();
    let result = checks_for("queue", "linearizable").unwrap()[0].report(&events, &Budget::default());
    assert_eq!(
        result.findings[0].anomaly.explanation,
        "Process 0 enqueued 7 (0.000 s to 0.001 s); process 1 found the queue empty (0.002 s to 0.003 s). \
         No dequeue ever returned 7, so it is lost."
    );
}

/// A set in which each element is added by somebody of whom one in ten never hears back, and one element
/// that was acknowledged is gone in the end.
#[test]
fn a_lost_element_among_many_unanswered_adds_is_found() {
    let mut history = new();
    let mut shown = Vec::new();
    for element in 0..600_u64 {
        history = history.invoke(element, "add", element);
        history = if element % 10 == 3 { history.info(element) } else { history.ok(element, element) };
        if element % 20 != 3 {
            shown.push(element);
        }
    }
    let read = |shown: &[u64]| history.clone().invoke(9_999, "read", ()).ok(9_999, json!(shown)).events();
    let check = checks_for("set", "linearizable").unwrap().remove(0);
    assert_eq!(check.report(&read(&shown), &Budget::default()).valid, Validity::Valid);
    shown.retain(|&element| element != 77);
    let result = check.report(&read(&shown), &Budget::default());
    assert_eq!(result.valid, Validity::Invalid);
    assert_eq!(result.findings[0].anomaly.ops.len(), 2, "{:?}", result.anomalies());
}

#[test]
fn transactions_on_other_registers_are_other_objects() {
    // Fifteen pairs of registers, each written by three transactions at once: one object would be hopeless.
    let mut history = new();
    for pair in 0..15_u64 {
        for nth in 0..3 {
            let txn = json!([["w", format!("a{pair}"), nth], ["w", format!("b{pair}"), nth]]);
            history = history.invoke(pair * 3 + nth, "txn", txn);
        }
    }
    for process in 0..45_u64 {
        let (pair, nth) = (process / 3, process % 3);
        let txn = json!([["w", format!("a{pair}"), nth], ["w", format!("b{pair}"), nth]]);
        history = history.ok(process, txn);
    }
    let torn = json!([["r", "a3", 1], ["r", "b3", 2]]);
    let events =
        history.invoke(99, "txn", json!([["r", "a3", null], ["r", "b3", null]])).ok(99, torn).events();
    let result = checks_for("multi-register", "linearizable").unwrap()[0].report(&events, &Budget::default());
    assert_eq!(result.valid, Validity::Invalid);
    assert_eq!(result.stats["keys"], 15);
    assert!(events.iter().all(|event| event.process != Process::Nemesis));
    assert!(result.findings[0].anomaly.ops.len() <= 4, "{:?}", result.anomalies());
}

/// An element is added twice, and two reads lack it. That is one finding, whose proof needs one add and one read.
#[test]
fn a_proof_about_sets_has_nothing_too_much() {
    let adds = new().invoke(0, "add", 1).ok(0, 1).invoke(1, "add", 1).ok(1, 1);
    let reads = adds.invoke(2, "read", ()).invoke(3, "read", ()).invoke(4, "add", 2).ok(3, json!([2]));
    let events = reads.invoke(5, "read", ()).ok(2, json!([1, 0])).ok(5, json!([2])).ok(4, 2).events();
    let found = checks_for("set", "linearizable").unwrap()[0].report(&events, &Budget::default()).anomalies();
    let ops: Vec<_> = found.iter().map(|anomaly| anomaly.ops.clone()).collect();
    assert_eq!(ops, [vec![4], vec![2, 5]]);
}
