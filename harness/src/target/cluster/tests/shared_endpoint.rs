//! Nodes behind one endpoint. It leads to n1, and so responds whatever happens to the others.

use growler_nemesis::cluster::Processes;

use super::hosts::{Host, Hosts};
use super::{Arc, ClusterFile, Journal, Nodes, nodes};
use crate::target::cluster::{HealthProbes, Unhealthy};

/// It fails for a dead node.
const STATUS: &str = "status = 'inspect {{ node }}'";

async fn cluster(probe: &str, hosts: &Arc<Hosts>) -> Arc<Nodes> {
    begin("endpoint = 'http://n1'", probe, hosts).await
}

async fn begin(top: &str, node: &str, hosts: &Arc<Hosts>) -> Arc<Nodes> {
    let text =
        "nodes = { n1 = {}, n2 = {}, n3 = {} }\n[node]\nstart = 'start {{ node }}'\nkill = 'kill {{ node }}'";
    let written = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&written, [top, text, node].join("\n")).unwrap();

    let nodes = nodes(&Arc::new(ClusterFile::read(written.path(), &[]).unwrap()), hosts, Journal::default());
    nodes.begin().await.unwrap();
    nodes
}

#[tokio::test]
async fn the_clusters_endpoint_neither_hides_a_kill_nor_vouches_for_a_dead_node() {
    let hosts = Hosts::new([Host::RUNNING, Host::RUNNING, Host::DEAD], 0, 0.0);
    let nodes = cluster(STATUS, &hosts).await;
    nodes.kill("n2").await.unwrap();
    nodes.start("n2").await.unwrap();
    assert_eq!(hosts.now(), [Host::RUNNING; 3]);

    hosts.crash("n3");
    assert!(nodes.kill("n2").await.unwrap_err().reason.contains("max-unavailable"));
    assert_eq!(nodes.kill("n3").await.unwrap_err().reason, "it is already down");
}

#[tokio::test]
async fn each_probe_of_its_own_shows_a_dead_node() {
    for probe in [STATUS, "ready = 'inspect {{ node }}'", "endpoint = 'http://{{ node }}'"] {
        let hosts = Hosts::new([Host::RUNNING; 3], 0, 0.0);
        let health = HealthProbes(cluster(probe, &hosts).await);
        hosts.crash("n3");

        assert!(health.covers("n2"), "{probe}");
        assert_eq!(health.probe("n2").await, Ok(()), "{probe}");
        assert_eq!(health.await_health("n2").await.works, probe.starts_with("ready").then_some(true));
        assert!(matches!(health.probe("n3").await, Err(Unhealthy::Failed(_))), "{probe}");
    }

    let hosts = Hosts::new([Host::RUNNING; 3], 0, 0.0);
    assert!(!HealthProbes(cluster("", &hosts).await).covers("n2"));
    assert_eq!(hosts.log(), "", "a node that may be running was started");
}

#[tokio::test]
async fn a_status_that_keeps_failing_shows_a_crash_after_a_restart() {
    let hosts = Hosts::new([Host::RUNNING; 3], 0, 0.0);
    let nodes = cluster(STATUS, &hosts).await;
    nodes.kill("n2").await.unwrap();
    nodes.start("n2").await.unwrap();

    hosts.crash("n2");
    assert_eq!(nodes.runner.crashed_after_restart().await, [("n2".to_owned(), None)]);
}

#[tokio::test]
async fn a_repeated_endpoint_that_refuses_shows_what_is_growlers() {
    for status in ["", STATUS] {
        let node = format!("endpoint = 'http://n1'\n{status}");
        let hosts = Hosts::new([Host::ABSENT; 3], 0, 0.0);
        let nodes =
            begin("set-up = 'up n1'\ntear-down = 'tear-down n1'\nexists = 'status n1'", &node, &hosts).await;
        assert_eq!(nodes.runner.journal.started().len(), 3, "{status}");

        assert_eq!(nodes.file.lacks("kill"), None);
        nodes.kill("n1").await.unwrap();
        nodes.start("n1").await.unwrap();

        assert!(nodes.leave_as_found().await.is_empty());
        assert!(hosts.log().contains("tear-down"), "{status}");
    }
}

#[tokio::test]
async fn a_failed_probe_quotes_no_password() {
    let hosts = Hosts::new([Host::RUNNING; 3], 0, 0.0);
    let file = super::file("ready = { url = 'http://me:hunter2@n1/health' }");
    let outcome = HealthProbes(nodes(&file, &hosts, Journal::default())).probe("n1").await;
    assert_eq!(outcome, Err(Unhealthy::Unknown("ready: http://n1/health".to_owned())));
}
