//! What was found, named and put into words.

use serde_json::Value;

use super::says::{Facet, ObjectKind, brought};

use super::versions::Wrong;
use crate::anomaly;
use crate::findings::Findings;
use crate::history::{Event, Moment, Operation, Outcome, Place, REPLICA_READ, Version};
use crate::ids::Id;
use crate::verdict::CheckResult;
use crate::wording::{capitalised, when, who};
use crate::wording::{named, shown as nothing_or};

/// A value that an answer shows.
#[derive(Debug, Clone, Copy)]
pub(super) struct Shown<'h> {
    /// The place of the operation.
    pub(super) place: Place,
    pub(super) facet: Facet,
    /// The part of the object, where it has parts.
    pub(super) part: Option<&'h Value>,
    pub(super) value: &'h Value,
}

/// What a value is called that nothing explains: whether it would have been explained by operations that certainly
/// failed, or by such as were invoked later.
pub(super) fn name(attempted: bool, later: bool) -> &'static str {
    match (attempted, later) {
        (true, _) => anomaly::ABORTED_READ,
        (false, true) => anomaly::FUTURE_READ,
        (false, false) => anomaly::PHANTOM_VALUE,
    }
}

/// The answer of the check in the making.
pub(super) struct Report<'o, 'h> {
    pub(super) operations: &'o [Operation<'h>],
    kind: ObjectKind,
    findings: Findings,
    judged: u64,
}

