//! Finds the writes that disappeared, for the isolation check: a read missed them, and no read returned them from then on.
//!
//! [`lists`] and [`registers`] collect the evidence about each, from which [`causes`](crate::finding::cause::causes) tells a
//! loss from lag. This only names violations. Whether there is one is decided by the dependency graph.
//!
//! Example: 1 and then 2 are appended to a list.
//!
//! - One transaction reads `[1]`. The finding is the cycle, `G-single-key-realtime`, and `also_fits` lists `stale-read`
//!   and `lost-write`.
//! - Two transactions read `[1]`. That is a `lost-write`.
//! - 3 is appended, a transaction reads `[1, 3]`, and none ever read 2. That is a `lost-write` too.
//!
//! A read of a list's tail counts as a read of the elements before that tail. In a register that held 1 and then 2, the
//! write of 2 is lost if two later transactions read 1 and nothing overwrites 2. It is also lost if one transaction reads
//! 1, a write of 3 replaces that 1, and a second transaction reads the key.
//!
//! A transaction that read the write before it was lost may have an anomaly of its own, so growler still checks such
//! reads. It does so for up to 64 losses on a key, and fewer in very long histories. If reads are left unchecked,
//! `--allow` gives `unknown`.

mod absences;
mod dependents;
mod lists;
mod registers;
mod sightings;
mod tails;

use super::observations::ParsedHistory;
use super::versions::Versions;
use crate::collections::groups::Groups;
use crate::finding::absence::Absence;
use registers::Register;
pub(crate) use registers::{completions, stale_reads};
pub(crate) use sightings::Missing;
use sightings::Sightings;

pub(crate) struct Losses {
    sightings: Sightings,
    /// Sorted by write.
    pub(crate) missing: Vec<Missing>,
    /// The longest lag of any stale read behind a write that a later read shows.
    pub(crate) longest_lag: Option<Absence>,
}

impl Losses {
    /// Finds the writes that disappeared, and the longest lag of a stale read. Skips keys whose reads are ambiguous. Linear in
    /// the size of the responses, apart from a binary search per write.
    pub(crate) fn new(parsed: &ParsedHistory<'_>, versions: &Versions) -> Self {
        let reads = acknowledged_reads(parsed);
        let writes = removable_writes(parsed);
        let keys = 0..parsed.keys.len() as u32;
        let mut sightings = Sightings::new(parsed);
        let mut missing = Vec::new();

        match versions {
            Versions::Lists(order) => {
                for key in keys.filter(|&key| !order.is_ambiguous(key)) {
                    if parsed.partial.contains(&key) {
                        tails::add_sightings(parsed, key, reads.of(key), &mut sightings);
                    }
                    for &write in writes.of(key) {
                        missing.extend(lists::missing(parsed, order, &sightings, write, reads.of(key)));
                    }
                }
            }
            Versions::Registers(order) => {
                let mut doubts = registers::Doubts::default();
                for key in keys.filter(|&key| order.is_clear(key)) {
                    let register = Register::new(parsed, order, &sightings, writes.of(key), reads.of(key));
                    missing.extend(register.missing(&mut doubts));
                }
                dependents::add(parsed, &sightings, &doubts, &mut missing);
            }
        }

        missing.sort_unstable_by_key(|one| one.write);
        let longest_lag = absences::longest_lag(parsed, versions, &sightings, &reads, &writes);
        let lag_ns = longest_lag.and_then(|longest| longest.lag_ns);
        for lost in missing.iter_mut().filter(|one| one.is_lost()) {
            let key = parsed.writes[lost.write as usize].key;
            let absence = absences::lasting(parsed, versions, lost, reads.of(key));
            lost.absence = absence.map(|absence| Absence { lag_ns, ..absence });
        }
        Self { sightings, missing, longest_lag }
    }

    pub(crate) fn of(&self, write: u32) -> Option<&Missing> {
        self.missing.binary_search_by_key(&write, |one| one.write).ok().map(|at| &self.missing[at])
    }

    /// Whether another transaction ever read this write.
    pub(crate) fn is_seen(&self, write: u32) -> bool {
        self.sightings.of(write).until.is_some()
    }
}

fn acknowledged_reads(parsed: &ParsedHistory<'_>) -> Groups<u32, u32> {
    let reads = parsed.reads.iter().zip(0..).filter(|(read, _)| parsed.acknowledged(read.by).is_some());
    Groups::new(parsed.keys.len(), &reads.map(|(read, at)| (read.key, at)).collect::<Vec<_>>())
}

fn removable_writes(parsed: &ParsedHistory<'_>) -> Groups<u32, u32> {
    let writes = parsed.writes.iter().zip(0..).filter(|&(_, at)| parsed.is_removable(at));
    Groups::new(parsed.keys.len(), &writes.map(|(write, at)| (write.key, at)).collect::<Vec<_>>())
}
