//! Adds up what a check of the model `bank` found in several banks (one for each key).
//!
//! *Sensitivity* is the fraction of injected faults that a check detects.

use crate::finding::Finding;
use crate::finding::class::FindingClass;
use crate::sensitivity::Sensitivity;
use crate::verdict::collector::{KEPT, LISTED, REASONS};
use crate::verdict::{Report, Usage};

/// Merges one bank's report into `sum`, which gets the worse of the two results. Findings and reasons for an unknown result are
/// kept only up to their usual limits. The stats are added, since every stat of a bank's checks is a count.
pub(super) fn add(sum: &mut Report, mut other: Report) {
    sum.valid = sum.valid.max(other.valid);
    for finding in other.findings.into_iter().chain(other.unlisted) {
        if count_like(&sum.findings, &finding) < LISTED {
            sum.findings.push(finding);
        } else if finding.stands_for > 0 || count_like(&sum.unlisted, &finding) < KEPT {
            sum.unlisted.push(finding);
        } else {
            sum.unlisted_origins.add(&finding);
        }
    }
    sum.unlisted_origins.merge(other.unlisted_origins);
    for (name, count) in other.undiagnosed {
        *sum.undiagnosed.entry(name).or_default() += count;
    }
    for (name, count) in other.stats {
        let total = sum.stats.entry(name).or_default();
        *total = (total.as_u64().unwrap_or(0) + count.as_u64().unwrap_or(0)).into();
    }
    if let Some(Usage { examined, context }) = other.usage {
        let usage = sum.usage.get_or_insert_default();
        usage.examined += examined;
        usage.context += context;
    }

    sum.unknown.extend(other.unknown);
    sum.unknown.dedup();
    sum.unknown.truncate(REASONS);
    other.notes.retain(|note| !sum.notes.contains(note));
    sum.notes.append(&mut other.notes);
}

fn count_like(findings: &[Finding], finding: &Finding) -> u64 {
    let class = FindingClass::of(finding);
    findings.iter().filter(|other| FindingClass::of(other) == class).count() as u64
}

/// Adds up the sensitivities of the measured banks, which have `sampled` of the history's `all` operations. The numbers
/// of injection sites are scaled up to the whole history. `None` if nothing was measured.
pub(super) fn add_sensitivities(measured: Vec<Sensitivity>, sampled: u64, all: u64) -> Option<Sensitivity> {
    let mut sum = measured.into_iter().reduce(add_tallies)?;
    for tally in sum.kinds.values_mut() {
        tally.places = tally.places * all / sampled;
    }
    Some(sum)
}

fn add_tallies(mut sum: Sensitivity, other: Sensitivity) -> Sensitivity {
    for (kind, tally) in other.kinds {
        let total = sum.kinds.entry(kind).or_default();
        total.places += tally.places;
        total.injected += tally.injected;
        total.refuted += tally.refuted;
        for (reason, count) in tally.rest {
            *total.rest.entry(reason).or_default() += count;
        }
    }
    sum
}
