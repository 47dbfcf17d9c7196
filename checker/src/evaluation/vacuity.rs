//! A history in which the main check examined nothing proves nothing. Neither does one whose final reads failed.
//!
//! The *main check* is the first that was planned, which tests the consistency model itself.

use std::collections::BTreeMap;
use std::fmt;

use crate::accounting::impossible_values;
use crate::model::descriptor_of;
use crate::promise::checks_for;
use crate::verdict::Report;
use crate::verdict::stats::{Stat, Stats};

/// The names of the checks that examine responses under every consistency model, and so cannot replace the main check.
const SECONDARY: [&str; 6] =
    [impossible_values::CHECK, "provenance", "responses", "pagination", "ttl", "availability"];

/// Why a history proves nothing. It displays as a sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Vacuity {
    /// The name of the main check.
    pub check: String,
    /// Why the main check examined nothing, or too little.
    pub reason: String,
    /// The number of eventually consistent reads and replica reads that the main check ignored.
    pub ignored_reads: u64,
    /// A consistency model under which the ignored reads would be checked.
    pub promise: Option<&'static str>,
    /// The operations that a test of the model needs. None if the reason concerns no single check.
    needs: Option<&'static str>,
}

impl Vacuity {
    /// Why the history proves nothing, if the main check (the first in `planned`) examined nothing. `None` if that check, or
    /// another planned one that is not `SECONDARY`, examined something. `model` only selects the advice.
    pub(super) fn of(model: &str, planned: &[&str], reports: &BTreeMap<String, Report>) -> Option<Self> {
        let &main = planned.first()?;
        let report = reports.get(main)?;
        let reason = report.unchecked.clone()?;
        let is_primary = |name: &str| !SECONDARY.contains(&name) && planned.contains(&name);
        if reports.iter().any(|(name, other)| is_primary(name) && other.unchecked.is_none()) {
            return None;
        }
        let ignored = [Stat::IGNORED_EVENTUAL_READS, Stat::IGNORED_REPLICA_READS].into_iter();
        let ignored_reads = ignored.filter_map(|stat| report.stats.number(stat)).sum();
        let promise =
            Some("eventual").filter(|promise| ignored_reads > 0 && checks_for(model, promise).is_ok());
        let needs = descriptor_of(model).test_needs;
        Some(Self { check: main.to_owned(), reason, ignored_reads, promise, needs: Some(needs) })
    }

    pub(super) fn of_history(main_check: &str, reason: String) -> Self {
        Self { check: main_check.to_owned(), reason, ignored_reads: 0, promise: None, needs: None }
    }
}

impl fmt::Display for Vacuity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(needs) = self.needs else { return f.write_str(&self.reason) };

        write!(f, "the check {} examined nothing: ", self.check)?;
        match self.ignored_reads {
            0 => write!(f, "{}; a test needs {needs}", self.reason)?,
            reads => write!(
                f,
                "it ignores eventually consistent reads, and no other read succeeded ({reads} ignored)"
            )?,
        }
        self.promise
            .map_or(Ok(()), |promise| write!(f, "; check them with `growler check --promise {promise}`"))
    }
}
