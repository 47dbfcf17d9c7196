//! Describes a counterexample in words: each operation with its client, time and node, and the faults that were active.
//!
//! A counterexample cites two kinds of operation. Those of the *proof* contradict each other, and those of the
//! *context* only help the reader. Each sentence describes one operation and carries its index, so that a reader can
//! look it up. Values in the proof are never truncated, because a reader needs all of them to check a sum or to see
//! that an element is missing. Values in the context and in the labels of diagrams are. The summary and the report
//! share this text.

pub(crate) mod api;
mod purpose;

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::dynamodb::restore::{BACKUP, RESTORE, Request, Source};
use growler_checker::history::payload::CustomCall;
use growler_checker::history::{Event, INDEX_READ, Operation, Outcome, POLL, REPLICA_READ};
use growler_checker::verdict::Anomaly;
use growler_plan::{FaultEntry, Plan};
use serde_json::Value;

use crate::text::proof::shown_proof;
use crate::text::words::{LABEL_CHARS_MAX, clip, clipped, counted_up, duration, join_and, seconds};

/// The most characters of a value or a name in a sentence about a context operation.
const CONTEXT_CHARS_MAX: usize = 1_000;

/// The most operations shown for one anomaly, unless its proof has more. Checks do not limit the context.
pub(crate) const STEPS_MAX: usize = 60;

/// The operations of an anomaly, and the faults around them.
#[derive(Debug)]
pub(crate) struct Story<'a> {
    /// The operations, in the order of their invocations.
    pub(crate) steps: Vec<Step<'a>>,
    /// The number of cited operations, of the proof or the context, that are left out of `steps`.
    pub(crate) omitted: usize,
    /// The faults active between the first invocation and the last completion.
    pub(crate) faults: Vec<&'a FaultEntry>,
    /// That interval, in nanoseconds since the run began.
    pub(crate) span: (u64, u64),
}

/// One operation of a story.
#[derive(Debug)]
pub(crate) struct Step<'a> {
    pub(crate) op: Operation<'a>,
    /// Whether it is part of the proof, rather than context.
    pub(crate) proof: bool,
}

/// Collects the operations that an anomaly cites, and the faults of `plan` that were active during them. `operations` must be
/// sorted by invocation. Context beyond `STEPS_MAX` operations is left out, and a fault that was never healed lasts until
/// `run_end_ns`. Returns `None` if the anomaly cites none of `operations`.
pub(crate) fn tell<'a>(
    anomaly: &Anomaly,
    operations: &[Operation<'a>],
    plan: Option<&'a Plan>,
    run_end_ns: u64,
) -> Option<Story<'a>> {
    let find = |index: &u64| {
        operations.binary_search_by_key(index, |op| op.invocation.index).ok().map(|at| operations[at])
    };
    let context = anomaly.context.iter().filter(|index| !anomaly.ops.contains(index));
    let proof = shown_proof(anomaly);
    let all = proof.iter().map(|i| (i, true)).chain(context.map(|i| (i, false)));
    let mut steps: Vec<_> = all.filter_map(|(i, proof)| Some(Step { op: find(i)?, proof })).collect();
    let shown = steps.iter().filter(|step| step.proof).count().max(STEPS_MAX);
    let omitted = steps.len().saturating_sub(shown) + anomaly.ops.len() - proof.len();
    steps.truncate(shown);
    steps.index_sort_by_key(|step| step.op.invocation.index);
    let from = steps.iter().map(|s| s.op.start_ns()).min()?;
    let to = steps.iter().map(|s| s.op.end_ns().unwrap_or(s.op.start_ns())).max()?;
    let faults = plan.into_iter().flat_map(|plan| &plan.faults);
    let faults = faults.filter(|fault| fault.overlaps(from, to, run_end_ns)).collect();
    Some(Story { steps, omitted, faults, span: (from, to) })
}

impl Story<'_> {
    /// Why a context step is shown: `wrote what 46397 read`. None for a step of the proof.
    pub(crate) fn purpose(&self, step: &Step<'_>) -> Option<String> {
        let (proof, context): (Vec<_>, Vec<_>) = self.steps.iter().partition(|other| other.proof);
        let others = proof.into_iter().chain(context).map(|other| &other.op);
        let others = others.filter(|other| other.invocation.index != step.op.invocation.index);
        (!step.proof).then(|| purpose::of(&step.op, others))
    }
}

