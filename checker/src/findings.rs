//! What a check has found so far, and how that becomes its answer.
//!
//! A broken store breaks a rule a million times. The first few of each kind are kept, in the order in which
//! the check comes upon them, and all are counted: the count stands in the stats under the anomaly's name.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::history::Key;
use crate::verdict::{Anomaly, BLIND_SPOT, CheckResult, Validity, WARNINGS};

/// Anomalies of one kind that a verdict shows. More would not be read.
const SHOWN: u64 = 10;

/// Reasons for an unknown answer that a verdict shows.
const REASONS: usize = 10;

/// An answer in the making.
#[derive(Debug)]
pub(crate) struct Findings {
    anomalies: Vec<Anomaly>,
    unknown: Vec<String>,
    counts: BTreeMap<&'static str, u64>,
    stats: BTreeMap<String, Value>,
}

impl Findings {
    pub(crate) fn new() -> Self {
        Self { anomalies: Vec::new(), unknown: Vec::new(), counts: BTreeMap::new(), stats: BTreeMap::new() }
    }

    /// One proof more. It is put into words only if it will be shown. `ops` need not be sorted.
    pub(crate) fn anomaly(
        &mut self,
        kind: &'static str,
        key: Option<&Key>,
        ops: Vec<u64>,
        context: Vec<u64>,
        explanation: impl FnOnce() -> String,
    ) {
        self.proof(kind, || {
            let sorted = |mut indexes: Vec<u64>| {
                indexes.sort_unstable();
                indexes.dedup();
                indexes
            };
            let ops = sorted(ops);
            let context = sorted(context).into_iter().filter(|index| !ops.contains(index)).collect();
            Anomaly { key: key.cloned(), context, explanation: explanation(), ..Anomaly::claim(kind, &ops) }
        });
    }

    /// The same for a proof that is more than a sentence.
    pub(crate) fn proof(&mut self, kind: &'static str, anomaly: impl FnOnce() -> Anomaly) {
        let count = self.counts.entry(kind).or_insert(0);
        *count += 1;
        if *count <= SHOWN {
            self.anomalies.push(anomaly());
        }
    }

    /// Counts one proof more of a kind of which enough are shown; `false` if this one is to be shown.
    pub(crate) fn only_counts(&mut self, kind: &'static str) -> bool {
        match self.counts.get_mut(kind) {
            Some(count) if *count >= SHOWN => {
                *count += 1;
                true
            }
            _ => false,
        }
    }

    /// How many anomalies were found, shown or not.
    pub(crate) fn count(&self) -> u64 {
        self.counts.values().sum()
    }

    pub(crate) fn has(&self, kind: &str) -> bool {
        self.counts.contains_key(kind)
    }

    /// Something that users should know, and that is no violation.
    pub(crate) fn warning(&mut self, sentence: String) {
        if let Value::Array(warnings) = self.stats.entry(WARNINGS.to_owned()).or_insert_with(|| json!([])) {
            warnings.push(sentence.into());
        }
    }

    /// Something that the check could not see.
    pub(crate) fn blind_spot(&mut self, sentence: &str) {
        self.warning(format!("{BLIND_SPOT}{sentence}"));
    }

    /// Something that could not be decided.
    pub(crate) fn undecided(&mut self, reason: String) {
        if self.unknown.len() < REASONS {
            self.unknown.push(reason);
        }
    }

    /// A number, or more, that helps to judge the answer.
    pub(crate) fn stat(&mut self, name: &str, value: impl Into<Value>) {
        self.stats.insert(name.to_owned(), value.into());
    }

    /// The answer: invalid where there is a proof, else unknown where something is undecided.
    pub(crate) fn answer(mut self) -> CheckResult {
        self.stats.extend(self.counts.iter().map(|(&kind, &count)| (kind.to_owned(), count.into())));
        let valid = match (self.anomalies.is_empty(), self.unknown.is_empty()) {
            (false, _) => Validity::Invalid,
            (true, false) => Validity::Unknown,
            (true, true) => Validity::Valid,
        };
        self.anomalies.sort_by(|a, b| a.ops.last().cmp(&b.ops.last()).then_with(|| a.kind.cmp(&b.kind)));
        CheckResult {
            valid,
            anomalies: self.anomalies,
            unknown: self.unknown,
            stats: self.stats,
            ..CheckResult::valid()
        }
    }
}

/// The points of a distribution, as Jepsen takes them: the value at ⌊n · point⌋ of the sorted ones. Null where
/// there are no values. O(n log n).
pub(crate) fn distribution(mut values: Vec<u64>) -> Value {
    values.sort_unstable();
    let Some(last) = values.len().checked_sub(1) else { return Value::Null };
    let at = |percent: usize| values[(values.len() * percent / 100).min(last)];
    json!({"count": values.len(), "p0": at(0), "p50": at(50), "p95": at(95), "p99": at(99), "p100": at(100)})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_distribution_is_taken_where_jepsen_takes_it() {
        assert_eq!(distribution(Vec::new()), Value::Null);
        let one = json!({"count": 1, "p0": 7, "p50": 7, "p95": 7, "p99": 7, "p100": 7});
        assert_eq!(distribution(vec![7]), one);
        let many = json!({"count": 200, "p0": 0, "p50": 100, "p95": 190, "p99": 198, "p100": 199});
        assert_eq!(distribution((0..200).rev().collect()), many);
    }

    #[test]
    fn a_proof_outweighs_a_doubt_and_many_are_counted_but_not_shown() {
        let mut findings = Findings::new();
        findings.undecided("who knows".to_owned());
        for at in 0..25_u64 {
            findings.anomaly("diverged", None, vec![30 - at, 1], vec![1, 2], || format!("the {at}th"));
        }
        let answer = findings.answer();
        assert_eq!(answer.valid, Validity::Invalid);
        assert_eq!((answer.anomalies.len(), &answer.stats["diverged"]), (10, &json!(25)));
        assert_eq!((&answer.anomalies[0].ops, &answer.anomalies[0].context), (&vec![1, 21], &vec![2]));
        let mut doubt = Findings::new();
        doubt.undecided("who knows".to_owned());
        assert_eq!(doubt.answer().valid, Validity::Unknown);
        assert_eq!(Findings::new().answer().valid, Validity::Valid);
    }
}
