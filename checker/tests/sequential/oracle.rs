//! The check against a search of all interleavings, and on long histories. `ORACLE_TIMES=25` gives 100,000 short ones.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::checks_for;
use growler_checker::history::{Event, HistoryBuilder, Operation, Outcome, pair};
use growler_checker::verdict::{Budget, Report, Validity};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::oracle_scale::sample;
use crate::support::{Anomalies, CheckEvents};

/// The value of each key that has one.
type Registers = BTreeMap<String, Option<u64>>;

fn check(events: &[Event]) -> Report {
    checks_for("cas-register", "sequential").unwrap()[0].report(events, &Budget::default())
}

/// The registers after an operation. None if its response is impossible.
fn after(op: &Operation<'_>, registers: &Registers) -> Option<Registers> {
    let key = op.key().unwrap().to_string();
    let (held, argument) = (registers.get(&key).copied().flatten(), op.argument());
    let (fits, new) = match (op.f(), op.outcome()) {
        ("read", Outcome::Ok) => (op.result().unwrap().as_u64() == held, held),
        ("cas", _) if op.condition_failed() => (argument[0].as_u64() != held, held),
        ("read", _) | (_, Outcome::Fail) => (true, held),
        ("cas", _) => (argument[0].as_u64() == held, argument[1].as_u64()),
        _ => (true, argument.as_u64()),
    };
    let mut registers = registers.clone();
    registers.insert(key, new);
    (fits && op.observed().is_none_or(|seen| seen.as_u64() == held)).then_some(registers)
}

