//! The diagrams of counters, balances and elements, on findings of the real checks and on valid simulated histories.

use std::collections::BTreeSet;

use growler_checker::history::{Event, History, HistoryBuilder, Outcome};
use growler_checker::invariants::bank::Bank;
use growler_checker::invariants::transfers::Transfers;
use growler_checker::promise::checks_for;
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Anomaly, Budget, Check};
use growler_checker::{Options, evaluate};
use growler_results::judge::Checked;
use growler_results::verdict::Results;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::support::stored;
use crate::support::verdicts::{checked, invalid, results_of, without_facts};
/// The text of each diagram on the page about these results.
fn diagrams(events: &[Event], judgement: &Checked) -> Vec<String> {
    diagrams_of(events, &results_of(judgement))
}

fn diagrams_of(events: &[Event], results: &Results) -> Vec<String> {
    let page = stored::page(events, results);
    let text = |figure: &str| {
        let tags = figure.split("</figure>").next().unwrap().split('<');
        let words = tags.filter_map(|tag| tag.split_once('>')).flat_map(|(_, text)| text.split_whitespace());
        words.collect::<Vec<_>>().join(" ")
    };
    page.split("<figure class=\"range").skip(1).map(text).collect()
}

fn judged(events: &[Event], checks: &[Box<dyn Check>]) -> Checked {
    let history = History::new(events).unwrap();
    let checks = checks.iter().map(|check| {
        let mut report = check.check(&history, &Budget::default(), &Interim::default());
        report.explain(&history);
        (check.name().to_owned(), without_facts(report))
    });
    checked(checks)
}

#[track_caller]
fn assert_shows(history: HistoryBuilder, checks: &[Box<dyn Check>], expected: &[&str]) {
    let events = history.events();
    let all = diagrams(&events, &judged(&events, checks));
    assert!(all.iter().any(|one| expected.iter().all(|words| one.contains(words))), "{all:#?}");
}

fn checks(model: &str, promise: &str) -> Vec<Box<dyn Check>> {
    checks_for(model, promise).unwrap()
}

fn write(history: HistoryBuilder, f: &str, value: impl Into<Value>) -> HistoryBuilder {
    let value = value.into();
    history.invoke(0, f, value.clone()).ok(0, value)
}

fn added(values: impl IntoIterator<Item = i64>) -> HistoryBuilder {
    values.into_iter().fold(HistoryBuilder::new().on("k"), |history, value| write(history, "add", value))
}

#[test]
fn a_counter_outside_its_range_is_shown_with_the_gap() {
    let short = || added([4_990, 4, 6]).invoke(2, "add", 3).info(2).read(1, 4_999);
    for promise in ["linearizable", "bounded"] {
        let words = ["returned 4999: 1 too low", "Possible 5000 to 5003", "0 or +3"];
        assert_shows(short(), &checks("counter", promise), &words);
    }
    assert_shows(
        added([2, 3]).read(1, 8),
        &checks("counter", "bounded"),
        &["3 more than its increments allow"],
    );
    let last = added([2, 3]).invoke(1, "read", ()).edit(|event| event.via = Some("final".into())).ok(1, 3);
    assert_shows(last, &checks("counter", "eventual"), &["2 too low", "Possible 5"]);
}

#[test]
fn two_responses_of_a_counter_contradict_each_other() {
    let linearizable = checks("counter", "linearizable");
    let same = added([3]).invoke(1, "add", 2).invoke(2, "add", 4).ok_observed(1, 3).ok_observed(2, 3);
    assert_shows(same, &linearizable, &["both found k at 3", "+2 left 5", "+4 left 7", "would leave 9"]);
    let back = added([3]).invoke(2, "add", 2).info(2).read(1, 5).read(1, 3);
    assert_shows(back, &linearizable, &["had already reached 5: it went backwards", "Earlier value"]);
}

