//! Whether the checks may assume that the target orders the writes of an item in real time (`--ordered-writes`).
//!
//! The consistency models `eventual`, `sessions` and `causal` do not require that. The checks still assume it if the
//! user gives the option, or if the model was only chosen by default for a target that is known to keep that order:
//! DynamoDB, or the bundled leader store.

use growler_checker::promise::EVENTUAL;
use growler_results::files::test_file::TestFile;

use super::Target;
use crate::spec::bounds::recorded_ordered_writes;

/// Whether a recorded run was checked as with `--ordered-writes`. If its record does not say, its consistency model counts
/// as the default one.
pub(crate) fn was_assumed(test: &TestFile) -> bool {
    recorded_ordered_writes(test).unwrap_or_else(|| is_implied(&Target::recorded(test), &test.promise))
}

/// Whether `--ordered-writes` is implied if `promise` is this target's default consistency model.
pub(crate) fn is_implied(target: &Target, promise: &str) -> bool {
    EVENTUAL.contains(&promise) && target.promises(&[]).rules().ordered_writes
}
