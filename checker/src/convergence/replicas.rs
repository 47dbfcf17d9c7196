//! Checks convergence: after faults are healed and writes stop, all replicas agree and hold every acknowledged write.
//!
//! A *dot* such as a:2 names one write by an *actor* (a writer in the store) and its counter. A *clock* is a version vector,
//! and *covers* each actor's dots up to its counter. A write's *context* is the clock that the client sent with it, to say
//! which versions it replaces.
//!
//! [`super::final_state::responses`] selects the final responses of a key. There are two anomalies.
//!
//! **`diverged`**: two final responses show different versions or values. A replica that has collected a tombstone holds
//! nothing, and agrees with one that still has it. Two different tombstones disagree. Lists compare as sets: order is
//! ignored, and so are duplicates in a list built by `add`.
//!
//! *Soundness.* A write is *open* if it ended after the first final read began, or timed out, unless that read is settled
//! and shows it. It may be applied between the responses of two replicas, which then differ legitimately. So while a write of
//! the key is open, two responses are compared only if all their contents are *settled*:
//!
//! - A dot is settled if it was acknowledged or observed before the first final read was invoked.
//! - An empty response or null is settled if no delete or `remove` is open.
//! - Without dots, a value is settled if no open write wrote it, or if it was observed earlier and has no other writer.
//! - In a set whose elements are stored apart, an element is settled if no open write names it, or if those that do are
//!   adds and it was observed earlier. If it is also removed, it must have been added only once.
//! - A cart, or a set with versions, is one item that each write stores whole. The same holds there only if every open
//!   write is an `add`. Where elements are removed or timestamps decide between lists, the elements of all open adds must
//!   be settled too.
//!
//! Any other difference is *undecided*, and the result is unknown. It is also unknown if a replica was not read, a fault
//! was active, a key has only provisional reads, or no key has a final read.
//!
//! **`lost-write`**: a write acknowledged before the final reads is in none of them, although nothing can have replaced it.
//!
//! - With clocks: its dot is not among the final versions, and neither they nor any delete that did not fail (its tombstone
//!   may have been collected) can have replaced it ([`super::final_state::replaced`]). A final version from an
//!   indeterminate write may have replaced anything that the response's clock covers.
//! - Under [`Rules::lww`], a version or delete with a timestamp not less than the write's also explains its absence. So
//!   does any write's context that covers it or a version with such a timestamp (`final_state::superseded`).
//! - Without clocks, if the item was never deleted: the final version numbers are lower, or the item is absent.
//! - Without versions: the item still has its stated initial value.
//! - Without versions, under [`Rules::ordered_writes`]: it began after the writes of all final values had completed. For an
//!   absent item these are all deletes, and for a value that only failed writes wrote, all of those. A value without a
//!   writer counts from when it was first observed. Under other rules such a write is only counted (`write_order`), unless
//!   the session guarantees put it after those writes, or the final value [had to give way](super::write_order::settled).
//!
//! Example: a:1 and b:1 are acknowledged, each written with an empty context. If n1 finally holds a:1 and n2 holds b:1,
//! they have diverged. If both hold only a:1, then b:1 is lost, unless last-writer-wins discarded it.
//!
//! With ordinary reads instead of replica reads, the stat `replica_coverage` is `unknown`, because a replica that none of
//! them reached may differ. A key's time to convergence (`converged_ms`) runs from the last write or heal to the first
//! response from which all agree. For the whole history, `quiet_at_ns` is the time of the last write or heal, and
//! `agreed_at_ns` the time by which every reader had shown the final state of every key that converged. These are upper
//! bounds, and are tighter the more frequent the reads are.

use std::collections::BTreeMap;
use std::time::Duration;

use rustc_hash::FxHashSet;
use serde_json::Value;

