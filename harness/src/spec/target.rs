//! The target of a test, and what follows from it alone: node names, fault tolerance, and what a nemesis can do.
//! [`crate::target`] starts it and connects to it.
//!
//! The *target* is the system under test: growler's bundled store, given endpoints, or the cluster of a cluster file. A *founder*
//! is one of a cluster's original nodes, and a *spare* is a node that may join later. A *cell* is a group of nodes with its own
//! tables.

mod endpoints;
mod topology;
pub(crate) mod write_order;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::convergence::write_order::settled::Deployment;
use growler_nemesis::fault::properties::Property;
use growler_nemesis::planner::Capabilities;
use growler_results::files::test_file::TestFile;
use growler_store::bugs::{self, Bug};
use growler_store::node::{Limits, Style, complete_settings, limits, settings};
use growler_workloads::descriptor::Descriptor;
use growler_workloads::promises::System;

pub(crate) use endpoints::Endpoints;
pub(crate) use topology::{NodeState, StoreNode, Topology};

use self::endpoints::node_names;
use super::sizes::check_nodes;
use super::{ClusterFile, TestOptions, What};
use crate::terminal::counted;

/// The least default of `--max-lag` for a cluster. Alternator holds stream records back for 10 s.
const CLUSTER_LAG: Duration = Duration::from_secs(30);

/// The defaults of `--recovery`.
const RECOVERY: Duration = Duration::from_secs(60);
const BUNDLED_RECOVERY: Duration = Duration::from_secs(10);

/// How long a lone node gets by default to show its own writes.
const LONE_CONVERGENCE: Duration = Duration::from_secs(10);

/// The assumed time for endpoints to detect a dead node.
const SLOW: Duration = Duration::from_secs(5);

/// The default number of spares per cell with the fault `membership`.
const DEFAULT_SPARES: usize = 2;

/// The default number of regions: what a strongly consistent global table needs.
const DEFAULT_REGIONS: usize = 3;

#[derive(Debug, Clone)]
pub(crate) enum Target {
    Bundled(Store),
    Cluster(Arc<ClusterFile>),
    Endpoints(Endpoints),
}

#[derive(Debug, Clone)]
pub(crate) struct Store {
    pub(crate) style: Style,
    /// The number of founding nodes, in each cell or region.
    pub(crate) nodes: usize,
    pub(crate) topology: Topology,
    /// Where backups go, if not into its data directory.
    pub(crate) archive: Option<PathBuf>,
    /// All settings, including defaults.
    pub(crate) settings: BTreeMap<String, String>,
    pub(crate) bugs: Vec<String>,
}

impl Target {
    /// The default of `--recovery`. It is generous unless the bound is known, since a wait ends as soon as the system has recovered.
    pub(super) fn default_recovery(&self) -> Duration {
        match self {
            Self::Bundled(_) => BUNDLED_RECOVERY,
            Self::Cluster(file) => RECOVERY.max(file.failover.saturating_mul(3)),
            Self::Endpoints(_) => RECOVERY,
        }
    }

    /// How long replicas get to agree without `--recovery`. The only node that growler starts has no peer whose repair may be slow.
    /// A stack may have peers that are no nodes.
    pub(super) fn default_convergence(&self) -> Duration {
        let is_lone = |file: &ClusterFile| file.nodes.len() == 1 && file.compose.is_none();
        match self.deployment() {
            Deployment::OneHost if self.cluster().is_some_and(is_lone) => LONE_CONVERGENCE,
            _ => self.default_recovery(),
        }
    }

    pub(super) fn deployment(&self) -> Deployment {
        if self.hides_nodes() || self.cluster().is_some_and(|file| !file.backends().is_empty()) {
            Deployment::Hidden
        } else if self.is_ours() || self.endpoints().is_some_and(|endpoints| !endpoints.is_remote()) {
            Deployment::OneHost
        } else {
            Deployment::SeveralHosts
        }
    }

    /// Whether the cluster file declares a shared endpoint, so that it is unknown which node gets a request. False for a file
    /// that merely repeats one endpoint: a user's client may route by the nodes' names, and `--min-availability` counts by them.
    pub(crate) fn hides_nodes(&self) -> bool {
        let shared = self.cluster().and_then(|file| file.shared_endpoint.as_ref());
        shared.is_some_and(|shared| shared.is_declared)
    }

    /// The default of `--max-lag`: `recovery` for the bundled store, and the same but at least `CLUSTER_LAG` for a cluster that
    /// growler starts. `None` for other targets.
    pub(super) fn lag_bound(&self, recovery: Duration) -> Option<Duration> {
        match self {
            Self::Bundled(_) => Some(recovery),
            Self::Cluster(file) => file.is_ours().then_some(recovery.max(CLUSTER_LAG)),
            Self::Endpoints(_) => None,
        }
    }

