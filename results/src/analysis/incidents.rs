//! Groups findings into *incidents*. Findings that begin in the same fault, and whose moments overlap or nearly do,
//! probably have one cause, whatever their names are. A finding's *moment* is the period from the write that was missed to the
//! wrong response.

use std::collections::BTreeSet;

use growler_checker::collections::index_sort::IndexSort;
use growler_plan::FaultEntry;

use super::availability::disturbances;
use super::finding_context::{SOON_NS, Situation};
use crate::files::contents::Contents;
use crate::files::test_file::Timings;

/// How many findings the report shows in full. Only their moments are worth a pass over the history.
pub(crate) const DETAILED_MAX: usize = 40;

/// The most findings that are examined.
const DATED_MAX: usize = 3_000;

/// The most incidents by which findings are grouped. With more, a list by name is easier to read.
const INCIDENTS_MAX: usize = 20;

/// Moments that are less than this far apart belong to one incident.
const GAP_NS: u64 = 1_000_000_000;

/// When one finding happened. Times are nanoseconds since the run began.
#[derive(Debug)]
pub(crate) struct Moment<'c> {
    /// The finding's number, from 1.
    pub(crate) number: usize,
    pub(crate) name: &'c str,
    from_ns: u64,
    to_ns: u64,
    /// The first of its nearest faults.
    fault: Option<&'c FaultEntry>,
    /// Whether `fault` is only the first of several that began within the moment, any of which may be the cause.
    is_fault_uncertain: bool,
}

/// A period with findings, in nanoseconds since the run began.
#[derive(Debug)]
pub(crate) struct Incident<'m> {
    pub(crate) from_ns: u64,
    pub(crate) to_ns: u64,
    /// In the order of their starts.
    pub(crate) moments: Vec<&'m Moment<'m>>,
}

impl Incident<'_> {
    /// The faults in which its findings begin, in the order of time.
    pub(crate) fn faults(&self) -> Vec<&FaultEntry> {
        let certain = self.moments.iter().filter(|moment| !moment.is_fault_uncertain);
        let mut faults: Vec<_> = certain.filter_map(|moment| moment.fault).collect();
        faults.index_sort_by_key(|fault| start_ns(fault));
        faults.dedup_by(|one, other| std::ptr::eq(*one, *other));
        faults
    }
}

fn start_ns(fault: &FaultEntry) -> u64 {
    fault.actual.map_or(0, |(start, _)| start)
}

/// The faults that were active in a finding's moment, or else the one that had just ended.
pub(crate) fn nearest_faults<'a>(situation: &Situation<'a>) -> Vec<&'a FaultEntry> {
    let ended = situation.healed.first().filter(|(_, ns)| situation.active.is_empty() && *ns < SOON_NS);
    situation.active.iter().copied().chain(ended.map(|(fault, _)| *fault)).collect()
}

/// The moment of each finding that fails the run, and whose time says when something went wrong.
///
/// Empty for a run without faults and maintenance, in which a bug that strikes at random has any number of incidents.
pub(crate) fn moments<'c>(contents: &'c Contents<'c>) -> Vec<Moment<'c>> {
    let has_events = contents.faults().next().is_some() || !contents.maintenance.is_empty();
    let Some(results) = contents.results.as_ref().filter(|_| has_events && contents.has_times()) else {
        return Vec::new();
    };

    let mut moments = Vec::new();
    for (finding, number) in results.numbered().take(DATED_MAX).zip(1..) {
        if results.standing(finding).is_accepted() {
            continue;
        }
        let situation = Situation::of(contents, finding, number <= DETAILED_MAX);
        let Some(situation) = situation.filter(|one| one.is_dated_closely(&finding.facts)) else { continue };
        let (from_ns, to_ns) = situation.span;
        let nearest = nearest_faults(&situation);
        let fault = nearest.iter().copied().min_by_key(|fault| start_ns(fault));
        let is_fault_uncertain = nearest.len() > 1 && fault.is_some_and(|fault| start_ns(fault) > from_ns);
        moments.push(Moment { number, name: finding.name(), from_ns, to_ns, fault, is_fault_uncertain });
    }
    moments
}

/// Merges the moments that overlap or are less than `GAP_NS` apart, whatever their faults are. In the order of time.
pub(crate) fn merged<'m>(moments: impl Iterator<Item = &'m Moment<'m>>) -> Vec<Incident<'m>> {
    let mut moments: Vec<_> = moments.collect();
    moments.index_sort_by_key(|moment| moment.from_ns);

    let mut incidents: Vec<Incident<'m>> = Vec::new();
    for moment in moments {
        match incidents.last_mut() {
            Some(last) if moment.from_ns < last.to_ns.saturating_add(GAP_NS) => {
                last.to_ns = last.to_ns.max(moment.to_ns);
                last.moments.push(moment);
            }
            _ => incidents.push(Incident {
                from_ns: moment.from_ns,
                to_ns: moment.to_ns,
                moments: vec![moment],
            }),
        }
    }
    incidents
}

/// The incidents of a run, in the order of time. Empty if a list by name is easier to read: there are too many, or
/// none has findings of several names.
///
/// Faults that overlap count as one. A loss that only the final reads reveal does not join the faults in between.
pub(crate) fn incidents<'m>(contents: &Contents<'_>, moments: &'m [Moment<'m>]) -> Vec<Incident<'m>> {
    let periods = contents.plan.as_ref().map(|plan| disturbances(plan, &Timings::default(), u64::MAX));
    let periods = periods.unwrap_or_default();
    let period_of = |moment: &Moment<'_>| {
        moment.fault.map(|fault| periods.partition_point(|&(from_ns, _)| from_ns <= start_ns(fault)))
    };

    let mut incidents: Vec<Incident<'m>> = Vec::new();
    for period in moments.iter().map(period_of).collect::<BTreeSet<_>>() {
        incidents.extend(merged(moments.iter().filter(|moment| period_of(moment) == period)));
    }
    incidents.index_sort_by_key(|incident| incident.from_ns);

    let is_mixed = |one: &Incident<'_>| one.moments.iter().any(|moment| moment.name != one.moments[0].name);
    if incidents.len() > INCIDENTS_MAX || !incidents.iter().any(is_mixed) {
        incidents.clear();
    }
    incidents
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_that_overlap_or_nearly_do_are_merged() {
        let tenth = GAP_NS / 10;
        let moments =
            [(0, 90, 91), (1, 10, 50), (2, 20, 21), (3, 55, 56), (4, 70, 70)].map(|(number, from, to)| {
                Moment {
                    number,
                    name: "stale-read",
                    from_ns: from * tenth,
                    to_ns: to * tenth,
                    fault: None,
                    is_fault_uncertain: false,
                }
            });
        let incidents = merged(moments.iter());

        let numbers =
            incidents.iter().map(|one| Vec::from_iter(one.moments.iter().map(|moment| moment.number)));
        assert_eq!(Vec::from_iter(numbers), [vec![1, 2, 3], vec![4], vec![0]]);
        assert_eq!((incidents[0].from_ns, incidents[0].to_ns), (10 * tenth, 56 * tenth));
    }

    #[test]
    fn an_incident_names_no_fault_that_is_only_the_first_of_several() {
        let fault = FaultEntry::default();
        for (is_fault_uncertain, named) in [(false, 1), (true, 0)] {
            let moment =
                Moment { number: 1, name: "", from_ns: 0, to_ns: 1, fault: Some(&fault), is_fault_uncertain };
            assert_eq!(merged([&moment].into_iter())[0].faults().len(), named);
        }
    }
}
