//! Estimates the file descriptors of a run before it starts.
//!
//! Running out of them looks like a failure of the system under test: connections are not accepted, and logs cannot be
//! opened. So growler raises its limit, which nodes inherit ([`raise`]), and rejects a run that may need more ([`check`]).
//!
//! The estimate is an upper bound, with every client connected to every node and every probe in flight.
//! `harness/tests/runs/shortages.rs` compares it with the real peak.
//!
//! *Burst clients* are extra clients that send to a node at the moment it returns from a fault.

use std::time::Duration;

use anyhow::anyhow;
use growler_nemesis::fault::properties::Property;
use growler_nemesis::stage::Capability;
use growler_plan::Plan;
use growler_store::node::besides_clients;
use growler_workloads::probe::KEYS_TRIED;
use nix::sys::resource::{Resource, getrlimit, setrlimit};

use super::load::burst;
use crate::spec::{TestSpec, needs};

/// The descriptors that growler always needs: standard streams, the runtime, signals, the history, the scratch directory's
/// lock, and a file that is being written.
const OF_A_PROCESS: u64 = 32;
/// The largest number of kinds of request that a probe makes ([`growler_workloads::workload::Service`]).
const SERVICES: u64 = 3;
/// The connections of a node to one peer: it keeps two, and dials a new one before the old one has ended.
const PER_PEER: u64 = 4;
/// The descriptors of a proxied link: a reserved port and a listener.
const PER_LINK: u64 = 2;
/// The descriptors that a proxy needs for one connection: two sockets.
const PER_PROXIED: u64 = 2;
/// The descriptors for one external client: three pipes, its process, a socket to its watchdog, and a spare for a restart.
const PER_CLIENT_PROCESS: u64 = 6;
/// The descriptors for sampling one node: its `node.times`, and its leader probe (a connection, or a command's pipes and
/// process).
const PER_SAMPLED: u64 = 6;

/// Raises the soft limit on open files as far as the system allows. A failure is only logged.
pub(crate) fn raise() {
    if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE)
        && let most = crate::platform::most_open_files(hard)
        && soft != most
        && let Err(e) = setrlimit(Resource::RLIMIT_NOFILE, most, hard)
    {
        tracing::warn!("the limit of open files stays at {soft}, although {most} are allowed: {e}");
    }
}

/// Rejects a run that may exceed the soft limit on open files. The error suggests a limit, and a concurrency if one fits.
pub(crate) fn check(spec: &TestSpec, plan: &Plan) -> anyhow::Result<()> {
    let (limit, _) = getrlimit(Resource::RLIMIT_NOFILE)?;
    let load = Load::of(spec, plan);
    if load.most() <= limit {
        return Ok(());
    }
    let fewer = (1..load.clients).rev().find(|&clients| Load { clients, ..load }.most() <= limit);
    let or = fewer.map(|clients| format!(", or run it with --concurrency {clients}")).unwrap_or_default();
    let parts: Vec<_> = load.harness().iter().map(|(what, count)| format!("{count} for {what}")).collect();
    let nodes = match load.bundled {
        true => format!(", and a node of the store up to {}", load.node()),
        false => String::new(),
    };
    Err(anyhow!(
        "a process may open {limit} files here, and this run may need more: growler itself up to {} ({}){nodes}. \
         Raise the limit (`ulimit -n {}`){or}",
        total(&load.harness()),
        parts.join(", "),
        load.most(),
    ))
}

/// The inputs of the estimate.
#[derive(Debug, Clone, Copy)]
struct Load {
    clients: u64,
    nodes: u64,
    /// Whether the system under test is growler's own store.
    bundled: bool,
    /// Whether connections to the nodes pass through growler's proxies.
    proxied: bool,
    /// Whether the run uses an external client.
    external: bool,
    /// Whether external clients connect through the proxies of request faults.
    intercepted: bool,
    /// Whether the nodes' logs and leaders are sampled.
    sampled: bool,
    /// The number of probe keys: one for each partition.
    probed: u64,
    /// How often a client may time out and reconnect while a fault holds its old connections open.
    given_up: u64,
    /// The clients that each node has for bursts.
    burst: u64,
    /// The extra clients of the fault `surge` and of the workload `noisy-neighbour`.
    extra: u64,
    /// The workers of the other workloads, and their clients for bursts at each node.
    companions: u64,
    /// The read-only clients, each of which stays with its node.
    readers: u64,
    /// Whether each worker may start an external client for every node.
    follows_leader: bool,
}

impl Load {
    fn of(spec: &TestSpec, plan: &Plan) -> Self {
        let store = spec.target.store();
        // Unknown for endpoints: few report their partitions.
        let partitions = store.and_then(|store| store.settings.get("partitions")?.parse().ok()).unwrap_or(1);
        let timeout = spec.load.timeout.as_millis().max(1);
        Self {
            clients: spec.load.concurrency as u64,
            nodes: spec.target.nodes().len() as u64,
            bundled: store.is_some(),
            proxied: store.is_some() || !spec.faults.kinds.is_empty(),
            external: spec.client.is_some(),
            intercepted: spec.client.is_some()
                && spec.faults.kinds.iter().any(|kind| needs(kind).contains(&Capability::Requests)),
            sampled: spec.target.endpoints().is_none(),
            probed: partitions.min(KEYS_TRIED as u64),
            given_up: longest_hold(plan).as_millis().div_ceil(timeout) as u64,
            burst: burst::Settings::of(spec).per_node() as u64,
            extra: burst::Settings::of(spec).others as u64,
            companions: spec.companions().iter().map(clients_of_companion).sum(),
            readers: burst::Settings::of(spec).readers as u64,
            follows_leader: spec.is_leader_only(),
        }
    }

