//! What a run is held to beyond its promise, and what the checks are told of the system: [`Terms`].
//!
//! `growler test` and `growler check` share the rules by which terms follow from the target and the bounds, so that a
//! recorded run is judged again as it was judged at first: `check` finds both in `test.json`, and an option of its own
//! goes before.

use growler_checker::convergence::availability::Floor;
use growler_checker::promise::Terms;
use growler_results::test_file::TestFile;

use crate::spec::{Bounds, Endpoints, Target};

/// The terms of a run of this target.
pub(crate) fn terms(target: &Target, bounds: Bounds) -> Terms {
    let limits = target.limits();
    let share = bounds.min_availability.unwrap_or_default();
    let floor = Floor { share, after: limits.detection, nodes: limits.writable, writes_only: true };
    Terms { rules: target.promises(&[]).rules(), max_staleness: bounds.max_staleness, floor: Some(floor) }
}

/// The terms of a recorded run; nothing is known of a history that comes without one.
pub(crate) fn recorded_terms(test: Option<&TestFile>, bounds: Bounds) -> Terms {
    if let Some(test) = test {
        return terms(&Target::recorded(test), bounds.or_recorded(test));
    }
    // Of a cluster of which nothing is known, every side is held to the floor.
    let after = Target::Endpoints(Endpoints::default()).limits().detection;
    let floor = |share| Floor { share, after, nodes: 1, writes_only: true };
    let floor = bounds.min_availability.map(floor);
    Terms { max_staleness: bounds.max_staleness, floor, ..Terms::default() }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::json;

    use super::*;

    #[test]
    fn a_recorded_run_keeps_its_bounds_and_an_option_goes_before_them() {
        let options =
            json!({"store": "quorum", "set": {"w": "1"}, "max-staleness": "500ms", "min-availability": 0.9});
        let test = TestFile {
            options: options.as_object().cloned().unwrap_or_default(),
            nodes: ["n1", "n2", "n3", "n4", "n5"].map(str::to_owned).to_vec(),
            ..TestFile::default()
        };
        let terms = recorded_terms(Some(&test), Bounds::default());
        assert_eq!(terms.max_staleness, Some(Duration::from_millis(500)));
        let floor = terms.floor.expect("a floor");
        assert_eq!((floor.share, floor.nodes, floor.after), (0.9, 1, Duration::from_secs(2)));
        assert!(!terms.rules.ordered_writes);
        let mine = Bounds { max_staleness: Some(Duration::from_secs(3)), ..Bounds::default() };
        assert_eq!(recorded_terms(Some(&test), mine).max_staleness, Some(Duration::from_secs(3)));
    }
}
