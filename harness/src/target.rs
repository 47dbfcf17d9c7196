//! The running system under test: the bundled store, a cluster of the user's, or given endpoints.
//!
//! A run sees each as a [`System`], which provides node names, client addresses (through proxies where faults need
//! them), the interface for the nemesis, and a way to stop it. Whatever is started here is stopped on every exit path,
//! even if this process is killed: see [`growler_nemesis::process`].
//!
//! The *node log* is the run's record of what happened to its nodes. An *intervention* is an action of growler that may end a
//! node's process, and a *log alarm* is a logged line that counts as a crash. A *window* is one of the consecutive runs of a
//! *watch* (`growler watch`).

mod bundled;
mod cluster;
mod connector;
mod disk_faults;
mod endpoints;
mod interventions;
mod leader_probe;
mod ports;
mod probe_client;
mod route;
mod scratch;
mod shortage;
mod stack;
mod status;

pub(crate) use stack::check as check_stack;
pub(crate) use stack::removal::remove_abandoned as remove_abandoned_stacks;

pub(crate) use bundled::{AdminClient, Bundled, BundledOptions, FatalError, SECRET};
pub(crate) use cluster::{
    FailedHeals, Fallback, HealthProbes, Maintainer, OwnCluster, Page, Trial, Unhealthy, enter_namespaces,
};
pub(crate) use connector::Connector;
pub(crate) use disk_faults::DiskFaults;
pub(crate) use endpoints::{Endpoints, refusing, with_advice_to_wait};
pub(crate) use leader_probe::{Claims, LeaderProbe};
pub(crate) use route::{Leader, Route, destinations};
pub(crate) use scratch::{Scratch, remove_abandoned_scratch, scratch_directories};
pub(crate) use shortage::shortage_event;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use anyhow::Context;
use growler_checker::collections::collect_tree::CollectTree;
use growler_nemesis::cluster::Cluster;
use growler_nemesis::roster::Roster;
use growler_plan::ExitKind;
use growler_results::files::test_file::SystemUnderTest;
use growler_results::text::visible::without_secrets;
use growler_results::verdict::node_events::{Controller, Exit, NodeEvent, Setting, Time};
use growler_workloads::dynamodb::Endpoint;

use crate::clock::RunClock;
use crate::interrupt::Interrupt;
use crate::spec::{Target, TestSpec};
use crate::terminal::counted;

pub(crate) enum System {
    Bundled(Bundled),
    Cluster(OwnCluster),
    Endpoints(Arc<Endpoints>),
}

impl System {
    /// Starts the nodes, whose logs go below `logs`, or connects to the endpoints.
    pub(crate) async fn start(spec: &TestSpec, logs: PathBuf) -> anyhow::Result<Self> {
        match &spec.target {
            Target::Bundled(store) => {
                let scratch = Scratch::create().context("cannot create a temporary data directory")?;
                let options = BundledOptions {
                    store: store.clone(),
                    roster: store.roster(),
                    first_port: None,
                    data: scratch.path().to_owned(),
                    logs,
                    seed: spec.seeds.stream("store"),
                    under_test: true,
                    has_started: false,
                };
                Ok(Self::Bundled(Bundled::start(options, Some(scratch)).await?))
            }
            Target::Cluster(file) => {
                let seed = spec.seeds.stream("packets");
                let cluster = OwnCluster::start(file, &logs, &spec.faults.kinds, seed).await?;
                cluster.require_faults(&spec.required_kinds()).await?;
                Ok(Self::Cluster(cluster))
            }
            Target::Endpoints(endpoints) => {
                let proxied = !spec.faults.kinds.is_empty();
                Ok(Self::Endpoints(Arc::new(Endpoints::connect(endpoints, proxied).await?)))
            }
        }
    }

    pub(crate) fn nodes(&self) -> Vec<String> {
        self.endpoints().into_iter().map(|e| e.name).collect()
    }

    /// The roster of a system that has just started.
    pub(crate) fn roster(&self) -> Roster {
        Roster::of(&*self.cluster()).with_backends(self.backends())
    }

    /// The nodes that clients avoid.
    pub(crate) fn backends(&self) -> Vec<String> {
        self.own_cluster().map(|cluster| cluster.file().backends()).unwrap_or_default()
    }

    pub(crate) fn endpoints(&self) -> Vec<Endpoint> {
        match self {
            Self::Bundled(b) => b.endpoints(),
            Self::Cluster(c) => c.endpoints.clone(),
            Self::Endpoints(e) => e.endpoints.clone(),
        }
    }

