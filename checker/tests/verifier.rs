//! The verifier of certificates, for every model: against the oracles, by hand, and on long histories.
//!
//! What only registers have is in `certificates.rs` and `evidence.rs`.

use std::collections::BTreeSet;

use growler_checker::checks_for;
use growler_checker::evidence::certificate::{CertificateFault, verify, verify_all};
use growler_checker::history::{Event, EventType, HistoryBuilder};
use growler_checker::verdict::{Anomaly, Budget, Report};
use rand::rngs::ChaCha8Rng;
use rand::{Rng, RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::models::oracle;
use crate::oracle_scale::{required, sample};
use crate::simulated::Simulated;
use crate::support::{Anomalies, CheckEvents};
use crate::unordered_queue::oracle as unordered;

const MODELS: [&str; 7] = ["counter", "set", "queue", "unordered-queue", "kv", "mutex", "multi-register"];

fn claim(ops: &[u64]) -> Anomaly {
    Anomaly::claim("nonlinearizable", ops)
}

/// Any certificates, most of them wrong, are judged as by the oracle. `has_order` says whether there is an order when
/// exactly these operations are strong.
fn agrees(
    model: &str,
    events: &[Event],
    random: &mut impl Rng,
    has_order: impl Fn(&BTreeSet<u64>) -> bool,
) -> [usize; 3] {
    let mut counts = [0; 3];
    let is_call = |event: &&Event| event.kind == EventType::Invoke;
    let all: BTreeSet<u64> = events.iter().filter(is_call).map(|event| event.index).collect();
    if has_order(&all) {
        return counts;
    }
    for _ in 0..3 {
        let members: BTreeSet<u64> = all.iter().copied().filter(|_| random.random_bool(0.6)).collect();
        if members.is_empty() {
            continue;
        }
        let ops: Vec<u64> = members.iter().copied().collect();
        let is_needed = |index: &u64| has_order(&(&members - &[*index].into()));
        let found = verify(events, model, &claim(&ops));
        let (is_right, count) = match &found {
            Ok(()) => (!has_order(&members) && members.iter().all(is_needed), 0),
            Err(CertificateFault::ProvesNothing) => (has_order(&members), 1),
            Err(CertificateFault::NotNeeded { index }) => (!has_order(&members) && !is_needed(index), 2),
            Err(_) => (false, 0),
        };
        assert!(is_right, "{model}, {ops:?}: {found:?}\n{}", serde_json::to_string(events).unwrap());
        counts[count] += 1;
    }
    counts
}

#[test]
fn any_certificate_is_judged_as_by_the_oracle() {
    for model in MODELS {
        let mut random = ChaCha8Rng::seed_from_u64(11);
        let mut counts = [0; 3];
        for nth in 0..sample(4_000) {
            let more = if model == "unordered-queue" {
                let events = unordered::random_history(&mut random, nth % 2 == 0);
                agrees(model, &events, &mut random, |strong| unordered::is_right(&events, strong, &[]))
            } else {
                let events = oracle::random_history(&mut random, model);
                let ops = oracle::operations(model, &events);
                agrees(model, &events, &mut random, |strong| {
                    let places = (0..ops.len()).filter(|&at| strong.contains(&ops[at].index));
                    oracle::linearizable(model, &ops, places.fold(0, |set, at| set | 1 << at))
                })
            };
            counts.iter_mut().zip(more).for_each(|(count, more)| *count += more);
        }
        assert!(
            counts.iter().all(|&count| count > required(100)),
            "{model}: right, nothing, too much: {counts:?}"
        );
    }
}

/// Judges three certificates of a history: one that is right, one that proves nothing, and one of which a member is not
/// needed. The history is one operation after the other, with what each was asked and what it answered: their indexes are
/// 0, 2, 4, …
fn judged(
    model: &str,
    operations: &Value,
    right: &[u64],
    nothing: &[u64],
    (too_much, needless): (&[u64], u64),
) {
    let whole = |history: HistoryBuilder, call: &Value| {
        history.invoke(0, call[0].as_str().unwrap(), call[1].clone()).ok(0, call[2].clone())
    };
    let events = operations.as_array().unwrap().iter().fold(HistoryBuilder::new(), whole).events();
    let verdict = |ops| verify(&events, model, &claim(ops));
    assert_eq!(verdict(right), Ok(()), "{model}");
    assert_eq!(verdict(nothing), Err(CertificateFault::ProvesNothing), "{model}");
    assert_eq!(verdict(too_much), Err(CertificateFault::NotNeeded { index: needless }), "{model}");
}

#[test]
fn each_model_has_certificates_that_are_right_prove_nothing_or_name_too_much() {
    let sums = json!([["add", 1, 1], ["read", null, 2], ["read", null, 1]]);
    judged("counter", &sums, &[2], &[0, 4], (&[2, 4], 4));
    let lost = json!([["add", 1, 1], ["read", null, [1]], ["read", null, []]]);
    judged("set", &lost, &[2, 4], &[4], (&[0, 2, 4], 0));
    let swapped = json!([["enqueue", 1, 1], ["enqueue", 2, 2], ["dequeue", null, 2], ["dequeue", null, 1]]);
    judged("queue", &swapped, &[0, 2, 4], &[0, 4, 6], (&[0, 2, 4, 6], 6));
    let twice = json!([["enqueue", 1, 1], ["dequeue", null, 1], ["dequeue", null, 1]]);
    judged("unordered-queue", &twice, &[2, 4], &[0, 2], (&[0, 2, 4], 0));
    let cut = json!([["put", "a", "a"], ["append", "b", "b"], ["get", null, "a"], ["get", null, "a"]]);
    judged("kv", &cut, &[0, 2, 4], &[2, 4], (&[0, 2, 4, 6], 4));
    let held = json!([["acquire", null, null], ["acquire", null, null], ["acquire", null, null]]);
    judged("mutex", &held, &[0, 2], &[2], (&[0, 2, 4], 0));
    let write = |value: u64| json!(["txn", [["w", "x", value]], [["w", "x", value]]]);
    let read = json!(["txn", [["r", "x", null]], [["r", "x", 1]]]);
    let stale = json!([write(1), write(2), read, read]);
    judged("multi-register", &stale, &[0, 2, 4], &[2, 4], (&[0, 2, 4, 6], 4));
}

fn check(model: &str, events: &[Event]) -> Report {
    checks_for(model, "linearizable").unwrap()[0].report(events, &Budget { steps: 300_000, bytes: 1 << 28 })
}

/// Nobody knows whether the lock was given back a hundred and thirty times, but it was taken twice more than that.
#[test]
fn a_certificate_may_have_any_number_of_members() {
    let releases =
        (0..130).fold(HistoryBuilder::new(), |history, n| history.invoke(n, "release", ()).info(n));
    let events = (200..332).fold(releases, |history, n| history.invoke(n, "acquire", ()).ok(n, ())).events();
    let result = check("mutex", &events);
    let [found] = &result.anomalies()[..] else { panic!("{result:?}") };
    assert_eq!(found.ops.len(), 132);
    assert_eq!(verify_all(&events, "mutex", &result.anomalies()), [Ok(())]);
    assert_eq!(verify(&events, "mutex", &claim(&found.ops[1..])), Err(CertificateFault::ProvesNothing));
}

#[test]
#[ignore = "long"]
fn what_is_found_in_long_histories_is_confirmed() {
    let mut found = 0;
    for model in MODELS.into_iter().chain(["cas-register"]) {
        for (ops, values, indeterminate) in [
            (20, None, 0.05),
            (100, Some(8), 0.0),
            (300, None, 0.05),
            (1_000, None, 0.0),
            (1_000, Some(50), 0.05),
        ] {
            let run = Simulated { model, ops, clients: 5, values, indeterminate, wrong: 1.5 / ops as f64 };
            // A long set with repeated elements can exhaust the budgets, so the further seeds are for short histories.
            for seed in 0..if ops < 1_000 { 4 } else { 2 } {
                let events = run.events(seed);
                let anomalies = check(model, &events).anomalies();
                found += anomalies.len();
                for (anomaly, answer) in anomalies.iter().zip(verify_all(&events, model, &anomalies)) {
                    assert_eq!(answer, Ok(()), "{run:?}, seed {seed}: {anomaly:?}");
                }
            }
        }
    }
    assert!(found > 60, "{found} certificates are too few to mean anything");
}
