//! The load and the final reads of `global-table`, against a scripted clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::history::{Number, Process};

use super::*;
use crate::registry::tests::shape;

const STEP: Duration = Duration::from_millis(12);

fn generator(deadline: Deadline) -> GlobalGenerator {
    let regions = Regions::new(&["a", "a", "b", "b", "c", "c"].map(str::to_owned));
    GlobalGenerator::new(&shape(), regions, deadline)
}

/// Runs six workers in turn, each operation ending with what `result` returns, or failing if that is none.
fn drive(
    generator: &mut GlobalGenerator,
    steps: u32,
    result: impl Fn(&Invocation, Duration) -> Option<Value>,
) -> Vec<(u64, Duration, Invocation)> {
    let mut sent = Vec::new();
    for step in 0..steps {
        let (time, client) = (STEP * step, u64::from(step % 6));
        let op = match generator.next(&Context { time, client, nodes: 6 }) {
            Next::Op(op) => op,
            Next::Wait(_) => continue,
            Next::Done => break,
        };
        let event = |kind, value: Value| Event {
            client: Number::new(client),
            ..Event::new(Process::Client(client), kind, op.f.clone(), value)
        };
        generator.update(&event(EventType::Invoke, op.value.clone()));
        let ended = result(&op, time).map(|value| event(EventType::Ok, value));
        generator.update(&ended.unwrap_or_else(|| event(EventType::Fail, Value::Null)));
        sent.push((client, time, op));
    }
    sent
}

#[test]
fn workers_stay_in_their_regions_and_only_shared_keys_conflict() {
    let sent = drive(&mut generator(Deadline::bound(STEP)), 2000, |op, _| Some(op.value.clone()));
    let mut writes: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for (client, time, op) in &sent {
        let region = *client as usize % 3;
        assert_eq!((op.via.as_deref(), op.node.unwrap() / 2), (Some(["a", "b", "c"][region]), region));
        if op.f == "write" {
            writes.entry(op.key.as_ref().unwrap().to_string()).or_default().push((
                region,
                *time,
                op.value.is_null(),
            ));
        }
    }
    let (single, shared): (Vec<_>, Vec<_>) = writes.iter().partition(|(key, _)| key.starts_with("single"));
    assert!(
        single.len() * 2 > shared.len() && shared.len() * 2 > single.len(),
        "{} {}",
        single.len(),
        shared.len()
    );
    assert!(single.iter().all(|(_, writes)| writes.iter().all(|write| write.0 == writes[0].0)));
    assert!(writes.values().all(|writes| writes.len() as u64 <= WRITES_MAX));
    let last_two = shared.iter().filter_map(|(_, writes)| writes.last_chunk::<2>());
    let conflicts: Vec<_> = last_two.filter(|[a, b]| a.0 != b.0 && b.1 <= a.1 + STEP).collect();
    assert!(conflicts.len() >= 30, "{}", conflicts.len());
    assert!(conflicts.iter().filter(|[a, b]| !a.2 && b.2).count() >= 5);
    let values: Vec<_> = sent.iter().filter_map(|(.., op)| op.value.as_i64()).collect();
    assert_eq!(BTreeSet::from_iter(&values).len(), values.len());
}

/// The final reads of one key, of which region `c` returns another value until `lag` has passed.
fn final_reads(deadline: Deadline, lag: Duration) -> Vec<(u64, Duration, Invocation)> {
    let mut generator = generator(deadline);
    drive(&mut generator, 1, |op, _| Some(op.value.clone()));
    generator.finish();
    let sent = drive(&mut generator, 2000, |op, time| {
        // Node 0 is down.
        (op.node != Some(0)).then(|| Value::from(op.via.as_deref() == Some("c") && time < lag))
    });
    assert!(sent.iter().all(|(.., op)| op.f == FINAL_READ));
    assert!(sent.last().unwrap().1 < 2 * deadline.wait);
    sent
}

#[test]
fn only_a_bound_that_has_passed_is_followed_by_an_unmarked_round() {
    let (second, never) = (Duration::from_secs(1), Duration::MAX);
    let unmarked = |sent: Vec<(u64, Duration, Invocation)>| {
        let these = sent.into_iter().filter(|(.., op)| op.consistency.is_none() && op.node != Some(0));
        these.map(|(_, time, _)| time >= 3 * second).collect::<Vec<_>>()
    };
    assert_eq!(unmarked(final_reads(Deadline::bound(3 * second), never)), [true; 3]);
    assert!(unmarked(final_reads(Deadline::unbounded(3 * second), never)).is_empty());
    let converging = final_reads(Deadline::bound(3 * second), second);
    assert!((second..2 * second).contains(&converging.last().unwrap().1));
    assert!(unmarked(converging).is_empty());
}
