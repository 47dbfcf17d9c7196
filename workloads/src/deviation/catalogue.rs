//! The kinds of deviation, each with its effects, the rule that allows it and the usual remedy.

use serde::Serialize;

macro_rules! guide {
    ($page:literal) => {
        concat!("https://docs.aws.amazon.com/amazondynamodb/latest/developerguide/", $page)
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
    /// What a program must do for it to occur.
    pub needs: &'static str,
    /// Why DynamoDB may do that.
    pub rule: &'static str,
    /// Where AWS says so.
    pub source: &'static str,
    /// What applications usually do about it.
    pub remedy: &'static str,
}

const AMBIGUOUS_WRITE: Kind = Kind {
    name: "ambiguous-write",
    about: "a write is applied, and then gets HTTP 500 or no response",
    default: true,
    needs: "a successful write",
    rule: "A write that ends in HTTP 500 or a broken connection may have succeeded. The SDKs retry it.",
    source: guide!("Programming.Errors.html"),
    remedy: "Make the write idempotent. Store a unique ID with a conditional write, and accept an item that has this ID. \
             Send an increment in TransactWriteItems, whose token makes a retry harmless.",
};

const TRANSIENT_ERROR: Kind = Kind {
    name: "transient-error",
    about: "a request has no effect, and gets HTTP 500 or 503, or is throttled",
    default: true,
    needs: "an item, batch, transaction, Query or Scan request",
    rule: "Any request may get HTTP 500, HTTP 503 or ThrottlingException, and one for a provisioned table may get \
           ProvisionedThroughputExceededException. It should then be retried.",
    source: guide!("Programming.Errors.html"),
    remedy: "Leave the SDK's retries on, or retry with exponential backoff. Do not take an error for an absent item.",
};

const PARTIAL_BATCH: Kind = Kind {
    name: "partial-batch",
    about: "a batch succeeds, but leaves a key or an item unprocessed",
    default: true,
    needs: "a BatchGetItem or BatchWriteItem request for two items or more",
    rule: "A batch succeeds if any part of it does, and returns the rest in UnprocessedKeys or UnprocessedItems. \
           The SDKs' plain clients do not retry those.",
    source: guide!("Programming.Errors.html#Programming.Errors.BatchOperations"),
    remedy: "Send the unprocessed part again, with exponential backoff, until none is left. Do not rely on the order of \
             the results.",
};

const SHORT_PAGE: Kind = Kind {
    name: "short-page",
    about: "a page of a Query or Scan ends early or is empty, as 1 MB of data would cause",
    default: true,
    needs: "a Query or Scan whose filter rejects its first item, or that reads two items without a Limit below 4",
    rule: "A page ends after 1 MB of data, even below its Limit, and a filter applies after that. Only a page without \
           LastEvaluatedKey is the last. Growler ended this page as 1 MB of data would: if the request can never read \
           that much, allow the finding.",
    source: guide!("Query.Pagination.html"),
    remedy: "Follow LastEvaluatedKey until it is absent, also after an empty page, or use the SDK's paginator.",
};

const TRANSACTION_CONFLICT: Kind = Kind {
    name: "transaction-conflict",
    about: "a transaction, or a write of an item that a transaction writes, is rejected for a conflict",
    default: true,
    needs: "a transaction",
    rule: "A transaction is cancelled if one of its items is being written, and a write is rejected if a write \
           transaction has its item. The SDKs do not \
           retry a cancelled transaction. If no two clients can use this item at once, allow the finding.",
    source: guide!("transaction-apis.html#transaction-conflict-handling"),
    remedy: "Retry after TransactionConflictException, and after a cancellation whose reason is TransactionConflict. \
             Do not take every cancellation for a failed condition.",
};

const THROTTLED_TRANSACTION: Kind = Kind {
    name: "throttled-transaction",
    about: "a transaction is cancelled because one of its items is throttled",
    default: true,
    needs: "a transaction",
    rule: "A transaction that lacks capacity is cancelled with the reason ThrottlingError, or \
           ProvisionedThroughputExceeded on a provisioned table. The SDKs do not retry a cancelled transaction.",
    source: "https://docs.aws.amazon.com/amazondynamodb/latest/APIReference/API_TransactWriteItems.html",
    remedy: "Retry with exponential backoff after a cancellation for either reason. Only ConditionalCheckFailed means \
             that a condition failed.",
};

const LATE_TTL: Kind = Kind {
    name: "late-ttl",
    about: "expired items are not deleted",
    default: true,
    needs: "an item that expires during the run, in a table with TTL",
    rule: "DynamoDB deletes an expired item within a few days. Until then, reads return it and conditions see it.",
    source: guide!("TTL.html"),
    remedy: "Compare the TTL attribute with the time in each read, filter and condition.",
};

const STALE_READ: Kind = Kind {
    name: "stale-read",
    about: "an eventually consistent read misses the writes of the last second",
    default: false,
    needs: "a read without ConsistentRead that a write of the last second affects",
    rule: "Reads are eventually consistent by default, and may not reflect a recent write.",
    source: guide!("HowItWorks.ReadConsistency.html"),
    remedy: "Set ConsistentRead, or use the values that the write returned.",
};

const INDEX_LAG: Kind = Kind {
    name: "index-lag",
    about: "a read of a global index misses the writes of the last second",
    default: false,
    needs: "a read of a global index that a write of the last second affects",
    rule: "Global indexes are updated asynchronously, and have no strongly consistent reads.",
    source: guide!("GSI.html#GSI.Writes"),
    remedy: "Read the table itself with ConsistentRead, or wait for the entry. Do not enforce uniqueness through an index.",
};

const SHARD_ROLLOVER: Kind = Kind {
    name: "shard-rollover",
    about: "a stream's shards are closed before a write, and children follow them",
    default: false,
    needs: "a write to a table with a stream, and a reader of streams",
    rule: "Shards are created, split and closed at any time. A parent must be read before its children.",
    source: guide!("Streams.html#Streams.Processing"),
    remedy: "When a shard has no NextShardIterator, call DescribeStream again, and read its children from TRIM_HORIZON.",
};

const SLOW_TABLE: Kind = Kind {
    name: "slow-table",
    about: "a new table is still being created, and rejects requests",
    default: false,
    needs: "a CreateTable request outside the set-up",
    rule: "CreateTable is asynchronous. A table serves reads and writes only once it is ACTIVE.",
    source: "https://docs.aws.amazon.com/amazondynamodb/latest/APIReference/API_CreateTable.html",
    remedy: "Call DescribeTable until the status is ACTIVE, or use the SDK's waiter.",
};

const PERSISTENT_ERROR: Kind = Kind {
    name: "persistent-error",
    about: "a request and all its retries get HTTP 500; only for tests that tolerate a reported error",
    default: false,
    needs: "an item, batch, transaction, Query or Scan request",
    rule: "An error may outlast the SDK's retries, and then reaches the application.",
    source: guide!("Programming.Errors.html"),
    remedy: "Report the error to the caller. Do not take it for an absent item, a failed condition or a success.",
};

impl Kind {
    /// All kinds, in the order in which they are listed.
    pub const ALL: [&'static Self; 12] = [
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

    /// Its effects.
    pub fn effects(&'static self) -> impl Iterator<Item = Effect> {
        Effect::ALL.into_iter().filter(move |effect| effect.kind().name == self.name)
    }
}

/// What is done to one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[allow(missing_docs, reason = "`sentence` describes each")]
pub enum Effect {
    ErrorAfterWrite,
    NoResponse,
    InternalError,
    Unavailable,
    Throttled,
    ThroughputExceeded,
    FirstUnprocessed,
    LastUnprocessed,
    EarlyEnd,
    EmptyFirstPage,
    EmptyPages,
    EmptyLastPage,
    Conflict,
    CancelledForThrottling,
    /// The store applies this one, for a whole run.
    ExpiredItemsStay,
    StaleTable,
    StaleIndex,
    Rollover,
    StillCreating,
    PersistentError,
}

impl Effect {
    pub(super) const ALL: [Self; 20] = [
        Self::ErrorAfterWrite,
        Self::NoResponse,
        Self::InternalError,
        Self::Unavailable,
        Self::Throttled,
        Self::ThroughputExceeded,
        Self::FirstUnprocessed,
        Self::LastUnprocessed,
        Self::EarlyEnd,
        Self::EmptyFirstPage,
        Self::EmptyPages,
        Self::EmptyLastPage,
        Self::Conflict,
        Self::CancelledForThrottling,
        Self::ExpiredItemsStay,
        Self::StaleTable,
        Self::StaleIndex,
        Self::Rollover,
        Self::StillCreating,
        Self::PersistentError,
    ];

    fn entry(self) -> (&'static Kind, &'static str) {
        match self {
            Self::ErrorAfterWrite => (&AMBIGUOUS_WRITE, "error-after-write"),
            Self::NoResponse => (&AMBIGUOUS_WRITE, "no-response"),
            Self::InternalError => (&TRANSIENT_ERROR, "internal-error"),
            Self::Unavailable => (&TRANSIENT_ERROR, "unavailable"),
            Self::Throttled => (&TRANSIENT_ERROR, "throttled"),
            Self::ThroughputExceeded => (&TRANSIENT_ERROR, "throughput-exceeded"),
            Self::FirstUnprocessed => (&PARTIAL_BATCH, "first-unprocessed"),
            Self::LastUnprocessed => (&PARTIAL_BATCH, "last-unprocessed"),
            Self::EarlyEnd => (&SHORT_PAGE, "early-end"),
            Self::EmptyFirstPage => (&SHORT_PAGE, "empty-first-page"),
            Self::EmptyPages => (&SHORT_PAGE, "empty-pages"),
            Self::EmptyLastPage => (&SHORT_PAGE, "empty-last-page"),
            Self::Conflict => (&TRANSACTION_CONFLICT, "conflict"),
            Self::CancelledForThrottling => (&THROTTLED_TRANSACTION, "cancelled-for-throttling"),
            Self::ExpiredItemsStay => (&LATE_TTL, "expired-items-stay"),
            Self::StaleTable => (&STALE_READ, "stale-table"),
            Self::StaleIndex => (&INDEX_LAG, "stale-index"),
            Self::Rollover => (&SHARD_ROLLOVER, "rollover"),
            Self::StillCreating => (&SLOW_TABLE, "still-creating"),
            Self::PersistentError => (&PERSISTENT_ERROR, "persistent-error"),
        }
    }

    /// Its kind.
    #[must_use]
    pub fn kind(self) -> &'static Kind {
        self.entry().0
    }

    /// Its name in `app.json`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.entry().1
    }

    /// What was done.
    #[must_use]
    pub fn sentence(self) -> &'static str {
        match self {
            Self::ErrorAfterWrite => "The write was applied, and then answered with HTTP 500.",
            Self::NoResponse => "The write was applied, and then the connection was closed.",
            Self::InternalError => "The request had no effect, and got HTTP 500.",
            Self::Unavailable => "The request had no effect, and got HTTP 503.",
            Self::Throttled => "The request had no effect, and was throttled.",
            Self::ThroughputExceeded => "The request had no effect, and exceeded the provisioned throughput.",
            Self::FirstUnprocessed => "The first element of the batch was returned as unprocessed.",
            Self::LastUnprocessed => "The last element of the batch was returned as unprocessed.",
            Self::EarlyEnd => "The page ended after half of its items, with a LastEvaluatedKey.",
            Self::EmptyFirstPage => "The page ended after an item that the filter removed, so it was empty.",
            Self::EmptyPages => "Each page ended after one item, and was empty if the filter removed that.",
            Self::EmptyLastPage => {
                "The page had every item, but also a LastEvaluatedKey. The next one was empty."
            }
            Self::Conflict => "The request had no effect, because of a conflict with a transaction.",
            Self::CancelledForThrottling => "The transaction was cancelled, because an item was throttled.",
            Self::ExpiredItemsStay => "Expired items stayed for the whole run.",
            Self::StaleTable => "The read missed the writes of the last second.",
            Self::StaleIndex => "The index lacked the writes of the last second.",
            Self::Rollover => "Each shard was closed just before this write, and got two children.",
            Self::StillCreating => "The table was still being created, and rejected requests.",
            Self::PersistentError => "The request and its retries had no effect, and got HTTP 500.",
        }
    }

    /// The effect of this name.
    #[must_use]
    pub fn find(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|effect| effect.name() == name)
    }

    /// Whether it applies a write, and hides that.
    #[must_use]
    pub fn is_ambiguous(self) -> bool {
        self.kind().name == AMBIGUOUS_WRITE.name
    }

    /// Whether the SDKs hide it from the application.
    #[must_use]
    pub fn is_transient(self) -> bool {
        self.kind().name == TRANSIENT_ERROR.name
    }

    pub(super) fn cuts_pages(self) -> bool {
        self.kind().name == SHORT_PAGE.name
    }

    /// Whether a rule applies it to every request of a shape.
    #[must_use]
    pub fn is_blanket(self) -> bool {
        self.cuts_pages() || matches!(self, Self::ExpiredItemsStay | Self::StillCreating)
    }

    /// Whether it needs a second store that lags.
    #[must_use]
    pub fn is_stale(self) -> bool {
        matches!(self, Self::StaleTable | Self::StaleIndex)
    }
}
