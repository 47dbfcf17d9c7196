//! Bounds on the sums that increments can produce, for the check `provenance`. The *search* below is that for a linearization.
//!
//! A read may include any subset of the increments invoked before its response. So it lies between the sum of the negative
//! ones and the sum of the positive ones, and is a multiple of their greatest common divisor. For +6 and -4, that allows -4,
//! -2, 0, 2, 4 and 6. Whether a subset has exactly that sum is left to the search.

use crate::history::Moment;

/// The least sum, the greatest sum and the common divisor of the increments invoked up to some moment.
#[derive(Debug, Clone, Copy)]
struct Reach {
    /// When the last of them was invoked.
    call: Moment,
    low: i128,
    high: i128,
    /// Their greatest common divisor; 0 if all are 0.
    unit: u128,
}

impl Reach {
    const NOTHING: Self = Self { call: Moment::START, low: 0, high: 0, unit: 0 };
}

/// The increments of one counter, in invocation order.
#[derive(Debug, Default)]
pub(crate) struct Sums(Vec<Reach>);

impl Sums {
    /// Records an increment by `delta`, invoked at `call`. Increments must be added in invocation order.
    pub(crate) fn add(&mut self, call: Moment, delta: i128) {
        let Reach { low, high, unit, .. } = self.0.last().copied().unwrap_or(Reach::NOTHING);
        let unit = greatest_divisor(unit, delta.unsigned_abs());
        self.0.push(Reach { call, low: low + delta.min(0), high: high + delta.max(0), unit });
    }

    /// The bounds for the increments invoked before `end`.
    fn reach(&self, end: Moment) -> Reach {
        let begun = self.0.partition_point(|reach| reach.call < end);
        begun.checked_sub(1).map_or(Reach::NOTHING, |last| self.0[last])
    }

    /// The least and the greatest sum of a subset of the increments invoked before `end`.
    pub(crate) fn bounds(&self, end: Moment) -> (i128, i128) {
        let reach = self.reach(end);
        (reach.low, reach.high)
    }

    /// Whether `sum` fits the bounds and the divisor of these increments and `others`, counting those invoked before `end`.
    pub(crate) fn explain(&self, others: &Self, end: Moment, sum: i128) -> bool {
        let (own, others) = (self.reach(end), others.reach(end));
        let unit = greatest_divisor(own.unit, others.unit);
        let is_multiple = if unit == 0 { sum == 0 } else { sum.unsigned_abs().is_multiple_of(unit) };
        is_multiple && (own.low + others.low..=own.high + others.high).contains(&sum)
    }
}

fn greatest_divisor(mut one: u128, mut other: u128) -> u128 {
    while other != 0 {
        (one, other) = (other, one % other);
    }
    one
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_are_bounded_and_multiples() {
        let (mut sums, none) = (Sums::default(), Sums::default());
        for (call, delta) in [(0, 6), (2, -4), (4, 3)] {
            sums.add(Moment::from(call), delta);
        }
        let explains = |end: u32, sum| sums.explain(&none, end.into(), sum);
        let reached = |end| (-9..9).filter(|&sum| explains(end, sum)).collect::<Vec<_>>();
        assert_eq!(reached(0), [0], "nothing was added yet");
        assert_eq!(reached(1), [0, 6]);
        assert_eq!(reached(3), [-4, -2, 0, 2, 4, 6]);
        assert_eq!(sums.bounds(5.into()), (-4, 9));
        assert!(explains(5, 9) && !explains(5, 10) && !explains(3, 3));
    }
}
