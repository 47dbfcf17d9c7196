//! `growler store map`, `add`, `remove` and `split`: the owner's commands for a running store.
//!
//! A *cell* is an independent cluster within a store; a region is treated as one here. Its key is `None` if the store is a single
//! cluster. A cell's *map* lists its nodes and partitions, and has *settled* when no change is in progress.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use clap::Args;
use growler_checker::collections::collect_tree::CollectTree;
use growler_store::admin::{AdminRequest, ClusterView, PartitionView};
use growler_store::peer::Secret;
use serde_json::json;

use super::control::{self, NodeStatus, Request};
use super::{node, secret};
use crate::error::{Blame, CommandError};
use crate::spec::duration;
use crate::target::{AdminClient, SECRET, scratch_directories};
use crate::terminal::{print, print_json, print_lines, say};

const POLL: Duration = Duration::from_millis(200);

/// Which store is meant.
#[derive(Debug, Args)]
struct Location {
    /// The data directory of a running `growler store`. [default: your only store with a temporary directory]
    #[arg(long, value_name = "DIR", conflicts_with = "peer")]
    data: Option<PathBuf>,

    /// The name and peer address of a node that was started with `growler store node` (repeatable)
    #[arg(long, value_name = "NAME=ADDRESS", value_parser = node::peer)]
    peer: Vec<(String, SocketAddr)>,

    /// The file with those nodes' secret. [default: that of `growler store node`]
    #[arg(long, value_name = "FILE", requires = "peer")]
    secret: Option<PathBuf>,
}

#[derive(Debug, Args)]
struct Wait {
    /// Wait this long for the change to finish; with 0s, return once it has begun
    #[arg(long, default_value = "10m", value_parser = duration, value_name = "TIME")]
    wait: Duration,
}

/// Options of `growler store map`.
#[derive(Debug, Args)]
pub(super) struct MapCommand {
    #[command(flatten)]
    location: Location,

    /// Print JSON: a list with one map for each cell or region
    #[arg(long)]
    json: bool,
}

/// Options of `growler store add`.
#[derive(Debug, Args)]
pub(super) struct AddCommand {
    /// The data directory of a running `growler store`. [default: your only store with a temporary directory]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,

    /// The new node's zone. [default: the one with the fewest nodes]
    #[arg(long, value_name = "NAME")]
    zone: Option<String>,

    /// The new node's cell. [default: the one with the fewest nodes]
    #[arg(long, value_name = "NAME")]
    cell: Option<String>,

    #[command(flatten)]
    wait: Wait,
}

/// Options of `growler store remove`.
#[derive(Debug, Args)]
pub(super) struct RemoveCommand {
    /// The node's name
    node: String,

    #[command(flatten)]
    location: Location,

    #[command(flatten)]
    wait: Wait,
}

/// Options of `growler store split`.
#[derive(Debug, Args)]
pub(super) struct SplitCommand {
    /// The partition's name. [default: the busiest one]
    partition: Option<String>,

    /// The partition's cell, in a store with several
    #[arg(long, value_name = "NAME", conflicts_with = "peer")]
    cell: Option<String>,

    /// The partition's region, in a store with several
    #[arg(long, value_name = "NAME", conflicts_with_all = ["peer", "cell"])]
    region: Option<String>,

    #[command(flatten)]
    location: Location,

    #[command(flatten)]
    wait: Wait,
}

struct Connection {
    /// None for standalone nodes.
    data: Option<PathBuf>,
    nodes: Vec<NodeStatus>,
    /// A client of each cell or region.
    cells: BTreeMap<Option<String>, AdminClient>,
}

impl Location {
    async fn connect(self) -> anyhow::Result<Connection> {
        if self.peer.is_empty() {
            return Connection::open(self.data, &Request::Nodes).await;
        }
        let secret = Secret::read(&self.secret.map_or_else(secret::default_file, Ok)?)?;
        let cells = BTreeMap::from([(None, AdminClient::new(secret, &self.peer))]);
        Ok(Connection { data: None, nodes: Vec::new(), cells })
    }
}

impl Connection {
    /// Sends a request to the `growler store` that runs in `data`, and creates admin clients for the nodes that it has
    /// afterwards. Without `data`, it uses this user's only store with a temporary directory.
    async fn open(data: Option<PathBuf>, request: &Request) -> anyhow::Result<Self> {
        let data = data.map_or_else(find_temporary, Ok)?;
        let nodes = control::request(&data, request).await?;
        let secret = Secret::read(&data.join(SECRET))?;
        let mut peers: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for status in &nodes {
            peers.entry(status.node.cluster()).or_default().push((status.node.name.clone(), status.peer));
        }
        let cells = peers.into_iter().map(|(cell, peers)| (cell, AdminClient::new(secret.clone(), &peers)));
        Ok(Self { data: Some(data), cells: cells.collect_tree(), nodes })
    }

