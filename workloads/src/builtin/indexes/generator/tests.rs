//! The load of `index` against indexes that lag or drop updates.

use std::collections::BTreeSet;

use growler_checker::history::Process;

use super::*;
use crate::registry::tests::shape;

/// The seconds at which the global index is read at the end, and whether as eventual, if it shows this value.
fn final_index_reads(shown: i64, deadline: Deadline) -> Vec<(u64, bool)> {
    let shape = Shape { catch_up: deadline, ..shape() };
    let mut generator = crate::create("index", &shape).unwrap().generator(&shape);
    generator.finish();
    let (mut reads, mut second) = (Vec::new(), 0);
    while let Next::Op(first) =
        generator.next(&Context { time: Duration::from_secs(second), client: 0, nodes: 1 })
    {
        for op in std::iter::once(&first).chain(&first.with) {
            let mut value = if op.key == Some("g0/00".into()) { json!(7) } else { Value::Null };
            if op.f == INDEX_READ {
                reads.push((second, op.consistency.is_some()));
                (second, value) = (second + 5, json!([[["g0/00", shown]]]));
            }
            for kind in [EventType::Invoke, EventType::Ok] {
                let event = Event::new(Process::Client(0), kind, op.f.clone(), value.clone());
                generator.update(&Event { key: op.key.clone(), via: op.via.clone(), ..event });
            }
        }
    }
    reads
}

/// A table whose global indexes drop the updates of one second, on a virtual clock.
struct Lossy {
    generator: Box<dyn Generator>,
    now: Duration,
    drops_in: u64,
    entries: BTreeMap<String, i64>,
    /// The items whose last update was dropped.
    wrong: BTreeSet<String>,
    /// When each read that is not marked eventual was sent to a global index.
    proofs: Vec<Duration>,
}

impl Lossy {
    fn after_load(drops_in: u64, seconds: u64) -> Self {
        let shape = Shape { catch_up: Deadline::bound(Duration::from_secs(10)), ..shape() };
        let generator = crate::create("index", &shape).unwrap().generator(&shape);
        let (entries, wrong, proofs) = Default::default();
        let mut table = Self { generator, now: Duration::ZERO, drops_in, entries, wrong, proofs };
        while table.now.as_secs() < seconds {
            let next = table.generator.next(&Context { time: table.now, client: 0, nodes: 1 });
            table.serve(next);
        }
        table
    }

    fn checkpoint(&mut self) -> Duration {
        let began = self.now;
        self.generator.begin_checkpoint();
        while let Some(checkpoint) = self.generator.checkpoint() {
            let next = checkpoint.read(&Context { time: self.now, client: 0, nodes: 1 });
            self.serve(next);
        }
        self.now - began
    }

    fn serve(&mut self, next: Next) {
        self.now += Duration::from_millis(1);
        let Next::Op(op) = next else { return };
        let result = match op.f.as_str() {
            "write" => self.write(op.key_text(), &op.value),
            INDEX_READ if op.value == json!([]) => {
                self.proofs.extend(op.consistency.is_none().then_some(self.now));
                json!([Vec::from_iter(&self.entries)])
            }
            INDEX_STATUS => json!("ACTIVE"),
            _ => Value::Null,
        };
        for (kind, value) in [(EventType::Invoke, op.value.clone()), (EventType::Ok, result)] {
            let event = Event::new(Process::Client(0), kind, op.f.clone(), value);
            let time = self.now.as_nanos() as u64;
            self.generator.update(&Event { key: op.key.clone(), via: op.via.clone(), time, ..event });
        }
    }

    fn write(&mut self, key: String, value: &Value) -> Value {
        let entry = value.as_i64().filter(|value| index_key(&key, *value).is_some());
        self.wrong.remove(&key);
        match entry {
            _ if self.now.as_secs() == self.drops_in => {
                self.wrong.extend((self.entries.get(&key) != entry.as_ref()).then_some(key));
            }
            Some(entry) => _ = self.entries.insert(key, entry),
            None => _ = self.entries.remove(&key),
        }
        value.clone()
    }
}

#[test]
fn a_retired_item_whose_entry_is_wrong_is_never_written_again() {
    let (early, late) = (Lossy::after_load(1, 4), Lossy::after_load(1, 20));
    assert_eq!(early.wrong, late.wrong);
    assert!(late.wrong.iter().any(|key| key.starts_with('g')) && late.wrong.len() > 100);
}

#[test]
fn a_checkpoint_waits_for_the_whole_deadline_only_if_an_entry_is_wrong_and_only_once() {
    let mut correct = Lossy::after_load(u64::MAX, 5);
    assert!(correct.checkpoint() < Duration::from_secs(1) && correct.proofs.is_empty());

    let mut lossy = Lossy::after_load(1, 5);
    assert!(lossy.checkpoint() > Duration::from_secs(11));
    assert!(lossy.checkpoint() < Duration::from_secs(2));
    assert_eq!(lossy.proofs.len(), 1);
}

#[test]
fn an_index_is_added_to_a_remote_table_only_in_a_long_run() {
    for (is_remote, minutes, expected) in [(false, 1, true), (true, 19, false), (true, 20, true)] {
        let duration = Duration::from_secs(60 * minutes);
        let shape = Shape { is_remote, duration, ..shape() };
        let mut generator = crate::create("index", &shape).unwrap().generator(&shape);
        let is_added = (0..10).any(|second| {
            let context = Context { time: Duration::from_secs(second), client: 0, nodes: 1 };
            matches!(generator.next(&context), Next::Op(op) if op.f == INDEX_STATUS)
        });
        assert_eq!(is_added, expected, "{is_remote} {minutes}");
    }
}

#[test]
fn a_global_index_is_read_until_it_matches_the_table_or_the_deadline_passes() {
    let wait = Duration::from_secs(10);
    assert_eq!(final_index_reads(7, Deadline::bound(wait)), [(0, true)]);
    assert_eq!(final_index_reads(6, Deadline::bound(wait)), [(0, true), (5, true), (10, false)]);
    assert_eq!(final_index_reads(6, Deadline::unbounded(wait)), [(0, true), (5, true), (10, true)]);
}
