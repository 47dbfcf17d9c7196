//! Marks the diagnostics that are probably other symptoms of a more severe one, so that one bug reads like one bug.
//!
//! A *diagnostic* is the summary's description of one kind of finding. An *incident* is a period in which findings cluster.

use std::collections::BTreeSet;

use super::diagnostic::Diagnostic;
use crate::analysis::incidents::{incidents, merged, moments};
use crate::files::contents::Contents;
use crate::text::words::{counted, seconds};

/// Sets `is_symptom` on each failing diagnostic whose findings all happened at the times of earlier diagnostics. If the report
/// lists several incidents, adds a note with their number to the first diagnostic.
pub(super) fn mark(diagnostics: &mut [Diagnostic], contents: &Contents<'_>) {
    let moments = moments(contents);
    let periods = merged(moments.iter());

    let mut described = BTreeSet::new();
    for diagnostic in diagnostics.iter_mut().filter(|diagnostic| !diagnostic.is_accepted()) {
        let has_kind = |&at: &usize| periods[at].moments.iter().any(|moment| moment.name == diagnostic.kind);
        let own: BTreeSet<_> = (0..periods.len()).filter(has_kind).collect();
        diagnostic.is_symptom = !own.is_empty() && own.is_subset(&described);
        described.extend(own);
    }

    let incidents = incidents(contents, &moments);
    let first =
        diagnostics.first_mut().filter(|first| moments.iter().any(|moment| moment.name == first.kind));
    if let (Some(first), [earliest, _, ..]) = (first, &incidents[..]) {
        let all = counted(incidents.len(), "incident");
        first.notes.push(format!("the findings fall into {all}, the first at {}", seconds(earliest.from_ns)));
    }
}
