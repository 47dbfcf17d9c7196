//! Measures how far reads lag, in versions and in time.
//!
//! For each successful read, among the writes to its key that were acknowledged before the read was invoked:
//!
//! - **k**, versions behind: the number that the read lacks.
//! - **Δ**, time behind: from the completion of the first write that it lacks to the read's invocation. Had the read begun
//!   that much earlier, it would have overlapped the write. This is the Δ of Golab, Li & Shah (2011) for one read with a
//!   known version order: a key is Δ-atomic for the greatest Δ of its reads.
//!
//! Example: versions 1, 2 and 3 are acknowledged at 10, 20 and 30 ms. A read invoked at 50 ms that returns version 1 has
//! k = 2 and Δ = 30 ms.
//!
//! Both are 0 for a read that lacks nothing. Both are lower bounds, because a read may lack a write that no response
//! reveals. Under last-writer-wins, a write that lost does not count as missing. Without versions, both are measured
//! by real time, so a later write that lost does count. Such a read is `too-stale` only if it shows the initial state, or
//! if every write of its key was acknowledged more than the bound before it, and it differs from the final reads.
//!
//! For each kind of read (`eventual`, `strong`, `eventual query`, …), the stats give the fraction of stale reads,
//! percentiles of k and Δ, and the curve of *probabilistically bounded staleness* (Bailis et al. 2012): how many reads
//! lacked their key's last acknowledged write, by the time since that write. With a bound on Δ, a read that exceeds it is
//! `too-stale`, and each missed write is reported with the worst such read.
//!
//! **Soundness.** Only writes acknowledged before the read was invoked count, so indeterminate writes never do. Nothing is
//! reported if a collected tombstone may explain the read. This is tested for the newest acknowledged write of each actor
//! or total order, which represents the others, and separately for the write from which Δ is measured.
//!
//! **Algorithm.** One sweep over the events. Acknowledged writes go into columns, one for each sequence of versions (with
//! clocks, one for each actor). A column counts the writes beyond a position, and finds the first, in O(log n). A read that
//! includes all the newest versions skips this. For a actors per key, time is O(n (log n + a)) and memory is O(n).
//!
//! A response *lacks* a write if its version shows that it certainly misses the write. An *actor* is a writer in a version
//! vector (*clock*). An *incarnation* (`life`) of a key lasts until the store forgets the key by collecting its tombstone.

mod distribution;
mod write_index;

use std::cell::LazyCell;
use std::time::Duration;

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::final_reads::{QuietPeriods, SETTLE};
use super::final_state::replaced;
use super::proof::{Tally, finding, state};
use super::sensitivity::{FaultKind, Scope, measure};
use super::session_view::incarnations::Incarnations;
use super::session_view::logs::Logs;
use super::session_view::observed_writes::ObservedWrites;
use super::stats;
use super::write_order::{is_unordered, report_unproved, shows_initial_state};
use crate::anomaly;
use crate::collections::ids::IdVec;
use crate::collections::index_sort::IndexSort;
use crate::finding::Finding;
use crate::finding::facts::eventual::EventualFacts;
use crate::history::History;
use crate::history::version_index::{Action, KeyId, LifeId, OpId, Order, Rules, VersionIndex, counter};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::{Budget, Check, Report};
use distribution::Distribution;
use write_index::{Column, ColumnId};

/// The check that measures how far reads lag, and reports those beyond a bound, if any. Its name in verdicts is `staleness`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Staleness {
    rules: Rules,
    max: Option<Duration>,
}

impl Staleness {
    /// The check for a store whose reads may lag by at most `max`. With `None` it only measures. `rules` say what may be assumed
    /// of the store, such as that it orders writes in real time.
    #[must_use]
    pub fn new(rules: Rules, max: Option<Duration>) -> Self {
        Self { rules, max }
    }
}

