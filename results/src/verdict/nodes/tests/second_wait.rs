//! Tests what a busy machine cannot excuse: missing data, and an outage that lasts although the nodes get CPU.

use super::story::Failure::{self, LostTable};
use super::story::{Story, busy};
use super::*;

/// `n1` fails for good during a fault, on a machine that is busy until `until`.
fn outage(failure: Failure, until: i64) -> Story {
    Story::new(Local).fault(40, Reach::Cluster).fails("n1", failure).with(busy(0, until))
}

/// Adds a second wait at 110 s with the probes of `probed`, in which a process waited for a core for `percent` of the time.
fn waited_again(story: Story, probed: &Story, percent: Option<u64>) -> Story {
    let (waited_ns, measured_ns) = percent.map_or((0, 0), |percent| (percent, 100));
    story.with(probed.round(Occasion::SecondWait, 110)).with(NodeEvent::CpuWait { waited_ns, measured_ns })
}

#[test]
fn load_never_explains_a_missing_table() {
    let story = outage(LostTable, 120);
    assert_eq!(story.outcome(), LATE);
    assert!(!story.judged().ends_in_doubt);
    assert_eq!(story.judged().service.doubt(Some(&LostTable.error())), None, "in the final reads");
}

#[test]
fn a_second_wait_accuses_only_nodes_that_get_cpu_and_still_do_not_serve() {
    let healthy = Story::new(Local);
    let failing = |failure| Story::new(Local).fails("n1", failure);
    for (case, failure, probed, percent, outcome) in [
        ("it gets CPU", Rejects, failing(Rejects), Some(10), LATE),
        ("it hangs with CPU", Hangs, failing(Hangs), Some(10), LATE),
        ("it is starved", Rejects, failing(Rejects), Some(60), "unknown"),
        ("it hangs while starved", Hangs, failing(Hangs), Some(60), "vacuous"),
        ("nothing was measured", Rejects, failing(Rejects), None, "unknown"),
        ("it comes up without its table", Hangs, failing(LostTable), Some(60), LATE),
        ("it serves", Rejects, healthy.clone(), Some(10), "unknown"),
        ("another node fails instead", Hangs, healthy.clone().fails("n2", Hangs), Some(10), "vacuous"),
    ] {
        let first = outage(failure, 120);
        assert!(first.judged().ends_in_doubt, "{case}");

        let story = waited_again(first, &probed, percent);
        assert_eq!(story.outcome(), outcome, "{case}");
        assert_eq!(story.results().note_texts().concat().contains("second wait"), outcome == LATE, "{case}");
        assert_eq!(story.results().reason_texts().concat().contains("was busy"), outcome != LATE, "{case}");
    }
}

#[test]
fn a_second_wait_on_a_machine_that_has_become_idle_needs_no_measurement() {
    let first = Story::new(Local).fails("n1", Rejects).with(busy(100, 105));
    assert_eq!(first.outcome(), "unknown");
    assert_eq!(waited_again(first.clone(), &first, None).outcome(), LATE);
}
