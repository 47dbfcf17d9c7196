//! Samples which node claims to lead each partition. The claims go into the node log, and into `leaders.jsonl`, which
//! gets a line with all of them whenever they change. A poll notices the end of a claim late, so the line also says when the node
//! that changed was last asked and `confirmed` its former claims.
//!
//! Each node has its own task, so a slow node delays no other. Each reports only on itself, so two leaders of one
//! partition are visible. A dead or paused node claims nothing.
//!
//! A cluster file's `leads` is sampled every 250 ms if it is a URL and every second if it is a command, or every 1 s
//! and 5 s on externally managed nodes (1 s under scenarios). Log probes are not sampled.
//!
//! The *node log* is the run's record of what happened to its nodes. `leads` is a cluster file's probe of whether a node is the
//! leader.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use growler_results::verdict::node_events::NodeEvent;
use parking_lot::Mutex;
use serde_json::json;
use tokio::task::JoinSet;

use super::line_file::LineFile;
use super::node_log::NodeLog;
use crate::clock::RunClock;
use crate::target::{Claims, LeaderProbe};

/// A node keeps its claims until this many probes in a row got no response: the machine may only be busy.
const MISSES_MAX: u32 = 3;
const STATE_EVERY: Duration = Duration::from_millis(100);

/// The tasks that poll each node for the partitions that it claims to lead. They run until this is stopped or dropped.
pub(crate) struct LeaderSampler {
    tasks: JoinSet<()>,
    record: Arc<Mutex<Record>>,
}

impl LeaderSampler {
    /// Starts a sampling task for each probe. `leaders.jsonl` goes into `directory`. Without probes, no file is written.
    pub(crate) fn start(probes: Vec<LeaderProbe>, directory: &Path, log: NodeLog, clock: RunClock) -> Self {
        let file = LineFile::new(directory.join("leaders.jsonl"));
        let record = Arc::new(Mutex::new(Record {
            file,
            log,
            clock,
            claims: BTreeSet::new(),
            asked_ns: BTreeMap::new(),
        }));
        let tasks = probes.into_iter().map(|probe| sample(probe, Arc::clone(&record))).collect();
        Self { tasks, record }
    }

    /// Stops sampling, and cancels the probes that are under way. Returns a note if `leaders.jsonl` could not be written.
    pub(crate) async fn stop(mut self) -> Option<String> {
        self.tasks.shutdown().await;
        self.record.lock().file.note()
    }
}

struct Record {
    file: LineFile,
    log: NodeLog,
    clock: RunClock,
    /// Partitions, and the nodes that claim them.
    claims: BTreeSet<(String, String)>,
    /// When the probe that gave each node's claims was sent.
    asked_ns: BTreeMap<String, u64>,
}

