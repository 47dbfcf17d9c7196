//! How isolated transactions are: Elle's question, answered for whole histories.
//!
//! A transaction reads and writes several objects, and the answers of all of them say who must have come before whom. If
//! that closes a circle, no order of the transactions explains what they were told, and what the circle is made of says
//! which consistency models are refuted (Kingsbury and Alvaro, "Elle", VLDB 2020; Adya, "Weak Consistency", 1999).
//!
//! 1. [`observations`] takes every [`observations::step`], and looks at what a transaction read of its own writes.
//! 2. [`versions`] orders the writes to each object: for `list-append` the longest read shows it; for `rw-register` who
//!    replaced what they had read. Answers that contradict each other by themselves are told as [`direct_anomalies`].
//! 3. [`graph`] holds who came before whom, and [`cycles::real_time`] adds real time. Strongly connected components have circles.
//! 4. Each [`component`] is judged by itself: [`cycles::search`] finds the shortest circle of each of the [`phenomena`].
//! 5. Where reads leave the order of some writes open, [`inference`] decides whether any order is free of cycles.
//! 6. The [`analysis`] continues without the culprits of each cycle ([`cycles::exclusion`]), so that none hides another.
//! 7. [`diagnosis`] names the violations after their [`diagnosis::causes`], such as [`losses`]. [`diagnosis::proof`] gives their facts, which
//!    [`evidence::dependencies`](crate::evidence::dependencies) verifies from the history alone.
//!
//! **What is certain.** An operation that was never answered counts as soon as somebody read an effect of it, and before
//! that not at all; its end is unknown for ever, so it comes before nobody in time. Elements that no read shows come after
//! all that one does. For lists that leaves nothing open: a history without a finding is serializable (and strictly so, if
//! asked). So it is for registers where every write says what it replaced. The answer is *unknown* only if the budget runs out,
//! or if reads are ambiguous.
//!
//! This module must never conclude anything from reads that contradict each other, and must give the same answer whatever
//! the machine.

#![expect(
    clippy::cast_possible_truncation,
    reason = "all that is numbered here is less than four times what a history says, which is refused above 2³⁰"
)]

mod analysis;
mod component;
pub(crate) mod cycles;
mod diagnosis;
mod direct_anomalies;
mod graph;
mod inference;
mod losses;
mod observations;
pub mod online;
mod phenomena;
mod sensitivity;
mod subhistory;
mod versions;
mod witness;

use observations::Reading;
pub use observations::step::Objects;
pub use phenomena::{LEVELS, Level, Phenomenon, Within, find};

use crate::history::History;
use crate::linearizability::HistoryError;
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::{Budget, Check, CheckResult, Report};

/// The check that transactions are as isolated as a level asks. Its name in verdicts is `isolation`.
#[derive(Debug, Clone, Copy)]
pub struct Isolation {
    objects: Objects,
    level: &'static Level,
}

impl Isolation {
    /// Holds transactions on such objects to a level.
    #[must_use]
    pub fn new(objects: Objects, level: &'static Level) -> Self {
        Self { objects, level }
    }

    /// What holds this model to this promise; none where that is no question of isolation.
    #[must_use]
    pub fn of(model: &str, promise: &str) -> Option<Self> {
        let objects =
            [Objects::Lists, Objects::Registers].into_iter().find(|objects| objects.model() == model)?;
        Some(Self::new(objects, find(promise)?))
    }

    /// Whether a history is one of such transactions.
    ///
    /// # Errors
    ///
    /// What is wrong, and at which event.
    pub fn validate(objects: Objects, history: &History<'_>) -> Result<(), HistoryError> {
        Reading::new(objects, history.operations()).map(|_| ()).map_err(Into::into)
    }
}

impl Check for Isolation {
    fn name(&self) -> &'static str {
        "isolation"
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        self.examine(history, budget).into_result(history)
    }

    fn examine(&self, history: &History<'_>, budget: &Budget) -> Report {
        match Reading::new(self.objects, history.operations()) {
            Ok(reading) => diagnosis::examine(self.level, reading, budget),
            Err(error) => Report::undecided(error.to_string()),
        }
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        sensitivity::measure(self, history, plan)
    }
}
