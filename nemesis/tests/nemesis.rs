//! Plans carried out on a cluster that is only an account of what was done to it.

use std::sync::Arc;
use std::time::Duration;

use growler_nemesis::cluster::{Cluster as _, ClusterError, NemesisEvent, ProcessState};
use growler_nemesis::planner::recipes::recipes;
use growler_nemesis::planner::{Capabilities, PlanRequest};
use growler_nemesis::run::{Nemesis, NemesisReport};
use growler_plan::{Condition, FaultEntry, FaultOutcome, Plan};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::fake::{Fake, clock};

const MS: u64 = 1_000_000;
/// Only stops a hang.
const SOON: Duration = Duration::from_secs(90);

fn planned(fault: &str, targets: &[&str], detail: Value, window_ms: [u64; 2]) -> FaultEntry {
    FaultEntry {
        fault: fault.to_owned(),
        targets: targets.iter().map(|t| (*t).to_owned()).collect(),
        detail,
        planned: Some(window_ms.map(|ms| ms * MS)),
        ..FaultEntry::default()
    }
}

fn plan(faults: Vec<FaultEntry>) -> Plan {
    Plan { seed: 1, faults }
}

/// Carries a plan out to its end: the report and the events.
async fn carry_out(fake: &Arc<Fake>, plan: Plan) -> (NemesisReport, Vec<NemesisEvent>) {
    let events = Arc::new(Mutex::new(Vec::new()));
    let sink = Arc::clone(&events);
    let nemesis = Nemesis::new(plan, fake.clone(), clock(), Arc::new(move |e| sink.lock().push(e)));
    let (_go_on, stop) = watch::channel(false);
    let report = tokio::time::timeout(SOON, nemesis.run(stop)).await.unwrap();
    let events = events.lock().clone();
    (report, events)
}

fn outcome(fault: &FaultEntry) -> (Option<FaultOutcome>, Option<&str>) {
    (fault.outcome, fault.reason.as_deref())
}

const INSTALLED: (Option<FaultOutcome>, Option<&str>) = (Some(FaultOutcome::Installed), None);

#[tokio::test]
async fn a_random_plan_is_carried_out_with_evidence_for_every_fault_and_all_is_healed() {
    let fake = Fake::new();
    let request = PlanRequest {
        seed: 7,
        kinds: ["partition", "kill", "pause", "clock", "delay"].map(str::to_owned).into(),
        nodes: ["n1", "n2", "n3"].map(str::to_owned).into(),
        window: [0, 1500 * MS],
        min_window_ns: 150 * MS,
        cover: 0.4,
        can: Capabilities { roles: true, peer_links: true, most_away: usize::MAX },
        custom: Vec::new(),
        zones: Vec::new(),
    };
    let plan = request.random_plan().unwrap();
    let (report, events) = carry_out(&fake, plan.clone()).await;
    assert_eq!((report.heal_errors.len(), report.crashed.len()), (0, 0), "{report:?}");
    assert!(fake.is_healed(), "{:?}", fake.done());
    assert_eq!(events.len(), 2 * plan.faults.len());
    for (was, is) in plan.faults.iter().zip(&report.plan.faults) {
        assert_eq!(outcome(is), INSTALLED, "{is:?}");
        assert_eq!(is.planned, was.planned);
        assert!(!is.targets.is_empty() && is.evidence.is_object());
        let [begun, ended] = is.completed().unwrap();
        assert!(begun >= was.due()[0] && ended >= was.due()[1] && ended > begun, "{is:?}");
    }
    // What was written down can be carried out again.
    let (again, _) = carry_out(&Fake::new(), report.plan).await;
    assert!(again.plan.faults.iter().all(|f| f.outcome == Some(FaultOutcome::Installed)));
}

