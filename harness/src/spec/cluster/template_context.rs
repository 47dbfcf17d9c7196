//! The variables of a cluster file's templates, from one node's point of view.
//!
//! `{{ address.raft }}` is where this node listens, such as `127.0.0.1:15012`, and `{{ port.raft }}` is the port alone.
//! Under `peers` and `members`, another node's address is the one that *this* node must use, so that growler can cut each
//! link separately.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use minijinja::Value;
use minijinja::value::Serde;
use serde::Serialize;

use super::Vars;
use super::template_engine::{render, uses_any};

/// The variables whose values depend on the node for which a template is rendered.
const OF_NODE: [&str; 9] = ["container", "node", "index", "ip", "address", "port", "data", "log", "peers"];

/// Where a node listens, by the names of its ports.
pub(crate) type Addresses = BTreeMap<String, SocketAddr>;

/// The names of a node's ports, with their numbers where the file fixes them.
pub(crate) type Ports = BTreeMap<String, Option<u16>>;

/// A node, as another one sees it.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Member {
    pub(crate) node: String,
    /// Its position among the nodes, from 1.
    pub(crate) index: usize,
    pub(crate) ip: Ipv4Addr,
    pub(crate) address: Addresses,
    pub(crate) port: BTreeMap<String, u16>,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Variables {
    #[serde(flatten)]
    pub(crate) own: Member,
    /// Its data directory, which survives restarts and is removed at the end.
    pub(crate) data: String,
    /// Its log file, if growler starts it.
    pub(crate) log: String,
    /// A directory that all nodes share.
    pub(crate) shared: String,
    /// The path of this program.
    pub(crate) growler: String,
    /// The other nodes.
    pub(crate) peers: Vec<Member>,
    /// All nodes, in order.
    pub(crate) members: Vec<Member>,
    /// Whether it joined the running cluster, as a spare or after losing its data.
    pub(crate) joining: bool,
    /// In the command of a membership change: another member, which is running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) via: Option<Member>,
    /// In a custom fault: an upper bound of its length, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) duration: Option<u64>,
    /// With `compose`: the name of the copy's project, and that of the node's container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) project: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) container: Option<String>,
    /// The file's parameters.
    pub(crate) vars: Vars,
}

impl Member {
    pub(crate) fn new(node: &str, index: usize, ip: Ipv4Addr, address: Addresses) -> Self {
        let port = address.iter().map(|(name, address)| (name.clone(), address.port())).collect();
        Self { node: node.to_owned(), index, ip, address, port }
    }
}

impl Variables {
    /// The variables of the node at `index` (from 0) in `members`, which has the addresses as that node must use them. The array
    /// holds the paths of its data directory, its log, the shared directory and this program.
    pub(crate) fn of(
        members: Vec<Member>,
        index: usize,
        [data, log, shared, growler]: [String; 4],
        vars: &Vars,
    ) -> Self {
        let own = members[index].clone();
        let peers = members.iter().filter(|member| member.node != own.node).cloned().collect();
        Self {
            own,
            data,
            log,
            shared,
            growler,
            peers,
            members,
            joining: false,
            via: None,
            duration: None,
            project: None,
            container: None,
            vars: vars.clone(),
        }
    }

    /// A copy with the variable `duration`, which the commands of a custom fault may use.
    pub(crate) fn with_duration(&self, seconds: u64) -> Self {
        Self { duration: Some(seconds), ..self.clone() }
    }

    /// Removes from `peers` and `members` the nodes whose names `is_member` rejects. This node itself always stays.
    pub(crate) fn retain(&mut self, is_member: impl Fn(&str) -> bool) {
        self.peers.retain(|peer| is_member(&peer.node));
        self.members.retain(|member| member.node == self.own.node || is_member(&member.node));
    }

    /// The path of a flag file that exists while the node must start with its `upgrade` command.
    pub(crate) fn upgraded(&self) -> PathBuf {
        Path::new(&self.shared).join(format!("{}.upgraded", self.own.node))
    }

    /// The variables of the node at `index` (from 0) in `names`, with dummy addresses and paths, for validating templates.
    pub(super) fn example(names: &[String], index: usize, ports: &Ports, vars: &Vars) -> Self {
        let ip = Ipv4Addr::LOCALHOST;
        let address: Addresses = ports.keys().map(|port| (port.clone(), SocketAddr::from((ip, 1)))).collect();
        let members =
            names.iter().zip(1..).map(|(name, index)| Member::new(name, index, ip, address.clone()));
        Self::of(members.collect(), index, ["data", "log", "shared", "growler"].map(str::to_owned), vars)
    }

    /// Renders a template. An undefined variable is an error.
    pub(crate) fn fill(&self, template: &str) -> anyhow::Result<String> {
        render(template, Value::from(Serde(self)))?.map_err(|e| {
            let known: Vec<&str> = self.own.address.keys().map(String::as_str).collect();
            let ports = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            let written =
                |name: String| if name.is_ascii() { name } else { format!("{name} (write vars['{name}'])") };
            let names = Vec::from_iter(self.vars.texts().into_keys().map(written)).join(", ");
            let vars = if names.is_empty() { names } else { format!("; [vars] has: {names}") };
            anyhow!("`{template}`: {}; the node {} has the ports: {ports}{vars}", e.kind(), self.own.node)
        })
    }
}

/// Whether a template uses a variable whose value differs from node to node, such as `node`, `address` or `data`.
pub(super) fn names_node(template: &str) -> bool {
    uses_any(template, &OF_NODE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_chain_in_a_template_overflows_the_stack() {
        let variables = Variables::example(&["n1".to_owned()], 0, &Ports::new(), &Vars::default());
        let chains = [
            ("{{ index", " + index", " }}"),
            ("{{ '}}'", "|lower", " }}"),
            ("{{ ", "not ", "index }}"),
            ("{{ ", "-", "index }}"),
            ("{{ node", "[0]", " }}"),
            ("{% if index %}", "{% elif index %}", "{% endif %}"),
        ];

        for (start, link, end) in chains {
            for length in [50, 100, 120, 248, 3_000, 100_000] {
                let template = [start, &link.repeat(length), end].concat();
                let is_rendered = variables.fill(&template).is_ok();
                names_node(&template);
                assert_eq!(is_rendered, length < 100_000, "{length} times {link}");
            }
        }

        let long = "{{ '{{' }} {{ node }} it's {% raw %}{{ {% endraw %}".repeat(1000);
        assert!(variables.fill(&long).is_ok());
    }
}
