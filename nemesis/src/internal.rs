//! What growler's other crates need beyond the public API. It may change in any release.

pub use crate::cluster::file_patterns::FilePatterns;
pub use crate::fault::disk::power_loss::discarded_anything;
pub use crate::fault::properties::{Property, TrialSite, with_implied};
pub use crate::run::log_trigger::check_log_trigger;
