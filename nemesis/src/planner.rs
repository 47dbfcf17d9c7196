//! Generates plans from a seed: at random, or from a named recipe. The same request gives the same plan on every machine.
//!
//! [`schedule`] decides when faults are active. Each kind of fault draws its own targets and detail.

mod leader_pauses;
mod membership;
pub mod recipes;
mod schedule;
mod skew;

pub use crate::draw::{Capabilities, PlanRequest};
use crate::plan::Plan;

/// Why no plan can be made.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum PlanError {
    /// The main phase is too short for the kinds that were asked for.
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
        /// What was asked for.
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
    /// A recipe cuts links that are not growler's to cut.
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
    /// A share that leaves no time to recover, or is no share at all.
    #[error("a cover of {cover} is not between 0 and 0.9")]
    BadCover {
        /// What was asked for.
        cover: f64,
    },
}

impl PlanError {
    /// A main phase of so many nanoseconds is too short for these kinds, which need more.
    fn too_short(kinds: String, main_ns: u64, needed_ns: u64) -> Self {
        let seconds = |ns: u64| ns as f64 / 1e9;
        // A tenth more than is displayed, so that rounding never asks for too little.
        Self::TooShort {
            kinds,
            main_s: seconds(main_ns),
            needed_s: (seconds(needed_ns) * 10.0).ceil() / 10.0,
        }
    }
}

impl Plan {
    /// A plan with random faults at random times, all from the request's seed.
    ///
    /// The main phase is a row of *episodes* with calm in between, in which nothing is in force and recovery
    /// can be seen. In an episode one fault is in force, or two or three that overlap. Some pairs go together
    /// on purpose, once at least where both kinds are asked for: a leader that is cut off and soon after
    /// all clocks jump back; a node that is paused and soon after another that is killed.
    ///
    /// # Errors
    /// When a kind is unknown, there is no node, or the main phase is too short.
    pub fn random(request: &PlanRequest) -> Result<Self, PlanError> {
        schedule::random(request, |_| request.nodes.clone())
    }
}
