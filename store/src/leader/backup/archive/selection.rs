//! Which files a restore needs, and which of their changes it keeps.

use std::collections::HashSet;

use super::manifest::{Change, Header, Manifest, part_name, segment_name};
use super::{Archive, ArchiveError};
use crate::bugs::{Bug, Bugs};
use crate::item::Item;
use crate::item::archiving::{Selection, Snapshot};

/// The state to restore.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Point {
    /// That at the first cut, for a backup.
    First,
    /// That at a time no later than the manifest's `latest_ms`.
    At(u64),
    /// That at the last cut.
    Latest,
}

/// Selects the files, and checks every one. None if the series has no data for that point.
pub(crate) async fn select(
    archive: &Archive,
    manifest: &Manifest,
    point: Point,
) -> Result<Option<Selection>, ArchiveError> {
    let mut snapshots = manifest.snapshots.iter().rev();
    let snapshot = snapshots.find(|snapshot| !matches!(point, Point::At(at_ms) if snapshot.since_ms > at_ms));
    let Some(snapshot) = snapshot.cloned() else { return Ok(None) };
    let series = manifest.series.clone();
    for part in 0..snapshot.files {
        archive.verify(part_name(&series, &snapshot, part)).await?;
    }
    let at_ms = match point {
        Point::First => 0,
        Point::At(at_ms) => at_ms,
        Point::Latest => u64::MAX,
    };
    let Some((window, end)) = bounds(archive, manifest, &snapshot, at_ms).await? else { return Ok(None) };
    Ok(Some(Selection { series, snapshot, window, end, at_ms }))
}

/// The times around `at_ms` that the series lacks: the last that it has before them, and the first after them if there is one.
pub(crate) async fn gap_around(archive: &Archive, manifest: &Manifest, at_ms: u64) -> (u64, Option<u64>) {
    let before = manifest.snapshots.iter().rfind(|snapshot| snapshot.since_ms <= at_ms);
    let mut from = before.map_or(manifest.created_ms, |snapshot| snapshot.since_ms);
    for number in before.map_or(manifest.next, |snapshot| snapshot.first)..manifest.next {
        match archive.read::<Header>(segment_name(&manifest.series, number)).await {
            Ok(header) if !header.is_gap => from = header.covers_ms,
            _ => break,
        }
    }
    (from, manifest.snapshots.iter().map(|snapshot| snapshot.since_ms).find(|since| *since > at_ms))
}

/// The first segment that is not applied whole, and the first that is not needed.
async fn bounds(
    archive: &Archive,
    manifest: &Manifest,
    snapshot: &Snapshot,
    at_ms: u64,
) -> Result<Option<(u64, u64)>, ArchiveError> {
    let next_snapshot =
        manifest.snapshots.iter().find(|later| later.first > snapshot.first).map(|later| later.first);
    let (mut headers, mut obstacle) = (Vec::new(), None);
    for number in snapshot.first..manifest.next {
        match archive.read::<Header>(segment_name(&manifest.series, number)).await {
            Ok(header) if header.is_gap => break,
            Ok(header) => headers.push(header),
            Err(error) => {
                obstacle = Some(error);
                break;
            }
        }
        if next_snapshot.is_some_and(|first| number >= first)
            && headers.last().is_some_and(|last| last.covers_ms >= at_ms)
        {
            break;
        }
    }
    let whole = division(&headers, at_ms);
    let (window, available) = (snapshot.first + whole as u64, snapshot.first + headers.len() as u64);
    let covering = headers.iter().skip(whole.saturating_sub(1)).position(|header| header.covers_ms >= at_ms);
    let end =
        covering.map_or(manifest.next, |found| snapshot.first + (whole.saturating_sub(1) + found + 1) as u64);
    let end = end.max(snapshot.ready + 1);
    if end <= available { Ok(Some((window, end))) } else { obstacle.map_or(Ok(None), Err) }
}

