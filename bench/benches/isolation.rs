//! What it costs to judge how isolated transactions are, from recorded events to a verdict, and how much memory.

use std::time::Duration;

use growler_bench::checks::{Bounds, Case, measure_each, measure_growth};
use growler_bench::simulation_transactions::Transactions;
use growler_checker::checks_for;

const SEED: u64 = 1;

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
