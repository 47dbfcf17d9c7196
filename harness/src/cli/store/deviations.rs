//! `growler store --deviations`: the store behind a proxy that injects deviations at random.
//!
//! A *deviation* is a rare behaviour that DynamoDB's documentation allows, such as a short page or a stale read.

use anyhow::ensure;
use growler_store::node::Style;
use growler_workloads::internal::{Effect, Kind, Policy, Rule};

use crate::campaign::app::kinds;
use crate::terminal::say;

/// The proxy's policy: to inject the kinds of deviation in `names` at random, and print them. Fails for an unknown name, for the
/// quorum store, and for kinds that return stale data if `--data` was given (`has_data`).
pub(super) fn policy(names: &[String], seed: u64, style: Style, has_data: bool) -> anyhow::Result<Policy> {
    ensure!(style == Style::Leader, "--deviations needs the leader store");
    let effects = kinds(names)?.into_iter().flat_map(Kind::effects).collect();
    let policy = Policy::Random { effects, seed, announce };
    ensure!(
        !has_data || !policy.has(Effect::is_stale),
        "stale-read and index-lag need a store that starts empty: leave them out, or --data"
    );
    Ok(policy)
}

fn announce(rule: &Rule) {
    let Rule { effect, shape, .. } = rule;
    say(&format!(
        "{}: {} on {}. {}",
        effect.kind().name,
        shape.operation,
        shape.tables.join(", "),
        effect.sentence()
    ));
}
