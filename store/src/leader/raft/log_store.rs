//! openraft's log storage, on the node's write-ahead log.
//!
//! Entries, votes and log ids are postcard inside the log's own records. An append returns once its entries are readable,
//! and calls back when the group commit has made them durable. Votes and truncations wait for the disk. The commit position
//! is written with the next flush, so that a restart reapplies what it had applied. All writes of a group go through one
//! queue in order, as openraft requires.
//!
//! Most entries are applied soon after they are appended, so they are cached until then to avoid decoding them.
//!
//! Invariants: an append is never reported before its sync, and the log has no holes.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, stream};
use openraft::alias::{LogIdOf, VoteOf};
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::{OptionalSend, RaftTypeConfig};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::engine::{Engine, Flushed, GroupId, GroupWal};
use crate::leader::protocol::encoding::encode_after;
use crate::leader::protocol::types::{Entry, LogId, TypeConfig};

/// How many bytes of entries one replication request takes along (one entry at least).
const REPLICATION_BYTES: usize = 1 << 20;

/// The number of cached entries, and the largest encoded size of one.
const FRESH: usize = 256;
const FRESH_BYTES: usize = 4 << 10;

/// The log of one replica group. Clones share it.
#[derive(Debug)]
pub struct LogStore<C: RaftTypeConfig> {
    engine: Engine,
    log: GroupWal,
    /// The last entries that were appended and not applied yet, without holes.
    fresh: Arc<Mutex<VecDeque<C::Entry>>>,
}

impl<C: RaftTypeConfig> Clone for LogStore<C> {
    fn clone(&self) -> Self {
        LogStore { engine: self.engine.clone(), log: self.log.clone(), fresh: self.fresh.clone() }
    }
}

impl LogStore<TypeConfig> {
    /// The end of a group's log.
    pub(crate) fn last_id(engine: &Engine, group: GroupId) -> io::Result<Option<LogId>> {
        let bounds = engine.log(group).bounds();
        match bounds.last {
            Some(entry) => decode(&entry).map(|entry: Entry| Some(entry.log_id)),
            None => bounds.purged.map(|(_, log_id)| decode(&log_id)).transpose(),
        }
    }
}

/// A type configuration whose log is serialisable.
pub trait StoredConfig:
    RaftTypeConfig<
        Entry: Serialize + DeserializeOwned,
        Vote: Serialize + DeserializeOwned,
        LeaderId: openraft::vote::RaftLeaderId<Committed: Serialize + DeserializeOwned>,
    >
{
}

impl<C> StoredConfig for C where
    C: RaftTypeConfig<
            Entry: Serialize + DeserializeOwned,
            Vote: Serialize + DeserializeOwned,
            LeaderId: openraft::vote::RaftLeaderId<Committed: Serialize + DeserializeOwned>,
        >
{
}

impl<C: RaftTypeConfig> LogStore<C> {
    /// The log of `group` in `engine`.
    pub fn new(engine: Engine, group: GroupId) -> Self {
        let log = engine.log(group);
        LogStore { engine, log, fresh: Arc::default() }
    }

    fn keep(&self, entry: C::Entry) {
        let mut fresh = self.fresh.lock();
        if fresh.back().is_some_and(|last| last.index() + 1 != entry.index()) {
            fresh.clear();
        }
        if fresh.len() == FRESH {
            fresh.pop_front();
        }
        fresh.push_back(entry);
    }

    /// Removes the entries of `range` from the cache, if it has all of them.
    fn take(&self, range: &Range<u64>) -> Option<Vec<C::Entry>> {
        let mut fresh = self.fresh.lock();
        let applied = fresh.partition_point(|entry| entry.index() < range.start);
        fresh.drain(..applied);
        let is_whole = fresh.front()?.index() == range.start && fresh.back()?.index() + 1 >= range.end;
        let end = fresh.partition_point(|entry| entry.index() < range.end);
        is_whole.then(|| fresh.drain(..end).collect())
    }
}

