//! What a target promises to a workload, and the rows that several workloads share. See [`crate::promises`].

/// A part of a row's condition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum When {
    /// A setting has this value.
    Set(&'static str, &'static str),
    /// R + W > N: a read meets the last acknowledged write at some node.
    Overlap,
    /// R + W ≤ N.
    NoOverlap,
    /// R = N: a read asks every replica.
    ReadsAll,
    /// W = N: a write is acknowledged when every replica has it.
    WritesAll,
    /// This fault is injected.
    Fault(&'static str),
    /// It is not.
    No(&'static str),
    /// Some fault is injected.
    Faults,
}

/// What is promised, and why.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Row {
    /// Replication mode of the bundled store. None: endpoints.
    pub store: Option<&'static str>,
    /// The workloads that it is for. Empty: all others.
    pub workloads: &'static [&'static str],
    /// When it applies; all of it must.
    pub when: &'static [When],
    /// The strongest promise. None: nothing is promised.
    pub promise: Option<&'static str>,
    /// Why.
    pub why: &'static str,
}

/// What the leader store always promises.
pub(crate) const fn leader(promise: &'static str, why: &'static str) -> Row {
    Row { store: Some("leader"), workloads: &[], when: &[], promise: Some(promise), why }
}

/// What the quorum store promises under these conditions.
pub(crate) const fn quorum(when: &'static [When], promise: Option<&'static str>, why: &'static str) -> Row {
    Row { store: Some("quorum"), workloads: &[], when, promise, why }
}

/// What DynamoDB promises, and so every endpoint.
pub(crate) const fn endpoint(promise: &'static str, why: &'static str) -> Row {
    Row { store: None, workloads: &[], when: &[], promise: Some(promise), why }
}

pub(crate) const LINEARIZABLE: Row =
    leader("linearizable", "a leader orders every write of its partition, and strong reads go through it");

pub(crate) const NO_REPAIR: Row = quorum(
    &[When::Set("anti-entropy", "off"), When::Set("hints", "off"), When::Faults],
    None,
    "nothing delivers a write to a replica that missed it: read repair fixes only keys that are read",
);

pub(crate) const NO_HINT: Row = quorum(
    &[When::Set("anti-entropy", "off"), When::Fault("kill")],
    None,
    "a coordinator killed during replication leaves no hint, and only anti-entropy finds the missing writes",
);

pub(crate) const CONVERGES: Row = quorum(
    &[],
    Some("eventual"),
    "every replica accepts writes and a read may miss some, but replicas converge with every \
     acknowledged write present or superseded",
);

pub(crate) const ONE_REGION: Row = endpoint(
    "dynamodb-region",
    "in one region DynamoDB guarantees linearizable items and serializable transactions; a \
     paginated Query is not a snapshot",
);

pub(crate) const EVENTUAL_READS: Row = endpoint(
    "eventual",
    "DynamoDB guarantees only eventual consistency for ConsistentRead=false and across the pages of a Query",
);

/// The rows of a workload of single items with strong reads, which the quorum store cannot run.
pub(crate) const ITEMS: &[Row] = &[LINEARIZABLE, ONE_REGION];

/// The rows of a workload of transactions.
pub(crate) const TRANSACTIONS: &[Row] = &[
    leader(
        "dynamodb-region",
        "transactions are serializable with each other and with single-item operations; a paginated \
         Query is not a snapshot",
    ),
    ONE_REGION,
];

/// The levels that a workload of DynamoDB's transactions can be checked against.
pub(crate) const ISOLATION: &[&str] =
    &["dynamodb-region", "read-committed", "snapshot-isolation", "serializable", "strict-serializable"];
