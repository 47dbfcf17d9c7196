//! A history that is too long for memory. It is parsed once into a temporary file, and read from there in order or by key.
//!
//! Keys that share an operation form a group, and groups are assigned to batches by their hashes. This needs no table of group
//! sizes, and makes each batch a random sample. A batch is the part of the history that is loaded and checked at once.
//!
//! A `Tape` is an append-only sequence of records in a temporary file. An event's footprint is its size in memory, in bytes.

mod chunks;
mod excerpt;
mod record;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::sync::{Arc, OnceLock};

use growler_checker::evaluation::batches::{Batch, Extent, Storage};
use growler_checker::history::binary::decode;
use growler_checker::history::key_groups::{KeyGroups, hash_of};
use growler_checker::history::{Event, History, Key, Names, Operation};

use self::chunks::Chunks;
pub(crate) use self::excerpt::Excerpt;
use self::record::{Record, each_record};
pub(crate) use self::writer::{WriteError, Writer};
use super::requests::Requests;
use super::tape::Tape;

/// The right shift that turns a key group's hash into its bucket, which is the top byte.
const BUCKET_SHIFT: u32 = 24;
const BUCKET_BLOCK_BYTES: usize = 8 << 10;

/// A history in a temporary file.
#[derive(Debug)]
pub struct LongHistory {
    /// The clients' events, in order.
    log: Tape,
    nemesis: Vec<Event>,
    extent: Extent,
    groups: KeyGroups,
    pub(crate) requests: Arc<Requests>,
    division: OnceLock<Result<Division, String>>,
}

/// A copy of the clients' events, split into buckets by the hashes of their key groups, and the batches that cover it.
#[derive(Debug)]
struct Division {
    buckets: Vec<Tape>,
    batches: Vec<Batch>,
}

impl LongHistory {
    /// Fails if any read of the temporary file has failed, in which case results derived from the history are incomplete.
    pub(crate) fn verify(&self) -> Result<(), String> {
        self.log.file.verify()
    }

    /// Frees the history's disk space. Any work that still reads the history fails.
    pub fn discard(&self) {
        self.log.file.discard();
        if let Some(Ok(division)) = self.division.get() {
            division.buckets[0].file.discard();
        }
    }

    fn group_of(&self, record: &Record<'_>) -> u32 {
        self.groups.group_of(record.hash)
    }

    fn group_of_key(&self, key: Option<&Key>) -> u32 {
        self.groups.group_of(hash_of(key))
    }

    fn bytes_by_group(&self, bucket: &Tape) -> BTreeMap<u32, u64> {
        let mut groups = BTreeMap::new();
        each_record::<()>(bucket, |record| {
            *groups.entry(self.group_of(record)).or_default() += record.footprint;
            ControlFlow::Continue(())
        });
        groups
    }

    fn division(&self) -> Result<&Division, String> {
        self.division.get_or_init(|| self.divide()).as_ref().map_err(String::clone)
    }

    /// Copies the events into 256 buckets, and plans the batches as ranges of hashes.
    fn divide(&self) -> Result<Division, String> {
        let file = self.log.file.sibling();
        let mut buckets: Vec<_> = (0..=u8::MAX).map(|_| (Tape::new(&file, BUCKET_BLOCK_BYTES), 0)).collect();
        let failure = each_record(&self.log, |record| {
            let (bucket, bytes) = &mut buckets[(self.group_of(record) >> BUCKET_SHIFT) as usize];
            *bytes += record.footprint;
            bucket.push(record.whole).err().map_or(ControlFlow::Continue(()), ControlFlow::Break)
        });
        failure.map_or(Ok(()), Err)?;

        // Merge consecutive buckets while they fit in a batch. A bucket that is too large is split between its groups.
        let mut batches: Vec<Batch> = Vec::new();
        let mut add = |from, to, bytes| match batches.last_mut() {
            Some(last) if last.bytes + bytes <= self.extent.batch_bytes => {
                *last = Batch { hashes: *last.hashes.start()..=to, bytes: last.bytes + bytes };
            }
            _ => batches.push(Batch { hashes: from..=to, bytes }),
        };
        for ((bucket, bytes), number) in buckets.iter().zip(0_u32..) {
            let from = number << BUCKET_SHIFT;
            if *bytes > self.extent.batch_bytes {
                self.bytes_by_group(bucket).into_iter().for_each(|(hash, bytes)| add(hash, hash, bytes));
            } else if *bytes > 0 {
                add(from, from | ((1 << BUCKET_SHIFT) - 1), *bytes);
            }
        }
        self.verify()?;
        Ok(Division { buckets: buckets.into_iter().map(|(bucket, _)| bucket).collect(), batches })
    }

