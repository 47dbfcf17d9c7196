//! Finds when the reads of a set became wrong about one element.

use growler_checker::evaluation::details::{asked, precedes, returned};
use growler_checker::finding::details::{Element, Mismatch, Presence};
use growler_checker::history::Operation;

use crate::files::contents::Contents;

/// The reads before and after a finding's read that show when the element went wrong, and when it was right again.
pub(crate) struct ElementReads<'h> {
    /// The add or remove that the reads must reflect.
    pub(crate) cause: &'h Operation<'h>,
    pub(crate) last_right: Option<&'h Operation<'h>>,
    pub(crate) first_wrong: &'h Operation<'h>,
    pub(crate) right_again: Option<&'h Operation<'h>>,
}

impl<'h> ElementReads<'h> {
    /// Finds the last correct read of `element` before the wrong read `read`, the first wrong one after that, and the first
    /// correct one after `read`. `None` unless `read` lacks an element that was added, or has one that was removed.
    pub(crate) fn of(contents: &Contents<'h>, element: &Element, read: &'h Operation<'h>) -> Option<Self> {
        let cause = decisive(contents, element)?;
        let is_expected = match element.mismatch? {
            Mismatch::Missing => true,
            Mismatch::Removed => false,
            Mismatch::Unexpected | Mismatch::Repeated => return None,
        };
        let is_right = |op: &Operation<'_>| Some(holds(op, element)? == is_expected);

        let of_key: Vec<_> = contents.operations.iter().filter(|op| op.key() == read.key()).collect();
        let between =
            |from: usize| of_key.iter().copied().filter(move |op| (from..read.call).contains(&op.call));
        let last_right = between(cause.call).rfind(|op| is_right(op) == Some(true));
        let mut since = between(last_right.unwrap_or(cause).call).filter(|op| precedes(cause, op));
        let first_wrong = since.find(|op| is_right(op) == Some(false)).unwrap_or(read);
        let right_again = of_key.iter().copied().find(|op| op.call > read.call && is_right(op) == Some(true));
        Some(Self { cause, last_right, first_wrong, right_again })
    }
}

/// Whether a read returned the element. `None` if the operation is not a read with a result, or did not request the element.
fn holds(read: &Operation<'_>, element: &Element) -> Option<bool> {
    let has = returned(read)?.contains(&element.value);
    asked(read).is_none_or(|asked| asked.contains(&element.value)).then_some(has)
}

/// The add or remove that determines whether the element should be present. `None` if no operation does, or if it is not among
/// the loaded operations.
pub(crate) fn decisive<'h>(contents: &Contents<'h>, element: &Element) -> Option<&'h Operation<'h>> {
    match element.expected {
        Presence::Present(op) | Presence::Absent(op) | Presence::NotAdded(Some(op)) => contents.operation(op),
        Presence::NotAdded(None) | Presence::Either | Presence::Lagging => None,
    }
}
