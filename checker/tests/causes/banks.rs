//! Planted causes: banks.

use std::collections::BTreeSet;

use growler_checker::finding::Finding;
use growler_checker::history::{Event, History, HistoryBuilder, Process};
use growler_checker::invariants::bank::{Balances, Bank};
use growler_checker::invariants::transfers::Transfers;
use growler_checker::provenance::Provenance;
use growler_checker::verdict::{Budget, Check};
use growler_checker::{Evaluation, Options};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::causes::support::{assert_cause, assert_not_hidden, evaluated, evaluated_with};
use crate::support::CheckEvents;

const ACCOUNTS: usize = 6;
const ROUNDS: usize = 30;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    Stale,
    Lost,
    Twice,
    FailedApplied,
    Torn,
    HalfApplied,
}

use Cause::{FailedApplied, HalfApplied, Lost, Stale, Torn, Twice};
use growler_checker::verdict::interim::Interim;

const CAUSES: [(Cause, &str); 6] = [
    (Stale, "stale-read"),
    (Lost, "lost-write"),
    (Twice, "double-apply"),
    (FailedApplied, "aborted-read"),
    (Torn, "torn-read"),
    (HalfApplied, "money-lost"),
];

type Held = [i64; ACCOUNTS];

fn balances(held: Held) -> Value {
    held.iter().enumerate().map(|(account, &balance)| (account.to_string(), json!(balance))).collect()
}

/// A bank, and the history of its clients.
struct Simulation {
    rng: ChaCha8Rng,
    history: HistoryBuilder,
    held: Held,
    process: u64,
    /// How reads are made, unless they are snapshots.
    via: Option<&'static str>,
}

impl Simulation {
    fn record(&mut self, add: impl FnOnce(HistoryBuilder) -> HistoryBuilder) {
        self.history = add(std::mem::take(&mut self.history));
    }

    fn read(&mut self, held: Held) {
        let via = self.via;
        self.record(|history| history.read(0, balances(held)).edit(|event| event.via = via.map(Into::into)));
    }

    fn invoke(&mut self, from: usize, to: usize, amount: i64) -> (u64, Value) {
        self.process += 1;
        let (process, argument) = (self.process, json!({"from": from, "to": to, "amount": amount}));
        self.record(|history| history.invoke(process, "transfer", argument.clone()));
        (process, argument)
    }

    /// Up to four concurrent transfers with reads among them. Some fail, and some are indeterminate.
    fn round(&mut self) {
        let mut open = Vec::new();
        for _ in 0..self.rng.random_range(1..=4) {
            let (from, amount) = (self.rng.random_range(0..ACCOUNTS), self.rng.random_range(1..=5));
            let to = (from + self.rng.random_range(1..ACCOUNTS)) % ACCOUNTS;
            open.push((self.invoke(from, to, amount), from, to, amount));
        }
        while let Some(((process, argument), from, to, amount)) = open.pop() {
            let fate = self.rng.random_range(0..12);
            if fate > 0 {
                self.held[from] -= amount;
                self.held[to] += amount;
            }
            if self.rng.random_bool(0.5) {
                self.read(self.held);
            }
            self.record(|history| match fate {
                0 => history.fail(process),
                1 => history.info(process),
                _ => history.ok(process, argument),
            });
        }
        self.read(self.held);
    }

    /// A transfer from this account to the next that goes wrong. Its amount is larger than all others together.
    fn plant(&mut self, cause: Cause, from: usize) {
        let (before, amount) = (self.held, 1_000 + 100 * from as i64);
        let (process, argument) = self.invoke(from, from + 1, amount);
        let (debits, credits) = match cause {
            Lost => (0, 0),
            Twice => (2, 2),
            HalfApplied => (1, 0),
            Stale | FailedApplied | Torn => (1, 1),
        };
        self.held[from] -= debits * amount;
        if cause == Torn {
            self.read(self.held);
        }
        self.held[from + 1] += credits * amount;
        self.record(|history| {
            if cause == FailedApplied { history.fail(process) } else { history.ok(process, argument) }
        });
        if cause == Stale {
            self.read(before);
            self.read(before);
        }
    }
}

/// A history in which each cause comes after the given number of rounds, on the given account and the next.
fn simulate(seed: u64, via: Option<&'static str>, planted: &[(Cause, usize, usize)]) -> Vec<Event> {
    let (rng, history) = (ChaCha8Rng::seed_from_u64(seed), HistoryBuilder::new());
    let mut bank = Simulation { rng, history, held: [10_000; ACCOUNTS], process: 0, via };
    bank.read(bank.held);
    for round in 1..=ROUNDS {
        bank.round();
        planted.iter().filter(|one| one.1 == round).for_each(|&(cause, _, from)| bank.plant(cause, from));
    }
    bank.read(bank.held);
    bank.read(bank.held);
    bank.history.edit(|event| event.time += 2_000_000_000).events()
}

