//! Finds elements that no replica finally holds, although an ordinary read may still have returned them.

use std::collections::HashMap;

use super::report::{Audit, Missing};
use crate::anomaly;
use crate::convergence::final_state::replaced;
use crate::convergence::final_state::responses::{End, QuietPeriods, Source};
use crate::convergence::proof::not_in_final_reads;
use crate::convergence::replicas::SETTLE;
use crate::history::version_index::{Moment, OpId, Rules};
use crate::history::{History, Key};

impl Audit {
    /// Reports the `missing` elements that are certainly lost: the last round of `replica-read`s is final, the element was
    /// acknowledged before it, and every read in it queried the element.
    pub(super) fn missing(&mut self, history: &History<'_>, missing: Vec<Missing<'_>>) {
        if missing.is_empty() {
            return;
        }
        let index = history.version_index(Rules::default());
        let quiet = QuietPeriods::new(history.events(), SETTLE);
        let by_key = replaced::by_key(index);
        let mut endings: HashMap<Option<&Key>, Option<End>> = HashMap::new();
        for (places, &key) in by_key.iter().zip(index.keys.iter()) {
            if missing.iter().any(|missing| missing.key == key) {
                let end = quiet.ending(index, places).seen().filter(|end| end.source == Source::Replicas);
                endings.insert(key, end);
            }
        }
        for Missing { key, value, acknowledged, add } in missing {
            let Some(Some(end)) = endings.get(&key) else { continue };
            // A read of only some elements lists them in its argument.
            let asks = |&place: &OpId| {
                index.operation(place).argument().as_array().is_none_or(|asked| asked.contains(value))
            };
            if Moment::of(acknowledged) >= end.since || !end.answers.iter().all(asks) {
                continue;
            }
            self.totals.lost_in_replicas += 1;
            self.findings.add_with(anomaly::LOST_ELEMENT, || not_in_final_reads(index, end, add));
        }
    }
}
