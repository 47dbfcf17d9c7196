//! What each session saw of a key, from one time that it was forgotten to the next.
//!
//! [`incarnations`] are those times, [`segments`] what a session did in each, [`observed_writes`] whose write an answer shows, and [`logs`] what
//! others must include because a session left it behind.

pub(crate) mod incarnations;
pub(crate) mod logs;
pub(crate) mod observed_writes;
pub(crate) mod segments;
