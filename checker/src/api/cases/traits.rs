//! x
use crate::api::request::Request;
#[derive(Debug, Default)]
pub(super) struct Traits(pub(super) Vec<crate::api::Features>);
impl Traits {
    pub(super) fn of<'a>(requests: impl Iterator<Item = &'a Request>) -> Self {
        Self(requests.map(crate::api::Features::of).collect())
    }
}
