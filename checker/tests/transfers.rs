//! Transfers that were acknowledged and are missing: by hand, and against an oracle.

mod funds;
mod lag;
mod levels;
mod oracle;
mod simulation;

use growler_checker::finding::Finding;
use growler_checker::history::{Event, HistoryBuilder};
use growler_checker::invariants::bank::{Balances, Bank};
use growler_checker::invariants::transfers::Transfers;
use growler_checker::verdict::{Budget, Report, Validity};
use serde_json::json;

use crate::support::CheckEvents;

const NAMES: [&str; 3] = ["a", "b", "c"];

fn first() -> Balances {
    Balances::from(NAMES.map(|name| (name.to_owned(), 10)))
}

fn check(events: &[Event]) -> Report {
    Transfers::new(first()).report(events, &Budget::default())
}

fn moved(history: HistoryBuilder, amount: i64) -> HistoryBuilder {
    let argument = json!({"from": "a", "to": "b", "amount": amount});
    history.invoke(0, "transfer", argument.clone()).ok(0, argument)
}

fn kinds(result: &Report) -> Vec<&str> {
    result.findings.iter().map(Finding::name).collect()
}

#[test]
fn a_transfer_that_is_lost_whole_leaves_the_total_right_and_is_found() {
    let lost = || moved(HistoryBuilder::new(), 3).read(1, json!({"a": 10, "b": 10, "c": 10}));
    let events = lost().read(1, json!({"a": 10, "b": 10, "c": 10})).events();
    assert_eq!(Bank::new(first()).report(&events, &Budget::default()).valid, Validity::Valid);
    let result = check(&events);
    assert_eq!(kinds(&result), ["lost-write"]);
    assert_eq!(
        result.findings[0].anomaly.explanation,
        "Process 0 transferred 3 from account a to account b (0.000 s to 0.001 s). Later, process 1 read 10 in \
         account a and 10 in account b (0.002 s to 0.003 s), where the transfers allow only 7 and 13. The balances lack \
         that transfer, and no later read restores it."
    );
    assert_eq!(kinds(&check(&lost().read(1, json!({"a": 7, "b": 13, "c": 10})).events())), ["stale-read"]);
    assert_eq!(kinds(&check(&lost().events())), ["stale-read"], "one look may be old");
    let without_books = Transfers::default().report(&events, &Budget::default());
    assert_eq!(without_books.valid, Validity::Valid, "nothing says what there was at first");
    let seen = moved(moved(HistoryBuilder::new(), 3).read(1, json!({"a": 7})), 2).read(1, json!({"a": 7}));
    assert_eq!(kinds(&Transfers::default().report(&seen.events(), &Budget::default())), ["stale-read"]);
}

#[test]
fn what_nobody_answered_may_have_been_made_or_not_and_weak_reads_promise_nothing() {
    let argument = json!({"from": "a", "to": "b", "amount": 3});
    for a in [7, 10] {
        let open =
            HistoryBuilder::new().invoke(0, "transfer", argument.clone()).info(0).read(1, json!({"a": a}));
        assert_eq!(check(&open.events()).valid, Validity::Valid, "{a}");
    }
    let old = |via: &str| {
        moved(HistoryBuilder::new(), 3)
            .read(1, json!({"a": 10}))
            .edit(|event| event.via = Some(via.into()))
            .events()
    };
    assert_eq!(check(&old("gsi")).valid, Validity::Valid);
    assert_eq!(
        check(&old("query")).valid,
        Validity::Invalid,
        "each item of a strong query is of its own moment"
    );
}
