//! The bank's checks against a search of all orders, and on large histories. `ORACLE_TIMES` scales both.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::accounting::account;
use growler_checker::history::History;
use growler_checker::history::{Event, EventType, Operation, Outcome, pair};
use growler_checker::invariants::bank::{Balances, Bank};
use growler_checker::invariants::transfers::Transfers;
use growler_checker::verdict::{Budget, Report, Validity};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use crate::oracle_scale::sample;
use crate::support::{Anomalies, CheckEvents};
use crate::transfers::simulation::{INITIAL, Simulation};

fn sides(transfer: &Operation<'_>) -> [usize; 2] {
    ["from", "to"].map(|side| transfer.argument()[side].as_u64().expect("an account") as usize)
}

/// Tries every order of the operations, as far as they concern these accounts. `held` is none until it is known.
fn has_order(
    ops: &[Operation<'_>],
    accounts: &[usize],
    (done, held): (u32, Option<Vec<i64>>),
    tried: &mut BTreeSet<(u32, Option<Vec<i64>>)>,
) -> bool {
    let left = || (0..ops.len()).filter(|at| done >> at & 1 == 0);
    let due = || left().map(|at| &ops[at]).filter(|op| op.outcome() == Outcome::Ok);
    let touches = |op: &Operation<'_>, account| op.f() == "read" || sides(op).contains(account);
    let waits = |op: &Operation<'_>| {
        due().any(|other| {
            other.ret < Some(op.call) && accounts.iter().any(|at| touches(op, at) && touches(other, at))
        })
    };
    if due().next().is_none() {
        return true;
    }
    tried.insert((done, held.clone()))
        && left().filter(|&at| !waits(&ops[at])).any(|at| {
            let op = &ops[at];
            let next = if op.f() == "read" {
                let balance =
                    |account: &usize| op.result().and_then(|read| read[account.to_string()].as_i64());
                let read: Option<Vec<i64>> = accounts.iter().map(balance).collect();
                if held.is_some() && held != read {
                    return false;
                }
                read
            } else {
                let ([from, to], amount) = (sides(op), op.argument()["amount"].as_i64().expect("an amount"));
                let after = |(held, &at): (&i64, &usize)| {
                    held + amount * (i64::from(at == to) - i64::from(at == from))
                };
                held.as_ref().map(|held| held.iter().zip(accounts).map(after).collect())
            };
            has_order(ops, accounts, (done | 1 << at, next), tried)
        })
}

/// All accounts have an order with the snapshots, and each has one with all reads.
fn is_valid(events: &[Event], accounts: usize, is_known: bool) -> bool {
    let mut ops = pair(events).expect("a history");
    ops.retain(|op| op.outcome() != Outcome::Fail);
    let holds = |ops: &[Operation<'_>], accounts: &[usize]| {
        has_order(ops, accounts, (0, is_known.then(|| vec![INITIAL; accounts.len()])), &mut BTreeSet::new())
    };
    let snapshots: Vec<_> = ops.iter().copied().filter(|op| op.via().is_none()).collect();
    holds(&snapshots, &(0..accounts).collect::<Vec<_>>())
        && (0..accounts).all(|account| holds(&ops, &[account]))
}

/// The result of both checks together, and that of `transfers`.
fn check(events: &[Event], accounts: usize, is_known: bool) -> (Validity, Report) {
    let initial: Balances = (0..accounts).map(|account| (account.to_string(), INITIAL)).collect();
    let (bank, transfers) = if is_known {
        (Bank::new(initial.clone()), Transfers::new(initial))
    } else {
        (Bank::from_history(), Transfers::default())
    };
    let result = transfers.report(events, &Budget::default());
    (bank.report(events, &Budget::default()).valid.max(result.valid), result)
}

/// Whether the history is not invalid when the search has no steps.
fn is_within_bounds(events: &[Event], accounts: usize, is_known: bool) -> bool {
    let initial = (0..accounts).filter(|_| is_known).map(|account| (account.to_string(), INITIAL));
    let budget = Budget { steps: 0, ..Budget::default() };
    let is_conserved = Bank::from_history().report(events, &budget).valid == Validity::Valid;
    is_conserved && Transfers::new(initial.collect()).report(events, &budget).valid != Validity::Invalid
}

/// Fails a transfer, moves money within a read, or gives a read the result of another.
fn corrupt(events: &mut [Event], accounts: usize, rng: &mut ChaCha8Rng) {
    let completions: Vec<usize> = (0..events.len()).filter(|&at| events[at].kind == EventType::Ok).collect();
    let mut pick = || completions.get(rng.random_range(0..completions.len().max(1))).copied();
    let (Some(at), Some(other)) = (pick(), pick()) else { return };
    if events[at].f == "transfer" {
        events[at].kind = EventType::Fail;
    } else if events[other].f == "read" {
        events[at].value = events[other].value.clone();
    } else {
        for by in [1, -i64::from(rng.random_bool(0.9))] {
            let balance = &mut events[at].value[rng.random_range(0..accounts).to_string()];
            *balance = (balance.as_i64().expect("a balance") + by).into();
        }
    }
}

