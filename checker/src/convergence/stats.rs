//! The rates and counts that the checks of sessions, causality and staleness share.

use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::history::version_index::{Action, Entry, Order, Rules, VersionIndex};
use crate::verdict::collector::Findings;
use crate::verdict::stats::Stat;

/// The number of operations checked, and of those that violated the guarantee.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Rate {
    pub(super) judged: u64,
    pub(super) violated: u64,
}

impl Rate {
    pub(super) fn count(&mut self, violated: bool) {
        self.judged += 1;
        self.violated += u64::from(violated);
    }

    pub(super) fn json(self) -> Value {
        json!({
            "judged": self.judged,
            "violated": self.violated,
            "share": self.violated as f64 / self.judged.max(1) as f64,
        })
    }
}

/// Records each field of a struct as a stat of the same name.
pub(super) fn record(counts: &impl Serialize, findings: &mut Findings) {
    if let Value::Object(fields) = json!(counts) {
        fields.into_iter().for_each(|(name, count)| findings.stat(&name, count));
    }
}

/// Records as stats the numbers of keys, sessions, successful reads and acknowledged writes, and the number of keys by what
/// orders their versions: clocks, timestamps, integers, real time (only with `rules.ordered_writes`) or nothing.
pub(super) fn summarize(index: &VersionIndex<'_>, rules: Rules, findings: &mut Findings) {
    let mut orders = Map::new();
    for order in [Order::Clock, Order::Timestamp, Order::Integer, Order::RealTime] {
        let keys = index.orders.iter().filter(|&&of_key| of_key == order).count();
        let promised = if order == Order::RealTime && !rules.ordered_writes { Order::Nothing } else { order };
        if keys > 0 {
            orders.insert(promised.name().to_owned(), json!(keys));
        }
    }
    let count =
        |counted: fn(&Entry<'_>) -> bool| json!(index.entries.iter().filter(|&entry| counted(entry)).count());
    let reads = count(|entry| entry.act == Action::Read && entry.is_ok());
    let writes = count(|entry| entry.act.writes() && entry.is_ok());
    findings.stat(Stat::KEYS.name(), index.keys.len());
    findings.stat("orders", orders);
    findings.stat(Stat::READS.name(), reads);
    findings.stat("sessions", index.sessions.len());
    findings.stat(Stat::WRITES.name(), writes);
}
