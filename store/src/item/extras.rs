//! A table's indexes, streams, TTL attribute and tags.
//!
//! Local indexes are fixed at creation; everything else can change. [`Extras::number`] numbers indexes and streams, so a new
//! one never sees the data of an old one with the same name.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::index::Index;

/// The number of a stream; no two of a table have the same.
pub(crate) type StreamId = u64;

/// How many streams of a table are remembered, that which takes records included.
const MAX_STREAMS: usize = 8;

/// The low bits of an index's number identify the change that created it. The high bits count the indexes of that change.
const MOMENT_BITS: u32 = 48;

/// A table's indexes, streams, TTL attribute and tags.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extras {
    /// Indexes that are written with their item, and have its hash key.
    pub local: Vec<Index>,
    /// Global indexes, which are updated asynchronously and have their own keys.
    pub global: Vec<Index>,
    /// Its streams, the oldest first. Only the last one may be on.
    pub streams: Vec<Stream>,
    /// The TTL attribute, whose value is in seconds since 1970.
    pub expiry: Option<String>,
    /// Its tags.
    pub tags: BTreeMap<String, String>,
    /// Whether it must not be deleted.
    pub is_protected: bool,
}

/// A stream of a table's changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stream {
    /// Its number; 0 until the table gave it one.
    pub id: StreamId,
    /// Its creation time, in wall-clock milliseconds since 1970. It serves only as its label.
    pub created_ms: u64,
    /// What its records show.
    pub view: View,
    /// Whether it takes records.
    pub is_on: bool,
}

/// What the records of a stream show of an item, beside its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum View {
    /// Nothing.
    Keys,
    /// The item after the change.
    New,
    /// The item before it.
    Old,
    /// Both.
    Both,
}

impl Extras {
    /// All indexes.
    pub fn indexes(&self) -> impl Iterator<Item = &Index> {
        self.local.iter().chain(&self.global)
    }

    /// The index of a name.
    #[must_use]
    pub fn index(&self, name: &str) -> Option<&Index> {
        self.indexes().find(|index| index.name == name)
    }

    /// Whether an index is global.
    #[must_use]
    pub fn is_global(&self, index: &Index) -> bool {
        self.global.contains(index)
    }

    /// The stream that takes records.
    #[must_use]
    pub fn stream(&self) -> Option<&Stream> {
        self.streams.last().filter(|stream| stream.is_on)
    }

    /// Sets the creation time of streams that have no number yet, in milliseconds since 1970.
    pub(crate) fn date(&mut self, now_ms: u64) {
        self.streams.iter_mut().filter(|stream| stream.id == 0).for_each(|stream| stream.created_ms = now_ms);
    }

    /// Numbers what has no number yet. `moment` is a number that no other change of any table has, and below 2^48.
    pub fn number(&mut self, moment: u64) {
        let fresh = self.local.iter_mut().chain(&mut self.global).filter(|index| index.id == 0);
        for (ordinal, index) in (1..).zip(fresh) {
            index.id = (ordinal << MOMENT_BITS) | moment;
        }
        self.streams.iter_mut().filter(|stream| stream.id == 0).for_each(|stream| stream.id = moment);
        let forgotten = self.streams.len().saturating_sub(MAX_STREAMS);
        self.streams.drain(..forgotten);
    }
}