    /// The nodes' names: `n1`, `n2`, …, unless a file names them. Spares are among them.
    pub(crate) fn nodes(&self) -> Vec<String> {
        node_names(match self {
            Self::Bundled(store) => store.size(),
            Self::Cluster(file) => return file.nodes.keys().cloned().collect(),
            Self::Endpoints(endpoints) => endpoints.urls.len(),
        })
    }

    pub(crate) fn store(&self) -> Option<&Store> {
        match self {
            Self::Bundled(store) => Some(store),
            Self::Cluster(_) | Self::Endpoints(_) => None,
        }
    }

    pub(crate) fn endpoints(&self) -> Option<&Endpoints> {
        match self {
            Self::Bundled(_) | Self::Cluster(_) => None,
            Self::Endpoints(endpoints) => Some(endpoints),
        }
    }

    pub(crate) fn can_abandon_start(&self) -> bool {
        self.cluster().is_none_or(ClusterFile::can_abandon_start)
    }

    pub(crate) fn cluster(&self) -> Option<&ClusterFile> {
        match self {
            Self::Cluster(file) => Some(file),
            Self::Bundled(_) | Self::Endpoints(_) => None,
        }
    }

    /// How clients reach a target other than the bundled store.
    pub(crate) fn access(&self) -> Option<&Endpoints> {
        match self {
            Self::Bundled(_) => None,
            Self::Cluster(file) => Some(&file.access),
            Self::Endpoints(endpoints) => Some(endpoints),
        }
    }

    /// The target's endpoints if the system outlives the run, in which case the run must remove its tables.
    pub(crate) fn outliving(&self) -> Option<Endpoints> {
        let dies_with_us = matches!(self, Self::Cluster(file) if file.is_ours());
        self.access().filter(|_| !dies_with_us).cloned()
    }

    pub(crate) fn own_faults(&self) -> Vec<String> {
        self.cluster().into_iter().flat_map(|file| file.faults.keys().cloned()).collect()
    }

    /// The node names of each zone, in the order of the zones' names. Nodes without a zone are left out.
    pub(crate) fn zones(&self) -> Vec<Vec<String>> {
        let labels = match self {
            Self::Bundled(store) => store.roster().into_iter().map(|node| (node.name, node.zone)).collect(),
            Self::Cluster(file) => {
                file.nodes.iter().map(|(name, node)| (name.clone(), node.zone.clone())).collect()
            }
            Self::Endpoints(_) => Vec::new(),
        };
        let mut zones: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (node, zone) in labels.into_iter().filter_map(|(node, zone)| Some((node, zone?))) {
            zones.entry(zone).or_default().push(node);
        }
        zones.into_values().collect()
    }

    /// Gives the bundled store the zones, cells, regions and spares that the options and faults call for. Other targets
    /// are unchanged.
    pub(super) fn arranged(
        self,
        options: &TestOptions,
        workload: &Descriptor,
        faults: &[String],
    ) -> anyhow::Result<Self> {
        let Self::Bundled(store) = self else { return Ok(self) };
        let regions = options.regions.or(workload.regions().map(|_| DEFAULT_REGIONS));
        let grows = regions.is_none() && Property::UsesSpares.holds_for_any(faults);
        let per_cell = if grows { DEFAULT_SPARES } else { 0 };
        let spares = options.spare_nodes.unwrap_or(per_cell.saturating_mul(options.cells.unwrap_or(1)));
        Ok(Self::Bundled(store.arranged(Topology {
            zones: options.zones,
            cells: options.cells,
            regions,
            spares,
        })?))
    }

    /// Describes the target and its faults in the form from which its guarantees are derived.
    pub(crate) fn promises<'a>(&'a self, faults: &'a [String]) -> System<'a> {
        static NONE: BTreeMap<String, String> = BTreeMap::new();
        let (store, settings) = match self {
            Self::Bundled(store) => (Some(store.style.name()), &store.settings),
            Self::Cluster(_) | Self::Endpoints(_) => (None, &NONE),
        };
        System { store, settings, faults }
    }

    /// How many nodes the target needs to stay writable, and how soon it detects a failure. For any target but the
    /// bundled store, a majority is assumed.
    pub(crate) fn limits(&self) -> Limits {
        let nodes = self.nodes().len();
        let known = self.store().and_then(Store::limits);
        let detection = if let Self::Cluster(file) = self { file.failover } else { SLOW };
        known.unwrap_or(Limits { detection, writable: nodes / 2 + 1 })
    }