impl Step<'_> {
    /// The time of the operation's invocation, as text in seconds: `4.100 s`.
    pub(crate) fn time(&self) -> String {
        seconds(self.op.start_ns())
    }

    /// Describes the operation and its outcome: `client 4 wrote 17 to k7 through n1: ok after 3.1 ms`.
    pub(crate) fn sentence(&self) -> String {
        let phrases = Phrases { chars_max: if self.proof { usize::MAX } else { CONTEXT_CHARS_MAX } };
        let op = &self.op;
        let who = op.invocation.session().map_or_else(|| "someone".to_owned(), |s| format!("client {s}"));
        let through = op.node().map(|n| format!(" through {n}")).unwrap_or_default();
        let region = op.invocation.extra().region.as_ref().map(|r| format!(" in {r}")).unwrap_or_default();
        format!("{who} {}{through}{region}: {}", phrases.action(op), phrases.completion(op))
    }
}

/// A short label for an operation's bar in a diagram: `write 17`, `read 12`, `cas 3 → 5`.
pub(crate) fn label(op: &Operation<'_>) -> String {
    if let Some(CustomCall { argument, result }) = CustomCall::of_operation(op) {
        let argument = if argument.is_null() { String::new() } else { format!(" {}", brief(argument)) };
        let result = result.map(|result| format!(" → {}", brief(result))).unwrap_or_default();
        return format!("{}{argument}{result}", clipped(op.f()));
    }
    if let Some(summary) = api::summary(op) {
        return clipped(&summary);
    }
    let argument = &*op.invocation.value;
    let pair = argument.as_array().filter(|pair| pair.len() == 2);
    match (op.invocation.f.as_str(), pair) {
        ("write", _) if argument.is_null() => "delete".to_owned(),
        ("cas", Some(pair)) => format!("cas {} → {}", brief(&pair[0]), brief(&pair[1])),
        ("read" | FINAL_READ, _) => format!("read {}", found(op)),
        (REPLICA_READ, _) => format!("holds {}", found(op)),
        (POLL, _) if is_log_poll(op) => format!("poll from {argument} → {}", offsets(op)),
        (RESTORE, _) => format!("restore {}", source(argument)),
        (POLL, _) => "poll".to_owned(),
        (INDEX_READ, _) => clipped(&format!("read {}", op.via().unwrap_or("index"))),
        ("transfer", _) if transfer(argument).is_some() => {
            let (amount, from, to) = transfer(argument).unwrap_or_default();
            clipped(&format!("move {amount}: {from} → {to}"))
        }
        (f, _) => {
            let value = op.completion.filter(|_| op.outcome() == Outcome::Ok).map_or(argument, |e| &e.value);
            let value = if value.is_null() { String::new() } else { format!(" {}", brief(value)) };
            format!("{}{value}", clipped(f))
        }
    }
}

/// Describes what a restore with this argument restores from: `backup 3`, `the table as of 4.100 s`.
fn source(argument: &Value) -> String {
    match Request::from_value(argument).map(|request| request.source) {
        Some(Source::Backup(id)) => format!("backup {id}"),
        Some(Source::Time(time)) => format!("the table as of {}", seconds(time)),
        None => brief(argument),
    }
}

/// A short form of what a read returned, or `?` if it did not succeed. The balances of all accounts become their total.
fn found(op: &Operation<'_>) -> String {
    let Some(value) = returned(op) else { return "?".to_owned() };
    let total = op.completion.and_then(|end| total_read(op, &end.value));
    total.map_or_else(|| brief(value), |total| format!("a total of {total}"))
}

/// Whether a poll reads a log from an offset. Other polls read a table's stream.
fn is_log_poll(op: &Operation<'_>) -> bool {
    op.argument().is_u64() && op.key().is_some()
}

/// Describes the offsets that a poll of a log returned: `4 records, 3 to 9`, a single offset, or `nothing`. `?` if the poll did
/// not succeed.
fn offsets(op: &Operation<'_>) -> String {
    match returned(op).and_then(Value::as_array).map(Vec::as_slice) {
        None => "?".to_owned(),
        Some([]) => "nothing".to_owned(),
        Some([only]) => brief(&only[0]),
        Some(records @ [first, .., last]) => {
            format!("{} records, {} to {}", records.len(), brief(&first[0]), brief(&last[0]))
        }
    }
}

