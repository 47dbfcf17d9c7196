//! Merges the linearizability results of all objects into one report, for any model.
//!
//! An *exclusion* removes a wrong observation from the history, so that the check can continue.
//!
//! The report is invalid if any object is not linearizable, and otherwise unknown if any object is undecided. Each
//! undecided object gets a message that names the window that was too hard. Results keep the order of the objects, so the
//! report is deterministic.

use serde_json::Value;

use super::general::{Answer, END, Exhausted};
use super::register::object::{Action, Entry, Object};
use crate::anomaly::{NONLINEARIZABLE, STALE_READ};
use crate::finding::facts::object::ObjectFacts;
use crate::finding::wording::named;
use crate::finding::{Finding, Op};
use crate::history::{Key, Moment};
use crate::verdict::naming_share::{CUT_SHORT, NamingShare};
use crate::verdict::stats::Stat;
use crate::verdict::{Dropped, Facet, Facets, Reach, Report, Validity};

#[derive(Debug)]
pub(crate) struct ObjectReport {
    /// The result for the history without the excluded observations.
    pub(crate) rest: Answer,
    pub(crate) findings: Vec<Finding>,
    /// Whether all findings are stale reads, although no order exists in which reads only lag.
    pub(crate) has_more_than_lag: bool,
    pub(crate) naming: NamingShare,
    pub(crate) same_until: Unaffected,
    /// The results by kind of observation, if the model distinguishes them.
    pub(crate) apart: Option<FacetResults>,
    /// The steps used to search for orders.
    pub(crate) steps: u64,
    /// The steps used to search for certificates.
    pub(crate) certificate_steps: u64,
}

/// A moment such that exclusions do not affect the operations that returned before it. `None` if no such moment is known.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unaffected(Option<Moment>);

impl Unaffected {
    pub(crate) const ALL: Self = Self(Some(END));

    /// Records an exclusion that may affect the operations that returned at or after the event at `position` in the history.
    /// With `None`, it may affect any operation.
    pub(crate) fn limit(&mut self, position: Option<usize>) {
        self.0 = self.0.min(position.map(Moment::of));
    }
}

/// One object's results for each kind of observation: reads, conditions and old images.
#[derive(Debug)]
pub(crate) struct FacetResults {
    /// Whether reads, conditions and images are each valid alone.
    pub(crate) alone: [Validity; 3],
    /// Like `alone`, but if only a combination is invalid, the kinds that contradict each other are invalid.
    pub(crate) facets: [Validity; 3],
    pub(crate) observed: Observed,
    /// The observations that remain after exclusions. The excluded ones may or may not be correct.
    pub(crate) left: Observed,
    /// Observations that were excluded unchecked, because too many of them were wrong.
    pub(crate) unchecked: Option<Facet>,
}

/// How many observations of each kind an object's history contains.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Observed {
    reads: u64,
    /// Writes that were acknowledged.
    writes: u64,
    /// Conditions that succeeded, and that failed.
    held: u64,
    refused: u64,
    images: u64,
}

impl Observed {
    pub(crate) fn of(object: &Object<'_>) -> Self {
        let count =
            |counts: fn(&Entry) -> bool| object.entries.iter().filter(|entry| counts(entry)).count() as u64;
        Self {
            reads: count(|entry| matches!(entry.action, Action::Read(_))),
            writes: count(|entry| entry.ret.is_some() && entry.action.wrote().is_some()),
            held: count(|entry| entry.ret.is_some() && matches!(entry.action, Action::Cas { .. })),
            refused: count(|entry| matches!(entry.action, Action::Refused { .. })),
            images: count(|entry| entry.says(Facet::Images)),
        }
    }

    fn add(&mut self, other: Self) {
        self.reads += other.reads;
        self.writes += other.writes;
        self.held += other.held;
        self.refused += other.refused;
        self.images += other.images;
    }
}

/// The interval of an operation that constrains the order.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Span {
    /// The `index` of its invocation.
    pub(crate) index: u64,
    pub(crate) call: Moment,
    /// [`super::END`] where it never ended.
    pub(crate) ret: Moment,
    /// Whether its outcome is unknown.
    pub(crate) indeterminate: bool,
}

