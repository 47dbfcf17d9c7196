//! What a run is told beside its verdict where something was refuted: which sorts of answers are wrong, and what of it
//! was known before.
//!
//! Who tests a server that is wrong in one thing wants to know first that it is right in all the rest. And who allows
//! an anomaly wants to see how often it was allowed, so that one which grows does not go unseen.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::finding::Finding;
use growler_checker::internal::Report;
use growler_checker::verdict::{Facets, Validity};

use super::findings::total;
use crate::text::words::{count, join_and};

/// For a check of single items that refuted something: which sorts of answers are wrong by themselves, and which right.
pub(super) fn facets(check: &Report) -> Option<String> {
    let Facets { reads, conditions, images } = check.facets.filter(|_| check.valid == Validity::Invalid)?;
    let all = counted(check, "keys").unwrap_or_default();
    let mut told = Vec::new();
    for (how, answer) in
        [("wrong", Validity::Invalid), ("undecided", Validity::Unknown), ("right", Validity::Valid)]
    {
        let named = [("reads", reads), ("conditions", conditions), ("images", images)];
        let such: Vec<_> = named.into_iter().filter(|(_, share)| share.valid == answer).collect();
        if answer == Validity::Valid && !such.is_empty() {
            let names: Vec<&str> = such.iter().map(|&(name, _)| name).collect();
            let everywhere = if all == 1 { String::new() } else { format!(" on all {}", keys(all)) };
            told.push(format!("{} are {how}{everywhere}", join_and(&names, "and")));
        } else {
            told.extend(such.iter().map(|(name, share)| format!("{name} are {how} on {}", keys(share.keys))));
        }
    }
    Some(format!("checked separately: {}", told.join("; ")))
}

/// Where so many conditions held for each one that was refused, although some cannot have held, they are not looked at.
/// Of a healthy server's conditions a good part is refused; a few are, where only some kinds of writes ignore them.
const HELD_FOR_EACH_REFUSED: u64 = 20;

/// For a server that ignores conditions: that it does, since one finding after the other does not say so.
pub(super) fn ignores_conditions(check: &Report) -> Option<String> {
    let is_wrong = check.facets?.conditions.valid == Validity::Invalid;
    let (held, refused) = (counted(check, "conditions_held")?, counted(check, "conditions_refused")?);
    (is_wrong && held >= HELD_FOR_EACH_REFUSED * refused.max(1)).then(|| {
        let (held, all) = (count(held), count(held + refused));
        format!("this server seems to ignore ConditionExpression: {held} of {all} conditions passed")
    })
}

/// A number that a check tells beside its answer.
fn counted(check: &Report, name: &str) -> Option<u64> {
    check.stats.get(name)?.as_u64()
}

fn keys(number: u64) -> String {
    if number == 1 { "1 key".to_owned() } else { format!("{} keys", count(number)) }
}

/// How many findings of each name were no failure because they were allowed or expected.
pub(super) fn permitted(reports: &BTreeMap<String, Report>, permitted: &[&Finding]) -> Option<String> {
    let mut found: BTreeMap<&str, (usize, BTreeSet<_>)> = BTreeMap::new();
    for finding in permitted {
        let (listed, keys) = found.entry(finding.name()).or_default();
        *listed += 1;
        keys.extend(&finding.anomaly.key);
    }
    let describe = |(name, (listed, on)): (&str, (usize, BTreeSet<_>))| {
        let total = total(name, listed, reports.values().map(|report| &report.stats));
        let least = if (listed as u64) < total { "at least " } else { "" };
        let on = if on.is_empty() { String::new() } else { format!(" on {least}{}", keys(on.len() as u64)) };
        format!("{} {name}{on}", count(total))
    };
    let all: Vec<String> = found.into_iter().map(describe).collect();
    (!all.is_empty()).then(|| format!("allowed or expected: {}", join_and(&all, "and")))
}

/// Where most of what was read, or written, was set aside for what is allowed: what is left says little of the rest.
pub(super) fn too_little_left(check: &Report) -> Vec<String> {
    let short =
        [("reads", "reads_left"), ("writes", "writes_left")].into_iter().filter_map(|(name, left)| {
            let (all, left) = (counted(check, name)?, counted(check, left)?);
            let (all_told, left_told) = (count(all), count(left));
            (left * 2 < all).then(|| {
                format!(
                    "only {left_told} of {all_told} {name} remain to be checked beside the allowed anomalies"
                )
            })
        });
    short.collect()
}