#[test]
fn a_given_initial_value_is_not_taken_for_zero() {
    let events = added([2]).read(1, 8).events();
    let mut results = results_of(&judged(&events, &checks("counter", "bounded")));
    assert!(!diagrams_of(&events, &results).is_empty());
    results.initial = Some(json!(4));
    let shown = diagrams_of(&events, &results).concat();
    assert!(shown.contains("Initial value 4") && shown.contains("Possible 6"), "{shown}");
}

fn bank() -> (HistoryBuilder, Vec<Box<dyn Check>>) {
    let initial = || ["a", "b", "c"].map(|name| (name.to_owned(), 10)).into();
    let history = HistoryBuilder::new().read(1, balances(10, 10));
    (history, vec![Box::new(Bank::new(initial())), Box::new(Transfers::new(initial()))])
}

fn balances(a: i64, b: i64) -> Value {
    json!({"a": a, "b": b, "c": 10})
}

fn transfer(amount: i64) -> Value {
    json!({"from": "a", "to": "b", "amount": amount})
}

#[test]
fn a_torn_read_shows_both_sides_of_its_transfer() {
    let (history, checks) = bank();
    let history = history.invoke(0, "transfer", transfer(4)).read(1, balances(6, 10));
    let words = [
        "4 debited from a, but not credited to b",
        "26 ✗ 4 too low",
        "-4 to b included",
        "+4 from a not included",
        "1 other account, within range",
        "Right again 30",
    ];
    assert_shows(history.ok(0, transfer(4)).read(1, balances(6, 14)), &checks, &words);
}

#[test]
fn a_lost_credit_shows_in_the_total_and_a_lost_transfer_in_an_account() {
    let history =
        || write(bank().0, "transfer", transfer(4)).read(1, balances(6, 10)).read(1, balances(6, 10));
    let row = "a 10 ✗ -4 to b included 6 6 b 10 ✗ +4 from a acknowledged, but not included 14 10 ✗ 4 too low";
    assert_shows(history(), &bank().1, &["add up to 26, not 30", row, "1 other account"]);
    let lost = write(bank().0, "transfer", transfer(4)).read(1, balances(10, 10)).read(1, balances(10, 10));
    assert_shows(lost, &bank().1, &["returned 10 for account a, 4 more", "Possible 6"]);
}

#[test]
fn an_overdraft_is_marked() {
    let history = write(bank().0, "transfer", transfer(12)).read(1, balances(-2, 22));
    assert_shows(history, &bank().1, &["-12 to b acknowledged 0 or more -2 ✗ below zero"]);
}

#[test]
fn a_lost_element_is_shown_with_its_neighbours_and_its_life() {
    let all: Vec<i64> = (1..=30).collect();
    let left: Vec<i64> = (1..=10).chain(21..=30).collect();
    let history = added(1..=30).read(1, all).read(2, left.clone()).read(3, left);
    let words = [
        "Element 11 of k was lost",
        "returned 20 elements. 9 more are missing",
        "9 elements as expected 10 present present",
        "11 present ✗ missing added",
        "8 more missing 21 present present",
        "Last seen read by process 1",
        "First missed read by process 2",
        "Still missing read by process 3",
    ];
    let ending_with_a_final_read = history.edit(|event| event.via = Some("final".into()));
    assert_shows(ending_with_a_final_read, &checks("set", "eventual"), &words);
}

#[test]
fn wrong_elements_of_each_kind_are_named() {
    let (eventual, linearizable) = (checks("set", "eventual"), checks("set", "linearizable"));
    assert_shows(added([1]).read(1, json!([1, 7, 8])), &eventual, &["element 7 of k, which was never added"]);
    assert_shows(added([1, 2]).read(1, json!([1, 2, 2])), &eventual, &["element 2 of k 2 times"]);
    let failed = added([1]).invoke(0, "add", 2).fail(0).read(1, json!([1, 2]));
    assert_shows(failed, &eventual, &["although its add failed"]);
    let stale = added([1, 2]).read(1, json!([1])).read(1, json!([1, 2]));
    assert_shows(stale, &linearizable, &["did not return element 2", "Seen later"]);
    let seen = added([1]).invoke(2, "add", 2).info(2).read(1, json!([1, 2])).read(1, json!([1]));
    assert_shows(seen, &linearizable, &["although another read returned it", "Add indeterminate"]);
    let back = write(added([1, 2]), "remove", 2).read(1, json!([1])).read(1, json!([1, 2]));
    assert_shows(back, &linearizable, &["element 2 of k, although it was removed", "Last seen absent"]);
}

