//! When checkpoints follow the scenarios.

use std::time::Duration;

use super::simulation::{Outcome, SECOND, Simulation};
use crate::scenario::messages::nanoseconds;

fn run(repair: Duration) -> Outcome {
    let outcome = Simulation { repair, ..Simulation::new(3, 1).with_time(300 * SECOND) }.run();
    for began in &outcome.checkpoints {
        let (from, until) = (nanoseconds(*began), nanoseconds(*began + repair));
        let overlaps = outcome.faults.iter().find(|fault| fault.due()[0] < until && fault.due()[1] > from);
        assert_eq!(overlaps, None, "during the checkpoint at {began:?}");
    }
    outcome
}

#[test]
fn a_store_that_repairs_at_once_has_a_checkpoint_after_nearly_every_scenario() {
    let outcome = run(SECOND / 10);
    assert!(outcome.scenarios.len() > 20);
    assert!(outcome.checkpoints.len() + 2 >= outcome.scenarios.len(), "{:?}", outcome.checkpoints);
}

#[test]
fn checkpoints_take_about_a_fifth_of_the_run_if_repair_is_slow_and_their_pauses_prolong_it() {
    let outcome = run(20 * SECOND);
    let waited = 20 * SECOND * outcome.checkpoints.len() as u32;
    assert!((0.15..0.27).contains(&waited.div_duration_f64(outcome.end)), "{:?}", outcome.checkpoints);
    assert!(outcome.end > 290 * SECOND + waited, "{:?}", outcome.end);
}

#[test]
fn a_cluster_that_does_not_recover_has_no_checkpoint() {
    assert_eq!(Simulation { recovers: false, ..Simulation::new(3, 1) }.run().checkpoints, []);
}
