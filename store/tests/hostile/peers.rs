//! What is sent to the ports for peers, by strangers and by somebody who knows the secret.
//!
//! Strangers send greetings and requests that are changed anywhere. Who knows the secret sends requests of the sorts
//! that carry what clients sent, changed from where that begins. Messages of consensus and of the failure detector are
//! not among them: no store withstands a member that lies in these.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use growler_store::bugs::Bugs;
use growler_store::item::key::{KeyValue, PrimaryKey};
use growler_store::item::{AttributeValue, Item};
use growler_store::leader::protocol::cluster_message::Message;
use growler_store::leader::protocol::command::Command;
use growler_store::leader::protocol::operation::Operation;
use growler_store::leader::protocol::wire::{RangeRead, Request as ToLeader};
use growler_store::mutation::{Action, Mutation};
use growler_store::node::Style;
use growler_store::peer::{Identity, Lane, Link, Secret};
use growler_store::quorum::version::{Actor, Clock, Dot, State, Version};
use growler_store::quorum::wire::Request as ToQuorum;
use growler_store::world::{HostClock, Rng, SimDisk, TokioNet, TokioSpawn, World};
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::clients::say;
use super::eventually;
use super::mutation::mutate;

/// How long somebody who knows the secret waits for an answer.
const PATIENCE: Duration = Duration::from_secs(2);

/// A node's port for peers, and what one of its peers knows.
pub(super) struct WayIn {
    pub(super) address: SocketAddr,
    pub(super) node: String,
    pub(super) from: String,
    pub(super) cluster: String,
    pub(super) secret: Secret,
}

/// A good request, and how many of its first bytes stay as they are.
type Good = (Vec<u8>, usize);

/// Sends so many, one after the other: every other one with the secret.
pub(super) async fn send(style: Style, way_in: WayIn, mut rng: ChaCha8Rng, count: usize) {
    let good = if style == Style::Leader { to_leaders() } else { to_owners() };
    let (address, stop) = (way_in.address, CancellationToken::new());
    let greeting =
        [&[2, way_in.cluster.len() as u8][..], way_in.cluster.as_bytes(), &[2, b'n', b'1', 0], &[7; 16]];
    let greeting = frame(0, &greeting.concat());
    let link = way_in.link(&stop);
    eventually("an answer to who knows the secret", async || {
        link.call(good[0].0.clone().into(), PATIENCE).await.ok()
    })
    .await;
    for number in 0..count {
        let (mut request, fixed) = good.choose(&mut rng).unwrap().clone();
        if number % 2 == 0 {
            mutate(&mut rng, &mut request, fixed);
            // Whether it is answered is the node's matter.
            let _ = link.call(request.into(), PATIENCE).await;
        } else {
            let mut bytes = [&greeting[..], &frame(5, &[0; 32]), &frame(1, &request)].concat();
            mutate(&mut rng, &mut bytes, 0);
            say(address, &bytes).await;
        }
    }
    stop.cancel();
}

impl WayIn {
    fn link(self, stop: &CancellationToken) -> Link {
        let addresses = BTreeMap::from([(self.node.clone(), self.address.to_string())]);
        let world = World {
            clock: Arc::new(HostClock::new()),
            disk: Arc::new(SimDisk::new()),
            net: Arc::new(TokioNet::new(addresses)),
            rng: Rng::new(1, "stranger"),
            spawn: Arc::new(TokioSpawn::new(tokio::runtime::Handle::current())),
        };
        let me = Identity { cluster: self.cluster, node: self.from, secret: self.secret };
        Link::new(world, me, Lane::Main, &self.node, Bugs::NONE, stop.clone())
    }
}

/// A frame as nodes send it.
fn frame(kind: u8, body: &[u8]) -> Vec<u8> {
    let rest = [&[kind][..], &7_u64.to_be_bytes(), body].concat();
    let length = (rest.len() as u32).to_be_bytes();
    [&length[..], &crc32fast::hash(&rest).to_be_bytes(), &rest].concat()
}

fn item() -> Item {
    let nested =
        AttributeValue::L(vec![AttributeValue::L(vec![AttributeValue::N("-1.5e3".parse().unwrap())])]);
    Item::from([(String::from("k"), AttributeValue::S(String::from("a"))), (String::from("l"), nested)])
}

/// A request that ends in what may be changed.
fn ending_in(bytes: Vec<u8>, last: &impl Serialize) -> Good {
    let fixed = bytes.len() - postcard::to_stdvec(last).unwrap().len();
    (bytes, fixed)
}

fn to_leaders() -> Vec<Good> {
    let key = PrimaryKey { hash: KeyValue::S(String::from("a")), range: None };
    let forward =
        |operation| Message::Forward { group: 1, within_ms: 100, operation }.encode().unwrap().to_vec();
    let mut good = Vec::new();
    // The numbers of tables are places in a log: one of these is the table that there was before.
    for table in 1..6 {
        let mutation = Mutation {
            table: String::from("before"),
            key: key.clone(),
            action: Action::Put(item()),
            condition: None,
        };
        let write = Command::Write { table, mutation: Box::new(mutation.clone()), at_ms: 0 };
        good.push(ending_in(forward(Operation::Propose(write)), &mutation));
        good.push(ending_in(forward(Operation::Get { table, key: key.clone() }), &key));
        let (low, high) = (Bound::Included(vec![0]), Bound::Unbounded);
        let (index, whole, max_items, max_bytes) = (None, false, 9, 999);
        let range = RangeRead { table, index, whole, low, high, forward: true, max_items, max_bytes };
        let read = Operation::Range { read: range.clone(), is_synchronized: false };
        good.push(ending_in(forward(read), &(range, false)));
    }
    let piece =
        ToLeader::SnapshotPiece { group: 1, transfer: 1, piece: 0, bytes: Bytes::from_static(b"abc") };
    good.push((postcard::to_stdvec(&piece).unwrap(), 1));
    good
}

fn to_owners() -> Vec<Good> {
    let actor = Actor { node: String::from("n1"), epoch: 1 };
    let dot = Dot { actor, counter: 1 };
    let timestamp = growler_store::api::backend::Timestamp { ns: 1, node: String::from("n1") };
    let version = Version { dot, timestamp, value: Some(item()) };
    let state = State { clock: Clock::default(), versions: vec![version] };
    let (table, key) = (77, vec![1, 2, 3]);
    let requests = [
        ToQuorum::Keep { table, key: key.clone(), state: state.clone(), hint_for: None },
        ToQuorum::Keep { table, key: key.clone(), state: state.clone(), hint_for: Some(String::from("n2")) },
        ToQuorum::Fetch { table, key: key.clone() },
        ToQuorum::Roots(vec![(table, 1, 5)]),
        ToQuorum::Leaves { table, partition: 1, branches: vec![1, 2] },
        ToQuorum::Digests { table, partition: 1, leaves: vec![1, 2] },
        ToQuorum::Exchange { table, rows: vec![(key.clone(), state.clone())] },
        ToQuorum::Confirm(vec![(table, key.clone(), 5)]),
        ToQuorum::Repair { table, key, state },
    ];
    requests.iter().map(|request| (postcard::to_stdvec(request).unwrap(), 1)).collect()
}
