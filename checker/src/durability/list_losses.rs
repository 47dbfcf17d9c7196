//! Finds when a list lost the elements that its final read lacks, so that a baseline can tell one crash from many.
//!
//! Only lengths are compared, because reads may be abbreviated. A read is *short* by the appends that were acknowledged before it, less its
//! length. That may only be lag, even if a crash empties the list later. So a loss shows in the load only if all later reads are as short, and
//!
//! - the read is too short for its own last element: for the appends before that one, through the same node, or
//! - its node returned a longer list before a fault.

use rustc_hash::FxHashMap;

use super::lists::{appends, length};
use super::{Subject, precedes};
use crate::finding::Origin;
use crate::history::key_groups::hash_of;
use crate::history::{Operation, Outcome, elements};

/// The losses in order. `faults_ns` are the sorted times of the nemesis' events.
pub(super) fn losses<'h>(
    list: &Subject<'_, 'h>,
    final_read: &Operation<'h>,
    faults_ns: &[u64],
) -> Vec<Origin> {
    let appends = appends(list);
    let (Some(&(first, _)), Some(&(last, _))) = (appends.first(), appends.last()) else { return Vec::new() };
    let by_element: FxHashMap<_, _> = appends.iter().map(|&(append, element)| (element, append)).collect();
    let mut acknowledgements: FxHashMap<_, Vec<_>> = FxHashMap::default();
    for (append, _) in appends.iter().filter(|(append, _)| append.outcome() == Outcome::Ok) {
        acknowledgements.entry(append.node()).or_default().extend(append.ret);
    }
    acknowledgements.values_mut().for_each(|ends| ends.sort_unstable());

    let before = |ends: &[usize], later: &Operation<'h>| ends.partition_point(|end| *end < later.call) as u64;
    let length_in = |read: &Operation<'h>| length(list.shown(read));
    let short = |read: &Operation<'h>| {
        acknowledgements.values().map(|ends| before(ends, read)).sum::<u64>().saturating_sub(length_in(read))
    };
    let faults_before = |ns: u64| faults_ns.partition_point(|fault| *fault < ns);
    let has_shrunk = |earlier: &Operation<'h>, read: &Operation<'h>| {
        precedes(earlier, read)
            && faults_before(earlier.start_ns()) < faults_before(read.last_event_ns())
            && length_in(read) < length_in(earlier)
    };

    // How short each read and all later ones are. Unpacking a list takes much memory, so this stops at a read that is not short.
    let mut lasting = vec![0; list.earlier_reads.len()];
    let mut least = short(final_read);
    for (read, lasting) in list.earlier_reads.iter().zip(&mut lasting).rev() {
        least = if least > 0 { short(read).min(least) } else { break };
        *lasting = least;
    }

    let (mut losses, mut lost) = (Vec::new(), 0);
    let mut note = |cause: &Operation<'h>, read: &Operation<'h>, total: u64| {
        let origin = Origin::new(hash_of(read.key()), cause.index, read.index, &[]);
        losses.extend((total > lost).then(|| Origin { elements: total - lost, ..origin }));
        lost = lost.max(total);
    };
    // A loss follows the previous read if that was not short, and otherwise the append that it ended with.
    let (mut cause, mut previous) = (first, FxHashMap::default());
    for (&read, lasting) in list.earlier_reads.iter().zip(lasting) {
        let earlier = previous.insert(read.node(), read);
        if lasting == 0 {
            cause = read;
            continue;
        }
        let shown = list.shown(read);
        let end =
            elements(shown.get("last").unwrap_or(shown)).last().and_then(|element| by_element.get(element));
        let needed = end.and_then(|end| Some(before(acknowledgements.get(&end.node())?, end) + 1));
        let total = match earlier.is_some_and(|earlier| has_shrunk(earlier, read)) {
            true => lasting,
            false => needed.unwrap_or(0).saturating_sub(length(shown)).min(lasting),
        };
        note(cause, read, total);
        cause = end.unwrap_or(&cause);
    }
    note(last, final_read, short(final_read));
    losses
}
