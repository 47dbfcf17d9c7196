//! Checks the responses to stream probes, for the reference model of DynamoDB.
//!
//! A *probe* is a few requests that test one property of a table's stream. No response depends on the items, so the model needs
//! no state for them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Database, Verdict, check_validity};
use crate::api::mismatch::{Aspect, Difference, Kind};
use crate::api::request::{Request, StreamQuestion};
use crate::api::response::{Delivery, Response};

impl Database {
    pub(super) fn probe_stream(
        &self,
        request: &Arc<Request>,
        question: StreamQuestion,
        response: &Response,
    ) -> Verdict {
        let difference = match question {
            StreamQuestion::EventIds => {
                Difference::between(Aspect::SharedEventId, &false, &share_an_id(&response.records))
            }
            StreamQuestion::EnabledAgain => {
                Difference::between(Aspect::OldRecords, &false, &!response.records.is_empty())
            }
            StreamQuestion::UnknownShard | StreamQuestion::NoSequenceNumber(_) => None,
        };

        let wrong_content = difference.map(|difference| (Kind::WrongStreamContent, difference));
        let defect =
            wrong_content.or_else(|| check_validity(&self.validate(request), response.error(), false));
        defect.map_or(Verdict::Agrees, |defect| Verdict::Mismatch(self.mismatch(request, defect)))
    }
}

/// Whether two different records have the same `eventID`, or both lack one. A record that was delivered twice counts once.
fn share_an_id(records: &[Delivery]) -> bool {
    let mut positions: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for record in records {
        positions.entry(&record.event_id).or_default().insert((&record.shard, &record.sequence_number));
    }
    positions.values().any(|positions| positions.len() > 1)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::api::request::{Call, IteratorType, StreamProbe};

    fn defect(question: StreamQuestion, response: Value) -> Option<&'static str> {
        let request = Arc::new(Call::ProbeStream(StreamProbe { table: "t".into(), question }).into());
        match Database::default().probe_stream(&request, question, &serde_json::from_value(response).unwrap())
        {
            Verdict::Mismatch(mismatch) => Some(mismatch.kind.name()),
            _ => None,
        }
    }

    #[test]
    fn each_probe_accepts_only_the_response_of_dynamodb() {
        use StreamQuestion::{EnabledAgain, EventIds, NoSequenceNumber, UnknownShard};
        let record = |number: &str, id: &str| json!({"Shard": "s", "SequenceNumber": number, "EventId": id});
        let at = NoSequenceNumber(IteratorType::AtSequenceNumber);

        for (question, response, expected) in [
            (EventIds, json!({"Records": [record("1", "a"), record("2", "b")]}), None),
            (EventIds, json!({"Records": [record("1", "a"), record("1", "a")]}), None),
            (
                EventIds,
                json!({"Records": [record("1", "a"), record("2", "a")]}),
                Some("wrong-stream-content"),
            ),
            (EnabledAgain, json!({"Records": []}), None),
            (EnabledAgain, json!({"Records": [record("1", "a")]}), Some("wrong-stream-content")),
            (EnabledAgain, json!({"Error": "ValidationException"}), Some("valid-request-rejected")),
            (UnknownShard, json!({"Error": "ResourceNotFoundException"}), None),
            (UnknownShard, json!({}), Some("invalid-request-accepted")),
            (at, json!({"Error": "ValidationException"}), None),
            (at, json!({}), Some("invalid-request-accepted")),
        ] {
            assert_eq!(defect(question, response.clone()), expected, "{question:?}: {response}");
        }
    }
}
