//! Revises the merged findings with information from the keys of other batches.
//!
//! A long history is checked in *batches*, each with some of its keys. The *tally* has counts and written values of the whole
//! history. A *footprint* estimates the memory that checking some events takes.
//!
//! This never changes whether the history is valid. But the lag seen on one key may show that an apparent loss on
//! another could be a stale read.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::merge::{Sum, add_new};
use super::sample::events_of;
use super::tally::{OBSERVATIONS, Tally};
use super::{Run, Storage};
use crate::accounting::checks::lists_every_key;
use crate::anomaly::{self, PHANTOM_VALUE};
use crate::collections::collect_tree::CollectTree;
use crate::collections::index_sort::IndexSort;
use crate::evaluation::Evaluation;
use crate::finding::class::{FindingClass, is_lasting, unproven_loss};
use crate::finding::facts::register::{RegisterFacts, Source};
use crate::finding::{Facts, Finding, Narrator, Op};
use crate::history::{Event, EventType, pair};
use crate::model::descriptor::ModelKind;
use crate::transactions::Objects;
use crate::verdict::stats::{Stat, Stats};
use crate::verdict::{Report, Validity};

/// The largest footprint of the keys with findings that are checked again together.
const RECHECKED_BYTES: u64 = 64 << 20;

pub(super) fn revise(run: &mut Run<'_, '_>) -> Result<(), String> {
    for (check, mut sum) in run.ledger.sums.clone() {
        if sum.faulty_batches > 1 && !sum.has_gaps && has_findings_by_key(&run.plan.model) {
            recheck_together(run, check, &mut sum)?;
        }
        // Only the check of registers has facets.
        let report = &mut sum.outcome.report;
        if report.valid == Validity::Invalid && report.facets.is_some() {
            complete_tally(run)?;
            cite_other_keys(report, &run.tally, run.storage)?;
            if !sum.has_gaps {
                count_observations(&run.tally, report);
            }
        }
        run.ledger.sums.insert(check, sum);
    }
    Ok(())
}

/// Whether each finding belongs to one key: the model is built in, and its operations have a `key` instead of being
/// transactions over several objects.
fn has_findings_by_key(model: &str) -> bool {
    !ModelKind::of(model).is_custom() && Objects::of_model(model).is_none()
}

/// Makes the run's tally cover the whole history. If it lacks any operations, it is rebuilt by scanning the storage.
fn complete_tally(run: &mut Run<'_, '_>) -> Result<(), String> {
    if run.tally.operations == run.storage.extent().operations {
        return Ok(());
    }
    run.tally = Tally::default();
    run.storage.scan(&mut |chunk| run.tally.add(chunk.operations()))
}

/// Runs a check again on all keys with findings at once. Replaces the findings in `sum`, its merged result of all batches, and
/// the stats that depend on them, unless the new ones are less complete.
///
/// Which findings are listed, and which of two responses is blamed, depends on the other keys with findings. If those
/// keys are too large to check together, nothing changes, since each batch then had enough of them.
fn recheck_together(run: &mut Run<'_, '_>, check: &str, sum: &mut Sum) -> Result<(), String> {
    let Some(keys) = sum.faulty_keys.clone().map(Vec::from_iter) else { return Ok(()) };
    let bytes = RECHECKED_BYTES.min(run.storage.extent().room_bytes / 4);
    let Some(events) = run.storage.load_keys(&keys, bytes)? else { return Ok(()) };

    let mut again = Evaluation::default();
    run.plan.is_of_prefix = false;
    run.plan.budget = run.ledger.observer.allow(run.plan.budget).ok_or("it was stopped")?;
    let history = run.prepare(&events)?;
    run.plan.run_selected(&history, &|other| other.name() == check, &mut again);
    add_new(&mut sum.outcome.defects, again.defects);

    let report = &mut sum.outcome.report;
    // Keep the merged result if the new one decides less, or misses a kind of finding.
    let is_as_good =
        |new: &Report| new.valid == Validity::Invalid && new.unknown.len() <= report.unknown.len();
    let Some(new) = again.reports.remove(check).filter(is_as_good) else { return Ok(()) };
    let has_unproven_loss = new.findings.iter().any(|finding| unproven_loss(finding).is_some());
    if lists_every_key(check) {
        add_new(&mut report.unknown, new.unknown.clone());
    } else {
        // Among more findings, a rare kind may be only counted.
        let kinds: BTreeSet<_> = new.findings.iter().map(FindingClass::of).collect_tree();
        let is_kept = |finding: &Finding| {
            kinds.contains(&FindingClass::of(finding)) || (has_unproven_loss && is_lasting(finding.name()))
        };
        if !new.undiagnosed.is_empty() || !report.findings.iter().all(is_kept) {
            return Ok(());
        }
    }

    // Replace the findings, and the stats that depend on them.
    let are_counts_new = lists_every_key(check) || has_unproven_loss;
    let is_replaced = |name: &str| {
        let counts_findings = anomaly::find(name).is_some() || name == Stat::CERTIFICATE_STEPS.name();
        let counts_certificates =
            [Stat::CERTIFICATES_CONFIRMED, Stat::CERTIFICATES_UNDECIDED].map(Stat::name).contains(&name);
        counts_certificates || (counts_findings && are_counts_new)
    };
    report.stats.retain(|name, _| !is_replaced(name));
    for (all, left) in LEFT {
        if let Some(excluded) = excluded(&new, all, left) {
            report.stats.insert(
                left.name().to_owned(),
                report.stats.number(all).unwrap_or(0).saturating_sub(excluded).into(),
            );
        }
    }
    report.stats.extend(new.stats.into_iter().filter(|(name, _)| is_replaced(name)));
    report.findings = new.findings;
    report.reach = new.reach;
    if report.unknown.is_empty() {
        report.facets = new.facets;
    }
    sum.outcome.remarks = again.remarks;
    sum.faulty_batches = 1;
    Ok(())
}

