//! A key's replicated state, and how two replicas' states merge.
//!
//! A key's replicated value is a [`State`]: a dotted version vector set (Preguiça et al., *Dotted
//! Version Vectors*, 2010, and *Concise server-wide causality management*, 2014; in use as Riak's
//! DVVSet). Every write mints one [`Dot`], an event of one [`Actor`]; the state's [`Clock`] says which
//! events it has seen, and its versions are those of them that no later write has superseded. A version
//! that the other side has seen and no longer holds was superseded there, so it goes; one that the other
//! side has not seen stays: that is all of [`Rules::sync`].
//!
//! Two rules make this correct. Actors are per node *and per key*, with an epoch that is never reused, so a node that forgot
//! a key cannot mint an old dot again. And only whole states are sent, so a clock never covers an event that its versions do
//! not reflect.
//!
//! For example, a state with version a:1 and clock {a:1} merges with one that has version b:1. If the latter's clock is
//! {a:1, b:1}, b:1 superseded a:1 and remains alone. If it is {b:1}, the writes were concurrent and both remain as siblings.
//!
//! With [`Resolve::Lww`] a state keeps only the version with the greatest timestamp, regardless of causality. Only then is
//! the merge associative when clocks are wrong.
//!
//! Everything here is pure. Invariant: with siblings, a version is dropped if and only if another has superseded it.

mod clock;

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

pub use clock::{Actor, BadContext, Clock, Context, Dot};

use super::options::Resolve;
use crate::api::backend::Timestamp;
use crate::bugs::{Bug, Bugs};
use crate::hash::Hasher;
use crate::item::Item;
use crate::item::size::item_size;

/// Takes states until they amount to a few megabytes, so that a batch of large items still fits a peer's frame.
pub(crate) fn take_batch<K, E>(
    states: impl Iterator<Item = Result<(K, State), E>>,
) -> Result<Vec<(K, State)>, E> {
    const BYTES: usize = 4 << 20;
    let (mut batch, mut bytes) = (Vec::new(), 0);
    for next in states {
        let (key, state) = next?;
        bytes += state.size();
        batch.push((key, state));
        if bytes >= BYTES {
            break;
        }
    }
    Ok(batch)
}

/// One write's value that nothing has superseded.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Version {
    /// The write.
    pub dot: Dot,
    /// When it was written, by its coordinator's wall clock.
    pub timestamp: Timestamp,
    /// The item; `None` is a tombstone.
    pub value: Option<Item>,
}

impl Version {
    /// The order of versions when only one can be kept or shown.
    fn rank(&self) -> (i64, &str, &Dot) {
        (self.timestamp.ns, &self.timestamp.node, &self.dot)
    }
}

/// A key's state: the events seen, and the versions that are still current.
///
/// The default state, without events, is that of a key that was never there.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct State {
    /// The events that this state has taken into account.
    pub clock: Clock,
    /// What none of them superseded, in the order of dots.
    pub versions: Vec<Version>,
}

/// How states change: the same on every node of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// What becomes of concurrent versions.
    pub resolve: Resolve,
    /// The planted bug, if any.
    pub bugs: Bugs,
}

/// The input from which a version is minted.
#[derive(Clone, Debug)]
pub struct Write<'a> {
    pub actor: &'a Actor,
    /// The versions that it supersedes; `None` for all in the state.
    pub context: Option<&'a Context>,
    /// The item, or `None` for a deletion.
    pub value: Option<Item>,
    /// The coordinator's wall clock, in nanoseconds since 1970.
    pub wall_ns: i64,
}

impl State {
    /// Whether the key was never there.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.clock.is_empty() && self.versions.is_empty()
    }

    /// Whether there is nothing but tombstones.
    #[must_use]
    pub fn is_grave(&self) -> bool {
        !self.versions.is_empty() && self.versions.iter().all(|version| version.value.is_none())
    }

    /// The version for a client that does not ask for siblings: values before tombstones, then the greatest time, node and
    /// dot.
    #[must_use]
    pub fn shown(&self) -> Option<&Version> {
        self.versions.iter().max_by_key(|version| (version.value.is_some(), version.rank()))
    }

    /// The versions' dots in order, joined with `|`.
    #[must_use]
    pub fn dots(&self) -> String {
        let dots: Vec<String> = self.versions.iter().map(|version| version.dot.to_string()).collect();
        dots.join("|")
    }

    /// Equal digests mean equal states, except with probability 2^-64. A dot determines its value, so values are not hashed.
    /// O(actors + versions).
    #[must_use]
    pub fn digest(&self) -> u64 {
        let mut hasher = Hasher::default();
        for (actor, counter) in self.clock.iter() {
            hash_event(&mut hasher, actor, counter);
        }
        hasher.bytes(b"|");
        for version in &self.versions {
            hash_event(&mut hasher, &version.dot.actor, version.dot.counter);
        }
        hasher.finish()
    }

    /// The size of all its items.
    pub(crate) fn size(&self) -> usize {
        self.versions.iter().filter_map(|version| version.value.as_ref()).map(item_size).sum()
    }

    fn has(&self, dot: &Dot) -> bool {
        self.versions.binary_search_by(|version| version.dot.cmp(dot)).is_ok()
    }
}

