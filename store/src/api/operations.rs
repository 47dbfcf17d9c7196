//! Dispatches a request to the handler of its operation.

use http::HeaderMap;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde::de::value::{self, StrDeserializer};

use super::api_error::ApiError;
use super::backend::Backend;
use super::exception::Exception;
use super::extension::ExtensionHeaders;
use super::features::Features;
use super::handlers::{
    account, backups, batch, items, query_scan, statements, streams, tables, tags, time_to_live,
    transactions, update_table,
};
use super::request::serialization::read;
use super::request::unsupported::read_supported;
use super::response::reply::Reply;

/// What every `X-Amz-Target` starts with: the API's version.
const TARGET_PREFIX: &str = "DynamoDB_20120810.";
/// The prefix of the Streams API.
const STREAMS_PREFIX: &str = "DynamoDBStreams_20120810.";

/// The operations of the store, under their names on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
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
    #[serde(skip)]
    Backups(backups::Operation),
}

/// The variant of this name.
fn named<T: DeserializeOwned>(name: &str) -> Option<T> {
    T::deserialize(StrDeserializer::<value::Error>::new(name)).ok()
}

impl Operation {
    /// The operation that an `X-Amz-Target` names.
    pub(crate) fn from_target(target: &str) -> Result<Self, ApiError> {
        let unknown = |message| ApiError::new(Exception::UnknownOperation, message);
        if let Some(operation) =
            target.strip_prefix(STREAMS_PREFIX).and_then(named).filter(Self::is_on_streams)
        {
            return Ok(operation);
        }
        let name = target.strip_prefix(TARGET_PREFIX).ok_or_else(|| unknown(String::new()))?;
        let operation = named(name).filter(|operation| !Self::is_on_streams(operation));
        let operation = operation.or_else(|| named(name).map(Self::Backups));
        operation.ok_or_else(|| unknown(format!("The operation {name} is not supported by this store")))
    }

    fn is_on_streams(&self) -> bool {
        matches!(self, Self::ListStreams | Self::DescribeStream | Self::GetShardIterator | Self::GetRecords)
    }

    /// Runs the operation. Only those on items look at the extension's headers.
    pub(crate) async fn run(
        self,
        backend: &dyn Backend,
        features: &Features,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<Reply, ApiError> {
        let asked = || ExtensionHeaders::read(headers);
        if self.is_on_several() {
            asked()?.of_several()?;
        }
        match self {
            Self::CreateTable => tables::create_table(backend, read_supported(body)?).await,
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
            Self::UpdateTable => update_table::update_table(backend, features, read_supported(body)?).await,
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

    /// Whether it may touch several items, so that the extension's headers do not apply.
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
