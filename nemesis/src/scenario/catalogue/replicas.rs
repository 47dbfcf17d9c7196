//! The scenarios for what quorums, hints, tombstones and two-phase commits get wrong. None of them needs a leader.

use std::time::Duration;

use growler_plan::{Grudge, NodeName};
use serde_json::{Map, json};

use super::{BuiltInScenario, CLOCK, DELAY, Group, MOMENT, PARTITION, Variant};
use crate::cluster::ClockSetting;
use crate::scenario::step::Role::{All, Follower, Followers, Lagging, Leader};
use crate::scenario::step::Step;
use crate::scenario::step::Until::{Read, Serving, Writes};

/// The difference between the clocks of two nodes: longer than most pauses between two writes of a key.
const SKEW_NS: i64 = 5_000_000_000;
const SKEW_TIME: Duration = Duration::from_millis(1_500);

/// Long enough for other requests to overtake a message, and shorter than usual timeouts.
const DELAY_MS: u64 = 200;

/// How long a link is slow before its sender fails, so that operations in all their phases have messages under way.
const FILLING: Duration = Duration::from_millis(1_500);

/// How many nodes fail in one run of `fail-mid-message`. A single failure often meets no message that matters.
const SENDERS: usize = 3;

/// How many steps delete witness keys while a node is away. Each deletes two.
const DELETING_STEPS: usize = 3;

/// All of them.
pub const REPLICA_SCENARIOS: &[BuiltInScenario] = &[
    BuiltInScenario {
        name: "skewed-clocks",
        about: "sets the nodes' clocks 5 s apart from each other",
        group: Group::Skew,
        needs_failover: false,
        fewest_nodes: 2,
        unavailable: |_, _| 0,
        steps: skewed_clocks,
    },
    BuiltInScenario {
        name: "away-during-deletes",
        about: "keeps a node away while keys are deleted, and sometimes restarts the others before it returns",
        group: Group::Absence,
        needs_failover: false,
        fewest_nodes: 3,
        unavailable: |_, _| 1,
        steps: away_during_deletes,
    },
    BuiltInScenario {
        name: "uneven-links",
        about: "slows most links of two nodes, so that a write reaches its replicas at different times, and sometimes kills all",
        group: Group::Timing,
        needs_failover: false,
        fewest_nodes: 3,
        unavailable: |_, _| 0,
        steps: uneven_links,
    },
    BuiltInScenario {
        name: "fail-mid-message",
        about: "slows one link of a node, and isolates or kills the node while its messages are under way",
        group: Group::Timing,
        needs_failover: false,
        fewest_nodes: 3,
        unavailable: |_, _| 1,
        steps: fail_mid_message,
    },
];

fn skewed_clocks(variant: &Variant<'_>) -> Vec<Step> {
    let middle = variant.nodes.len() as i64 / 2;
    let mut clocks = Map::new();
    for (node, index) in variant.nodes.iter().zip(0..).filter(|(_, index)| *index != middle) {
        clocks.insert(
            node.clone(),
            json!(ClockSetting { offset_ns: (index - middle) * SKEW_NS, drift_ppm: 0 }),
        );
    }
    vec![Step::inject(CLOCK, All).with(json!({ "clocks": clocks })).hold(SKEW_TIME), Step::wait(Read)]
}

/// A store may forget a delete that the absent node has missed: hints expire or die with their node, and tombstones are
/// collected. The node then brings the old value back.
fn away_during_deletes(&Variant { settings, crash, restarts, .. }: &Variant<'_>) -> Vec<Step> {
    let outage = settings.outage().unwrap_or(PARTITION);
    let moment = Step::default().hold(MOMENT);

    // The first step writes keys for the later ones to delete.
    let mut steps = vec![moment.clone(), Step::inject(outage, Follower).until(Writes)];
    steps.extend(vec![moment; DELETING_STEPS]);
    steps.push(Step::default().maintaining(settings.has_maintenance).hold(settings.failover));
    if restarts {
        steps.extend([Step::inject(crash, Followers), Step::inject(crash, Leader)]);
        let last = Step::heal(crash).on(Leader).until(Writes).within(settings.recovery);
        steps.extend([Step::heal(crash).on(Followers), last]);
    }
    let back = Step::heal(outage).on(Lagging).until(Serving).within(settings.recovery);
    steps.extend([back.hold(settings.failover / 2), Step::wait(Read)]);
    steps
}

/// The first node sees a write of the second early, and is slow to pass it on. A crash then meets operations that only some
/// replicas have finished.
fn uneven_links(&Variant { settings, nodes, crash, restarts, .. }: &Variant<'_>) -> Vec<Step> {
    let mut links = Grudge::new();
    for (index, sender) in nodes.iter().enumerate().take(2) {
        for receiver in &nodes[index + 1..] {
            links.entry(receiver.clone()).or_default().insert(sender.clone());
        }
    }

    let mut steps = vec![slow(&links).hold(settings.failover * 2)];
    steps.extend(restarts.then(|| Step::inject(crash, All).hold(MOMENT)));
    steps
}

/// The partition drops what is under way, which a kill alone would still deliver.
fn fail_mid_message(&Variant { settings, nodes, crash, restarts, .. }: &Variant<'_>) -> Vec<Step> {
    let mut steps = Vec::new();
    for (sender, receiver) in nodes.iter().zip(nodes.iter().cycle().skip(1)).take(SENDERS) {
        steps.push(slow(&one_link(sender, receiver)).hold(FILLING));
        if restarts {
            steps.extend([Step::at(PARTITION, sender), Step::at(crash, sender).hold(MOMENT)]);
            steps.extend([Step::heal(DELAY), Step::heal(PARTITION), Step::heal(crash)]);
        } else {
            steps.push(Step::at(PARTITION, sender).hold(settings.failover));
            steps.extend([Step::heal(DELAY), Step::heal(PARTITION)]);
        }
        steps.push(Step::wait(Serving).within(settings.recovery).hold(settings.failover / 2));
    }
    steps
}

fn one_link(sender: &NodeName, receiver: &NodeName) -> Grudge {
    Grudge::from([(receiver.clone(), [sender.clone()].into())])
}

/// `links` has the senders that are slow to reach each node.
fn slow(links: &Grudge) -> Step {
    let detail = json!({ "links": links, "delay_ms": DELAY_MS });
    Step { inject: Some(DELAY.to_owned()), detail, ..Step::default() }
}
