//! The data behind those sentences and stats of a report that cannot be added up, so that reports on batches of keys can.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::collections::histogram::{Histogram, Ranks};

/// What is needed to add a report to that on other keys.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Summands {
    /// The notes and reasons that count something, by their subjects.
    pub(crate) counted: BTreeMap<String, Counted>,
    /// The reason for an unknown result that holds only while no key has this evidence.
    pub(crate) no_evidence: Option<(Evidence, String)>,
    /// The best evidence that any key has.
    pub(crate) evidence: Option<Evidence>,
    /// The values behind percentiles, by their path in the stats.
    pub(crate) distributions: BTreeMap<Vec<String>, (Points, Histogram)>,
}

/// What one key must have for a check to decide anything. A later variant implies the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evidence {
    /// A response that the check could examine.
    Response,
    /// A write whose loss would show in any order of the writes.
    ProvableLoss,
}

/// A sentence around a number.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Counted {
    pub(crate) before: String,
    pub(crate) count: u64,
    /// What follows a count of one, and any other.
    pub(crate) after: [String; 2],
}

impl Counted {
    pub(crate) fn new(before: &str, count: u64, after: &str) -> Self {
        Self { before: before.to_owned(), count, after: [after.to_owned(), after.to_owned()] }
    }

    pub(crate) fn text(&self) -> String {
        format!("{}{}{}", self.before, self.count, self.after[usize::from(self.count != 1)])
    }
}

impl Summands {
    /// Records a sentence, and returns its text.
    pub(crate) fn count(&mut self, subject: &str, sentence: Counted) -> String {
        let text = sentence.text();
        self.counted.insert(subject.to_owned(), sentence);
        text
    }

    /// Records a distribution of these values and of further zeros, and returns its exact points.
    pub(crate) fn distribution(
        &mut self,
        path: &[&str],
        points: Points,
        values: &[u64],
        zeros: u64,
    ) -> Value {
        let [exact, rounded] = [Histogram::default(), Histogram::fine()].map(|mut histogram| {
            values.iter().for_each(|&value| histogram.push(value));
            histogram.repeat(0, zeros);
            histogram
        });
        self.distributions.insert(path.iter().map(|&name| name.to_owned()).collect(), (points, rounded));
        points.of(&exact.ranks())
    }
}

/// Which points of a distribution a stat has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Points {
    /// As Jepsen takes them: the value at ⌊n · point⌋ of the sorted ones. Null if there are no values.
    Jepsen,
    NearestRank,
}

impl Points {
    pub(crate) fn of(self, ranks: &Ranks) -> Value {
        let count = ranks.count();
        match self {
            Self::Jepsen if count == 0 => Value::Null,
            Self::Jepsen => {
                let at = |percent: u64| ranks.at((count * percent / 100 + 1).min(count));
                json!({"count": count, "p0": at(0), "p50": at(50), "p95": at(95), "p99": at(99), "p100": at(100)})
            }
            Self::NearestRank => {
                let at = |permille| ranks.percentile(permille).unwrap_or(0);
                json!({"p50": at(500), "p90": at(900), "p99": at(990), "p999": at(999), "max": at(1000)})
            }
        }
    }
}
