//! The kinds of deviation, each with the rule that allows it and the usual remedy.

use serde::Serialize;

macro_rules! guide {
    ($page:literal) => {
        concat!("https://docs.aws.amazon.com/amazondynamodb/latest/developerguide/", $page)
    };
}

macro_rules! api_reference {
    ($page:literal) => {
        concat!("https://docs.aws.amazon.com/amazondynamodb/latest/APIReference/", $page)
    };
}

/// A kind of deviation. Its effects have the same rule and remedy.
#[derive(Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Kind {
    /// Its name on the command line.
    pub name: &'static str,
    /// What happens.
    pub about: &'static str,
    /// Whether it applies unless kinds are named.
    pub default: bool,
    /// The revision of this catalogue that added it.
    #[serde(skip)]
    pub revision: u32,
    /// What a program must do for it to occur.
    pub needs: &'static str,
    /// Why DynamoDB may do that.
    pub rule: &'static str,
    /// Where AWS says so.
    pub source: &'static str,
    /// What applications usually do about it.
    pub remedy: &'static str,
}

pub(super) const AMBIGUOUS_WRITE: Kind = Kind {
    name: "ambiguous-write",
    about: "a write is applied, and then gets HTTP 500 or no response",
    default: true,
    revision: 1,
    needs: "a successful write",
    rule: "A write that ends in HTTP 500 or a broken connection may have succeeded. The SDKs retry it.",
    source: guide!("Programming.Errors.html"),
    remedy: "Make the write idempotent. Store a unique ID with a conditional write, and accept an item that has this ID. \
             Send an increment in TransactWriteItems, whose token makes a retry harmless.",
};

pub(super) const TRANSIENT_ERROR: Kind = Kind {
    name: "transient-error",
    about: "a request has no effect, and gets HTTP 500 or 503, or is throttled",
    default: true,
    revision: 1,
    needs: "an item, batch, transaction, Query or Scan request",
    rule: "Any request may get HTTP 500, HTTP 503 or ThrottlingException, and one for a provisioned table may get \
           ProvisionedThroughputExceededException. It should then be retried.",
    source: guide!("Programming.Errors.html"),
    remedy: "Leave the SDK's retries on, or retry with exponential backoff. Do not take an error for an absent item.",
};

pub(super) const PARTIAL_BATCH: Kind = Kind {
    name: "partial-batch",
    about: "a batch succeeds, but leaves a key or an item unprocessed",
    default: true,
    revision: 1,
    needs: "a BatchGetItem or BatchWriteItem request for two items or more",
    rule: "A batch succeeds if any part of it does, and returns the rest in UnprocessedKeys or UnprocessedItems. \
           The SDKs' plain clients do not retry those.",
    source: guide!("Programming.Errors.html#Programming.Errors.BatchOperations"),
    remedy: "Send the unprocessed part again, with exponential backoff, until none is left. Do not rely on the order of \
             the results.",
};

pub(super) const SHORT_PAGE: Kind = Kind {
    name: "short-page",
    about: "a page of a Query or Scan ends early or is empty, as 1 MB of data would cause",
    default: true,
    revision: 1,
    needs: "a Query or Scan whose filter rejects its first item, or that reads two items without a Limit below 4",
    rule: "A page ends after 1 MB of data, even below its Limit, and a filter applies after that. Only a page without \
           LastEvaluatedKey is the last. Growler ended this page as 1 MB of data would: if the request can never read \
           that much, allow the finding.",
    source: guide!("Query.Pagination.html"),
    remedy: "Follow LastEvaluatedKey until it is absent, also after an empty page, or use the SDK's paginator.",
};

pub(super) const TRANSACTION_CONFLICT: Kind = Kind {
    name: "transaction-conflict",
    about: "a transaction, or a write of an item that a transaction writes, is rejected for a conflict",
    default: true,
    revision: 1,
    needs: "a transaction",
    rule: "A transaction is cancelled if one of its items is being written, and a write is rejected if a write \
           transaction has its item. The SDKs do not \
           retry a cancelled transaction. If no two clients can use this item at once, allow the finding.",
    source: guide!("transaction-apis.html#transaction-conflict-handling"),
    remedy: "Retry after TransactionConflictException, and after a cancellation whose reason is TransactionConflict. \
             Do not take every cancellation for a failed condition.",
};