impl Check for Staleness {
    fn name(&self) -> &'static str {
        "staleness"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, interim: &Interim<'_>) -> Report {
        let index = history.version_index(self.rules);
        let max_ns = self.max.map(|max| u64::try_from(max.as_nanos()).unwrap_or(u64::MAX));
        let mut audit = Audit::new(index, max_ns);
        audit.sweep(history.events().len());
        let mut findings = Findings::new();
        if let Some(max_ns) = max_ns {
            let unproved =
                audit.keep_proved(self.rules, max_ns, &QuietPeriods::new(history.events(), SETTLE));
            report_unproved(history, self.rules, "reads that are too stale", unproved, &mut findings);
        }
        stats::summarize(index, self.rules, &mut findings);
        audit.report(findings, interim)
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        // Without a bound the check cannot fail, so it would detect no mutation.
        self.max.and_then(|_| measure(self, &[FaultKind::StaleRead], Scope::Key, self.rules, history, plan))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ReadLag {
    versions: u64,
    time_ns: u64,
    /// The first acknowledged write that the read lacks.
    write: OpId,
}

/// A final read and the last acknowledged write of a register whose writes were all acknowledged and whose final reads agree.
#[derive(Debug, Clone, Copy)]
struct FinalState {
    /// One of the final reads.
    read: OpId,
    /// The write that was acknowledged last.
    last_write: OpId,
}

impl FinalState {
    fn of(index: &VersionIndex<'_>, key_ops: &[OpId], quiet: &QuietPeriods<'_>) -> Option<Self> {
        let writes = key_ops.iter().copied().filter(|&op_id| index.entry_at(op_id).may_write());
        // An indeterminate write ends at `Moment::END`, so it is picked here and rejected below.
        let last_write = writes.max_by_key(|&write| index.entry_at(write).end)?;
        let end = quiet.ending(index, key_ops).seen()?;
        let result = |read: OpId| index.operation(read).result();

        let entry = index.entry_at(last_write);
        let is_agreed = end.answers.iter().all(|&read| result(read) == result(end.last()));
        let is_final = entry.is_ok() && entry.end < end.since && is_agreed && !index.is_set(entry.key);
        is_final.then(|| Self { read: end.last(), last_write })
    }
}

/// The columns of one incarnation of a key, each with its newest acknowledged write so far.
type Written = Vec<(ColumnId, Option<OpId>)>;

/// The incarnation of its key to which the version of `write` belongs. `None` if the operation is not an acknowledged write,
/// or its incarnation is unknown.
fn life_written(index: &VersionIndex<'_>, write: OpId) -> Option<LifeId> {
    let entry = index.entry_at(write);
    match index.order(write) {
        _ if !entry.is_ok() || !entry.act.writes() => None,
        Order::Clock => index.own_dot(write).map(|dot| index.life_of(dot)),
        _ => index.life(write),
    }
}

struct Audit<'b, 'h> {
    index: &'b VersionIndex<'h>,
    max_ns: Option<u64>,
    columns: IdVec<ColumnId, Column>,
    lives: Incarnations,
    logs: Logs<()>,
    written: IdVec<LifeId, Written>,
    /// For each key, the write that was acknowledged last.
    last: IdVec<KeyId, Option<OpId>>,
    distributions: Vec<Distribution>,
    too_stale: Vec<(ReadLag, OpId)>,
}

impl<'b, 'h> Audit<'b, 'h> {
    fn new(index: &'b VersionIndex<'h>, max_ns: Option<u64>) -> Self {
        let mut written = IdVec::from(vec![Written::default(); index.lives()]);
        let writes = index.entries.ids().filter_map(|op_id| life_written(index, op_id));
        let columns = write_index::all(index, |life, column| written[life].push((column, None)));
        Self {
            index,
            max_ns,
            columns,
            lives: Incarnations::new(index),
            logs: Logs::new(index.lives(), writes),
            written,
            last: vec![None; index.keys.len()].into(),
            distributions: Vec::new(),
            too_stale: Vec::new(),
        }
    }

