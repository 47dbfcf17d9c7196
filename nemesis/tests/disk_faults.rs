//! Disk faults on a fake cluster: their plans, their evidence, how they overlap, and which failures of a node they excuse.

use std::collections::BTreeSet;
use std::sync::Arc;

use growler_nemesis::cluster::{DiskEvent, ProcessState};
use growler_nemesis::fault::disk::corrupt::check_corruption;
use growler_nemesis::fault::kind::{Evidence, Fault};
use growler_nemesis::fault::registry::build;
use growler_nemesis::planner::{Capabilities, PlanError, PlanRequest};
use growler_nemesis::roster::Roster;
use growler_nemesis::stage::Stage;
use growler_plan::{FaultEntry, Plan};
use serde_json::{Value, json};

use crate::fake::{Fake, clock};

fn planned(fault: &str, targets: &[&str], detail: Value) -> FaultEntry {
    let targets = targets.iter().map(|target| (*target).to_owned()).collect();
    FaultEntry { fault: fault.to_owned(), targets, detail, ..FaultEntry::default() }
}

/// Faults are injected and healed step by step, so that no test depends on time.
struct Scene {
    fake: Arc<Fake>,
    stage: Stage,
    faults: Vec<Box<dyn Fault>>,
}

impl Scene {
    fn new() -> Self {
        let fake = Fake::new();
        Self { stage: Stage::new(fake.clone(), Roster::of(&*fake), clock()), fake, faults: Vec::new() }
    }

    fn fail_stop() -> Self {
        let scene = Self::new();
        scene.fake.breaks(|b| &b.fail_stop);
        scene
    }

    async fn inject(&mut self, kind: &str, targets: &[&str], detail: Value) -> usize {
        let id = self.faults.len();
        let (_, mut fault) = build(id, &planned(kind, targets, detail)).unwrap();
        fault.inject(&self.stage).await.unwrap();
        fault.evidence(&self.stage).await;
        self.faults.push(fault);
        id
    }

    async fn heal(&mut self, id: usize) -> Evidence {
        assert_eq!(self.faults[id].heal(&self.stage).await, []);
        self.faults[id].evidence(&self.stage).await
    }

    async fn once(&mut self, kind: &str, targets: &[&str], detail: Value) -> Evidence {
        let id = self.inject(kind, targets, detail).await;
        self.heal(id).await
    }

    fn crash(&self, node: &str) {
        self.fake.states.lock().insert(node.to_owned(), ProcessState::Dead);
    }

    async fn crashed(&self) -> Vec<String> {
        self.stage.look_for_deaths().await;
        self.stage.take_crashed().iter().map(ToString::to_string).collect()
    }

    async fn is_well(&self) -> bool {
        self.fake.is_healed() && !self.stage.holds_anything() && self.crashed().await.is_empty()
    }
}

#[tokio::test]
async fn a_power_loss_kills_all_targets_before_any_disk_is_rolled_back() {
    let mut scene = Scene::new();
    scene.fake.disk("n1", |disk| disk.unsynced = 70);
    let evidence = scene.once("power-loss", &["n1", "n2"], json!({ "tear": 5 })).await;
    assert_eq!(scene.fake.done(), ["kill n1", "kill n2", "tear n1 5", "tear n2 6", "start n1", "start n2"]);
    assert_eq!(evidence.value["disks"]["n1"]["bytes_lost"], 70);
    assert!(evidence.shows && scene.is_well().await);

    let all_synced = scene.once("power-loss", &["n1"], Value::Null).await;
    assert!(all_synced.shows && all_synced.value["disks"]["n1"]["bytes_lost"] == 0);
}

#[tokio::test]
async fn a_power_loss_hits_nodes_that_other_faults_hold() {
    let mut scene = Scene::new();
    scene.fake.disk("n1", |disk| disk.unsynced = 1);
    let kill = scene.inject("kill", &["n1"], Value::Null).await;
    assert!(scene.once("power-loss", &["n1"], Value::Null).await.shows);
    assert!(!scene.once("power-loss", &["n1"], Value::Null).await.shows, "dead, with nothing left to lose");
    scene.heal(kill).await;
    let pause = scene.inject("pause", &["n1"], Value::Null).await;
    assert!(scene.once("power-loss", &["n1"], Value::Null).await.shows);
    scene.heal(pause).await;
    let done = scene.fake.done().join(", ").replace(" n1", "");
    assert_eq!(done, "kill, lose, lose, start, pause, kill, lose, start, pause, resume");
}

