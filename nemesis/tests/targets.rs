//! For every built-in fault, the nodes that it reports as its targets are the nodes that it hit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_nemesis::cluster::{
    Clocks, Cluster, ClusterError, Disks, Flaw, Impairments, Membership, Network, Processes, Requests, Roles,
};
use growler_nemesis::fault::registry::{build, faults};
use growler_nemesis::planner::{Capabilities, PlanRequest};
use growler_nemesis::roster::Roster;
use growler_nemesis::stage::Stage;
use growler_plan::{FaultEntry, Grudge, NodeName};
use parking_lot::Mutex;
use serde_json::json;

use crate::fake::{Fake, clock};

/// `surge` and `split` hit no node. A `custom` fault is the user's.
const WITHOUT_NODES: [&str; 3] = ["surge", "split", "custom"];

/// The fake cluster, with the capabilities that it lacks.
struct Capable {
    fake: Arc<Fake>,
    spares: Vec<NodeName>,
    /// `replace` needs three members in one cell.
    has_cells: bool,
    /// The links that any fault changed, as (to, from).
    links: Mutex<BTreeSet<(NodeName, NodeName)>>,
}

impl Capable {
    fn labels(&self, labels: [&str; 3]) -> BTreeMap<NodeName, String> {
        self.nodes().into_iter().zip(labels.map(str::to_owned)).collect()
    }

    fn change_links(&self, grudge: &Grudge) -> Result<(), ClusterError> {
        let links = grudge.iter().flat_map(|(to, all)| all.iter().map(|from| (to.clone(), from.clone())));
        self.links.lock().extend(links);
        Ok(())
    }

    fn change_member(&self, node: &str) -> Result<(), ClusterError> {
        self.fake.log.lock().push(format!("change {node}"));
        Ok(())
    }

    /// The nodes whose process, clock, disk, membership or requests were touched.
    fn touched(&self) -> BTreeSet<NodeName> {
        let (done, mishaps) = (self.fake.done(), self.fake.mishaps.lock());
        let is_touched = |node: &NodeName| {
            done.iter().any(|line| line.split(' ').any(|word| word == node))
                || mishaps.iter().any(|of| of.nodes.contains(node))
        };
        self.nodes().into_iter().filter(is_touched).collect()
    }
}

impl Cluster for Capable {
    fn nodes(&self) -> Vec<NodeName> {
        self.fake.nodes()
    }

    fn spares(&self) -> Vec<NodeName> {
        self.spares.clone()
    }

    fn zones(&self) -> BTreeMap<NodeName, String> {
        self.labels(["b", "a", "b"])
    }

    fn cells(&self) -> BTreeMap<NodeName, String> {
        if self.has_cells { self.labels(["b", "a", "a"]) } else { BTreeMap::new() }
    }

    fn regions(&self) -> BTreeMap<NodeName, String> {
        self.fake.regions()
    }

    fn membership(&self) -> Option<&dyn Membership> {
        Some(self)
    }

    fn processes(&self) -> Option<&dyn Processes> {
        self.fake.processes()
    }

    fn network(&self) -> Option<&dyn Network> {
        Some(self)
    }

    fn clocks(&self) -> Option<&dyn Clocks> {
        self.fake.clocks()
    }

    fn disks(&self) -> Option<&dyn Disks> {
        self.fake.disks()
    }

    fn roles(&self) -> Option<&dyn Roles> {
        self.fake.roles()
    }

    fn requests(&self) -> Option<&dyn Requests> {
        self.fake.requests()
    }
}

#[async_trait]
impl Network for Capable {
    async fn set_grudge(&self, grudge: &Grudge) -> Result<(), ClusterError> {
        self.change_links(grudge)
    }

    async fn set_delay(&self, on: &Grudge, _delay_ms: u64) -> Result<(), ClusterError> {
        self.change_links(on)
    }

    async fn set_flaw(&self, on: &Grudge, _flaw: Option<Flaw>) -> Result<(), ClusterError> {
        self.change_links(on)
    }

    async fn set_impairments(&self, all: &Impairments) -> Result<(), ClusterError> {
        self.links.lock().extend(all.keys().cloned());
        Ok(())
    }

    fn counters(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        BTreeMap::new()
    }
}

#[async_trait]
impl Membership for Capable {
    async fn join(&self, node: &str, _members: &[NodeName]) -> Result<(), ClusterError> {
        self.change_member(node)
    }

    async fn leave(&self, node: &str, _members: &[NodeName]) -> Result<(), ClusterError> {
        self.change_member(node)
    }

    async fn replace(&self, node: &str, _members: &[NodeName]) -> Result<(), ClusterError> {
        self.change_member(node)
    }

    async fn members(&self) -> Result<Option<Vec<NodeName>>, ClusterError> {
        Ok(None)
    }

    fn minimum(&self) -> usize {
        0
    }
}

