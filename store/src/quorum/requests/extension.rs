//! What an answer says of an item's versions, beyond DynamoDB's API.

use crate::api::backend::{Extension, SiblingVersion, Timestamp};
use crate::quorum::version::{Context, State, Version};

/// What is said with an item in `state`: of all its versions if `all` are asked for.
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
