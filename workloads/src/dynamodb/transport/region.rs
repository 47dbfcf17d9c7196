//! Which endpoints belong to which region. One URL may serve several regions: the signature then selects one.

use super::endpoint::{Endpoint, Route};
use crate::dynamodb::error::ClientError;

/// A region and its nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Region {
    /// Its name, such as `us-east-1`.
    pub name: String,
    /// The indexes of its endpoints. Never empty.
    pub nodes: Vec<usize>,
}

impl Region {
    /// The regions in order of first appearance, given the region of each node.
    pub(crate) fn group(names: &[String]) -> Vec<Self> {
        let mut regions: Vec<Self> = Vec::new();
        for (node, name) in names.iter().enumerate() {
            match regions.iter_mut().find(|region| region.name == *name) {
                Some(region) => region.nodes.push(node),
                None => regions.push(Self { name: name.clone(), nodes: vec![node] }),
            }
        }
        regions
    }
}

/// Makes the route to each endpoint sign for its region.
pub(crate) fn assign(
    names: &[String],
    endpoints: &[Endpoint],
    routes: &mut [Route],
) -> Result<(), ClientError> {
    let wrong = |endpoint: &Endpoint, reason| ClientError::Endpoint { url: endpoint.url.clone(), reason };
    if !names.is_empty() && names.len() != endpoints.len() {
        let reason = format!("{} regions are given for {} endpoints", names.len(), endpoints.len());
        return Err(wrong(&endpoints[0], reason));
    }
    for ((name, endpoint), route) in names.iter().zip(endpoints).zip(routes) {
        if let Some(actual) = route.region.replace(name.clone()).filter(|actual| actual != name) {
            return Err(wrong(endpoint, format!("it is in {actual}, not in {name}")));
        }
    }
    Ok(())
}