    /// The word for a group of this store's nodes in messages: `region` if it has regions, or else `cell`.
    fn noun(&self) -> &'static str {
        if self.nodes.iter().any(|status| status.node.region.is_some()) { "region" } else { "cell" }
    }

    /// The prefix of a message about one cell or region, as in `cell NAME: `. Empty for `None`.
    fn prefix(&self, cell: &Option<String>) -> String {
        cell.as_ref().map(|cell| format!("{} {cell}: ", self.noun())).unwrap_or_default()
    }

    /// Waits until a cell has settled and `is_done` holds for its map and the store's nodes, and returns that map. Prints the
    /// progress meanwhile, and fails after `wait`.
    async fn settle(
        &self,
        cell: &Option<String>,
        wait: Duration,
        is_done: impl Fn(&ClusterView, &[NodeStatus]) -> anyhow::Result<bool>,
    ) -> anyhow::Result<ClusterView> {
        let admin = self.cells.get(cell).context("the cell has no nodes")?;
        let (began, mut reported) = (Instant::now(), String::new());
        loop {
            let nodes = match &self.data {
                Some(data) => control::request(data, &Request::Nodes).await?,
                None => Vec::new(),
            };
            let status = match admin.map().await {
                Ok(view) if is_done(&view, &nodes)? && view.is_settled => return Ok(view),
                Ok(view) => progress(&view),
                Err(error) => error,
            };
            if began.elapsed() >= wait {
                bail!(
                    "the change did not finish within {wait:?}, and goes on: {status}; see `growler store map`"
                );
            }
            if status != reported {
                say(&format!("waiting: {status}"));
                reported = status;
            }
            tokio::time::sleep(POLL).await;
        }
    }
}

/// The directory of this user's only running store without `--data`.
fn find_temporary() -> anyhow::Result<PathBuf> {
    let found: Vec<_> = scratch_directories().into_iter().filter(|data| control::is_served(data)).collect();
    match &found[..] {
        [data] => Ok(data.clone()),
        [] => bail!("you have no running store with a temporary directory; name a store with --data DIR"),
        several => {
            let options: Vec<_> = several.iter().map(|data| format!("--data {}", data.display())).collect();
            bail!("you have {} running stores; choose one: {}", several.len(), options.join(", "))
        }
    }
}

impl MapCommand {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let store = self.location.connect().await.environment()?;
        let (mut maps, mut errors) = (Vec::new(), Vec::new());
        for (cell, admin) in &store.cells {
            match admin.map().await {
                Ok(view) => maps.push((cell, view)),
                Err(error) => errors.push(format!("{}{error}", store.prefix(cell))),
            }
        }
        if self.json && errors.is_empty() {
            let maps = maps.iter().map(|(cell, view)| {
                let mut map = json!(view);
                map["cell"] = json!(null);
                map[store.noun()] = json!(cell);
                map
            });
            print_json(&maps.collect::<Vec<_>>()).internal()?;
        } else if !self.json && !maps.is_empty() {
            let blocks: Vec<_> =
                maps.iter().map(|(cell, view)| table(&store.prefix(cell), view, &store.nodes)).collect();
            print_lines(blocks.join(&String::new()));
        }
        if errors.is_empty() { Ok(()) } else { Err(anyhow!(errors.join("; "))).environment() }
    }
}

impl AddCommand {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let request = Request::Add { zone: self.zone, cell: self.cell };
        let store = Connection::open(self.data, &request).await.environment()?;
        let NodeStatus { node, url, .. } = store.nodes.last().context("the store has no nodes").internal()?;
        print(&format!("{} {url}", node.name));
        let has_joined = |view: &ClusterView, nodes: &[NodeStatus]| {
            if !nodes.iter().any(|status| status.node.name == node.name && status.is_running) {
                bail!("{0} is not running; see logs/{0}/node.log in the data directory", node.name);
            }
            Ok(view.nodes.iter().any(|listed| listed.name == node.name && listed.state == "active"))
        };
        if !self.wait.wait.is_zero() {
            store.settle(&node.cell, self.wait.wait, has_joined).await.environment()?;
            say(&format!("{} has joined", node.name));
        }
        Ok(())
    }
}

