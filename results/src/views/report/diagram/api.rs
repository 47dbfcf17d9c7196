//! A difference from the reference model: the tables, the requests, and the expected response beside the actual one.

use super::{Diagram, Subject};
use crate::files::exchanges::body::layout;
use crate::text::narrative::api::ApiStory;

pub(super) fn draw(subject: Subject<'_>) -> Option<Diagram> {
    let mut story = ApiStory::of(&subject.finding.facts)?;
    for request in &mut story.requests {
        request.body = request.body.as_deref().map(layout);
    }
    Some(Diagram::new("api.html", &story))
}
