//! Transfers that overdraw an account where no read shows it.

use growler_checker::history::{Event, HistoryBuilder};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::levels::evaluated_from;

/// From the weakest to the strongest.
const LEVELS: [&str; 4] =
    ["serializable", "strong-session-serializable", "dynamodb-region", "strict-serializable"];

fn begun(history: HistoryBuilder, process: u64, [from, to, amount]: [u8; 3]) -> HistoryBuilder {
    history.invoke(process, "transfer", json!({"from": from, "to": to, "amount": amount}))
}

fn moved(history: HistoryBuilder, process: u64, transfer: [u8; 3]) -> HistoryBuilder {
    begun(history, process, transfer).ok(process, ())
}

/// Three accounts with 10 each.
fn opened() -> HistoryBuilder {
    HistoryBuilder::new().read(9, json!({"0": 10, "1": 10, "2": 10}))
}

fn names(events: &[Event], level: &str) -> Vec<String> {
    let evaluation = evaluated_from(events, level, Some(10));
    assert!(evaluation.passes(&["negative-value"]), "{level}: {evaluation:#?}");
    evaluation.findings().map(|finding| finding.name().to_owned()).collect()
}

#[test]
fn each_level_rejects_the_overdrafts_that_its_orders_cannot_avoid() {
    let twice = || moved(moved(opened(), 0, [0, 1, 7]), 1, [0, 2, 7]);
    let together = begun(begun(opened(), 0, [0, 1, 7]), 1, [0, 2, 7]).ok(0, ()).ok(1, ());
    let repaid = |process| {
        let overdrawn = moved(moved(opened(), 1, [0, 1, 7]), 1, [0, 2, 7]);
        moved(overdrawn, process, [1, 0, 7]).read(2, json!({"0": 3, "1": 10, "2": 17}))
    };
    let perhaps_paid = moved(begun(moved(opened(), 0, [0, 1, 7]), 3, [1, 0, 7]).info(3), 1, [0, 2, 7]);
    // Each needs the other's deposit first.
    let circular = moved(moved(opened(), 0, [0, 1, 15]), 1, [1, 0, 15]);
    let table = [
        (twice(), [true, true, true, true]),
        (together, [true, true, true, true]),
        (circular, [true, true, true, true]),
        (repaid(1), [false, true, true, true]),
        (repaid(2), [false, false, true, true]),
        (perhaps_paid, [false, false, false, false]),
    ];
    for (row, (history, expected)) in table.into_iter().enumerate() {
        let events = history.events();
        for (level, is_overdrawn) in LEVELS.into_iter().zip(expected) {
            let expected: &[&str] = if is_overdrawn { &["negative-value"] } else { &[] };
            assert_eq!(names(&events, level), expected, "row {row}, {level}");
        }
    }
}

#[test]
fn allowing_stale_reads_does_not_hide_an_overdraft() {
    let balances = |a, b| json!({"0": a, "1": b, "2": 10});
    let stale = moved(opened(), 0, [0, 1, 7]).read(1, balances(10, 10)).read(1, balances(3, 17));
    let events = moved(stale, 0, [0, 2, 7]).events();
    for level in &LEVELS[2..] {
        let evaluation = evaluated_from(&events, level, Some(10));
        assert!(!evaluation.passes(&["stale-read"]), "{level}");
        assert!(evaluation.passes(&["stale-read", "negative-value"]), "{level}: {evaluation:#?}");
    }
}

/// A correct bank of eight accounts that are often empty. Some transfers are indeterminate.
fn poor_bank(seed: u64, clients: usize) -> Vec<Event> {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let (mut history, mut held) = (HistoryBuilder::new(), [10_u8; 8]);
    let mut open: Vec<Option<(u64, Option<[u8; 3]>)>> = vec![None; clients];
    for process in 0..2_000 {
        let from = rng.random_range(0..8);
        let transfer = [from, (from + rng.random_range(1..8)) % 8, rng.random_range(1..6)];
        let next = (process, rng.random_bool(0.5).then_some(transfer));
        history = match open[rng.random_range(0..clients)].replace(next) {
            None => history,
            Some((process, None)) => history.ok(
                process,
                held.iter().enumerate().map(|(at, &held)| (at.to_string(), held)).collect::<Value>(),
            ),
            Some((process, Some([from, _, amount]))) if held[usize::from(from)] < amount => {
                history.fail(process)
            }
            Some((process, Some([from, to, amount]))) => {
                held[usize::from(from)] -= amount;
                held[usize::from(to)] += amount;
                if rng.random_bool(0.02) { history.info(process) } else { history.ok(process, ()) }
            }
        };
        history = match next.1 {
            Some(transfer) => begun(history, process, transfer),
            None => history.invoke(process, "read", ()),
        };
    }
    history.events()
}

#[test]
fn a_correct_bank_with_many_clients_has_an_order_with_funds() {
    for (seed, clients) in [(1, 5), (2, 20)] {
        let evaluation = evaluated_from(&poor_bank(seed, clients), "dynamodb-region", Some(10));
        assert!(evaluation.passes(&[]), "{evaluation:#?}");
        assert_eq!(
            evaluation.reports["transfers"].stats.get("funds_only_bounded"),
            None,
            "{clients} clients"
        );
    }
}

#[test]
fn allowing_a_lost_transfer_does_not_hide_an_overdraft() {
    let balances = json!({"0": 9, "1": 11, "2": 10});
    let overdrawn = moved(moved(moved(opened(), 0, [0, 1, 7]), 0, [0, 1, 7]), 0, [1, 0, 13]);
    let lost = moved(overdrawn.read(1, balances.clone()), 0, [2, 1, 4]);
    let events = lost.read(1, balances.clone()).read(1, balances).events();
    for level in &LEVELS[2..] {
        assert!(!evaluated_from(&events, level, Some(10)).passes(&["lost-write", "stale-read"]), "{level}");
    }
}

#[test]
fn a_joint_overdraft_does_not_pass_among_other_transfers() {
    let balances = |moved: u8| json!({"0": 10, "1": 10, "2": 10 - moved, "3": 10 + moved});
    let mut history = HistoryBuilder::new().read(9, balances(0));
    history = moved(moved(moved(history, 0, [0, 1, 12]), 0, [0, 1, 12]), 0, [1, 0, 24]);
    for round in 0..20 {
        let (transfer, difference) =
            if round % 2 == 0 { ([2, 3, round / 2], round / 2) } else { ([3, 2, round / 2], 0) };
        history = moved(history, 1, transfer).read(2, balances(difference));
    }
    assert!(!evaluated_from(&history.events(), "serializable", Some(10)).passes(&[]));
}
