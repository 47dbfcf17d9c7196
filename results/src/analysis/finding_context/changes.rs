//! The changes other than faults that growler made during a finding's moment: maintenance commands, and a new index.
//!
//! The *moment* is the period from the write that was missed to the wrong response.

use std::collections::BTreeSet;

use growler_checker::dynamodb::indexes::backfill::REQUESTED;
use growler_checker::history::{INDEX_STATUS, Operation};
use growler_plan::FaultEntry;
use serde_json::Value;

use crate::files::contents::Contents;
use crate::files::maintenance::MaintenanceRun;
use crate::text::visible::visible;
use crate::text::words::{grouped, join_and};

/// A change stands out only if the probability that it overlaps a moment by chance is at most one in this many.
const RARITY_MIN: u64 = 4;

/// The start and the end, in nanoseconds since the run began.
pub(super) type Span = (u64, u64);

/// One kind of change that overlaps a moment.
#[derive(Debug)]
pub(crate) struct Change {
    /// Such as `the maintenance command move ran on n2`.
    pub(crate) clause: String,
    /// Such as `move`.
    pub(super) name: String,
    /// Its periods that overlap the moment.
    pub(super) periods: Vec<Span>,
    /// See [`coverage`].
    coverage: u64,
}

impl Change {
    /// Whether this kind of change would seldom overlap a moment as long as `span` by chance, and less often than each kind of
    /// fault in `faults` would.
    pub(super) fn stands_out(&self, contents: &Contents<'_>, faults: &[&FaultEntry], span: Span) -> bool {
        let end_ns = contents.end_ns();
        if self.coverage > end_ns / RARITY_MIN {
            return false;
        }

        let kinds = BTreeSet::from_iter(faults.iter().map(|fault| &fault.fault));
        kinds.into_iter().all(|kind| {
            let of_kind = contents.faults().filter(|other| other.fault == *kind);
            self.coverage < coverage(of_kind.filter_map(|other| other.window(end_ns)), span)
        })
    }
}

/// The changes that overlap `span`, the rarest first.
pub(super) fn during(contents: &Contents<'_>, span: Span) -> Vec<Change> {
    let period = |run: &MaintenanceRun| (run.from_ns, run.to_ns);
    let overlapping = contents.maintenance.iter().filter(|run| overlaps(period(run), span));

    let mut changes = Vec::new();
    for (name, runs) in grouped(overlapping.map(|run| (&run.name, run))) {
        let all_runs = contents.maintenance.iter().filter(|run| run.name == *name);
        changes.push(Change {
            clause: describe(name, &runs),
            name: visible(name).into_owned(),
            periods: runs.iter().copied().map(period).collect(),
            coverage: coverage(all_runs.map(period), span),
        });
    }

    let backfill = *contents.backfill.get_or_init(|| backfill(contents));
    changes.extend(backfill.filter(|backfill| overlaps(*backfill, span)).map(|backfill| Change {
        clause: "an UpdateTable was adding a global index".to_owned(),
        name: "UpdateTable".to_owned(),
        periods: vec![backfill],
        coverage: coverage([backfill].into_iter(), span),
    }));
    changes.sort_by_key(|change| change.coverage);
    changes
}

fn overlaps(one: Span, other: Span) -> bool {
    one.0 <= other.1 && other.0 <= one.1
}

/// The total length of the start times at which a moment as long as `span` would overlap one of `periods`, in nanoseconds, summed
/// over the periods. The smaller it is, the less likely an overlap is a coincidence.
fn coverage(periods: impl Iterator<Item = Span>, span: Span) -> u64 {
    let length = |(from, to): Span| to.saturating_sub(from);
    periods.map(|period| length(period).saturating_add(length(span))).fold(0, u64::saturating_add)
}

fn describe(name: &str, runs: &[&MaintenanceRun]) -> String {
    let nodes = grouped(runs.iter().map(|run| (run.node.as_str(), ())));
    let nodes = join_and(&Vec::from_iter(nodes.into_iter().map(|(node, _)| node)), "and");
    let times = if runs.len() > 1 { format!(" {} times", runs.len()) } else { String::new() };
    visible(&format!("the maintenance command `{name}` ran{times} on {nodes}")).into_owned()
}

/// The period from the request for a new index until a response showed it as active, or else until the end of the run. `None`
/// if no index was requested.
fn backfill(contents: &Contents<'_>) -> Option<Span> {
    let has_status = |op: &Operation<'_>, status: &str| {
        op.result().and_then(Value::as_str).is_some_and(|found| found.eq_ignore_ascii_case(status))
    };

    let mut requests = contents.operations.iter().filter(|op| op.f() == INDEX_STATUS);
    let request = requests.find(|op| has_status(op, REQUESTED))?;
    let active_ns = requests.find(|op| has_status(op, "ACTIVE")).and_then(Operation::end_ns);
    Some((request.start_ns(), active_ns.unwrap_or_else(|| contents.end_ns())))
}
