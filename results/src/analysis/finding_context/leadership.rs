//! Who claimed to lead one partition in a span of time.

use std::collections::{BTreeMap, BTreeSet};

use crate::files::leaders::Tenure;
use crate::text::visible::visible;

#[derive(Debug)]
pub(crate) struct Leadership<'a> {
    /// Empty if the system names no partitions.
    pub(crate) partition: &'a str,
    /// The tenures that overlap the span, ordered by start.
    pub(crate) tenures: Vec<&'a Tenure>,
    /// The first two that overlap.
    pub(crate) overlap: Option<(&'a Tenure, &'a Tenure)>,
    span: (u64, u64),
}

impl<'a> Leadership<'a> {
    /// The leadership of each of `partitions`, or of all partitions if the tenures name none of these. Overlapping claims
    /// come first, then changes of leader.
    pub(super) fn during(tenures: &'a [Tenure], partitions: &BTreeSet<&str>, span: (u64, u64)) -> Vec<Self> {
        let is_named = |tenure: &Tenure| partitions.contains(tenure.partition.as_str());
        let takes_all = !tenures.iter().any(is_named);
        let mut by_partition: BTreeMap<&str, Vec<&Tenure>> = BTreeMap::new();
        for tenure in tenures.iter().filter(|tenure| takes_all || is_named(tenure)) {
            let found = by_partition.entry(&tenure.partition).or_default();
            found.extend((tenure.from_ns <= span.1 && tenure.to_ns >= span.0).then_some(tenure));
        }
        let of = |(partition, tenures): (&'a str, Vec<&'a Tenure>)| {
            // Until two overlap, each tenure ends before the next, so neighbours are enough.
            let pair = tenures.windows(2).find(|pair| pair[1].from_ns < pair[0].to_ns);
            Self { partition, overlap: pair.map(|pair| (pair[0], pair[1])), tenures, span }
        };
        let mut all: Vec<_> = by_partition.into_iter().map(of).collect();
        all.sort_by_key(|one| (one.overlap.is_none(), one.is_steady()));
        all
    }

    /// Whether one node led throughout.
    pub(super) fn is_steady(&self) -> bool {
        matches!(self.tenures[..], [only] if only.from_ns <= self.span.0 && only.to_ns >= self.span.1)
    }

    pub(crate) fn summary(&self) -> String {
        let (object, of) = (of_partition(" ", self.partition), of_partition(" of ", self.partition));
        let mut nodes: Vec<&str> = self.tenures.iter().map(|tenure| tenure.node.as_str()).collect();
        nodes.dedup();
        let summary = match (self.overlap, nodes.as_slice()) {
            (Some((first, second)), _) => {
                let (a, b) = ((&first.node).min(&second.node), (&first.node).max(&second.node));
                format!("{a} and {b} both claimed to lead{object}")
            }
            (None, []) => format!("no node was known to lead{object}"),
            (None, [node]) if self.is_steady() => format!("{node} was the leader{of}"),
            (None, [node]) => format!("{node} was the leader{of} for part of the time"),
            (None, [old, new]) => format!("the leader{of} changed from {old} to {new}"),
            (None, all) => format!("the leader{of} changed {} times", all.len() - 1),
        };
        visible(&summary).into_owned()
    }
}

/// A partition's name after `prefix`. Empty if it has no name.
pub(crate) fn of_partition(prefix: &str, partition: &str) -> String {
    if partition.is_empty() { String::new() } else { format!("{prefix}{partition}") }
}
