//! What growler's other crates need beyond the public API. It may change in any release.

pub use crate::fault::properties::{Property, TrialSite, with_implied};
