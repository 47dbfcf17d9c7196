//! Contention: the writes that overlapped another write to the same key.
//!
//! A store can lose an update only when two writes overlap, so a run must show that enough did (`--min-exposure`). Writes
//! are counted by kind, from the order of events alone: two operations overlap if each was invoked before the other
//! completed. An indeterminate operation ends when its client gives up, although it may take effect later.
//!
//! A transaction counts as a write of each object that it changes. Objects that a writing transaction only *checks* are
//! counted separately, because a check is tested only if another write overlaps it.
//!
//! A write counts as unacknowledged if the checker excluded its condition or acknowledgement, as part of an allowed anomaly.
//!
//! **Cost.** O(n log n). The number of writes that overlap an operation is the number that began before it ended, minus the
//! number that ended before it began.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::dynamodb::restore::{BACKUP, RESTORE, RESTORE_STEP};
use growler_checker::history::payload::is_request;
use growler_checker::history::{Key, Operation, Outcome, Overlaps, POLL, TRANSACTION, objects_of};
use growler_checker::verdict::{Dropped, Facet};
use serde::{Deserialize, Serialize};

/// Contention: how many writes overlapped another write to the same key, by kind of write.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Exposure {
    /// Conditional writes.
    pub conditional: Raced,
    /// Unconditional writes, and the objects that transactions write.
    pub blind: Raced,
    /// Unconditional deletes.
    pub deletes: Raced,
    /// Objects that a writing transaction only checks. They do not count towards `--min-exposure`.
    pub checks: Raced,
    /// The mean number of concurrent operations, without the reads of checkpoints and final reads.
    pub open: f64,
}

/// The contention of one kind of write.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Raced {
    /// The number of writes.
    pub operations: u64,
    /// The number of writes that overlapped another write to their key.
    pub overlapped: u64,
    /// The number of overlapping writes that were acknowledged.
    pub acknowledged: u64,
}

/// The mean number of concurrent operations that a load at a fixed rate must reach before contention is required of it.
pub const OPEN_MIN: f64 = 2.0;

/// A write, with the positions of its invocation and completion in the history.
struct Write {
    call: usize,
    ret: usize,
    sort: WriteKind,
    ok: bool,
}

#[derive(Clone, Copy)]
enum WriteKind {
    Conditional,
    Blind,
    Delete,
    /// A transaction's check of an object that it does not write.
    Check,
}

