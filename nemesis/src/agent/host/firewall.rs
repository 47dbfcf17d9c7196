//! Drops the packets of peers, with a table of its own in the node's network namespace. No other table is touched.
//!
//! The table, `inet growler_NODE_HASH`, exists only during the fault. TCP port 22 and the ports of the agents' SSH servers
//! are spared. A container that starts during a fault may run without the cut until `start` has returned and the agent has
//! found its process.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use growler_plan::NodeName;
use parking_lot::Mutex;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::{Instant, timeout};

use super::journal::{Journal, TableSite, key};
use super::namespace::Namespace;
use super::ruleset;
use super::service::Service;
use crate::agent::protocol::{Filter, Loss, NodeSpec, PeerRule};
use crate::agent::traffic::{Dropped, Flow};
use crate::platform::die_with_parent;

/// How much longer than the lease the kernel keeps a cut. It is the last resort, and must not end one early.
const MARGIN: Duration = Duration::from_secs(2);
const NFT_TIMEOUT: Duration = Duration::from_secs(10);
const RIGHTS: &str = "run the agent as root, or with CAP_NET_ADMIN, and CAP_SYS_ADMIN for a container";

/// The table that is in the kernel.
struct Installed {
    namespace: Namespace,
    filter: Filter,
    since: Instant,
    /// Its counters at the latest reading.
    counted: BTreeMap<Flow, u64>,
}

#[derive(Default)]
struct State {
    wanted: Option<Filter>,
    installed: Option<Installed>,
}

pub(crate) struct Firewall {
    table: String,
    lease: Duration,
    service: Arc<Service>,
    journal: Arc<Journal>,
    state: tokio::sync::Mutex<State>,
    /// What has yet to be reported.
    dropped: Mutex<Vec<Dropped>>,
}

impl Firewall {
    pub(super) fn new(spec: &NodeSpec, service: Arc<Service>, journal: Arc<Journal>) -> Self {
        Self {
            table: format!("growler_{}", key(spec).replace('-', "_")),
            lease: spec.lease,
            service,
            journal,
            state: tokio::sync::Mutex::default(),
            dropped: Mutex::default(),
        }
    }

    pub(super) fn take_dropped(&self) -> Vec<Dropped> {
        std::mem::take(&mut self.dropped.lock())
    }

    /// The addresses whose packets are all dropped, by peer.
    pub(super) async fn cuts(&self) -> BTreeMap<NodeName, BTreeSet<IpAddr>> {
        let state = self.state.lock().await;
        let rules = state.wanted.iter().flat_map(|filter| &filter.rules);
        rules
            .filter(|rule| rule.loss == Loss::Total)
            .map(|rule| (rule.peer.clone(), rule.addresses.clone()))
            .collect()
    }

