//! The facts of causes that the API calls reveal.

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::facts;

facts! {
    enum DiagnosisFacts {
        Placeholder {},
    }
}

impl DiagnosisFacts {
    pub(super) fn explain(&self, _text: &Narrator<'_, '_>, _anomaly: &Anomaly) -> String {
        String::new()
    }
}
