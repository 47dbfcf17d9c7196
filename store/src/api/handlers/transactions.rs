//! TransactWriteItems, TransactGetItems and ExecuteTransaction.
//!
//! An invalid request gets the usual errors. A part that is invalid, or that fails on its item, cancels the transaction, and
//! the response lists a reason for each part.

mod get;
mod statements;
mod write;

pub(crate) use get::transact_get_items;
pub(crate) use statements::execute_transaction;
pub(crate) use write::transact_write_items;

use std::collections::{BTreeMap, HashSet};

use serde::Serialize;

use crate::api::api_error::ApiError;
use crate::api::backend::{Backend, Consistency, TableDescription, Together, Transacted, Transaction};
use crate::api::exception::Exception;
use crate::api::request::constraint::Constraints;
use crate::api::request::parameters::description;
use crate::api::response::consumed_capacity::{ConsumedCapacity, Usage, UsageByTable, shown_of_transaction};
use crate::api::response::reply::{Reply, reply};
use crate::item::json::Wire;
use crate::item::key::PrimaryKey;
use crate::item::size::item_size;
use crate::item::{Item, SchemaMismatch};
use crate::mutation::{Action, Mutation, MutationRefused};
use crate::partiql::StatementError;

const MAX_PARTS: usize = 100;
/// The most bytes of all items of a transaction.
const MAX_BYTES: usize = 4 * 1024 * 1024;

/// One write or condition check of a transaction.
struct Change {
    /// The table's name or ARN in the request, which the response repeats.
    given: String,
    table: TableDescription,
    mutation: Mutation,
    /// Whether a failed condition returns the item.
    shows_item: bool,
    /// Whether it is a PartiQL `INSERT`, whose failed condition has its own exception.
    inserts: bool,
}

/// An item of a response; absent ones are empty.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ItemResponse<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    item: Option<Wire<'a, Item>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ItemsResponse<'a> {
    responses: Vec<ItemResponse<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consumed_capacity: Option<Vec<ConsumedCapacity>>,
}

fn respond(
    items: &[Option<Item>],
    consumed_capacity: Option<Vec<ConsumedCapacity>>,
) -> Result<Reply, ApiError> {
    let responses = items.iter().map(|item| ItemResponse { item: item.as_ref().map(Wire) }).collect();
    reply(&ItemsResponse { responses, consumed_capacity }, None)
}

fn constrain_parts<T>(constraints: &mut Constraints, field: &str, parts: Option<&Vec<T>>) {
    constraints.required(field, parts);
    if let Some(parts) = parts {
        let shown = || if parts.is_empty() { "[]".to_owned() } else { format!("[{} parts]", parts.len()) };
        constraints.size(field, parts.len(), 1..=MAX_PARTS, shown);
    }
}

fn constrain_token(constraints: &mut Constraints, token: Option<&String>) {
    if let Some(token) = token {
        constraints.size("clientRequestToken", token.len(), 1..=36, || token.clone());
    }
}

/// The parts, if all are valid. Otherwise the transaction is cancelled; like DynamoDB, this names only the first invalid part.
fn all_valid<T>(parts: Vec<Result<T, ApiError>>) -> Result<Vec<T>, ApiError> {
    let count = parts.len();
    let valid = |(index, part): (usize, Result<T, ApiError>)| {
        part.map_err(|error| {
            // A missing table fails the request instead of cancelling the transaction.
            if error.exception != Exception::Validation {
                return error;
            }
            let mut reasons = vec![None; count];
            reasons[index] = Some(error);
            ApiError::cancelled(reasons)
        })
    };
    parts.into_iter().enumerate().map(valid).collect()
}

/// The same for writes. An empty value in a key of the table or an index is an error of the whole request.
fn all_valid_changes(changes: Vec<Result<Change, StatementError>>) -> Result<Vec<Change>, ApiError> {
    let mut parts = Vec::with_capacity(changes.len());
    for change in changes {
        match change {
            Err(StatementError::Key(
                empty @ (SchemaMismatch::Empty { .. } | SchemaMismatch::EmptyIndexKey { .. }),
            )) => return Err(empty.into()),
            other => parts.push(other.map_err(ApiError::from)),
        }
    }
    all_valid(parts)
}

