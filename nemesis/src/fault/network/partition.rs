//! Cuts links. Evidence: dropped bytes or held connection attempts. If links between nodes are cut, it must come from those,
//! and none of them may be [bypassed](super::cut_links).

use async_trait::async_trait;
use growler_plan::{CLIENTS, FaultEntry, Grudge};
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde::Deserialize;
use serde_json::json;

use super::cut_links::LinkState;
use super::link_targets::on_links;
use super::traffic::Traffic;
use crate::cluster::ClusterError;
use crate::draw::{Draw, Drawn, at_leader};
use crate::fault::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, parse, with,
};
use crate::fault::targets::Selector;
use crate::network::grudge::{bridge, complete, halves, isolate, majorities_ring, merge, one_way};
use crate::stage::{Capability, FaultId, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "partition",
    heal: "heal-partition",
    about: "silently drops traffic between nodes: one node, halves, a ring of majorities, a bridge, one way \
         or the leader; sometimes clients are cut off from that side too",
    needs: &[Capability::Network],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::Cut, data: OnData::None },
    draw,
    trials: |site| vec![json!({ "grudge": site.links })],
    fields: &[Selector::FIELDS, &["grudge", "clients"]],
    build: |id, planned| Ok(Box::new(Partition::new(id, planned)?)),
};

#[derive(Debug, Deserialize)]
struct Fields {
    grudge: Option<Grudge>,
    #[serde(default)]
    clients: bool,
}

pub(crate) struct Partition {
    id: FaultId,
    selector: Selector,
    fields: Fields,
    traffic: Traffic,
}

impl Partition {
    pub(crate) fn new(id: FaultId, planned: &FaultEntry) -> Result<Self, String> {
        let (selector, fields): (Selector, Fields) = (Selector::new(planned)?, parse(planned)?);
        if fields.grudge.is_none() && !selector.is_dynamic() {
            return Err("the detail of the partition has neither a grudge nor a role".to_owned());
        }
        Ok(Self { id, selector, fields, traffic: Traffic::default() })
    }

    /// The links to cut, and the targets and detail to record.
    async fn grudge(&self, stage: &Stage) -> Result<(Grudge, Injected), ClusterError> {
        if let (Some(grudge), false) = (&self.fields.grudge, self.selector.is_dynamic()) {
            return Ok((grudge.clone(), on_links(self.selector.as_planned(), grudge)));
        }
        let mut found = self.selector.find(stage).await?;
        let mut grudge = Grudge::new();
        for target in &found.targets {
            grudge = merge([&grudge, &isolate(target, &stage.cluster().nodes())]);
        }
        if self.fields.clients {
            grudge = merge([&grudge, &complete(&[&found.targets, &[CLIENTS.to_owned()]])]);
        }
        found.detail = with(&found.detail, "grudge", &grudge);
        Ok((grudge, found))
    }
}

#[async_trait]
impl Fault for Partition {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let (grudge, found) = self.grudge(stage).await?;
        self.traffic = Traffic::from_now(stage, &grudge);
        stage.cut(self.id, &grudge).await?;
        Ok(found)
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        self.traffic.look(stage);
        let dropped = self.traffic.all.increase("bytes_dropped");
        let held = self.traffic.all.increase("connects_held");
        let mut evidence = Evidence {
            shows: dropped + held > 0,
            value: json!({ "bytes_dropped": dropped, "connects_held": held }),
            missing: "no bytes were sent and no connection was attempted over a cut link",
        };
        let Some(peers) = &self.traffic.between_nodes else { return evidence };

        let links = self.traffic.each.states();
        if links.has(LinkState::Bypassed) {
            evidence.missing = "nodes stayed connected through addresses that were not cut";
        } else if evidence.shows {
            evidence.missing = "no bytes were sent over a cut link between nodes: they were silent, or reach each other by another route";
        }
        evidence.shows = links.has(LinkState::Confirmed) && !links.has(LinkState::Bypassed);
        evidence.value["bytes_dropped_between_nodes"] = json!(peers.increase("bytes_dropped"));
        evidence.value["links"] = json!(links);
        evidence
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        let healed = stage.uncut(self.id).await;
        self.traffic.finish(stage);
        healed.err().into_iter().collect()
    }
}

