//! The facts and sentences of a counter's wrong sums.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them.

use serde_json::Value;

use super::quoting;
use crate::anomaly::{self, dynamodb};
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};

facts! {
    /// Why a counter's sum is wrong. Increments of one size cannot be told apart, so the check picks any set of them
    /// that explains the difference. The set has `total` increments that add up to `amount`, and `increments` has the
    /// first few. `failed` is a failed increment that must have been applied too for the set to fit. If replicas
    /// diverged, `other_read` returned another sum.
    struct CounterCause {
        fault: CounterFault,
        increments: Vec<Op>,
        total: usize,
        amount: Value,
        failed: Option<Op>,
        other_read: Option<Op>,
    }

    /// The kind of error that explains a counter's wrong sum. The variants are in the order in which findings are proved.
    choice CounterFault {
        FailedIncrement, RepeatedIncrement, FutureRead, Phantom, Unknown, StaleRead, Diverged, LostIncrement
    }
}

/// Converts an integer to a JSON number. One that fits neither `i64` nor `u64` is rounded to a float.
#[expect(clippy::cast_precision_loss, reason = "JSON has no such integers")]
#[must_use]
pub fn number(integer: i128) -> Value {
    let exact = i64::try_from(integer).map(Value::from).or_else(|_| u64::try_from(integer).map(Value::from));
    exact.unwrap_or_else(|_| Value::from(integer as f64))
}

impl CounterFault {
    /// The name of the anomaly that this kind of error is reported as.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::FailedIncrement => anomaly::ABORTED_READ,
            Self::RepeatedIncrement => anomaly::DOUBLE_APPLY,
            Self::FutureRead => anomaly::FUTURE_READ,
            Self::StaleRead => anomaly::STALE_READ,
            Self::LostIncrement => dynamodb::LOST_INCREMENT,
            Self::Diverged => anomaly::DIVERGED,
            Self::Phantom => anomaly::PHANTOM_VALUE,
            Self::Unknown => anomaly::NONLINEARIZABLE,
        }
    }
}

impl CounterCause {
    /// The sentences that name this cause, each with a space before it. They follow the sentence about the violated rule.
    /// Empty if the cause is `Unknown` and no failed increment is involved.
    pub(super) fn explain(&self, text: &Narrator<'_, '_>) -> String {
        let failed =
            self.failed.map(|add| format!(" The sum includes a failed increment: {}.", text.noun(add)));
        failed.unwrap_or_default() + &self.conclusion(text)
    }

    fn conclusion(&self, text: &Narrator<'_, '_>) -> String {
        let (one, many) = match self.fault {
            CounterFault::FailedIncrement => {
                ("A failed increment was applied", "failed increments were applied")
            }
            CounterFault::RepeatedIncrement => {
                ("An increment was applied twice", "increments were applied twice")
            }
            CounterFault::LostIncrement => ("An increment is lost", "increments are lost"),
            CounterFault::StaleRead => {
                return " The read returned an earlier value of the counter.".to_owned();
            }
            CounterFault::FutureRead => {
                return " That sum needs increments that were invoked after the response.".to_owned();
            }
            CounterFault::Phantom => {
                return " No selection of all the increments in the history gives that sum.".to_owned();
            }
            CounterFault::Diverged => {
                let other =
                    self.other_read.map(|read| format!(": in another, {}", quoting::clause(text, read, &[])));
                return format!(" The final reads disagree{}.", other.unwrap_or_default());
            }
            CounterFault::Unknown => return String::new(),
        };
        match (self.increments.first(), self.total) {
            (None, _) => format!(" {one}."),
            (Some(&add), 1) => format!(" {one}; one that fits is {}.", text.noun(add)),
            (Some(&add), total) => {
                format!(
                    " The difference fits if {total} {many}, {} in all, such as {}.",
                    self.amount,
                    text.noun(add)
                )
            }
        }
    }
}

/// The text for a read outside the counter's bounds: the `earlier` read if any, the `bound`, and the wrong `read`. The bound is
/// a lower one if `is_minimum`, and otherwise an upper one. The first letter is not capitalised.
pub(super) fn out_of_bounds(
    text: &Narrator<'_, '_>,
    read: Op,
    earlier: Option<Op>,
    bound: &Value,
    is_minimum: bool,
) -> String {
    let (read, limit) = (quoting::clause(text, read, &[]), if is_minimum { "at least" } else { "at most" });
    match earlier.map(|earlier| quoting::clause(text, earlier, &[])) {
        Some(earlier) => {
            format!("{earlier}. With the increments since, the counter was {limit} {bound}, but then {read}.")
        }
        None => format!("after the increments so far, the counter was {limit} {bound}, but {read}."),
    }
}
