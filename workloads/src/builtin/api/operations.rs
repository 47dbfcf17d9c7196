//! Finds the operations that a server does not offer, so that their cases count as neither run nor failed.
//!
//! Each probe names a table that does not exist, and so has no effect. Only the server's statement that it lacks the
//! operation counts.

use std::collections::BTreeSet;

use growler_checker::internal::api::{
    Action, AttributeValue, Call, Change, Condition, Get, Item, Operand, Path, Request, Search, Syntax, Text,
    Write,
};

use super::execution::Execution;
use crate::dynamodb::{Client, Failure};
use crate::set_up::error::is_unsupported;
use crate::set_up::features::{Feature, Features};

/// Tries of a probe that gets no response.
const TRIES: u32 = 3;

/// Records each optional operation whose probe got a response. Returns the missing ones.
pub(super) async fn probe(client: &Client, table: &Text, features: &mut Features) -> BTreeSet<&'static str> {
    let mut missing = BTreeSet::new();
    for request in requests(table) {
        let Some(is_offered) = is_offered(client, &request).await else { continue };
        let operation = request.operation();
        features.record(Feature::Call(operation), (!is_offered).then(|| "not offered".to_owned()));
        missing.extend((!is_offered).then_some(operation));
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
    failure.is_refusal() || growler_checker::internal::api::Support::is_server_error(&failure.error)
}

/// The plainest request of each operation that the workload can do without.
fn requests(table: &Text) -> Vec<Request> {
    let value = AttributeValue::S("probe".into());
    let key = Item::from([("pk".into(), value.clone())]);
    let get = Get::new(table, key.clone());
    let delete = Write::new(table, key.clone(), Change::Delete);
    let update = Change::Update(vec![Action::Set(Path::of("a"), Operand::Value(value.clone()))]);

    let native = [
        Call::Write(Write::new(table, key, update)),
        Call::Search(Search { key: vec![Condition::equals(&"pk".into(), value)], ..Search::scan(table) }),
        Call::BatchGet(vec![get.clone()]),
        Call::BatchWrite(vec![delete.clone()]),
        Call::TransactGet(vec![get.clone()]),
        Call::TransactWrite(vec![delete]),
    ];
    let statements =
        [Call::Get(get.clone()), Call::BatchGet(vec![get.clone()]), Call::TransactGet(vec![get])];
    let statements = statements.map(|call| Request { syntax: Syntax::Partiql, ..call.into() });
    native.map(Request::from).into_iter().chain(statements).collect()
}