/// Copies the bytes to a buffer of their size, since the log stays in memory.
fn encode(value: &impl Serialize) -> io::Result<Bytes> {
    encode_after(&[], value).map(|bytes| Bytes::copy_from_slice(&bytes)).map_err(io::Error::other)
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    let undecodable =
        |error| io::Error::new(io::ErrorKind::InvalidData, format!("the log does not decode: {error}"));
    postcard::from_bytes(bytes).map_err(undecodable)
}

fn indexes(range: &impl RangeBounds<u64>) -> Range<u64> {
    let start = match range.start_bound() {
        Bound::Included(&start) => start,
        Bound::Excluded(&start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(&end) => end.saturating_add(1),
        Bound::Excluded(&end) => end,
        Bound::Unbounded => u64::MAX,
    };
    start..end.max(start)
}

/// Queues a step and waits until it is durable.
async fn durably(step: impl FnOnce(Flushed)) -> io::Result<()> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    step(Box::new(move |outcome| drop(sender.send(outcome))));
    receiver.await.unwrap_or_else(|_| Err(io::Error::other("the node is shutting down")))
}

impl<C: StoredConfig> LogStore<C> {
    fn read(&self, range: Range<u64>, bytes: usize) -> io::Result<Vec<C::Entry>> {
        self.log.read(range, bytes).iter().map(|(_, entry)| decode(entry)).collect()
    }
}

impl<C: StoredConfig> RaftLogReader<C> for LogStore<C> {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<C::Entry>> {
        self.read(indexes(&range), usize::MAX)
    }

    /// openraft calls this only for entries that it is about to apply.
    async fn entries_stream<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<C::Entry>> + OptionalSend {
        let range = indexes(&range);
        let entries = self.take(&range).map_or_else(|| self.read(range, usize::MAX), Ok);
        let (entries, error) = entries.map_or_else(|error| (Vec::new(), Some(error)), |found| (found, None));
        stream::iter(entries.into_iter().map(Ok).chain(error.map(Err)))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<C::Entry>> {
        self.read(start..end, REPLICATION_BYTES)
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<C>>> {
        self.log.vote().map(|vote| decode(&vote)).transpose()
    }
}

impl<C: StoredConfig> RaftLogStorage<C> for LogStore<C> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<C>> {
        let bounds = self.log.bounds();
        let purged: Option<LogIdOf<C>> = bounds.purged.map(|(_, log_id)| decode(&log_id)).transpose()?;
        let last: Option<C::Entry> = bounds.last.map(|entry| decode(&entry)).transpose()?;
        let last_log_id = last.map(|entry| entry.log_id()).or_else(|| purged.clone());
        Ok(LogState { last_purged_log_id: purged, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<C>) -> io::Result<()> {
        let vote = encode(vote)?;
        durably(|done| self.log.save_vote(vote, done)).await
    }

    /// An empty record means that nothing is committed.
    async fn save_committed(&mut self, committed: Option<LogIdOf<C>>) -> io::Result<()> {
        self.log.save_committed(committed.as_ref().map(encode).transpose()?.unwrap_or_default());
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<C>>> {
        let noted = self.log.committed().filter(|noted| !noted.is_empty());
        noted.map(|log_id| decode(&log_id)).transpose()
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<C>) -> io::Result<()>
    where
        I: IntoIterator<Item = C::Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut first = None;
        let mut encoded = Vec::new();
        for entry in entries {
            first.get_or_insert(entry.index());
            let bytes = encode(&entry)?;
            if bytes.len() <= FRESH_BYTES {
                self.keep(entry);
            }
            encoded.push(bytes);
        }
        let done: Flushed = Box::new(move |outcome| callback.io_completed(outcome));
        self.log.append(first.unwrap_or_default(), encoded, done);
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<C>>) -> io::Result<()> {
        let next = last.map_or(0, |last| last.index() + 1);
        self.fresh.lock().retain(|entry| entry.index() < next);
        durably(|done| self.log.truncate(next, done)).await
    }

    async fn purge(&mut self, log_id: LogIdOf<C>) -> io::Result<()> {
        let encoded = encode(&log_id)?;
        Ok(self.engine.purge(self.log.group(), log_id.index(), encoded).await?)
    }
}
