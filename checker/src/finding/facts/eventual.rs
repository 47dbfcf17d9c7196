//! The facts of eventual consistency, sessions, staleness and availability.

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::facts;

facts! {
    enum EventualFacts {
        Placeholder {},
    }
}

impl EventualFacts {
    pub(super) fn explain(&self, _text: &Narrator<'_, '_>, _anomaly: &Anomaly) -> String {
        String::new()
    }
}
