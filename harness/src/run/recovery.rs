//! Measures how long after a heal every partition takes to serve again through every node.
//!
//! Whenever the last active fault is healed, probes request a canary item until they are served: one for each node,
//! partition and kind of request that the workload makes. The next fault cuts the measurement short. The last measurement is
//! cut short only with the run (Ctrl-C, `--fail-fast`). Each measurement is a round of the node log.
//!
//! Corrupted nodes, non-members and the endpoints that a watch avoids are left out.
//! The canary items have their own table, and are not in the history.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use growler_nemesis::{ActiveFault, Roster};
use growler_results::internal::nodes::{ErrorCounts, NodeEvent, Occasion, Probe, ProbeRequest, Round, Time};
use growler_workloads::probe::Service;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;

use super::control::EarlyEnd;
use super::driver::Driver;
use super::recording::node_log::NodeLog;
use crate::clock::{RunClock, nanoseconds};
use crate::target::{DiskFaults, refusing};

const RETRY: Duration = Duration::from_millis(50);

/// The most probes in flight to one node. Hundreds at once can overload a store so that none is ever served.
const PROBES_PER_NODE: usize = 8;

/// How long a corrupted node may take to serve, once the others do, before the final reads avoid it.
const CORRUPTED_WAIT: Duration = Duration::from_secs(3);

/// The probes of a run, with one canary key for each partition that the system reported.
#[derive(Clone)]
pub(crate) struct Probes {
    pub(crate) driver: Arc<dyn Driver>,
    /// (key, partition)
    pub(crate) keys: Vec<(String, String)>,
    /// The kinds of request that the workload makes.
    pub(crate) services: &'static [Service],
    pub(crate) nodes: Vec<String>,
    pub(crate) roster: Roster,
    pub(crate) disk_faults: Arc<DiskFaults>,
    /// See [`crate::target::System::direct_urls`].
    pub(crate) direct_urls: BTreeMap<String, String>,
    pub(crate) clock: RunClock,
    pub(crate) deadline: Duration,
    pub(crate) log: NodeLog,
}

impl Probes {
    /// Measures a recovery after every heal that leaves no fault active, until the nemesis has ended and the last
    /// measurement is over.
    pub(crate) async fn monitor(self, mut faults: watch::Receiver<Vec<ActiveFault>>, early_end: EarlyEnd) {
        loop {
            if faults.wait_for(|f| !f.is_empty()).await.is_err() {
                return;
            }
            if faults.wait_for(Vec::is_empty).await.is_err() && !faults.borrow().is_empty() {
                return;
            }
            let healed = self.clock.now();
            let mut next = faults.clone();
            let cut_short = async {
                let another = async {
                    if next.wait_for(|f| !f.is_empty()).await.is_err() {
                        // The nemesis is gone: nothing but the user or an alarm cuts this one short.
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

    /// Measures one recovery, until every probe is served, the deadline passes, or `cut_short` ends.
    pub(crate) async fn measure(
        &self,
        occasion: Occasion,
        began: Time,
        cut_short: impl Future<Output = ()>,
    ) -> Round {
        let is_member = |node: &str| self.roster.standing(node) == Some(growler_nemesis::Standing::Member);
        let avoided = self.driver.avoided();
        let is_avoided = |node: &str| avoided.iter().any(|index| self.nodes[*index] == node);
        let is_probed =
            |node: &str| is_member(node) && !self.disk_faults.is_corrupted(node) && !is_avoided(node);
        self.measure_through(is_probed, occasion, began, cut_short).await
    }

    /// The indexes of the corrupted nodes that do not serve.
    pub(crate) async fn lost_nodes(&self) -> Vec<usize> {
        let mut lost = Vec::new();
        for (index, name) in
            self.nodes.iter().enumerate().filter(|(_, name)| self.disk_faults.is_corrupted(name))
        {
            let patience = tokio::time::sleep(CORRUPTED_WAIT);
            let round = self
                .measure_through(|node| node == name, Occasion::EndOfLoad, self.clock.now(), patience)
                .await;
            lost.extend(round.probes.iter().any(|probe| probe.served.is_none()).then_some(index));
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
        let deadline_ns = began.ns().saturating_add(nanoseconds(self.deadline));
        let (probes, mut pending) = self.start_probes(is_probed);

        let left = Duration::from_nanos(deadline_ns.saturating_sub(self.clock.now_ns()));
        let all_served = async { while pending.join_next().await.is_some() {} };
        let cut_short = tokio::select! {
            biased;
            () = all_served => None,
            () = cut_short => Some(self.clock.now()),
            () = tokio::time::sleep(left) => None,
        };
        drop(pending);

        let probes = probes.iter().map(|probe| probe.lock().clone()).collect();
        let mut round = Round { occasion, began, deadline: Time::from_ns(deadline_ns), cut_short, probes };
        if round.has_missed() {
            let gone = refusing(&self.direct_urls).await;
            for probe in &mut round.probes {
                probe.is_unreachable = probe.node.as_ref().is_some_and(|node| gone.contains(node));
            }
        }
        round
    }

    /// Starts a task for each node, partition and kind of request, which fills in its probe.
    fn start_probes(&self, is_probed: impl Fn(&str) -> bool) -> (Vec<Arc<Mutex<Probe>>>, JoinSet<()>) {
        let mut probes = Vec::new();
        let mut pending = JoinSet::new();

        for (node, name) in self.nodes.iter().enumerate().filter(|(_, name)| is_probed(name)) {
            let limit = ProbeLimit::new();
            for (key, partition) in &self.keys {
                for &service in self.services {
                    let probe = Arc::new(Mutex::new(Probe {
                        node: Some(name.clone()),
                        request: ProbeRequest::Item {
                            kind: service.name().to_owned(),
                            partition: partition.clone(),
                        },
                        served: None,
                        errors: ErrorCounts::default(),
                        is_unreachable: false,
                    }));
                    probes.push(Arc::clone(&probe));

                    let this = self.clone();
                    let key = key.clone();
                    let limit = limit.clone();
                    pending.spawn(async move {
                        limit.until_served(|| this.attempt(node, &key, service, &probe)).await;
                    });
                }
            }
        }
        (probes, pending)
    }

    /// Returns whether it was served.
    async fn attempt(&self, node: usize, key: &str, service: Service, probe: &Mutex<Probe>) -> bool {
        let outcome = self.driver.probe(node, key, service).await;
        match &outcome {
            Ok(()) => probe.lock().served = Some(self.clock.now()),
            Err(error) => probe.lock().errors.add(error, self.clock.now_ns()),
        }
        outcome.is_ok()
    }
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

    use futures_util::future::{join_all, select};

    use super::*;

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
