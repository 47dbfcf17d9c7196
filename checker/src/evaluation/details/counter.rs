//! The details of a finding on a counter: the range that a response should have been in, and any *collision*, which is
//! two increments that observed the same old value.
//!
//! The *details* are the data for the report's diagram. The parameter `case` is the finding with its history. A finding's *proof*
//! is the operations that show the violation.

use super::finding_in_history::FindingInHistory;
use super::series::{Base, Observation, Series, Sum, integer};
use crate::collections::index_sort::IndexSort;
use crate::finding::Facts;
use crate::finding::details::{Bounds, Expected, Range};
use crate::finding::facts::diagnosis::DiagnosisFacts;
use crate::finding::facts::object::ObjectFacts;
use crate::history::Operation;

pub(super) fn expected<'h>(case: FindingInHistory<'_, 'h>, wrong: &Operation<'h>) -> Option<Expected> {
    let series = Series::of_counter(case.setting.operations, case.anomaly.key.as_ref())?;
    let collision = collision(case, &series);

    let bounds = match (collision, case.diagnosis) {
        (None, _) => bounds(case, &series, &Observation::of_counter(wrong)?),
        // The collision shows how increments were lost, and the last response how many.
        (Some(_), Facts::Diagnosis(DiagnosisFacts::LostIncrement { shortfall: Some(shortfall) })) => {
            let last = case.cited(shortfall.read).as_ref().and_then(Observation::of_counter);
            last.and_then(|last| series.violated(&last, initial(case)))
        }
        (Some(_), _) => None,
    };
    (collision.is_some() || bounds.is_some()).then_some(Expected::Counter { bounds, collision })
}

/// Whether the finding's check requires a response to reflect earlier responses. Only `linearizable` does.
fn is_ordered(case: FindingInHistory<'_, '_>) -> bool {
    case.check == "linearizable"
}

fn initial<'h>(case: FindingInHistory<'_, 'h>) -> Option<Base<'h>> {
    let key = case.anomaly.key.as_ref().map(ToString::to_string).unwrap_or_default();
    let value = integer(case.initial(&key))?;
    Some(match case.check {
        "linearizable" | "bounds" | "final-sum" => Base::Initial(value),
        _ => Base::Lagging(value),
    })
}

fn bounds<'h>(
    case: FindingInHistory<'_, 'h>,
    series: &Series<'h>,
    seen: &Observation<'h>,
) -> Option<Box<Bounds>> {
    match case.facts {
        Facts::Object(ObjectFacts::CounterOutOfBounds { bound, is_minimum, earlier_read, .. }) => {
            let base = match earlier_read.and_then(|read| case.cited(read)) {
                Some(read) => Base::Observed(Observation::of_counter(&read)?),
                None => initial(case)?,
            };
            let sum = Sum::of(&seen.op, base, &series.changes);
            let bound = integer(bound)?;
            let range = if *is_minimum {
                Range { low: bound, ..sum.range }
            } else {
                Range { high: bound, ..sum.range }
            };
            sum.leading_to(range, seen)
        }
        Facts::Object(
            ObjectFacts::ImpossibleSum { max: possible, .. }
            | ObjectFacts::WrongFinalSum { expected: possible, .. },
        ) => {
            let possible = integer(possible)?;
            series.violated(seen, initial(case)).filter(|bounds| bounds.range.gap(possible) == 0)
        }
        // Findings of a search, and stored ones without facts, state no bound. Look for one that the response violates.
        Facts::Object(_) | Facts::Unstated => {
            let earlier = series.bases_before(&seen.op).filter(|_| is_ordered(case));
            series.violated(seen, earlier.chain(initial(case)))
        }
        _ => None,
    }
}

/// The indexes of two increments in the proof that observed the same value. Only looked for where that is a violation:
/// under linearizability, on a counter that moves in one direction.
fn collision(case: FindingInHistory<'_, '_>, series: &Series<'_>) -> Option<[u64; 2]> {
    let is_monotonic = series.grows() || series.changes.iter().all(|change| change.delta <= 0);
    if !is_ordered(case) || !is_monotonic {
        return None;
    }

    let mut increments: Vec<_> = case.proof().iter().filter_map(Observation::of_counter).collect();
    increments.retain(|seen| seen.delta != 0);
    increments.index_sort_by_key(|seen| seen.value);
    increments
        .windows(2)
        .find(|two| two[0].value == two[1].value)
        .map(|two| [two[0].op.index, two[1].op.index])
}
