//! Banks under the isolation levels: by hand, and against a search of all orders. `ORACLE_TIMES=50` gives 100,000 histories.

use std::collections::BTreeSet;

use growler_checker::history::{Event, History, HistoryBuilder, Number, Operation, Outcome, pair};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options, evaluate};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::oracle_scale::sample;

const INITIAL: i64 = 10_000;

/// The levels that respect no order, each client's order and real time.
const LEVELS: [[&str; 2]; 3] = [
    ["serializable", "snapshot-isolation"],
    ["strong-session-serializable", "strong-session-snapshot-isolation"],
    ["strict-serializable", "strong-snapshot-isolation"],
];

fn evaluated(events: &[Event], level: &str, is_known: bool) -> Evaluation {
    evaluated_from(events, level, is_known.then_some(INITIAL))
}

pub(super) fn evaluated_from(events: &[Event], level: &str, initial: Option<i64>) -> Evaluation {
    let mut options = Options::default();
    (options.model, options.promise) = (Some("bank".into()), Some(level.into()));
    options.initial = initial.map(Value::from);
    let evaluation = evaluate(&History::new(events).unwrap(), &options).unwrap();
    assert_eq!(evaluation.defects, [""; 0]);
    evaluation
}

fn snapshot(gains: &[i64]) -> Value {
    gains.iter().enumerate().map(|(account, gain)| (account.to_string(), json!(INITIAL + gain))).collect()
}

fn apply(transfer: &Value, gains: &mut [i64]) {
    let [from, to, amount] = ["from", "to", "amount"].map(|name| transfer[name].as_i64().unwrap());
    gains[from as usize] -= amount;
    gains[to as usize] += amount;
}

#[test]
fn each_level_forbids_its_own_kind_of_snapshot() {
    let moved = |history: HistoryBuilder, process, from: u8, to: u8| {
        let transfer = json!({"from": from, "to": to, "amount": 1});
        history.invoke(process, "transfer", transfer.clone()).ok(process, transfer)
    };
    let one = || moved(HistoryBuilder::new(), 0, 0, 1);
    let fork = moved(one(), 1, 2, 3).read(2, snapshot(&[-1, 1, 0, 0])).read(3, snapshot(&[0, 0, -1, 1]));
    for (history, expected) in [
        (one().read(1, snapshot(&[0, 0])), [None, None, Some("stale-read")]),
        (one().read(0, snapshot(&[0, 0])), [None, Some("nonsequential"), Some("stale-read")]),
        (fork, [Some("nonserializable"), Some("nonsequential"), Some("lost-write")]),
    ] {
        let events = history.events();
        for (levels, expected) in LEVELS.into_iter().zip(expected) {
            for level in levels {
                let evaluation = evaluated(&events, level, true);
                assert_eq!(
                    evaluation.findings().next().map(|finding| finding.name().to_owned()).as_deref(),
                    expected,
                    "{level}"
                );
                assert_eq!(evaluation.passes(&[]), expected.is_none(), "{level}");
            }
        }
    }
}

#[test]
fn a_session_that_misses_its_transfer_is_shown_with_the_accounts_of_that_transfer() {
    let transfer = json!({"from": 2, "to": 3, "amount": 1});
    let moved = HistoryBuilder::new().invoke(0, "transfer", transfer.clone()).ok(0, transfer);
    let evaluation = evaluated(&moved.read(0, snapshot(&[0; 4])).events(), LEVELS[1][0], true);
    let text = &evaluation.findings().next().unwrap().anomaly.explanation;
    assert!(
        text.contains("read 10000 in 2, 10000 in 3 (") && text.contains("Before that last read"),
        "{text}"
    );
}

#[test]
fn an_early_violation_in_a_long_history_has_a_minimal_proof() {
    let transfer = |from: u8, to: u8| json!({"from": from, "to": to, "amount": 1});
    let moved = |history: HistoryBuilder, process, from, to| {
        history.invoke(process, "transfer", transfer(from, to)).ok(process, transfer(from, to))
    };
    // Each account is linearizable, but the snapshot shows only the later of two transfers.
    let begun = moved(moved(HistoryBuilder::new().invoke(2, "read", ()), 0, 0, 1), 1, 2, 3);
    let torn = begun.ok(2, snapshot(&[0, 0, -1, 1]));
    let events = (0..20_000).fold(torn, |history, _| history.read(2, snapshot(&[-1, 1, -1, 1]))).events();
    let evaluation = evaluated(&events, "strict-serializable", true);
    let found: Vec<_> =
        evaluation.findings().map(|it| (it.name(), &it.anomaly.ops[..], it.anomaly.irreducible)).collect();
    assert_eq!(found, [("nonlinearizable", &[0][..], true)]);
}

