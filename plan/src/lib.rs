//! The record of a run's faults, as stored in `plan.json` (`docs/reference/faults.md#timed-faults`).
//!
//! A [`Plan`] comes from a seed or from a file. The nemesis executes it, and fills in each [`FaultEntry`] with its targets,
//! actual times and evidence. Verdicts and reports read the completed plan, and it can be executed again. It must contain only
//! what is needed to understand or repeat the faults.
//!
//! A property that every fault has is a field of [`FaultEntry`]. One that only some kinds have is in the entry's `detail` or
//! `evidence`, and a field of [`FaultFacts`] reads it.

mod entry;
mod facts;
mod labels;
mod nodes;
mod plan;
pub mod site;
mod time;
pub mod undone;

pub use entry::{Condition, FaultEntry, FaultOutcome, NOT_REACHED, TOLD};
pub use facts::{CRASH_POINT, Change, CrashAim, FaultFacts, REACHED_BY, SCENARIO, WAIT_MS};
pub use nodes::{CLIENTS, ExitKind, Grudge, NodeName};
pub use plan::Plan;
pub use time::check_time;
