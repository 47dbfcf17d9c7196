//! The models `api` and `api-concurrent`: DynamoDB's own operations, checked against the [reference model](crate::api).
//!
//! In `api`, each table has one request in flight at most. In `api-concurrent`, an event's key names an item that clients share.
//!
//! A request that always gets a server error counts as `valid-request-rejected`.
//!
//! A *warning* is a difference from DynamoDB only in validation, an error's type or a response's shape. A *promise* is a
//! consistency model.

mod cases;
mod concurrent;
mod continuous;
mod sequential;
mod summary;

use serde::de::Error as _;

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, ModelKind, READS_AND_WRITES, Staleness, one,
};
use crate::api::{Outcome, Recorded};
use crate::history::payload::REQUEST_FUNCTIONS;
use crate::history::{Event, EventType, Operation};
use crate::linearizability::modelled::VocabularyError;

/// The functions with which both workloads read the final state.
pub(crate) const FINAL_READS: [&str; 2] = ["Scan", "GetItem"];

/// The promise under which warnings are violations.
const EXACT: &str = "dynamodb-exact";

const FUNCTIONS: [Function; REQUEST_FUNCTIONS.len()] = {
    let mut functions = [const { Function { name: "", access: Access::Conditional, argument: ANY, result: ANY } };
        REQUEST_FUNCTIONS.len()];
    let mut at = 0;
    while at < REQUEST_FUNCTIONS.len() {
        functions[at].name = REQUEST_FUNCTIONS[at];
        at += 1;
    }
    functions
};

pub(super) const SEQUENTIAL: Descriptor = Descriptor {
    name: "api",
    kind: ModelKind::SequentialApi,
    about: "DynamoDB's tables, each used by one client: `CreateTable`, `PutItem`, `Query` and the other operations",
    functions: &FUNCTIONS,
    is_inferred: |used| used.contains("Scan"),
    initial: Initial::Unsupported,
    validate: |history| Ok(history.operations().iter().try_for_each(|one| request(one, "api").map(drop))?),
    promises: &["dynamodb-region", EXACT],
    default_promise: "dynamodb-region",
    checks: |promise| one(sequential::Api { is_exact: promise == EXACT }),
    replicated: None,
    provenance: None,
    staleness: Staleness::Unchecked,
    final_state: FinalState::Reads(&FINAL_READS),
    impossible_result: |_, _| None,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

pub(super) const CONCURRENT: Descriptor = Descriptor {
    name: "api-concurrent",
    kind: ModelKind::ConcurrentApi,
    about: "DynamoDB's items, shared by clients: `CreateTable`, `PutItem`, `UpdateItem`, `DeleteItem`, `GetItem`",
    is_inferred: |used| !used.contains("Scan"),
    promises: &["linearizable", "dynamodb-region"],
    default_promise: "linearizable",
    checks: |_| one(concurrent::Concurrent),
    ..SEQUENTIAL
};

fn request(operation: &Operation<'_>, model: &'static str) -> Result<Recorded, VocabularyError> {
    let recorded = operation.invocation.value.parse::<Recorded>().and_then(|recorded| {
        let sent = recorded.request.operation();
        if sent == operation.f() {
            Ok(recorded)
        } else {
            Err(serde_json::Error::custom(format!("one of {sent}")))
        }
    });
    recorded.map_err(|error| VocabularyError::Shape {
        index: operation.index,
        f: operation.f().to_owned(),
        model,
        expected: "a request (checker/RULES.md#histories)",
        found: format!("this value ({error})"),
    })
}

/// How a request ended: with a response if its completion is `ok`, failed if it is `fail`, and indeterminate if it is `info` or
/// missing.
///
/// # Errors
/// If its response does not have DynamoDB's form.
pub fn outcome(completion: Option<&Event>) -> Result<Outcome, serde_json::Error> {
    Ok(match completion.map(|event| (event.kind, &event.value)) {
        Some((EventType::Ok, response)) => Outcome::Response(response.parse()?),
        Some((EventType::Fail, _)) => Outcome::Failed,
        _ => Outcome::Indeterminate,
    })
}
