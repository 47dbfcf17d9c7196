//! Which differences between final reads are a divergence, and the write at which it began.

use std::collections::BTreeSet;

use growler_checker::history::HistoryBuilder;
use growler_checker::verdict::Validity;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::eventual::write_order::{evaluated, final_read, names, options};
use crate::oracle_scale::sample;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

type Set = BTreeSet<u64>;

/// A function and its element.
type Change = (&'static str, u64);

fn acknowledged(history: HistoryBuilder, f: &str, element: u64) -> HistoryBuilder {
    history.invoke(0, f, element).ok(0, element)
}

fn with_final_reads(history: HistoryBuilder, results: &[Value]) -> HistoryBuilder {
    results
        .iter()
        .zip(NODES)
        .fold(history, |history, (result, node)| final_read(history, node, result.clone()))
}

/// Whether one set explains these consecutive reads, if the pending changes are applied between them in some order.
fn is_explained(state: &Set, reads: &[Set], pending: &[Change]) -> bool {
    let Some((first, later)) = reads.split_first() else { return true };
    if first == state && is_explained(state, later, pending) {
        return true;
    }
    (0..pending.len()).any(|at| {
        let (mut state, mut pending) = (state.clone(), pending.to_vec());
        match pending.remove(at) {
            ("add", element) => state.insert(element),
            (_, element) => state.remove(&element),
        };
        is_explained(&state, reads, &pending)
    })
}

#[test]
fn an_indeterminate_operation_leaves_only_its_own_element_undecided() {
    let (mut certain, mut explained) = (0, 0);
    for seed in 0..sample(6_000) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut history =
            (0..3).fold(HistoryBuilder::new(), |all, element| acknowledged(all, "add", element));
        history = acknowledged(history, "remove", 0);
        let mut pending: Vec<Change> = Vec::new();
        for process in 1..=rng.random_range(1..3) {
            let (f, element) = (["add", "remove"][rng.random_range(0..2)], rng.random_range(0..4));
            history = history.invoke(process, f, element).info(process);
            pending.push((f, element));
        }
        let mut read = || (0..4).filter(|element| (1..3).contains(element) != rng.random_bool(0.1)).collect();
        let reads: [Set; 3] = [read(), read(), read()];

        let events = with_final_reads(history, &reads.clone().map(|read| json!(read))).events();
        let report = &evaluated(&events, &options("set", "eventual", false)).reports["convergence"];
        let is_diverged = report.findings.iter().any(|finding| finding.name() == "diverged");

        let is_untouched = |element: &u64| pending.iter().all(|(_, other)| other != element);
        let differs_untouched =
            reads.iter().any(|read| read.symmetric_difference(&reads[0]).any(is_untouched));
        let is_possible = is_explained(&reads[0], &reads, &pending);
        let case = format!("seed {seed}: {pending:?}, {reads:?}");
        assert!(!(is_diverged && is_possible), "false alarm, {case}");
        assert!(is_possible || report.valid != Validity::Valid, "false pass, {case}");
        assert_eq!(is_diverged, differs_untouched, "{case}");
        certain += u64::from(is_diverged);
        explained += u64::from(is_possible && report.valid == Validity::Unknown);
    }
    assert!(certain > sample(1_200) && explained > sample(120), "{certain}, {explained}");
}

#[test]
fn an_indeterminate_write_of_a_whole_item_may_bring_back_other_elements() {
    // The add of 3 may have read [1, 2] before the remove, and written [1, 2, 3] between the final reads.
    for (model, has_timestamps, is_diverged) in
        [("set", false, true), ("set", true, false), ("cart", false, false)]
    {
        let mut history = acknowledged(acknowledged(HistoryBuilder::new(), "add", 1), "add", 2);
        history = acknowledged(history.invoke(1, "add", 3).info(1), "remove", 1);
        if has_timestamps {
            history = history.edit(|event| event.extra_mut().timestamp = Some(json!([5, "n1"]).into()));
        }
        let events = with_final_reads(history, &[json!([2]), json!([1, 2, 3])]).events();
        let evaluation = evaluated(&events, &options(model, "eventual", false));
        let expected = if is_diverged { Validity::Invalid } else { Validity::Unknown };
        assert_eq!(evaluation.validity(), expected, "{model}, {has_timestamps}: {:?}", names(&evaluation));
    }
}

#[test]
fn a_divergence_names_the_write_that_a_replica_missed() {
    let written = || HistoryBuilder::new().write(0, 1).write(0, 2).write(0, 3);
    let added =
        || (1..4).fold(HistoryBuilder::new(), |history, element| acknowledged(history, "add", element));
    // The third column has the final reads, and the last the position of the missed write among the writes.
    for (model, history, results, missed) in [
        ("register", written(), [json!(1), json!(3)], 2),
        ("register", written(), [json!(2), Value::Null], 1),
        ("register", written().write(0, ()).write(0, ()), [Value::Null, json!(3)], 4),
        ("set", added(), [json!([1]), json!([1, 2, 3])], 1),
        ("set", acknowledged(added(), "remove", 1), [json!([1, 2, 3]), json!([2, 3])], 3),
    ] {
        let events = with_final_reads(history, &results).events();
        let evaluation = evaluated(&events, &options(model, "eventual", false));
        let finding = &evaluation.reports["convergence"].findings[0];
        let facts = serde_json::to_value(&finding.facts).unwrap();
        assert_eq!(facts["missed"], 2 * missed, "{results:?}");
        assert!(finding.anomaly.context.contains(&(2 * missed)), "{results:?}");
    }
}

#[test]
fn the_time_to_converge_lasts_until_every_node_has_shown_the_final_state() {
    let through = |history: HistoryBuilder, node: &str, value: Value| {
        history.invoke(1, "read", ()).edit(|event| event.node = Some(node.into())).ok(1, value)
    };
    let history = through(HistoryBuilder::new().write(0, 1), "n2", Value::Null);
    let history = through(through(history, "n1", json!(1)), "n2", json!(1));
    let events = with_final_reads(history, &[json!(1), json!(1)]).events();

    let evaluation = evaluated(&events, &options("register", "eventual", false));
    let stats = &evaluation.reports["convergence"].stats;
    assert_eq!([&stats["quiet_at_ns"], &stats["agreed_at_ns"]], [events[1].time, events[7].time]);
}
