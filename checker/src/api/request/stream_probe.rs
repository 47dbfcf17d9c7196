//! Stream probes of the workload `api`: requests that test a property of a stream which its polls cannot show.
//!
//! A *poll* reads the new records of all shards, from where the previous poll stopped.

use serde::{Deserialize, Serialize};

use super::IteratorType;
use crate::api::value::Text;

/// Several requests that answer one question about a table's stream. They do not advance the iterators that polls use.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StreamProbe {
    pub table: Text,
    pub question: StreamQuestion,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StreamQuestion {
    /// Do the first records have distinct values of `eventID`?
    EventIds,
    /// Is an iterator of a shard that does not exist rejected?
    UnknownShard,
    /// Is an iterator of this type rejected without its `SequenceNumber`?
    NoSequenceNumber(IteratorType),
    /// Does a stream start empty after it was disabled and enabled again? The probe uses a copy of the table.
    EnabledAgain,
}

impl StreamQuestion {
    /// Describes the probe, as a phrase to print after the word `GetRecords`.
    #[must_use]
    pub fn describe(self) -> &'static str {
        match self {
            Self::EventIds => "from TRIM_HORIZON, for the eventID of each record",
            Self::UnknownShard => "with GetShardIterator of a shard that does not exist",
            Self::NoSequenceNumber(IteratorType::AtSequenceNumber) => {
                "with GetShardIterator AT_SEQUENCE_NUMBER, but no SequenceNumber"
            }
            Self::NoSequenceNumber(_) => "with GetShardIterator AFTER_SEQUENCE_NUMBER, but no SequenceNumber",
            Self::EnabledAgain => {
                "of a new table, after a PutItem, and after UpdateTable disabled and enabled its stream"
            }
        }
    }
}
