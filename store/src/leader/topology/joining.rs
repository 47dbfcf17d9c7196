//! How a node gets its number and its first map: as a founder, or by joining.

use std::io;
use std::time::Duration;

use super::founding::mark_unconfirmed;
use super::hosting::HostRecord;
use crate::api::backend::BackendError;
use crate::leader::options::Options;
use crate::leader::protocol::cluster_message::Message;
use crate::leader::protocol::map::{NodeRecord, NodeState, PartitionMap};
use crate::leader::protocol::types::NodeId;
use crate::leader::raft::peers::send;
use crate::leader::route::{Router, unavailable};
use crate::member::{Foundation, JOIN_WITHIN, MemberError, NotAdmitted, Plan};
use crate::world::World;

/// How long one attempt to join may take.
const ATTEMPT: Duration = Duration::from_secs(4);

/// The node's stored record, or a new one.
pub(crate) async fn enter(
    foundation: &Foundation,
    Plan { options, place, .. }: &Plan<Options>,
    world: &World,
) -> Result<HostRecord, MemberError> {
    if let Some(record) = HostRecord::load(&foundation.engine)? {
        return Ok(record);
    }
    let name = &foundation.connector.identity.node;
    let record = match foundation.nonce {
        Some(nonce) => {
            let node = NodeRecord {
                name: name.clone(),
                zone: place.zones.get(name).cloned(),
                address: place.address.clone(),
                nonce: Some(nonce),
                state: NodeState::Active,
                has_started: true,
            };
            join(foundation, &Message::Join(node), world).await?
        }
        None => {
            // Data from before there were maps has a replica on every node.
            let has_data = foundation.engine.log(0).vote().is_some();
            if !has_data && !foundation.seeds.is_empty() {
                mark_unconfirmed(&foundation.engine).await?;
            }
            let replicas = options.replicas.filter(|_| !has_data);
            let map = PartitionMap::founding(&foundation.members, &place.zones, options.partitions, replicas);
            let me = map.nodes.iter().find(|(_, node)| node.name == *name).map(|(id, _)| *id);
            HostRecord::new(me.ok_or_else(|| MemberError::NotAMember(name.clone()))?, map)
        }
    };
    record.store(&foundation.engine).await?;
    Ok(record)
}

async fn join(foundation: &Foundation, request: &Message, world: &World) -> io::Result<HostRecord> {
    let (outsider, deadline) = (foundation.connector.as_outsider(), world.clock.now() + JOIN_WITHIN);
    let mut why = String::from("no peer is given");
    for seed in foundation.seeds.iter().cycle() {
        match send(&outsider.links(seed, None).bulk, request, ATTEMPT).await {
            Ok((me, map)) => return Ok(HostRecord::new(me, map)),
            Err(error) => why = error,
        }
        if world.clock.now() >= deadline {
            break;
        }
        world.clock.sleep(ATTEMPT / 40).await;
    }
    Err(NotAdmitted::error(why))
}

/// Adds a node to the map, unless it is there. An earlier node of its name has lost its data, and leaves.
pub(crate) async fn admit(
    router: &Router,
    node: &NodeRecord,
) -> Result<(NodeId, PartitionMap), BackendError> {
    let find = |map: &PartitionMap| {
        let mut nodes = map.nodes.iter();
        nodes.find(|(_, known)| (&known.name, known.nonce) == (&node.name, node.nonce)).map(|(id, _)| *id)
    };
    let add = |map: &mut PartitionMap| {
        if find(map).is_none() {
            for earlier in map.nodes.values_mut().filter(|earlier| earlier.name == node.name) {
                earlier.state = NodeState::Leaving;
            }
            map.nodes.insert(map.next_node, node.clone());
            map.next_node += 1;
        }
        Ok(())
    };
    let map = router.change_map(add).await?;
    let id = find(&map).ok_or_else(|| unavailable("the node has been removed"))?;
    Ok((id, map))
}
