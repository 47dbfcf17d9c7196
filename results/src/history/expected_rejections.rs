//! With `leader-only`: the operations whose failures say nothing about the service that clients get.

use std::borrow::Cow;
use std::collections::HashSet;

use growler_checker::history::{Event, EventType, Operation};

use super::requests::Clients;

/// The requests that may have gone to a node that was not the leader. The default has none.
#[derive(Debug, Clone, Default)]
pub struct ExpectedRejections {
    pub(crate) clients: Clients,
    /// When ordinary clients may not have found a new leader yet.
    pub(crate) failovers: Vec<(u64, u64)>,
}

impl ExpectedRejections {
    /// Whether a rejection here would not show that the request was invalid.
    pub(crate) fn covers(&self, event: &Event) -> bool {
        self.clients.is_deliberate(event)
            || (matches!(event.kind, EventType::Fail | EventType::Info)
                && self.failovers.iter().any(|(from, to)| (from..=to).contains(&&event.time)))
    }

    /// The stretches of events between those that it covers. Their invocations go too, or they would dilute the rest.
    pub(crate) fn others<'e>(
        &self,
        events: &'e [Event],
        operations: &[Operation<'_>],
    ) -> impl Iterator<Item = &'e [Event]> {
        let covered = operations.iter().filter(|op| op.completion.is_some_and(|event| self.covers(event)));
        let invocations: HashSet<_> = covered.map(|op| op.invocation.index).collect();
        events.split(move |event| self.covers(event) || invocations.contains(&event.index))
    }

    pub(crate) fn without_deliberate<'o, 'h>(
        &self,
        operations: &'o [Operation<'h>],
    ) -> Cow<'o, [Operation<'h>]> {
        if self.clients.deliberate.is_empty() {
            return Cow::Borrowed(operations);
        }
        operations.iter().filter(|op| !self.clients.is_deliberate(op.invocation)).copied().collect()
    }
}
