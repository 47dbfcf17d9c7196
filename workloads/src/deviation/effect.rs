//! The effects of the kinds of deviation.

use super::catalogue::{
    AMBIGUOUS_WRITE, INDEX_LAG, Kind, LATE_TTL, PARTIAL_BATCH, PERSISTENT_ERROR, SHARD_END, SHARD_ROLLOVER,
    SHORT_PAGE, SLOW_TABLE, STALE_READ, STATEMENT_ERROR, STATEMENT_PAGE, STREAM_ERROR, STREAM_PAGE,
    TABLE_ERROR, TABLE_PAGE, THROTTLED_TRANSACTION, TRANSACTION_CONFLICT, TRANSIENT_ERROR,
};

impl Kind {
    /// Its effects.
    pub fn effects(&'static self) -> impl Iterator<Item = Effect> {
        Effect::ALL.into_iter().filter(move |effect| effect.kind().name == self.name)
    }
}

/// What is done to one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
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
    TableInternalError,
    TableThrottled,
    FewerTables,
    StreamInternalError,
    StreamThrottled,
    ShortStreamPage,
    NoRecordsYet,
    LastRecords,
    StatementInternalError,
    StatementThrottled,
    ShortStatementPage,
}

impl Effect {
    pub(super) const ALL: [Self; 31] = [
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
        Self::TableInternalError,
        Self::TableThrottled,
        Self::FewerTables,
        Self::StreamInternalError,
        Self::StreamThrottled,
        Self::ShortStreamPage,
        Self::NoRecordsYet,
        Self::LastRecords,
        Self::StatementInternalError,
        Self::StatementThrottled,
        Self::ShortStatementPage,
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
            Self::TableInternalError => (&TABLE_ERROR, "table-internal-error"),
            Self::TableThrottled => (&TABLE_ERROR, "table-throttled"),
            Self::FewerTables => (&TABLE_PAGE, "fewer-tables"),
            Self::StreamInternalError => (&STREAM_ERROR, "stream-internal-error"),
            Self::StreamThrottled => (&STREAM_ERROR, "stream-throttled"),
            Self::ShortStreamPage => (&STREAM_PAGE, "short-stream-page"),
            Self::NoRecordsYet => (&STREAM_PAGE, "no-records-yet"),
            Self::LastRecords => (&SHARD_END, "last-records"),
            Self::StatementInternalError => (&STATEMENT_ERROR, "statement-internal-error"),
            Self::StatementThrottled => (&STATEMENT_ERROR, "statement-throttled"),
            Self::ShortStatementPage => (&STATEMENT_PAGE, "short-statement-page"),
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
            Self::ErrorAfterWrite => "The write was applied, and then got HTTP 500.",
            Self::NoResponse => "The write was applied, and then the connection was closed.",
            Self::InternalError
            | Self::TableInternalError
            | Self::StreamInternalError
            | Self::StatementInternalError => "The request had no effect, and got HTTP 500.",
            Self::Unavailable => "The request had no effect, and got HTTP 503.",
            Self::Throttled | Self::TableThrottled | Self::StreamThrottled | Self::StatementThrottled => {
                "The request had no effect, and was throttled."
            }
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
            Self::FewerTables | Self::ShortStreamPage | Self::ShortStatementPage => {
                "The page ended after half of its entries, with a cursor."
            }
            Self::NoRecordsYet => {
                "The page had no records, although the shard had some. The next one had them."
            }
            Self::LastRecords => {
                "The shard was closed, and its last records came without a NextShardIterator."
            }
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
        [TRANSIENT_ERROR.name, TABLE_ERROR.name, STREAM_ERROR.name, STATEMENT_ERROR.name]
            .contains(&self.kind().name)
    }

    pub(super) fn cuts_pages(self) -> bool {
        self.kind().name == SHORT_PAGE.name
    }

    /// Whether it halves a page of something other than a Query or a Scan.
    pub(super) fn cuts_lists(self) -> bool {
        matches!(self, Self::FewerTables | Self::ShortStreamPage | Self::ShortStatementPage)
    }

    /// Whether a rule applies it to every request of a shape.
    #[must_use]
    pub fn is_blanket(self) -> bool {
        self.cuts_pages()
            || self.cuts_lists()
            || matches!(
                self,
                Self::ExpiredItemsStay | Self::StillCreating | Self::NoRecordsYet | Self::LastRecords
            )
    }

    /// Whether it needs a second store that lags.
    #[must_use]
    pub fn is_stale(self) -> bool {
        matches!(self, Self::StaleTable | Self::StaleIndex)
    }
}
