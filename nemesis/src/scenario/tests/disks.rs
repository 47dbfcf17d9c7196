//! Crash points and corruption in the scheduler's decisions.

use growler_plan::site::{DiskCall, Site};
use growler_plan::{CrashAim, FaultEntry};
use serde_json::json;

use super::simulation::{Outcome, SECOND, Simulation};
use crate::scenario::activity::Activity;
use crate::scenario::crash_sites::CrashSites;
use crate::scenario::omission::Obstacle;
use crate::scenario::step::ScenarioOutcome::{Completed, MaxUnavailable};
use crate::scenario::step::Step;
use crate::scenario::stored_plan::StoredPlan;

fn with_disks(nodes: usize, kinds: &str) -> Simulation {
    let sites = [
        (DiskCall::Write, "log", Activity::Service),
        (DiskCall::Sync, "log", Activity::Service),
        (DiskCall::Rename, "snapshot", Activity::Service),
        (DiskCall::Unlink, "rare", Activity::Service),
        (DiskCall::Truncate, "log", Activity::Start),
        (DiskCall::Create, "config", Activity::FirstStart),
    ];
    let sites = sites.map(|(call, path, activity)| (Site::new(call, path), activity));
    Simulation { sites: sites.into(), ..Simulation::new(nodes, 1).with_kinds(kinds) }
}

fn crashes(outcome: &Outcome) -> Vec<&FaultEntry> {
    outcome.faults.iter().filter(|fault| !fault.detail["crash_point"].is_null()).collect()
}

fn points(outcome: &Outcome) -> Vec<String> {
    let fields = |fault: &FaultEntry| {
        ["moment", "call", "path"].map(|field| fault.detail["crash_point"][field].clone())
    };
    crashes(outcome)
        .into_iter()
        .map(|fault| fields(fault).map(|field| field.as_str().unwrap().to_owned()).join(" "))
        .collect()
}

#[test]
fn the_least_tried_site_is_struck_first_and_then_at_its_other_moment() {
    // A longer run would open with a restart, and then expect every site in a start too.
    let outcome = with_disks(1, "kill,power-loss").with_time(100 * SECOND).run();
    let points = points(&outcome);
    assert_eq!(
        points[..4],
        ["before rename snapshot", "before sync log", "before unlink rare", "before write log"]
    );
    let position = |wanted: &str| points.iter().position(|point| point == wanted).unwrap();
    assert!(position("before truncate log") < position("after rename snapshot"), "{points:?}");
    assert_eq!(crashes(&outcome)[position("before truncate log")].detail["scenario"], "crash-in-recovery");

    for tally in &outcome.sites {
        let found = (tally.under_load, tally.strikes > 0, tally.not_reached > 0);
        let expected = match tally.site.path.as_str() {
            "config" => (false, false, false),
            "rare" => (true, false, true),
            _ => (true, true, false),
        };
        assert_eq!(found, expected, "{tally:?}");
    }
}

#[test]
fn many_syncs_of_a_start_do_not_keep_its_other_calls_waiting() {
    let syncs = ('g'..='z').map(|name| Site::new(DiskCall::Sync, &name.to_string()));
    let sites = syncs
        .chain([DiskCall::Truncate, DiskCall::Create].map(|call| Site::new(call, "lock")))
        .map(|site| (site, Activity::Start));
    let simulation = Simulation { sites: sites.collect(), ..with_disks(1, "kill,power-loss") };

    let points = points(&simulation.with_time(100 * SECOND).run());
    let calls = Vec::from_iter(points[..4].iter().filter_map(|point| point.split(' ').nth(1)));
    assert_eq!(calls, ["sync", "create", "truncate", "sync"]);
}

#[test]
fn many_crashes_have_a_point_and_some_take_all_nodes() {
    for kinds in ["partition,kill,pause,clock,power-loss", "power-loss"] {
        let outcome = with_disks(3, kinds).run();
        let crashes = crashes(&outcome);

        assert!(3 * crashes.len() > outcome.count("kill") + outcome.count("power-loss"), "{kinds}");
        assert!([1, 3].iter().all(|count| crashes.iter().any(|fault| fault.targets.len() == *count)));
        assert!(crashes.iter().all(|fault| kinds.contains(&fault.fault)));
    }
    assert_eq!(crashes(&with_disks(3, "partition,pause").run()), [] as [&FaultEntry; 0]);
}

