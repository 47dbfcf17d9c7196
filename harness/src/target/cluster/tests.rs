//! The nemesis and the command runner against simulated hosts, where any command may fail, hang, warn or arrive late.
//!
//! All seeds run at once, with short deadlines. The assertions hold for any timing.

mod custom_faults;
mod hosts;
mod shared_endpoint;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use growler_nemesis::cluster::{Cluster, ProcessState, Processes};
use growler_nemesis::planner::{Capabilities, PlanRequest};
use growler_nemesis::run::Nemesis;
use growler_plan::{FaultOutcome, Plan};
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::hosts::{DEADLINE, Host, Hosts, NODES};
use super::Nodes;
use super::command_runner::CommandRunner;
use super::journal::Journal;
use super::sandbox::Sandbox;
use crate::clock::{RunClock, nanoseconds};
use crate::spec::{ClusterFile, Member, Variables};

const SEEDS: u64 = 500;

/// None, one that prints the state, and one that fails for a dead node.
const STATUSES: [&str; 3] = ["", "status = 'status {{ node }}'", "status = 'inspect {{ node }}'"];

fn file(status: &str) -> Arc<ClusterFile> {
    let commands =
        ["start", "kill", "shutdown", "pause", "resume"].map(|key| format!("{key} = '{key} {{{{ node }}}}'"));
    let lines = [
        &format!("deadline = '{DEADLINE:?}'\nset-up = 'set-up n1'\ntear-down = 'tear-down n1'"),
        "exists = 'status n1'",
        "faults.cut = { begin = 'cut {{ node }}', end = 'uncut {{ node }}', proof = 'is-cut {{ node }}' }",
        "nodes = { n1 = {}, n2 = {}, n3 = {} }\n[node]\nendpoint = 'http://{{ node }}'",
        &commands.join("\n"),
        status,
    ];

    let written = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&written, lines.join("\n")).unwrap();
    Arc::new(ClusterFile::read(written.path(), &[]).unwrap())
}

fn nodes(file: &Arc<ClusterFile>, hosts: &Arc<Hosts>, journal: Journal) -> Arc<Nodes> {
    let members = NODES.map(|node| Member::new(node, 1, [127, 0, 0, 1].into(), BTreeMap::new()));
    let variables =
        |index| Variables::of(members.iter().cloned().collect(), index, Default::default(), &file.vars);
    let node_variables: BTreeMap<_, _> =
        (0..NODES.len()).map(|index| (NODES[index].to_owned(), variables(index))).collect();
    let sandbox = Sandbox::default();

    Arc::new(Nodes {
        file: Arc::clone(file),
        runner: CommandRunner::new(file, &node_variables, journal, hosts.clone()),
        layouts: node_variables.clone(),
        node_variables,
        changes: parking_lot::Mutex::default(),
        processes: sandbox.processes(Vec::new(), BTreeMap::new(), None).unwrap(),
        agents: OnceLock::new(),
        network: None,
        disk_faults: Arc::default(),
        servers: super::LocalServers::default(),
        stack: None,
        sandbox,
    })
}

/// Its faults ignore `max-unavailable`, as those of a plan file may.
fn plan(seed: u64) -> Plan {
    let request = PlanRequest {
        seed,
        kinds: ["kill", "pause", "shutdown", "restart", "custom"].map(str::to_owned).into(),
        nodes: NODES.map(str::to_owned).into(),
        window: [0, 15 * nanoseconds(DEADLINE)],
        min_window_ns: nanoseconds(DEADLINE),
        cover: 0.4,
        can: Capabilities { roles: false, peer_links: false, most_away: 1 + seed as usize / 3 % 3 },
        custom: vec!["cut".to_owned()],
        zones: Vec::new(),
    };
    request.random_plan().unwrap()
}

