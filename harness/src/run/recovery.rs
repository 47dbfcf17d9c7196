//! Measures how long after a heal every partition takes to serve again through every node.
//!
//! Whenever the last active fault is healed, probes request a *canary* item until they are served: one probe for each
//! node, partition and kind of request that the workload makes. The canary items have their own table, and are not in
//! the history. Each measurement is stored in the node log as a *round*. The next fault cuts a round short. The last
//! round is cut short only with the run (Ctrl-C, `--fail-fast`).
//!
//! Requests that only a shared endpoint or the leader serves are sent there instead, and each node's own health is
//! probed. Corrupted nodes, non-members and the endpoints that a watch avoids are left out.
//!
//! To follow a recovery, read this module and `recovery/health.rs` (the probes), `recording/stalls.rs`,
//! `recording/node_log.rs`, `nodes/outages.rs` (the decision), `verdict/service.rs` (the finding).

mod health;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use growler_nemesis::roster::Roster;
use growler_nemesis::run::ActiveFault;
use growler_results::verdict::errors::ErrorCounts;
use growler_results::verdict::node_events::{NodeEvent, Occasion, Period, Probe, ProbeRequest, Round, Time};
use growler_workloads::workload::Service;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;

pub(crate) use self::health::HealthChecks;
use self::health::Progress;
use super::control::EarlyEnd;
use super::driver::Driver;
use super::recording::node_log::NodeLog;
use super::recording::outside_cpu::CpuGauge;
use super::recording::stalls::{Demand, Stalls};
use crate::clock::{RunClock, nanoseconds};
use crate::target::{DiskFaults, Route, refusing};

const RETRY: Duration = Duration::from_millis(50);

/// The pause between two health probes of a node while no fault is active.
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

/// The most probes in flight to one node. Hundreds at once can overload a store so that none is ever served.
const PROBES_PER_NODE: usize = 8;

/// How long a corrupted node may take to serve, once the others do, before the final reads avoid it.
const CORRUPTED_WAIT: Duration = Duration::from_secs(3);

/// Sends a run's probes and logs its rounds. It has one canary key for each partition that the system reported.
#[derive(Clone)]
pub(crate) struct Probes {
    pub(crate) driver: Arc<dyn Driver>,
    /// One canary key for each partition, as `(key, partition)`.
    pub(crate) keys: Vec<(String, String)>,
    /// The kinds of request that the workload makes.
    pub(crate) services: &'static [Service],
    pub(crate) nodes: Vec<String>,
    pub(crate) route: Route,
    pub(crate) health: Option<HealthChecks>,
    pub(crate) stalls: Stalls,
    pub(crate) roster: Roster,
    pub(crate) disk_faults: Arc<DiskFaults>,
    /// See [`crate::target::System::direct_urls`].
    pub(crate) direct_urls: BTreeMap<String, String>,
    pub(crate) clock: RunClock,
    pub(crate) deadline: Duration,
    /// What is added to the deadline after a long lag, since a node may need as long to catch up as it lagged. A round that
    /// misses even this deadline resets it to zero, and so does the next scenario.
    pub(crate) catch_up_time: Arc<Mutex<Duration>>,
    pub(crate) log: NodeLog,
    /// `None` if the CPU is not sampled.
    pub(crate) cpu: Option<CpuGauge>,
}

impl Probes {
    /// Measures a recovery after every heal that leaves no fault active, until the nemesis has ended and the last
    /// measurement is over.
    pub(crate) async fn monitor(self, faults: watch::Receiver<Vec<ActiveFault>>, early_end: EarlyEnd) {
        tokio::join!(self.note_faults(faults.clone()), self.measure_recoveries(faults, early_end));
    }

    async fn note_faults(&self, mut faults: watch::Receiver<Vec<ActiveFault>>) {
        while faults.changed().await.is_ok() {
            // Only the earliest active fault counts. Its injection can be slow, so it may have caused a stall before a later one.
            if let Some(fault) = faults.borrow_and_update().first() {
                self.stalls.note_fault(Duration::from_nanos(fault.since));
            }
        }
    }

    /// Keeps probing the health of the serving nodes that growler does not own, and records their stalls. Somebody else may
    /// stop such a node without the load noticing. It never returns.
    async fn watch_health(&self) {
        if let Some(health) = &self.health {
            let members = self.roster.serving();
            let nodes = (0..self.nodes.len()).filter(|&node| {
                members.contains(&self.nodes[node]) && health.covers(node) && !health.is_owned(node)
            });
            join_all(nodes.map(|node| self.keep_probing(health, node))).await;
        }
        std::future::pending::<()>().await;
    }

