//! The parts of a cluster file's run that depend on the clients' route: to each node, to a shared endpoint, or to the leader.
//!
//! The workload's set-up, the probes of each node's health and the tracking of the leader all differ by route. `deadline` is the
//! cluster file's timeout for commands and readiness.

use std::sync::Arc;
use std::time::Duration;

use growler_checker::finding::Note;
use growler_nemesis::roster::Roster;
use growler_plan::FaultOutcome;
use growler_results::verdict::node_events::{NodeEvent, ProbeRequest};
use growler_workloads::workload::{Mode, Service};
use itertools::Itertools;
use tokio::task::JoinSet;

use crate::run::Run;
use crate::run::driver::leadership::{self, Survey};
use crate::run::driver::{Driver, Prepared, SetUpFailure};
use crate::run::load::members;
use crate::run::phases::Scene;
use crate::run::recovery::HealthChecks;
use crate::target::System;

/// How long starting nodes may reject writes, unless the cluster file's `deadline` is longer or the whole run is shorter.
const START_PATIENCE: Duration = Duration::from_secs(60);

impl Run {
    /// Sets the workload up. Fails with advice if the cluster has a leader that its file does not declare.
    pub(super) async fn set_up_along_route(
        &self,
        driver: &mut dyn Driver,
        system: &System,
        roster: &Roster,
    ) -> Result<Prepared, SetUpFailure> {
        let outcome = driver.set_up().await;
        let is_first = self.window.as_ref().is_none_or(|(number, _)| *number <= 1);
        let Some(cluster) = system.own_cluster().filter(|_| is_first) else { return outcome };

        // A node may have opened further ports since it was started.
        cluster.note_listeners().await;

        let nodes = &system.nodes();
        let members = &members::present(roster, nodes);
        let file = cluster.file();
        if members.len() < 2 || file.shared_endpoint.is_some() || file.leader_only.is_some() {
            return outcome;
        }

        let advice = match &outcome {
            Ok(Prepared { services, .. }) => {
                Survey { driver, nodes, members, services }.advice(self.start_patience()).await
            }
            Err(SetUpFailure::Limited(..)) => None,
            Err(SetUpFailure::Usage(why) | SetUpFailure::Environment(why)) => {
                let Some(services) = driver.salvage_probes().await else { return outcome };
                let advice = Survey { driver, nodes, members, services }.advice(Duration::ZERO).await;
                advice.map(|advice| format!("{advice}; the set-up failed: {why}"))
            }
        };
        advice.map_or(outcome, |advice| Err(SetUpFailure::Environment(advice)))
    }

    /// How long a node may reject writes because it is still starting. It is at most the time of the load plus `--recovery`.
    fn start_patience(&self) -> Duration {
        let whole_run = self.spec.load.time.saturating_add(self.spec.recovery);
        let deadline = self.spec.target.cluster().map_or(Duration::ZERO, |file| file.deadline);
        whole_run.min(deadline.max(START_PATIENCE))
    }

    /// Chooses the probes of each node's health, and logs the nodes whose health or readiness they cannot show. `None` without
    /// a cluster file, or if every node serves every request, which shows its health.
    pub(super) async fn health_checks(
        &self,
        system: &System,
        driver: &Arc<dyn Driver>,
        roster: &Roster,
        services: &[Service],
    ) -> Option<HealthChecks> {
        let nodes = system.nodes();
        let route = system.route(&self.spec);
        let mut health =
            HealthChecks::new(system.own_cluster()?.health_probes()?, Arc::clone(driver), nodes.clone());

        let do_requests_show_health = services.iter().any(|service| route.is_owed_by_each_node(*service));
        if !do_requests_show_health {
            let shared = self.spec.target.cluster().and_then(|file| file.shared_endpoint.as_ref());
            let is_owed = route.leader().is_none() && !shared.is_some_and(|shared| shared.leads_to_leader);
            // A fallback applies to backends too, so it must work on them.
            let members = roster.serving();
            let members = nodes.iter().positions(|node| members.contains(node)).collect_vec();
            health.choose_fallbacks(&members, services, is_owed).await;
        }

        for (index, node) in nodes.into_iter().enumerate() {
            if do_requests_show_health && !roster.is_backend(&node) {
                continue;
            }
            if !health.covers(index) {
                self.node_log.append(NodeEvent::HealthUnchecked { node });
            } else if health.request(index) == ProbeRequest::Liveness {
                self.node_log.append(NodeEvent::ReadinessUnchecked { node });
            }
        }
        Some(health)
    }