/// Injects and heals the seed's faults. Returns how many took effect.
async fn inject(seed: u64, nodes: &Arc<Nodes>, hosts: &Hosts) -> usize {
    let (_running, stop) = watch::channel(false);
    let cluster = Arc::clone(nodes) as Arc<dyn Cluster>;
    let report =
        Nemesis::new(plan(seed), cluster, RunClock::start().as_function(), Arc::new(|_| ())).run(stop).await;
    let is_whole = hosts.now() == [Host::RUNNING; 3];

    // A crash, or a missed recovery without an excuse, would be a violation.
    assert_eq!(report.crashed, [], "seed {seed}");
    match nodes.finish_heals(&report.heal_errors).await {
        Some(failed) => assert!(failed.crashed.is_empty(), "seed {seed}: {failed:?}\n{}", hosts.log()),
        None => assert!(is_whole, "seed {seed}: the store would be blamed\n{}", hosts.log()),
    }
    report.plan.faults.iter().filter(|fault| fault.outcome == Some(FaultOutcome::Installed)).count()
}

/// Returns how many faults took effect, and whether something was left.
async fn simulate(seed: u64, file: Arc<ClusterFile>) -> (usize, bool) {
    let before = [if seed.is_multiple_of(5) { Host::DEAD } else { Host::RUNNING }; 3];
    let hosts = Hosts::new(before, seed, [0.05, 0.15, 0.3, 0.5][seed as usize % 4]);
    let nodes = nodes(&file, &hosts, Journal::default());

    let mut installed = 0;
    if nodes.begin().await.is_ok() {
        hosts.take_most_down();
        installed = inject(seed, &nodes, &hosts).await;
        assert!(hosts.take_most_down() <= 1, "seed {seed}: max-unavailable\n{}", hosts.log());
    }
    let troubles = nodes.leave_as_found().await.join("\n");
    tokio::time::sleep(DEADLINE).await;

    let after = hosts.now();
    let context = format!("seed {seed}: {after:?}\n{troubles}\n{}", hosts.log());
    for ((node, before), after) in NODES.into_iter().zip(before).zip(after) {
        let names = |action: &str| {
            let verb = if action == "kill" { "stop" } else { "heal" };
            troubles.contains(&format!("{verb} it with `{action} {node}`"))
        };
        assert!(!after.is_cut || names("uncut"), "{context}");

        let remedy = match (before.state, after.state) {
            (before, after) if before == after => continue,
            (ProcessState::Dead, _) if nodes.runner.spared().concat().contains(&format!("`kill {node}`")) => {
                continue;
            }
            (ProcessState::Dead, _) => "kill",
            (_, ProcessState::Stopped) => "resume",
            _ => "start",
        };
        assert!(names(remedy), "{context}");
    }
    assert!(before == [Host::DEAD; 3] || !hosts.log().contains("tear-down"), "{context}");
    (installed, after != before)
}

#[tokio::test]
async fn a_cluster_ends_as_it_began_or_the_verdict_says_what_is_left() {
    let files = STATUSES.map(file);
    let runs: JoinSet<_> =
        (0..SEEDS).map(|seed| simulate(seed, Arc::clone(&files[seed as usize % 3]))).collect();
    let outcomes = runs.join_all().await;

    let installed: usize = outcomes.iter().map(|(installed, _)| installed).sum();
    let left = outcomes.iter().filter(|(_, is_left)| *is_left).count();
    assert!(installed > 100, "only {installed} faults took effect");
    assert!((1..100).contains(&left), "{left} seeds left something");
}

