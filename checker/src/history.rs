//! What was recorded, as the checkers see it: events in real-time order, and operations paired from them.
//!
//! A recorder writes [`Event`]s; a checker wants [`Operation`]s, each an invocation with its completion.
//! [`pair`] turns one into the other and refuses, with a [`PairError`] that names the line, what is no
//! history. [`by_key`] splits operations into the objects that they concern. [`HistoryBuilder`] writes small
//! histories by hand, for tests and examples.

pub(crate) mod book;
mod builder;
mod completions;
mod context;
mod event;
mod key;
mod lazy_value;
mod line;
mod moment;
pub(crate) mod name;
mod number;
mod observation;
mod operation;
mod overlaps;
mod pairing;
mod place;
mod room;
mod said;
mod steps;
mod timestamp;
mod value_key;
mod version;
mod whole;

pub use book::{Order, Rules};
pub use builder::HistoryBuilder;
pub use completions::{has_only_completions, with_invocations};
pub use context::CausalContext;
pub use event::{Consistency, Event, EventType, Extra, Process};
pub use key::Key;
pub use lazy_value::LazyValue;
pub use moment::Moment;
pub use name::{Name, Names, Reason};
pub use number::Number;
pub use observation::Observation;
pub(crate) use operation::Objects;
pub use operation::{
    CONDITION_FAILED, FINAL, INDEX_READ, INDEX_STATUS, Operation, Outcome, POLL, REPLICA_READ, by_key,
};
pub use overlaps::Overlaps;
pub use pairing::{PairError, pair};
pub(crate) use place::{KeyId, Place};
pub use room::{Full, Room};
pub use said::{TRANSACTION, contradicts, is_transaction, objects_of};
pub(crate) use steps::Packed;
pub use steps::{Scalar, StepPacker};
pub use timestamp::Timestamp;
pub(crate) use value_key::ValueKey;
pub use version::Version;
pub use whole::History;

/// For growler's other crates.
#[doc(hidden)]
pub mod internal {
    pub use super::line::numbers::{as_given, unmarked};
}
