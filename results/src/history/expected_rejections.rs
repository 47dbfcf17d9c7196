//! Identifies the failures that are expected with `leader-only`, where a node that is not the leader rejects requests. They say
//! nothing about the service that clients get.

use std::borrow::Cow;
use std::collections::HashSet;

use growler_checker::history::{Event, EventType, Operation};

use super::requests::Clients;

/// The clients and the periods for which requests may have gone to a node other than the leader. The default has none.
#[derive(Debug, Clone, Default)]
pub struct ExpectedRejections {
    pub(crate) clients: Clients,
    /// The periods, in ns since the run began, in which ordinary clients may not have found the new leader yet.
    pub(crate) failovers: Vec<(u64, u64)>,
}

impl ExpectedRejections {
    /// Whether a rejection of this event's request is expected, and so does not show that the request was invalid. That is true
    /// for clients that are pinned to one node, and for failures during a failover.
    pub(crate) fn covers(&self, event: &Event) -> bool {
        self.clients.is_deliberate(event)
            || (matches!(event.kind, EventType::Fail | EventType::Info)
                && self.failovers.iter().any(|(from, to)| (from..=to).contains(&&event.time)))
    }

    /// The slices of `events` that remain without the events of pinned clients and the failures during a failover. The
    /// invocations of those failures, found in `operations`, are also removed, because they would dilute the error rate.
    pub(crate) fn others<'e>(
        &self,
        events: &'e [Event],
        operations: &[Operation<'_>],
    ) -> impl Iterator<Item = &'e [Event]> {
        let covered = operations.iter().filter(|op| op.completion.is_some_and(|event| self.covers(event)));
        let invocations: HashSet<_> = covered.map(|op| op.invocation.index).collect();
        events.split(move |event| self.covers(event) || invocations.contains(&event.index))
    }

    /// The operations without those of the clients that are pinned to one node.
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
