//! Batches and transactions: pairs of members, their order and atomicity, and items that pass from one call to another.

use growler_checker::api::{Action, Call, Change, Condition, Get, Operand, Request, Write};
use itertools::iproduct;

use super::notation::{
    Address, at, changes, equals, get_calls, number, overwrite, path, string, write_calls,
};
use super::samples::document;
use super::{Sweep, syntax};
use crate::builtin::api::tables::STRINGS;

pub(super) fn add(sweep: &mut Sweep) {
    pairs(sweep);
    conditions_first(sweep);
    reads(sweep);
    sequences(sweep);
}

/// A second item: in the same partition, or with the same key in another table.
fn neighbours() -> [(&'static str, Address); 2] {
    [("one-table", Address::plain(2)), ("two-tables", Address { table: STRINGS.into(), ..Address::first() })]
}

/// Each kind of member, succeeding and failing.
fn members(address: &Address) -> Vec<(String, Write)> {
    let mut members =
        vec![("check".to_owned(), address.write_if(Change::Check, Condition::Exists(path("a"))))];
    members.extend(changes().map(|(verb, change)| (verb.to_owned(), address.write(change))));
    for (verb, change) in changes().into_iter().chain([("check", Change::Check)]) {
        members.push((format!("failing-{verb}"), address.write_if(change, equals("a", string("other")))));
    }
    members
}

fn pairs(sweep: &mut Sweep) {
    let first = Address::first();
    for (spread, second) in neighbours() {
        let set_up = [first.store(number("1")), second.store(number("2"))];
        let reads = [first.read(), second.read()];

        for ((one, earlier), (other, later)) in iproduct!(members(&first), members(&second)) {
            if spread == "two-tables" && one != "delete" {
                continue;
            }
            let id = format!("{one}/{other}/{spread}");
            let writes = vec![earlier, later];
            if writes.iter().all(|write| write.change != Change::Check) {
                sweep.add_in(
                    syntax::ALL,
                    &format!("batch/write/{id}"),
                    &set_up,
                    &Call::BatchWrite(writes.clone()),
                    &reads,
                );
            }
            sweep.add_in(
                syntax::ALL,
                &format!("transaction/write/{id}"),
                &set_up,
                &Call::TransactWrite(writes),
                &reads,
            );
        }

        // Undoing the creation of an item is no restoring of an old one.
        for (verb, change) in changes() {
            let writes =
                vec![first.write(change), second.write_if(Change::Check, Condition::Exists(path("a")))];
            sweep.add_in(
                syntax::ALL,
                &format!("transaction/cancel-on-absent/{verb}/{spread}"),
                &[],
                &Call::TransactWrite(writes),
                &reads,
            );
        }
    }
}

/// The condition guards an update that would be invalid, as in a debit of an account that must exist.
fn conditions_first(sweep: &mut Sweep) {
    let address = Address::first();
    let operands = Box::new([at("a"), Operand::Value(number("1"))]);
    let updates = [("plus", Operand::Plus(operands.clone())), ("minus", Operand::Minus(operands))];
    let states = [("absent", Vec::new()), ("without-attribute", vec![address.store(None)])];

    for ((name, operand), (state, set_up)) in iproduct!(updates, states) {
        let write = address
            .write_if(Change::Update(vec![Action::Set(path("a"), operand)]), Condition::Exists(path("a")));
        let id = format!("transaction/condition-first/{name}/{state}");
        sweep.add_in(syntax::EXPRESSION, &id, &set_up, &Call::TransactWrite(vec![write]), &[address.read()]);
    }
}

fn reads(sweep: &mut Sweep) {
    let first = Address::first();
    let absent = Address::plain(3);
    for (spread, second) in neighbours() {
        let set_up = [first.store(number("1")), second.store(number("2"))];
        let projected = [&first, &second].map(|one| Get {
            projection: vec![path(if one.table == first.table { "a" } else { "k" })],
            ..one.get()
        });
        let lists = [
            ("reversed", vec![second.get(), first.get()]),
            ("absent-between", vec![first.get(), absent.get(), second.get()]),
            ("absent-first", vec![absent.get(), second.get()]),
            ("projected", projected.into()),
        ];
        for (name, gets) in lists {
            sweep.add_in(
                syntax::ALL,
                &format!("batch/get/{name}/{spread}"),
                &set_up,
                &Call::BatchGet(gets.clone()),
                &[],
            );
            sweep.add_in(
                syntax::ALL,
                &format!("transaction/get/{name}/{spread}"),
                &set_up,
                &Call::TransactGet(gets),
                &[],
            );
        }
    }
    for (call_name, call) in get_calls(absent.get()) {
        sweep.add_in(syntax::ALL, &format!("sequence/get-absent/{call_name}"), &[], &call, &[]);
    }
}

/// Calls may store an item in different ways. So each creates or deletes one that the plain calls then change.
fn sequences(sweep: &mut Sweep) {
    let address = Address::first();
    let starts = [
        ("after-put", Vec::new(), Change::Put(document())),
        ("after-overwrite", vec![address.store(number("1"))], overwrite()),
        ("after-delete", vec![address.store(number("1"))], Change::Delete),
    ];
    for ((start, set_up, change), (verb, next)) in iproduct!(starts, changes()) {
        let rest: [Request; 2] = [Call::Write(address.write(next)).into(), address.read()];
        for (call_name, call) in write_calls(address.write(change)) {
            sweep.add_in(syntax::ALL, &format!("sequence/{start}/{verb}/{call_name}"), &set_up, &call, &rest);
        }
    }
}
