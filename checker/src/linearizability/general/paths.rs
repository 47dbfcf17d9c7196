//! The path to each configuration: the jobs that took effect, as linked lists in an arena.
//!
//! A configuration holds its last link, and each link points to the previous one, so paths share prefixes. The arena is
//! compacted when it has doubled since the last collection. Live paths soon share most of their prefix, so about one link
//! per operation remains.

use super::JobId;
use super::configuration::{self, Link};

/// The empty path.
pub(super) const START: Link = u32::MAX;

/// Fewer links than this are not worth a collection.
const FEW: usize = 1 << 16;

#[derive(Debug, Default)]
pub(super) struct PathArena {
    /// The job, and the link before.
    links: Vec<(JobId, Link)>,
    /// How many there were after the last collection.
    kept: usize,
}

impl PathArena {
    pub(super) fn extend(&mut self, path: Link, job: JobId) -> Link {
        let link = Link::try_from(self.links.len()).unwrap_or(START);
        self.links.push((job, path));
        link
    }

    /// The jobs of a path, in order.
    pub(super) fn order(&self, mut path: Link) -> Vec<JobId> {
        let mut order = Vec::new();
        while let Some(&(job, before)) = self.links.get(path as usize) {
            order.push(job);
            path = before;
        }
        order.reverse();
        order
    }

    /// Keeps only the paths of these rows, given by their first words, and renumbers them. Does nothing while the arena
    /// is small.
    pub(super) fn collect<'r>(&mut self, heads: impl Iterator<Item = &'r mut u64>) {
        if self.links.len() < FEW.max(2 * self.kept) {
            return;
        }
        let heads: Vec<&mut u64> = heads.collect();
        let mut moved = vec![START; self.links.len()];
        for head in &heads {
            let mut at = configuration::path(&[**head]);
            while at != START && moved[at as usize] == START {
                // Marked; the number comes below.
                moved[at as usize] = 0;
                at = self.links[at as usize].1;
            }
        }
        // A link is younger than the one before it, so that one has its number already.
        let mut kept = 0;
        for at in 0..self.links.len() {
            if moved[at] == START {
                continue;
            }
            let (job, before) = self.links[at];
            let before = if before == START { START } else { moved[before as usize] };
            self.links[kept] = (job, before);
            moved[at] = Link::try_from(kept).unwrap_or(START);
            kept += 1;
        }
        self.links.truncate(kept);
        self.kept = kept;
        for head in heads {
            let path = configuration::path(&[*head]);
            if path != START {
                *head = configuration::head(configuration::state(&[*head]), moved[path as usize]);
            }
        }
    }

    /// The memory of all links, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        (self.links.len() * size_of::<(JobId, Link)>()) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::collections::ids::Id;

    #[test]
    fn a_collection_keeps_the_live_ways_and_nothing_else() {
        let mut paths = PathArena::default();
        let mut common = START;
        for job in 0..10 {
            common = paths.extend(common, JobId::new(job));
        }
        let left = paths.extend(common, JobId::new(11));
        for dead in 0..131_072 {
            paths.extend(common, JobId::new(dead));
        }
        let mut right = paths.extend(common, JobId::new(12));
        right = paths.extend(right, JobId::new(13));
        let mut heads =
            [configuration::head(5, left), configuration::head(6, right), configuration::head(7, START)];
        paths.collect(heads.iter_mut());
        let with = |rest: &[usize]| (0..10).chain(rest.iter().copied()).map(JobId::new).collect::<Vec<_>>();
        assert_eq!(paths.order(configuration::path(&heads[..1])), with(&[11]));
        assert_eq!(paths.order(configuration::path(&heads[1..])), with(&[12, 13]));
        assert!(paths.order(configuration::path(&heads[2..])).is_empty());
        assert_eq!(paths.links.len(), 13);
    }
}