pub(crate) trait CheckedObject {
    /// Its key; `None` if events carry no key.
    fn key(&self) -> Option<&Key>;

    /// Its operations that constrain the order, in order of invocation.
    fn spans(&self) -> Box<dyn DoubleEndedIterator<Item = Span> + '_>;
}

/// The `nonlinearizable` finding for a search that got stuck at the moment `at`, without minimisation: it cites all the
/// object's operations and blames the response nearest to `at`. Panics if the object has no operations.
pub(crate) fn plain_finding(object: &dyn CheckedObject, at: Moment) -> Finding {
    let indexes: Vec<u64> = object.spans().map(|span| span.index).collect();
    let nearest = object.spans().min_by_key(|span| span.ret.since(at).max(at.since(span.ret)));
    let response = Op::Index(nearest.expect("an object without operations has an order").index);
    let facts = ObjectFacts::SearchFailed { response, operations: indexes.len() };

    let mut finding = Finding::new(NONLINEARIZABLE, object.key(), indexes, facts);
    finding.anomaly.irreducible = false;
    finding.anomaly.dropped = vec![Dropped::whole(response.index(), Facet::Reads)];
    finding
}

/// Whether there are findings, and `--allow stale-read` would accept them all.
pub(crate) fn are_stale_reads(findings: &[Finding]) -> bool {
    !findings.is_empty() && findings.iter().all(|finding| finding.name() == STALE_READ)
}

/// The `Unknown` result (out of steps, from the start up to `at`) for an object that has a further violation at the moment
/// `at`, but no budget left to prove it.
pub(crate) fn unproved(at: Moment) -> Answer {
    Answer::Unknown { from: Moment::START, to: at, why: Exhausted::Steps }
}

pub(crate) fn merge<O: CheckedObject>(objects: &[O], reports: Vec<ObjectReport>) -> Report {
    let objects: Vec<&dyn CheckedObject> =
        objects.iter().map(|object| object as &dyn CheckedObject).collect();
    merge_all(&objects, reports)
}

/// The non-generic body of `merge`, so that it is compiled once rather than for each model.
fn merge_all(objects: &[&dyn CheckedObject], reports: Vec<ObjectReport>) -> Report {
    let mut result = Report::valid();
    let (mut invalid, mut steps, mut certificate_steps) = (0_u64, 0_u64, 0_u64);
    let (mut observed, mut left) = (Observed::default(), Observed::default());
    let mut undecided_keys = 0_u64;
    for (object, report) in objects.iter().zip(reports) {
        let earlier_reasons = result.unknown.len();
        steps += report.steps;
        certificate_steps += report.certificate_steps;
        if !report.findings.is_empty() {
            invalid += 1;
            result.valid = Validity::Invalid;
            result.reach.extend(reach(*object, &report));
            result.findings.extend(report.findings);
        }
        // The bound also limits each search.
        let is_out_of_steps = matches!(report.rest, Answer::Unknown { why: Exhausted::Steps, .. });
        if report.naming.is_cut_short() || (report.naming.is_bounded() && is_out_of_steps) {
            result.unknown.push(format!("{}: {CUT_SHORT}", named(object.key())));
        } else if let Answer::Unknown { from, to, why } = report.rest {
            result.valid = result.valid.max(Validity::Unknown);
            result.unknown.push(undecided(*object, from, to, why));
        }
        if report.has_more_than_lag {
            let key = named(object.key());
            result.unknown.push(format!(
                "{key}: each stale read fits by itself, but no order of the writes gives them all"
            ));
        }
        if let Some(apart) = report.apart {
            result.facets.get_or_insert(Facets::RIGHT).add(apart.facets);
            observed.add(apart.observed);
            left.add(apart.left);
            let is_decided = !matches!(report.rest, Answer::Unknown { .. });
            result
                .unknown
                .extend(apart.unchecked.filter(|_| is_decided).map(|facet| unchecked(*object, facet)));
        }
        undecided_keys += u64::from(result.unknown.len() > earlier_reasons);
    }
    let spans = || objects.iter().flat_map(|object| object.spans());
    let stats = [
        (Stat::KEYS.name(), objects.len() as u64),
        (Stat::OPERATIONS.name(), spans().count() as u64),
        ("indeterminate", spans().filter(|span| span.indeterminate).count() as u64),
        (Stat::KEYS_INVALID.name(), invalid),
        ("keys_unknown", undecided_keys),
        (Stat::STEPS.name(), steps),
        (Stat::CERTIFICATE_STEPS.name(), certificate_steps),
    ];
    result.stats.extend(stats.map(|(name, count)| (name.to_owned(), Value::from(count))));
    if invalid > 0 && result.facets.is_some() {
        let counts = [
            (Stat::READS.name(), observed.reads),
            (Stat::READS_LEFT.name(), left.reads),
            (Stat::WRITES.name(), observed.writes),
            (Stat::WRITES_LEFT.name(), left.writes),
            (Stat::CONDITIONS_HELD.name(), observed.held),
            (Stat::CONDITIONS_REFUSED.name(), observed.refused),
            (Stat::IMAGES.name(), observed.images),
        ];
        result.stats.extend(counts.map(|(name, count)| (name.to_owned(), Value::from(count))));
    }
    result
}

