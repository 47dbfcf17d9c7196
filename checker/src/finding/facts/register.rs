//! The facts of registers that are not linearizable.

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::facts;

facts! {
    enum RegisterFacts {
        Placeholder {},
    }
}

impl RegisterFacts {
    pub(super) fn explain(&self, _text: &Narrator<'_, '_>, _anomaly: &Anomaly) -> String {
        String::new()
    }
}