pub use super::final_reads::SETTLE;
use super::final_state::apart::are_nodes_apart;
use super::final_state::contents::{Agreement, Contents, Store, agreement, removed};
use super::final_state::missed_write::missed_write;
use super::final_state::replaced;
use super::final_state::responses::{End, Ending, QuietPeriods, Source};
use super::final_state::survivors::Survivors;
use super::final_state::times::Times;
use super::proof::{at_end, final_reads, finding, op, state};
use super::sensitivity::{FaultKind, Scope, measure};
use super::session_view::observed_writes::ObservedWrites;
use super::write_order::chains::SessionOrder;
use super::write_order::settled::{Deployment, Superseded, superseded};
use super::write_order::{is_unordered, is_written_once, report_unproved};
use crate::anomaly::{DIVERGED, LOST_AGAINST_LWW, LOST_ELEMENT, LOST_WRITE, RESURRECTED, SIBLING_LOST};
use crate::finding::facts::eventual::{EventualFacts, SetState};
use crate::history::version_index::{Action, OpId, Rules, VersionIndex, covers};
use crate::history::{History, Outcome, elements};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::summands::Counted;
use crate::verdict::{Budget, Check, Report};

/// The most missing elements that a finding lists for each response. All are counted.
const LISTED: usize = 8;

const UNFORMED: &str =
    "no node ever returned what was written through another: the cluster may not have formed";

/// The check that all replicas finally agree and hold every acknowledged write. Its name in verdicts is `convergence`.
#[derive(Debug, Clone, Copy)]
pub struct Convergence {
    rules: Rules,
    settle: Duration,
    peers: Peers,
    has_sessions: bool,
    deployment: Deployment,
}

/// The checks that run beside this one and find some of the same losses. A loss has the same name in all of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Peers {
    None,
    /// `lww` or `siblings`.
    Versions,
    /// `set-full` too.
    Sets,
}

impl Convergence {
    /// Creates the check. `rules` says whether the store uses last-writer-wins, and whether real time orders an item's writes.
    #[must_use]
    pub fn new(rules: Rules) -> Self {
        Self {
            rules,
            settle: SETTLE,
            peers: Peers::None,
            has_sessions: false,
            deployment: Deployment::default(),
        }
    }

    /// Declares that the other checks of eventual consistency run too, so that this one names losses as they do. With `is_set`,
    /// the objects are compared as sets, and those checks include `set-full`.
    pub(crate) fn with_peers(self, is_set: bool) -> Self {
        Self { peers: if is_set { Peers::Sets } else { Peers::Versions }, ..self }
    }

    /// Sets whether the store provides the session guarantees. If so, the check uses them to order writes that have no versions.
    pub(crate) fn with_sessions(self, has_sessions: bool) -> Self {
        Self { has_sessions, ..self }
    }

    /// Sets how the nodes are deployed, which decides whether and how soon a settled value must give way.
    pub(crate) fn with_deployment(self, deployment: Deployment) -> Self {
        Self { deployment, ..self }
    }

    /// Sets how long after a key's last write, and after the last fault was healed, an unmarked read counts as final. The default
    /// is [`SETTLE`].
    #[must_use]
    pub fn settling(self, settle: Duration) -> Self {
        Self { settle, ..self }
    }
}

impl Check for Convergence {
    fn name(&self) -> &'static str {
        "convergence"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, interim: &Interim<'_>) -> Report {
        let index = history.version_index(self.rules);
        let quiet = QuietPeriods::new(history.events(), self.settle);
        let shown = self.has_sessions.then(|| ObservedWrites::new(index));
        let order = shown.as_ref().map(|shown| SessionOrder::new(index, shown, self.rules));
        let mut audit = Audit {
            index,
            order: order.as_ref(),
            rules: self.rules,
            peers: self.peers,
            deployment: self.deployment,
            findings: Findings::new(),
            times: Times::default(),
            counts: Counts::default(),
        };
        for key_ops in replaced::by_key(index).iter() {
            audit.key(key_ops, &quiet);
        }
        audit.report(history, interim, self.settle)
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(
            self,
            &[FaultKind::ReplicaBehind, FaultKind::WriteLost],
            Scope::Key,
            self.rules,
            history,
            plan,
        )
    }
}

