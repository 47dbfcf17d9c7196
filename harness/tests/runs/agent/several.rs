//! Nodes of several processes.

use std::fs;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use growler_nemesis::agent::protocol::{Cgroup, Effect};
use growler_nemesis::agent::remote_node::RemoteNode;
use growler_nemesis::platform::server_watch::EndCause;
use nix::sys::signal::{Signal, kill};

use super::{Host, read_pid};
use crate::support::{PATIENCE, eventually, state_of};

/// The manager replaces its detached server whenever the pid file is missing.
const START: &str = "rm -f server; sh -c 'while sleep 0.1; do \
                     test -e server || (setsid sleep 600 & echo $! >server); done' & echo $! >pid";

impl Host {
    fn state_of(&self, file: &str) -> Option<char> {
        state_of(read_pid(&self.path(file))?).filter(|state| *state != 'Z')
    }

    async fn pause_with(&self, node: &RemoteNode, other: &str) {
        eventually("the other process runs", || {
            read_pid(&self.path(other))
                .is_some_and(|pid| fs::read(format!("/proc/{pid}/comm")).is_ok_and(|name| name == b"sleep\n"))
        });
        node.pause().await.unwrap();
        eventually("both are paused", || [self.state(), self.state_of(other)] == [Some('T'); 2]);
        node.heal(Effect::Paused).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn faults_reach_a_restarted_server_whose_end_is_no_exit() {
    let host = Host::new();
    let mut config = host.config(PATIENCE);
    config.spec.pid = "cat pid server 2>/dev/null".to_owned();
    config.spec.start = START.to_owned();
    let node = RemoteNode::connect(config).await.unwrap();
    node.start().await.unwrap();
    host.pause_with(&node, "server").await;
    assert_eq!(node.status().roots.len(), 2);

    kill(read_pid(&host.path("server")).unwrap(), Signal::SIGKILL).unwrap();
    fs::remove_file(host.path("server")).unwrap();
    host.pause_with(&node, "server").await;

    assert_eq!(node.stop(true, START.to_owned()).await, Ok(Some(false)));
    assert_eq!(host.state_of("server"), None);
    node.heal(Effect::Down).await.unwrap();
    eventually("the server runs", || host.state_of("server").is_some());

    let end = Instant::now();
    node.confirm_exits(end).await;
    assert_eq!(node.take_exits(end), []);
    node.remove().await.unwrap();
    assert_eq!(host.state_of("server"), None);

    let ends = node.take_process_ends(Instant::now());
    assert!(matches!(&ends[..], [end] if end.replaced.is_some()), "{ends:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_exit_status_of_another_process_is_reported() {
    let host = Host::new();
    // The manager never reaps the first server, so that every kernel tells its status.
    let manager =
        "sh -c 'until test -e fail; do sleep 0.1; done; exit 101' & echo $! >server; exec sleep 600";
    fs::write(host.path("manager.sh"), manager).unwrap();
    let mut config = host.config(PATIENCE);
    config.spec.pid = "cat pid server 2>/dev/null".to_owned();
    config.spec.start = "sh manager.sh & echo $! >pid".to_owned();
    let node = RemoteNode::connect(config).await.unwrap();
    node.start().await.unwrap();
    eventually("the server runs", || host.state_of("server").is_some());
    node.list_settled_processes().await;

    fs::write(host.path("fail"), "").unwrap();
    let has_failed = || node.take_process_ends(Instant::now()).pop().and_then(|end| end.cause);
    eventually("the status is known", || has_failed() == Some(EndCause::Failure(101)));
    node.remove().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn faults_reach_a_cgroup_and_those_below_it() {
    let host = Host::new();
    let inner = "group/inner/cgroup.procs";
    let mut config = host.config(PATIENCE);
    config.spec.cgroup = Some(Cgroup { path: host.path("group") });
    config.spec.start = format!(
        "mkdir -p group/inner; sleep 600 & echo $! >pid; cp pid group/cgroup.procs; sleep 600 & echo $! >{inner}"
    );
    let start = config.spec.start.clone();
    let node = RemoteNode::connect(config).await.unwrap();
    assert_eq!(node.is_down().await, Ok(true));

    node.start().await.unwrap();
    host.pause_with(&node, inner).await;

    // A stop hook is not the restarted node, however long it runs.
    node.stop(false, start).await.unwrap();
    let mut hook = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
    fs::create_dir(host.path("group/hook")).unwrap();
    fs::write(host.path("group/hook/cgroup.procs"), hook.id().to_string()).unwrap();
    node.list_settled_processes().await;
    assert_eq!(node.is_down().await, Ok(true));
    node.heal(Effect::Down).await.unwrap();
    assert!(host.state_of("pid").is_some());

    // Its end is no crash, but is reported.
    hook.wait().unwrap();
    eventually("the end is seen", || node.take_cgroup_losses().contains("cat"));

    let end = Instant::now();
    node.confirm_exits(end).await;
    assert_eq!(node.take_exits(end), []);

    node.remove().await.unwrap();
    assert_eq!([host.state_of("pid"), host.state_of(inner)], [None; 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bystander_or_a_process_of_another_node_is_refused_and_spared() {
    let other = Host::new();
    let _other_node = other.start(PATIENCE).await;
    let host = Host::new();
    let mut config = host.config(PATIENCE);
    config.spec.pid = "cat pid stranger 2>/dev/null".to_owned();
    let node = RemoteNode::connect(config).await.unwrap();
    node.start().await.unwrap();

    fs::copy(other.path("pid"), host.path("stranger")).unwrap();
    assert!(node.pause().await.unwrap_err().contains("belongs to another node"));
    node.remove().await.unwrap();
    assert!(other.state_of("pid").is_some());

    fs::remove_file(host.path("stranger")).unwrap();
    node.start().await.unwrap();
    fs::copy(other.path("pid"), host.path("stranger")).unwrap();
    assert!(node.stop(false, String::new()).await.unwrap_err().contains("ran beside the node"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_server_that_comes_back_without_its_manager_hides_no_crash() {
    let start = "tail -f /dev/null & echo $! >server; rm pid || { sleep 600 & echo $! >pid; }";
    let host = Host::new();
    let mut config = host.config(PATIENCE);
    config.spec.pid = "cat pid server 2>/dev/null".to_owned();
    config.spec.start = start.to_owned();
    config.spec.deadline = Duration::from_secs(4);
    let node = RemoteNode::connect(config).await.unwrap();
    node.start().await.unwrap();
    // Younger processes have no lasting roles.
    tokio::time::sleep(Duration::from_secs(2)).await;

    node.stop(false, start.to_owned()).await.unwrap();
    node.heal(Effect::Down).await.unwrap();
    assert_eq!(node.is_down().await, Ok(true));
    assert_eq!(node.take_exits(Instant::now()).len(), 1);

    node.remove().await.unwrap();
    assert_eq!(host.state_of("server"), None);
}
