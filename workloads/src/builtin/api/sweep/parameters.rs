//! Parameters that the other areas leave out, valid and malformed, and conditions on what only this area has.

use growler_checker::api::{
    AttributeValue, Call, Change, Comparator, Condition, Get, Mistake, Operand, Request, Search, Style,
    Syntax, Write,
};
use itertools::iproduct;
use serde_json::json;

use super::notation::{
    Address, at, between, changes, compare, equals, item, list, map, number, path, string,
};

use super::{Sweep, syntax};
use crate::builtin::api::tables::STRINGS;

pub(super) fn add(sweep: &mut Sweep) {
    styles(sweep);
    mistakes(sweep);
    nested_filters(sweep);
    booleans(sweep);
    legacy_connectives(sweep);
    failed_members(sweep);
}

/// One plain request of each operation. None needs a placeholder, except for the key of a Query.
fn operations(address: &Address) -> Vec<Request> {
    let delete = address.write(Change::Delete);
    let native = [
        Call::Write(address.write(Change::Put(item(&[("z", string("new"))])))),
        Call::Write(address.update(&[])),
        Call::Write(delete.clone()),
        Call::Get(address.get()),
        Call::Search(address.query()),
        Call::Search(Search::scan(&address.table)),
        Call::BatchWrite(vec![delete.clone()]),
        Call::BatchGet(vec![address.get()]),
        Call::TransactWrite(vec![delete.clone()]),
        Call::TransactGet(vec![address.get()]),
    ];
    let statements =
        [Call::Get(address.get()), Call::BatchGet(vec![address.get()]), Call::TransactWrite(vec![delete])];
    let statements = statements.map(|call| syntax::written_in(Syntax::Partiql, call));
    native.map(Request::from).into_iter().chain(statements).collect()
}

/// Adds a case that stores an item, sends the request, and reads the item if that was a write.
fn add_request(sweep: &mut Sweep, id: &str, address: &Address, request: Request) {
    let read = (!request.writes().is_empty()).then(|| address.read());
    let id = format!("parameter/{id}/{}", request.operation());
    sweep.add(id, [address.store(number("1")), request].into_iter().chain(read).collect());
}

fn styles(sweep: &mut Sweep) {
    // Only a table with a local index has item collections.
    let address = Address::new(STRINGS, string("p"), string("1"));
    for request in operations(&address) {
        add_request(sweep, "valid/metered", &address, Request { style: Style::Metered, ..request });
    }

    // The responses to batches and statements name the table too, and no source says how.
    let address = Address::first();
    for request in operations(&address) {
        let is_batch = matches!(request.call, Call::BatchWrite(_) | Call::BatchGet(_));
        if !is_batch && request.syntax != Syntax::Partiql {
            add_request(sweep, "valid/arn", &address, Request { style: Style::Arn, ..request });
        }
    }
}

fn mistakes(sweep: &mut Sweep) {
    let address = Address::first();
    for (&mistake, request) in iproduct!(Mistake::ALL, operations(&address)) {
        if takes(request.operation(), mistake.parameter()) {
            let id = format!("invalid/{}", json!(mistake).as_str().unwrap_or_default());
            let request = Request { mistake: Some(mistake), ..prepared(request, mistake) };
            add_request(sweep, &id, &address, request);
        }
    }
}

/// Whether the plain request of an operation is a place for a mistake in this parameter.
fn takes(operation: &str, parameter: &str) -> bool {
    let is_write = matches!(operation, "PutItem" | "UpdateItem" | "DeleteItem");
    let is_search = matches!(operation, "Query" | "Scan");
    match parameter {
        "ReturnConsumedCapacity" => true,
        "ReturnItemCollectionMetrics" => {
            is_write || matches!(operation, "BatchWriteItem" | "TransactWriteItems")
        }
        "ReturnValues" | "ReturnValuesOnConditionCheckFailure" | "ConditionExpression" | "Expected" => {
            is_write
        }
        "ConditionalOperator" => is_write || is_search,
        "ExpressionAttributeNames" => is_write || operation == "Scan" || operation == "GetItem",
        "ExpressionAttributeValues" => is_write || operation == "Scan",
        "ProjectionExpression" | "AttributesToGet" => is_search || operation == "GetItem",
        "Select" | "FilterExpression" => is_search,
        "UpdateExpression" | "AttributeUpdates" => operation == "UpdateItem",
        "KeyConditionExpression" | "QueryFilter" => operation == "Query",
        "ScanFilter" | "Segment" | "TotalSegments" => operation == "Scan",
        "ClientRequestToken" => matches!(operation, "TransactWriteItems" | "ExecuteTransaction"),
        "Statement" | "Parameters" => operation == "ExecuteStatement",
        "Statements" => operation == "BatchExecuteStatement",
        "TransactStatements" => operation == "ExecuteTransaction",
        _ => false,
    }
}

