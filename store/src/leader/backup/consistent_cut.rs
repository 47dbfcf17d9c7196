//! Reads a table's changes from all partitions, up to a cut that divides no transaction. Writes continue meanwhile.
//!
//! A first pass reads every partition's change log. A transaction that it saw had been decided, so its other parts were
//! applied or held. Once everything held then has ended, a second pass finds those parts. They join the cut, with the earlier
//! changes of their items, whose transactions are complete for the same reason.
//!
//! The logs must continue the archive. They do not if either was put back from a copy, and then the cut is a gap.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::try_join_all;

use crate::api::backend::BackendError;
use crate::compile_time::collect_tree::CollectTree;
use crate::item::size::item_size;
use crate::leader::backup::archive::manifest::{Change, Cut, Manifest, Mark};
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::derived::{FINISHED, Feed};
use crate::leader::protocol::global_items::update::Trailer;
use crate::leader::protocol::map::PartitionState;
use crate::leader::protocol::operation::{Operation, Query};
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::transaction::AttemptId;
use crate::leader::protocol::wire::GroupId;
use crate::leader::route::partitions::{in_all, note, unexpected};
use crate::leader::route::{Router, unavailable};
use crate::record::Record;

/// The most bytes of items that are held in memory for one cut.
const MAX_BYTES: u64 = 256 << 20;

/// How often held transactions are checked.
const POLL: Duration = Duration::from_millis(10);

/// How long they may take. Partitions end stalled ones sooner.
const STALLED: Duration = Duration::from_secs(5);

/// Reads one table's change logs through one cursor.
pub(crate) struct Cutter<'a> {
    pub(crate) router: &'a Router,

    pub(crate) table: TableId,
    pub(crate) cursor: u64,
}

/// The changes up to a new cut.
pub(crate) struct Increment {
    pub(crate) cut: Cut,
    pub(crate) changes: Vec<Change>,
    pub(crate) marks: BTreeMap<GroupId, Mark>,
    /// Why earlier changes were skipped, if they were.
    pub(crate) gap: Option<Gap>,
    /// What partitions should note once this is archived.
    pub(crate) notes: BTreeMap<GroupId, u64>,
}

/// Why a cut skips changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Gap {
    #[error("the series begins")]
    Beginning,
    #[error("more changes awaited the archive than fit in memory")]
    Backlog,
    #[error("the archive and the data directories have different histories")]
    Divergence,
    #[error("its latest files are missing")]
    MissingFiles,
}

/// What one pass read.
#[derive(Default)]
struct Pass {
    logs: BTreeMap<GroupId, Log>,
    /// Parents come before their children.
    records: Vec<((GroupId, u64), Change)>,
}

/// What a pass saw of one partition's change log.
struct Log {
    through: u64,
    /// How far the partition has been told that it is archived.
    noted: u64,
    /// No record has a later sequence number.
    end: u64,
    /// Without a record if the pass read none.
    mark: Mark,
}

impl Pass {
    fn through(&self) -> BTreeMap<GroupId, u64> {
        self.logs.iter().map(|(group, log)| (*group, log.through)).collect_tree()
    }
}

/// Why a pass stopped.
enum Stop {
    TooLarge,
    StaleMap,
    Failed(BackendError),
}

impl From<BackendError> for Stop {
    fn from(error: BackendError) -> Self {
        Self::Failed(error)
    }
}

pub(crate) fn size_of(change: &Change) -> u64 {
    change.old.iter().chain(&change.new).map(item_size).sum::<usize>() as u64 + 64
}

fn checksum((record, trailer): &(Record, Trailer)) -> u32 {
    crc32fast::hash(&[&record.at_ms.to_be_bytes(), trailer.key.as_slice()].concat())
}

