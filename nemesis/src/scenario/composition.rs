//! Random scenarios: chains of outages, changes of membership, and the episodes of the random planner as steps.

use std::time::Duration;

use growler_plan::{Change, FaultEntry, NodeName};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use serde_json::json;

use super::catalogue::{KILL, PARTITION, PAUSE, POWER_LOSS};
use super::settings::ScenarioSettings;
use super::step::{Nodes, Role, Scenario, Step, Until};
use crate::fault::registry::kinds::MEMBERSHIP;

pub(super) const CHAIN: &str = "random-chain";

/// Takes two to four nodes out, one after the other. Each returns as the next one leaves, so that it is needed at once.
/// None if no such fault is enabled.
pub(super) fn chain(
    settings: &ScenarioSettings,
    long_hold: Duration,
    rng: &mut ChaCha8Rng,
) -> Option<Scenario> {
    let mut kinds = vec![PARTITION, PAUSE, KILL, POWER_LOSS];
    kinds.retain(|kind| settings.may_inject(kind));

    let mut steps: Vec<Step> = Vec::new();
    let mut previous = None;
    for _ in 0..rng.random_range(2..=4) {
        let kind = *kinds.choose(rng)?;
        let role = if rng.random_bool(0.7) { Role::Leader } else { Role::Follower };
        let inject = Step::inject(kind, role);
        let heal = previous.replace(kind).map(Step::heal);
        let (first, last) = match heal {
            Some(heal) => (Some(inject), heal),
            None => (None, inject),
        };

        let until = if role == Role::Leader { Until::Failover } else { Until::Writes };
        steps.extend(first);
        match rng.random_range(0..10) {
            0..2 => steps.push(last.hold(long_hold.mul_f64(rng.random_range(0.1..0.5)))),
            2 => steps.push(last.until(until).hold(long_hold)),
            3..6 => steps.extend([last.until(until), Step::wait(Until::Read)]),
            _ => steps.push(last.until(until)),
        }
    }
    Some(Scenario::new(CHAIN, steps))
}

/// A node joins or leaves. If it is `disturbed`, a member is out meanwhile. The scenario ends when the change is complete.
pub(super) fn member_change(
    (change, node): &(Change, NodeName),
    is_disturbed: bool,
    settings: &ScenarioSettings,
    long_hold: Duration,
    rng: &mut ChaCha8Rng,
) -> Scenario {
    let mut steps = vec![Step::at(MEMBERSHIP.name, node).with(json!({ "change": change }))];
    let mut outages = vec![PARTITION, PAUSE, KILL, POWER_LOSS];
    outages.retain(|kind| settings.may_inject(kind) && is_disturbed && settings.allows_all_out());

    if let Some(outage) = outages.choose(rng) {
        let role = if rng.random_bool(0.5) { Role::Leader } else { Role::Follower };
        steps.extend([Step::inject(outage, role).hold(long_hold), Step::heal(outage)]);
    }
    Scenario::new(&change_name(*change), steps)
}

/// `membership-leave`.
pub(super) fn change_name(change: Change) -> String {
    format!("{}-{}", MEMBERSHIP.name, json!(change).as_str().unwrap_or_default())
}

/// Steps that inject and heal these faults at their planned times. Their kinds differ.
pub(super) fn episode(faults: &[FaultEntry]) -> Scenario {
    let mut timed = Vec::new();
    for fault in faults {
        timed.push((fault.due()[0], injection(fault)));
        timed.push((fault.due()[1], Step::heal(&fault.fault)));
    }
    timed.sort_by_key(|(at, _)| *at);

    // The end of the scenario is its last heal.
    let steps =
        timed.windows(2).map(|pair| pair[0].1.clone().hold(Duration::from_nanos(pair[1].0 - pair[0].0)));
    let kinds: Vec<_> = faults.iter().map(|fault| fault.fault.as_str()).collect();
    Scenario::new(&format!("random-{}", kinds.join("+")), steps.collect())
}

pub(super) fn injection(fault: &FaultEntry) -> Step {
    let mut detail = fault.detail.as_object().cloned().unwrap_or_default();
    let nodes = match detail.remove("role") {
        Some(_) => {
            detail.remove("pick");
            Some(Nodes::Role(Role::Leader))
        }
        None if fault.targets.is_empty() => None,
        None => Some(Nodes::Named(fault.targets.clone())),
    };
    Step { inject: Some(fault.fault.clone()), nodes, detail: detail.into(), ..Step::default() }
}
