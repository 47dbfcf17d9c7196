//! The confidence interval of a difference between two means, with runs as the unit of replication.
//!
//! The two *sides* are A, the baseline, and B, the candidate. The *noise floor* is the smallest standard deviation that is
//! assumed between runs (`--noise`). *Slices* are consecutive periods of a single run. A *margin* is half the width of an
//! interval. `figures` is the number of intervals that must hold together.
//!
//! A side's mean varies for two reasons. First, its runs differ. Their spread shows this, but a few runs can agree by
//! chance, so the spread counts as at least the noise floor. Second, its runs share the machine's state at that time. No
//! spread within a side shows this, so the floor is added once more, and more runs do not reduce it.
//!
//! The interval is Welch's, with Bonferroni's correction for the number of figures.

use statrs::distribution::{ContinuousCDF, StudentsT};

use super::file::Basis;

/// The confidence with which all intervals of a comparison hold together.
pub(super) const CONFIDENCE: f64 = 0.95;

/// The standard normal quantile of 90 %, which is the statistical power that `detectable` assumes.
const POWER_QUANTILE: f64 = 1.2816;

/// The minimum number of slices from which a spread is estimated.
const SLICES_MIN: usize = 3;

/// The cap on degrees of freedom. Beyond it, Student's t is practically the normal distribution.
const FREEDOM_MAX: f64 = 1000.0;

/// One side's values of a measurement: one for each run, and for a single run also one for each of its slices.
#[derive(Debug, Default)]
pub(super) struct Sample {
    pub(super) runs: Vec<f64>,
    pub(super) slices: Vec<f64>,
}

/// The estimate of B's mean minus A's, with its standard error and degrees of freedom.
#[derive(Debug, Clone, Copy)]
pub(super) struct Difference {
    pub(super) estimate: f64,
    pub(super) basis: Basis,
    error: f64,
    freedom: f64,
    floor: f64,
}

/// The variance of a mean.
struct Variance {
    /// The variance, including the noise floor.
    total: f64,
    /// Its term in the Welch-Satterthwaite equation. The floor is assumed, not estimated, and adds none.
    uncertainty: f64,
    basis: Basis,
}

pub(super) fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

/// The estimated variance of the mean of two or more values, and its term in the denominator of the Welch-Satterthwaite equation.
fn observed(values: &[f64]) -> (f64, f64) {
    let (mean, n) = (mean(values), values.len() as f64);
    let variance = values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / (n - 1.0) / n;
    (variance, variance.powi(2) / (n - 1.0))
}

/// The critical value of Student's t for a two-sided interval, with Bonferroni's correction for `figures` intervals.
fn quantile(freedom: f64, figures: usize) -> f64 {
    let tail = (1.0 - CONFIDENCE) / 2.0 / figures.max(1) as f64;
    StudentsT::new(0.0, 1.0, freedom).map_or(f64::INFINITY, |t| t.inverse_cdf(1.0 - tail))
}

impl Variance {
    fn of(sample: &Sample, floor: f64) -> Self {
        let least = floor.powi(2) / sample.runs.len() as f64;
        if sample.runs.len() > 1 {
            let (variance, uncertainty) = observed(&sample.runs);
            Self { total: variance.max(least), uncertainty, basis: Basis::Runs }
        } else if sample.slices.len() >= SLICES_MIN {
            // Slices show only the noise within the run, so the noise between runs is added.
            let (variance, uncertainty) = observed(&sample.slices);
            Self { total: variance + least, uncertainty, basis: Basis::Slices }
        } else {
            Self { total: least, uncertainty: 0.0, basis: Basis::Floor }
        }
    }
}

impl Difference {
    /// The difference between independent runs. Neither side may be empty. `floor` is the noise floor.
    pub(super) fn independent(a: &Sample, b: &Sample, floor: f64) -> Self {
        let (of_a, of_b) = (Variance::of(a, floor), Variance::of(b, floor));
        let variance = Variance {
            total: of_a.total + of_b.total,
            uncertainty: of_a.uncertainty + of_b.uncertainty,
            basis: of_a.basis.max(of_b.basis),
        };
        Self::new(mean(&b.runs) - mean(&a.runs), &variance, floor)
    }

    /// The difference between two or more pairs of runs `(a[i], b[i])`. Noise that a pair shares cancels. `floor` is the noise
    /// floor of one run.
    pub(super) fn paired(a: &[f64], b: &[f64], floor: f64) -> Self {
        let runs = a.iter().zip(b).map(|(a, b)| b - a).collect();
        let differences = Sample { runs, slices: Vec::new() };
        let variance = Variance::of(&differences, floor * std::f64::consts::SQRT_2);
        Self::new(mean(&differences.runs), &Variance { basis: Basis::PairedRuns, ..variance }, floor)
    }

    fn new(estimate: f64, runs: &Variance, floor: f64) -> Self {
        let total = runs.total + floor.powi(2);
        let freedom = if runs.uncertainty > 0.0 { total.powi(2) / runs.uncertainty } else { FREEDOM_MAX };
        Self {
            estimate,
            basis: runs.basis,
            error: total.sqrt(),
            freedom: freedom.clamp(1.0, FREEDOM_MAX),
            floor,
        }
    }

    /// Half the width of the interval, when `figures` intervals must hold together.
    pub(super) fn margin(&self, figures: usize) -> f64 {
        quantile(self.freedom, figures) * self.error
    }

    /// The margin that the noise floor alone gives, which no number of runs can reduce.
    pub(super) fn least_margin(&self, figures: usize) -> f64 {
        quantile(FREEDOM_MAX, figures) * self.floor
    }

    /// The margin if the observed spread between runs is ignored. `runs` has the number of runs on each side, and `variance` is
    /// the sampling variance of the values themselves.
    pub(super) fn margin_without_spread(&self, runs: [usize; 2], variance: f64, figures: usize) -> f64 {
        let floors = 1.0 + runs.iter().map(|runs| 1.0 / *runs as f64).sum::<f64>();
        quantile(FREEDOM_MAX, figures) * (floors * self.floor.powi(2) + variance).sqrt()
    }

    /// How far past a threshold the true difference must be for the whole interval to be past it about nine times in ten.
    pub(super) fn detectable(&self, figures: usize) -> f64 {
        self.margin(figures) + POWER_QUANTILE * self.error
    }
}