    /// The nodes without the spares.
    pub(crate) fn founders(&self) -> Vec<String> {
        let mut nodes = self.nodes();
        match self {
            Self::Bundled(store) => nodes.truncate(store.topology.founders(store.nodes)),
            Self::Cluster(file) => nodes.retain(|node| !file.nodes[node].is_spare),
            Self::Endpoints(_) => (),
        }
        nodes
    }

    /// Whether growler runs all nodes.
    pub(crate) fn is_ours(&self) -> bool {
        self.store().is_some() || self.cluster().is_some_and(ClusterFile::is_ours)
    }

    /// Whether polling the nodes shows who leads: true for the bundled leader store, and for a cluster in which some node has a
    /// `leads` probe other than a log match. A log never retracts a line, so it cannot show that a node stopped leading.
    pub(crate) fn reports_leaders(&self) -> bool {
        let mut probes = self
            .cluster()
            .into_iter()
            .flat_map(|file| file.nodes.values())
            .filter_map(|node| node.leads.as_ref());
        let has_probe = probes.any(|leads| !matches!(leads, super::cluster::Condition::Log(_)));
        has_probe || self.store().is_some_and(|store| store.style == Style::Leader)
    }

    pub(crate) fn capabilities(&self) -> Capabilities {
        if let Self::Cluster(file) = self {
            let roles = file.nodes.values().any(|node| node.leads.is_some());
            return Capabilities {
                roles,
                peer_links: file.has_peer_links(),
                most_away: file.max_unavailable,
            };
        }
        let style = self.store().map(|store| store.style);
        // The quorum store has no leaders.
        let roles = style == Some(Style::Leader);
        Capabilities { roles, peer_links: style.is_some(), most_away: usize::MAX }
    }

    /// Reconstructs the target of a recorded run, with the settings that it had then. A cluster becomes plain endpoints. Planted
    /// bugs and the backup directory are not restored.
    pub(crate) fn recorded(test: &TestFile) -> Self {
        let style = test.options.get("store").and_then(|style| style.as_str()?.parse::<Style>().ok());
        let Some(style) = style else {
            let urls = test.nodes.clone();
            return Self::Endpoints(Endpoints { urls, ..Endpoints::default() });
        };
        let given = test.options.get("set").cloned().unwrap_or_default();
        let given: BTreeMap<String, String> = serde_json::from_value(given).unwrap_or_default();
        let count = |name: &str| usize::try_from(test.options.get(name)?.as_u64()?).ok();
        let spares = count("spare-nodes").unwrap_or(0);
        let topology =
            Topology { zones: count("zones"), cells: count("cells"), regions: count("regions"), spares };
        let nodes = count("nodes").unwrap_or(test.nodes.len());
        // A run may have stored only the settings that were given, so fill in the defaults.
        let settings = complete_settings(style, nodes, &given).unwrap_or(given);
        Self::Bundled(Store { style, nodes, topology, archive: None, settings, bugs: Vec::new() })
    }
}

impl Store {
    pub(crate) fn new(
        style: Style,
        nodes: Option<usize>,
        set: &[(String, String)],
        planted: &[String],
    ) -> anyhow::Result<Self> {
        let nodes = nodes.unwrap_or(style.default_nodes());
        if nodes == 0 {
            bail!("--nodes 0: at least one node is needed");
        }
        check_nodes(nodes).context("--nodes")?;
        set.iter().try_for_each(|(name, _)| What::Settings.check(name))?;
        let settings = complete_settings(style, nodes, &set.iter().cloned().collect_tree())?;
        let found: Vec<Bug> =
            planted.iter().map(|name| bug_of(style, name)).collect::<anyhow::Result<_>>()?;
        bugs::together(&found)?;
        Ok(Self {
            style,
            nodes,
            topology: Topology::default(),
            archive: None,
            settings,
            bugs: planted.to_vec(),
        })
    }

    pub(crate) fn arranged(self, topology: Topology) -> anyhow::Result<Self> {
        if topology.regions.is_some() && self.style != Style::Leader {
            bail!("--regions: only the leader store has regions");
        }
        topology.check(self.nodes)?;
        let store = Self { topology, ..self };
        check_nodes(store.size()).context("--nodes, in all cells or regions and with spares")?;
        Ok(store)
    }

    /// Whether the store can make backups: only in leader mode without cells, since a restored table might belong to another cell
    /// than its source.
    pub(crate) fn has_archive(&self) -> bool {
        self.style == Style::Leader && self.topology.cells.is_none()
    }

