//! The judgement over a stream, against that of the whole history: it may miss something, and never makes it up.

use growler_checker::checks_for;
use growler_checker::history::{Event, HistoryBuilder};
use growler_checker::transactions::Isolation;
use growler_checker::transactions::online::Monitor;
use growler_checker::verdict::{Anomaly, Budget, Validity};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use super::{LEVELS, OF_REGISTERS, histories, random_history};

/// What a monitor with so short a memory finds, and how many events it held at most.
fn watched(model: &str, level: &str, events: &[Event], generation: usize) -> (Vec<Anomaly>, usize) {
    let mut monitor = Monitor::new(Isolation::of(model, level).unwrap(), generation);
    let (mut found, mut held) = (Vec::new(), 0);
    for event in events {
        held = held.max(monitor.held() + 1);
        found.extend(monitor.observe(event.clone()).into_iter().flat_map(|answer| answer.anomalies));
    }
    found.extend(monitor.look().anomalies);
    (found, held)
}

/// How many histories are refuted, and how many of them by the monitor, too.
fn compare(model: &str, write: &str, levels: &[&str], seed: u64) -> (u32, u32) {
    let (mut random, mut refuted, mut found) = (ChaCha8Rng::seed_from_u64(seed), 0, 0);
    for _ in 0..histories() / 4 {
        let count = random.random_range(5..30);
        let asks = random.random_bool(0.3);
        let events = random_history(&mut random, write, asks, count);
        let generation = random.random_range(2..20);
        for level in levels {
            let whole = checks_for(model, level).unwrap()[0].check(&events, &Budget::default());
            let (online, _) = watched(model, level, &events, generation);
            let lines = || events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n");
            assert!(
                online.is_empty() || whole.valid == Validity::Invalid,
                "{level}, {generation} events: {online:#?}\n{}",
                lines().collect::<String>()
            );
            refuted += u32::from(whole.valid == Validity::Invalid);
            found += u32::from(!online.is_empty());
        }
    }
    (refuted, found)
}

#[test]
#[ignore = "long"]
fn a_monitor_with_a_short_memory_never_makes_anything_up() {
    let levels: Vec<&str> = LEVELS.iter().map(|level| level.name).collect();
    let (refuted, found) = compare("list-append", "append", &levels, 7);
    assert!(found > refuted * 9 / 10, "{found} of {refuted} lists");
    let (refuted, found) = compare("rw-register", "w", OF_REGISTERS, 8);
    assert!(found > refuted * 3 / 4, "{found} of {refuted} registers");
}

/// Thousands of writes, and then somebody sees what was there long ago.
#[test]
fn memory_does_not_grow_and_an_old_answer_is_wrong_for_ever() {
    for (model, level) in [("list-append", "dynamodb-region"), ("rw-register", "strict-serializable")] {
        let mut history = HistoryBuilder::new();
        let mut seen = json!([]);
        for at in 0..3_000 {
            let key = format!("k{}", at / 20);
            let steps = if model == "list-append" {
                if at % 20 == 0 {
                    seen = json!([]);
                }
                seen.as_array_mut().unwrap().push(json!(at));
                json!([["append", key, at], ["r", key, seen]])
            } else {
                let last = if at % 20 == 0 { json!(null) } else { json!(at - 1) };
                json!([["r", key, last], ["w", key, at]])
            };
            history = history.invoke(at % 3, "txn", steps.clone()).ok(at % 3, steps);
        }
        let honest = history.clone().events();
        let (found, held) = watched(model, level, &honest, 100);
        assert!(found.is_empty() && held < 300, "{model}: {held} events, {found:?}");

        let (old, new) =
            if model == "list-append" { (json!([2_980]), seen) } else { (json!(2_998), json!(2_999)) };
        let steps = |seen| json!([["r", "k149", seen]]);
        for _ in 0..200 {
            history = history.invoke(1, "txn", steps(json!(null))).ok(1, steps(new.clone()));
        }
        let steps = steps(old);
        let stale = history.invoke(2, "txn", steps.clone()).ok(2, steps).events();
        let (found, _) = watched(model, level, &stale, 100);
        assert!(!found.is_empty(), "{model}");
    }
}
