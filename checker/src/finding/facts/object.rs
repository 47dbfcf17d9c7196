//! The facts of counters, sets, queues, locks and other objects that are not linearizable.

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::facts;

facts! {
    enum ObjectFacts {
        Placeholder {},
    }
}

impl ObjectFacts {
    pub(super) fn explain(&self, _text: &Narrator<'_, '_>, _anomaly: &Anomaly) -> String {
        String::new()
    }
}
