//! Per-key data of the index of a store's version metadata: actor ids and deletes.
//!
//! An *actor* is a writer that the store names in its version vectors, such as `n1/3`. A `Moment` is a point in the order of the
//! history's events. An indeterminate delete ends at `Moment::END`.

use rustc_hash::FxHashMap;

use crate::collections::ids::{Id, IdVec, ids};
use crate::history::fields::name::{Letters, letters};
use crate::history::{KeyId, Moment, Name};

ids! {
    /// The id of an actor of a key. The same name on different keys gives different actors.
    pub(crate) ActorId;
}

#[derive(Debug, Default)]
pub(super) struct Actors<'h> {
    /// Short names, which are nearly all, keyed by their packed bytes so that a lookup follows no pointer.
    short: FxHashMap<(KeyId, Letters), ActorId>,
    long: FxHashMap<(KeyId, &'h str), ActorId>,
    pub(super) names: IdVec<ActorId, &'h str>,
    /// A cache of each key's recent actors. The next response nearly always names the same ones.
    recent: IdVec<KeyId, ActorCache>,
}

/// Actors cached per key: the usual number of replicas.
const RECENT: u8 = 3;

/// The cached actors of one key, replaced round-robin.
#[derive(Debug, Clone, Copy, Default)]
struct ActorCache {
    known: [Option<CachedActor>; RECENT as usize],
    next: u8,
}

#[derive(Debug, Clone, Copy)]
struct CachedActor {
    number: ActorId,
    letters: Letters,
    /// The address of the actor's interned [`Name`], if known. An equal address saves comparing the text.
    address: Option<usize>,
}

impl<'h> Actors<'h> {
    /// The id of the key's actor with this interned name, assigned if the actor is new.
    pub(super) fn named(&mut self, key: KeyId, name: &'h Name) -> ActorId {
        let address = name.address();
        let recent = self.recent.reach(key).known;
        let met = recent.into_iter().flatten().find(|met| met.address == Some(address));
        met.map_or_else(|| self.number(key, name, Some(address)), |met| met.number)
    }

    /// The id of the key's actor with this name, assigned if the actor is new. `address` is that of the interned [`Name`], if
    /// there is one, and is only cached for later lookups.
    pub(super) fn number(&mut self, key: KeyId, name: &'h str, address: Option<usize>) -> ActorId {
        let next = ActorId::new(self.names.len());
        let number = match letters(name) {
            Some(letters) => self.short(key, letters, address),
            None => *self.long.entry((key, name)).or_insert(next),
        };
        if number == next {
            self.names.push(name);
        }
        number
    }

    fn short(&mut self, key: KeyId, letters: Letters, address: Option<usize>) -> ActorId {
        let ActorCache { known, next } = self.recent.reach(key);
        if let Some(met) = known.iter_mut().flatten().find(|met| met.letters == letters) {
            met.address = address.or(met.address);
            return met.number;
        }
        let number = *self.short.entry((key, letters)).or_insert(ActorId::new(self.names.len()));
        known[usize::from(*next)] = Some(CachedActor { number, letters, address });
        *next = (*next + 1) % RECENT;
        number
    }
}

/// The deletes of one key in invocation order, as (invocation, latest end so far).
#[derive(Debug, Default)]
pub(super) struct Deletes(Vec<(Moment, Moment)>);

impl Deletes {
    pub(super) fn push(&mut self, call: Moment, end: Moment) {
        let latest = self.0.last().map_or(Moment::START, |&(_, latest)| latest);
        self.0.push((call, end.max(latest)));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The latest end among the deletes invoked before the moment `before`. `Moment::START` if there are none.
    pub(super) fn last_end(&self, before: Moment) -> Moment {
        let begun = self.0.partition_point(|&(call, _)| call < before);
        begun.checked_sub(1).map_or(Moment::START, |last| self.0[last].1)
    }
}