/// Transfers commit in real time. Snapshots lag by up to `lag` transfers, and skip one with the chance `skips`.
fn simulated(
    rng: &mut ChaCha8Rng,
    [operations, clients, accounts, lag]: [usize; 4],
    indeterminate: f64,
    skips: f64,
) -> Vec<Event> {
    let (mut history, mut log) = (HistoryBuilder::new(), Vec::<Value>::new());
    let mut open: Vec<Option<(u64, Option<Value>)>> = vec![None; clients];
    let mut seen = vec![0; clients];
    let end = |history: HistoryBuilder, (process, result): (u64, Option<Value>)| match result {
        Some(result) => history.ok(process, result),
        None => history.info(process),
    };
    for process in 0..operations as u64 {
        let client = rng.random_range(0..clients);
        history = open[client].take().into_iter().fold(history, end);
        let result = if rng.random_bool(0.5) {
            seen[client] = seen[client].max(log.len().saturating_sub(rng.random_range(0..=lag)));
            let mut gains = vec![0; accounts];
            log[..seen[client]]
                .iter()
                .filter(|_| !rng.random_bool(skips))
                .for_each(|transfer| apply(transfer, &mut gains));
            history = history.invoke(process, "read", ());
            Some(snapshot(&gains))
        } else {
            let from = rng.random_range(0..accounts);
            let to = (from + rng.random_range(1..accounts)) % accounts;
            let transfer = json!({"from": from, "to": to, "amount": rng.random_range(1..6)});
            history = history.invoke(process, "transfer", transfer.clone());
            let is_acknowledged = !rng.random_bool(indeterminate);
            log.extend((is_acknowledged || rng.random_bool(0.5)).then(|| transfer.clone()));
            seen[client] = log.len();
            is_acknowledged.then_some(transfer)
        };
        history = history.edit(|event| event.client = Number::new(client as u64));
        open[client] = Some((process, result));
    }
    open.into_iter().flatten().fold(history, end).events()
}

/// The operations that are ordered, and the balances if they are known.
type State = (u32, Option<Vec<i64>>);

fn has_order(ops: &[Operation<'_>], level: usize, (done, held): State, tried: &mut BTreeSet<State>) -> bool {
    let left = || (0..ops.len()).filter(|at| done >> at & 1 == 0);
    let due = || left().map(|at| &ops[at]).filter(|op| op.outcome() == Outcome::Ok);
    let waits = |op: &Operation<'_>| {
        due().any(|other| other.ret < Some(op.call) && [false, other.session() == op.session(), true][level])
    };
    due().next().is_none()
        || (tried.insert((done, held.clone()))
            && left().filter(|&at| !waits(&ops[at])).any(|at| {
                let mut next = held.clone();
                if ops[at].f() == "read" {
                    let balances = ops[at].result().unwrap().as_object().unwrap().values();
                    next = balances.map(Value::as_i64).collect();
                    if held.is_some() && held != next {
                        return false;
                    }
                } else if let Some(next) = &mut next {
                    apply(ops[at].argument(), next);
                }
                has_order(ops, level, (done | 1 << at, next), tried)
            }))
}

#[test]
fn the_levels_agree_with_a_search_of_all_orders() {
    let mut valid = [0; 3];
    for seed in 0..sample(2_000) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let shape = [4..12, 2..5, 2..5, 0..3].map(|range| rng.random_range(range));
        let (is_known, skips) = (rng.random_bool(0.7), rng.random_range(0.0..0.6));
        let events = simulated(rng, shape, 0.2, skips);
        let ops = pair(&events).unwrap();
        for (level, names) in LEVELS.iter().enumerate() {
            let start = (0, is_known.then(|| vec![INITIAL; shape[2]]));
            let is_valid = has_order(&ops, level, start, &mut BTreeSet::new());
            let found = evaluated(&events, names[usize::from(rng.random_bool(0.5))], is_known);
            let expected = if is_valid { Validity::Valid } else { Validity::Invalid };
            assert_eq!(found.validity(), expected, "seed {seed}, {names:?}: {found:?}");
            valid[level] += u64::from(is_valid);
        }
    }
    let counts = [sample(2_000), valid[0], valid[1], valid[2], 0];
    assert!(counts.windows(2).all(|pair| pair[0] > pair[1] + sample(30)), "{counts:?}");
}

