//! The edges of a dependency cycle. Creating an edge also makes the steps that cause it visible in its two
//! transactions.
//!
//! To show a step (micro-operation) is to include it in its transaction's box in the diagram. To mark it is to show it with a
//! remark. Functions that describe an edge return `None` if a transaction lacks a step that the dependency names.

use growler_checker::anomaly::{Dependency, DependencyKind};
use serde::Serialize;
use serde_json::Value;

use super::layout::Label;
use super::transaction::{Transaction, key_name, text};
use crate::text::words::duration;

#[derive(Debug, Serialize)]
pub(super) struct Edge {
    /// The kind of dependency, as `results.json` names it.
    kind: DependencyKind,
    /// The label in the graph: `ww`, `wr`, `rw`, `session` or `real-time`.
    name: &'static str,
    from: String,
    to: String,
    /// The rest of the label: the key and the values, the client, or the time between the two transactions.
    detail: String,
    sentence: String,
    /// The index of a third transaction whose read proves the order of two writes, and what it read.
    witness: Option<(u64, String)>,
    /// Whether the edge is highlighted. All `rw` edges are; in a cycle without any, one other edge is.
    pub(super) marked: bool,
}

impl Edge {
    /// Describes a dependency from `before` to `after`. Returns `None` if they lack the steps that it names. `witness` is a
    /// third transaction whose read proves the order of two writes.
    pub(super) fn new(
        dependency: &Dependency,
        before: &mut Transaction<'_>,
        after: &mut Transaction<'_>,
        witness: Option<Transaction<'_>>,
    ) -> Option<Self> {
        let kind = dependency.kind;
        let key = dependency.key.as_ref().unwrap_or(&Value::Null);
        let values: Vec<String> = dependency.values.iter().take(2).map(text).collect();
        let about = format!("{}: {}", key_name(key), values.join(", "));
        let (name, detail, sentence) = match (kind, dependency.values.as_slice()) {
            (DependencyKind::Write, [one, other]) => {
                ("ww", about, overwrote(before, after, key, [one, other], dependency.witness.is_some())?)
            }
            (DependencyKind::Read, [value]) => ("wr", about, read(before, after, key, value)?),
            (DependencyKind::Anti, [value]) => ("rw", about, missed(before, after, key, value)?),
            (DependencyKind::Update, [value]) => {
                let own = before.steps.iter_mut().find(|step| !step.is_read() && step.key == key)?;
                own.show(None);
                let own = format!("{} {}", own.wrote(), text(own.value));
                ("rw", about, format!("{}, and itself {own} there", missed(before, after, key, value)?))
            }
            (DependencyKind::Session | DependencyKind::Item | DependencyKind::RealTime, _) => {
                ordered(dependency, before, after)?
            }
            _ => return None,
        };
        let witness = witness.and_then(|mut witness| {
            let index = witness.op.index;
            let read =
                witness.reads(key).filter(|read| dependency.values.iter().any(|v| read.has(v))).last()?;
            dependency.values.iter().for_each(|value| read.show(Some(value)));
            let lacks = dependency.values.last().filter(|value| !read.has(value) && !read.is_partial());
            let lacks = lacks.map(|value| format!(", without {}", text(value))).unwrap_or_default();
            Some((index, read.folded() + &lacks))
        });
        let (from, to) = (before.name.clone(), after.name.clone());
        Some(Self { kind, name, from, to, detail, sentence, witness, marked: name == "rw" })
    }

    pub(super) fn label(&self) -> Label {
        Label { kind: self.kind, name: self.name, detail: self.detail.clone(), marked: self.marked }
    }
}

