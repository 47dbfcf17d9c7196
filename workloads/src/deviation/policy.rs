//! What a proxy is told about its run: which requests deviate, and how their shapes are found.

use std::sync::Arc;

use super::effect::Effect;
use super::names::Names;
use super::rule::Rule;

/// Which requests deviate.
#[derive(Debug, Clone)]
pub enum Policy {
    /// None. The journal lists where these effects are possible.
    Observe(Vec<Effect>),
    /// Those that these rules select.
    Plan(Vec<Rule>),
    /// One in ten, as the seed, the shape and the number of its requests decide.
    Random {
        /// The effects to choose from.
        effects: Vec<Effect>,
        /// The seed.
        seed: u64,
        /// Is called with each deviation.
        announce: fn(&Rule),
    },
}

impl Policy {
    /// Whether it may use an effect of which this is true.
    pub fn has(&self, is_meant: impl Fn(Effect) -> bool) -> bool {
        match self {
            Self::Observe(effects) | Self::Random { effects, .. } => effects.iter().copied().any(is_meant),
            Self::Plan(plan) => plan.iter().any(|rule| is_meant(rule.effect)),
        }
    }

    pub(super) fn rules(&self) -> &[Rule] {
        if let Self::Plan(rules) = self { rules } else { &[] }
    }
}

/// What the clean runs showed of a program's names.
#[derive(Debug, Clone, Default)]
pub enum Precedent {
    /// Nothing, so all names count as fixed.
    #[default]
    Unknown,
    /// Those that are fixed.
    Names(Arc<Names>),
    /// For a stored finding with literal shapes: the tables, in the order of creation.
    Tables(Vec<String>),
}
