//! An objective as it is written: `read.p99<10ms`, `throughput>=500`, `faults.availability>99%`.

use std::fmt;
use std::str::FromStr;

use crate::verdict::figures::{Figure, Unit};

/// A limit on a figure.
#[derive(Debug, Clone, PartialEq)]
pub struct Objective {
    figure: Figure,
    /// In the figure's unit.
    pub(super) limit: f64,
    /// The limit as it was written.
    written: String,
    /// Whether a value equal to the limit meets the objective.
    is_inclusive: bool,
}

impl Objective {
    /// The figure that it limits.
    #[must_use]
    pub fn figure(&self) -> &Figure {
        &self.figure
    }

    pub(super) fn is_met_by(&self, value: f64) -> bool {
        let is_better =
            if self.figure.metric.higher_is_better() { value > self.limit } else { value < self.limit };
        is_better || (self.is_inclusive && value == self.limit)
    }

    /// `below 10ms`.
    pub(super) fn demand(&self) -> String {
        let relation = match (self.figure.metric.higher_is_better(), self.is_inclusive) {
            (true, true) => "at least",
            (true, false) => "above",
            (false, true) => "at most",
            (false, false) => "below",
        };
        format!("{relation} {}", self.written)
    }
}

fn sign(figure: &Figure) -> char {
    if figure.metric.higher_is_better() { '>' } else { '<' }
}

impl fmt::Display for Objective {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}{}{}{}",
            self.figure,
            sign(&self.figure),
            if self.is_inclusive { "=" } else { "" },
            self.written
        )
    }
}

impl FromStr for Objective {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text: String = text.split_whitespace().collect();
        let at =
            text.find(['<', '>']).ok_or("expected a figure and its limit, in quotes: 'read.p99<10ms'")?;
        let figure: Figure = text[..at].parse()?;
        let Some(rest) = text[at..].strip_prefix(sign(&figure)) else {
            let better = if figure.metric.higher_is_better() { "higher" } else { "lower" };
            return Err(format!("a {better} {figure} is better: use `{0}` or `{0}=`", sign(&figure)));
        };
        let written = rest.strip_prefix('=').unwrap_or(rest);
        let limit = limit(written, figure.metric.unit())?;
        let objective =
            Self { limit, written: written.to_owned(), is_inclusive: rest.starts_with('='), figure };
        let best = match objective.figure.metric.unit() {
            Unit::Nanoseconds | Unit::Factor => 0.0,
            Unit::PerSecond => f64::INFINITY,
            Unit::Share => 1.0,
        };
        if !objective.is_met_by(best) {
            return Err(format!("{} cannot be {}", objective.figure, objective.demand()));
        }
        Ok(objective)
    }
}

fn limit(text: &str, unit: Unit) -> Result<f64, String> {
    let (value, most, expected) = match unit {
        Unit::Nanoseconds => (
            text.parse::<jiff::SignedDuration>().ok().map(|time| time.as_nanos() as f64),
            f64::MAX,
            "a duration such as 10ms or 1.5s",
        ),
        Unit::PerSecond => (
            text.strip_suffix("/s").unwrap_or(text).parse().ok(),
            f64::MAX,
            "requests per second, such as 500",
        ),
        Unit::Factor => {
            (text.strip_suffix('x').unwrap_or(text).parse().ok(), f64::MAX, "a multiple such as 2x")
        }
        // Dividing by 100 would round twice, and 999 of 1000 would miss `>=99.9%`.
        Unit::Share => (
            text.strip_suffix('%')
                .map_or_else(|| text.parse(), |percent| format!("{percent}e-2").parse())
                .ok(),
            1.0,
            "a share such as 99.9% or 0.999",
        ),
    };
    value
        .filter(|value| (0.0..=most).contains(value))
        .ok_or_else(|| format!("the limit `{text}` is not {expected}"))
}
