//! What a book knows of a key beside its operations: the numbers of its actors, and when it was deleted.

use rustc_hash::FxHashMap;

use crate::collections::ids::{Id, IdVec, ids};
use crate::history::fields::name::{Letters, letters};
use crate::history::{KeyId, Moment, Name};

ids! {
    /// The number of an actor of a key. Those of one name that write different keys are different actors.
    pub(crate) ActorId;
}

/// The actors of all keys, numbered.
#[derive(Debug, Default)]
pub(super) struct Actors<'h> {
    /// By key, and the letters of a short name, as nearly all are: nothing has to be looked up to compare them.
    short: FxHashMap<(KeyId, Letters), ActorId>,
    long: FxHashMap<(KeyId, &'h str), ActorId>,
    pub(super) names: IdVec<ActorId, &'h str>,
    /// Of each key, those that were met last: the next answer nearly always names the same ones.
    recent: IdVec<KeyId, Recent>,
}

/// So many actors of a key are at hand, as many as most keys have replicas.
const RECENT: u8 = 3;

/// Some actors of one key.
#[derive(Debug, Clone, Copy, Default)]
struct Recent {
    known: [Option<Met>; RECENT as usize],
    next: u8,
}

/// An actor that was met.
#[derive(Debug, Clone, Copy)]
struct Met {
    number: ActorId,
    letters: Letters,
    /// Where its name was kept, if it was a [`Name`]: to find it there again, no text has to be looked at.
    address: Option<usize>,
}

impl<'h> Actors<'h> {
    /// The number of the actor of a key with this name.
    pub(super) fn named(&mut self, key: KeyId, name: &'h Name) -> ActorId {
        let address = name.address();
        let recent = self.recent.reach(key).known;
        let met = recent.into_iter().flatten().find(|met| met.address == Some(address));
        met.map_or_else(|| self.number(key, name, Some(address)), |met| met.number)
    }

    /// The number of the actor of a key with this name, which may be kept somewhere as a [`Name`].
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
        let Recent { known, next } = self.recent.reach(key);
        if let Some(met) = known.iter_mut().flatten().find(|met| met.letters == letters) {
            met.address = address.or(met.address);
            return met.number;
        }
        let number = *self.short.entry((key, letters)).or_insert(ActorId::new(self.names.len()));
        known[usize::from(*next)] = Some(Met { number, letters, address });
        *next = (*next + 1) % RECENT;
        number
    }
}

/// The deletes of one key, in order of invocation, each with the latest end of those up to it.
#[derive(Debug, Default)]
pub(super) struct Deletes(Vec<(Moment, Moment)>);

impl Deletes {
    pub(super) fn push(&mut self, call: Moment, end: Moment) {
        let latest = self.0.last().map_or(Moment::START, |&(_, latest)| latest);
        self.0.push((call, end.max(latest)));
    }

    /// Whether there are none.
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether one began before `before` and had not ended by `since`.
    pub(super) fn any(&self, since: Moment, before: Moment) -> bool {
        self.last_end(before) > since
    }

    /// The latest end of those that began before a moment; the start if there are none.
    pub(super) fn last_end(&self, before: Moment) -> Moment {
        let begun = self.0.partition_point(|&(call, _)| call < before);
        begun.checked_sub(1).map_or(Moment::START, |last| self.0[last].1)
    }
}
