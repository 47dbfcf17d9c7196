//! A counter's response outside its range, and two increments that found the same value.

use growler_checker::anomaly::Anomaly;
use growler_checker::anomaly::dynamodb::LOST_INCREMENT;
use growler_checker::history::{Operation, Outcome};
use growler_checker::internal::IndexSort;
use growler_checker::internal::facts::Facts;
use growler_checker::internal::facts::object::{CounterFault, ObjectFacts};
use serde::Serialize;
use serde_json::Value;

use super::bounds::{Base, Bounds, Change, Observation, earlier};
use super::chart::{Chart, Term, chart, terms};
use crate::report::diagram::Subject;
use crate::report::diagram::quote::{Quote, call, caller, starts_empty, text};

/// How many of a finding's responses are tried, from the last.
const TRIED_MAX: usize = 4;

#[derive(Debug, Serialize)]
pub(super) struct Figure {
    headline: String,
    collision: Option<Collision>,
    chart: Option<Chart>,
    terms: Vec<Term>,
}

/// Two increments from the same value, on a counter that moves in one direction only.
#[derive(Debug, Serialize)]
struct Collision {
    found: String,
    /// Each with its amount and the value that it left.
    increments: [(Quote, String, String); 2],
    /// What both together should have left.
    sum: String,
}

/// An integer. A counter that does not exist yet is 0.
fn integer(value: &Value) -> Option<i128> {
    let number = value.as_i64().map(i128::from).or_else(|| value.as_u64().map(i128::from));
    if value.is_null() { Some(0) } else { number }
}

fn observation<'h>(op: &Operation<'h>) -> Option<Observation<'h>> {
    let (value, delta) = match (op.f(), op.outcome()) {
        ("add", Outcome::Ok) => (op.observed()?, integer(op.argument())?),
        ("read", Outcome::Ok) => (op.result()?, 0),
        _ => return None,
    };
    Some(Observation { op: *op, value: integer(value)?, delta })
}

/// What a finding says about a counter.
struct Claim {
    responses: Vec<u64>,
    is_lost: bool,
    /// A sum that all increments together allow.
    bound: Option<i128>,
}

impl Claim {
    fn of(facts: &Facts, anomaly: &Anomaly) -> Option<Self> {
        Some(match facts {
            Facts::Object(ObjectFacts::CounterOutOfBounds { read, earlier_read, bound, cause, .. }) => Self {
                responses: earlier_read.iter().chain([read]).filter_map(|op| op.index()).collect(),
                is_lost: cause.fault == CounterFault::LostIncrement,
                bound: integer(bound).filter(|_| earlier_read.is_none()),
            },
            Facts::Object(
                ObjectFacts::ImpossibleSum { read, max: bound, .. }
                | ObjectFacts::WrongFinalSum { read, expected: bound, .. },
            ) => Self { responses: vec![read.index()?], is_lost: false, bound: integer(bound) },
            // Earlier releases listed each wrong response, and most of those are no longer separate findings.
            Facts::Object(ObjectFacts::NoOrder { .. }) | Facts::Unstated => {
                Self { responses: anomaly.ops.clone(), is_lost: anomaly.kind == LOST_INCREMENT, bound: None }
            }
            _ => return None,
        })
    }
}

