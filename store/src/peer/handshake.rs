//! Mutual authentication of two nodes.
//!
//! Any local process can connect to a node's port, or take that port while the node is down. So each side draws a challenge,
//! and proves that it knows the cluster's secret without revealing it:
//!
//! ```text
//! dialler                          listener
//!     greeting, challenge   ─────▶
//!                           ◀─────  greeting, challenge, proof
//!     proof, first requests ─────▶
//! ```
//!
//! A proof is an HMAC over the bytes of both greetings and the prover's side, so it can be neither replayed nor reflected.
//! The handshake costs one round trip, since requests follow the second proof at once. Until the proof is verified, only a
//! [`Hello`] is decoded, and no frame may exceed [`LONGEST`] bytes.
//!
//! Later traffic is neither encrypted nor signed. An intermediary, such as the harness's proxies, can read and change it.

use std::io;

use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt;

use super::frame::{Frame, FrameKind};
use super::secret::Secret;
use super::{Lane, PROTOCOL};
use crate::world::BoxStream;

/// The longest frame of a greeting, in bytes: a cluster's name is made of all its nodes' names.
const LONGEST: usize = 64 << 10;

/// A node as the others of its cluster know it.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The cluster that it belongs to; empty for its owner, and for a node that is about to join.
    pub cluster: String,
    /// Its name. A node that joined appends `#` and a number, so that it is never taken for an earlier node of its name.
    pub node: String,
    /// The cluster's shared secret.
    pub secret: Secret,
}

/// The first frame in each direction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Hello {
    /// [`PROTOCOL`] of the speaker. It is the first member in every version.
    protocol: u16,
    cluster: String,
    node: String,
    /// What the connection is for.
    lane: Lane,
    /// Drawn afresh for each connection, so that no proof fits twice.
    challenge: [u8; 16],
}

/// A greeting, and its bytes as they were sent.
struct Greeting {
    hello: Hello,
    bytes: Bytes,
}

/// Greets the node that was dialled; it must be the one called `peer`.
pub(super) async fn greet(me: &Identity, lane: Lane, peer: &str, stream: &mut BoxStream) -> io::Result<()> {
    let mine = me.greeting(lane)?;
    send(stream, vec![Frame::new(FrameKind::Hello, 0, mine.bytes.clone())]).await?;
    let theirs = read_greeting(stream).await?;
    me.accepts(&theirs.hello)?;
    let found = if me.cluster.is_empty() { base_name(&theirs.hello.node) } else { &theirs.hello.node };
    if found != peer {
        return Err(wrong(format!("the address of {peer} leads to {}", theirs.hello.node)));
    }
    let proof = expect(stream, FrameKind::Proof).await?;
    if !me.secret.is_proven(&proof, &[b"listens", &mine.bytes, &theirs.bytes]) {
        return Err(wrong(format!("{peer} does not know this node's secret: {SAME_SECRET}")));
    }
    let proof = me.secret.prove(&[b"dials", &mine.bytes, &theirs.bytes]);
    send(stream, vec![Frame::new(FrameKind::Proof, 0, Bytes::copy_from_slice(&proof))]).await
}

/// Performs the listener's side, and returns the dialler's name once it is authenticated.
pub(super) async fn answer(me: &Identity, stream: &mut BoxStream) -> io::Result<String> {
    let theirs = read_greeting(stream).await?;
    let mine = me.greeting(theirs.hello.lane)?;
    let proof = me.secret.prove(&[b"listens", &theirs.bytes, &mine.bytes]);
    let proof = Frame::new(FrameKind::Proof, 0, Bytes::copy_from_slice(&proof));
    send(stream, vec![Frame::new(FrameKind::Hello, 0, mine.bytes.clone()), proof]).await?;
    me.accepts(&theirs.hello)?;
    let proof = expect(stream, FrameKind::Proof).await?;
    if !me.secret.is_proven(&proof, &[b"dials", &theirs.bytes, &mine.bytes]) {
        return Err(wrong(format!(
            "who says to be {} does not know the secret: {SAME_SECRET}",
            theirs.hello.node
        )));
    }
    Ok(theirs.hello.node)
}

/// A peer's name as the network knows it.
pub(super) fn base_name(peer: &str) -> &str {
    peer.split_once('#').map_or(peer, |(name, _)| name)
}

const SAME_SECRET: &str = "start all nodes of a cluster with the same one";

impl Identity {
    fn greeting(&self, lane: Lane) -> io::Result<Greeting> {
        let hello = Hello {
            protocol: PROTOCOL,
            cluster: self.cluster.clone(),
            node: self.node.clone(),
            lane,
            challenge: rand::random(),
        };
        let bytes = postcard::to_stdvec(&hello).map_err(io::Error::other)?.into();
        Ok(Greeting { hello, bytes })
    }

    /// Checks that both claim the same cluster, unless one claims none.
    fn accepts(&self, other: &Hello) -> io::Result<()> {
        if self.cluster == other.cluster || self.cluster.is_empty() || other.cluster.is_empty() {
            return Ok(());
        }
        let (node, theirs, ours) = (&other.node, &other.cluster, &self.cluster);
        Err(wrong(format!("{node} belongs to cluster {theirs:?}, this node to {ours:?}")))
    }
}

async fn read_greeting(stream: &mut BoxStream) -> io::Result<Greeting> {
    let bytes = expect(stream, FrameKind::Hello).await?;
    let unreadable = |error| wrong(format!("a greeting that cannot be read: {error}"));
    let (protocol, _) = postcard::take_from_bytes::<u16>(&bytes).map_err(unreadable)?;
    if protocol != PROTOCOL {
        return Err(wrong(format!(
            "the other node speaks protocol {protocol}, this one speaks {PROTOCOL}: run the same version on all nodes"
        )));
    }
    Ok(Greeting { hello: postcard::from_bytes(&bytes).map_err(unreadable)?, bytes })
}

async fn expect(stream: &mut BoxStream, kind: FrameKind) -> io::Result<Bytes> {
    let frame = Frame::read(stream, LONGEST).await?;
    if frame.kind == kind {
        Ok(frame.body)
    } else {
        Err(wrong("a connection that does not begin with a greeting"))
    }
}

async fn send(stream: &mut BoxStream, frames: Vec<Frame>) -> io::Result<()> {
    let mut out = BytesMut::new();
    frames.iter().for_each(|frame| frame.encode(&mut out));
    stream.write_all(&out).await
}

fn wrong(reason: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason.into())
}