    fn sweep(&mut self, events: usize) {
        for (op_id, ends) in super::moments(self.index, events) {
            let entry = self.index.entry_at(op_id);
            if !entry.is_ok() {
                continue;
            }
            if entry.act == Action::Read && !ends {
                self.read(op_id);
            } else if entry.act.writes() && ends {
                self.write(op_id);
            }
        }
    }

    fn write(&mut self, op_id: OpId) {
        self.last[self.index.entry_at(op_id).key] = Some(op_id);
        let Some(life) = life_written(self.index, op_id) else { return };
        let dot = self.index.own_dot(op_id).filter(|_| self.index.order(op_id) == Order::Clock);
        self.lives.seen(self.index, op_id, life);
        self.logs.push(life, (), dot.as_slice(), self.index.needs(op_id));
        if let Some((column, value)) = write_index::of(self.index, op_id) {
            self.columns[column].push(value, op_id);
            let newest = self.written[life].iter_mut().find(|(number, _)| *number == column);
            if let Some((_, newest)) = newest {
                let known = newest.and_then(|known| write_index::of(self.index, known));
                if known.is_none_or(|(_, known)| known < value) {
                    *newest = Some(op_id);
                }
            }
        }
    }

    fn read(&mut self, op_id: OpId) {
        let entry = self.index.entry_at(op_id);
        if self.index.order(op_id) == Order::Clock && self.index.clock(op_id).is_none() {
            return;
        }
        let behind = self.behind(op_id);
        let kind = usize::from(self.index.entry_at(op_id).kind);
        if self.distributions.len() <= kind {
            self.distributions.resize_with(kind + 1, Distribution::default);
        }
        let since = self.last[entry.key].map(|write| {
            (self.time_between_ns(write, op_id), behind.is_some() && self.index.lacks(op_id, write))
        });
        let (versions, time_ns) = behind.map_or((0, 0), |behind| (behind.versions, behind.time_ns));
        self.distributions[kind].push(versions, time_ns, since);
        if let Some(behind) = behind.filter(|behind| self.max_ns.is_some_and(|max| behind.time_ns > max)) {
            self.too_stale.push((behind, op_id));
        }
    }

    fn behind(&self, op_id: OpId) -> Option<ReadLag> {
        let (mut versions, mut first) = (0, None);
        for life in self.lives.of(self.index, op_id) {
            if self.logs.is_in(self.index, life, op_id) {
                continue;
            }
            for &(column, newest) in &self.written[life] {
                let Some(newest) = newest.filter(|&newest| self.index.lacks(op_id, newest)) else { continue };
                let (count, lacked) = self.beyond(op_id, &self.columns[column], newest);
                versions += count;
                first =
                    [first, lacked].into_iter().flatten().min_by_key(|&write| self.index.entry_at(write).end);
            }
        }
        let write = first?;
        Some(ReadLag { versions, time_ns: self.time_between_ns(write, op_id), write })
    }

    /// How many writes of a column a read is behind, and the first of them to complete that it certainly lacks. `newest` is
    /// the column's newest acknowledged write.
    fn beyond(&self, read: OpId, column: &Column, newest: OpId) -> (u64, Option<OpId>) {
        let stand = match self.index.own_dot(newest).filter(|_| self.index.order(read) == Order::Clock) {
            Some(dot) => counter(self.index.clock(read).unwrap_or_default(), dot.actor),
            None => self.index.has(read),
        };
        let (count, earliest) = column.beyond(stand);
        let lacked = earliest.filter(|&write| self.index.lacks(read, write));
        (count, lacked.or_else(|| column.all_beyond(stand).find(|&write| self.index.lacks(read, write))))
    }

    /// The time from a write's completion to a read's invocation.
    fn time_between_ns(&self, write: OpId, read: OpId) -> u64 {
        let answered = self.index.operation(write).completion.map_or(0, |answer| answer.time);
        self.index.operation(read).invocation.time.saturating_sub(answered)
    }