#[tokio::test]
async fn a_fault_aimed_at_the_leader_meets_whoever_leads_then() {
    let fake = Fake::new();
    let leader = json!({ "role": "leader", "pick": 5, "clients": true });
    let (report, events) =
        carry_out(&fake, plan(vec![planned("partition", &[], leader.clone(), [50, 200])])).await;
    let fault = &report.plan.faults[0];
    assert_eq!(outcome(fault), INSTALLED);
    assert_eq!(fault.targets, ["n2"]);
    let grudge = json!({
        "clients": ["n2"], "n1": ["n2"], "n2": ["clients", "n1", "n3"], "n3": ["n2"],
    });
    assert_eq!(fault.detail["grudge"], grudge);
    assert!(fault.evidence["bytes_dropped"].as_u64().unwrap() > 0);
    assert_eq!(events.iter().map(|e| e.f.as_str()).collect::<Vec<_>>(), ["partition", "heal-partition"]);
    assert_eq!((&events[0].value["targets"], &events[0].value["grudge"]), (&json!(["n2"]), &grudge));
    assert_eq!(fake.done(), [format!("grudge {grudge}"), "grudge {}".to_owned()]);

    // The same plan again: the role counts, not the node that it was last time.
    *fake.leader.lock() = Some("n3".to_owned());
    let (again, _) = carry_out(&fake, report.plan).await;
    assert_eq!(again.plan.faults[0].targets, ["n3"]);

    *fake.leader.lock() = None;
    let (nobody, _) = carry_out(&fake, plan(vec![planned("kill", &[], leader, [0, 50])])).await;
    assert_eq!(nobody.plan.faults[0].targets, ["n3"], "the fifth, counted round");
    assert_eq!(nobody.plan.faults[0].detail["leader_known"], false);
}

#[tokio::test]
async fn two_partitions_at_once_cut_what_either_cuts_and_heal_one_by_one() {
    let fake = Fake::new();
    let cut = |to: &str, from: &str| json!({ "grudge": { to: [from] } });
    let faults = vec![
        planned("partition", &["n1"], cut("n1", "n2"), [0, 300]),
        planned("partition", &["n3"], cut("n3", "n2"), [100, 200]),
    ];
    carry_out(&fake, plan(faults)).await;
    let both = r#"grudge {"n1":["n2"],"n3":["n2"]}"#;
    let first = r#"grudge {"n1":["n2"]}"#;
    assert_eq!(fake.done(), [first, both, first, "grudge {}"]);
}

#[tokio::test]
async fn a_node_that_is_killed_twice_stays_dead_until_both_are_over() {
    let fake = Fake::new();
    let faults = vec![
        planned("kill", &["n1"], Value::Null, [0, 200]),
        planned("kill", &["n1", "n2"], Value::Null, [100, 400]),
    ];
    let (report, _) = carry_out(&fake, plan(faults)).await;
    assert_eq!(fake.done()[..2], ["kill n1", "kill n2"]);
    assert_eq!(fake.done().len(), 4, "{:?}", fake.done());
    assert!(report.plan.faults[0].completed().unwrap()[1] < report.plan.faults[1].completed().unwrap()[1]);
    assert_eq!(outcome(&report.plan.faults[1]), INSTALLED, "n2 was alive before");
    let seen = &report.plan.faults[1].evidence["processes"];
    assert_eq!(seen["n1"]["alive_before"], false);
    assert_eq!((&seen["n2"]["dead"], &seen["n2"]["pid_before"]), (&json!(true), &json!(100)));
    assert!(seen["n2"]["pid_after"].as_u64().unwrap() > 100);
}

#[tokio::test]
async fn a_paused_node_that_is_killed_comes_back_paused() {
    let fake = Fake::new();
    let faults = vec![
        planned("pause", &["n1"], Value::Null, [0, 400]),
        planned("kill", &["n1"], Value::Null, [100, 200]),
    ];
    let (report, _) = carry_out(&fake, plan(faults)).await;
    assert_eq!(fake.done(), ["pause n1", "kill n1", "start n1", "pause n1", "resume n1"]);
    assert!(report.plan.faults.iter().all(|f| outcome(f) == INSTALLED));
}

