//! How far a plan moves clocks, and how a fault is kept within a limit.

use std::time::Duration;

use growler_plan::{FaultEntry, Plan};
use serde_json::{Value, json};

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

/// Scales a clock fault down, so that no two clocks differ by more than `limit`, the host's included. A drift has no bound while
/// the fault's length is unknown, so it becomes a jump.
pub fn limit_skew(fault: &mut FaultEntry, limit: Duration) {
    let limit_ns = limit.as_nanos() as f64;
    let detail = &mut fault.detail;
    for clock in settings(detail, "clocks") {
        let drift = clock["drift_ppm"].as_i64().unwrap_or(0);
        if clock["offset_ns"].as_i64().unwrap_or(0) == 0 {
            clock["offset_ns"] = json!(drift.signum() * limit_ns as i64);
        }
        clock["drift_ppm"] = json!(0);
    }

    // A strobe adds to its node's jump.
    let mut span_ns = 0.0;
    for group in ["clocks", "strobes"] {
        let offsets =
            Vec::from_iter(settings(detail, group).filter_map(|setting| setting["offset_ns"].as_f64()));
        span_ns += offsets.iter().copied().fold(0.0, f64::max) - offsets.iter().copied().fold(0.0, f64::min);
    }
    for group in ["clocks", "strobes"].into_iter().filter(|_| span_ns > limit_ns) {
        for setting in settings(detail, group) {
            let offset_ns = setting["offset_ns"].as_f64().unwrap_or(0.0);
            setting["offset_ns"] = json!((offset_ns * limit_ns / span_ns) as i64);
        }
    }
}

/// The nodes' entries in a field of a clock fault's detail.
fn settings<'d>(detail: &'d mut Value, group: &str) -> impl Iterator<Item = &'d mut Value> {
    let nodes = detail.get_mut(group).and_then(Value::as_object_mut).into_iter().flatten();
    nodes.map(|(_, setting)| setting).filter(|setting| setting.is_object())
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
    use super::*;

    #[test]
    fn no_two_clocks_differ_by_more_than_the_limit() {
        let clock =
            |offset_ns: i64, drift_ppm: i64| json!({ "offset_ns": offset_ns, "drift_ppm": drift_ppm });
        let strobe = |offset_ns: i64| json!({ "a": { "offset_ns": offset_ns, "period_ms": 10 } });
        for (drawn, limited) in [
            (json!({"clocks": {"a": clock(60, 0)}}), json!({"clocks": {"a": clock(60, 0)}})),
            (json!({"clocks": {"a": clock(-900, 7)}}), json!({"clocks": {"a": clock(-100, 0)}})),
            (
                json!({"clocks": {"a": clock(0, 7), "b": clock(0, -7)}}),
                json!({"clocks": {"a": clock(50, 0), "b": clock(-50, 0)}}),
            ),
            (
                json!({"clocks": {"a": clock(300, 0)}, "strobes": strobe(100)}),
                json!({"clocks": {"a": clock(75, 0)}, "strobes": strobe(25)}),
            ),
            (json!({"grudge": {"a": ["b"]}}), json!({"grudge": {"a": ["b"]}})),
        ] {
            let mut fault = FaultEntry { detail: drawn, ..FaultEntry::default() };
            limit_skew(&mut fault, Duration::from_nanos(100));
            assert_eq!(fault.detail, limited);
        }
    }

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
