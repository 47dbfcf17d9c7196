//! Dots, version vectors, and the causal contexts of clients.
//!
//! An actor's events on a key are numbered from 1 without holes, so "all up to n" is one number per
//! actor, and a set of events is a map from actors to numbers.

use std::collections::BTreeMap;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};

use super::State;
use crate::compile_time::collect_tree::CollectTree;

/// No real counter gets this high. A forged context beyond it could overflow the actor's next event.
const FORGED: u64 = 1 << 62;

/// The source of a key's events: a node in one epoch. Shown as `n1/3`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Actor {
    pub node: String,
    /// A number that this node never uses twice.
    pub epoch: u64,
}

/// One event: a write of a key. Shown as `n1/3:5`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot {
    pub actor: Actor,
    /// Its number among the actor's events, from 1.
    pub counter: u64,
}

/// A version vector: for each actor, all events up to a counter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clock(BTreeMap<Actor, u64>);

/// The causal context that a client carries from a response to a later write.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Context {
    pub clock: Clock,
    /// The greatest timestamp of the versions, in nanoseconds since 1970. A write over them gets a later one, even on a node
    /// that lacks them.
    pub latest_ns: Option<i64>,
}

/// A context that no response of this store contained.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("The provided context is not one that an answer gave: send x-growler-context back as it was")]
pub struct BadContext;

impl fmt::Display for Actor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}", self.node, self.epoch)
    }
}

impl fmt::Display for Dot {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.actor, self.counter)
    }
}

impl Clock {
    /// Whether nothing was seen.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether an event was seen.
    #[must_use]
    pub fn covers(&self, dot: &Dot) -> bool {
        self.0.get(&dot.actor).is_some_and(|seen| dot.counter <= *seen)
    }

    /// Whether everything of `other` was seen.
    #[must_use]
    pub fn includes(&self, other: &Clock) -> bool {
        other.0.iter().all(|(actor, counter)| self.0.get(actor).is_some_and(|seen| counter <= seen))
    }

    /// Adds all events of `other`.
    pub fn join(&mut self, other: &Clock) {
        for (actor, counter) in &other.0 {
            match self.0.get_mut(actor) {
                Some(seen) => *seen = (*seen).max(*counter),
                None => {
                    self.0.insert(actor.clone(), *counter);
                }
            }
        }
    }

    /// The actor's next event, which is seen from now on.
    pub(super) fn mint(&mut self, actor: &Actor) -> Dot {
        let counter = self.0.entry(actor.clone()).or_insert(0);
        *counter += 1;
        Dot { actor: actor.clone(), counter: *counter }
    }

    /// The planted bug `vector-pruned-early`: all but this actor and the one with the most events is
    /// forgotten.
    pub(super) fn prune(&mut self, keep: &Actor) {
        let others = self.0.iter().filter(|(actor, _)| *actor != keep);
        let most = others.max_by_key(|(_, counter)| **counter).map(|(actor, _)| actor.clone());
        self.0.retain(|actor, _| actor == keep || Some(actor) == most.as_ref());
    }

    /// The actors and their last events, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&Actor, u64)> {
        self.0.iter().map(|(actor, counter)| (actor, *counter))
    }

    /// The counters by actor name, such as `n1/3`.
    #[must_use]
    pub fn to_text(&self) -> BTreeMap<String, u64> {
        self.iter().map(|(actor, counter)| (actor.to_string(), counter)).collect_tree()
    }
}

impl Context {
    /// The context of a client that has read this state.
    #[must_use]
    pub fn of(state: &State) -> Self {
        let latest_ns = state.versions.iter().map(|version| version.timestamp.ns).max();
        Self { clock: state.clock.clone(), latest_ns }
    }

    /// The context as text: opaque, URL-safe base64.
    #[must_use]
    pub fn token(&self) -> String {
        // Maps of strings and numbers always encode.
        URL_SAFE_NO_PAD.encode(postcard::to_stdvec(self).unwrap_or_default())
    }

    /// Parses the result of [`Context::token`].
    pub fn from_token(token: &str) -> Result<Self, BadContext> {
        let bytes = URL_SAFE_NO_PAD.decode(token).map_err(|_| BadContext)?;
        let (context, rest) = postcard::take_from_bytes::<Self>(&bytes).map_err(|_| BadContext)?;
        let is_possible = context.clock.iter().all(|(_, counter)| counter < FORGED);
        if rest.is_empty() && is_possible { Ok(context) } else { Err(BadContext) }
    }
}
