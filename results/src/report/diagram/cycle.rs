//! A cycle of transactions as a graph.

use super::{Diagram, Subject};

pub(super) fn draw(_subject: Subject<'_>) -> Option<Diagram> {
    None
}