    /// For keys whose writes only real time orders, replaces the reads in `too_stale` with those that lag by more than
    /// `max_ns` in any order of the writes. Does nothing if `rules` guarantee real-time order. Returns how many it dropped.
    fn keep_proved(&mut self, rules: Rules, max_ns: u64, quiet: &QuietPeriods<'_>) -> u64 {
        let index = self.index;
        let shown = LazyCell::new(|| ObservedWrites::new(index));
        let is_suspect =
            |read: OpId| is_unordered(index, rules, read) && !shows_initial_state(index, &shown, read);
        let suspects = self.too_stale.extract_if(.., |&mut (_, read)| is_suspect(read));
        let mut unproved: FxHashSet<OpId> = suspects.map(|(_, read)| read).collect();

        for key_ops in replaced::by_key(index).iter().filter(|key_ops| is_unordered(index, rules, key_ops[0]))
        {
            let Some(state) = FinalState::of(index, key_ops, quiet) else { continue };
            let is_read =
                |op_id: OpId| index.entry_at(op_id).act == Action::Read && index.entry_at(op_id).is_ok();
            for &read in key_ops.iter().filter(|&&read| is_read(read) && is_suspect(read)) {
                if let Some(lag) = self.lag_behind(state, read, max_ns, &shown) {
                    unproved.remove(&read);
                    self.too_stale.push((lag, read));
                }
            }
        }
        unproved.len() as u64
    }

    /// The lag of a read that differs from the final state, although every write of its key was acknowledged more than
    /// `max_ns` before it. Such a read is too stale in any order of the writes, and counts as one version behind. `None` for
    /// any other read, and for a value that nobody wrote. `shown` maps reads to the writes whose values they returned.
    fn lag_behind(
        &self,
        state: FinalState,
        read: OpId,
        max_ns: u64,
        shown: &ObservedWrites<'_>,
    ) -> Option<ReadLag> {
        let result = self.index.operation(read).result();
        // A value without a write is left to `provenance`.
        let has_origin = result.is_none_or(Value::is_null) || shown.is_written(self.index, read);
        let differs = has_origin && result != self.index.operation(state.read).result();
        let is_all_due = self.time_between_ns(state.last_write, read) > max_ns;
        let write = shown.write_of(self.index, state.read).unwrap_or(state.last_write);
        (differs && is_all_due).then(|| ReadLag {
            versions: 1,
            time_ns: self.time_between_ns(write, read),
            write,
        })
    }

    fn report(mut self, mut findings: Findings, interim: &Interim<'_>) -> Report {
        let index = self.index;
        let kinds =
            self.distributions.into_iter().enumerate().filter(|(_, distribution)| distribution.reads() > 0);
        let kinds = kinds.map(|(kind, distribution)| {
            let name = index.kinds.name(kind);
            let stat = distribution.json(&name, findings.summands());
            (name, stat)
        });
        let by_kind = Value::Object(kinds.collect());
        findings.stat("by", by_kind);
        let Some(bound_ns) = self.max_ns else { return findings.report_to(interim) };
        findings.stat(Stat::MAX_NS.name(), bound_ns);
        findings.stat("too_stale", self.too_stale.len());
        self.too_stale.index_sort_by_key(|&(behind, op_id)| (std::cmp::Reverse(behind.time_ns), op_id));
        let mut missed = Tally::default();
        self.too_stale.into_iter().for_each(|(behind, read)| missed.add(behind.write, (behind, read)));
        for ((ReadLag { versions, time_ns, write }, read), count) in missed.into_proofs() {
            findings.add_with(anomaly::TOO_STALE, || {
                let facts = EventualFacts::TooStale {
                    write: state(index, write),
                    observed: state(index, read),
                    behind_ns: time_ns,
                    versions_behind: versions,
                    bound_ns,
                };
                let finding = finding(index, anomaly::TOO_STALE, &[write, read], facts);
                Finding { count, ..finding.caused_by(index.operation(write).index) }
            });
        }
        findings.report_to(interim)
    }
}
