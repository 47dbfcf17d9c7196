//! What nobody wrote where it was seen may have been written somewhere else: then a server, or whoever stands before it, has mixed up its
//! answers. That is said beside the finding where one operation of the whole history wrote the value, or tried to, since small numbers are
//! written everywhere.

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::object::{Entry, Object};
use crate::anomaly::PHANTOM_VALUE;
use crate::finding::Finding;
use crate::verdict::Anomaly;
use crate::wording::{capitalised, clipped, named, when, who};

/// Who wrote a value: the object, and the place among its operations.
type Writer<'o, 'h> = (&'o Object<'h>, usize);

/// Adds to each finding of a value that nobody wrote there who wrote it elsewhere. Looks once at every write, and at nothing without such
/// findings. The objects are in the order of their keys.
pub(super) fn note(objects: &[Object<'_>], findings: &mut [Finding]) {
    let phantoms = findings
        .iter_mut()
        .map(|finding| &mut finding.anomaly)
        .filter(|anomaly| anomaly.kind == PHANTOM_VALUE);
    let phantoms: Vec<_> = phantoms.map(|anomaly| (seen(objects, anomaly), anomaly)).collect();
    if phantoms.is_empty() {
        return;
    }
    // None for one that certainly failed.
    let mut writers: FxHashMap<&Value, Vec<Option<Writer<'_, '_>>>> =
        phantoms.iter().flat_map(|(seen, _)| seen).map(|&value| (value, Vec::new())).collect();
    for object in objects {
        let wrote = object.entries.iter().map(|entry| (entry, Some((object, entry.op))));
        for (entry, writer) in wrote.chain(object.failed.iter().map(|entry| (entry, None))) {
            let value = entry.action.wrote().and_then(|new| object.values.get(new as usize));
            if let Some(writers) = value.and_then(|value| writers.get_mut(*value)) {
                writers.push(writer);
            }
        }
    }
    for (seen, anomaly) in phantoms {
        let written = seen.into_iter().find_map(|value| match writers[value].as_slice() {
            &[Some(writer)] if writer.0.key != anomaly.key.as_ref() => Some((value, writer)),
            _ => None,
        });
        if let Some((value, writer)) = written {
            anomaly.explanation.push_str(&told(value, writer));
        }
    }
}

/// The values that the operations of a finding saw.
fn seen<'h>(objects: &[Object<'h>], anomaly: &Anomaly) -> Vec<&'h Value> {
    let Ok(at) = objects.binary_search_by_key(&anomaly.key.as_ref(), |object| object.key) else {
        return Vec::new();
    };
    let Object { ops, entries, values, .. } = &objects[at];
    let entry = |index: &u64| {
        let op = ops.binary_search_by_key(index, |operation| operation.index).ok()?;
        Some(&entries[entries.binary_search_by_key(&op, |entry| entry.op).ok()?])
    };
    let seen = anomaly.ops.iter().filter_map(entry).filter_map(Entry::saw);
    seen.filter_map(|value| values.get(value as usize).copied()).filter(|value| !value.is_null()).collect()
}

fn told(value: &Value, (object, op): Writer<'_, '_>) -> String {
    let operation = &object.ops[op];
    let timed = object.ops.iter().any(|operation| operation.invocation.time > 0);
    format!(
        " {} wrote {} to {} {}: the response may belong to another request.",
        capitalised(&who(operation)),
        clipped(&value.to_string()),
        named(object.key),
        when(operation, timed)
    )
}
