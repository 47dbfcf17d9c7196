//! Conditions and filters: each operator with each pair of types, and in each kind of call.

use std::collections::BTreeMap;

use growler_checker::api::{
    AttributeValue, Call, Change, Comparator, Condition, Item, Operand, Request, Search, Style, Syntax, Type,
    Write,
};
use itertools::iproduct;

use super::notation::{
    Address, at, between, binary, changes, compare, equals, item, list, map, not, number, overwrite, path,
    scalar, set_of, string, touch, write_calls,
};
use super::samples::{
    COMPARATORS, ORDERED, PATHS, SEPARATORS, SPELLINGS, document, empty_values, ordered_pairs, sample, stored,
};
use super::{Sweep, syntax};

pub(super) fn add(sweep: &mut Sweep) {
    types(sweep);
    mixed_types(sweep);
    in_each_call(sweep);
    comparisons(sweep);
    fragments(sweep);
    paths(sweep);
    connectives(sweep);
}

/// Each operator and function on the attribute `a`, with the name of each type of operand that it takes.
fn tests() -> Vec<(&'static str, &'static str, Condition)> {
    let size = Operand::Size(path("a"));
    let mut tests = vec![
        ("exists", "none", Condition::Exists(path("a"))),
        ("not-exists", "none", Condition::NotExists(path("a"))),
        ("size-eq", "none", Condition::Compare(size.clone(), Comparator::Eq, Operand::Value(number("2")))),
        ("size-lt", "none", Condition::Compare(size, Comparator::Lt, Operand::Value(number("2")))),
    ];
    for kind in Type::ALL {
        let comparators = if kind.is_ordered() { &COMPARATORS[..] } else { &COMPARATORS[..2] };
        tests.extend(
            comparators
                .iter()
                .map(|&(name, comparator)| (name, kind.name(), compare("a", comparator, sample(kind)))),
        );
        tests.push(("type", kind.name(), Condition::Type(path("a"), kind.name().into())));
    }
    for kind in ORDERED {
        let contains = Condition::Contains(path("a"), Operand::Value(sample(kind)));
        let options = [scalar(kind, "5"), sample(kind)].map(Operand::Value);
        tests.push(("between", kind.name(), between("a", sample(kind), scalar(kind, "13"))));
        tests.push(("in", kind.name(), Condition::In(at("a"), options.into())));
        tests.push(("not-contains", kind.name(), not(contains.clone())));
        tests.push(("contains", kind.name(), contains));
    }
    for kind in [Type::S, Type::B] {
        tests.push((
            "begins-with",
            kind.name(),
            Condition::BeginsWith(path("a"), Operand::Value(scalar(kind, "1"))),
        ));
    }
    tests
}

/// Each operator once, with a string if it takes an operand.
pub(super) fn string_tests() -> impl Iterator<Item = (&'static str, &'static str, Condition)> {
    tests().into_iter().filter(|(_, operand, _)| ["S", "none"].contains(operand))
}

/// Has a condition evaluated once in each syntax. The response shows the result, so no read follows.
fn evaluate(sweep: &mut Sweep, id: &str, set_up: &[Request], condition: &Condition) {
    let address = Address::first();
    let put = Call::Write(address.write_if(overwrite(), condition.clone()));
    sweep.add_in(syntax::NATIVE, &format!("{id}/put"), set_up, &put, &[]);
    sweep.add_in(
        &[Syntax::Partiql],
        &format!("{id}/filter"),
        set_up,
        &address.filter(condition.clone()),
        &[],
    );
}

fn types(sweep: &mut Sweep) {
    let address = Address::first();
    for ((operator, operand, condition), (kind, value)) in iproduct!(tests(), stored()) {
        let id = format!("condition/{operator}/{kind}/{operand}");
        let set_up = [address.store(value)];
        evaluate(sweep, &id, &set_up, &condition);

        // Filters often have an evaluator of their own. They get each pair of operator and stored type.
        if [kind, "S", "none"].contains(&operand) {
            sweep.add_in(syntax::NATIVE, &format!("{id}/filter"), &set_up, &address.filter(condition), &[]);
        }
    }

    for ((operator, operand, condition), (name, value)) in iproduct!(tests(), empty_values()) {
        if [value.kind().name(), "none"].contains(&operand) {
            evaluate(
                sweep,
                &format!("condition/{operator}/{name}/{operand}"),
                &[address.store(value)],
                &condition,
            );
        }
    }
}

/// Each operator filters a partition with an item of each type, so that a short run tries every pair of types.
fn mixed_types(sweep: &mut Sweep) {
    let puts = stored()
        .into_iter()
        .zip(1..)
        .flat_map(|((_, value), position)| Address::plain(position).store(value).writes().to_vec());
    let fill = Request::from(Call::BatchWrite(puts.collect()));
    let mut cases = BTreeMap::new();

    for (operator, _, condition) in tests() {
        cases
            .entry(operator)
            .or_insert_with(|| vec![fill.clone()])
            .push(Address::first().filter(condition).into());
    }

    for (operator, steps) in cases {
        sweep.add(format!("mixed-types/{operator}"), steps);
    }
}

