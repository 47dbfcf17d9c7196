//! Global indexes whose partition and sort keys have several attributes.

use growler_checker::api::{
    Action, Attribute, Call, Change, Comparator, Condition, Index, Item, Request, Schema, Search, Type,
};
use growler_checker::collections::collect_tree::CollectTree;

use super::Sweep;
use super::keys::sort_conditions;
use super::notation::{Address, assign, compare, equals, item, path, scalar, scan_of, string};
use super::samples::sample;
use crate::builtin::api::tables::{self, COMPOSITE};

/// The digits of each key attribute, unless a case varies it. The other two are on either side as text, but not as numbers.
const USUAL: &str = "2";
const OTHERS: [&str; 2] = ["3", "10"];

pub(super) fn add(sweep: &mut Sweep) {
    for schema in tables::schemas().iter().filter(|schema| schema.name == COMPOSITE) {
        for index in &schema.indexes {
            order(sweep, schema, index);
            ranges(sweep, schema, index);
            maintenance(sweep, schema, index);
            invalid_queries(sweep, schema, index);
        }

        collisions(sweep, schema, &schema.indexes[0]);
    }
}

fn usual(index: &Index) -> Item {
    index.key.attributes().map(|key| (key.name.clone(), scalar(key.kind, USUAL))).collect_tree()
}

/// One batch of the usual item, and of two that differ from it in each of these attributes.
fn fill<'a>(schema: &Schema, index: &Index, varied: impl IntoIterator<Item = &'a Attribute>) -> Request {
    let mut items = vec![usual(index)];

    for key in varied {
        for digits in OTHERS {
            let mut attributes = usual(index);
            attributes.insert(key.name.clone(), scalar(key.kind, digits));
            items.insert(0, attributes);
        }
    }

    batch(schema, items)
}

fn batch(schema: &Schema, items: Vec<Item>) -> Request {
    let puts = items
        .into_iter()
        .zip(1..)
        .map(|(attributes, position)| Address::nth(schema, position).write(Change::Put(attributes)));

    Call::BatchWrite(puts.collect()).into()
}

/// A Query with an equality on the whole partition key, and on so many attributes of the sort key.
fn query(schema: &Schema, index: &Index, sort_count: usize) -> Search {
    let fixed = index.key.partition_attributes().chain(index.key.sort_attributes().take(sort_count));

    Search {
        key: fixed.map(|key| equals(&key.name, scalar(key.kind, USUAL))).collect(),
        ..scan_of(schema, Some(index))
    }
}

fn order(sweep: &mut Sweep, schema: &Schema, index: &Index) {
    let whole = query(schema, index, 0);
    let mut reordered = query(schema, index, 2);
    reordered.key.reverse();

    let searches = [
        ("ascending", whole.clone()),
        ("descending", Search { descending: true, ..whole.clone() }),
        ("pages", Search { limit: Some(2), ..whole.clone() }),
        ("descending-pages", Search { limit: Some(2), descending: true, ..whole }),
        ("scan-pages", Search { limit: Some(2), ..scan_of(schema, Some(index)) }),
        ("reordered-condition", reordered),
    ];

    for (name, search) in searches {
        let steps = vec![fill(schema, index, index.key.attributes()), Call::Search(search).into()];

        sweep.add(format!("composite/order/{}/{name}", index.name), steps);
    }
}

/// Each condition on each attribute of the sort key, with items that differ in it and in its neighbours.
fn ranges(sweep: &mut Sweep, schema: &Schema, index: &Index) {
    for (position, key) in index.key.sort_attributes().enumerate() {
        let mut steps = vec![fill(schema, index, index.key.sort_attributes())];

        for (_, condition) in sort_conditions(&key.name, ["1", USUAL].map(|digits| scalar(key.kind, digits)))
        {
            let mut search = query(schema, index, position);
            search.key.push(condition);
            steps.push(Call::Search(search).into());
        }

        sweep.add(format!("composite/range/{}/{}", index.name, key.name), steps);
    }
}

fn maintenance(sweep: &mut Sweep, schema: &Schema, index: &Index) {
    let address = Address::nth(schema, 1);
    let read = Request::from(Call::Search(query(schema, index, 0)));

    for key in index.key.attributes() {
        let mut partial = usual(index);
        partial.remove(&key.name);

        let transitions = [
            ("enter", partial, assign(&key.name, scalar(key.kind, USUAL))),
            ("move", usual(index), assign(&key.name, scalar(key.kind, OTHERS[0]))),
            ("leave", usual(index), Action::Remove(path(&key.name))),
            ("wrong-type", usual(index), assign(&key.name, sample(Type::Bool))),
        ];

        for (name, before, action) in transitions {
            let last = if name == "wrong-type" { address.read() } else { read.clone() };
            let steps = vec![address.put(before), Call::Write(address.update(&[action])).into(), last];

            sweep.add(format!("composite/write/{}/{}/{name}", index.name, key.name), steps);
        }
    }
}

fn invalid_queries(sweep: &mut Sweep, schema: &Schema, index: &Index) {
    let valid = query(schema, index, 2);
    let first_sort = index.key.partition_attributes().count();
    let mut searches = vec![(
        "key-in-filter".to_owned(),
        Search { filter: Some(Condition::Exists(path("r2"))), ..query(schema, index, 0) },
    )];

    for (position, key) in index.key.attributes().enumerate().take(first_sort + 1) {
        let mut gap = valid.clone();
        gap.key.remove(position);

        let mut range = valid.clone();
        range.key[position] = compare(&key.name, Comparator::Ge, scalar(key.kind, USUAL));

        searches.extend([(format!("no-{}", key.name), gap), (format!("range-{}", key.name), range)]);
    }

    for (name, search) in searches {
        sweep.add(format!("composite/invalid/{}/{name}", index.name), vec![Call::Search(search).into()]);
    }
}

/// Two partition keys that are the same once their attributes are joined.
fn collisions(sweep: &mut Sweep, schema: &Schema, index: &Index) {
    for (name, separator) in [("nothing", ""), ("hash", "#"), ("bar", "|"), ("nul", "\0")] {
        let keys = [
            item(&[("h1", string(&format!("a{separator}b"))), ("h2", string("c"))]),
            item(&[("h1", string("a")), ("h2", string(&format!("b{separator}c")))]),
        ];
        let key = keys[0].iter().map(|(name, value)| equals(name, value.clone())).collect();
        let items = keys.map(|key| usual(index).into_iter().chain(key).collect_tree());
        let steps = vec![
            batch(schema, items.into()),
            Call::Search(Search { key, ..scan_of(schema, Some(index)) }).into(),
        ];

        sweep.add(format!("composite/joined/{name}"), steps);
    }
}
