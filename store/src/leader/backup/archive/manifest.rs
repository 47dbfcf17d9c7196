//! What the archive's files contain. They are stored, so a change needs a new version of the format.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::item::archiving::Snapshot;
use crate::item::{Item, TableSchema};

pub(crate) const DAY_MS: u64 = 24 * 3600 * 1000;

/// A series: a chain of segments, and snapshots from which they are applied.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Manifest {
    /// When it began, in 14 digits of milliseconds, then a dash and 8 hexadecimal digits. A later series sorts later.
    pub(crate) series: String,
    /// How often it has been stored.
    pub(crate) revision: u64,
    pub(crate) kind: Kind,
    /// The table's keys, indexes and billing.
    pub(crate) schema: TableSchema,
    pub(crate) table_id: u64,
    pub(crate) table_created_ms: u64,
    pub(crate) created_ms: u64,
    /// The number of the next segment.
    pub(crate) next: u64,
    /// The last segment's `covers_ms`.
    pub(crate) latest_ms: u64,
    /// The last segment's `ends_ms`.
    pub(crate) ends_ms: u64,
    /// The number and `ends_ms` of the last segment after which a new snapshot is needed, usually a gap.
    pub(crate) gap: (u64, u64),
    pub(crate) cut: Cut,
    /// Oldest first.
    pub(crate) snapshots: Vec<Snapshot>,
    /// The bytes of items in the segments since the last snapshot.
    pub(crate) log_bytes: u64,
    /// What the last cut saw of each partition.
    pub(crate) marks: BTreeMap<u32, Mark>,
    /// From this time to its first snapshot the archive has lost the table: this series replaces another, or lost files.
    pub(crate) lost_since_ms: Option<u64>,
    /// Its table was deleted, and it has every write.
    pub(crate) is_final: bool,
}

/// The fields that a manifest of format 1 lacks, encoded: no marks, nothing lost, and not final.
pub(super) const FORMAT_1_TAIL: [u8; 3] = [0; 3];

/// What tells a partition's log from another with the same sequence numbers, such as one that went on from a copy of the data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mark {
    /// The partition had split, so the archive has all its changes.
    pub(crate) is_sealed: bool,
    /// A checksum of the record at the cut, if the cut is at one.
    pub(crate) record: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    Backup { name: String },
    Continuous { days: u32 },
}

/// Which records of the partitions' change logs are archived. It never divides a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cut {
    /// By partition, all up to this sequence number.
    pub(crate) through: BTreeMap<u32, u64>,
    /// Later ones that complete a transaction.
    pub(crate) ahead: BTreeSet<(u32, u64)>,
}

/// The changes between two cuts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Segment {
    pub(crate) header: Header,
    /// In order for each item.
    pub(crate) changes: Vec<Change>,
}

/// The beginning of a [`Segment`], which can be decoded alone.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Header {
    /// Every write that was acknowledged before this time is in this segment or an earlier one.
    pub(crate) covers_ms: u64,
    /// None of its writes was requested after this time.
    pub(crate) ends_ms: u64,
    /// Its changes were not archived: it is the first, there were too many, or the log did not continue the archive.
    pub(crate) is_gap: bool,
}

/// A change of one item, or a part of a transaction that left its item as it was.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Change {
    pub(crate) key: Vec<u8>,
    /// When it was requested, by the clock of the node that took the request.
    pub(crate) at_ms: u64,
    pub(crate) transaction: Option<u128>,
    pub(crate) old: Option<Item>,
    pub(crate) new: Option<Item>,
}

/// A part of a snapshot: items by storage key.
pub(crate) type Items = Vec<(Vec<u8>, Item)>;

/// Whether a text from a client can name a series, and so a file.
pub(crate) fn is_series(text: &str) -> bool {
    text.len() == 23 && text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
}

/// The time in a series' name.
pub(crate) fn beginning_of(series: &str) -> Option<u64> {
    series.get(..14)?.parse().ok()
}

pub(crate) fn segment_name(series: &str, number: u64) -> String {
    format!("{series}.{number:010}.log")
}

pub(crate) fn part_name(series: &str, snapshot: &Snapshot, part: u32) -> String {
    format!("{series}.{:010}.{:016x}.{part}", snapshot.first, snapshot.nonce)
}

impl Manifest {
    /// Whether the segments since the last gap have no snapshot yet.
    pub(crate) fn lacks_snapshot(&self) -> bool {
        self.snapshots.last().is_none_or(|snapshot| snapshot.first <= self.gap.0)
    }

    /// Makes the archiver take a snapshot that needs none of the present files.
    pub(crate) fn wanting_snapshot(self) -> Self {
        Self { gap: (self.next - 1, self.ends_ms), ..self }
    }

    /// Whether it is a continuous series of a table with this name.
    pub(crate) fn is_recovery_of(&self, table: &str) -> bool {
        self.schema.name == table && matches!(self.kind, Kind::Continuous { .. })
    }

    /// When the last time of a continuous series leaves its retention.
    pub(crate) fn expires_ms(&self) -> Option<u64> {
        let Kind::Continuous { days } = self.kind else { return None };
        Some(self.latest_ms + u64::from(days) * DAY_MS)
    }

    /// The first time that can be restored, now or once the first snapshot is complete.
    pub(crate) fn earliest_ms(&self, now_ms: u64) -> u64 {
        let since =
            self.snapshots.first().map_or(self.gap.1.max(self.created_ms), |snapshot| snapshot.since_ms);
        match self.kind {
            Kind::Continuous { days } => since.max(now_ms.saturating_sub(u64::from(days) * DAY_MS)),
            Kind::Backup { .. } => since,
        }
    }
}
