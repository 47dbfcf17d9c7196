//! Notes: things that users should know about a result, but that are not violations.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A remark beside a verdict. Code decides by its kind, never by its text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Note {
    /// What it is about.
    pub kind: NoteKind,
    /// The remark, without the label of its kind.
    pub text: String,
}

/// What a note is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum NoteKind {
    /// Something that a valid check could not see.
    BlindSpot,
    /// Something that the run left out.
    NotTested,
    /// Violations that no verifier confirmed.
    NotConfirmed,
    /// Growler could not see every crash, for example because it started no node.
    NodesNotWatched,
    /// Tables or items that the run could not remove.
    LeftBehind,
    /// The workload `api` ran only some cases of its sweep.
    PartialSweep,
    /// Some of the races that the workload provokes did not take place.
    MissingRaces,
    /// A fault or a state that the run did not reach.
    NotReached,
    /// How the run worked, which changes neither what to do nor what to trust.
    Detail,
    /// Anything else.
    #[serde(other)]
    Remark,
}

impl NoteKind {
    /// How a note of this kind begins.
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::BlindSpot => "blind spot: ",
            Self::NotTested | Self::PartialSweep | Self::MissingRaces => "not tested: ",
            Self::NotConfirmed => "not confirmed: ",
            Self::NodesNotWatched | Self::LeftBehind | Self::NotReached | Self::Detail | Self::Remark => "",
        }
    }
}

impl Note {
    /// A note of this kind.
    pub fn new(kind: NoteKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into() }
    }

    /// A note of no special kind.
    pub fn remark(text: impl Into<String>) -> Self {
        Self::new(NoteKind::Remark, text)
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.kind.label(), self.text)
    }
}
