//! Who led what, and when: `leaders.jsonl`.

/// A time in which one node claimed to lead one partition. Tenures of one partition may overlap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tenure {
    /// Empty where the system names none.
    pub(crate) partition: String,
    pub(crate) node: String,
    /// Nanoseconds since the run began.
    pub(crate) from_ns: u64,
    pub(crate) to_ns: u64,
}
