//! Renames the findings about wrong final reads, under consistency models that guarantee real-time order.
//!
//! A read is *settled* if the test marked it as final, or it began long enough after the writes and faults for replicas to
//! converge. An *ordinary* read is a strongly consistent one that is not final.
//!
//! The checks of those models treat a wrong final read like any other, and may call it stale. But the system had
//! settled by then, so the wrong state is permanent: a divergence or a loss. This step runs only on a history that is
//! already invalid. It matters because the name decides what `--allow` accepts.
//!
//! Example: write 2 follows write 1, and the final reads of all nodes return 1. That is a lost write, which
//! `--allow stale-read` must not accept. If one node's final read returns 2, the replicas have diverged.

mod reads;

use rustc_hash::{FxHashMap, FxHashSet};

use super::details::{Setting, details_of};
use crate::anomaly::{self, DIVERGED, STALE_READ};
use crate::finding::cause::name_in_final_state;
use crate::finding::class::{is_lag, is_lasting};
use crate::finding::facts::object::ObjectFacts;
use crate::finding::{Facts, Finding, Op, Severity};
use crate::history::{Event, History, Operation};
use crate::model::built_in;
use crate::model::descriptor::{Descriptor, FinalState, ModelKind};
use crate::promise::requires_current_reads;
use crate::verdict::Report;
use reads::FinalReads;

/// For each repetition of the check, how many of each key's last ordinary (not final) reads are kept.
///
/// Those reads show which indeterminate writes were applied, so they are dropped gradually. They cannot all stay,
/// because a check finds only a few of the stale ones at a time.
const KEPT_READS: [usize; 7] = [usize::MAX, 16, 8, 4, 2, 1, 0];

/// A callback that repeats the check that produced a report, on a part of the history, and returns the new report.
type Examine<'a> = &'a mut dyn FnMut(&History<'_>) -> Report;

struct Ending<'a, 'h> {
    history: &'a History<'h>,
    setting: Setting<'a, 'h>,
    finals: FinalReads<'h>,
}

/// Renames the findings about settled final reads to a divergence or a loss. Also adds the findings about final reads
/// that other stale reads had hidden, for which `examine` repeats the check. `load_end_ns` is when the last write ended; if
/// `None`, it is computed from `history`. `has_failed` says that one of the findings fails the run.
pub(super) fn name_wrong_final_reads<'h>(
    history: &History<'h>,
    setting: Setting<'_, 'h>,
    load_end_ns: Option<u64>,
    has_failed: bool,
    report: &mut Report,
    examine: Examine<'_>,
) {
    let Some(model) = compared_model(setting).filter(|_| !report.findings.is_empty()) else { return };
    let mut ending = Ending { history, setting, finals: FinalReads::of(history, model, load_end_ns) };
    if ending.finals.are_unanimous() {
        return;
    }

    // Find all wrong final reads before renaming, so that none is cited as evidence that a write survived.
    let is_needless = has_failed && ending.finals.agree() && has_loss_wherever_stale(&report.findings);
    let again = if is_needless { None } else { ending.without_stale_reads(&report.findings, examine) };
    for finding in report.findings.iter().chain(again.iter().flat_map(|again| &again.findings)) {
        if let [Some(read), missed] = culprit(finding, setting) {
            ending.finals.blame(&read, missed.as_ref());
        }
    }
    for finding in &mut report.findings {
        ending.rename(finding);
    }

    let Some(again) = again else { return };
    if report.unknown.is_empty() {
        report.unknown = again.unknown;
    }
    for mut finding in again.findings {
        if ending.rename(&mut finding) && !report.findings.iter().any(|known| explains(known, &finding)) {
            report.findings.push(finding);
        }
    }
}

/// The descriptor of the data model, if its wrong final reads are to be renamed. It must be a built-in model, other than
/// `api`, whose final state is read whole, and the consistency model must require current reads.
fn compared_model(setting: Setting<'_, '_>) -> Option<&'static Descriptor> {
    let model = built_in(setting.model)?;
    // `api` has one client for each table, and compares each response with the one state that the table can have.
    let has_replicas = model.kind != ModelKind::SequentialApi;
    let is_read_whole = matches!(model.final_state, FinalState::Reads(_) | FinalState::Transactions);
    (has_replicas && is_read_whole && requires_current_reads(setting.model, setting.promise)).then_some(model)
}

/// Whether `known`, a finding on the whole history, already accounts for a finding about a final read: it reports a permanent
/// anomaly on the same key, and both or neither are divergences. `known` is preferred because it had more evidence of the cause.
fn explains(known: &Finding, of_final_read: &Finding) -> bool {
    let is_alike = (known.name() == DIVERGED) == (of_final_read.name() == DIVERGED);
    known.anomaly.key == of_final_read.anomaly.key && is_lasting(known.name()) && is_alike
}

/// Whether each key with a stale read also has a permanent anomaly, which [`explains`] any loss that those reads may hide.
fn has_loss_wherever_stale(findings: &[Finding]) -> bool {
    let losses = findings.iter().filter(|known| is_lasting(known.name()) && known.name() != DIVERGED);
    let keys = FxHashSet::from_iter(losses.map(|loss| &loss.anomaly.key));
    findings.iter().filter(|finding| is_lag(finding)).all(|stale| keys.contains(&stale.anomaly.key))
}

