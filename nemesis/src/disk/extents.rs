//! The blocks of a file that have been written. A write to any other block needs space, and changes metadata.

use std::collections::BTreeMap;
use std::ops::Range;

use super::backing::BLOCK;

/// The end of each run of written blocks, by its start, in bytes. No two runs touch.
#[derive(Debug, Default)]
pub(super) struct Extents(BTreeMap<u64, u64>);

/// The blocks that have any of these bytes.
fn whole_blocks(bytes: Range<u64>) -> Range<u64> {
    bytes.start - bytes.start % BLOCK..bytes.end.next_multiple_of(BLOCK)
}

impl Extents {
    pub(super) fn contains(&self, bytes: Range<u64>) -> bool {
        self.0.range(..=bytes.start).next_back().is_some_and(|(_, end)| *end >= bytes.end)
    }

    pub(super) fn insert(&mut self, bytes: Range<u64>) {
        let Range { mut start, mut end } = whole_blocks(bytes);
        while let Some((&from, &to)) = self.0.range(..=end).next_back().filter(|(_, to)| **to >= start) {
            self.0.remove(&from);
            start = start.min(from);
            end = end.max(to);
        }
        self.0.insert(start, end);
    }

    /// Removes the blocks that lie wholly within these bytes.
    pub(super) fn remove(&mut self, bytes: Range<u64>) {
        let start = bytes.start.next_multiple_of(BLOCK);
        let end = bytes.end - bytes.end % BLOCK;
        if start >= end {
            return;
        }
        while let Some((&from, &to)) = self.0.range(..end).next_back().filter(|(_, to)| **to > start) {
            self.0.remove(&from);
            self.0.extend([(from, start), (end, to)].into_iter().filter(|(from, to)| from < to));
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn extents_agree_with_a_flag_for_each_block(steps in prop::collection::vec((any::<bool>(), 0..12_u64, 1..5_u64), 0..20)) {
            let mut extents = Extents::default();
            let mut flags = [false; 16];
            for (is_written, start, count) in steps {
                let bytes = start * BLOCK..(start + count) * BLOCK;
                let blocks = &mut flags[start as usize..(start + count) as usize];
                prop_assert_eq!(extents.contains(bytes.clone()), blocks.iter().all(|flag| *flag));

                blocks.fill(is_written);
                if is_written { extents.insert(bytes) } else { extents.remove(bytes) }
            }
        }
    }
}
