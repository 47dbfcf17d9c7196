//! Clusters of both styles inside one test: whole nodes on a simulated network, disk and clock.
//!
//! A test and its nodes share one thread, and time passes when none of them has anything to do. So waiting costs next
//! to nothing, and a busy machine changes nothing. A node that is killed loses what it did not sync.

#![allow(dead_code, reason = "each test file uses a part of this")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

pub(crate) mod client;
pub(crate) mod followed;
pub(crate) mod jobs;
pub(crate) mod leader;
pub(crate) mod process;
pub(crate) mod quorum;
pub(crate) mod regions;

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use growler_store::admin::{self, AdminRequest, ClusterView};
use growler_store::api::Bounds;
use growler_store::api::backend::{Ask, Backend, BackendError, Written};
use growler_store::bugs::Bugs;
use growler_store::item::key::{KeyAttribute, KeyType, KeyValue, PrimaryKey};
use growler_store::item::{AttributeValue, Billing, Extras, Item, TableSchema};
use growler_store::member::{Member, MemberError, Place, Plan};
use growler_store::mutation::{Action, Mutation};
use growler_store::node::{Clients, Node};
use growler_store::peer::Secret;
use growler_store::world::{Clock, Crash, ManualClock, Mono, Rng, SimDisk, SimNet, World};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// How long a test waits for anything, by the simulated clock.
pub(crate) const LONG: Duration = Duration::from_secs(60);

/// What all nodes of a test have in common. To drop it ends their time.
pub(crate) struct Simulation {
    pub(crate) time: ManualClock,
    pub(crate) net: SimNet,
    pub(crate) jobs: Arc<jobs::Jobs>,
    passing: JoinHandle<()>,
}

impl Drop for Simulation {
    fn drop(&mut self) {
        self.passing.abort();
    }
}

impl Simulation {
    pub(crate) fn begin() -> Self {
        let time = ManualClock::new(Mono(1_000_000_000), 1_700_000_000_000_000_000);
        let passing = tokio::spawn(time.clone().pass());
        Self { time, net: SimNet::default(), jobs: Arc::default(), passing }
    }

    /// The world of a node that begins to live.
    pub(crate) fn world(&self, name: &str, clock: ManualClock, disk: SimDisk) -> World {
        World {
            clock: Arc::new(clock),
            disk: Arc::new(disk),
            net: self.net.join(name),
            rng: Rng::new(7, name),
            spawn: self.jobs.clone(),
        }
    }

    /// Tries until there is an answer.
    pub(crate) async fn eventually<T, F: Future<Output = Option<T>>>(
        &self,
        what: &str,
        mut attempt: impl FnMut() -> F,
    ) -> T {
        let deadline = self.time.now() + LONG;
        loop {
            if let Some(value) = attempt().await {
                return value;
            }
            assert!(self.time.now() < deadline, "waited too long for {what}");
            self.time.sleep(Duration::from_millis(20)).await;
        }
    }
}

/// A cluster of `n1`, `n2`, …
pub(crate) struct Cluster<M: Member> {
    pub(crate) simulation: Simulation,
    pub(crate) names: Vec<String>,
    pub(crate) options: M::Options,
    bugs: Bugs,
    secret: Secret,
    /// What every node is started with.
    place: Place,
    founders: Vec<String>,
    disks: BTreeMap<String, SimDisk>,
    clocks: BTreeMap<String, ManualClock>,
    running: BTreeMap<String, Running<M>>,
}

/// A node that serves.
struct Running<M> {
    member: Arc<M>,
    backend: Arc<dyn Backend>,
    stop: CancellationToken,
    served: JoinHandle<Result<(), MemberError>>,
}

impl<M: Member> Cluster<M> {
    /// Starts nodes and creates the table `things`.
    async fn of(nodes: usize, options: M::Options, bugs: Bugs) -> Self {
        Self::placed(nodes, options, Place::default(), bugs).await
    }

