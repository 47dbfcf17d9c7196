//! Nodes that start other processes. The test listens in their place.

use std::fs;
use std::net::TcpListener;
use std::path::PathBuf;

use growler_nemesis::cluster::{Network, Processes};
use growler_nemesis::process::{LocalProcesses, NodeCommand};
use nix::mount::{MsFlags, mount, umount};
use serde_json::json;

use crate::rig::{Rig, SOON, grudge, soon};

/// A child, one in another session, and one that has also lost its parent.
const DETACHING: &str = "sleep $MARK & setsid sleep $MARK & (setsid sleep $MARK &); wait";

/// An argument for `sleep` that only this case uses.
fn marker() -> String {
    format!("120.{}", std::process::id())
}

/// The states of the living processes that sleep for this long.
pub(crate) fn states(marker: &str) -> String {
    let state = |process: PathBuf| {
        let ours = fs::read(process.join("cmdline")).ok()? == format!("sleep\0{marker}\0").as_bytes();
        fs::read_to_string(process.join("stat")).ok().filter(|_| ours)?.split(") ").nth(1)?.chars().next()
    };
    fs::read_dir("/proc").unwrap().filter_map(|entry| state(entry.ok()?.path())).collect()
}

fn node(name: &str, script: &str, listener: &TcpListener) -> NodeCommand {
    NodeCommand {
        node: name.to_owned(),
        program: "/bin/sh".into(),
        args: vec!["-c".into(), script.into()],
        env: vec![("MARK".into(), marker().into())],
        log: "/dev/null".into(),
        ready: listener.local_addr().unwrap(),
        start_timeout: SOON,
    }
}

/// n1 and n2.
fn in_namespaces(rig: &Rig, script: &str) -> (LocalProcesses, [TcpListener; 2]) {
    let listeners =
        [1, 2].map(|node| rig.inside(node, |address| TcpListener::bind((address, 8000)).unwrap()));
    let nodes = vec![node("n1", script, &listeners[0]), node("n2", script, &listeners[1])];
    (LocalProcesses::in_namespaces(nodes, &rig.0).unwrap(), listeners)
}

fn without_namespaces(script: &str) -> (LocalProcesses, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let nodes = vec![node("n1", script, &listener), node("n2", script, &listener)];
    (LocalProcesses::followed_by(nodes, None).unwrap(), listener)
}

fn expect(wanted: &str) {
    let is = |state| wanted.matches(state).count() == states(&marker()).matches(state).count();
    assert!(soon(|| is('S') && is('T') && is('R')), "{} instead of {wanted}", states(&marker()));
}

pub(crate) async fn a_node_has_its_own_address_and_proc_and_no_privileges() {
    let (rig, directory) = (Rig::new().await, tempfile::tempdir().unwrap());
    let path = directory.path();
    // It writes into a file system that is mounted only after its start.
    let script = format!(
        "cd /; D={}; until [ -e $D/mounted ]; do sleep 0.01; done; \
         cat /proc/$$/comm /proc/self/status /proc/net/fib_trie > $D/seen; exec sleep $MARK",
        path.display()
    );
    let (nodes, _listeners) = in_namespaces(&rig, &script);
    rig.0.set_grudge(&grudge(json!({ "n2": ["clients"], "clients": ["n2"] }))).await.unwrap();
    nodes.start("n2").await.unwrap();
    mount(Some("tmpfs"), path, Some("tmpfs"), MsFlags::empty(), None::<&str>).unwrap();
    fs::write(path.join("mounted"), "").unwrap();
    expect("S");
    let seen = fs::read_to_string(path.join("seen")).unwrap();
    assert!(
        seen.starts_with("sh\n") && seen.contains("10.77.0.2\n") && !seen.contains("10.77.0.254"),
        "{seen}"
    );
    assert!(nix::unistd::geteuid().is_root() || seen.contains("CapEff:\t0000000000000000"), "{seen}");
    let pid = nodes.pid("n2").unwrap();
    assert_eq!(fs::read_to_string(format!("/proc/{pid}/comm")).unwrap(), "sleep\n");
    fs::OpenOptions::new().read(true).write(true).open(format!("/proc/{pid}/mem")).unwrap();
    nodes.shutdown().await.unwrap();
    umount(path).unwrap();
}

/// Each node has three sleepers.
async fn pause_and_kill(nodes: &LocalProcesses) {
    nodes.start("n2").await.unwrap();
    for _ in 0..2 {
        nodes.start("n1").await.unwrap();
        expect("SSSSSS");
        nodes.pause("n1").await.unwrap();
        expect("TTTSSS");
        nodes.resume("n1").await.unwrap();
        expect("SSSSSS");
        nodes.kill("n1").await.unwrap();
        assert_eq!(states(&marker()), "SSS");
    }
    nodes.pause("n2").await.unwrap();
    nodes.shutdown().await.unwrap();
    assert_eq!(states(&marker()), "");
    assert!(nodes.unexpected_exits().is_empty());
}

pub(crate) async fn pause_and_kill_reach_detached_processes() {
    let (nodes, _listeners) = in_namespaces(&Rig::new().await, DETACHING);
    pause_and_kill(&nodes).await;
    // The same when the node dies by itself.
    drop(nodes);
    let (nodes, _listeners) = in_namespaces(&Rig::new().await, DETACHING);
    nodes.start("n1").await.unwrap();
    expect("SSS");
    let pid = nix::unistd::Pid::from_raw(nodes.pid("n1").unwrap().cast_signed());
    nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGTERM).unwrap();
    expect("");
    assert!(soon(|| nodes.unexpected_exits().len() == 1));
}

pub(crate) async fn pause_and_kill_reach_other_sessions_without_namespaces() {
    let (nodes, _listener) = without_namespaces("sleep $MARK & setsid sleep $MARK & (sleep $MARK &); wait");
    pause_and_kill(&nodes).await;
}

/// Tells the runner to kill this process, while one node runs and one is paused.
async fn await_kill(nodes: &LocalProcesses) {
    nodes.start("n1").await.unwrap();
    nodes.start("n2").await.unwrap();
    expect("SSSSSS");
    nodes.pause("n2").await.unwrap();
    expect("TTTSSS");
    println!("{}", marker());
    tokio::time::sleep(SOON).await;
}

pub(crate) async fn kill_9_leaves_nothing() {
    let (nodes, _listeners) = in_namespaces(&Rig::new().await, DETACHING);
    await_kill(&nodes).await;
}

pub(crate) async fn kill_9_leaves_no_process_group() {
    let (nodes, _listener) =
        without_namespaces("trap '' HUP; sleep $MARK & sleep $MARK & (sleep $MARK &); wait");
    await_kill(&nodes).await;
}