impl Record {
    fn set(&mut self, node: &str, partitions: Vec<String>, asked_ns: u64) {
        let confirmed = self.asked_ns.insert(node.to_owned(), asked_ns).unwrap_or(0);
        let others = self.claims.iter().filter(|(_, other)| other != node).cloned();
        let claims =
            others.chain(partitions.iter().map(|partition| (partition.clone(), node.to_owned()))).collect();
        if claims != self.claims {
            self.claims = claims;
            self.log.append(NodeEvent::Leads { node: node.to_owned(), at: self.clock.now(), partitions });

            let leaders =
                self.claims.iter().map(|(partition, node)| json!({ "partition": partition, "node": node }));
            let leaders: serde_json::Value = leaders.collect();
            let time = self.clock.now_ns();
            self.file.append(&format!(r#"{{"time":{time},"leaders":{leaders},"confirmed":{confirmed}}}"#));
        }
    }
}

async fn sample(probe: LeaderProbe, record: Arc<Mutex<Record>>) {
    loop {
        tokio::select! {
            biased;
            () = until(|| probe.is_down()) => {}
            () = poll(&probe, &record) => {}
        }
        record.lock().set(&probe.node, Vec::new(), 0);
        // Connections to a paused node would only pile up.
        until(|| !probe.is_down()).await;
        tokio::time::sleep(probe.interval).await;
    }
}

async fn until(holds: impl Fn() -> bool) {
    while !holds() {
        tokio::time::sleep(STATE_EVERY).await;
    }
}

/// Probes a running node at the probe's interval, and stores its claims in `record`. It drops them after `MISSES_MAX` probes in
/// a row without a response. Never returns.
async fn poll(probe: &LeaderProbe, record: &Mutex<Record>) {
    let mut misses = 0;
    loop {
        let asked_ns = record.lock().clock.now_ns();
        let claims: Claims = (probe.ask)().await;
        misses = if claims.is_some() { 0 } else { MISSES_MAX.min(misses + 1) };
        if claims.is_some() || misses == MISSES_MAX {
            record.lock().set(&probe.node, claims.unwrap_or_default(), asked_ns);
        }
        tokio::time::sleep(probe.interval).await;
    }
}

#[cfg(test)]
mod tests {
    use growler_nemesis::cluster::Cluster;
    use growler_plan::NodeName;
    use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

    use super::*;

    struct Unmanaged;

    impl Cluster for Unmanaged {
        fn nodes(&self) -> Vec<NodeName> {
            Vec::new()
        }
    }

    /// A node with these responses (None: a timeout), which then reports to `done` and hangs.
    fn scripted(node: &str, responses: &[Option<&str>], done: &UnboundedSender<()>) -> LeaderProbe {
        let claims = |partitions: &str| partitions.split_whitespace().map(str::to_owned).collect();
        let responses: Vec<Claims> = responses.iter().map(|response| response.map(claims)).collect();
        let (responses, done) = (Mutex::new(responses.into_iter()), done.clone());
        LeaderProbe {
            node: node.to_owned(),
            interval: Duration::ZERO,
            ask: Box::new(move || {
                if let Some(claims) = responses.lock().next() {
                    return Box::pin(std::future::ready(claims));
                }
                done.send(()).unwrap();
                Box::pin(std::future::pending())
            }),
            cluster: Arc::new(Unmanaged),
        }
    }

    /// The `leaders` of each line.
    async fn recorded(nodes: &[(&str, &[Option<&str>])]) -> Vec<serde_json::Value> {
        let (directory, (done, mut finished)) = (tempfile::tempdir().unwrap(), unbounded_channel());
        let probes = nodes.iter().map(|(node, responses)| scripted(node, responses, &done)).collect();
        let sampler =
            LeaderSampler::start(probes, directory.path(), NodeLog::new(directory.path()), RunClock::start());
        for _ in nodes {
            finished.recv().await;
        }
        assert_eq!(sampler.stop().await, None);
        let text = std::fs::read_to_string(directory.path().join("leaders.jsonl")).unwrap();
        text.lines()
            .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap()["leaders"].take())
            .collect()
    }

    #[tokio::test]
    async fn a_claim_survives_two_timeouts_but_not_three() {
        let leads = json!([{ "partition": "p0", "node": "n1" }]);
        let busy = [Some("p0"), None, None, Some("p0"), None, None];
        assert_eq!(recorded(&[("n1", &busy)]).await, std::slice::from_ref(&leads));
        assert_eq!(recorded(&[("n1", &[Some("p0"), None, None, None])]).await, [leads, json!([])]);
    }

    #[tokio::test]
    async fn two_leaders_show_while_another_node_hangs() {
        let lines = recorded(&[("n1", &[]), ("n2", &[Some("p0")]), ("n3", &[Some(""), Some("p0")])]).await;
        let both = json!([{ "partition": "p0", "node": "n2" }, { "partition": "p0", "node": "n3" }]);
        assert_eq!((lines.len(), &lines[1]), (2, &both));
    }
}
