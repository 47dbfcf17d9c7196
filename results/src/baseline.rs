//! Baselines: what is known to be wrong with a system, and how a run differs from that
//! (`docs/guides/suites-and-ci.md#baselines`).
//!
//! A [`Record`] holds what one workload found. A run's [`Gate`] compares the run with that record: it marks each finding, and
//! lists the [`Changes`]. The verdict follows from the marks and the changes, and every report shows the same [`Digest`] of the
//! changes.
//!
//! The workload `api` is compared by *cases*, which are short sequences of requests (*steps*) with stable ids. The *sweep* is its
//! fixed list of cases, as opposed to random ones. A *hazard* is a case that is known to crash some servers.
//!
//! The file is sorted JSON, and an unknown key in it gets a warning. *Features* are the optional requests that a workload tries.
//! If one stays undecided, the user may delete its entry.
//!
//! A later release may have more cases and rules, which an update
//! adds. A hazard that crashes the server enters the list `skip` after one update, and any other crashing case after
//! two. Users may add cases to that list.

mod case_rules;
mod case_set;
mod causes;
mod changes;
mod comparison;
mod digest;
mod failures;
mod frequency;
mod gate;
mod incidents;
mod marking;
mod notes;
mod occurrences;
mod record;
mod revision;
mod series;
mod significance;
mod spans;
mod timeline;

pub(crate) use case_set::check_patterns;
pub use case_set::{expand_case_pattern, is_pattern};
pub use changes::{Change, Changes};
pub use digest::Digest;
pub(crate) use digest::{TEMPLATE, rerun_note};
pub use frequency::{Frequencies, Frequency, Tally};
pub use gate::Gate;
pub(crate) use notes::left_undecided;
pub use occurrences::Occurrences;
pub use record::Record;
pub(crate) use record::case_outcomes;
