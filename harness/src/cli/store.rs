//! `growler store`: the bundled store by itself, and (`growler store node`) one node of it as a process.

mod secret;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::{io, thread};

use anyhow::{Context, anyhow};
use clap::{Args, Subcommand};
use growler_results::verdict::Verdict;
use growler_store::migration::migrate;
use growler_store::node::{NodeConfig, Style};
use growler_store::peer::Secret;
use growler_store::world::HostDisk;
use tokio::runtime::{Builder, Runtime};

use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::spec::{Store, any_seed, key_value};
use crate::target::{Bundled, BundledOptions, Scratch};
use crate::terminal::say;

/// Options of `growler store`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct StoreCommand {
    #[command(subcommand)]
    node: Option<Node>,

    /// Replication mode: `leader` or `quorum`
    #[arg(long = "store", default_value_t, value_name = "STYLE")]
    style: Style,

    /// Number of nodes. [default: 3, or 5 in quorum mode]
    #[arg(long, value_name = "N")]
    nodes: Option<usize>,

    /// Loopback port of the first node; the others use the following ports
    #[arg(long, default_value_t = 8000, value_name = "P")]
    port: u16,

    /// Data directory; data from an earlier release is migrated. [default: a temporary directory]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,

    /// Change a store setting; see `growler list settings`
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_value)]
    set: Vec<(String, String)>,

    /// Enable a planted bug (repeatable); see `growler list bugs`
    #[arg(long, value_name = "NAME")]
    bug: Vec<String>,
}

#[derive(Debug, Subcommand)]
enum Node {
    /// Run a single node in this process
    Node(Box<NodeCommand>),
}

/// Options of `growler store node`.
#[derive(Debug, Args)]
struct NodeCommand {
    /// This node's name
    #[arg(long)]
    name: String,

    /// Replication mode; must be the same on all nodes
    #[arg(long = "store", default_value_t, value_name = "STYLE")]
    style: Style,

    /// Data directory
    #[arg(long, value_name = "DIR")]
    data: PathBuf,

    /// Address to listen on for clients
    #[arg(long, value_name = "ADDRESS")]
    client: SocketAddr,

    /// Address to listen on for peers
    #[arg(long, value_name = "ADDRESS")]
    listen: SocketAddr,

    /// A peer's name and address (repeatable)
    #[arg(long, value_name = "NAME=ADDRESS", value_parser = peer)]
    peer: Vec<(String, SocketAddr)>,

    /// Private file with the secret that all nodes share. [default: growler/secret under `$XDG_STATE_HOME` or
    /// ~/.local/state, created on first use]
    #[arg(long, value_name = "FILE")]
    secret: Option<PathBuf>,

    /// Change a store setting; see `growler list settings`
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_value)]
    set: Vec<(String, String)>,

    /// File that sets this node's clock offset and drift. [default: the host's clock]
    #[arg(long, value_name = "FILE")]
    clock_page: Option<PathBuf>,

    /// Keep unsynced writes in memory, so that killing the process simulates a power loss
    #[arg(long)]
    volatile_disk: bool,

    /// Enable a planted bug (repeatable)
    #[arg(long, value_name = "NAME")]
    bug: Vec<String>,

    /// Random seed
    #[arg(long, default_value_t = 0, value_name = "N")]
    seed: u64,
}

impl StoreCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        match self.node {
            Some(Node::Node(node)) => node.runtime().environment()?.block_on(node.run()),
            None => {
                let runtime = Builder::new_multi_thread().enable_all().build();
                runtime.environment()?.block_on(self.serve())
            }
        }
    }

    async fn serve(self) -> Result<Verdict, CommandError> {
        let chosen = Store::new(self.style, self.nodes, &self.set, &self.bug).usage()?;
        let nodes = chosen.nodes;
        if u16::try_from(nodes - 1).ok().and_then(|n| self.port.checked_add(n)).is_none() {
            let why = anyhow!("--nodes {nodes} --port {}: the last port would exceed 65535", self.port);
            return Err(why).usage();
        }
        // Before the signal handler is installed, so that Ctrl-C ends a long migration at once.
        if let Some(data) = &self.data {
            migrate_nodes(data, &chosen).environment()?;
        }
        let interrupt = Interrupt::install().environment()?;
        let scratch = match &self.data {
            Some(_) => None,
            None => Some(Scratch::create().environment()?),
        };
        let data = self.data.clone().or_else(|| scratch.as_ref().map(|s| s.path().to_owned()));
        let data = data.ok_or_else(|| anyhow!("no data directory")).internal()?;
        let options = BundledOptions {
            store: chosen,
            client_ports: (self.port..)
                .map(|p| SocketAddr::from((Ipv4Addr::LOCALHOST, p)))
                .take(nodes)
                .collect(),
            logs: data.join("logs"),
            data: Some(data),
            seed: any_seed(),
            under_test: false,
        };
        let store = tokio::select! {
            started = Bundled::start(options) => started.environment()?,
            () = interrupt.wait() => return Ok(Verdict::Interrupted),
        };
        super::print_lines(how_to_use(&store.endpoints()));
        until_stopped(&store, &interrupt).await;
        // One may have ended just before Ctrl-C.
        let died = store.crashes();
        store.shut_down().await;
        match died.first() {
            None => Ok(Verdict::Pass),
            Some(exit) => Err(anyhow!("node {} crashed with {}", exit.node, exit.status)).environment(),
        }
    }
}

