//! A TCP proxy for each link: the backend that needs no privileges and no kernel features.
//!
//! Each party that opens connections (a node, or all clients together) reaches each node at its own proxy address, which is fixed
//! for the run. A connection has two *directions*, shared by all connections between the same two parties. Cuts and delays apply to
//! directions; [`connection`] describes what a cut does to a connection.
//!
//! A proxy listens exactly while its node does, as [`ProxyNetwork::node_down`] and [`ProxyNetwork::node_up`] report. A paused node
//! keeps listening, as its kernel does.
//!
//! A proxy must never change, reorder or invent a byte, and never continue a stream that has lost bytes.

mod connection;
mod direction;
mod port;
pub mod upstream;

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use growler_plan::{Grudge, NodeName};
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use self::connection::{Connection, Duplex, serve};
use self::direction::Direction;
use self::port::{Port, stop_listening};
use self::upstream::Upstream;
use super::grudge::directions;
use crate::cluster::{ClusterError, Flaw, Network};

/// One directed pair: how `from` reaches `to`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    /// Who connects: a node, or [`growler_plan::CLIENTS`].
    pub from: NodeName,
    /// The node that listens.
    pub to: NodeName,
    /// Where `to` really listens.
    pub target: SocketAddr,
}

/// Why the proxies could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum ProxyError {
    /// No port could be reserved.
    #[error("cannot reserve a loopback port for the link {from} -> {to}: {source}")]
    Bind {
        /// The connecting party.
        from: NodeName,
        /// The listening node.
        to: NodeName,
        /// The system's error.
        source: std::io::Error,
    },
}

type Pair = (NodeName, NodeName);

/// A pair, and the address at which the second party listens.
type Route = (NodeName, NodeName, SocketAddr);

/// Proxies for a set of links. Dropping it resets all connections and frees all ports.
#[derive(Debug)]
pub struct ProxyNetwork {
    links: BTreeMap<Route, Arc<Proxy>>,
    directions: BTreeMap<Pair, Arc<Direction>>,
    runtime: Handle,
    /// One change at a time.
    changing: Mutex<()>,
}

/// The proxy of one link.
#[derive(Debug)]
struct Proxy {
    link: Link,
    upstream: Upstream,
    port: Port,
    up: Arc<Direction>,
    down: Arc<Direction>,
    listening: Mutex<Option<Listening>>,
    open: Mutex<HashMap<u64, Arc<Connection>>>,
    next: AtomicU64,
}

#[derive(Debug)]
struct Listening {
    listener: Arc<TcpListener>,
    accepting: JoinHandle<()>,
}

impl ProxyNetwork {
    /// Reserves a port for every link. A proxy listens only after [`ProxyNetwork::node_up`] for its node. Must be called within a
    /// tokio runtime, on which the proxies then run.
    #[allow(clippy::unused_async, reason = "async tells that a runtime is needed")]
    pub async fn bind(links: Vec<Link>) -> Result<Self, ProxyError> {
        Self::with_upstreams(links, &BTreeMap::new())
    }

    fn with_upstreams(
        links: Vec<Link>,
        of_clients: &BTreeMap<NodeName, Upstream>,
    ) -> Result<Self, ProxyError> {
        let mut network = Self {
            links: BTreeMap::new(),
            directions: BTreeMap::new(),
            runtime: Handle::current(),
            changing: Mutex::new(()),
        };
        for link in links {
            let port = Port::reserve().map_err(|source| ProxyError::Bind {
                from: link.from.clone(),
                to: link.to.clone(),
                source,
            })?;
            let up = network.direction(&link.from, &link.to);
            let down = network.direction(&link.to, &link.from);
            let way = (link.from.clone(), link.to.clone(), link.target);
            let upstream = match of_clients.get(&link.to) {
                Some(upstream) if link.from == growler_plan::CLIENTS => upstream.clone(),
                _ => Upstream { addresses: vec![link.target], is_shared: false },
            };
            network.links.insert(way, Arc::new(Proxy::new(link, upstream, port, up, down)));
        }
        Ok(network)
    }

    /// The fixed proxy address at which `from` reaches `to`, for a node with one listener. `None` if there is no such link.
    #[must_use]
    pub fn address(&self, from: &str, to: &str) -> Option<SocketAddr> {
        let mut links = self.links.values();
        links.find(|proxy| proxy.link.from == from && proxy.link.to == to).map(|proxy| proxy.port.address())
    }

    /// The proxy address at which `from` reaches the listener `target` of `to`.
    #[must_use]
    pub fn way(&self, from: &str, to: &str, target: SocketAddr) -> Option<SocketAddr> {
        self.links.get(&(from.to_owned(), to.to_owned(), target)).map(|proxy| proxy.port.address())
    }

    /// Reports that a node has stopped listening. Once this returns, connection attempts are refused, and its connections are
    /// reset, as the kernel does for a killed process. Connections on a cut link are reset at the heal.
    pub fn node_down(&self, node: &str) {
        let _one = self.changing.lock();
        for proxy in self.links.values().filter(|proxy| !proxy.upstream.is_shared) {
            if proxy.link.to == node {
                proxy.stop_listening();
            }
            if proxy.link.to == node || proxy.link.from == node {
                proxy.lose_node();
            }
        }
    }

