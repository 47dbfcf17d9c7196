//! A counter or balance against the range that it could have had.

use super::{Diagram, Subject};

pub(super) fn draw(_subject: Subject<'_>) -> Option<Diagram> {
    None
}
