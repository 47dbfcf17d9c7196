//! Checks the isolation of transactions over a whole history, as Elle does.
//!
//! The results of transactions imply dependencies between them. If these form a cycle, no serial order explains the
//! results, and the cycle's edges determine which consistency models are violated (Kingsbury and Alvaro, "Elle", VLDB 2020;
//! Adya, "Weak Consistency", 1999).
//!
//! Example: T1 reads list x as empty and appends 1 to y, and T2 reads y as empty and appends 2 to x. Each missed the
//! other's write, so each must precede the other. This cycle of two anti-dependencies is write skew (G2-item).
//!
//! 1. [`observations`] parses every [`observations::step`], and checks each transaction's reads of its own writes.
//! 2. [`versions`] orders the writes to each object: by the longest read for `list-append`, and by read-modify-write
//!    transactions for `rw-register`. Results that are wrong without any cycle are [`direct_anomalies`].
//! 3. [`graph`] holds the dependencies, and [`cycles::real_time`] adds real-time order.
//! 4. In each strongly connected [`component`], [`cycles::search`] finds the shortest cycle for each of the [`phenomena`].
//! 5. Where reads leave the order of some writes open, [`inference`] decides whether any order is free of cycles.
//! 6. The [`analysis`] continues without the culprits of each cycle ([`cycles::exclusion`]), so that none hides another.
//! 7. [`diagnosis`] attributes the violations to their causes, such as [`losses`]. [`diagnosis::proof`] gives
//!    their facts, which [`evidence::dependencies`](crate::evidence::dependencies) verifies from the history alone.
//!
//! **Completeness.** An indeterminate transaction counts as committed only once one of its writes is read. Its end is
//! unknown, so it precedes nothing in real time. Elements that no read returns follow all elements that one does. For lists
//! this leaves nothing open: a history without an anomaly is serializable (strictly, if requested). The same holds for
//! registers if every write reports what it replaced. The result is *unknown* only if the budget runs out or reads are
//! ambiguous.
//!
//! This module must never infer anything from contradictory reads, and must give the same result on every machine.
//!
//! Elle's names for the levels are accepted. Read committed is Adya's: it does not order the reads within a transaction.
//! The result may be `unknown` if a value is written twice to a key, or if the order of commits is unrelated to real time.

#![expect(
    clippy::cast_possible_truncation,
    reason = "all that is numbered here is less than four times what a history says, which is refused above 2³⁰"
)]

mod analysis;
mod component;
pub(crate) mod composition;
pub(crate) mod cycles;
mod diagnosis;
mod direct_anomalies;
mod graph;
mod inference;
mod losses;
mod observations;
mod phenomena;
mod sensitivity;
pub(crate) mod sequential;
mod serial_order;
mod subhistory;
mod versions;

use observations::ParsedHistory;
pub use observations::step::Objects;
pub use phenomena::{LEVELS, Level, Phenomenon, Within, find};

use crate::history::History;
use crate::linearizability::HistoryError;
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};

/// The name of the check.
pub(crate) const CHECK: &str = "isolation";

/// Checks that transactions satisfy an isolation level. Its name in verdicts is `isolation`.
#[derive(Debug, Clone, Copy)]
pub struct Isolation {
    objects: Objects,
    level: &'static Level,
}

impl Isolation {
    /// The check that transactions on `objects`, which are lists or registers, satisfy the isolation level `level`.
    #[must_use]
    pub fn new(objects: Objects, level: &'static Level) -> Self {
        Self { objects, level }
    }

    /// The check for the model named `model`, such as `list-append`, and the isolation level named `promise`. `None` if the
    /// model is not transactional or the level is unknown.
    #[must_use]
    pub fn of(model: &str, promise: &str) -> Option<Self> {
        Some(Self::new(Objects::of_model(model)?, find(promise)?))
    }

    /// Validates that a history consists of well-formed transactions on `objects`, which are lists or registers. Isolation is
    /// not checked.
    ///
    /// # Errors
    ///
    /// What is malformed, and at which event.
    pub fn validate(objects: Objects, history: &History<'_>) -> Result<(), HistoryError> {
        ParsedHistory::new(objects, history.operations()).map(|_| ()).map_err(Into::into)
    }
}

impl Check for Isolation {
    fn name(&self) -> &'static str {
        CHECK
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        match ParsedHistory::new(self.objects, history.operations()) {
            Ok(parsed) => diagnosis::examine(self.level, parsed, budget, interim),
            Err(error) => Report::undecided(error.to_string()),
        }
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        sensitivity::measure(self, history, plan)
    }
}
