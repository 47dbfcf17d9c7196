//! Values and names in the text of PartiQL statements: each type and size, and strings that look like syntax.

use growler_checker::api::{
    Action, AttributeValue, Call, Change, Condition, Get, Operand, Path, Request, Style, Syntax, Type,
};

use super::notation::{
    Address, assign, at, binary, equals, item, list, map, number, path, set_of, string, touch, write_calls,
};
use super::samples::{empty_values, sample};
use super::{Sweep, syntax};
use crate::builtin::api::tables::{NUMBERS, PLAIN};

#[rustfmt::skip]
const NUMERALS: [(&str, &str); 12] = [
    ("negative", "-7"), ("fraction", "0.1"), ("no-leading-digit", "-.5"), ("trailing-zero", "2.50"), ("exponent", "7.5e+3"),
    ("beyond-32-bits", "4294967297"), ("beyond-double", "9007199254740993"), ("beyond-64-bits", "18446744073709551617"),
    ("38-digits", "12345678901234567890123456789012345678"), ("long-fraction", "1.0000000000000000000000000000000000001"),
    ("largest", "9.9E125"), ("smallest", "1E-130"),
];

/// What a server misreads unless it skips the text between quotes.
#[rustfmt::skip]
const TEXTS: [(&str, &str); 18] = [
    ("quote", "it's"), ("outer-quotes", "'a'"), ("double-quote", "a\"b"), ("backslash", "a\\n\\"), ("parameter", "a?b"),
    ("operators", "a = b <> c"), ("arithmetic", "a + b - 1"), ("separators", "a, b: c;"), ("opening", "({[<<"),
    ("closing", ">>]})"), ("clauses", "a SET b FROM c WHERE d"), ("connectives", "a AND b OR c"),
    ("returning", "a RETURNING ALL OLD *"), ("comments", "a /* b */ -- c"), ("blanks", " a  b\n\tc "), ("nul", "a\0b"),
    ("multibyte", "ß日\u{1f600}"), ("constant", "true"),
];

pub(super) fn add(sweep: &mut Sweep) {
    for (name, value) in values() {
        in_each_statement(sweep, name, &value);
    }

    all_at_once(sweep);
    arithmetic(sweep);
    names(sweep);
}

fn statement(call: Call) -> Request {
    Request { syntax: Syntax::Partiql, style: Style::Inline, ..call.into() }
}

/// Binaries have no literals.
fn values() -> Vec<(&'static str, AttributeValue)> {
    let mut values = vec![
        ("long-string", string(&"long ".repeat(500))),
        ("nested", list(&[map(&[("x", list(&[sample(Type::Null)]))]), sample(Type::Ss), sample(Type::Bool)])),
        ("numbers-in-set", set_of(Type::Ns, &NUMERALS.map(|(_, text)| text))),
        ("texts-in-set", set_of(Type::Ss, &["a, b", ">>", "it's"])),
        ("texts-in-map", map(&[("a: b", string("}")), ("it's", list(&[string("], [")]))])),
    ];

    values.extend(Type::ALL.map(|kind| (kind.name(), sample(kind))));
    values.extend(empty_values());
    values.extend(NUMERALS.map(|(name, text)| (name, number(text))));
    values.extend(TEXTS.map(|(name, text)| (name, string(text))));
    values.retain(|(_, value)| !matches!(value.kind(), Type::B | Type::Bs));
    values
}

fn in_each_statement(sweep: &mut Sweep, name: &str, value: &AttributeValue) {
    let address = Address::first();
    let insert = address.write(Change::Put(item(&[("a", value.clone())])));
    let is_thorough = ["nested", "beyond-double", "clauses"].contains(&name);

    for (call_name, call) in
        write_calls(insert).into_iter().filter(|(call_name, _)| is_thorough || *call_name == "single")
    {
        sweep.add(format!("literal/insert/{name}/{call_name}"), vec![statement(call), address.read()]);
    }

    // The binary is a parameter, which must not be confused with anything in the literal before it.
    let update =
        statement(Call::Write(address.update(&[assign("a", value.clone()), assign("b", binary(&[1]))])));
    let select = statement(address.filter(equals("a", value.clone())));

    if matches!(value.kind(), Type::Bool | Type::Null) {
        let other_case = Request { style: Style::Multiline, ..update.clone() };
        sweep.add(
            format!("literal/set/{name}/letter-case"),
            vec![address.store(None), other_case, address.read()],
        );
    }

    sweep.add(format!("literal/set/{name}/single"), vec![address.store(None), update, address.read()]);

    // In SQL nothing equals NULL, and DynamoDB is recorded only with a parameter.
    if value.kind() != Type::Null {
        sweep.add(format!("literal/where/{name}/single"), vec![address.store(value.clone()), select]);
    }

    let keyed = match value {
        AttributeValue::N(_) => Address::new(NUMBERS, number("1"), value.clone()),
        AttributeValue::S(text) if (1..=1024).contains(&text.len()) => {
            Address::new(PLAIN, string("p"), value.clone())
        }
        _ => return,
    };
    let update = statement(Call::Write(keyed.write(touch())));

    sweep.add(format!("literal/key/{name}/single"), vec![keyed.store(None), update, keyed.read()]);
}

/// One statement with all texts, and one with all numbers, so that a short run sends each.
fn all_at_once(sweep: &mut Sweep) {
    let address = Address::first();
    let texts = list(&TEXTS.map(|(_, text)| string(text)));
    let numbers = list(&NUMERALS.map(|(_, text)| number(text)));

    for (name, value) in [("all-texts", texts), ("all-numbers", numbers)] {
        let update = statement(Call::Write(address.update(&[assign("a", value)])));

        sweep.add(format!("literal/{name}"), vec![address.store(None), update, address.read()]);
    }
}

fn arithmetic(sweep: &mut Sweep) {
    let address = Address::first();

    for (name, text) in NUMERALS {
        let difference = Operand::Minus([at("a"), Operand::Value(number(text))].into());
        let update = statement(Call::Write(address.update(&[Action::Set(path("a"), difference)])));

        sweep.add(
            format!("literal/minus/{name}/single"),
            vec![address.store(number("0")), update, address.read()],
        );
    }

    for (name, text) in [("too-large", "1e126"), ("too-small", "1e-131"), ("too-precise", &"1".repeat(39))] {
        let update = statement(Call::Write(address.update(&[assign("a", number(text))])));

        sweep.add(format!("literal/set/{name}/single"), vec![address.store(None), update, address.read()]);
    }
}

/// A name stands in quotes in a statement, and a server may paste it into an expression in place of its placeholder.
fn names(sweep: &mut Sweep) {
    let address = Address::first();

    for (label, name) in TEXTS {
        let set = Change::Update(vec![Action::Set(Path::of(name), Operand::Value(number("2")))]);
        let update = Call::Write(address.write_if(set, Condition::equals(&name.into(), number("1"))));
        let get = Call::Get(Get { projection: vec![Path::of(name)], ..address.get() });

        for syntax in [Syntax::Expression, Syntax::Partiql] {
            // AWS does not document how a statement escapes these in a name.
            if syntax == Syntax::Partiql && name.contains(['"', '\0', '\\']) {
                continue;
            }

            let mut steps = vec![address.put(item(&[(name, number("1"))]))];
            steps.extend([
                syntax::written_in(syntax, update.clone()),
                address.read(),
                syntax::written_in(syntax, get.clone()),
            ]);

            sweep.add(format!("name/syntax/{label}/{}", syntax::name(syntax)), steps);
        }
    }
}
