//! The proxies as a network (the conformance suite), and what is theirs alone: following their nodes.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::time::Duration;

use growler_nemesis::cluster::{Flaw, Network};
use growler_nemesis::network::proxy::{Link, ProxyNetwork};
use growler_plan::CLIENTS;
use nix::sys::socket::{Shutdown, shutdown};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

use crate::conformance::{
    Rig, connect, counts, cut, grudge, heal, hears, hears_end, hears_nothing, hears_reset, says, soon,
};
use crate::ports::reserve_address;

struct Proxied {
    network: ProxyNetwork,
    listeners: BTreeMap<String, TcpListener>,
}

impl Proxied {
    /// Closing is not enough: a child that another test has just forked holds a copy of the listener.
    fn stop_listening(&mut self, node: &str) {
        let listener = self.listeners.remove(node).expect("a listener");
        let _ = shutdown(listener.as_raw_fd(), Shutdown::Both);
    }
}

impl Rig for Proxied {
    fn network(&self) -> &dyn Network {
        &self.network
    }

    fn address(&self, from: &str, to: &str) -> SocketAddr {
        self.network.address(from, to).expect("a link")
    }

    fn listener(&self, node: &str) -> &TcpListener {
        &self.listeners[node]
    }
}

async fn proxied() -> Proxied {
    let nodes = ["n1", "n2", "n3"];
    let mut listeners = BTreeMap::new();
    for node in nodes {
        listeners.insert(node.to_owned(), TcpListener::bind(reserve_address()).await.expect("bind"));
    }
    let mut links = Vec::new();
    for from in nodes.into_iter().chain([CLIENTS]) {
        for to in nodes.into_iter().filter(|to| *to != from) {
            let target = listeners[to].local_addr().expect("address");
            links.push(Link { from: from.to_owned(), to: to.to_owned(), target });
        }
    }
    let network = ProxyNetwork::bind(links).await.expect("proxies");
    for node in nodes {
        network.node_up(node).expect("up");
    }
    Proxied { network, listeners }
}

crate::conformance! { proxied() }

async fn refused(address: SocketAddr) {
    let error = soon("a refusal", TcpStream::connect(address)).await.expect_err("nothing listens");
    assert_eq!(error.kind(), ErrorKind::ConnectionRefused);
}

#[tokio::test]
async fn nothing_listens_before_the_node_does() {
    let target = SocketAddr::from(([127, 0, 0, 1], 9));
    let link = Link { from: "n1".to_owned(), to: "n2".to_owned(), target };
    let network = ProxyNetwork::bind(vec![link]).await.unwrap();
    refused(network.address("n1", "n2").unwrap()).await;
    assert_eq!(network.address("n2", "n1"), None);
}

#[tokio::test]
async fn a_dead_node_refuses_and_resets_and_comes_back_on_the_same_port() {
    let rig = proxied().await;
    for _ in 0..20 {
        let (mut ours, mut theirs) = connect(&rig, "n1", "n2").await;
        let (mut opened, mut other_end) = connect(&rig, "n2", "n3").await;
        let (mut bystander, mut bystander_end) = connect(&rig, "n1", "n3").await;
        rig.network.node_down("n2");
        refused(rig.address("n1", "n2")).await;
        refused(rig.address(CLIENTS, "n2")).await;
        for end in [&mut ours, &mut theirs, &mut opened, &mut other_end] {
            hears_reset(end).await;
        }
        says(&mut bystander, "fine").await;
        hears(&mut bystander_end, "fine").await;
        rig.network.node_up("n2").unwrap();
        rig.network.node_up("n2").unwrap();
    }
}

#[tokio::test]
async fn the_death_of_a_node_behind_a_cut_shows_only_at_the_heal() {
    let rig = proxied().await;
    let (mut ours, theirs) = connect(&rig, "n1", "n2").await;
    cut(&rig, &[("n2", "n1")]).await;
    drop(theirs);
    rig.network.node_down("n2");
    hears_nothing(&mut ours).await;
    heal(&rig).await;
    hears_reset(&mut ours).await;
}

#[tokio::test]
async fn a_connect_that_meets_no_node_is_reset() {
    let mut rig = proxied().await;
    // The node dies, and nobody has told the proxy yet.
    rig.stop_listening("n2");
    let mut ours = TcpStream::connect(rig.address("n1", "n2")).await.unwrap();
    hears_reset(&mut ours).await;
}

#[tokio::test]
async fn a_held_connect_is_refused_after_the_heal_if_the_node_died_meanwhile() {
    let mut rig = proxied().await;
    cut(&rig, &[("n1", "n2")]).await;
    let mut ours = TcpStream::connect(rig.address("n1", "n2")).await.unwrap();
    counts(&rig, "n1->n2", "connects_held", 1).await;
    rig.stop_listening("n2");
    rig.network.node_down("n2");
    hears_nothing(&mut ours).await;
    heal(&rig).await;
    hears_reset(&mut ours).await;
}

#[tokio::test]
async fn dropping_the_network_ends_everything() {
    let rig = proxied().await;
    let (mut ours, mut theirs) = connect(&rig, "n1", "n2").await;
    let address = rig.address("n1", "n2");
    drop(rig.network);
    hears_reset(&mut ours).await;
    hears_reset(&mut theirs).await;
    refused(address).await;
}

