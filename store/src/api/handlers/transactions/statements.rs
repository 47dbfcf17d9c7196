//! ExecuteTransaction: PartiQL statements that write or read atomically.

use serde::Deserialize;

use super::{
    Change, all_valid, all_valid_changes, constrain_parts, constrain_token, read, respond, tables,
    used_by_read, write,
};
use crate::api::api_error::ApiError;
use crate::api::backend::Backend;
use crate::api::handlers::statements::StatementRequest;
use crate::api::request::constraint::Constraints;
use crate::api::response::consumed_capacity::{UsageByTable, shown_of_transaction};
use crate::api::response::reply::Reply;
use crate::partiql::{self, Select, Statement, Write};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct TransactionRequest {
    transact_statements: Option<Vec<StatementRequest>>,
    client_request_token: Option<String>,
    return_consumed_capacity: Option<String>,
}

pub(crate) async fn execute_transaction(
    backend: &dyn Backend,
    mut request: TransactionRequest,
) -> Result<Reply, ApiError> {
    request.check_fields()?;
    let (mut selects, mut writes) = (Vec::new(), Vec::new());
    for mut statement in request.transact_statements.take().unwrap_or_default() {
        match statement.parse()? {
            Statement::Select(select) => selects.push(select),
            Statement::Write(write) => writes.push((write, statement.shows_item())),
        }
    }
    match (selects.is_empty(), writes.is_empty()) {
        (false, false) => Err(ApiError::validation(
            "Statements of a transaction must be either all reads or all writes; EXISTS is a write's condition",
        )),
        (false, true) => request.select(backend, &selects).await,
        _ => request.write(backend, writes).await,
    }
}

impl TransactionRequest {
    fn check_fields(&self) -> Result<(), ApiError> {
        let mut constraints = Constraints::default();
        constraints.consumed_capacity(self.return_consumed_capacity.as_deref());
        constrain_token(&mut constraints, self.client_request_token.as_ref());
        constrain_parts(&mut constraints, "transactStatements", self.transact_statements.as_ref());
        for (number, statement) in (1..).zip(self.transact_statements.iter().flatten()) {
            statement.constrain(&mut constraints, &format!("transactStatements.{number}.member."));
        }
        constraints.finish()
    }

    async fn select(&self, backend: &dyn Backend, selects: &[Select]) -> Result<Reply, ApiError> {
        let tables = tables(backend, selects.iter().map(|select| select.table.as_str())).await?;
        let found = |select: &Select| {
            let schema = &tables[&select.table].schema;
            let (key, filter) = select.one_item(schema)?;
            Ok(((schema.name.clone(), key), filter))
        };
        let wanted = all_valid(selects.iter().map(found).collect())?;
        let (keys, filters): (Vec<_>, Vec<_>) = wanted.into_iter().unzip();
        let mut items = read(backend, &keys).await?;
        let mut used = UsageByTable::new();
        for ((select, filter), item) in selects.iter().zip(filters).zip(&mut items) {
            *used.entry(&select.table).or_default() += used_by_read(item.as_ref());
            let found = item.take().filter(|item| filter.is_none_or(|filter| filter.holds(item)));
            *item = found.map(|item| select.shown(item));
        }
        let asked = self.return_consumed_capacity.as_deref();
        let consumed_capacity = shown_of_transaction(asked, &used, true);
        respond(&items, consumed_capacity)
    }

    async fn write(&self, backend: &dyn Backend, writes: Vec<(Write, bool)>) -> Result<Reply, ApiError> {
        let tables = tables(backend, writes.iter().map(|(write, _)| write.table.as_str())).await?;
        let change = |(write, shows_item): (Write, bool)| {
            let inserts = matches!(write.change, partiql::Change::Insert(_));
            let (table, given) = (tables[&write.table].clone(), write.table.clone());
            let mutation = Write { table: table.schema.name.clone(), ..write }.mutation(&table.schema)?;
            Ok(Change { given, table, mutation, shows_item, inserts })
        };
        let changes = all_valid_changes(writes.into_iter().map(change).collect())?;
        let asked = self.return_consumed_capacity.as_deref();
        let consumed_capacity = write(backend, &changes, self.client_request_token.clone(), asked).await?;
        let nothing = vec![None; changes.len()];
        respond(&nothing, consumed_capacity)
    }
}