    /// Loads the events of `tapes` that `is_wanted` selects, until their footprint would exceed `bytes`, and merges in the
    /// nemesis' events by index. Also returns whether all selected events fit.
    fn gather<'t>(
        &self,
        tapes: impl IntoIterator<Item = &'t Tape>,
        bytes: u64,
        is_wanted: &mut dyn FnMut(&Record<'_>) -> bool,
    ) -> Result<(Vec<Event>, bool), String> {
        let mut encoded = Vec::new();
        let mut offsets = Vec::new();
        let mut taken = 0;
        let cut = tapes.into_iter().find_map(|tape| {
            each_record(tape, |record| {
                if is_wanted(record) {
                    taken += record.footprint;
                    if taken > bytes {
                        return ControlFlow::Break(record.index);
                    }
                    offsets.push((record.index, encoded.len()));
                    encoded.extend_from_slice(record.event);
                }
                ControlFlow::Continue(())
            })
        });
        offsets.sort();

        let mut nemesis =
            self.nemesis.iter().take_while(|event| cut.is_none_or(|cut| event.index < cut)).peekable();
        let mut events = Vec::with_capacity(offsets.len() + self.nemesis.len());
        let mut names = Names::default();
        for (index, offset) in offsets {
            while let Some(earlier) = nemesis.next_if(|event| event.index < index) {
                events.push(earlier.clone());
            }
            events.push(decode(&encoded[offset..], &mut names).ok_or("a temporary file is damaged")?);
        }
        events.extend(nemesis.cloned());
        self.verify()?;
        Ok((events, cut.is_none()))
    }

    /// Passes the clients' operations to `visit` in chunks, each a small history, with times relative to `origin_ns`. Call
    /// [`Self::verify`] afterwards to learn whether the scan was complete.
    pub(crate) fn scan_from(&self, origin_ns: u64, visit: &mut dyn FnMut(&History<'_>)) {
        let mut chunks = Chunks::default();
        let mut names = Names::default();
        let failure = each_record(&self.log, |record| {
            let Some(mut event) = decode(record.event, &mut names) else { return ControlFlow::Break(()) };
            super::timestamp::shift(&mut event, origin_ns);
            let added = chunks.note(&event).and_then(|_| chunks.push(event, visit));
            added.map_or(ControlFlow::Break(()), ControlFlow::Continue)
        });
        if failure.is_some() || chunks.finish(visit).is_err() {
            self.log.file.fail(&ErrorKind::InvalidData.into());
        }
    }
}

impl Storage for LongHistory {
    fn extent(&self) -> Extent {
        self.extent
    }

    fn batches(&self) -> Result<&[Batch], String> {
        Ok(&self.division()?.batches)
    }

    fn load(&self, batch: Option<&Batch>, bytes: u64) -> Result<Vec<Event>, String> {
        let Some(Batch { hashes, bytes: all }) = batch else {
            return Ok(self.gather(std::slice::from_ref(&self.log), bytes, &mut |_| true)?.0);
        };
        let [first, last] = [hashes.start(), hashes.end()].map(|hash| (hash >> BUCKET_SHIFT) as usize);
        assert!(first == last || *all <= bytes, "only a single bucket is in order, and can be cut");
        Ok(self
            .gather(&self.division()?.buckets[first..=last], bytes, &mut |record| {
                hashes.contains(&self.group_of(record))
            })?
            .0)
    }

    fn load_keys(&self, keys: &[Option<Key>], bytes: u64) -> Result<Option<Vec<Event>>, String> {
        let hashes: BTreeSet<u32> = keys.iter().map(|key| self.group_of_key(key.as_ref())).collect();
        let mut is_wanted = |record: &Record<'_>| hashes.contains(&self.group_of(record));
        let numbers: BTreeSet<_> = hashes.iter().map(|hash| (hash >> BUCKET_SHIFT) as usize).collect();
        let tapes = match self.division.get() {
            Some(Ok(division)) => numbers.into_iter().map(|number| &division.buckets[number]).collect(),
            _ => vec![&self.log],
        };
        let (events, are_all) = self.gather(tapes, bytes, &mut is_wanted)?;
        Ok(are_all.then_some(events))
    }

    fn scan(&self, visit: &mut dyn FnMut(&History<'_>)) -> Result<(), String> {
        self.scan_from(0, visit);
        self.verify()
    }
}

/// All operations of a history, in memory or on disk.
#[derive(Debug, Clone, Copy)]
pub enum Operations<'a> {
    /// In memory.
    Short(&'a [Operation<'a>]),
    /// In a temporary file.
    Long(&'a LongHistory),
}

impl Operations<'_> {
    /// Visits the operations in chunks, each in order of invocation. A short history is a single chunk.
    pub fn each_chunk(self, visit: &mut dyn FnMut(&[Operation<'_>])) {
        match self {
            Self::Short(operations) => visit(operations),
            Self::Long(history) => history.scan_from(0, &mut |chunk| visit(chunk.operations())),
        }
    }
}