pub(super) const THROTTLED_TRANSACTION: Kind = Kind {
    name: "throttled-transaction",
    about: "a transaction is cancelled because one of its items is throttled",
    default: true,
    revision: 1,
    needs: "a transaction",
    rule: "A transaction that lacks capacity is cancelled with the reason ThrottlingError, or \
           ProvisionedThroughputExceeded on a provisioned table. The SDKs do not retry a cancelled transaction.",
    source: api_reference!("API_TransactWriteItems.html"),
    remedy: "Retry with exponential backoff after a cancellation for either reason. Only ConditionalCheckFailed means \
             that a condition failed.",
};

pub(super) const LATE_TTL: Kind = Kind {
    name: "late-ttl",
    about: "expired items are not deleted",
    default: true,
    revision: 1,
    needs: "an item that expires during the run, in a table with TTL",
    rule: "DynamoDB deletes an expired item within a few days. Until then, reads return it and conditions see it.",
    source: guide!("TTL.html"),
    remedy: "Compare the TTL attribute with the time in each read, filter and condition.",
};

pub(super) const STALE_READ: Kind = Kind {
    name: "stale-read",
    about: "an eventually consistent read misses the writes of the last second",
    default: true,
    revision: 1,
    needs: "a read without ConsistentRead that a write of the last second affects",
    rule: "Reads are eventually consistent by default, and may not reflect a recent write.",
    source: guide!("HowItWorks.ReadConsistency.html"),
    remedy: "Set ConsistentRead, or use the values that the write returned.",
};

pub(super) const INDEX_LAG: Kind = Kind {
    name: "index-lag",
    about: "a read of a global index misses the writes of the last second",
    default: true,
    revision: 1,
    needs: "a read of a global index that a write of the last second affects",
    rule: "Global indexes are updated asynchronously, and have no strongly consistent reads.",
    source: guide!("GSI.html#GSI.Writes"),
    remedy: "Read the table itself with ConsistentRead, or wait for the entry. Do not enforce uniqueness through an index.",
};

pub(super) const SHARD_ROLLOVER: Kind = Kind {
    name: "shard-rollover",
    about: "a stream's shards are closed before a write, and children follow them",
    default: false,
    revision: 1,
    needs: "a write to a table with a stream, and a reader of streams",
    rule: "Shards are created, split and closed at any time. A parent must be read before its children.",
    source: guide!("Streams.html#Streams.Processing"),
    remedy: "When a shard has no NextShardIterator, call DescribeStream again, and read its children from TRIM_HORIZON.",
};

pub(super) const SLOW_TABLE: Kind = Kind {
    name: "slow-table",
    about: "a new table is still being created, and rejects requests",
    default: false,
    revision: 1,
    needs: "a CreateTable request outside the set-up",
    rule: "CreateTable is asynchronous. A table serves reads and writes only once it is ACTIVE.",
    source: api_reference!("API_CreateTable.html"),
    remedy: "Call DescribeTable until the status is ACTIVE, or use the SDK's waiter.",
};

pub(super) const PERSISTENT_ERROR: Kind = Kind {
    name: "persistent-error",
    about: "a request and all its retries get HTTP 500; only for tests that tolerate a reported error",
    default: false,
    revision: 1,
    needs: "an item, batch, transaction, Query or Scan request",
    rule: "An error may outlast the SDK's retries, and then reaches the application.",
    source: guide!("Programming.Errors.html"),
    remedy: "Report the error to the caller. Do not take it for an absent item, a failed condition or a success.",
};

pub(super) const TABLE_ERROR: Kind = Kind {
    name: "table-error",
    about: "a request about a table has no effect, and gets HTTP 500 or is throttled",
    default: false,
    revision: 2,
    needs: "a request such as CreateTable or DescribeTable outside the set-up",
    rule: "Requests that create, describe, change or list tables may get HTTP 500, and get ThrottlingException if they come \
           too fast.",
    source: guide!("Programming.Errors.html"),
    remedy: "Leave the SDK's retries on, or retry with exponential backoff. Only ResourceNotFoundException means that a \
             table is absent.",
};

