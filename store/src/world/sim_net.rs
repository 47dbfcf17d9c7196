//! An in-memory network in which a test cuts links and kills nodes.
//!
//! A node is reached by its name: it listens there, or at its name with a colon and something behind it. While a
//! direction is cut, its bytes vanish without a trace, and no connection can be made; one that lost bytes is reset when
//! the cut is healed. When a node dies, its connections end, with all that was under way on them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf, duplex, split};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::net::{BoxStream, Listener, Net};

/// How many bytes a connection takes before their reader does.
const BUFFER: usize = 64 << 10;

/// The network between all nodes. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct SimNet {
    network: Arc<Network>,
}

#[derive(Debug, Default)]
struct Network {
    /// The listeners, by address.
    endpoints: Mutex<BTreeMap<String, Endpoint>>,
    /// The running nodes, each with a token that is cancelled when it is killed.
    lives: Mutex<BTreeMap<String, CancellationToken>>,
    cuts: watch::Sender<BTreeSet<(String, String)>>,
}

#[derive(Clone, Debug)]
struct Endpoint {
    life: CancellationToken,
    streams: mpsc::UnboundedSender<BoxStream>,
}

impl SimNet {
    /// The network of a node that starts. Any earlier incarnation of it is killed.
    #[must_use]
    pub fn join(&self, node: &str) -> Arc<dyn Net> {
        self.kill(node);
        let life = CancellationToken::new();
        self.network.lives.lock().insert(node.to_owned(), life.clone());
        Arc::new(NodeNet { network: self.network.clone(), me: node.to_owned(), life })
    }

    /// Ends all connections of a node at once, and its listening.
    pub fn kill(&self, node: &str) {
        if let Some(life) = self.network.lives.lock().remove(node) {
            life.cancel();
        }
    }

    /// From now on nothing gets from one node to the other.
    pub fn cut(&self, from: &str, to: &str) {
        self.network.cuts.send_modify(|cuts| {
            cuts.insert((from.to_owned(), to.to_owned()));
        });
    }

    /// Heals every cut.
    pub fn heal(&self) {
        self.network.cuts.send_modify(BTreeSet::clear);
    }
}

impl Network {
    fn is_cut(&self, from: &str, to: &str) -> bool {
        self.cuts.borrow().contains(&(from.to_owned(), to.to_owned()))
    }
}

/// The network as one node sees it, in one of its lives.
#[derive(Debug)]
struct NodeNet {
    network: Arc<Network>,
    me: String,
    life: CancellationToken,
}

#[async_trait]
impl Net for NodeNet {
    async fn connect(&self, peer: &str) -> io::Result<BoxStream> {
        let node = peer.split(':').next().unwrap_or(peer);
        if self.network.is_cut(&self.me, node) || self.network.is_cut(node, &self.me) {
            std::future::pending::<()>().await;
        }
        let refused = || io::Error::new(io::ErrorKind::ConnectionRefused, format!("{peer} does not listen"));
        let endpoint = self.network.endpoints.lock().get(peer).cloned();
        let endpoint = endpoint.filter(|endpoint| !endpoint.life.is_cancelled() && !self.life.is_cancelled());
        let endpoint = endpoint.ok_or_else(refused)?;
        let ((mine, near), (far, theirs)) = (duplex(BUFFER), duplex(BUFFER));
        endpoint.streams.send(Box::new(theirs)).map_err(|_| refused())?;
        let ((near_read, near_write), (far_read, far_write)) = (split(near), split(far));
        let (network, me, life, node) =
            (self.network.clone(), self.me.clone(), self.life.clone(), node.to_owned());
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = life.cancelled() => {}
                () = endpoint.life.cancelled() => {}
                () = carry(&network, &me, &node, near_read, far_write) => {}
                () = carry(&network, &node, &me, far_read, near_write) => {}
            }
        });
        Ok(Box::new(mine))
    }

    async fn connect_as_client(&self, node: &str) -> io::Result<BoxStream> {
        self.connect(&format!("{node}:clients")).await
    }

    async fn listen(&self, address: &str) -> io::Result<Box<dyn Listener>> {
        let (streams, incoming) = mpsc::unbounded_channel();
        self.network
            .endpoints
            .lock()
            .insert(address.to_owned(), Endpoint { life: self.life.clone(), streams });
        Ok(Box::new(SimListener(incoming)))
    }
}

/// Carries bytes one way until the connection ends, or lost some and the cut was healed.
async fn carry(
    network: &Network,
    from: &str,
    to: &str,
    mut read: ReadHalf<DuplexStream>,
    mut write: WriteHalf<DuplexStream>,
) {
    let mut cuts = network.cuts.subscribe();
    let mut bytes = vec![0; BUFFER / 4];
    let mut lossy = false;
    loop {
        tokio::select! {
            biased;
            changed = cuts.changed() => if changed.is_err() || (lossy && !network.is_cut(from, to)) {
                return;
            },
            read = read.read(&mut bytes) => match read {
                Ok(0) | Err(_) => return,
                Ok(_) if network.is_cut(from, to) => lossy = true,
                Ok(length) => if write.write_all(&bytes[..length]).await.is_err() {
                    return;
                },
            },
        }
    }
}

#[derive(Debug)]
struct SimListener(mpsc::UnboundedReceiver<BoxStream>);

#[async_trait]
impl Listener for SimListener {
    async fn accept(&mut self) -> BoxStream {
        match self.0.recv().await {
            Some(stream) => stream,
            // Another listener has taken the address.
            None => std::future::pending().await,
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))
    }
}