#[test]
fn crashes_stay_within_max_unavailable() {
    for (nodes, most) in [(3, 1), (5, 1), (5, 2)] {
        let mut simulation = with_disks(nodes, "kill").with_time(200 * SECOND);
        simulation.settings.request.can.most_away = most;
        let outcome = simulation.run();

        assert_eq!(crashes(&outcome).iter().map(|fault| fault.targets.len()).max(), Some(most));
        assert!(outcome.most_out <= most && outcome.completed("crash-in-recovery").count() > 0);
        assert!(outcome.scenarios.iter().all(|one| one.outcome != Some(MaxUnavailable)), "{nodes}, {most}");
    }
}

#[test]
fn a_run_goes_on_until_every_site_is_tried() {
    let mut simulation = with_disks(1, "kill");
    let names = ('g'..='k').flat_map(|first| ('g'..='z').map(move |second| format!("{first}{second}")));
    simulation.sites.extend(names.map(|name| (Site::new(DiskCall::Write, &name), Activity::Service)));
    let outcome = simulation.run();

    let tried = outcome.sites.iter().filter(|tally| tally.strikes + tally.not_reached > 0);
    assert_eq!(tried.count(), outcome.sites.len() - 1);
    assert!(outcome.end > 35 * SECOND && outcome.end < 290 * SECOND, "{:?}", outcome.end);
}

#[test]
fn a_short_run_and_a_store_that_writes_only_when_it_starts_have_crash_points() {
    // Slow elections use up each kind's time.
    let short =
        Simulation { election: Some(5 * SECOND), ..with_disks(3, "partition,kill,pause,clock,power-loss") };
    let short = short.with_time(18 * SECOND).run();
    assert_eq!(points(&short), ["before rename snapshot"]);

    let mut simulation = with_disks(3, "kill");
    simulation.sites.retain(|(_, activity)| *activity != Activity::Service);
    let outcome = simulation.run();
    assert!(points(&outcome)[0] == "before truncate log" && outcome.end < 100 * SECOND);
}

#[test]
fn one_wait_in_vain_gives_up_on_all_sites_that_did_not_recur() {
    let mut sites = CrashSites::default();
    let [one, two, log] = ["one", "two", "log"].map(|path| Site::new(DiskCall::Rename, path));
    for (site, second) in [(&one, 1), (&two, 1), (&log, 9)] {
        for earlier in [SECOND / 2, SECOND / 4, std::time::Duration::ZERO] {
            sites.note_use(site, &"n1".to_owned(), Activity::Service, second * SECOND - earlier);
        }
    }
    let missed = CrashAim { point: one.point(0), reached_by: None, wait: Some(3 * SECOND) };
    sites.note_crash(&missed, Some(Activity::Service), 10 * SECOND);

    assert!(!sites.is_expected(&two, Activity::Service));
    assert_eq!(sites.spared(), [&log]);
}

#[test]
fn a_crash_repeats_the_activity_that_makes_its_call() {
    for (activity, name, expected) in [
        (Activity::Maintenance, "crash-at-disk-call", "wait with maintenance; kill at rename epoch"),
        (Activity::Start, "crash-in-recovery", "kill leader; heal kill; kill lagging at rename epoch"),
        (
            Activity::Election,
            "crash-in-election",
            "pause leader; kill at rename epoch; heal kill until failover within 9s; wait until read",
        ),
        (
            Activity::CatchUp,
            "crash-in-catch-up",
            "partition follower until writes; partition follower and hold 3s; heal partition; kill lagging at rename epoch; \
             partition former-leader; heal kill lagging; heal partition; wait until failover within 9s; wait until read",
        ),
    ] {
        let sites = vec![(Site::new(DiskCall::Rename, "epoch"), activity)];
        let outcome = Simulation { sites, ..Simulation::new(3, 1) }.run();

        let run = outcome.scenarios.iter().find(|one| one.name == name).unwrap_or_else(|| panic!("{name}"));
        let steps = Vec::from_iter(run.steps.iter().map(ToString::to_string)).join("; ");
        assert_eq!(steps.replace(" before ", " at ").replace(" after ", " at "), expected);

        let is_slow = matches!(activity, Activity::Election | Activity::CatchUp);
        assert_eq!(steps.contains(" after "), is_slow, "{name}");
        assert!(
            outcome.goal(&format!("a crash at `rename epoch`{}", activity.phrase())).reached > 0,
            "{name}"
        );
    }
}

