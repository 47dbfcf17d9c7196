//! Checks that every value in a response (strong or eventual, from a client or a replica) was written by an operation that
//! was invoked before the response and did not definitely fail.
//!
//! A store may be allowed stale reads and lost writes, but never invented values, so this check is part of every consistency
//! model and every data model.
//!
//! - **`phantom-value`**: no operation tried to write the value. **`aborted-read`**: one did, and definitely failed.
//!   **`future-read`**: all its writes were invoked after the response.
//! - **`double-apply`**: a counter's sum needs an increment twice. Sums are named as in the counter's main check.
//! - **`wrong-version`**: the value was written, but its version is that of another write, or of none (`versions`).
//!
//! Example: a read during 1..2 returns 7. If the only write of 7 is invoked at 3, that is a future read. If it is invoked at
//! 0 and is indeterminate, the read is valid, because such a write may apply at any time after its invocation.
//!
//! `semantics` defines which operations write and observe values. Absence and the initial state need no writer. A counter
//! must be a possible sum of increments (`causes::sums`), a string must consist of written pieces (`causes::strings`), and
//! an account cannot exceed the total (`balances`).
//!
//! The certificate is the unexplained response, plus the response that it contradicts (`wrong-version`) or the snapshot that
//! gives a bank's total. All responses with one cause are one finding.
//!
//! One pass in invocation order records the first write of each value and what each response observed; the observations are
//! then looked up. This takes linear time, except that strings also cost their lengths.

mod balances;
pub(crate) mod causes;
mod report;
mod semantics;
mod sources;
mod values;
mod versions;

use report::Report;
pub(crate) use semantics::ObjectKind;

use crate::collections::ids::IdVec;
use crate::finding::Op;
use crate::finding::facts::object::{ObjectFacts, number};
use crate::history::{History, KeyId, Moment, Objects, Operation, Outcome, REPLICA_READ};
use crate::invariants::bank::Balances;
use crate::provenance::causes::counter::naming::{Namer, Rule, WrongSum};
use crate::provenance::causes::strings::{By, Texts};
use crate::provenance::causes::sums::Sums;
use crate::provenance::causes::{Cause, counter, invoked_at};
use crate::verdict::interim::Interim;
use crate::verdict::{self, Budget, Check};

/// Checks that every observed value was written. Its name in verdicts is `provenance`.
#[derive(Debug, Clone)]
pub struct Provenance {
    kind: ObjectKind,
    initial: Option<Balances>,
}

impl Provenance {
    pub(crate) fn new(kind: ObjectKind) -> Self {
        Self { kind, initial: None }
    }

    /// The provenance check for a bank with these initial balances: no balance that is read may exceed their total, and each
    /// must be reachable by some of the transfers.
    #[must_use]
    pub fn of_bank(initial: Balances) -> Self {
        Self { kind: ObjectKind::Bank, initial: Some(initial) }
    }

    fn trace<'o, 'h>(&self, operations: &'o [Operation<'h>]) -> Report<'o, 'h> {
        let mut report = Report::new(self.kind, operations);
        match self.kind {
            ObjectKind::Counter => counters(&mut report),
            ObjectKind::Text => texts(&mut report),
            // Balances have their own report.
            ObjectKind::Bank => {}
            ObjectKind::Register
            | ObjectKind::Elements
            | ObjectKind::Queue
            | ObjectKind::Registers
            | ObjectKind::Lock => values::judge(self.kind, &mut report),
        }
        report
    }
}

/// Finds the values in one object's responses that no write explains, and groups them by cause.
pub(crate) fn causes<'h>(kind: ObjectKind, operations: &[Operation<'h>]) -> Vec<Cause<'h>> {
    Provenance::new(kind).trace(operations).into_causes()
}

impl Check for Provenance {
    fn name(&self) -> &'static str {
        "provenance"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> verdict::Report {
        match self.kind {
            ObjectKind::Bank => balances::examine(history.operations(), self.initial.as_ref()),
            _ => self.trace(history.operations()).finish(),
        }
    }
}