/// A value as short text for a label. Null becomes `nothing`, a long list `12 elements`, and other long JSON is truncated.
pub(crate) fn brief(value: &Value) -> String {
    if value.is_null() {
        return "nothing".to_owned();
    }
    let text = value.to_string();
    match value {
        Value::Array(items) if text.chars().count() > LABEL_CHARS_MAX => format!("{} elements", items.len()),
        _ => clipped(&text),
    }
}

fn length(list: &Value) -> usize {
    list.as_array().map_or(0, Vec::len)
}

/// The sum of a map from accounts to balances. `None` unless `value` is a non-empty object of integers.
pub(crate) fn total(value: &Value) -> Option<i128> {
    let balances = value.as_object().filter(|balances| !balances.is_empty())?;
    balances.values().map(|balance| balance.as_i64().map(i128::from)).sum()
}

/// The sum of the balances that a read of all accounts returned. `None` for a read with a key, whose value is the
/// attributes of one item.
fn total_read(op: &Operation<'_>, balances: &Value) -> Option<i128> {
    total(balances).filter(|_| op.invocation.key.is_none())
}

/// A transfer's amount, source and destination.
fn transfer(value: &Value) -> Option<(i64, &str, &str)> {
    Some((value.get("amount")?.as_i64()?, value.get("from")?.as_str()?, value.get("to")?.as_str()?))
}

/// Formats the parts of the sentence that describes an operation, with a limit on the length of values.
#[derive(Clone, Copy)]
struct Phrases {
    /// Each value and name is truncated to this length.
    chars_max: usize,
}

impl Phrases {
    /// Describes what the operation requested: `wrote 17 to k7`.
    fn action(self, op: &Operation<'_>) -> String {
        let key = op.invocation.key.as_ref().map(|key| clip(&key.to_string(), self.chars_max));
        let on = |preposition: &str| key.as_ref().map(|k| format!("{preposition}{k}")).unwrap_or_default();
        if let Some(summary) = api::summary(op) {
            return format!("sent {}", clip(&summary, self.chars_max));
        }
        let custom = CustomCall::of_operation(op);
        match (op.f(), custom.map_or(&*op.invocation.value, |call| call.argument)) {
            (f, Value::Null) if custom.is_some() => {
                format!("called {}{}", clip(f, self.chars_max), on(" on "))
            }
            (f, value) if custom.is_some() => {
                format!("called {} {}{}", clip(f, self.chars_max), self.value(value), on(" on "))
            }
            ("write", Value::Null) => format!("deleted{}", on(" ")),
            ("write", value) => format!("wrote {}{}", self.value(value), on(" to ")),
            ("read" | FINAL_READ, _) => format!("read{}", on(" ")),
            (BACKUP, id) => format!("took backup {}", self.value(id)),
            (RESTORE, request) => format!("restored {}", source(request)),
            (POLL, from) if is_log_poll(op) => format!("polled{} from offset {from}", on(" ")),
            ("acquire", lease) if lease["lease_ms"].is_u64() => {
                format!("asked for the lock{} for {} ms", on(" "), lease["lease_ms"])
            }
            (POLL, _) => "polled the stream".to_owned(),
            (INDEX_READ, _) => format!("read index{}", on(" ")),
            ("add", value) => format!("added {}{}", self.value(value), on(" to ")),
            ("remove", value) => format!("removed {}{}", self.value(value), on(" from ")),
            (REPLICA_READ, _) => format!("read the replica{}", on(" of ")),
            ("cas", Value::Array(pair)) if pair.len() == 2 => {
                format!("set{} from {} to {}", on(" "), self.present(&pair[0]), self.present(&pair[1]))
            }
            ("transfer", value) if transfer(value).is_some() => {
                let (amount, from, to) = transfer(value).unwrap_or_default();
                format!("moved {amount} from {} to {}", clip(from, self.chars_max), clip(to, self.chars_max))
            }
            (f, Value::Null) => format!("did {}{}", clip(f, self.chars_max), on(" on ")),
            (f, value) => format!("did {} {}{}", clip(f, self.chars_max), self.value(value), on(" on ")),
        }
    }