/// How much of an invalid object's history can be ordered, and the operation at which its earliest counterexample ends.
/// `None` if no finding cites an operation of the object.
fn reach(object: &dyn CheckedObject, report: &ObjectReport) -> Option<Reach> {
    let spans: Vec<Span> = object.spans().collect();
    let end = |index: &u64| {
        let span = spans[spans.binary_search_by_key(index, |span| span.index).ok()?];
        Some((if span.ret == END { span.call } else { span.ret }, span.index))
    };
    let ends = report.findings.iter().filter_map(|found| found.anomaly.ops.iter().filter_map(end).max());
    let (_, ends_at) = ends.min()?;
    let has_order = report.rest == Answer::Linearizable;
    let ordered = report.same_until.0.filter(|_| has_order);
    let ordered = ordered.map(|until| spans.iter().filter(|span| span.ret < until).count() as u64);
    Some(Reach { key: object.key().cloned(), operations: spans.len() as u64, ordered, ends_at })
}

fn unchecked(object: &dyn CheckedObject, facet: Facet) -> String {
    let what = match facet {
        Facet::Reads => "reads",
        Facet::Conditions => "conditions",
        Facet::Images => "old images",
        Facet::Acknowledgements => "outcomes of writes",
    };
    format!("{}: too many {what} are wrong to check the rest for other anomalies", named(object.key()))
}

/// The message that `object` is undecided between the moments `from` and `to`, and which budget ran out.
fn undecided(object: &dyn CheckedObject, from: Moment, to: Moment, why: Exhausted) -> String {
    let mut window = object.spans().filter(|span| span.call <= to && span.ret > from);
    let first = window.next().map_or(0, |span| span.index);
    let last = window.next_back().map_or(first, |span| span.index);
    let reason = match why {
        Exhausted::Steps => "its step budget is exhausted",
        Exhausted::Bytes => "the search exceeds its memory budget",
    };
    let key = named(object.key());
    format!(
        "{key}: undecided in the window of the operations invoked at events {first} to {last}, because {reason}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Unused;

    impl CheckedObject for Unused {
        fn key(&self) -> Option<&Key> {
            None
        }

        fn spans(&self) -> Box<dyn DoubleEndedIterator<Item = Span> + '_> {
            Box::new(std::iter::empty())
        }
    }

    #[test]
    fn a_key_that_is_undecided_for_two_reasons_counts_once() {
        let report = |rest, has_more_than_lag| ObjectReport {
            rest,
            findings: Vec::new(),
            has_more_than_lag,
            naming: NamingShare::default(),
            same_until: Unaffected::ALL,
            apart: None,
            steps: 0,
            certificate_steps: 0,
        };
        let reports = vec![report(unproved(END), true), report(Answer::Linearizable, false)];
        let merged = merge(&[Unused, Unused], reports);

        assert_eq!(merged.unknown.len(), 2);
        assert_eq!(merged.stats["keys_unknown"], 1);
    }
}