/// Shows the steps of a write-write (`ww`) dependency, and returns its sentence: `before` wrote `one` to `key`, and then
/// `after` wrote `other`. `has_witness` says whether a third transaction's read proves the order. If no read proves it, the
/// sentence only supposes it.
fn overwrote(
    before: &mut Transaction<'_>,
    after: &mut Transaction<'_>,
    key: &Value,
    [one, other]: [&Value; 2],
    has_witness: bool,
) -> Option<String> {
    let (first, second) = (before.show_write(key, one)?, after.show_write(key, other)?);
    let replaced = after.reads(key).find(|read| read.value == one).map(|read| read.show(Some(one)));
    let (before, after, key, one, other) = (&before.name, &after.name, key_name(key), text(one), text(other));
    Some(if replaced.is_some() {
        format!("{after} replaced {before}’s {one} in {key} with {other}")
    } else if has_witness {
        format!("{before} {first} {one} to {key} before {after} {second} {other}")
    } else {
        format!("Suppose {before} {first} {one} to {key} before {after} {second} {other}")
    })
}

/// Shows the steps of a write-read (`wr`) dependency, and returns its sentence.
fn read(
    writer: &mut Transaction<'_>,
    reader: &mut Transaction<'_>,
    key: &Value,
    value: &Value,
) -> Option<String> {
    let wrote = writer.show_write(key, value)?;
    // The element may be in the part of a list that the response omits.
    let read = reader.reads(key).min_by_key(|read| (!read.has(value), !read.is_partial()));
    read.filter(|read| read.has(value) || read.is_partial())?.show(Some(value));
    let saw = if reader.reads_by_condition() { "’s condition saw" } else { " read" };
    Some(format!("{}{saw} {} in {}, which {} {wrote}", reader.name, text(value), key_name(key), writer.name))
}

/// Marks the read of an anti-dependency (`rw`), which missed the writer's `value`, and returns its sentence.
fn missed(
    reader: &mut Transaction<'_>,
    writer: &mut Transaction<'_>,
    key: &Value,
    value: &Value,
) -> Option<String> {
    let wrote = writer.show_write(key, value)?;
    let read = reader.reads(key).find(|read| !read.has(value))?;
    let (name, value) = (key_name(key), text(value));
    let what = if wrote == "appended" {
        read.mark(None, format!("no {value}"));
        format!("{name} without {value}")
    } else {
        read.mark(None, format!("not {value}"));
        // If the writer read the same value, that shows why its write is the later one.
        writer.reads(key).filter(|own| own.value == read.value).for_each(|own| own.show(None));
        format!("{} in {name}, not {value}", read.folded())
    };
    let saw = if reader.reads_by_condition() { "’s condition saw" } else { " read" };
    Some(format!("{}{saw} {what}, which {} {wrote}", reader.name, writer.name))
}

/// The label (`real-time` or `session`), the label's second line, and the sentence of an edge that orders two transactions in
/// time. If the dependency has a key, shows each one's first step on it. `None` unless `before` completed before `after` began.
fn ordered(
    dependency: &Dependency,
    before: &mut Transaction<'_>,
    after: &mut Transaction<'_>,
) -> Option<(&'static str, String, String)> {
    before.op.ret.filter(|&end| end < after.op.call)?;
    if let Some(key) = &dependency.key {
        before.steps.iter_mut().find(|step| step.key == key)?.show(None);
        after.steps.iter_mut().find(|step| step.key == key)?.show(None);
    }
    let (one, other, pause) = (&before.name, &after.name, pause(before, after));
    if dependency.kind == DependencyKind::Session {
        let client = format!("client {}", before.op.session()?);
        return Some(("session", client.clone(), format!("{one} ran before {other} on {client}")));
    }
    let detail = pause.as_ref().map(|pause| format!("{pause} later")).unwrap_or_default();
    let pause = pause.map(|pause| format!(" {pause}")).unwrap_or_default();
    let shared = dependency.key.as_ref().map(|key| format!(", and both access {}", key_name(key)));
    let sentence = format!("{one} completed{pause} before {other} began{}", shared.unwrap_or_default());
    Some(("real-time", detail, sentence))
}

/// The formatted time from the completion of `before` to the invocation of `after`. `None` unless it is positive, which
/// it is not in a history without times.
pub(super) fn pause(before: &Transaction<'_>, after: &Transaction<'_>) -> Option<String> {
    after.op.start_ns().checked_sub(before.op.end_ns()?).filter(|&ns| ns > 0).map(duration)
}
