//! Makes a node's links, also to peers that join later.

use tokio_util::sync::CancellationToken;

use super::handshake::{Identity, base_name};
use super::{Lane, Link, Links};
use crate::bugs::Bugs;
use crate::world::World;

/// What every link of a node needs.
#[derive(Clone, Debug)]
pub(crate) struct Connector {
    pub(crate) world: World,
    pub(crate) identity: Identity,
    pub(crate) bugs: Bugs,
    pub(crate) shutdown: CancellationToken,
}

impl Connector {
    /// Links to a peer, which end when they are dropped. `address` is the one that it advertises.
    pub(crate) fn links(&self, peer: &str, address: Option<&str>) -> Links {
        if let Some(address) = address {
            self.world.net.learn(base_name(peer), address);
        }
        let link = |lane| {
            Link::new(self.world.clone(), self.identity.clone(), lane, peer, self.bugs, self.shutdown.clone())
        };
        Links { main: link(Lane::Main), bulk: link(Lane::Bulk) }
    }

    /// The same for a node that is not a member yet, and so accepts any life of its peers.
    pub(crate) fn as_outsider(&self) -> Self {
        Self { identity: Identity { cluster: String::new(), ..self.identity.clone() }, ..self.clone() }
    }
}
