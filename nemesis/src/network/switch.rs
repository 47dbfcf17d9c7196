//! A network namespace for each node, joined by a switch in user space.
//!
//! ```text
//! this process (clients, control) ──veth──┐
//! n1 ─────────────────────────────veth──┼── the switch's namespace: one packet socket, one thread
//! n2 ─────────────────────────────veth──┘
//! ```
//!
//! Every IPv4 packet passes the [`forwarder`], which knows its link from its addresses. Unlike a proxy it cannot be bypassed, and it
//! resets nothing: TCP retransmits after a heal, so what was sent during a cut may arrive late.
//!
//! Kills and pauses reach all of a node's processes; without namespaces, they miss one that has detached itself. A heal
//! resets no connection. Before Linux 6.15, a connection can then stay silent for about as long as it was cut, which adds
//! to the measured recovery time.

mod forwarder;
mod probe;
mod socket;
mod wiring;

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::process::Command;
use std::sync::Arc;
use std::thread;
use std::time::Instant;

use async_trait::async_trait;
use growler_plan::{CLIENTS, Grudge, NodeName};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::time::TimeSpec;
use parking_lot::Mutex;

use self::forwarder::{Forwarder, Rules};
pub use self::probe::probe;
use self::socket::{Receiver, Sender};
use self::wiring::{Hub, NetworkNamespace};
use super::grudge::directions;
use crate::cluster::{ClusterError, Impairments, Network, Unavailable};
use crate::namespace::{has_network, refused};

/// The source address of this process, unless a socket asks for [`SwitchNetwork::CONTROL`].
const CLIENTS_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 254);
/// The most packets that are forwarded before a change of the rules gets its turn.
const BATCH: usize = 64;

/// The switch and its namespaces. Needs [`crate::namespace::enter`] with a network.
#[derive(Debug)]
pub struct SwitchNetwork {
    /// Who is at each port: the clients at 0, and each node at its number.
    ports: Vec<NodeName>,
    namespaces: BTreeMap<NodeName, NetworkNamespace>,
    forwarder: Arc<Mutex<Forwarder>>,
    /// A byte wakes the switch's thread, and closing ends it.
    wake: UnixStream,
    _hub: Option<Hub>,
}

impl SwitchNetwork {
    /// A source address of this process whose packets no fault touches: for readiness and leadership probes.
    pub const CONTROL: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 253);

    /// The most nodes that a switch can have.
    pub const MAX_NODES: usize = 200;

    /// The address of the node with this number, from 1.
    #[must_use]
    pub fn address(index: usize) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, 0, index as u8)
    }

    /// Creates the namespaces and links. The seed decides which packets a fault hits.
    ///
    /// # Errors
    /// When the machine forbids it, or this process is still connected to another switch.
    pub async fn create(nodes: &[NodeName], seed: u64) -> Result<Self, Unavailable> {
        Self::build(nodes, seed, Some(Hub::claim()?)).await
    }

    async fn build(nodes: &[NodeName], seed: u64, hub: Option<Hub>) -> Result<Self, Unavailable> {
        if !has_network() {
            return Err(Unavailable::new("this process has not entered a network namespace of its own"));
        }
        if nodes.len() > Self::MAX_NODES {
            return Err(Unavailable::new(format!("a switch has room for {} nodes", Self::MAX_NODES)));
        }
        let switch = NetworkNamespace::create()?;
        let (receiver, sender) = switch.run(socket::open).map_err(|e| refused("open a packet socket", e))?;
        let mut namespaces = BTreeMap::new();
        for (port, node) in (1..).zip(nodes) {
            let namespace = NetworkNamespace::create()?;
            wiring::connect(&switch, port, &namespace, &[Self::address(port)]).await?;
            namespaces.insert(node.clone(), namespace);
        }
        if let Some(hub) = &hub {
            hub.connect(&switch, &[CLIENTS_ADDRESS, Self::CONTROL]).await?;
        }
        let forwarder = Arc::new(Mutex::new(Forwarder::new(nodes.len() + 1, seed)));
        let wake = start(receiver, sender, Arc::clone(&forwarder))
            .map_err(|e| Unavailable::new(format!("cannot start the switch: {e}")))?;
        let ports = [CLIENTS.to_owned()].into_iter().chain(nodes.iter().cloned()).collect();
        Ok(Self { ports, namespaces, forwarder, wake, _hub: hub })
    }

    /// Makes the command run in the node's network namespace. If there is no such node, the command fails to start.
    pub fn run_on(&self, node: &str, command: &mut Command) {
        NetworkNamespace::enter_at_start(self.namespaces.get(node).cloned(), command);
    }

    /// Gives every link new rules, unless `named` has a link that does not exist.
    fn change<'a>(
        &self,
        action: &'static str,
        mut named: impl Iterator<Item = (&'a NodeName, &'a NodeName)>,
        change: impl Fn(&NodeName, &NodeName, &mut Rules),
    ) -> Result<(), ClusterError> {
        let exists = |from, to| from != to && self.ports.contains(from) && self.ports.contains(to);
        if let Some((from, to)) = named.find(|(from, to)| !exists(*from, *to)) {
            let reason = format!("there is no link between {from} and {to}");
            return Err(ClusterError { action, node: to.clone(), reason });
        }
        let change =
            |from: usize, to: usize, rules: &mut Rules| change(&self.ports[from], &self.ports[to], rules);
        self.forwarder.lock().change(Instant::now(), change);
        // Waiting packets may be due sooner now.
        (&self.wake).write_all(&[0]).map_err(|e| ClusterError {
            action,
            node: "links".to_owned(),
            reason: format!("the switch has stopped: {e}"),
        })
    }
}

