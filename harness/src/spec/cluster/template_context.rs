//! The variables of a cluster file's templates, from one node's point of view.
//!
//! `{{ address.raft }}` is where this node listens, such as `127.0.0.1:15012`, and `{{ port.raft }}` is the port alone.
//! Under `peers` and `members`, another node's address is the one that *this* node must use, so that growler can cut each
//! link separately.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use anyhow::anyhow;
use minijinja::value::{Enumerator, Object, ObjectRepr, Serde, merge_maps};
use minijinja::{Value, context};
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
    /// All nodes, in order. The variable `peers` has all but this one.
    #[serde(skip)]
    pub(crate) members: Members,
    /// Its position in `members`, from 0.
    #[serde(skip)]
    pub(crate) position: usize,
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

/// The nodes of a cluster. Copies share them, so that the variables of a node do not grow with the cluster.
#[derive(Debug, Clone)]
pub(crate) struct Members(Arc<[(Member, OnceLock<Value>)]>);

impl FromIterator<Member> for Members {
    fn from_iter<I: IntoIterator<Item = Member>>(members: I) -> Self {
        Self(members.into_iter().map(|member| (member, OnceLock::new())).collect())
    }
}

impl Members {
    pub(super) fn get(&self, position: usize) -> &Member {
        &self.0[position].0
    }
}

/// The variable `members`, or `peers` if a position is left out. A node is converted once, when a template first uses it.
#[derive(Debug)]
struct MemberList {
    members: Members,
    left_out: Option<usize>,
}

impl Object for MemberList {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let at = key.as_usize()?;
        let position = at.checked_add(usize::from(self.left_out.is_some_and(|left_out| at >= left_out)))?;
        let (member, value) = self.members.0.get(position)?;
        Some(value.get_or_init(|| Serde(member).into()).clone())
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Seq(self.members.0.len() - usize::from(self.left_out.is_some()))
    }
}

/// Makes the variables of a file's nodes with dummy ports and paths, for validating templates.
pub(super) struct Examples<'v> {
    nodes: Vec<(String, Ipv4Addr)>,
    vars: &'v Vars,
    /// The members for each list of the names of ports. In an example, all nodes have the ports of its own.
    members: RefCell<BTreeMap<Vec<String>, Members>>,
}

impl<'v> Examples<'v> {
    /// `nodes` has the name and the IP address of each node.
    pub(super) fn new(nodes: impl IntoIterator<Item = (String, Ipv4Addr)>, vars: &'v Vars) -> Self {
        Self { nodes: nodes.into_iter().collect(), vars, members: RefCell::default() }
    }

    /// The variables of the node at `position`, from 0, which has these `ports`.
    pub(super) fn of(&self, position: usize, ports: &Ports) -> Variables {
        let mut known = self.members.borrow_mut();
        let members = known.entry(ports.keys().cloned().collect()).or_insert_with(|| {
            let dummy = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
            let address: Addresses = ports.keys().map(|port| (port.clone(), dummy)).collect();
            let nodes = self.nodes.iter().zip(1..);
            nodes.map(|((name, ip), index)| Member::new(name, index, *ip, address.clone())).collect()
        });
        Variables::of(
            members.clone(),
            position,
            ["data", "log", "shared", "growler"].map(str::to_owned),
            self.vars,
        )
    }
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
        members: Members,
        index: usize,
        [data, log, shared, growler]: [String; 4],
        vars: &Vars,
    ) -> Self {
        Self {
            own: members.get(index).clone(),
            data,
            log,
            shared,
            growler,
            members,
            position: index,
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
        let all = self.members.0.iter().map(|(member, _)| member);
        let kept: Vec<Member> =
            all.filter(|member| member.node == self.own.node || is_member(&member.node)).cloned().collect();
        self.position = kept.iter().take_while(|member| member.node != self.own.node).count();
        self.members = kept.into_iter().collect();
    }

    /// The path of a flag file that exists while the node must start with its `upgrade` command.
    pub(crate) fn upgraded(&self) -> PathBuf {
        Path::new(&self.shared).join(format!("{}.upgraded", self.own.node))
    }

    /// Renders a template. An undefined variable is an error.
    pub(crate) fn fill(&self, template: &str) -> anyhow::Result<String> {
        let list = |left_out| Value::from_object(MemberList { members: self.members.clone(), left_out });
        let lists = context! { members => list(None), peers => list(Some(self.position)) };
        render(template, merge_maps([Serde(self).into(), lists]))?.map_err(|e| {
            if let Some(detail) = e.detail().filter(|_| e.kind() == minijinja::ErrorKind::InvalidOperation) {
                return anyhow!("`{template}`: {detail}");
            }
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

    fn example(count: usize, position: usize) -> Variables {
        let nodes = (1..=count).map(|number| (format!("n{number}"), Ipv4Addr::LOCALHOST));
        Examples::new(nodes, &Vars::default()).of(position, &Ports::new())
    }

    #[test]
    fn peers_are_the_members_but_the_node_itself() {
        let template = "{{ peers|map(attribute='node')|join }} {{ members|map(attribute='node')|join }} {{ peers|length }} \
                        {{ peers[-1].node }} {{ (peers[1:] + members[:1])|map(attribute='index')|list }}";
        let mut variables = example(4, 2);
        assert_eq!(variables.fill(template).unwrap(), "n1n2n4 n1n2n3n4 3 n4 [2, 4, 1]");
        variables.retain(|node| node == "n2" || node == "n4");
        assert_eq!(variables.fill(template).unwrap(), "n2n4 n2n3n4 2 n4 [4, 2]");
        assert_eq!(example(1, 0).fill("{% if not peers %}{{ peers }}{% endif %}").unwrap(), "[]");
    }

    #[test]
    fn a_template_converts_only_the_members_that_it_uses() {
        let variables = example(1_000, 0);
        assert_eq!(variables.fill("{{ node }} {{ peers[0].node }}").unwrap(), "n1 n2");
        assert_eq!(variables.members.0.iter().filter(|(_, value)| value.get().is_some()).count(), 1);
    }

    #[test]
    fn loops_and_output_are_limited() {
        let fill =
            |template: &str| example(1, 0).fill(template).map(|text| text.len()).map_err(|e| e.to_string());
        assert_eq!(fill("{{ 'a' * 1048576 }}"), Ok(1 << 20));
        assert_eq!(fill("{{ 'a' * 1048576 }}b").unwrap_err(), "a template gives more than 1 MiB of text");
        let nested = "{% for a in range(99999) %}{% for b in range(99999) %}{% endfor %}{% endfor %}";
        assert!(fill(nested).unwrap_err().contains("more than 1000000 steps"));
    }

    #[test]
    fn no_chain_in_a_template_overflows_the_stack() {
        let variables = example(1, 0);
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
