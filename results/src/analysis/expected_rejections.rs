//! With `leader-only`: the operations whose failures say nothing about the service that clients get.

use std::borrow::Cow;
use std::ops::Range;

use growler_checker::history::{Event, EventType, Operation};

use super::availability::{disturbances, overlaps};
use crate::files::test_file::TestFile;
use crate::plan::PlanFile;

/// The requests that may have gone to a node that was not the leader. The default has none.
#[derive(Debug, Clone, Default)]
pub struct ExpectedRejections {
    deliberate_clients: Vec<Range<u64>>,
    session_step: u64,
    /// When ordinary clients may not have found a new leader yet.
    failovers: Vec<(u64, u64)>,
}

impl ExpectedRejections {
    /// Those of a recorded run.
    #[must_use]
    pub fn of(test: &TestFile, plan: &PlanFile) -> Self {
        let Some(pacing) = test.pacing.as_ref().filter(|pacing| !pacing.deliberate_clients.is_empty()) else {
            return Self::default();
        };
        Self {
            deliberate_clients: pacing.deliberate_clients.clone(),
            session_step: pacing.session_step.unwrap_or(0),
            failovers: disturbances(plan, &test.timings, u64::MAX),
        }
    }

    fn is_deliberate(&self, event: &Event) -> bool {
        let Some(client) = event.session() else { return false };
        let client = client.checked_rem(self.session_step).unwrap_or(client);
        self.deliberate_clients.iter().any(|clients| clients.contains(&client))
    }

    /// Whether a rejection here would not show that the request was invalid.
    pub(crate) fn covers(&self, event: &Event) -> bool {
        self.is_deliberate(event) || (event.kind != EventType::Invoke && overlaps(&self.failovers, event.time, event.time))
    }

    pub(crate) fn without_deliberate<'o, 'h>(&self, operations: &'o [Operation<'h>]) -> Cow<'o, [Operation<'h>]> {
        if self.deliberate_clients.is_empty() {
            return Cow::Borrowed(operations);
        }
        operations.iter().filter(|op| !self.is_deliberate(op.invocation)).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Number, Process};
    use serde_json::{Value, from_value, json};

    use super::*;

    #[test]
    fn a_worker_expects_a_rejection_only_during_a_failover() {
        let plan = from_value(json!({"faults": [{"fault": "kill", "actual": [10, 20], "outcome": "installed"}]})).unwrap();
        let pacing = json!({"deliberate_clients": [{"start": 5, "end": 8}], "session_step": 1000});
        let test = TestFile { pacing: from_value(pacing).unwrap(), ..TestFile::default() };

        for (client, time, is_expected) in [(0, 5, false), (0, 15, true), (5, 5, true), (2007, 5, true), (8, 25, false)] {
            let failure = Event::new(Process::Client(0), EventType::Fail, "write", Value::Null);
            let event = Event { client: Number::new(client), time, ..failure };
            assert_eq!(ExpectedRejections::of(&test, &plan).covers(&event), is_expected, "{client} at {time}");
            assert!(!ExpectedRejections::of(&TestFile::default(), &plan).covers(&event));
        }
    }
}