impl RemoveCommand {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let Self { node, mut location, wait: Wait { wait } } = self;
        // Do not query the node that is being removed, since it stops receiving map updates.
        if location.peer.extract_if(.., |(name, _)| *name == node).count() > 0 && location.peer.is_empty() {
            return Err(anyhow!("--peer must name a node other than {node}")).usage();
        }
        let store = location.connect().await.environment()?;
        let status = store.nodes.iter().find(|status| status.node.name == node);
        let cell = status.and_then(|status| status.node.cell.clone());
        let mut version = 0;
        if let Some(data) = &store.data {
            control::request(data, &Request::Remove { node: node.clone() }).await.environment()?;
            if status.is_none() {
                say(&format!("{node} was removed earlier"));
                return Ok(());
            }
        } else {
            let accepted = store.cells[&None].change(&AdminRequest::Remove { node: node.clone() }).await;
            version = accepted.map_err(|why| anyhow!("cannot remove {node}: {why}")).environment()?.version;
        }
        let has_left = |view: &ClusterView, nodes: &[NodeStatus]| {
            let is_listed = view.nodes.iter().any(|listed| listed.name == node);
            Ok(view.version >= version && !is_listed && nodes.iter().all(|status| status.node.name != node))
        };
        if !wait.is_zero() {
            store.settle(&cell, wait, has_left).await.environment()?;
            if store.data.is_none() {
                // Remove it once more. If it was down, a quorum store would otherwise keep its tombstones for that node's return.
                let repeated = store.cells[&None].change(&AdminRequest::Remove { node: node.clone() }).await;
                repeated.map_err(|why| anyhow!("cannot finish removing {node}: {why}")).environment()?;
            }
            let rest = if store.data.is_some() { "" } else { "; stop its process and delete its data" };
            say(&format!("{node} has left{rest}"));
        }
        Ok(())
    }
}

impl SplitCommand {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let store = self.location.connect().await.environment()?;
        let only = store.cells.keys().next().filter(|_| store.cells.len() == 1).cloned().flatten();
        let (noun, wrong) = match store.noun() {
            "region" => ("region", self.cell.as_ref().map(|_| "cell")),
            noun => (noun, self.region.as_ref().map(|_| "region")),
        };
        if let Some(wrong) = wrong {
            return Err(anyhow!("--{wrong}: this store has no {wrong}s")).usage();
        }
        let cell = self.cell.or(self.region).or(only);
        let admin = store.cells.get(&cell).ok_or_else(|| {
            match store.cells.keys().flatten().cloned().collect::<Vec<_>>().join(", ") {
                cells if cells.is_empty() => anyhow!("--cell: this store has no cells"),
                cells => anyhow!("choose a {noun} with --{noun}: {cells}"),
            }
        });
        let admin = admin.usage()?;
        let before = admin.map().await.map_err(anyhow::Error::msg).environment()?;
        let accepted = admin.change(&AdminRequest::Split { partition: self.partition.clone() }).await;
        accepted.map_err(|why| anyhow!("cannot split: {why}")).environment()?;
        if self.wait.wait.is_zero() {
            return Ok(());
        }
        let is_child = |partition: &PartitionView| {
            before.partitions.iter().all(|earlier| earlier.name != partition.name)
                && (self.partition.is_none() || partition.parent == self.partition)
        };
        let has_split = |view: &ClusterView, _: &[NodeStatus]| Ok(view.partitions.iter().any(is_child));
        let view = store.settle(&cell, self.wait.wait, has_split).await.environment()?;
        print_lines(view.partitions.iter().filter(|partition| is_child(partition)).map(partition_row));
        Ok(())
    }
}

fn progress(view: &ClusterView) -> String {
    let nodes = view.nodes.iter().map(|node| (&node.name, &node.state));
    let parts = nodes.chain(view.partitions.iter().map(|partition| (&partition.name, &partition.state)));
    let busy = parts.filter(|(_, state)| !matches!(state.as_str(), "active" | "closed"));
    let mut busy: Vec<_> = busy.map(|(name, state)| format!("{name} is {state}")).collect();
    if busy.len() > 4 {
        let more = busy.split_off(3).len();
        busy.push(format!("and {more} more"));
    }
    busy.insert(0, format!("map version {}", view.version));
    busy.join(", ")
}

fn table(prefix: &str, view: &ClusterView, nodes: &[NodeStatus]) -> Vec<String> {
    let state = if view.is_settled { "settled" } else { "changing" };
    let (version, replicas) = (view.version, view.replication_factor);
    let mut lines = vec![
        format!("{prefix}map version {version}, replication factor {replicas}, {state}"),
        format!("{:<10} {:<10} {:<8} {:<9} endpoint", "node", "state", "zone", "replicas"),
    ];
    for node in &view.nodes {
        let open = view.partitions.iter().filter(|partition| partition.state != "closed");
        let held = open.filter(|partition| partition.replicas.contains(&node.name)).count();
        let endpoint = match nodes.iter().find(|status| status.node.name == node.name) {
            Some(status) if status.is_running => &status.url,
            Some(_) => "not running",
            None => "-",
        };
        let zone = node.zone.as_deref().unwrap_or("-");
        lines.push(format!("{:<10} {:<10} {zone:<8} {held:<9} {endpoint}", node.name, node.state));
    }
    lines.push(format!("{:<10} {:<10} {:<33} {:<7} nodes", "partition", "state", "hashes", "parent"));
    lines.extend(view.partitions.iter().map(partition_row));
    lines
}

fn partition_row(partition: &PartitionView) -> String {
    let PartitionView { name, state, range: (first, last), parent, replicas, .. } = partition;
    let parent = parent.as_deref().unwrap_or("-");
    format!("{name:<10} {state:<10} {first:016x}-{last:016x} {parent:<7} {}", replicas.join(", "))
}
