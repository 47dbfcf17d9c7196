//! Generates plans from a seed: at random, or from a named recipe. The same request gives the same plan on every machine.
//!
//! [`schedule`] decides when faults are active. Each kind of fault draws its own targets and detail.

mod leader_pauses;
mod membership;
pub mod recipes;
mod schedule;
pub mod skew;

use growler_plan::Plan;

pub(crate) use self::schedule::Episodes;
pub use crate::draw::{Capabilities, PlanRequest};

/// Why no plan can be made.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum PlanError {
    /// The main phase is too short for the requested kinds.
    #[error(
        "the main phase of {main_s:.1} s is too short for the faults {kinds}: they need at least \
         {needed_s:.1} s; give the test more --time, or fewer --faults"
    )]
    TooShort {
        /// The kinds, separated by commas.
        kinds: String,
        /// The length of the main phase, in seconds.
        main_s: f64,
        /// The least length that it would need, in seconds.
        needed_s: f64,
    },
    /// There is no such kind of fault.
    #[error("unknown fault `{name}`; available: {known}")]
    UnknownFault {
        /// The requested name.
        name: String,
        /// The kinds that exist, separated by commas.
        known: String,
    },
    /// The cluster is too small for a recipe.
    #[error("`{recipe}` needs at least {needed} nodes, and there are {nodes}")]
    TooFewNodes {
        /// The recipe.
        recipe: &'static str,
        /// How many it needs.
        needed: usize,
        /// How many there are.
        nodes: usize,
    },
    /// A recipe cuts links that growler does not control.
    #[error(
        "`{recipe}` cuts links between nodes, but growler controls only the client links here: nodes must \
         connect through the `peers` addresses of a cluster file"
    )]
    NoLinks {
        /// The recipe.
        recipe: &'static str,
    },
    /// There is nothing to break.
    #[error("faults were requested, but the cluster has no node")]
    NoNodes,
    /// The cover is negative, or leaves no time to recover.
    #[error("a cover of {cover} is not between 0 and 0.9")]
    BadCover {
        /// The requested cover.
        cover: f64,
    },
}

impl PlanError {
    /// The error for kinds that need a longer main phase.
    fn too_short(kinds: String, main_ns: u64, needed_ns: u64) -> Self {
        let seconds = |ns: u64| ns as f64 / 1e9;
        // Rounded up to the displayed precision, so that the suggested time suffices.
        Self::TooShort {
            kinds,
            main_s: seconds(main_ns),
            needed_s: (seconds(needed_ns) * 10.0).ceil() / 10.0,
        }
    }
}

impl PlanRequest {
    /// Generates a random plan from the request's seed.
    ///
    /// The main phase is a sequence of *episodes*, separated by quiet periods in which recovery can be observed. An episode has one
    /// to three overlapping faults. Two deliberate pairs occur at least once if both their kinds are requested: a leader is cut off
    /// and then all clocks jump back; a node is paused and then another is killed, if two may be away.
    ///
    /// # Errors
    /// When a kind is unknown, there is no node, or the main phase is too short.
    pub fn random_plan(&self) -> Result<Plan, PlanError> {
        schedule::random(self, |_| self.nodes.clone())
    }
}
