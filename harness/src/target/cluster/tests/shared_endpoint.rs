//! Nodes behind one endpoint. It leads to n1, and so responds whatever happens to the others.

use growler_nemesis::cluster::Processes;

use super::hosts::{Host, Hosts};
use super::{Arc, ClusterFile, Journal, Nodes, nodes};
use crate::target::cluster::{HealthProbes, Unhealthy};

/// It fails for a dead node.
const STATUS: &str = "status = 'inspect {{ node }}'";

async fn cluster(probe: &str, hosts: &Arc<Hosts>) -> Arc<Nodes> {
    let text = "endpoint = 'http://n1'\nnodes = { n1 = {}, n2 = {}, n3 = {} }\n\
                [node]\nstart = 'start {{ node }}'\nkill = 'kill {{ node }}'\n";
    let written = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&written, [text, probe].concat()).unwrap();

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
        assert!(matches!(health.probe("n3").await, Err(Unhealthy::Failed(_))), "{probe}");
    }

    let hosts = Hosts::new([Host::RUNNING; 3], 0, 0.0);
    assert!(!HealthProbes(cluster("", &hosts).await).covers("n2"));
    assert_eq!(hosts.log(), "", "a node that may be running was started");
}
