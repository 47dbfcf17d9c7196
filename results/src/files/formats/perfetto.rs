//! Writes a history as a trace for Perfetto, in Chrome's JSON trace event format.
//!
//! Each node is a process of the trace, and each client is a thread of every node that it called. One more process holds the
//! run's [`Annotations`], the nemesis' events and the throughput.

mod annotations;
mod writer;

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Write};

use growler_checker::history::{Event, Operation, Outcome, Process};
use serde_json::{Map, Value};

use crate::series::bucket_for;
use crate::text::narrative::label::label;
use crate::text::words::{clip, clipped, counted_up};
pub use annotations::Annotations;
use writer::{Slice, Writer};

/// The maximum length, in characters, of each value in a trace event's `args`. Longer values are truncated.
const ARGUMENT_CHARS_MAX: usize = 2_000;

/// A history whose first time is later than this (116 days) is shifted to begin at 0. Perfetto reads times as doubles, which
/// would lose the nanoseconds of such large values.
const EPOCH_NS_MIN: u64 = 10_000_000_000_000_000;

/// Maps events to the trace's time.
#[derive(Debug, Clone, Copy)]
enum Clock {
    /// Nanoseconds since this time.
    Since(u64),
    /// The history has no times, so each event takes a millisecond.
    Order,
}

impl Clock {
    fn of(events: &[Event], annotations: &Annotations) -> Self {
        let first = events.iter().map(|event| event.time).min().unwrap_or(0);
        if annotations.has_spans() {
            Self::Since(0)
        } else if events.iter().all(|event| event.time == first) {
            Self::Order
        } else {
            Self::Since(if first < EPOCH_NS_MIN { 0 } else { first })
        }
    }

    fn time(self, position: usize, event: &Event) -> u64 {
        match self {
            Self::Since(origin) => event.time - origin,
            Self::Order => position as u64 * 1_000_000,
        }
    }

    fn start(self, op: &Operation<'_>) -> u64 {
        self.time(op.call, op.invocation)
    }

    fn end(self, op: &Operation<'_>) -> Option<u64> {
        Some(self.time(op.ret?, op.completion?).max(self.start(op)))
    }
}

/// Writes the trace to `out`. `operations` are those of `events`; with `key`, findings on other keys are left out.
pub(super) fn write(
    events: &[Event],
    operations: &[Operation<'_>],
    annotations: &Annotations,
    key: Option<&str>,
    out: &mut dyn Write,
) -> io::Result<()> {
    let clock = Clock::of(events, annotations);
    let timed = || events.iter().enumerate().map(|(position, event)| (clock.time(position, event), event));
    let end_ns = timed().map(|(time, _)| time).max().unwrap_or(0);
    let mut writer = Writer::begin(out)?;

    let untimed = if matches!(clock, Clock::Order) { " (no times: 1 ms per event)" } else { "" };
    writer.process(&format!("{}{untimed}", annotations.title()))?;
    annotations.write(&mut writer, key)?;
    let nemesis = timed().filter(|(_, event)| event.process == Process::Nemesis);
    writer.track("nemesis", nemesis.map(|(time, event)| (time, time, event)).collect(), |event| {
        Ok(Slice { name: clipped(&event.f), category: "nemesis", args: arguments(fields(event)?) })
    })?;
    throughput(&mut writer, operations, clock, end_ns)?;

    let mut nodes: BTreeMap<_, BTreeMap<_, Vec<_>>> = BTreeMap::new();
    for op in operations {
        let client = nodes.entry(op.node().map(counted_up)).or_default().entry(op.session()).or_default();
        // An operation without a completion may take effect at any later time.
        client.push((clock.start(op), clock.end(op).unwrap_or(end_ns), op));
    }
    let findings = annotations.findings_by_operation();
    for (node, clients) in nodes {
        writer.process(
            &node.map_or_else(|| "clients".to_owned(), |(_, node)| format!("node {}", clipped(node))),
        )?;
        for (client, operations) in clients {
            let name = format!("client {}", client.unwrap_or_default());
            writer.track(&name, operations, |op| operation(op, &findings))?;
        }
    }
    writer.end()
}

fn operation(op: &Operation<'_>, findings: &HashMap<u64, Vec<usize>>) -> io::Result<Slice> {
    let mut args = fields(op.invocation)?;
    if let Some(completion) = op.completion {
        let mut completion = fields(completion)?;
        for (field, renamed) in
            [("value", "result"), ("index", "completion_index"), ("time", "completion_time")]
        {
            args.extend(completion.remove(field).map(|value| (renamed.to_owned(), value)));
        }
        for (field, value) in completion {
            match args.get(&field) {
                None => args.insert(field, value),
                Some(invoked) if *invoked != value => args.insert(format!("completion_{field}"), value),
                Some(_) => None,
            };
        }
    }
    args.insert("outcome".to_owned(), op.outcome().name().into());
    args.extend(
        findings.get(&op.invocation.index).map(|numbers| ("findings".to_owned(), numbers.as_slice().into())),
    );
    let key = op.key().map(|key| format!("{}: ", clipped(&key.to_string()))).unwrap_or_default();
    let outcome = match op.outcome() {
        Outcome::Ok => "",
        Outcome::Fail => " (fail)",
        Outcome::Info if op.completion.is_none() => " (never completed)",
        Outcome::Info => " (info)",
    };
    Ok(Slice { name: format!("{key}{}{outcome}", label(op)), category: "operation", args: arguments(args) })
}

/// An event's fields as the history has them, without its type and its raw requests.
fn fields(event: &Event) -> io::Result<Map<String, Value>> {
    let Value::Object(mut fields) = serde_json::to_value(event)? else { return Ok(Map::new()) };
    fields.retain(|name, _| name != "type" && name != "calls");
    Ok(fields)
}

/// Prepares fields as a trace event's `args`. Nested values and null become text, because Perfetto would show a row for each
/// element and none for null. All text is truncated to `ARGUMENT_CHARS_MAX`.
fn arguments(mut fields: Map<String, Value>) -> Map<String, Value> {
    for value in fields.values_mut() {
        match value {
            Value::Bool(_) | Value::Number(_) => {}
            Value::String(text) => *text = clip(text, ARGUMENT_CHARS_MAX),
            _ => *value = clip(&value.to_string(), ARGUMENT_CHARS_MAX).into(),
        }
    }
    fields
}

/// Writes a counter of completions per second for each outcome, from 0 to `end_ns`. Writes nothing if the history has no times.
fn throughput(
    writer: &mut Writer<'_>,
    operations: &[Operation<'_>],
    clock: Clock,
    end_ns: u64,
) -> io::Result<()> {
    if matches!(clock, Clock::Order) {
        return Ok(());
    }
    let bucket_ns = bucket_for(end_ns);
    // The last bucket stays empty, and ends the counters at zero.
    let mut buckets = vec![[0_u64; 3]; (end_ns / bucket_ns) as usize + 2];
    for op in operations {
        if let Some(end) = clock.end(op) {
            buckets[(end / bucket_ns) as usize][op.outcome() as usize] += 1;
        }
    }
    for (counts, bucket) in buckets.iter().zip(0_u64..) {
        let rates = [Outcome::Ok, Outcome::Fail, Outcome::Info].map(|outcome| {
            (outcome.name().to_owned(), (counts[outcome as usize] as f64 * 1e9 / bucket_ns as f64).into())
        });
        writer.counter("operations/s", bucket * bucket_ns, &rates.into_iter().collect())?;
    }
    Ok(())
}
