//! The search of the check `global-table` for an order of one key's writes that explains every region's reads.
//!
//! An *access* is a write or a successful read, with its region. A *put* is a write that is not a delete. To *place* an operation
//! is to append it to the order. `steps` is the search's remaining budget. `rest` holds the indexes of the accesses that are not
//! yet placed.
//!
//! If an operation completed before another began in the same region, a later read must return the same write or a newer one,
//! and a later write must be newer. With a single region this is linearizability.
//!
//! The order is built oldest first. A put is placed with all reads of its value as early as possible, which only removes
//! constraints. A read of absence may belong to any delete, so only the choice of the next delete needs backtracking.
//!
//! Example: east writes 1 and then reads 2, and west writes 2 and then reads 1. Each write must precede the other, so there
//! is no order.

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::access::{Access, OPEN};
use crate::collections::index_sort::IndexSort;

#[derive(Debug)]
pub(super) struct OutOfSteps;

/// The operations that are not yet in the order, by their positions in the key's list.
type Rest = Vec<usize>;

struct Search<'a, 'h> {
    accesses: &'a [Access<'h>],
    steps: &'a mut u64,
}

impl Search<'_, '_> {
    /// Places a write (`None` is the initial absence) and the reads that can directly follow it. Returns the remaining
    /// operations, or `None` if the write cannot come next.
    fn place(&mut self, rest: &[usize], write: Option<usize>) -> Result<Option<Rest>, OutOfSteps> {
        *self.steps = self.steps.checked_sub(rest.len() as u64).ok_or(OutOfSteps)?;
        let accesses = self.accesses;
        let indexes = rest.iter().copied().filter(|&at| Some(at) != write);
        let others = indexes.clone().map(|at| &accesses[at]);

        // All that preceded the write in its region must be placed first.
        let write = write.map(|at| &accesses[at]);
        if let Some(write) = write
            && others.clone().any(|other| other.region == write.region && other.ret < write.call)
        {
            return Ok(None);
        }

        // Place the reads of this value, except those that began after another remaining operation of their region
        // completed. That operation needs a newer write, so those reads do too.
        let value = write.map_or(&Value::Null, |write| write.value);
        let since = write.map_or(0, |write| write.call);
        let limits = first_completions(others.filter(|other| !shows(other, value, since)));
        let left: Rest = indexes
            .filter(|&at| !shows(&accesses[at], value, since) || begins_after(&accesses[at], &limits))
            .collect();

        // Values are unique, so no later put could explain a read of this one.
        let strands_read = !value.is_null() && left.iter().any(|&at| accesses[at].value == value);
        Ok((!strands_read).then_some(left))
    }

    fn writes(&self, rest: &[usize], deletes: bool) -> Vec<usize> {
        let is_wanted = |access: &Access<'_>| access.is_write && access.value.is_null() == deletes;
        rest.iter().copied().filter(|&at| is_wanted(&self.accesses[at])).collect()
    }

    /// Places puts greedily until no more can come next, and returns the remaining operations.
    fn place_puts(&mut self, mut rest: Rest) -> Result<Rest, OutOfSteps> {
        loop {
            let before = rest.len();
            for put in self.writes(&rest, false) {
                rest = self.place(&rest, Some(put))?.unwrap_or(rest);
            }
            if rest.len() == before {
                return Ok(rest);
            }
        }
    }

    fn has_order(&mut self) -> Result<bool, OutOfSteps> {
        let all: Rest = (0..self.accesses.len()).collect();
        let mut stack = Vec::from_iter(self.place(&all, None)?);
        let mut seen = FxHashSet::default();
        while let Some(rest) = stack.pop() {
            let rest = self.place_puts(rest)?;
            // If only writes remain, they can always be placed in the order of their invocations.
            if rest.iter().all(|&at| self.accesses[at].is_write) {
                return Ok(true);
            }
            if !seen.insert(rest.clone()) {
                continue;
            }
            let mut deletes = self.writes(&rest, true);
            // The last on the stack is tried first: an acknowledged delete, which has to be placed anyway.
            deletes.index_sort_by_key(|&at| std::cmp::Reverse((self.accesses[at].ret, at)));
            for delete in deletes {
                let is_useful =
                    |left: &Rest| self.accesses[delete].ret != OPEN || left.len() + 1 < rest.len();
                let left = self.place(&rest, Some(delete))?;
                stack.extend(left.filter(is_useful));
            }
        }
        Ok(false)
    }
}