#[test]
fn the_final_reads_of_an_eventually_consistent_store_are_shown() {
    let ending = |history: HistoryBuilder, value: Value| {
        let late = |event: &mut Event| event.time = 60_000_000_000;
        history.invoke(1, "read", ()).edit(late).ok(1, value).edit(late)
    };
    let back = ending(write(added([1, 2]), "remove", 2).read(1, json!([1])), json!([1, 2]));
    assert_shows(back, &checks("set", "eventual"), &["element 2 of k, although it was removed"]);
    assert_shows(
        ending(added([1, 2]), json!([1])),
        &checks("cart", "eventual"),
        &["Element 2 of k was lost"],
    );
}

#[test]
fn a_lost_remove_marks_only_its_own_element() {
    let history = write(write(added([1, 2]), "remove", 1), "remove", 2).read(1, json!([1, 2]));
    let events = history.events();
    let lost = Anomaly { key: events[0].key.clone(), ..Anomaly::claim("lost-write", &[6, 8]) };
    let result = invalid(vec![lost]);
    let judgement = checked([("convergence".to_owned(), result)]);
    let shown = diagrams(&events, &judgement).concat();
    assert!(shown.contains("element 2 of k, although it was removed"), "{shown}");
    assert!(shown.contains("1 either present") && !shown.contains("more"), "{shown}");
}

#[test]
fn an_element_that_a_stale_read_may_lack_is_not_marked() {
    let history = added([1]).read(1, json!([7])).read(1, json!([1]));
    assert_shows(history, &checks("set", "eventual"), &["1 either absent the read may be stale"]);
}

#[test]
fn an_element_stays_text() {
    let history = added([1]).read(1, json!([1, "<b>\u{202e}"]));
    assert_shows(history, &checks("set", "eventual"), &["&lt;b&gt;\\u202e"]);
}

/// A history of a correct store: each operation takes effect at one moment. Indeterminate ones may do so late, or never.
fn simulate(model: &str, seed: u64) -> Vec<Event> {
    let mut rng = StdRng::seed_from_u64(seed);
    let (mut sum, mut set) = (0_i64, BTreeSet::new());
    let mut apply = |f: &str, n: i64| {
        let before = sum;
        match f {
            "read" => {}
            "remove" => drop(set.remove(&n)),
            _ => {
                sum += n;
                set.insert(n);
            }
        }
        match model {
            "counter" => json!(before),
            "set" => json!(set),
            _ => balances(500 - sum, 500 + sum),
        }
    };
    let mut history = HistoryBuilder::new().on("b");
    let mut open: Vec<(u64, &str, i64, Option<Value>)> = Vec::new();
    let mut late = Vec::new();
    for process in 0..70 {
        if open.is_empty() || (open.len() < 3 && rng.random_bool(0.4)) {
            let writes = match model {
                "counter" => ["add", "add"],
                "set" => ["add", "remove"],
                _ => ["transfer", "transfer"],
            };
            let (f, n) =
                (["read", "read", writes[0], writes[1]][rng.random_range(0..4)], rng.random_range(-1..3));
            let argument = match f {
                "read" => Value::Null,
                "transfer" => transfer(n),
                _ => json!(n),
            };
            history = history.invoke(process, f, argument);
            open.push((process, f, n, None));
        } else if let Some((f, n)) = late.pop_if(|_| rng.random_bool(0.2)) {
            apply(f, n);
        } else {
            let (process, f, n, result) = open.swap_remove(rng.random_range(0..open.len()));
            match (result, rng.random_range(0..12)) {
                (None, 0) => history = history.fail(process),
                (None, 1) => {
                    late.push((f, n));
                    history = history.info(process);
                }
                (None, _) => open.push((process, f, n, Some(apply(f, n)))),
                (Some(_), 0) => history = history.info(process),
                (Some(result), _) if f == "add" && model == "counter" => {
                    history = history.ok_observed(process, result);
                }
                (Some(result), _) if f == "read" => history = history.ok(process, result),
                (Some(_), _) if f == "transfer" => history = history.ok(process, transfer(n)),
                (Some(_), _) => history = history.ok(process, n),
            }
        }
    }
    history.events()
}

