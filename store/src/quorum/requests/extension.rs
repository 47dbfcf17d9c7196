//! The version information that a response carries beyond DynamoDB's API.

use crate::api::backend::{Extension, SiblingVersion, Timestamp};
use crate::quorum::version::{Context, State, Version};

/// The extension for an item in `state`, with its siblings if `all` is set.
pub(crate) fn extension(
    state: &State,
    version: String,
    timestamp: Option<Timestamp>,
    all: bool,
) -> Box<Extension> {
    let sibling = |version: &Version| SiblingVersion {
        item: version.value.clone(),
        version: version.dot.to_string(),
        timestamp: version.timestamp.clone(),
    };
    Box::new(Extension {
        context: Context::of(state).token(),
        clock: state.clock.to_text(),
        version,
        timestamp,
        siblings: state.versions.len() as u64,
        versions: all.then(|| state.versions.iter().map(sibling).collect()),
    })
}