    pub(crate) async fn placed(nodes: usize, options: M::Options, place: Place, bugs: Bugs) -> Self {
        let simulation = Simulation::begin();
        let names: Vec<String> = (1..=nodes).map(|n| format!("n{n}")).collect();
        let clock = |name: &String| (name.clone(), simulation.time.of_another_node());
        let mut cluster = Self {
            options,
            bugs,
            secret: Secret::random(),
            place,
            founders: names.clone(),
            disks: names.iter().map(|name| (name.clone(), SimDisk::new())).collect(),
            clocks: names.iter().map(clock).collect(),
            running: BTreeMap::new(),
            names: names.clone(),
            simulation,
        };
        for name in &names {
            cluster.begin(name).await;
        }
        cluster.create_table(things()).await;
        cluster
    }

    /// Creates a table, and waits until all nodes know it.
    pub(crate) async fn create_table(&self, schema: TableSchema) {
        self.eventually("the table to be created", async || {
            match self.node("n1").create_table(schema.clone()).await {
                Ok(_) | Err(BackendError::TableInUse(_)) => Some(()),
                Err(_) => None,
            }
        })
        .await;
        for name in &self.names {
            self.eventually("every node to know the table", async || {
                self.node(name).describe_table(&schema.name).await.ok()
            })
            .await;
        }
    }

    /// Starts a new node, or one that has lost its disk, and lets it join.
    pub(crate) async fn join(&mut self, name: &str) {
        if !self.names.iter().any(|known| known == name) {
            self.names.push(name.to_owned());
            self.clocks.insert(name.to_owned(), self.simulation.time.of_another_node());
        }
        self.wipe(name);
        self.start_node(name, true).await;
    }

    /// Gives a node that is down an empty disk.
    pub(crate) fn wipe(&mut self, name: &str) {
        self.disks.insert(name.to_owned(), SimDisk::new());
    }

    /// Sends a request as the cluster's owner.
    pub(crate) async fn administer(&self, via: &str, request: AdminRequest) -> Result<ClusterView, String> {
        let world = self.simulation.world("owner", self.simulation.time.clone(), SimDisk::new());
        admin::call(&world, &self.secret, via, &request).await
    }

    pub(crate) fn is_running(&self, name: &str) -> bool {
        self.running.contains_key(name)
    }

    /// Starts a node on its data.
    pub(crate) async fn begin(&mut self, name: &str) {
        self.start_node(name, false).await;
    }

    async fn start_node(&mut self, name: &str, join: bool) {
        let is_founder = !join && self.founders.iter().any(|founder| founder == name);
        let world = self.simulation.world(name, self.clocks[name].clone(), self.disks[name].clone());
        let plan = Plan {
            name: name.to_owned(),
            members: if is_founder { &self.founders } else { &self.names }.clone(),
            peer_listen: name.to_owned(),
            secret: self.secret.clone(),
            options: self.options.clone(),
            bugs: self.bugs,
            place: Place { join, ..self.place.clone() },
        };
        let clients = Clients { listen: clients_of(name), bounds: Bounds::default() };
        let node =
            Node::<M>::start(plan, clients, world).await.unwrap_or_else(|error| panic!("{name}: {error}"));
        let (member, stop) = (node.member().clone(), CancellationToken::new());
        let backend = member.backend();
        let served = tokio::spawn(node.serve(stop.clone().cancelled_owned()));
        self.running.insert(name.to_owned(), Running { member, backend, stop, served });
    }

    /// Stops a node; its data stays.
    pub(crate) async fn end(&mut self, name: &str) {
        let Running { member, backend, stop, served } = self.running.remove(name).unwrap();
        drop((member, backend));
        stop.cancel();
        served.await.unwrap().unwrap();
        self.found_after(name, Crash::Clean);
    }

    /// Waits until a node ends by itself, and returns why.
    pub(crate) async fn failure(&mut self, name: &str) -> MemberError {
        self.eventually("a node to end", async || self.running[name].served.is_finished().then_some(()))
            .await;
        self.simulation.net.kill(name);
        self.found_after(name, Crash::Clean);
        self.running.remove(name).unwrap().served.await.unwrap().unwrap_err()
    }

    /// Takes the power from a node: what it did not sync is gone.
    pub(crate) fn kill(&mut self, name: &str) {
        self.crash(name, Crash::Clean);
    }