    /// The number of nodes in all cells or regions, with spares.
    pub(crate) fn size(&self) -> usize {
        self.topology.founders(self.nodes).saturating_add(self.topology.spares)
    }

    /// The founders, then the spares.
    pub(crate) fn roster(&self) -> Vec<StoreNode> {
        (0..self.size()).map(|index| self.topology.node(self.nodes, index)).collect()
    }

    /// Describes the store's nodes: `3 nodes`, or `2 cells of 3 nodes in 3 zones and 1 spare`.
    pub(crate) fn shape(&self) -> String {
        let Topology { zones, cells, regions, spares } = self.topology;
        let clusters =
            cells.map(|cells| counted(cells, "cell")).or(regions.map(|regions| counted(regions, "region")));
        let clusters = clusters.map(|clusters| format!("{clusters} of ")).unwrap_or_default();
        let zones = zones.map(|zones| format!(" in {}", counted(zones, "zone"))).unwrap_or_default();
        let spares = if spares > 0 { format!(" and {}", counted(spares, "spare")) } else { String::new() };
        format!("{clusters}{}{zones}{spares}", counted(self.nodes, "node"))
    }

    pub(crate) fn replicas(&self) -> usize {
        let name = if self.style == Style::Leader { "replicas" } else { "n" };
        self.number(name).map_or(self.nodes, |replicas| replicas.min(self.nodes))
    }

    fn number(&self, setting: &str) -> Option<usize> {
        self.settings.get(setting)?.parse().ok()
    }

    /// How many nodes of all cells and spares must be up for writes, and how soon a failure is detected. All absent nodes could
    /// hold replicas of the same item, so only as many may be absent as one item can lose. `None` if the settings are invalid.
    fn limits(&self) -> Option<Limits> {
        let limits = limits(self.style, self.nodes, &self.settings).ok()?;
        let of_item = match self.style {
            Style::Leader => self.replicas().saturating_sub(1) / 2,
            // The ring may have shrunk until no fallback node is left.
            Style::Quorum if self.topology.spares > 0 => self.replicas().saturating_sub(self.number("w")?),
            Style::Quorum => self.nodes,
        };
        let absent = self.nodes.saturating_sub(limits.writable).min(of_item);
        Some(Limits { writable: self.size() - absent, ..limits })
    }

    /// The settings that differ from their defaults.
    pub(crate) fn changed(&self) -> impl Iterator<Item = (&String, &String)> {
        let known: Vec<_> =
            settings().into_iter().filter(|info| info.stores.contains(&self.style.name())).collect();
        self.settings.iter().filter(move |(name, value)| {
            !known.iter().any(|info| info.name == *name && info.default == *value)
        })
    }
}

fn bug_of(style: Style, name: &str) -> anyhow::Result<Bug> {
    What::Bugs.check(name)?;
    let found = name.parse::<Bug>()?.info();
    if !found.stores.contains(&style.name()) {
        let stores = found.stores.join(" and ");
        bail!("the {style} store does not have the bug `{name}`; it is available in: {stores}");
    }
    Ok(found.bug)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_endpoints_little_is_taken_for_granted() {
        let urls = ["a", "b", "c", "d", "e"].map(str::to_owned).to_vec();
        let target = Target::Endpoints(Endpoints { urls, ..Endpoints::default() });
        assert_eq!(target.limits(), Limits { detection: SLOW, writable: 3 });
    }

    #[test]
    fn a_majority_of_nodes_is_not_enough_where_it_may_lack_a_majority_of_replicas() {
        let writable = |nodes, replicas: &str, cells, spares| {
            let set = [("replicas".to_owned(), replicas.to_owned())];
            let store = Store::new(Style::Leader, Some(nodes), &set, &[]).unwrap();
            Target::Bundled(store.arranged(Topology { cells, spares, ..Topology::default() }).unwrap())
                .limits()
                .writable
        };
        assert_eq!([writable(4, "all", None, 0), writable(5, "all", None, 0)], [3, 3]);
        assert_eq!(writable(5, "3", None, 0), 4);
        assert_eq!(writable(3, "all", Some(2), 0), 5);
        assert_eq!(writable(3, "all", None, 2), 4);
    }

    #[test]
    fn a_store_has_all_its_settings_and_tells_those_that_were_changed() {
        let set = [("r".to_owned(), "2".to_owned()), ("w".to_owned(), "2".to_owned())];
        let store = Store::new(Style::Quorum, None, &set, &[]).unwrap();
        assert_eq!((store.nodes, &*store.settings["n"], &*store.settings["r"]), (5, "3", "2"));
        assert_eq!(store.changed().map(|(name, _)| &**name).collect::<Vec<_>>(), ["r"]);
    }
}