impl<'o, 'h> Report<'o, 'h> {
    pub(super) fn new(kind: ObjectKind, operations: &'o [Operation<'h>]) -> Self {
        Self { operations, kind, findings: Findings::new(), judged: 0 }
    }

    /// One value, or list, more that an answer shows.
    pub(super) fn count(&mut self) {
        self.judged += 1;
    }

    pub(super) fn answer(mut self) -> CheckResult {
        self.findings.stat("values", self.judged);
        self.findings.answer()
    }

    /// A read that should return a list and does not.
    pub(super) fn no_list(&mut self, operation: &Operation<'_>, found: &Value) {
        let index = operation.index;
        let f = operation.f();
        self.findings
            .undecided(format!("event {index}: a `{f}` here must return a list of elements, not {found}"));
    }

    /// A value that nobody brought who can have.
    pub(super) fn unwritten(&mut self, name: &'static str, shown: Shown<'h>, end: Moment) {
        let (kind, operations) = (self.kind, self.operations);
        self.finding(name, shown, |shown, operation| {
            let brings = |other: &Operation<'h>| {
                let mut brings = (false, false);
                brought(kind, other, |(part, value)| {
                    let same_part = part == shown.part;
                    brings = (brings.0 | same_part, brings.1 | (same_part && value == shown.value));
                });
                brings
            };
            let of_key = || operations.iter().filter(|other| other.key() == operation.key());
            let failed = |other: &Operation<'_>| other.outcome() == Outcome::Fail;
            let in_time = |other: &Operation<'_>| Moment::of(other.call) < end;
            let count = of_key().filter(|other| !failed(other) && in_time(other) && brings(other).0).count();
            let witness = match name {
                anomaly::ABORTED_READ => {
                    of_key().find(|other| failed(other) && in_time(other) && brings(other).1)
                }
                anomaly::FUTURE_READ => of_key().find(|other| !failed(other) && brings(other).1),
                _ => None,
            };
            let why = match (name, witness) {
                (anomaly::ABORTED_READ, Some(witness)) => {
                    format!("whose write by {} definitely failed", who(witness))
                }
                (anomaly::FUTURE_READ, Some(witness)) => {
                    let timed = self.operations.iter().any(|operation| operation.invocation.time > 0);
                    format!(
                        "which {} first wrote only after the response {}",
                        who(witness),
                        when(witness, timed)
                    )
                }
                _ => "which was never written".to_owned(),
            };
            let before = match count {
                0 => "the key had no earlier write".to_owned(),
                1 => "the only write that may have been applied by then has a different value".to_owned(),
                count => {
                    format!("all {count} writes that may have been applied by then have different values")
                }
            };
            (format!("{why}: {before}"), witness.map(|witness| witness.index).into_iter().collect())
        });
    }

    /// A sum that additions cannot have come to.
    pub(super) fn out_of_nowhere(&mut self, name: &'static str, shown: Shown<'h>, (low, high): (i128, i128)) {
        self.finding(name, shown, |_, _| {
            let why = format!(
                "which is not a sum of the increments that may have been applied by then: such a sum is \
                 between {low} and {high}, and a multiple of their greatest common divisor"
            );
            (why, Vec::new())
        });
    }

    /// A string that is not made of what was put and appended.
    pub(super) fn made_of_nothing(&mut self, name: &'static str, shown: Shown<'h>) {
        self.finding(name, shown, |_, _| {
            let why = "which cannot be built from the puts and appends that may have been applied by then";
            (why.to_owned(), Vec::new())
        });
    }

    /// A balance that no transfers lead to.
    pub(super) fn unreachable(
        &mut self,
        name: &'static str,
        shown: Shown<'h>,
        account: &str,
        (low, high): (i128, i128),
    ) {
        self.finding(name, shown, |_, _| {
            let why = format!(
                "the balance of account {account}, but the transfers invoked by then allow only {low} to \
                 {high}, in steps of their amounts"
            );
            (why, Vec::new())
        });
    }

    /// A balance that is greater than all money; `source` is the read that says how much that is.
    pub(super) fn more_than_there_is(
        &mut self,
        shown: Shown<'h>,
        account: &str,
        total: i128,
        source: Option<Place>,
    ) {
        let source = source.map(|source| self.operations[source.index()].index);
        self.finding_with(anomaly::PHANTOM_VALUE, shown, source, |_, _| {
            (format!("the balance of account {account}, but the total balance is only {total}"), Vec::new())
        });
    }

    /// A value beside a version that is not its own.
    pub(super) fn wrong_version(&mut self, Wrong { claim, against }: Wrong<'h>) {
        let value = self.operations[claim.place.index()].result().unwrap_or(&Value::Null);
        let shown = Shown { place: claim.place, facet: Facet::Read, part: None, value };
        let other = against.map(|other| &self.operations[other.index()]);
        self.finding_with(anomaly::WRONG_VERSION, shown, other.map(|other| other.index), |_, operation| {
            let version = |operation: &Operation<'_>| {
                let extra = operation.completion.map(Event::extra);
                let version = extra.and_then(|extra| extra.version.as_ref()).map(Version::to_string);
                version.or_else(|| serde_json::to_string(extra?.timestamp.as_ref()?).ok()).unwrap_or_default()
            };
            let beside = format!("with version {}", version(operation));
            let why = match other {
                None if value.is_null() => {
                    format!("{beside}, which belongs to a write, not a delete")
                }
                None => format!("{beside}, which belongs to no write of this value"),
                Some(other) => format!(
                    "{beside}, but {} observed {} with version {}: each version has one value, and each \
                     write one version",
                    who(other),
                    nothing_or(other.result()),
                    version(other)
                ),
            };
            (why, Vec::new())
        });
    }

    fn finding(
        &mut self,
        name: &'static str,
        shown: Shown<'h>,
        why: impl FnOnce(Shown<'h>, &Operation<'h>) -> (String, Vec<u64>),
    ) {
        self.finding_with(name, shown, None, why);
    }

    /// One finding more, with another answer in the certificate if it takes one. Why it is one, in words, and what
    /// helps to see it, is asked for only if it will be shown.
    fn finding_with(
        &mut self,
        name: &'static str,
        shown: Shown<'h>,
        other: Option<u64>,
        why: impl FnOnce(Shown<'h>, &Operation<'h>) -> (String, Vec<u64>),
    ) {
        if self.findings.only_counts(name) {
            return;
        }
        let operation = &self.operations[shown.place.index()];
        let (why, context) = why(shown, operation);
        let ops = other.into_iter().chain([operation.index]).collect();
        let timed = self.operations.iter().any(|operation| operation.invocation.time > 0);
        self.findings.anomaly(name, operation.key(), ops, context, || {
            let told = told(self.kind, operation, shown);
            capitalised(&format!("{told} {}, {why}.", when(operation, timed)))
        });
    }
}

/// What an answer showed, and to whom.
fn told(kind: ObjectKind, operation: &Operation<'_>, Shown { facet, part, value, .. }: Shown<'_>) -> String {
    let key = match part {
        Some(part) => format!("register {part} of {}", named(operation.key())),
        None => named(operation.key()),
    };
    let value = match (kind, value) {
        (ObjectKind::Elements, value) => format!("element {value}"),
        (_, Value::Null) => "no item".to_owned(),
        (_, value) => value.to_string(),
    };
    let who = who(operation);
    let f = operation.f();
    match (facet, f, operation.outcome()) {
        (_, REPLICA_READ, _) => {
            let node =
                operation.node().map_or_else(|| "a replica".to_owned(), |node| format!("replica {node}"));
            format!("{node} held {value} in {key}")
        }
        (Facet::Read, "dequeue" | "drain", _) => format!("{who} dequeued {value} from {key}"),
        (Facet::Read, ..) => format!("{who} read {value} in {key}"),
        (Facet::Condition, "release", _) => format!("{who} released {key} under token {value}"),
        (Facet::Condition, ..) => format!("{who}'s `{f}` succeeded on {value} in {key}"),
        (Facet::Image, _, Outcome::Fail) => format!("{who}'s `{f}` observed {value} in {key}"),
        (Facet::Image, ..) => format!("{who}'s `{f}` replaced {value} in {key}"),
    }
}
