//! Updates: each action with each type, at each kind of path and in each kind of call, and actions that interact.

use growler_checker::api::{Action, AttributeValue, Call, Change, Operand, Request, Type, Write};
use itertools::iproduct;

use super::notation::{
    Address, assign, at, changes, equals, list, map, number, overwrite, path, set_of, string, write_calls,
};
use super::samples::{PATHS, RETURNS, SETS, document, empty_values, sample, stored};
use super::{Sweep, syntax};

pub(super) fn add(sweep: &mut Sweep) {
    types(sweep);
    in_each_call(sweep);
    paths(sweep);
    arithmetic(sweep);
    elements(sweep);
    interactions(sweep);
    previous_values(sweep);
}

/// Updates the item in each syntax, and reads it.
fn apply(sweep: &mut Sweep, id: &str, set_up: &[Request], actions: &[Action]) {
    let address = Address::first();
    sweep.add_in(syntax::ALL, id, set_up, &Call::Write(address.update(actions)), &[address.read()]);
}

/// Each action and function on a path, with the type of value that it is meant for.
fn actions(target: &str) -> Vec<(&'static str, Type, Action)> {
    let five = Operand::Value(number("5"));
    let tail = Operand::Value(list(&[string("x")]));
    let or_else = |value| Operand::IfNotExists(path(target), Box::new(Operand::Value(value)));
    let set = |operand| Action::Set(path(target), operand);

    let mut actions = vec![
        ("set", Type::S, assign(target, string("x"))),
        ("set", Type::M, assign(target, map(&[("y", number("5"))]))),
        ("remove", Type::S, Action::Remove(path(target))),
        ("copy", Type::M, Action::Set(path("z"), at(target))),
        ("plus", Type::N, set(Operand::Plus([at(target), five.clone()].into()))),
        ("minus", Type::N, set(Operand::Minus([at(target), five.clone()].into()))),
        ("subtract-from", Type::N, set(Operand::Minus([five.clone(), at(target)].into()))),
        ("append", Type::L, set(Operand::ListAppend([at(target), tail.clone()].into()))),
        ("prepend", Type::L, set(Operand::ListAppend([tail.clone(), at(target)].into()))),
        ("if-not-exists", Type::S, set(or_else(string("x")))),
        ("copy-or-default", Type::S, Action::Set(path("z"), or_else(string("x")))),
        ("default-plus", Type::N, set(Operand::Plus([or_else(number("100")), five].into()))),
        ("default-append", Type::L, set(Operand::ListAppend([or_else(list(&[])), tail].into()))),
        ("add", Type::N, Action::Add(path(target), number("5"))),
        ("add", Type::L, Action::Add(path(target), list(&[string("x")]))),
    ];
    for kind in SETS {
        actions.push(("add", kind, Action::Add(path(target), set_of(kind, &["3", "4"]))));
        actions.push(("delete", kind, Action::Delete(path(target), set_of(kind, &["3", "4"]))));
    }
    actions
}

fn types(sweep: &mut Sweep) {
    let address = Address::first();
    for (verb, operand, action) in actions("a") {
        let takes_any_type = matches!(operand, Type::S | Type::M) && verb != "set";
        let empty = empty_values().into_iter().filter(|(_, value)| takes_any_type || value.kind() == operand);
        let values = stored().into_iter().chain(empty.map(|(name, value)| (name, Some(value))));
        let states = values.map(|(name, value)| (name, vec![address.store(value)]));

        for (state, set_up) in states.chain([("no-item", Vec::new())]) {
            apply(
                sweep,
                &format!("update/{verb}/{state}/{}/single", operand.name()),
                &set_up,
                std::slice::from_ref(&action),
            );
        }
    }
    apply(sweep, "update/nothing/no-item", &[], &[]);
    apply(sweep, "update/nothing/S", &[address.store(sample(Type::S))], &[]);
}

