//! Failed writes that reads showed for a while, and that were then rolled back.
//!
//! This is part of the linearizability check for any model. A *cause* is one fault that a scan of the history identified, with
//! the wrong responses that it explains. Its *exclusions* are the observations that the rest of the check ignores.
//!
//! A failed write that was read is usually taken as applied. If it was rolled back, that makes the later reads wrong, although
//! they are right to lack it. So the reads that showed it are excluded instead.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use crate::anomaly::ABORTED_READ;
use crate::history::{Event, EventType, Moment, Operation, Outcome};
use crate::provenance::ObjectKind;
use crate::provenance::causes::{Cause, Exclusion, call, end, invoked_at, overwrites};

/// For each cause whose failed write was rolled back, excludes the reads that showed the write instead of taking it as
/// applied. `linearizable` checks an edited copy of the operations, and is called only for strings with appends.
pub(super) fn exclude<'h>(
    kind: ObjectKind,
    operations: &[Operation<'h>],
    causes: &mut [Cause<'h>],
    linearizable: impl FnOnce(Vec<Operation<'_>>) -> bool,
) {
    match kind {
        ObjectKind::Elements => exclude_elements(operations, causes),
        ObjectKind::Text if operations.iter().any(|operation| operation.f() == "append") => {
            exclude_strings(operations, causes, linearizable);
        }
        ObjectKind::Text | ObjectKind::Registers => exclude_values(operations, causes),
        ObjectKind::Register
        | ObjectKind::Queue
        | ObjectKind::Lock
        | ObjectKind::Counter
        | ObjectKind::Bank => {}
    }
}

/// A value that is read or written whole, with its register if the object has several.
type Access<'h> = (Option<&'h Value>, &'h Value);

fn reads<'h>(operation: &Operation<'h>) -> Vec<Access<'h>> {
    let result =
        operation.result().filter(|_| operation.outcome() == Outcome::Ok && !operation.is_eventual());
    match (operation.f(), result) {
        ("get", Some(value)) => vec![(None, value)],
        (_, Some(steps)) => accesses(steps, "r"),
        (_, None) => Vec::new(),
    }
}

fn writes<'h>(operation: &Operation<'h>) -> Vec<Access<'h>> {
    match operation.f() {
        "put" => vec![(None, operation.argument())],
        _ => accesses(operation.argument(), "w"),
    }
}

fn accesses<'h>(transaction: &'h Value, kind: &str) -> Vec<Access<'h>> {
    let steps = overwrites::steps(transaction, kind).into_iter();
    steps.map(|(register, value)| (Some(register), value)).collect()
}

/// For each aborted read of whole values whose failed write was rolled back, sets the cause's `exclusions` to the reads that
/// showed the write (only that register, if a read has several).
fn exclude_values<'h>(operations: &[Operation<'h>], causes: &mut [Cause<'h>]) {
    if causes.iter().all(|cause| cause.name != ABORTED_READ) {
        return;
    }

    // When each value was first acknowledged or read.
    let mut known: FxHashMap<Access<'h>, Moment> = FxHashMap::default();
    for operation in operations {
        let moment = if operation.outcome() == Outcome::Ok { end(operation) } else { Moment::END };
        for access in writes(operation).into_iter().chain(reads(operation)) {
            let first = known.entry(access).or_insert(moment);
            *first = moment.min(*first);
        }
    }

    for cause in causes.iter_mut().filter(|cause| cause.name == ABORTED_READ) {
        let written = writes(&operations[cause.culprit]);
        let mut dirty = Vec::new();
        for &read in &cause.responses {
            let shown = reads(&operations[read]).into_iter().filter(|access| written.contains(access));
            dirty.extend(shown.map(|access| (read, access)));
        }
        if dirty.iter().any(|&(read, access)| is_reverted(operations, &known, read, access)) {
            let exclusions = dirty.into_iter().map(|(read, (register, _))| {
                register.map_or(Exclusion::Whole(read), |register| Exclusion::Part(read, register))
            });
            cause.exclusions = exclusions.collect();
        }
    }
}

/// Whether an older value is read after `operations[read]` returned the `dirty` value (that of a failed write), and before the
/// next acknowledged write or read of `dirty`. `known` holds the moment at which each value was first acknowledged or read.
fn is_reverted(
    operations: &[Operation<'_>],
    known: &FxHashMap<Access<'_>, Moment>,
    read: usize,
    dirty: Access<'_>,
) -> bool {
    let read = &operations[read];
    let mut overwritten = Moment::END;
    for later in &operations[invoked_at(operations, end(read))..] {
        if call(later) > overwritten {
            break;
        }
        for access @ (register, value) in reads(later) {
            // The next dirty read is examined in its turn.
            if access == dirty {
                return false;
            }
            let is_initial = value.is_null() || value == "";
            if register == dirty.0 && (is_initial || known[&access] < call(read)) {
                return true;
            }
        }
        if later.outcome() == Outcome::Ok && writes(later).iter().any(|&(register, _)| register == dirty.0) {
            overwritten = overwritten.min(end(later));
        }
    }
    false
}

/// Whether `cause` is an aborted read, and a strong read lacks its failed write after another read had shown it. Of the later
/// reads that the cause does not blame, only the first and the last are examined, since each result may be long.
fn is_rolled_back(operations: &[Operation<'_>], cause: &Cause<'_>) -> bool {
    let written = operations[cause.culprit].argument();
    let shows = |result: &Value| match (result, written) {
        (Value::Array(elements), _) => elements.contains(written),
        (Value::String(text), Value::String(piece)) => text.contains(piece.as_str()),
        _ => false,
    };
    let is_other_read = |index: &usize| {
        let read = &operations[*index];
        matches!(read.f(), "read" | "get")
            && read.outcome() == Outcome::Ok
            && !read.is_eventual()
            && cause.responses.binary_search(index).is_err()
    };
    let seen = Moment::or_end(operations[cause.responses[0]].ret);
    let mut later = (invoked_at(operations, seen)..operations.len()).filter(is_other_read);
    cause.name == ABORTED_READ
        && [later.next(), later.next_back()]
            .into_iter()
            .flatten()
            .any(|read| !operations[read].result().is_some_and(shows))
}

/// For each cause whose failed add to a set was rolled back, sets its `exclusions` to ignore the element in the reads that
/// showed it. Skips elements that may have been removed, and does nothing if any operation has an old image.
fn exclude_elements<'h>(operations: &[Operation<'h>], causes: &mut [Cause<'h>]) {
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
fn exclude_strings(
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
        |index: usize| operations[index].completion.unwrap_or(operations[index].invocation).clone();
    let indeterminate = |index: usize| Event { kind: EventType::Info, ..completion(index) };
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
    for (&index, completion) in &completions {
        trial[index].completion = Some(completion);
    }
    if linearizable(trial) {
        causes.clone_from_slice(&changed);
    }
}