#[tokio::test]
async fn only_what_set_up_created_is_torn_down() {
    let [none, prints, fails] = STATUSES;
    let cases = [
        // Stopped nodes, which only `exists` can tell from absent ones.
        (Host::DEAD, none, "status n1", false),
        (Host::DEAD, fails, "status n1", false),
        // Absent nodes.
        (Host::ABSENT, none, "status n1", true),
        (Host::ABSENT, fails, "status n1", true),
        (Host::ABSENT, prints, "status n1", true),
        // Running nodes, even if `exists` fails.
        (Host::RUNNING, none, "is-cut n1", false),
    ];

    for (before, status, exists, is_torn_down) in cases {
        let file = ClusterFile { exists: Some(exists.to_owned()), ..Arc::unwrap_or_clone(file(status)) };
        let hosts = Hosts::new([before; 3], 0, 0.0);
        let nodes = nodes(&Arc::new(file), &hosts, Journal::default());

        nodes.begin().await.unwrap();
        assert!(nodes.leave_as_found().await.is_empty());

        assert_eq!(hosts.now().map(|host| host.state), [before.state; 3]);
        assert_eq!(hosts.log().contains("tear-down"), is_torn_down, "{before:?} {status} {exists:?}");
        assert_eq!(nodes.runner.spared().concat().contains("`tear-down n1`"), !is_torn_down);
    }
}

#[tokio::test]
async fn what_set_up_started_is_journaled_and_then_left_to_tear_down() {
    let file = ClusterFile { set_up: Some("up n1".to_owned()), ..Arc::unwrap_or_clone(file("")) };
    let hosts = Hosts::new([Host::ABSENT; 3], 0, 0.0);
    let nodes = nodes(&Arc::new(file), &hosts, Journal::default());

    nodes.begin().await.unwrap();
    assert_eq!(nodes.runner.journal.started().len(), 3);

    assert!(nodes.leave_as_found().await.is_empty());
    assert_eq!(hosts.log(), "status n1: Works, ".repeat(3) + "up n1: Works, tear-down n1: Works");
    assert!(nodes.runner.journal.started().is_empty());
}

#[tokio::test]
async fn older_data_is_spared_and_what_set_up_started_is_stopped() {
    let [_, prints, _] = STATUSES;
    let file = ClusterFile {
        set_up: Some("up n1".to_owned()),
        exists: Some("true".to_owned()),
        ..Arc::unwrap_or_clone(file(prints))
    };
    let hosts = Hosts::new([Host::ABSENT; 3], 0, 0.0);
    let nodes = nodes(&Arc::new(file), &hosts, Journal::default());

    nodes.begin().await.unwrap();
    assert!(nodes.leave_as_found().await.is_empty());

    assert_eq!(hosts.now(), [Host::DEAD; 3]);
    assert!(!hosts.log().contains("tear-down"));
    assert!(nodes.runner.spared().concat().contains("`tear-down n1`"));
}

#[tokio::test]
async fn inherited_faults_are_healed_independently_and_their_nodes_keep_running() {
    let journal = Journal::default();
    journal.breaks("fault cut on n1", "misspelt n1").unwrap();
    journal.breaks("kill n2", "start n2").unwrap();
    let hosts = Hosts::new([Host { is_cut: true, ..Host::RUNNING }, Host::DEAD, Host::RUNNING], 0, 0.0);
    let nodes = nodes(&file(""), &hosts, journal);

    let report = nodes.runner.heal_inherited().await;
    assert_eq!(report.healed, ["healed `kill n2` with `start n2`"]);
    assert!(report.unhealed[0].contains("`proof` still does"), "{report:?}");

    hosts.crash("n2");
    nodes.begin().await.unwrap();
    nodes.leave_as_found().await;
    assert_eq!(hosts.now()[1], Host::RUNNING);
}

#[tokio::test]
async fn a_crashed_node_counts_as_unavailable_and_is_not_excused() {
    let journal = Journal::default();
    journal.breaks("fault cut on n1", "misspelt n1").unwrap();
    let hosts = Hosts::new([Host { is_cut: true, ..Host::RUNNING }, Host::RUNNING, Host::RUNNING], 0, 0.0);
    let nodes = nodes(&file(STATUSES[1]), &hosts, journal);
    nodes.begin().await.unwrap();
    nodes.kill("n2").await.unwrap();
    nodes.start("n2").await.unwrap();
    hosts.crash("n2");

    assert!(nodes.kill("n3").await.unwrap_err().reason.contains("max-unavailable"));
    assert!(nodes.kill("n2").await.unwrap_err().reason.contains("already down"));
    nodes.start("n2").await.unwrap();
    assert_eq!(nodes.finish_heals(&[]).await.unwrap().crashed, [("n2".to_owned(), None)]);
}

