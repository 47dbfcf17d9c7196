//! Invalid requests are rejected, and change nothing: neither their item, nor the other members of a batch or transaction.

use growler_checker::api::{
    Action, AttributeValue, Call, Change, Comparator, Condition, Flaw, Get, Operand, Request, ReturnValues,
    Search, Select, Type, Write,
};

use super::notation::{
    Address, assign, at, between, changes, compare, equals, get_calls, item, list, map, number, overwrite,
    path, set_of, string, touch,
};
use super::samples::{SETS, document, sample};
use super::{Sweep, syntax};
use crate::builtin::api::case::Scope;
use crate::builtin::api::tables::{PLAIN, STRINGS};

pub(super) fn add(sweep: &mut Sweep) {
    values(sweep);
    keys(sweep);
    actions(sweep);
    conditions(sweep);
    members(sweep);
    searches(sweep);
}

/// Sends a write alone, and after a valid member. A server that validates as it goes has applied that one.
fn in_each_call(sweep: &mut Sweep, id: &str, stored: &Address, write: Write) {
    let other = Address::plain(2);
    let set_up = [stored.put(document())];
    let reads = [stored.read(), other.read()];
    let writes = vec![other.write(overwrite()), write.clone()];

    sweep.add_in(syntax::NATIVE, &format!("invalid/{id}/single"), &set_up, &Call::Write(write), &reads[..1]);
    sweep.add_in(
        syntax::EXPRESSION,
        &format!("invalid/{id}/batch"),
        &set_up,
        &Call::BatchWrite(writes.clone()),
        &reads,
    );
    sweep.add_in(
        syntax::EXPRESSION,
        &format!("invalid/{id}/transaction"),
        &set_up,
        &Call::TransactWrite(writes),
        &reads,
    );
}

fn alone(sweep: &mut Sweep, id: &str, write: Write) {
    let address = Address::first();
    sweep.add_in(
        syntax::NATIVE,
        &format!("invalid/{id}/single"),
        &[address.put(document())],
        &Call::Write(write),
        &[address.read()],
    );
}

fn store(sweep: &mut Sweep, id: &str, address: &Address, (name, value): (&str, AttributeValue)) {
    in_each_call(
        sweep,
        &format!("{id}/put"),
        address,
        address.write(Change::Put(item(&[(name, value.clone())]))),
    );
    in_each_call(
        sweep,
        &format!("{id}/update"),
        address,
        address.update(&[assign("z", string("new")), assign(name, value)]),
    );
}

fn values(sweep: &mut Sweep) {
    let address = Address::first();
    let values = [
        ("too-large", number("1E126")),
        ("too-small", number("1E-131")),
        ("too-precise", number("123456789012345678901234567890123456789")),
        ("not-a-number", number("a")),
        ("respelled-duplicate", set_of(Type::Ns, &["1", "1.0"])),
        ("in-list", list(&[set_of(Type::Ss, &[])])),
        ("in-map", map(&[("x", set_of(Type::Ss, &[]))])),
    ];
    for (name, value) in values {
        store(sweep, &format!("value/{name}"), &address, ("a", value));
    }
    for kind in SETS {
        store(sweep, &format!("value/empty-{}", kind.name()), &address, ("a", set_of(kind, &[])));
        store(sweep, &format!("value/duplicate-{}", kind.name()), &address, ("a", set_of(kind, &["1", "1"])));
    }

    let indexed = Address { table: STRINGS.into(), ..address };
    for name in ["g1", "l1"] {
        for (flaw, value) in [("empty", string("")), ("N", number("1")), ("NULL", sample(Type::Null))] {
            store(sweep, &format!("index-key/{name}-{flaw}"), &indexed, (name, value));
        }
    }
}

fn keys(sweep: &mut Sweep) {
    let valid = Address::first();
    let addresses = [
        ("missing-table", Address { table: "missing".into(), ..valid.clone() }),
        ("no-sort-key", Address { key: item(&[("pk", string("p"))]), ..valid.clone() }),
        ("wrong-type", Address::new(PLAIN, string("p"), number("1"))),
        ("empty", Address::new(PLAIN, string("p"), string(""))),
        ("too-long", Address::new(PLAIN, string("p"), string(&"k".repeat(1025)))),
    ];
    for (name, address) in addresses {
        for (verb, change) in changes() {
            in_each_call(sweep, &format!("key/{name}/{verb}"), &valid, address.write(change));
        }
        for (call_name, call) in get_calls(address.get()) {
            sweep.add_in(syntax::EXPRESSION, &format!("invalid/key/{name}/get/{call_name}"), &[], &call, &[]);
        }
    }
}

