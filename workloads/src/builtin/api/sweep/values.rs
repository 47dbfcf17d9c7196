//! Values and names survive each way of writing and reading them, and projections return just what they name.

use growler_checker::api::{
    Action, AttributeValue, Call, Change, Condition, Get, Operand, Path, Search, Segment, Type,
};

use super::notation::{
    Address, assign, binary, get_calls, item, list, map, number, path, set_of, string, touch, write_calls,
};
use super::samples::{PATHS, document, empty_values, sample};
use super::{Sweep, syntax};

pub(super) fn add(sweep: &mut Sweep) {
    round_trips(sweep);
    names(sweep);
    projections(sweep);
}

fn values() -> Vec<(&'static str, AttributeValue)> {
    let mut values = vec![
        ("unicode", string("é日本\u{1f600}\u{2028}")),
        ("control", string(" a\0b\n\t\"\\ ")),
        ("syntax", string("a = :v0 AND #n0, 'b' ? <&>")),
        ("38-digits", number("-1234567890123456789.0123456789012345678")),
        ("largest", number("9.9E125")),
        ("smallest", number("1E-130")),
        ("respelled", number("0100.0")),
        ("bytes", binary(&[0, 0xfb, 0xff, 0x80])),
        ("close-numbers", set_of(Type::Ns, &["9007199254740992", "9007199254740993"])),
        ("nested-types", list(&Type::ALL.map(sample))),
        ("nested-empty", map(&empty_values())),
        ("type-as-name", map(&[("S", string("x"))])),
    ];
    values.extend(Type::ALL.map(|kind| (kind.name(), sample(kind))));
    values.extend(empty_values());
    values
}

fn round_trips(sweep: &mut Sweep) {
    let address = Address::first();
    for (name, value) in values() {
        for (call_name, call) in write_calls(address.write(Change::Put(item(&[("a", value.clone())])))) {
            sweep.add_in(
                syntax::ALL,
                &format!("value/put/{name}/{call_name}"),
                &[],
                &call,
                &[address.read()],
            );
        }
        let update = Call::Write(address.update(&[assign("a", value.clone())]));
        sweep.add_in(
            syntax::ALL,
            &format!("value/set/{name}/single"),
            &[address.store(string("old"))],
            &update,
            &[address.read()],
        );

        let set_up = [address.store(value)];
        sweep.add_in(
            syntax::EXPRESSION,
            &format!("value/keep/{name}/single"),
            &set_up,
            &Call::Write(address.write(touch())),
            &[address.read()],
        );
        for (call_name, call) in reads(vec![path("a")]) {
            let syntaxes = if call_name == "single" { syntax::ALL } else { syntax::EXPRESSION };
            sweep.add_in(syntaxes, &format!("value/project/{name}/{call_name}"), &set_up, &call, &[]);
        }
    }
}

/// Each call that reads the item with a projection.
fn reads(projection: Vec<Path>) -> Vec<(&'static str, Call)> {
    let address = Address::first();
    let mut calls = Vec::from(get_calls(Get { projection: projection.clone(), ..address.get() }));
    calls.push(("query", Call::Search(Search { projection, ..address.query() })));
    calls
}

/// Reserved words, and names that look like syntax, like DynamoDB's JSON, or like members of every JavaScript object.
#[rustfmt::skip]
const NAMES: [(&str, &str); 14] = [
    ("dot", "m.x"), ("index", "l[0]"), ("function", "size"), ("keyword", "SET"), ("space", "a b"), ("accent", "é"),
    ("hash", "#n0"), ("colon", ":v0"), ("type", "N"), ("minus", "a-b"), ("comma", "a,b"), ("case", "A"), ("digit", "0"),
    ("inherited", "constructor"),
];

fn names(sweep: &mut Sweep) {
    let address = Address::first();
    for (label, name) in NAMES {
        let mut attributes = document();
        attributes.insert(name.into(), number("7"));
        let set_up = [address.put(attributes)];

        let nested = Path(vec![Segment::Name("m".into()), Segment::Name(name.into())]);
        let actions = [
            ("set", Action::Set(Path::of(name), Operand::Value(number("8")))),
            ("set-nested", Action::Set(nested, Operand::Value(number("8")))),
            ("remove", Action::Remove(Path::of(name))),
        ];
        for (verb, action) in actions {
            sweep.add_in(
                syntax::ALL,
                &format!("name/{verb}/{label}"),
                &set_up,
                &Call::Write(address.update(&[action])),
                &[address.read()],
            );
        }

        let filter = address.filter(Condition::equals(&name.into(), number("7")));
        let get = Call::Get(Get { projection: vec![Path::of(name)], ..address.get() });
        sweep.add_in(syntax::ALL, &format!("name/filter/{label}"), &set_up, &filter, &[]);
        sweep.add_in(syntax::ALL, &format!("name/project/{label}"), &set_up, &get, &[]);
    }
}

fn projections(sweep: &mut Sweep) {
    let address = Address::first();
    let several = ["a+b", "pk", "q", "a+q", "l.3+l.0", "m.x+m.m.y", "l.1.x+l.1.y", "l.1.q+l.3", "sk+m.q"];
    for paths in PATHS.into_iter().chain(several) {
        let calls = reads(paths.split('+').map(path).collect());
        // The last read shows whether projecting has changed the stored item.
        for (call_name, call) in calls {
            sweep.add_in(
                syntax::ALL,
                &format!("projection/{call_name}/{paths}"),
                &[address.put(document())],
                &call,
                &[address.read()],
            );
        }
    }
}
