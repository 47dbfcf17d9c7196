//! Notes: things that users should know about a result, but that are not violations.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Information that accompanies a verdict and is not a violation. Programs should match on `kind`, not on `text`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Note {
    /// The kind of note.
    pub kind: NoteKind,
    /// The note's text, without the prefix that its kind adds in reports, such as `not tested: `.
    pub text: String,
}

/// What a note is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum NoteKind {
    /// A kind of defect that a check could not have detected, although it passed.
    BlindSpot,
    /// Something that the run did not test.
    NotTested,
    /// Violations that no verifier confirmed.
    NotConfirmed,
    /// Growler could not see every crash, for example because it started no node.
    NodesNotWatched,
    /// Tables or items that the run could not remove.
    LeftBehind,
    /// The workload `api` ran only some cases of its sweep.
    PartialSweep,
    /// Some of the races that the workload tries to provoke did not occur.
    MissingRaces,
    /// A fault or a state that the run did not reach.
    NotReached,
    /// A detail of how the run worked. It needs no action, and does not limit the verdict.
    Detail,
    /// Anything else.
    #[serde(other)]
    Remark,
}

impl NoteKind {
    /// The prefix that a note of this kind is displayed with, such as `not tested: `. Empty for some kinds.
    #[must_use]
    pub const fn label(self) -> &'static str {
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

    /// A note of the kind `Remark`, which is displayed without a prefix.
    pub fn remark(text: impl Into<String>) -> Self {
        Self::new(NoteKind::Remark, text)
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.kind.label(), self.text)
    }
}
