//! Checks a prefix of a history or of a batch, and keeps only the findings that no later event can explain.
//!
//! This serves histories that are too long for memory, and *growing* ones, which are still being recorded. A *batch* is the
//! events of some of the keys. An operation is *open* if it has not completed.
//!
//! Operations that are open at the end of the prefix count as indeterminate, and no read counts as final.

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::{Run, Selection, Storage};
use crate::accounting::checks::{OnPrefix, on_prefix};
use crate::anomaly::PHANTOM_VALUE;
use crate::collections::index_sort::IndexSort;
use crate::evaluation::{Finished, Plan};
use crate::finding::Severity;
use crate::history::{Event, EventType, History, Operation, Outcome, Process, pair};
use crate::promise::constrains_final_state;
use crate::transactions::composition::ALLOWED;
use crate::verdict::{Check, Report, Validity};

/// The most indeterminate writes that are appended to a prefix. With more, a search would decide nothing.
const LATER_WRITES_MAX: usize = 10_000;

/// Runs those of the `selected` checks that are sound on the prefix `events`, and records their results in `run`. First cuts
/// the prefix until all open operations have known arguments, and appends the later writes that a check needs.
pub(super) fn check(
    run: &mut Run<'_, '_>,
    mut events: Vec<Event>,
    selected: Selection<'_>,
) -> Result<(), String> {
    events.truncate(length_with_arguments(&events, run.ledger.sample));
    let is_call = |event: &&Event| event.kind == EventType::Invoke && event.process != Process::Nemesis;
    let operations = events.iter().filter(is_call).count();

    // Some checks are sound only if they also see the later writes that could explain a response in the prefix.
    let needs_later =
        |check: &dyn Check| selected(check) && on_prefix(check.name()) == OnPrefix::WithLaterWrites;
    let is_needed = run.plan.checks.iter().any(|check| needs_later(&**check));
    let later = if is_needed { later_writes(&events, run.storage)? } else { None };
    let has_later = later.is_some();
    events.extend(later.into_iter().flatten());

    let is_real_time = constrains_final_state(&run.plan.model, &run.plan.promise);
    let is_sound = |check: &dyn Check| match on_prefix(check.name()) {
        OnPrefix::Sound | OnPrefix::WithoutPhantoms => true,
        OnPrefix::InRealTime => is_real_time,
        OnPrefix::WithLaterWrites => has_later,
        OnPrefix::BeforeFinalReads
        | OnPrefix::WithSteadyClocks
        | OnPrefix::AtCheckpoint
        | OnPrefix::Unsound => false,
    };
    let history = run.prepare(&events)?;
    run.examine(&history, operations, &|check| selected(check) && is_sound(check));
    Ok(())
}

/// Reduces a report on a prefix to what also holds for the whole history: valid becomes unknown, and losses and phantom values
/// are marked as undiagnosed. Returns false if its findings may be false, and the caller must then discard the report.
pub(super) fn qualify(plan: &Plan, check: &str, Finished { report, summands, .. }: &mut Finished) -> bool {
    let stands = !may_read_ahead(plan, check, report);

    // The rest may show that a lost write was only late, or that a phantom was written too late.
    for finding in &mut report.findings {
        finding.undiagnosed |=
            Severity::of(finding.name()) == Severity::Lost || finding.name() == PHANTOM_VALUE;
    }
    report.valid = report.valid.max(Validity::Unknown);
    summands.no_evidence = None;
    report.facets = None;
    // The isolation levels that a prefix satisfies say nothing about the rest.
    report.stats.remove(ALLOWED);
    stands
}

/// Whether a report's findings may be false: a read returned a value that the prefix does not write, and the
/// consistency model lets it come from a write after the prefix.
pub(super) fn may_read_ahead(plan: &Plan, check: &str, report: &Report) -> bool {
    let has_phantom = report.findings.iter().any(|finding| finding.names().any(|name| name == PHANTOM_VALUE));
    has_phantom
        && on_prefix(check) == OnPrefix::WithoutPhantoms
        && !constrains_final_state(&plan.model, &plan.promise)
}

/// The length of the longest prefix in which every open operation has a known argument. Some histories record arguments
/// only in completions, and `sample` shows for which functions.
fn length_with_arguments(events: &[Event], sample: &History<'_>) -> usize {
    let late = sample.operations().iter().filter(|operation| operation.argument_came_late());
    let late: FxHashSet<&str> = late.map(Operation::f).collect();
    let mut open = FxHashSet::default();
    let mut length = 0;
    for (position, event) in events.iter().enumerate() {
        if event.kind != EventType::Invoke {
            open.remove(&event.process);
        } else if event.value.is_null() && late.contains(event.f.as_str()) {
            open.insert(event.process);
        }
        if open.is_empty() {
            length = position + 1;
        }
    }
    length
}

