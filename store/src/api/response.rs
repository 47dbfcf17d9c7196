//! The parts of successful responses that the handlers assemble.

pub(crate) mod collection_metrics;
pub(crate) mod consumed_capacity;
pub(crate) mod description;
pub(crate) mod reply;
pub(crate) mod stream_record;
