//! Turns operations and their results into the events of the history.

use growler_checker::history::{Event, EventType, Name, Number, Observation, Process};
use growler_workloads::workload::{Completion, Invocation};

use super::versions::record_versions;

pub(crate) fn invoked(op: &Invocation, process: u64, client: u64, node: Option<Name>) -> Event {
    let mut event = Event::new(Process::Client(process), EventType::Invoke, op.f.clone(), op.value.clone());
    event.client = Number::new(client);
    event.key.clone_from(&op.key);
    event.consistency = op.consistency;
    event.via.clone_from(&op.via);
    event.node = node;
    if let Some(context) = &op.context {
        event.extra_mut().context = Some(context.clone());
    }
    event
}

/// Builds a completion event for each of `begun`, the invocations of one request. `first` is the first one's result, and holds
/// the others' in `with`. Only the first event stores `observation`, the request's API calls; the others just the API's name.
pub(crate) fn completions(
    begun: Vec<Event>,
    mut first: Completion,
    mut observation: Option<Observation>,
) -> Vec<Event> {
    // An operation without a result of its own gets the first one's outcome, and keeps the value that it was invoked with.
    let mut others = std::mem::take(&mut first.with);
    for invocation in begun.iter().skip(1 + others.len()) {
        others.push(Completion { value: invocation.value.to_value(), ..first.clone() });
    }

    let api_only = observation.as_ref().map(Observation::without_calls);
    let results = std::iter::once(first).chain(others);
    let mut events = Vec::with_capacity(begun.len());
    for (invocation, completion) in begun.into_iter().zip(results) {
        let mut event = ended(invocation, completion);
        event.value = event.value.derived_from(observation.take().or_else(|| api_only.clone()));
        events.push(event);
    }
    events
}

fn ended(invoked: Event, completion: Completion) -> Event {
    let kind = completion.kind;
    let mut event = Event {
        kind,
        value: completion.value.into(),
        observed: completion.observed.map(Box::new),
        error: completion.error.map(Into::into),
        partition: completion.partition.map(Into::into),
        intended: None,
        extra: None,
        ..invoked
    };
    if let Some(versioning) = completion.versioning.filter(|_| kind == EventType::Ok) {
        record_versions(event.extra_mut(), *versioning);
    }
    if let Some(sent) = completion.sent {
        event.extra_mut().sent = Some(sent.into_iter().collect());
    }
    event
}
