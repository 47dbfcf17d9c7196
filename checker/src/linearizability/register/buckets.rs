//! List indices grouped by value: two flat arrays, built in two passes.

use std::ops::Range;

use crate::specification::register::Symbol;

/// Indices grouped by value, ascending within each group.
#[derive(Debug)]
pub(crate) struct Buckets {
    starts: Vec<usize>,
    places: Vec<usize>,
}

impl Buckets {
    /// Groups indices by the value that `of` yields for each, which must be below `values`. Skips those without one.
    pub(crate) fn new(values: usize, of: impl Iterator<Item = Option<Symbol>> + Clone) -> Self {
        let mut starts = vec![0; values + 1];
        for value in of.clone().flatten() {
            starts[value as usize + 1] += 1;
        }
        for at in 0..values {
            starts[at + 1] += starts[at];
        }
        let mut next = starts.clone();
        let mut places = vec![0; starts[values]];
        for (at, value) in of.enumerate().filter_map(|(at, value)| Some((at, value? as usize))) {
            places[next[value]] = at;
            next[value] += 1;
        }
        Self { starts, places }
    }

    /// The indices of one value.
    pub(crate) fn of(&self, value: Symbol) -> &[usize] {
        let range: Range<usize> = self.starts[value as usize]..self.starts[value as usize + 1];
        &self.places[range]
    }
}
