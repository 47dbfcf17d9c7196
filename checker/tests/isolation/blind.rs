//! Histories whose reads leave the version order open.

use growler_checker::evidence::dependencies::verify_all;
use growler_checker::finding::{Finding, Verification};
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::verdict::{Anomaly, Budget, Report, Validity};
use growler_checker::{Options, checks_for, evaluate};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use serde_json::{Value, json};

use super::store::{Guarantee, Store};
use crate::support::{Anomalies, CheckEvents};

fn check(model: &str, level: &str, events: &[Event]) -> Report {
    let result = checks_for(model, level).unwrap()[0].report(events, &Budget::default());
    let verified = verify_all(events, model, &result.anomalies());
    assert!(verified.iter().all(Result::is_ok), "{verified:?}: {:?}", result.anomalies());
    result
}

/// Transactions that run one after the other, each with its client.
fn sequential(transactions: &[(u64, Value)]) -> Vec<Event> {
    let add = |history: HistoryBuilder, (client, steps): &(u64, Value)| {
        history.invoke(*client, "txn", steps.clone()).ok(*client, steps.clone())
    };
    transactions.iter().fold(HistoryBuilder::new(), add).events()
}

fn kinds(result: &Report) -> Vec<&str> {
    result.findings.iter().map(Finding::name).collect()
}

fn stale_read() -> Vec<Event> {
    sequential(&[(0, json!([["w", "x", 4]])), (1, json!([["w", "x", 7]])), (2, json!([["r", "x", 4]]))])
}

#[test]
fn a_stale_read_is_explained_for_both_orders_of_the_writes() {
    let result = check("rw-register", "strict-serializable", &stale_read());
    assert_eq!(kinds(&result), ["G-single-key-realtime"]);
    let Anomaly { explanation, ops, .. } = &result.findings[0].anomaly;
    assert_eq!(ops, &[0, 2, 4]);
    for part in [
        "(a stale read)",
        r#"Suppose that T3 wrote 4 to key "x" before T1 wrote 7 to key "x""#,
        r#"T2 read 4 from key "x", and did not see that T1 wrote 7"#,
        "Suppose that T1 wrote 7",
    ] {
        assert!(explanation.contains(part), "{explanation}");
    }
    assert_eq!(check("rw-register", "serializable", &stale_read()).valid, Validity::Valid);
}

#[test]
fn the_verifier_rejects_a_cycle_that_another_version_order_avoids() {
    let found = check("rw-register", "strict-serializable", &stale_read()).findings.remove(0).anomaly;
    let renamed = ["G-single", "G2-item-process", "fractured-read", "G0"]
        .map(|kind| Anomaly { kind: kind.to_owned(), ..found.clone() });
    assert!(verify_all(&stale_read(), "rw-register", &renamed).iter().all(Result::is_err));
    assert!(verify_all(&stale_read(), "rw-register", &[Anomaly { ops: vec![2, 4], ..found }])[0].is_err());
}

#[test]
fn write_skew_does_not_hide_a_fractured_read() {
    let events = sequential(&[
        (0, json!([["r", "a", null], ["w", "b", 1]])),
        (1, json!([["r", "b", null], ["w", "a", 1]])),
        (2, json!([["w", "x", 5], ["w", "y", 5]])),
        (3, json!([["w", "x", 6], ["w", "y", 6]])),
        (4, json!([["r", "x", 6], ["r", "y", 5]])),
    ]);
    assert_eq!(kinds(&check("rw-register", "serializable", &events)), ["G2-item", "fractured-read"]);
}

#[test]
fn initial_values_precede_every_write_at_every_level() {
    let verdict = |seen: Value, level: &str| {
        let events = sequential(&[(0, json!([["w", "x", 1]])), (0, json!([["r", "x", seen]]))]);
        let mut options = Options::default();
        (options.model, options.promise) = (Some("rw-register".to_owned()), Some(level.to_owned()));
        options.initial = Some(json!({"x": 0}));
        let mut evaluation = evaluate(&History::new(&events).unwrap(), &options).unwrap();
        assert!(evaluation.findings().all(|found| found.verification == Verification::Confirmed));
        evaluation.reports.remove("isolation").unwrap()
    };
    assert_eq!(verdict(json!(0), "serializable").valid, Validity::Valid);
    assert!(verdict(json!(0), "causal").findings[0].anomaly.explanation.contains(r#"read 0 from key "x""#));
    assert!(verdict(Value::Null, "serializable").findings[0].anomaly.explanation.contains("read null from"));
}

const LONG: Store = Store {
    guarantee: Guarantee::Serializable,
    write: "w",
    transactions: 2_000,
    clients: 20,
    keys: 10,
    lag: 0,
    indeterminate: 0.02,
};

#[test]
fn a_search_without_budget_proves_nothing() {
    let events = LONG.run(&mut ChaCha8Rng::seed_from_u64(1));
    let result = checks_for("rw-register", "serializable").unwrap()[0]
        .report(&events, &Budget { steps: 10, ..Budget::default() });
    assert_eq!(result.valid, Validity::Unknown);
    assert!(result.stats["undecided"].as_array().unwrap().contains(&json!("serializable")));
}

/// The default budget has 200 steps for each of a million transactions.
#[test]
fn many_clients_on_few_keys_need_few_steps_per_transaction() {
    let store = Store { transactions: 5_000, clients: 200, ..LONG };
    let budget = Budget { steps: 50 * store.transactions as u64, ..Budget::default() };
    for seed in 1..=3 {
        let events = store.run(&mut ChaCha8Rng::seed_from_u64(seed));
        let result = checks_for("rw-register", "strict-serializable").unwrap()[0].report(&events, &budget);
        assert_eq!(result.valid, Validity::Valid, "seed {seed}: {:?}", result.unknown);
    }
}

/// `ISOLATION_LENGTH` sets the number of transactions.
#[test]
#[ignore = "long"]
fn long_histories_satisfy_the_stores_level_and_no_stronger_one() {
    let transactions =
        std::env::var("ISOLATION_LENGTH").map_or(LONG.transactions, |count| count.parse().unwrap());
    for (guarantee, write, lag, holds, fails) in [
        (Guarantee::Serializable, "w", 0, "strict-serializable", None),
        (Guarantee::Serializable, "w", 30, "serializable", Some("dynamodb-region")),
        (Guarantee::Snapshots, "w", 0, "strong-snapshot-isolation", Some("serializable")),
        (Guarantee::Snapshots, "w", 10, "snapshot-isolation", Some("strong-snapshot-isolation")),
        (Guarantee::Snapshots, "append", 0, "snapshot-isolation", Some("serializable")),
        (Guarantee::Snapshots, "append", 10, "snapshot-isolation", Some("strong-snapshot-isolation")),
        (Guarantee::Serializable, "append", 100, "read-atomic", Some("causal")),
        (Guarantee::Causal, "w", 100, "causal", Some("snapshot-isolation")),
        (Guarantee::Committed, "w", 10, "read-committed", Some("read-atomic")),
    ] {
        let store = Store { guarantee, write, lag, transactions, ..LONG };
        let model = if write == "w" { "rw-register" } else { "list-append" };
        for seed in 1..=3 {
            let events = store.run(&mut ChaCha8Rng::seed_from_u64(seed));
            for (level, expected) in
                [(holds, Validity::Valid)].into_iter().chain(fails.zip(Some(Validity::Invalid)))
            {
                let result = check(model, level, &events);
                assert_eq!(result.valid, expected, "{store:?}, seed {seed}, {level}: {:?}", result.unknown);
            }
        }
    }
}