    async fn keep_probing(&self, health: &HealthChecks, node: usize) {
        loop {
            self.stalls.note_request(Demand::Health(node), self.clock.elapsed());
            health.until_healthy(node, drop).await;
            self.stalls.note_served(Demand::Health(node), self.clock.elapsed());
            tokio::time::sleep(HEALTH_INTERVAL).await;
        }
    }

    async fn measure_recoveries(&self, mut faults: watch::Receiver<Vec<ActiveFault>>, early_end: EarlyEnd) {
        loop {
            tokio::select! {
                biased;
                begun = faults.wait_for(|f| !f.is_empty()) => if begun.is_err() {
                    return;
                },
                () = self.watch_health() => (),
            }
            if faults.wait_for(Vec::is_empty).await.is_err() && !faults.borrow().is_empty() {
                return;
            }
            let healed = self.clock.now();
            let mut next = faults.clone();
            let cut_short = async {
                let another = async {
                    if next.wait_for(|f| !f.is_empty()).await.is_err() {
                        // The nemesis has ended, so only an interruption or an alarm cuts this round short.
                        std::future::pending::<()>().await;
                    }
                };
                tokio::select! {
                    biased;
                    () = early_end.comes() => (),
                    () = another => (),
                }
            };
            self.log.append(NodeEvent::Probes(self.measure(Occasion::Heal, healed, cut_short).await));
        }
    }

    /// Measures one recovery, until every probe is served, the deadline passes, or `cut_short` ends. The deadline counts from
    /// `began`. The caller logs the returned round.
    pub(crate) async fn measure(
        &self,
        occasion: Occasion,
        began: Time,
        cut_short: impl Future<Output = ()>,
    ) -> Round {
        let is_member =
            |node: &str| self.roster.standing(node) == Some(growler_nemesis::roster::Standing::Member);
        let avoided = self.driver.avoided();
        let is_avoided = |node: &str| avoided.iter().any(|index| self.nodes[*index] == node);
        let is_probed =
            |node: &str| is_member(node) && !self.disk_faults.is_corrupted(node) && !is_avoided(node);
        self.measure_through(is_probed, occasion, began, cut_short).await
    }

    /// Probes each corrupted node in turn, for at most `CORRUPTED_WAIT`, and returns the indexes of those that do not serve.
    pub(crate) async fn lost_nodes(&self) -> Vec<usize> {
        let mut lost = Vec::new();
        for (index, name) in
            self.nodes.iter().enumerate().filter(|(_, name)| self.disk_faults.is_corrupted(name))
        {
            let patience = growler_clock::sleep(CORRUPTED_WAIT);
            let round = self
                .measure_through(|node| node == name, Occasion::EndOfLoad, self.clock.now(), patience)
                .await;
            lost.extend(
                round
                    .probes
                    .iter()
                    .any(|probe| probe.node.is_some() && probe.served.is_none())
                    .then_some(index),
            );
        }
        lost
    }

    async fn measure_through(
        &self,
        is_probed: impl Fn(&str) -> bool,
        occasion: Occasion,
        began: Time,
        cut_short: impl Future<Output = ()>,
    ) -> Round {
        let allowed = self.deadline.saturating_add(*self.catch_up_time.lock());
        let deadline_ns = began.ns().saturating_add(nanoseconds(allowed));
        let nodes: Vec<_> = (0..self.nodes.len()).filter(|node| is_probed(&self.nodes[*node])).collect();
        let (attempts, mut pending) = self.start_probes(&nodes);

        let left = Duration::from_nanos(deadline_ns.saturating_sub(self.clock.now_ns()));
        let all_served = async { while pending.join_next().await.is_some() {} };
        let cut_short = tokio::select! {
            biased;
            () = all_served => None,
            () = cut_short => Some(self.clock.now()),
            () = growler_clock::sleep(left) => None,
        };
        drop(pending);
        if self.clock.now_ns() >= deadline_ns {
            *self.catch_up_time.lock() = Duration::ZERO;
        }

        let probes = attempts.iter().map(|attempts| attempts.lock().probe.clone()).collect();
        let mut round = Round { occasion, began, deadline: Time::from_ns(deadline_ns), cut_short, probes };
        if round.has_missed() {
            self.log_obstacles(&round, &attempts);
            let gone = refusing(&self.direct_urls).await;
            for probe in &mut round.probes {
                probe.is_unreachable = self.is_unreachable(probe, &gone);
            }
        }
        round
    }