#[tokio::test]
async fn a_fault_that_touched_nothing_has_no_evidence_and_excuses_nothing_later() {
    for kind in ["power-loss", "disk-full", "disk-error", "corrupt"] {
        let mut scene = Scene::new();
        scene.fake.breaks(|b| &b.quiet);
        assert!(!scene.once(kind, &["n1"], Value::Null).await.shows, "{kind}");
        assert!(scene.is_well().await, "{kind}");
        scene.crash("n1");
        assert_eq!(scene.crashed().await, ["watch n1: its process crashed"], "{kind}");
    }
}

#[tokio::test]
async fn a_node_must_start_after_a_power_loss_or_disk_errors() {
    for (kind, cause) in [("power-loss", "a power loss"), ("disk-full", "disk errors")] {
        let mut scene = Scene::new();
        scene.fake.breaks(|b| &b.no_start);
        scene.once(kind, &["n1"], Value::Null).await;
        let expected = format!("start n1: no recovery after {cause}: its data folder is unreadable");
        assert_eq!(scene.crashed().await, [expected]);
    }
}

#[tokio::test]
async fn a_node_that_stops_on_a_bad_disk_is_restarted_at_the_heal() {
    let mut scene = Scene::fail_stop();
    let evidence = scene.once("disk-full", &["n1"], Value::Null).await;
    assert_eq!(scene.fake.done(), ["disk n1 true 0 0", "exit n1", "disk n1 false 0 0", "start n1"]);
    assert_eq!(
        evidence.value,
        json!({ "disks": { "n1": { "enospc": 1, "down": true, "restarted": true } } })
    );
    assert_eq!(*scene.fake.disk_events.lock(), [DiskEvent::Failing, DiskEvent::Repaired]);
    assert!(evidence.shows && scene.is_well().await);
}

#[tokio::test]
async fn a_node_may_fail_to_start_while_its_disk_is_bad() {
    let mut scene = Scene::fail_stop();
    let kill = scene.inject("kill", &["n1"], Value::Null).await;
    let full = scene.inject("disk-full", &["n1"], Value::Null).await;
    scene.heal(kill).await;
    assert!(matches!(scene.fake.disk_events.lock().last(), Some(DiskEvent::StartFailed(_))));
    scene.heal(full).await;
    assert!(scene.is_well().await);
}

#[tokio::test]
async fn a_crash_before_the_fault_or_on_another_node_has_no_excuse() {
    let mut scene = Scene::new();
    scene.crash("n1");
    let full = scene.inject("disk-full", &["n1"], Value::Null).await;
    scene.crash("n2");
    scene.heal(full).await;
    assert_eq!(scene.crashed().await, ["watch n1: its process crashed", "watch n2: its process crashed"]);
}

#[tokio::test]
async fn errors_add_up_and_the_last_heal_restarts_a_node_that_got_one() {
    let mut scene = Scene::new();
    let eio = scene.inject("disk-error", &["n1"], json!({ "eio_every": 3 })).await;
    let slow = scene.inject("disk-error", &["n1"], json!({ "sync_delay_ms": 2 })).await;
    assert!(scene.heal(eio).await.shows && scene.heal(slow).await.shows);
    scene.heal(eio).await;
    assert!(scene.once("disk-error", &["n1"], json!({ "sync_delay_ms": 1 })).await.shows);
    assert_eq!(
        scene.fake.done().join(", ").replace("disk n1 false ", ""),
        "3 0, 3 2, 0 2, kill n1, 0 0, start n1, 0 1, 0 0",
        "a slow disk alone is no reason to restart"
    );
}

#[tokio::test]
async fn the_stage_releases_disks_that_nobody_healed() {
    let mut scene = Scene::fail_stop();
    scene.inject("disk-error", &["n1", "n2"], Value::Null).await;
    assert!(scene.stage.holds_anything());
    scene.inject("pause", &["n1"], Value::Null).await;
    assert_eq!(scene.stage.release_all().await, []);
    assert!(scene.is_well().await);
}

#[tokio::test]
async fn a_corrupted_node_may_stay_down_and_later_faults_move_to_another() {
    let mut scene = Scene::fail_stop();
    let evidence = scene.once("corrupt", &["n1"], json!({ "damage": "truncate" })).await;
    assert!(evidence.shows);
    assert_eq!(evidence.value["files"], json!({ "n1": ["wal: Truncate"] }));
    assert_eq!(evidence.value["lost"], json!(["n1"]));
    assert!(!scene.once("corrupt", &["n1"], Value::Null).await.shows);
    let kill = scene.once("kill", &["n1"], Value::Null).await;
    assert!(kill.shows && kill.value["processes"]["n2"]["dead"] == true);
    assert!(scene.once("pause", &["n1", "n3"], Value::Null).await.shows);
    assert_eq!(scene.crashed().await, [""; 0]);
}