/// Whether an access is a read that may show the write of `value` that was invoked at position `since` of the history.
fn shows(access: &Access<'_>, value: &Value, since: usize) -> bool {
    !access.is_write && access.value == value && access.ret > since
}

/// Each region of the accesses, with the position in the history of its earliest completion.
fn first_completions<'a, 'h: 'a>(accesses: impl Iterator<Item = &'a Access<'h>>) -> Vec<(&'h str, usize)> {
    let mut firsts: Vec<(&str, usize)> = Vec::new();
    for access in accesses {
        match firsts.iter_mut().find(|(region, _)| *region == access.region) {
            Some((_, first)) => *first = access.ret.min(*first),
            None => firsts.push((access.region, access.ret)),
        }
    }
    firsts
}

fn begins_after(access: &Access<'_>, limits: &[(&str, usize)]) -> bool {
    limits.iter().any(|&(region, limit)| region == access.region && limit < access.call)
}

fn has_order(accesses: &[Access<'_>], steps: &mut u64) -> Result<bool, OutOfSteps> {
    Search { accesses, steps }.has_order()
}

/// The first read that no order explains, and the other operations that prove it, reduced as far as `steps` allows. `None` if
/// an order exists, and an error if `steps` runs out before that is decided. `accesses` must include the write of every
/// value that was read.
pub(super) fn contradiction<'h>(
    accesses: &[Access<'h>],
    steps: &mut u64,
) -> Result<Option<(Access<'h>, Vec<Access<'h>>)>, OutOfSteps> {
    if has_order(accesses, steps)? {
        return Ok(None);
    }

    // From here on the violation is certain. Running out of steps only leaves its proof longer.
    let culprit = first_unexplained_read(accesses, steps);
    let mut proof = prefix(accesses, culprit.ret);

    // Shrink the proof by dropping one operation at a time. Try reads first, since a put must stay while a read shows
    // it.
    let mut candidates = proof.clone();
    candidates.index_sort_by_key(|access| access.is_write);
    for candidate in &candidates {
        if candidate.call == culprit.call || is_observed_put(candidate, &proof) {
            continue;
        }
        let fewer = without(&proof, candidate);
        if is_refuted(&fewer, steps) {
            proof = fewer;
        }
    }

    proof.retain(|access| access.call != culprit.call && !(access.value.is_null() && access.ret == OPEN));
    Ok(Some((culprit, proof)))
}

fn is_refuted(accesses: &[Access<'_>], steps: &mut u64) -> bool {
    matches!(has_order(accesses, steps), Ok(false))
}

/// Finds by bisection the read that ends the shortest prefix without a valid order. `accesses` as a whole must have no
/// valid order.
fn first_unexplained_read<'h>(accesses: &[Access<'h>], steps: &mut u64) -> Access<'h> {
    let mut reads: Vec<_> = accesses.iter().filter(|access| !access.is_write).collect();
    reads.index_sort_by_key(|read| read.ret);

    let mut low = 0;
    let mut high = reads.len() - 1;
    while low < high {
        let middle = low.midpoint(high);
        if is_refuted(&prefix(accesses, reads[middle].ret), steps) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    *reads[high]
}

/// The reads that had completed by position `end` of the history, and the writes that had begun.
fn prefix<'h>(accesses: &[Access<'h>], end: usize) -> Vec<Access<'h>> {
    accesses
        .iter()
        .filter(|access| if access.is_write { access.call < end } else { access.ret <= end })
        .copied()
        .collect()
}

fn is_observed_put(access: &Access<'_>, accesses: &[Access<'_>]) -> bool {
    access.is_write
        && !access.value.is_null()
        && accesses.iter().any(|read| !read.is_write && read.value == access.value)
}

fn without<'h>(accesses: &[Access<'h>], removed: &Access<'h>) -> Vec<Access<'h>> {
    let mut rest = accesses.to_vec();
    rest.retain(|access| access.call != removed.call);
    // Dropping a delete could make a correct read of absence look wrong. So the delete stays, as an indeterminate
    // write.
    if removed.is_write && removed.value.is_null() {
        rest.push(Access { ret: OPEN, ..*removed });
    }
    rest
}
