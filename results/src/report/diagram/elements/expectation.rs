//! What one read of a set should return for each element, given the adds and removes.

use std::collections::{HashMap, HashSet};

use growler_checker::history::{Operation, Outcome};
use serde_json::Value;

use crate::report::diagram::quote::{may_affect, precedes};

#[derive(Debug, Clone, Copy)]
pub(super) enum Expected<'h> {
    /// This add, or this read that returned it, precedes the read, and no remove can come between.
    Present(Operation<'h>),
    /// This remove precedes the read, and no add can come between.
    Absent(Operation<'h>),
    /// No add can have taken effect yet.
    NotAdded,
    Either,
    /// The read differs from the writes, which eventual consistency allows.
    Lagging,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mismatch {
    Missing,
    Removed,
    Unexpected,
    Repeated,
}

impl Mismatch {
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Removed => "returned after a remove",
            Self::Unexpected => "returned without an add",
            Self::Repeated => "repeated",
        }
    }
}

#[derive(Debug)]
pub(super) struct Element<'h> {
    pub(super) value: &'h Value,
    /// All its adds and removes, in the order of their invocations.
    pub(super) writes: Vec<Operation<'h>>,
    pub(super) expected: Expected<'h>,
    /// How often the read returned it.
    pub(super) count: usize,
}

impl<'h> Element<'h> {
    pub(super) fn flaw(&self) -> Option<Mismatch> {
        match (self.expected, self.count) {
            (Expected::Present(_), 0) => Some(Mismatch::Missing),
            (Expected::NotAdded, 1..) => Some(Mismatch::Unexpected),
            (_, 2..) => Some(Mismatch::Repeated),
            (Expected::Absent(_), 1) => Some(Mismatch::Removed),
            _ => None,
        }
    }

    /// Why an element cannot have been added yet, and the add that failed or came too late.
    pub(super) fn unadded(&self) -> (&'static str, Option<Operation<'h>>) {
        match self.writes.iter().find(|op| op.f() == "add") {
            None => ("never added", None),
            Some(add) if add.outcome() == Outcome::Fail => ("add failed", Some(*add)),
            Some(add) => ("added later", Some(*add)),
        }
    }

    /// The writes with this function that may have taken effect before the read completed.
    fn effective(&self, f: &str, read: &Operation<'_>) -> impl Iterator<Item = &Operation<'h>> {
        self.writes.iter().filter(move |op| op.f() == f && may_affect(op, read))
    }

    /// The last acknowledged write with the function `f`, if every `opposite` one precedes it.
    fn settled_by(&self, f: &str, opposite: &str, read: &Operation<'_>) -> Option<Operation<'h>> {
        let last = self.writes.iter().rfind(|op| op.f() == f && precedes(op, read))?;
        self.effective(opposite, read).all(|other| precedes(other, last)).then_some(*last)
    }
}

/// The elements that a successful read returned. A set that does not exist has none.
pub(super) fn returned<'h>(op: &Operation<'h>) -> Option<&'h [Value]> {
    let is_read = (op.f() == "read" || op.is_replica_read()) && op.outcome() == Outcome::Ok;
    match is_read.then(|| op.result())?? {
        Value::Null => Some(&[]),
        value => value.as_array().map(Vec::as_slice),
    }
}

/// The elements that a replica read requested, unless it requested all.
pub(super) fn asked<'h>(read: &Operation<'h>) -> Option<&'h Vec<Value>> {
    read.invocation.value.as_array().filter(|_| read.is_replica_read())
}

/// The elements that the read returned or could have, in the order of their first writes.
pub(super) fn elements<'h>(
    of_key: &[&Operation<'h>],
    read: &Operation<'h>,
    starts_empty: bool,
) -> Option<Vec<Element<'h>>> {
    let writes = of_key.iter().filter(|op| matches!(op.f(), "add" | "remove"));
    let mentions =
        writes.map(|op| (op.argument(), Some(**op))).chain(returned(read)?.iter().map(|one| (one, None)));
    let (mut elements, mut places) = (Vec::new(), HashMap::new());
    for (value, write) in mentions {
        let place = *places.entry(value).or_insert_with(|| {
            elements.push(Element { value, writes: Vec::new(), expected: Expected::Either, count: 0 });
            elements.len() - 1
        });
        elements[place].writes.extend(write);
        elements[place].count += usize::from(write.is_none());
    }
    for element in &mut elements {
        element.expected = if let Some(add) = element.settled_by("add", "remove", read) {
            Expected::Present(add)
        } else if starts_empty && element.effective("add", read).next().is_none() {
            Expected::NotAdded
        } else {
            element.settled_by("remove", "add", read).map_or(Expected::Either, Expected::Absent)
        };
    }
    let asked: Option<HashSet<&Value>> = asked(read).map(|asked| asked.iter().collect());
    elements.retain(|element| {
        let is_asked = asked.as_ref().is_none_or(|asked| asked.contains(element.value));
        element.count > 0 || (is_asked && !matches!(element.expected, Expected::NotAdded))
    });
    Some(elements)
}

/// Marks undecided elements as present if an earlier read returned them, and no remove can have followed.
pub(super) fn learn<'h>(elements: &mut [Element<'h>], earlier: &Operation<'h>, read: &Operation<'_>) {
    let seen: HashSet<&Value> = returned(earlier).into_iter().flatten().collect();
    for element in elements.iter_mut().filter(|element| seen.contains(element.value)) {
        let stays = element.effective("remove", read).all(|remove| precedes(remove, earlier));
        if stays && matches!(element.expected, Expected::Either) {
            element.expected = Expected::Present(*earlier);
        }
    }
}
