//! Banks whose reads lag, with and without a faulty transfer.

use std::collections::BTreeSet;

use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::{Evaluation, Options, evaluate};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

const INITIAL: i64 = 1_000;
const OPERATIONS: u64 = 300;
/// The amount of the faulty transfer. No other can be mistaken for it.
const PLANTED: i64 = 77;

/// How often the faulty transfer is applied, and whether it is acknowledged.
type Fault = (i64, bool);

fn snapshot(balances: &[i64]) -> Value {
    balances.iter().enumerate().map(|(account, balance)| (account.to_string(), json!(balance))).collect()
}

fn complete(history: HistoryBuilder, (process, result): (u64, Option<Value>)) -> HistoryBuilder {
    match result {
        Some(result) => history.ok(process, result),
        None => history.fail(process),
    }
}

/// This share of the reads return one of the last five states. Three exact reads follow the load.
fn simulate(seed: u64, lagging: f64, fault: Option<Fault>) -> Vec<Event> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let accounts = rng.random_range(2..=6);
    let faulty = rng.random_range(60..OPERATIONS);
    let mut open = vec![None; if seed.is_multiple_of(2) { 5 } else { 1 }];
    let mut states = vec![vec![INITIAL; accounts]];
    let mut history = HistoryBuilder::new();

    for process in 0..OPERATIONS {
        let client = rng.random_range(0..open.len());
        history = open[client].take().into_iter().fold(history, complete);

        let fault = fault.filter(|_| process == faulty);
        if fault.is_none() && rng.random_bool(0.5) {
            let lag = if rng.random_bool(lagging) { rng.random_range(0..5) } else { 0 };
            history = history.invoke(process, "read", ());
            open[client] = Some((process, Some(snapshot(&states[states.len().saturating_sub(1 + lag)]))));
            continue;
        }

        let from = rng.random_range(0..accounts);
        let to = (from + rng.random_range(1..accounts)) % accounts;
        let amount = if fault.is_some() { PLANTED } else { rng.random_range(1..=5) };
        let (times, is_acknowledged) = fault.unwrap_or((1, true));
        let mut state = states[states.len() - 1].clone();
        state[from] -= times * amount;
        state[to] += times * amount;
        states.push(state);

        let transfer = json!({"from": from, "to": to, "amount": amount});
        history = history.invoke(process, "transfer", transfer.clone());
        open[client] = Some((process, is_acknowledged.then_some(transfer)));
    }

    history = open.into_iter().flatten().fold(history, complete);
    (0..3).fold(history, |history, _| history.read(OPERATIONS, snapshot(&states[states.len() - 1]))).events()
}

fn evaluated(seed: u64, lagging: f64, fault: Option<Fault>) -> Evaluation {
    let options = Options {
        initial: (seed % 4 < 2).then(|| json!(INITIAL)),
        promise: seed.is_multiple_of(3).then(|| "strict-serializable".to_owned()),
        ..Options::default()
    };
    evaluate(&History::new(&simulate(seed, lagging, fault)).unwrap(), &options).unwrap()
}

fn names(evaluation: &Evaluation) -> BTreeSet<&str> {
    evaluation.findings().map(growler_checker::finding::Finding::name).collect()
}

#[test]
#[ignore = "long"]
fn allowing_stale_reads_accepts_lag_and_no_loss() {
    for seed in 0..100 {
        let lag = evaluated(seed, 0.3, None);
        assert!(lag.passes(&["stale-read"]) && !lag.passes(&[]), "seed {seed}: {:?}", names(&lag));
        assert!(!evaluated(seed, 0.3, Some((0, true))).passes(&["stale-read"]), "seed {seed}");
    }
}

#[test]
#[ignore = "long"]
fn a_faulty_transfer_has_its_name_with_and_without_lag() {
    for (fault, name) in
        [((0, true), "lost-write"), ((2, true), "double-apply"), ((1, false), "aborted-read")]
    {
        for seed in 0..12 {
            assert_eq!(names(&evaluated(seed, 0.0, Some(fault))), [name].into(), "seed {seed}");
            assert_eq!(names(&evaluated(seed, 0.3, Some(fault))), [name, "stale-read"].into(), "seed {seed}");
        }
    }
}