/// Findings that accuse each of these operations, with the one before it as context.
fn accuse(check: &str, indexes: &[u64]) -> Checked {
    let anomaly = |(at, index): (usize, &u64)| {
        let context = &indexes[at.saturating_sub(1)..at];
        let fields =
            json!({"type": "stale-read", "key": "b", "ops": [index], "context": context, "explanation": ""});
        serde_json::from_value::<Anomaly>(fields).unwrap()
    };
    let anomalies = indexes.iter().enumerate().map(anomaly).collect();
    let result = invalid(anomalies);
    checked([(check.to_owned(), result)])
}

#[test]
#[ignore = "long"]
fn a_correct_response_is_never_drawn_as_wrong_and_a_corrupted_one_is() {
    for (model, check, corrupt) in [
        ("counter", "linearizable", json!(999)),
        ("set", "linearizable", json!([999])),
        ("bank", "transfers", balances(1, 999)),
    ] {
        let mut drawn = 0;
        for seed in 0..10 {
            let mut events = simulate(model, seed);
            let history = History::new(&events).unwrap();
            let answered = || history.operations().iter().filter(|op| op.outcome() == Outcome::Ok);
            let responses = answered().filter(|op| op.f() == "read" || op.observed().is_some());
            let indexes: Vec<u64> = responses.map(|op| op.index).collect();
            let last = answered().rfind(|op| op.f() == "read").map(|op| (op.index, op.ret.unwrap()));
            // Findings of one type may be folded, so only a few go on one page.
            for some in indexes.chunks(3) {
                assert_eq!(diagrams(&events, &accuse(check, some)), [""; 0], "{model}, seed {seed}");
            }
            let Some((index, ret)) = last else { continue };
            events[ret].value = corrupt.clone().into();
            drawn += diagrams(&events, &accuse(check, &[index])).len();
        }
        assert!(drawn >= 8, "{model}: {drawn}");
    }
}

#[test]
fn a_bank_shows_the_transfers_that_could_explain_its_first_wrong_read() {
    let history = write(bank().0, "transfer", transfer(4)).invoke(0, "transfer", transfer(4)).fail(0);
    let words = [
        "Returned read by process 1",
        "4 from a to b if it was applied, although it failed",
        "4 from a to b if it was applied twice",
    ];
    assert_shows(history.read(1, balances(2, 18)).read(2, balances(2, 18)), &bank().1, &words);
}

#[test]
fn a_diagram_draws_the_stored_bounds() {
    let events = added([2, 3]).read(1, 8).events();
    let options = Options { promise: Some("bounded".to_owned()), ..Options::default() };
    let evaluation = evaluate(&History::new(&events).unwrap(), &options).unwrap();

    let mut stored = serde_json::to_value(evaluation.findings().next().unwrap()).unwrap();
    let range = &mut stored["details"]["expected"]["bounds"]["range"];
    assert_eq!(*range, json!({"least": 5, "most": 5}));
    range["most"] = 6.into();

    let mut results = results_of(&checked(evaluation.reports.clone()));
    results.findings = vec![serde_json::from_value(stored).unwrap()];
    assert!(diagrams_of(&events, &results).concat().contains("Possible 5 to 6"));
}