    /// Takes the power from a node; of what it did not sync this is left.
    pub(crate) fn crash(&mut self, name: &str, crash: Crash) {
        self.found_after(name, crash);
        self.simulation.net.kill(name);
        self.running.remove(name).unwrap().served.abort();
    }

    /// The disk of a node as it is now.
    pub(crate) fn disk(&self, name: &str) -> &SimDisk {
        &self.disks[name]
    }

    /// The disk that the next process of a node finds.
    fn found_after(&mut self, name: &str, crash: Crash) {
        let found = self.disks[name].restart(crash);
        self.disks.insert(name.to_owned(), found);
    }

    pub(crate) fn node(&self, name: &str) -> &dyn Backend {
        &*self.running[name].backend
    }

    pub(crate) fn member(&self, name: &str) -> &M {
        &self.running[name].member
    }

    /// Makes the wall clock of a node jump.
    pub(crate) fn jump(&self, name: &str, by: Duration, back: bool) {
        let by = i64::try_from(by.as_nanos()).unwrap();
        self.clocks[name].jump(if back { -by } else { by });
    }

    /// Cuts the nodes of two groups off from each other.
    pub(crate) fn part(&self, one: &[impl AsRef<str>], other: &[impl AsRef<str>]) {
        for (left, right) in one.iter().flat_map(|left| other.iter().map(move |right| (left, right))) {
            self.simulation.net.cut(left.as_ref(), right.as_ref());
            self.simulation.net.cut(right.as_ref(), left.as_ref());
        }
    }

    /// Cuts nodes off from all others.
    pub(crate) fn isolate(&self, nodes: &[impl AsRef<str>]) {
        let is_one = |name: &str| nodes.iter().any(|node| node.as_ref() == name);
        let rest: Vec<&String> = self.names.iter().filter(|name| !is_one(name)).collect();
        self.part(nodes, &rest);
    }

    pub(crate) fn heal(&self) {
        self.simulation.net.heal();
    }

    /// Waits as long as something is so, but no longer than `patience`.
    pub(crate) async fn while_it_is_so(&self, patience: Duration, mut is_so: impl FnMut() -> bool) {
        let deadline = self.simulation.time.now() + patience;
        while is_so() && self.simulation.time.now() < deadline {
            self.sleep(Duration::from_millis(20)).await;
        }
    }

    pub(crate) async fn sleep(&self, duration: Duration) {
        self.simulation.time.sleep(duration).await;
    }

    /// Tries until there is an answer.
    pub(crate) async fn eventually<T, F: Future<Output = Option<T>>>(
        &self,
        what: &str,
        attempt: impl FnMut() -> F,
    ) -> T {
        self.simulation.eventually(what, attempt).await
    }
}

/// Where a node listens for clients.
pub(crate) fn clients_of(node: &str) -> String {
    format!("{node}:clients")
}

pub(crate) fn things() -> TableSchema {
    TableSchema {
        name: String::from("things"),
        hash: KeyAttribute { name: String::from("k"), kind: KeyType::S },
        range: None,
        billing: Billing::PayPerRequest,
        extras: Extras::default(),
    }
}

pub(crate) fn primary(key: &str) -> PrimaryKey {
    PrimaryKey { hash: KeyValue::S(key.to_owned()), range: None }
}

pub(crate) fn item(key: &str, value: u64) -> Item {
    Item::from([
        (String::from("k"), AttributeValue::S(key.to_owned())),
        (String::from("v"), AttributeValue::S(value.to_string())),
    ])
}

pub(crate) fn value_of(item: Option<&Item>) -> Option<u64> {
    match item?.get("v") {
        Some(AttributeValue::S(text)) => text.parse().ok(),
        _ => None,
    }
}

/// Writes to `things`, without a condition.
async fn write(node: &dyn Backend, key: &str, action: Action, ask: &Ask) -> Result<Written, BackendError> {
    let mutation = Mutation { table: String::from("things"), key: primary(key), action, condition: None };
    node.write(mutation, ask).await
}
