//! Derives [`Terms`]: what the checks may assume about the system, and the bounds on staleness and availability that
//! apply besides the consistency model.
//!
//! `growler test` and `growler check` derive the terms from the target and the bounds by the same rules, so that a
//! recorded run gets the same verdict again. `check` reads both from `test.json`, and its own options take precedence.

use growler_checker::convergence::availability::Floor;
use growler_checker::durability::{Durability, FinalPhase};
use growler_checker::history::Rules;
use growler_checker::promise::{EVENTUAL, Terms};
use growler_checker::verdict::Check;
use growler_results::files::phase_kind::PhaseKind;
use growler_results::files::test_file::TestFile;

use crate::spec::{Arguments, Bounds, Endpoints, Target, TestSpec, duration, write_order};

/// The option that bounds how long the final reads may lag.
const RECOVERY: &str = "recovery";

/// The terms of a run.
pub(crate) fn terms(spec: &TestSpec) -> Terms {
    let bounds = Bounds { ordered_writes: spec.has_ordered_writes(), ..spec.options.bounds };
    Terms { deployment: spec.deployment, ..terms_of(&spec.target, &spec.promise, bounds) }
}

fn terms_of(target: &Target, promise: &str, bounds: Bounds) -> Terms {
    let known = target.promises(&[]).rules();
    let is_promised = known.ordered_writes && !EVENTUAL.contains(&promise);
    let rules = Rules { ordered_writes: bounds.ordered_writes || is_promised, ..known };

    let limits = target.limits();
    let share = bounds.min_availability.unwrap_or_default();
    let floor = Floor { share, after: limits.detection, nodes: limits.writable, writes_only: true };
    Terms { rules, max_staleness: bounds.max_staleness, floor: Some(floor), ..Terms::default() }
}

/// The terms for checking a recorded history against the consistency model `promise`. `is_named` means that the command line
/// named that model, so the run's assumption of ordered writes is not inherited. `test` is `None` for a history without a run.
pub(crate) fn recorded_terms(
    test: Option<&TestFile>,
    promise: &str,
    is_named: bool,
    bounds: Bounds,
) -> Terms {
    if let Some(test) = test {
        let mut bounds = bounds.or_recorded(test);
        bounds.ordered_writes |= !is_named && write_order::was_assumed(test);
        return Terms {
            deployment: test.deployment.unwrap_or_default(),
            ..terms_of(&Target::recorded(test), promise, bounds)
        };
    }

    // The cluster's quorum size is unknown, so `--min-availability` applies to every side of a partition, even a single node.
    let terms = terms_of(&Target::Endpoints(Endpoints::default()), promise, bounds);
    let floor = terms.floor.filter(|_| bounds.min_availability.is_some());
    Terms { floor: floor.map(|floor| Floor { nodes: 1, ..floor }), ..terms }
}

/// The check of a run's final reads, if it made any and its consistency model needs that check.
pub(crate) fn durability(test: &TestFile, model: &str, promise: &str) -> Option<Box<dyn Check>> {
    let phase = FinalPhase {
        from_ns: PhaseKind::final_reads_ns(&test.timings)?,
        wait: duration(test.options.get(RECOVERY)?.as_str()?).ok()?,
        is_bound: Arguments::recorded(test).is_ok_and(|given| given.has(RECOVERY)),
    };
    Some(Box::new(Durability::of(model, promise, phase)?))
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
        let terms = recorded_terms(Some(&test), "eventual", false, Bounds::default());
        assert_eq!(terms.max_staleness, Some(Duration::from_millis(500)));
        let floor = terms.floor.expect("a floor");
        assert_eq!((floor.share, floor.nodes, floor.after), (0.9, 1, Duration::from_secs(2)));
        assert!(!terms.rules.ordered_writes);
        let mine = Bounds { max_staleness: Some(Duration::from_secs(3)), ..Bounds::default() };
        let terms = recorded_terms(Some(&test), "eventual", false, mine);
        assert_eq!(terms.max_staleness, Some(Duration::from_secs(3)));
    }

    #[test]
    fn a_weak_model_assumes_ordered_writes_only_by_the_option_or_as_a_default_of_dynamodb() {
        for (given, is_ordered) in [
            ("--endpoint http://127.0.0.1:1 --workload session", true),
            ("--endpoint http://127.0.0.1:1 --workload session --promise eventual", false),
            ("--endpoint http://127.0.0.1:1 --promise sessions", false),
            ("--endpoint http://127.0.0.1:1 --promise causal --ordered-writes", true),
            ("--endpoint http://127.0.0.1:1 --workload index --promise dynamodb-region", true),
            ("--endpoint kv://127.0.0.1:1 --client true --workload set", false),
            ("--workload session", true),
            ("--promise eventual", false),
            ("--store quorum", false),
        ] {
            let spec = TestSpec::of(&Arguments::of(given).unwrap().options().unwrap()).unwrap();
            assert_eq!(terms(&spec).rules.ordered_writes, is_ordered, "{given}");
        }
    }

    #[test]
    fn a_recorded_run_keeps_its_order_of_writes_when_it_is_checked_or_replayed() {
        // The run's options and model; whether writes are ordered under that model, and under a named one.
        for (options, promise, own, named) in [
            (json!({"ordered-writes": true}), "eventual", true, true),
            (json!({"ordered-writes": false}), "eventual", false, false),
            (json!({"ordered-writes": false}), "dynamodb-region", true, false),
            (json!({}), "eventual", true, false),
            (json!({"store": "quorum"}), "eventual", false, false),
        ] {
            let test = json!({"command": ["test"], "options": options, "promise": promise});
            let test: TestFile = serde_json::from_value(test).unwrap();
            let is_ordered = |promise, is_named| {
                recorded_terms(Some(&test), promise, is_named, Bounds::default()).rules.ordered_writes
            };
            assert_eq!((is_ordered(promise, false), is_ordered("sessions", true)), (own, named), "{options}");

            let is_replayed = Arguments::recorded(&test).unwrap().has("ordered-writes");
            assert_eq!(is_replayed, own && promise == "eventual", "{options}");
        }
        assert!(!recorded_terms(None, "eventual", false, Bounds::default()).rules.ordered_writes);
    }
}
