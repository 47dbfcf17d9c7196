//! How the router keeps its copy of the partition map current, and changes the map.

use std::sync::Arc;

use super::{LOOKUP, PATIENCE, PAUSE, Router, odd, unavailable};
use crate::api::backend::BackendError;
use crate::leader::protocol::cluster_message::Message;
use crate::leader::protocol::control::Control;
use crate::leader::protocol::map::PartitionMap;
use crate::leader::protocol::operation::Operation;
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::wire::{CATALOGUE, GroupId};
use crate::world::Mono;

impl Router {
    /// Takes a committed map, if it is newer.
    pub(crate) fn adopt(&self, map: PartitionMap) {
        self.map.send_if_modified(|known| {
            let is_newer = map.version > known.version;
            if is_newer {
                self.peers.follow(&map, self.me, &self.connector);
                self.leaders.lock().retain(|group, _| map.partitions.contains_key(group));
                *known = Arc::new(map);
            }
            is_newer
        });
    }

    /// Asks the next peer for a newer map, unless one was asked a moment ago.
    pub(crate) async fn refresh_map(&self) {
        let map = self.map();
        let turn = {
            let (mut refresh, now) = (self.refresh.lock(), self.clock.now());
            if now < refresh.0 {
                return;
            }
            *refresh = (now + PAUSE, refresh.1 + 1);
            refresh.1
        };
        let others: Vec<_> = map.nodes.keys().filter(|node| **node != self.me).collect();
        let Some(node) = others.get(turn % others.len().max(1)) else { return };
        if let Ok(Some(map)) =
            self.peers.send(**node, &Message::Map { newer_than: map.version }, LOOKUP).await
        {
            self.adopt(map);
        }
    }

    /// Changes the current map by compare-and-set, and returns the result. `change` may be called several times.
    pub(crate) async fn change_map(
        &self,
        change: impl Fn(&mut PartitionMap) -> Result<(), BackendError>,
    ) -> Result<PartitionMap, BackendError> {
        let deadline = self.deadline();
        loop {
            let known = self.map();
            let mut map = PartitionMap::clone(&known);
            change(&mut map)?;
            if map == *known {
                return Ok(map);
            }
            map.version += 1;
            if self.control(CATALOGUE, Control::SwapMap(map.clone())).await? {
                self.adopt(map.clone());
                return Ok(map);
            }
            Box::pin(self.await_map(deadline)).await?;
        }
    }

    /// Logs a change of shape in a group, and says whether it took effect.
    pub(crate) async fn control(&self, group: GroupId, control: Control) -> Result<bool, BackendError> {
        match self.route(group, Operation::Control(Box::new(control))).await? {
            Outcome::TookEffect(took_effect) => Ok(took_effect),
            other => Err(odd(&other)),
        }
    }

    /// When a request that arrives now must be over.
    pub(crate) fn deadline(&self) -> Mono {
        self.clock.now() + PATIENCE
    }

    /// Waits briefly for a newer map, after the known one misrouted a request.
    pub(crate) async fn await_map(&self, deadline: Mono) -> Result<(), BackendError> {
        if self.clock.now() + PAUSE >= deadline {
            return Err(unavailable("the partition map is changing"));
        }
        let mut maps = self.watch_map();
        let asked = futures_util::future::join(self.refresh_map(), self.clock.sleep(PAUSE));
        tokio::select! {
            biased;
            _ = maps.changed() => {}
            _ = asked => {}
        }
        Ok(())
    }
}
