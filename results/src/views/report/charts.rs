//! Charts over the time of a run, as paths for inline SVG: the shared types and scales, and the charts of rate and
//! latency.
//!
//! A chart is 1000 units wide and 100 high, and is stretched to fit. Labels and ticks must not stretch, so they are
//! separate text, placed in per cent. Charts therefore need no script, and print well.

use std::fmt::Write as _;

use serde::Serialize;

use super::axis::{Axis, Tick, rounded};
use crate::series::{Bucket, Series};
use crate::text::words::{count, duration};

const WIDTH: f64 = 1000.0;
const HEIGHT: f64 = 100.0;

#[derive(Debug, Serialize)]
pub(super) struct Chart {
    pub(super) title: String,
    pub(super) unit: String,
    /// Alternative text.
    pub(super) about: String,
    pub(super) curves: Vec<Curve>,
    pub(super) ticks: Vec<Tick>,
}

/// One line or area of a chart.
#[derive(Debug, Serialize)]
pub(super) struct Curve {
    pub(super) name: &'static str,
    /// `area` or `line`.
    pub(super) shape: &'static str,
    pub(super) path: String,
}

impl Curve {
    /// A step line with one height, in per cent, for each period. A height of `None` leaves a gap.
    ///
    /// Period `i` lasts from `edge(i)` to `edge(i + 1)`, in nanoseconds.
    pub(super) fn line(
        name: &'static str,
        axis: Axis,
        edge: impl Fn(usize) -> u64,
        heights: impl Iterator<Item = Option<f64>>,
    ) -> Self {
        let x = |slot| rounded(edge(slot).min(axis.run_ns) as f64 / axis.run_ns as f64 * WIDTH);
        let (mut path, mut last) = (String::new(), None);
        for (slot, height) in heights.enumerate() {
            let y = height.map(|height| rounded(HEIGHT - height));
            // Formatting into a string cannot fail.
            let _ = match (last, y) {
                (_, None) => Ok(()),
                (None, Some(y)) => write!(path, "M{} {y}H{}", x(slot), x(slot + 1)),
                _ if last == y => write!(path, "H{}", x(slot + 1)),
                (_, Some(y)) => write!(path, "V{y}H{}", x(slot + 1)),
            };
            last = y;
        }
        Self { name, shape: "line", path }
    }

    /// Turns a line into the area under it. The line must start at time 0 and have no gaps.
    fn filled(self) -> Self {
        Self {
            shape: "area",
            path: format!("M0 {HEIGHT}L{}V{HEIGHT}Z", self.path.trim_start_matches('M')),
            ..self
        }
    }
}

/// A logarithmic scale of durations, in whole decades from 1 µs up.
#[derive(Debug, Clone, Copy)]
pub(super) struct LogScale {
    low: u32,
    high: u32,
}

impl LogScale {
    /// The smallest scale that holds these durations.
    pub(super) fn of(all_ns: impl Iterator<Item = u64> + Clone) -> Self {
        let powers = all_ns.map(|ns| ns.clamp(1_000, 10_u64.pow(17)).ilog10());
        Self { low: powers.clone().min().unwrap_or(5), high: powers.max().unwrap_or(6) + 1 }
    }

    /// The same scale with one more decade at the top.
    pub(super) fn extended(self) -> Self {
        Self { high: self.high + 1, ..self }
    }

    /// The height of a duration, in per cent. One outside the scale is clamped to its edge.
    pub(super) fn height(self, ns: u64) -> f64 {
        let decades = f64::from(self.high - self.low);
        ((ns.max(1) as f64).log10() - f64::from(self.low)).clamp(0.0, decades) / decades * HEIGHT
    }

    /// Ticks at powers of ten, counted down from the top. A tall scale skips decades, so that there are at most six.
    pub(super) fn ticks(self) -> Vec<Tick> {
        let powers = (self.low..=self.high).rev().step_by((self.high - self.low).div_ceil(5) as usize);
        let tick = |ns| Tick { at: rounded(self.height(ns)), label: round_duration(ns) };
        let mut ticks: Vec<_> = powers.map(|power| tick(10_u64.pow(power))).collect();
        ticks.reverse();
        ticks
    }
}

pub(super) fn charts(series: &Series, axis: Axis) -> Vec<Chart> {
    vec![served(series, axis), not_ok(series, axis), latency(series, axis)]
}

fn served(series: &Series, axis: Axis) -> Chart {
    let rates = rates(series, |b| b.ok);
    let top = nice(rates.iter().copied().fold(1.0, f64::max));
    let average = series.buckets.iter().map(|b| b.ok).sum::<u64>() as f64 / (axis.run_ns as f64 / 1e9);
    Chart {
        title: "ok".to_owned(),
        unit: "per second".to_owned(),
        about: format!("ok operations per second: {average:.0} on average"),
        curves: vec![Curve::line("ok", axis, edges(series), heights(&rates, top)).filled()],
        ticks: linear_ticks(top),
    }
}