/// Counts of keys by outcome, and of lost writes.
#[derive(Default)]
struct Counts {
    keys: u64,
    judged: u64,
    by_replicas: u64,
    unread: u64,
    provisional: u64,
    undecided: u64,
    unversioned: u64,
    lost: u64,
    /// The number of writes that count as lost only if the store orders writes in real time.
    unproved: u64,
    uncovered: BTreeMap<String, u64>,
    unhealed: BTreeMap<u64, u64>,
}

struct Audit<'b, 'h> {
    index: &'b VersionIndex<'h>,
    /// None if the store promises no session guarantees.
    order: Option<&'b SessionOrder<'b, 'h>>,
    rules: Rules,
    peers: Peers,
    deployment: Deployment,
    findings: Findings,
    times: Times,
    counts: Counts,
}

impl Audit<'_, '_> {
    fn key(&mut self, key_ops: &[OpId], quiet: &QuietPeriods<'_>) {
        let ending = quiet.ending(self.index, key_ops);
        self.counts.keys += u64::from(!matches!(ending, Ending::Unwritten));
        let end = match ending {
            Ending::Unwritten => return,
            Ending::Unread => {
                self.counts.unread += 1;
                return;
            }
            Ending::Provisional => {
                self.counts.provisional += 1;
                return;
            }
            Ending::Uncovered(op_id) => {
                let node = self.index.operation(op_id).node().unwrap_or("a replica");
                *self.counts.uncovered.entry(node.to_owned()).or_insert(0) += 1;
                return;
            }
            Ending::Unhealed(fault) => {
                *self.counts.unhealed.entry(fault).or_insert(0) += 1;
                return;
            }
            Ending::Seen(end) => end,
        };
        self.counts.judged += 1;
        self.counts.by_replicas += u64::from(end.source == Source::Replicas);
        let is_unordered = is_unordered(self.index, self.rules, end.last());
        let settled =
            is_unordered.then(|| superseded(self.index, key_ops, &end, quiet, self.deployment)).flatten();
        let lost = self.lost_writes(key_ops, &end, settled);
        self.counts.unversioned += u64::from(lost.is_none());
        let store = Store { lww: self.rules.lww, is_set: self.peers == Peers::Sets };
        match agreement(self.index, key_ops, &end, quiet, store) {
            Agreement::Same(op_id) => self.times.add(self.index, key_ops, &end, op_id),
            Agreement::Differ(one, other) => self.diverged(key_ops, &end, one, other),
            Agreement::Undecided => self.counts.undecided += 1,
        }
        self.report_losses(key_ops, &end, lost.unwrap_or_default(), settled);
    }

    fn diverged(&mut self, key_ops: &[OpId], end: &End, one: OpId, other: OpId) {
        let index = self.index;
        self.findings.add_with(DIVERGED, || {
            let set = |read: OpId, against: OpId| {
                let missing = Contents::of(index, read).lacks(&Contents::of(index, against));
                let listed = missing.iter().take(LISTED).copied().cloned().collect();
                SetState { read: state(index, read), missing: listed, missing_count: missing.len() }
            };
            let (first, second, final_reads) = (set(one, other), set(other, one), final_reads(index, end));
            let write = missed_write(index, key_ops, [one, other]);
            let missed = write.map(|write| op(index, write));
            let facts = if first.missing_count + second.missing_count > 0 {
                EventualFacts::SetsDiverged { first, second, missed, final_reads }
            } else {
                EventualFacts::Diverged { first: first.read, second: second.read, missed, final_reads }
            };
            let finding = finding(index, DIVERGED, &[one, other], facts);
            let context = write.map(|write| index.operation(write).index);
            at_end(index, end, finding).with_context(context).caused_by(index.operation(end.last()).index)
        });
    }

    /// The writes in `key_ops`, excluding deletes, that were acknowledged before the final reads `end` began.
    fn acknowledged(&self, key_ops: &[OpId], end: &End) -> impl Iterator<Item = OpId> {
        key_ops.iter().copied().filter(|&op_id| {
            let entry = self.index.entry_at(op_id);
            entry.act == Action::Write && entry.outcome == Outcome::Ok && entry.end < end.since
        })
    }

