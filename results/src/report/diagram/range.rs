//! A counter or balance against the range that it could have had.
//!
//! A range starts from a known value and follows the acknowledged and possible changes since ([`bounds`]). It may be wider
//! than the check's range, but always contains every possible value. If the value lies inside it, nothing is drawn.

mod bank;
mod bounds;
mod chart;
mod counter;

use serde::Serialize;

use super::{Diagram, Subject, quote};

/// What the template shows, by model.
#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Figure {
    Counter(counter::Figure),
    Bank(bank::Figure),
}

pub(super) fn draw(subject: Subject<'_>) -> Option<Diagram> {
    let figure = match bank::figure(subject) {
        Some(figure) => Figure::Bank(figure),
        None if quote::model(subject.contents)? == "counter" => Figure::Counter(counter::figure(subject)?),
        None => return None,
    };
    Some(Diagram::new("range.html", &figure))
}