impl Exposure {
    /// Counts the overlapping writes among `operations`. `dropped` lists the observations that the checker excluded: a write
    /// whose condition or acknowledgement is among them still counts, but as unacknowledged.
    #[must_use]
    pub fn of<'d>(operations: &[Operation<'_>], dropped: impl IntoIterator<Item = &'d Dropped>) -> Self {
        let mut sum = ExposureSum::default();
        sum.add(operations, dropped);
        sum.exposure
    }

    /// Adds the writes among `operations` to the counts.
    fn add<'d>(&mut self, operations: &[Operation<'_>], dropped: impl IntoIterator<Item = &'d Dropped>) {
        let denied = dropped.into_iter().filter(|dropped| dropped.facet != Facet::Images);
        let denied: BTreeSet<Option<u64>> = denied.map(|dropped| dropped.op).collect_tree();
        let mut keys: BTreeMap<Option<&Key>, Vec<Write>> = BTreeMap::new();
        let mut objects: BTreeMap<String, Vec<Write>> = BTreeMap::new();
        for operation in operations {
            if operation.f() == TRANSACTION {
                let ok = operation.outcome() == Outcome::Ok;
                let (call, ret) = (operation.call, operation.ret.unwrap_or(usize::MAX));
                // For each object, whether the transaction writes it.
                let mut about: BTreeMap<String, bool> = BTreeMap::new();
                for (object, is_written) in objects_of(operation.argument()) {
                    *about.entry(object).or_default() |= is_written;
                }
                let writes = about.values().any(|is_written| *is_written);
                for (object, is_written) in about.into_iter().filter(|_| writes) {
                    let sort = if is_written { WriteKind::Blind } else { WriteKind::Check };
                    objects.entry(object).or_default().push(Write { call, ret, sort, ok });
                }
            } else if let Some(sort) = write_kind(operation) {
                // An exclusion without an operation covers all remaining observations of its kind.
                let is_denied = denied.contains(&Some(operation.index)) || denied.contains(&None);
                let ok = !is_denied && operation.outcome() == Outcome::Ok;
                let (call, ret) = (operation.call, operation.ret.unwrap_or(usize::MAX));
                keys.entry(operation.key()).or_default().push(Write { call, ret, sort, ok });
            }
        }
        keys.values().chain(objects.values()).for_each(|writes| self.count(writes));
    }

    /// Adds the writes of one key to the counts.
    fn count(&mut self, writes: &[Write]) {
        let changes = writes.iter().filter(|write| !matches!(write.sort, WriteKind::Check));
        let all = Overlaps::new(changes.map(|write| (write.call, write.ret)));
        for write in writes {
            // `all` includes the write itself, unless it is only a check, so that overlap is discounted.
            let (raced, itself) = match write.sort {
                WriteKind::Conditional => (&mut self.conditional, 1),
                WriteKind::Blind => (&mut self.blind, 1),
                WriteKind::Delete => (&mut self.deletes, 1),
                WriteKind::Check => (&mut self.checks, 0),
            };
            let overlaps = all.meeting(write.call, write.ret) > itself;
            raced.operations += 1;
            raced.overlapped += u64::from(overlaps);
            raced.acknowledged += u64::from(overlaps && write.ok);
        }
    }

    /// The number of acknowledged writes that overlapped another write to their key. `checks` are not counted.
    #[must_use]
    pub fn acknowledged(&self) -> u64 {
        [self.conditional, self.blind, self.deletes].iter().map(|raced| raced.acknowledged).sum()
    }

    /// Says how many writes of each kind overlapped another write, in one line: `40 of 90 writes (35 ok), 2 of 9 deletes (2 ok)`.
    #[must_use]
    pub fn words(&self) -> String {
        let sorts = [
            ("conditional writes", self.conditional),
            ("writes", self.blind),
            ("deletes", self.deletes),
            ("checks", self.checks),
        ];
        let parts = sorts.iter().filter(|(_, raced)| raced.operations > 0).map(|(name, raced)| {
            format!("{} of {} {name} ({} ok)", raced.overlapped, raced.operations, raced.acknowledged)
        });
        let parts: Vec<_> = parts.collect();
        if parts.is_empty() { "no writes".to_owned() } else { parts.join(", ") }
    }
}

/// Classifies a write as conditional, blind or a delete. `None` if the operation is not a write.
fn write_kind(operation: &Operation<'_>) -> Option<WriteKind> {
    match operation.f() {
        "PutItem" | "UpdateItem" => Some(WriteKind::Blind),
        "DeleteItem" => Some(WriteKind::Delete),
        f if is_request(f) => None,
        "read" | "replica-read" | "get" | POLL | FINAL_READ | BACKUP | RESTORE | RESTORE_STEP => None,
        "cas" => Some(WriteKind::Conditional),
        // A transfer is conditional on sufficient funds.
        "transfer" => Some(WriteKind::Conditional),
        "remove" => Some(WriteKind::Delete),
        "write" if operation.argument().is_null() => Some(WriteKind::Delete),
        _ => Some(WriteKind::Blind),
    }
}

/// Sums the exposure over the chunks of a history. The result is a lower bound, because it misses the few overlaps between chunks.
#[derive(Default)]
pub(super) struct ExposureSum {
    pub(super) exposure: Exposure,
    occupancy: Occupancy,
}

