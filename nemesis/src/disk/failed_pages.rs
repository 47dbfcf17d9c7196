//! The pages whose writeback has failed.
//!
//! Linux reports the failure once to each open descriptor, and marks the pages clean. They stay readable, but no later sync writes them. So the
//! disk keeps their earlier content, until the program changes any byte of such a page and that change becomes durable.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::Range;

use super::backing::{BLOCK, Backing};
use super::undo::Change;

/// The most pages that are remembered: 32 MiB. Beyond that, a failed sync loses nothing.
const PAGES_MAX: usize = 8192;

/// What the disk holds of each such page, by inode and page number.
#[derive(Debug, Default)]
pub(super) struct FailedPages(BTreeMap<(u64, u64), Vec<u8>>);

fn pages_of(bytes: Range<u64>) -> Range<u64> {
    if bytes.is_empty() { 0..0 } else { bytes.start / BLOCK..bytes.end.div_ceil(BLOCK) }
}

impl FailedPages {
    /// Fails the writeback of a file's unsynced writes. `len` is its size.
    pub(super) fn add(
        &mut self,
        backing: &mut Backing,
        (id, len): (u64, u64),
        changes: &mut VecDeque<Change>,
    ) -> io::Result<()> {
        let writes = changes.iter().filter(|change| change.is_dirty_write());
        let pages = writes.flat_map(|change| pages_of(change.bytes()));
        let mut new = BTreeMap::new();
        for page in pages.filter(|page| page * BLOCK < len && !self.0.contains_key(&(id, *page))) {
            if self.0.len() + new.len() >= PAGES_MAX {
                return Ok(());
            }
            new.insert(page, Vec::new());
        }

        for (page, content) in &mut new {
            *content = backing.read(id, page * BLOCK, len.min((page + 1) * BLOCK))?;
            content.resize(BLOCK as usize, 0);
        }
        for change in changes.iter().rev() {
            new.range_mut(pages_of(change.bytes()))
                .for_each(|(page, content)| revert(change, *page, content));
        }
        let new_pages = BTreeSet::from_iter(new.keys().copied());
        self.0.extend(new.into_iter().map(|(page, content)| ((id, page), content)));

        // A truncation or a hole does not depend on the writeback. An earlier failure has accounted for those before it.
        for change in changes.iter().filter(|change| change.is_metadata()) {
            let Range { start, end } = pages_of(change.bytes());
            let pages = self.0.range_mut((id, start)..(id, end));
            for ((_, page), content) in
                pages.filter(|((_, page), _)| !change.has_failed || new_pages.contains(page))
            {
                content[within(change.bytes(), *page)].fill(0);
            }
        }
        changes.iter_mut().for_each(|change| change.has_failed = true);
        Ok(())
    }

    /// Forgets the pages that a change has written again, once it is durable.
    pub(super) fn rewrite(&mut self, id: u64, change: &Change) {
        if !change.has_failed {
            self.keys(id, pages_of(change.bytes())).iter().for_each(|key| _ = self.0.remove(key));
        }
    }

    pub(super) fn forget_file(&mut self, id: u64) {
        self.keys(id, 0..u64::MAX).iter().for_each(|key| _ = self.0.remove(key));
    }

    pub(super) fn files(&self) -> BTreeSet<u64> {
        self.0.keys().map(|(id, _)| *id).collect()
    }

    fn keys(&self, id: u64, pages: Range<u64>) -> Vec<(u64, u64)> {
        self.0.range((id, pages.start)..(id, pages.end)).map(|(key, _)| *key).collect()
    }

    /// Replaces a file's pages by what the disk holds, apart from those that the `unsynced` changes have made dirty again.
    /// Returns the number of bytes that differed.
    pub(super) fn discard<'c>(
        &mut self,
        backing: &mut Backing,
        (id, len): (u64, u64),
        unsynced: impl Iterator<Item = &'c Change>,
    ) -> io::Result<u64> {
        let rewrites = unsynced.filter(|change| !change.has_failed);
        let dirty = BTreeSet::from_iter(rewrites.flat_map(|change| self.keys(id, pages_of(change.bytes()))));

        let mut lost = 0;
        for key in self.keys(id, 0..u64::MAX).into_iter().filter(|key| !dirty.contains(key)) {
            let on_disk = self.0.remove(&key).unwrap_or_default();
            let start = key.1 * BLOCK;
            let cached = backing.read(id, start, len.min(start + BLOCK))?;
            lost += cached.iter().zip(&on_disk).filter(|(cached, stored)| cached != stored).count() as u64;
            backing.write(id, start, &on_disk[..cached.len()])?;
        }
        Ok(lost)
    }
}

/// The part of a file's bytes that lies in this page, relative to the page.
fn within(bytes: Range<u64>, page: u64) -> Range<usize> {
    let position = |offset: u64| offset.saturating_sub(page * BLOCK).min(BLOCK) as usize;
    position(bytes.start)..position(bytes.end)
}

/// Undoes a change in the content of one page.
fn revert(change: &Change, page: u64, content: &mut [u8]) {
    content[within(change.bytes(), page)].fill(0);

    let old = within(change.offset..change.offset + change.old.len() as u64, page);
    if !old.is_empty() {
        let skipped = (page * BLOCK).saturating_sub(change.offset) as usize;
        content[old.clone()].copy_from_slice(&change.old[skipped..skipped + old.len()]);
    }
}