    /// Describes the operation's outcome, with its latency and any result or error: `ok after 3.1 ms`.
    fn completion(self, op: &Operation<'_>) -> String {
        let Some(end) = op.completion else {
            return "no response, so it may have been applied".to_owned();
        };
        // A history without times has only zeros.
        let after = op
            .end_ns()
            .filter(|ns| *ns > 0)
            .map(|ns| format!(" after {}", duration(ns - op.start_ns())))
            .unwrap_or_default();
        let error =
            end.error_name().map(|name| format!(" ({})", clip(name, self.chars_max))).unwrap_or_default();
        match op.outcome() {
            Outcome::Ok => {
                let balances = total_read(op, &end.value).map(|_| format!(": {}", self.value(&end.value)));
                let (result, replaced) = (self.result(op, end), self.replaced(end));
                format!("{result}{after}{replaced}{}", balances.unwrap_or_default())
            }
            Outcome::Fail if op.condition_failed() => match &end.observed {
                Some(value) => format!("rejected{after}, because the value was {}", self.present(value)),
                None => format!("rejected{after}, because the condition was false"),
            },
            Outcome::Fail => format!("failed{error}{after}: definitely not applied"),
            Outcome::Info => format!("indeterminate{error}{after}: it may or may not have been applied"),
        }
    }

    fn result(self, op: &Operation<'_>, end: &Event) -> String {
        if let Some(result) = CustomCall::of_operation(op).and_then(|call| call.result) {
            return format!("returned {}", self.present(result));
        }
        if let Some(response) = api::response(op, self.chars_max) {
            return response;
        }
        match op.invocation.f.as_str() {
            "read" | FINAL_READ | REPLICA_READ => match total_read(op, &end.value) {
                Some(total) => format!("found a total of {total}"),
                None => format!("found {}", self.present(&end.value)),
            },
            RESTORE => format!("{} items", length(&end.value[0]["items"])),
            POLL if is_log_poll(op) => format!("found {}", self.value(&end.value)),
            POLL => format!("{} records", length(&end.value)),
            INDEX_READ => {
                let pages = end.value.as_array().into_iter().flatten();
                format!("{} entries", pages.map(length).sum::<usize>())
            }
            "write" | "cas" | "add" | "remove" => "ok".to_owned(),
            _ if end.value != op.invocation.value => format!("ok, {},", self.value(&end.value)),
            _ => "ok".to_owned(),
        }
    }

    fn replaced(self, end: &Event) -> String {
        end.observed.as_ref().map(|old| format!(", replacing {}", self.present(old))).unwrap_or_default()
    }

    /// Formats a value, with `nothing` for null.
    fn present(self, value: &Value) -> String {
        if value.is_null() { "nothing".to_owned() } else { self.value(value) }
    }

    /// A value as JSON, with spaces at which a list can wrap. Balances are listed in the natural order of their accounts.
    /// The text is truncated to `chars_max`.
    fn value(self, value: &Value) -> String {
        let text = match value {
            Value::Array(items) => {
                format!("[{}]", items.iter().map(Value::to_string).collect::<Vec<_>>().join(", "))
            }
            Value::Object(balances) if total(value).is_some() => {
                let mut balances: Vec<_> = balances.iter().collect();
                balances.index_sort_by(|(a, _), (b, _)| counted_up(a).cmp(&counted_up(b)));
                balances
                    .into_iter()
                    .map(|(name, n)| format!("{name}:\u{a0}{n}"))
                    .collect::<Vec<_>>()
                    .join(", ")
            }
            other => other.to_string(),
        };
        clip(&text, self.chars_max)
    }
}

/// The result of an operation that succeeded.
pub(crate) fn returned<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    op.result().filter(|_| op.outcome() == Outcome::Ok)
}