    pub(crate) fn route(&self, spec: &TestSpec) -> Route {
        match self.own_cluster().and_then(|cluster| cluster.leader.clone()) {
            Some(leader) => Route::Leader(leader),
            None if spec.target.hides_nodes() => Route::Shared,
            None => Route::EachNode,
        }
    }

    /// The destinations whose outages a watch reports: each node's URL without secrets, only the first if clients share one
    /// address, or `the leader` if they follow the leader.
    pub(crate) fn watched_endpoints(&self, spec: &TestSpec) -> Vec<String> {
        let urls = self.endpoints().into_iter().map(|endpoint| without_secrets(&endpoint.url));
        match self.route(spec) {
            Route::EachNode => urls.collect(),
            Route::Shared => urls.take(1).collect(),
            Route::Leader(_) => vec!["the leader".to_owned()],
        }
    }

    pub(crate) fn cluster(&self) -> Arc<dyn Cluster> {
        match self {
            Self::Bundled(b) => b.cluster.clone(),
            Self::Cluster(c) => c.cluster(),
            Self::Endpoints(e) => e.clone(),
        }
    }

    /// The cluster that a cluster file describes. `None` for the bundled store and for plain endpoints.
    pub(crate) fn own_cluster(&self) -> Option<&OwnCluster> {
        match self {
            Self::Cluster(cluster) => Some(cluster),
            Self::Bundled(_) | Self::Endpoints(_) => None,
        }
    }

    /// When the node's latest process exited by itself. `None` if it has not, or is not a child of growler.
    pub(crate) fn own_exit_time(&self, node: &str) -> Option<Instant> {
        match self {
            Self::Bundled(bundled) => bundled.cluster.processes.own_exit_time(node),
            Self::Cluster(cluster) => cluster.own_exit_time(node),
            Self::Endpoints(_) => None,
        }
    }

    /// A probe for each node that can report which partitions it leads.
    pub(crate) fn leader_probes(&self) -> Vec<LeaderProbe> {
        match self {
            Self::Bundled(bundled) => bundled.leader_probes(),
            Self::Cluster(cluster) => cluster.leader_probes(),
            Self::Endpoints(_) => Vec::new(),
        }
    }

    /// The header of the node log: who controls each node, and whether growler sees its exits.
    pub(crate) fn setting(&self) -> Setting {
        let controller = match self {
            Self::Bundled(_) => Controller::Local,
            Self::Cluster(cluster) => return cluster.setting(),
            Self::Endpoints(_) => Controller::External,
        };
        let nodes = self.nodes().into_iter().map(|node| (node, controller)).collect_tree();
        Setting { nodes, are_watched: controller == Controller::Local, ..Setting::default() }
    }

    /// Takes the events that end the node log of a run or a window of a watch: exits, interventions and log alarms, followed by
    /// an `End` event at the time of the call.
    pub(crate) async fn take_events(&self, clock: RunClock, interrupt: &Interrupt) -> Vec<NodeEvent> {
        let end = Instant::now();
        let (exits, others) = match self {
            Self::Bundled(bundled) => (bundled.cluster.processes.unexpected_exits(), Vec::new()),
            Self::Cluster(cluster) => {
                (cluster.take_local_exits(), cluster.take_events(clock, end, interrupt).await)
            }
            Self::Endpoints(_) => (Vec::new(), Vec::new()),
        };

        let exits = exits.into_iter().map(|exit| {
            let last_line = self.own_cluster().and_then(|cluster| cluster.last_line(&exit));
            local_exit(exit, last_line, clock)
        });
        exits.chain(others).chain([NodeEvent::End { at: clock.time_of(end) }]).collect()
    }

    /// The exits and alarms that [`Self::take_events`] will return, as far as they are known. An alarm is previewed only once.
    pub(crate) fn preview_failures(&self, clock: RunClock) -> Vec<NodeEvent> {
        let exit = |node: String| {
            let time = clock.time_of(self.own_exit_time(&node)?);
            let kind = ExitKind::OfStartedNode;
            Some(NodeEvent::Exit(Exit {
                node,
                kind,
                status: None,
                last_line: None,
                last_seen: time,
                noticed: time,
                returned: None,
            }))
        };
        let others = self.own_cluster().map(|cluster| cluster.preview_failures(clock)).unwrap_or_default();
        self.nodes().into_iter().filter_map(exit).chain(others).collect()
    }

    /// The interventions so far, which may explain those.
    pub(crate) fn preview_interventions(&self, clock: RunClock) -> Vec<NodeEvent> {
        self.own_cluster().map(|cluster| cluster.preview_interventions(clock)).unwrap_or_default()
    }

    pub(crate) fn disk_faults(&self) -> Arc<DiskFaults> {
        self.own_cluster().map(OwnCluster::disk_faults).unwrap_or_default()
    }

