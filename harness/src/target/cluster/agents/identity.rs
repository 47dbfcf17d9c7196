//! Checks that `pid` names the server behind a node's endpoint. Otherwise faults would hit another process, and the
//! node would pass.
//!
//! `pid` is the cluster file's command that prints the node's process IDs. The *agent* is the growler process on the node's host.
//! A *forwarder* passes connections on to the server, as a forwarded port does.
//!
//! Growler opens idle connections to the endpoint, and the agent must see them arrive. That works for any protocol over TCP.
//!
//! A forwarded port hides their source addresses, so growler counts them instead. It then opens over three times as many as other
//! clients do, up to 64, and rejects a server that is too busy for that. With `listen-port` it only checks that the processes
//! listen there, and the verdict notes the assumption. The run also gives `environment` if an HTTP endpoint responds right after
//! its node's kill or pause, or if after a restart `pid` names a process that ran beside the node.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use growler_clock::{Moment, timeout};
use growler_plan::NodeName;
use tokio::net::TcpStream;
use tokio::time::sleep;

use super::{AgentNode, Agents};
use crate::target::endpoints::resolve;

const CONNECTIONS: usize = 4;
/// Behind a forwarder, growler opens this many more connections for each that other clients open and close in the same time.
const CONNECTIONS_PER_STRANGER: usize = 3;
const CONNECTIONS_MAX: usize = 64;
const CONNECT_INTERVAL: Duration = Duration::from_millis(1);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a forwarder gets to pass on the opening or closing of a connection. It doubles with each attempt.
const FIRST_DELAY: Duration = Duration::from_millis(100);
const DELAY_MAX: Duration = Duration::from_secs(1);
/// How long the check of a node that was already running may take.
const PATIENCE: Duration = Duration::from_secs(5);
/// Forwarded connections must arrive in this many rounds in a row, since other clients' could match once by chance.
const FORWARDED_ROUNDS: usize = 3;

const NOT_REACHED: &str = "connections to the endpoint do not reach the process that `pid` names; correct `pid`, or \
                           set `listen-port` if the endpoint is a gateway";
const TOO_BUSY: &str = "the process that `pid` names has too many new clients to tell whether the endpoint leads to it; \
                        correct `pid`, or set `listen-port`";

/// How test connections reached the processes that `pid` names.
enum Arrival {
    /// They arrived with their own source addresses.
    Direct,
    /// Their addresses were not seen, but this many connections opened, stayed and closed at the same times as they did.
    Coincident(usize),
}

impl Agents {
    pub(super) async fn find_wrong_pids(&self) -> BTreeMap<NodeName, String> {
        let mut wrong = BTreeMap::new();

        // One node at a time, or two nodes with swapped `pid` commands would see each other's connections.
        for name in self.nodes.keys().filter(|name| !self.file.nodes[*name].is_spare) {
            if let Err(why) = self.check_identity(name).await {
                wrong.insert(name.clone(), why);
            }
        }
        wrong
    }

    pub(super) async fn check_identity(&self, name: &str) -> Result<(), String> {
        // For a stack of its own, growler has written `pid` itself.
        if self.file.is_ours() {
            return Ok(());
        }

        let node = &self.nodes[name];
        let listen_port = self.file.nodes[name].agent().and_then(|keys| keys.listen_port);

        // A forwarder accepts connections before a new node listens.
        let may_be_starting = node.remote.was_started() || self.file.set_up.is_some();
        let patience = if may_be_starting { self.file.deadline } else { PATIENCE };

        let began = Moment::now();
        let mut delay = FIRST_DELAY;
        let mut strangers = 0;
        loop {
            let checked = match listen_port {
                Some(port) => node.check_listener(port).await,
                // The shared endpoint may lead to any node, so it proves nothing. The node's start has shown that it listens.
                None if self.file.own_endpoint(name).is_none() => Ok(()),
                None => node.check_arrival(delay, &mut strangers).await,
            };
            if checked.is_ok() || began.elapsed() >= patience {
                return checked;
            }

            sleep(delay).await;
            delay = (delay * 2).min(DELAY_MAX);
        }
    }
}

impl AgentNode {
    async fn check_listener(&self, port: u16) -> Result<(), String> {
        if self.remote.sockets().await?.ports.contains(&port) {
            return Ok(());
        }
        Err(format!(
            "the process that `pid` names does not listen on port {port}; correct `pid` or `listen-port`"
        ))
    }

    /// Checks that connections to the endpoint reach the node's processes, directly or through a forwarder. `delay` is the time
    /// that a forwarder gets to pass them on. `strangers` is the most connections that other clients opened and closed in one
    /// round; it is updated, and carries over to the next attempt.
    async fn check_arrival(&self, delay: Duration, strangers: &mut usize) -> Result<(), String> {
        if matches!(self.trace_connections(CONNECTIONS, delay).await?, Arrival::Direct) {
            return Ok(());
        }

        for _ in 0..FORWARDED_ROUNDS {
            *strangers = self.count_arrivals(0, delay).await?.max(*strangers);

            let count = CONNECTIONS + CONNECTIONS_PER_STRANGER * *strangers;
            if count > CONNECTIONS_MAX {
                return Err(TOO_BUSY.to_owned());
            }
            if self.count_arrivals(count, delay).await? < count {
                return Err(NOT_REACHED.to_owned());
            }
        }
        Ok(())
    }

    /// Opens and closes `count` connections to the endpoint, and returns how many the agent saw open and close at the same times.
    /// With 0, that measures other clients' traffic. `delay` is the time that a forwarder gets for each step.
    async fn count_arrivals(&self, count: usize, delay: Duration) -> Result<usize, String> {
        Ok(match self.trace_connections(count, delay).await? {
            Arrival::Direct => count,
            Arrival::Coincident(arrived) => arrived,
        })
    }

    async fn trace_connections(&self, count: usize, delay: Duration) -> Result<Arrival, String> {
        let before = self.clients_after(Duration::ZERO).await?;
        let streams =
            self.connect(count).await.map_err(|e| format!("cannot connect to its endpoint: {e:#}"))?;

        let came = &self.clients_after(delay).await? - &before;
        if count > 0
            && streams.iter().all(|stream| stream.local_addr().is_ok_and(|source| came.contains(&source)))
        {
            return Ok(Arrival::Direct);
        }

        let stayed = &came & &self.clients_after(delay * 3).await?;
        drop(streams);
        let went = &stayed - &self.clients_after(delay).await?;

        Ok(Arrival::Coincident(went.len()))
    }

    async fn connect(&self, count: usize) -> anyhow::Result<Vec<TcpStream>> {
        let address = resolve(&self.endpoint).await?;

        let mut streams = Vec::new();
        for _ in 0..count {
            streams.push(timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await??);
            // A forwarder may have a short backlog.
            sleep(CONNECT_INTERVAL).await;
        }
        Ok(streams)
    }

    async fn clients_after(&self, delay: Duration) -> Result<BTreeSet<SocketAddr>, String> {
        sleep(delay).await;
        Ok(self.remote.sockets().await?.clients)
    }
}