#[tokio::test]
async fn a_corrupted_node_may_crash_later_and_no_second_one_is_corrupted() {
    let mut scene = Scene::new();
    scene.once("corrupt", &["n1"], Value::Null).await;
    assert_eq!(scene.fake.done(), ["kill n1", "corrupt n1", "start n1"]);
    scene.crash("n1");
    assert_eq!(scene.crashed().await, [""; 0]);
    let (_, mut second) = build(9, &planned("corrupt", &["n2"], Value::Null)).unwrap();
    assert!(second.inject(&scene.stage).await.unwrap_err().reason.contains("minority"));
    assert_eq!(scene.fake.done().len(), 3);
}

fn request(seed: u64, nodes: usize, most_away: usize) -> PlanRequest {
    PlanRequest {
        seed,
        kinds: ["power-loss", "disk-full", "disk-error", "corrupt"].map(str::to_owned).into(),
        nodes: (1..=nodes).map(|i| format!("n{i}")).collect(),
        window: [0, 120_000_000_000],
        min_window_ns: 1_000_000_000,
        cover: 0.4,
        can: Capabilities { roles: true, peer_links: true, most_away },
        custom: Vec::new(),
        zones: Vec::new(),
    }
}

fn victims(plan: &Plan) -> BTreeSet<&String> {
    plan.faults.iter().filter(|fault| fault.fault == "corrupt").flat_map(|fault| &fault.targets).collect()
}

#[test]
fn random_plans_corrupt_one_minority_within_one_zone_and_the_limit() {
    let zones = [&["n1", "n2"][..], &["n3", "n4"], &["n5"]];
    let zones: Vec<Vec<String>> = zones.map(|zone| zone.iter().map(|n| (*n).to_owned()).collect()).into();
    for seed in 0..50 {
        let plan = request(seed, 5, 5).random_plan().unwrap();
        assert!((1..=2).contains(&victims(&plan).len()) && check_corruption(&plan, 5).is_ok());

        let plan = PlanRequest { zones: zones.clone(), ..request(seed, 5, 5) }.random_plan().unwrap();
        assert!(zones.iter().any(|zone| victims(&plan).iter().all(|node| zone.contains(node))));

        let plan = PlanRequest { zones: zones.clone(), ..request(seed, 5, 2) }.random_plan().unwrap();
        assert!(victims(&plan).len() == 1 && plan.faults.iter().all(|fault| fault.targets.len() <= 1));
    }
    assert!(matches!(request(1, 2, 2).random_plan(), Err(PlanError::TooFewNodes { needed: 3, .. })));
}

#[test]
fn random_power_losses_have_every_shape() {
    let plans = (0..10).flat_map(|seed| request(seed, 5, 5).random_plan().unwrap().faults);
    let details: Vec<_> =
        plans.filter(|fault| fault.fault == "power-loss").map(|fault| fault.detail).collect();
    let shapes: BTreeSet<_> = details.iter().map(|detail| detail["shape"].as_str().unwrap()).collect();
    assert_eq!(shapes, ["all", "majority", "minority", "one"].into());
    for field in ["role", "tear"] {
        let with = details.iter().filter(|detail| detail.get(field).is_some()).count();
        assert!(0 < with && with < details.len(), "{field}");
    }
}

#[test]
fn plans_that_could_corrupt_more_than_a_minority_are_rejected() {
    let check =
        |faults: &[FaultEntry], nodes| check_corruption(&Plan { seed: 0, faults: faults.to_vec() }, nodes);
    let both = ["n1", "n2"].map(|node| planned("corrupt", &[node], Value::Null));
    assert!(check(&both, 5).is_ok() && check(&both[..1], 3).is_ok());
    assert!(check(&both, 4).unwrap_err().ends_with("at most 1 of 4 nodes"));
    assert!(check(&both[..1], 2).is_err());
    assert!(check(&[planned("corrupt", &[], json!({ "role": "leader" }))], 5).is_err());
    for detail in [json!({ "eio_every": 0 }), json!({ "sync_delay_ms": 60_000 })] {
        assert!(build(0, &planned("disk-error", &["n1"], detail)).is_err());
    }
}