#[test]
fn the_checks_agree_with_a_search_of_all_orders() {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let histories = sample(2_000) as usize;
    for seed in 0..histories as u64 {
        let mut rng = ChaCha8Rng::seed_from_u64(!seed);
        let accounts = rng.random_range(2..=4);
        let simulation = Simulation {
            operations: rng.random_range(5..=14),
            clients: rng.random_range(1..=5),
            accounts,
            largest: rng.random_range(1..=4),
            indeterminate: [0.1, 0.3, 0.6][rng.random_range(0..3)],
            dropped: 0.35,
            late: 0.35,
            queries: [0.0, 0.3][rng.random_range(0..2)],
            lost: rng.random_range(0..4_usize).saturating_sub(1),
        };
        let mut events = simulation.history(seed);
        if rng.random_bool(0.5) {
            corrupt(&mut events, accounts, &mut rng);
        }
        let is_known = rng.random();
        let (valid, result) = check(&events, accounts, is_known);
        let expected =
            if is_valid(&events, accounts, is_known) { Validity::Valid } else { Validity::Invalid };
        assert!(valid == expected || valid == Validity::Unknown, "seed {seed}: {expected:?}, not {result:?}");
        let name = match valid {
            Validity::Valid => "valid",
            Validity::Unknown => "unknown",
            Validity::Invalid if is_within_bounds(&events, accounts, is_known) => "invalid by search",
            Validity::Invalid => "invalid",
        };
        *counts.entry(name).or_default() += 1;
    }
    eprintln!("{counts:?}");
    assert!(counts["valid"] > histories / 4 && counts["invalid"] > histories / 10, "{counts:?}");
    assert!(counts["invalid by search"] > histories / 100 && !counts.contains_key("unknown"), "{counts:?}");
}

/// Jepsen's usual shape.
const USUAL: Simulation = Simulation {
    operations: 4_000,
    clients: 20,
    accounts: 8,
    largest: 5,
    indeterminate: 0.02,
    dropped: 0.5,
    late: 0.0,
    queries: 0.0,
    lost: 0,
};

#[test]
#[ignore = "long"]
fn lost_transfers_are_found_among_indeterminate_ones() {
    for seed in 0..10 {
        let events = Simulation { lost: 16, ..USUAL }.history(seed);
        assert_eq!(check(&events, 8, false).0, Validity::Invalid, "seed {seed}");
    }
}

/// The names of the findings, if the rest of the history could be checked.
fn causes(events: &[Event], is_known: bool) -> BTreeMap<String, usize> {
    let (_, result) = check(events, 8, is_known);
    assert_eq!(result.unknown, [""; 0], "{result:#?}");
    let mut names = BTreeMap::new();
    result.anomalies().into_iter().for_each(|found| *names.entry(found.kind).or_default() += 1);
    names
}

#[test]
fn causes_are_named_among_many_concurrent_transfers() {
    let busy = Simulation { operations: 600, clients: 10, indeterminate: 0.0, ..USUAL };
    for (seed, is_known) in (0..sample(4)).map(|seed| (seed, seed % 2 == 0)) {
        let lost = causes(&Simulation { lost: 2, ..busy }.history(seed), is_known);
        assert_eq!(lost, [("lost-write".to_owned(), 2)].into(), "seed {seed}");
        // Every fifth read returns what an earlier one did, up to some time before the end.
        let mut events = busy.history(seed);
        let is_read = |&at: &usize| events[at].f == "read" && events[at].kind == EventType::Ok;
        let reads: Vec<usize> = (0..events.len() - 100).filter(is_read).collect();
        for at in (23..reads.len()).step_by(5) {
            events[reads[at]].value = events[reads[at - 12]].value.clone();
        }
        assert_eq!(Vec::from_iter(causes(&events, is_known).into_keys()), ["stale-read"], "seed {seed}");
    }
}

#[test]
fn healthy_banks_pass_and_name_their_blind_spot() {
    let harsh = Simulation { indeterminate: 0.2, late: 0.2, queries: 0.3, ..USUAL };
    for (seed, simulation) in (0..).zip([USUAL, harsh].repeat(sample(1) as usize)) {
        let events = simulation.history(seed);
        let (valid, mut result) = check(&events, 8, seed % 4 == 1);
        account("transfers", "bank", &History::new(&events).unwrap(), &mut result);
        assert_eq!(valid, Validity::Valid, "seed {seed}: {result:?}");
        assert!(
            result.notes.iter().any(|note| note.to_string().contains("can hide a lost one")),
            "{result:?}"
        );
    }
}

#[test]
fn one_lost_transfer_is_found_at_a_cost_that_is_near_linear() {
    // An indeterminate transfer that never took effect could take the place of the lost one, so here all do.
    for (dropped, lost, expected) in
        [(0.5, 0, Validity::Valid), (0.0, 0, Validity::Valid), (0.0, 1, Validity::Invalid)]
    {
        let steps = [400, 4_000].map(|operations| {
            let operations = operations * sample(1).max(2) as usize;
            let events = Simulation { operations, dropped, lost, ..USUAL }.history(1);
            let (valid, result) = check(&events, 8, true);
            assert_eq!(valid, expected, "{operations} operations: {result:?}");
            result.stats.get("steps").and_then(serde_json::Value::as_u64)
        });
        eprintln!("dropped {dropped}, lost {lost}: steps {steps:?}");
        assert!(steps[0].zip(steps[1]).is_some_and(|(small, large)| large < 15 * small), "{steps:?}");
    }
}

#[test]
fn a_weaker_level_takes_no_more_steps_for_a_history_in_real_time() {
    let events = Simulation { operations: 1_000, ..USUAL }.history(0);
    let steps = |level| {
        let report = &super::levels::evaluated_from(&events, level, None).reports["transfers"];
        assert_eq!(report.valid, Validity::Valid, "{level}");
        report.stats["steps"].as_u64().unwrap()
    };
    let strict = steps("strict-serializable");
    for level in ["strong-session-serializable", "serializable", "snapshot-isolation"] {
        assert!(steps(level) <= strict, "{level}");
    }
}

#[test]
fn a_search_that_gives_up_is_not_valid() {
    let result = Transfers::default().report(&USUAL.history(0), &Budget { steps: 100, ..Budget::default() });
    assert_eq!(result.valid, Validity::Unknown);
    assert!(result.unknown[0].contains("within its bounds"), "{result:?}");
}
