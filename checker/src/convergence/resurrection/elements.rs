//! The part of the resurrection check for sets: finds elements that were removed, and that every final read has again. The
//! *final* reads are a set's last ones, after writes have stopped and faults are healed.
//!
//! That is a violation if every `add` of the element was acknowledged before an acknowledged `remove` began, and the remove
//! ranks above them: by its version, by the session guarantees, because the element is an initial one, or under
//! [`Rules::ordered_writes`]. A read that lacked it in between proves nothing, since it may have reached a replica that had not
//! seen the add. Otherwise the element is counted, with an explanation. Carts merge by union and are not checked.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use crate::anomaly::RESURRECTED;
use crate::convergence::final_state::contents::{has_versioned_write, shows};
use crate::convergence::final_state::replaced::replaced;
use crate::convergence::final_state::responses::End;
use crate::convergence::proof::{final_reads, finding, op};
use crate::convergence::write_order::chains::SessionOrder;
use crate::finding::Finding;
use crate::finding::facts::eventual::EventualFacts;
use crate::finding::wording::{named, shown};
use crate::history::Operation;
use crate::history::version_index::{Moment, OpId, Order, Rules, VersionIndex};
use crate::verdict::collector::Findings;
use crate::verdict::stats::Stat;
use crate::verdict::summands::Counted;

fn elements<'h>(read: &Operation<'h>) -> &'h [Value] {
    read.result().and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Builds the `resurrected` finding for an element that the final reads `end` have, although `remove` followed its `add`.
/// `absent` is a read that lacked the element after the remove, if there is one.
fn resurrected(
    index: &VersionIndex<'_>,
    end: &End,
    [add, remove]: [OpId; 2],
    absent: Option<OpId>,
) -> Finding {
    let facts = EventualFacts::ElementResurrected {
        element: index.operation(add).argument().clone(),
        add: op(index, add),
        remove: op(index, remove),
        absent: absent.map(|read| op(index, read)),
        read: op(index, end.last()),
        final_reads: final_reads(index, end),
    };
    let proof: Vec<OpId> = [add, remove, end.last()].into_iter().chain(absent).collect();
    finding(index, RESURRECTED, &proof, facts).caused_by(index.operation(remove).index)
}

/// The operations and final reads of one set.
struct Set<'s> {
    key_ops: &'s [OpId],
    end: &'s End,
    /// The writes that may write an element back without naming it.
    rewrites: &'s [OpId],
}

/// The state of the resurrection check over all sets of a history: its settings, and its counts of removes and of elements that
/// are back without a proven violation.
pub(super) struct Sets<'b, 'h> {
    index: &'b VersionIndex<'h>,
    /// None if the store promises no session guarantees.
    order: Option<&'b SessionOrder<'b, 'h>>,
    rules: Rules,
    is_skewed: bool,
    removes: u64,
    /// The number of elements that count as resurrected only if the store orders writes in real time.
    unproved: u64,
    /// For each legitimate reason why a removed element is back: the number of such elements, and the first as an
    /// example.
    explained: BTreeMap<&'static str, (u64, String)>,
}

impl<'b, 'h> Sets<'b, 'h> {
    pub(super) fn new(
        index: &'b VersionIndex<'h>,
        order: Option<&'b SessionOrder<'b, 'h>>,
        rules: Rules,
        is_skewed: bool,
    ) -> Self {
        Self { index, order, rules, is_skewed, removes: 0, unproved: 0, explained: BTreeMap::new() }
    }

    pub(super) fn unproved(&self) -> u64 {
        self.unproved
    }

    pub(super) fn check(&mut self, key_ops: &[OpId], end: &End, findings: &mut Findings) {
        let index = self.index;
        let all: Vec<OpId> =
            key_ops.iter().copied().filter(|&op_id| index.entry_at(op_id).may_write()).collect();
        let mut writes: FxHashMap<&Value, Vec<OpId>> = FxHashMap::default();
        for &op_id in &all {
            writes.entry(index.operation(op_id).argument()).or_default().push(op_id);
            self.removes += u64::from(index.operation(op_id).f() == "remove");
        }

        // A set with versions is one item, and a write of any element writes all others back.
        let is_one_item = self.rules.lww || has_versioned_write(index, key_ops);
        let set = Set { key_ops, end, rewrites: if is_one_item { &all } else { &[] } };

        let finals: Vec<FxHashSet<_>> =
            end.answers.iter().map(|&read| elements(index.operation(read)).iter().collect()).collect();
        let Some(last) = end.answers.last().map(|&read| index.operation(read)) else { return };
        for element in elements(last) {
            if finals.iter().all(|read| read.contains(element))
                && let Some(writes) = writes.get(element)
                && let Some(why) = self.check_element(&set, element, writes, findings)
            {
                let (count, _) = self
                    .explained
                    .entry(why)
                    .or_insert_with(|| (0, format!("{} of {}", shown(Some(element)), named(last.key()))));
                *count += 1;
            }
        }
    }