fn not_ok(series: &Series, axis: Axis) -> Chart {
    let (fail, info) = (rates(series, |b| b.fail), rates(series, |b| b.info));
    let top = nice(fail.iter().chain(&info).copied().fold(1.0, f64::max));
    let total = |of: fn(&Bucket) -> u64| count(series.buckets.iter().map(of).sum());
    let curve = |name, rates: &[f64]| Curve::line(name, axis, edges(series), heights(rates, top));
    Chart {
        title: "fail, info".to_owned(),
        unit: "per second".to_owned(),
        about: format!("failed ({}) and indeterminate ({}) operations", total(|b| b.fail), total(|b| b.info)),
        curves: vec![curve("fail", &fail), curve("info", &info)],
        ticks: linear_ticks(top),
    }
}

fn latency(series: &Series, axis: Axis) -> Chart {
    let known = || series.buckets.iter().filter_map(|b| b.latency);
    let scale = LogScale::of(known().flat_map(|l| [l.p50_ns, l.p99_ns]));
    let curve = |name, of: fn(&crate::series::Latency) -> u64| {
        let heights = series.buckets.iter().map(|b| b.latency.map(|l| scale.height(of(&l))));
        Curve::line(name, axis, edges(series), heights)
    };
    let worst = known().map(|l| l.max_ns).max().unwrap_or(0);
    Chart {
        title: "served latency".to_owned(),
        unit: "log scale".to_owned(),
        about: format!(
            "latency of served operations, median and 99th percentile; the longest took {}",
            duration(worst)
        ),
        curves: vec![curve("p99", |l| l.p99_ns), curve("p50", |l| l.p50_ns)],
        ticks: scale.ticks(),
    }
}

fn edges(series: &Series) -> impl Fn(usize) -> u64 {
    |slot| (slot as u64).saturating_mul(series.bucket_ns)
}

/// Formats a duration that is a power of ten: `100 µs`, `1 ms`, `10 s`.
pub(super) fn round_duration(ns: u64) -> String {
    match ns {
        0..1_000_000 => format!("{} µs", ns / 1_000),
        1_000_000..1_000_000_000 => format!("{} ms", ns / 1_000_000),
        _ => format!("{} s", ns / 1_000_000_000),
    }
}

fn rates(series: &Series, of: fn(&Bucket) -> u64) -> Vec<f64> {
    let per_second = 1e9 / series.bucket_ns as f64;
    series.buckets.iter().map(|b| of(b) as f64 * per_second).collect()
}

fn heights(values: &[f64], top: f64) -> impl Iterator<Item = Option<f64>> {
    values.iter().map(move |v| Some(v / top * HEIGHT))
}

/// Rounds up to 1, 2 or 5 times a power of ten.
pub(super) fn nice(x: f64) -> f64 {
    let power = 10_f64.powf(x.log10().floor());
    [1.0, 2.0, 5.0, 10.0].into_iter().map(|step| step * power).find(|top| *top >= x).unwrap_or(x)
}

fn linear_ticks(top: f64) -> Vec<Tick> {
    linear_ticks_of(top, |v| if v < 10.0 && v.fract() != 0.0 { format!("{v:.1}") } else { count(v as u64) })
}

/// Ticks at the bottom, middle and top of a linear scale from 0 to `top`.
pub(super) fn linear_ticks_of(top: f64, label: impl Fn(f64) -> String) -> Vec<Tick> {
    [0.0, 0.5, 1.0].map(|part| Tick { at: part * 100.0, label: label(part * top) }).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::Latency;

    fn series() -> Series {
        let latency = Some(Latency { p50_ns: 1_000_000, p99_ns: 10_000_000, max_ns: 20_000_000 });
        let served = Bucket { ok: 2, latency, ..Bucket::default() };
        let buckets = vec![served, served, Bucket { info: 1, ..Bucket::default() }, served];
        Series { bucket_ns: 1_000_000_000, buckets }
    }

    #[test]
    fn curves_step_through_the_slices_and_break_where_nothing_is_known() {
        let charts = charts(&series(), Axis::new(3_500_000_000));
        assert_eq!(charts[0].curves[0].path, "M0 100L0 0H285.714H571.429V100H857.143V0H1000V100Z");
        let p50 = charts[2].curves.iter().find(|c| c.name == "p50").unwrap();
        assert_eq!(p50.path, "M0 100H285.714H571.429M857.143 100H1000");
        let ticks: Vec<_> = charts[2].ticks.iter().map(|t| t.label.as_str()).collect();
        assert_eq!(ticks, ["1 ms", "10 ms", "100 ms"]);
    }

    #[test]
    fn an_empty_run_has_charts() {
        let empty = Series { bucket_ns: 1, buckets: vec![Bucket::default()] };
        assert_eq!(charts(&empty, Axis::new(1))[2].curves[0].path, "");
    }

    #[test]
    fn scales_end_at_round_numbers() {
        assert_eq!([1.0, 3.0, 20.0, 2_345.0].map(nice), [1.0, 5.0, 20.0, 5_000.0]);
    }
}
