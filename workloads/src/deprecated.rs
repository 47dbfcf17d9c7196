//! Names from earlier releases, re-exported at their old paths. See docs/upgrading.md.

use crate::dynamodb::request::RequestKind;
use crate::workload::Completion;

/// Whether a request reads, writes or manages tables.
#[deprecated(note = "use `RequestKind`")]
pub type Kind = RequestKind;

impl Completion {
    /// Whether the system served the request, even if its condition failed.
    #[deprecated(note = "use `is_at_work`")]
    #[must_use]
    pub fn served(&self) -> bool {
        self.is_at_work()
    }
}
