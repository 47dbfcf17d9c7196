//! Several banks in one history, and the recorded openings of their accounts.

use growler_checker::finding::Finding;
use growler_checker::history::{History, HistoryBuilder};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options, evaluate};
use serde_json::{Value, json};

const REAL_TIME: &str = "dynamodb-region";
const SESSIONS: &str = "strong-session-serializable";

fn check(history: HistoryBuilder, promise: &str) -> Evaluation {
    let events = history.events();
    let options = Options { promise: Some(promise.to_owned()), ..Options::default() };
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
        Validity::Invalid => evaluation.findings().map(Finding::name).collect::<Vec<_>>().join(", "),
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
    assert_eq!(evaluation.reports["bank"].stats["snapshots"], 3);
    let unread: Vec<_> = evaluation.notes().filter(|note| note.text.contains("no read follows")).collect();
    assert!(matches!(unread[..], [note] if note.text.ends_with(": 3")), "{unread:?}");
}

#[test]
fn a_read_may_lack_only_the_accounts_that_it_need_not_have_seen() {
    let opened = || open_bank(HistoryBuilder::new(), "b0");
    let half_opened = || open(HistoryBuilder::new().on("b0"), "x").invoke(1, "open", opening("y"));
    let then_right = |history: HistoryBuilder| history.read(3, balances(10, 10));
    let settled = |history: HistoryBuilder| history.edit(|event| event.via = Some("final".into()));
    let on_n1 = |history: HistoryBuilder| history.edit(|event| event.node = Some("n1".into()));
    let only_x = || json!({"x": 10});

    // The verdicts in real time, with sessions, and without either.
    let rows = [
        ("right", transfer(opened()).read(2, balances(7, 13)), ["pass"; 3]),
        ("wrong from the start", opened().read(2, balances(11, 9)), ["phantom-value"; 3]),
        ("abandoned", half_opened().info(1), ["pass"; 3]),
        ("failed, present", half_opened().fail(1).read(2, balances(10, 10)), ["unexpected-key"; 3]),
        ("read too early", half_opened().read(2, only_x()).ok(1, opening("y")), ["unknown"; 3]),
        ("used too early", transfer(half_opened().info(1)).read(2, balances(7, 10)), ["unknown"; 3]),
        ("opened twice", open(opened(), "x").read(2, balances(10, 10)), ["unknown"; 3]),
        ("lost", settled(opened().read(2, only_x())), ["nil-balance"; 3]),
        ("lost or late", opened().read(2, only_x()), ["nil-balance", "unknown", "unknown"]),
        ("lost on one node", then_right(settled(opened().read(2, json!({})))), ["nil-balance"; 3]),
        (
            "lost or late on one node",
            then_right(on_n1(opened().read(2, json!({})))),
            ["stale-read", "unknown", "unknown"],
        ),
        ("late", then_right(opened().read(2, json!({}))), ["stale-read", "pass", "pass"]),
        ("own opening", then_right(opened().read(0, only_x())), ["stale-read", "stale-read", "pass"]),
        (
            "seen before",
            then_right(opened().read(2, balances(10, 10)).read(2, only_x())),
            ["stale-read", "stale-read", "pass"],
        ),
        (
            "a fork of the openings",
            then_right(opened().read(1, only_x()).read(2, json!({"y": 10}))),
            ["stale-read", "unknown", "unknown"],
        ),
        (
            "half of a transfer",
            transfer(opened()).read(2, balances(7, Value::Null)).read(2, balances(7, 13)),
            ["nil-balance"; 3],
        ),
        (
            "late and overdrawn",
            open(opened(), "z").read(2, balances(-5, 25)).read(3, json!({"x": 10, "y": 10, "z": 10})),
            ["negative-value"; 3],
        ),
    ];
    for (story, history, verdicts) in rows {
        for (promise, expected) in [REAL_TIME, SESSIONS, "serializable"].into_iter().zip(verdicts) {
            let found = verdict(history.clone(), promise);
            assert!(found.split(", ").any(|name| name == expected), "{story}, {promise}: {found}");
        }
    }
}

#[test]
fn a_session_level_does_not_pass_bank_by_bank() {
    let story = |seen: Value| {
        let history = open_bank(open_bank(HistoryBuilder::new(), "b0"), "b1");
        let history = history.on("b0").invoke(1, "transfer", amount("x", "y")).ok(1, amount("x", "y"));
        let history = history.on("b1").invoke(2, "transfer", amount("x", "y")).ok(2, amount("x", "y"));
        history.on("b1").read(1, seen.clone()).on("b0").read(2, seen)
    };
    assert_eq!(verdict(story(balances(7, 13)), SESSIONS), "pass");
    assert_eq!(verdict(story(balances(10, 10)), SESSIONS), "unknown");
    assert_eq!(verdict(story(balances(10, 10)), "serializable"), "pass");
}

#[test]
fn keys_that_name_no_bank_are_refused() {
    let keyless_read = HistoryBuilder::new().read(1, balances(10, 10));
    let other_key = HistoryBuilder::new().on("all").read(1, balances(10, 10));
    for history in [keyless_read, other_key] {
        assert_eq!(verdict(transfer(history.on("x")), REAL_TIME), "unknown");
    }
}

#[test]
fn unused_banks_do_not_stand_in_for_final_reads() {
    let mut history = transfer(open_bank(HistoryBuilder::new(), "b0").read(1, balances(10, 10)));
    history = history.invoke(1, "read", ()).edit(|event| event.via = Some("final".into())).fail(1);
    for bank in 1..30 {
        history = open_bank(history, &format!("b{bank}")).read(1, balances(10, 10));
    }
    assert!(!check(history, REAL_TIME).passes(&[]));
}

#[test]
fn initial_balances_belong_to_one_bank() {
    let events =
        HistoryBuilder::new().on("b0").read(0, json!({"a": 1})).on("b1").read(0, json!({"b": 2})).events();
    let validity = |initial: Value| {
        let options = Options { initial: Some(initial), ..Options::default() };
        evaluate(&History::new(&events).unwrap(), &options).ok().map(|evaluation| evaluation.validity())
    };
    assert_eq!(validity(json!({"b0": {"a": 1}, "b1": {"b": 2}})), Some(Validity::Valid));
    assert_eq!(validity(json!({"b0": {"a": 1}, "b1": {"b": 3}})), Some(Validity::Invalid));
    assert_eq!(validity(json!({"a": 1, "b": 2})), None);
}
