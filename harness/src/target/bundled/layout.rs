//! The bundled nodes' addresses, files and command lines.
//!
//! A *founder* is one of a cluster's original nodes, and a *spare* is a node that may join later. A *cell* is a group of nodes
//! with its own tables. The *archive* is the directory of the store's backups.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use growler_nemesis::network::proxy::{Link, ProxyNetwork};
use growler_nemesis::process::NodeCommand;
use growler_plan::CLIENTS;
use growler_store::node::has_data;

use super::node_error::FatalError;
use crate::spec::{NodeState, Store, StoreNode};
use crate::target::ports::Ports;

/// How long a node may take from its start until it listens.
const START: Duration = Duration::from_secs(30);
/// The file in the data directory with the cluster's secret.
pub(crate) const SECRET: &str = "secret";

/// The default archive, in the data directory. It belongs to no node, so it survives the loss of a node's data.
const ARCHIVE: &str = "archive";

#[derive(Debug, Clone)]
pub(crate) struct BundledOptions {
    pub(crate) store: Store,
    /// The store's nodes, including spares and removed ones.
    pub(crate) roster: Vec<StoreNode>,
    /// The first node's client port. The other nodes take the following ones. `None` means any free ports.
    pub(crate) first_port: Option<u16>,
    pub(crate) data: PathBuf,
    /// Each node's log goes to `<logs>/<node>/node.log`.
    pub(crate) logs: PathBuf,
    pub(crate) seed: u64,
    /// Whether to prepare the nodes for faults: with proxies, clock pages and disks that lose unsynced writes.
    pub(crate) under_test: bool,
    /// Whether the store has been ready before, so that a node without data has lost it.
    pub(crate) has_started: bool,
}

#[derive(Debug, Clone)]
pub(super) struct Host {
    pub(super) node: StoreNode,
    pub(super) client: SocketAddr,
    pub(super) peer: SocketAddr,
}

impl Host {
    /// The address at which `other` reaches this node. Across cells it is the client port, since cells forward requests
    /// as clients.
    fn port_for(&self, other: &Self) -> SocketAddr {
        if self.node.cell == other.node.cell { self.peer } else { self.client }
    }
}

/// All nodes that the store has, had, or keeps as spares.
#[derive(Debug)]
pub(super) struct Layout {
    pub(super) hosts: Vec<Host>,
    options: BundledOptions,
    /// The cells or regions (`None` for the whole store) that have data from an earlier start. No node may bootstrap them again.
    founded: BTreeSet<Option<String>>,
    /// Keeps the nodes' ports reserved, so that no other run takes one while its node is down.
    ports: Ports,
}

impl Layout {
    pub(super) fn new(mut options: BundledOptions) -> anyhow::Result<Self> {
        let roster = std::mem::take(&mut options.roster);
        let is_intact = |node: &&StoreNode| node.state.runs() && has_data(&options.data.join(&node.name));
        let intact = roster.iter().filter(|node| options.has_started && is_intact(node));
        let founded = intact.map(StoreNode::cluster).collect();
        let mut layout = Self { hosts: Vec::new(), options, founded, ports: Ports::default() };
        roster.into_iter().try_for_each(|node| layout.add(node).map(drop))?;
        Ok(layout)
    }

    /// Adds a node and chooses its ports. With `first_port`, a node that runs gets that port plus its index as its client port.
    /// If that one is in use, a founder fails, and any other node takes a free port.
    pub(super) fn add(&mut self, node: StoreNode) -> anyhow::Result<Host> {
        let offset = u16::try_from(self.hosts.len()).ok();
        let port = self.options.first_port.zip(offset).and_then(|(first, offset)| first.checked_add(offset));
        let wanted =
            port.filter(|_| node.state.runs()).map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let client = match wanted.map(|address| (address, TcpListener::bind(address))) {
            Some((address, Ok(_))) => address,
            Some((address, Err(error))) if node.is_founder => {
                return Err(error)
                    .context(format!("cannot listen on {address} (choose other ports with --port)"));
            }
            _ => self.ports.free().context("no free port on loopback")?,
        };
        let host = Host { node, client, peer: self.ports.free().context("no free port on loopback")? };
        self.hosts.push(host.clone());
        Ok(host)
    }

    pub(super) fn host(&self, node: &str) -> anyhow::Result<&Host> {
        self.hosts
            .iter()
            .find(|host| host.node.name == node)
            .with_context(|| format!("there is no node {node}"))
    }

    pub(super) fn set_state(&mut self, node: &str, state: NodeState) {
        self.hosts.iter_mut().filter(|host| host.node.name == node).for_each(|host| host.node.state = state);
    }

    pub(super) fn directory(&self, node: &str) -> PathBuf {
        self.options.data.join(node)
    }

