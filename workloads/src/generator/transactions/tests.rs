//! The transactions of external clients, in every style.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::style::SHORT_LIFE;
use super::*;
use crate::registry::tests::shape;

type Steps = Vec<Value>;

fn generate(shape: &Shape, lists: bool, count: usize) -> Vec<Steps> {
    let mut generator = TransactionGenerator::new(shape, lists);
    (0..count).map(|_| generator.transaction()).collect()
}

fn is_write(step: &Value) -> bool {
    step[0] != "r"
}

fn number_of_key(step: &Value) -> usize {
    step[1].as_str().unwrap()[1..].parse().unwrap()
}

fn writes_by_key(transactions: &[Steps]) -> BTreeMap<usize, u64> {
    let mut writes = BTreeMap::new();
    for step in transactions.iter().flatten().filter(|step| is_write(step)) {
        *writes.entry(number_of_key(step)).or_insert(0) += 1;
    }
    writes
}

fn write_share(transactions: &[Steps]) -> f64 {
    let writes: u64 = writes_by_key(transactions).values().sum();
    writes as f64 / transactions.iter().flatten().count() as f64
}

/// Whether there are reads and writes, and all of one kind come first.
fn is_ordered(steps: &[Value], writes_first: bool) -> bool {
    let changes = steps.windows(2).filter(|pair| is_write(&pair[0]) != is_write(&pair[1])).count();
    changes == 1 && is_write(&steps[0]) == writes_first
}

#[test]
fn spells_differ_in_length_order_mix_and_life() {
    let transactions = generate(&shape(), true, 100 * SPELL);
    let has_spell = |holds: fn(&[Steps]) -> bool| transactions.chunks(SPELL).any(holds);
    assert!(has_spell(|spell| spell.iter().all(|steps| steps.len() <= 4)));
    assert!(has_spell(|spell| spell.iter().all(|steps| steps.len() > 4 && is_ordered(steps, true))));
    assert!(has_spell(|spell| spell.iter().all(|steps| steps.len() > 4 && is_ordered(steps, false))));
    assert!(has_spell(|spell| write_share(spell) < 0.3));
    assert!(has_spell(|spell| write_share(spell) > 0.6));
    assert!(has_spell(|spell| writes_by_key(spell).values().max() == Some(&SHORT_LIFE)));
    assert!(has_spell(|spell| writes_by_key(spell).values().max() == Some(&LONG_LIFE)));
}

#[test]
fn a_seed_repeats_its_transactions() {
    let with_seed = |seed| generate(&Shape { seed, ..shape() }, true, 5 * SPELL);
    assert_eq!(with_seed(1), with_seed(1));
    assert_ne!(with_seed(1), with_seed(2));
}

#[test]
fn no_style_exceeds_the_operations_per_key() {
    for ops_per_key in [1, 3, 20] {
        let transactions = generate(&Shape { ops_per_key, ..shape() }, true, 10 * SPELL);
        assert_eq!(writes_by_key(&transactions).values().max(), Some(&ops_per_key));
    }
}

#[test]
fn every_style_writes_in_key_order_and_reads_a_register_first() {
    for steps in generate(&shape(), false, 50 * SPELL) {
        assert!(steps.iter().filter(|step| is_write(step)).map(number_of_key).is_sorted(), "{steps:?}");
        for write in steps.iter().filter(|step| is_write(step)) {
            let first = steps.iter().find(|step| step[1] == write[1]).unwrap();
            assert!(!is_write(first), "{steps:?}");
        }
    }
}

#[test]
fn lives_are_long_once_the_spare_keys_are_used() {
    let mut generator = TransactionGenerator::new(&shape(), true);
    (0..SPARE_KEYS).for_each(|_| _ = generator.keys.fresh_key(0));
    let transactions: Vec<Steps> = (0..100 * SPELL).map(|_| generator.transaction()).collect();
    let writes = writes_by_key(&transactions);
    let mean_life = writes.values().sum::<u64>() / writes.len() as u64;
    assert!((14..24).contains(&mean_life), "{mean_life}");
}

#[test]
fn the_final_reads_cover_every_written_key() {
    let mut generator = TransactionGenerator::new(&shape(), true);
    let transactions: Vec<Steps> = (0..10 * SPELL).map(|_| generator.transaction()).collect();
    generator.finish();
    let mut read_keys = BTreeSet::new();
    for client in 0.. {
        let context = Context { time: Duration::ZERO, client, nodes: 1 };
        let Next::Op(page) = generator.next(&context) else { break };
        read_keys.extend(page.value.as_array().unwrap().iter().map(number_of_key));
    }
    assert!(writes_by_key(&transactions).keys().all(|key| read_keys.contains(key)));
}
