//! The diagram for each kind of finding. A diagram quotes the history and marks the contradiction that a check found. It
//! does no checking of its own.
//!
//! | finding | picture |
//! |---|---|
//! | a mismatch with DynamoDB | the tables, the requests as JSON, and the expected beside the actual response, with each value that differs |
//! | a cycle of transactions | a graph, with only the steps involved and a sentence for each ww, wr, rw, real-time or session edge |
//! | a counter or balance | the value against the range that acknowledged and indeterminate changes allow; both sides of a half-applied transfer |
//! | a set or cart | expected against returned elements, and when the wrong one was added, last seen and first missed |
//! | a Query or Scan | the pages around the fault. A skipped item is drawn in its gap; for a Scan, only if another Scan shows where |
//! | a stream | an item's records beside its writes |
//! | an index | one item in the table and in the index, over time |
//! | any other, of at most 60 operations | the operations in exact order, by client |

mod api;
mod cycle;
mod elements;
mod index;
mod pagination;
mod quote;
mod range;
mod stream;
mod table;

use growler_checker::finding::Finding;
use growler_checker::finding::details::{Details, Expected, Shape};
use minijinja::Value;
use minijinja::value::Serde;
use serde::Serialize;

use crate::files::contents::Contents;

/// The diagrams' templates, which get their data as `diagram`, and the parts that they and the picture include.
pub(super) const TEMPLATES: [(&str, &str); 9] = [
    ("api.html", include_str!("diagram/api.html")),
    ("cycle.html", include_str!("diagram/cycle.html")),
    ("chain.html", include_str!("diagram/cycle/chain.html")),
    ("elements.html", include_str!("diagram/elements.html")),
    ("index.html", include_str!("diagram/index.html")),
    ("pagination.html", include_str!("diagram/pagination.html")),
    ("range.html", include_str!("diagram/range.html")),
    ("stream.html", include_str!("diagram/stream.html")),
    ("upright.html", include_str!("picture/upright.html")),
];

pub(super) const STYLE: &str = concat!(
    include_str!("diagram/cycle.css"),
    include_str!("diagram/range.css"),
    include_str!("diagram/table.css"),
    include_str!("diagram/api.css"),
    include_str!("picture/picture.css"),
);

/// The inputs of a diagram: one finding, with its full details, and the contents of its run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Subject<'a> {
    pub(super) finding: &'a Finding,
    pub(super) details: &'a Details,
    pub(super) contents: &'a Contents<'a>,
}

/// A diagram that is ready to render: the name of its HTML template, and the data for it.
#[derive(Debug, Serialize)]
pub(super) struct Diagram {
    template: &'static str,
    data: Value,
}

impl Diagram {
    fn new(template: &'static str, data: &impl Serialize) -> Self {
        Self { template, data: Value::from(Serde(data)) }
    }
}

/// Draws the diagram of a finding. Returns `None` if the generic picture of its operations is enough, or if the history
/// lacks the operations that the diagram needs.
pub(super) fn draw(subject: Subject<'_>) -> Option<Diagram> {
    // In any data model, the pages of a read show best how it skipped or repeated an item.
    if subject.contents.abridged.is_none()
        && let Some(pages) = pagination::of_diagnosis(subject)
    {
        return Some(pages);
    }

    match Shape::of(&subject.finding.facts, &subject.finding.anomaly, subject.details) {
        // These diagrams need more operations than an abridged history holds.
        Shape::Call(_) | Shape::Index(_) | Shape::Stream(_) if subject.contents.abridged.is_some() => None,
        // These look up the finding's values in the history, which has no excerpts.
        Shape::Stream(_) | Shape::Transactions(_) if subject.finding.abridged => None,
        Shape::Value(_) if !subject.contents.has_all_of(&subject.finding.anomaly) => None,
        Shape::Requests => api::draw(subject),
        Shape::Call(facts) => pagination::of_call(subject, facts),
        Shape::Index(facts) => index::draw(subject, facts),
        Shape::Stream(facts) => stream::draw(subject, facts),
        Shape::Transactions(facts) => cycle::draw(subject, facts),
        Shape::Value(Expected::Counter { bounds, collision }) => {
            range::counter::draw(subject, bounds.as_deref(), *collision)
        }
        Shape::Value(Expected::Balances { bounds, accounts }) => {
            range::bank::draw_balances(subject, bounds.as_ref(), accounts.as_ref())
        }
        Shape::Value(Expected::Total { totals, accounts }) => {
            range::bank::draw_totals(subject, totals, accounts.as_ref())
        }
        Shape::Value(Expected::Elements(compared)) => elements::draw(subject, compared),
        Shape::Operations => None,
    }
}
