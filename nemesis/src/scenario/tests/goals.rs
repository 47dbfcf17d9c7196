//! What a run pursues on each topology, and what it reports of that.

use std::collections::BTreeSet;
use std::time::Duration;

use super::simulation::{Outcome, SECOND, Simulation};
use crate::scenario::goals::record::GoalRecord;
use crate::scenario::omission::Obstacle;
use crate::scenario::step::Scenario;
use crate::scenario::step::ScenarioOutcome::{Completed, NotLeader};
use crate::scenario::topology::Topology;

impl Outcome {
    pub(super) fn goal(&self, name: &str) -> &GoalRecord {
        self.goals.iter().find(|goal| goal.name == name).unwrap_or_else(|| panic!("{name}: {:?}", self.goals))
    }

    fn named<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Scenario> {
        self.scenarios.iter().filter(move |one| one.name == name)
    }

    fn time_with(&self, kind: &str) -> Duration {
        let scenarios = self.scenarios.iter().filter(|one| one.kinds().any(|used| used == kind));
        scenarios.map(|one| length(one.actual)).sum()
    }
}

fn length(times: Option<[u64; 2]>) -> Duration {
    let [began, ended] = times.unwrap();
    Duration::from_nanos(ended - began)
}

fn with_default_faults(nodes: usize) -> Simulation {
    let mut simulation = Simulation::new(nodes, 1).with_kinds("partition,kill,pause,clock");
    simulation.settings.has_named_kinds = false;
    simulation
}

#[test]
fn a_default_run_meets_every_goal_and_then_ends() {
    let outcome = with_default_faults(3).run();

    assert_eq!(outcome.topology, Some(Topology::OneLeader));
    assert_eq!(outcome.omissions, []);
    assert!(outcome.goals.iter().all(|goal| goal.reached >= goal.needed), "{:?}", outcome.goals);
    assert!(outcome.goal("partition (bridge)").reached > 0 && outcome.count("delay") > 0);
    assert_eq!(outcome.scenarios[1].name, "skewed-clocks");
    assert!(outcome.end < 290 * SECOND, "{:?}", outcome.end);
}

#[test]
fn links_that_can_only_be_cut_get_no_delays() {
    let mut simulation = with_default_faults(3);
    assert!(simulation.run().count("delay") > 0);

    simulation.settings.can_delay_links = false;
    let outcome = simulation.run();
    assert_eq!(outcome.count("delay"), 0);
    assert!(outcome.count("partition") > 0);
}

#[test]
fn only_a_long_run_that_may_kill_all_nodes_opens_with_that() {
    let long = with_default_faults(3);
    let mut short = with_default_faults(3);
    short.settings.request.window[1] = 100_000_000_000;
    let mut limited = with_default_faults(3);
    limited.settings.request.can.most_away = 1;

    for (simulation, expected) in [(long, vec![0]), (short, vec![]), (limited, vec![])] {
        let outcome = simulation.run();
        let restarts = outcome.scenarios.iter().enumerate().filter(|(_, one)| one.name == "early-restart");
        assert_eq!(Vec::from_iter(restarts.map(|(index, _)| index)), expected);
        assert_eq!(outcome.obstacle("early-restart"), None);
    }
}

#[test]
fn the_topology_is_observed_with_one_search_at_most() {
    for (is_leaderless, reports_leaders, expected, wrong_guesses) in [
        (false, true, Topology::OneLeader, 0..1),
        (false, false, Topology::OneLeader, 1..200),
        (true, true, Topology::SeveralLeaders, 0..1),
        (true, false, Topology::NoSingleLeader, 3..4),
    ] {
        let mut simulation = Simulation { is_leaderless, ..with_default_faults(3) };
        simulation.settings.reports_leaders = reports_leaders;
        let outcome = simulation.run();

        let wrong = outcome.scenarios.iter().filter(|one| one.outcome == Some(NotLeader)).count();
        assert_eq!(outcome.topology, Some(expected));
        assert!(wrong_guesses.contains(&wrong), "{expected:?}: {wrong}");
        assert_eq!(outcome.omissions, [], "{expected:?}");
    }
}