#[tokio::test]
async fn a_pause_that_ends_while_its_node_is_dead_leaves_it_dead() {
    let fake = Fake::new();
    let faults = vec![
        planned("pause", &["n1"], Value::Null, [0, 200]),
        planned("kill", &["n1"], Value::Null, [100, 300]),
    ];
    carry_out(&fake, plan(faults)).await;
    assert_eq!(fake.done(), ["pause n1", "kill n1", "start n1"]);
}

#[tokio::test]
async fn overlapping_clock_faults_add_up_and_end_in_the_hosts_time() {
    let fake = Fake::new();
    let offset = |ns: i64| json!({ "clocks": { "n1": { "offset_ns": ns, "drift_ppm": 0 } } });
    let faults = vec![
        planned("clock", &["n1"], offset(-9_000_000_000), [0, 300]),
        planned("clock", &["n1"], offset(2_000_000_000), [100, 200]),
    ];
    let (report, _) = carry_out(&fake, plan(faults)).await;
    let first = "clock n1 -9000000000 0";
    assert_eq!(fake.done(), [first, "clock n1 -7000000000 0", first, "clock n1 0 0"]);
    for fault in &report.plan.faults {
        assert_eq!(outcome(fault), INSTALLED);
    }
    let reading = &report.plan.faults[0].evidence["clocks"]["n1"];
    assert_eq!(reading["reported_offset_ns"], -9_000_000_000_i64);
    assert_eq!(reading["expected_offset_ns"], -9_000_000_000_i64);
}

#[tokio::test]
async fn what_leaves_no_trace_is_indeterminate() {
    let fake = Fake::new();
    fake.breaks(|b| &b.quiet);
    fake.breaks(|b| &b.deaf_clocks);
    let jump = json!({ "clocks": { "n1": { "offset_ns": 1_000_000_000, "drift_ppm": 0 } } });
    let faults = vec![
        planned("partition", &["n1"], json!({ "grudge": { "n1": ["n2"] } }), [0, 100]),
        planned("clock", &["n1"], jump, [0, 250]),
        planned("delay", &["n1"], json!({ "links": { "n1": ["n2"] }, "delay_ms": 5 }), [0, 100]),
    ];
    let (report, _) = carry_out(&fake, plan(faults)).await;
    let outcomes: Vec<_> = report.plan.faults.iter().map(outcome).collect();
    let indeterminate = |reason| (Some(FaultOutcome::Indeterminate), Some(reason));
    assert_eq!(
        outcomes,
        [
            indeterminate("no bytes were sent and no connection was attempted over a cut link"),
            indeterminate("no targeted node reported the expected clock offset"),
            indeterminate("no bytes were sent over a delayed link"),
        ]
    );
    assert_eq!(report.plan.faults[1].evidence["clocks"]["n1"]["reported_offset_ns"], 0);
}

#[tokio::test]
async fn what_cannot_be_done_is_skipped_with_the_reason_and_no_event() {
    let fake = Fake::new();
    fake.breaks(|b| &b.no_processes);
    let faults = vec![
        planned("kill", &["n1"], Value::Null, [0, 50]),
        planned("earthquake", &["n1"], Value::Null, [0, 50]),
        planned("partition", &["n1"], json!({ "grudge": "everyone" }), [0, 50]),
    ];
    let (report, events) = carry_out(&fake, plan(faults)).await;
    let reasons: Vec<_> = report.plan.faults.iter().map(|f| f.reason.clone().unwrap()).collect();
    assert_eq!(reasons[0], "this cluster gives growler no control of its processes");
    assert!(reasons[1].starts_with("unknown fault `earthquake`; available: partition, "));
    assert!(reasons[2].starts_with("invalid detail for the partition fault: "), "{}", reasons[2]);
    for fault in &report.plan.faults {
        assert_eq!((fault.outcome, fault.actual), (Some(FaultOutcome::Skipped), None));
    }
    assert!(events.is_empty() && fake.done().is_empty());
}

