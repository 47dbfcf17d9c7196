//! Streams: the record of each kind of write in each view, and where each type of iterator starts.

use growler_checker::api::{
    Action, Call, Change, Condition, IteratorType, Poll, Request, Schema, StreamProbe, StreamQuestion, Type,
};
use itertools::iproduct;

use super::notation::{
    Address, assign, changes, equals, indexed_tables, number, overwrite, path, string, write_calls,
};
use super::samples::{document, sample};
use super::{Sweep, syntax};
use crate::builtin::api::tables::STRINGS;

pub(super) fn add(sweep: &mut Sweep) {
    for schema in indexed_tables() {
        records(sweep, &schema);
        iterators(sweep, &schema);
        if schema.name == STRINGS {
            images(sweep, &schema);
            probes(sweep, &schema);
        }
    }
}

fn poll(schema: &Schema, iterator: Option<IteratorType>) -> Request {
    Call::Poll(Poll { table: schema.name.clone(), iterator, ..Poll::default() }).into()
}

/// The record of a later write shows that an earlier one is missing, and not merely late.
fn ending(schema: &Schema) -> [Request; 2] {
    [Address::nth(schema, 1).store(string("last")), poll(schema, None)]
}

fn records(sweep: &mut Sweep, schema: &Schema) {
    let address = Address::nth(schema, 1);
    let has_all_calls = schema.name == STRINGS;
    let syntaxes = if has_all_calls { syntax::ALL } else { syntax::EXPRESSION };
    let states = [
        ("absent", Vec::new(), None),
        ("present", vec![address.store(number("1"))], None),
        ("unchanged", vec![Call::Write(address.write(overwrite())).into()], None),
        ("rejected", vec![address.store(number("1"))], Some(equals("a", number("2")))),
    ];

    for ((verb, change), (state, set_up, condition)) in iproduct!(changes(), states) {
        let mut write = address.write(change);
        write.condition = condition;
        for (call_name, call) in
            write_calls(write).into_iter().filter(|(call_name, _)| has_all_calls || *call_name == "single")
        {
            sweep.add_in(
                syntaxes,
                &format!("stream/{call_name}/{}/{verb}/{state}", schema.name),
                &set_up,
                &call,
                &ending(schema),
            );
        }
    }
}

fn images(sweep: &mut Sweep, schema: &Schema) {
    let address = Address::nth(schema, 1);
    let set_up = [address.put(document())];

    // A server that updates in place changes the old image too.
    let mut actions = vec![("nested", assign("m.x", number("2"))), ("element", Action::Remove(path("l.0")))];
    actions.extend(Type::ALL.map(|kind| (kind.name(), assign("a", sample(kind)))));
    for (name, action) in actions {
        sweep.add_in(
            syntax::EXPRESSION,
            &format!("stream/image/{name}"),
            &set_up,
            &Call::Write(address.update(&[action])),
            &ending(schema),
        );
    }

    let other = Address::nth(schema, 2);
    let exists = Condition::Exists(path("a"));
    let transactions = [
        ("checked", vec![address.write_if(Change::Check, exists.clone()), other.write(overwrite())]),
        ("cancelled", vec![address.write(Change::Delete), other.write_if(Change::Check, exists)]),
    ];
    for (name, writes) in transactions {
        sweep.add_in(
            syntax::ALL,
            &format!("stream/transaction/{name}"),
            &set_up,
            &Call::TransactWrite(writes),
            &ending(schema),
        );
    }
}

fn iterators(sweep: &mut Sweep, schema: &Schema) {
    let address = Address::nth(schema, 1);
    let types = [
        ("latest", IteratorType::Latest),
        ("at", IteratorType::AtSequenceNumber),
        ("after", IteratorType::AfterSequenceNumber),
    ];
    for (name, iterator) in types {
        let mut steps = vec![
            address.store(number("1")),
            poll(schema, None),
            poll(schema, Some(iterator)),
            address.store(number("2")),
        ];
        steps.extend(ending(schema));
        sweep.add(format!("stream/iterator/{}/{name}", schema.name), steps);
    }
}

fn probes(sweep: &mut Sweep, schema: &Schema) {
    let probe =
        |question| Request::from(Call::ProbeStream(StreamProbe { table: schema.name.clone(), question }));
    for (name, question) in [
        ("unknown-shard", StreamQuestion::UnknownShard),
        ("at-without-number", StreamQuestion::NoSequenceNumber(IteratorType::AtSequenceNumber)),
        ("after-without-number", StreamQuestion::NoSequenceNumber(IteratorType::AfterSequenceNumber)),
        ("enabled-again", StreamQuestion::EnabledAgain),
    ] {
        sweep.add(format!("stream/probe/{name}"), vec![probe(question)]);
    }

    // The poll waits until the stream has these records.
    let mut steps =
        vec![Address::nth(schema, 1).store(number("1")), Address::nth(schema, 2).store(number("2"))];
    steps.extend(ending(schema));
    steps.push(probe(StreamQuestion::EventIds));
    sweep.add("stream/probe/event-ids".to_owned(), steps);
}