    /// Starts a task for each probe of these nodes. Returns the probes' states, which the tasks update, and the tasks.
    fn start_probes(&self, nodes: &[usize]) -> (Vec<Arc<Mutex<Attempts>>>, JoinSet<()>) {
        let mut all = Vec::new();
        let mut pending = JoinSet::new();
        let mut limits = BTreeMap::new();

        let has_health = |node: usize| self.health.as_ref().is_some_and(|health| health.covers(node));
        for subject in subjects(&self.route, nodes, self.keys.len(), self.services, has_health) {
            if let Subject::Item { node: Some(node), .. } = subject
                && self.roster.is_backend(&self.nodes[node])
            {
                continue;
            }
            let attempts = Arc::new(Mutex::new(self.unserved(subject)));
            all.push(Arc::clone(&attempts));

            let this = self.clone();
            match subject {
                Subject::Health { node } => {
                    pending.spawn(async move { this.await_health(node, &attempts).await })
                }
                Subject::Item { node, key, service } => {
                    let limit = limits.entry(node).or_insert_with(ProbeLimit::new).clone();
                    pending.spawn(async move {
                        limit.until_served(|| this.request(node, key, service, &attempts)).await;
                    })
                }
            };
        }
        (all, pending)
    }

    fn unserved(&self, subject: Subject) -> Attempts {
        let (node, request) = match subject {
            Subject::Health { node } => (
                Some(node),
                self.health.as_ref().map_or(ProbeRequest::Liveness, |health| health.request(node)),
            ),
            Subject::Item { node, key, service } => (
                node,
                ProbeRequest::Item { kind: service.name().to_owned(), partition: self.keys[key].1.clone() },
            ),
        };

        let node = node.map(|node| self.nodes[node].clone());
        let failed_by = self.stalls.failed_by(subject.demand()).map(|at| Time::from_ns(nanoseconds(at)));
        let probe = Probe {
            node,
            request,
            served: None,
            errors: ErrorCounts::default(),
            is_unreachable: false,
            failed_by,
        };
        Attempts { probe, obstacle: None }
    }

    /// Sends one probe request, and records its outcome in `attempts`. Returns whether it was served. `key` is an index into the
    /// canary keys. Without `node`, the request goes to the shared endpoint or the leader.
    async fn request(
        &self,
        node: Option<usize>,
        key: usize,
        service: Service,
        attempts: &Mutex<Attempts>,
    ) -> bool {
        let entry = node.unwrap_or_else(|| self.route.entry(0));
        let outcome = self.driver.probe(entry, &self.keys[key].0, service).await;
        match &outcome {
            Ok(()) => self.note_served(Demand::of(service, node), attempts),
            Err(error) => attempts.lock().probe.errors.add(error),
        }
        outcome.is_ok()
    }

    async fn await_health(&self, node: usize, attempts: &Mutex<Attempts>) {
        let Some(health) = &self.health else { return };
        health.until_healthy(node, |progress| attempts.lock().note(progress)).await;
        self.note_served(Demand::Health(node), attempts);
    }

    fn note_served(&self, demand: Demand, attempts: &Mutex<Attempts>) {
        attempts.lock().probe.served = Some(self.clock.now());
        self.stalls.note_served(demand, self.clock.elapsed());
    }

    /// Logs the health probes that could not determine a node's state as client failures, so that the node is not blamed.
    fn log_obstacles(&self, round: &Round, all: &[Arc<Mutex<Attempts>>]) {
        let period = Period { from: round.began, until: Some(round.deadline) };
        for attempts in all {
            if let Attempts { probe: Probe { node: Some(node), .. }, obstacle: Some(why) } = &*attempts.lock()
            {
                let reason = format!("the health of {node} is unknown: {why}");
                self.log.append(NodeEvent::ClientFailure { node: Some(node.clone()), period, reason });
            }
        }
    }

    /// Whether a probe's endpoint refuses connections. `gone` lists the nodes whose endpoints do. A shared endpoint
    /// that refuses them says nothing about a single node.
    fn is_unreachable(&self, probe: &Probe, gone: &[String]) -> bool {
        match &probe.node {
            None => gone.len() == self.nodes.len(),
            Some(node) => !matches!(self.route, Route::Shared) && gone.contains(node),
        }
    }
}

