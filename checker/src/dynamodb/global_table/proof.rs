//! For the check `global-table`: finds the first read of a key that no order of the writes explains, and shortens its proof.
//!
//! An *access* is a write or a successful read, with its region. A *put* is a write that is not a delete.

use rustc_hash::FxHashSet;

use super::access::{Access, OPEN};
use super::order::{OutOfBudget, has_order};
use crate::verdict::Budget;

/// The first read that no order explains, and the other operations that prove it, reduced as far as `budget` allows. `None` if
/// an order exists, and an error if `budget` runs out before that is decided. `accesses` are as for [`has_order`].
pub(super) fn contradiction<'h>(
    accesses: &[Access<'h>],
    budget: &mut Budget,
) -> Result<Option<(Access<'h>, Vec<Access<'h>>)>, OutOfBudget> {
    if has_order(accesses, budget)? {
        return Ok(None);
    }

    // From here on the violation is certain. Running out of steps only leaves its proof longer.
    let culprit = first_unexplained_read(accesses, budget);
    let mut proof = prefix(accesses, culprit.ret);

    // Drop reads first, since a put must stay while a read shows it.
    let reads = calls(&proof, |access| !access.is_write && access.call != culprit.call);
    shorten(&mut proof, &reads, budget);
    let shown: FxHashSet<usize> =
        proof.iter().filter(|read| !read.is_write).map(|read| read.symbol).collect();
    let writes =
        calls(&proof, |access| access.is_delete() || (access.is_write && !shown.contains(&access.symbol)));
    shorten(&mut proof, &writes, budget);

    proof.retain(|access| access.call != culprit.call && !(access.is_delete() && access.ret == OPEN));
    Ok(Some((culprit, proof)))
}

fn calls(accesses: &[Access<'_>], is_wanted: impl Fn(&Access<'_>) -> bool) -> Vec<usize> {
    accesses.iter().filter(|access| is_wanted(access)).map(|access| access.call).collect()
}

/// Drops from `proof` each of the `candidates` that it does not need, earliest first. They are given by their invocations, in
/// order. A run that can go as a whole takes one search.
fn shorten(proof: &mut Vec<Access<'_>>, candidates: &[usize], budget: &mut Budget) {
    if candidates.is_empty() || budget.steps == 0 {
        return;
    }
    let fewer = without(proof, candidates);
    if is_refuted(&fewer, budget) {
        *proof = fewer;
    } else if candidates.len() > 1 {
        let (early, late) = candidates.split_at(candidates.len() / 2);
        shorten(proof, early, budget);
        shorten(proof, late, budget);
    }
}

fn is_refuted(accesses: &[Access<'_>], budget: &mut Budget) -> bool {
    matches!(has_order(accesses, budget), Ok(false))
}

/// Finds by bisection the read that ends the shortest prefix without a valid order. `accesses` as a whole must have no
/// valid order.
fn first_unexplained_read<'h>(accesses: &[Access<'h>], budget: &mut Budget) -> Access<'h> {
    let mut reads: Vec<_> = accesses.iter().filter(|access| !access.is_write).collect();
    reads.sort_by_key(|read| read.ret);

    let mut low = 0;
    let mut high = reads.len() - 1;
    while low < high {
        let middle = low.midpoint(high);
        if is_refuted(&prefix(accesses, reads[middle].ret), budget) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    *reads[high]
}

/// The reads that had completed by position `end` of the history, and the writes that had begun.
fn prefix<'h>(accesses: &[Access<'h>], end: usize) -> Vec<Access<'h>> {
    let begun = accesses.iter().take_while(|access| access.call < end);
    begun.filter(|access| access.is_write || access.ret <= end).copied().collect()
}

/// The accesses without those that were invoked at the sorted positions `calls`.
fn without<'h>(accesses: &[Access<'h>], calls: &[usize]) -> Vec<Access<'h>> {
    let mut calls = calls.iter().peekable();
    let kept = accesses.iter().filter_map(|&access| match calls.next_if_eq(&&access.call) {
        None => Some(access),
        // Dropping a delete could make a correct read of absence look wrong. So the delete stays, as an indeterminate write.
        Some(_) => access.is_delete().then_some(Access { ret: OPEN, ..access }),
    });
    kept.collect()
}
