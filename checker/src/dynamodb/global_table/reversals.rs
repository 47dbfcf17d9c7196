//! Reports *reversals* for the check `global-table`: reads in which a region went back to an older value.
//!
//! An *access* is a write or a successful read, with its region. A *put* is a write that is not a delete. A reversal's *proof* is
//! the operations that rule out its read. A *final read* follows the key's last write. A region *moves on* when it
//! shows another value than that of the wrong read. The *missed* value is the newer one that the wrong read went back from.
//!
//! After each reversal, the wrong read and its repeats are removed and the key is checked again, so one cause gives one
//! finding.

use std::collections::BTreeSet;

use super::access::Access;
use super::proof::contradiction;
use crate::anomaly::dynamodb::{REPLICATED_DELETE_UNDONE, REPLICATED_WRITE_LOST};
use crate::collections::collect_tree::CollectTree;
use crate::finding::Finding;
use crate::finding::absence::{Absence, Course};
use crate::finding::cause::{Cause, Evidence, MissedWrite, Persistence, Repetition, causes};
use crate::finding::facts::copies::CopyFacts;
use crate::history::Key;
use crate::verdict::Budget;
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::naming_share::{CUT_SHORT, NamingShare};

/// How many of the latest deletes before a wrong read its finding shows.
const DELETES_CITED: usize = 20;

/// Reports every reversal of one key. `failed` has the writes that failed, and `all` the other operations. If `budget`
/// runs out, the key is reported as undecided.
pub(super) fn check<'h>(
    key: &Key,
    all: &[Access<'h>],
    failed: &[Access<'h>],
    budget: &mut Budget,
    interim: &Interim<'_>,
    findings: &mut Findings,
) {
    let mut rest = all.to_vec();
    let (granted, mut naming) = (budget.steps, NamingShare::default());
    loop {
        let is_first = rest.len() == all.len();
        let steps = naming.steps_left(granted - budget.steps);
        let (found, steps_left) = budget.lend(steps, |share| (contradiction(&rest, share), share.steps));

        match found {
            Ok(None) => return,
            // A proof that was cut short may blame too late a read, so it serves only if the key has no other.
            Ok(Some((read, proof))) if is_first || steps_left > 0 => {
                let reversal = Reversal::new(read, proof, all, failed);
                rest.retain(|access| !reversal.explains(access));
                let finding = reversal.finding(key);
                naming.note(&finding, interim, granted - budget.steps);
                findings.add(finding);
            }
            _ if naming.is_bounded() => return findings.undecided(format!("key {key}: {CUT_SHORT}")),
            _ => {
                return findings.undecided(format!(
                    "key {key}: the search for an order of its writes ran out of steps or memory"
                ));
            }
        }
    }
}

/// The anomaly name for a cause. A lost write and an undone delete have names specific to global tables.
fn name(cause: Cause) -> &'static str {
    match cause {
        Cause::LostWrite => REPLICATED_WRITE_LOST,
        Cause::UndoneDelete => REPLICATED_DELETE_UNDONE,
        other => other.name(),
    }
}

/// A read that no order of the writes allows after the operations of `proof`.
struct Reversal<'a, 'h> {
    read: Access<'h>,
    /// In order of invocation.
    proof: Vec<Access<'h>>,
    all: &'a [Access<'h>],
    failed: &'a [Access<'h>],
    /// The region's later reads of the same value are wrong too, if they complete before this position.
    until: usize,
}