/// Whether the final read `other` shows the write that a finding calls lost, so that the replicas have diverged
/// instead.
///
/// A finding on transactions cites the last read that showed the write. For other models, `read` is the first read that
/// missed it.
fn has_lost_write(finding: &Finding, read: &Operation<'_>, other: &Operation<'_>) -> bool {
    match finding.facts {
        Facts::Isolation(_) => {
            finding.anomaly.ops.iter().chain(&finding.anomaly.context).any(|&cited| cited == other.index)
        }
        // A write that did not reach one region of a global table is lost there.
        Facts::Copies(_) => false,
        _ => other.ret < Some(read.call),
    }
}

fn most_general(name: &str) -> Option<&'static str> {
    let parent = anomaly::find(name)?.parent?;
    most_general(parent).or(Some(parent))
}

/// The operation with this index.
pub(super) fn operation<'h>(setting: Setting<'_, 'h>, index: u64) -> Option<Operation<'h>> {
    let operations = setting.operations;
    operations.binary_search_by_key(&index, |operation| operation.index).ok().map(|at| operations[at])
}

/// The operation whose response a finding calls wrong, then the operation that it contradicts. Each is `None` if unknown.
fn culprit<'h>(finding: &Finding, setting: Setting<'_, 'h>) -> [Option<Operation<'h>>; 2] {
    let details = details_of(finding, setting, false);
    [details.wrong, details.contradicts].map(|index| operation(setting, index?))
}

impl Ending<'_, '_> {
    /// Returns whether a finding is about a write that a final read missed. If so, renames it to a divergence if another final
    /// read disagrees, or else to a loss, and replaces its diagnosis. A loss is left as it is unless that read shows the write.
    fn rename(&self, finding: &mut Finding) -> bool {
        let is_loss = Severity::of(finding.name()) == Severity::Lost;
        if !is_lag(finding) && !is_loss {
            return false;
        }
        let [Some(read), missed] = culprit(finding, self.setting) else { return false };
        let Some(objects) = self.finals.objects_of(&read, missed.as_ref()) else { return false };
        let other = objects.iter().find_map(|object| self.finals.disagreeing(object, &read));
        if is_loss && !other.is_some_and(|other| has_lost_write(finding, &read, other)) {
            return true;
        }

        let name = name_in_final_state(other.is_some(), &finding.also_fits).to_owned();
        let general = finding.names().filter_map(most_general).last();
        finding.general_names = general.into_iter().map(str::to_owned).collect();
        finding.also_fits.retain(|fitting| *fitting != name && fitting != STALE_READ);
        finding.anomaly.kind = name;
        finding.diagnosis =
            Facts::Object(ObjectFacts::WrongFinalRead { read: Op::from(&read), other: other.map(Op::from) });
        *finding = finding.clone().with_context(other.map(|other| other.index)).caused_by(read.index);
        true
    }

    /// Repeats the check without the ordinary reads that it called stale, until only final reads are stale or
    /// `KEPT_READS` is used up. Returns the last report, or `None` if no ordinary read was stale.
    ///
    /// This is needed because a check merges stale reads when there are many, which can hide a wrong final read.
    fn without_stale_reads(&self, findings: &[Finding], examine: Examine<'_>) -> Option<Report> {
        let mut stale = FxHashSet::default();
        let mut last: Option<Report> = None;
        for kept in KEPT_READS {
            let found = self.stale_reads(last.as_ref().map_or(findings, |report| &report.findings));
            if found.is_empty() {
                break;
            }
            stale.extend(found);

            let events = self.events_without(&stale, kept);
            let mut rest = History::new(&events).ok()?;
            rest.initial_process = self.history.initial_process;
            last = Some(examine(&rest));
        }
        last
    }

    /// The indexes of the ordinary reads that these findings call stale.
    fn stale_reads(&self, findings: &[Finding]) -> Vec<u64> {
        let mut reads = Vec::new();
        for finding in findings.iter().filter(|finding| is_lag(finding)) {
            let [wrong, _] = culprit(finding, self.setting);
            reads.extend(wrong);
            reads.extend(
                finding.anomaly.dropped.iter().filter_map(|dropped| operation(self.setting, dropped.op?)),
            );
        }
        reads.into_iter().filter(|read| self.finals.is_ordinary_read(read)).map(|read| read.index).collect()
    }

    /// The history without the `stale` reads (by index), and without all but the last `kept` ordinary reads of each key. Reads
    /// that precede every other operation always stay.
    fn events_without(&self, stale: &FxHashSet<u64>, kept: usize) -> Vec<Event> {
        let operations = self.history.operations();
        // A bank takes its initial balances from a read that precedes all transfers.
        let first = operations.iter().take_while(|operation| self.finals.is_ordinary_read(operation)).count();

        let mut later_reads: FxHashMap<_, usize> = FxHashMap::default();
        let mut removed = FxHashSet::default();
        for read in
            operations[first..].iter().rev().filter(|operation| self.finals.is_ordinary_read(operation))
        {
            let later = later_reads.entry(read.key()).or_default();
            if *later >= kept || stale.contains(&read.index) {
                removed.extend(std::iter::once(read.call).chain(read.ret));
            }
            *later += 1;
        }

        let events = self.history.events().iter().enumerate();
        events.filter(|(position, _)| !removed.contains(position)).map(|(_, event)| event.clone()).collect()
    }
}
