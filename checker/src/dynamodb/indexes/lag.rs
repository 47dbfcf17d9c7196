//! Projects eventually consistent index reads onto register reads, for the check that measures staleness.

use super::entries::{IndexRead, is_successful};
use crate::collections::index_sort::IndexSort;
use crate::finding::Op;
use crate::history::{Event, EventType, History, INDEX_READ, Process};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};

/// Wraps a check of registers, so that it also sees each entry that an eventually consistent index read returned as a read of
/// that item. Findings cite the original operations.
#[derive(Debug)]
pub struct WithIndexEntries<C>(pub C);

impl<C: Check> Check for WithIndexEntries<C> {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let Some((events, origins)) = project(history) else {
            return self.0.check(history, budget, interim);
        };
        let mut report = match History::new(&events) {
            Ok(projected) => self.0.check(&projected, budget, &Interim::default()),
            Err(error) => return Report::undecided(error.to_string()),
        };
        let restore = |index: &mut u64| {
            *index = usize::try_from(*index).ok().and_then(|at| origins.get(at)).copied().unwrap_or(*index);
        };
        for finding in &mut report.findings {
            finding.anomaly.ops.iter_mut().chain(&mut finding.anomaly.context).for_each(restore);
            finding.each_cited(&mut |op| {
                if let Op::Index(index) = op {
                    restore(index);
                }
            });
        }
        report
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        let Some((events, _)) = project(history) else { return self.0.sensitivity(history, plan) };
        self.0.sensitivity(&History::new(&events).ok()?, plan)
    }
}

/// The history's events without the operations on indexes, and with one register read for each entry of a successful eventual
/// index read. The second list has, for each event, the index of its original operation. `None` if no index was read.
fn project(history: &History<'_>) -> Option<(Vec<Event>, Vec<u64>)> {
    let operations = history.operations();
    operations.iter().find(|operation| operation.f() == INDEX_READ)?;
    let mut lines = Vec::new();
    for operation in operations.iter().filter(|operation| !operation.is_on_index()) {
        lines.push((operation.call, operation.index, operation.invocation.clone()));
        lines.extend(
            operation.ret.zip(operation.completion).map(|(ret, end)| (ret, operation.index, end.clone())),
        );
    }
    // Each projected read gets its own process. The numbers count down from the top, so that no real client has them.
    let mut process = u64::MAX;
    let reads = operations.iter().filter(is_successful).filter(|read| read.is_eventual());
    for IndexRead { operation, entries, .. } in reads.filter_map(IndexRead::new) {
        for (key, value) in
            entries.iter().flat_map(|(key, values)| values.iter().map(move |value| (*key, *value)))
        {
            process -= 1;
            let (process, key) = (Process::Client(process), Some(key.into()));
            let start =
                Event { process, key, f: "read".into(), value: ().into(), ..operation.invocation.clone() };
            let end = Event {
                kind: EventType::Ok,
                time: operation.end_ns()?,
                value: value.clone().into(),
                ..start.clone()
            };
            lines.extend([(operation.call, operation.index, start), (operation.ret?, operation.index, end)]);
        }
    }
    lines.index_sort_by_key(|(position, ..)| *position);
    Some(
        lines
            .into_iter()
            .zip(0..)
            .map(|((_, origin, event), index)| (Event { index, ..event }, origin))
            .unzip(),
    )
}
