//! The history of one client of a server that loses writes.

use std::collections::BTreeSet;

use growler_checker::history::{Event, EventType, HistoryBuilder, Process};
use growler_plan::FaultEntry;
use serde_json::{Value, json};

const OPERATIONS: u64 = 3_000;
const OPERATION_NS: u64 = 10_000_000;
const ACTIVE_KEYS: u64 = 4;

/// When the final reads begin.
pub(super) const LOAD_NS: u64 = OPERATIONS * OPERATION_NS;

#[derive(Debug, Clone, Copy)]
pub(super) struct LossyServer {
    pub model: &'static str,
    /// The operations that precede a crash, which loses the last two writes.
    pub crashes: &'static [u64],
    /// The crashes that lose everything.
    pub wipes: &'static [u64],
    /// One write in so many is acknowledged and dropped.
    pub drops_every: u64,
    /// After so many operations, fresh keys replace the active ones.
    pub key_lifetime: u64,
    /// A read of the load misses so many of the latest writes.
    pub lag: usize,
}

impl LossyServer {
    pub(super) fn new(model: &'static str) -> Self {
        Self { model, crashes: &[], wipes: &[], drops_every: u64::MAX, key_lifetime: 200, lag: 0 }
    }

    /// Each active key is written, then each is read, and so on. Final reads of all keys follow.
    pub(super) fn history(self) -> Vec<Event> {
        let (mut history, mut log, mut writes) = (HistoryBuilder::new(), Vec::new(), 0_u64);
        let mut keys = BTreeSet::new();
        for nth in 0..OPERATIONS {
            if self.crashes.contains(&nth) {
                log.truncate(if self.wipes.contains(&nth) { 0 } else { log.len() - 2 });
            }
            let key = nth / self.key_lifetime * ACTIVE_KEYS + nth % ACTIVE_KEYS;
            keys.insert(key);
            if (nth / ACTIVE_KEYS).is_multiple_of(2) {
                writes += 1;
                history = self.write(history, key, writes, &log);
                log.extend((!writes.is_multiple_of(self.drops_every)).then_some((key, writes)));
            } else {
                history = self.read(history, key, &log[..log.len().saturating_sub(self.lag)]);
            }
        }
        self.with_crashes(Self::timed(
            keys.into_iter().fold(history, |history, key| self.read(history, key, &log)),
        ))
    }

    /// Inserts the nemesis' events.
    fn with_crashes(self, mut events: Vec<Event>) -> Vec<Event> {
        for &nth in self.crashes.iter().rev() {
            let event = |f| Event {
                time: nth * OPERATION_NS,
                ..Event::new(Process::Nemesis, EventType::Info, f, Value::Null)
            };
            events.splice(2 * nth as usize..2 * nth as usize, ["kill", "start"].map(event));
        }
        events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);
        events
    }

    /// Spreads the load over 30 s, and marks the operations after it as final. A run does not mark transactions.
    pub(super) fn timed(history: HistoryBuilder) -> Vec<Event> {
        let mut events = history.events();
        for event in &mut events {
            event.time = event.index * OPERATION_NS / 2;
            event.via = (event.index >= 2 * OPERATIONS && event.f != "txn").then(|| "final".into());
        }
        events
    }

    pub(super) fn faults(self) -> Vec<FaultEntry> {
        let kill = |nth: &u64| FaultEntry {
            fault: "kill".to_owned(),
            actual: Some((nth * OPERATION_NS, Some(nth * OPERATION_NS))),
            ..FaultEntry::default()
        };
        self.crashes.iter().map(kill).collect()
    }

    fn write(self, history: HistoryBuilder, key: u64, value: u64, log: &[(u64, u64)]) -> HistoryBuilder {
        match self.model {
            "list-append" => {
                transaction(history, json!([["append", key, value]]), json!([["append", key, value]]))
            }
            "rw-register" => transaction(
                history,
                json!([["r", key, null], ["w", key, value]]),
                json!([["r", key, values(key, log).last()], ["w", key, value]]),
            ),
            "set" => history.on(format!("k{key}").as_str()).invoke(0, "add", value).ok(0, value),
            _ => history.on(format!("k{key}").as_str()).write(0, value),
        }
    }

    fn read(self, history: HistoryBuilder, key: u64, log: &[(u64, u64)]) -> HistoryBuilder {
        let values = values(key, log);
        match self.model {
            "list-append" => transaction(history, json!([["r", key, null]]), json!([["r", key, values]])),
            "rw-register" => {
                transaction(history, json!([["r", key, null]]), json!([["r", key, values.last()]]))
            }
            "set" => history.on(format!("k{key}").as_str()).read(0, values),
            _ => history.on(format!("k{key}").as_str()).read(0, json!(values.last())),
        }
    }
}

fn values(key: u64, log: &[(u64, u64)]) -> Vec<u64> {
    log.iter().filter(|(of, _)| *of == key).map(|(_, value)| *value).collect()
}

fn transaction(history: HistoryBuilder, request: Value, result: Value) -> HistoryBuilder {
    history.invoke(0, "txn", request).ok(0, result)
}