/// Gives a request what it needs for the mistake to be its only one.
fn prepared(mut request: Request, mistake: Mistake) -> Request {
    let parameter = mistake.parameter();
    let needs_expression = parameter.starts_with("ExpressionAttribute");
    let absent = |name| Condition::NotExists(path(name));
    let condition = match parameter {
        "ConditionalOperator" => Some(Condition::And(vec![absent("z8"), absent("z9")])),
        _ => needs_expression.then(|| absent("z9")),
    };

    match &mut request.call {
        Call::Write(write) => write.condition = condition,
        Call::Get(get) if needs_expression => get.projection = vec![path("a")],
        Call::Search(search) => {
            search.filter = condition;
            search.segments = matches!(parameter, "Segment" | "TotalSegments").then_some(2);
        }
        _ => {}
    }

    let is_search = matches!(request.call, Call::Search(_));
    let is_legacy = matches!(parameter, "AttributesToGet" | "QueryFilter") && is_search;
    if is_legacy || parameter == "ConditionalOperator" {
        request.syntax = Syntax::Legacy;
    }
    if needs_expression {
        request.style = Style::Inline;
    }
    request
}

fn nested_filters(sweep: &mut Sweep) {
    let stored = |text: &str| {
        let value = string(text);
        item(&[
            ("m", map(&[("x", value.clone()), ("l", list(std::slice::from_ref(&value)))])),
            ("l", list(&[value])),
        ])
    };
    let [first, second] = [1, 2].map(Address::plain);
    let set_up = [first.put(stored("ab")), second.put(stored("c")), Address::plain(3).store(None)];

    for (nesting, target) in [("member", "m.x"), ("element", "l.0"), ("deep", "m.l.0")] {
        let conditions = [
            ("eq", equals(target, string("ab"))),
            ("lt", compare(target, Comparator::Lt, string("b"))),
            ("between", between(target, string("a"), string("b"))),
            (
                "in",
                Condition::In(at(target), vec![Operand::Value(string("ab")), Operand::Value(string("z"))]),
            ),
            ("exists", Condition::Exists(path(target))),
            ("not-exists", Condition::NotExists(path(target))),
            ("begins-with", Condition::BeginsWith(path(target), Operand::Value(string("a")))),
            ("contains", Condition::Contains(path(target), Operand::Value(string("b")))),
        ];
        for (operator, condition) in conditions {
            let id = format!("nested-filter/{nesting}/{operator}");
            sweep.add_in(syntax::EXPRESSION, &id, &set_up, &first.filter(condition), &[]);
        }
    }
}

fn booleans(sweep: &mut Sweep) {
    let address = Address::first();
    let lists: [(&str, &[bool]); 3] = [("true", &[true]), ("false", &[false]), ("both", &[false, true])];

    for (name, values) in lists {
        let operands = values.iter().map(|value| Operand::Value(AttributeValue::Bool(*value)));
        let condition = Condition::In(at("a"), operands.collect());
        let calls = [
            ("condition", Call::Write(address.write_if(Change::Delete, condition.clone()))),
            ("filter", address.filter(condition)),
        ];
        for (call_name, call) in calls {
            let set_up = [address.store(AttributeValue::Bool(true))];
            sweep.add_in(syntax::EXPRESSION, &format!("in-booleans/{name}/{call_name}"), &set_up, &call, &[]);
        }
    }
}

fn legacy_connectives(sweep: &mut Sweep) {
    let address = Address::first();
    let either = Condition::Or(vec![equals("a", number("1")), Condition::Exists(path("z9"))]);
    let delete = Call::Write(address.write_if(Change::Delete, either.clone()));
    let scan = Call::Search(Search { filter: Some(either), ..Search::scan(&address.table) });

    for call in [delete, scan] {
        add_request(sweep, "valid/legacy-or", &address, syntax::written_in(Syntax::Legacy, call));
    }
}

/// Each kind of member of a transaction returns its item with its reason, and reads take every kind of projection.
fn failed_members(sweep: &mut Sweep) {
    let address = Address::first();
    let set_up = [address.store(number("1"))];

    for (verb, change) in changes().into_iter().chain([("check", Change::Check)]) {
        let write = Write { returns_on_failure: true, ..address.write_if(change, equals("a", number("2"))) };
        let id = format!("parameter/old-on-failure/{verb}");
        sweep.add_in(syntax::EXPRESSION, &id, &set_up, &Call::TransactWrite(vec![write]), &[address.read()]);
    }

    let get = Get { projection: vec![path("a")], ..address.get() };
    for (call_name, call) in
        [("batch", Call::BatchGet(vec![get.clone()])), ("transaction", Call::TransactGet(vec![get]))]
    {
        sweep.add_in(syntax::NATIVE, &format!("parameter/projection/{call_name}"), &set_up, &call, &[]);
    }
}
