//! Describes the file changes that power losses and failed syncs undid on the nodes, as the faults' evidence records them.

use std::collections::{BTreeMap, BTreeSet};

use growler_plan::FaultEntry;
use growler_plan::site::DiskCall;
use growler_plan::undone::{Undone, UndoneChange};

use crate::text::words::{counted, displayed, grouped, join_and, seconds};

const PATH_CHARS_MAX: usize = 120;

/// A change, and the node that lost it.
type Lost<'a> = (&'a str, &'a UndoneChange);

/// For each kind of file change, the number of a run's faults that lost one. A kind is a system call and a path without its
/// numbers and random parts. Rare changes are shown first, because what every power loss undoes seldom explains a failure.
#[derive(Debug)]
pub(crate) struct Rarity(BTreeMap<(DiskCall, String), usize>);

impl Rarity {
    pub(crate) fn among<'a>(faults: impl Iterator<Item = &'a FaultEntry>) -> Self {
        let mut counts = BTreeMap::new();
        for fault in faults {
            let changes = fault.losses().into_values().flat_map(|loss| loss.changes);
            for site in BTreeSet::from_iter(changes.map(|change| (change.call, change.site))) {
                *counts.entry(site).or_default() += 1;
            }
        }
        Self(counts)
    }

    /// The number of faults that lost this kind of change. A failed sync counts as 0, so that it ranks before all others.
    fn count(&self, change: &UndoneChange) -> usize {
        if change.sync_failed {
            return 0;
        }
        self.0.get(&(change.call, change.site.clone())).copied().unwrap_or(0)
    }

    /// A sentence for each of `faults` that lost anything on `node`, or on any node if that is `None`. Each names at most
    /// `named_max` changes. The rarest come first, in each sentence and among the sentences.
    pub(crate) fn sentences(
        &self,
        faults: &[&FaultEntry],
        node: Option<&str>,
        named_max: usize,
    ) -> Vec<String> {
        let mut sentences =
            Vec::from_iter(faults.iter().filter_map(|fault| self.sentence(fault, node, named_max)));
        sentences.sort_by_key(|(count, _)| *count);
        sentences.into_iter().map(|(_, sentence)| sentence).collect()
    }

    /// Describes up to `named_max` changes that `fault` undid on `node`, or on any node: `the power-loss at 3.000 s undid, as XFS
    /// could: the unlink of a on n1; …`. Also returns, for sorting, how many faults lost the first change that it names. `None`
    /// if it undid nothing there.
    fn sentence(&self, fault: &FaultEntry, node: Option<&str>, named_max: usize) -> Option<(usize, String)> {
        let mut losses = fault.losses();
        losses.retain(|name, _| node.is_none_or(|node| node == name));
        let by_node = losses
            .iter()
            .flat_map(|(node, loss)| loss.changes.iter().map(move |change| (node.as_str(), change)));
        // The sort is stable, and each node's list begins with what it changed least often.
        let mut alike = grouped(by_node.map(|(node, change)| ((&change.call, &change.path), (node, change))));
        // The creation of a temporary file goes last, because its rename already implies it.
        let renamed = BTreeSet::from_iter(alike.iter().filter_map(|(_, lost)| lost[0].1.from.as_ref()));
        let is_temporary =
            |change: &UndoneChange| change.call == DiskCall::Create && renamed.contains(&change.path);
        alike.sort_by_key(|(_, lost)| (is_temporary(lost[0].1), self.count(lost[0].1)));
        let rarest = self.count(alike.first()?.1[0].1);

        let mut parts = Vec::from_iter(alike.iter().take(named_max).map(|(_, lost)| describe(lost)));
        let unnamed = (alike.len() - parts.len()) as u64;
        let more = losses.values().fold(unnamed, |sum, loss| sum.saturating_add(loss.omitted));
        parts.extend((more > 0).then(|| format!("and {more} more")));

        let (start, _) = fault.actual?;
        let kind = displayed(&fault.fault, PATH_CHARS_MAX);
        Some((
            rarest,
            format!("the {kind} at {} undid{}: {}", seconds(start), imitated(&losses), parts.join("; ")),
        ))
    }
}

