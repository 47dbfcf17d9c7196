//! Each form of a condition, update and read, as each kind of client spells it.

use growler_checker::api::{
    Action, Call, Change, Comparator, Condition, Get, Operand, Request, ReturnValues, Search, Style, Syntax,
    Type, Write,
};

use super::notation::{
    Address, assign, at, between, changes, compare, equals, list, not, number, overwrite, path, set_of,
    string, touch, write_calls,
};
use super::samples::document;
use super::{Sweep, syntax};

const SPELLINGS: [(&str, Syntax, Style); 17] = [
    ("inline", Syntax::Expression, Style::Inline),
    ("compact", Syntax::Expression, Style::Compact),
    ("parenthesized", Syntax::Expression, Style::Parenthesized),
    ("go", Syntax::Expression, Style::Go),
    ("boto3", Syntax::Expression, Style::Boto3),
    ("java", Syntax::Expression, Style::Java),
    ("multiline", Syntax::Expression, Style::Multiline),
    ("keywords", Syntax::Expression, Style::Keywords),
    ("explicit", Syntax::Expression, Style::Explicit),
    ("explicit", Syntax::Legacy, Style::Explicit),
    ("terse", Syntax::Legacy, Style::Terse),
    ("inline", Syntax::Partiql, Style::Inline),
    ("compact", Syntax::Partiql, Style::Compact),
    ("parenthesized", Syntax::Partiql, Style::Parenthesized),
    ("multiline", Syntax::Partiql, Style::Multiline),
    ("commented", Syntax::Partiql, Style::Commented),
    ("terse", Syntax::Partiql, Style::Terse),
];

pub(super) fn add(sweep: &mut Sweep) {
    conditions(sweep);
    updates(sweep);
    writes(sweep);
    reads(sweep);
}

/// Adds a case for each spelling that changes how the `tested` calls are sent.
fn spell(sweep: &mut Sweep, id: &str, set_up: &[Request], tested: &[Call], reads: &[Request]) {
    // Updates have a parser of their own, so a short run should sample them apart.
    let (area, id) = id.strip_prefix("update/").map_or(("spelling", id), |form| ("update-spelling", form));

    for (name, syntax, style) in SPELLINGS {
        let plain: Vec<_> = tested.iter().map(|call| syntax::written_in(syntax, call.clone())).collect();
        let styled: Vec<_> = plain.iter().map(|request| Request { style, ..request.clone() }).collect();

        if plain.iter().map(Request::body).ne(styled.iter().map(Request::body)) {
            sweep.add(
                format!("{area}/{name}/{id}/{}", syntax::name(syntax)),
                [set_up, &styled, reads].concat(),
            );
        }
    }
}

/// A put of the document, with a string and a second set.
fn store(address: &Address) -> Request {
    let mut attributes = document();
    attributes.insert("t".into(), string("text"));
    attributes.insert("u".into(), set_of(Type::Ns, &["1"]));

    address.put(attributes)
}

/// Each form of a condition. On the stored item, all are true if `holds` is, and otherwise false.
fn forms(holds: bool) -> Vec<(&'static str, Condition)> {
    use Condition::{And, Or};

    let one = number(if holds { "1" } else { "3" });
    let prefix = Operand::Value(string(if holds { "te" } else { "ab" }));
    let (present, absent) = if holds { ("a", "q") } else { ("q", "a") };
    let deciding = equals("a", one.clone());
    let always = equals("b", number("20"));
    let never = equals("t", string("other"));
    let range = between("a", one.clone(), number("4"));

    vec![
        ("eq", deciding.clone()),
        ("ge", compare("l.1.x", Comparator::Ge, one.clone())),
        ("in", Condition::In(at("a"), [number("5"), one.clone()].map(Operand::Value).into())),
        ("exists", Condition::Exists(path(present))),
        ("not-exists", Condition::NotExists(path(absent))),
        ("type", Condition::Type(path("a"), if holds { "N" } else { "S" }.into())),
        ("begins-with", Condition::BeginsWith(path("t"), prefix.clone())),
        ("contains", Condition::Contains(path("t"), prefix)),
        ("size", Condition::Compare(Operand::Size(path("s")), Comparator::Gt, Operand::Value(one))),
        ("and", And(vec![always.clone(), deciding.clone(), Condition::NotExists(path("q"))])),
        ("or", Or(vec![never.clone(), deciding])),
        ("nested", And(vec![Or(vec![always, never.clone()]), range, not(never)])),
    ]
}

