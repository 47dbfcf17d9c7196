//! Several banks in one history, and the recorded openings of their accounts.

use growler_checker::history::{History, HistoryBuilder};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options, evaluate};
use serde_json::{Value, json};

const REAL_TIME: &str = "dynamodb-region";

fn check(history: HistoryBuilder, promise: &str) -> Evaluation {
    let events = history.events();
    let mut options = Options::default();
    options.promise = Some(promise.to_owned());
    let evaluation = evaluate(&History::new(&events).unwrap(), &options).unwrap();
    assert_eq!((evaluation.model.as_str(), evaluation.defects.as_slice()), ("bank", &[][..]));
    evaluation
}

/// The names of the findings, `unknown`, or `pass`.
fn verdict(history: HistoryBuilder, promise: &str) -> String {
    let evaluation = check(history, promise);
    match evaluation.validity() {
        Validity::Valid => "pass".to_owned(),
        Validity::Unknown => "unknown".to_owned(),
        Validity::Invalid => {
            evaluation.findings().map(|finding| finding.name()).collect::<Vec<_>>().join(", ")
        }
    }
}

fn opening(account: &str) -> Value {
    json!({"account": account, "balance": 10})
}

fn open(history: HistoryBuilder, account: &str) -> HistoryBuilder {
    history.invoke(0, "open", opening(account)).ok(0, opening(account))
}

fn open_bank(history: HistoryBuilder, bank: &str) -> HistoryBuilder {
    open(open(history.on(bank), "x"), "y")
}

fn amount(from: &str, to: &str) -> Value {
    json!({"from": from, "to": to, "amount": 3})
}

fn transfer(history: HistoryBuilder) -> HistoryBuilder {
    history.invoke(0, "transfer", amount("x", "y")).ok(0, amount("x", "y"))
}

fn balances(x: impl Into<Value>, y: impl Into<Value>) -> Value {
    json!({"x": x.into(), "y": y.into()})
}

#[test]
fn an_indeterminate_transfer_hides_a_lost_one_only_in_its_own_bank() {
    let story = |bank_of_doubt: &str| {
        let history = open_bank(open_bank(HistoryBuilder::new(), "b0"), "b1");
        let history = history.on(bank_of_doubt).invoke(5, "transfer", amount("y", "x")).info(5);
        let history = transfer(history.on("b1")).read(1, balances(10, 10)).read(1, balances(10, 10));
        check(history.on("b0").read(1, balances(10, 10)), REAL_TIME)
    };
    assert_eq!(story("b1").validity(), Validity::Valid);

    let evaluation = story("b0");
    let found: Vec<_> =
        evaluation.findings().map(|found| (found.name(), found.anomaly.key.clone())).collect();
    assert_eq!(found, [("lost-write", Some("b1".into()))]);
}

#[test]
fn the_stats_and_notes_of_banks_add_up() {
    let mut history = HistoryBuilder::new();
    for bank in ["b0", "b1", "b2"] {
        history = transfer(open_bank(history, bank).read(1, balances(10, 10)));
    }
    let evaluation = check(history, REAL_TIME);
    assert_eq!(evaluation.checks()["bank"].stats["snapshots"], 3);
    let unread: Vec<_> = evaluation.notes().filter(|note| note.text.contains("no read follows")).collect();
    assert!(matches!(unread[..], [note] if note.text.ends_with(": 3")), "{unread:?}");
}

#[test]
fn a_read_may_lack_only_the_accounts_that_it_need_not_have_seen() {
    let null = || Value::Null;
    let opened = || open_bank(HistoryBuilder::new(), "b0");
    let half_opened = || open(HistoryBuilder::new().on("b0"), "x").invoke(1, "open", opening("y"));
    let rows = [
        ("right", transfer(opened()).read(2, balances(7, 13)), "pass", "pass"),
        ("wrong from the start", opened().read(2, balances(11, 9)), "phantom-value", "phantom-value"),
        ("indeterminate, absent", half_opened().info(1).read(2, json!({"x": 10})), "pass", "pass"),
        ("indeterminate, present", half_opened().info(1).read(2, balances(10, 10)), "pass", "pass"),
        ("failed, null", half_opened().fail(1).read(2, balances(10, null())), "pass", "pass"),
        (
            "failed, present",
            half_opened().fail(1).read(2, balances(10, 10)),
            "unexpected-key",
            "unexpected-key",
        ),
        ("concurrent", half_opened().read(2, balances(10, null())).ok(1, opening("y")), "pass", "pass"),
        ("lost", opened().read(2, json!({"x": 10})).read(2, json!({"x": 10})), "nil-balance", "nil-balance"),
        ("late", opened().read(2, json!({})).read(2, balances(10, 10)), "stale-read", "pass"),
        (
            "half of a transfer",
            transfer(opened()).read(2, balances(7, null())).read(2, balances(7, 13)),
            "nil-balance",
            "nil-balance",
        ),
        ("opened twice", open(transfer(opened()), "x").read(2, balances(10, 13)), "unknown", "unknown"),
        ("used too early", transfer(half_opened().info(1)).read(2, balances(7, 10)), "unknown", "unknown"),
    ];
    for (story, history, in_real_time, if_serializable) in rows {
        for (promise, expected) in [(REAL_TIME, in_real_time), ("serializable", if_serializable)] {
            let found = verdict(history.clone(), promise);
            assert!(found.split(", ").any(|name| name == expected), "{story}, {promise}: {found}");
        }
    }
}
