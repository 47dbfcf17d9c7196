//! How far a plan moves clocks.

use std::time::Duration;

use growler_plan::{FaultEntry, Plan};
use serde_json::Value;

use crate::fault::properties::Property;

/// Faults that are this close may overlap in a run, since a heal can be late.
const LATE_NS: u64 = 500_000_000;

/// An upper bound on how far the plan's faults move any node's wall clock from the host's.
#[must_use]
pub fn largest_skew(plan: &Plan) -> Duration {
    let moves_clocks = |fault: &&FaultEntry| Property::MovesClocks.holds_for(&fault.fault);
    let mut faults: Vec<_> = plan.faults.iter().filter(moves_clocks).collect();
    faults.sort_by_key(|fault| fault.planned);
    let (mut largest, mut sum, mut end) = (0, 0_u64, 0);
    for fault in faults {
        // Offsets add up, and a clock keeps what it gained by drift until no fault holds it.
        let before = if fault.due()[0] <= end { sum } else { 0 };
        let healed = fault.due()[1].saturating_add(LATE_NS);
        sum = before.saturating_add(skew_ns(&fault.detail, healed.saturating_sub(fault.due()[0])));
        (largest, end) = (largest.max(sum), end.max(healed));
    }
    Duration::from_nanos(largest)
}

/// The most that one fault moves a clock in this time.
fn skew_ns(detail: &Value, lasts_ns: u64) -> u64 {
    let size = |value: &Value| value.as_i64().map_or(0, i64::unsigned_abs);
    let largest = |group: &str, field: &str| {
        let nodes = detail[group].as_object().into_iter().flatten();
        nodes.map(|(_, setting)| size(&setting[field])).max().unwrap_or(0)
    };
    let jump = largest("clocks", "offset_ns").max(size(&detail["offset_ns"]));
    let drift = largest("clocks", "drift_ppm").saturating_mul(lasts_ns.div_ceil(1_000_000));
    jump.saturating_add(drift).saturating_add(largest("strobes", "offset_ns"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn overlapping_faults_add_up_and_separate_ones_do_not() {
        let fault = |kind: &str, detail: Value, seconds: [u64; 2]| FaultEntry {
            fault: kind.to_owned(),
            detail,
            planned: Some(seconds.map(|second| second * 1_000_000_000)),
            ..FaultEntry::default()
        };
        let drift = json!({ "clocks": { "n1": { "offset_ns": 100_000_000, "drift_ppm": -20_000 } } });
        let skew = |seconds| {
            let region = fault("region-clock", json!({ "offset_ns": -300_000_000 }), seconds);
            largest_skew(&Plan { seed: 0, faults: vec![region, fault("clock", drift.clone(), [0, 2])] })
        };
        assert_eq!(skew([1, 3]), Duration::from_millis(450));
        assert_eq!(skew([5, 7]), Duration::from_millis(300));
        assert_eq!(largest_skew(&Plan::default()), Duration::ZERO);
    }
}
