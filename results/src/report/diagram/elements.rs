//! The elements of a set or cart: expected against observed.
//!
//! One read is compared with the adds and removes before it. The finding's element is shown with its neighbours in the order
//! of their adds; the others are counted.

mod expectation;
mod lifecycle;

use std::collections::{BTreeSet, HashSet};

use growler_checker::anomaly::{
    DIVERGED, DUPLICATE_ELEMENT, LOST_ELEMENT, LOST_WRITE, SIBLING_LOST, UNEXPECTED_ELEMENT,
};
use growler_checker::finding::Facts;
use growler_checker::history::{Operation, Outcome};
use serde::Serialize;
use serde_json::Value;

use super::quote::{Quote, call, caller, model, precedes, starts_empty, text};
use super::{Diagram, Subject};
use crate::text::words::duration;
use expectation::{Element, Expected, Mismatch, returned};

/// How many of a finding's reads are tried, from the last.
const TRIED_MAX: usize = 4;

#[derive(Debug, Serialize)]
struct Figure {
    headline: String,
    read: Quote,
    /// How many elements the read returned.
    size: usize,
    /// How many other elements have the same mismatch.
    alike: usize,
    flaw: &'static str,
    rows: Vec<Row>,
    element: String,
    life: Vec<lifecycle::LifecycleEvent>,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Row {
    Element {
        element: String,
        expected: &'static str,
        /// The operation's effect that implies the expectation.
        reason: &'static str,
        op: Option<Quote>,
        returned: &'static str,
        is_wrong: bool,
        is_subject: bool,
    },
    Fold {
        right: usize,
        wrong: usize,
        flaw: &'static str,
    },
}

pub(super) fn draw(subject: Subject<'_>) -> Option<Diagram> {
    let Subject { anomaly, contents, check, .. } = subject;
    // Replicas that disagree are drawn by `replicas`.
    if check == "convergence" && anomaly.kind == DIVERGED || !matches!(model(contents)?, "set" | "cart") {
        return None;
    }
    let of_key: Vec<_> = contents.operations.iter().filter(|op| op.key() == anomaly.key.as_ref()).collect();
    let named: Vec<_> = of_key.iter().filter(|op| anomaly.ops.contains(&op.index)).copied().collect();
    let mut reads = named.iter().rev().filter(|op| returned(op).is_some()).take(TRIED_MAX);
    let figure = reads.find_map(|read| figure(subject, &of_key, &named, read))?;
    Some(Diagram::new("elements.html", &figure))
}

fn figure<'h>(
    subject: Subject<'_>,
    of_key: &[&Operation<'h>],
    named: &[&Operation<'h>],
    read: &Operation<'h>,
) -> Option<Figure> {
    let Subject { anomaly, contents, check, .. } = subject;
    let mut elements = expectation::elements(of_key, read, starts_empty(contents))?;
    // An element whose add is indeterminate is known from a read that the check names.
    let cited = |op: &&&Operation<'_>| anomaly.ops.contains(&op.index) || anomaly.context.contains(&op.index);
    for earlier in of_key.iter().filter(cited).filter(|op| precedes(op, read)).rev().take(TRIED_MAX) {
        expectation::learn(&mut elements, earlier, read);
    }
    if anomaly.kind == SIBLING_LOST {
        // The read's version vector covers the add, even where the two overlap in time.
        for element in elements.iter_mut().filter(|element| element.writes.iter().all(|op| op.f() == "add")) {
            let add = element
                .writes
                .iter()
                .find(|op| op.outcome() == Outcome::Ok && anomaly.ops.contains(&op.index));
            element.expected = add.map_or(element.expected, |add| Expected::Present(*add));
        }
    }
    let at = choose(subject, named, &elements)?;
    let flaw = elements[at].flaw()?;
    let may_lag = |its: Mismatch| its != flaw && matches!(its, Mismatch::Missing | Mismatch::Removed);
    for other in
        elements.iter_mut().filter(|other| check != "linearizable" && other.flaw().is_some_and(may_lag))
    {
        other.expected = Expected::Lagging;
    }
    // Merging concurrent versions may legitimately restore a removed element, and only the check knows which.
    if check == "convergence" || model(contents) == Some("cart") {
        let others = elements.iter_mut().enumerate().filter(|(place, _)| *place != at);
        for (_, other) in others.filter(|(_, other)| other.flaw() == Some(Mismatch::Removed)) {
            other.expected = Expected::Either;
        }
    }
    let element = &elements[at];
    let key = anomaly.key.as_ref().map_or_else(|| "the set".to_owned(), |key| text(&key.to_string()));
    Some(Figure {
        headline: headline(&anomaly.kind, &key, element, flaw, read),
        read: Quote::of(read),
        size: returned(read)?.len(),
        alike: elements.iter().filter(|other| other.flaw() == Some(flaw)).count() - 1,
        flaw: flaw.words(),
        rows: rows(&elements, at),
        element: shown(element.value),
        life: lifecycle::steps(contents, of_key, element, read),
    })
}

/// The index of the element that the finding is about.
fn choose(subject: Subject<'_>, named: &[&Operation<'_>], elements: &[Element<'_>]) -> Option<usize> {
    let anomaly = subject.anomaly;
    let writes = named.iter().filter(|op| matches!(op.f(), "add" | "remove")).map(|op| op.argument());
    let cited: HashSet<&Value> =
        writes.chain(anomaly.dropped.iter().flat_map(|dropped| &dropped.about)).collect();
    let wrong = || elements.iter().enumerate().filter(|(_, element)| element.flaw().is_some());
    if let Facts::Eventual(facts) = subject.facts
        && let Some(element) = facts.element()
    {
        return wrong().find(|(_, one)| one.value == element).map(|(at, _)| at);
    }
    let found = match anomaly.kind.as_str() {
        // These name only the read. Earlier releases listed each such read, and only the first has facts today.
        DUPLICATE_ELEMENT => wrong().find(|(_, one)| one.count > 1),
        UNEXPECTED_ELEMENT => wrong().find(|(_, one)| one.flaw() == Some(Mismatch::Unexpected)),
        _ if !cited.is_empty() => wrong().find(|(_, one)| cited.contains(one.value)),
        _ if subject.check == "linearizable" => wrong().next(),
        _ => wrong().find(|(_, one)| one.flaw() == Some(Mismatch::Unexpected)),
    };
    found.map(|(at, _)| at)
}

fn shown(element: &Value) -> String {
    text(&element.to_string())
}

fn headline(kind: &str, key: &str, element: &Element<'_>, flaw: Mismatch, read: &Operation<'_>) -> String {
    let (reader, value) = (caller(read), shown(element.value));
    let after = |op: &Operation<'_>| match read.start_ns().saturating_sub(op.end_ns().unwrap_or(u64::MAX)) {
        0 => String::new(),
        ns => format!(" {} earlier", duration(ns)),
    };
    match (flaw, element.expected) {
        (Mismatch::Missing, Expected::Present(op)) if kind == SIBLING_LOST => {
            format!(
                "{reader} returned {key} without element {value}, although its version vector covers the {} that added it",
                call(&op)
            )
        }
        (Mismatch::Missing, Expected::Present(op)) => {
            let done = if op.f() == "add" { "was acknowledged" } else { "returned it" };
            let whose = if op.f() == "add" { "its" } else { "another" };
            let what = if kind == LOST_ELEMENT || kind == LOST_WRITE {
                format!("Element {value} of {key} was lost: {reader} did not return it")
            } else {
                format!("{reader} did not return element {value} of {key}")
            };
            format!("{what}, although {whose} {} {done}{}", call(&op), after(&op))
        }
        (Mismatch::Removed, Expected::Absent(op)) => {
            format!("{reader} returned element {value} of {key}, although it was removed{}", after(&op))
        }
        (Mismatch::Repeated, _) => {
            format!("{reader} returned element {value} of {key} {} times", element.count)
        }
        _ => format!(
            "{reader} returned element {value} of {key}, {}",
            match element.unadded() {
                (_, None) => "which was never added",
                (_, Some(add)) if add.outcome() == Outcome::Fail => "although its add failed",
                (_, Some(_)) => "before its add was invoked",
            }
        ),
    }
}

/// The element at `at`, its neighbours, and the nearest correct elements, which show where a run of wrong ones ends.
fn rows(elements: &[Element<'_>], at: usize) -> Vec<Row> {
    let is_right = |place: &usize| elements[*place].flaw().is_none();
    let mut places: BTreeSet<usize> = (at.saturating_sub(1)..elements.len().min(at + 2)).collect();
    places.extend((0..at).rev().find(is_right).into_iter().chain((at..elements.len()).find(is_right)));
    let mut rows = Vec::new();
    let mut from = 0;
    for place in places.into_iter().chain([elements.len()]) {
        let flaws: Vec<Mismatch> = elements[from..place].iter().filter_map(Element::flaw).collect();
        let common = flaws.first().filter(|first| flaws.iter().all(|flaw| flaw == *first));
        let (wrong, flaw) = (flaws.len(), common.map_or("not as expected", |flaw| flaw.words()));
        rows.extend((place > from).then_some(Row::Fold { right: place - from - wrong, wrong, flaw }));
        rows.extend(elements.get(place).map(|element| row(element, place == at)));
        from = place + 1;
    }
    rows
}

fn row(element: &Element<'_>, is_subject: bool) -> Row {
    let is_wrong = element.flaw().is_some();
    let (expected, (reason, op)) = match element.expected {
        Expected::Present(op) => ("present", (if op.f() == "add" { "added" } else { "read" }, Some(op))),
        Expected::Absent(op) => ("absent", ("removed", Some(op))),
        Expected::NotAdded => ("absent", element.unadded()),
        Expected::Either => ("either", ("concurrent or indeterminate", None)),
        Expected::Lagging => ("either", ("the read may be stale", None)),
    };
    Row::Element {
        element: shown(element.value),
        expected,
        reason,
        op: op.as_ref().map(Quote::of),
        returned: match element.count {
            0 if is_wrong => "missing",
            0 => "absent",
            1 => "present",
            _ => "repeated",
        },
        is_wrong,
        is_subject,
    }
}