    /// A future that resolves, with the reason to halt the run, when the cluster file's `halt-when` probe succeeds. `None` if
    /// there is no such probe.
    pub(crate) fn halting(&self) -> Option<impl Future<Output = String> + Send + use<>> {
        match self {
            Self::Cluster(cluster) => cluster.halting(),
            Self::Bundled(_) | Self::Endpoints(_) => None,
        }
    }

    /// Describes the shortage if this machine is now out of file descriptors, or of disk space for the nodes' data. Later
    /// failures are then not the system's fault.
    pub(crate) fn shortage(&self) -> Option<String> {
        shortage::of_descriptors().or_else(|| match self {
            Self::Bundled(b) => shortage::of_room(&b.data),
            Self::Cluster(c) => c.disk_shortage(),
            Self::Endpoints(_) => None,
        })
    }

    /// Events for the resource shortages that failed starts and the nodes' logs show. A shortage that exists now is
    /// included, and is dated by `last_looked`, when growler last checked for one.
    pub(crate) fn shortages(&self, clock: RunClock, last_looked: Time) -> Vec<NodeEvent> {
        let mut events =
            Vec::from_iter(self.shortage().map(|reason| shortage_event(None, last_looked, reason)));
        match self {
            Self::Bundled(bundled) => {
                events.extend(bundled.cluster.processes.shortage.event(clock));
                events.extend(
                    bundled.logs().into_iter().filter_map(|(node, log)| shortage::found_in_log(&log, &node)),
                );
            }
            Self::Cluster(cluster) => events.extend(cluster.start_shortage(clock)),
            Self::Endpoints(_) => (),
        }
        events
    }

    /// The reason of the first resource shortage, which may explain why the system did not start.
    fn first_shortage(&self) -> Option<String> {
        match self.shortages(RunClock::start(), Time::default()).into_iter().next()? {
            NodeEvent::Shortage { reason, .. } => Some(reason),
            _ => None,
        }
    }

    /// True if growler did not start the nodes, so somebody else may stop them.
    pub(crate) fn is_foreign(&self) -> bool {
        match self {
            Self::Bundled(_) => false,
            Self::Cluster(cluster) => !cluster.file().is_ours(),
            Self::Endpoints(_) => true,
        }
    }

    /// Maps each node's name to the URL that reaches it without growler's fault proxies: its own, or that of the user's HTTPS
    /// proxy. Empty if growler runs all nodes, since it then sees their exits.
    pub(crate) fn direct_urls(&self) -> BTreeMap<String, String> {
        let names = self.endpoints().into_iter().map(|endpoint| endpoint.name);
        match self {
            Self::Endpoints(given) => names.zip(given.hops.clone()).collect_tree(),
            Self::Cluster(cluster) if self.is_foreign() => {
                let hops = cluster
                    .endpoints
                    .iter()
                    .map(|endpoint| cluster.file().access.proxy.next_hop(&endpoint.url));
                names.zip(hops).filter_map(|(name, hop)| Some((name, hop.ok()?))).collect_tree()
            }
            Self::Bundled(_) | Self::Cluster(_) => BTreeMap::new(),
        }
    }

    /// The nodes whose direct URL refuses connections.
    pub(crate) async fn gone(&self) -> Vec<String> {
        refusing(&self.direct_urls()).await
    }

    pub(crate) fn describe(&self) -> SystemUnderTest {
        let urls: Vec<_> = self.endpoints().into_iter().map(|endpoint| endpoint.url).collect();
        let system = SystemUnderTest::new("", &urls);
        let description = match self {
            Self::Bundled(b) => b.describe(),
            Self::Cluster(c) => format!("{}, {}", c.file().name, counted(urls.len(), "node")),
            Self::Endpoints(_) if urls.len() == 1 => format!("endpoint {}", system.endpoints[0]),
            Self::Endpoints(_) => format!("endpoints {}", system.endpoints.join(", ")),
        };
        SystemUnderTest { description, ..system }
    }

    /// Stops what growler started. Returns the failures, as sentences.
    pub(crate) async fn shut_down(self) -> Vec<String> {
        match self {
            Self::Bundled(b) => b.shut_down().await,
            Self::Cluster(c) => return c.shut_down().await,
            Self::Endpoints(_) => (),
        }
        Vec::new()
    }
}

fn local_exit(exit: growler_nemesis::process::Exit, last_line: Option<String>, clock: RunClock) -> NodeEvent {
    let time = clock.time_of(exit.time);
    NodeEvent::Exit(Exit {
        node: exit.node,
        kind: ExitKind::OfStartedNode,
        status: Some(exit.status.to_string()),
        last_line,
        last_seen: time,
        noticed: time,
        returned: None,
    })
}
