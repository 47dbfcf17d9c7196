//! Decides which cells a request needs.

use std::collections::BTreeSet;

use serde_json::Value;

use super::batches::{Batch, Kind};
use super::listing::{self, Listing};
use super::tables::{CellOf, cell_of_statement, elements, table_in};
use crate::api::api_error::ApiError;
use crate::api::exception::Exception;
use crate::compile_time::collect_tree::CollectTree;

/// Where a request goes.
pub(super) enum Route<'cell> {
    /// Unchanged to one cell.
    One(&'cell str),
    /// To every cell.
    All(&'static Listing, Value),
    /// In shares to several.
    Split(Batch<'cell>),
}

/// Routes a request. Validating it is left to the cell that gets it.
///
/// # Errors
/// The body is not JSON, or the request cannot be served across cells.
pub(super) fn route<'cell>(
    operation: &str,
    body: &[u8],
    cell_of: CellOf<'_, 'cell>,
) -> Result<Route<'cell>, ApiError> {
    if body.is_empty() {
        return Ok(Route::One(cell_of(None)));
    }
    let request: Value =
        serde_json::from_slice(body).map_err(|_| ApiError::new(Exception::Serialization, ""))?;
    let named = |name: &Value| cell_of(name.as_str().and_then(table_in));
    let kind = match operation {
        "BatchGetItem" => Kind::Get,
        "BatchWriteItem" => Kind::Write,
        "BatchExecuteStatement" => Kind::Statements,
        "ListTables" => return Ok(Route::All(&listing::TABLES, request)),
        "ListStreams" if request["TableName"].is_null() => return Ok(Route::All(&listing::STREAMS, request)),
        "TransactWriteItems" | "TransactGetItems" => {
            let actions = elements(&request["TransactItems"]).iter().filter_map(Value::as_object);
            let names =
                actions.flat_map(|action| action.values()).filter_map(|action| action.get("TableName"));
            return transaction(names.map(named).collect_tree(), cell_of);
        }
        "ExecuteTransaction" => {
            let statements = elements(&request["TransactStatements"]).iter();
            return transaction(
                statements.map(|one| cell_of_statement(one, cell_of)).collect_tree(),
                cell_of,
            );
        }
        "ExecuteStatement" => return Ok(Route::One(cell_of_statement(&request, cell_of))),
        "TagResource" | "UntagResource" | "ListTagsOfResource" => {
            return Ok(Route::One(named(&request["ResourceArn"])));
        }
        "DescribeStream" | "GetShardIterator" => return Ok(Route::One(named(&request["StreamArn"]))),
        "GetRecords" => return Ok(Route::One(named(&request["ShardIterator"]))),
        _ => return Ok(Route::One(named(&request["TableName"]))),
    };
    let batch = Batch::split(kind, request, cell_of);
    let cells: Vec<_> = batch.shares().map(|(cell, _)| cell).collect();
    match cells[..] {
        [] => Ok(Route::One(cell_of(None))),
        [cell] => Ok(Route::One(cell)),
        _ => batch.check().map(|()| Route::Split(batch)),
    }
}

fn transaction<'cell>(
    cells: BTreeSet<&'cell str>,
    cell_of: CellOf<'_, 'cell>,
) -> Result<Route<'cell>, ApiError> {
    if cells.len() > 1 {
        let cells = Vec::from_iter(cells).join(", ");
        return Err(ApiError::validation(format!(
            "All tables of a transaction must be in one cell, but these are in {cells}"
        )));
    }
    Ok(Route::One(cells.first().copied().unwrap_or_else(|| cell_of(None))))
}
