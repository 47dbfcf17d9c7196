//! The parts of generators: the choice of keys and nodes, and the final reads.
//!
//! All are pure functions of the seed, the clock and the completions that they are given. So tests drive them without
//! threads, and a seed repeats a run.

mod catch_up;
mod checkpoints;
mod elements;
mod epochs;
mod final_phase;
mod final_reads;
mod keys;
mod last_seen;
mod last_writes;
mod node_choice;
mod popularity;
mod recent;
mod regions;
mod settled_keys;
pub mod stale_finals;
mod sweeps;
mod transactions;
pub mod written_once;

pub(crate) use catch_up::{CatchUp, PAUSE, Turn};
pub(crate) use checkpoints::{Checkpoints, SETTLES_WITHIN, Through, UNDER_LOAD};
pub(crate) use elements::{ElementsGenerator, Share};
pub(crate) use epochs::{Epochs, KeyLog, Life};
pub use final_phase::final_reads;
pub(crate) use final_phase::{FinalPhase, OpenWrites};
pub use final_reads::FinalReads;
pub(crate) use final_reads::{GIVE_UP_AFTER, refused_by_cap};
pub use keys::{KeyPool, KeyState};
pub(crate) use last_seen::Seen;
pub(crate) use node_choice::Hops;
pub(crate) use popularity::Sampler;
pub(crate) use recent::Recent;
pub(crate) use regions::Regions;
pub use settled_keys::SETTLED_KEYS;
pub(crate) use settled_keys::SettledKeys;
pub(crate) use sweeps::{FinalSweeps, Progress, Sweep};
pub(crate) use transactions::TransactionGenerator;

use std::time::Duration;

use growler_checker::history::{Consistency, Key, Name};

use crate::workload::Invocation;

/// What a workload's generator imports. None of it knows a protocol.
pub(crate) mod prelude {
    pub(crate) use growler_checker::history::{Event, EventType, Key};
    pub(crate) use rand::rngs::ChaCha8Rng;
    pub(crate) use rand::{RngExt, SeedableRng};
    pub(crate) use serde_json::{Value, json};

    pub(crate) use super::{FinalPhase, IDLE, Recent, invocation};
    pub(crate) use crate::workload::{Context, Generator, Invocation, Next, Shape, Witness};
}

/// How long a generator lets a worker wait when it has nothing for it now.
pub(crate) const IDLE: Duration = Duration::from_millis(20);

/// An operation with only a function and an argument.
#[must_use]
pub fn invocation(f: impl Into<Name>, value: serde_json::Value) -> Invocation {
    Invocation {
        f: f.into(),
        key: None,
        value,
        consistency: None,
        via: None,
        node: None,
        context: None,
        with: Vec::new(),
        after: None,
    }
}

/// One request for all of these operations, of which there is at least one.
#[must_use]
pub(crate) fn together(mut all: Vec<Invocation>) -> Invocation {
    let with = all.split_off(1);
    let first = all.remove(0);
    Invocation { with, ..first }
}

/// An eventually consistent read of this key.
#[must_use]
pub(crate) fn eventual_read(key: &Key) -> Invocation {
    Invocation {
        key: Some(key.clone()),
        consistency: Some(Consistency::Eventual),
        ..invocation("read", serde_json::Value::Null)
    }
}
