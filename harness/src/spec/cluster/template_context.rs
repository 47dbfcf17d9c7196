//! What the templates of a cluster's file know, from the place of one node.
//!
//! `{{ address.raft }}` is where this node listens, `127.0.0.1:15012`, and `{{ port.raft }}` its port alone. `peers` are all other nodes, and
//! `members` all of them; the address of another node there is the one at which *this* node has to look for it, so that growler can cut
//! each link by itself.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use minijinja::value::Serde;
use minijinja::{Environment, UndefinedBehavior, Value};
use serde::Serialize;

/// Where a node listens, by the names of its ports.
pub(crate) type Addresses = BTreeMap<String, SocketAddr>;

/// The names of a node's ports, with their numbers where the file fixes them.
pub(crate) type Ports = BTreeMap<String, Option<u16>>;

/// A node, as another one sees it.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Member {
    /// Its name.
    pub(crate) node: String,
    /// Which it is, from 1.
    pub(crate) index: usize,
    /// Its IP address.
    pub(crate) ip: Ipv4Addr,
    /// Its addresses.
    pub(crate) address: Addresses,
    /// Their ports.
    pub(crate) port: BTreeMap<String, u16>,
}

/// What a template is filled in with.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct TemplateContext {
    /// The node.
    pub(crate) node: String,
    /// Which it is, from 1.
    pub(crate) index: usize,
    /// A folder for its data, which is kept while it is down, and removed at the end.
    pub(crate) data: String,
    /// The file with what it says, if growler starts it.
    pub(crate) log: String,
    /// A folder for all nodes.
    pub(crate) shared: String,
    /// This program.
    pub(crate) growler: String,
    /// Its IP address.
    pub(crate) ip: Ipv4Addr,
    /// Where it listens.
    pub(crate) address: Addresses,
    /// The ports of that.
    pub(crate) port: BTreeMap<String, u16>,
    /// The other nodes.
    pub(crate) peers: Vec<Member>,
    /// All nodes, in order.
    pub(crate) members: Vec<Member>,
    /// Whether it joined the running cluster, as a spare or after losing its data.
    pub(crate) joining: bool,
    /// In the command of a membership change: another member, which is running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) via: Option<Member>,
}

impl Member {
    /// The node of this name and number, from 1, with these addresses.
    pub(crate) fn new(node: &str, index: usize, ip: Ipv4Addr, address: Addresses) -> Self {
        let port = address.iter().map(|(name, address)| (name.clone(), address.port())).collect();
        Self { node: node.to_owned(), index, ip, address, port }
    }
}

impl TemplateContext {
    /// That of the member with this index, from 0, among all members as it sees them.
    pub(crate) fn of(members: Vec<Member>, index: usize, [data, log, shared, growler]: [String; 4]) -> Self {
        let own = members[index].clone();
        let peers = members.iter().filter(|member| member.node != own.node).cloned().collect();
        let Member { node, index, ip, address, port } = own;
        Self {
            node,
            index,
            data,
            log,
            shared,
            growler,
            ip,
            address,
            port,
            peers,
            members,
            joining: false,
            via: None,
        }
    }

    /// Keeps only these other nodes among its peers and members.
    pub(crate) fn retain(&mut self, is_member: impl Fn(&str) -> bool) {
        self.peers.retain(|peer| is_member(&peer.node));
        self.members.retain(|member| member.node == self.node || is_member(&member.node));
    }

    /// A file that is there while the node's next start is to run its other version.
    pub(crate) fn upgraded(&self) -> PathBuf {
        Path::new(&self.shared).join(format!("{}.upgraded", self.node))
    }

    /// One with made-up addresses, to try a template out.
    pub(super) fn example(names: &[String], index: usize, ports: &Ports) -> Self {
        let ip = Ipv4Addr::LOCALHOST;
        let address: Addresses = ports.keys().map(|port| (port.clone(), SocketAddr::from((ip, 1)))).collect();
        let members =
            names.iter().zip(1..).map(|(name, index)| Member::new(name, index, ip, address.clone()));
        Self::of(members.collect(), index, ["data", "log", "shared", "growler"].map(str::to_owned))
    }

    /// Fills a template in.
    ///
    /// # Errors
    /// When it is no template, or names something that is not there.
    pub(crate) fn fill(&self, template: &str) -> anyhow::Result<String> {
        let mut environment = Environment::new();
        environment.set_undefined_behavior(UndefinedBehavior::Strict);
        environment.render_str(template, Value::from(Serde(self))).map_err(|e| {
            let known: Vec<&str> = self.address.keys().map(String::as_str).collect();
            let ports = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            anyhow!("`{template}`: {}; the node {} has the ports: {ports}", e.kind(), self.node)
        })
    }
}
