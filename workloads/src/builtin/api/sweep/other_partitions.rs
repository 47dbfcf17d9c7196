//! Filters and conditions beside the items of another partition, which must neither affect them nor be affected.
//!
//! A server may apply a PartiQL WHERE to the whole table, or lose the key condition in a formula.

use growler_checker::api::{AttributeValue, Call, Change, Condition, Item, Request, Syntax, Type};
use growler_checker::collections::collect_tree::CollectTree;
use itertools::iproduct;

use super::conditions::{formulas, string_tests, truth_table};
use super::notation::{Address, scan, string, touch};
use super::samples::{sample, stored};
use super::{Scope, Sweep, syntax};
use crate::builtin::api::tables::PLAIN;

pub(super) fn add(sweep: &mut Sweep) {
    operators(sweep);
    connectives(sweep);
}

fn operators(sweep: &mut Sweep) {
    let own = item_with(Some(sample(Type::S)));
    let partitions = [
        ("strings", [sample(Type::S), string("1"), string("other")].map(Some).map(item_with).into()),
        ("absent", vec![item_with(None)]),
        ("mixed-types", stored().into_iter().map(|(_, value)| item_with(value)).collect()),
    ];
    for ((operator, _, condition), (name, others)) in iproduct!(string_tests(), &partitions) {
        evaluate(sweep, &format!("{operator}/{name}"), &fill(&own, others), &condition);
    }
}

fn connectives(sweep: &mut Sweep) {
    let rows = truth_table();
    let others: Vec<_> = rows.iter().map(|(_, attributes)| attributes.clone()).collect();
    let own_rows = rows.iter().filter(|(row, _)| ["010", "111"].contains(&row.as_str()));

    for ((name, formula), (row, own)) in iproduct!(formulas(), own_rows) {
        evaluate(sweep, &format!("{name}/{row}"), &fill(own, &others), &formula);
    }
}

fn item_with(value: Option<AttributeValue>) -> Item {
    value.into_iter().map(|value| ("a".into(), value)).collect_tree()
}

/// Puts the tested item, and those of the other partition. The first of these has the same sort key.
fn fill(own: &Item, others: &[Item]) -> Request {
    let mut puts = vec![Address::first().write(Change::Put(own.clone()))];
    for (attributes, position) in others.iter().zip(1..) {
        let address = Address::new(PLAIN, string("q"), string(&position.to_string()));
        puts.push(address.write(Change::Put(attributes.clone())));
    }
    Call::BatchWrite(puts).into()
}

/// Each case gets an empty table, so that a server that looks beyond the partition fails alike in every run.
fn evaluate(sweep: &mut Sweep, name: &str, set_up: &Request, condition: &Condition) {
    let address = Address::first();
    for &syntax in syntax::ALL {
        let id = format!("other-partition/filter/{name}/{}", syntax::name(syntax));
        let query = syntax::written_in(syntax, address.filter(condition.clone()));
        sweep.add_with_scope(id, Scope::Table, vec![set_up.clone(), query]);
    }

    for (verb, change) in [("update", touch()), ("delete", Change::Delete)] {
        let id = format!("other-partition/{verb}/{name}");
        let write = Call::Write(address.write_if(change, condition.clone()));
        sweep.add_in(&[Syntax::Partiql], &id, std::slice::from_ref(set_up), &write, &[scan(PLAIN)]);
    }
}
