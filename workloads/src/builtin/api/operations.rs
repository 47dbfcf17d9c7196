//! Finds the operations that a server does not offer, so that their cases count as neither run nor failed.
//!
//! Each probe names a table that does not exist, and so has no effect. Only the server's statement that it lacks the
//! operation counts.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::api::{
    Action, AttributeValue, Call, Change, Condition, Get, Item, Operand, Path, Request, Search, Support,
    Syntax, Text, Write,
};

use super::execution::Execution;
use crate::dynamodb::{Client, Failure};
use crate::set_up::error::is_unsupported;
use crate::set_up::features::{Feature, Features};

/// Tries of a probe that gets no response.
const TRIES: u32 = 3;

/// Records each optional operation whose probe got a response. Returns the missing ones.
pub(super) async fn probe(client: &Client, table: &Text, features: &mut Features) -> BTreeSet<&'static str> {
    // An operation is offered if any of its forms is.
    let mut results: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for request in requests(table) {
        results.entry(request.operation()).or_default().push(is_offered(client, &request).await);
    }

    let mut missing = BTreeSet::new();
    for (operation, forms) in results {
        if forms.contains(&Some(true)) {
            features.record(Feature::Call(operation), None);
        } else if !forms.contains(&None) {
            features.record(Feature::Call(operation), Some("not offered".to_owned()));
            missing.insert(operation);
        }
    }
    missing
}

async fn is_offered(client: &Client, request: &Request) -> Option<bool> {
    let execution = Execution { client, node: client.home(), expects_missing_tables: true, arns: None };
    for _ in 0..TRIES {
        match execution.failure_of(request).await {
            Some(failure) if is_unsupported(&failure) => return Some(false),
            Some(failure) if !is_servers_own(&failure) => {}
            _ => return Some(true),
        }
    }
    None
}

/// Whether the server evaluated the request, unlike after a timeout or throttling.
fn is_servers_own(failure: &Failure) -> bool {
    failure.is_refusal() || Support::is_server_error(&failure.error)
}

/// The plainest requests of each operation that the workload can do without.
fn requests(table: &Text) -> Vec<Request> {
    let value = AttributeValue::S("probe".into());
    let key = Item::from([("pk".into(), value.clone())]);
    let get = Get::new(table, key.clone());
    let delete = Write::new(table, key.clone(), Change::Delete);
    let update = Change::Update(vec![Action::Set(Path::of("a"), Operand::Value(value.clone()))]);

    let native = [
        Call::Write(Write::new(table, key, update)),
        Call::Search(Search { key: vec![Condition::equals(&"pk".into(), value)], ..Search::scan(table) }),
    ];
    let of_members = [
        Call::BatchGet(vec![get.clone()]),
        Call::BatchWrite(vec![delete.clone()]),
        Call::TransactGet(vec![get.clone()]),
        Call::TransactWrite(vec![delete.clone()]),
    ];

    let statements = [Call::Get(get), Call::Write(delete)].into_iter().chain(of_members.clone());
    let statements = statements.map(|call| Request { syntax: Syntax::Partiql, ..call.into() });
    native.into_iter().chain(of_members).map(Request::from).chain(statements).collect()
}