/// How many segments precede a time. If a clock was wrong for a while, this contradicts the fewest of them.
fn division(headers: &[Header], at_ms: u64) -> usize {
    let (mut best, mut score) = ((0, 0), 0_i64);
    for (count, header) in (1..).zip(headers) {
        score += if header.ends_ms <= at_ms { 1 } else { -1 };
        best = best.max((score, count));
    }
    best.1
}

/// Turns the segments around the time of a restore into writes.
///
/// A change is dropped if it was requested later, follows a dropped change of its item, or shares a transaction with a dropped
/// change. The snapshot may have a dropped change already, so the item is set to what that change replaced.
pub(crate) struct Window {
    at_ms: u64,
    /// The items with a dropped change.
    frozen: HashSet<Vec<u8>>,
    bugs: Bugs,
}

impl Window {
    pub(crate) fn new(at_ms: u64, bugs: Bugs) -> Self {
        Self { at_ms, frozen: HashSet::new(), bugs }
    }

    fn is_late(&self, change: &Change) -> bool {
        let lag = match change.key.first() {
            Some(hash) if self.bugs.has(Bug::RestoreTearsTransaction) => u64::from(*hash / 86) * 40,
            _ => 0,
        };
        self.bugs.has(Bug::RestoreMissesTail) || change.at_ms + lag > self.at_ms
    }

    /// The writes for the next segment.
    pub(crate) fn writes(&mut self, changes: Vec<Change>) -> Vec<(Vec<u8>, Option<Item>)> {
        let (mut dropped, mut known) = (HashSet::new(), None);
        while known != Some(dropped.len()) && !self.bugs.has(Bug::RestoreTearsTransaction) {
            known = Some(dropped.len());
            let mut frozen = HashSet::new();
            for change in &changes {
                if self.is_late(change)
                    || self.frozen.contains(&change.key)
                    || frozen.contains(&change.key)
                    || change.transaction.is_some_and(|id| dropped.contains(&id))
                {
                    frozen.insert(&change.key);
                    dropped.extend(change.transaction);
                }
            }
        }
        let mut writes = Vec::new();
        for change in changes {
            if self.frozen.contains(&change.key) {
                continue;
            }
            if self.is_late(&change) || change.transaction.is_some_and(|id| dropped.contains(&id)) {
                self.frozen.insert(change.key.clone());
                writes.push((change.key, change.old));
            } else {
                writes.push((change.key, change.new));
            }
        }
        writes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::AttributeValue;

    fn value(text: &str) -> Option<Item> {
        Some(Item::from([(String::from("v"), AttributeValue::S(text.to_owned()))]))
    }

    #[test]
    fn a_transaction_is_dropped_whole_if_one_of_its_items_has_a_later_change_before_it() {
        let change = |key, at_ms, transaction, old, new| Change {
            key: vec![key],
            at_ms,
            transaction,
            old: value(old),
            new: value(new),
        };
        let changes = vec![
            change(1, 5, Some(7), "a0", "a1"),
            change(1, 6, None, "a1", "a2"),
            change(2, 20, None, "b0", "b1"),
            change(2, 5, Some(7), "b1", "b2"),
            change(3, 10, None, "c0", "c1"),
        ];
        let writes = Window::new(10, Bugs::NONE).writes(changes);
        assert_eq!(writes, [(vec![1], value("a0")), (vec![2], value("b0")), (vec![3], value("c1"))]);
    }

    #[test]
    fn a_clock_that_was_wrong_for_a_while_does_not_move_other_times() {
        let divide = |ends: &[u64], at_ms| {
            let header = |ends_ms: &u64| Header { covers_ms: *ends_ms, ends_ms: *ends_ms, is_gap: false };
            division(&ends.iter().map(header).collect::<Vec<_>>(), at_ms)
        };
        assert_eq!([5, 10, 25, 99].map(|at_ms| divide(&[10, 20, 30], at_ms)), [0, 1, 2, 3]);
        assert_eq!(divide(&[10, 9000, 30, 40, 50], 45), 4);
        assert_eq!(divide(&[10, 20, 30, 40, 1, 60], 25), 2);
    }
}
