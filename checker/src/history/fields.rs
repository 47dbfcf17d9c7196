//! The types of an event's fields, kept compact because a history has millions of events.

pub(crate) mod context;
pub(crate) mod key;
pub(crate) mod lazy_value;
pub(crate) mod name;
pub(crate) mod number;
pub(crate) mod observation;
pub(crate) mod steps;
pub(crate) mod timestamp;
pub(crate) mod version;