fn in_each_call(sweep: &mut Sweep) {
    let address = Address::first();
    for (verb, kind, action) in actions("a") {
        let id = format!("{verb}/{0}/{0}", kind.name());
        let set_up = [address.store(sample(kind))];
        let update = address.update(&[action]);

        let [batch, transaction, _] = write_calls(update.clone());
        let guarded =
            ("guarded", Call::Write(address.write_if(update.change.clone(), equals("k", string("kept")))));
        for (call_name, call) in [batch, transaction, guarded] {
            sweep.add_in(syntax::ALL, &format!("update/{id}/{call_name}"), &set_up, &call, &[address.read()]);
        }
        return_values(sweep, &id, &set_up, &update);
    }

    let states = [
        ("no-item", Vec::new()),
        ("other-attribute", vec![address.store(None)]),
        ("unchanged", vec![Call::Write(address.write(overwrite())).into()]),
    ];
    for ((verb, change), (state, set_up)) in iproduct!(changes(), states) {
        return_values(sweep, &format!("{verb}/{state}"), &set_up, &address.write(change));
    }
    for target in ["m.x", "m.q", "m.m.x", "l.1.x", "l.3"] {
        for (verb, action) in [("set", assign(target, string("x"))), ("remove", Action::Remove(path(target)))]
        {
            return_values(
                sweep,
                &format!("{verb}/{target}"),
                &[address.put(document())],
                &address.update(&[action]),
            );
        }
    }
}

fn return_values(sweep: &mut Sweep, id: &str, set_up: &[Request], write: &Write) {
    let offered = if matches!(write.change, Change::Update(_)) { &RETURNS[..] } else { &RETURNS[..1] };
    for &(name, returns) in offered {
        let call = Call::Write(Write { returns: Some(returns), ..write.clone() });
        sweep.add_in(syntax::ALL, &format!("returns/{name}/{id}"), set_up, &call, &[]);
    }
}

fn paths(sweep: &mut Sweep) {
    let address = Address::first();
    for target in PATHS {
        for (verb, kind, action) in actions(target) {
            if matches!(
                (verb, kind),
                ("set" | "remove" | "if-not-exists", Type::S) | ("copy", _) | ("add", Type::N)
            ) {
                apply(
                    sweep,
                    &format!("nested-update/{verb}/{target}/{}", kind.name()),
                    &[address.put(document())],
                    &[action],
                );
            }
        }
    }

    type Parent = fn(AttributeValue) -> AttributeValue;
    let parents: [(&str, Parent); 2] =
        [("a.x", |value| map(&[("x", value)])), ("a.1", |value| list(&[string("kept"), value]))];
    for (target, parent) in parents {
        for (verb, kind, action) in actions(target) {
            apply(
                sweep,
                &format!("nested-update/{verb}/inside-{target}/{}", kind.name()),
                &[address.store(parent(sample(kind)))],
                &[action],
            );
        }
    }
}

fn arithmetic(sweep: &mut Sweep) {
    let pairs = [
        ("integers", "7", "10"),
        ("negative", "-7", "-10"),
        ("equal", "2.5", "2.5"),
        ("tenths", "0.3", "0.1"),
        ("more-tenths", "0.1", "0.2"),
        ("mixed", "1", "0.9"),
        ("exponents", "1E2", "1e-2"),
        ("beyond-double", "9007199254740992", "1"),
        ("long-operand", "2", "9007199254740993"),
        ("beyond-64-bits", "9223372036854775807", "1"),
        ("38-digits", "12345678901234567890123456789012345678", "1"),
        ("carry", "99999999999999999999999999999999999999", "1"),
        ("too-precise", "1E40", "1"),
        ("largest", "9E125", "9E125"),
        ("smallest", "2E-130", "1E-130"),
    ];
    for (name, left, right) in pairs {
        let operands = Box::new([at("a"), Operand::Value(number(right))]);
        let actions = [
            ("plus", Action::Set(path("a"), Operand::Plus(operands.clone()))),
            ("minus", Action::Set(path("a"), Operand::Minus(operands))),
            ("add", Action::Add(path("a"), number(right))),
        ];
        for (verb, action) in actions {
            apply(
                sweep,
                &format!("arithmetic/{verb}/{name}"),
                &[Address::first().store(number(left))],
                &[action],
            );
        }
    }
}

