//! Sentences that must stay true of absent items, long values and indeterminate writes.

use growler_checker::default_promise;
use growler_checker::history::HistoryBuilder;
use serde_json::{Value, json};

use crate::causes::support::evaluated;

/// Asserts that the explanations, without their times, contain this text.
fn assert_says(model: &str, history: HistoryBuilder, expected: &str) {
    let evaluation = evaluated(model, default_promise(model), &history.events());
    let text: String = evaluation.findings().map(|finding| finding.anomaly.explanation.as_str()).collect();
    let text: String =
        text.split(" (").map(|part| part.split_once(" s)").map_or(part, |(_, rest)| rest)).collect();
    assert!(text.contains(expected), "{text}");
}

fn call(history: HistoryBuilder, f: &str, argument: Value, result: Value) -> HistoryBuilder {
    history.invoke(0, f, argument).ok(0, result)
}

#[test]
fn a_later_write_is_no_reason_why_a_condition_was_true() {
    let rejected = HistoryBuilder::new().invoke(0, "cas", json!([null, 2])).condition_failed(0).write(1, 3);
    assert_says("cas-register", rejected, "absent throughout. Only afterwards, process 1 wrote 3.");
}

#[test]
fn a_delete_that_found_no_item_does_not_contradict_its_sentence() {
    let history = HistoryBuilder::new().write(0, 1).invoke(1, "write", ()).ok_observed(1, ()).read(2, ());
    let expected = "deleted the item, finding it absent, although no earlier operation had deleted the item";
    assert_says("register", history, expected);
}

#[test]
fn a_long_string_shows_both_occurrences_of_a_repeated_append() {
    let append = |history, part: &str| call(history, "append", json!(part), json!(part));
    let filler = "x".repeat(100);
    let history = append(append(HistoryBuilder::new(), "<a>"), &filler);
    let history = call(history, "get", Value::Null, json!(format!("<a>{filler}<a>")));
    assert_says("kv", history, &format!(r#"read "<a>{}"…"{}<a>""#, &filler[..24], &filler[..25]));
}

#[test]
fn a_long_transaction_shows_the_step_concerned() {
    let writes: Value = (0..7).map(|register| json!(["w", format!("register-{register}"), 9])).collect();
    let read = |value| json!([["r", "register-6", value]]);
    let history = call(HistoryBuilder::new(), "txn", read(Value::Null), read(json!(9)));
    assert_says("multi-register", call(history, "txn", writes.clone(), writes), r#"["w","register-6",9]]"#);
}

#[test]
fn a_missed_indeterminate_transfer_cites_the_read_that_had_it() {
    let held = |a: i64| json!({"a": a, "b": 100 - a});
    let transfer = json!({"from": "a", "to": "b", "amount": 3});
    let seen =
        HistoryBuilder::new().read(0, held(50)).invoke(1, "transfer", transfer).info(1).read(2, held(47));
    for last in [50, 47] {
        let history = seen.clone().read(3, held(50)).read(3, held(last));
        assert_says(
            "bank",
            history,
            "That read began after process 2 read 47 in account a and 53 in account b.",
        );
    }
}

#[test]
fn an_integer_beyond_64_bits_is_quoted_as_given() {
    // This is how a history that was read from a file holds it.
    let history = HistoryBuilder::new().write(0, 1).read(1, "18446744073709551617N");
    assert_says("register", history, "read 18446744073709551617");
}