fn actions(sweep: &mut Sweep) {
    let address = Address::first();
    let mistakes = [
        ("set-key", assign("sk", string("9"))),
        ("remove-key", Action::Remove(path("sk"))),
        ("same-path", assign("m.x", number("3"))),
        ("parent-path", Action::Remove(path("m"))),
        ("map-as-list", assign("m.0", number("3"))),
        ("missing-operand", Action::Set(path("a"), at("q"))),
        ("missing-parent", assign("q.x", number("3"))),
        ("stored-type", Action::Add(path("l"), number("3"))),
    ];
    for (name, action) in mistakes {
        in_each_call(
            sweep,
            &format!("action/{name}"),
            &address,
            address.update(&[assign("m.x", number("2")), action]),
        );
    }

    for kind in Type::ALL {
        let literal = Operand::Value(sample(kind));
        let actions = [
            ("add", kind == Type::N || kind.is_set(), Action::Add(path("a"), sample(kind))),
            ("delete", kind.is_set(), Action::Delete(path("s"), sample(kind))),
            (
                "plus",
                kind == Type::N,
                Action::Set(path("a"), Operand::Plus([at("a"), literal.clone()].into())),
            ),
            (
                "append",
                kind == Type::L,
                Action::Set(path("l"), Operand::ListAppend([at("l"), literal].into())),
            ),
        ];
        for (verb, _, action) in actions.into_iter().filter(|(_, is_valid, _)| !is_valid) {
            alone(sweep, &format!("operand/{verb}/{}", kind.name()), address.update(&[action]));
        }
    }

    for (verb, change) in [("put", overwrite()), ("delete", Change::Delete)] {
        alone(
            sweep,
            &format!("returns/{verb}"),
            Write { returns: Some(ReturnValues::AllNew), ..address.write(change) },
        );
    }
}

fn conditions(sweep: &mut Sweep) {
    let address = Address::first();
    let mut conditions = vec![
        ("between/reversed".to_owned(), between("a", number("10"), number("2"))),
        ("between/two-types".to_owned(), between("a", number("1"), string("2"))),
        ("type/unknown".to_owned(), Condition::Type(path("a"), "STRING".into())),
    ];
    for kind in Type::ALL.into_iter().filter(|kind| !matches!(kind, Type::S | Type::B)) {
        conditions.push((
            format!("begins-with/{}", kind.name()),
            Condition::BeginsWith(path("a"), Operand::Value(sample(kind))),
        ));
        if kind != Type::N {
            conditions.push((format!("lt/{}", kind.name()), compare("a", Comparator::Lt, sample(kind))));
        }
    }
    for (name, condition) in conditions {
        alone(sweep, &format!("operand/{name}"), address.write_if(touch(), condition));
    }

    let flaws = [
        ("unused-name", Flaw::UnusedName),
        ("unused-value", Flaw::UnusedValue),
        ("undefined-name", Flaw::UndefinedName),
        ("undefined-value", Flaw::UndefinedValue),
        ("reserved-word", Flaw::ReservedWord),
        ("syntax", Flaw::Syntax),
        ("mixed-with-legacy", Flaw::MixedWithLegacy),
    ];
    for (name, flaw) in flaws {
        for (verb, change) in changes() {
            alone(
                sweep,
                &format!("expression/{name}/{verb}"),
                Write { flaw: Some(flaw), ..address.write(change) },
            );
        }
    }
}

fn members(sweep: &mut Sweep) {
    let address = Address::first();
    let twice = vec![address.write(overwrite()), address.write(Change::Delete)];
    let deletes =
        |count| (1..=count).map(|position| Address::plain(position).write(Change::Delete)).collect();
    let calls = [
        ("same-item/batch", Call::BatchWrite(twice.clone())),
        ("same-item/transaction", Call::TransactWrite(twice)),
        ("same-item/batch-get", Call::BatchGet(vec![address.get(); 2])),
        ("same-item/transaction-get", Call::TransactGet(vec![address.get(); 2])),
        ("too-many/batch", Call::BatchWrite(deletes(26))),
        (
            "too-many/batch-get",
            Call::BatchGet((1..=101).map(|position| Address::plain(position).get()).collect()),
        ),
    ];
    for (name, call) in calls {
        sweep.add_in(
            syntax::EXPRESSION,
            &format!("invalid/members/{name}"),
            &[address.store(None)],
            &call,
            &[address.read()],
        );
    }
}

fn searches(sweep: &mut Sweep) {
    type Mistake = fn(&mut Search);
    let mistakes: [(&str, Mistake); 12] = [
        ("limit-0", |query| query.limit = Some(0)),
        ("key-in-filter", |query| query.filter = Some(Condition::Exists(path("sk")))),
        ("no-partition-key", |query| query.key = vec![equals("sk", string("1"))]),
        ("partition-range", |query| query.key = vec![compare("pk", Comparator::Gt, string("a"))]),
        ("sort-key-ne", |query| query.key.push(compare("sk", Comparator::Ne, string("1")))),
        ("sort-key-type", |query| query.key.push(equals("sk", number("1")))),
        ("other-attribute", |query| query.key.push(equals("a", number("1")))),
        ("missing-table", |query| query.table = "missing".into()),
        ("missing-index", |query| query.index = Some("missing".into())),
        ("specific-without-projection", |query| query.select = Some(Select::SpecificAttributes)),
        ("projected-without-index", |query| query.select = Some(Select::AllProjectedAttributes)),
        ("consistent-global", |query| {
            query.index = Some("global".into());
            query.key = vec![equals("g1", string("1"))];
        }),
    ];
    let address = Address { table: STRINGS.into(), ..Address::first() };
    for (name, mistake) in mistakes {
        let mut query = address.query();
        mistake(&mut query);
        for &syntax in syntax::NATIVE {
            let steps =
                vec![address.store(number("1")), syntax::written_in(syntax, Call::Search(query.clone()))];
            // A server that accepts one of these may read across partitions.
            sweep.add_with_scope(
                format!("invalid/query/{name}/{}", syntax::name(syntax)),
                Scope::Table,
                steps,
            );
        }
    }

    for paths in ["a+a", "m+m.x", "l.0+l.x"] {
        let get = Request::from(Call::Get(Get {
            projection: paths.split('+').map(path).collect(),
            ..address.get()
        }));
        sweep.add(format!("invalid/projection/{paths}"), vec![address.put(document()), get]);
    }
}
