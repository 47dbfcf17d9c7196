//! Turns a history of Maelstrom's `kafka` workload into one of the model `log`.
//!
//! [`calls`] translates each operation, and [`final_polls`] finds the polls that must show the ends of the logs.
//!
//! A poll of several keys becomes one poll for each, so events are renumbered. Where the first offset of a poll is
//! unknown, the check cannot see whether it skipped records at its start.

mod calls;
mod final_polls;

use growler_checker::history::{Event, FINAL, Number, Operation, POLL, Process};

use calls::{ASSIGN, CRASH, Call, Consumers, Misfit, SEND, Translated, is_bare_poll, step};

/// Whether the history is one of the `kafka` workload: it has only that workload's functions, and at least one well-formed
/// `send`.
pub(super) fn is_recognised(operations: &[Operation<'_>]) -> bool {
    operations.iter().all(|operation| matches!(operation.f(), SEND | POLL | ASSIGN | CRASH))
        && operations.iter().any(|operation| step(operation.argument(), SEND).is_some())
}

/// Translates the history, and returns the new events and a warning that says what changed. `rewinds` has the positions of the
/// events that seek to the beginning, or is `None` if the format does not record that; they are then inferred. An error has
/// the position of a malformed event and the reason.
pub(super) fn as_logs(
    events: &[Event],
    operations: &[Operation<'_>],
    rewinds: Option<&[usize]>,
) -> Result<(Vec<Event>, String), Misfit> {
    let rewinds = rewinds.map_or_else(|| final_polls::implied_rewinds(operations), <[usize]>::to_vec);
    let mut consumers = Consumers::default();
    let mut translated = Vec::with_capacity(operations.len());
    for operation in operations {
        let calls = consumers.translate(operation, rewinds.binary_search(&operation.call).is_ok())?;
        translated.push(Translated { operation, calls });
    }
    final_polls::mark(operations, &rewinds, &mut translated);

    let warning = warning(&translated, !rewinds.is_empty());
    Ok((events_of(translated, events), warning))
}

fn events_of(translated: Vec<Translated<'_, '_>>, events: &[Event]) -> Vec<Event> {
    let nemesis = events.iter().enumerate().filter(|(_, event)| event.process == Process::Nemesis);
    let mut positioned: Vec<(usize, Event)> = nemesis.map(|(at, event)| (at, event.clone())).collect();
    let mut processes = 0..;
    for Translated { operation, calls } in translated {
        // The parts of a poll are concurrent, so each needs a process. `client` keeps the original one.
        for (Call { f, key, argument, result, is_final }, process) in calls.into_iter().zip(&mut processes) {
            let ends = [(Some(operation.call), argument), (operation.ret, result)];
            for (at, value) in ends.into_iter().filter_map(|(at, value)| Some((at?, value))) {
                let old = &events[at];
                let mut event = Event::new(Process::Client(process), old.kind, f, value);
                event.key = Some(key.as_str().into());
                event.client = old.session().and_then(Number::new);
                event.time = old.time;
                event.via = is_final.then(|| FINAL.into());
                event.error.clone_from(&old.error);
                event.node.clone_from(&old.node);
                positioned.push((at, event));
            }
        }
    }

    positioned.sort_by_key(|&(at, _)| at);
    positioned.into_iter().zip(0..).map(|((_, event), index)| Event { index, ..event }).collect()
}

fn warning(translated: &[Translated<'_, '_>], has_rewinds: bool) -> String {
    let left_out = translated.iter().filter(|one| one.calls.is_empty()).count();
    let mut warning = format!(
        "this is a history of Maelstrom's kafka workload: a send is treated as an `append`, and a poll as one `poll` \
         for each key that it returned, so events are renumbered; operations that show no log (assign, crash, polls \
         without a key) are left out: {left_out}"
    );
    if !has_rewinds {
        warning += "; no assign has :seek-to-beginning?, which only history.edn records, so the loss of a log's first \
                    records may go unnoticed";
    }
    if translated.iter().any(|one| is_bare_poll(one.operation)) {
        warning += "; some polls are ok with [[:poll]], without their records, so the loss of a log's last records may \
                    go unnoticed: check the run's history.txt too, which may have them";
    }
    warning
}
