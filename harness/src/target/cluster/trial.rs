//! Tries each kind of fault once on a running cluster, for `growler doctor`.
//!
//! One such attempt is a *trial*. `leads` is the cluster file's probe of whether a node is the leader.

mod link_notes;
mod process_health;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use growler_nemesis::agent::plans::fit_to_agents;
use growler_nemesis::cluster::Cluster;
use growler_nemesis::fault::kind::TrialSite;
use growler_nemesis::fault::properties::Property;
use growler_nemesis::fault::registry::faults;
use growler_nemesis::network::grudge::{complete, isolate, merge};
use growler_nemesis::run::Nemesis;
use growler_nemesis::stage::Capability;
use growler_plan::{CLIENTS, FaultEntry, FaultOutcome, NodeName, Plan};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::sync::watch;

use super::OwnCluster;
use crate::clock::{RunClock, nanoseconds};
use crate::spec::needs;
use crate::target::endpoints::resolve;

/// The interval between the requests that show a fault's effect.
const ASK_EVERY: Duration = Duration::from_millis(50);

/// How many requests are sent at once for a fault that hits only a sample of the messages.
const SAMPLED_REQUESTS: usize = 8;
/// A write that a full or failing disk must reject. The trial makes it itself, since an idle node may not write.
const WRITE: &str = "cd {{ data }} && echo probe > .growler-probe; rm -f {{ data }}/.growler-probe";

#[derive(Debug, serde::Serialize)]
pub(crate) struct Trial {
    /// The kind, followed by the name for a custom fault.
    pub(crate) fault: String,
    /// Whether it took effect and was healed.
    pub(crate) works: bool,
    /// The evidence, or why it does not work.
    pub(crate) reason: String,
    /// Whether it was injected, so that the nodes' logs may tell more.
    #[serde(skip)]
    pub(crate) was_tried: bool,
    /// Whether an agent's host cannot inject or heal it, although the file allows it.
    #[serde(skip)]
    pub(crate) is_host_unfit: bool,
}

impl Trial {
    fn untried(fault: String, reason: String) -> Self {
        Self { fault, works: false, reason, was_tried: false, is_host_unfit: false }
    }
}

impl OwnCluster {
    /// Injects and heals each of these `kinds` of fault once, on the first node, and returns one trial for each. A kind that cannot be tried
    /// gets a reason instead, as do all that follow a failed heal.
    pub(crate) async fn try_out(&self, kinds: &[&str]) -> Vec<Trial> {
        if let Some(agents) = self.nodes.agents.get() {
            agents.list_settled_processes().await;
        }

        let file = self.file();
        let mut trials = Vec::new();
        let nodes: Vec<NodeName> = file.nodes.keys().cloned().collect();
        let first = &nodes[..1];
        let mut links = complete(&[first, &[CLIENTS.to_owned()]]);
        if file.has_peer_links() {
            links = merge([&isolate(&nodes[0], &nodes), &links]);
        }
        let site = TrialSite { node: nodes[0].clone(), links, custom: file.faults.keys().cloned().collect() };
        let chosen = faults().iter().filter(|kind| kinds.contains(&kind.name));
        let details =
            chosen.flat_map(|kind| site.details(kind).into_iter().map(|detail| (kind.name, detail)));
        // Check this first, before the trials' own writes are counted.
        let unused_disk = self.unused_disk(&nodes[0]);
        for (kind, detail) in details {
            let name =
                detail["name"].as_str().map_or_else(|| kind.to_owned(), |name| format!("{kind} {name}"));
            if needs(kind).contains(&Capability::Requests) {
                let works = !file.has_user_client();
                let reason = match works {
                    true => "growler's own clients make it, whatever the cluster is",
                    false => {
                        "not tried: with your own client, it needs a DynamoDB endpoint at an http:// URL"
                    }
                };
                trials.push(Trial { works, ..Trial::untried(name, reason.to_owned()) });
                continue;
            }
            let obstacle = file.lacks(kind).or_else(|| Some(file.unavailable(kind)?.to_string()));
            if obstacle.is_none()
                && let Some(reason) = self.hosts_lack(kind).await
            {
                trials.push(Trial { is_host_unfit: true, ..Trial::untried(name, reason) });
                continue;
            }

            let unused = unused_disk.clone().filter(|_| needs(kind).contains(&Capability::Disks));
            let unhealed =
                self.has_given_up().then(|| "not tried: an earlier fault was not healed".to_owned());
            trials.push(match obstacle.or(unused).or(unhealed) {
                Some(reason) => Trial::untried(name, reason),
                None => self.try_one(kind, name, first, detail, file.failover).await,
            });
        }
        trials
    }

