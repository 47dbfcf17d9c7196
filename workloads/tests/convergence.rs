//! The eventual workloads and their checks, against simulated stores: no correct one is accused, and each planted bug is found.

mod run;
mod store;

use std::collections::BTreeSet;
use std::time::Duration;

use growler_checker::convergence::write_order::settled::Deployment;
use growler_checker::history::{Event, FINAL, History, Process};
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Budget, Validity};
use growler_workloads::external::ExternalWorkload;
use growler_workloads::workload::{Deadline, Mode, Shape};

use self::store::{Bug, Clock, Design};
use crate::oracle_scale::sample;

const CLOCKS: [Clock; 4] = [Clock::Wall, Clock::Lamport, Clock::Hybrid, Clock::Vector];

struct Tested {
    events: Vec<Event>,
    anomalies: BTreeSet<String>,
    undecided: Vec<String>,
}

fn test(design: Design, seed: u64) -> Tested {
    let mut shape = Shape {
        mode: Mode::Eventual,
        convergence: Deadline::unbounded(Duration::from_secs(60)),
        clocks_jump: true,
        seed,
        ..Shape::default()
    };
    (shape.terms.deployment, shape.terms.rules.ordered_writes) = (Deployment::OneHost, false);
    let workload = ExternalWorkload::new(if design.has_sets { "set" } else { "register" }, &shape).unwrap();
    let events = run::run(design, workload.generator(&["delete".to_owned()]), seed);

    let (mut anomalies, mut undecided) = (BTreeSet::new(), Vec::new());
    let history = History::new(&events).unwrap();
    for check in workload.checks("eventual") {
        let report = check.check(&history, &Budget::default(), &Interim::default());
        anomalies.extend(report.findings.iter().map(|finding| finding.name().to_owned()));
        undecided.extend(report.unknown.into_iter().filter(|_| report.valid == Validity::Unknown));
    }
    Tested { events, anomalies, undecided }
}

/// Asserts that every variant of a store passes: with each kind of clock, and with sets.
fn assert_correct(design: Design) {
    let variants = CLOCKS.map(|clock| Design { clock, ..design });
    for (seed, design) in variants.into_iter().chain([Design { has_sets: true, ..design }]).enumerate() {
        for seed in (0..sample(20)).map(|round| 5 * round + seed as u64) {
            let Tested { anomalies, undecided, .. } = test(design, seed);
            assert!(anomalies.is_empty(), "{design:?}, seed {seed}: {anomalies:?}");
            assert!(undecided.is_empty(), "{design:?}, seed {seed}: {undecided:?}");
        }
    }
}

#[test]
fn a_correct_store_passes_under_any_clock() {
    assert_correct(Design::USUAL);
    assert_correct(Design { nodes: 1, replicas: 1, ..Design::USUAL });
}

#[test]
fn slow_repair_is_not_accused() {
    assert_correct(Design { repair: Duration::from_secs(20), ..Design::USUAL });
}

#[test]
fn writes_that_land_twenty_seconds_after_their_timeout_are_not_accused() {
    assert_correct(Design { has_late_writes: true, ..Design::USUAL });
}

#[test]
fn a_node_that_restarts_without_its_state_and_its_clock_is_not_accused() {
    assert_correct(Design { loses_state: true, repair: Duration::from_secs(5), ..Design::USUAL });
}

#[test]
fn a_coordinator_that_is_no_replica_is_not_accused() {
    assert_correct(Design { nodes: 5, replicas: 3, ..Design::USUAL });
    assert_correct(Design { replicas: 2, repair: Duration::from_secs(5), ..Design::USUAL });
}

#[test]
fn each_planted_bug_is_found_under_any_clock() {
    for (bug, nodes, anomaly) in [
        (Bug::RepairStalls, 3, "diverged"),
        (Bug::PurgesTombstonesEarly, 3, "resurrected"),
        (Bug::DropsHints, 3, "diverged"),
        (Bug::IgnoresDeletes, 1, "resurrected"),
        (Bug::IgnoresOverwrites, 1, "lost-write"),
    ] {
        for (seed, clock) in CLOCKS.into_iter().enumerate() {
            let design = Design { bug: Some(bug), clock, nodes, replicas: nodes, ..Design::USUAL };
            let Tested { anomalies, .. } = test(design, seed as u64);
            assert!(anomalies.contains(anomaly), "{design:?}: {anomalies:?}");
        }
    }
}

#[test]
fn a_stalled_repair_is_proved_before_the_restart_that_revives_it() {
    let Tested { events, anomalies, .. } =
        test(Design { bug: Some(Bug::RepairStalls), has_sets: true, ..Design::USUAL }, 1);
    let first_final = events.iter().position(|event| event.via.as_deref() == Some(FINAL));
    let first_kill = events.iter().position(|event| event.process == Process::Nemesis && event.f == "kill");
    assert!(first_final.unwrap() < first_kill.unwrap());
    assert!(anomalies.contains("diverged"), "{anomalies:?}");
}
