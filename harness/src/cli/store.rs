//! `growler store`: runs the bundled store or one of its nodes, and changes its membership.
//!
//! The *manifest* is the file in a data directory that records the store's nodes and topology (zones, cells and regions).

mod admin;
mod control;
mod deviations;
mod manifest;
mod node;
mod secret;
mod supervisor;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use clap::{Args, Subcommand};
use growler_nemesis::cluster::Cluster;
use growler_results::verdict::Verdict;
use growler_store::migration::migrate;
use growler_store::node::{Style, has_data};
use growler_store::world::HostDisk;
use growler_workloads::deviation::Precedent;
use growler_workloads::dynamodb::Endpoint;
use tokio::runtime::Builder;

use self::manifest::Manifest;
use self::supervisor::Supervisor;
use crate::campaign::app::{Backend, store_settings};
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::spec::{NodeState, Store, StoreNode, Topology, any_seed, key_value};
use crate::target::{Bundled, BundledOptions, Scratch};
use crate::terminal::{say, warn};

/// Options of `growler store`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct StoreCommand {
    #[command(subcommand)]
    action: Option<Action>,

    /// Replication mode: `leader` or `quorum`
    #[arg(long = "store", default_value_t, value_name = "MODE")]
    style: Style,

    /// Number of founding nodes, in each cell or region. [default: as the data directory records, else 3, or 5 in quorum mode]
    #[arg(long, value_name = "N")]
    nodes: Option<usize>,

    /// Deal the nodes to this many zones
    #[arg(long, value_name = "N")]
    zones: Option<usize>,

    /// Run this many cells, each with its own nodes and tables
    #[arg(long, value_name = "N")]
    cells: Option<usize>,

    /// Run this many regions, each a cluster of its own, for global tables
    #[arg(long, value_name = "N")]
    regions: Option<usize>,

    /// Directory for backups and point-in-time recovery, with a subdirectory for each region. [default: as the data
    /// directory records, else `archive` inside it]
    #[arg(long, value_name = "DIR")]
    archive: Option<PathBuf>,

    /// Loopback port of the first node; the others use the following ports
    #[arg(long, default_value_t = 8000, value_name = "P", value_parser = clap::value_parser!(u16).range(1..))]
    port: u16,

    /// Data directory; data from an earlier release is migrated. [default: a temporary directory]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,

    /// Change a store setting; see `growler list settings`
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_value)]
    set: Vec<(String, String)>,

    /// Enable a planted bug (repeatable); see `growler list bugs`
    #[arg(long, value_name = "NAME")]
    #[arg(value_delimiter = ',', value_parser = crate::spec::listed_name())]
    bug: Vec<String>,

    /// Let one request in ten deviate, as in `growler app`: `default`, `all`, or kinds from `growler list deviations`.
    /// The store then has one endpoint, and one node unless --nodes says otherwise
    #[arg(long, value_name = "KINDS", conflicts_with_all = ["cells", "regions"])]
    #[arg(value_delimiter = ',', value_parser = crate::spec::listed_name())]
    deviations: Vec<String>,

    /// Random seed of the deviations [default: a random one]
    #[arg(long, value_name = "N", requires = "deviations")]
    seed: Option<u64>,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Run a single node in this process
    Node(Box<node::NodeCommand>),
    /// Show the nodes and partitions of a running store
    Map(admin::MapCommand),
    /// Add a node to a running store
    Add(admin::AddCommand),
    /// Move a node's replicas to the others, then remove it and its data
    Remove(admin::RemoveCommand),
    /// Split a partition of a running store
    Split(admin::SplitCommand),
}

