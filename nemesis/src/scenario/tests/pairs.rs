//! The scenarios that are generated from their parts.

use std::collections::BTreeSet;

use super::simulation::{Outcome, SECOND, Simulation};
use crate::scenario::catalogue::SCENARIOS;
use crate::scenario::step::{Scenario, Step};

fn with_every_part(seed: u64) -> Simulation {
    let mut simulation = Simulation::new(3, seed).with_kinds("partition,kill,pause,clock,power-loss");
    simulation.settings.has_named_kinds = false;
    simulation.settings.has_maintenance = true;
    simulation
}

fn steps_of(scenario: &Scenario) -> String {
    Vec::from_iter(scenario.steps.iter().map(Step::to_string)).join("; ")
}

/// The disruption, target and background of each scenario, from the faults that the cluster got.
fn injected_parts(outcome: &Outcome) -> BTreeSet<[String; 3]> {
    let mut parts = BTreeSet::new();
    for scenario in &outcome.scenarios {
        let [began, ended] = scenario.actual.unwrap();
        let faults =
            Vec::from_iter(outcome.faults.iter().filter(|fault| (began..ended).contains(&fault.due()[0])));
        let is_disruption = |kind: &str| ["partition", "pause", "kill", "power-loss"].contains(&kind);
        let Some(step) = scenario.steps.iter().find(|step| step.inject.as_deref().is_some_and(is_disruption))
        else {
            continue;
        };
        let target = step.to_string().split(' ').nth(1).unwrap_or_default().to_owned();
        let offset = faults
            .iter()
            .find_map(|fault| fault.detail["clocks"][step.targets.first()?]["offset_ns"].as_i64());
        let background = match offset {
            Some(offset) => {
                if offset < 0 {
                    "behind"
                } else {
                    "ahead"
                }
            }
            None if faults.iter().any(|fault| fault.fault == "delay") => "slow",
            None if step.maintain => "maintenance",
            None => "nothing",
        };
        parts.insert([step.inject.clone().unwrap(), target, background.to_owned()]);
    }
    parts
}

#[test]
fn a_default_run_covers_every_pair_with_one_leader_and_with_none() {
    for (is_leaderless, seed) in
        [false, true].into_iter().flat_map(|one| (1..=3).map(move |seed| (one, seed)))
    {
        let mut simulation = Simulation { is_leaderless, ..with_every_part(seed) };
        simulation.settings.reports_leaders = !is_leaderless;
        let outcome = simulation.run();

        let pairs = Vec::from_iter(
            outcome.goals.iter().filter(|goal| goal.name.contains(" with ") || goal.name.contains(" on ")),
        );
        assert_eq!(pairs.len(), 4 * 4 + 4 * 5 + 4 * 5);
        assert!(pairs.iter().all(|goal| goal.reached > 0), "{is_leaderless}, {seed}: {pairs:?}");

        // The goals' own count is checked against the faults.
        let parts = injected_parts(&outcome);
        let has = |wanted: [&str; 3]| {
            parts
                .iter()
                .any(|one| one.iter().zip(wanted).all(|(part, wanted)| wanted.is_empty() || part == wanted))
        };
        let hits = |disruption: &str, background: &str| {
            let has_role = |role| has([disruption, role, background]);
            let (leader, follower) = (has_role("leader"), has_role("follower"));
            let has_roles = if is_leaderless { leader || follower } else { leader && follower };
            has_roles && ["all", "n1", "n2", "n3"].into_iter().all(has_role)
        };
        for background in ["nothing", "behind", "ahead", "slow", "maintenance"] {
            assert!(hits("", background), "{background}");
            for disruption in ["partition", "pause", "kill", "power-loss"] {
                assert!(
                    has([disruption, "", background]) && hits(disruption, ""),
                    "{disruption}, {background}"
                );
            }
        }
        assert!(["n1", "n2", "n3"].iter().all(|node| has(["partition", node, "behind"])));
    }
}

#[test]
fn the_first_round_precedes_the_pairs_however_long_it_takes() {
    for election in [SECOND, 5 * SECOND / 2] {
        let outcome = Simulation { election: Some(election), ..with_every_part(1) }.run();
        let before_pairs = outcome.scenarios.iter().take_while(|one| !one.name.contains('+'));
        let names = BTreeSet::from_iter(before_pairs.map(|one| one.name.as_str()));
        assert!(SCENARIOS.iter().all(|one| names.contains(one.name)), "{election:?}: {names:?}");
    }
}

#[test]
fn a_node_restarts_while_its_clock_is_wrong() {
    let outcome = with_every_part(1).run();
    let is_wanted = |one: &&Scenario| one.name.starts_with("kill-") && one.name.ends_with("+clock-behind");
    let steps = steps_of(outcome.scenarios.iter().find(is_wanted).unwrap());
    assert!(steps.starts_with("kill ") && steps.contains("; clock "), "{steps}");
    assert!(steps.ends_with("heal kill; wait until serving and hold 500ms"), "{steps}");
}

#[test]
fn a_named_scenario_gets_a_background_in_its_second_round() {
    let outcome = with_every_part(1).run();
    let has_background = |scenario: &Scenario| {
        scenario.kinds().any(|kind| ["clock", "delay"].contains(&kind))
            || scenario.steps.iter().any(|step| step.maintain)
    };
    for name in ["pause-isolated-leader", "old-leader-returns", "lagging-follower-leads"] {
        assert_eq!(Vec::from_iter(outcome.completed(name).map(has_background)), [false, true], "{name}");
    }
}

#[test]
fn external_nodes_and_brief_runs_get_no_combination() {
    for is_external in [true, false] {
        let mut simulation = with_every_part(1).with_time(300 * SECOND);
        (simulation.settings.is_external, simulation.settings.is_brief) = (is_external, !is_external);
        for scenario in simulation.run().scenarios {
            let is_generated = ["-follower", "-each-node", "-all", "-store", "-tail"]
                .iter()
                .any(|end| scenario.name.ends_with(end));
            let is_random = scenario.name.starts_with("random-");
            assert!(is_random || !(is_generated || scenario.name.contains('+')), "{}", scenario.name);
        }
    }
}

#[test]
fn a_brief_run_repeats_only_the_scenarios_whose_second_round_differs() {
    let mut simulation = Simulation::new(3, 1).with_kinds("partition,kill,pause,clock");
    (simulation.settings.is_brief, simulation.settings.earliest_end) = (true, Some(SECOND));
    let outcome = simulation.run();

    for one in SCENARIOS.iter().filter(|one| one.is_main()) {
        let varies = ["old-leader-returns", "lagging-follower-leads"].contains(&one.name);
        assert_eq!(outcome.completed(one.name).count(), 1 + usize::from(varies), "{}", one.name);
    }
}

#[test]
fn an_optional_kind_without_effect_is_dropped() {
    for kind in ["clock", "power-loss"] {
        let mut simulation = Simulation { void_kind: kind, ..with_every_part(1) };
        simulation.settings.optional_kinds = vec![kind.to_owned()];
        let outcome = simulation.run();

        let tries = outcome.scenarios.iter().filter(|one| one.kinds().any(|used| used == kind));
        assert!(tries.count() <= 3, "{kind}");
        assert!(outcome.goal("kill on follower").reached > 0 && outcome.goal("full-restart").reached > 0);
    }
}
