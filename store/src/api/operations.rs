//! Which operation a request names, and its body as that operation's parameters.

use http::HeaderMap;

use super::backend::Backend;
use super::error::{ApiError, Exception};
use super::extension::Asked;
use super::features::Features;
use super::handlers::{
    account, backups, batch, items, query_scan, statements, streams, tables, tags, time_to_live,
    transactions, update_table,
};
use super::request::serialization::read;
use super::response::reply::Reply;

/// What every `X-Amz-Target` starts with: the API's version.
const TARGET_PREFIX: &str = "DynamoDB_20120810.";
/// The same of those that read streams, which are an API of their own.
const STREAMS_PREFIX: &str = "DynamoDBStreams_20120810.";

/// The operations of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    CreateTable,
    DescribeTable,
    ListTables,
    DeleteTable,
    PutItem,
    GetItem,
    DeleteItem,
    UpdateItem,
    Query,
    Scan,
    BatchGetItem,
    BatchWriteItem,
    ExecuteStatement,
    BatchExecuteStatement,
    TransactWriteItems,
    TransactGetItems,
    ExecuteTransaction,
    DescribeLimits,
    DescribeEndpoints,
    UpdateTable,
    TagResource,
    UntagResource,
    ListTagsOfResource,
    UpdateTimeToLive,
    DescribeTimeToLive,
    ListStreams,
    DescribeStream,
    GetShardIterator,
    GetRecords,
    Backups(backups::Operation),
}

impl Operation {
    /// The operation that an `X-Amz-Target` names.
    pub(crate) fn from_target(target: &str) -> Result<Self, ApiError> {
        if let Some(operation) = target.strip_prefix(STREAMS_PREFIX).and_then(Self::of_streams) {
            return Ok(operation);
        }
        let name = target.strip_prefix(TARGET_PREFIX).unwrap_or(target);
        match name {
            _ if name == target => {}
            "CreateTable" => return Ok(Self::CreateTable),
            "DescribeTable" => return Ok(Self::DescribeTable),
            "ListTables" => return Ok(Self::ListTables),
            "DeleteTable" => return Ok(Self::DeleteTable),
            "PutItem" => return Ok(Self::PutItem),
            "GetItem" => return Ok(Self::GetItem),
            "DeleteItem" => return Ok(Self::DeleteItem),
            "UpdateItem" => return Ok(Self::UpdateItem),
            "Query" => return Ok(Self::Query),
            "Scan" => return Ok(Self::Scan),
            "BatchGetItem" => return Ok(Self::BatchGetItem),
            "BatchWriteItem" => return Ok(Self::BatchWriteItem),
            "ExecuteStatement" => return Ok(Self::ExecuteStatement),
            "BatchExecuteStatement" => return Ok(Self::BatchExecuteStatement),
            "TransactWriteItems" => return Ok(Self::TransactWriteItems),
            "TransactGetItems" => return Ok(Self::TransactGetItems),
            "ExecuteTransaction" => return Ok(Self::ExecuteTransaction),
            "DescribeLimits" => return Ok(Self::DescribeLimits),
            "DescribeEndpoints" => return Ok(Self::DescribeEndpoints),
            "UpdateTable" => return Ok(Self::UpdateTable),
            "TagResource" => return Ok(Self::TagResource),
            "UntagResource" => return Ok(Self::UntagResource),
            "ListTagsOfResource" => return Ok(Self::ListTagsOfResource),
            "UpdateTimeToLive" => return Ok(Self::UpdateTimeToLive),
            "DescribeTimeToLive" => return Ok(Self::DescribeTimeToLive),
            _ => {
                if let Some(operation) = backups::Operation::named(name) {
                    return Ok(Self::Backups(operation));
                }
            }
        }
        let message = match name {
            _ if name == target => String::new(),
            _ => format!("The operation {name} is not supported by this store"),
        };
        Err(ApiError::new(Exception::UnknownOperation, message))
    }

    fn of_streams(name: &str) -> Option<Self> {
        match name {
            "ListStreams" => Some(Self::ListStreams),
            "DescribeStream" => Some(Self::DescribeStream),
            "GetShardIterator" => Some(Self::GetShardIterator),
            "GetRecords" => Some(Self::GetRecords),
            _ => None,
        }
    }

    /// Runs the operation. Only those on items look at the extension's headers.
    pub(crate) async fn run(
        self,
        backend: &dyn Backend,
        features: &Features,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<Reply, ApiError> {
        let asked = || Asked::read(headers);
        if self.is_on_several() {
            asked()?.of_several()?;
        }
        match self {
            Self::CreateTable => tables::create_table(backend, read(body)?).await,
            Self::DescribeTable => tables::describe_table(backend, read(body)?).await,
            Self::ListTables => tables::list_tables(backend, read(body)?).await,
            Self::DeleteTable => tables::delete_table(backend, read(body)?).await,
            Self::PutItem => items::put_item(backend, read(body)?, asked()?).await,
            Self::GetItem => items::get_item(backend, read(body)?, asked()?).await,
            Self::DeleteItem => items::delete_item(backend, read(body)?, asked()?).await,
            Self::UpdateItem => items::update_item(backend, read(body)?, asked()?).await,
            Self::Query => query_scan::query(backend, read(body)?).await,
            Self::Scan => query_scan::scan(backend, read(body)?).await,
            Self::BatchGetItem => batch::batch_get_item(backend, read(body)?).await,
            Self::BatchWriteItem => batch::batch_write_item(backend, read(body)?).await,
            Self::ExecuteStatement => statements::execute_statement(backend, read(body)?).await,
            Self::BatchExecuteStatement => statements::batch_execute_statement(backend, read(body)?).await,
            Self::TransactWriteItems => transactions::transact_write_items(backend, read(body)?).await,
            Self::TransactGetItems => transactions::transact_get_items(backend, read(body)?).await,
            Self::ExecuteTransaction => transactions::execute_transaction(backend, read(body)?).await,
            Self::DescribeLimits => account::describe_limits(),
            Self::DescribeEndpoints => account::describe_endpoints(headers),
            Self::UpdateTable => update_table::update_table(backend, features, read(body)?).await,
            Self::Backups(operation) => Box::pin(operation.run(backend, features, body)).await,
            Self::TagResource => tags::tag_resource(backend, read(body)?).await,
            Self::UntagResource => tags::untag_resource(backend, read(body)?).await,
            Self::ListTagsOfResource => tags::list_tags(backend, read(body)?).await,
            Self::UpdateTimeToLive => time_to_live::update(backend, read(body)?).await,
            Self::DescribeTimeToLive => time_to_live::describe(backend, read(body)?).await,
            Self::ListStreams => streams::list_streams(backend, read(body)?).await,
            Self::DescribeStream => streams::describe_stream(backend, read(body)?).await,
            Self::GetShardIterator => streams::get_shard_iterator(backend, read(body)?).await,
            Self::GetRecords => streams::get_records(backend, read(body)?).await,
        }
    }

    /// Whether several items may be meant, so that the extension's headers could not say which.
    fn is_on_several(self) -> bool {
        matches!(
            self,
            Self::Query
                | Self::Scan
                | Self::BatchGetItem
                | Self::BatchWriteItem
                | Self::ExecuteStatement
                | Self::BatchExecuteStatement
                | Self::TransactWriteItems
                | Self::TransactGetItems
                | Self::ExecuteTransaction
        )
    }
}