fn has_order(
    ops: &[Operation<'_>],
    done: u32,
    registers: &Registers,
    tried: &mut BTreeSet<(u32, Registers)>,
) -> bool {
    let left = || (0..ops.len()).filter(|at| done >> at & 1 == 0);
    let is_next = |&at: &usize| {
        left().all(|other| other >= at || ops[other].invocation.process != ops[at].invocation.process)
    };
    left().all(|at| ops[at].outcome() == Outcome::Info)
        || (tried.insert((done, registers.clone()))
            && left().filter(is_next).any(|at| {
                after(&ops[at], registers).is_some_and(|next| has_order(ops, done | 1 << at, &next, tried))
            }))
}

fn is_valid(ops: &[Operation<'_>]) -> bool {
    has_order(ops, 0, &Registers::new(), &mut BTreeSet::new())
}

/// A store with one log of writes, of which each session has seen a prefix.
#[derive(Clone, Copy)]
struct Simulation {
    operations: usize,
    clients: usize,
    keys: usize,
    /// Written values repeat below this, with 0 as a delete. If none, they are unique.
    values: Option<u64>,
    indeterminate: f64,
    /// The chance that a read catches up with the log, and that a session forgets what it saw.
    fresh: f64,
    forgetful: f64,
}

/// How an operation ends.
type Ending = Box<dyn FnOnce(HistoryBuilder) -> HistoryBuilder>;

impl Simulation {
    fn history(self, rng: &mut ChaCha8Rng) -> Vec<Event> {
        let mut log: Vec<(usize, Value)> = Vec::new();
        let mut sessions: Vec<(u64, usize)> = (0..self.clients as u64).map(|process| (process, 0)).collect();
        let mut open: Vec<Option<Ending>> = (0..self.clients).map(|_| None).collect();
        let mut history = HistoryBuilder::new();
        for number in 1..=self.operations as u64 {
            let (client, key) = (rng.random_range(0..self.clients), rng.random_range(0..self.keys));
            if let Some(ending) = open[client].take() {
                history = ending(history);
            }
            let (process, mut seen) = sessions[client];
            if rng.random_bool(self.forgetful) {
                seen = rng.random_range(0..=seen);
            } else if rng.random_bool(self.fresh) {
                seen = rng.random_range(seen..=log.len());
            }
            let at = |seen: usize| {
                log[..seen].iter().rfind(|write| write.0 == key).map_or(Value::Null, |write| write.1.clone())
            };
            let new = json!(
                self.values
                    .map_or(Some(number), |values| Some(rng.random_range(0..values)).filter(|&new| new > 0))
            );
            let (old, has_image) = (at(rng.random_range(seen..=log.len())), rng.random_bool(0.2));
            let held = at(if rng.random_bool(self.forgetful) { seen } else { log.len() });
            // Client 0 only reads, and so lags furthest.
            let (f, argument) = match rng.random_range(0..if client == 0 { 1 } else { 4 }) {
                0 | 1 => ("read", Value::Null),
                2 => ("write", new.clone()),
                _ => ("cas", json!([old, new])),
            };
            history = history.on(format!("k{key}").as_str()).invoke(process, f, argument.clone());
            let (read, applies) = (at(seen), f == "write" || (f == "cas" && old == held));
            let is_indeterminate = rng.random_bool(self.indeterminate);
            if applies && (!is_indeterminate || rng.random_bool(0.5)) {
                log.push((key, new));
            }
            sessions[client] = match f {
                _ if is_indeterminate => (process + self.clients as u64, rng.random_range(0..=seen)),
                "read" => (process, seen),
                _ => (process, log.len()),
            };
            open[client] = Some(Box::new(move |history| match (f, applies, has_image) {
                _ if is_indeterminate => history.info(process),
                ("read", ..) => history.ok(process, read),
                (_, true, true) => history.ok_observed(process, held),
                (_, true, false) => history.ok(process, argument),
                (_, false, true) => history.condition_met(process, held),
                (_, false, false) => history.condition_failed(process),
            }));
        }
        open.into_iter().flatten().fold(history, |history, ending| ending(history)).events()
    }
}

#[test]
fn the_check_agrees_with_a_search_of_all_interleavings() {
    let (mut invalid, mut searched) = (0, 0);
    for seed in 0..sample(4_000) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let simulation = Simulation {
            operations: rng.random_range(4..15),
            clients: rng.random_range(2..5),
            keys: rng.random_range(1..4),
            values: rng.random_bool(0.5).then_some(3),
            indeterminate: rng.random_range(0.0..0.3),
            fresh: 0.5,
            forgetful: rng.random_range(0.0..0.9),
        };
        let events = simulation.history(rng);
        let (ops, result) = (pair(&events).unwrap(), check(&events));
        let expected = if is_valid(&ops) { Validity::Valid } else { Validity::Invalid };
        assert_eq!(result.valid, expected, "seed {seed}: {result:?}");
        for anomaly in &result.anomalies() {
            // Every other read is irrelevant to a counterexample.
            let needed = ops.iter().filter(|op| op.f() != "read" || anomaly.ops.contains(&op.index));
            assert!(
                anomaly.irreducible && !is_valid(&needed.copied().collect::<Vec<_>>()),
                "seed {seed}: {anomaly:?}"
            );
        }
        invalid += u64::from(expected == Validity::Invalid);
        searched += u64::from(expected == Validity::Valid && result.stats.contains_key("steps"));
    }
    assert!(
        invalid > sample(400) && searched > sample(400),
        "{invalid} invalid, {searched} valid but not linearizable"
    );
}

#[test]
#[ignore = "long"]
fn long_histories_with_lagging_readers_are_decided() {
    let lagging = Simulation {
        operations: 20_000,
        clients: 10,
        keys: 8,
        values: None,
        indeterminate: 0.01,
        fresh: 0.05,
        forgetful: 0.0,
    };
    for (forgetful, expected) in [(0.0, Validity::Valid), (0.0005, Validity::Invalid)] {
        let result = check(&Simulation { forgetful, ..lagging }.history(&mut ChaCha8Rng::seed_from_u64(1)));
        assert_eq!(result.valid, expected, "{result:?}");
        assert!(result.anomalies().iter().all(|anomaly| anomaly.irreducible), "{result:?}");
    }
}
