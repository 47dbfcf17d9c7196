//! What each session observed of a key, in each incarnation of that key.
//!
//! [`incarnations`] splits a key's history where the store forgot the key, and [`segments`] groups operations by session
//! and incarnation. [`observed_writes`] maps responses to writes. [`logs`] records what later responses must include.
//!
//! The checks of sessions, causality and staleness share these modules. A *session* is one client's sequence of operations.

pub(crate) mod incarnations;
pub(crate) mod logs;
pub(crate) mod observed_writes;
pub(crate) mod segments;
