//! The part of the check `global-table` that decides whether the regions agree on a key after its last write.
//!
//! An *access* is a write or a successful read, with its region. A *final read* follows the key's last write. The *deadline* is
//! when the run stops waiting for the regions to converge.

use std::collections::BTreeSet;

use super::access::{Access, OPEN};
use crate::anomaly::dynamodb::{REGIONS_DIVERGED, REPLICATED_WRITE_LOST};
use crate::finding::Finding;
use crate::finding::facts::copies::CopyFacts;
use crate::finding::wording::{clipped, listed, shown};
use crate::history::Key;
use crate::verdict::collector::Findings;

/// Compares the last final read of each region. Returns true if every region has one, and all agree. Otherwise adds to
/// `findings` a violation if reads under a bound on lag differ and no late indeterminate write explains that, or else an
/// undecided result.
pub(super) fn check(
    key: &Key,
    accesses: &[Access<'_>],
    regions: &BTreeSet<&str>,
    findings: &mut Findings,
) -> bool {
    let writes = accesses.iter().filter(|access| access.is_write);
    let quiet = writes.map(|write| if write.ret == OPEN { write.call } else { write.ret }).max().unwrap_or(0);
    let mut last = Vec::new();
    for region in regions {
        match accesses.iter().rfind(|read| read.is_final() && read.region == *region && read.call > quiet) {
            Some(read) => last.push(read),
            None => {
                findings.undecided(format!("key {key} has no successful final read in {}", clipped(region)));
            }
        }
    }
    if !differ(&last) {
        return last.len() == regions.len();
    }

    // Only a read that --max-lag bounds has to be up to date.
    let mut due: Vec<_> = last.iter().copied().filter(|read| !read.operation.is_eventual()).collect();
    let deadline = due.iter().map(|read| read.call).min().unwrap_or(0);
    let is_bounded = differ(&due);
    due.retain(|read| !may_show_late_write(read, deadline, accesses));
    if differ(&due) {
        findings.add(divergence(key, &due, accesses));
        return false;
    }

    let why = if is_bounded {
        "An indeterminate write may have taken effect just then"
    } else {
        "Replication may only be late: --catch-up waits longer, and --max-lag makes this a violation"
    };
    let held = listed(&last.into_iter().map(held_value).collect::<Vec<_>>());
    findings.undecided(format!("the regions did not agree on key {key} in the end: {held}. {why}"));
    false
}

/// Whether a read may show an indeterminate write that took effect only at the deadline, and had no time to replicate.
/// `deadline` is a position in the history.
fn may_show_late_write(read: &Access<'_>, deadline: usize, accesses: &[Access<'_>]) -> bool {
    let mut alike = accesses.iter().filter(|access| access.value == read.value);
    let mut earlier_reads = alike.clone().filter(|access| !access.is_write && access.ret < deadline);

    // A read of absence before the final reads may show another delete or the initial state, so it does not count.
    let was_shown = earlier_reads.any(|earlier| earlier.is_final() || !earlier.value.is_null());
    !was_shown && alike.any(|access| access.is_write && access.ret == OPEN)
}

fn held_value(read: &Access<'_>) -> String {
    format!("{} had {} (event {})", clipped(read.region), shown(Some(read.value)), read.index())
}

fn differ(reads: &[&Access<'_>]) -> bool {
    reads.iter().any(|read| read.value != reads[0].value)
}

/// The finding about final `reads` that differ: `replicated-write-lost` if all writes came from one region and another region
/// shows an older state, and otherwise `regions-diverged`.
fn divergence(key: &Key, reads: &[&Access<'_>], accesses: &[Access<'_>]) -> Finding {
    let writes: Vec<_> = accesses.iter().filter(|access| access.is_write).collect();
    let sources = writes.iter().filter(|write| reads.iter().any(|read| read.value == write.value));
    let facts = |reads: &[&Access<'_>]| reads.iter().map(|read| read.facts()).collect();
    let indexes = reads.iter().map(|read| read.index());
    let finding = if let Some((write, home, behind)) = unreplicated(reads, &writes) {
        let ops = behind.iter().chain([&home, &write]).map(|access| access.index()).collect();
        let facts =
            CopyFacts::WriteNotReplicated { write: write.facts(), home: home.facts(), reads: facts(&behind) };
        let finding = Finding::new(REPLICATED_WRITE_LOST, Some(key), ops, facts);
        Finding { count: behind.len() as u64, ..finding.with_context(indexes) }
    } else {
        Finding::new(
            REGIONS_DIVERGED,
            Some(key),
            indexes.collect(),
            CopyFacts::Diverged { reads: facts(reads) },
        )
    };
    finding.with_context(sources.map(|write| write.index()))
}

/// Finds a write that was not replicated. This needs all writes to come from one region, since a conflict could
/// otherwise explain the difference. Returns the write that this region ended with, the region's final read, and the
/// final reads that show an older state.
fn unreplicated<'a, 'h>(
    reads: &[&'a Access<'h>],
    writes: &[&'a Access<'h>],
) -> Option<(&'a Access<'h>, &'a Access<'h>, Vec<&'a Access<'h>>)> {
    let home = *reads.iter().find(|read| writes.iter().all(|write| write.region == read.region))?;
    let write = *writes.iter().rfind(|write| write.value == home.value && write.is_acknowledged_write())?;
    let is_older = |read: &&Access<'_>| {
        read.value != home.value
            && writes.iter().all(|source| source.value != read.value || source.ret < write.call)
    };
    let behind: Vec<_> = reads.iter().copied().filter(is_older).collect();
    (!behind.is_empty()).then_some((write, home, behind))
}
