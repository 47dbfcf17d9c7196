//! Finds the shards to merge, and checks that they form one complete suite.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use growler_results::files::directory::ResultDirectory;
use growler_results::files::suite::{Shard, SuiteFile, SuiteFolder};
use growler_results::verdict::Verdict;

use crate::campaign::suite::record;
use crate::terminal::warn;

pub(super) struct StoredShard {
    pub(super) folder: SuiteFolder,
    pub(super) suite: SuiteFile,
    pub(super) shard: Shard,
}

/// The shards at or below these directories: at least one, all of one suite, by number and then oldest first.
pub(super) fn find(roots: &[PathBuf]) -> anyhow::Result<Vec<StoredShard>> {
    let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
    for root in roots {
        let mut has_shard = false;
        for path in suites_below(root)? {
            let folder = SuiteFolder::at(&path);
            let Some(suite) = folder.read()? else { continue };
            let Some(shard) = suite.shard else { continue };
            record::check(&suite).with_context(|| format!("{} was edited", folder.suite_json().display()))?;
            has_shard = true;
            if seen.insert(path.canonicalize()?) {
                all.push(StoredShard { folder, suite, shard });
            }
        }
        if !has_shard {
            warn(&format!("growler: warning: there is no shard at or below {}", root.display()));
        }
    }
    all.sort_by_cached_key(|found| (found.shard.index, found.suite.started.clone()));
    let Some(first) = all.first() else {
        bail!("every shard is missing: pass the directories that `growler suite --shard I/N` wrote")
    };
    for other in &all {
        if let Some(difference) = record::difference(&first.suite, &other.suite) {
            let (one, other) = (first.folder.path().display(), other.folder.path().display());
            bail!("{one} and {other} are shards of different suites: {difference}");
        }
    }
    let version = first.suite.versions.get("growler").map_or("unknown", String::as_str);
    ensure!(
        version == env!("CARGO_PKG_VERSION"),
        "{} is from another version of growler ({version}); merge with that version, or run the shards again",
        first.folder.path().display()
    );
    Ok(all)
}

/// The directories with a `suite.json`. A link counts if it points at one, and is not searched, so nothing can loop.
fn suites_below(root: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let root = ResultDirectory::suite(root).unwrap_or_else(|| root.to_owned());
    let (mut found, mut pending) = (Vec::new(), vec![root.clone()]);
    while let Some(path) = pending.pop() {
        if path.join("suite.json").symlink_metadata().is_ok() {
            found.push(path);
        } else if path.is_dir() && (path == root || !path.is_symlink()) && !path.ends_with("lost+found") {
            // A directory that cannot be listed may hold a failed shard.
            let entries = path.read_dir().and_then(|list| list.map(|entry| Ok(entry?.path())).collect());
            let entries: Vec<PathBuf> = entries.with_context(|| format!("cannot list {}", path.display()))?;
            pending.extend(entries);
        }
    }
    found.sort_by_cached_key(|path| (path.ends_with("latest"), path.clone()));
    Ok(found)
}

/// What keeps these shards from being a whole suite, as sentences that name them.
pub(super) fn problems(all: &[StoredShard], count: u32) -> Vec<String> {
    let mut copies: BTreeMap<u32, Vec<&StoredShard>> = BTreeMap::new();
    all.iter().for_each(|found| copies.entry(found.shard.index).or_default().push(found));
    let missing = (1..=count).filter(|index| !copies.contains_key(index));
    let missing: Vec<String> = missing.map(|index| Shard { index, count }.to_string()).collect();
    let mut problems = match missing.as_slice() {
        [] => Vec::new(),
        [one] => vec![format!("shard {one} is missing")],
        several => vec![format!("shards {} are missing", several.join(", "))],
    };
    for copies in copies.values().filter(|copies| !is_newest_finished(copies)) {
        problems.extend(copies.last().map(|found| {
            let (shard, path) = (found.shard, found.folder.path().display());
            format!("shard {shard} is unfinished ({path}): continue it with `growler suite --resume`")
        }));
    }
    for found in all {
        if let Some(why) = found.own_failure() {
            problems.push(format!("shard {} failed: {why}", found.shard));
        }
    }
    problems.dedup();
    problems
}

/// Whether the last start of a shard has finished in one of its `copies`, which are oldest first. An earlier start may have
/// tested another revision of the system, so its passes cannot stand in.
fn is_newest_finished(copies: &[&StoredShard]) -> bool {
    let newest = copies.last().map(|found| &found.suite.started);
    copies.iter().any(|found| Some(&found.suite.started) == newest && found.is_finished())
}

impl StoredShard {
    fn is_finished(&self) -> bool {
        self.suite.verdict.is_some() && record::has_all_results(&self.suite)
    }

    /// Why it failed although its runs passed, as on a full disk.
    fn own_failure(&self) -> Option<&str> {
        let mut runs = self.suite.rows.iter().flat_map(|row| &row.runs);
        let verdict = self.suite.verdict.filter(|verdict| *verdict != Verdict::Pass)?;
        let why = self.suite.reasons.last().map_or(verdict.name(), String::as_str);
        runs.all(|run| run.counts_as == Some(Verdict::Pass)).then_some(why)
    }
}
