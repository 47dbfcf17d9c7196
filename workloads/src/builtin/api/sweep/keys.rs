//! Keys: distinct ones never collide, spellings of one name the same item, and ranges follow their order.

use growler_checker::api::{
    AttributeValue, Call, Comparator, Condition, Operand, Request, Search, Syntax, Type,
};
use itertools::iproduct;

use super::notation::{
    Address, between, binary, changes, compare, equals, get_calls, number, path, scalar, scan, string,
    write_calls,
};
use super::samples::{COMPARATORS, SEPARATORS, SPELLINGS, ordered_pairs};
use super::{Sweep, syntax};
use crate::builtin::api::tables::{BINARIES, NUMBERS, PLAIN};

pub(super) fn add(sweep: &mut Sweep) {
    collisions(sweep);
    spellings(sweep);
    ranges(sweep);
}

/// The address whose partition key (`pk`) or sort key is this value.
fn keyed_by(part: &str, value: AttributeValue) -> Address {
    let table = match value.kind() {
        Type::N => NUMBERS,
        Type::B => BINARIES,
        _ => PLAIN,
    };
    let other = scalar(value.kind(), "7");
    if part == "pk" { Address::new(table, value, other) } else { Address::new(table, other, value) }
}

fn store_all(addresses: &[Address]) -> Vec<Request> {
    addresses
        .iter()
        .zip(1..)
        .map(|(address, position): (_, u32)| address.store(number(&position.to_string())))
        .collect()
}

fn collisions(sweep: &mut Sweep) {
    let mut pairs = Vec::new();
    for (name, separator) in SEPARATORS {
        let one = Address::new(PLAIN, string(&format!("a{separator}b")), string("c"));
        let other = Address::new(PLAIN, string("a"), string(&format!("b{separator}c")));
        pairs.push((format!("joined/{name}"), [one, other]));
    }
    pairs.push((
        "joined/N".to_owned(),
        [("1", "23"), ("12", "3")].map(|(pk, sk)| Address::new(NUMBERS, number(pk), number(sk))),
    ));
    pairs.push((
        "joined/B".to_owned(),
        [
            Address::new(BINARIES, binary(&[1, 0]), binary(&[2])),
            Address::new(BINARIES, binary(&[1]), binary(&[0, 2])),
        ],
    ));
    for ((name, values), part) in iproduct!(ordered_pairs(), ["pk", "sk"]) {
        pairs.push((format!("{part}/{name}"), values.map(|value| keyed_by(part, value))));
    }

    for (name, pair) in pairs {
        let reads = [
            pair[0].read(),
            Call::Search(pair[0].query()).into(),
            Call::BatchGet(pair.iter().map(Address::get).collect()).into(),
        ];
        sweep.add(format!("distinct-keys/{name}"), [store_all(&pair), reads.into()].concat());
    }
}

/// An item is stored under one spelling of a number, and then used under another.
fn spellings(sweep: &mut Sweep) {
    for ((name, texts), part) in iproduct!(SPELLINGS, ["pk", "sk"]) {
        let [plain, respelled] = texts.map(|text| keyed_by(part, number(text)));
        let id = format!("{part}/{name}");
        let set_up = [plain.store(string("old"))];
        // One spelling suffices to show whether a call compares keys as text.
        let is_thorough = name == SPELLINGS[0].0;
        let syntaxes = if is_thorough { syntax::ALL } else { syntax::EXPRESSION };

        for (verb, change) in changes() {
            let guarded =
                ("guarded", Call::Write(respelled.write_if(change.clone(), equals("a", string("old")))));
            let [batch, transaction, single] = write_calls(respelled.write(change));
            let others = [batch, transaction].into_iter().filter(|_| is_thorough);
            for (call_name, call) in [single, guarded].into_iter().chain(others) {
                sweep.add_in(
                    syntaxes,
                    &format!("same-key/{verb}/{id}/{call_name}"),
                    &set_up,
                    &call,
                    &[scan(NUMBERS)],
                );
            }
        }

        let mut query = respelled.query();
        query.key.push(equals("sk", respelled.key["sk"].clone()));
        for (call_name, call) in
            get_calls(respelled.get()).into_iter().chain([("query", Call::Search(query))])
        {
            sweep.add_in(syntaxes, &format!("same-key/get/{id}/{call_name}"), &set_up, &call, &[]);
        }
        sweep.add(format!("same-key/create/{id}"), vec![respelled.store(string("new")), plain.read()]);
    }
}

/// Each condition on a sort key, around the second of these values.
pub(super) fn sort_conditions(
    name: &str,
    [low, middle]: [AttributeValue; 2],
) -> Vec<(&'static str, Condition)> {
    let comparators = COMPARATORS.into_iter().filter(|(_, comparator)| *comparator != Comparator::Ne);
    let mut conditions: Vec<_> = comparators
        .map(|(operator, comparator)| (operator, compare(name, comparator, middle.clone())))
        .collect();
    if middle.kind() != Type::N {
        conditions.push(("begins-with", Condition::BeginsWith(path(name), Operand::Value(middle.clone()))));
    }
    conditions.push(("between", between(name, low, middle)));
    conditions
}

/// One case sends all conditions, because reads cannot disturb each other.
fn ranges(sweep: &mut Sweep) {
    let mut series: Vec<(&str, Vec<AttributeValue>)> = vec![
        ("S-extended", ["a", "b", "b\u{10ffff}", "c"].map(string).into()),
        ("S-pattern", ["a", "a_", "a_%", "ab"].map(string).into()),
        ("N-mixed", ["-10", "-2", "-0.5", "3"].map(number).into()),
        ("B-extended", vec![binary(&[1]), binary(&[1, 0xff]), binary(&[1, 0xff, 0xff]), binary(&[2])]),
    ];
    series.extend(ordered_pairs().into_iter().map(|(name, pair)| (name, pair.into())));

    for ((name, values), &syntax) in iproduct!(series, syntax::ALL) {
        if values.len() == 2 && syntax == Syntax::Legacy {
            continue;
        }
        let addresses: Vec<Address> =
            values.iter().rev().map(|value| keyed_by("sk", value.clone())).collect();
        let query = Search { order_by: Some("sk".into()), ..addresses[0].query() };
        let id = format!("{name}/{}", syntax::name(syntax));

        let mut steps = store_all(&addresses);
        for (_, condition) in sort_conditions("sk", [values[0].clone(), values[1].clone()]) {
            let key = vec![query.key[0].clone(), condition];
            steps.push(syntax::written_in(syntax, Call::Search(Search { key, ..query.clone() })));
        }
        sweep.add(format!("key-order/ranges/{id}"), steps);

        let mut steps = store_all(&addresses);
        steps.push(syntax::written_in(
            syntax,
            Call::Search(Search { descending: true, limit: Some(1), ..query }),
        ));
        sweep.add(format!("key-order/descending/{id}"), steps);
    }
}
