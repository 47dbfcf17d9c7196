//! Whether the checks may assume that the target orders the writes of an item in real time (`--ordered-writes`).
//!
//! `eventual`, `sessions` and `causal` do not say so. The assumption holds under them if the user makes it, or if the model
//! is only the default of a target that is known to keep that order: DynamoDB, or the bundled leader store.

use growler_checker::promise::EVENTUAL;
use growler_results::test_file::TestFile;

use super::Target;
use crate::spec::bounds::recorded_ordered_writes;

/// Whether a recorded run was checked as with `--ordered-writes`. Earlier releases took every model for a default.
pub(crate) fn was_assumed(test: &TestFile) -> bool {
    recorded_ordered_writes(test).unwrap_or_else(|| is_implied(&Target::recorded(test), &test.promise))
}

/// Whether this model, as the default of this target, stands for more than its definition.
pub(crate) fn is_implied(target: &Target, promise: &str) -> bool {
    EVENTUAL.contains(&promise) && target.promises(&[]).rules().ordered_writes
}
