//! The elements of a set or cart: expected against observed.
//!
//! The finding's element is shown with its neighbours in the order of their adds; the others are counted.

mod lifecycle;

use growler_checker::anomaly::{LOST_ELEMENT, LOST_WRITE, SIBLING_LOST};
use growler_checker::evaluation::details::returned;
use growler_checker::finding::details::{Element, ElementRow, Elements, Mismatch, Presence};
use growler_checker::history::{Operation, Outcome};
use serde::Serialize;
use serde_json::Value;

use super::quote::{Quote, call, caller, text};
use super::{Diagram, Subject};
use crate::analysis::element_reads::decisive;
use crate::files::contents::Contents;
use crate::text::words::duration;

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
        /// What happened to the element, such as `added` or `removed`, which is the reason for `expected`.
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

pub(super) fn draw(subject: Subject<'_>, compared: &Elements) -> Option<Diagram> {
    let Subject { finding, contents, .. } = subject;
    let anomaly = &finding.anomaly;
    let read = contents.operation(compared.read)?;
    let element = &compared.subject;
    let mismatch = element.mismatch?;
    let key = anomaly.key.as_ref().map_or_else(|| "the set".to_owned(), |key| text(&key.to_string()));

    let rows = compared.rows.iter().map(|one| match *one {
        ElementRow::Listed(ref listed) => row(contents, listed, listed == element),
        ElementRow::Omitted { right, wrong, mismatch } => {
            Row::Fold { right, wrong, flaw: mismatch.map_or("not as expected", words) }
        }
    });
    let decisive = decisive(contents, element);
    let figure = Figure {
        headline: headline(&anomaly.kind, &key, element, decisive, read),
        read: Quote::of(read),
        size: returned(read)?.len(),
        alike: compared.alike,
        flaw: words(mismatch),
        rows: rows.collect(),
        element: shown(&element.value),
        life: lifecycle::steps(contents, element, read),
    };
    Some(Diagram::new("elements.html", &figure))
}

fn words(mismatch: Mismatch) -> &'static str {
    match mismatch {
        Mismatch::Missing => "missing",
        Mismatch::Removed => "returned after a remove",
        Mismatch::Unexpected => "returned without an add",
        Mismatch::Repeated => "repeated",
    }
}

fn shown(element: &Value) -> String {
    text(&element.to_string())
}

fn headline(
    kind: &str,
    key: &str,
    element: &Element,
    decisive: Option<&Operation<'_>>,
    read: &Operation<'_>,
) -> String {
    let reader = caller(read);
    let value = shown(&element.value);
    let after = |op: &Operation<'_>| match read.start_ns().saturating_sub(op.end_ns().unwrap_or(u64::MAX)) {
        0 => String::new(),
        ns => format!(" {} earlier", duration(ns)),
    };
    match (element.mismatch, decisive) {
        (Some(Mismatch::Missing), Some(op)) if kind == SIBLING_LOST => {
            format!(
                "{reader} returned {key} without element {value}, although its version vector covers the {} that added it",
                call(op)
            )
        }
        (Some(Mismatch::Missing), Some(op)) => {
            let done = if op.f() == "add" { "was acknowledged" } else { "returned it" };
            let whose = if op.f() == "add" { "its" } else { "another" };
            let what = if kind == LOST_ELEMENT || kind == LOST_WRITE {
                format!("Element {value} of {key} was lost: {reader} did not return it")
            } else {
                format!("{reader} did not return element {value} of {key}")
            };
            format!("{what}, although {whose} {} {done}{}", call(op), after(op))
        }
        (Some(Mismatch::Removed), Some(op)) => {
            format!("{reader} returned element {value} of {key}, although it was removed{}", after(op))
        }
        (Some(Mismatch::Repeated), _) => {
            format!("{reader} returned element {value} of {key} {} times", element.count)
        }
        _ => format!(
            "{reader} returned element {value} of {key}, {}",
            match decisive {
                None => "which was never added",
                Some(add) if add.outcome() == Outcome::Fail => "although its add failed",
                Some(_) => "before its add was invoked",
            }
        ),
    }
}

fn row(contents: &Contents<'_>, element: &Element, is_subject: bool) -> Row {
    let is_wrong = element.mismatch.is_some();
    let op = decisive(contents, element);
    let (expected, reason) = match element.expected {
        Presence::Present(_) if op.is_some_and(|op| op.f() == "add") => ("present", "added"),
        Presence::Present(_) => ("present", "read"),
        Presence::Absent(_) => ("absent", "removed"),
        Presence::NotAdded(None) => ("absent", "never added"),
        Presence::NotAdded(_) if op.is_some_and(|add| add.outcome() == Outcome::Fail) => {
            ("absent", "add failed")
        }
        Presence::NotAdded(_) => ("absent", "added later"),
        Presence::Either => ("either", "concurrent or indeterminate"),
        Presence::Lagging => ("either", "the read may be stale"),
    };

    Row::Element {
        element: shown(&element.value),
        expected,
        reason,
        op: op.map(Quote::of),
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
