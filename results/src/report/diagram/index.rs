//! An index beside its table over time.

use super::{Diagram, Subject};

pub(super) fn draw(_subject: Subject<'_>) -> Option<Diagram> {
    None
}