    /// The most descriptors that any one process may need: growler, or a node of the bundled store.
    fn most(self) -> u64 {
        total(&self.harness()).max(if self.bundled { self.node() } else { 0 })
    }

    /// The descriptors that growler itself may have open, as `(purpose, count)`.
    fn harness(self) -> Vec<(String, u64)> {
        let Self { clients, nodes, probed, .. } = self;
        let sides = 1 + PER_PROXIED * (u64::from(self.proxied) + u64::from(self.intercepted));
        let links = if self.bundled { nodes * nodes } else { nodes };
        let mut parts = vec![
            (format!("{clients} clients of {nodes} nodes"), clients * nodes * sides),
            ("probes".to_owned(), nodes * probed * SERVICES * sides),
        ];
        if self.burst > 0 {
            parts.push(("bursts".to_owned(), self.burst() * nodes * sides));
        }
        if self.extra > 0 {
            parts.push(("surges and noise".to_owned(), self.extra * nodes * sides));
        }
        if self.companions > 0 {
            let processes = if self.external { PER_CLIENT_PROCESS } else { 0 };
            parts.push(("the other workloads".to_owned(), self.companions * nodes * (sides + processes)));
        }
        if self.readers > 0 {
            parts.push(("read-only clients".to_owned(), self.readers * sides));
        }
        if self.proxied {
            let between = if self.bundled { nodes * (nodes - 1) * PER_PEER * PER_PROXIED } else { 0 };
            let held = clients * self.given_up * PER_PROXIED;
            parts.push(("the links".to_owned(), links * PER_LINK + between + held));
        }
        if self.external {
            let clients = if self.follows_leader { clients * nodes } else { clients };
            parts.push((
                "client processes".to_owned(),
                (clients + self.readers + nodes * (1 + self.burst)) * PER_CLIENT_PROCESS,
            ));
        }
        let sampling = if self.sampled { nodes * PER_SAMPLED } else { 0 };
        parts.push(("itself".to_owned(), OF_A_PROCESS + nodes + sampling));
        parts
    }

    /// The most descriptors that a node of the bundled store may have open.
    fn node(self) -> u64 {
        let Self { clients, nodes, probed, given_up, .. } = self;
        let probes = probed * SERVICES + u64::from(self.sampled);
        besides_clients(nodes as usize - 1)
            + clients * (1 + given_up)
            + probes
            + self.burst()
            + self.extra
            + self.companions
    }

    /// The number of burst clients of each node, capped at twice `clients`. The cap is applied again here, because `check` also
    /// tries lower concurrencies.
    fn burst(self) -> u64 {
        self.burst.min(2 * self.clients)
    }
}

/// A companion's workers, the client of its set-up, and its extra clients of one node.
fn clients_of_companion(spec: &TestSpec) -> u64 {
    (spec.load.concurrency + 1 + burst::Settings::of(spec).per_node()) as u64
}

fn total(parts: &[(String, u64)]) -> u64 {
    parts.iter().map(|(_, count)| count).sum()
}

/// The duration of the longest planned fault that keeps connections half-open, or zero if there is none.
fn longest_hold(plan: &Plan) -> Duration {
    let holds = plan.faults.iter().filter(|fault| Property::HoldsConnections.holds_for(&fault.fault));
    Duration::from_nanos(holds.map(|f| f.due()[1].saturating_sub(f.due()[0])).max().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOAD: Load = Load {
        clients: 24,
        nodes: 3,
        bundled: true,
        proxied: true,
        external: false,
        intercepted: false,
        sampled: true,
        probed: 3,
        given_up: 2,
        burst: 32,
        extra: 0,
        companions: 0,
        readers: 0,
        follows_leader: false,
    };

    #[test]
    fn each_client_costs_a_socket_of_its_own_and_two_of_a_proxy_at_each_node() {
        let more = Load { clients: 25, ..LOAD };
        assert_eq!(total(&more.harness()) - total(&LOAD.harness()), 3 * 3 + 2 * 2);
        assert_eq!(more.node() - LOAD.node(), 1 + 2);
        let bare = Load { bundled: false, proxied: false, given_up: 0, ..LOAD };
        let more = Load { clients: 25, ..bare };
        assert_eq!(total(&more.harness()) - total(&bare.harness()), 3);
    }

    #[test]
    fn a_node_of_endpoints_is_nobody_of_ours() {
        let foreign = Load { bundled: false, nodes: 1, ..LOAD };
        assert_eq!(foreign.most(), total(&foreign.harness()));
        assert!(foreign.most() < LOAD.most());
    }
}