/// For a finding about a phantom, which is a value that nobody wrote to the key: that value, and the field that cites
/// its write to another key. `None` for other findings.
fn phantom(finding: &mut Finding) -> Option<(&Value, &mut Option<Op>)> {
    finding.names().find(|name| *name == PHANTOM_VALUE)?;
    match &mut finding.facts {
        Facts::Register(RegisterFacts::Unwritten {
            observed, source: Source::Nobody { elsewhere }, ..
        }) => Some((observed, elsewhere)),
        _ => None,
    }
}

/// Makes each `phantom-value` finding cite the write of its value, if the history has exactly one, and that write went to
/// another key and did not fail. Scans `storage` unless the tally rules such writes out, and rewrites the explanations.
fn cite_other_keys(report: &mut Report, tally: &Tally, storage: &dyn Storage) -> Result<(), String> {
    let mut writers: FxHashMap<Value, Vec<Vec<Event>>> = FxHashMap::default();
    let mut cited = BTreeSet::new();
    for finding in &mut report.findings {
        let Some((value, _)) = phantom(finding) else { continue };
        writers.insert(value.clone(), Vec::new());
        finding.each_cited(&mut |op| cited.extend(op.index()));
    }
    if !writers.keys().any(|value| tally.may_be_written(value)) {
        return Ok(());
    }

    let mut events = Vec::new();
    storage.scan(&mut |chunk| {
        for operation in chunk.operations() {
            let found =
                operation.written().and_then(|value| writers.get_mut(value)).filter(|found| found.len() < 2);
            if found.is_some() || cited.contains(&operation.index) {
                events.extend(events_of(operation));
            }
            found.into_iter().for_each(|found| found.push(events_of(operation)));
        }
    })?;
    events.index_sort_by_key(|event| event.index);
    let operations = pair(&events).map_err(|error| error.to_string())?;
    let text = Narrator::new(&operations);

    for finding in &mut report.findings {
        let key = finding.anomaly.key.clone();
        let Some((value, elsewhere)) = phantom(finding) else { continue };
        *elsewhere = match writers[value].as_slice() {
            [only] if only[0].key != key && only.iter().all(|event| event.kind != EventType::Fail) => {
                Some(Op::Index(only[0].index))
            }
            _ => None,
        };
        finding.explain(&text);
    }
    Ok(())
}

/// For reads and for writes: the stat that counts all of them, and the stat that counts those that no finding excluded.
const LEFT: [(Stat, Stat); 2] = [(Stat::READS, Stat::READS_LEFT), (Stat::WRITES, Stat::WRITES_LEFT)];

fn excluded(report: &Report, all: Stat, left: Stat) -> Option<u64> {
    Some(report.stats.number(all)?.saturating_sub(report.stats.number(left)?))
}

/// Replaces the report's counts of reads, writes, conditions and old images with those of the whole history. The merged counts
/// are too low, because only invalid batches report them.
fn count_observations(tally: &Tally, report: &mut Report) {
    let mut counts = tally.observations;
    // Operations that the check saw beyond the tally's are the writes of initial values.
    counts[1] += report.stats.number(Stat::OPERATIONS).unwrap_or(0).saturating_sub(tally.entries);

    for ((all, left), count) in LEFT.into_iter().zip(counts) {
        report.stats.insert(
            left.name().to_owned(),
            count.saturating_sub(excluded(report, all, left).unwrap_or(0)).into(),
        );
    }
    report.stats.extend(
        OBSERVATIONS.into_iter().zip(counts).map(|(stat, count)| (stat.name().to_owned(), count.into())),
    );
}
