//! The facts of global tables and restores.

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::facts;

facts! {
    enum CopyFacts {
        Placeholder {},
    }
}

impl CopyFacts {
    pub(super) fn explain(&self, _text: &Narrator<'_, '_>, _anomaly: &Anomaly) -> String {
        String::new()
    }
}
