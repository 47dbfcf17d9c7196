//! Counts the intervals that overlap a given one, in O(log n) with two sorted lists.
//!
//! The count is those that began before it ended, minus those that ended before it began. Of (0, 4), (1, 2) and (6, 7), two
//! begin before 5 and one ends before 3, so one overlaps (3, 5).

/// The intervals of some operations, as positions in a history: from the invocation to the end.
#[derive(Debug, Clone, Default)]
pub struct Overlaps {
    calls: Vec<usize>,
    ends: Vec<usize>,
}

impl Overlaps {
    /// Indexes these `(invocation, end)` intervals. O(n log n).
    #[must_use]
    pub fn new(intervals: impl IntoIterator<Item = (usize, usize)>) -> Self {
        let (mut calls, mut ends): (Vec<usize>, Vec<usize>) = intervals.into_iter().unzip();
        calls.sort_unstable();
        ends.sort_unstable();
        Self { calls, ends }
    }

    /// How many intervals overlap `call` to `end`, including that interval itself if it is in the set. O(log n).
    #[must_use]
    pub fn meeting(&self, call: usize, end: usize) -> usize {
        let begun = self.calls.partition_point(|&other| other < end);
        let over = self.ends.partition_point(|&other| other < call);
        begun - over
    }
}