impl Cutter<'_> {
    /// The changes since a series' last cut, or a gap.
    pub(crate) async fn advance(&self, manifest: &Manifest) -> Result<Increment, BackendError> {
        let Some(first) = self.pass(Some(&manifest.cut.through)).await? else {
            return self.skip(Gap::Backlog).await;
        };
        if !self.continues(manifest, &first).await? {
            return self.skip(Gap::Divergence).await;
        }
        let Some(mut increment) = self.complete(first, &manifest.cut.ahead).await? else {
            return self.skip(Gap::Backlog).await;
        };
        for (group, mark) in &mut increment.marks {
            mark.record = mark.record.or_else(|| manifest.marks.get(group)?.record);
        }
        Ok(increment)
    }

    /// A cut at the present, without the changes before it.
    pub(crate) async fn skip(&self, gap: Gap) -> Result<Increment, BackendError> {
        let too_fast = || unavailable("the table changes too fast to be archived");
        let through = self.pass(None).await?.ok_or_else(too_fast)?.through();
        // So that a transaction with a skipped part has all others in the first pass.
        self.await_held().await?;
        let first = self.pass(Some(&through)).await?.ok_or_else(too_fast)?;
        let increment = self.complete(first, &BTreeSet::new()).await?.ok_or_else(too_fast)?;
        Ok(Increment { changes: Vec::new(), gap: Some(gap), ..increment })
    }

    /// Whether the logs are those that a series has archived, and have dropped nothing else. They also seem not to be if
    /// another node has added a cut meanwhile, but then this manifest can no longer be committed.
    async fn continues(&self, manifest: &Manifest, pass: &Pass) -> Result<bool, BackendError> {
        for (group, through) in &manifest.cut.through {
            let mark = manifest.marks.get(group);
            let is_finished = mark.is_none_or(|mark| mark.is_sealed);
            let archived = mark.and_then(|mark| mark.record);
            let agrees = match pass.logs.get(group) {
                None | Some(Log { noted: FINISHED, .. }) => is_finished,
                Some(log) if log.noted >= *through => log.noted == *through,
                // A gap ends at no record.
                Some(log) if archived.is_none() && manifest.lacks_snapshot() => log.end >= *through,
                // Until the partition gets its note, it keeps the record.
                Some(_) => match self.read(*group, Some(*through - 1)).await? {
                    Outcome::Log(page) if page.noted == *through => true,
                    Outcome::Log(page) if page.noted == FINISHED => is_finished,
                    Outcome::Log(page) => page.records.first().is_some_and(|(at, record)| {
                        at == through && archived.is_none_or(|archived| archived == checksum(record))
                    }),
                    other => return Err(unexpected(&other)),
                },
            };
            if !agrees {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Completes the transactions of a first pass, of whose records some were `archived` ahead. None if they are too many.
    async fn complete(
        &self,
        first: Pass,
        archived: &BTreeSet<(GroupId, u64)>,
    ) -> Result<Option<Increment>, BackendError> {
        let (through, Pass { logs, records }) = (first.through(), first);
        let new = records.into_iter().filter(|(at, _)| !archived.contains(at));
        let (mut changes, mut ahead): (Vec<_>, _) =
            (new.map(|(_, change)| change).collect(), BTreeSet::new());
        let transactions: HashSet<_> = changes.iter().filter_map(|change| change.transaction).collect();
        if !transactions.is_empty() {
            self.await_held().await?;
            let Some(later) = self.pass(Some(&through)).await? else { return Ok(None) };
            ahead = completion(transactions, &later.records);
            changes.extend(
                later.records.into_iter().filter(|(at, _)| ahead.contains(at)).map(|(_, change)| change),
            );
        }
        let note = |(group, log): (&GroupId, &Log)| {
            let note = if log.mark.is_sealed { FINISHED } else { log.through };
            (note > log.noted).then_some((*group, note))
        };
        let marks = logs.iter().map(|(group, log)| (*group, log.mark)).collect_tree();
        let notes = logs.iter().filter_map(note).collect_tree();
        Ok(Some(Increment { cut: Cut { through, ahead }, changes, marks, gap: None, notes }))
    }

    async fn read(&self, group: GroupId, after: Option<u64>) -> Result<Outcome, BackendError> {
        let query = Query::Log { table: self.table, cursor: self.cursor, after };
        self.router.route(group, Operation::Query(query)).await
    }

    /// Reads all logs after these sequence numbers; without any, only finds their ends. None if there is too much.
    async fn pass(&self, after: Option<&BTreeMap<GroupId, u64>>) -> Result<Option<Pass>, BackendError> {
        let deadline = self.router.deadline();
        loop {
            let (map, bytes) = (self.router.map(), AtomicU64::new(0));
            let mut reads = Vec::new();
            for (group, partition) in &map.partitions {
                reads.push(self.pass_over(*group, partition.state == PartitionState::Closed, after, &bytes));
            }
            match try_join_all(reads).await {
                Ok(parts) => {
                    let mut all = Pass::default();
                    for Pass { logs, records } in parts {
                        all.logs.extend(logs);
                        all.records.extend(records);
                    }
                    return Ok(Some(all));
                }
                Err(Stop::TooLarge) => return Ok(None),
                Err(Stop::StaleMap) => self.router.await_map(deadline).await?,
                Err(Stop::Failed(error)) => return Err(error),
            }
        }
    }

    async fn pass_over(
        &self,
        group: GroupId,
        is_closed: bool,
        after: Option<&BTreeMap<GroupId, u64>>,
        bytes: &AtomicU64,
    ) -> Result<Pass, Stop> {
        let (mut pass, mut end, mut mark) =
            (Pass::default(), None, Mark { is_sealed: is_closed, record: None });
        let mut through = after.map_or(Some(FINISHED), |after| after.get(&group).copied());
        loop {
            let page = match self.read(group, through).await? {
                // It was sealed before the cursor began.
                Outcome::NoSuchTable if is_closed => return Ok(pass),
                Outcome::Log(page) if page.is_sealed == is_closed => page,
                Outcome::Log(_) | Outcome::Sealed => return Err(Stop::StaleMap),
                other => return Err(unexpected(&other).into()),
            };
            let last = page.records.last().map(|(at, _)| *at);
            mark.record = page.records.last().map(|(_, record)| checksum(record)).or(mark.record);
            let reached = if after.is_none() { page.end } else { last.or(through).unwrap_or(page.noted) };
            for (at, (record, trailer)) in page.records {
                if record.old == record.new && trailer.attempt.is_none() {
                    continue;
                }
                let change = Change {
                    key: trailer.key,
                    at_ms: record.at_ms,
                    transaction: trailer.attempt,
                    old: record.old,
                    new: record.new,
                };
                if bytes.fetch_add(size_of(&change), Ordering::Relaxed) > MAX_BYTES {
                    return Err(Stop::TooLarge);
                }
                pass.records.push(((group, at), change));
            }
            through = Some(reached);
            // Writes that came after the first page are left for the next cut.
            if last.is_none_or(|last| last >= *end.get_or_insert(page.end)) {
                pass.logs.insert(group, Log { through: reached, noted: page.noted, end: page.end, mark });
                return Ok(pass);
            }
        }
    }

    /// The transactions that hold items in any partition.
    async fn held(&self) -> Result<Vec<AttemptId>, BackendError> {
        let mut all = Vec::new();
        for outcome in in_all(self.router, Operation::Query(Query::Held)).await? {
            let Outcome::Held(attempts) = outcome else { return Err(unexpected(&outcome)) };
            all.extend(attempts);
        }
        Ok(all)
    }

    /// Waits until the transactions that hold items now have ended in all partitions.
    pub(crate) async fn await_held(&self) -> Result<(), BackendError> {
        let (mut waiting, deadline) = (self.held().await?, self.router.clock.now() + STALLED);
        while !waiting.is_empty() {
            if self.router.clock.now() >= deadline {
                return Err(unavailable("a transaction has not ended"));
            }
            self.router.clock.sleep(POLL).await;
            let still = self.held().await?;
            waiting.retain(|attempt| still.contains(attempt));
        }
        Ok(())
    }

    /// Lets partitions drop what is archived. One that misses this is told after the next cut.
    pub(crate) async fn release(&self, notes: BTreeMap<GroupId, u64>) -> Result<(), BackendError> {
        let noted = notes.into_iter().map(|(group, through)| {
            note(self.router, group, self.table, self.cursor, Feed { through, is_filled: true })
        });
        try_join_all(noted).await.map(drop)
    }
}

/// The later records that these transactions need: their own, and what precedes those on the same items.
fn completion(
    mut transactions: HashSet<AttemptId>,
    later: &[((GroupId, u64), Change)],
) -> BTreeSet<(GroupId, u64)> {
    let (mut needed, mut known) = (BTreeSet::new(), None);
    while known != Some(needed.len()) {
        known = Some(needed.len());
        let mut keys = HashSet::new();
        for (at, change) in later.iter().rev() {
            if keys.contains(&change.key) || change.transaction.is_some_and(|id| transactions.contains(&id)) {
                keys.insert(&change.key);
                transactions.extend(change.transaction);
                needed.insert(*at);
            }
        }
    }
    needed
}
