//! `growler store node`: one node of the bundled store, in this process.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::{io, thread};

use anyhow::{Context, anyhow, ensure};
use clap::Args;
use growler_checker::collections::collect_tree::CollectTree;
use growler_results::verdict::Verdict;
use growler_store::member::Place;
use growler_store::node::{NodeConfig, Style, run};
use growler_store::peer::Secret;
use growler_store::world::HostDisk;
use tokio::runtime::{Builder, Runtime};

use super::secret;
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::spec::{is_region, key_value};
use crate::target::FatalError;

/// Options of `growler store node`.
#[derive(Debug, Args)]
pub(super) struct NodeCommand {
    /// This node's name
    #[arg(long)]
    name: String,

    /// Replication mode; must be the same on all nodes
    #[arg(long = "store", default_value_t, value_name = "MODE")]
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

    /// With an empty directory, join the cluster of the peers instead of founding one
    #[arg(long, requires = "peer")]
    join: bool,

    /// Address at which the other nodes reach a node that joins. [default: that of --listen]
    #[arg(long, value_name = "ADDRESS")]
    advertise: Option<SocketAddr>,

    /// The address of a node that is not among the peers; of a node in another cell, its client address, and of
    /// one in another region, its peer address (repeatable)
    #[arg(long, value_name = "NAME=ADDRESS", value_parser = peer)]
    address: Vec<(String, SocketAddr)>,

    /// A node's zone: this node's and, on a founder, every founder's (repeatable)
    #[arg(long, value_name = "NAME=ZONE", value_parser = key_value)]
    zone: Vec<(String, String)>,

    /// A node's cell, for every node of every cell (repeatable)
    #[arg(long, value_name = "NAME=CELL", value_parser = key_value)]
    cell: Vec<(String, String)>,

    /// A node's region, for every node of every region (repeatable)
    #[arg(long, value_name = "NAME=REGION", value_parser = key_value, conflicts_with = "cell")]
    region: Vec<(String, String)>,

    /// Directory for backups and point-in-time recovery, which all nodes must share; each region uses a subdirectory.
    /// [default: none, so no backups]
    #[arg(long, value_name = "DIR", conflicts_with = "cell")]
    archive: Option<PathBuf>,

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
    #[arg(value_delimiter = ',', value_parser = crate::spec::listed_name())]
    bug: Vec<String>,

    /// Random seed
    #[arg(long, default_value_t = 0, value_name = "N")]
    seed: u64,

    /// Write the error that ends this node to a file, for the growler that started it
    #[arg(long, hide = true)]
    error_file: Option<PathBuf>,
}

impl NodeCommand {
    pub(super) fn run(mut self) -> Result<Verdict, CommandError> {
        let error_file = self.error_file.take();
        let result = self.runtime().environment().and_then(|runtime| runtime.block_on(self.serve()));
        if let (Err(error), Some(path)) = (&result, error_file) {
            // A failure to write the file is harmless, since the log has the error too.
            let _ = FatalError::of(error).write(&path);
        }
        result
    }

    fn place(&self) -> Result<Place, CommandError> {
        let advertised = self.advertise.unwrap_or(self.listen);
        let is_reachable = !advertised.ip().is_unspecified() && advertised.port() != 0;
        if self.join && !is_reachable {
            return Err(anyhow!("other nodes cannot connect to {advertised}: pass --advertise ADDRESS"))
                .usage();
        }
        self.check_regions().usage()?;
        let mut place = Place {
            join: self.join,
            address: is_reachable.then(|| advertised.to_string()),
            zones: self.zone.iter().cloned().collect_tree(),
            cells: self.cell.iter().cloned().collect_tree(),
            regions: self.region.iter().cloned().collect_tree(),
            archive: None,
        };
        if let Some(archive) = &self.archive {
            let directory =
                self.region_of(&self.name).map_or_else(|| archive.clone(), |region| archive.join(region));
            let disk = HostDisk::open(&directory)
                .with_context(|| format!("cannot open the archive {}", directory.display()));
            let disk = disk.environment()?;
            // Skip fsync, as for the node's own data: a test only kills processes, and what is written survives that.
            place.archive = Some(Arc::new(if self.volatile_disk { disk.without_fsync() } else { disk }));
        }
        Ok(place)
    }

    fn region_of(&self, node: &str) -> Option<&str> {
        self.region.iter().rfind(|(name, _)| name == node).map(|(_, region)| region.as_str())
    }

    /// Validates `--region` and `--archive`. Both need the leader store. With regions, this node and its peers must share one,
    /// and each node of another region needs an `--address`.
    fn check_regions(&self) -> anyhow::Result<()> {
        let is_leader = self.style == Style::Leader;
        ensure!(is_leader || self.archive.is_none(), "--archive: only the leader store makes backups");
        if self.region.is_empty() {
            return Ok(());
        }
        ensure!(is_leader, "--region: only the leader store has regions");
        let own = self
            .region_of(&self.name)
            .with_context(|| format!("--region {}=REGION is missing", self.name))?;
        for (peer, _) in &self.peer {
            ensure!(self.region_of(peer) == Some(own), "--peer {peer}: a peer needs --region {peer}={own}");
        }
        for (node, region) in &self.region {
            ensure!(is_region(region), "--region {node}={region}: expected a name such as us-east-1");
            let is_reachable = region == own || self.address.iter().any(|(name, _)| name == node);
            ensure!(is_reachable, "--address {node}=ADDRESS is missing: {node} is in another region");
        }
        Ok(())
    }

    /// Builds a runtime with this node's share of the CPUs, assuming that all nodes run on this machine. More threads
    /// would only wake each other.
    fn runtime(&self) -> io::Result<Runtime> {
        let processors = thread::available_parallelism().map_or(1, usize::from);
        let mut runtime = match processors.div_ceil(self.peer.len() + self.address.len() + 1) {
            1 => Builder::new_current_thread(),
            threads => {
                let mut runtime = Builder::new_multi_thread();
                runtime.worker_threads(threads);
                runtime
            }
        };
        runtime.enable_all().build()
    }

    async fn serve(self) -> Result<Verdict, CommandError> {
        let place = self.place()?;
        let interrupt = Interrupt::install().environment()?;
        let file = self.secret.map_or_else(secret::default_file, Ok).environment()?;
        let secret = Secret::read(&file).environment()?;
        let config = NodeConfig {
            name: self.name,
            style: self.style,
            data_dir: self.data,
            client_listen: self.client,
            peer_listen: self.listen,
            peers: self.peer.into_iter().collect_tree(),
            addresses: self.address.into_iter().map(|(name, to)| (name, to.to_string())).collect_tree(),
            place,
            secret,
            settings: self.set.into_iter().collect_tree(),
            clock_page: self.clock_page,
            volatile_disk: self.volatile_disk,
            bugs: self.bug,
            seed: self.seed,
        };
        run(config, async move { interrupt.wait().await }).await.environment()?;
        Ok(Verdict::Pass)
    }
}

pub(super) fn peer(s: &str) -> Result<(String, SocketAddr), String> {
    let (name, address) = s.split_once('=').ok_or("expected NAME=ADDRESS")?;
    let address =
        address.parse().map_err(|_| format!("`{address}` is not an address such as 127.0.0.1:7000"))?;
    Ok((name.to_owned(), address))
}
