//! Connections between nodes, and those that clients make.
//!
//! Peers are addressed by name, and each node may reach a peer at a different address, through its own proxy. A connection
//! is an ordered byte stream that may stall for ever, so its users set deadlines by the node's clock.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};

use super::platform;
use super::seldom::Seldom;

/// A byte stream in both directions.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for T {}

/// Any [`Stream`].
pub type BoxStream = Box<dyn Stream>;

/// The network as one node sees it.
#[async_trait]
pub trait Net: Debug + Send + Sync + 'static {
    /// Opens a connection to the peer called `peer`. May hang while the network is cut.
    ///
    /// # Errors
    /// The name is unknown (`NotFound`), or the connection was refused or reset.
    async fn connect(&self, peer: &str) -> io::Result<BoxStream>;

    /// Opens a connection to the client port of a node of another cell. Such a node is no peer, so its name leads there.
    async fn connect_as_client(&self, node: &str) -> io::Result<BoxStream> {
        self.connect(node).await
    }

    /// Notes the address that a peer advertises. A configured address takes precedence.
    fn learn(&self, peer: &str, address: &str) {
        let _ = (peer, address);
    }

    /// Listens on `address`, `host:port`; port 0 lets the system choose.
    ///
    /// # Errors
    /// The address is taken or not this machine's.
    async fn listen(&self, address: &str) -> io::Result<Box<dyn Listener>>;
}

/// Accepts connections.
#[async_trait]
pub trait Listener: Debug + Send + Sync + 'static {
    /// The next connection, skipping those that fail. It is cancel-safe.
    async fn accept(&mut self) -> BoxStream;

    /// Where it listens.
    fn local_addr(&self) -> io::Result<SocketAddr>;
}

/// TCP on the host, with one address per peer.
#[derive(Clone, Debug, Default)]
pub struct TokioNet {
    peers: BTreeMap<String, String>,
    advertised: Arc<Mutex<BTreeMap<String, String>>>,
}

impl TokioNet {
    /// A network in which each name of `peers` leads to its `host:port`.
    pub fn new(peers: BTreeMap<String, String>) -> Self {
        TokioNet { peers, advertised: Arc::default() }
    }
}

#[async_trait]
impl Net for TokioNet {
    async fn connect(&self, peer: &str) -> io::Result<BoxStream> {
        let unknown = || io::Error::new(io::ErrorKind::NotFound, format!("no address known for node {peer}"));
        let address = self.peers.get(peer).cloned().or_else(|| self.advertised.lock().get(peer).cloned());
        let stream = TcpStream::connect(address.ok_or_else(unknown)?).await?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }

    fn learn(&self, peer: &str, address: &str) {
        self.advertised.lock().insert(peer.to_owned(), address.to_owned());
    }

    async fn listen(&self, address: &str) -> io::Result<Box<dyn Listener>> {
        Ok(Box::new(Acceptor { listener: TcpListener::bind(address).await?, trouble: Seldom::default() }))
    }
}

/// How long to wait before a connection is taken after one could not be.
const PAUSE: Duration = Duration::from_millis(50);

/// How long the other side may leave unread what it was sent, before the connection ends, in milliseconds.
const UNREAD_MS: u32 = 60_000;

/// A TCP listener that retries after errors. A process without free file descriptors fails every `accept` at once, so it
/// pauses between attempts, in the host's time, and limits its log messages. Open connections are unaffected.
#[derive(Debug)]
struct Acceptor {
    listener: TcpListener,
    trouble: Seldom,
}

#[async_trait]
impl Listener for Acceptor {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    async fn accept(&mut self) -> BoxStream {
        loop {
            match self.listener.accept().await {
                Ok((stream, _)) => {
                    if let Err(error) = set_up(&stream) {
                        tracing::debug!(%error, "a connection keeps the system's settings");
                    }
                    return Box::new(stream);
                }
                Err(error) => {
                    if self.trouble.is_due() {
                        tracing::warn!(
                            "no connection can be taken: {error}; it is tried again and again, and those that there are \
                             go on. If too many files are open, raise the limit (`ulimit -n`)"
                        );
                    }
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }
}

fn set_up(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    platform::limit_unread(stream, UNREAD_MS)
}
