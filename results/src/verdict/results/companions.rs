//! The results of a run's companions, and what each contributes to the verdict.
//!
//! A run has one *lead* workload, and may have *companions*, which run beside it under the same faults. Each companion is a
//! complete run in a subdirectory of the lead's.

use std::cmp::Reverse;

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::{Finding, Note, NoteKind, Severity};
use serde::{Deserialize, Serialize};

use super::{Limitation, Results};
use crate::baseline::Changes;
use crate::verdict::{Reason, Verdict};

/// The results of a workload that ran beside the lead.
#[derive(Debug, Clone, PartialEq)]
pub struct Companion {
    /// Its name.
    pub workload: String,
    /// False if it tested too little for its share of the load, and the user did not name it. It then leaves the verdict alone.
    pub counts: bool,
    /// Its own results.
    pub results: Results,
}

/// Why a companion is in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Choice {
    /// `--workload` names it.
    Named,
    /// Growler added it, and leaves it out if the system does not offer it.
    Default,
}

/// A default workload that did not run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Omission {
    /// Whether the system lacks it, or this run could not test it.
    pub limitation: Limitation,
    /// The explanation.
    pub why: String,
    /// True if the baseline has results of it, and its set-up failed. Otherwise absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_baseline: bool,
}

impl Omission {
    /// Whether the system offered the workload when the baseline was recorded, and now does not.
    #[must_use]
    pub fn is_regression(&self) -> bool {
        self.is_in_baseline && self.limitation == Limitation::NotOffered
    }
}

impl Companion {
    /// Its reasons as those of the whole run.
    pub(crate) fn reasons(&self) -> impl Iterator<Item = (&Reason, Reason)> {
        let reasons = self.results.reasons.iter().filter(|_| self.counts);
        reasons.map(|own| {
            let text = format!("{}: {}", self.workload, own.text);
            (own, Reason { text, workload: Some(self.workload.clone()), ..own.clone() })
        })
    }

    /// Its notes as those of the whole run, without those that the lead has too.
    pub(crate) fn notes(&self, of_lead: &[Note]) -> Vec<Note> {
        let name = &self.workload;
        let own = self.results.notes.iter().filter(|note| !of_lead.contains(note));
        let mut notes =
            Vec::from_iter(own.map(|note| Note::new(note.kind, format!("{name}: {}", note.text))));
        if let Some(first) = self.results.reasons.first().filter(|_| !self.counts) {
            notes.retain(|note| note.kind == NoteKind::LeftBehind);
            notes.push(Note::new(
                NoteKind::NotTested,
                format!("{name}, whose share was too small: {}", first.text),
            ));
        }
        notes
    }
}

impl Results {
    /// These results, which are the lead's, and then those of each companion.
    pub fn of_each_workload(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.companions.iter().map(|companion| &companion.results))
    }

    /// The findings of all workloads, the most severe first, each with its companion unless it is the lead's.
    #[must_use]
    pub fn all_findings(&self) -> Vec<(Option<&Companion>, &Finding)> {
        let owners = std::iter::once(None).chain(self.companions.iter().map(Some));
        let lists = owners.map(|owner| {
            let results = owner.map_or(self, |companion| &companion.results);
            results.findings.iter().map(|finding| (owner, finding)).collect()
        });
        interleaved(lists, |(owner, finding)| {
            let results = owner.map_or(self, |companion| &companion.results);
            (results.standing(finding).is_accepted(), finding.name())
        })
    }

    /// How each workload differs from the baseline.
    #[must_use]
    pub fn all_changes(&self) -> Vec<Changes> {
        let has_run = |name: &String| self.companions.iter().any(|companion| companion.workload == *name);
        let violated = self.reasons.iter().filter(|reason| reason.verdict == Verdict::Violation);
        let lost = violated.filter_map(|reason| reason.workload.clone()).filter(|name| !has_run(name));
        let lost = lost.map(|workload| Changes {
            lost_features: vec![format!("the workload {workload}")],
            workload,
            recorded: true,
            file: self.baseline.as_ref().map(|changes| changes.file.clone()).unwrap_or_default(),
            ..Changes::default()
        });
        self.of_each_workload().filter_map(|results| results.baseline.clone()).chain(lost).collect()
    }

    /// The results as if the lead had run alone.
    #[must_use]
    pub fn of_lead(&self) -> Self {
        if self.companions.is_empty() && self.reasons.iter().all(|reason| reason.workload.is_none()) {
            return self.clone();
        }
        let reasons = Vec::from_iter(self.reasons.iter().filter(|reason| reason.workload.is_none()).cloned());
        let (verdict, also) = Verdict::with_outranked(&reasons);
        let of_others = Vec::from_iter(self.companions.iter().flat_map(|companion| companion.notes(&[])));
        let notes = Vec::from_iter(self.notes.iter().filter(|note| !of_others.contains(note)).cloned());
        let valid = self.checks.values().map(|check| check.valid).max().unwrap_or(self.valid);
        Self { verdict, also, reasons, notes, valid, companions: Vec::new(), ..self.clone() }
    }
}

/// Merges lists of findings in display order, and keeps the order within each. `describe` says whether one is accepted, and gives
/// its anomaly's name.
pub(crate) fn interleaved<T>(
    lists: impl Iterator<Item = Vec<T>>,
    describe: impl Fn(&T) -> (bool, &str),
) -> Vec<T> {
    let mut all = Vec::new();
    for list in lists {
        let mut is_past_failing = false;
        for (position, one) in list.into_iter().enumerate() {
            let (is_accepted, name) = describe(&one);
            is_past_failing |= is_accepted;
            all.push(((is_past_failing, position, Reverse(Severity::of(name))), one));
        }
    }
    all.index_sort_by_key(|(rank, _)| *rank);
    all.into_iter().map(|(_, one)| one).collect()
}