#[tokio::test]
async fn a_stop_heals_at_once_and_skips_the_rest() {
    let fake = Fake::new();
    let faults = vec![
        planned("pause", &["n1"], Value::Null, [0, 600_000]),
        planned("kill", &["n2"], Value::Null, [0, 600_000]),
        planned("partition", &["n1"], json!({ "grudge": { "n1": ["n2"] } }), [0, 600_000]),
        planned("kill", &["n3"], Value::Null, [300_000, 600_000]),
    ];
    let nemesis = Nemesis::new(plan(faults), fake.clone(), clock(), Arc::new(|_| ()));
    let mut in_force = nemesis.in_force();
    let (stop, stopped) = watch::channel(false);
    let running = tokio::spawn(nemesis.run(stopped));
    let three = |all: &Vec<growler_nemesis::run::ActiveFault>| {
        all.len() == 3 && fake.done().len() == 3 && all.iter().all(|f| !f.targets.is_empty())
    };
    tokio::time::timeout(SOON, async {
        while !three(&in_force.borrow_and_update()) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await
    .unwrap();
    stop.send(true).unwrap();
    let report = tokio::time::timeout(SOON, running).await.unwrap().unwrap();
    assert!(fake.is_healed() && in_force.borrow().is_empty());
    assert_eq!(
        outcome(&report.plan.faults[3]),
        (Some(FaultOutcome::Skipped), Some("the run was stopped early, before its time had come"))
    );
    assert_eq!(report.plan.faults[3].evidence, json!({ "reached": false }));
    assert_eq!(outcome(&report.plan.faults[0]), INSTALLED);
}

#[tokio::test]
async fn a_nemesis_that_is_dropped_in_the_middle_still_heals() {
    let fake = Fake::new();
    let faults = vec![
        planned("kill", &["n2"], Value::Null, [0, 600_000]),
        planned("partition", &["n1"], json!({ "grudge": { "n1": ["n2"] } }), [0, 600_000]),
    ];
    let nemesis = Nemesis::new(plan(faults), fake.clone(), clock(), Arc::new(|_| ()));
    let (_go_on, stop) = watch::channel(false);
    let running = tokio::spawn(nemesis.run(stop));
    let until = async |condition: &dyn Fn() -> bool| {
        let poll = async {
            while !condition() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(SOON, poll).await.unwrap();
    };
    until(&|| fake.done().len() == 2).await;
    running.abort();
    until(&|| fake.is_healed()).await;
}

#[tokio::test]
async fn a_node_that_does_not_start_again_is_reported_as_crashed() {
    let fake = Fake::new();
    fake.breaks(|b| &b.no_start);
    let faults = vec![
        planned("kill", &["n1"], Value::Null, [0, 100]),
        planned("pause", &["n1"], Value::Null, [150, 200]),
    ];
    let (report, _) = carry_out(&fake, plan(faults)).await;
    let error = ClusterError {
        action: "start",
        node: "n1".to_owned(),
        reason: "its data folder is unreadable".to_owned(),
    };
    assert_eq!((report.crashed, report.heal_errors), (vec![error], vec![]));
    assert_eq!(report.plan.faults[1].outcome, Some(FaultOutcome::Indeterminate));
}

#[tokio::test]
async fn a_node_that_died_unasked_is_reported_once_and_not_started() {
    let fake = Fake::new();
    fake.states.lock().insert("n3".to_owned(), ProcessState::Dead);
    let faults = vec![
        planned("kill", &["n3"], Value::Null, [0, 100]),
        planned("pause", &["n1", "n3"], Value::Null, [0, 100]),
    ];
    let (report, _) = carry_out(&fake, plan(faults)).await;
    assert_eq!(report.crashed.len(), 1);
    assert_eq!(report.crashed[0].to_string(), "watch n3: its process crashed");
    assert_eq!(fake.done(), ["pause n1", "resume n1"]);
    assert_eq!(report.plan.faults[0].outcome, Some(FaultOutcome::Indeterminate));
    assert_eq!(outcome(&report.plan.faults[1]), INSTALLED);
}

#[tokio::test]
async fn what_cannot_be_healed_is_reported() {
    let fake = Fake::new();
    fake.breaks(|b| &b.no_heal);
    let (report, _) = carry_out(
        &fake,
        plan(vec![planned("partition", &["n1"], json!({ "grudge": { "n1": ["n2"] } }), [0, 100])]),
    )
    .await;
    assert_eq!(report.heal_errors.len(), 1);
    assert_eq!(report.heal_errors[0].to_string(), "cut n1: the switch does not answer");
    assert_eq!(report.plan.faults[0].outcome, Some(FaultOutcome::Installed));
}

#[tokio::test]
async fn requests_go_wrong_as_long_as_any_fault_wants_it() {
    let fake = Fake::new();
    let mishap = |name: &str| json!({ "mishaps": [name], "every": 3, "delay_ms": 20 });
    let faults = vec![
        planned("request", &["n1"], mishap("late"), [0, 300]),
        planned("request", &["n2", "n3"], mishap("answer-lost"), [100, 200]),
    ];
    let (report, events) = carry_out(&fake, plan(faults)).await;
    assert_eq!(fake.done(), ["mishaps [Late]", "mishaps [Late, AnswerLost]", "mishaps [Late]", "mishaps []"]);
    assert!(report.plan.faults.iter().all(|fault| outcome(fault) == INSTALLED), "{report:?}");
    assert_eq!(events.last().unwrap().f, "end-request");
}

#[tokio::test]
async fn an_upgrade_goes_from_node_to_node_and_back() {
    let fake = Fake::new();
    let (report, _) =
        carry_out(&fake, plan(vec![planned("upgrade", &["n1", "n2", "n3"], Value::Null, [0, 1_000])])).await;
    let swap =
        |how: &str, node: &str| [format!("kill {node}"), format!("{how} {node}"), format!("start {node}")];
    let turns =
        ["upgrade", "downgrade"].into_iter().flat_map(|how| ["n1", "n2", "n3"].map(|node| swap(how, node)));
    assert_eq!(fake.done(), turns.flatten().collect::<Vec<_>>());
    assert_eq!(report.plan.faults[0].evidence, json!({ "upgraded": 3, "outlasts_heal": true }));
}

#[tokio::test]
async fn a_node_that_could_not_be_stopped_for_its_upgrade_is_not_rolled_back() {
    let fake = Fake::new();
    fake.breaks(|broken| &broken.no_kill);
    let (report, _) = carry_out(&fake, plan(vec![planned("upgrade", &["n1"], Value::Null, [0, 100])])).await;
    assert!(report.heal_errors.is_empty() && fake.is_healed(), "{report:?}");
    assert_eq!(report.plan.faults[0].evidence, json!({ "upgraded": 0, "outlasts_heal": true }));
}

#[tokio::test]
async fn a_fault_can_follow_another_one_to_its_target_and_wait_for_a_leader() {
    let fake = Fake::new();
    let leader = json!({ "role": "leader", "clients": false });
    let waits = |node: &str, times| FaultEntry {
        when: Some(Condition::Leads(node.to_owned())),
        ..planned("kill", &["n1"], Value::Null, times)
    };
    let faults = vec![
        planned("partition", &[], leader, [0, 400]),
        planned("pause", &[], json!({ "like": 0 }), [150, 500]),
        planned("pause", &[], json!({ "like": 7 }), [150, 200]),
        waits("n3", [0, 700]),
        waits("n9", [0, 100]),
    ];
    let carried = tokio::spawn({
        let fake = Arc::clone(&fake);
        async move { carry_out(&fake, plan(faults)).await }
    });
    while !fake.done().iter().any(|line| line == "pause n2") {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(!fake.done().contains(&"kill n1".to_owned()), "n3 does not lead yet: {:?}", fake.done());
    *fake.leader.lock() = Some("n3".to_owned());
    let (report, _) = carried.await.unwrap();
    let all: Vec<_> = report.plan.faults.iter().map(outcome).collect();
    assert_eq!([all[0], all[1], all[3]], [INSTALLED; 3], "{report:?}");
    assert_eq!(report.plan.faults[1].targets, ["n2"], "whom the partition met");
    assert!(all[2].1.unwrap().contains("hit no node"));
    assert_eq!(
        all[4],
        (Some(FaultOutcome::Skipped), Some("n9 was not the leader during the fault's window"))
    );
}

#[tokio::test]
async fn every_recipe_can_be_carried_out_and_leaves_nothing_broken() {
    for recipe in recipes().iter().filter(|recipe| recipe.nodes <= 3) {
        let fake = Fake::new();
        let can = Capabilities { roles: true, peer_links: true, most_away: usize::MAX };
        let request = PlanRequest {
            seed: 3,
            kinds: Vec::new(),
            nodes: fake.nodes(),
            window: [0, 700 * MS],
            min_window_ns: 150 * MS,
            cover: 0.4,
            can,
            custom: Vec::new(),
            zones: Vec::new(),
        };
        let (report, _) = carry_out(&fake, recipe.plan(&request).unwrap()).await;
        assert!(
            report.plan.faults.iter().all(|f| f.outcome == Some(FaultOutcome::Installed)),
            "{}: {report:?}",
            recipe.name
        );
        assert!(fake.is_healed() && report.heal_errors.is_empty(), "{}: {:?}", recipe.name, fake.done());
    }
}

#[tokio::test]
async fn region_faults_hit_one_whole_region_and_spare_its_clients() {
    let faults = [
        ("region", json!({ "pick": 2 })),
        ("region-partition", json!({ "name": "east" })),
        ("region-delay", json!({ "delay_ms": 30 })),
        ("region-clock", json!({ "offset_ns": -2_000_000_000 })),
        ("region-partition", json!({ "name": "north" })),
    ];
    let faults = faults.into_iter().map(|(kind, detail)| planned(kind, &[], detail, [0, 300]));
    let fake = Fake::new();
    let faults = carry_out(&fake, plan(faults.collect())).await.0.plan.faults;
    for fault in &faults[..4] {
        assert_eq!(outcome(fault), INSTALLED, "{fault:?}");
        assert_eq!((json!(fault.targets), &fault.detail["name"]), (json!(["n1", "n2"]), &json!("east")));
    }
    let between = json!({ "n1": ["n3"], "n2": ["n3"], "n3": ["n1", "n2"] });
    assert_eq!((&faults[1].detail["grudge"], &faults[2].detail["links"]), (&between, &between));
    assert_eq!(faults[3].detail["clocks"]["n2"]["offset_ns"], -2_000_000_000);
    assert_eq!(outcome(&faults[4]), (Some(FaultOutcome::Skipped), Some("no member is in that region")));
    assert!(fake.is_healed(), "{:?}", fake.done());
}

#[tokio::test]
async fn a_shutdown_resumes_a_paused_node_and_never_kills_it() {
    let fake = Fake::new();
    fake.states.lock().insert("n1".to_owned(), ProcessState::Stopped);
    let (report, _) = carry_out(&fake, plan(vec![planned("shutdown", &["n1"], Value::Null, [0, 50])])).await;
    assert_eq!(outcome(&report.plan.faults[0]), INSTALLED);
    assert_eq!(fake.done(), ["resume n1", "shut down n1", "start n1"]);
    assert!(fake.is_healed() && report.crashed.is_empty(), "{report:?}");
}
