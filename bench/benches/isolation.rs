//! What it costs to judge how isolated transactions are, from recorded events to a verdict, and how much memory.

use std::time::Duration;

use growler_bench::checks::{Bounds, Case, measure_each, measure_growth};
use growler_bench::simulation_transactions::Transactions;
use growler_checker::checks_for;
use growler_checker::history::{Event, History};
use growler_checker::transactions::Isolation;
use growler_checker::transactions::online::{GENERATION, Monitor};
use growler_checker::verdict::{Budget, Check, CheckResult};

const SEED: u64 = 1;

/// The judgement over a stream: each event is taken when it happens, and most are soon forgotten.
struct Online(Isolation);

impl Check for Online {
    fn name(&self) -> &'static str {
        "isolation, online"
    }

    fn judge(&self, history: &History<'_>, _: &Budget) -> CheckResult {
        self.check(history.events(), &Budget::default())
    }

    fn check(&self, events: &[Event], _: &Budget) -> CheckResult {
        let mut monitor = Monitor::new(self.0, GENERATION);
        let answers = events.iter().filter_map(|event| monitor.observe(event.clone()));
        let found = answers.max_by_key(|answer| answer.valid);
        let last = monitor.look();
        found.filter(|found| found.valid > last.valid).unwrap_or(last)
    }
}

/// The same history, judged while it is made.
fn online(case: Case) -> Case {
    let isolation = Isolation::of("list-append", "strict-serializable").expect("a model and its level");
    Case { checks: vec![Box::new(Online(isolation))], ..case }
}

/// What is promised for a million transactions, in milliseconds: what it may take, and what it should.
const fn within(must: u64, aim: u64) -> Bounds {
    Bounds { must: Duration::from_millis(must), aim: Some(Duration::from_millis(aim)), ..Bounds::USUAL }
}

fn case(about: &'static str, level: &str, history: Transactions) -> Case {
    let model = if history.lists { "list-append" } else { "rw-register" };
    Case {
        about,
        events: Box::new(move |transactions| Transactions { transactions, ..history }.run(SEED)),
        checks: checks_for(model, level).expect("a model and its level"),
    }
}

fn main() {
    let lists = Transactions::HEALTHY;
    let registers = Transactions { lists: false, ..lists };
    let replaced = Transactions { replaces: true, ..registers };
    let few = Bounds { operations: 100_000, ..within(2_000, 500) };
    let many = Bounds { operations: 10_000_000, bytes: 6_000_000_000, ..within(20_000, 6_000) };
    // A hundred thousand transactions a second.
    let stream = Bounds { bytes: 200_000_000, ..within(10_000, 5_000) };
    let cases = [
        (within(1_500, 500), case("lists, strict serializability", "strict-serializable", lists)),
        (
            within(2_000, 700),
            case(
                "the same, ten stale reads",
                "strict-serializable",
                Transactions { stale: 0.000_02, ..lists },
            ),
        ),
        (
            within(2_000, 700),
            case(
                "the same, 10 % indeterminate",
                "strict-serializable",
                Transactions { unanswered: 0.1, ..lists },
            ),
        ),
        (few, case("100 k, 1 % stale reads", "strict-serializable", Transactions { stale: 0.01, ..lists })),
        (many, case("10 M, lists, strict serializability", "strict-serializable", lists)),
        (stream, online(case("lists, streamed", "strict-serializable", lists))),
        (within(2_500, 1_000), case("lists, read committed", "read-committed", lists)),
        (within(2_500, 1_000), case("lists, read atomic", "read-atomic", lists)),
        (within(2_500, 1_000), case("lists, causal", "causal", lists)),
        (within(2_000, 1_000), case("registers, read before write, strict", "strict-serializable", replaced)),
        (within(2_000, 1_000), case("the same, snapshot isolation", "snapshot-isolation", replaced)),
        (
            within(4_000, 2_000),
            case("registers, half the writes blind, serializability", "serializable", registers),
        ),
    ];
    measure_each("isolation", &cases.each_ref().map(|(bounds, case)| (*bounds, case)));
    measure_growth("isolation growth", &cases[0].1, &[10_000, 100_000, 1_000_000, 10_000_000]);
}
