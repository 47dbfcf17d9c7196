//! A counter or balance against the range that it could have had.
//!
//! A range starts from a known value and follows the acknowledged and possible changes since ([`bounds`]). It may be wider
//! than the check's range, but always contains every possible value. If the value lies inside it, nothing is drawn.

mod bank;
mod bounds;
mod chart;
mod counter;

use super::{Diagram, Subject, quote};

pub(super) fn draw(subject: Subject<'_>) -> Option<Diagram> {
    match bank::figure(subject) {
        Some(figure) => Some(Diagram::new("range.html", &figure)),
        None if quote::model(subject.contents)? == "counter" => {
            Some(Diagram::new("range.html", &counter::figure(subject)?))
        }
        None => None,
    }
}