/// Whether an order from these balances overdraws no account. Real time orders `per_account`, or else as the level says.
fn has_funded_order(
    ops: &[Operation<'_>],
    rule: (usize, bool),
    state: (u32, Vec<i64>),
    tried: &mut BTreeSet<(u32, Vec<i64>)>,
) -> bool {
    let ((level, per_account), (done, held)) = (rule, state);
    let left = || (0..ops.len()).filter(|at| done >> at & 1 == 0);
    let due = || left().map(|at| &ops[at]).filter(|op| op.outcome() == Outcome::Ok);
    let touches = |op: &Operation<'_>, account: usize| {
        op.f() == "read" || op.argument()["from"] == account || op.argument()["to"] == account
    };
    let precedes = |other: &Operation<'_>, op: &Operation<'_>| {
        let shares_account = (0..held.len()).any(|account| touches(other, account) && touches(op, account));
        other.ret < Some(op.call)
            && [false, other.session() == op.session(), shares_account || !per_account][level]
    };
    due().next().is_none()
        || (tried.insert((done, held.clone()))
            && left().filter(|&at| !due().any(|other| precedes(other, &ops[at]))).any(|at| {
                let mut next = held.clone();
                let fits = if ops[at].f() == "read" {
                    ops[at].result().unwrap().as_object().unwrap().values().eq(held.iter())
                } else {
                    apply(ops[at].argument(), &mut next);
                    next.iter().all(|&balance| balance >= 0)
                };
                fits && has_funded_order(ops, rule, (done | 1 << at, next), tried)
            }))
}

/// The initial balances from which some of the transfers lead to the first snapshot.
fn origins(ops: &[Operation<'_>], first: &Value) -> BTreeSet<Vec<i64>> {
    let shown: Vec<i64> = first.as_object().unwrap().values().filter_map(Value::as_i64).collect();
    let mut origins = BTreeSet::from([shown]);
    for transfer in ops.iter().filter(|op| op.f() == "transfer").map(Operation::argument) {
        let reversed = json!({"from": transfer["to"], "to": transfer["from"], "amount": transfer["amount"]});
        for mut origin in origins.clone() {
            apply(&reversed, &mut origin);
            origins.insert(origin);
        }
    }
    origins.retain(|origin| origin.iter().all(|&balance| balance >= 0));
    origins
}

#[test]
fn poor_banks_agree_with_a_search_of_all_orders_that_overdraw_nothing() {
    const POOR: i64 = 4;
    let (mut valid, mut overdrawn) = (0, 0);
    for seed in 0..sample(3_000) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let shape = [3..10, 2..5, 2..5, 0..2].map(|range| rng.random_range(range));
        let mut events = simulated(rng, shape, 0.2, 0.0);
        for event in events.iter_mut().filter(|event| event.f == "read" && !event.value.is_null()) {
            let balances = event.value.as_object().unwrap().iter();
            let poor = balances.map(|(account, balance)| {
                (account.clone(), json!(balance.as_i64().unwrap() - INITIAL + POOR))
            });
            event.value = poor.collect::<Value>().into();
        }

        let ops = pair(&events).unwrap();
        let Some(first) = ops.iter().find(|op| op.f() == "read").and_then(Operation::result) else {
            continue;
        };
        let initial = rng.random_bool(0.6).then_some(POOR);
        let origins = initial.map_or_else(|| origins(&ops, first), |each| [vec![each; shape[2]]].into());
        let levels = LEVELS.iter().enumerate().map(|(level, names)| (names[0], (level, false)));
        for (name, rule) in levels.chain([("dynamodb-region", (2, true))]) {
            let is_valid = origins
                .iter()
                .any(|origin| has_funded_order(&ops, rule, (0, origin.clone()), &mut BTreeSet::new()));
            let found = evaluated_from(&events, name, initial);
            let expected = if is_valid { Validity::Valid } else { Validity::Invalid };
            assert_eq!(found.validity(), expected, "seed {seed}, {name}: {found:?}");
            valid += u64::from(is_valid);
            overdrawn += u64::from(
                found.findings().all(|it| it.check == "transfers" && it.name() == "negative-value")
                    && !is_valid,
            );
        }
    }
    assert!(valid > sample(3_000) && overdrawn > sample(600), "{valid} valid, {overdrawn} overdrawn unseen");
}

#[test]
#[ignore = "long"]
fn long_histories_with_stale_snapshots_pass_unless_real_time_counts() {
    for (lag, is_known) in [(0, true), (30, true), (30, false)] {
        let events = simulated(&mut ChaCha8Rng::seed_from_u64(1), [2_000, 6, 8, lag], 0.01, 0.0);
        let found = LEVELS.map(|[level, _]| evaluated(&events, level, is_known).validity());
        let strict = if lag == 0 { Validity::Valid } else { Validity::Invalid };
        assert_eq!(found, [Validity::Valid, Validity::Valid, strict], "lag {lag}");
    }
}