    /// Has the kernel validate a table, without installing it.
    pub(super) async fn check(&self) -> Result<(), String> {
        let Some(namespace) = self.service.namespace()? else { return Ok(()) };
        let addresses = [IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1))].into();
        let rules = vec![PeerRule { peer: String::new(), addresses, loss: Loss::Total }];

        let text = ruleset::replacement(&self.table, &Filter { rules, ..Filter::default() }, self.lease);
        nft(&namespace, &["--check", "-f", "-"], &text).await.map(drop)
    }

    pub(super) async fn set(&self, filter: Filter) -> Result<(), String> {
        let mut state = self.state.lock().await;
        self.install(&mut state, &filter).await?;
        state.wanted = Some(filter);
        Ok(())
    }

    /// Reads the counters, renews the timeouts, and follows a container into its next namespace.
    pub(crate) async fn poll(&self) -> Result<(), String> {
        let mut state = self.state.lock().await;
        let Some(filter) = state.wanted.clone() else { return Ok(()) };

        match &mut state.installed {
            Some(installed) if self.is_current(installed)? => self.count(installed).await,
            _ => self.install(&mut state, &filter).await?,
        }
        Ok(())
    }

    /// Reads the counters, which a heal deletes with the table.
    pub(super) async fn read_counters(&self) {
        if let Some(installed) = &mut self.state.lock().await.installed {
            self.count(installed).await;
        }
    }

    fn is_current(&self, installed: &Installed) -> Result<bool, String> {
        let has_moved =
            self.service.namespace()?.is_some_and(|now| now.inode() != installed.namespace.inode());
        Ok(!has_moved && installed.since.elapsed() < self.lease / 3)
    }

    async fn install(&self, state: &mut State, filter: &Filter) -> Result<(), String> {
        let previous = state.installed.as_ref().map(|installed| installed.namespace.clone());
        // A container that is down gets its table once it runs.
        let Some(namespace) = self.service.namespace()?.or(previous) else { return Ok(()) };

        if let Some(installed) = &mut state.installed {
            self.count(installed).await;
            if installed.namespace.inode() != namespace.inode() {
                self.remove(&installed.namespace).await?;
            }
        }

        let site = if namespace.inode().is_none() { TableSite::Agent } else { TableSite::Node };
        self.journal.update(|entries| entries.table = Some(site))?;

        let since = Instant::now();
        nft(&namespace, &["-f", "-"], &ruleset::replacement(&self.table, filter, self.lease + MARGIN))
            .await?;
        state.installed =
            Some(Installed { namespace, filter: filter.clone(), since, counted: BTreeMap::new() });
        Ok(())
    }

    /// A failure only costs evidence.
    async fn count(&self, installed: &mut Installed) {
        let listed = nft(&installed.namespace, &["--json", "list", "table", "inet", &self.table], "").await;
        let Some(listing) = listed.ok().and_then(|json| serde_json::from_slice(&json).ok()) else { return };

        for Dropped { flow, amount } in ruleset::dropped(&installed.filter, &listing) {
            let before = installed.counted.insert(flow.clone(), amount).unwrap_or(0);
            if amount > before {
                self.dropped.lock().push(Dropped { flow, amount: amount - before });
            }
        }
    }

    pub(super) async fn clear(&self) -> Result<(), String> {
        let mut state = self.state.lock().await;
        state.wanted = None;

        let namespace = match (&state.installed, self.journal.entries().table) {
            (Some(installed), _) => Some(installed.namespace.clone()),
            (None, Some(TableSite::Agent)) => Some(Namespace::Own),
            (None, Some(TableSite::Node)) => self.find_namespace().await?,
            (None, None) => None,
        };
        if let Some(namespace) = namespace {
            self.remove(&namespace).await?;
        }

        state.installed = None;
        self.journal.update(|entries| entries.table = None)
    }

    /// The namespace in which another process installed the table. It may outlive the node, as a pod's does.
    async fn find_namespace(&self) -> Result<Option<Namespace>, String> {
        if self.service.find().await?.is_none() && self.journal.entries().restart.is_some() {
            return Err("the node's network namespace is out of reach until it runs again".to_owned());
        }
        self.service.namespace()
    }

    async fn remove(&self, namespace: &Namespace) -> Result<(), String> {
        nft(namespace, &["-f", "-"], &ruleset::removal(&self.table)).await.map(drop)
    }
}

/// Runs the host's `nft`, and returns its output. An error has the remedy.
async fn nft(namespace: &Namespace, arguments: &[&str], input: &str) -> Result<Vec<u8>, String> {
    let mut command = Command::new("nft");
    let path = std::env::var("PATH").unwrap_or_else(|_| "/usr/bin".to_owned());
    command.args(arguments).env("PATH", format!("{path}:/usr/sbin:/sbin")).env("LC_ALL", "C");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    // Or it could install a table after the watchdog has healed.
    die_with_parent(command.as_std_mut());
    namespace.apply_to(&mut command);

    let mut child = command.spawn().map_err(|e| match e.kind() {
        io::ErrorKind::NotFound => "the host has no `nft`; install the package nftables".to_owned(),
        _ if e.raw_os_error() == Some(nix::libc::EPERM) => {
            format!("cannot enter the node's network: {e}; {RIGHTS}")
        }
        _ => format!("cannot run `nft`: {e}; install the package nftables"),
    })?;
    if let Some(mut stdin) = child.stdin.take() {
        // If it has exited already, its own message says why.
        let _ = stdin.write_all(input.as_bytes()).await;
    }

    let output = timeout(NFT_TIMEOUT, child.wait_with_output()).await.map_err(|_| "`nft` timed out")?;
    let output = output.map_err(|e| format!("`nft`: {e}"))?;
    if output.status.success() {
        return Ok(output.stdout);
    }

    let stderr = String::from_utf8_lossy(&output.stderr);
    let remedy = if stderr.contains("not permitted") {
        RIGHTS
    } else {
        "the kernel needs nf_tables with its inet family"
    };
    Err(format!("`nft` failed: {}; {remedy}", stderr.lines().next().unwrap_or_default()))
}
