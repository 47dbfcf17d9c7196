//! The phases of a run. `test.json` has their names, and a reader ignores those that it does not know.

use super::test_file::{Phase, Timings};

/// A phase that `test.json` records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PhaseKind {
    /// The system starts, and tables are created.
    SetUp,
    /// Load before the first fault.
    WarmUp,
    /// Load and faults.
    Main,
    /// Faults are healed, and probes wait for the system to serve.
    Recovery,
    /// The final state is read.
    FinalReads,
    /// Tables are deleted, and the system stops.
    TearDown,
}

impl PhaseKind {
    /// The time from the start of the warm-up, if there was one, to the end of the main phase, in ns. `None` without a main
    /// phase.
    pub(crate) fn load_ns(timings: &Timings) -> Option<u64> {
        let main = Self::Main.find(timings)?;
        let first = Self::WarmUp.find(timings).unwrap_or(main);
        Some(main.end_ns.saturating_sub(first.start_ns))
    }

    /// When the final reads began. `None` if the run made none.
    #[must_use]
    pub fn final_reads_ns(timings: &Timings) -> Option<u64> {
        Some(Self::FinalReads.find(timings)?.start_ns)
    }

    /// Its name in files and on the terminal.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::SetUp => "set-up",
            Self::WarmUp => "warm-up",
            Self::Main => "main",
            Self::Recovery => "recovery",
            Self::FinalReads => "final reads",
            Self::TearDown => "tear-down",
        }
    }

    /// This phase of a run, if it was recorded.
    #[must_use]
    pub fn find(self, timings: &Timings) -> Option<&Phase> {
        timings.phases.iter().find(|phase| phase.name == self.name())
    }
}