impl Rules {
    /// Merges two states. Commutative, associative and idempotent.
    #[must_use]
    pub fn sync(self, left: &State, right: &State) -> State {
        let mut clock = left.clock.clone();
        clock.join(&right.clock);
        let mut versions: Vec<Version> = match self.resolve {
            Resolve::Siblings => {
                let counts = |version: &&Version, other: &State| {
                    other.has(&version.dot) || !other.clock.covers(&version.dot)
                };
                let mine = left.versions.iter().filter(|version| counts(version, right));
                let theirs = right.versions.iter().filter(|version| counts(version, left));
                mine.chain(theirs).cloned().collect()
            }
            Resolve::Lww => left.versions.iter().chain(&right.versions).cloned().collect(),
        };
        versions.sort_by(|one, other| one.dot.cmp(&other.dot));
        versions.dedup_by(|one, other| one.dot == other.dot);
        let mut state = State { clock, versions };
        if self.resolve == Resolve::Lww || self.bugs.has(Bug::SiblingsCollapsed) {
            self.keep_latest(&mut state);
        }
        state
    }

    /// Keeps only the winning version.
    fn keep_latest(self, state: &mut State) {
        if let Some(latest) = state.versions.iter().max_by(|one, other| self.compare(one, other)).cloned() {
            state.versions = vec![latest];
        }
    }

    /// Which of two concurrent versions wins, where only one can.
    fn compare(self, one: &Version, other: &Version) -> Ordering {
        if self.bugs.has(Bug::NodeBeforeTime) {
            return one.timestamp.node.cmp(&other.timestamp.node).then(one.rank().cmp(&other.rank()));
        }
        one.rank().cmp(&other.rank())
    }

    /// Makes a write a version of `state`, which must be that of the minting node, and stores it there.
    pub fn put(self, state: &mut State, write: Write<'_>) -> Version {
        let timestamp = self.timestamp(state, &write);
        match (self.resolve, write.context) {
            (Resolve::Siblings, Some(context)) => {
                // A plain version vector records only how many of an actor's writes were seen.
                let plain = self.bugs.has(Bug::PlainVersionVectors);
                let passed = |dot: &Dot| context.clock.covers(dot) || (plain && dot.actor == *write.actor);
                state.versions.retain(|version| !passed(&version.dot));
                state.clock.join(&context.clock);
            }
            (Resolve::Siblings, None) | (Resolve::Lww, _) => state.versions.clear(),
        }
        if let (Resolve::Lww, Some(context)) = (self.resolve, write.context) {
            state.clock.join(&context.clock);
        }
        let dot = state.clock.mint(write.actor);
        if self.bugs.has(Bug::VectorPrunedEarly) {
            state.clock.prune(write.actor);
        }
        let version = Version { dot, timestamp, value: write.value };
        state.versions.push(version.clone());
        state.versions.sort_by(|one, other| one.dot.cmp(&other.dot));
        version
    }

    /// The wall-clock time, or just after the latest version that the state or the context has, if that is later.
    fn timestamp(self, state: &State, write: &Write<'_>) -> Timestamp {
        if self.bugs.has(Bug::TrustsItsClock) {
            return Timestamp { ns: write.wall_ns, node: write.actor.node.clone() };
        }
        let here = state.versions.iter().map(|version| version.timestamp.ns);
        let seen = write.context.and_then(|context| context.latest_ns);
        let after = here.chain(seen).max().map(|known| known.saturating_add(1));
        let ns = after.map_or(write.wall_ns, |after| after.max(write.wall_ns));
        Timestamp { ns, node: write.actor.node.clone() }
    }
}

fn hash_event(hasher: &mut Hasher, actor: &Actor, counter: u64) {
    hasher.bytes(actor.node.as_bytes());
    hasher.bytes(b"/");
    hasher.bytes(&actor.epoch.to_le_bytes());
    hasher.bytes(&counter.to_le_bytes());
}