/// Nodes would migrate their own data, but a large directory can take longer than they are given to start.
fn migrate_nodes(data: &Path, store: &Store) -> anyhow::Result<()> {
    for node in store.node_names() {
        let directory = data.join(&node);
        if !directory.exists() {
            continue;
        }
        let context = || format!("cannot open {}", directory.display());
        let disk = HostDisk::open(&directory).with_context(context)?;
        // The message already includes its cause.
        let migrated = migrate(&disk, &node).map_err(|error| anyhow!("{error}"));
        if let Some(format) = migrated.with_context(context)? {
            say(&format!("migrated {} from data format {format}", directory.display()));
        }
    }
    Ok(())
}

/// Waits for Ctrl-C, and tells of nodes that die before: the others go on, as long as there are any.
async fn until_stopped(store: &Bundled, interrupt: &Interrupt) {
    let (logs, mut died) = (store.logs(), 0);
    while died < logs.len() {
        let exit = tokio::select! {
            () = interrupt.wait() => break,
            exit = store.crashed(died) => exit,
        };
        let log = logs.iter().find(|(node, _)| *node == exit.node);
        let log = log.map(|(_, log)| log.display().to_string()).unwrap_or_default();
        say(&format!(
            "node {} crashed with {}; see {log} before you stop the store. {} of {} nodes are still running; restart \
             the store to recover",
            exit.node,
            exit.status,
            logs.len() - died - 1,
            logs.len()
        ));
        died += 1;
    }
}

/// What to paste into a client.
fn how_to_use(endpoints: &[growler_workloads::dynamodb::Endpoint]) -> Vec<String> {
    let mut lines: Vec<String> =
        endpoints.iter().map(|e| format!("{} http://{}", e.name, authority(e))).collect();
    let first = endpoints.first().map(authority).unwrap_or_default();
    lines.push(String::new());
    lines.push("Every node accepts every request. To try it:".to_owned());
    lines
        .push("  export AWS_ACCESS_KEY_ID=local AWS_SECRET_ACCESS_KEY=local AWS_REGION=us-east-1".to_owned());
    lines.push(format!("  aws dynamodb list-tables --endpoint-url http://{first}"));
    lines.push(format!("  growler test --endpoint http://{first}"));
    lines.push("Press Ctrl-C to stop.".to_owned());
    lines
}

fn authority(endpoint: &growler_workloads::dynamodb::Endpoint) -> String {
    endpoint.url.trim_start_matches("http://").trim_end_matches('/').to_owned()
}

impl NodeCommand {
    /// All nodes are on this machine, and each takes its part of the processors: threads that only take turns spend
    /// their time waking each other.
    fn runtime(&self) -> io::Result<Runtime> {
        let processors = thread::available_parallelism().map_or(1, usize::from);
        let mut runtime = match processors.div_ceil(self.peer.len() + 1) {
            1 => Builder::new_current_thread(),
            threads => {
                let mut runtime = Builder::new_multi_thread();
                runtime.worker_threads(threads);
                runtime
            }
        };
        runtime.enable_all().build()
    }

    async fn run(self) -> Result<Verdict, CommandError> {
        let interrupt = Interrupt::install().environment()?;
        let file = self.secret.map_or_else(secret::default_file, Ok).environment()?;
        let secret = Secret::read(&file).environment()?;
        let config = NodeConfig {
            name: self.name,
            style: self.style,
            data_dir: self.data,
            client_listen: self.client,
            peer_listen: self.listen,
            peers: self.peer.into_iter().collect(),
            secret,
            settings: self.set.into_iter().collect(),
            clock_page: self.clock_page,
            volatile_disk: self.volatile_disk,
            bugs: self.bug,
            seed: self.seed,
        };
        growler_store::node::run(config, async move { interrupt.wait().await }).await.environment()?;
        Ok(Verdict::Pass)
    }
}

fn peer(s: &str) -> Result<(String, SocketAddr), String> {
    let (name, address) = s.split_once('=').ok_or("expected NAME=ADDRESS")?;
    let address =
        address.parse().map_err(|_| format!("`{address}` is not an address such as 127.0.0.1:7000"))?;
    Ok((name.to_owned(), address))
}
