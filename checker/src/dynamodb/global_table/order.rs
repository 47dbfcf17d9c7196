//! The search of the check `global-table` for an order of one key's writes that explains every region's reads.
//!
//! An *access* is a write or a successful read, with its region. A *put* is a write that is not a delete. To *place* an access
//! is to append it to the order. An access is *admitted* once all that completed before it in its region is placed, and is then
//! *pending* until it is placed itself.
//!
//! If an operation completed before another began in the same region, a later read must return the same write or a newer one,
//! and a later write must be newer. With a single region this is linearizability.
//!
//! The order is built oldest first. A put is placed with all reads of its value as early as possible, which only removes
//! constraints. A read of absence may belong to any delete, so only the choice of the next delete needs backtracking. Each step
//! looks only at pending accesses, so a search that need not backtrack takes linear time.
//!
//! An indeterminate delete is placed only for a read that needs it. It is *spare* once it began before every unplaced read
//! completed, and *recent* until then. Spare deletes are interchangeable, so they are only counted.
//!
//! Example: east writes 1 and then reads 2, and west writes 2 and then reads 1. Each write must precede the other, so there
//! is no order.

use std::cmp::Reverse;

use rustc_hash::FxHashMap;

use super::access::{ABSENT, Access, OPEN};
use crate::verdict::Budget;

/// The steps that it takes to copy a state and to remember it, besides those for its pending accesses.
const STATE_STEPS: usize = 32;

/// A symbol that no read returns.
const UNREAD: usize = usize::MAX;

/// The search ran out of steps or memory. No steps are left.
#[derive(Debug)]
pub(super) struct OutOfBudget;

/// What the search needs of an access.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Item {
    call: usize,
    ret: usize,
    symbol: usize,
    is_write: bool,
}

/// How far the order has got in one region.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Front {
    /// The number of admitted accesses.
    admitted: usize,
    /// In order of invocation, and without indeterminate deletes.
    pending: Vec<Item>,
}

impl Front {
    /// The earliest completion of an unplaced access.
    fn limit(&self) -> usize {
        self.pending.iter().map(|item| item.ret).min().unwrap_or(OPEN)
    }
}

/// A prefix of an order, apart from its spare deletes.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Position {
    fronts: Vec<Front>,
    /// The invocations of the unplaced recent deletes.
    recent: Vec<usize>,
    /// The number of placed accesses, without indeterminate deletes. It grows with every step.
    placed: usize,
    unplaced_reads: usize,
}

impl Position {
    fn pending(&self) -> impl Iterator<Item = (usize, Item)> {
        let fronts = self.fronts.iter().enumerate();
        fronts.flat_map(|(region, front)| front.pending.iter().map(move |&item| (region, item)))
    }
}

#[derive(Clone)]
struct State {
    position: Position,
    spare: usize,
}

/// What the reads of one put in one region wait for: all other accesses that completed before the last of them began.
struct Wait {
    /// The invocation of that read.
    until: usize,
    /// The number of the region's accesses up to the last one that it waits for.
    admitted: usize,
}

struct Search<'a> {
    /// The accesses of each region, in order of invocation.
    regions: Vec<Vec<Item>>,
    /// By the symbol of a put and a region that reads it.
    waits: FxHashMap<(usize, usize), Wait>,
    /// The greatest `placed` of a position at which a spare delete was wanted and none was left.
    shortage: Option<usize>,
    budget: &'a mut Budget,
    bytes: u64,
}

