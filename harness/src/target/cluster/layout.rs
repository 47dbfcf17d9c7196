//! Where a cluster's nodes listen, how they see each other, and the commands that start them.
//!
//! The cluster is that of a cluster file. Its commands are templates, which each node's *variables* fill in. A *stack* is the
//! throw-away copy of a Compose project, if the nodes are its services.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Context;
use growler_checker::collections::collect_tree::CollectTree;
use growler_nemesis::network::proxy::upstream::{Upstream, bind_proxies};
use growler_nemesis::network::proxy::{Link, ProxyNetwork};
use growler_nemesis::network::switch::SwitchNetwork;
use growler_nemesis::process::NodeCommand;
use growler_plan::NodeName;

use super::paths::PlainPaths;
use crate::mechanism::Mechanism;
use crate::spec::{Addresses, ClusterFile, Lifecycle, Member, Node, Variables};
use crate::target::endpoints::addresses;
use crate::target::ports::Ports;
use crate::target::stack::Stack;

/// The first port that growler assigns inside a namespace, where all are free.
const FIRST_PORT: u16 = 15_001;

/// The IP address of the node with number `index`, from 1: that of its container in a stack, else that of its network namespace,
/// else the one from the cluster file, which defaults to loopback.
fn ip(file: &ClusterFile, stack: Option<&Stack>, index: usize) -> Ipv4Addr {
    if let Some(address) = stack.and_then(|stack| stack.address(file.nodes.keys().nth(index - 1)?)) {
        return address;
    }
    if file.uses(Mechanism::Namespaces) {
        return SwitchNetwork::address(index);
    }
    file.nodes.values().nth(index - 1).map_or(Ipv4Addr::LOCALHOST, Node::ip)
}

pub(super) fn choose_ports(
    file: &ClusterFile,
    stack: Option<&Stack>,
    ports: &mut Ports,
) -> anyhow::Result<BTreeMap<NodeName, Addresses>> {
    let mut all = BTreeMap::new();
    for ((name, node), index) in file.nodes.iter().zip(1..) {
        let mut own = Addresses::new();
        for ((port, fixed), assigned) in node.ports.iter().zip(FIRST_PORT..) {
            let address = match file.uses(Mechanism::Namespaces) || stack.is_some() {
                true => SocketAddr::from((ip(file, stack, index), fixed.unwrap_or(assigned))),
                false => ports.free().context("no free port on loopback")?,
            };
            own.insert(port.clone(), address);
        }
        all.insert(name.clone(), own);
    }
    Ok(all)
}

/// Creates each node's directory under `data`, and returns each node's template variables. They hold its own addresses and the
/// other nodes', which are those of its proxies if there is a `network`.
pub(super) fn node_variables(
    file: &ClusterFile,
    stack: Option<&Stack>,
    addresses: &BTreeMap<NodeName, Addresses>,
    network: Option<&ProxyNetwork>,
    logs: &BTreeMap<NodeName, PathBuf>,
    data: &Path,
    paths: &mut PlainPaths,
) -> anyhow::Result<BTreeMap<NodeName, Variables>> {
    let program = match file.is_run_by_growler {
        true => paths.of(&std::env::current_exe().context("growler cannot find its own executable")?)?,
        false => "growler".to_owned(),
    };
    let mut node_variables = BTreeMap::new();
    for (index, own) in file.nodes.keys().enumerate() {
        let seen = |(node, number): (&NodeName, usize)| {
            let through =
                |address: &SocketAddr| network.and_then(|n| n.way(own, node, *address)).unwrap_or(*address);
            let there = addresses.get(node).into_iter().flatten();
            let address = there.map(|(port, address)| (port.clone(), through(address))).collect_tree();
            Member::new(node, number, ip(file, stack, number), address)
        };
        let folder = data.join(own);
        std::fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
        let folders = [paths.of(&folder)?, paths.of(&logs[own])?, paths.of(data)?, program.clone()];
        let members = file.nodes.keys().zip(1..).map(seen).collect();
        let variables = Variables::of(members, index, folders, &file.vars);
        let variables = match stack {
            Some(stack) => variables.in_project(&stack.name),
            None => variables,
        };
        node_variables.insert(own.clone(), variables);
    }
    Ok(node_variables)
}

/// The URL to which each node's clients connect, without any proxy.
pub(super) fn client_endpoints(
    file: &ClusterFile,
    node_variables: &BTreeMap<NodeName, Variables>,
) -> anyhow::Result<Vec<(NodeName, String)>> {
    node_variables
        .keys()
        .map(|name| {
            Ok((name.clone(), node_variables[file.link_target(name)].fill(file.client_endpoint(name))?))
        })
        .collect()
}