    /// Checks an element that every final read has, and reports it if it was resurrected, or counts it in `unproved` if
    /// only real time suggests so. `writes` are its adds and removes that did not fail. Returns the reason if it legitimately
    /// survived a remove, and `None` in all other cases.
    fn check_element(
        &mut self,
        set: &Set<'_>,
        element: &Value,
        writes: &[OpId],
        findings: &mut Findings,
    ) -> Option<&'static str> {
        let index = self.index;
        let (adds, mut removes): (Vec<OpId>, Vec<OpId>) =
            writes.iter().partition(|&&write| index.operation(write).f() == "add");
        let add = *adds.last()?;

        // Ignore the removes that a later add undid, and those that began after the first final read.
        let acknowledged = adds.iter().map(|&add| index.entry_at(add)).filter(|add| add.is_ok());
        let added = acknowledged.map(|add| add.call).max().unwrap_or(Moment::START);
        removes.retain(|&remove| {
            index.entry_at(remove).end > added && index.entry_at(remove).call < set.end.since
        });

        let mut explanation = None;
        let mut is_unproved = false;
        for remove in removes {
            let removed = index.entry_at(remove);
            let after = if removed.is_ok() { removed.end } else { removed.call.max(added) };
            let gone = self.read_without(element, set.key_ops, after);

            if removed.end > set.end.since {
                if gone.is_some() {
                    explanation = Some("the remove was indeterminate or concurrent");
                }
            } else if let Some(why) = self.excuse(remove, &adds, set.rewrites) {
                explanation = Some(why);
            } else if !self.rules.ordered_writes && !self.ranks_above_all(remove, &adds, set.rewrites) {
                is_unproved = true;
            } else {
                findings.add_with(RESURRECTED, || resurrected(index, set.end, [add, remove], gone));
                return None;
            }
        }
        self.unproved += u64::from(is_unproved);
        explanation.filter(|_| !is_unproved)
    }

    /// Whether `remove` ranks above all `adds` of its element, and the `others` that may write it back, without assuming that
    /// real time orders writes: by version, by the session guarantees, or because they are part of the initial state.
    fn ranks_above_all(&self, remove: OpId, adds: &[OpId], others: &[OpId]) -> bool {
        let index = self.index;
        let removed = index.entry_at(remove);
        let is_below = |&write: &OpId| {
            let written = index.entry_at(write);
            match index.order(write) {
                _ if index.is_initial(write) => true,
                Order::Clock => index.own_dot(write).is_some_and(|dot| replaced(index, remove, dot)),
                Order::Integer => written.number.is_some() && written.number < removed.number,
                Order::RealTime => self.order.is_some_and(|order| {
                    order.follows(remove, write) || (adds == [write] && order.has_read_element(remove))
                }),
                Order::Timestamp | Order::Nothing => written.stamp.is_some() && written.stamp < removed.stamp,
            }
        };
        adds.iter().chain(others).filter(|&&write| write != remove).all(is_below)
    }

    /// The first read that began after this moment and lacks the element.
    fn read_without(&self, element: &Value, key_ops: &[OpId], after: Moment) -> Option<OpId> {
        let index = self.index;
        let later = &key_ops[key_ops.partition_point(|&op_id| index.entry_at(op_id).call <= after)..];
        later
            .iter()
            .copied()
            .find(|&read| shows(index, read) && !elements(index.operation(read)).contains(element))
    }

    /// A legitimate reason why an element may survive this remove, or `None` if there is none. `others` are the writes
    /// that may write the element back without naming it.
    fn excuse(&self, remove: OpId, adds: &[OpId], others: &[OpId]) -> Option<&'static str> {
        let index = self.index;
        let removed = index.entry_at(remove);
        let adds = || adds.iter().map(|&add| index.entry_at(add));
        let overlaps = |&other: &OpId| {
            other != remove
                && index.entry_at(other).call < removed.end
                && index.entry_at(other).end > removed.call
        };
        // Timestamps without version vectors imply last-writer-wins, even if the rules do not say so.
        let is_by_timestamp = self.rules.lww || index.dots(remove).is_none();
        let may_be_newer = self.rules.lww && self.is_skewed;
        if adds().any(|add| !add.is_ok()) {
            Some("an add was indeterminate")
        } else if adds().any(|add| add.end > removed.call) {
            Some("an add was concurrent with the remove")
        } else if adds().any(|add| {
            add.stamp.zip(removed.stamp).map_or(may_be_newer, |(add, remove)| is_by_timestamp && add > remove)
        }) {
            Some("an add may have won by its timestamp under clock skew")
        } else {
            others
                .iter()
                .any(overlaps)
                .then_some("a concurrent or indeterminate write of the set may have written it back")
        }
    }

    /// Records the stats of removes, and one warning for each legitimate reason why removed elements are back.
    pub(super) fn summarize(self, findings: &mut Findings) {
        if self.removes > 0 {
            findings.stat(Stat::REMOVES.name(), self.removes);
        }
        if !self.explained.is_empty() {
            findings.stat("elements_back", self.explained.values().map(|(count, _)| count).sum::<u64>());
        }
        for (why, (count, example)) in self.explained {
            let after = format!(", such as {example}; {why}");
            findings.counted_warning(
                why,
                Counted::new("removed elements that are back in their sets: ", count, &after),
            );
        }
    }
}
