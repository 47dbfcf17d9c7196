//! The nodes of a run, in either mode, with their disks, clocks and archives.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use growler_store::admin::{self, AdminRequest, ClusterView};
use growler_store::api::Bounds;
use growler_store::bugs::Bugs;
use growler_store::leader::member::LeaderMember;
use growler_store::leader::options::{Options as LeaderOptions, Timing};
use growler_store::member::{Member, MemberError, NotAdmitted, Place, Plan};
use growler_store::node::{Clients, Node};
use growler_store::peer::Secret;
use growler_store::quorum::member::QuorumMember;
use growler_store::quorum::options::{Options as QuorumOptions, Quorum};
use growler_store::world::{Crash, ManualClock, Rng, SimDisk, Spawn};
use parking_lot::Mutex;

use super::history::region_of;
use super::scenario::{Mode, Scenario};
use crate::clusters::cluster::process::Process;
use crate::clusters::cluster::{Simulation, clients_of, leader, quorum};

/// How many partitions a cluster in leader mode begins with.
pub(super) const PARTITIONS: u32 = 2;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Down,
    Starting,
    Serving,
    /// It found no cluster to join in time, and must be started again.
    NotAdmitted,
    Failed(String),
}

/// A machine, which outlives its node's processes.
pub(super) struct Host {
    pub(super) clock: ManualClock,
    /// None while it is down.
    pub(super) process: Option<Process>,
    pub(super) is_leaving: bool,
    is_founder: bool,
    disk: SimDisk,
    status: Arc<Mutex<Status>>,
}

impl Host {
    pub(super) fn status(&self) -> Status {
        match &self.process {
            None => Status::Down,
            Some(process) if process.has_panicked() => Status::Failed(String::from("a task panicked")),
            Some(_) => self.status.lock().clone(),
        }
    }
}

pub(super) struct Testbed {
    pub(super) simulation: Simulation,
    pub(super) hosts: BTreeMap<String, Host>,
    pub(super) archives: BTreeMap<char, SimDisk>,
    scenario: Scenario,
    secret: Secret,
    founders: Vec<String>,
    starts: u64,
}

impl Testbed {
    pub(super) fn found(scenario: Scenario) -> Self {
        let names = |region| (1..=scenario.nodes).map(move |n| format!("{region}{n}"));
        let mut testbed = Self {
            simulation: Simulation::begin(),
            hosts: BTreeMap::new(),
            archives: scenario.regions.iter().map(|region| (*region, SimDisk::new())).collect(),
            scenario,
            secret: Secret::random(),
            founders: scenario.regions.iter().flat_map(names).collect(),
            starts: 0,
        };
        for name in testbed.founders.clone() {
            testbed.add(&name);
        }
        testbed
    }

    /// Starts a node on a new machine.
    pub(super) fn add(&mut self, name: &str) {
        let host = Host {
            clock: self.simulation.time.of_another_node(),
            process: None,
            is_leaving: false,
            is_founder: self.founders.iter().any(|founder| founder == name),
            disk: SimDisk::new(),
            status: Arc::new(Mutex::new(Status::Down)),
        };
        self.hosts.insert(name.to_owned(), host);
        self.start(name);
    }