    /// If the node has written nothing to its data directory, a sentence that says so: disk faults would then miss its data.
    fn unused_disk(&self, node: &str) -> Option<String> {
        let written = self.nodes.disks()?.counters(node).get("bytes_written").copied().unwrap_or(0);
        (written == 0).then(|| format!("{node} has written nothing to its directory `{{{{ data }}}}`"))
    }

    /// Generates traffic to all endpoints for a fault of this `kind` to hit, and for a fault that fails disk calls also writes on
    /// `node`. It runs until the future is dropped.
    async fn provoke(&self, kind: &str, node: &str) -> Infallible {
        let client = crate::target::probe_client::direct();
        loop {
            if let (true, Ok(variables)) =
                (Property::FailsDiskCalls.holds_for(kind), self.nodes.variables(node))
            {
                let _ = self.nodes.runner.run(kind, variables, WRITE).await;
            }
            for endpoint in &self.endpoints {
                if let Some(proxy) = endpoint.connect_to {
                    let is_sampled = endpoint.name == node && Property::NeedsProxies.holds_for(kind);
                    let requests = if is_sampled { SAMPLED_REQUESTS } else { 1 };
                    let url = format!("http://{proxy}/");
                    join_all((0..requests).map(|_| client.get(&url).timeout(ASK_EVERY).send())).await;
                } else if let Ok(address) = resolve(&endpoint.url).await {
                    // A TCP handshake sends enough packets, whatever the protocol is.
                    let _ = tokio::time::timeout(ASK_EVERY, TcpStream::connect(address)).await;
                }
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
    }

    async fn try_one(
        &self,
        kind: &str,
        name: String,
        targets: &[NodeName],
        detail: Value,
        lasts: Duration,
    ) -> Trial {
        let mut fault = FaultEntry {
            fault: kind.to_owned(),
            targets: targets.to_vec(),
            detail,
            planned: Some([0, nanoseconds(lasts)]),
            ..FaultEntry::default()
        };
        if self.file().has_agents() {
            fit_to_agents(&mut fault);
        }
        let plan = Plan { seed: 0, faults: vec![fault] };
        let (_go_on, stop) = watch::channel(false);
        let nemesis = Nemesis::new(plan, self.cluster(), RunClock::start().as_function(), Arc::new(|_| ()));
        let report = tokio::select! {
            report = nemesis.run(stop) => report,
            never = self.provoke(kind, &targets[0]) => match never {},
        };
        let wrong = report.heal_errors.iter().chain(&report.crashed).next().map(ToString::to_string);
        let doubts = link_notes::sentences(&report.plan);
        let fault = report.plan.faults.into_iter().next();
        let (outcome, why, evidence) =
            fault.map_or((None, None, Value::Null), |fault| (fault.outcome, fault.reason, fault.evidence));
        let works = outcome == Some(FaultOutcome::Installed) && wrong.is_none();
        let is_unseen = outcome == Some(FaultOutcome::Indeterminate) && wrong.is_none();
        let is_host_unfit = self.file().has_agents() && wrong.is_some();
        let mut reason = wrong.or(why).unwrap_or_else(|| format!("evidence: {evidence}"));
        if is_unseen && Property::NeedsProxies.holds_for(kind) {
            reason = format!(
                "{reason}; it hits a sample of the traffic, so try it under load, with `growler test --faults {kind}`"
            );
        }
        if let Some(remedy) = self.file().lacks_peer_links(kind) {
            reason = format!("only on client links ({remedy}); {reason}");
        }
        for note in self.take_proof_notes().into_iter().chain(doubts) {
            reason = format!("{note}; {reason}");
        }
        Trial { fault: name, works, reason, was_tried: true, is_host_unfit }
    }

    /// Waits up to `within` for any node to lead, and returns the leaders. `None` if no node has `leads`.
    pub(crate) async fn leaders(&self, within: Duration) -> Option<Vec<NodeName>> {
        let (roles, deadline) = (self.nodes.roles()?, Instant::now() + within);
        loop {
            let leaders: Vec<_> = roles.leaders().await.into_values().flatten().collect();
            if !leaders.is_empty() || Instant::now() >= deadline {
                return Some(leaders);
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
    }
}