fn run(events: &[Event]) -> Evaluation {
    evaluated("bank", "dynamodb-region", events)
}

/// The names of the distinct causes. Several checks may report one.
fn causes(evaluation: &Evaluation) -> Vec<&str> {
    let distinct: BTreeSet<_> =
        evaluation.findings().map(|finding| (finding.name(), finding.cause)).collect();
    distinct.into_iter().map(|(name, _)| name).collect()
}

#[test]
fn a_planted_cause_is_one_finding_with_its_name() {
    for seed in 0..8 {
        for via in [None, Some("query")] {
            assert!(run(&simulate(seed, via, &[])).passes(&[]), "seed {seed}");
            // Only snapshots have a total.
            for (cause, name) in &CAUSES[..if via.is_none() { 6 } else { 4 }] {
                for round in [ROUNDS / 2, ROUNDS] {
                    let label = format!("seed {seed}, {cause:?} after round {round}, via {via:?}");
                    let evaluation = run(&simulate(seed, via, &[(*cause, round, 0)]));
                    assert_cause(&evaluation, name, &label);
                    assert_eq!(causes(&evaluation), [*name], "{label}: {evaluation:#?}");
                    assert!(evaluation.passes(&[name]), "{label}: {evaluation:#?}");
                }
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn allowing_one_cause_hides_no_other() {
    for (seed, rounds) in [(0, [8, 20]), (1, [20, 8]), (2, [15, 16]), (3, [10, ROUNDS])] {
        let alone =
            |at: usize| CAUSES.map(|(cause, _)| run(&simulate(seed, None, &[(cause, rounds[at], 2 * at)])));
        let (firsts, seconds) = (alone(0), alone(1));
        for ((one, one_name), first) in CAUSES.into_iter().zip(&firsts) {
            for ((other, other_name), second) in CAUSES.into_iter().zip(&seconds) {
                let label = format!("seed {seed}, {one:?} and {other:?}");
                let both = run(&simulate(seed, None, &[(one, rounds[0], 0), (other, rounds[1], 2)]));
                assert_not_hidden(first, second, &both, &label);
                assert!(one == other || !both.passes(&[one_name]), "{label}");
                // The reads end too soon after the last round to tell its loss from the lag of the stale read.
                if (one, other, rounds[1]) == (Stale, Lost, ROUNDS) {
                    assert!(both.findings().all(|finding| finding.name() == one_name), "{label}: {both:#?}");
                    continue;
                }
                // Once the total is wrong for good, a second wrong total has no more specific name.
                if !matches!((one, other), (HalfApplied, HalfApplied | Torn) | (Torn, HalfApplied)) {
                    let names: BTreeSet<_> = both.findings().map(Finding::name).collect();
                    assert_eq!(names, [one_name, other_name].into(), "{label}: {both:#?}");
                    assert!(both.passes(&[one_name, other_name]), "{label}: {both:#?}");
                }
            }
        }
    }
}

/// Operations in sequence on up to four accounts. `50,47,53` is a snapshot; `a3b`, `a3b!` and `a3b?` are transfers that were
/// acknowledged, failed and indeterminate.
fn written(text: &str) -> Vec<Event> {
    let add = |history: HistoryBuilder, (word, process): (&str, u64)| {
        if word.contains(',') {
            let held = word.split(',').map(|balance| json!(balance.parse::<i64>().unwrap()));
            return history.read(process, ["a", "b", "c", "d"].into_iter().zip(held).collect::<Value>());
        }
        let argument =
            json!({"from": &word[..1], "to": &word[2..3], "amount": word[1..2].parse::<i64>().unwrap()});
        let history = history.invoke(process, "transfer", argument.clone());
        match &word[3..] {
            "!" => history.fail(process),
            "?" => history.info(process),
            _ => history.ok(process, argument),
        }
    };
    text.split_whitespace().zip(0..).fold(HistoryBuilder::new(), add).events()
}

#[test]
fn the_mildest_cause_that_explains_the_later_reads_is_the_name() {
    // The name, the count, the other causes that fit, and whether the rest could be checked.
    for (text, expected) in [
        ("50,50 a3b 50,50", r#"stale-read 1 ["lost-write"] true"#),
        ("50,50 a3b 50,50 50,50", r#"lost-write 2 ["stale-read"] true"#),
        ("50,50 a3b 47,53 50,50 50,50", "lost-write 2 [] true"),
        ("50,50 a3b? 47,53 50,50 50,50", "lost-write 2 [] true"),
        ("50,50 a3b 50,50 50,50 47,53", "stale-read 2 [] true"),
        ("50,50 a3b 50,50 a4b 47,53 a1b 43,57", "stale-read 3 [] true"),
        ("a3b 50,50 50,50 47,53 47,53", "stale-read 2 [] true"),
        ("a3b 47,53 50,50 47,53", "stale-read 1 [] true"),
        ("50,50 a3b 44,56 44,56", "double-apply 2 [] true"),
        ("50,50 a3b! 47,53 47,53", "aborted-read 2 [] true"),
        ("50,50 a3b! 47,53 50,50 50,50", "aborted-read 1 [] true"),
        ("50,50 a3b! 47,53 47,53 a1b 49,51 49,51", "aborted-read 2 [] true"),
        ("50,50,50 a3b b3a! 50,50,50 b1c 50,49,51", r#"aborted-read 2 ["lost-write"] true"#),
        ("50,50 a3b a4b 50,50 50,50", r#"lost-write 2 ["stale-read"] true"#),
        ("50,50,50 a3b a5c b1c 50,49,51 50,49,51", "lost-write 2 [] false"),
        ("50,50 a3b 41,59 47,53", "nonlinearizable 1 [] true"),
        ("50,50 a3b a1b 49,51 49,51 46,54 46,54", "nonlinearizable 2 [] true"),
    ] {
        let evaluation = run(&written(text));
        let describe = |found: &Finding| {
            format!(
                "{} {} {:?} {}",
                found.name(),
                found.count,
                found.also_fits,
                evaluation.passes(&[found.name()])
            )
        };
        assert_eq!(
            evaluation.findings().map(describe).collect::<Vec<_>>(),
            [expected],
            "{text}: {evaluation:#?}"
        );
    }
}

#[test]
fn a_stale_read_hides_no_loss_that_is_within_the_bounds() {
    let text = "25,25,25,25 a3b 25,25,25,25 22,28,25,25 d4c? c3d 22,28,25,25 22,28,25,25 22,28,25,25";
    assert_eq!(causes(&run(&written(text))), ["lost-write", "stale-read"]);
}

#[test]
fn snapshots_that_disagree_on_the_order_of_transfers_are_not_stale() {
    let moved = |to| json!({"from": "a", "to": to, "amount": 1});
    let held = |a, b, c| json!({"a": a, "b": b, "c": c});
    let history = HistoryBuilder::new().read(0, held(5, 5, 5));
    let history = history.invoke(1, "transfer", moved("b")).invoke(2, "transfer", moved("c"));
    let history = history.read(0, held(4, 6, 5)).read(0, held(4, 5, 6)).ok(1, moved("b")).ok(2, moved("c"));
    assert_eq!(causes(&run(&history.read(0, held(3, 6, 6)).events())), ["nonlinearizable"]);
}

#[test]
fn all_checks_give_one_cause_the_same_name() {
    let initial = || Balances::from(["a", "b"].map(|name| (name.to_owned(), 50)));
    let checks: [&dyn Check; 3] =
        [&Bank::new(initial()), &Transfers::new(initial()), &Provenance::of_bank(initial())];
    for (text, name, reporting) in [
        ("a3b 44,56 44,56", "double-apply", 2),
        ("a3b! 47,53 47,53", "aborted-read", 2),
        ("a3b 47,56 47,56", "wrong-total", 3),
    ] {
        let events = written(text);
        let history = History::new(&events).unwrap();
        let found: Vec<_> = checks
            .iter()
            .flat_map(|check| check.check(&history, &Budget::default(), &Interim::default()).findings)
            .collect();
        assert_eq!(found.len(), reporting, "{text}: {found:#?}");
        assert!(
            found.iter().all(|one| one.name() == name && one.cause == found[0].cause),
            "{text}: {found:#?}"
        );
    }
}

#[test]
fn the_initial_state_is_cited_by_name() {
    let options = Options { initial: Some(json!(50)), ..Options::default() };
    let evaluation = evaluated_with(&options, &written("a3b 47,52 47,53"));
    let sentence = &evaluation.findings().next().unwrap().anomaly.explanation;
    assert!(
        sentence.starts_with("The accounts began with a total of 100, but process 1 read a total of 99"),
        "{sentence}"
    );
}

#[test]
fn a_transfer_that_later_reads_show_is_not_lost_with_others() {
    // `queries` has the positions of the reads that are no snapshots.
    for (text, queries) in [
        ("10,10,10,10 a1b c2d c3d 10,10,10,10 10,10,10,10 9,11,10,10 9,11,10,10", &[4, 5, 6, 7][..]),
        ("10,10,10 a1b b2c b3c 10,10,10 10,10,10 9,11,10 9,11,10", &[4, 6, 7]),
    ] {
        let mut events = written(text);
        for word in queries {
            events[2 * word..][..2].iter_mut().for_each(|event| event.via = Some("query".into()));
        }
        let evaluation = run(&events);
        // The transfer that shows again lagged about as long as the others are missing, so their loss is not proven.
        let may_be_lost = |finding: &&Finding| json!(finding.diagnosis)["loss"] == "lost-write";
        assert_eq!(
            (evaluation.findings().filter(may_be_lost).count(), BTreeSet::from_iter(causes(&evaluation))),
            (1, ["stale-read"].into()),
            "{text}: {evaluation:#?}"
        );
        assert!(!evaluation.passes(&["stale-read"]), "{text}");
    }
}

#[test]
fn a_snapshot_and_a_query_together_show_a_loss() {
    let mut events = written("50,50 a3b 50,50 50,50");
    events[6..].iter_mut().for_each(|event| event.via = Some("query".into()));
    assert_eq!(causes(&run(&events)), ["lost-write"]);
}

fn under(level: &str, events: &[Event]) -> Evaluation {
    let options = Options { initial: Some(json!(10)), promise: Some(level.to_owned()), ..Options::default() };
    evaluated_with(&options, events)
}

#[test]
fn a_session_s_stale_snapshot_hides_no_failed_transfer_that_was_applied() {
    for (rest, passes) in [("9,11,5,15", true), ("9,11,7,13", false)] {
        let mut events = written(&format!("a1b 10,10,10,10 c5d d2c! {rest}"));
        events[..4].iter_mut().for_each(|event| event.process = Process::Client(0));

        let evaluation = under("strong-session-serializable", &events);
        assert_eq!(evaluation.passes(&["nonsequential"]), passes, "{evaluation:#?}");
        assert!(evaluation.passes(&["nonsequential", "nonserializable"]), "{evaluation:#?}");
    }
}

#[test]
fn a_stale_read_hides_no_snapshot_that_only_the_strict_level_forbids() {
    let mut events = written("a1b 10,10,10,10 9,11,10,10 a2b c3d 9,11,7,13 7,13,7,13");
    // The third snapshot overlaps both transfers before it, and shows only the later one.
    events[6..11].rotate_right(1);
    for (event, index) in events.iter_mut().zip(0..) {
        event.index = index;
        event.time = index;
    }

    assert!(under("dynamodb-region", &events).passes(&["stale-read"]));
    assert_eq!(causes(&under("strict-serializable", &events)), ["nonlinearizable", "stale-read"]);
}

#[test]
fn a_wrong_total_hides_no_later_snapshot_without_an_order() {
    for (last, passes) in [("9,10,5,15", true), ("9,10,7,13", false)] {
        let events = written(&format!("10,10,10,10 a1b 9,10,10,10 c5d d2c! {last} {last}"));
        for level in ["serializable", "strong-session-serializable", "strict-serializable"] {
            assert_eq!(under(level, &events).passes(&["wrong-total"]), passes, "{level}, {last}");
        }
    }
}

#[test]
#[ignore = "long"]
fn more_steps_never_lose_a_refutation() {
    for text in
        ["50,50 a3b? 49,51 49,51", "b9a? a3b 50,50 50,50 47,53 47,53", "50,50 b9a? a3b 50,50 50,50 50,50"]
    {
        let events = written(text);
        let is_refuted = |steps| {
            !Transfers::default().report(&events, &Budget { steps, ..Budget::default() }).findings.is_empty()
        };
        let answers: Vec<bool> = (0..1_000).map(is_refuted).collect();
        assert!(answers.is_sorted() && answers[999], "{text}: {answers:?}");
    }
}

#[test]
fn a_finding_starts_at_the_first_wrong_read_and_lists_its_suspects() {
    // Only the search shows that the second read is wrong. The third is outside its bounds.
    let evaluation = run(&written("50,50 b5a? a3b a3b 47,53 52,48 52,48"));
    let finding = serde_json::to_value(evaluation.findings().next().unwrap()).unwrap();

    assert_eq!(finding["ops"], json!([8, 10]), "{finding:#}");
    assert_eq!(finding["details"]["wrong"], 8);
    assert_eq!(
        finding["details"]["suspects"],
        json!([{"op": 6, "anomaly": "lost-write"}, {"op": 4, "anomaly": "lost-write"}])
    );
}

#[test]
fn a_repeated_transfer_is_not_taken_for_lag_of_all_earlier_reads() {
    let rounds = |moved: std::ops::Range<i64>| {
        moved.map(|n| format!("a1b {},{}", 100 - n, 100 + n)).collect::<Vec<_>>().join(" ")
    };
    let text = format!("{} 99,101 {} {}", rounds(1..5), rounds(5..40), rounds(41..60));
    assert_eq!(causes(&run(&written(&text))), ["double-apply", "stale-read"]);
}
