//! Measures how long after a heal every partition takes to serve again through every node.
//!
//! Whenever the last active fault is healed, probes request a canary item until they are served: one for each node,
//! partition and kind of request that the workload makes. The next fault cuts the measurement short. The last measurement is
//! cut short only with the run (Ctrl-C, `--fail-fast`). If a probe is still unserved at the deadline, the system has *not
//! recovered*.
//!
//! Corrupted nodes, non-members and the endpoints that a watch avoids are left out.
//! The canary items have their own table, and are not in the history.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use growler_nemesis::{ActiveFault, Roster};
use growler_results::test_file::{PartRecovery, Recovery};
use growler_results::verdict::Crash;
use growler_workloads::probe::Service;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;

use super::control::EarlyEnd;
use super::driver::Driver;
use super::overload::Refusals;
use crate::clock::{RunClock, nanoseconds};
use crate::target::Excuses;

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
    pub(crate) excuses: Arc<Excuses>,
    pub(crate) clock: RunClock,
    pub(crate) deadline: Duration,
    /// The errors of the latest measurement.
    pub(crate) refusals: Arc<Mutex<Refusals>>,
}

impl Probes {
    /// Measures a recovery after every heal that leaves no fault active, until the nemesis has ended and the last
    /// measurement is over.
    pub(crate) async fn monitor(
        self,
        mut faults: watch::Receiver<Vec<ActiveFault>>,
        early_end: EarlyEnd,
    ) -> Vec<Recovery> {
        let mut recoveries = Vec::new();
        loop {
            if faults.wait_for(|f| !f.is_empty()).await.is_err() {
                return recoveries;
            }
            if faults.wait_for(Vec::is_empty).await.is_err() && !faults.borrow().is_empty() {
                return recoveries;
            }
            let healed_ns = self.clock.now_ns();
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
            recoveries.push(self.measure(healed_ns, cut_short).await);
        }
    }

    /// Measures one recovery, until every probe is served, the deadline passes, or `cut_short` ends.
    pub(crate) async fn measure(&self, healed_ns: u64, cut_short: impl Future<Output = ()>) -> Recovery {
        let is_member = |node: &str| self.roster.standing(node) == Some(growler_nemesis::Standing::Member);
        let avoided = self.driver.avoided();
        let is_avoided = |node: &str| avoided.iter().any(|index| self.nodes[*index] == node);
        let is_probed = |node: &str| is_member(node) && !self.excuses.is_corrupted(node) && !is_avoided(node);
        self.measure_through(is_probed, healed_ns, cut_short).await
    }

    /// The indexes of the corrupted nodes that do not serve.
    pub(crate) async fn lost_nodes(&self) -> Vec<usize> {
        let mut lost = Vec::new();
        for (index, name) in self.nodes.iter().enumerate().filter(|(_, name)| self.excuses.is_corrupted(name))
        {
            let patience = tokio::time::sleep(CORRUPTED_WAIT);
            let recovery = self.measure_through(|node| node == name, self.clock.now_ns(), patience).await;
            lost.extend(recovery.recovered_ns.is_none().then_some(index));
        }
        lost
    }

    async fn measure_through(
        &self,
        is_probed: impl Fn(&str) -> bool,
        healed_ns: u64,
        cut_short: impl Future<Output = ()>,
    ) -> Recovery {
        let deadline_ns = healed_ns.saturating_add(nanoseconds(self.deadline));
        *self.refusals.lock() = Refusals::default();
        let (mut parts, mut pending) = self.start_probes(is_probed);

        let left = Duration::from_nanos(deadline_ns.saturating_sub(self.clock.now_ns()));
        let all_served = async {
            while let Some(served) = pending.join_next().await {
                if let Ok((slot, acked_ns)) = served {
                    parts[slot].acked_ns = Some(acked_ns);
                }
            }
        };
        let is_cut_short = tokio::select! {
            biased;
            () = all_served => false,
            () = cut_short => true,
            () = tokio::time::sleep(left) => false,
        };

        // The system has recovered when its last part has.
        let times: Option<Vec<u64>> = parts.iter().map(|part| part.acked_ns).collect();
        let recovered_ns = times.and_then(|times| times.into_iter().max());
        let cut_short_ns = (is_cut_short && recovered_ns.is_none()).then(|| self.clock.now_ns());
        Recovery { healed_ns, deadline_ns, recovered_ns, cut_short_ns, per: parts }
    }