/// Whether some order of the writes explains every read. Deducts the steps from `budget`. `accesses` must be in order of
/// invocation, and include the write of every value that was read, which began before each such read completed.
pub(super) fn has_order(accesses: &[Access<'_>], budget: &mut Budget) -> Result<bool, OutOfBudget> {
    // Without the reads of absence, deletes are like puts that nobody reads. That refutes most histories without backtracking.
    let puts_only = |item: Item| match item.symbol {
        ABSENT => item.is_write.then_some(Item { symbol: UNREAD, ..item }),
        _ => Some(item),
    };
    let has_absence = accesses.iter().any(|access| !access.is_write && access.symbol == ABSENT);
    Ok(search(accesses, puts_only, budget)? && (!has_absence || search(accesses, Some, budget)?))
}

/// Like [`has_order`], for what `convert` makes of the accesses.
fn search(
    accesses: &[Access<'_>],
    convert: fn(Item) -> Option<Item>,
    budget: &mut Budget,
) -> Result<bool, OutOfBudget> {
    let mut search =
        Search { regions: Vec::new(), waits: FxHashMap::default(), shortage: None, budget, bytes: 0 };
    search.pay(2 * accesses.len())?;
    for &Access { region_id, call, ret, symbol, is_write, .. } in accesses {
        search.regions.resize_with(search.regions.len().max(region_id + 1), Vec::new);
        search.regions[region_id].extend(convert(Item { call, ret, symbol, is_write }));
    }
    search.find_waits();
    search.run()
}

impl Search<'_> {
    fn pay(&mut self, steps: usize) -> Result<(), OutOfBudget> {
        let left = self.budget.steps.checked_sub(steps as u64).filter(|_| self.bytes <= self.budget.bytes);
        self.budget.steps = left.unwrap_or(0);
        left.map(drop).ok_or(OutOfBudget)
    }

    fn find_waits(&mut self) {
        for (region, items) in self.regions.iter().enumerate() {
            let reads =
                items.iter().enumerate().rev().filter(|(_, item)| !item.is_write && item.symbol != ABSENT);
            for (at, read) in reads {
                self.waits.entry((read.symbol, region)).or_insert_with(|| {
                    let last = items[..at]
                        .iter()
                        .rposition(|item| item.symbol != read.symbol && item.ret < read.call);
                    Wait { until: read.call, admitted: last.map_or(0, |last| last + 1) }
                });
            }
        }
    }

    fn run(&mut self) -> Result<bool, OutOfBudget> {
        let fronts = vec![Front::default(); self.regions.len()];
        let unplaced_reads = self.regions.iter().flatten().filter(|item| !item.is_write).count();
        let mut start =
            State { position: Position { fronts, recent: Vec::new(), placed: 0, unplaced_reads }, spare: 0 };
        self.place_reads(&mut start, ABSENT, 0, drop)?;

        // For each position that was reached, the most spare deletes that it had.
        let mut seen = FxHashMap::<Position, usize>::default();
        let mut stack = vec![start];
        while let Some(mut state) = stack.pop() {
            self.place_puts(&mut state)?;
            // If only writes remain, they can always be placed in the order of their invocations.
            if state.position.unplaced_reads == 0 {
                return Ok(true);
            }
            count_spare(&mut state);

            // The search from a known position has failed. More spare deletes help only if it lacked one.
            let is_futile =
                |&spare: &usize| state.spare <= spare || self.shortage < Some(state.position.placed);
            if !seen.get(&state.position).is_some_and(is_futile) {
                // The last on the stack is tried first: an acknowledged delete, which has to be placed anyway.
                self.try_indeterminate_deletes(&state, &mut stack)?;
                self.try_acknowledged_deletes(&state, &mut stack)?;
                seen.insert(state.position, state.spare);
            }
        }
        Ok(false)
    }

    fn copy(&mut self, state: &State) -> Result<State, OutOfBudget> {
        let Position { fronts, recent, .. } = &state.position;
        let size = fronts.len() + recent.len() + state.position.pending().count();
        self.bytes += ((STATE_STEPS / 4 + size) * size_of::<Item>()) as u64;
        self.pay(STATE_STEPS + size)?;
        Ok(state.clone())
    }

    /// Admits what may come next in a region.
    fn admit(&self, position: &mut Position, region: usize) {
        let front = &mut position.fronts[region];
        let mut limit = front.limit();
        while let Some(&item) = self.regions[region].get(front.admitted).filter(|item| item.call < limit) {
            front.admitted += 1;
            limit = limit.min(item.ret);
            if item.ret == OPEN && item.symbol == ABSENT {
                position.recent.insert(position.recent.partition_point(|&call| call < item.call), item.call);
            } else {
                front.pending.push(item);
            }
        }
    }

    /// Places the reads that can directly follow a write of `symbol` that was invoked at position `since` of the history, and
    /// passes the completion of each to `on_read`.
    fn place_reads(
        &mut self,
        state: &mut State,
        symbol: usize,
        since: usize,
        mut on_read: impl FnMut(usize),
    ) -> Result<(), OutOfBudget> {
        let position = &mut state.position;
        for region in 0..self.regions.len() {
            loop {
                self.admit(position, region);
                let pending = &mut position.fronts[region].pending;
                self.pay(1 + pending.len() / 4)?;
                let reads = pending
                    .extract_if(.., |item| !item.is_write && item.symbol == symbol && item.ret > since);
                let count = reads.map(|read| on_read(read.ret)).count();
                if count == 0 {
                    break;
                }
                position.placed += count;
                position.unplaced_reads -= count;
            }
        }
        Ok(())
    }

    /// Places a pending write and the reads that can directly follow it.
    fn place(&mut self, state: &mut State, region: usize, write: Item) -> Result<(), OutOfBudget> {
        state.position.fronts[region].pending.retain(|item| item.call != write.call);
        state.position.placed += 1;
        self.place_reads(state, write.symbol, write.call, drop)
    }

    /// Whether all reads of a put can directly follow it. They must, since values are unique.
    fn is_ready(&self, position: &Position, put: Item) -> bool {
        position.fronts.iter().enumerate().all(|(region, front)| {
            self.waits.get(&(put.symbol, region)).is_none_or(|wait| {
                front.admitted >= wait.admitted
                    && front.pending.iter().all(|item| item.symbol == put.symbol || item.ret > wait.until)
            })
        })
    }

    /// Places puts until no more can come next.
    fn place_puts(&mut self, state: &mut State) -> Result<(), OutOfBudget> {
        let mut puts = Vec::new();
        loop {
            let before = state.position.placed;
            puts.extend(state.position.pending().filter(|(_, item)| item.is_write && item.symbol != ABSENT));
            self.pay((1 + puts.len()) * self.regions.len())?;
            for (region, put) in puts.drain(..) {
                if self.is_ready(&state.position, put) {
                    self.place(state, region, put)?;
                }
            }
            if state.position.placed == before {
                return Ok(());
            }
        }
    }

    /// Pushes the state after each pending delete, the first to complete last.
    fn try_acknowledged_deletes(&mut self, state: &State, stack: &mut Vec<State>) -> Result<(), OutOfBudget> {
        let pending = state.position.pending();
        let mut deletes: Vec<_> =
            pending.filter(|(_, item)| item.is_write && item.symbol == ABSENT).collect();
        deletes.sort_by_key(|(_, delete)| Reverse(delete.ret));
        for (region, delete) in deletes {
            let mut next = self.copy(state)?;
            self.place(&mut next, region, delete)?;
            stack.push(next);
        }
        Ok(())
    }

    /// Pushes the state after each indeterminate delete that a read needs, the first to begin last. Of the deletes that explain the
    /// same reads, only the last to begin is tried: the others can explain at least as much later.
    fn try_indeterminate_deletes(
        &mut self,
        state: &State,
        stack: &mut Vec<State>,
    ) -> Result<(), OutOfBudget> {
        if state.position.pending().all(|(_, item)| item.is_write || item.symbol != ABSENT) {
            return Ok(());
        }
        // For each read that can come next, the number of recent deletes that began before it completed.
        let (mut counts, recent) = (Vec::new(), &state.position.recent);
        let mut trial = self.copy(state)?;
        self.place_reads(&mut trial, ABSENT, 0, |ret| {
            counts.push(recent.partition_point(|&call| call < ret));
        })?;
        counts.sort_unstable();
        counts.dedup();

        for count in counts.into_iter().rev() {
            if let Some(last) = count.checked_sub(1) {
                let mut next = self.copy(state)?;
                let since = next.position.recent.remove(last);
                self.place_reads(&mut next, ABSENT, since, drop)?;
                stack.extend(Some(next).filter(|next| next.position.placed > state.position.placed));
            } else if state.spare == 0 {
                self.shortage = self.shortage.max(Some(state.position.placed));
            } else {
                stack.push(State { spare: state.spare - 1, ..self.copy(&trial)? });
            }
        }
        Ok(())
    }
}

/// Turns the recent deletes that began before every unplaced access completed into spare ones.
fn count_spare(state: &mut State) {
    let Position { fronts, recent, .. } = &mut state.position;
    let limit = fronts.iter().map(Front::limit).min().unwrap_or(OPEN);
    state.spare += recent.drain(..recent.partition_point(|&call| call < limit)).count();
}
