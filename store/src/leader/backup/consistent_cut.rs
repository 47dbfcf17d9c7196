//! Reads a table's changes from all partitions, up to a cut that divides no transaction. Writes continue meanwhile.
//!
//! A first pass reads every partition's change log. A transaction that it saw had been decided, so its other parts were
//! applied or held. Once everything held then has ended, a second pass finds those parts. They join the cut, with the earlier
//! changes of their items, whose transactions are complete for the same reason.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::try_join_all;

use crate::api::BackendError;
use crate::item::size::item_size;
use crate::leader::backup::archive::manifest::{Change, Cut};
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::derived::{FINISHED, Feed};
use crate::leader::protocol::map::PartitionState;
use crate::leader::protocol::operation::{Operation, Outcome, Query};
use crate::leader::protocol::transaction::AttemptId;
use crate::leader::protocol::wire::GroupId;
use crate::leader::route::partitions::{in_all, note, unexpected};
use crate::leader::route::{Router, unavailable};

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
    /// Earlier changes were skipped.
    pub(crate) is_gap: bool,
    /// What partitions should note once this is archived.
    pub(crate) notes: BTreeMap<GroupId, u64>,
}

/// What one pass read.
#[derive(Default)]
struct Pass {
    through: BTreeMap<GroupId, u64>,
    notes: BTreeMap<GroupId, u64>,
    /// Parents come before their children.
    records: Vec<((GroupId, u64), Change)>,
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

impl Cutter<'_> {
    /// The changes since a cut. Without one, or if they are too many, the increment is a gap.
    pub(crate) async fn advance(&self, from: Option<&Cut>) -> Result<Increment, BackendError> {
        if let Some(from) = from {
            if let Some(increment) = self.read(from).await? {
                return Ok(increment);
            }
            tracing::warn!(
                "more changes await the archive than fit in memory; they cannot be restored, and a new snapshot follows"
            );
        }
        let too_fast = || unavailable("the table changes too fast to be archived");
        let through = self.pass(None).await?.ok_or_else(too_fast)?.through;
        // So that a transaction with a skipped part has all others in the first pass.
        self.await_held().await?;
        let increment = self.read(&Cut { through, ahead: BTreeSet::new() }).await?.ok_or_else(too_fast)?;
        Ok(Increment { changes: Vec::new(), is_gap: true, ..increment })
    }

    /// None if the changes are too many.
    async fn read(&self, from: &Cut) -> Result<Option<Increment>, BackendError> {
        let Some(Pass { through, notes, records }) = self.pass(Some(&from.through)).await? else {
            return Ok(None);
        };
        let new = records.into_iter().filter(|(at, _)| !from.ahead.contains(at));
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
        Ok(Some(Increment { cut: Cut { through, ahead }, changes, is_gap: false, notes }))
    }

    /// Reads all logs after these places; without any, only finds their ends. None if there is too much.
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
                    for Pass { through, notes, records } in parts {
                        all.through.extend(through);
                        all.notes.extend(notes);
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
        let (mut pass, mut end) = (Pass::default(), None);
        let mut through = after.map_or(Some(FINISHED), |after| after.get(&group).copied());
        loop {
            let query = Query::Log { table: self.table, cursor: self.cursor, after: through };
            let page = match self.router.route(group, Operation::Query(query)).await? {
                // It was sealed before the cursor began.
                Outcome::NoSuchTable if is_closed => return Ok(pass),
                Outcome::Log(page) if page.is_sealed == is_closed => page,
                Outcome::Log(_) | Outcome::Sealed => return Err(Stop::StaleMap),
                other => return Err(unexpected(&other).into()),
            };
            let last = page.records.last().map(|(at, _)| *at);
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
                pass.through.insert(group, reached);
                let note = if is_closed { FINISHED } else { reached };
                pass.notes.extend((note > page.noted).then_some((group, note)));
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
    async fn await_held(&self) -> Result<(), BackendError> {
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
    pub(crate) async fn release(&self, notes: BTreeMap<GroupId, u64>) {
        let noted = notes.into_iter().map(|(group, through)| {
            note(self.router, group, self.table, self.cursor, Feed { through, is_filled: true })
        });
        if let Err(error) = try_join_all(noted).await {
            tracing::debug!(%error, "archived records stay in the change log for now");
        }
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
