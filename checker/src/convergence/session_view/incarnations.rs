//! The incarnations ("lives") of a key: the periods between the times that the store forgot it.
//!
//! A store that collects tombstones forgets a key, and restarts it with new actors. Actors that ever appear in one
//! clock belong to one incarnation, so a response belongs to one incarnation (none, if its clock is empty).
//!
//! A response may legitimately lack a whole other incarnation if a delete may have erased it, which requires that the
//! delete had not completed before that incarnation's last write began. This is the rule of `version_index` for
//! collected tombstones. It applies to all dots of an incarnation at once, since clocks of different incarnations share
//! no actors. A response is checked only against its own incarnation and those that no delete explains. A correct store
//! has none of the latter, however often a key was forgotten.
//!
//! A key with totally ordered versions has one incarnation.
//!
//! The checks of sessions, causality and staleness use this. A *dot* such as a:2 names one write by an *actor* (a writer in
//! the store) and its counter. A *clock* is a version vector, and *covers* each actor's dots up to its counter.

use crate::collections::ids::IdVec;
use crate::history::version_index::{KeyId, LifeId, Moment, OpId, Order, VersionIndex};

/// The incarnations seen so far, by key.
#[derive(Debug)]
pub(in crate::convergence) struct Incarnations {
    known: IdVec<LifeId, bool>,
    /// Each incarnation with the invocation of its last write, sorted by that invocation.
    of_keys: IdVec<KeyId, Vec<(Moment, LifeId)>>,
}

impl Incarnations {
    pub(in crate::convergence) fn new(index: &VersionIndex<'_>) -> Self {
        Self { known: vec![false; index.lives()].into(), of_keys: vec![Vec::new(); index.keys.len()].into() }
    }

    /// Registers `life` as an incarnation of the key of `op_id`, so that later responses are checked against it. Does nothing if
    /// it is already known.
    pub(in crate::convergence) fn seen(&mut self, index: &VersionIndex<'_>, op_id: OpId, life: LifeId) {
        if !std::mem::replace(&mut self.known[life], true) {
            let of_key = &mut self.of_keys[index.entry_at(op_id).key];
            let last = (index.last_write(life), life);
            let at = of_key.partition_point(|&other| other < last);
            of_key.insert(at, last);
        }
    }

    /// The incarnations seen so far to check the response of `op_id` against: its own, and, if it has a clock that orders the
    /// key, the key's others whose absence no delete explains, newest first.
    pub(in crate::convergence) fn of<'l>(
        &'l self,
        index: &VersionIndex<'_>,
        op_id: OpId,
    ) -> impl Iterator<Item = LifeId> + use<'l> {
        let own = index.life(op_id).filter(|&life| self.known[life]);
        let mut others = self.of_keys[index.entry_at(op_id).key].as_slice();
        let comparable = || index.order(op_id) == Order::Clock && index.clock(op_id).is_some();
        if own.is_some() && others.len() == 1 || !comparable() {
            others = &[];
        }
        let deleted = if others.is_empty() { Moment::START } else { index.deleted_until(op_id) };
        let others = others.iter().rev().take_while(move |&&(last, _)| last >= deleted);
        own.into_iter().chain(others.map(|&(_, life)| life).filter(move |&life| Some(life) != own))
    }
}