#[test]
fn without_a_single_leader_each_node_is_held_in_turn_for_a_failover() {
    for reports_leaders in [true, false] {
        let mut simulation = Simulation { is_leaderless: true, ..with_default_faults(3) };
        simulation.settings.reports_leaders = reports_leaders;
        let outcome = simulation.run();

        let is_plain = |name: &str| {
            ["isolate-leader", "kill-leader", "pause-leader"].contains(&name) || name.ends_with("-each-node")
        };
        let runs =
            outcome.scenarios.iter().filter(|run| is_plain(&run.name) && run.outcome != Some(NotLeader));
        let first_steps = Vec::from_iter(runs.map(|run| &run.steps[0]));
        assert!(first_steps.iter().all(|step| length(step.actual) >= simulation.settings.failover));
        assert_eq!(BTreeSet::from_iter(first_steps.iter().flat_map(|step| &step.targets)).len(), 3);
    }
}

#[test]
fn a_follower_lags_once_for_twelve_thousand_writes_or_a_third_of_the_limit() {
    let whole = with_default_faults(3).run();
    assert_eq!(whole.named("long-lag").count(), 1);
    assert!((12_000..13_000).contains(&whole.longest_lag), "{}", whole.longest_lag);

    let short = Simulation::new(3, 1).with_kinds("partition").with_time(60 * SECOND).run();
    let lag = short.named("long-lag").next().unwrap();
    assert_eq!(length(lag.steps[1].actual).as_secs(), 20);
    assert_eq!(short.goal("long-lag").reached, 1);
}

#[test]
fn external_nodes_get_no_long_lag_and_no_delay() {
    let mut simulation = with_default_faults(3).with_time(300 * SECOND);
    simulation.settings.is_external = true;
    let outcome = simulation.run();

    assert_eq!(outcome.count("delay"), 0);
    for name in ["long-lag", "skewed-clocks", "away-during-deletes", "fail-mid-message"] {
        assert_eq!((outcome.named(name).count(), outcome.obstacle(name)), (0, Some(&Obstacle::External)));
    }
}

#[test]
fn a_goal_is_given_up_after_three_failures() {
    let mut simulation =
        Simulation { election: Some(30 * SECOND), ..Simulation::new(3, 1) }.with_kinds("pause");
    simulation.settings.learns_failover = false;
    let outcome = simulation.run();

    let goal = outcome.goal("pause-leader");
    assert_eq!((goal.reached, goal.failed, outcome.named("pause-leader").count()), (0, 3, 3));
    assert!(goal.why_not.as_ref().unwrap().contains("reached its deadline"));
}

#[test]
fn named_kinds_share_the_time() {
    let kinds = "partition,kill,stutter,membership";
    let outcome = Simulation::new(5, 1).with_kinds(kinds).with_time(240 * SECOND).run();

    for kind in kinds.split(',') {
        assert!(outcome.time_with(kind) >= 15 * SECOND, "{kind}: {:?}", outcome.time_with(kind));
    }
}

#[test]
fn members_leave_and_rejoin_and_often_beside_another_fault() {
    let outcome = Simulation::new(4, 1).with_kinds("kill,membership").run();
    let changes = Vec::from_iter(outcome.scenarios.iter().filter(|one| one.name.starts_with("membership-")));

    assert!(changes.len() >= 4 && changes.iter().all(|one| one.outcome == Some(Completed)));
    assert!(changes.iter().any(|one| one.kinds().count() == 2));
    for pair in changes.chunks_exact(2) {
        assert_eq!([pair[0].name.as_str(), pair[1].name.as_str()], ["membership-leave", "membership-rejoin"]);
        assert_eq!(pair[0].steps[0].targets, pair[1].steps[0].targets);
    }
}

#[test]
fn a_long_lag_is_due_when_only_its_time_is_left_in_a_run_that_is_not_short() {
    let open_ended = with_default_faults(3);
    let fixed = with_default_faults(3).with_time(300 * SECOND);
    let short = with_default_faults(3).with_time(60 * SECOND);

    for settings in [&open_ended.settings, &fixed.settings] {
        let is_due = |now, is_repeated| settings.is_lag_due(now * SECOND, settings.time_of_lags(is_repeated));
        assert_eq!(
            [is_due(120, true), is_due(130, true), is_due(180, false), is_due(190, false)],
            [false, true, false, true]
        );
    }
    assert!(!short.settings.is_lag_due(50 * SECOND, 20 * SECOND));
}
