//! The labels and the evidence text for the result of a guarantee.

use crate::files::audit::{Answer, Asked};
use crate::text::words::{count, grouped};

impl Answer {
    /// Its label in reports.
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Kept => "kept",
            Self::Broken => "broken",
            Self::NotOffered => "not offered",
            Self::NotShown => "not shown",
        }
    }

    /// The CSS class for its colour.
    pub(super) fn style(self) -> &'static str {
        match self {
            Self::Kept => "pass",
            Self::Broken => "violation",
            Self::NotOffered => "measured",
            Self::NotShown => "vacuous",
        }
    }
}

impl Asked {
    /// The evidence for the guarantee's result, in a line: the anomaly counts if it is broken, the numbers of operations and
    /// races and the sensitivity if it is kept, and otherwise the first reason. It begins with `known:` if the baseline covers
    /// it.
    #[must_use]
    pub fn grounds(&self) -> String {
        let evidence = match self.answer {
            Answer::Broken if !self.anomalies.is_empty() => {
                tally(self.anomalies.iter().map(|(name, n)| (name.clone(), *n)))
            }
            Answer::Kept => {
                let sensitivity = self.sensitivity.map(|share| format!(", sensitivity {share:.2}"));
                let races = format!("{} operations, {} races", count(self.operations), count(self.races));
                races + &sensitivity.unwrap_or_default()
            }
            _ => self.reasons.first().cloned().unwrap_or_default(),
        };
        if self.known { format!("known: {evidence}") } else { evidence }
    }
}

/// Sums the counts by name and lists them in order of first appearance: `lost-write (3), stale-read (1)`.
pub(super) fn tally(counts: impl Iterator<Item = (String, u64)>) -> String {
    let sum = |(name, counts): (String, Vec<u64>)| format!("{name} ({})", counts.iter().sum::<u64>());
    grouped(counts).into_iter().map(sum).collect::<Vec<_>>().join(", ")
}