    /// Whether the node has no data, while its cell or region (or the whole store) has data from an earlier start.
    pub(super) fn must_rejoin(&self, node: &StoreNode) -> bool {
        self.founded.contains(&node.cluster()) && !has_data(&self.directory(&node.name))
    }

    pub(super) fn clock_page(&self, node: &str) -> PathBuf {
        self.options.data.join(format!("{node}.clock"))
    }

    pub(super) fn log(&self, node: &str) -> PathBuf {
        self.options.logs.join(node).join("node.log")
    }

    /// The links to proxy: one directed link to every node from each other node, and one from the clients.
    pub(super) fn links(&self) -> Vec<Link> {
        let mut links = Vec::new();
        for to in &self.hosts {
            let link = |from: &str, target| Link { from: from.to_owned(), to: to.node.name.clone(), target };
            links.push(link(CLIENTS, to.client));
            let others = self.hosts.iter().filter(|from| from.node.name != to.node.name);
            links.extend(others.map(|from| link(&from.node.name, to.port_for(from))));
        }
        links
    }

    /// Builds a node's command line, `growler store node …`. With `joins`, it joins a running cluster instead of founding one.
    /// With `network`, it reaches the other nodes through those proxies. Also creates the node's log directory.
    pub(super) fn command(
        &self,
        node: &str,
        joins: bool,
        network: Option<&ProxyNetwork>,
    ) -> anyhow::Result<NodeCommand> {
        let (own, options) = (self.host(node)?, &self.options);
        let mut args: Vec<OsString> = vec!["store".into(), "node".into()];
        let mut add = |option: &str, value: OsString| args.extend([OsString::from(option), value]);
        add("--name", node.into());
        add("--store", options.store.style.name().into());
        add("--data", self.directory(node).into());
        add("--client", own.client.to_string().into());
        add("--listen", own.peer.to_string().into());
        add("--secret", self.options.data.join(SECRET).into());
        add("--error-file", FatalError::file_beside(&self.log(node)).into());
        add("--seed", options.seed.to_string().into());
        for (option, value) in self.neighbours(own, joins, network) {
            add(option, value.into());
        }
        if options.store.has_archive() {
            add(
                "--archive",
                options.store.archive.clone().unwrap_or_else(|| options.data.join(ARCHIVE)).into(),
            );
        }
        for (key, value) in options.store.changed() {
            add("--set", format!("{key}={value}").into());
        }
        for bug in &options.store.bugs {
            add("--bug", bug.into());
        }
        if options.under_test {
            add("--clock-page", self.clock_page(node).into());
            args.push("--volatile-disk".into());
        }
        if joins {
            args.extend(["--join".into(), "--advertise".into(), own.peer.to_string().into()]);
        } else if self.founded.contains(&own.node.cluster()) && args.iter().any(|arg| arg == "--peer") {
            // An interrupted rejoin leaves files but no identity, so it must join again. A node with an identity
            // ignores `--join`.
            args.push("--join".into());
        }
        let log = self.log(node);
        std::fs::create_dir_all(options.logs.join(node))
            .with_context(|| format!("cannot create the directory of {}", log.display()))?;
        Ok(NodeCommand {
            node: node.to_owned(),
            program: std::env::current_exe().context("growler cannot find its own executable")?,
            args,
            env: Vec::new(),
            log,
            ready: own.client,
            start_timeout: START,
        })
    }

    /// The command-line options, as name and value, that give `own` the nodes' addresses, zones, cells and regions. A founder's
    /// `--peer`s are its cluster's founders, including removed ones, since their names identify the cluster. With `joins`, they
    /// are all nodes of its cluster. Other nodes get `--address`.
    fn neighbours(&self, own: &Host, joins: bool, network: Option<&ProxyNetwork>) -> Vec<(&str, String)> {
        let mut options = Vec::new();
        for host in &self.hosts {
            let StoreNode { name, zone, cell, region, is_founder, state } = &host.node;
            let is_in_cluster = host.node.cluster() == own.node.cluster();
            if *state == NodeState::Removed && !(is_in_cluster && *is_founder) {
                continue;
            }
            options.extend(
                zone.iter().filter(|_| is_in_cluster).map(|zone| ("--zone", format!("{name}={zone}"))),
            );
            options.extend(cell.iter().map(|cell| ("--cell", format!("{name}={cell}"))));
            options.extend(region.iter().map(|region| ("--region", format!("{name}={region}"))));
            if *name != own.node.name {
                let proxy = network.and_then(|network| network.address(&own.node.name, name));
                let option = if is_in_cluster && (joins || *is_founder) { "--peer" } else { "--address" };
                options.push((option, format!("{name}={}", proxy.unwrap_or(host.port_for(own)))));
            }
        }
        options
    }
}
