//! Which nodes replicate each partition, as pure values and functions.

pub(crate) mod balance;
pub(crate) mod roster;
pub(crate) mod view;
