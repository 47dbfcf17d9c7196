//! The kinds of defect by which an audit groups its findings.
//!
//! | cause | breaks |
//! |---|---|
//! | `requests` | `api` |
//! | `lost-writes`, `reads`, `stale-images`, `return-values` | `register` |
//! | `conditions` | `cas-register`; also `upsert` or `mutex` if found there |
//! | `isolation` | `list-append`; also `ring` or `long-fork` if found there |
//! | `tokens` | `list-append` |
//! | `atomicity` | `bank` |
//! | `transaction-conditions` | `rw-register` |
//! | `cancellation` | `cancel` |
//! | `locks` | `mutex` |
//! | `counters` | `counter` |
//! | `torn-items` | `item` |
//! | `pagination` | `scan` |
//! | `convergence` | `set` |
//! | `batch-writes`, `batch-reads` | `batch` |
//! | `indexes` | `index` |
//! | `streams` | `stream` |
//! | `expiry` | `ttl` |
//! | `replication` | `global-table` |
//! | `strong-replication` | `global-table-strong` |
//! | `restores` | `restore` |
//! | `availability`, `responses`, `other` | no guarantee, but they fail the audit |

use growler_checker::anomaly::descriptor::Defect;

/// Listed among the calls of a finding that involves a conditional single-item write.
pub(super) const CONDITIONAL: &str = "conditional";

macro_rules! causes {
    ($($cause:ident = $name:literal, $summary:literal;)*) => {
        /// A kind of defect. The most severe sorts first: damaged data, then wrong reads, then the rest.
        /// [`Cause::Requests`] is outside this order.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
                pub enum Cause {
            $(#[doc = $summary] $cause),*
        }

        impl Cause {
            pub(super) const ALL: &[Self] = &[$(Self::$cause),*];

            pub(super) fn of(defect: Defect) -> Self {
                match defect { $(Defect::$cause => Self::$cause),* }
            }

            /// Its name in `audit.json`.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(Self::$cause => $name),* }
            }

            /// Its heading in reports.
            #[must_use]
            pub fn summary(self) -> &'static str {
                match self { $(Self::$cause => $summary),* }
            }
        }
    };
}

causes! {
    LostWrites = "lost-writes", "Single-item writes are lost or misapplied";
    Conditions = "conditions", "Condition expressions are not enforced correctly";
    Atomicity = "atomicity", "Transactions are partly applied or partly visible";
    Cancellation = "cancellation", "Cancelled transactions change data";
    TransactionConditions = "transaction-conditions", "Conditions in transactions are not enforced correctly";
    Tokens = "tokens", "ClientRequestToken is not honoured";
    Counters = "counters", "Increments are not atomic";
    BatchWrites = "batch-writes", "BatchWriteItem misreports what it wrote";
    Expiry = "expiry", "Items expire at the wrong time";
    TornItems = "torn-items", "Updates are partly applied or partly visible";
    Isolation = "isolation", "Transactions are not isolated";
    Locks = "locks", "Lock operations are not atomic";
    Reads = "reads", "GetItem returns stale or wrong items";
    Pagination = "pagination", "Query or Scan returns the wrong items";
    Convergence = "convergence", "Eventually consistent reads do not converge";
    BatchReads = "batch-reads", "BatchGetItem returns the wrong items";
    Indexes = "indexes", "A secondary index contradicts its table";
    Streams = "streams", "A stream contradicts the writes to its table";
    Replication = "replication", "The regions of a global table diverge or lose writes";
    StrongReplication = "strong-replication", "A strongly consistent global table is not linearizable";
    Restores = "restores", "A restored table contradicts the writes to its source";
    StaleImages = "stale-images", "Writes return outdated items, or earlier writes were lost";
    ReturnValues = "return-values", "Writes return the wrong attributes";
    Availability = "availability", "Nodes crash or do not recover";
    Responses = "responses", "Responses break the rules of the API";
    Other = "other", "Other anomalies";
    Requests = "requests", "Requests have wrong results even with one client";
}

impl Cause {
    /// Whether it leaves wrong data in the table, so that correct reads look wrong afterwards.
    pub(super) fn damages_data(self) -> bool {
        self < Self::Reads
    }

    /// The calls that it makes unreliable, and that the tests of other guarantees depend on.
    pub(super) fn shared_calls(self) -> &'static [&'static str] {
        match self {
            Self::LostWrites | Self::StaleImages | Self::ReturnValues => {
                &["PutItem", "UpdateItem", "DeleteItem"]
            }
            Self::Conditions => &[CONDITIONAL],
            Self::Reads => &["GetItem"],
            Self::Pagination => &["Query", "Scan"],
            Self::BatchReads => &["BatchGetItem"],
            Self::BatchWrites => &["BatchWriteItem"],
            _ => &[],
        }
    }
}
