//! How bad each anomaly is. This orders findings, and decides between causes that fit the same responses.

use crate::anomaly::dynamodb as api;
use crate::anomaly::{self, find};

/// How bad an anomaly is. The mildest sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Severity {
    /// The system was slow or unavailable, and its responses were right.
    Service,
    /// A response was out of date, and no data is lost.
    Stale,
    /// Responses were wrong or out of order.
    Inconsistent,
    /// Stored data is wrong.
    Corrupt,
    /// Acknowledged data is gone.
    Lost,
}

const SERVICE: &[&str] = &[
    anomaly::SLO_MISSED,
    anomaly::UNAVAILABLE,
    anomaly::METASTABLE_FAILURE,
    anomaly::UNDER_REPLICATED,
    anomaly::MISPLACED_REPLICA,
];

const STALE: &[&str] = &[anomaly::STALE_READ, anomaly::STALE_ELEMENT, anomaly::TOO_STALE];

const CORRUPT: &[&str] = &[
    anomaly::PHANTOM_VALUE,
    anomaly::ABORTED_READ,
    anomaly::RESURRECTED,
    anomaly::DOUBLE_APPLY,
    anomaly::DOUBLE_DEQUEUE,
    anomaly::LOST_UPDATE,
    anomaly::CONDITION_ACCEPTED,
    anomaly::MONEY_CREATED,
    anomaly::NEGATIVE_VALUE,
    anomaly::DIVERGED,
    anomaly::UNEXPECTED_ELEMENT,
    api::TOKEN_APPLIED_TWICE,
    api::PARTIAL_TRANSACTION,
    api::CONDITION_CHECK_IGNORED,
    api::REGIONS_DIVERGED,
    api::REPLICATED_DELETE_UNDONE,
    api::RESTORE_VIOLATED,
];

const LOST: &[&str] = &[
    anomaly::LOST_WRITE,
    anomaly::LOST_ENQUEUE,
    anomaly::LOST_ELEMENT,
    anomaly::LOST_AGAINST_LWW,
    anomaly::SIBLING_LOST,
    anomaly::MONEY_LOST,
    api::LOST_BATCH_WRITE,
    api::LOST_INCREMENT,
    api::EARLY_EXPIRY,
    api::LOST_STREAM_RECORD,
    api::REPLICATED_WRITE_LOST,
    api::RESTORE_MISSING_WRITE,
];

/// Milder than their parents.
const INCONSISTENT: &[&str] = &[anomaly::STALE_IMAGE, api::REPEATED_ITEM, api::TORN_ITEM];

impl Severity {
    /// The severity of the anomaly with this name, or else of its nearest parent that has one.
    #[must_use]
    pub fn of(name: &str) -> Self {
        let classes = [
            (SERVICE, Self::Service),
            (STALE, Self::Stale),
            (INCONSISTENT, Self::Inconsistent),
            (CORRUPT, Self::Corrupt),
            (LOST, Self::Lost),
        ];
        match classes.into_iter().find(|(names, _)| names.contains(&name)) {
            Some((_, severity)) => severity,
            None => find(name).and_then(|kind| kind.parent).map_or(Self::Inconsistent, Self::of),
        }
    }
}
