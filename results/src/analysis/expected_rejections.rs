//! Derives the rejections that a run with `leader-only` expects from its clients and its faults.

use growler_plan::Plan;

use super::availability::disturbances;
use crate::files::recording::clients_of;
use crate::files::test_file::TestFile;
use crate::history::expected_rejections::ExpectedRejections;

impl ExpectedRejections {
    /// The rejections that a recorded run expects: those of clients that it deliberately pinned to one node, and any during a
    /// fault or the recovery from it. There are none if it pinned no clients.
    #[must_use]
    pub fn of(test: &TestFile, plan: &Plan) -> Self {
        let clients = clients_of(Some(test));
        if clients.deliberate.is_empty() {
            return Self::default();
        }
        Self { clients, failovers: disturbances(plan, &test.timings, u64::MAX) }
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Event, EventType, Number, Process, pair};
    use serde_json::{Value, from_value, json};

    use super::*;
    use crate::history::requests::Requests;

    #[test]
    fn a_deliberate_attempt_is_neither_a_request_nor_an_outage() {
        let pacing = json!({"deliberate_clients": [{"start": 5, "end": 8}]});
        let test = TestFile { pacing: from_value(pacing).unwrap(), ..TestFile::default() };
        let events =
            [0, 5].map(|client| Event::new(Process::Client(client), EventType::Invoke, "write", Value::Null));
        let operations = pair(&events).unwrap();

        assert_eq!(Requests::of(&operations, clients_of(Some(&test))).count(), 1);
        assert_eq!(ExpectedRejections::of(&test, &Plan::default()).without_deliberate(&operations).len(), 1);
    }

    #[test]
    fn an_expected_rejection_takes_its_invocation_along() {
        let kinds = [EventType::Invoke, EventType::Fail, EventType::Invoke, EventType::Fail];
        let event = |(index, kind)| Event {
            index,
            time: index,
            ..Event::new(Process::Client(0), kind, "write", Value::Null)
        };
        let events: Vec<_> = (0..).zip(kinds).map(event).collect();
        let operations = pair(&events).unwrap();

        let expected = ExpectedRejections { failovers: vec![(1, 2)], ..ExpectedRejections::default() };
        let left: Vec<_> = expected.others(&events, &operations).flatten().map(|event| event.index).collect();
        assert_eq!(left, [2, 3]);
    }

    #[test]
    fn a_worker_expects_a_rejection_only_during_a_failover() {
        let plan =
            from_value(json!({"faults": [{"fault": "kill", "actual": [10, 20], "outcome": "installed"}]}))
                .unwrap();
        let pacing = json!({"deliberate_clients": [{"start": 5, "end": 8}], "session_step": 1000});
        let test = TestFile { pacing: from_value(pacing).unwrap(), ..TestFile::default() };

        for (client, time, is_expected) in
            [(0, 5, false), (0, 15, true), (5, 5, true), (2007, 5, true), (8, 25, false)]
        {
            let failure = Event::new(Process::Client(0), EventType::Fail, "write", Value::Null);
            let event = Event { client: Number::new(client), time, ..failure };
            assert_eq!(
                ExpectedRejections::of(&test, &plan).covers(&event),
                is_expected,
                "{client} at {time}"
            );
            assert!(!ExpectedRejections::of(&TestFile::default(), &plan).covers(&event));
        }
    }
}
