//! Faults that change a cluster's shape, on a cluster that only records what is done to it, and the check `placement`.

#[path = "../../../nemesis/tests/fake/clock.rs"]
mod clock;

use std::collections::BTreeSet;
use std::sync::Arc;

use async_trait::async_trait;
use growler_nemesis::cluster::{Cluster, ClusterError, Membership, ProcessState, Processes};
use growler_nemesis::planner::{Capabilities, PlanRequest};
use growler_nemesis::run::{Nemesis, NemesisReport};
use growler_plan::{FaultOutcome, NodeName, Plan};
use growler_results::verdict::FinalPlacement;
use parking_lot::Mutex;
use serde_json::{Value, json};

/// Three founders and four spares. A removed node exits by itself.
struct Fake {
    listed: Mutex<BTreeSet<String>>,
    running: Mutex<BTreeSet<String>>,
}

fn names(numbers: std::ops::RangeInclusive<u32>) -> Vec<String> {
    numbers.map(|number| format!("n{number}")).collect()
}

fn fake() -> Arc<Fake> {
    let founders = || Mutex::new(BTreeSet::from_iter(names(1..=3)));
    Arc::new(Fake { listed: founders(), running: founders() })
}

impl Cluster for Fake {
    fn nodes(&self) -> Vec<NodeName> {
        names(1..=7)
    }
    fn spares(&self) -> Vec<NodeName> {
        names(4..=7)
    }
    fn processes(&self) -> Option<&dyn Processes> {
        Some(self)
    }
    fn membership(&self) -> Option<&dyn Membership> {
        Some(self)
    }
}

#[async_trait]
impl Processes for Fake {
    async fn kill(&self, node: &str) -> Result<(), ClusterError> {
        self.running.lock().remove(node);
        Ok(())
    }
    async fn start(&self, node: &str) -> Result<(), ClusterError> {
        self.running.lock().insert(node.to_owned());
        Ok(())
    }
    async fn pause(&self, _: &str) -> Result<(), ClusterError> {
        unreachable!()
    }
    async fn resume(&self, _: &str) -> Result<(), ClusterError> {
        unreachable!()
    }
    fn state(&self, node: &str) -> ProcessState {
        if self.running.lock().contains(node) { ProcessState::Running } else { ProcessState::Dead }
    }
}

#[async_trait]
impl Membership for Fake {
    async fn join(&self, node: &str, _: &[NodeName]) -> Result<(), ClusterError> {
        self.listed.lock().insert(node.to_owned());
        Ok(())
    }
    async fn leave(&self, node: &str, _: &[NodeName]) -> Result<(), ClusterError> {
        self.listed.lock().remove(node);
        self.kill(node).await
    }
    fn can_rejoin(&self, node: &str) -> bool {
        node == "n4"
    }
    async fn members(&self) -> Result<Option<Vec<NodeName>>, ClusterError> {
        Ok(Some(self.listed.lock().iter().cloned().collect()))
    }
}

async fn carry_out(fake: &Arc<Fake>, plan: Plan) -> NemesisReport {
    let (_go_on, stop) = tokio::sync::watch::channel(false);
    Nemesis::new(plan, fake.clone(), clock::clock(), Arc::new(|_| ())).run(stop).await
}

#[tokio::test]
#[ignore = "long"]
async fn a_random_plan_grows_to_seven_and_shrinks_to_four_under_kills() {
    let fake = fake();
    let request = PlanRequest {
        seed: 1,
        kinds: vec!["membership".to_owned(), "kill".to_owned()],
        nodes: names(1..=3),
        window: [0, 3_000_000_000],
        min_window_ns: 100_000_000,
        cover: 0.4,
        can: Capabilities { roles: false, peer_links: true, most_away: usize::MAX },
        custom: Vec::new(),
        zones: Vec::new(),
    };
    let report = carry_out(&fake, request.random_plan_for(&*fake).unwrap()).await;
    let changes = report.plan.faults.iter().filter(|fault| fault.fault == "membership");
    let changes: Vec<_> =
        changes.map(|fault| (fault.detail["change"].as_str().unwrap(), fault.outcome)).collect();
    let (join, leave) = (("join", Some(FaultOutcome::Installed)), ("leave", Some(FaultOutcome::Installed)));
    assert_eq!(changes, [join, join, join, join, leave, leave, leave]);
    assert_eq!((report.crashed, report.heal_errors), (vec![], vec![]));
    let listed = fake.listed.lock().clone();
    assert!(listed.len() == 4 && !names(1..=3).iter().all(|founder| listed.contains(founder)), "{listed:?}");
    assert_eq!(*fake.running.lock(), listed, "only members run");
}

#[tokio::test]
async fn a_node_that_has_left_rejoins_only_if_its_cluster_allows_that() {
    for (node, expected) in [("n4", None), ("n5", Some("n5 cannot join this cluster again"))] {
        let change = |(change, turn): (&str, u64)| {
            let start = turn * 100_000_000;
            json!({"fault": "membership", "targets": [node], "detail": {"change": change}, "planned": [start, start + 1]})
        };
        let faults = [("join", 0), ("leave", 1), ("rejoin", 2)].map(change);
        let fake = fake();
        let report = carry_out(&fake, serde_json::from_value(json!({ "faults": faults })).unwrap()).await;

        assert_eq!(report.plan.faults[2].reason.as_deref(), expected);
        assert_eq!(fake.running.lock().contains(node), expected.is_none());
        assert_eq!(report.crashed, []);
    }
}

#[tokio::test]
async fn a_leave_without_its_join_or_below_the_minimum_is_skipped() {
    let leave = |node| json!({"fault": "membership", "targets": [node], "detail": {"change": "leave"}, "planned": [0, 1]});
    let plan = serde_json::from_value(json!({ "faults": [leave("n4"), leave("n1")] })).unwrap();
    let reasons: Vec<_> =
        carry_out(&fake(), plan).await.plan.faults.into_iter().filter_map(|f| f.reason).collect();
    assert_eq!(reasons, ["n4 is not a member", "without n1, fewer than 3 members would remain"]);
}

#[test]
#[ignore = "long"]
fn each_defect_of_a_placement_is_found_and_a_sound_one_passes() {
    let found = |replicas: Value, range: [u64; 2], is_changing: bool| {
        let partitions = json!([
            {"name": "p0", "range": [10, 19], "replicas": ["n1", "n2"]},
            {"name": "p1", "range": range, "replicas": replicas},
        ]);
        let cell = json!({"replication_factor": 2, "is_changing": is_changing, "partitions": partitions});
        let record =
            json!({"members": names(1..=3), "zones": {"n1": "a", "n2": "b", "n3": "b"}, "cells": [cell]});
        let (_, check) = serde_json::from_value::<FinalPlacement>(record).unwrap().report();
        check.findings.into_iter().map(|finding| finding.anomaly.kind).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(found(json!(["n1", "n3"]), [20, 9], false), "");
    assert_eq!(found(json!(["n1", "n1"]), [20, 9], false), "under-replicated");
    assert_eq!(found(json!(["n1", "n4"]), [20, 9], false), "misplaced-replica under-replicated");
    assert_eq!(found(json!(["n2", "n3"]), [20, 9], false), "misplaced-replica", "one zone");
    for (range, is_changing) in [([21, 9], false), ([19, 9], false), ([20, u64::MAX], false), ([20, 9], true)]
    {
        assert_eq!(found(json!(["n1", "n3"]), range, is_changing), "misplaced-replica", "{range:?}");
    }
    assert!(FinalPlacement::default().report().1.unchecked.is_some());
}
