//! How two nodes make sure of each other before they say anything else.
//!
//! Anybody on the machine can connect to a node's port, and a port can be taken by somebody else while its node is
//! down. So each side draws a challenge, and proves that it knows the cluster's secret without showing it:
//!
//! ```text
//! who dials                        who listens
//!     greeting, challenge   ─────▶
//!                           ◀─────  greeting, challenge, proof
//!     proof, first requests ─────▶
//! ```
//!
//! A proof is an HMAC over both greetings, byte for byte, and over which side gives it: it fits this connection and no
//! other, and cannot be sent back to its giver. The way takes one turn more than none at all would, since requests
//! follow the second proof at once. Until it is right nothing is decoded but a [`Hello`], and no more than
//! [`LONGEST`] bytes are taken.
//!
//! What this does not do: what follows is neither encrypted nor signed. Somebody through whose hands the connection
//! goes, as it goes through the harness's proxies, can read and change it.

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
    /// What the nodes of the cluster know and nobody else does.
    pub secret: Secret,
}

/// Who speaks: the first frame in each direction.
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

/// Answers the greeting of who dialled, and returns its name once that is proven.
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

    /// Whether the two may talk, as far as they say themselves.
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