#[test]
fn a_long_lag_is_repeated_to_crash_at_each_step_of_its_catch_up() {
    let mut simulation = with_disks(3, "partition,kill");
    assert_eq!(simulation.run().obstacle("a crash at `unlink rare`"), Some(&Obstacle::RareCall));

    simulation.sites.retain(|(site, _)| site.path == "log");
    assert_eq!(simulation.run().completed("crashes-after-long-lag").count(), 0);

    // The load renames a snapshot too.
    simulation.sites.push((Site::new(DiskCall::Rename, "snapshot"), Activity::Service));
    let catch_up = [(DiskCall::Sync, "received"), (DiskCall::Write, "log"), (DiskCall::Rename, "snapshot")];
    simulation.sites.extend(catch_up.map(|(call, path)| (Site::new(call, path), Activity::LongCatchUp)));
    let mut outcome = simulation.run();

    outcome.faults.retain(|fault| fault.detail["scenario"] == "crashes-after-long-lag");
    let mut points = points(&outcome);
    points.sort();
    assert_eq!(points, ["before rename snapshot", "before sync received"]);
    assert!(outcome.faults.iter().all(|fault| fault.targets == outcome.faults[0].targets));
    assert_eq!(
        outcome.goal(&format!("a crash at `sync received`{}", Activity::LongCatchUp.phrase())).reached,
        1
    );
}

#[test]
fn a_replay_strikes_the_same_points() {
    let first = with_disks(3, "kill,power-loss").run();
    let stored = StoredPlan { scenarios: first.scenarios.clone(), ..StoredPlan::default() };
    let text = json!(stored).to_string();
    assert!(!text.contains("spared_sites") && !text.contains("reached_by"), "{text}");

    let mut simulation = with_disks(3, "kill,power-loss");
    let script = stored.repeatable().scenarios;
    for scenario in &script {
        scenario.possible_faults(&simulation.settings.request.nodes).unwrap();
    }
    simulation.settings.request.seed = 2;
    simulation.settings.script = Some(script);
    let second = simulation.run();

    let mut reached = points(&first);
    reached.retain(|point| !point.ends_with("rare"));
    assert!(reached.len() < points(&first).len());
    assert_eq!((points(&second), second.faults.len()), (reached, first.faults.len()));
}

#[test]
fn a_corrupted_node_stands_for_election_beside_nodes_that_have_caught_up() {
    let outcome = with_disks(3, "partition,kill,corrupt").run();
    let runs = Vec::from_iter(outcome.scenarios.iter().filter(|one| one.name == "corrupted-node-leads"));
    assert!(runs.iter().any(|run| run.steps[0].detail["graceful"] == true));

    for run in runs {
        let steps = Vec::from_iter(run.steps[1..4].iter().map(ToString::to_string));
        assert_eq!(
            steps,
            [
                "heal corrupt until writes",
                "wait until serving and hold 3s",
                "partition leader until failover"
            ]
        );
        assert_eq!(run.outcome, Some(Completed));
    }
}

#[test]
fn a_crash_that_becomes_a_kill_is_healed_and_recorded_as_one() {
    let mut simulation = with_disks(3, "partition,kill,power-loss");
    simulation.sites.push((Site::new(DiskCall::Rename, "epoch"), Activity::CatchUp));
    let outcome = simulation.run();

    let run = outcome.completed("crash-in-catch-up").next().unwrap();
    let crash = run.steps.iter().position(Step::has_crash_point).unwrap();
    let restart = &run.steps[crash + 2];
    assert_eq!(run.steps[crash].inject.as_deref(), Some("kill"));
    assert_eq!((restart.heal.as_deref(), &restart.targets), (Some("kill"), &run.steps[crash].targets));
}

#[test]
fn disk_errors_fail_a_write_then_a_sync_and_then_delay_one() {
    for (kinds, ending) in [
        ("disk-error", ""),
        ("kill,power-loss,disk-error", "; power-loss all and hold 200ms; heal disk-error"),
    ] {
        let outcome = with_disks(3, kinds).run();
        let runs = outcome.scenarios.iter().filter(|one| one.kinds().next() == Some("disk-error")).take(3);
        let names = Vec::from_iter(runs.clone().map(|run| run.name.as_str()));
        assert_eq!(names, ["failed-write", "failed-sync", "slow-sync"]);

        for run in runs {
            let steps = Vec::from_iter(run.steps.iter().map(ToString::to_string)).join("; ");
            assert_eq!(steps, format!("disk-error all and hold 1.5s{ending}"));
            assert_eq!(run.outcome, Some(Completed));
        }
    }
}
