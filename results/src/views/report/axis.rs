//! The time axis that all parts of the report share: positions and ticks.

use serde::Serialize;

/// The most ticks on the unzoomed axis, not counting the one at 0.
const TICKS: u64 = 8;

#[derive(Debug, Clone, Copy)]
pub(super) struct Axis {
    pub(super) run_ns: u64,
}

/// A labelled position on an axis.
#[derive(Debug, Serialize)]
pub(super) struct Tick {
    /// Per cent from the left, or from the bottom.
    pub(super) at: f64,
    pub(super) label: String,
}

/// A labelled time on an axis.
#[derive(Debug, Serialize)]
pub(super) struct TimeTick {
    /// The position: per cent from the left on the shared axis, or pixels in a finding's picture.
    pub(super) at: f64,
    pub(super) label: String,
    /// The time of the tick, from which the wall-clock time beside the label is computed.
    pub(super) ns: u64,
    /// The number of decimals of that wall-clock time. It is at least 1, because a run does not begin on a whole
    /// second.
    pub(super) digits: usize,
}

impl TimeTick {
    pub(super) fn new(at: f64, ns: u64, digits: usize) -> Self {
        // Truncate instead of rounding, to agree with the wall-clock time.
        let shown_ns = ns - ns % 10_u64.pow(9_u32.saturating_sub(digits as u32));
        Self { at, label: format!("{:.digits$} s", shown_ns as f64 / 1e9), ns, digits: digits.max(1) }
    }
}

/// An interval of the axis: in per cent of the run, and in microseconds for the zoom script.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(super) struct Interval {
    pub(super) at: f64,
    pub(super) width: f64,
    pub(super) from_us: u64,
    pub(super) to_us: u64,
}

impl Axis {
    pub(super) fn new(end_ns: u64) -> Self {
        Self { run_ns: end_ns.max(1) }
    }

    /// The position of a time, in per cent of the run's length. A time after the end gives 100.
    pub(super) fn at(self, ns: u64) -> f64 {
        rounded(ns.min(self.run_ns) as f64 / self.run_ns as f64 * 100.0)
    }

    pub(super) fn interval(self, from_ns: u64, to_ns: u64) -> Interval {
        let at = self.at(from_ns);
        let [from_us, to_us] = [from_ns, to_ns.max(from_ns)].map(|ns| ns.min(self.run_ns) / 1000);
        Interval { at, width: rounded((self.at(to_ns) - at).max(0.0)), from_us, to_us }
    }

    pub(super) fn ticks(self) -> Vec<TimeTick> {
        round_times(0, self.run_ns, TICKS, |ns| self.at(ns))
    }
}

/// At most `most + 1` ticks in an interval, spaced by 1, 2 or 5 ms times a power of ten. `position` maps a time in ns to its
/// position.
pub(super) fn round_times(
    from_ns: u64,
    to_ns: u64,
    most: u64,
    position: impl Fn(u64) -> f64,
) -> Vec<TimeTick> {
    const MS: u64 = 1_000_000;
    let length = to_ns.saturating_sub(from_ns).max(1);
    let steps = [1, 2, 5].into_iter();
    let powers = (0..14).map(|power| 10_u64.pow(power));
    let steps = powers.flat_map(|power| steps.clone().map(move |step| step * power * MS));
    let step = steps.into_iter().find(|step| length / step <= most).unwrap_or(length);
    let digits = 9_usize.saturating_sub(step.ilog10() as usize);
    let moments = (from_ns.div_ceil(step)..=to_ns / step).map(|n| n * step);
    moments.map(|ns| TimeTick::new(position(ns), ns, digits)).collect()
}

/// Rounds to three decimals, so that pages are small and equal on all platforms.
pub(super) fn rounded(x: f64) -> f64 {
    (x * 1000.0).round() / 1000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_are_round_and_few() {
        let labels = |run_ns| Axis::new(run_ns).ticks().into_iter().map(|t| t.label).collect::<Vec<_>>();
        let seconds = 1_000_000_000;
        assert_eq!(labels(30 * seconds), ["0 s", "5 s", "10 s", "15 s", "20 s", "25 s", "30 s"]);
        assert_eq!(labels(seconds / 2)[1], "0.1 s");
        assert_eq!(labels(seconds / 10)[1], "0.02 s");
        assert!((2..=12).contains(&labels(86_400 * 7 * seconds).len()));
        assert_eq!(labels(0).len(), 1);
    }

    #[test]
    fn moments_lie_within_the_axis() {
        let axis = Axis::new(200_000);
        assert_eq!([axis.at(0), axis.at(50_000), axis.at(900_000)], [0.0, 25.0, 100.0]);
        assert_eq!(
            axis.interval(50_000, 900_000),
            Interval { at: 25.0, width: 75.0, from_us: 50, to_us: 200 }
        );
    }
}
