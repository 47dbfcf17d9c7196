//! The pages of a Query or Scan: expected against observed.

use super::{Diagram, Subject};

pub(super) fn draw(_subject: Subject<'_>) -> Option<Diagram> {
    None
}
