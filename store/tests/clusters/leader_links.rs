//! Links between nodes: what a call says of a peer that is away, cut off, slow or a stranger.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use crate::clusters::cluster::{LONG, Simulation};
use async_trait::async_trait;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::join_all;
use growler_store::bugs::Bugs;
use growler_store::peer::{CallError, Identity, Lane, Link, PROTOCOL, Secret, Service, serve};
use growler_store::world::{Clock, ManualClock, SimDisk};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_util::sync::CancellationToken;

/// Answers with the request, after as many milliseconds as its first byte says.
struct Echo(ManualClock);

#[async_trait]
impl Service for Echo {
    async fn answer(&self, from: &str, request: Bytes) -> Option<Bytes> {
        assert_eq!(from, "a");
        self.0.sleep(Duration::from_millis(u64::from(request[0]) * 10)).await;
        Some(request)
    }
}

/// The secret of these tests' clusters.
fn secret() -> Secret {
    static SECRET: LazyLock<Secret> = LazyLock::new(Secret::random);
    SECRET.clone()
}

fn identity(cluster: &str, node: &str, secret: Secret) -> Identity {
    Identity { cluster: cluster.to_owned(), node: node.to_owned(), secret }
}

/// `b` listens, as this node.
async fn listen_as(simulation: &Simulation, me: Identity, stop: &CancellationToken) {
    let world = simulation.world("b", simulation.time.clone(), SimDisk::new());
    let listener = world.net.listen("b").await.unwrap();
    tokio::spawn(serve(world, listener, me, Arc::new(Echo(simulation.time.clone())), stop.clone()));
}

async fn listen(simulation: &Simulation, cluster: &str, stop: &CancellationToken) {
    listen_as(simulation, identity(cluster, "b", secret()), stop).await;
}

fn link(simulation: &Simulation, stop: &CancellationToken) -> Link {
    let world = simulation.world("a", simulation.time.clone(), SimDisk::new());
    Link::new(world, identity("c", "a", secret()), Lane::Main, "b", Bugs::NONE, stop.clone())
}

#[tokio::test]
#[ignore = "long"]
async fn answers_find_their_callers_in_any_order() {
    let (simulation, stop) = (Simulation::begin(), CancellationToken::new());
    listen(&simulation, "c", &stop).await;
    let link = link(&simulation, &stop);
    let calls = (0..50_u8).map(|n| {
        let request = Bytes::from(vec![50 - n, n]);
        let link = &link;
        async move { (request.clone(), link.call(request, LONG).await) }
    });
    for (request, answer) in join_all(calls).await {
        assert_eq!(answer, Ok(request));
    }
}