#[tokio::test]
async fn an_upgrade_that_is_left_is_rolled_back() {
    let shared = tempfile::tempdir().unwrap();
    let hosts = Hosts::new([Host::RUNNING; 3], 0, 0.0);
    let mut nodes = nodes(&file(""), &hosts, Journal::default());
    let own = Arc::get_mut(&mut nodes).unwrap();
    own.node_variables.get_mut("n2").unwrap().shared = shared.path().display().to_string();
    own.runner = CommandRunner::new(&own.file, &own.node_variables, Journal::default(), hosts.clone());
    nodes.begin().await.unwrap();
    nodes.upgrade("n2", true).unwrap();

    assert!(nodes.leave_as_found().await.is_empty());
    assert!(hosts.log().ends_with("kill n2: Works, start n2: Works"), "{}", hosts.log());
}

#[tokio::test]
async fn an_inherited_upgrade_is_rolled_back() {
    let journal = Journal::default();
    journal.breaks("upgrade n2", "(kill n2); start n2").unwrap();
    let hosts = Hosts::new([Host::RUNNING; 3], 0, 0.0);

    let report = nodes(&file(""), &hosts, journal).runner.heal_inherited().await;
    assert_eq!(report.healed, ["healed `upgrade n2` with `(kill n2); start n2`"]);
    assert_eq!((hosts.take_most_down(), hosts.now()), (1, [Host::RUNNING; 3]));
}

#[tokio::test]
async fn the_pending_start_of_a_deleted_journal_skips_no_rollback() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("cluster.broken.upgrade-n2.start"), "1").unwrap();
    let journal = Journal::open(&directory.path().join("cluster.toml")).unwrap();
    let hosts = Hosts::new([Host::RUNNING; 3], 0, 0.0);
    let nodes = nodes(&file(""), &hosts, journal);

    nodes.runner.note_upgrade("n2", true).unwrap();
    nodes.runner.heal_inherited().await;
    assert!(hosts.log().ends_with("kill n2: Works, start n2: Works"), "{}", hosts.log());
}

#[tokio::test]
async fn a_node_that_stays_down_has_crashed_if_its_start_command_worked_before() {
    for (before, crashes) in [(Host::DEAD, 1), (Host::RUNNING, 0)] {
        let hosts = Hosts::new([before; 3], 0, 0.0);
        let nodes = nodes(&file(STATUSES[1]), &hosts, Journal::default());
        nodes.begin().await.unwrap();
        nodes.kill("n2").await.unwrap();
        hosts.corrupt();

        nodes.start("n2").await.unwrap_err();
        let failed = std::time::Instant::now();
        let crashed = nodes.finish_heals(&[]).await.unwrap().crashed;
        assert_eq!(crashed.len(), crashes);
        assert!(crashed.iter().all(|(_, time)| time.unwrap() <= failed));
    }
}

#[tokio::test]
async fn a_custom_fault_explains_no_earlier_death() {
    let hosts = Hosts::new([Host::RUNNING; 3], 0, 0.0);
    let nodes = nodes(&file(STATUSES[1]), &hosts, Journal::default());
    let before = std::time::Instant::now();
    nodes.begin().await.unwrap();
    nodes.custom_faults().unwrap().begin_on("cut", "n1").await.unwrap();
    let after = std::time::Instant::now();

    for (node, time, is_explained) in [("n1", before, false), ("n1", after, true), ("n2", after, false)] {
        assert_eq!(!nodes.runner.interventions.during(node, time, time).is_empty(), is_explained, "{node}");
    }
}
