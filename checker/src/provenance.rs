//! Where did this value come from? Every value that an answer shows, strong or eventual, of a client or of a replica,
//! was brought by an operation that was invoked before the answer came and did not certainly fail.
//!
//! That is the least that any store promises: stale answers and lost writes may be its right, values out of nowhere are
//! not. So this check is part of every promise and of every model.
//!
//! - **`phantom-value`**: nobody had tried to bring the value. **`aborted-read`**: somebody had, and that certainly
//!   failed. **`future-read`**: it was brought only by operations that were invoked after the answer had come.
//! - **`double-apply`**: a counter's sum needs an increment twice. Sums are named as in the counter's main check.
//! - **`wrong-version`**: the value was brought, but the version beside it is that of another write, or of none
//!   (`versions`).
//!
//! What shows values, and what brings them, is in `says`. Absence and the first state of an object need no writer. An
//! operation that was never answered may take effect at any time after its invocation, so all that counts of it is that
//! that came before. A counter is not what anybody wrote but what additions can have come to (`sums`), a string that
//! grows is made of its pieces (`texts`), and an account holds no more than there is (`balances`).
//!
//! The certificate is the answer: one operation, of which everybody can see that nothing explains it. All answers with
//! one cause are one finding. Two answers that contradict each other (`wrong-version`) are both
//! named, and so is the snapshot that says how much money there is.
//!
//! **How.** One walk over the operations in the order of their invocations notes, of each value of each object, the
//! first invocation that brings it, and what each answer shows. Then the latter is looked up among the former. Linear
//! time, but for strings (their lengths).

mod balances;
pub(crate) mod causes;
mod report;
mod semantics;
mod sources;
mod values;
mod versions;

use report::Report;
use semantics::ObjectKind;

use crate::collections::ids::IdVec;
use crate::finding::Op;
use crate::finding::facts::object::{ObjectFacts, number};
use crate::history::{History, KeyId, Moment, Objects, Operation, Outcome, REPLICA_READ};
use crate::invariants::bank::Balances;
use crate::provenance::causes::counter::naming::{Namer, Rule, WrongSum};
use crate::provenance::causes::strings::{By, Texts};
use crate::provenance::causes::sums::Sums;
use crate::provenance::causes::{Cause, counter, invoked_at};
use crate::verdict::{self, Budget, Check, CheckResult};

/// The check that every value was brought by somebody. Its name in verdicts is `provenance`.
#[derive(Debug, Clone)]
pub struct Provenance {
    kind: ObjectKind,
    initial: Option<Balances>,
}

impl Provenance {
    /// The check for objects of this model; none where it is not known what brings their values.
    #[must_use]
    pub fn of(model: &str) -> Option<Self> {
        Some(Self { kind: ObjectKind::of(model)?, initial: None })
    }

    /// The check for a bank that started with these balances.
    #[must_use]
    pub fn of_bank(initial: Balances) -> Self {
        Self { kind: ObjectKind::Bank, initial: Some(initial) }
    }
}

impl Provenance {
    fn hold<'o, 'h>(&self, operations: &'o [Operation<'h>]) -> Report<'o, 'h> {
        let mut report = Report::new(self.kind, operations);
        match self.kind {
            ObjectKind::Counter => counters(&mut report),
            ObjectKind::Text => texts(&mut report),
            // Balances have their own report.
            ObjectKind::Bank => {}
            _ => values::judge(self.kind, &mut report),
        }
        report
    }
}

/// The causes of the values without an origin in one object.
pub(crate) fn causes<'h>(model: &str, operations: &[Operation<'h>]) -> Vec<Cause<'h>> {
    Provenance::of(model).map_or_else(Vec::new, |check| check.hold(operations).into_causes())
}

impl Check for Provenance {
    fn name(&self) -> &'static str {
        "provenance"
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        self.examine(history, budget).into_result(history)
    }

    fn examine(&self, history: &History<'_>, _budget: &Budget) -> verdict::Report {
        match self.kind {
            ObjectKind::Bank => balances::examine(history.operations(), self.initial.as_ref()),
            _ => self.hold(history.operations()).finish(),
        }
    }
}

/// The number of each operation's object, and something new for each object.
fn objects<T: Default>(operations: &[Operation<'_>]) -> (Vec<KeyId>, IdVec<KeyId, T>) {
    let mut objects = Objects::default();
    let keys = operations.iter().map(|operation| objects.number(operation.key())).collect();
    (keys, objects.into_keys().iter().map(|_| T::default()).collect())
}

/// When an answer came. Before that of an operation without one nothing can have happened.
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
    // Of each counter, the places of its operations, and its wrong sums by their places among those.
    let (_, mut counters) = objects::<(Vec<usize>, Vec<WrongSum>)>(operations);
    for (place, (operation, &object)) in operations.iter().zip(&of).enumerate() {
        let (places, wrong) = &mut counters[object];
        places.push(place);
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
                place: places.len() - 1,
                sum,
                expected: added.bounds(end),
                rule: Rule::Origin,
            });
        }
    }
    for (places, wrong) in counters.iter().filter(|(_, wrong)| !wrong.is_empty()) {
        let own: Vec<Operation<'_>> = places.iter().map(|&place| operations[place]).collect();
        let mut namer = Namer::new(&own);
        for &wrong in wrong {
            let (read, (min, max)) = (Op::from(&own[wrong.place]), wrong.expected);
            let [observed, min, max] = [wrong.sum, min, max].map(number);
            let cause =
                namer.cause(wrong, |cause| ObjectFacts::ImpossibleSum { read, observed, min, max, cause });
            report.add(Cause {
                culprit: places[cause.culprit],
                responses: vec![places[wrong.place]],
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
    for (place, (operation, &object)) in operations.iter().zip(&of).enumerate() {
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
            // Appends to a string that nobody wrote do not make it another fault.
            let first = unwritten.filter(|(first, _)| text.starts_with(first)).unwrap_or((text, place));
            *unwritten = Some(first);
            report.unwritten_string(place, first.1);
            continue;
        };
        let writes = pieces.into_iter().map(|moment| invoked_at(operations, moment));
        let is_wrong = |&write: &usize| {
            operations[write].outcome() == Outcome::Fail || Moment::of(operations[write].call) > end
        };
        report.string_of(place, writes.filter(is_wrong).collect());
    }
}
