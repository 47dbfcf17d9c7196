//! A chart for each missed performance objective: the measured value over time, against the objective's limit.

use std::ops::Range;

use super::axis::{Axis, Tick};
use super::charts::{Chart, Curve, LogScale, linear_ticks_of, nice};
use crate::analysis::objective::{Evaluation, Objective, Status};
use crate::analysis::performance::{Metric, Performance, Unit, over_time};
use crate::files::contents::Contents;
use crate::text::visible::visible;
use crate::text::words::duration;
use crate::verdict::figures::{BASELINE, SURVIVOR};

const PERIODS_MAX: usize = 60;
/// The approximate minimum of operations in a period of a chart. A short history therefore gets fewer periods.
const OPERATIONS_PER_PERIOD: usize = 20;

type Periods = Vec<(Range<u64>, Performance)>;

pub(super) fn charts(contents: &Contents<'_>, axis: Axis) -> Vec<Chart> {
    let all = contents.results.iter().flat_map(|results| &results.objectives);
    let missed: Vec<_> = all.filter(|evaluation| evaluation.status == Status::Missed).collect();
    if missed.is_empty() {
        return Vec::new();
    }
    let count = (contents.counts().ops as usize / OPERATIONS_PER_PERIOD).clamp(1, PERIODS_MAX);
    let periods = over_time(contents, count);
    missed.into_iter().filter_map(|evaluation| chart(evaluation, &periods, axis)).collect()
}

fn chart(evaluation: &Evaluation, periods: &Periods, axis: Axis) -> Option<Chart> {
    let objective: Objective = evaluation.objective.parse().ok()?;
    let figure = objective.figure();
    let whole = periods.first()?.0.start..periods.last()?.0.end;
    // The figures of `BASELINE` and `SURVIVOR` have only one value for the whole run.
    let (edges, values, unit): (Vec<u64>, Vec<Option<f64>>, _) =
        if matches!(figure.operation.as_deref(), Some(BASELINE | SURVIVOR)) {
            (vec![whole.start, whole.end], vec![Some(evaluation.measured?.value)], "whole run".to_owned())
        } else {
            (
                periods.iter().map(|(period, _)| period.start).chain([whole.end]).collect(),
                periods.iter().map(|(_, performance)| Some(performance.get(figure)?.value)).collect(),
                format!("periods of {}", duration((whole.end - whole.start) / periods.len() as u64)),
            )
        };
    let scale = Scale::of(
        figure.metric,
        &Vec::from_iter(values.iter().flatten().copied().chain([objective.limit()])),
    );
    let curve = |name, is_drawn: &dyn Fn(f64) -> bool| {
        let heights = values.iter().map(|value| value.filter(|value| is_drawn(*value)));
        Curve::line(name, axis, |slot| edges[slot], heights.map(|value| Some(scale.height(value?))))
    };
    let limit = [Some(scale.height(objective.limit()))].into_iter();
    Some(Chart {
        title: visible(&evaluation.objective).into_owned(),
        unit,
        about: visible(&evaluation.explanation).into_owned(),
        curves: vec![
            curve("measured", &|_| true),
            curve("missed", &|value| !objective.is_met_by(value)),
            Curve::line("limit", axis, |slot| [whole.start, whole.end][slot], limit),
        ],
        ticks: scale.ticks(figure.metric.unit()),
    })
}

enum Scale {
    Logarithmic { decades: LogScale, has_infinity: bool },
    Linear { bottom: f64, top: f64 },
}

impl Scale {
    fn of(metric: Metric, values: &[f64]) -> Self {
        let finite = values.iter().copied().filter(|value| value.is_finite());
        if metric.unit() == Unit::Nanoseconds {
            let has_infinity = values.iter().any(|value| value.is_infinite());
            let decades = LogScale::of(finite.map(|ns| ns as u64));
            return Self::Logarithmic {
                decades: if has_infinity { decades.extended() } else { decades },
                has_infinity,
            };
        }
        if metric == Metric::Availability {
            // Availability is near 100 %, so the scale starts just below the worst value instead of at 0.
            let worst = finite.map(|share| 1.0 - share).fold(0.001, f64::max);
            return Self::Linear { bottom: (1.0 - nice(worst)).max(0.0), top: 1.0 };
        }
        Self::Linear { bottom: 0.0, top: nice(finite.fold(1.0, f64::max)) }
    }

    /// The height of `value` above the bottom of the chart, in per cent. Infinity is at the top.
    fn height(&self, value: f64) -> f64 {
        match self {
            Self::Logarithmic { decades, .. } => decades.height(value as u64),
            Self::Linear { bottom, top } => ((value - bottom) / (top - bottom)).clamp(0.0, 1.0) * 100.0,
        }
    }

    fn ticks(&self, unit: Unit) -> Vec<Tick> {
        match self {
            Self::Logarithmic { decades, has_infinity } => {
                let mut ticks = decades.ticks();
                if let Some(top) = ticks.last_mut().filter(|_| *has_infinity) {
                    "∞".clone_into(&mut top.label);
                }
                ticks
            }
            Self::Linear { bottom, top } => {
                let label = |value: f64| match unit {
                    Unit::Share => format!("{} %", (value * 1e4).round() / 100.0),
                    _ if value == 0.0 => "0".to_owned(),
                    _ => unit.format(value),
                };
                linear_ticks_of(top - bottom, |above| label(bottom + above))
            }
        }
    }
}