/// Which elements of a set are the same, and what becomes of an emptied one.
fn elements(sweep: &mut Sweep) {
    let stored = ["1", "9007199254740992"];
    let operands: [(&str, &[&str]); 3] =
        [("all", &stored), ("respelled", &["1.0"]), ("neighbour", &["9007199254740993"])];
    for (kind, (name, elements)) in iproduct!(SETS, operands) {
        let set_up = [Address::first().store(set_of(kind, &stored))];
        let id = format!("{}/{name}", kind.name());
        apply(
            sweep,
            &format!("elements/add/{id}"),
            &set_up,
            &[Action::Add(path("a"), set_of(kind, elements))],
        );
        apply(
            sweep,
            &format!("elements/delete/{id}"),
            &set_up,
            &[Action::Delete(path("a"), set_of(kind, elements))],
        );
    }
}

/// Each pair of actions that read or write the same value, in one update. All must see the old item.
fn interactions(sweep: &mut Sweep) {
    let copy = |target, source| Action::Set(path(target), at(source));
    let on_scalars = vec![
        ("set-a", assign("a", number("7"))),
        ("remove-a", Action::Remove(path("a"))),
        ("add-a", Action::Add(path("a"), number("7"))),
        ("b-to-a", copy("a", "b")),
        ("a-to-b", copy("b", "a")),
        ("sum", Action::Set(path("z"), Operand::Plus([at("a"), at("b")].into()))),
        ("default", Action::Set(path("y"), Operand::IfNotExists(path("z"), Box::new(at("a"))))),
        ("delete-s", Action::Delete(path("s"), set_of(Type::Ss, &["x"]))),
    ];
    let on_lists = vec![
        ("remove-0", Action::Remove(path("l.0"))),
        ("remove-2", Action::Remove(path("l.2"))),
        ("set-1", assign("l.1.x", string("x"))),
        ("set-9", assign("l.9", string("nine"))),
        ("set-10", assign("l.10", string("ten"))),
        ("copy", copy("z", "l")),
    ];
    let on_maps = vec![
        ("set-x", assign("m.x", string("x"))),
        ("set-q", assign("m.q", string("q"))),
        ("remove", Action::Remove(path("m.m.x"))),
        ("copy", copy("z", "m")),
    ];

    let address = Address::first();
    for (topic, actions) in [("scalars", on_scalars), ("list", on_lists), ("map", on_maps)] {
        for ((one, first), (other, second)) in iproduct!(actions.clone(), actions) {
            if !first.path().overlaps(second.path()) {
                apply(
                    sweep,
                    &format!("interaction/{topic}/{one}/{other}"),
                    &[address.put(document())],
                    &[first, second],
                );
            }
        }
    }

    // A server that copies by reference changes both values later.
    let later = [
        ("m", assign("m.x", string("x"))),
        ("l", Action::Remove(path("l.0"))),
        ("s", Action::Add(path("s"), set_of(Type::Ss, &["z"]))),
    ];
    for (source, action) in later {
        let set_up = [address.put(document()), Call::Write(address.update(&[copy("z", source)])).into()];
        apply(sweep, &format!("interaction/after-copy/{source}"), &set_up, &[action]);
    }
}

/// An update that changes a value in place, and keeps the previous one. Most pairs in [`interactions`] are independent,
/// so these have topics of their own, which even a short run reaches.
fn previous_values(sweep: &mut Sweep) {
    let increment = Operand::Plus([at("a"), Operand::Value(number("1"))].into());
    let append = Operand::ListAppend([at("l"), Operand::Value(list(&[string("x")]))].into());

    for (topic, target, operand) in [("counter", "a", increment), ("list", "l", append)] {
        let change = Action::Set(path(target), operand);
        let keep = Action::Set(path("z"), at(target));
        apply(sweep, &format!("previous/{topic}"), &[Address::first().put(document())], &[change, keep]);
    }
}