impl StoreCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        let small = || Builder::new_current_thread().enable_all().build().environment();
        match self.action {
            Some(Action::Node(node)) => return node.run(),
            Some(Action::Map(map)) => small()?.block_on(map.run())?,
            Some(Action::Add(add)) => small()?.block_on(add.run())?,
            Some(Action::Remove(remove)) => small()?.block_on(remove.run())?,
            Some(Action::Split(split)) => small()?.block_on(split.run())?,
            None => {
                let runtime = Builder::new_multi_thread().enable_all().build();
                return runtime.environment()?.block_on(self.serve());
            }
        }
        Ok(Verdict::Pass)
    }

    /// The configuration of the store to run, and its nodes. If there is a `stored` manifest, its nodes and topology are used,
    /// and the options must agree with it.
    fn shape(&self, stored: Option<Manifest>) -> Result<(Store, Vec<StoreNode>), CommandError> {
        let given = Topology { zones: self.zones, cells: self.cells, regions: self.regions, spares: 0 };
        let (nodes, topology) = match &stored {
            Some(stored) => {
                stored.check(self.nodes, given).environment()?;
                (Some(stored.founders), stored.topology())
            }
            None => (self.nodes.or(self.is_alone().then_some(1)), given),
        };
        let mut store =
            Store::new(self.style, nodes, &self.set, &self.bug).usage()?.arranged(topology).usage()?;
        if self.archive.is_some() && !store.has_archive() {
            return Err(anyhow!("--archive: only the leader store without --cells makes backups")).usage();
        }
        let archive =
            self.archive.as_deref().map(std::path::absolute).transpose().context("--archive").usage()?;
        store.archive = archive.or_else(|| stored.as_ref()?.archive.clone());
        let nodes = store.size();
        if u16::try_from(nodes - 1).ok().and_then(|n| self.port.checked_add(n)).is_none() {
            let why = anyhow!("--nodes {nodes} --port {}: the last port would exceed 65535", self.port);
            return Err(why).usage();
        }
        let roster = stored.map_or_else(|| store.roster(), |stored| stored.nodes);
        Ok((store, roster))
    }

    /// Whether `--nodes` defaults to 1, as it does with `--deviations`. Not with `--zones`, nor for data without a
    /// manifest, which does not record its number of nodes.
    fn is_alone(&self) -> bool {
        !self.deviations.is_empty()
            && self.zones.is_none()
            && !self.data.as_deref().is_some_and(Manifest::is_missing)
    }

    /// Checks and migrates a data directory, before any node starts. If a store `has_started` there before, this warns of nodes
    /// whose data is missing. Otherwise it writes the manifest. Fails if another store is running there.
    fn prepare(
        &self,
        data: &Path,
        chosen: &Store,
        roster: &[StoreNode],
        has_started: bool,
    ) -> anyhow::Result<()> {
        // Check this before the secret is replaced, which a running store still needs.
        ensure!(!control::is_served(data), "another store is running in {}", data.display());
        // On data without a manifest, cells and regions would hide the existing tables, and zones would be ignored.
        ensure!(
            !Manifest::is_missing(data) || self.zones.or(self.cells).or(self.regions).is_none(),
            "the store in {} was created without --zones, --cells and --regions",
            data.display()
        );
        if has_started {
            report_lost_data(data, roster);
        } else {
            // Write the manifest now, so that an interrupted first start leaves no data without one.
            Manifest::new(chosen, roster.to_vec(), false).write(data)?;
        }
        migrate_nodes(data, roster)
    }

    async fn serve(mut self) -> Result<Verdict, CommandError> {
        let seed = self.seed.unwrap_or_else(any_seed);
        let policy = (!self.deviations.is_empty())
            .then(|| deviations::policy(&self.deviations, seed, self.style, self.data.is_some()));
        let policy = policy.transpose().usage()?;
        // Put the deviations' settings first, so that the user's own override them.
        self.set.splice(..0, policy.iter().flat_map(store_settings));
        let stored = self.data.as_deref().map(Manifest::read).transpose().environment()?.flatten();
        let is_of_earlier_release = self.data.as_deref().is_some_and(Manifest::is_missing);
        let has_started = stored.as_ref().map_or(is_of_earlier_release, |stored| stored.has_started);
        let (chosen, roster) = self.shape(stored)?;
        if let Some(data) = &self.data {
            // Before the signal handler is installed, so that Ctrl-C ends a long migration at once.
            self.prepare(data, &chosen, &roster, has_started).environment()?;
        }
        let interrupt = Interrupt::install().environment()?;
        let (data, scratch) = match self.data {
            Some(data) => (data, None),
            None => {
                Scratch::create().map(|scratch| (scratch.path().to_owned(), Some(scratch))).environment()?
            }
        };
        let options = BundledOptions {
            store: chosen,
            roster,
            first_port: policy.is_none().then_some(self.port),
            logs: data.join("logs"),
            data,
            seed: any_seed(),
            under_test: false,
            has_started,
        };
        let store = tokio::select! {
            started = Bundled::start(options, scratch) => started.environment()?,
            () = interrupt.wait() => return Ok(Verdict::Interrupted),
        };
        let supervisor = Supervisor::new(&store).environment()?;
        let mut endpoints = store.endpoints();
        let mut backend = None;
        if let Some(policy) = policy {
            let proxy = &backend
                .insert(Backend::start(&store, policy, self.port, Precedent::default()).await.environment()?)
                .proxy;
            proxy.begin();
            say(&format!("deviations: {}; seed {seed}", self.deviations.join(", ")));
            endpoints.truncate(1);
            endpoints.iter_mut().for_each(|endpoint| endpoint.url = format!("http://{}", proxy.address));
        }
        super::print_lines(how_to_use(&endpoints, &store.cluster.regions()));
        tokio::select! {
            () = supervisor.run() => (),
            () = interrupt.wait() => (),
        }
        drop(supervisor);
        if let Some(backend) = backend {
            backend.stop().await;
        }
        // Look for crashes once more, since a node may have exited just before Ctrl-C.
        let died = store.cluster.processes.unexpected_exits();
        store.shut_down().await;
        match died.first() {
            None => Ok(Verdict::Pass),
            Some(exit) => Err(anyhow!("node {} crashed with {}", exit.node, exit.status)).environment(),
        }
    }
}

