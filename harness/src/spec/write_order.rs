//! Whether the checks may assume that the target orders the writes of an item in real time (`--ordered-writes`).
//!
//! `eventual`, `sessions` and `causal` do not say so. The assumption holds under them if the user makes it, or if the model
//! is only the default of a target that is known to keep that order: DynamoDB, or the bundled leader store.

use growler_checker::promise::EVENTUAL;
use growler_results::test_file::TestFile;

use super::{Target, TestSpec};

/// The option's name, under which `test.json` also records a default that implies it.
pub(crate) const ORDERED_WRITES: &str = "ordered-writes";

impl TestSpec {
    /// Whether the run has `--ordered-writes`, given or by default.
    pub(crate) fn has_ordered_writes(&self) -> bool {
        // DynamoDB's guarantees say nothing of what is behind an external client.
        let is_known = self.client.is_none() || self.target.store().is_some();
        let is_default = self.options.promise.is_none() && is_known;
        self.options.bounds.ordered_writes || (is_default && is_implied(&self.target, &self.promise))
    }
}

/// Whether a recorded run had `--ordered-writes`. None for the releases before that option.
pub(crate) fn recorded(test: &TestFile) -> Option<bool> {
    test.options.get(ORDERED_WRITES)?.as_bool()
}

/// Whether a recorded run was checked as with `--ordered-writes`. Earlier releases took every model for a default.
pub(crate) fn was_assumed(test: &TestFile) -> bool {
    recorded(test).unwrap_or_else(|| is_implied(&Target::recorded(test), &test.promise))
}

/// Whether this model, as the default of this target, stands for more than its definition.
fn is_implied(target: &Target, promise: &str) -> bool {
    EVENTUAL.contains(&promise) && target.promises(&[]).rules().ordered_writes
}
