//! Reports each read in which a region regressed, and checks the key again without the reads that have the same cause.

use super::access::Access;
use super::order::{OutOfSteps, contradiction};
use crate::anomaly::STALE_READ;
use crate::anomaly::dynamodb::{REPLICATED_DELETE_UNDONE, REPLICATED_WRITE_LOST};
use crate::collections::index_sort::IndexSort;
use crate::finding::Finding;
use crate::finding::facts::copies::CopyFacts;
use crate::history::Key;
use crate::verdict::collector::Findings;

pub(super) fn check(key: &Key, all: &[Access<'_>], steps: &mut u64, findings: &mut Findings) {
    let mut rest = all.to_vec();
    loop {
        match contradiction(&rest, steps) {
            Ok(None) => return,
            Ok(Some((read, proof))) => {
                let reversal = Reversal::new(read, proof, all);
                rest.retain(|access| !reversal.explains(access));
                findings.add(reversal.finding(key));
            }
            Err(OutOfSteps) => {
                return findings
                    .undecided(format!("key {key}: the search for an order of its writes ran out of steps"));
            }
        }
    }
}

/// A read that no order of the writes allows after the operations of `proof`.
struct Reversal<'a, 'h> {
    read: Access<'h>,
    proof: Vec<Access<'h>>,
    all: &'a [Access<'h>],
    /// The region's later reads of the same value are wrong too, if they complete before this position.
    until: usize,
}

impl<'a, 'h> Reversal<'a, 'h> {
    fn new(read: Access<'h>, mut proof: Vec<Access<'h>>, all: &'a [Access<'h>]) -> Self {
        proof.index_sort_by_key(|access| access.call);
        let moves_on = |later: &&Access<'_>| {
            let is_other_read = !later.is_write && later.region == read.region && later.value != read.value;
            // Unlike a unique value, absence can recur.
            let is_delete = later.is_write && later.value.is_null() && read.value.is_null();
            later.call > read.ret && (is_other_read || is_delete)
        };
        let until = all.iter().find(moves_on).map_or(usize::MAX, |later| later.call);
        Self { read, proof, all, until }
    }

    fn explains(&self, other: &Access<'_>) -> bool {
        let read = &self.read;
        let repeats = !other.is_write && other.region == read.region && other.value == read.value;
        other.call == read.call || (repeats && other.call > read.call && other.ret < self.until)
    }

    /// The region's first operation that shows or writes another value after the wrong reads began.
    fn later(&self, wrong: &[&Access<'h>]) -> Option<&'a Access<'h>> {
        let last = wrong.last().map_or(self.read.call, |last| last.call);
        self.all.iter().find(|later| {
            let is_later = if later.is_write {
                later.is_acknowledged_write() && later.ret > last
            } else {
                later.call > last
            };
            is_later && later.region == self.read.region && later.value != self.read.value
        })
    }

    fn finding(&self, key: &Key) -> Finding {
        let Self { read, proof, all, .. } = self;
        let newer = || proof.iter().filter(|other| other.value != read.value);
        let missed =
            newer().rfind(|other| other.region == read.region).or(newer().next_back()).unwrap_or(read);
        let is_source =
            |write: &&Access<'_>| write.is_write && write.value == missed.value && !write.value.is_null();
        let cause = all.iter().find(is_source).unwrap_or(missed);
        let wrong: Vec<_> = all.iter().filter(|other| self.explains(other)).collect();
        let later = self.later(&wrong);
        let ends_the_same = |other: &Access<'_>| {
            let last = all.iter().rfind(|last| !last.is_write && last.region == other.region);
            other.is_final()
                && other.region != read.region
                && last.is_some_and(|last| last.value == read.value)
        };
        let is_at_deadline = read.is_final() && !read.operation.is_eventual();
        let lasts = later.is_none() && (wrong.len() > 1 || is_at_deadline || all.iter().any(ends_the_same));
        let is_back = |other: &Access<'_>| {
            let is_later_read = !other.is_write && other.region == read.region && other.call > read.ret;
            is_later_read && newer().any(|newer| newer.value == other.value)
        };
        let is_undelete = newer().any(|other| other.value.is_null());
        let loss = if is_undelete { REPLICATED_DELETE_UNDONE } else { REPLICATED_WRITE_LOST };
        let facts = CopyFacts::SupersededValue {
            earlier: proof.iter().map(Access::facts).collect(),
            read: read.facts(),
            later: later.map(Access::facts),
        };
        let ops = proof.iter().chain([read]).map(Access::index).collect();
        let deletes =
            all.iter().filter(|other| other.is_write && other.value.is_null() && other.call < read.ret);
        let mut finding =
            Finding::new(loss, Some(key), ops, facts).with_context(deletes.chain(later).map(Access::index));
        if !lasts {
            let is_deleted_again = |back: &Access<'_>| {
                let mut deletes = all.iter().filter(|delete| delete.is_write && delete.value.is_null());
                back.value.is_null()
                    && deletes.any(|delete| missed.call < delete.call && delete.call < back.ret)
            };
            let may_be_lost = all.iter().all(|other| !is_back(other) || is_deleted_again(other));
            finding = finding.named_after_mildest(&[STALE_READ, loss][..=usize::from(may_be_lost)]);
        }
        Finding { count: wrong.len() as u64, ..finding.caused_by(cause.index()) }
    }
}
