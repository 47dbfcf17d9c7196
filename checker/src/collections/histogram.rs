//! Percentiles of any number of values, in bounded memory.

use rustc_hash::FxHashMap;

/// A collection of values from which percentiles are computed. The default keeps each value, and so is exact; `fine` and
/// `coarse` count values in buckets.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Histogram {
    /// Values that agree in this many leading bits share a bucket. `None` if the histogram is exact.
    bits: Option<u32>,
    values: Vec<u64>,
    /// Maps the lower bound of each bucket to the greatest value in it and the number of its values.
    buckets: FxHashMap<u64, (u64, u64)>,
}

/// The values of a [`Histogram`] in ascending order, each with its cumulative count. A bucket appears as its greatest value.
#[derive(Debug, Clone, Default)]
pub struct Ranks(Vec<(u64, u64)>);

impl Histogram {
    /// A histogram whose percentiles are at most 0.05 % too high.
    #[must_use]
    pub fn fine() -> Self {
        Self { bits: Some(12), ..Self::default() }
    }

    /// A histogram whose percentiles are at most 2 % too high.
    #[must_use]
    pub fn coarse() -> Self {
        Self { bits: Some(7), ..Self::default() }
    }

    /// Adds a value.
    pub fn push(&mut self, value: u64) {
        match self.bits {
            None => self.values.push(value),
            Some(_) => self.repeat(value, 1),
        }
    }

    pub(crate) fn repeat(&mut self, value: u64, times: u64) {
        let ignored = self.bits.map_or(0, |bits| (u64::BITS - value.leading_zeros()).saturating_sub(bits));
        let (greatest, count) = self.buckets.entry(value >> ignored << ignored).or_default();
        *greatest = value.max(*greatest);
        *count += times;
    }

    /// Adds the values of `other`. If this histogram is exact, it adopts the precision of `other`.
    pub fn merge(&mut self, other: &Self) {
        self.bits = self.bits.or(other.bits);
        self.values.extend(&other.values);
        other.buckets.values().for_each(|&(value, count)| self.repeat(value, count));
    }

    /// Whether nothing was added.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.values.is_empty() && self.buckets.is_empty()
    }

    /// The values in ascending order with their cumulative counts, for looking up percentiles.
    #[must_use]
    pub fn ranks(&self) -> Ranks {
        let single = self.values.iter().map(|&value| (value, 1));
        let mut ranks: Vec<_> = single.chain(self.buckets.values().copied()).collect();
        ranks.sort_unstable_by_key(|&(value, _)| value);

        let mut sum = 0;
        for (_, count) in &mut ranks {
            sum += *count;
            *count = sum;
        }
        Ranks(ranks)
    }
}

impl Ranks {
    /// The number of values.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.0.last().map_or(0, |&(_, count)| count)
    }

    /// The `rank`-th smallest value, counted from 1. None if there are fewer values.
    pub(crate) fn at(&self, rank: u64) -> Option<u64> {
        self.0.get(self.0.partition_point(|&(_, count)| count < rank)).map(|&(value, _)| value)
    }

    /// The nearest-rank percentile for `permille` thousandths: 500 gives the median. None if there are no values.
    #[must_use]
    pub fn percentile(&self, permille: u64) -> Option<u64> {
        self.at((self.count() * permille).div_ceil(1000).max(1))
    }
}