fn report_lost_data(data: &Path, roster: &[StoreNode]) {
    let running = roster.iter().filter(|node| node.state.runs());
    let (intact, lost): (Vec<_>, Vec<_>) = running.partition(|node| has_data(&data.join(&node.name)));
    for node in lost.into_iter().filter(|node| node.state == NodeState::Member) {
        let outcome = if intact.iter().any(|other| other.cluster() == node.cluster()) {
            String::from("it joins as a new node, and is refilled if enough of the others have their data")
        } else {
            format!(
                "nor has any other node of {}, which starts empty",
                node.cluster().as_deref().unwrap_or("the store")
            )
        };
        warn(&format!("{} has no data in {}; {outcome}", node.name, data.join(&node.name).display()));
    }
}

/// Migrates the data of each node that will run to the current format. Nodes would do that themselves, but a large directory
/// can take longer than they are given to start.
fn migrate_nodes(data: &Path, roster: &[StoreNode]) -> anyhow::Result<()> {
    for node in roster.iter().filter(|node| node.state.runs()).map(|node| &node.name) {
        let directory = data.join(node);
        if !directory.exists() {
            continue;
        }
        let context = || format!("cannot open {}", directory.display());
        let disk = HostDisk::open(&directory).with_context(context)?;
        // The message already includes its cause.
        let migrated = migrate(&disk, node).map_err(|error| anyhow!("{error}"));
        if let Some(format) = migrated.with_context(context)? {
            say(&format!("migrated {} from data format {format}", directory.display()));
        }
    }
    Ok(())
}

/// The lines that list the store's endpoints, with example commands to copy. `regions` maps node names to their regions.
fn how_to_use(endpoints: &[Endpoint], regions: &BTreeMap<String, String>) -> Vec<String> {
    let line = |endpoint: &Endpoint| {
        let region = regions.get(&endpoint.name).map(|region| format!(" {region}")).unwrap_or_default();
        format!("{} http://{}{region}", endpoint.name, authority(endpoint))
    };
    let mut lines: Vec<String> = endpoints.iter().map(line).collect();
    let first = endpoints.first().map(authority).unwrap_or_default();
    let scope = if regions.is_empty() { "" } else { " for its region" };
    lines.push(String::new());
    let any = if endpoints.len() > 1 {
        format!("Every node accepts every request{scope}. ")
    } else {
        String::new()
    };
    lines.push(format!("{any}To try it:"));
    lines
        .push("  export AWS_ACCESS_KEY_ID=local AWS_SECRET_ACCESS_KEY=local AWS_REGION=us-east-1".to_owned());
    lines.push(format!("  aws dynamodb list-tables --endpoint-url http://{first}"));
    lines.push(format!("  growler test --endpoint http://{first}"));
    let mut regional: Vec<_> =
        endpoints.iter().filter_map(|e| Some((regions.get(&e.name)?, authority(e)))).collect();
    regional.dedup_by_key(|(region, _)| *region);
    if regional.len() > 1 {
        let options: Vec<_> =
            regional.iter().map(|(region, at)| format!("--endpoint {region}=http://{at}")).collect();
        lines.push(format!("  growler test --workload global-table {}", options.join(" ")));
    }
    lines.push("Press Ctrl-C to stop.".to_owned());
    lines
}

fn authority(endpoint: &Endpoint) -> String {
    endpoint.url.trim_start_matches("http://").trim_end_matches('/').to_owned()
}
