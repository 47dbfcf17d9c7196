//! The scheduler's decisions, without processes.

mod checkpoints;
mod disks;
mod goals;
mod pairs;
mod simulation;

use std::time::Duration;

use rand::SeedableRng;
use serde_json::{Value, json};

use self::simulation::{Outcome, SECOND, Simulation, TICK};
use super::catalogue::SCENARIOS;
use super::condition::{Status, Successor, Wait};
use super::messages::{Observation, Served, nanoseconds};
use super::omission::Obstacle;
use super::roles::Roles;
use super::step::ScenarioOutcome::{Completed, Deadline, NotLeader, OutOfTime};
use super::step::{Scenario, Until};
use super::stored_plan::StoredPlan;
use super::view::View;

impl Outcome {
    fn completed<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Scenario> {
        self.scenarios.iter().filter(move |one| one.name == name && one.outcome == Some(Completed))
    }

    fn after_opening(&self) -> &[Scenario] {
        let has_opening = self.scenarios[0].name == "early-restart";
        &self.scenarios[usize::from(has_opening)..]
    }

    fn leader_at(&self, at_ns: u64) -> &String {
        self.leaders.range(..=at_ns).next_back().unwrap().1
    }

    fn obstacle(&self, name: &str) -> Option<&Obstacle> {
        self.omissions.iter().find(|one| one.goal == name).map(|one| &one.obstacle)
    }

    fn longest_fault(&self) -> Duration {
        Duration::from_nanos(self.faults.iter().map(|fault| fault.due()[1] - fault.due()[0]).max().unwrap())
    }

    fn count(&self, kind: &str) -> usize {
        self.faults.iter().filter(|fault| fault.fault == kind).count()
    }
}

#[test]
fn a_run_ends_after_two_rounds_and_a_seed_repeats_it() {
    let run = |seed| Simulation::new(3, seed).with_kinds("partition,kill,pause,clock").run();
    let outcome = run(1);
    for built_in in SCENARIOS {
        // One that only names a combination comes again among those.
        let is_combination = ["isolate", "rewind-isolated", "kill", "pause"]
            .map(|start| format!("{start}-leader"))
            .contains(&built_in.name.to_owned());
        assert_eq!(
            outcome.goal(built_in.name).reached,
            if is_combination { 1 } else { 2 },
            "{}",
            built_in.name
        );
    }
    assert!(
        outcome.omissions.iter().all(|one| one.obstacle == Obstacle::Kind("delay")),
        "{:?}",
        outcome.omissions
    );
    assert!(outcome.completed("random-chain").count() > 0);

    assert_eq!(outcome, run(1));
    assert_ne!(outcome.faults, run(2).faults);
}

#[test]
fn a_run_lasts_from_thirty_seconds_to_five_minutes_and_waits_for_its_minimums() {
    for (met_at, expected) in [(0, 30..60), (100, 100..110), (1_000, 290..301)] {
        let simulation = Simulation { minimums_met_at: met_at * SECOND, ..Simulation::new(1, 1) };
        let end = simulation.run().end.as_secs();
        assert!(expected.contains(&end), "{end} s, with the minimums met at {met_at} s");
    }
}

#[test]
fn the_node_that_lagged_is_elected() {
    for (nodes, seed) in [3, 5, 7].into_iter().flat_map(|nodes| (0..4).map(move |seed| (nodes, seed))) {
        let outcome = Simulation::new(nodes, seed).run();
        let runs: Vec<_> = outcome
            .completed("lagging-follower-leads")
            .chain(outcome.completed("deposed-leader-leads"))
            .collect();
        assert_eq!(runs.len(), 4);
        for run in runs {
            assert_eq!(outcome.leader_at(run.actual.unwrap()[1]), &run.steps[0].targets[0], "{run:?}");
        }
    }
}

#[test]
fn without_leads_each_node_is_tried_until_writes_stop() {
    assert_finds_leaders(Simulation::new(3, 1));
    assert_finds_leaders(Simulation { usurps: true, ..Simulation::new(3, 1) });
}

fn assert_finds_leaders(mut simulation: Simulation) {
    simulation.settings.reports_leaders = false;
    let outcome = simulation.run();

    assert!(outcome.scenarios.iter().any(|one| one.outcome == Some(NotLeader)));
    for name in ["isolate-leader", "pause-isolated-leader", "kill-leader", "pause-leader"] {
        let hits = outcome
            .completed(name)
            .filter(|run| *outcome.leader_at(run.actual.unwrap()[0]) == run.steps[0].targets[0]);
        assert!(hits.count() >= outcome.goal(name).needed as usize, "{name}");
    }
}

#[test]
fn a_slow_failover_is_learned_unless_the_file_bounds_it() {
    let mut simulation = Simulation { election: Some(30 * SECOND), ..Simulation::new(3, 1) };
    simulation.settings.recovery = 40 * SECOND;
    let learned = simulation.run();
    assert!(
        learned.after_opening()[..3].iter().all(|one| one.outcome == Some(Completed)),
        "{:?}",
        learned.scenarios
    );
    assert!(learned.end <= 300 * SECOND);

    simulation.settings.learns_failover = false;
    let bounded = simulation.run();
    let [began, ended] = bounded.after_opening()[0].steps[0].actual.unwrap();
    assert!((4_500..4_600).contains(&((ended - began) / 1_000_000)));
    assert!(matches!(bounded.obstacle("isolate-leader"), Some(Obstacle::Deadline(_))));
}