pub(super) fn figure(subject: Subject<'_>) -> Option<Figure> {
    let Subject { anomaly, contents, check, facts } = subject;
    let Claim { responses, is_lost, bound } = Claim::of(facts, anomaly)?;
    let of_key = || contents.operations.iter().filter(|op| op.key() == anomaly.key.as_ref());
    let adds = of_key().filter(|op| op.f() == "add" && op.outcome() != Outcome::Fail);
    let changes: Vec<_> =
        adds.map(|op| Some(Change { op: *op, delta: integer(op.argument())? })).collect::<Option<_>>()?;
    let strong: Vec<_> = of_key().filter(|op| !op.is_eventual()).filter_map(observation).collect();
    let named: Vec<_> = of_key().filter(|op| responses.contains(&op.index)).filter_map(observation).collect();
    let name = anomaly.key.as_ref().map_or_else(|| "the counter".to_owned(), |key| text(&key.to_string()));
    let grows = changes.iter().all(|change| change.delta >= 0);

    // Only linearizability orders one response after another.
    let is_ordered = check == "linearizable";
    let initial = starts_empty(contents).then_some(match check {
        "linearizable" | "bounds" | "final-sum" => Base::Initial(0),
        _ => Base::Lagging(0),
    });
    let outside = |seen: &Observation<'_>| {
        let responses = |all| earlier(all, &seen.op).filter(|_| is_ordered);
        Bounds::violated(seen, responses(&named).chain(initial).chain(responses(&strong)), &changes)
    };
    let is_monotonic = grows || changes.iter().all(|change| change.delta <= 0);
    let pair = collision(&named).filter(|_| is_ordered && is_monotonic);
    let wrong = if pair.is_none() {
        named.iter().rev().take(TRIED_MAX).find_map(|seen| Some((seen, outside(seen)?)))
    } else {
        // This name says that the last response lacks increments too.
        let last = strong.last().filter(|_| is_lost);
        last.and_then(|seen| Some((seen, Bounds::violated(seen, initial, &changes)?)))
    };
    // A range from 0 that the check's own bound contradicts means that the counter began elsewhere.
    let agrees = |bounds: &Bounds<'_>| {
        bounds.base.op().is_some() || bound.is_none_or(|bound| bounds.range.gap(bound) == 0)
    };
    let wrong = wrong.filter(|(_, bounds)| agrees(bounds));
    let headline = match (pair, &wrong) {
        (Some([one, other]), _) => {
            let calls = if call(&one.op) == call(&other.op) { call(&one.op) } else { "increment".to_owned() };
            format!("Two {calls} calls both found {name} at {}: neither saw the other’s increment", one.value)
        }
        (None, Some((seen, bounds))) => headline(&name, seen, bounds, grows),
        (None, None) => return None,
    };
    let time_of = |position: usize| contents.events.get(position).map_or(0, |event| event.time);
    Some(Figure {
        headline,
        collision: pair.map(|pair| Collision {
            found: pair[0].value.to_string(),
            increments: pair.map(|one| {
                (Quote::of(&one.op), format!("{:+}", one.delta), (one.value + one.delta).to_string())
            }),
            sum: (pair[0].value + pair[0].delta + pair[1].delta).to_string(),
        }),
        chart: wrong.as_ref().map(|(seen, bounds)| chart(bounds, seen, &changes, &strong, time_of)),
        terms: wrong.map(|(seen, bounds)| terms(&bounds, seen, "increment")).unwrap_or_default(),
    })
}

fn collision<'h>(named: &[Observation<'h>]) -> Option<[Observation<'h>; 2]> {
    let mut increments: Vec<_> = named.iter().filter(|seen| seen.delta != 0).copied().collect();
    increments.index_sort_by_key(|seen| seen.value);
    increments.windows(2).find(|two| two[0].value == two[1].value).map(|two| [two[0], two[1]])
}

fn headline(name: &str, seen: &Observation<'_>, bounds: &Bounds<'_>, grows: bool) -> String {
    let (value, gap) = (seen.value, bounds.range.gap(seen.value));
    let shown = format!("{} {} {value} for {name}", caller(&seen.op), seen.verb());
    let earlier = bounds.base.value();
    if grows && value < earlier && bounds.base.op().is_some() {
        format!("{shown}, which had already reached {earlier}: it went backwards")
    } else if gap < 0 && grows && !bounds.certain.is_empty() {
        format!("{shown}, {} less than its acknowledged increments add up to", -gap)
    } else {
        let than = if gap < 0 { "less" } else { "more" };
        format!("{shown}, {} {than} than its increments allow", gap.abs())
    }
}
