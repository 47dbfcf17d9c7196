//! Groups the findings for the page's list: by incident if the run has incidents, and otherwise by kind.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use serde::Serialize;

use super::Entry;
use crate::analysis::finding_context::titles;
use crate::analysis::incidents::{Incident, incidents, moments};
use crate::files::contents::Contents;
use crate::text::words::{counted_up, grouped};
use crate::verdict::Results;

/// The findings of one kind, or of one incident.
#[derive(Debug, Serialize)]
pub(super) struct Group {
    incident: Option<IncidentHeading>,
    /// How many the checks counted.
    count: usize,
    /// How many of them `results.json` lists.
    listed: usize,
    /// The findings on the page, the simplest first. Never empty.
    pub(super) findings: Vec<Entry>,
    /// The positions in `findings` in the order of the list. A kind is listed by key, with `k2` before `k10`.
    order: Vec<usize>,
}

#[derive(Debug, Serialize)]
struct IncidentHeading {
    /// From 1, in the order of time.
    number: usize,
    from_ns: u64,
    to_ns: u64,
    /// The titles of its faults. Empty if it has none.
    faults: String,
    /// Each name among its findings, with their number.
    kinds: Vec<(String, usize)>,
}

/// The groups of `findings`, in the order of their first findings' numbers.
pub(super) fn groups(contents: &Contents<'_>, findings: Vec<Entry>) -> Vec<Group> {
    let mut rest: BTreeMap<usize, Entry> = findings.into_iter().map(|one| (one.number, one)).collect_tree();

    let moments = moments(contents);
    let mut groups: Vec<Group> = Vec::new();
    for (incident, number) in incidents(contents, &moments).iter().zip(1..) {
        let members = incident.moments.iter().filter_map(|moment| rest.remove(&moment.number));
        groups.extend(of_incident(incident, number, members.collect()));
    }
    let in_incidents = groups.iter().flat_map(|group| &group.findings).map(|finding| finding.kind.clone());
    let others = by_kind(contents, rest.into_values().collect(), in_incidents.collect());
    groups.extend(others);
    groups.sort_by_key(|group| group.findings[0].number);
    groups
}

fn of_incident(incident: &Incident<'_>, number: usize, mut findings: Vec<Entry>) -> Option<Group> {
    findings.sort_by_key(|finding| finding.number);
    let kinds = grouped(findings.iter().map(|finding| (&finding.kind, ())));
    let kinds = kinds.into_iter().map(|(kind, all)| (kind.clone(), all.len())).collect();

    let Incident { from_ns, to_ns, .. } = *incident;
    let heading = IncidentHeading { number, from_ns, to_ns, faults: titles(&incident.faults()), kinds };
    let count = findings.len();
    (count > 0).then(|| Group {
        incident: Some(heading),
        count,
        listed: count,
        findings,
        order: (0..count).collect(),
    })
}

/// Groups the findings, which are in the order of their numbers, by kind and label (such as `allowed`).
/// `in_incidents`
/// has the kinds of the findings that are listed under an incident instead.
fn by_kind(contents: &Contents<'_>, findings: Vec<Entry>, in_incidents: BTreeSet<String>) -> Vec<Group> {
    let parts = grouped(findings.into_iter().map(|finding| ((finding.kind.clone(), finding.label), finding)));
    let kinds: Vec<String> = parts.iter().map(|((kind, _), _)| kind.clone()).chain(in_incidents).collect();

    let mut groups = Vec::new();
    for ((kind, _), alike) in parts {
        // Incidents, or a baseline's new and known findings, may divide one name.
        let is_divided = kinds.iter().filter(|other| **other == kind).count() > 1;
        let (count, listed) = if is_divided { (alike.len(), alike.len()) } else { counts(contents, &kind) };
        let mut order = Vec::from_iter(0..alike.len());
        order.index_sort_by_key(|&at| alike[at].key.as_deref().map(counted_up));
        groups.push(Group { incident: None, count, listed, findings: alike, order });
    }
    groups
}

/// How many findings are named `kind`, and how many of them `results.json` lists. The first number is `usize::MAX` if the
/// results have no total for that name.
fn counts(contents: &Contents<'_>, kind: &str) -> (usize, usize) {
    let mut totals = contents.results.iter().flat_map(Results::totals);
    let total = totals.find(|(name, _)| *name == kind).and_then(|(_, total)| usize::try_from(total).ok());
    (total.unwrap_or(usize::MAX), contents.findings().iter().filter(|one| one.name() == kind).count())
}
