//! Groups a key's actors into incarnations ("lives"). A key that is forgotten and written again starts a new one.
//!
//! This is part of the index of a store's version metadata. An *actor* is a writer that the store names in a *clock* (version
//! vector). A store may *forget* a deleted key, with its clock, once all replicas hold the tombstone.
//!
//! Actors that appear in one response belong to one incarnation: the clocks `{a, b}`, `{b, c}` and `{d}` give the
//! incarnations `{a, b, c}` and `{d}`. Uses union-find with path halving (Tarjan & van Leeuwen 1984).

use super::{ActorId, Moment, Order, VersionIndex};
use crate::collections::ids::{Id, IdVec, ids};

ids! {
    pub(crate) LifeId;
}

/// Finds the incarnation of each actor and each response, and each incarnation's last write. A key that is not ordered
/// by clocks has a single incarnation, whose id follows those of the actors' incarnations.
pub(super) fn assign(index: &mut VersionIndex<'_>) {
    // Join the actors that appear in one response.
    let mut leaders: IdVec<ActorId, ActorId> = index.actors.names.ids().collect();
    for op_id in index.entries.ids() {
        let dots = [index.clock(op_id), index.dots(op_id)].into_iter().flatten().flatten();
        let mut actors = dots.map(|dot| dot.actor);
        let Some(first) = actors.next() else { continue };
        for actor in actors {
            let (one, two) = (leader(&mut leaders, first), leader(&mut leaders, actor));
            leaders[one.max(two)] = one.min(two);
        }
    }
    // Number the resulting sets.
    let mut lives = 0;
    for actor in leaders.ids() {
        let leader = leader(&mut leaders, actor);
        // A root is the lowest actor of its set, so the other members find its incarnation already assigned.
        let life = if leader == actor { LifeId::new(lives) } else { index.lives[leader] };
        lives += usize::from(leader == actor);
        index.lives.push(life);
    }
    // Record each incarnation's last write, and each response's incarnation.
    index.last_writes = vec![Moment::START; lives + index.keys.len()].into();
    for op_id in index.entries.ids() {
        if let Some(dot) = index.own_dot(op_id) {
            let call = index.entry_at(op_id).call;
            let last = &mut index.last_writes[index.lives[dot.actor]];
            *last = call.max(*last);
        }
        index.entries[op_id].life = if index.order(op_id) == Order::Clock {
            let known = [index.clock(op_id), index.dots(op_id)].into_iter().flatten().flatten().next();
            known.map(|&dot| index.life_of(dot))
        } else {
            Some(LifeId::new(lives + index.entry_at(op_id).key.index()))
        };
    }
}

/// The root of the actor's set in the union-find forest.
fn leader(leaders: &mut IdVec<ActorId, ActorId>, mut actor: ActorId) -> ActorId {
    while leaders[actor] != actor {
        leaders[actor] = leaders[leaders[actor]];
        actor = leaders[actor];
    }
    actor
}
