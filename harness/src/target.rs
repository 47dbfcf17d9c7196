//! The running system under test: the bundled store, a cluster of the user's, or given endpoints.
//!
//! A run sees each as a [`System`]: node names, client addresses (through proxies where faults need them), the nemesis'
//! view, and a way to stop it. Whatever starts here is stopped on every path, even if this process is killed: see
//! [`growler_nemesis::process`].

mod bundled;
mod cluster;
mod connector;
mod endpoints;
mod excuses;
mod leader_probe;
mod ports;
mod probe_client;
mod scratch;
mod shortage;
mod status;

pub(crate) use bundled::{AdminClient, Bundled, BundledOptions, FatalError, SECRET};
pub(crate) use cluster::{FailedHeals, JudgedExit, Judgement, OwnCluster, Trial, enter_namespaces};
pub(crate) use connector::Connector;
pub(crate) use endpoints::{Endpoints, with_advice_to_wait};
pub(crate) use excuses::Excuses;
pub(crate) use leader_probe::{Claims, LeaderProbe};
pub(crate) use scratch::{Scratch, remove_abandoned_scratch, scratch_directories};

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use growler_nemesis::cluster::Cluster;
use growler_results::internal::masked_output;
use growler_results::test_file::SystemUnderTest;
use growler_results::verdict::Crash;
use growler_workloads::dynamodb::Endpoint;

use crate::clock::RunClock;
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
                cluster.require_faults(&spec.faults.kinds).await?;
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

    pub(crate) fn endpoints(&self) -> Vec<Endpoint> {
        match self {
            Self::Bundled(b) => b.endpoints(),
            Self::Cluster(c) => c.endpoints.clone(),
            Self::Endpoints(e) => e.endpoints.clone(),
        }
    }

    pub(crate) fn cluster(&self) -> Arc<dyn Cluster> {
        match self {
            Self::Bundled(b) => b.cluster.clone(),
            Self::Cluster(c) => c.cluster(),
            Self::Endpoints(e) => e.clone(),
        }
    }

    /// The cluster of a cluster file.
    pub(crate) fn own_cluster(&self) -> Option<&OwnCluster> {
        match self {
            Self::Cluster(cluster) => Some(cluster),
            Self::Bundled(_) | Self::Endpoints(_) => None,
        }
    }

    /// A probe for each node that can report what it leads.
    pub(crate) fn leader_probes(&self) -> Vec<LeaderProbe> {
        match self {
            Self::Bundled(bundled) => bundled.leader_probes(),
            Self::Cluster(cluster) => cluster.leader_probes(),
            Self::Endpoints(_) => Vec::new(),
        }
    }

    /// The nodes that have crashed so far.
    pub(crate) fn crashes(&self, clock: &RunClock) -> Vec<Crash> {
        let (exits, alarms) = match self {
            Self::Bundled(bundled) => (bundled.cluster.processes.unexpected_exits(), Vec::new()),
            Self::Cluster(cluster) => (cluster.exits(), cluster.alarms()),
            Self::Endpoints(_) => return Vec::new(),
        };
        let alarm = |(node, line, at_ns): (String, String, Option<u64>)| Crash {
            at_ns: at_ns.unwrap_or_else(|| clock.now_ns()),
            reason: format!("its log contains `{}`: see nodes/{node}/node.log", masked_output(&line)),
            node,
        };
        let crash = |exit: growler_nemesis::Exit| Crash {
            at_ns: clock.at_ns(exit.time),
            reason: format!("it exited with {}; its log is nodes/{}/node.log", exit.status, exit.node),
            node: exit.node,
        };
        exits.into_iter().map(crash).chain(alarms.into_iter().map(alarm)).collect()
    }

    pub(crate) fn excuses(&self) -> Arc<Excuses> {
        match self {
            Self::Cluster(cluster) => cluster.excuses(),
            Self::Bundled(_) | Self::Endpoints(_) => Arc::default(),
        }
    }

    /// The failures that [`System::crashes`] leaves out because a disk fault excuses them, as notes.
    pub(crate) fn excused(&self) -> Vec<String> {
        match self {
            Self::Cluster(cluster) => cluster.excused(),
            Self::Bundled(_) | Self::Endpoints(_) => Vec::new(),
        }
    }

    /// A future that ends, with the reason, when `halt-when` succeeds. None without that probe.
    pub(crate) fn halting(&self) -> Option<impl Future<Output = String> + Send + use<>> {
        match self {
            Self::Cluster(cluster) => cluster.halting(),
            Self::Bundled(_) | Self::Endpoints(_) => None,
        }
    }

    /// The resource that the machine lacks now, as a sentence. From then on, failures are not the system's fault.
    pub(crate) fn shortage(&self) -> Option<String> {
        shortage::of_descriptors().or_else(|| match self {
            Self::Bundled(b) => shortage::of_room(&b.data),
            Self::Cluster(c) => shortage::of_room(&c.data),
            Self::Endpoints(_) => None,
        })
    }

    /// As [`System::shortage`], including shortages that failed starts and the nodes' logs show.
    pub(crate) fn shortage_told(&self) -> Option<String> {
        let told = |b: &Bundled| b.logs().into_iter().find_map(|(node, log)| shortage::told_in(&log, &node));
        self.shortage().or_else(|| match self {
            Self::Bundled(b) => b.cluster.processes.shortage.sentence().or_else(|| told(b)),
            Self::Cluster(c) => c.start_shortage(),
            Self::Endpoints(_) => None,
        })
    }

    /// True if growler did not start the nodes, so somebody else may stop them.
    pub(crate) fn is_foreign(&self) -> bool {
        match self {
            Self::Bundled(_) => false,
            Self::Cluster(cluster) => !cluster.file().is_ours(),
            Self::Endpoints(_) => true,
        }
    }

    /// Endpoints that refuse a direct connection, past every proxy. The bundled nodes are watched otherwise.
    pub(crate) async fn gone(&self) -> Vec<String> {
        match self {
            Self::Bundled(_) | Self::Cluster(_) => Vec::new(),
            Self::Endpoints(e) => e.gone().await,
        }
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
