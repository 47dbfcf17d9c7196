//! ExecuteStatement and BatchExecuteStatement: PartiQL, through the paths of the ordinary calls.
//!
//! [`crate::partiql`] parses a statement; here it becomes one mutation, or one page of a query or scan. A batch has up to 25
//! independent statements, each with its own result or error.
//!
//! `NextToken` holds the last key and a checksum of the statement, so that it cannot be used with another statement.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use super::items::decide;
use super::query_scan::{PageFilter, PageRequest};
use crate::api::api_error::ApiError;
use crate::api::backend::{Ask, Backend};
use crate::api::exception::Exception;
use crate::api::request::constraint::Constraints;
use crate::api::request::parameters::schema;
use crate::api::response::consumed_capacity::{ConsumedCapacity, Usage, UsageByTable, shown_by_table};
use crate::api::response::reply::{Reply, reply};
use crate::expression::{Path, Projection};
use crate::item::json::{RawValue, Wire};
use crate::item::key::KeyAttribute;
use crate::item::{Item, TableSchema};
use crate::mutation::Action;
use crate::partiql::{Change, Select, Statement, Write, parse_statement};

/// The longest statement, in bytes.
const MAX_STATEMENT: usize = 8192;
const MAX_STATEMENTS: usize = 25;

/// The parameters of ExecuteStatement. A statement of a batch has only the first four.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct StatementRequest {
    statement: Option<String>,
    parameters: Option<Vec<RawValue>>,
    consistent_read: Option<bool>,
    return_values_on_condition_check_failure: Option<String>,
    limit: Option<i32>,
    next_token: Option<String>,
    return_consumed_capacity: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct BatchRequest {
    statements: Option<Vec<StatementRequest>>,
    return_consumed_capacity: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct StatementResponse<'a> {
    items: Wire<'a, [Item]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_token: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_evaluated_key: Option<Wire<'a, Item>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consumed_capacity: Option<ConsumedCapacity>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct BatchResponse<'a> {
    responses: Vec<StatementResult<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consumed_capacity: Option<Vec<ConsumedCapacity>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct StatementResult<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<StatementFailure<'a>>,
    table_name: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    item: Option<Wire<'a, Item>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct StatementFailure<'a> {
    code: &'static str,
    message: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    item: Option<Wire<'a, Item>>,
}

struct Outcome {
    items: Vec<Item>,
    last_key: Option<Item>,
    used: Usage,
    partition: String,
}

pub(crate) async fn execute_statement(
    backend: &dyn Backend,
    mut request: StatementRequest,
) -> Result<Reply, ApiError> {
    request.check_fields()?;
    let statement = request.parse()?;
    let start = request.next_token.as_deref().map(|token| request.start(token)).transpose()?;
    let outcome = match &statement {
        Statement::Select(select) => {
            let schema = schema(backend, &select.table).await?;
            request.select(backend, &schema, select, start).await?
        }
        Statement::Write(write) => request.write(backend, write.clone()).await?,
    };
    let answer = StatementResponse {
        items: Wire(outcome.items.as_slice()),
        next_token: outcome.last_key.as_ref().map(|key| request.token(key)).transpose()?,
        last_evaluated_key: outcome.last_key.as_ref().map(Wire),
        consumed_capacity: outcome.used.shown(request.return_consumed_capacity.as_deref(), table(&statement)),
    };
    reply(&answer, Some(outcome.partition))
}

pub(crate) async fn batch_execute_statement(
    backend: &dyn Backend,
    mut request: BatchRequest,
) -> Result<Reply, ApiError> {
    request.check_fields()?;
    let mut requests = request.statements.take().unwrap_or_default();
    let statements: Vec<_> = requests.iter_mut().map(StatementRequest::parse).collect();
    let reads = statements.iter().flatten().filter(|one| matches!(one, Statement::Select(_))).count();
    if reads > 0 && reads < statements.iter().flatten().count() {
        return Err(ApiError::validation(
            "Statements of a batch must be either all reads or all writes; send two batches",
        ));
    }
    let tables: Vec<String> =
        statements.iter().map(|one| one.as_ref().map_or("", table).to_owned()).collect();
    let outcomes: Vec<_> =
        requests.iter().zip(statements).map(|(request, statement)| request.run(backend, statement)).collect();
    let outcomes = join_all(outcomes).await;
    let mut used = UsageByTable::new();
    for (table, outcome) in tables.iter().zip(&outcomes) {
        if let Ok(outcome) = outcome {
            *used.entry(table).or_default() += outcome.used.clone();
        }
    }
    let asked = request.return_consumed_capacity.as_deref();
    let consumed_capacity = shown_by_table(asked, &used).filter(|all| !all.is_empty());
    let responses =
        tables.iter().zip(&outcomes).map(|(table, outcome)| StatementResult::new(table, outcome)).collect();
    reply(&BatchResponse { responses, consumed_capacity }, None)
}

fn table(statement: &Statement) -> &str {
    match statement {
        Statement::Select(select) => &select.table,
        Statement::Write(write) => &write.table,
    }
}

fn names(attributes: &[KeyAttribute]) -> Vec<&str> {
    attributes.iter().map(|attribute| attribute.name.as_str()).collect()
}

impl<'a> StatementResult<'a> {
    fn new(table_name: &'a str, outcome: &'a Result<Outcome, ApiError>) -> Self {
        match outcome {
            Ok(outcome) => Self { error: None, table_name, item: outcome.items.first().map(Wire) },
            Err(ApiError { exception, message, item, .. }) => {
                let error =
                    StatementFailure { code: exception.code(), message, item: item.as_ref().map(Wire) };
                Self { error: Some(error), table_name, item: None }
            }
        }
    }
}

impl StatementRequest {
    fn check_fields(&self) -> Result<(), ApiError> {
        let mut constraints = Constraints::default();
        constraints.consumed_capacity(self.return_consumed_capacity.as_deref());
        self.constrain(&mut constraints, "");
        constraints.between("limit", self.limit.map(i64::from), 1, i64::MAX);
        constraints.finish()
    }

    /// The constraints on the fields that statements of a batch have too.
    pub(crate) fn constrain(&self, constraints: &mut Constraints, within: &str) {
        let field = |name: &str| format!("{within}{name}");
        constraints.required(&field("statement"), self.statement.as_ref());
        if let Some(statement) = &self.statement {
            constraints.size(&field("statement"), statement.len(), 1..=MAX_STATEMENT, || statement.clone());
        }
        if let Some(parameters) = &self.parameters {
            constraints.size(&field("parameters"), parameters.len(), 1..=usize::MAX, || "[]".to_owned());
        }
        constraints.one_of(
            &field("returnValuesOnConditionCheckFailure"),
            self.return_values_on_condition_check_failure.as_deref(),
            &["ALL_OLD", "NONE"],
        );
    }

    /// Whether a failed condition returns the item.
    pub(crate) fn shows_item(&self) -> bool {
        self.return_values_on_condition_check_failure.as_deref() == Some("ALL_OLD")
    }

    pub(crate) fn parse(&mut self) -> Result<Statement, ApiError> {
        let parameters = self.parameters.take().unwrap_or_default().into_iter().map(RawValue::check);
        let source = self.statement.as_deref().unwrap_or_default();
        Ok(parse_statement(source, parameters.collect::<Result<_, _>>()?)?)
    }

    /// Runs a statement of a batch.
    async fn run(
        &self,
        backend: &dyn Backend,
        statement: Result<Statement, ApiError>,
    ) -> Result<Outcome, ApiError> {
        let select = match statement? {
            Statement::Write(write) => return self.write(backend, write).await,
            Statement::Select(select) => select,
        };
        let schema = schema(backend, &select.table).await?;
        if select.index.is_some() || !select.is_of_one_item(&schema) {
            return Err(ApiError::validation(
                "Select statements within BatchExecuteStatement must specify the primary key in the where clause.",
            ));
        }
        self.select(backend, &schema, &select, None).await
    }

    async fn write(&self, backend: &dyn Backend, write: Write) -> Result<Outcome, ApiError> {
        let schema = schema(backend, &write.table).await?;
        if write.change == Change::Check {
            return Err(ApiError::validation(
                "EXISTS is a condition of transactions: use ExecuteTransaction",
            ));
        }
        let (returning, inserts) = (write.returning, matches!(write.change, Change::Insert(_)));
        let mutation = Write { table: schema.name.clone(), ..write }.mutation(&schema)?;
        let (mut put, mut changed) = (None, None);
        match &mutation.action {
            Action::Put(item) => put = Some(item.clone()),
            Action::Update(update) => changed = Some(Projection(update.targets().cloned().collect())),
            Action::Delete | Action::Check => {}
        }
        let old_image = returning.is_some_and(|image| !image.is_new);
        let written = decide(backend, mutation, &Ask { old_image, ..Ask::default() }).await?;
        let done = written.reply.map_err(|refused| {
            ApiError::refused(refused, written.partition.clone(), self.shows_item()).of_insertion(inserts)
        })?;
        let used = Usage::by_write(&schema, &done, put.as_ref());
        let image = returning.and_then(|image| {
            let item = if image.is_new { done.new } else { done.old }?;
            Some(changed.filter(|_| image.is_partial).map(|changed| changed.apply(&item)).unwrap_or(item))
        });
        Ok(Outcome {
            items: image.into_iter().filter(|item| !item.is_empty()).collect(),
            last_key: None,
            used,
            partition: written.partition,
        })
    }

    /// Reads a page: of a query where the statement fixes the hash key, else of a scan.
    async fn select(
        &self,
        backend: &dyn Backend,
        schema: &TableSchema,
        select: &Select,
        start: Option<Item>,
    ) -> Result<Outcome, ApiError> {
        let index = select.index.as_deref().and_then(|name| schema.extras.index(name));
        let (hash, range) = index.map_or((&schema.hash, &schema.range), |index| (&index.hash, &index.range));
        let (hash, range) = (hash.parts(), range.as_ref().map(KeyAttribute::parts).unwrap_or_default());
        let (key_condition, filter) = select.by_key_parts(&names(&hash), &names(&range))?;
        let page = PageRequest {
            table_name: Some(select.table.clone()),
            index_name: select.index.clone(),
            limit: self.limit,
            consistent_read: self.consistent_read,
            scan_index_forward: select.order.as_ref().map(|(_, descending)| !descending),
            ..PageRequest::default()
        };
        // A local index fetches the columns that it lacks, and a global one rejects them.
        let mut roots: Vec<_> = select.columns.iter().flatten().map(|column| &column.path.root).collect();
        roots.sort();
        roots.dedup();
        let projection = (index.is_some() && !roots.is_empty())
            .then(|| Projection(roots.into_iter().map(|root| Path::attribute(root)).collect()));
        let shape = PageFilter { filter, projection, ..PageFilter::default() };
        let found = match &key_condition {
            Some(condition) => page.query(backend, schema, condition, &shape, start).await?,
            None => page.scan(backend, schema, &shape, start, None).await?,
        };
        Ok(Outcome {
            items: found.items.into_iter().map(|item| select.shown(item)).collect(),
            last_key: found.last_key,
            used: found.used,
            partition: found.partition,
        })
    }

    fn checksum(&self) -> u32 {
        crc32fast::hash(self.statement.as_deref().unwrap_or_default().as_bytes())
    }

    /// The `NextToken` that continues after a key.
    fn token(&self, key: &Item) -> Result<String, ApiError> {
        let bytes = postcard::to_stdvec(&(self.checksum(), key))
            .map_err(|error| ApiError::new(Exception::InternalServerError, error.to_string()))?;
        Ok(URL_SAFE_NO_PAD.encode(bytes))
    }

    /// The key in a `NextToken`.
    fn start(&self, token: &str) -> Result<Item, ApiError> {
        let bytes = URL_SAFE_NO_PAD.decode(token).ok();
        let read = bytes.and_then(|bytes| postcard::from_bytes::<(u32, Item)>(&bytes).ok());
        match read {
            Some((checksum, key)) if checksum == self.checksum() => Ok(key),
            Some(_) => Err(ApiError::validation("NextToken does not match request")),
            None => Err(ApiError::validation("Given NextToken is invalid")),
        }
    }
}

impl BatchRequest {
    fn check_fields(&self) -> Result<(), ApiError> {
        let mut constraints = Constraints::default();
        constraints.consumed_capacity(self.return_consumed_capacity.as_deref());
        constraints.required("statements", self.statements.as_ref());
        if let Some(statements) = &self.statements {
            let count = statements.len();
            constraints.size("statements", count, 1..=MAX_STATEMENTS, || format!("[{count} statements]"));
        }
        for (index, statement) in self.statements.iter().flatten().enumerate() {
            statement.constrain(&mut constraints, &format!("statements.{}.member.", index + 1));
        }
        constraints.finish()
    }
}
