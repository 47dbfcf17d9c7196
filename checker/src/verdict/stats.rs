//! Typed access to the stats of a check.
//!
//! Stats are JSON by name in a `Report`, where a misspelt name would read as absent. So each stat
//! that other code depends on is a [`Stat`]. Stats that are only displayed need none.

use std::collections::BTreeMap;

use serde_json::Value;

/// The name of a stat. Its value is a count, unless its description says otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stat(&'static str);

impl Stat {
    /// Accounts whose reads were checked only against bounds.
    pub(crate) const ACCOUNTS_ONLY_BOUNDED: Self = Self("accounts_only_bounded");
    /// The time, in nanoseconds, at which the last key converged.
    pub const AGREED_AT_NS: Self = Self("agreed_at_ns");
    /// Balances that were compared with an earlier one.
    pub(crate) const BALANCES_COMPARED: Self = Self("balances_compared");
    /// The cases of the workload `api`, counted by outcome.
    pub const CASES: Self = Self("cases");
    /// Search steps spent on shrinking counterexamples.
    pub(crate) const CERTIFICATE_STEPS: Self = Self("certificate_steps");
    /// Counterexamples that the verifier confirmed.
    pub(crate) const CERTIFICATES_CONFIRMED: Self = Self("certificates_confirmed");
    /// Counterexamples that the verifier could not decide.
    pub(crate) const CERTIFICATES_UNDECIDED: Self = Self("certificates_undecided");
    /// Conditional writes that were applied.
    pub const CONDITIONS_HELD: Self = Self("conditions_held");
    /// Conditional writes that were rejected.
    pub const CONDITIONS_REFUSED: Self = Self("conditions_refused");
    /// Acknowledged deletes.
    pub const DELETES: Self = Self("deletes");
    /// The checked requests of the workload `api`, counted by feature.
    pub const FEATURES: Self = Self("features");
    /// The required availability. Absent if there is none.
    pub(crate) const FLOOR: Self = Self("floor");
    /// Present if overdrafts were checked only against bounds.
    pub(crate) const FUNDS_ONLY_BOUNDED: Self = Self("funds_only_bounded");
    /// Eventually consistent reads that the check does not apply to.
    pub(crate) const IGNORED_EVENTUAL_READS: Self = Self("ignored_eventual_reads");
    /// Reads of one replica that the check does not apply to.
    pub(crate) const IGNORED_REPLICA_READS: Self = Self("ignored_replica_reads");
    /// Old images that writes returned.
    pub const IMAGES: Self = Self("images");
    /// Indeterminate transfers that took effect after a later read.
    pub(crate) const INDETERMINATE_LATE: Self = Self("indeterminate_late");
    /// Indeterminate transfers that never took effect.
    pub(crate) const INDETERMINATE_UNSEEN: Self = Self("indeterminate_unseen");
    /// Keys in the history.
    pub const KEYS: Self = Self("keys");
    /// Keys with an anomaly.
    pub const KEYS_INVALID: Self = Self("keys_invalid");
    /// Keys that were checked for convergence.
    pub(crate) const KEYS_JUDGED: Self = Self("keys_judged");
    /// Keys whose deletes can be ordered against their writes.
    pub(crate) const KEYS_ORDERED: Self = Self("keys_ordered");
    /// Keys without a final read.
    pub(crate) const KEYS_UNREAD: Self = Self("keys_unread");
    /// Overwritten keys without versions.
    pub(crate) const KEYS_UNVERSIONED: Self = Self("keys_unversioned");
    /// The replication lag of a global table, with a row for each pair of regions.
    pub const LAG: Self = Self("lag");
    /// The bound on staleness, in nanoseconds. Absent if there is none.
    pub(crate) const MAX_NS: Self = Self("max_ns");
    /// Operations that were checked.
    pub const OPERATIONS: Self = Self("operations");
    /// The time, in nanoseconds, at which the last write or heal ended.
    pub const QUIET_AT_NS: Self = Self("quiet_at_ns");
    /// Successful reads.
    pub const READS: Self = Self("reads");
    /// Successful reads that no finding excluded.
    pub const READS_LEFT: Self = Self("reads_left");
    /// Elements of a set that a `remove` names.
    pub const REMOVED: Self = Self("removed");
    /// Removals of elements from sets.
    pub(crate) const REMOVES: Self = Self("removes");
    /// Whether the final reads reached every replica, as a word.
    pub(crate) const REPLICA_COVERAGE: Self = Self("replica_coverage");
    /// A row for each restore.
    pub const RESTORES: Self = Self("restores");
    /// Reads of all accounts in one transaction.
    pub const SNAPSHOTS: Self = Self("snapshots");
    /// Steps of the search.
    pub const STEPS: Self = Self("steps");
    /// Transfers that no later read could show.
    pub(crate) const TRANSFERS_UNREAD: Self = Self("transfers_unread");
    /// Elements of sets that were checked without version vectors.
    pub(crate) const UNVERSIONED_ELEMENTS: Self = Self("unversioned_elements");
    /// Observed values, lists or balances that the check `provenance` examined.
    pub const VALUES: Self = Self("values");
    /// Acknowledged writes.
    pub const WRITES: Self = Self("writes");
    /// Acknowledged writes that no finding excluded.
    pub const WRITES_LEFT: Self = Self("writes_left");

    /// Its key in `results.json`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.0
    }
}

/// Reads the stats of one check.
pub trait Stats {
    /// The stat's JSON, if the check has set it.
    fn value(&self, stat: Stat) -> Option<&Value>;

    /// How often the check found the anomaly `name`, from the stat of that name. `None` if there is no such stat: it found
    /// none, or lists all of them instead of counting them.
    fn count_of_anomaly(&self, name: &str) -> Option<u64>;

    /// The stat's value, if the check has set it and it is a non-negative integer.
    fn number(&self, stat: Stat) -> Option<u64> {
        self.value(stat)?.as_u64()
    }

    /// Whether the check has set the stat.
    fn has(&self, stat: Stat) -> bool {
        self.value(stat).is_some()
    }
}

impl Stats for BTreeMap<String, Value> {
    fn value(&self, stat: Stat) -> Option<&Value> {
        self.get(stat.name())
    }

    fn count_of_anomaly(&self, name: &str) -> Option<u64> {
        self.get(name)?.as_u64()
    }
}

/// The total number of findings with this name: the largest of `listed`, the number that are shown, and each check's count in
/// `stats`. A check may list only some of its findings. Several checks may count the same ones, so the counts are not summed.
pub fn total_of_anomaly<'s>(
    name: &str,
    listed: usize,
    stats: impl Iterator<Item = &'s BTreeMap<String, Value>>,
) -> u64 {
    stats.filter_map(|stats| stats.count_of_anomaly(name)).fold(listed as u64, u64::max)
}