    /// Runs the load, and notes what it leaves untested.
    pub(super) async fn load_along_route(&mut self, scene: &Scene<'_>) -> anyhow::Result<()> {
        self.note_unchecked();
        let outcome = self.load_with_leader(scene).await;
        self.note_untargeted_services(scene.system).await;
        outcome
    }

    /// Runs the load, and tracks the leader, if there is one, until the tear-down can begin.
    async fn load_with_leader(&mut self, scene: &Scene<'_>) -> anyhow::Result<()> {
        // A watch follows its leader by itself.
        let Some(leader) = scene.probes.route.leader().filter(|_| self.window.is_none()) else {
            return self.under_load(scene).await;
        };

        let mut following = JoinSet::new();
        let probes = scene.probes.clone();
        let followed = leader.clone();
        following.spawn(async move { leadership::follow(&*probes.driver, &followed, &probes.roster).await });
        let outcome = self.under_load(scene).await;
        // Stop the probes first, so that none writes after the tear-down.
        following.shutdown().await;

        // The tear-down needs a leader, and an interrupted run may end during an election. If none is found, it reports
        // what is left.
        if self.spec.target.outliving().is_some() || self.spec.client.is_some() {
            let members = members::present(&scene.probes.roster, &scene.probes.nodes);
            tokio::select! {
                _ = leadership::find(&**scene.driver, leader, &members, self.spec.recovery) => (),
                () = self.interrupt.wait_insisted() => (),
            }
        }
        outcome
    }

    /// Names the running services of a stack that no fault has targeted, since a pass says nothing about the data that they hold.
    async fn note_untargeted_services(&mut self, system: &System) {
        let Some(cluster) = system.own_cluster() else { return };
        let mut services = tokio::select! {
            biased;
            () = self.interrupt.wait() => return,
            services = cluster.running_services() => services,
        };
        let faults = self.course.plan.iter().flat_map(|plan| &plan.faults);
        // A `request` fault acts in the clients, so it may name a node that gets no requests.
        let hits =
            faults.filter(|fault| fault.outcome == Some(FaultOutcome::Installed) && fault.fault != "request");
        for target in hits.flat_map(|fault| &fault.targets) {
            services.remove(target);
        }

        let (nodes, others): (Vec<_>, Vec<_>) =
            services.iter().partition(|name| cluster.file().nodes.contains_key(*name));
        if !others.is_empty() {
            self.test.notes.push(Note::remark(format!(
                "services that are not nodes got no fault: {}; if one holds data, add it as a node with `clients = false`",
                others.iter().join(", ")
            )));
        }
        if !nodes.is_empty() {
            self.test.notes.push(Note::remark(format!("no confirmed fault hit {}", nodes.iter().join(", "))));
        }
    }

    /// Records warnings about what the run cannot check: because the cluster has one shared endpoint, or because killed
    /// containers keep their unsynced writes.
    fn note_unchecked(&mut self) {
        let Some(file) = self.spec.target.cluster() else { return };
        let has_foreign_agents = file.has_agents() && !file.is_ours();
        if file.shared_endpoint.is_some() && has_foreign_agents && !self.spec.faults.kinds.is_empty() {
            self.test.notes.push(Note::remark(
                "growler assumed that the cluster's endpoint leads to the processes that `pid` names",
            ));
        }
        if file.compose.is_some()
            && self.spec.faults.kinds.iter().any(|kind| kind == "kill" || kind == "restart")
        {
            let warning = "kills kept unsynced writes, since containers get no disk faults; a missing fsync goes unnoticed";
            self.test.notes.push(Note::remark(warning));
        }
        if file.hides_replicas() {
            self.node_log.append(NodeEvent::ReplicasHidden);
        } else if Mode::of(&self.spec.promise) == Mode::Eventual {
            let warning = match file.shared_endpoint {
                Some(_) => "convergence was checked only for the replicas that the cluster's endpoint chose",
                None if file.backends().is_empty() => return,
                None => "convergence was checked only through the nodes that take requests",
            };
            self.test.notes.push(Note::remark(warning));
        }
    }
}
