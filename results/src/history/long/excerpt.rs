//! Selects the operations of a long history that reports need: those that findings cite and, as far as memory allows, the other
//! operations on the same keys and those nearby.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use growler_checker::history::key_groups::hash_of;
use growler_checker::history::{Event, Key};
use growler_checker::verdict::Anomaly;
use rustc_hash::{FxHashMap, FxHashSet};

use super::LongHistory;
use super::record::each_record;
use crate::text::proof::shown_proof;

/// The first `SURROUNDED` findings also get the operations within `NEAR` indexes of their last shown operation.
const SURROUNDED: usize = 10;
const NEAR: u64 = 2_000;
/// The first `WITH_CONTEXT` findings also get up to `CONTEXT_MAX` operations of their context.
const WITH_CONTEXT: usize = 100;
const CONTEXT_MAX: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct Excerpt {
    pub(crate) events: Vec<Event>,
    /// The hashes of the keys whose operations are all in `events`.
    whole: FxHashSet<u32>,
}

impl Excerpt {
    /// Reads the excerpt for `anomalies`, of which earlier ones have priority. `sample` has events from all over the history.
    /// Their operations are always kept, so that the excerpt spans the whole history.
    pub(crate) fn of(
        history: &LongHistory,
        sample: &[Event],
        anomalies: &[&Anomaly],
    ) -> Result<Self, String> {
        let mut cited: FxHashSet<u64> = sample.iter().map(|event| event.index).collect();
        for (number, anomaly) in anomalies.iter().enumerate() {
            cited.extend(shown_proof(anomaly).iter().chain(anomaly.ops.last()));
            cited.extend(anomaly.context.iter().take(if number < WITH_CONTEXT { CONTEXT_MAX } else { 0 }));
        }
        let centres: BTreeSet<u64> = anomalies
            .iter()
            .take(SURROUNDED)
            .filter_map(|anomaly| shown_proof(anomaly).last().copied())
            .collect();
        let is_near = |index: u64| {
            centres.range(index.saturating_sub(NEAR)..=index.saturating_add(NEAR)).next().is_some()
        };

        let mut bytes_left = history.extent.batch_bytes / 2;
        let groups = fitting_groups(history, anomalies, bytes_left);
        // A nearby operation is admitted at its invocation. `open` ensures that its completion is kept too.
        let mut open = FxHashSet::default();
        let (events, _) = history.gather(std::slice::from_ref(&history.log), u64::MAX, &mut |record| {
            if groups.contains(&history.group_of(record)) || cited.contains(&record.operation) {
                return true;
            }
            let may_begin = || record.index == record.operation && bytes_left > 0 && is_near(record.index);
            let is_kept = open.remove(&record.operation) || (may_begin() && open.insert(record.operation));
            bytes_left = bytes_left.saturating_sub(if is_kept { record.footprint } else { 0 });
            is_kept
        })?;

        let keys = anomalies.iter().map(|anomaly| hash_of(anomaly.key.as_ref()));
        let whole = keys.filter(|&key| groups.contains(&history.groups.group_of(key))).collect();
        Ok(Self { events, whole })
    }

    pub(crate) fn has_all_of(&self, key: Option<&Key>) -> bool {
        self.whole.contains(&hash_of(key))
    }
}

/// The hashes of the anomalies' key groups (keys that share operations) whose events fit in `bytes_left` of memory together,
/// chosen greedily in the anomalies' order. Scans the history to measure them.
fn fitting_groups(history: &LongHistory, anomalies: &[&Anomaly], mut bytes_left: u64) -> FxHashSet<u32> {
    let hashes = || anomalies.iter().map(|anomaly| history.group_of_key(anomaly.key.as_ref()));
    let mut sizes: FxHashMap<u32, u64> = hashes().map(|hash| (hash, 0)).collect();
    if !sizes.is_empty() {
        each_record::<()>(&history.log, |record| {
            sizes.entry(history.group_of(record)).and_modify(|bytes| *bytes += record.footprint);
            ControlFlow::Continue(())
        });
    }

    let fits = |hash: &u32| {
        let bytes = sizes.remove(hash).filter(|bytes| (1..=bytes_left).contains(bytes));
        bytes_left -= bytes.unwrap_or(0);
        bytes.is_some()
    };
    hashes().filter(fits).collect()
}