/// The state of a probe that is being retried.
struct Attempts {
    probe: Probe,
    /// Why its last attempt says nothing about the node.
    obstacle: Option<String>,
}

impl Attempts {
    fn note(&mut self, progress: Progress) {
        match progress {
            Progress::Error(error) => self.probe.errors.add(&error),
            Progress::Obstacle(obstacle) => self.obstacle = obstacle,
        }
    }
}

/// What one probe tests. Nodes and keys are indexes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Subject {
    /// A request for a canary item. Without a node, it goes to the shared endpoint or the leader.
    Item {
        node: Option<usize>,
        key: usize,
        service: Service,
    },
    Health {
        node: usize,
    },
}

impl Subject {
    fn demand(self) -> Demand {
        match self {
            Self::Item { node, service, .. } => Demand::of(service, node),
            Self::Health { node } => Demand::Health(node),
        }
    }
}

fn subjects(
    route: &Route,
    nodes: &[usize],
    keys: usize,
    services: &[Service],
    has_health: impl Fn(usize) -> bool,
) -> Vec<Subject> {
    let mut subjects = Vec::new();
    for node in [None].into_iter().chain(nodes.iter().copied().map(Some)) {
        for key in 0..keys {
            let owed =
                services.iter().filter(|service| route.is_owed_by_each_node(**service) == node.is_some());
            subjects.extend(owed.map(|&service| Subject::Item { node, key, service }));
        }
        subjects.extend(node.filter(|node| has_health(*node)).map(|node| Subject::Health { node }));
    }
    subjects
}

/// Limits the probes in flight to one node. They take turns, so those that keep failing do not block the others.
#[derive(Clone)]
struct ProbeLimit(Arc<Semaphore>);

impl ProbeLimit {
    fn new() -> Self {
        Self(Arc::new(Semaphore::new(PROBES_PER_NODE)))
    }

    async fn until_served<F: Future<Output = bool>>(&self, probe: impl Fn() -> F) {
        loop {
            // The semaphore is never closed.
            let permit = self.0.acquire().await;
            if probe().await {
                return;
            }
            drop(permit);
            tokio::time::sleep(RETRY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures_util::future::select;

    use super::*;
    use crate::spec::LeaderOnly;
    use crate::target::Leader;

    fn describe(subject: Subject) -> String {
        match subject {
            Subject::Item { node: None, service, .. } => service.name().to_owned(),
            Subject::Item { node: Some(node), service, .. } => format!("{} {node}", service.name()),
            Subject::Health { node } => format!("health {node}"),
        }
    }

    #[test]
    fn a_node_is_asked_only_for_what_it_owes() {
        let led = |only| Route::Leader(Arc::new(Leader::new(only, Vec::new(), Duration::ZERO)));
        let cases = [
            (Route::EachNode, &[][..], "write 0, strong read 0, write 2, strong read 2"),
            (Route::Shared, &[1, 2], "write, strong read, health 2"),
            (led(LeaderOnly::Requests), &[0, 1, 2], "write, strong read, health 0, health 2"),
            (led(LeaderOnly::Writes), &[0, 1, 2], "write, strong read 0, health 0, strong read 2, health 2"),
        ];

        for (route, with_health, expected) in cases {
            let services = [Service::Write, Service::StrongRead];
            let subjects = subjects(&route, &[0, 2], 1, &services, |node| with_health.contains(&node));
            assert_eq!(Vec::from_iter(subjects.into_iter().map(describe)).join(", "), expected);
        }
    }

    #[tokio::test]
    async fn probes_neither_flood_a_node_nor_wait_for_those_that_keep_failing() {
        let (limit, open, most) = (ProbeLimit::new(), &Cell::new(0), &Cell::new(0));
        let probe = |is_served: bool| {
            limit.until_served(move || async move {
                open.set(open.get() + 1);
                most.set(most.get().max(open.get()));
                tokio::task::yield_now().await;
                open.set(open.get() - 1);
                is_served
            })
        };
        let failing = join_all((0..20).map(|_| probe(false)));
        let healthy = join_all((0..100).map(|_| probe(true)));
        let served = tokio::time::timeout(Duration::from_secs(60), select(failing, healthy)).await;
        assert!(served.is_ok(), "the failing probes blocked the others");
        assert_eq!(most.get(), PROBES_PER_NODE);
    }
}