#[tokio::test]
async fn a_connect_on_a_slow_link_takes_a_round_trip() {
    let rig = proxied().await;
    let both = grudge(&[(CLIENTS, "n1"), ("n1", CLIENTS)]);
    rig.network.set_delay(&both, 80).await.unwrap();
    let began = std::time::Instant::now();
    let mut client = TcpStream::connect(rig.address(CLIENTS, "n1")).await.unwrap();
    let (mut node, _) = soon("accept", rig.listener("n1").accept()).await.unwrap();
    assert!(began.elapsed() >= Duration::from_millis(160));
    says(&mut client, "get").await;
    client.shutdown().await.unwrap();
    hears(&mut node, "get").await;
    hears_end(&mut node).await;
    assert!(began.elapsed() >= Duration::from_millis(240));
}

/// Lets connections from n1 to n2 break in this way.
async fn spoil(rig: &Proxied, flaw: Option<Flaw>) {
    rig.network.set_flaw(&grudge(&[("n1", "n2")]), flaw).await.expect("set the flaw");
}

/// One message of some dozens breaks its connection: it is the next one.
async fn talk(ours: &mut TcpStream, theirs: &mut TcpStream) {
    for _ in 0..20 {
        says(ours, "word").await;
        hears(theirs, "word").await;
    }
}

#[tokio::test]
async fn connections_fall_silent_one_by_one_and_stay_so_until_they_are_given_up() {
    let rig = proxied().await;
    let (mut ours, mut theirs) = connect(&rig, "n1", "n2").await;
    let (mut bystander, mut bystander_end) = connect(&rig, "n1", "n3").await;
    spoil(&rig, Some(Flaw::HalfOpen)).await;
    talk(&mut ours, &mut theirs).await;
    says(&mut ours, "last").await;
    counts(&rig, "n1->n2", "flaws", 1).await;
    hears_nothing(&mut theirs).await;
    says(&mut bystander, "fine").await;
    hears(&mut bystander_end, "fine").await;
    spoil(&rig, None).await;
    says(&mut ours, "more").await;
    hears_nothing(&mut theirs).await;
    hears_nothing(&mut ours).await;
    drop(ours);
    hears_reset(&mut theirs).await;
}

#[tokio::test]
async fn what_comes_in_drips_is_whole() {
    let rig = proxied().await;
    let (mut ours, mut theirs) = connect(&rig, "n1", "n2").await;
    spoil(&rig, Some(Flaw::Drip)).await;
    let long = "drip".repeat(200);
    says(&mut ours, &long).await;
    hears(&mut theirs, &long).await;
    counts(&rig, "n1->n2", "flaws", 1).await;
}

#[tokio::test]
async fn what_is_late_is_overtaken_by_no_drip() {
    let rig = proxied().await;
    let (mut ours, mut theirs) = connect(&rig, "n1", "n2").await;
    rig.network.set_delay(&grudge(&[("n1", "n2")]), 200).await.unwrap();
    says(&mut ours, "first").await;
    counts(&rig, "n1->n2", "bytes_delayed", 5).await;
    spoil(&rig, Some(Flaw::Drip)).await;
    says(&mut ours, "second").await;
    hears(&mut theirs, "firstsecond").await;
}

#[tokio::test]
async fn connections_share_what_comes_in_drips() {
    let rig = proxied().await;
    let mut pairs = [connect(&rig, "n1", "n2").await, connect(&rig, "n1", "n2").await];
    spoil(&rig, Some(Flaw::Drip)).await;
    let (began, long) = (std::time::Instant::now(), "drip".repeat(8 * 1024));
    for (ours, _) in &mut pairs {
        says(ours, &long).await;
    }
    for (_, theirs) in &mut pairs {
        hears(theirs, &long).await;
    }
    assert!(began.elapsed() >= Duration::from_millis(250), "64 KB at 256 KB a second");
}

#[tokio::test]
async fn a_message_that_stalls_holds_up_all_behind_it_and_loses_none() {
    let rig = proxied().await;
    let (mut ours, mut theirs) = connect(&rig, "n1", "n2").await;
    spoil(&rig, Some(Flaw::Stall)).await;
    talk(&mut ours, &mut theirs).await;
    let began = std::time::Instant::now();
    says(&mut ours, "late").await;
    counts(&rig, "n1->n2", "flaws", 1).await;
    spoil(&rig, None).await;
    says(&mut ours, "and more").await;
    hears(&mut theirs, "lateand more").await;
    assert!(began.elapsed() >= Duration::from_secs(1));
}

#[tokio::test]
async fn who_hung_up_is_known_to_one_side_before_the_other() {
    let rig = proxied().await;
    let (mut ours, mut theirs) = connect(&rig, "n1", "n2").await;
    spoil(&rig, Some(Flaw::SlowClose)).await;
    talk(&mut ours, &mut theirs).await;
    let began = std::time::Instant::now();
    says(&mut ours, "last").await;
    hears(&mut theirs, "last").await;
    hears_end(&mut theirs).await;
    theirs.shutdown().await.unwrap();
    says(&mut ours, "to nobody").await;
    hears_end(&mut ours).await;
    assert!(began.elapsed() >= Duration::from_secs(1));
}