/// Rejects two parts about one item.
fn check_distinct<'a>(keys: impl Iterator<Item = (&'a str, &'a PrimaryKey)>) -> Result<(), ApiError> {
    let mut seen = HashSet::new();
    for key in keys {
        if !seen.insert(key) {
            return Err(ApiError::validation(
                "Transaction request cannot include multiple operations on one item",
            ));
        }
    }
    Ok(())
}

fn check_size(bytes: usize) -> Result<(), ApiError> {
    if bytes <= MAX_BYTES {
        return Ok(());
    }
    Err(ApiError::validation(format!(
        "Transaction request cannot be larger than {MAX_BYTES} bytes: its items have {bytes}"
    )))
}

/// Looks up each of the tables once.
async fn tables<'a>(
    backend: &dyn Backend,
    names: impl Iterator<Item = &'a str>,
) -> Result<BTreeMap<String, TableDescription>, ApiError> {
    let mut tables = BTreeMap::new();
    for name in names {
        if !tables.contains_key(name) {
            tables.insert(name.to_owned(), description(backend, name).await?);
        }
    }
    Ok(tables)
}

/// Commits the changes, and returns the capacity that they consumed if `ReturnConsumedCapacity` (`asked`) requests it. A
/// transaction that is repeated with its token consumes read capacity.
async fn write(
    backend: &dyn Backend,
    changes: &[Change],
    token: Option<String>,
    asked: Option<&str>,
) -> Result<Option<Vec<ConsumedCapacity>>, ApiError> {
    check_distinct(changes.iter().map(|change| (change.mutation.table.as_str(), &change.mutation.key)))?;
    check_size(changes.iter().filter_map(Change::put).map(item_size).sum())?;
    let mutations = changes.iter().map(|change| change.mutation.clone()).collect();
    let (mut used, with_images) = (UsageByTable::new(), matches!(asked, Some("TOTAL" | "INDEXES")));
    match backend.transact(Transaction { mutations, token, with_images }).await? {
        Transacted::Done(images) => {
            for (change, image) in changes.iter().zip(&images) {
                let more = Usage::by_write(&change.table.schema, image, change.put());
                *used.entry(&change.given).or_default() += more;
            }
            Ok(shown_of_transaction(asked, &used, false).filter(|all| !all.is_empty()))
        }
        Transacted::Repeated => {
            for change in changes {
                *used.entry(&change.given).or_default() += used_by_read(change.put());
            }
            Ok(shown_of_transaction(asked, &used, true))
        }
        Transacted::Cancelled(reasons) => {
            let reason =
                |(change, refused): (&Change, Option<MutationRefused>)| Some(change.refused(refused?));
            Err(ApiError::cancelled(changes.iter().zip(reasons).map(reason).collect()))
        }
        Transacted::InProgress => Err(ApiError::new(
            Exception::TransactionInProgress,
            "The transaction with the given request token is already in progress.",
        )),
        Transacted::Mismatch => Err(ApiError::new(
            Exception::IdempotentParameterMismatch,
            "The request uses the same client token as a previous, but non-identical request. Do not reuse a client \
             token with different requests, unless the requests are identical",
        )),
    }
}

/// Reads items atomically. A conflict cancels the transaction, with a reason for each item.
async fn read(backend: &dyn Backend, keys: &[(String, PrimaryKey)]) -> Result<Vec<Option<Item>>, ApiError> {
    check_distinct(keys.iter().map(|(table, key)| (table.as_str(), key)))?;
    match backend.get_together(keys).await? {
        Together::Items(items) => {
            check_size(items.iter().flatten().map(item_size).sum())?;
            Ok(items)
        }
        Together::Conflicts(conflicts) => {
            let conflict = || ApiError::refused(MutationRefused::Conflict, String::new(), false);
            Err(ApiError::cancelled(conflicts.into_iter().map(|is_one| is_one.then(conflict)).collect()))
        }
    }
}

impl Change {
    /// The item, if this is a put.
    fn put(&self) -> Option<&Item> {
        if let Action::Put(item) = &self.mutation.action { Some(item) } else { None }
    }

    fn refused(&self, refused: MutationRefused) -> ApiError {
        ApiError::refused(refused, String::new(), self.shows_item).of_insertion(self.inserts)
    }
}

/// The capacity that a read of an item consumed.
fn used_by_read(item: Option<&Item>) -> Usage {
    Usage::by_read(item.map_or(0, item_size), Consistency::Strong)
}
