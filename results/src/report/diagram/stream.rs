//! A stream's records: expected against observed.

use super::{Diagram, Subject};

pub(super) fn draw(_subject: Subject<'_>) -> Option<Diagram> {
    None
}
