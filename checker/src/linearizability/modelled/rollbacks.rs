//! Failed writes that reads showed for a while, and that were then rolled back.
//!
//! A failed write that was read is usually taken as applied. If it was rolled back, that makes the later reads wrong, although
//! they are right to lack it. So the reads that showed it are excluded instead.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;
use serde_json::Value;

use crate::anomaly::ABORTED_READ;
use crate::history::{Event, EventType, Moment, Operation, Outcome};
use crate::provenance::causes::{Cause, Exclusion, invoked_at};

/// Whether a strong read lacks the cause's failed write after another had shown it. Only the first and the last read that
/// are not its responses are searched, since each may be long.
fn is_rolled_back(operations: &[Operation<'_>], cause: &Cause<'_>) -> bool {
    let written = operations[cause.culprit].argument();
    let shows = |result: &Value| match (result, written) {
        (Value::Array(elements), _) => elements.contains(written),
        (Value::String(text), Value::String(piece)) => text.contains(piece.as_str()),
        _ => false,
    };
    let is_other_read = |place: &usize| {
        let read = &operations[*place];
        matches!(read.f(), "read" | "get")
            && read.outcome() == Outcome::Ok
            && !read.is_eventual()
            && cause.responses.binary_search(place).is_err()
    };
    let seen = Moment::or_end(operations[cause.responses[0]].ret);
    let mut later = (invoked_at(operations, seen)..operations.len()).filter(is_other_read);
    cause.name == ABORTED_READ
        && [later.next(), later.next_back()]
            .into_iter()
            .flatten()
            .any(|read| !operations[read].result().is_some_and(shows))
}

/// Excludes each element of a set that was rolled back from the reads that showed it.
pub(super) fn exclude_elements<'h>(operations: &[Operation<'h>], causes: &mut [Cause<'h>]) {
    // Old images may show the element too, and a remove explains its absence.
    if operations.iter().any(|operation| operation.observed().is_some()) {
        return;
    }
    let removes = operations.iter().filter(|op| op.f() == "remove" && op.outcome() != Outcome::Fail);
    let removed: FxHashSet<&Value> = removes.map(Operation::argument).collect();
    for cause in causes {
        let element = operations[cause.culprit].argument();
        if !removed.contains(element) && is_rolled_back(operations, cause) {
            cause.exclusions = cause.responses.iter().map(|&read| Exclusion::Part(read, element)).collect();
        }
    }
}

/// Excludes the reads of a string that showed writes which were rolled back. A string is excluded as a whole, which could
/// hide another fault. So this is done only if the operations are `linearizable` with those writes cut out of the reads.
pub(super) fn exclude_strings(
    operations: &[Operation<'_>],
    causes: &mut [Cause<'_>],
    linearizable: impl FnOnce(Vec<Operation<'_>>) -> bool,
) {
    let undone = causes.iter().filter(|cause| is_rolled_back(operations, cause));
    let undone: BTreeSet<usize> = undone.map(|cause| cause.culprit).collect();
    if undone.is_empty() {
        return;
    }
    let (mut completions, mut changed) = (BTreeMap::new(), causes.to_vec());
    let completion =
        |place: usize| operations[place].completion.unwrap_or(operations[place].invocation).clone();
    let indeterminate = |place: usize| Event { kind: EventType::Info, ..completion(place) };
    for cause in changed.iter_mut().filter(|cause| cause.name == ABORTED_READ) {
        let failures = cause.exclusions.iter().filter_map(|exclusion| match *exclusion {
            Exclusion::Failure(write) => Some(write),
            _ => None,
        });
        let (cut, applied): (BTreeSet<usize>, BTreeSet<usize>) =
            failures.partition(|write| undone.contains(write));
        completions.extend(applied.iter().map(|&write| (write, indeterminate(write))));
        cause.exclusions = applied.into_iter().map(Exclusion::Failure).collect();
        for &read in &cause.responses {
            let Some(text) = operations[read].result().and_then(Value::as_str) else { continue };
            let pieces = |f: &'static str| {
                let writes = cut.iter().map(|&write| &operations[write]).filter(move |write| write.f() == f);
                writes.filter_map(|write| write.argument().as_str())
            };
            let rest = pieces("append").fold(text.to_owned(), |rest, piece| rest.replacen(piece, "", 1));
            let right = if pieces("put").any(|piece| piece == rest) {
                indeterminate(read)
            } else if rest != text {
                Event { value: Value::from(rest).into(), ..completion(read) }
            } else {
                continue;
            };
            completions.insert(read, right);
            cause.exclusions.push(Exclusion::Whole(read));
        }
    }
    let mut trial = operations.to_vec();
    for (&place, completion) in &completions {
        trial[place].completion = Some(completion);
    }
    if linearizable(trial) {
        causes.clone_from_slice(&changed);
    }
}
