//! Tries a cluster out: each node is started, and each kind of fault that the cluster can take is made once.

use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_nemesis::cluster::{CLIENTS, Cluster, NodeName};
use growler_nemesis::network::grudge::{complete, isolate, merge};
use growler_nemesis::{Nemesis, Outcome, Plan, PlannedFault, faults};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::OwnCluster;
use crate::spec::ClusterFile;

/// Between two requests of those who show that a link is cut.
const ASK_EVERY: Duration = Duration::from_millis(50);

/// What came of one kind of fault.
#[derive(Debug, serde::Serialize)]
pub(crate) struct Trial {
    /// The kind; of the cluster's own faults also its name.
    pub(crate) fault: String,
    /// Whether it took effect, and was mended.
    pub(crate) works: bool,
    /// What shows it, or why it does not work.
    pub(crate) reason: String,
}

impl OwnCluster {
    /// Makes each kind of fault once, on the first node.
    pub(crate) async fn try_out(&self, file: &ClusterFile) -> Vec<Trial> {
        let mut trials = Vec::new();
        let nodes: Vec<NodeName> = file.nodes.keys().cloned().collect();
        let first = &nodes[..1];
        let mut cut = complete(&[first, &[CLIENTS.to_owned()]]);
        if file.has_peer_links() {
            cut = merge([&isolate(&nodes[0], &nodes), &cut]);
        }
        let details = faults().iter().flat_map(|kind| match kind.name {
            "partition" => vec![(kind.name, json!({ "grudge": cut }))],
            "delay" => vec![(kind.name, json!({ "links": cut, "delay_ms": 20 }))],
            "connection" => vec![(kind.name, json!({ "links": cut, "flaw": "reset" }))],
            "custom" => file.faults.keys().map(|name| (kind.name, json!({ "name": name }))).collect(),
            _ => vec![(kind.name, Value::Null)],
        });
        for (kind, detail) in details {
            let name =
                detail["name"].as_str().map_or_else(|| kind.to_owned(), |name| format!("{kind} {name}"));
            if kind == "request" {
                let reason = "growler's own clients make it, whatever the cluster is".to_owned();
                trials.push(Trial { fault: name, works: true, reason });
                continue;
            }
            trials.push(match file.lacks(kind).or_else(|| Some(file.unavailable(kind)?.to_string())) {
                Some(reason) => Trial { fault: name, works: false, reason },
                None => self.try_one(kind, name, first, detail, file.failover).await,
            });
        }
        trials
    }

    async fn try_one(
        &self,
        kind: &str,
        name: String,
        targets: &[NodeName],
        detail: Value,
        lasts: Duration,
    ) -> Trial {
        let lasts = u64::try_from(lasts.as_nanos()).unwrap_or(u64::MAX);
        let fault = PlannedFault {
            fault: kind.to_owned(),
            targets: targets.to_vec(),
            detail,
            planned: [0, lasts],
            ..PlannedFault::default()
        };
        let began = Instant::now();
        let clock = Arc::new(move || u64::try_from(began.elapsed().as_nanos()).unwrap_or(u64::MAX));
        let plan = Plan { seed: 0, faults: vec![fault] };
        let (_go_on, stop) = watch::channel(false);
        let nemesis = Nemesis::new(plan, self.cluster(), clock, Arc::new(|_| ()));
        let asking = tokio::spawn(ask(self
            .endpoints()
            .into_iter()
            .filter_map(|endpoint| endpoint.connect_to)
            .collect()));
        let report = nemesis.run(stop).await;
        asking.abort();
        let wrong = report.heal_errors.iter().chain(&report.crashed).next().map(ToString::to_string);
        let fault = report.plan.faults.into_iter().next();
        let (outcome, why, evidence) =
            fault.map_or((None, None, Value::Null), |fault| (fault.outcome, fault.reason, fault.evidence));
        let works = outcome == Some(Outcome::Installed) && wrong.is_none();
        let reason = wrong.or(why).unwrap_or_else(|| format!("evidence: {evidence}"));
        Trial { fault: name, works, reason }
    }

    /// Who leads, as far as the nodes say within so long; none if nobody can be asked.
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

/// Sends bytes to the nodes, so that there is something to be swallowed.
async fn ask(addresses: Vec<std::net::SocketAddr>) {
    let client = crate::target::probe_client::direct();
    loop {
        for address in &addresses {
            let _ = client.get(format!("http://{address}/")).timeout(ASK_EVERY).send().await;
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}