/// Binds a proxy from the clients to each of the `endpoints`, given as node and URL. Unless the nodes have agents, which cut
/// links themselves, it also binds one from every node to every port of every other node.
pub(super) async fn proxies(
    file: &ClusterFile,
    ports: &BTreeMap<NodeName, Addresses>,
    endpoints: &[(NodeName, String)],
) -> anyhow::Result<ProxyNetwork> {
    let is_shared = file.shared_endpoint.is_some();
    let mut upstreams = BTreeMap::new();
    let mut links = Vec::new();
    for (to, url) in endpoints {
        upstreams.insert(to.clone(), Upstream { addresses: addresses(url).await?, is_shared });
        // Agents cut the links between their nodes.
        for from in ports.keys().filter(|from| *from != to && !file.has_agents()) {
            let all = ports.get(to).into_iter().flatten();
            links.extend(all.map(|(_, target)| Link { from: from.clone(), to: to.clone(), target: *target }));
        }
    }

    Ok(bind_proxies(links, &upstreams)?)
}

/// The addresses at which each node that growler starts may listen. Empty for a node without an endpoint of its own.
pub(super) async fn listeners(
    file: &ClusterFile,
    node_variables: &BTreeMap<NodeName, Variables>,
) -> anyhow::Result<BTreeMap<NodeName, Vec<SocketAddr>>> {
    let mut listeners = BTreeMap::new();
    for (name, _) in file.nodes.iter().filter(|(_, node)| matches!(node.lifecycle, Lifecycle::Process(_))) {
        let own = match file.own_endpoint(name) {
            Some(endpoint) => addresses(&node_variables[name].fill(endpoint)?).await?,
            None => Vec::new(),
        };
        listeners.insert(name.clone(), own);
    }
    Ok(listeners)
}

/// Builds the `sh -c` command and environment of each node that is to be growler's child process, and creates its log directory.
pub(super) async fn commands(
    file: &ClusterFile,
    node_variables: &BTreeMap<NodeName, Variables>,
    logs: &BTreeMap<NodeName, PathBuf>,
) -> anyhow::Result<Vec<NodeCommand>> {
    let mut commands = Vec::new();
    for (name, node) in &file.nodes {
        let Lifecycle::Process(run) = &node.lifecycle else { continue };
        let (variables, log) = (&node_variables[name], logs[name].clone());
        if let Some(folder) = log.parent() {
            std::fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;
        }
        let folder = file.folder().canonicalize().unwrap_or_else(|_| file.folder().to_owned());
        let (joined, run) = (joined_script(variables), script(node, run, variables)?);
        let joined = joined.display();
        let run = format!(
            "cd \"$GROWLER_FOLDER\" || exit\nif [ -e '{joined}' ]; then . '{joined}'; exit; fi\n{run}"
        );
        let mut env = vec![("GROWLER_FOLDER".into(), folder.into_os_string())];
        for (name, value) in &node.env {
            env.push((name.into(), variables.fill(value)?.into()));
        }
        commands.push(NodeCommand {
            node: name.clone(),
            program: "sh".into(),
            args: [OsString::from("-c"), run.into()].to_vec(),
            env,
            log,
            ready: addresses(&variables.fill(&node.endpoint)?).await?[0],
            start_timeout: file.deadline,
        });
    }
    Ok(commands)
}

/// The shell script that runs a node: `run` with its variables filled in, or the node's `upgrade` command while the file that
/// marks it as upgraded exists.
fn script(node: &Node, run: &str, variables: &Variables) -> anyhow::Result<String> {
    let run = variables.fill(run)?;
    let Some(other) = &node.upgrade else { return Ok(run) };
    Ok(format!(
        "if [ -e '{}' ]; then\n{}\nelse\n{run}\nfi",
        variables.upgraded().display(),
        variables.fill(other)?
    ))
}

/// The path of the script that runs a node after it has joined. It is written at the join, when the node's peers are known.
fn joined_script(variables: &Variables) -> PathBuf {
    Path::new(&variables.shared).join(format!("{}.joined", variables.own.node))
}

pub(super) fn write_joined_script(node: &Node, variables: &Variables) -> anyhow::Result<()> {
    let Lifecycle::Process(run) = &node.lifecycle else { return Ok(()) };
    Ok(std::fs::write(joined_script(variables), script(node, run, variables)?)?)
}