/// Describes a fault and its period: `partition of n1 (client links only), from 11.400 s to 14.000 s`. One that was
/// never healed ends at `run_end_ns`.
pub(crate) fn fault_sentence(fault: &FaultEntry, run_end_ns: u64) -> String {
    let of = if fault.targets.is_empty() {
        String::new()
    } else {
        format!(" of {}", join_and(&fault.targets, "and"))
    };
    let window = fault.window(run_end_ns);
    let when = window.map(|(from, to)| format!(", from {} to {}", seconds(from), seconds(to)));
    format!("{}{of}{}{}", fault.name(), fault.reach(), when.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{EventType, Process};
    use serde_json::json;

    use super::*;

    fn describe(f: &str, value: &Value, kind: EventType, change: impl Fn(&mut Event)) -> (String, String) {
        let mut invoke = Event::new(Process::Client(4), EventType::Invoke, f, value.clone());
        invoke.key = Some("k7".into());
        invoke.node = Some("n1".into());
        let mut complete = Event { kind, time: 3_100_000, ..invoke.clone() };
        change(&mut complete);
        let op =
            Operation { index: 0, call: 0, ret: Some(1), invocation: &invoke, completion: Some(&complete) };
        (Step { op, proof: true }.sentence(), label(&op))
    }

    #[test]
    fn operations_are_described_in_plain_words() {
        let plain = |_: &mut Event| ();
        let found = |value: Value| move |e: &mut Event| e.value = value.clone().into();
        let cases = [
            (
                describe("write", &json!(17), EventType::Ok, |e| e.observed = Some(json!(9).into())),
                "client 4 wrote 17 to k7 through n1: ok after 3.10 ms, replacing 9",
                "write 17",
            ),
            (
                describe("write", &Value::Null, EventType::Info, |e| {
                    e.error = Some(json!(["timeout", 1]).into());
                }),
                "client 4 deleted k7 through n1: indeterminate (timeout) after 3.10 ms: it may or may not \
                 have been applied",
                "delete",
            ),
            (
                describe("read", &Value::Null, EventType::Ok, found(json!("x"))),
                "client 4 read k7 through n1: found \"x\" after 3.10 ms",
                "read \"x\"",
            ),
            (
                describe("read", &Value::Null, EventType::Ok, plain),
                "client 4 read k7 through n1: found nothing after 3.10 ms",
                "read nothing",
            ),
            (
                describe("cas", &json!([1, null]), EventType::Fail, |e| e.observed = Some(json!(2).into())),
                "client 4 set k7 from 1 to nothing through n1: rejected after 3.10 ms, because the value was 2",
                "cas 1 → nothing",
            ),
            (
                describe("add", &json!(5), EventType::Ok, plain),
                "client 4 added 5 to k7 through n1: ok after 3.10 ms",
                "add 5",
            ),
            (
                describe(REPLICA_READ, &Value::Null, EventType::Ok, plain),
                "client 4 read the replica of k7 through n1: found nothing after 3.10 ms",
                "holds nothing",
            ),
            (
                describe("txn", &json!([["r", 1, null]]), EventType::Ok, found(json!([["r", 1, 5]]))),
                "client 4 did txn [[\"r\",1,null]] on k7 through n1: ok, [[\"r\",1,5]], after 3.10 ms",
                "txn [[\"r\",1,5]]",
            ),
        ];
        for ((sentence, label), expected_sentence, expected_label) in cases {
            assert_eq!((sentence.as_str(), label.as_str()), (expected_sentence, expected_label));
        }
    }

    #[test]
    fn a_long_label_is_clipped_between_characters() {
        assert_eq!(clipped(&"é".repeat(100)).chars().count(), LABEL_CHARS_MAX + 1);
    }

    #[test]
    fn a_story_names_the_faults_of_its_time_only() {
        let plan: Plan = serde_json::from_value(json!({"faults": [
            {"fault": "kill", "targets": ["n1"], "actual": [0, 4], "outcome": "installed"},
            {"fault": "pause", "targets": ["n1", "n2"], "actual": [8, 1_500_000_000], "outcome": "installed"},
            {"fault": "clock", "planned": [5, 9], "outcome": "skipped"},
        ]}))
        .unwrap();
        let event = |index, kind, time| Event {
            index,
            time,
            ..Event::new(Process::Client(0), kind, "read", Value::Null)
        };
        let events = [event(3, EventType::Invoke, 5), event(4, EventType::Ok, 9)];
        let anomaly = |ops: &[u64]| Anomaly {
            kind: "stale-read".to_owned(),
            key: None,
            ops: ops.to_vec(),
            context: vec![3, 77],
            explanation: String::new(),
            cycle: Vec::new(),
            irreducible: true,
            dropped: Vec::new(),
            dependencies: Vec::new(),
        };
        let operations = growler_checker::history::pair(&events).unwrap();
        let story = tell(&anomaly(&[3]), &operations, Some(&plan), 100).unwrap();
        assert_eq!((story.steps.len(), story.steps[0].proof, story.span), (1, true, (5, 9)));
        let faults: Vec<_> = story.faults.iter().map(|f| fault_sentence(f, 100)).collect();
        assert_eq!(faults, ["pause of n1 and n2, from 0.000 s to 1.500 s"]);
        let story = tell(&anomaly(&[]), &operations, None, 100).unwrap();
        assert!(!story.steps[0].proof);
    }
}