/// The writes after a prefix that could explain a response in it, each as an open and unconditional write in a session of
/// its own. Scans `storage` for them. `None` if `events` is empty, the rest of the history is unreadable, or there are too many.
fn later_writes(events: &[Event], storage: &dyn Storage) -> Result<Option<Vec<Event>>, String> {
    let Some(last) = events.last().filter(|_| !storage.extent().is_cut) else { return Ok(None) };
    // Collect the values that the prefix observed or required, by key. `None` stands for any value.
    let mut observed = FxHashSet::default();
    for operation in pair(events).map_err(|error| error.to_string())? {
        let required = operation.argument().get(0).filter(|_| operation.f() == "cas");
        let returned = operation.result().filter(|_| operation.written().is_none());
        let values = [required, returned, operation.observed()].into_iter().flatten();
        observed.extend(values.map(|value| (operation.key(), Some(value))));
        // Any value may have made this condition false.
        if operation.condition_failed() && operation.observed().is_none() {
            observed.insert((operation.key(), None::<&Value>));
        }
    }

    let mut unused = unused_processes(events);
    let mut writes = Vec::new();
    storage.scan(&mut |chunk| {
        for write in
            chunk.operations().iter().filter(|op| op.index > last.index && op.outcome() != Outcome::Fail)
        {
            if let Some(value) = write.written()
                && [Some(value), None].iter().any(|&value| observed.contains(&(write.key(), value)))
                && writes.len() <= LATER_WRITES_MAX
                && let Some(process) = unused.next()
            {
                let event = Event::new(process, EventType::Invoke, "write", value.clone());
                writes.push(Event {
                    index: write.index,
                    time: write.start_ns(),
                    key: write.key().cloned(),
                    ..event
                });
            }
        }
    })?;
    writes.index_sort_by_key(|event| event.index);
    Ok((writes.len() <= LATER_WRITES_MAX).then_some(writes))
}

/// Removes the operations whose condition failed without returning the item, because any future write may explain such
/// a failure.
pub(super) fn remove_opaque_refusals(events: &mut Vec<Event>) {
    let operations = pair(events).into_iter().flatten();
    let refusals =
        operations.filter(|operation| operation.condition_failed() && operation.observed().is_none());
    let positions: FxHashSet<usize> =
        refusals.flat_map(|refusal| refusal.ret.into_iter().chain([refusal.call])).collect();

    let mut all_positions = 0..;
    events.retain(|_| all_positions.next().is_some_and(|position| !positions.contains(&position)));
}

/// Open deletes that stand for the future writes of a growing history. `None` if there would be too many.
///
/// If each value is written once, only a delete can still explain an earlier response. Each key gets one, and there is
/// one for each further operation that observed or required an absent item.
pub(super) fn possible_deletes(events: &[Event]) -> Option<Vec<Event>> {
    let Some(last) = events.last() else { return Some(Vec::new()) };
    let mut keys = Vec::new();
    let mut known = FxHashSet::default();
    for operation in pair(events).ok()? {
        let required = operation.argument().get(0).filter(|_| operation.f() == "cas");
        let returned = operation.result().filter(|_| operation.written().is_none() && operation.is_served());
        let saw_absence =
            [required, returned, operation.observed()].into_iter().flatten().any(Value::is_null);
        if known.insert(operation.key()) || saw_absence {
            keys.push(operation.key());
        }
    }

    let calls = keys.iter().zip(unused_processes(events)).zip(last.index + 1..);
    let deletes = calls.map(|((key, process), index)| Event {
        index,
        time: last.time,
        key: key.cloned(),
        ..Event::new(process, EventType::Invoke, "write", Value::Null)
    });
    (keys.len() <= LATER_WRITES_MAX).then(|| deletes.collect())
}

/// Fresh client ids, which these events use neither for a process nor for a session.
fn unused_processes(events: &[Event]) -> impl Iterator<Item = Process> {
    let used: FxHashSet<_> =
        events.iter().flat_map(|event| [Some(event.process), event.session().map(Process::Client)]).collect();
    (0..).map(Process::Client).filter(move |&process| !used.contains(&Some(process)))
}
