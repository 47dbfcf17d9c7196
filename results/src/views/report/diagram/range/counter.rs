//! The diagram of a counter anomaly: a response outside the allowed range, or two increments that started from one value.

use growler_checker::evaluation::details::{Observation, Series};
use growler_checker::finding::details::Bounds;
use growler_checker::history::Operation;
use serde::Serialize;

use super::chart::{Chart, Term, chart, terms, verb};
use crate::views::report::diagram::quote::{Quote, call, caller, text};
use crate::views::report::diagram::{Diagram, Subject};

#[derive(Debug, Serialize)]
struct Figure {
    headline: String,
    collision: Option<Collision>,
    chart: Option<Chart>,
    terms: Vec<Term>,
}

/// Two increments from the same value, on a counter that moves in one direction only.
#[derive(Debug, Serialize)]
struct Collision {
    found: String,
    /// Each increment with its amount and its resulting value.
    increments: [(Quote, String, String); 2],
    /// The value that both increments together should have produced.
    sum: String,
}

impl Collision {
    fn of(pair: [Observation<'_>; 2]) -> Self {
        Self {
            found: pair[0].value.to_string(),
            increments: pair.map(|one| {
                (Quote::of(&one.op), format!("{:+}", one.delta), (one.value + one.delta).to_string())
            }),
            sum: (pair[0].value + pair[0].delta + pair[1].delta).to_string(),
        }
    }
}

pub(in crate::views::report::diagram) fn draw(
    subject: Subject<'_>,
    bounds: Option<&Bounds>,
    collision: Option<[u64; 2]>,
) -> Option<Diagram> {
    let Subject { finding, contents, .. } = subject;
    let anomaly = &finding.anomaly;
    let series = Series::of_counter(contents.operations, anomaly.key.as_ref())?;
    let observation = |index| Observation::of_counter(contents.operation(index)?);
    let pair = collision.and_then(|[one, other]| Some([observation(one)?, observation(other)?]));

    let name = anomaly.key.as_ref().map_or_else(|| "the counter".to_owned(), |key| text(&key.to_string()));
    let headline = match pair {
        Some([one, other]) => {
            let calls = if call(&one.op) == call(&other.op) { call(&one.op) } else { "increment".to_owned() };
            format!("Two {calls} calls both found {name} at {}: neither saw the other’s increment", one.value)
        }
        None => headline(&name, contents.operation(bounds?.read)?, bounds?, series.grows()),
    };

    let figure = Figure {
        headline,
        collision: pair.map(Collision::of),
        chart: bounds.and_then(|bounds| chart(contents, bounds, &series)),
        terms: bounds.map(|bounds| terms(contents, bounds, "increment")).unwrap_or_default(),
    };
    Some(Diagram::new("range.html", &figure))
}

fn headline(name: &str, read: &Operation<'_>, bounds: &Bounds, grows: bool) -> String {
    let shown = format!("{} {} {} for {name}", caller(read), verb(read), bounds.observed);
    let gap = bounds.gap();

    if grows && bounds.observed < bounds.start && bounds.base.is_some() {
        format!("{shown}, which had already reached {}: it went backwards", bounds.start)
    } else if gap < 0 && grows && bounds.certain.count > 0 && !bounds.is_narrowed {
        format!("{shown}, {} less than its acknowledged increments add up to", -gap)
    } else {
        let than = if gap < 0 { "less" } else { "more" };
        format!("{shown}, {} {than} than its increments allow", gap.abs())
    }
}