    /// The acknowledged writes of a key that are provably lost. Losses that only real time suggests are counted as unproved
    /// instead. `None` if the responses carry too little information to decide. `settled` is set if the final value had to give
    /// way.
    fn lost_writes(&mut self, key_ops: &[OpId], end: &End, settled: Option<Superseded>) -> Option<Vec<OpId>> {
        let remains = Survivors::new(self.index, key_ops, end, self.rules.lww)?;
        let lost: Vec<OpId> =
            self.acknowledged(key_ops, end).filter(|&op_id| remains.lack(self.index, op_id)).collect();
        if self.rules.ordered_writes || !matches!(remains, Survivors::Before(_)) {
            return Some(lost);
        }

        // Only real time suggests these losses. One is proved if the session guarantees order the write after the
        // writes that all final reads show, or if it had to supersede them.
        let follows_survivors = |&write: &OpId| {
            settled.is_some_and(|settled| settled.by == write)
                || self
                    .order
                    .is_some_and(|order| end.answers.iter().all(|&read| order.supersedes(write, read)))
        };
        let (proved, unproved): (Vec<OpId>, Vec<OpId>) = lost.into_iter().partition(follows_survivors);
        self.counts.unproved += unproved.len() as u64;
        (!proved.is_empty() || is_written_once(self.index, key_ops)).then_some(proved)
    }

    fn report_losses(&mut self, key_ops: &[OpId], end: &End, lost: Vec<OpId>, settled: Option<Superseded>) {
        if lost.is_empty() {
            return;
        }
        let index = self.index;
        let held = end.answers.iter().flat_map(|&read| elements(Contents::of(index, read).value));
        let accounted: FxHashSet<&Value> = held.chain(removed(index, key_ops)).collect();
        for write in lost {
            let operation = index.operation(write);
            let is_element = operation.f() == "add" && !accounted.contains(operation.argument());
            self.lost(key_ops, end, write, is_element, settled.filter(|settled| settled.by == write));
        }
    }

