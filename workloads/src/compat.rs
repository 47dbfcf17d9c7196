//! Released names, re-exported at their old paths, and conversions to released types.
//! See CHANGELOG.md.
//!
//! These signatures of 6af20ac cannot coexist with later ones, which use the same names:
//!
//! - `Shape::table_prefix` and the argument of `Canary::new` are `Tables`. `Invocation::{f, via}`, `Failure::reasons` and
//!   some request fields have other types. `Workload::functions` returns a `Vec`.

use crate::dynamodb::Client;
use crate::dynamodb::request::RequestKind;
use crate::external::ExternalWorkload;
use crate::external::protocol::Call;
use crate::probe::Canary;
use crate::set_up::error::PrepareError;
use crate::workload::{Completion, SetUpError};

// The descriptors name the causes of `audit`, so that module cannot import what is derived from them.
pub use crate::registry::GUARANTEES;

/// Whether a request reads, writes or manages tables.
#[deprecated(note = "use `RequestKind`")]
pub type Kind = RequestKind;

impl ExternalWorkload {
    /// The writes that must succeed before the load. There are none.
    #[deprecated(note = "`bank` opens its accounts by operations of its generator")]
    #[must_use]
    pub fn initial_writes(&self) -> Vec<Call> {
        Vec::new()
    }
}

impl Completion {
    /// Whether the system served the request, even if its condition failed.
    #[deprecated(note = "use `is_at_work`")]
    #[must_use]
    pub fn served(&self) -> bool {
        self.is_at_work()
    }
}

impl PrepareError {
    /// The released error, whose message names the limitation. A `From` impl would break type inference in callers.
    #[must_use]
    pub fn released(self) -> SetUpError {
        match self {
            Self::Limited { limitation, endpoint, workload, reason } => SetUpError::Unsupported {
                endpoint,
                workload,
                reason: format!("{reason}{}", limitation.suffix()),
            },
            Self::Other(error) => error,
        }
    }
}

impl Canary {
    /// As [`Canary::create_table`].
    ///
    /// # Errors
    /// The same.
    pub async fn set_up(&self, client: &Client) -> Result<(), SetUpError> {
        self.create_table(client).await.map_err(PrepareError::released)
    }

    /// As [`Canary::find_keys`].
    ///
    /// # Errors
    /// The same.
    pub async fn discover(&self, client: &Client, nodes: usize) -> Result<Vec<(String, String)>, SetUpError> {
        self.find_keys(client, nodes).await.map_err(PrepareError::released)
    }
}

/// A workload whose history says nothing about a promise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Meaningless {
    /// The workload.
    pub workload: &'static str,
    /// The promise.
    pub promise: &'static str,
    /// Why.
    pub why: &'static str,
}

/// What is refused with a reason rather than checked.
pub const MEANINGLESS: &[Meaningless] = &[Meaningless {
    workload: "bank",
    promise: "linearizable",
    why: "a paginated Query is not a snapshot, so its total is not guaranteed",
}];

/// Why `workload` cannot be held to `promise`, where there is a reason worth telling.
#[must_use]
pub fn why_meaningless(workload: &str, promise: &str) -> Option<&'static str> {
    MEANINGLESS.iter().find(|row| row.workload == workload && row.promise == promise).map(|row| row.why)
}
