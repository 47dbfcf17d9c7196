//! Marks the diagnostics that are probably other symptoms of a more severe one, so that one bug reads like one bug.
//!
//! A *diagnostic* is the summary's description of one kind of finding. An *incident* is a period in which findings cluster.

use std::collections::BTreeSet;

use super::diagnostic::Diagnostic;
use crate::analysis::finding_context::Situation;
use crate::analysis::incidents::{Incidents, has_incidents};
use crate::files::contents::Contents;
use crate::text::words::{counted, seconds};
use crate::verdict::Results;

/// The most findings that are examined to form incidents.
const DATED_MAX: usize = 3_000;

/// Sets `is_symptom` on each failing diagnostic whose incidents all belong to earlier diagnostics too. If there are several
/// incidents, adds a note with their number to the first diagnostic.
pub(super) fn mark(diagnostics: &mut [Diagnostic], contents: &Contents<'_>, results: &Results) {
    if !has_incidents(contents) {
        return;
    }

    let moments = moments(contents, results);
    let incidents = Incidents::of(moments.iter().map(|(_, moment)| *moment));

    let mut described = BTreeSet::new();
    for diagnostic in diagnostics.iter_mut().filter(|diagnostic| !diagnostic.is_accepted()) {
        let of_kind = moments.iter().filter(|(kind, _)| *kind == diagnostic.kind);
        let own = BTreeSet::from_iter(of_kind.map(|(_, (from_ns, _))| incidents.index_at(*from_ns)));
        diagnostic.is_symptom = !own.is_empty() && own.is_subset(&described);
        described.extend(own);
    }

    let first = diagnostics.first_mut().filter(|first| moments.iter().any(|(kind, _)| *kind == first.kind));
    if let (Some(first), [earliest, _, ..]) = (first, incidents.all()) {
        let all = counted(incidents.all().len(), "incident");
        first.notes.push(format!("the findings fall into {all}, the first at {}", seconds(earliest.from_ns)));
    }
}

/// The anomaly name and the period, in nanoseconds, of each finding that fails the run and whose time says when something
/// went wrong. Only the first `DATED_MAX` findings are examined. Empty for a history without times.
fn moments<'r>(contents: &Contents<'_>, results: &'r Results) -> Vec<(&'r str, (u64, u64))> {
    if !contents.has_times() {
        return Vec::new();
    }

    let mut moments = Vec::new();
    for finding in results.numbered().take(DATED_MAX) {
        if results.standing(finding).is_accepted() {
            continue;
        }
        let situation = Situation::of(contents, finding, false);
        let situation = situation.filter(|situation| situation.is_dated_closely(&finding.facts));
        moments.extend(situation.map(|situation| (finding.name(), situation.span)));
    }
    moments
}