impl ExposureSum {
    pub(super) fn add<'d>(
        &mut self,
        chunk: &[Operation<'_>],
        dropped: impl IntoIterator<Item = &'d Dropped>,
    ) {
        self.exposure.add(chunk, dropped);
        self.exposure.open = self.occupancy.add(chunk);
    }
}

/// How long the operations of a load were open. Final reads and those of checkpoints do not count, because they ignore `--rate`.
#[derive(Debug, Clone, Copy, Default)]
struct Occupancy {
    first_ns: Option<u64>,
    last_ns: u64,
    open_ns: u64,
}

impl Occupancy {
    /// Adds operations, and returns the mean number that were open, from the first invocation to the last.
    fn add(&mut self, operations: &[Operation<'_>]) -> f64 {
        for operation in operations.iter().filter(|one| !one.is_marked_final() && !one.is_provisional()) {
            let start_ns = operation.start_ns();
            self.first_ns = Some(self.first_ns.unwrap_or(start_ns).min(start_ns));
            self.last_ns = self.last_ns.max(start_ns);
            self.open_ns += operation.end_ns().map_or(0, |end_ns| end_ns - start_ns);
        }
        let span_ns = self.first_ns.map_or(0, |first_ns| self.last_ns - first_ns);
        if span_ns == 0 { 0.0 } else { self.open_ns as f64 / span_ns as f64 }
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Event, EventType, Process, pair};
    use rand::{RngExt, SeedableRng};
    use serde_json::{Value, json};

    use super::*;

    fn event(process: u64, kind: EventType, f: &str, key: &str, value: Value) -> Event {
        Event { key: Some(key.into()), ..Event::new(Process::Client(process), kind, f, value) }
    }

    #[test]
    fn a_check_guards_what_somebody_else_may_have_changed_meanwhile() {
        use EventType::{Invoke, Ok};
        let txn = |process, kind, steps| Event::new(Process::Client(process), kind, "txn", steps);
        let (checks, changes) =
            (json!([["r", "x", 1], ["w", "y", 2]]), json!([["r", "x", 1], ["w", "x", 3]]));
        let events = [
            txn(0, Invoke, checks.clone()),
            txn(1, Invoke, changes.clone()),
            txn(0, Ok, checks.clone()),
            txn(1, Ok, changes),
            txn(0, Invoke, checks.clone()),
            txn(0, Ok, checks),
            txn(1, Invoke, json!([["r", "x", null]])),
            txn(1, Ok, json!([["r", "x", 3]])),
        ];
        let exposure = Exposure::of(&pair(&events).unwrap(), &[]);
        assert_eq!(exposure.checks, Raced { operations: 2, overlapped: 1, acknowledged: 1 });
        assert_eq!((exposure.blind.operations, exposure.acknowledged()), (3, 0));
    }

    #[test]
    fn reads_that_ignore_the_rate_do_not_make_a_load_concurrent() {
        use EventType::{Invoke, Ok};
        use growler_checker::history::{CHECKPOINT, FINAL};
        for (via, open) in [(None, 10.5), (Some(FINAL), 1.0), (Some(CHECKPOINT), 1.0)] {
            let write = |kind, time| Event { time, ..event(0, kind, "write", "a", json!(1)) };
            let read = |process, kind, time| Event {
                time,
                via: via.map(Into::into),
                ..event(process, kind, "read", "a", Value::Null)
            };
            let mut events = vec![write(Invoke, 0), write(Ok, 5), write(Invoke, 10), write(Ok, 15)];
            events.extend([read(1, Invoke, 20), read(2, Invoke, 20), read(1, Ok, 120), read(2, Ok, 120)]);
            assert_eq!(Exposure::of(&pair(&events).unwrap(), &[]).open, open, "{via:?}");
        }
    }

    #[test]
    fn writes_of_a_key_that_were_open_together_raced() {
        use EventType::{Fail, Info, Invoke, Ok};
        let events = [
            event(0, Invoke, "write", "a", json!(1)),
            event(1, Invoke, "cas", "a", json!([1, 2])),
            event(2, Invoke, "write", "b", json!(3)),
            event(3, Invoke, "read", "b", Value::Null),
            event(0, Ok, "write", "a", json!(1)),
            event(1, Fail, "cas", "a", json!([1, 2])),
            event(2, Ok, "write", "b", json!(3)),
            event(3, Ok, "read", "b", json!(3)),
            event(4, Invoke, "write", "a", Value::Null),
            event(4, Ok, "write", "a", Value::Null),
            event(5, Invoke, "write", "a", Value::Null),
            event(6, Invoke, "write", "a", json!(9)),
            event(5, Info, "write", "a", Value::Null),
        ];
        let exposure = Exposure::of(&pair(&events).unwrap(), &[]);
        let raced = |operations, overlapped, acknowledged| Raced { operations, overlapped, acknowledged };
        assert_eq!(exposure.conditional, raced(1, 1, 0));
        assert_eq!(exposure.blind, raced(3, 2, 1), "on another key, or with a read, it is no race");
        assert_eq!(exposure.deletes, raced(2, 1, 0));
        assert_eq!(exposure.acknowledged(), 1);
        let expected = "1 of 1 conditional writes (0 ok), 2 of 3 writes (1 ok), 1 of 2 deletes (0 ok)";
        assert_eq!(exposure.words(), expected);
        for (dropped, left) in [
            (Dropped::whole(Some(0), Facet::Acknowledgements), 0),
            (Dropped::whole(Some(0), Facet::Images), 1),
            (Dropped::whole(Some(2), Facet::Conditions), 1),
            (Dropped::whole(None, Facet::Conditions), 0),
        ] {
            assert_eq!(Exposure::of(&pair(&events).unwrap(), [&dropped]).acknowledged(), left, "{dropped:?}");
        }
    }

    /// The brute-force oracle: compares every pair.
    fn by_pairs(events: &[Event]) -> [Raced; 3] {
        let operations = pair(events).unwrap();
        let mut raced = [Raced::default(); 3];
        for one in &operations {
            let Some(sort) = write_kind(one) else { continue };
            let end = |operation: &Operation<'_>| operation.ret.unwrap_or(usize::MAX);
            let overlaps = operations.iter().any(|other| {
                other.call != one.call
                    && other.key() == one.key()
                    && write_kind(other).is_some()
                    && other.call < end(one)
                    && one.call < end(other)
            });
            let ok = one.ret.is_some_and(|ret| events[ret].kind == EventType::Ok);
            let raced = &mut raced[sort as usize];
            raced.operations += 1;
            raced.overlapped += u64::from(overlaps);
            raced.acknowledged += u64::from(overlaps && ok);
        }
        raced
    }

    #[test]
    fn counting_says_what_looking_at_every_pair_says() {
        for seed in 0..2_000 {
            let mut rng = rand::rngs::ChaCha8Rng::seed_from_u64(seed);
            let (mut open, mut events) = (vec![None; 4], Vec::new());
            for _ in 0..rng.random_range(2..40) {
                let process = rng.random_range(0..open.len());
                let number = process as u64;
                match open[process].take() {
                    None => {
                        let f = ["read", "write", "cas", "remove"][rng.random_range(0..4)];
                        let key = ["a", "b"][rng.random_range(0..2)];
                        let value = if rng.random_bool(0.3) { Value::Null } else { json!(1) };
                        events.push(event(number, EventType::Invoke, f, key, value.clone()));
                        open[process] = Some((f, key, value));
                    }
                    Some((f, key, value)) => {
                        let kind = [EventType::Ok, EventType::Fail][rng.random_range(0..2)];
                        events.push(event(number, kind, f, key, value));
                    }
                }
            }
            let Exposure { conditional, blind, deletes, .. } = Exposure::of(&pair(&events).unwrap(), &[]);
            assert_eq!([conditional, blind, deletes], by_pairs(&events), "seed {seed}: {events:#?}");
        }
    }
}