fn in_each_call(sweep: &mut Sweep) {
    let address = Address::first();
    let items = [("S", vec![address.store(sample(Type::S))]), ("no-item", Vec::new())];

    for ((operator, operand, condition), (state, set_up)) in iproduct!(string_tests(), &items) {
        let id = format!("condition/{operator}/{state}/{operand}");
        let update = address.write_if(touch(), condition.clone());
        let check =
            vec![address.write_if(Change::Check, condition.clone()), Address::plain(2).write(overwrite())];
        sweep.add_in(syntax::ALL, &format!("{id}/update"), set_up, &Call::Write(update), &[]);
        sweep.add_in(syntax::ALL, &format!("{id}/check"), set_up, &Call::TransactWrite(check), &[]);
        if !set_up.is_empty() {
            let scan = Search { filter: Some(condition), ..Search::scan(&address.table) };
            sweep.add_in(syntax::ALL, &format!("{id}/scan"), set_up, &Call::Search(scan), &[]);
        }
    }

    let guards = [
        ("same", equals("a", sample(Type::S)), syntax::ALL),
        ("other", equals("a", string("other")), syntax::ALL),
        ("key-exists", Condition::Exists(path("pk")), syntax::NATIVE),
        ("key-missing", Condition::NotExists(path("pk")), syntax::NATIVE),
    ];
    for ((verb, change), (guard, condition, syntaxes), (state, set_up), (returns, returns_on_failure)) in
        iproduct!(changes(), guards, &items, [("silent", false), ("old-on-failure", true)])
    {
        for (call_name, call) in
            write_calls(Write { returns_on_failure, ..address.write_if(change, condition) })
        {
            sweep.add_in(
                syntaxes,
                &format!("guard/{verb}/{guard}/{state}/{returns}/{call_name}"),
                set_up,
                &call,
                &[address.read()],
            );
        }
    }
}

/// Collections that are equal although they are written differently, or that differ only slightly.
fn collection_pairs() -> Vec<(&'static str, [AttributeValue; 2])> {
    let one = number("1");
    let reordered = |kind| [set_of(kind, &["1", "2"]), set_of(kind, &["2", "1"])];
    vec![
        ("SS-order", reordered(Type::Ss)),
        ("NS-order", reordered(Type::Ns)),
        ("BS-order", reordered(Type::Bs)),
        ("SS-subset", [set_of(Type::Ss, &["1"]), set_of(Type::Ss, &["1", "2"])]),
        ("SS-superset", [set_of(Type::Ss, &["1", "2"]), set_of(Type::Ss, &["1"])]),
        ("NS-spelling", ["1", "1.0"].map(|text| set_of(Type::Ns, &[text]))),
        ("L-order", [list(&["1", "2"].map(number)), list(&["2", "1"].map(number))]),
        ("L-prefix", [list(&[number("1")]), list(&["1", "2"].map(number))]),
        ("L-spelling", ["1", "1.0"].map(|text| list(&[number(text)]))),
        ("M-subset", [map(&[("x", one.clone())]), map(&[("x", one.clone()), ("y", one.clone())])]),
        ("M-type", [one, string("1")].map(|value| map(&[("x", value)]))),
        ("M-set-order", reordered(Type::Ss).map(|set| map(&[("x", set)]))),
    ]
}

fn comparisons(sweep: &mut Sweep) {
    let spelled = SPELLINGS.map(|(name, pair)| (name, pair.map(number)));
    let empty = empty_values().map(|(name, value)| (name, [value.clone(), value]));
    for (name, [low, high]) in [ordered_pairs(), collection_pairs(), spelled.into(), empty.into()].concat() {
        let mut conditions = vec![
            ("eq", equals("a", high.clone())),
            ("in", Condition::In(at("a"), vec![Operand::Value(high.clone())])),
        ];
        if high.kind().is_ordered() {
            conditions.push(("lt", compare("a", Comparator::Lt, high.clone())));
            conditions.push(("ge", compare("a", Comparator::Ge, high.clone())));
            conditions.push(("between", between("a", low.clone(), high)));
        }
        let set_up = [Address::first().store(low)];
        for (operator, condition) in conditions {
            evaluate(sweep, &format!("comparison/{operator}/{name}"), &set_up, &condition);
        }
    }

    let is_two = Condition::Compare(Operand::Size(path("a")), Comparator::Eq, Operand::Value(number("2")));
    evaluate(sweep, "comparison/size/multibyte", &[Address::first().store(string("é日"))], &is_two);

    for stored in ["1", "2", "4", "5"] {
        let set_up = [Address::first().store(number(stored))];
        evaluate(
            sweep,
            &format!("comparison/between/bound-{stored}"),
            &set_up,
            &between("a", number("2"), number("4")),
        );
        for (operator, comparator) in COMPARATORS {
            evaluate(
                sweep,
                &format!("comparison/{operator}/bound-{stored}"),
                &set_up,
                &compare("a", comparator, number("2")),
            );
        }
    }
}