fn cluster_for(planned: &FaultEntry) -> Arc<Capable> {
    let spares =
        if planned.detail["change"] == "join" { vec!["n2".to_owned(), "n3".to_owned()] } else { Vec::new() };
    Arc::new(Capable {
        fake: Fake::new(),
        spares,
        has_cells: planned.fault == "cell",
        links: Mutex::default(),
    })
}

/// Plan entries of this kind, with various targets.
fn entries(kind: &str) -> Vec<FaultEntry> {
    let entry = |detail| FaultEntry { fault: kind.to_owned(), detail, ..FaultEntry::default() };
    if matches!(kind, "membership" | "replace") {
        let changes = if kind == "replace" { &[None][..] } else { &[Some("join"), Some("leave")] };
        let picks = changes
            .iter()
            .flat_map(|change| (0..3).map(move |pick| json!({ "change": change, "pick": pick })));
        return picks.map(entry).collect();
    }
    let plan = |seed| {
        let request = PlanRequest {
            seed,
            kinds: vec![kind.to_owned()],
            nodes: Fake::new().nodes(),
            window: [0, 30_000_000_000],
            min_window_ns: 1_000_000_000,
            cover: 0.4,
            can: Capabilities { roles: true, peer_links: true, most_away: usize::MAX },
            custom: Vec::new(),
            zones: Vec::new(),
        };
        request.random_plan().unwrap().faults
    };
    (0..6).flat_map(plan).collect()
}

/// Injects the fault, compares its targets with what it did, and returns them.
async fn check(planned: FaultEntry) -> BTreeSet<NodeName> {
    let cluster = cluster_for(&planned);
    let stage = Stage::new(cluster.clone(), Roster::of(&*cluster), clock());
    let (_, mut fault) = build(0, &planned).unwrap();
    fault.admit(&stage).await.unwrap();
    let recorded = BTreeSet::from_iter(fault.inject(&stage).await.unwrap().targets);
    // A rolling fault takes a step for each node.
    for _ in &recorded {
        fault.go_on(&stage).await.unwrap();
    }
    let (links, mut touched) = (cluster.links.lock().clone(), cluster.touched());
    assert_eq!(fault.heal(&stage).await, []);
    touched.extend(cluster.touched());
    if links.is_empty() {
        assert_eq!(touched, recorded, "{planned:?}");
    } else {
        let is_end = |node: &NodeName, (to, from): &(NodeName, NodeName)| node == to || node == from;
        assert!(touched.is_empty(), "{planned:?}: {touched:?}");
        assert!(links.iter().all(|link| recorded.iter().any(|node| is_end(node, link))), "{planned:?}");
        assert!(recorded.iter().all(|node| links.iter().any(|link| is_end(node, link))), "{planned:?}");
    }
    recorded
}

#[tokio::test]
async fn every_fault_hits_the_nodes_that_it_records() {
    let kinds = faults().iter().filter(|kind| !WITHOUT_NODES.contains(&kind.name));
    let checks = kinds.map(|kind| async {
        let seen = BTreeSet::from_iter(join_all(entries(kind.name).into_iter().map(check)).await);
        assert!(seen.len() > 1 || kind.name == "upgrade", "{} always hit {seen:?}", kind.name);
    });
    join_all(checks).await;
    // A random plan upgrades all nodes.
    let upgrade =
        FaultEntry { fault: "upgrade".to_owned(), targets: vec!["n2".to_owned()], ..FaultEntry::default() };
    assert_eq!(Vec::from_iter(check(upgrade).await), ["n2"]);
}

#[tokio::test]
async fn a_fault_on_links_corrects_targets_that_it_does_not_hit() {
    let isolated = json!({ "n1": ["n2"], "n2": ["n1", "n3"], "n3": ["n2"] });
    let cases: [(_, &[&str], &[&str]); 7] = [
        (&isolated, &["n1"], &["n2"]),
        (&isolated, &[], &["n2"]),
        (&isolated, &["n2", "n9"], &["n2"]),
        (&isolated, &["n1", "n3"], &["n1", "n3"]),
        (&json!({ "n1": ["n3"] }), &["n2", "n3"], &["n3"]),
        (&json!({ "n1": ["n3"] }), &["n2"], &["n1"]),
        (&json!({ "clients": ["n2", "n3"] }), &["n1"], &["n2", "n3"]),
    ];
    for fault in ["partition", "delay", "connection", "packet"] {
        for (links, written, hit) in cases {
            let detail = json!({ "grudge": links, "links": links, "delay_ms": 5, "flaw": "reset" });
            let targets = written.iter().map(ToString::to_string).collect();
            let planned = FaultEntry { fault: fault.to_owned(), targets, detail, ..FaultEntry::default() };
            assert_eq!(Vec::from_iter(check(planned).await), hit, "{fault} {links} {written:?}");
        }
    }
}

#[tokio::test]
async fn a_request_fault_without_targets_hits_every_node() {
    let detail = json!({ "mishaps": ["error"], "every": 1 });
    let planned = FaultEntry { fault: "request".to_owned(), detail, ..FaultEntry::default() };
    assert_eq!(Vec::from_iter(check(planned).await), ["n1", "n2", "n3"]);
}
