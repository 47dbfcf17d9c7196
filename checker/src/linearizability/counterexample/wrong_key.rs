//! Links a phantom value (one that a register returned but nothing wrote to it) to its write on another key, which suggests
//! that a server or proxy mixed up responses. The write is cited only if it is the history's only write of that value, since
//! small numbers are written everywhere.

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::anomaly::PHANTOM_VALUE;
use crate::finding::facts::register::{RegisterFacts, Source};
use crate::finding::{Facts, Finding, Op};
use crate::history::Operation;
use crate::linearizability::register::object::Object;

/// Adds to each `phantom-value` finding the write of that value on another key, if it is the value's only write and did
/// not fail. Scans all writes once, and only if there are such findings.
pub(crate) fn note(objects: &[Object<'_>], findings: &mut [Finding]) {
    let phantoms = findings.iter_mut().filter(|finding| finding.name() == PHANTOM_VALUE);
    let phantoms: Vec<_> = phantoms
        .filter_map(|finding| match &mut finding.facts {
            Facts::Register(RegisterFacts::Unwritten {
                observed,
                source: Source::Nobody { elsewhere },
                ..
            }) => Some((finding.anomaly.key.as_ref(), &*observed, elsewhere)),
            _ => None,
        })
        .collect();
    if phantoms.is_empty() {
        return;
    }
    // None for a write that definitely failed.
    let mut writers: FxHashMap<&Value, Vec<Option<&Operation<'_>>>> =
        phantoms.iter().map(|&(_, value, _)| (value, Vec::new())).collect();
    for object in objects {
        let wrote = object.entries.iter().map(|entry| (entry, Some(&object.ops[entry.op])));
        for (entry, writer) in wrote.chain(object.failed.iter().map(|entry| (entry, None))) {
            let value = entry.action.wrote().and_then(|new| object.values.get(new as usize));
            if let Some(writers) = value.and_then(|value| writers.get_mut(*value)) {
                writers.push(writer);
            }
        }
    }
    for (key, value, elsewhere) in phantoms {
        if let [Some(writer)] = writers[value][..]
            && writer.key() != key
        {
            *elsewhere = Some(Op::from(writer));
        }
    }
}