/// Prefixes, substrings and elements.
fn fragments(sweep: &mut Sweep) {
    let mut pairs = vec![
        ("middle".to_owned(), string("abc"), string("b")),
        ("case".to_owned(), string("abc"), string("A")),
        ("longer".to_owned(), string("ab"), string("abc")),
        ("B-middle".to_owned(), binary(&[1, 0xfe, 3]), binary(&[0xfe])),
        ("B-utf8".to_owned(), binary(&[0xfe, 3]), binary(&[0xff])),
        ("part-of-element".to_owned(), set_of(Type::Ss, &["ab"]), string("a")),
        ("NS-spelling".to_owned(), set_of(Type::Ns, &["1"]), number("1.0")),
    ];
    pairs.extend(
        Type::ALL.map(|kind| (format!("element-{}", kind.name()), list(&[sample(kind)]), sample(kind))),
    );
    pairs.extend(
        SEPARATORS
            .map(|(name, separator)| (name.to_owned(), string("abc"), string(&format!("a{separator}")))),
    );

    for (name, whole, part) in pairs {
        let has_prefixes = whole.kind().is_ordered();
        let set_up = [Address::first().store(whole)];
        let part = Operand::Value(part);
        evaluate(
            sweep,
            &format!("comparison/contains/{name}"),
            &set_up,
            &Condition::Contains(path("a"), part.clone()),
        );
        if has_prefixes {
            evaluate(
                sweep,
                &format!("comparison/begins-with/{name}"),
                &set_up,
                &Condition::BeginsWith(path("a"), part),
            );
        }
    }
}

/// Nested subjects, and paths where literals usually stand.
fn paths(sweep: &mut Sweep) {
    let address = Address::first();
    for subject in PATHS {
        let conditions = [
            ("eq", equals(subject, number("1"))),
            ("ne", compare(subject, Comparator::Ne, number("1"))),
            ("exists", Condition::Exists(path(subject))),
            ("not-exists", Condition::NotExists(path(subject))),
        ];
        for (operator, condition) in conditions {
            evaluate(
                sweep,
                &format!("nested-condition/{operator}/{subject}"),
                &[address.put(document())],
                &condition,
            );
        }
    }

    let mut conditions = vec![
        ("between", Condition::Between(at("a"), at("b"), at("c"))),
        ("contains", Condition::Contains(path("a"), at("b"))),
        ("size", Condition::Compare(Operand::Size(path("a")), Comparator::Eq, Operand::Size(path("b")))),
        ("literal-first", Condition::Compare(Operand::Value(number("3")), Comparator::Lt, at("a"))),
    ];
    conditions.extend(
        COMPARATORS.map(|(name, comparator)| (name, Condition::Compare(at("a"), comparator, at("b")))),
    );
    for ((operator, condition), (kind, value)) in iproduct!(conditions, stored()) {
        let attributes = value.map(|value| item(&["a", "b", "c"].map(|name| (name, value.clone()))));
        let put = Call::Write(address.write_if(overwrite(), condition));
        sweep.add_in(
            syntax::EXPRESSION,
            &format!("path-operand/{operator}/{kind}"),
            &[address.put(attributes.unwrap_or_default())],
            &put,
            &[],
        );
    }
}

/// Formulas over the attributes of [`truth_table`].
pub(super) fn formulas() -> [(&'static str, Condition); 8] {
    use Condition::{And, Or};
    let holds = |name| equals(name, number("1"));
    [
        ("and", And(vec![holds("a"), holds("b"), holds("c")])),
        ("or", Or(vec![holds("a"), holds("b"), holds("c")])),
        ("and-in-or", Or(vec![holds("a"), And(vec![holds("b"), holds("c")])])),
        ("and-before-or", Or(vec![And(vec![holds("a"), holds("b")]), holds("c")])),
        ("or-in-and", And(vec![Or(vec![holds("a"), holds("b")]), holds("c")])),
        ("not-in-and", And(vec![not(holds("a")), holds("b"), not(holds("c"))])),
        ("or-in-not", Or(vec![not(Or(vec![holds("a"), holds("b")])), holds("c")])),
        (
            "between-in-and",
            And(vec![between("a", number("1"), number("2")), Or(vec![holds("b"), holds("c")])]),
        ),
    ]
}

/// An item for each assignment of 0 and 1 to `a`, `b` and `c`, named by those digits.
pub(super) fn truth_table() -> Vec<(String, Item)> {
    iproduct!(["0", "1"], ["0", "1"], ["0", "1"])
        .map(|(a, b, c)| {
            (format!("{a}{b}{c}"), item(&[("a", number(a)), ("b", number(b)), ("c", number(c))]))
        })
        .collect()
}

fn connectives(sweep: &mut Sweep) {
    let address = Address::first();
    for ((name, formula), (row, attributes)) in iproduct!(formulas(), truth_table()) {
        let id = format!("connective/{name}/{row}");
        let put = address.put(attributes);
        evaluate(sweep, &id, std::slice::from_ref(&put), &formula);

        let filter = Request { style: Style::Parenthesized, ..address.filter(formula).into() };
        sweep.add(format!("{id}/filter/parenthesized"), vec![put, filter]);
    }
}