#[tokio::test]
async fn a_call_to_a_node_that_is_away_was_certainly_not_sent() {
    let (simulation, stop) = (Simulation::begin(), CancellationToken::new());
    let link = link(&simulation, &stop);
    let error = link.call(Bytes::from_static(b"\0"), LONG).await.unwrap_err();
    assert!(matches!(error, CallError::NotSent { .. }), "{error}");
    listen(&simulation, "c", &stop).await;
    let call = async || link.call(Bytes::from_static(b"\0"), LONG).await.ok();
    simulation.eventually("an answer after the node came", call).await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_stranger_is_refused_by_name() {
    let (simulation, stop) = (Simulation::begin(), CancellationToken::new());
    listen(&simulation, "another", &stop).await;
    let error = link(&simulation, &stop).call(Bytes::from_static(b"\0"), LONG).await.unwrap_err();
    assert!(matches!(&error, CallError::NotSent { peer, .. } if peer == "b"), "{error}");
}

#[tokio::test]
#[ignore = "long"]
async fn who_does_not_know_the_secret_is_sent_nothing() {
    let (simulation, stop) = (Simulation::begin(), CancellationToken::new());
    listen_as(&simulation, identity("c", "b", Secret::random()), &stop).await;
    let error = link(&simulation, &stop).call(Bytes::from_static(b"\0"), LONG).await.unwrap_err();
    assert!(matches!(&error, CallError::NotSent { reason, .. } if reason.contains("secret")), "{error}");
}

/// A frame as nodes send it.
fn frame(kind: u8, body: &[u8]) -> Vec<u8> {
    let rest = [&[kind][..], &7_u64.to_be_bytes(), body].concat();
    let length = u32::try_from(rest.len()).unwrap().to_be_bytes();
    [&length[..], &crc32fast::hash(&rest).to_be_bytes(), &rest].concat()
}

/// Sends bytes to `b`, and returns what came back before it ended the connection.
async fn say(simulation: &Simulation, bytes: &[u8]) -> Vec<u8> {
    let mut stream = simulation.net.join("a").connect("b").await.unwrap();
    // It may be gone before it has heard all.
    let _ = stream.write_all(bytes).await;
    let mut heard = Vec::new();
    stream.read_to_end(&mut heard).await.unwrap();
    heard
}

#[tokio::test]
#[ignore = "long"]
async fn a_stranger_gets_no_answer_to_a_request() {
    let (simulation, stop) = (Simulation::begin(), CancellationToken::new());
    listen(&simulation, "c", &stop).await;
    let request = frame(1, b"\0");
    // The protocol, cluster `c`, node `a`, the main lane, a challenge.
    let protocol = u8::try_from(PROTOCOL).unwrap();
    let hello = frame(0, &[&[protocol, 1, b'c', 1, b'a', 0][..], &[9; 16]].concat());
    assert!(say(&simulation, &request).await.is_empty());
    assert!(say(&simulation, &[&frame(0, &[0x80; 9])[..], &request].concat()).await.is_empty());
    // It is greeted, and has to prove what it does not know.
    let greeted = say(&simulation, &hello).await;
    assert!(!greeted.is_empty());
    for proof in [vec![0; 32], Vec::new(), greeted[greeted.len() - 32..].to_vec()] {
        let heard = say(&simulation, &[&hello[..], &frame(5, &proof), &request].concat()).await;
        assert_eq!(heard.len(), greeted.len(), "greeted, and nothing more");
    }
    // A greeting may not be as long as other frames, and nobody need send one for ever.
    assert!(say(&simulation, &[&[1, 0, 0, 0][..], &[0; 4]].concat()).await.is_empty());
    assert!(say(&simulation, &hello[..20]).await.is_empty());
    assert_eq!(link(&simulation, &stop).call(Bytes::from_static(b"\0"), LONG).await.unwrap()[..], *b"\0");
}

#[tokio::test]
async fn a_cut_link_gives_up_what_it_sent_and_works_again_soon_after_the_heal() {
    let (simulation, stop) = (Simulation::begin(), CancellationToken::new());
    listen(&simulation, "c", &stop).await;
    let link = link(&simulation, &stop);
    link.call(Bytes::from_static(b"\0"), LONG).await.unwrap();

    // Only the way back is cut: the request arrives, and nobody can know.
    simulation.net.cut("b", "a");
    let began = simulation.time.now();
    let error = link.call(Bytes::from_static(b"\0"), LONG).await.unwrap_err();
    assert!(matches!(error, CallError::Lost { .. }), "{error}");
    assert!(simulation.time.now() - began < LONG / 2, "silence ends the wait, not the deadline");
    let error = link.call(Bytes::from_static(b"\0"), LONG).await.unwrap_err();
    assert!(matches!(error, CallError::NotSent { .. }), "a new connection cannot be made: {error}");

    simulation.net.heal();
    simulation
        .eventually("an answer after the heal", async || {
            link.call(Bytes::from_static(b"\0"), LONG).await.ok()
        })
        .await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_slow_answer_is_no_silence() {
    let (simulation, stop) = (Simulation::begin(), CancellationToken::new());
    listen(&simulation, "c", &stop).await;
    let link = link(&simulation, &stop);
    let slow = Bytes::from_static(&[150]);
    assert_eq!(link.call(slow.clone(), LONG).await, Ok(slow), "1.5 s, three times the silence");
}

#[tokio::test]
#[ignore = "long"]
async fn the_calls_that_wait_for_a_connection_are_limited_by_bytes() {
    let (simulation, stop) = (Simulation::begin(), CancellationToken::new());
    simulation.net.cut("a", "b");
    let link = link(&simulation, &stop);
    let requests = vec![Bytes::from(vec![0; 1 << 20]); 100].into_iter().chain([Bytes::from_static(b"\0")]);
    let mut calls: Vec<_> = requests.map(|request| Box::pin(link.call(request, LONG))).collect();
    let refused: Vec<bool> = calls.iter_mut().map(|call| call.now_or_never().is_some()).collect();
    assert_eq!(
        refused,
        [vec![false; 64], vec![true; 36], vec![false]].concat(),
        "a small call still has room"
    );
}