/// Starts the thread that forwards, and returns what wakes it.
fn start(mut receiver: Receiver, sender: Sender, forwarder: Arc<Mutex<Forwarder>>) -> io::Result<UnixStream> {
    let (wake, woken) = UnixStream::pair()?;
    thread::Builder::new().name("growler-switch".to_owned()).spawn(move || {
        if let Err(e) = forward(&mut receiver, &sender, &forwarder, &woken) {
            tracing::error!("the switch has stopped: {e}");
        }
    })?;
    Ok(wake)
}

fn forward(
    receiver: &mut Receiver,
    sender: &Sender,
    forwarder: &Mutex<Forwarder>,
    mut woken: &UnixStream,
) -> io::Result<()> {
    let mut send = |port: usize, frame: &[u8]| sender.send(wiring::port_index(port), frame);
    loop {
        let (now, mut forwarder) = (Instant::now(), forwarder.lock());
        let received = receiver.receive(BATCH, |frame| forwarder.accept(frame, now, &mut send));
        let next = forwarder.release(now, &mut send);
        drop(forwarder);
        if received == BATCH {
            continue;
        }
        let timeout = next.map(|due| TimeSpec::from_duration(due.saturating_duration_since(Instant::now())));
        let mut events = [woken.as_fd(), receiver.as_fd()].map(|fd| PollFd::new(fd, PollFlags::POLLIN));
        match ppoll(&mut events, timeout, None) {
            Ok(_) | Err(Errno::EINTR) => (),
            Err(e) => return Err(e.into()),
        }
        if events[0].any() == Some(true) && woken.read(&mut [0; 64])? == 0 {
            return Ok(());
        }
    }
}

fn names(grudge: &Grudge, from: &str, to: &str) -> bool {
    grudge.get(to).is_some_and(|senders| senders.contains(from))
}

#[async_trait]
impl Network for SwitchNetwork {
    async fn set_grudge(&self, grudge: &Grudge) -> Result<(), ClusterError> {
        self.change("cut", directions(grudge), |from, to, rules| rules.cut = names(grudge, from, to))
    }

    async fn set_delay(&self, on: &Grudge, delay_ms: u64) -> Result<(), ClusterError> {
        self.change("slow", directions(on), |from, to, rules| {
            rules.delay_ms = if names(on, from, to) { delay_ms } else { 0 };
        })
    }

    async fn set_impairments(&self, all: &Impairments) -> Result<(), ClusterError> {
        self.change("impair", all.keys().map(|(from, to)| (from, to)), |from, to, rules| {
            rules.impairment = all.get(&(from.clone(), to.clone())).copied().unwrap_or_default();
        })
    }

    fn sees_packets(&self) -> bool {
        true
    }

    fn counters(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        let counters = self.forwarder.lock().counters();
        let named = |(from, to, counters): (usize, usize, forwarder::Counters)| {
            (format!("{}->{}", self.ports[from], self.ports[to]), counters.named())
        };
        counters.into_iter().map(named).collect()
    }
}