/// A clause that names the file systems on which all these losses are possible: `, as ext4 or XFS could`. Empty if there is none.
fn imitated(losses: &BTreeMap<String, Undone>) -> String {
    let first = losses.values().take(1).flat_map(|loss| &loss.file_systems);
    let common =
        Vec::from_iter(first.filter(|name| losses.values().all(|loss| loss.file_systems.contains(name))));
    if common.is_empty() {
        return String::new();
    }
    format!(", as {} could", displayed(&join_and(&common, "or"), PATH_CHARS_MAX))
}

/// Describes one lost change and names the nodes that lost it. `lost` has an entry for each node, and must not be empty.
fn describe(lost: &[Lost<'_>]) -> String {
    let (_, change) = lost[0];
    let path = displayed(&change.path, PATH_CHARS_MAX);
    let what = match (change.call, &change.from) {
        (DiskCall::Write, _) => {
            let most = lost.iter().map(|(_, change)| change.bytes.unwrap_or(0)).max().unwrap_or(0);
            let bound =
                if lost.iter().all(|(_, change)| change.bytes.unwrap_or(0) == most) { "" } else { "up to " };
            format!("{bound}{} of {path}", counted(most, "byte"))
        }
        (DiskCall::Rename, Some(from)) => {
            format!("the rename of {} to {path}", displayed(from, PATH_CHARS_MAX))
        }
        (DiskCall::Create, _) => format!("the creation of {path}"),
        (DiskCall::Truncate, _) => format!("a change of the size of {path}"),
        (call, _) => format!("the {call} of {path}"),
    };
    let nodes = Vec::from_iter(lost.iter().map(|(node, _)| *node));
    let cause =
        if lost.iter().any(|(_, change)| change.sync_failed) { ", whose sync had failed" } else { "" };
    format!("{what} on {}{cause}", displayed(&nodes.join(", "), PATH_CHARS_MAX))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn power_loss(second: u64, undone: &Value) -> FaultEntry {
        let actual = [second * 1_000_000_000; 2];
        serde_json::from_value(
            json!({"fault": "power-loss", "actual": actual, "evidence": {"undone": undone}}),
        )
        .unwrap()
    }

    #[test]
    fn the_change_that_the_fewest_power_losses_took_is_named_first() {
        let log = |bytes| json!({"call": "write", "path": "log.1", "site": "log.*", "bytes": bytes});
        let rename = json!({"call": "rename", "path": "nodes.conf", "site": "nodes.conf", "from": "tmp"});
        let create = json!({"call": "create", "path": "tmp", "site": "tmp"});
        let usual = power_loss(1, &json!({"n1": {"file_systems": ["XFS", "ext4"], "changes": [log(1)]}}));
        let rare = power_loss(
            2,
            &json!({
                "n1": {"file_systems": ["XFS", "btrfs"], "changes": [create, log(9), rename]},
                "n2": {"file_systems": ["btrfs"], "changes": [log(7)], "omitted": 2},
            }),
        );
        let faults = [&usual, &rare];
        let rarity = Rarity::among(faults.into_iter());

        assert_eq!(
            rarity.sentences(&faults, None, 2),
            [
                "the power-loss at 2.000 s undid, as btrfs could: the rename of tmp to nodes.conf on n1; up to 9 bytes of log.1 on n1, n2; and 3 more",
                "the power-loss at 1.000 s undid, as XFS or ext4 could: 1 byte of log.1 on n1",
            ]
        );
        assert_eq!(
            rarity.sentences(&faults, Some("n2"), 3),
            ["the power-loss at 2.000 s undid, as btrfs could: 7 bytes of log.1 on n2; and 2 more"]
        );
    }
}