impl<'a, 'h> Reversal<'a, 'h> {
    fn new(
        read: Access<'h>,
        proof: Vec<Access<'h>>,
        all: &'a [Access<'h>],
        failed: &'a [Access<'h>],
    ) -> Self {
        let until = all.iter().find(|later| moves_on(&read, later)).map_or(usize::MAX, |later| later.call);
        Self { read, proof, all, failed, until }
    }

    /// Whether `other` is the wrong read, or a repeat of it in the same region before that region moved on.
    fn explains(&self, other: &Access<'_>) -> bool {
        let read = &self.read;
        let repeats = other.is_read_in(read.region) && other.value == read.value;
        other.call == read.call || (repeats && other.call > read.call && other.ret < self.until)
    }

    fn wrong_reads(&self) -> impl DoubleEndedIterator<Item = &Access<'h>> {
        self.all.iter().filter(|other| self.explains(other))
    }

    /// The operations of the proof that wrote or returned another value than the wrong read, in order of invocation.
    fn newer(&self) -> impl DoubleEndedIterator<Item = &Access<'h>> {
        self.proof.iter().filter(|other| other.value != self.read.value)
    }

    /// The operation whose value the read missed: the proof's last with another value, preferably in the read's region. The
    /// read itself if there is none.
    fn missed(&self) -> &Access<'h> {
        let in_region = self.newer().rfind(|other| other.region == self.read.region);
        in_region.or_else(|| self.newer().next_back()).unwrap_or(&self.read)
    }

    /// The put that wrote the value of `access`. None for absence.
    fn source(&self, access: &Access<'_>) -> Option<&'a Access<'h>> {
        self.all.iter().find(|write| write.is_write && !write.is_delete() && write.value == access.value)
    }

    /// The first operation in the read's region with another value: a read invoked, or a write acknowledged, after the last
    /// wrong read began.
    fn later(&self) -> Option<&'a Access<'h>> {
        let last = self.wrong_reads().next_back().unwrap_or(&self.read).call;
        self.all
            .iter()
            .filter(|other| other.region == self.read.region && other.value != self.read.value)
            .find(|other| {
                if other.is_write {
                    other.is_acknowledged_write() && other.ret > last
                } else {
                    other.call > last
                }
            })
    }

    /// Whether `other` is a later read in the same region that shows a missed value. An absence does not count if a new delete
    /// explains it.
    fn is_recovery(&self, other: &Access<'_>) -> bool {
        let is_later_read = other.is_read_in(self.read.region) && other.call > self.read.ret;
        if !is_later_read || self.newer().all(|newer| newer.value != other.value) {
            return false;
        }

        let between = self.missed().call + 1..other.ret;
        !other.value.is_null()
            || !self.all.iter().any(|delete| delete.is_delete() && between.contains(&delete.call))
    }

    /// The number of other regions that had a final read, and ended with the old value too.
    fn agreeing_regions(&self) -> usize {
        let finals = self.all.iter().filter(|other| other.is_final() && other.region != self.read.region);
        let regions: BTreeSet<&str> = finals.map(|read| read.region).collect_tree();
        let last_reads =
            regions.iter().filter_map(|region| self.all.iter().rfind(|last| last.is_read_in(region)));
        last_reads.filter(|last| last.value == self.read.value).count()
    }

    fn persistence(&self) -> Persistence {
        let has_moved_on = self.later().is_some();
        let is_at_deadline = self.read.is_final() && !self.read.operation.is_eventual();
        if has_moved_on && self.all.iter().any(|other| self.is_recovery(other)) {
            Persistence::Temporary
        } else if is_at_deadline && !has_moved_on {
            Persistence::Permanent
        } else {
            Persistence::without_recovery(self.wrong_reads().count() + self.agreeing_regions(), has_moved_on)
        }
    }

    /// A failed delete that would explain the wrong read of absence: it was sent, began before that read completed, and completed
    /// after the missed operation began.
    fn failed_delete(&self) -> Option<&'a Access<'h>> {
        let mut rewrites = self
            .failed
            .iter()
            .filter(|write| write.value == self.read.value && !write.operation.was_never_sent());
        rewrites.find(|write| write.call < self.read.ret && write.operation.ret > Some(self.missed().call))
    }

    /// Whether the old value's write may have been applied twice: it was indeterminate, and had been read before the missed
    /// value replaced it.
    fn may_be_resent(&self) -> bool {
        let replaced = self.missed().ret.min(self.read.call);
        self.source(&self.read).is_some_and(|write| !write.is_acknowledged_write())
            && self.all.iter().any(|other| other.value == self.read.value && other.ret < replaced)
    }

    fn evidence(&self) -> Evidence {
        let misses_delete = self.newer().any(|other| other.value.is_null());
        Evidence {
            is_old_state: true,
            persistence: self.persistence(),
            missed: Some(if misses_delete { MissedWrite::Delete } else { MissedWrite::Update }),
            failed_write_fits: self.failed_delete().is_some(),
            repetition: self.may_be_resent().then_some(Repetition::Likely),
        }
    }

    /// How long the missed value stayed invisible. `None` if the region did not recover and a final read, there or in another
    /// region, shows the old value, because the regions had time to converge before that read.
    fn absence(&self) -> Option<Absence> {
        let missed = &self.missed().operation;
        if self.persistence() == Persistence::Temporary {
            return Some(Absence::temporary(missed, &self.wrong_reads().next_back()?.operation));
        }
        if self.wrong_reads().any(Access::is_final) || self.agreeing_regions() > 0 {
            return None;
        }

        let was_seen = self.newer().any(|newer| !newer.is_write);
        Absence::lasting(
            Course::lasting(true, was_seen),
            missed,
            self.wrong_reads().map(|read| &read.operation),
        )
    }

    fn finding(&self, key: &Key) -> Finding {
        let later = self.later();
        let facts = CopyFacts::SupersededValue {
            earlier: self.proof.iter().map(Access::facts).collect(),
            read: self.read.facts(),
            later: later.map(Access::facts),
        };
        let ops = self.proof.iter().chain([&self.read]).map(Access::index).collect();
        let deletes = self.all.iter().rev().filter(|other| other.is_delete() && other.call < self.read.ret);
        let missed = self.missed();

        let causes = causes(self.evidence());
        let mut finding = Finding::new(name(causes.main), Some(key), ops, facts)
            .with_context(
                deletes.take(DELETES_CITED).chain(later).chain(self.failed_delete()).map(Access::index),
            )
            .caused_by(self.source(missed).unwrap_or(missed).index());
        finding.count = self.wrong_reads().count() as u64;
        // A stale read whose write was overwritten later is no candidate for a loss.
        finding.absence =
            self.absence().filter(|absence| absence.course == Course::Recovered || causes.main != Cause::Lag);

        for other in causes.also_fits {
            // "Lost write" and "undone delete" say only that the region went back for good. That is true whatever
            // brought the old value back, so they are more general names of the main cause, not alternatives to it.
            let is_implied =
                causes.main != Cause::Lag && matches!(other, Cause::LostWrite | Cause::UndoneDelete);
            let names = if is_implied { &mut finding.general_names } else { &mut finding.also_fits };
            names.push(name(other).to_owned());
        }
        finding
    }
}

/// Whether `later` ends the period in which a region wrongly shows the value of `read`. It must begin after `read`, and be a
/// read of another value in that region or, if `read` found the item absent, any delete.
fn moves_on(read: &Access<'_>, later: &Access<'_>) -> bool {
    let is_other_read = later.is_read_in(read.region) && later.value != read.value;
    // Unlike a unique value, absence can recur.
    let is_rewrite = later.is_delete() && read.value.is_null();
    later.call > read.ret && (is_other_read || is_rewrite)
}
