//! The path to each *configuration* (a state of the linearizability search): the *jobs* (operations) that took effect, as
//! linked lists in an arena.
//!
//! A configuration holds its last link, and each link points to the previous one, so paths share prefixes. The arena is
//! compacted when it has doubled since the last collection. Live paths soon share most of their prefix, so about one link
//! per operation remains.

use super::configuration::Link;

/// The empty path.
pub(super) const START: Link = u32::MAX;

/// The minimum number of links at which the arena is compacted.
const FEW: usize = 1 << 16;

#[derive(Debug)]
pub(super) struct PathArena<T> {
    /// The job, and the link before.
    links: Vec<(T, Link)>,
    /// The number of links after the last collection.
    kept: usize,
}

impl<T: Copy> PathArena<T> {
    pub(super) fn new() -> Self {
        Self { links: Vec::new(), kept: 0 }
    }

    pub(super) fn extend(&mut self, path: Link, job: T) -> Link {
        let link = Link::try_from(self.links.len()).unwrap_or(START);
        self.links.push((job, path));
        link
    }

    /// The jobs of a path, in order.
    pub(super) fn order(&self, mut path: Link) -> Vec<T> {
        let mut order = Vec::new();
        while let Some(&(job, before)) = self.links.get(path as usize) {
            order.push(job);
            path = before;
        }
        order.reverse();
        order
    }

    /// Whether the arena should be compacted: it has at least `FEW` links, and has doubled since the last collection.
    pub(super) fn is_due(&self) -> bool {
        self.links.len() >= FEW.max(2 * self.kept)
    }

    /// Discards the links that none of `paths` uses, and updates `paths` to the new link numbers.
    pub(super) fn collect(&mut self, mut paths: Vec<&mut Link>) {
        let mut moved = vec![START; self.links.len()];
        for path in &paths {
            let mut at = **path;
            while at != START && moved[at as usize] == START {
                // Mark the link as live. The next loop assigns its new number.
                moved[at as usize] = 0;
                at = self.links[at as usize].1;
            }
        }
        // A link is stored after its predecessor, so the predecessor has already been renumbered.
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
        for path in paths.iter_mut().filter(|path| ***path != START) {
            **path = moved[**path as usize];
        }
    }

    /// The memory of all links, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        (self.links.len() * size_of::<(T, Link)>()) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::collections::ids::Id;
    use crate::specification::JobId;

    #[test]
    fn a_collection_keeps_the_live_paths_and_nothing_else() {
        let mut paths = PathArena::new();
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
        let mut heads = [left, right, START];
        assert!(paths.is_due());
        paths.collect(heads.iter_mut().collect());
        let with = |rest: &[usize]| (0..10).chain(rest.iter().copied()).map(JobId::new).collect::<Vec<_>>();
        assert_eq!(paths.order(heads[0]), with(&[11]));
        assert_eq!(paths.order(heads[1]), with(&[12, 13]));
        assert!(paths.order(heads[2]).is_empty());
        assert_eq!(paths.links.len(), 13);
    }
}
