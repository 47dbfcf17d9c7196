//! Follows a lost register write to the writes that were lost with it, for the isolation check. `missing` lists the writes
//! known to have disappeared. `Doubts` maps a write to a read that missed it without proving a loss.
//!
//! A crash that loses a write also loses the other writes of its transaction, and those of the transactions that read
//! it.

use rustc_hash::{FxHashMap, FxHashSet};

use super::registers::Doubts;
use super::sightings::{Missing, Sightings};
use crate::collections::groups::Groups;
use crate::history::Outcome;
use crate::transactions::observations::ParsedHistory;

/// Marks the writes that depend on a lost write, directly or transitively, with `is_dependent`. A dependent write that
/// is not in `missing` yet is added if a read missed it (see `Doubts`), or missed the lost write that it replaced.
pub(super) fn add(
    parsed: &ParsedHistory<'_>,
    sightings: &Sightings,
    doubts: &Doubts,
    missing: &mut Vec<Missing>,
) {
    let mut open: Vec<Missing> = missing.iter().copied().filter(Missing::is_lost).collect();
    let readers = readers(parsed);
    let known: FxHashMap<u32, usize> = missing.iter().map(|one| one.write).zip(0..).collect();
    let mut gone: FxHashSet<u32> = open.iter().map(|one| one.write).collect();

    while let Some(cause) = open.pop() {
        let source = parsed.writes[cause.write as usize];
        let transactions = readers.of(cause.write).iter().chain([&source.by]);
        let committed = transactions.filter(|&&by| parsed.operation(by).outcome() != Outcome::Fail);
        for (write, at) in committed.flat_map(|&by| parsed.writes_of(by)) {
            if gone.contains(&at) || !write.is_last || !parsed.is_removable(at) {
                continue;
            }

            // The read that missed a write also missed the one that replaced it.
            let replaced = parsed.reads.get(write.after as usize).map(|read| (read.key, read.seen));
            let inherited = (replaced == Some((source.key, source.value))).then_some(cause.read);
            let miss = inherited
                .filter(|&read| sightings.may_precede(parsed, at, read))
                .or(doubts.get(&at).copied());
            let index = match (known.get(&at), miss) {
                (Some(&index), _) => index,
                (None, Some(read)) => {
                    missing.push(sightings.missed_by(parsed, at, read));
                    missing.len() - 1
                }
                (None, None) => continue,
            };

            missing[index].is_dependent = true;
            gone.insert(at);
            open.push(missing[index]);
        }
    }
}

/// The transactions that read each write.
fn readers(parsed: &ParsedHistory<'_>) -> Groups<u32, u32> {
    let sources =
        parsed.reads.iter().flat_map(|read| parsed.returned(read).map(|(write, _)| (write, read.by)));
    Groups::new(parsed.writes.len(), &sources.collect::<Vec<_>>())
}
