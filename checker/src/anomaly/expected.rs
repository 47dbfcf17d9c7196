//! The [`expected`](super::Descriptor::expected) behaviours that anomalies of several families contradict.

pub(super) const DURABLE_WRITES: &str =
    "An acknowledged write or delete stays in effect until a later write replaces it.";
pub(super) const SERIAL_WRITES: &str =
    "Concurrent writes to an item are applied one at a time, each to the result of the one before.";
pub(super) const CURRENT_IMAGES: &str = "ALL_OLD and UPDATED_OLD return the item as it was immediately before the \
    write. ALL_NEW and UPDATED_NEW return it as it was immediately after.";
pub(super) const ONLY_WRITTEN_VALUES: &str = "A read returns only what was written.";
pub(super) const NO_EFFECT_IF_REJECTED: &str =
    "A write that is rejected, cancelled, throttled or returned as unprocessed has no effect.";
pub(super) const AT_MOST_ONCE: &str = "One request takes effect at most once.";
pub(super) const ATOMIC_CONDITIONS: &str = "A conditional write succeeds if its ConditionExpression is true at the \
    instant of the write, and otherwise fails with no effect.";
pub(super) const SERIALIZABLE: &str =
    "Transactions are atomic, and serializable with each other and with single-item reads and writes.";
pub(super) const REQUESTED_ITEM: &str =
    "A response holds the requested item, with the requested attributes as they were written.";
pub(super) const COMPLETE_BATCHES: &str =
    "Each key or write of a batch is either processed or returned as unprocessed, exactly once.";