pub(super) const TABLE_PAGE: Kind = Kind {
    name: "table-page",
    about: "a page of ListTables ends early, as over 100 tables would cause",
    default: false,
    revision: 2,
    needs: "a ListTables request with two tables or more",
    rule: "ListTables returns at most 100 names. Growler ended this page early: if the account can never have that many \
           tables, allow the finding.",
    source: api_reference!("API_ListTables.html"),
    remedy: "Follow LastEvaluatedTableName until it is absent, or use the SDK's paginator.",
};

pub(super) const STREAM_ERROR: Kind = Kind {
    name: "stream-error",
    about: "a request of the Streams API gets HTTP 500 or is throttled",
    default: false,
    revision: 2,
    needs: "a request of the Streams API",
    rule: "Any request of the Streams API may get HTTP 500 or ThrottlingException. Its iterator stays valid.",
    source: api_reference!("API_streams_GetRecords.html"),
    remedy: "Leave the SDK's retries on, or retry with exponential backoff. Do not take an error for the end of a shard.",
};

pub(super) const STREAM_PAGE: Kind = Kind {
    name: "stream-page",
    about: "a page of records, shards or streams ends early, or a page of records is empty",
    default: false,
    revision: 2,
    needs: "a GetRecords request that returns a record, or a list of two shards or streams",
    rule: "GetRecords may return fewer records than the shard has, or none, and it may take several calls to reach them. \
           DescribeStream and ListStreams return at most 100 entries.",
    source: api_reference!("API_streams_GetRecords.html"),
    remedy: "Follow NextShardIterator also after an empty page. Follow LastEvaluatedShardId and LastEvaluatedStreamArn.",
};

pub(super) const SHARD_END: Kind = Kind {
    name: "shard-end",
    about: "a shard is closed, and its last records come without an iterator",
    default: false,
    revision: 2,
    needs: "a GetRecords request that returns a shard's last record",
    rule: "A response without NextShardIterator means that the shard is closed, and that no records follow. It may itself \
           have records.",
    source: api_reference!("API_streams_GetRecords.html"),
    remedy: "Process a page's records before you test its iterator. Then call DescribeStream, and read the shard's children.",
};

pub(super) const STATEMENT_ERROR: Kind = Kind {
    name: "statement-error",
    about: "a PartiQL request has no effect, and gets HTTP 500 or is throttled",
    default: false,
    revision: 2,
    needs: "a PartiQL request",
    rule: "A PartiQL request may get HTTP 500 or ThrottlingException, as any other may.",
    source: api_reference!("API_ExecuteStatement.html"),
    remedy: "Leave the SDK's retries on, or retry with exponential backoff.",
};

pub(super) const STATEMENT_PAGE: Kind = Kind {
    name: "statement-page",
    about: "a page of a PartiQL SELECT ends early, as 1 MB of data would cause",
    default: false,
    revision: 2,
    needs: "a SELECT that returns two items without a Limit below 4",
    rule: "A SELECT returns at most 1 MB of data, and then a NextToken. Growler ended this page early: if the statement can \
           never read that much, allow the finding.",
    source: api_reference!("API_ExecuteStatement.html"),
    remedy: "Follow NextToken until it is absent, also after an empty page.",
};

impl Kind {
    /// The revision of this catalogue. A baseline of an earlier one has not recorded the later kinds.
    pub const REVISION: u32 = 2;

    /// All kinds, in the order in which they are listed.
    pub const ALL: [&'static Self; 19] = [
        &AMBIGUOUS_WRITE,
        &TRANSIENT_ERROR,
        &PARTIAL_BATCH,
        &SHORT_PAGE,
        &TRANSACTION_CONFLICT,
        &THROTTLED_TRANSACTION,
        &LATE_TTL,
        &STALE_READ,
        &INDEX_LAG,
        &SHARD_ROLLOVER,
        &SLOW_TABLE,
        &TABLE_ERROR,
        &TABLE_PAGE,
        &STREAM_ERROR,
        &STREAM_PAGE,
        &SHARD_END,
        &STATEMENT_ERROR,
        &STATEMENT_PAGE,
        &PERSISTENT_ERROR,
    ];

    /// Whether `all` includes it. An ordinary test fails on any error that reaches it.
    #[must_use]
    pub fn is_in_all(&self) -> bool {
        self.name != PERSISTENT_ERROR.name
    }

    /// The kind of this name.
    #[must_use]
    pub fn find(name: &str) -> Option<&'static Self> {
        Self::ALL.into_iter().find(|kind| kind.name == name)
    }
}
