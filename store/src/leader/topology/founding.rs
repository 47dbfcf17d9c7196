//! Keeps a founder that starts with an empty directory out of elections and quorums until it is known to be new.
//!
//! It may instead have lost its disk, and with it votes and writes that it acknowledged. Only its peers can tell.
//!
//! It votes once all founders say that it has not run before, or a majority does after a grace period. So if most founders
//! lose their disks and reach no other node, they start a new, empty cluster. A founder that learns only after its start
//! that it ran before exits.

use std::io;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::SetOnce;

use crate::admin::{self, AdminRequest};
use crate::engine::{Engine, GroupRows};
use crate::member::{Foundation, OWN_GROUP};
use crate::peer::Secret;
use crate::world::World;

/// The name, among a node's own metadata, of the mark that it is not confirmed yet.
const UNCONFIRMED: &str = "unconfirmed";

/// The pause between two rounds of questions.
const POLL: Duration = Duration::from_millis(25);

/// How long a founder waits for all others before a majority will do. Nodes that lost their disks together are such a
/// majority, and the peer that knows better may be starting too.
const GRACE: Duration = Duration::from_secs(3);

/// How long a peer's request waits for the confirmation.
const PATIENCE: Duration = Duration::from_secs(1);

/// Marks a new directory. The next checkpoint makes the mark durable.
pub(crate) async fn mark_unconfirmed(engine: &Engine) -> io::Result<()> {
    Ok(engine.write(OWN_GROUP, |rows| rows.set_meta(UNCONFIRMED, Some(&[]))).await?)
}

/// Whether this node may take its place.
pub(crate) struct Confirmation {
    world: World,
    engine: Engine,
    name: String,
    peers: Vec<String>,
    secret: Secret,
    given: SetOnce<()>,
}

impl Confirmation {
    pub(crate) fn load(foundation: &Foundation, world: &World) -> io::Result<Self> {
        let is_given = foundation.engine.read(OWN_GROUP).meta(UNCONFIRMED)?.is_none();
        let identity = &foundation.connector.identity;
        Ok(Self {
            world: world.clone(),
            engine: foundation.engine.clone(),
            name: identity.node.clone(),
            peers: foundation.seeds.clone(),
            secret: identity.secret.clone(),
            given: SetOnce::new_with(is_given.then_some(())),
        })
    }

    /// Waits until the other founders have no record that this one ran before; after [`GRACE`], a majority that includes it.
    ///
    /// # Errors
    /// One of them has such a record.
    pub(crate) async fn obtain(&self) -> io::Result<()> {
        let grace_ends = self.world.clock.now() + GRACE;
        while !self.given.initialized() {
            let ask =
                async |peer: &String| admin::call(&self.world, &self.secret, peer, &AdminRequest::Map).await;
            let asked: Vec<_> = self.peers.iter().map(ask).collect();
            let views: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
            if views.iter().any(|view| view.knows_of_earlier(&self.name)) {
                return Err(io::Error::other(
                    "this node started with an empty directory, but its peers know that it ran before; \
                     empty the directory again and restart the node with --join",
                ));
            }
            let needed = match self.world.clock.now() < grace_ends {
                true => self.peers.len(),
                false => self.peers.len().div_ceil(2),
            };
            if views.len() < needed {
                self.world.clock.sleep(POLL).await;
                continue;
            }
            self.engine.write(OWN_GROUP, |rows| rows.set_meta(UNCONFIRMED, None)).await?;
            self.engine.checkpoint().await?;
            let _ = self.given.set(());
        }
        Ok(())
    }

    /// Waits for the confirmation.
    pub(crate) async fn given(&self) {
        self.given.wait().await;
    }

    /// Whether the node is confirmed, or is within a moment.
    pub(crate) async fn admits(&self) -> bool {
        if !self.given.initialized() {
            // Boxed, so that the future of every request stays small.
            Box::pin(async {
                tokio::select! {
                    biased;
                    () = self.given() => {}
                    () = self.world.clock.sleep(PATIENCE) => {}
                }
            })
            .await;
        }
        self.given.initialized()
    }
}