/// The probability that a random partition cuts off the clients too.
const CUT_CLIENTS: f64 = 0.2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shape {
    One,
    OneWay,
    Leader,
    Zone,
    Halves,
    Bridge,
    Ring,
}

fn draw(draw: &mut Draw) -> Drawn {
    if draw.request.nodes.len() < 2 || !draw.request.can.peer_links {
        return draw_client_links(draw);
    }
    let shape = draw_shape(draw);
    // Only clients can observe stale data on the cut-off side, so they stay connected: always to a leader, and mostly to others.
    if shape == Shape::Leader {
        return (Vec::new(), at_leader(json!({ "shape": "isolate", "clients": false }), &mut draw.rng));
    }
    if shape == Shape::Zone
        && let Some(zone) = draw.request.zones_up_to(usize::MAX).choose(&mut draw.rng)
    {
        let rest: Vec<_> = draw.request.nodes.iter().filter(|node| !zone.contains(node)).cloned().collect();
        return (zone.to_vec(), json!({ "shape": "zone", "grudge": complete(&[zone, &rest]) }));
    }
    let cuts_clients = draw.rng.random_bool(CUT_CLIENTS);
    let nodes = draw.shuffled();
    let (first, rest) = nodes.split_at(1);
    let half = &nodes[..nodes.len() / 2];
    let (name, targets, mut grudge) = match shape {
        Shape::Halves => ("halves", half, halves(&nodes)),
        Shape::Bridge => ("bridge", half, bridge(&nodes)),
        Shape::Ring => ("majorities-ring", &nodes[..], majorities_ring(&nodes)),
        Shape::OneWay if draw.rng.random_bool(0.5) => ("one-way-out", first, one_way(first, rest)),
        Shape::OneWay => ("one-way-in", first, one_way(rest, first)),
        Shape::One | Shape::Leader | Shape::Zone => ("isolate", first, isolate(&nodes[0], &nodes)),
    };
    if cuts_clients && matches!(shape, Shape::One | Shape::Halves) {
        grudge = merge([&grudge, &complete(&[targets, &[CLIENTS.to_owned()]])]);
    }
    (targets.to_vec(), json!({ "shape": name, "grudge": grudge }))
}

fn draw_shape(draw: &mut Draw) -> Shape {
    let request = &draw.request;
    if draw.pair.is_some() {
        return if request.can.roles { Shape::Leader } else { Shape::One };
    }
    let mut shapes = vec![Shape::One, Shape::OneWay];
    shapes.extend(request.can.roles.then_some(Shape::Leader));
    shapes.extend((!request.zones_up_to(usize::MAX).is_empty()).then_some(Shape::Zone));
    if request.nodes.len() >= 3 {
        shapes.extend([Shape::Halves, Shape::Bridge]);
    }
    shapes.extend((request.nodes.len() >= 4).then_some(Shape::Ring));
    // An isolated leader finds the most bugs.
    draw.deal(&shapes, Some(Shape::Leader))
}

/// A partition between the clients and one node or all.
fn draw_client_links(draw: &mut Draw) -> Drawn {
    let mut targets = draw.shuffled();
    if draw.rng.random_bool(0.5) {
        targets.truncate(1);
    }
    let clients = [CLIENTS.to_owned()];
    let (shape, grudge) = match draw.rng.random_range(0..3) {
        0 => ("clients-one-way-in", one_way(&clients, &targets)),
        1 => ("clients-one-way-out", one_way(&targets, &clients)),
        _ => ("clients", complete(&[&targets, &clients])),
    };
    (targets, json!({ "shape": shape, "grudge": grudge }))
}
