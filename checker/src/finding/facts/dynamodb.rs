//! The facts of responses, pagination, indexes, streams and TTL.

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::facts;

facts! {
    enum DynamodbFacts {
        Placeholder {},
    }
}

impl DynamodbFacts {
    pub(super) fn explain(&self, _text: &Narrator<'_, '_>, _anomaly: &Anomaly) -> String {
        String::new()
    }
}