    /// Starts a probe for each node, partition and kind of request. Each returns the index of its part, and when it was served.
    fn start_probes(&self, is_probed: impl Fn(&str) -> bool) -> (Vec<PartRecovery>, JoinSet<(usize, u64)>) {
        let mut parts = Vec::new();
        let mut pending = JoinSet::new();

        for (node, name) in self.nodes.iter().enumerate().filter(|(_, name)| is_probed(name)) {
            let limit = ProbeLimit::new();
            for (key, partition) in &self.keys {
                for &service in self.services {
                    let slot = parts.len();
                    parts.push(PartRecovery {
                        node: name.clone(),
                        partition: partition.clone(),
                        asked: service.name().to_owned(),
                        acked_ns: None,
                    });

                    let probes = self.clone();
                    let key = key.clone();
                    let limit = limit.clone();
                    pending.spawn(async move {
                        limit.until_served(|| probes.is_served(node, &key, service)).await;
                        (slot, probes.clock.now_ns())
                    });
                }
            }
        }
        (parts, pending)
    }

    async fn is_served(&self, node: usize, key: &str, service: Service) -> bool {
        self.driver
            .probe(node, key, service)
            .await
            .inspect_err(|error| self.refusals.lock().note(error))
            .is_ok()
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

/// Nodes that had recovered from the last fault, and were dead after the load.
#[derive(Debug, Clone)]
pub(crate) struct LateOutage {
    pub(crate) nodes: BTreeSet<String>,
    pub(crate) reason: String,
}

impl LateOutage {
    pub(crate) fn is_explained_by(&self, crashes: &[Crash]) -> bool {
        self.nodes.iter().all(|node| crashes.iter().any(|crash| crash.node == *node))
    }
}

/// The probes that were not served in time.
pub(crate) fn late_parts(recovery: &Recovery) -> impl Iterator<Item = &PartRecovery> {
    recovery.per.iter().filter(|part| part.acked_ns.is_none_or(|acked| acked > recovery.deadline_ns))
}

/// Describes what an endpoint stopped serving while no fault was active, with its errors.
pub(crate) fn unserved(missed: &[Recovery], refusals: &Refusals) -> String {
    let mut silent_nodes: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for part in missed.iter().flat_map(|recovery| &recovery.per) {
        if part.acked_ns.is_none() {
            silent_nodes.entry(&part.asked).or_default().insert(&part.node);
        }
    }

    let mut clauses = Vec::new();
    for (request, nodes) in silent_nodes {
        clauses.push(format!("no {request} was served by {}", Vec::from_iter(nodes).join(", ")));
    }

    let counts = match refusals.counts() {
        none if none.is_empty() => "none of their requests completed".to_owned(),
        counts => format!("their requests ended with {counts}"),
    };
    format!("{}, with no injected fault active: {}; {counts}", refusals.headline(), clauses.join("; "))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures_util::future::{join_all, select};

    use super::*;

    #[test]
    fn only_its_own_crash_explains_a_late_outage() {
        let outage = LateOutage { nodes: ["n2".to_owned()].into(), reason: String::new() };
        for (node, explains) in [("n2", true), ("n1", false)] {
            let crash = Crash { node: node.to_owned(), at_ns: 0, reason: String::new() };
            assert_eq!(outage.is_explained_by(&[crash]), explains, "{node}");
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