    /// The anomaly name for the lost `write`. It is `lost-write` if this check runs alone. Otherwise it is the name that another
    /// check gives the same loss, if one applies: `lost-element`, `lost-against-lww`, `sibling-lost` or `resurrected`. `is_element` is true if
    /// the write added an element that no final read has and nobody removed.
    fn name_of_loss(&self, key_ops: &[OpId], end: &End, write: OpId, is_element: bool) -> &'static str {
        let (index, lww) = (self.index, self.rules.lww);
        let stamp = index.entry_at(write).stamp;
        let knows = |&read: &OpId| {
            index.clock(read).zip(index.own_dot(write)).is_some_and(|(clock, dot)| covers(clock, dot))
        };
        let has_value = !Contents::of(index, end.last()).value.is_null();
        let deletes_it = |&other: &OpId| {
            let entry = index.entry_at(other);
            entry.act == Action::Delete
                && entry.is_ok()
                && index.entry_at(write).end < entry.call
                && entry.end < end.since
        };
        match self.peers {
            Peers::None => LOST_WRITE,
            Peers::Sets if is_element => LOST_ELEMENT,
            _ if lww && end.answers.iter().all(|&read| index.entry_at(read).stamp < stamp) => {
                LOST_AGAINST_LWW
            }
            _ if !lww && end.answers.iter().any(knows) => SIBLING_LOST,
            _ if is_element => LOST_ELEMENT,
            _ if has_value && key_ops.iter().any(deletes_it) => RESURRECTED,
            _ => LOST_WRITE,
        }
    }

    /// The write that the last final read shows, if only the session guarantees order this key's writes, so that the proof of a
    /// loss must cite it. `None` otherwise, or if that write is unknown or is the initial value.
    fn predecessor(&self, end: &End) -> Option<OpId> {
        let order = self.order.filter(|_| is_unordered(self.index, self.rules, end.last()))?;
        order.write_shown_by(end.last()).filter(|&write| !self.index.is_initial(write))
    }

    /// Reports a lost write. `is_element` is true if it added an element that no final read has and nobody removed.
    /// `settled` is set if it had to supersede the final value.
    fn lost(
        &mut self,
        key_ops: &[OpId],
        end: &End,
        write: OpId,
        is_element: bool,
        settled: Option<Superseded>,
    ) {
        let (index, name) = (self.index, self.name_of_loss(key_ops, end, write, is_element));
        let predecessor = settled.map(|settled| settled.write).or_else(|| self.predecessor(end));
        let further = settled.map(|settled| settled.further_writes(index, key_ops)).unwrap_or_default();
        let settled = settled.map(|settled| settled.settled);
        self.counts.lost += 1;
        self.findings.add_with(name, || {
            let (read, final_reads) = (end.last(), final_reads(index, end));
            let facts = if is_element {
                let (element, add) = (index.operation(write).argument().clone(), op(index, write));
                EventualFacts::ElementNotInFinalReads { element, add, read: op(index, read), final_reads }
            } else {
                let observed = state(index, read);
                let predecessor = predecessor.map(|predecessor| op(index, predecessor));
                let settled = settled.map(|read| op(index, read));
                EventualFacts::LostWrite {
                    write: state(index, write),
                    observed,
                    predecessor,
                    settled,
                    final_reads,
                }
            };
            let proof: Vec<OpId> = predecessor.into_iter().chain(settled).chain([write, read]).collect();
            let mut finding = finding(index, LOST_WRITE, &proof, facts);
            finding.specialise(name);
            at_end(index, end, finding).with_context(further).caused_by(index.operation(write).index)
        });
    }

    fn report(mut self, history: &History<'_>, interim: &Interim<'_>, settle: Duration) -> Report {
        let counts = self.counts;
        for (node, &keys) in &counts.uncovered {
            let before = format!("{node} did not return its final state for ");
            self.findings.undecided_for(Counted::new(&before, keys, " keys"));
        }
        for (fault, &keys) in &counts.unhealed {
            let before = format!("the fault at event {fault} was still active during the final reads of ");
            self.findings.undecided_for(Counted::new(&before, keys, " keys"));
        }
        if counts.provisional > 0 {
            let after = ["key", "keys"].map(|keys| format!(
                " {keys}, because the run ended first, or because the replicas were still coming closer at the \
                 default deadline; set --recovery to the longest repair that you accept"));
            let before = "the checkpoints reached no final reads of ".to_owned();
            self.findings.undecided_for(Counted { before, count: counts.provisional, after });
        }
        if self.findings.has(DIVERGED) && are_nodes_apart(self.index) {
            self.findings.warning(UNFORMED.to_owned());
        }
        if counts.undecided > 0 {
            let after = ["key", "keys"].map(|keys| format!(
" {keys} disagree, but writes that had not been acknowledged when the first of them began may \
                     have been applied between them"));
            self.findings.undecided_for(Counted {
                before: "the final reads of ".to_owned(),
                count: counts.undecided,
                after,
            });
        }
        if counts.keys > 0 {
            let reason = format!(
                "convergence needs a `replica-read` of a key, a read marked as final, or a read {settle:?} or more \
                 after its last write and the last fault, and this history has none"
            );
            self.findings.undecided_unless(counts.unread < counts.keys, &reason);
        }
        report_unproved(history, self.rules, "writes that are lost", counts.unproved, &mut self.findings);
        let coverage =
            if counts.judged > 0 && counts.by_replicas == counts.judged { "all" } else { "unknown" };
        self.findings.stat(Stat::REPLICA_COVERAGE.name(), coverage);
        self.findings.stat(Stat::KEYS.name(), counts.keys);
        self.findings.stat(Stat::KEYS_JUDGED.name(), counts.judged);
        self.findings.stat(Stat::KEYS_UNREAD.name(), counts.unread);
        self.findings.stat("keys_undecided", counts.undecided);
        self.findings.stat(Stat::KEYS_UNVERSIONED.name(), counts.unversioned);
        self.times.record(&mut self.findings);
        let mut report = self.findings.report_to(interim);
        // Losses with a more specific name are lost writes too.
        report.stats.extend((counts.lost > 0).then(|| (LOST_WRITE.to_owned(), counts.lost.into())));
        report
    }
}