/// For each operation, the id of its key; and a table with a default `T` for each such id.
fn objects<T: Default>(operations: &[Operation<'_>]) -> (Vec<KeyId>, IdVec<KeyId, T>) {
    let mut objects = Objects::default();
    let keys = operations.iter().map(|operation| objects.number(operation.key())).collect();
    (keys, objects.into_keys().iter().map(|_| T::default()).collect())
}

/// The moment of an operation's response; `Moment::START` if it has none.
fn answered(operation: &Operation<'_>) -> Moment {
    operation.ret.map_or(Moment::START, Moment::of)
}

fn counters(report: &mut Report<'_, '_>) {
    let operations = report.operations;
    let (of, mut sums) = objects::<Sums>(operations);
    for (add, &object) in operations.iter().zip(&of) {
        if add.f() == "add"
            && add.outcome() != Outcome::Fail
            && let Some(delta) = counter::sum(add.argument())
        {
            sums[object].add(Moment::of(add.call), delta);
        }
    }
    // For each counter, the positions of its operations, and its wrong sums with positions relative to that list.
    let (_, mut counters) = objects::<(Vec<usize>, Vec<WrongSum>)>(operations);
    for (position, (operation, &object)) in operations.iter().zip(&of).enumerate() {
        let (positions, wrong) = &mut counters[object];
        positions.push(position);
        let value = match (operation.f(), operation.outcome()) {
            ("read" | REPLICA_READ, Outcome::Ok) => operation.result(),
            ("add", Outcome::Ok | Outcome::Fail) => operation.observed(),
            _ => continue,
        };
        let Some(sum) = value.filter(|value| !value.is_null()).and_then(counter::sum) else { continue };
        report.count();
        let (added, end) = (&sums[object], answered(operation));
        if !added.explain(&Sums::default(), end, sum) {
            wrong.push(WrongSum {
                position: positions.len() - 1,
                sum,
                expected: added.bounds(end),
                rule: Rule::Origin,
            });
        }
    }
    for (positions, wrong) in counters.iter().filter(|(_, wrong)| !wrong.is_empty()) {
        let own: Vec<Operation<'_>> = positions.iter().map(|&position| operations[position]).collect();
        let mut namer = Namer::new(&own);
        for &wrong in wrong {
            let (read, (min, max)) = (Op::from(&own[wrong.position]), wrong.expected);
            let [observed, min, max] = [wrong.sum, min, max].map(number);
            let cause =
                namer.cause(wrong, |cause| ObjectFacts::ImpossibleSum { read, observed, min, max, cause });
            report.add(Cause {
                culprit: positions[cause.culprit],
                responses: vec![positions[wrong.position]],
                ..cause
            });
        }
    }
}

fn texts(report: &mut Report<'_, '_>) {
    let operations = report.operations;
    let (of, mut texts) = objects::<(Texts<'_>, Option<(&str, usize)>)>(operations);
    for (operation, &object) in operations.iter().zip(&of) {
        if let ("put" | "append", Some(piece)) = (operation.f(), operation.argument().as_str()) {
            let (is_put, failed) = (operation.f() == "put", operation.outcome() == Outcome::Fail);
            texts[object].0.add(is_put, piece, Moment::of(operation.call), failed);
        }
    }
    for (position, (operation, &object)) in operations.iter().zip(&of).enumerate() {
        let is_read = matches!(operation.f(), "get" | REPLICA_READ) && operation.outcome() == Outcome::Ok;
        let Some(text) = operation.result().filter(|_| is_read).and_then(|value| value.as_str()) else {
            continue;
        };
        report.count();
        let ((texts, unwritten), end) = (&mut texts[object], answered(operation));
        if texts.explain(text, end) {
            continue;
        }
        let Some((pieces, _)) =
            texts.split(text, end, By::Attempt).or_else(|| texts.split(text, end, By::Ever))
        else {
            // Appends to a phantom string belong to the same cause.
            let first = unwritten.filter(|(first, _)| text.starts_with(first)).unwrap_or((text, position));
            *unwritten = Some(first);
            report.unwritten_string(position, first.1);
            continue;
        };
        let writes = pieces.into_iter().map(|moment| invoked_at(operations, moment));
        let is_wrong = |&write: &usize| {
            operations[write].outcome() == Outcome::Fail || Moment::of(operations[write].call) > end
        };
        report.string_of(position, writes.filter(is_wrong).collect());
    }
}
