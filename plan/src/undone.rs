//! What a disk lost, as a fault records it in its evidence.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::entry::FaultEntry;
use crate::nodes::NodeName;
use crate::site::{DiskCall, Site, masked};

/// The most changes that are listed for one node, and for one site.
const LISTED_MAX: usize = 20;
const LISTED_PER_SITE: usize = 3;

/// The changes that one disk lost at one time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Undone {
    /// The file systems that would have lost the same. Empty if only a failed sync lost it.
    pub file_systems: Vec<String>,
    /// Those of failed syncs come first, and then those of the sites with the fewest lost calls.
    pub changes: Vec<UndoneChange>,
    /// How many more there were.
    pub omitted: u64,
}

/// The lost calls of one kind on one path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoneChange {
    pub call: DiskCall,
    /// Relative to the data directory. For a rename, the new name.
    pub path: String,
    /// The path of its site, with `*` for numbers and random parts.
    #[serde(default)]
    pub site: String,
    /// The old name of a rename.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The lost bytes of writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// Whether a sync of the file had failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sync_failed: bool,
    /// How many calls it stands for. It only ranks the changes, and is not stored.
    #[serde(skip)]
    pub calls: u64,
}

impl FaultEntry {
    /// What each node's disk lost through this fault. Empty if the evidence is missing or malformed.
    #[must_use]
    pub fn losses(&self) -> BTreeMap<NodeName, Undone> {
        Deserialize::deserialize(&self.evidence["undone"]).unwrap_or_default()
    }
}

impl UndoneChange {
    pub fn new(call: DiskCall, path: &str) -> Self {
        let site = Site::new(call, path).path;
        Self { call, path: masked(path), site, from: None, bytes: None, sync_failed: false, calls: 1 }
    }
}

impl Undone {
    /// Keeps the rarest changes. A busy log loses writes in every power loss, and seldom explains a failure.
    pub fn new(file_systems: Vec<String>, changes: Vec<UndoneChange>) -> Self {
        let mut by_site: BTreeMap<_, Vec<UndoneChange>> = BTreeMap::new();
        for change in merged(changes) {
            by_site.entry((change.sync_failed, change.call, change.site.clone())).or_default().push(change);
        }
        let mut sites = Vec::from_iter(by_site.into_values());
        sites.sort_by_key(|changes| {
            (!changes[0].sync_failed, changes.iter().map(|change| change.calls).sum::<u64>())
        });

        let count: usize = sites.iter().map(Vec::len).sum();
        let listed = sites.into_iter().flat_map(|changes| changes.into_iter().take(LISTED_PER_SITE));
        let changes = Vec::from_iter(listed.take(LISTED_MAX));
        Self { file_systems, omitted: (count - changes.len()) as u64, changes }
    }
}

/// One change for each kind of call and path.
fn merged(changes: Vec<UndoneChange>) -> impl Iterator<Item = UndoneChange> {
    let mut by_path: BTreeMap<_, UndoneChange> = BTreeMap::new();
    for change in changes {
        let add = |known: &mut UndoneChange| {
            known.calls += change.calls;
            known.bytes = known.bytes.zip(change.bytes).map(|(earlier, more)| earlier + more);
        };
        by_path.entry((change.call, change.path.clone())).and_modify(add).or_insert(change);
    }
    by_path.into_values()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rare_change_comes_first_and_a_busy_site_does_not_fill_the_list() {
        let unlinks = (0..50).map(|number| UndoneChange::new(DiskCall::Unlink, &format!("log.{number}")));
        let rare = ["nodes.conf"; 2].map(|path| UndoneChange::new(DiskCall::Write, path));
        let undone = Undone::new(Vec::new(), unlinks.chain(rare).collect());

        let paths = Vec::from_iter(undone.changes.iter().map(|change| change.path.as_str()));
        assert_eq!(paths, ["nodes.conf", "log.0", "log.1", "log.10"]);
        assert_eq!(undone.omitted, 47);
    }
}