fn conditions(sweep: &mut Sweep) {
    let address = Address::first();
    let set_up = [store(&address)];

    for ((name, failing), (_, holding)) in forms(false).into_iter().zip(forms(true)) {
        let is_compound = !holding.parts().is_empty();
        let pair = [failing, holding];
        let updates = pair.clone().map(|condition| Call::Write(address.write_if(touch(), condition)));

        spell(sweep, &format!("condition/{name}"), &set_up, &updates, &[]);

        if is_compound {
            spell(sweep, &format!("filter/{name}"), &set_up, &pair.map(|filter| address.filter(filter)), &[]);
        }
    }
}

fn updates(sweep: &mut Sweep) {
    let address = Address::first();
    let set_up = [store(&address)];
    let five = Operand::Value(number("5"));
    let or_five = Operand::IfNotExists(path("q"), five.clone().into());
    let tail = Operand::Value(list(&[string("x")]));
    let clauses = vec![
        Action::Remove(path("b")),
        assign("a", number("7")),
        Action::Add(path("u"), set_of(Type::Ns, &["2"])),
        Action::Delete(path("s"), set_of(Type::Ss, &["x"])),
        Action::Remove(path("t")),
    ];
    // With more than ten, one placeholder begins with another.
    let many = ('c'..='n')
        .zip(1..)
        .map(|(name, value): (_, u32)| assign(&format!("{name}1"), number(&value.to_string())));
    let forms = [
        ("clauses", clauses.clone()),
        ("many", many.collect()),
        ("same-value", vec![assign("m.x", number("7")), assign("l.1.x", number("7"))]),
        ("minus", vec![Action::Set(path("b"), Operand::Minus([at("b"), five.clone()].into()))]),
        ("default-plus", vec![Action::Set(path("q"), Operand::Plus([or_five, five].into()))]),
        ("append", vec![Action::Set(path("l"), Operand::ListAppend([at("l"), tail].into()))]),
    ];

    for (name, actions) in forms {
        spell(
            sweep,
            &format!("update/{name}"),
            &set_up,
            &[Call::Write(address.update(&actions))],
            &[address.read()],
        );
    }

    // Servers find the updated attributes by reading the expression once more.
    let returning = Write { returns: Some(ReturnValues::UpdatedNew), ..address.update(&clauses) };
    spell(sweep, "update/returning", &set_up, &[Call::Write(returning)], &[]);

    let guarded = address.write_if(Change::Update(clauses), Condition::Exists(path("a")));
    spell(sweep, "update/transaction", &set_up, &[Call::TransactWrite(vec![guarded])], &[address.read()]);
}

fn writes(sweep: &mut Sweep) {
    let address = Address::first();

    for (verb, change) in changes().into_iter().filter(|(verb, _)| *verb != "update") {
        let calls =
            ["3", "1"].map(|value| Call::Write(address.write_if(change.clone(), equals("a", number(value)))));

        spell(sweep, &format!("{verb}/guarded"), &[store(&address)], &calls, &[address.read()]);
    }

    for (call_name, call) in write_calls(address.write(overwrite())) {
        spell(sweep, &format!("put/{call_name}"), &[], &[call], &[address.read()]);
    }
}

fn reads(sweep: &mut Sweep) {
    let address = Address::first();
    let set_up = [store(&address), Address::plain(2).store(None)];
    let query = Search { order_by: Some("sk".into()), ..address.query() };
    let partition = query.key[0].clone();
    let second = string("2");
    let keys = [
        ("partition", vec![partition.clone()]),
        ("sort-key-first", vec![compare("sk", Comparator::Ge, second.clone()), partition.clone()]),
        ("between", vec![partition.clone(), between("sk", second.clone(), string("3"))]),
        ("begins-with", vec![partition, Condition::BeginsWith(path("sk"), Operand::Value(second))]),
    ];

    for (name, key) in keys {
        spell(
            sweep,
            &format!("query/{name}"),
            &set_up,
            &[Call::Search(Search { key, ..query.clone() })],
            &[],
        );
    }

    let flat = Call::Get(Get { projection: vec![path("a"), path("t")], ..address.get() });
    let nested = Search { projection: vec![path("m.x"), path("l.1.x")], ..address.query() };

    spell(sweep, "projection/flat", &set_up[..1], &[flat], &[]);
    spell(sweep, "projection/nested", &set_up[..1], &[Call::Search(nested)], &[]);
}