    /// Reports that a node listens.
    pub fn node_up(&self, node: &str) -> Result<(), ClusterError> {
        let _one = self.changing.lock();
        let _runtime = self.runtime.enter();
        self.links.values().filter(|proxy| proxy.link.to == node).try_for_each(Proxy::listen)
    }

    /// The direction between two parties, created on first use.
    fn direction(&mut self, from: &str, to: &str) -> Arc<Direction> {
        Arc::clone(self.directions.entry((from.to_owned(), to.to_owned())).or_default())
    }

    /// Refuses a grudge that names a direction that no link has.
    fn check(&self, grudge: &Grudge, action: &'static str) -> Result<(), ClusterError> {
        match directions(grudge).find(|(from, to)| !self.directions.contains_key(&pair(from, to))) {
            Some((from, to)) => {
                Err(ClusterError::new(action, to, format!("there is no link between {from} and {to}")))
            }
            None => Ok(()),
        }
    }
}

impl Drop for ProxyNetwork {
    fn drop(&mut self) {
        for proxy in self.links.values() {
            proxy.stop_listening();
            proxy.open.lock().values().for_each(|connection| connection.reset());
        }
    }
}

#[async_trait]
impl Network for ProxyNetwork {
    async fn set_grudge(&self, grudge: &Grudge) -> Result<(), ClusterError> {
        self.check(grudge, "cut")?;
        let _one = self.changing.lock();
        for ((from, to), direction) in &self.directions {
            direction.set_cut(grudge.get(to).is_some_and(|cut| cut.contains(from)));
        }
        self.links.values().for_each(|proxy| proxy.reset_doomed());
        Ok(())
    }

    async fn set_delay(&self, on: &Grudge, delay_ms: u64) -> Result<(), ClusterError> {
        self.check(on, "slow")?;
        let _one = self.changing.lock();
        for ((from, to), direction) in &self.directions {
            let slow = on.get(to).is_some_and(|slow| slow.contains(from));
            direction.set_delay_ms(if slow { delay_ms } else { 0 });
        }
        Ok(())
    }

    async fn set_flaw(&self, on: &Grudge, flaw: Option<Flaw>) -> Result<(), ClusterError> {
        self.check(on, "spoil")?;
        let _one = self.changing.lock();
        for ((from, to), direction) in &self.directions {
            direction.set_flaw(flaw.filter(|_| on.get(to).is_some_and(|spoiled| spoiled.contains(from))));
        }
        Ok(())
    }

    fn counters(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        self.directions.iter().map(|((from, to), d)| (format!("{from}->{to}"), d.counters())).collect()
    }
}

impl Proxy {
    fn new(link: Link, upstream: Upstream, port: Port, up: Arc<Direction>, down: Arc<Direction>) -> Self {
        let (listening, open) = (Mutex::default(), Mutex::default());
        Self { link, upstream, port, up, down, listening, open, next: AtomicU64::new(0) }
    }

    fn duplex(&self) -> Duplex<'_> {
        Duplex { up: &self.up, down: &self.down }
    }

    fn listen(self: &Arc<Self>) -> Result<(), ClusterError> {
        let mut listening = self.listening.lock();
        if listening.is_some() {
            return Ok(());
        }
        let failed =
            |e| ClusterError::new("listen for", &self.link.to, format!("{}: {e}", self.port.address()));
        let listener = Arc::new(self.port.listen().map_err(failed)?);
        let accepting = tokio::spawn(Arc::clone(self).accept(Arc::clone(&listener)));
        *listening = Some(Listening { listener, accepting });
        Ok(())
    }

    fn stop_listening(&self) {
        if let Some(Listening { listener, accepting }) = self.listening.lock().take() {
            stop_listening(&listener);
            accepting.abort();
        }
    }

    async fn accept(self: Arc<Self>, listener: Arc<TcpListener>) {
        loop {
            match listener.accept().await {
                Ok((client, _)) => self.open(client),
                Err(e) => {
                    tracing::debug!("accepting for {}: {e}", self.link.to);
                    // Out of file descriptors, or the connection is already gone. Both are transient.
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
            }
        }
    }

    fn open(self: &Arc<Self>, client: tokio::net::TcpStream) {
        let proxy = Arc::clone(self);
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        let connection = Arc::new(Connection::default());
        self.open.lock().insert(id, Arc::clone(&connection));
        tokio::spawn(async move {
            serve(client, &proxy.upstream.addresses, proxy.duplex(), &connection).await;
            proxy.open.lock().remove(&id);
        });
    }

    /// Resets every connection that lost bytes or its node, unless the link is still cut.
    fn reset_doomed(&self) {
        if self.duplex().whole() {
            self.open.lock().values().filter(|c| c.is_doomed()).for_each(|c| c.reset());
        }
    }

    fn lose_node(&self) {
        self.open.lock().values().for_each(|connection| connection.doom());
        self.reset_doomed();
    }
}

fn pair(from: &str, to: &str) -> Pair {
    (from.to_owned(), to.to_owned())
}
