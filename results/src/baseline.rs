//! Baselines: what is known to be wrong with a system, and how a run differs from that
//! (`docs/guides/suites-and-ci.md#baselines`).
//!
//! A [`Record`] holds what one workload found. A run's [`Gate`] compares the run with it, which marks each finding and gives
//! the [`Changes`]. The verdict follows from those two, and every report shows the same [`Digest`] of them.
//!
//! The file is sorted JSON, and an unknown key in it gets a warning. Features are the optional requests that a workload
//! tries. If one stays undecided, the user may delete its entry. With `--time` or a cap, an update adds only the cases that
//! it reaches. A later release may have more cases and rules, which a whole update adds. A known hazard takes one update to
//! reach the list `skip`, and any other case that crashes the server takes two. Users may add cases to that list.

mod case_rules;
mod case_set;
mod changes;
mod comparison;
mod digest;
mod failures;
mod gate;
mod marking;
mod record;
mod revision;

pub use case_set::expand_case_pattern;
pub use changes::{Change, Changes};
pub use digest::Digest;
pub(crate) use digest::{TEMPLATE, left_undecided, rerun_note};
pub use gate::Gate;
pub use record::{Record, case_outcomes};