#[test]
fn without_a_failover_in_a_minute_only_the_rest_runs() {
    let outcome = Simulation { election: None, ..Simulation::new(3, 1) }.run();

    assert_eq!((outcome.after_opening()[0].outcome, outcome.longest_fault().as_secs()), (Some(Deadline), 60));
    assert_eq!(outcome.obstacle("kill-leader"), Some(&Obstacle::NoFailover));
    assert!(outcome.completed("full-restart").count() >= 2);
    assert!(outcome.count("pause") > 0 && outcome.end < 220 * SECOND, "{:?}", outcome.end);
}

#[test]
fn every_kind_gets_its_turn_within_a_given_time() {
    let kinds = "partition,kill,pause,clock,delay,power-loss";
    for election in [None, Some(SECOND), Some(30 * SECOND)] {
        for seconds in [9, 15, 30, 100] {
            let simulation = Simulation { election, ..Simulation::new(3, seconds.into()) };
            let outcome = simulation.with_kinds(kinds).with_time(seconds * SECOND).run();

            assert!(
                kinds.split(',').all(|kind| outcome.count(kind) > 0),
                "{seconds} s: {:?}",
                outcome.faults
            );
            assert!(outcome.faults.iter().all(|fault| fault.due()[1] < nanoseconds(seconds * SECOND)));
            assert_eq!(outcome.scenarios[0].name, "isolate-leader");
        }
    }
}

#[test]
fn external_nodes_get_only_short_named_faults_within_the_limit() {
    for (nodes, kinds) in
        [(3, "partition,kill,pause"), (5, "partition,kill,pause"), (3, "partition"), (3, "pause")]
    {
        let mut simulation = Simulation::new(nodes, 1).with_kinds(kinds).with_time(300 * SECOND);
        simulation.settings.is_external = true;
        simulation.settings.learns_failover = false;
        simulation.settings.request.can.most_away = nodes / 2;
        let outcome = simulation.run();

        assert!((1..=nodes / 2).contains(&outcome.most_out));
        assert!(outcome.longest_fault() <= 9 * SECOND / 2 + TICK);
        assert!(outcome.faults.iter().all(|fault| kinds.contains(&fault.fault)));
        assert!(matches!(
            outcome.obstacle("full-restart"),
            Some(Obstacle::MaxUnavailable | Obstacle::Kind("kill"))
        ));
    }
}

#[test]
fn a_limited_cluster_has_no_crash_beside_an_isolation() {
    let mut simulation = Simulation::new(3, 1).with_time(300 * SECOND);
    simulation.settings.request.can.most_away = 1;
    let outcome = simulation.run();

    assert!(outcome.count("kill") > 2 && outcome.completed("lagging-follower-leads").count() >= 2);
    for scenario in outcome.scenarios.iter().filter(|one| one.kinds().any(|kind| kind == "kill")) {
        assert_eq!(scenario.kinds().count(), 1, "{scenario:?}");
    }
}

#[test]
fn a_fault_without_effect_is_drawn_again_twice() {
    let outcome = Simulation { void_kind: "delay", ..Simulation::new(3, 1) }.with_kinds("kill,delay").run();
    let names: Vec<_> = outcome.after_opening()[..4].iter().map(|one| one.name.as_str()).collect();
    assert_eq!(names, ["random-delay", "uneven-links", "random-delay", "full-restart"]);
    assert_eq!(outcome.obstacle("delay"), Some(&Obstacle::NoEffect));
}

#[test]
fn a_cluster_that_does_not_recover_ends_the_run() {
    let outcome =
        Simulation { recovers: false, minimums_met_at: 1_000 * SECOND, ..Simulation::new(3, 1) }.run();
    assert!(outcome.end < 40 * SECOND);
}

#[test]
fn a_stop_heals_at_once_and_a_replay_waits_no_longer() {
    let mut simulation = Simulation { election: None, stopped_at: 5 * SECOND, ..Simulation::new(3, 1) };
    let outcome = simulation.run();
    assert_eq!(outcome.obstacle(&outcome.after_opening()[0].name), Some(&Obstacle::CutShort));

    let Outcome { scenarios, faults, end, .. } = outcome;
    assert_eq!((scenarios.last().unwrap().outcome, end.as_secs()), (Some(OutOfTime), 5));

    simulation.stopped_at = 400 * SECOND;
    simulation.settings.script =
        Some(StoredPlan { faults, scenarios, ..StoredPlan::default() }.repeatable().scenarios);
    assert!(simulation.run().longest_fault() < 6 * SECOND);
}