    /// Starts a node on its data, unless it runs or has been removed.
    pub(super) fn start(&mut self, name: &str) {
        if self.hosts.get(name).is_none_or(|host| host.process.is_some()) {
            return;
        }
        let ms = Duration::from_millis;
        if let Mode::Quorum { is_strict } = self.scenario.mode {
            let options = QuorumOptions {
                quorum: if is_strict { Quorum::Strict } else { Quorum::Sloppy },
                hints: true,
                read_repair: true,
                anti_entropy: true,
                request_timeout: ms(1000),
                anti_entropy_every: ms(1000),
                gossip_every: ms(100),
                suspect_for: ms(500),
                tombstones_every: ms(1000),
                ..quorum::bare()
            };
            return self.spawn::<QuorumMember>(name, options, Place::default());
        }
        let settings = leader::configured(&[("archive-interval", self.scenario.archive_interval)]).unwrap();
        let mut place =
            Place { archive: Some(Arc::new(self.archives[&region_of(name)].clone())), ..Place::default() };
        if self.scenario.mode == Mode::Regions {
            let regions = self.founders.iter().map(|node| (node.clone(), region_of(node).to_string()));
            place.regions = regions.collect();
        }
        // Heartbeats are most of an idle cluster's work.
        let timing = Timing { election: ms(600), heartbeat: ms(200) };
        let snapshot_entries = self.scenario.snapshot_entries;
        let options = LeaderOptions { partitions: PARTITIONS, timing, snapshot_entries, ..settings };
        self.spawn::<LeaderMember>(name, options, place);
    }

    fn spawn<M: Member>(&mut self, name: &str, options: M::Options, mut place: Place) {
        place.join = !self.hosts[name].is_founder;
        let mut members =
            if place.join { self.hosts.keys().cloned().collect() } else { self.founders.clone() };
        members.retain(|member| region_of(member) == region_of(name));
        let (secret, bugs) = (self.secret.clone(), Bugs::NONE);
        let plan = Plan {
            name: name.to_owned(),
            members,
            peer_listen: name.to_owned(),
            secret,
            options,
            bugs,
            place,
        };
        let clients = Clients { listen: clients_of(name), bounds: Bounds::default() };
        self.starts += 1;
        let rng = Rng::new(self.scenario.seed, format!("{name}/{}", self.starts));
        let host = self.hosts.get_mut(name).unwrap();
        let process = Process::new(host.clock.clone(), self.simulation.net.join(name), rng.stream("lag"));
        let (world, status) = (process.world(host.disk.clone(), rng), host.status.clone());
        *status.lock() = Status::Starting;
        process.task(Box::pin(async move {
            let serve = async {
                let node = Node::<M>::start(plan, clients, world).await?;
                *status.lock() = Status::Serving;
                node.serve(std::future::pending()).await
            };
            let ended = match serve.await {
                Err(MemberError::Io(error)) if NotAdmitted::caused(&error) => Status::NotAdmitted,
                other => Status::Failed(format!("{other:?}")),
            };
            *status.lock() = ended;
        }));
        host.process = Some(process);
    }

    /// Cuts a node's power. Returns its status until then.
    pub(super) fn crash(&mut self, name: &str, crash: Crash) -> Status {
        let Some(host) = self.hosts.get_mut(name) else { return Status::Down };
        let status = host.status();
        if let Some(process) = host.process.take() {
            host.disk = host.disk.restart(crash);
            self.simulation.net.kill(name);
            process.kill();
        }
        status
    }

    /// The nodes of a region to which a load balancer would send requests. It does not notice pauses or partitions.
    pub(super) fn serving(&self, region: char) -> Vec<String> {
        let serves = |(name, host): &(&String, &Host)| {
            region_of(name) == region && !host.is_leaving && host.status() == Status::Serving
        };
        self.hosts.iter().filter(serves).map(|(name, _)| name.clone()).collect()
    }

    /// Sends a request as the cluster's operator. `caller` must differ between concurrent requests.
    pub(super) fn administer(
        &self,
        caller: &str,
        node: String,
        request: AdminRequest,
    ) -> impl Future<Output = Result<ClusterView, String>> + use<> {
        let world = self.simulation.world(caller, self.simulation.time.clone(), SimDisk::new());
        let secret = self.secret.clone();
        async move { admin::call(&world, &secret, &node, &request).await }
    }
}

impl Drop for Testbed {
    fn drop(&mut self) {
        for name in Vec::from_iter(self.hosts.keys().cloned()) {
            self.crash(&name, Crash::Clean);
        }
    }
}
