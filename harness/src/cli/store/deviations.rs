//! `growler store --deviations`: the store behind a proxy that injects deviations at random.
//!
//! A *deviation* is a rare behaviour that DynamoDB's documentation allows, such as a short page or a stale read.

use anyhow::ensure;
use growler_store::node::Style;
use growler_workloads::deviation::{Effect, Kind, Policy, Rule};

use crate::campaign::app::kinds;
use crate::terminal::say;

/// The proxy's policy: to inject the kinds of deviation in `names` at random, and print them. Fails for an unknown name, for the
/// quorum store, and for a named kind that returns stale data if `--data` was given (`has_data`). `default` and `all` then leave
/// those out.
pub(super) fn policy(names: &[String], seed: u64, style: Style, has_data: bool) -> anyhow::Result<Policy> {
    ensure!(style == Style::Leader, "--deviations needs the leader store");
    let (left_out, kept): (Vec<_>, Vec<_>) =
        kinds(names)?.into_iter().partition(|kind| has_data && kind.effects().any(Effect::is_stale));
    for Kind { name, .. } in left_out {
        ensure!(
            !names.iter().any(|given| given == name),
            "{name} needs a store that starts empty: leave it out, or --data"
        );
        say(&format!("{name} is left out, because it needs a store without --data"));
    }

    Ok(Policy::Random { effects: kept.into_iter().flat_map(Kind::effects).collect(), seed, announce })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_with_data_has_no_stale_reads() {
        for (name, has_data, is_stale) in [
            ("default", false, Some(true)),
            ("default", true, Some(false)),
            ("all", true, Some(false)),
            ("index-lag", true, None),
        ] {
            let policy = policy(&[name.to_owned()], 1, Style::Leader, has_data).ok();
            assert_eq!(policy.map(|policy| policy.has(Effect::is_stale)), is_stale, "{name}");
        }
    }
}