#[test]
fn a_replay_repeats_the_steps_at_the_pace_of_its_cluster() {
    let first = Simulation::new(3, 1).with_kinds("partition,kill,pause,clock").run();
    let stored = json!(StoredPlan {
        seed: 1,
        faults: first.faults,
        scenarios: first.scenarios.clone(),
        sites: first.sites,
        goals: first.goals,
        topology: first.topology,
    });
    let plan = serde_json::from_value::<StoredPlan>(stored).unwrap().repeatable();
    assert_eq!(plan.faults, []);

    let mut simulation = Simulation { election: Some(2 * SECOND), ..Simulation::new(3, 2) };
    for scenario in &plan.scenarios {
        scenario.possible_faults(&simulation.settings.request.nodes).unwrap();
    }
    simulation.settings.script = Some(plan.scenarios);
    let second = simulation.run();

    let steps = |all: &[Scenario]| Vec::from_iter(all.iter().map(Scenario::without_results));
    assert_eq!(steps(&second.scenarios), steps(&first.scenarios));
    assert!(second.omissions.is_empty() && second.end > first.end + 10 * SECOND);
}

#[test]
fn of_several_leaders_one_whose_partition_takes_writes_is_drawn() {
    let mut view = View::new(["n1", "n2", "n3"].map(str::to_owned).into());
    for (node, partition) in [("n1", "east/meta"), ("n2", "east/p0"), ("n3", "east/p1")] {
        view.observe(Observation::Leads { node: node.to_owned(), partitions: vec![partition.to_owned()] });
    }
    for partition in ["p0", "p1"] {
        view.observe(Observation::Served(write("n1", partition, Duration::ZERO)));
    }

    let mut rng = SeedableRng::seed_from_u64(1);
    let drawn = (0..20).map(|_| Roles::draw(&view, 0, &mut rng));
    let drawn: std::collections::BTreeSet<_> =
        drawn.map(|roles| roles.leader + " " + &roles.partition.unwrap()).collect();
    assert_eq!(Vec::from_iter(drawn), ["n2 east/p0", "n3 east/p1"]);
}

fn write(node: &str, partition: &str, invoked: Duration) -> Served {
    Served { node: Some(node.to_owned()), partition: Some(partition.to_owned()), is_write: true, invoked }
}

#[test]
fn a_failover_needs_a_new_write_of_its_partition_at_another_node() {
    use Successor::{Claims, Missing, Unknown};
    let at_once = SECOND + TICK;
    let later = 2 * SECOND;

    for (until, successor, served, expected) in [
        (Until::Failover, Claims, write("n2", "p0", at_once), Status::Met),
        (Until::Failover, Claims, write("n1", "p0", later), Status::Pending),
        (Until::Failover, Claims, write("n2", "p1", later), Status::Pending),
        (Until::Failover, Claims, write("n2", "p0", TICK), Status::Pending),
        (Until::Failover, Missing, write("n2", "p0", later), Status::Pending),
        (Until::FirstCommit, Missing, write("n2", "p0", later), Status::Met),
        (Until::FirstCommit, Missing, write("n2", "p0", at_once), Status::Pending),
        (Until::Failover, Unknown(SECOND), write("n2", "p0", later), Status::Met),
        (Until::Failover, Unknown(SECOND), write("n2", "p0", at_once), Status::Uninterrupted),
        (Until::Failover, Unknown(3 * SECOND), write("n2", "p0", at_once), Status::Pending),
    ] {
        let mut wait = Wait {
            until,
            since: SECOND,
            deadline: 5 * SECOND,
            out: vec!["n1".to_owned()],
            partition: Some("p0".to_owned()),
            awaited: Vec::new(),
            follows_long_lag: false,
            usual: TICK,
            writes: 0,
            first_write: None,
        };
        wait.observe(&served, served.invoked.max(at_once));
        assert_eq!(
            wait.status(later, successor, &View::default()),
            expected,
            "{until:?}, {successor:?}, {served:?}"
        );
    }
}

fn rejection(step: &Value) -> String {
    let written =
        json!({"name": "mine", "steps": [{"inject": "kill", "nodes": "leader", "hold": "1m30s"}, step]});
    match serde_json::from_value::<Scenario>(written) {
        Ok(scenario) => scenario.possible_faults(&["n1".to_owned()]).unwrap_err(),
        Err(error) => error.to_string(),
    }
}

#[test]
fn a_mistaken_step_is_rejected_with_its_remedy() {
    for (step, expected) in [
        (json!({"hold": 2}), "such as \"2s\""),
        (json!({"hold": "-2s"}), "not a duration"),
        (json!({"untill": "writes"}), "`until`"),
        (json!({"inject": "kill", "nodes": "primary"}), "`former-leader`"),
        (json!({"inject": "kill", "nodes": ["n9"]}), "step 2: there is no node `n9`"),
        (json!({"inject": "kill"}), "needs `nodes`"),
        (json!({"inject": "kill", "detail": {"crashpoint": {}}}), "or a `crash_point`"),
        (json!({"heal": "pause"}), "no active `pause`"),
        (json!({"inject": "kill", "nodes": []}), "is empty"),
        (json!({"deadline": "2s"}), "use `hold`"),
    ] {
        assert!(rejection(&step).contains(expected), "{step}: {}", rejection(&step));
    }
}
