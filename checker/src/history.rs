//! Recorded histories: events in real-time order, and the operations paired from them.
//!
//! A recorder writes [`Event`]s. Checks work on [`Operation`]s, each an invocation with its completion. [`pair`] builds the
//! operations, and rejects a malformed history with a [`PairError`] that names the event. [`by_key`] groups operations by
//! object. [`HistoryBuilder`] builds small histories for tests and examples.

pub mod binary;
mod builder;
mod completions;
mod event;
pub(crate) mod fields;
pub mod json_line;
pub mod key_groups;
mod memory_limit;
mod moment;
mod operation;
mod overlaps;
pub mod paired;
mod pairing;
pub mod payload;
pub mod unsent;
pub(crate) mod version_index;

pub use builder::HistoryBuilder;
pub use completions::{has_only_completions, with_invocations};
pub use event::{CarriedWrite, Consistency, Event, EventType, Extra, Process};
pub use fields::context::CausalContext;
pub use fields::key::Key;
pub use fields::lazy_value::LazyValue;
pub use fields::name::{Name, Names, Reason};
pub use fields::number::Number;
pub use fields::observation::Observation;
pub(crate) use fields::steps::Packed;
pub use fields::steps::{Scalar, StepPacker};
pub use fields::timestamp::Timestamp;
pub use fields::version::Version;
pub use memory_limit::{ELEMENTS_OF_ONE, Full, Room};
pub use moment::Moment;
pub use operation::{
    CHECKPOINT, CONDITION_FAILED, FINAL, INDEX_READ, INDEX_STATUS, Operation, Outcome, POLL, REPLICA_READ,
    by_key,
};
pub(crate) use operation::{INITIAL_NODE, KeyId, OPEN_ACCOUNT, Objects, OpId};
pub use overlaps::Overlaps;
pub use paired::History;
pub(crate) use pairing::has_usable_indexes;
pub use pairing::{PairError, pair};
pub use payload::{TRANSACTION, contradicts, is_transaction, objects_of};
pub(crate) use payload::{ValueKey, elements, key_name};
pub use version_index::{Order, Rules};
