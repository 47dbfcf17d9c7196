//! Results of the checks that look at the run instead of its history: recovery, crashes, placement and objectives.

use growler_checker::verdict::{Anomaly, CheckResult, Validity};

pub(crate) fn anomaly(kind: &str, explanation: String) -> Anomaly {
    Anomaly { explanation, ..Anomaly::claim(kind, &[]) }
}

pub(crate) fn accident_check(anomalies: Vec<Anomaly>) -> CheckResult {
    let valid = if anomalies.is_empty() { Validity::Valid } else { Validity::Invalid };
    CheckResult { valid, anomalies, ..CheckResult::valid() }
}
