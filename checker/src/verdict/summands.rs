//! The data needed to merge reports on separate batches of keys.
//!
//! A long history is checked in batches. Plain counts in their reports can be added, but percentiles and sentences that
//! contain a count cannot. So a check also records the numbers behind these, its *summands*.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::collections::histogram::{Histogram, Ranks};

/// The data needed to merge one report with the reports on other batches of keys.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Summands {
    /// The notes and reasons for `unknown` that contain a count. When reports merge, those of one subject are added up.
    pub(crate) counted: BTreeMap<String, Counted>,
    /// A reason for an unknown result, and the evidence whose lack it reports. The reason is withdrawn if another batch
    /// has that evidence.
    pub(crate) no_evidence: Option<(Evidence, String)>,
    /// The best evidence that any key has.
    pub(crate) evidence: Option<Evidence>,
    /// The values behind percentiles, by their path in the report's `stats`.
    pub(crate) distributions: BTreeMap<Vec<String>, (Points, Histogram)>,
}

/// What at least one key's history must contain for a check to decide anything. A later variant implies the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evidence {
    /// A response that the check could examine.
    Response,
    /// A write whose loss would show in any order of the writes.
    ProvableLoss,
}

/// A sentence that contains a count, kept in parts so that the count can change.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Counted {
    pub(crate) before: String,
    pub(crate) count: u64,
    /// The text after the count: the singular form, then the plural.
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
    /// Records a sentence under `subject`, replacing any earlier one, and returns its text. When reports are merged, the
    /// counts of sentences with the same subject are added up.
    pub(crate) fn count(&mut self, subject: &str, sentence: Counted) -> String {
        let text = sentence.text();
        self.counted.insert(subject.to_owned(), sentence);
        text
    }

    /// Records the distribution of `values` and of `zeros` further values of 0, for the entry at `path` in the report's
    /// `stats`. Returns its exact percentiles as a JSON object; the histogram that is kept for merging is rounded.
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

/// Which percentiles of a distribution a stat reports, and how they are computed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Points {
    /// The count, p0, p50, p95, p99 and p100, as in Jepsen: index ⌊n · quantile⌋ of the sorted values. Null without values.
    Jepsen,
    /// p50, p90, p99, p99.9 and the maximum, by the nearest-rank method. All are 0 without values.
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
