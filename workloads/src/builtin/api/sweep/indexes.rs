//! Indexes follow each kind of write: an item enters, moves, changes and leaves.

use growler_checker::api::{Action, Call, Change, Condition, Index, Item, Request, Schema, Search, Type};
use itertools::iproduct;

use super::notation::{
    Address, assign, equals, indexed_tables, item, number, overwrite, path, scalar, scan_of, string,
    write_calls,
};
use super::samples::ordered_pairs;
use super::{Sweep, syntax};
use crate::builtin::api::tables::STRINGS;

pub(super) fn add(sweep: &mut Sweep) {
    for schema in indexed_tables() {
        for index in &schema.indexes {
            maintenance(sweep, &schema, index);
            order(sweep, &schema, index);
        }
    }
}

/// Attributes that put an item into the partition 1 of each index, at this sort key. No index includes `b` by name.
pub(super) fn indexed_attributes(schema: &Schema, sort: &str) -> Item {
    let mut attributes = item(&[("a", number("1")), ("b", string("b")), ("c", string("c"))]);
    for key in schema.indexes.iter().map(|index| &index.key) {
        attributes.insert(key.partition.name.clone(), scalar(key.partition.kind, "1"));
        attributes.extend(key.sort.iter().map(|part| (part.name.clone(), scalar(part.kind, sort))));
    }
    attributes.retain(|name, _| !schema.key.has(name));
    attributes
}

/// Each way to change an item's entry, with the item before it.
fn transitions(schema: &Schema, index: &Index) -> Vec<(String, Option<Item>, Change)> {
    let indexed = indexed_attributes(schema, "1");
    let before = Some(indexed.clone());
    let assignments = indexed.iter().map(|(name, value)| assign(name, value.clone())).collect();
    let mut transitions = vec![
        ("insert".to_owned(), None, Change::Put(indexed.clone())),
        ("upsert".to_owned(), None, Change::Update(assignments)),
        ("replace".to_owned(), before.clone(), Change::Put(indexed_attributes(schema, "2"))),
        ("replace-unindexed".to_owned(), before.clone(), overwrite()),
        (
            "change-projected".to_owned(),
            before.clone(),
            Change::Update(vec![assign("a", number("2")), Action::Remove(path("c"))]),
        ),
        ("delete".to_owned(), before.clone(), Change::Delete),
    ];

    for key in index.key.attributes().filter(|key| !schema.key.has(&key.name)) {
        let name = &key.name;
        let moved = Change::Update(vec![assign(name, scalar(key.kind, "2"))]);
        let mut unindexed = indexed.clone();
        unindexed.remove(name);
        transitions.push((format!("enter-{name}"), Some(unindexed), moved.clone()));
        transitions.push((format!("move-{name}"), before.clone(), moved));
        transitions.push((
            format!("leave-{name}"),
            before.clone(),
            Change::Update(vec![Action::Remove(path(name))]),
        ));
        if key.kind == Type::N {
            transitions.push((
                format!("add-{name}"),
                before.clone(),
                Change::Update(vec![Action::Add(path(name), number("1"))]),
            ));
        }
    }
    transitions
}

fn maintenance(sweep: &mut Sweep, schema: &Schema, index: &Index) {
    let address = Address::nth(schema, 1);
    let source = format!("{}/{}", schema.name, index.name);
    let reads = [Request::from(Call::Search(scan_of(schema, Some(index))))];
    // The calls differ in their code, and the tables only in their keys.
    let has_all_calls = schema.name == STRINGS && index.name != "inverted";

    for (name, before, change) in transitions(schema, index) {
        let set_up = Vec::from_iter(before.map(|attributes| address.put(attributes)));
        for (call_name, call) in write_calls(address.write(change)) {
            let syntaxes = if has_all_calls { syntax::ALL } else { syntax::EXPRESSION };
            if has_all_calls || call_name == "single" {
                sweep.add_in(
                    syntaxes,
                    &format!("index-write/{call_name}/{source}/{name}"),
                    &set_up,
                    &call,
                    &reads,
                );
            }
        }
    }

    // The other item has the same index key, and must keep its entry.
    let other = Address::nth(schema, 2);
    let set_up = [&address, &other].map(|one| one.put(indexed_attributes(schema, "1")));
    let delete = address.write(Change::Delete);
    let cancelled = vec![delete.clone(), other.write_if(Change::Check, Condition::NotExists(path("a")))];
    sweep.add_in(
        syntax::EXPRESSION,
        &format!("index-write/single/{source}/delete-twin"),
        &set_up,
        &Call::Write(delete),
        &reads,
    );
    sweep.add_in(
        syntax::EXPRESSION,
        &format!("index-write/transaction/{source}/cancelled"),
        &set_up,
        &Call::TransactWrite(cancelled),
        &reads,
    );
}

/// An index encodes its keys by itself, so it may order them wrongly where the table does not.
fn order(sweep: &mut Sweep, schema: &Schema, index: &Index) {
    let partition = &index.key.partition;
    let sort = index.key.sort.iter().filter(|sort| !schema.key.has(&sort.name));
    for (sort, (name, values)) in
        iproduct!(sort, ordered_pairs()).filter(|(sort, (_, values))| values[0].kind() == sort.kind)
    {
        let mut steps = Vec::new();
        for (position, value) in [2, 1].into_iter().zip(values) {
            let mut attributes = indexed_attributes(schema, "1");
            attributes.insert(sort.name.clone(), value);
            steps.push(Address::nth(schema, position).put(attributes));
        }
        let key = vec![equals(&partition.name, scalar(partition.kind, "1"))];
        steps.push(Call::Search(Search { key, ..scan_of(schema, Some(index)) }).into());
        sweep.add(format!("index-read/order/{}/{}/{name}", schema.name, index.name), steps);
    }
}
