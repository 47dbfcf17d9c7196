//! The search for an order of one key's writes that explains every region's reads.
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
        let others = || rest.iter().filter(|&&at| Some(at) != write).map(|&at| (at, &self.accesses[at]));
        let write = write.map(|at| &self.accesses[at]);
        if write.is_some_and(|write| {
            others().any(|(_, other)| other.region == write.region && other.ret < write.call)
        }) {
            return Ok(None);
        }
        let (value, since) = write.map_or((&Value::Null, 0), |write| (write.value, write.call));
        let shows = |access: &Access<'_>| !access.is_write && access.value == value && access.ret > since;
        // In each region, the first completion of an operation that needs a newer write.
        let mut limits: Vec<(&str, usize)> = Vec::new();
        for (_, other) in others().filter(|(_, other)| !shows(other)) {
            match limits.iter_mut().find(|(region, _)| *region == other.region) {
                Some((_, limit)) => *limit = other.ret.min(*limit),
                None => limits.push((other.region, other.ret)),
            }
        }
        let is_late = |read: &Access<'_>| {
            limits.iter().any(|&(region, limit)| region == read.region && limit < read.call)
        };
        let left: Rest =
            others().filter(|(_, other)| !shows(other) || is_late(other)).map(|(at, _)| at).collect();
        let strands_read = !value.is_null() && left.iter().any(|&at| self.accesses[at].value == value);
        Ok((!strands_read).then_some(left))
    }

    fn writes(&self, rest: &[usize], deletes: bool) -> Vec<usize> {
        let is_wanted = |access: &Access<'_>| access.is_write && access.value.is_null() == deletes;
        rest.iter().copied().filter(|&at| is_wanted(&self.accesses[at])).collect()
    }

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
            // Writes alone can always follow in the order of their invocations.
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

fn has_order(accesses: &[Access<'_>], steps: &mut u64) -> Result<bool, OutOfSteps> {
    Search { accesses, steps }.has_order()
}

/// The first read that no order explains, and the operations that rule it out. Every value that was read must have its
/// write among the accesses.
pub(super) fn contradiction<'h>(
    accesses: &[Access<'h>],
    steps: &mut u64,
) -> Result<Option<(Access<'h>, Vec<Access<'h>>)>, OutOfSteps> {
    if has_order(accesses, steps)? {
        return Ok(None);
    }
    // From here on the violation is certain. Running out of steps only leaves its proof longer.
    let mut is_refuted = |accesses: &[Access<'h>]| matches!(has_order(accesses, steps), Ok(false));
    let until = |end: usize| -> Vec<_> {
        accesses
            .iter()
            .filter(|access| if access.is_write { access.call < end } else { access.ret <= end })
            .copied()
            .collect()
    };
    let mut reads: Vec<_> = accesses.iter().filter(|access| !access.is_write).collect();
    reads.index_sort_by_key(|read| read.ret);
    let (mut low, mut high) = (0, reads.len() - 1);
    while low < high {
        let middle = low.midpoint(high);
        if is_refuted(&until(reads[middle].ret)) { high = middle } else { low = middle + 1 }
    }
    let culprit = *reads[high];
    let mut kept = until(culprit.ret);
    let is_read = |kept: &[Access<'_>], put: &Access<'_>| {
        !put.value.is_null() && kept.iter().any(|read| !read.is_write && read.value == put.value)
    };
    let mut candidates = kept.clone();
    candidates.index_sort_by_key(|access| access.is_write);
    for candidate in candidates.iter().filter(|candidate| candidate.call != culprit.call) {
        if candidate.is_write && is_read(&kept, candidate) {
            continue;
        }
        let mut fewer = kept.clone();
        fewer.retain(|access| access.call != candidate.call);
        // Without a delete, absence would be harder to explain. So it stays, as an optional write.
        if candidate.is_write && candidate.value.is_null() {
            fewer.push(Access { ret: OPEN, ..*candidate });
        }
        if is_refuted(&fewer) {
            kept = fewer;
        }
    }
    kept.retain(|access| access.call != culprit.call && !(access.value.is_null() && access.ret == OPEN));
    Ok(Some((culprit, kept)))
}
