//! Plans with more pauses of the leader.

use growler_nemesis::planner::{Capabilities, PlanRequest};
use growler_plan::{FaultEntry, Plan};

fn request(seed: u64, seconds: u64, roles: bool) -> PlanRequest {
    PlanRequest {
        seed,
        kinds: ["partition", "kill", "pause"].map(String::from).to_vec(),
        nodes: ["n1", "n2", "n3"].map(String::from).to_vec(),
        window: [0, seconds * 1_000_000_000],
        min_window_ns: 4_500_000_000,
        cover: 0.4,
        can: Capabilities { roles, peer_links: true, most_away: usize::MAX },
        custom: Vec::new(),
        zones: Vec::new(),
    }
}

/// How many pauses of the leader overlap no other fault.
fn lone_pauses(plan: &Plan) -> usize {
    let overlapping = |one: &FaultEntry| {
        plan.faults.iter().filter(|f| f.due()[0] < one.due()[1] && one.due()[0] < f.due()[1]).count()
    };
    plan.faults
        .iter()
        .filter(|f| f.fault == "pause" && f.detail["role"] == "leader" && overlapping(f) == 1)
        .count()
}

#[test]
fn two_minutes_pause_the_leader_several_times_and_keep_every_kind() {
    let (mut before, mut after) = (0, 0);
    for seed in 0..100 {
        let request = request(seed, 118, true);
        let random = request.random_plan().unwrap();
        let plan = request.with_leader_pauses(random.clone());
        assert!(request.kinds.iter().all(|kind| plan.faults.iter().any(|f| f.fault == *kind)), "{seed}");
        let kills_all =
            |plan: &Plan| plan.faults.iter().any(|f| f.fault == "kill" && f.detail["shape"] == "all");
        assert_eq!(kills_all(&plan), kills_all(&random), "{seed}");
        assert!(plan.faults.is_sorted_by_key(|fault| fault.planned), "{seed}");
        (before, after) = (before + lone_pauses(&random), after + lone_pauses(&plan));
    }
    assert!(before < 100 && after > 350, "{before} {after}");
}

#[test]
fn short_plans_and_clusters_without_a_known_leader_stay_as_they_are() {
    for request in [request(1, 28, true), request(1, 118, false)] {
        let random = request.random_plan().unwrap();
        assert_eq!(request.with_leader_pauses(random.clone()), random);
    }
}
