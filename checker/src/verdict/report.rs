//! The result of a check as data, without explanations in prose.

use std::collections::BTreeMap;

use serde_json::Value;

use super::naming_share::CUT_SHORT;
use super::{Facets, Reach, UnlistedOrigins, Validity};
use crate::finding::class::{LAG_OR_LOSS, is_lag, unproven_loss};
use crate::finding::{Finding, Narrator, Note};
use crate::history::History;

/// The result of one check, as data.
#[derive(Debug, Clone, PartialEq)]
pub struct Report {
    /// Whether the history is valid.
    pub valid: Validity,
    /// The findings, in a deterministic order. Each may assume that the observations which earlier findings on its key
    /// excluded are left out of the history.
    pub findings: Vec<Finding>,
    /// Findings beyond the limit of the list. They are diagnosed and counted, and one is listed only if no listed
    /// finding has its `FindingClass`, for example because its diagnosis gave it a new name.
    pub unlisted: Vec<Finding>,
    /// When the findings that are not listed arose.
    pub unlisted_origins: UnlistedOrigins,
    /// By name, the number of findings that were counted but not diagnosed, while all diagnosed ones of that name got a
    /// more specific name. Their causes are unknown.
    pub undiagnosed: BTreeMap<String, u64>,
    /// What could not be decided, and why.
    pub unknown: Vec<String>,
    /// Notes for the user. They are not violations.
    pub notes: Vec<Note>,
    /// Why the check could not have failed on this history.
    pub unchecked: Option<String>,
    /// Counts. If only some findings of a name are listed, the number of all is here under that name.
    pub stats: BTreeMap<String, Value>,
    /// Whether each kind of observation is valid by itself.
    pub facets: Option<Facets>,
    /// How far each invalid object can be linearized.
    pub reach: Vec<Reach>,
    /// The check's own count of the operations that it used. Only the check of a custom model knows what they mean.
    pub usage: Option<Usage>,
}

/// How many operations a check used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// The operations whose responses could have failed the check.
    pub examined: u64,
    /// The operations that only serve to explain the responses of others.
    pub context: u64,
}

impl Report {
    /// Whether the check stopped naming findings because one already fails the run.
    #[must_use]
    pub fn is_cut_short(&self) -> bool {
        self.unknown.iter().any(|reason| reason.contains(CUT_SHORT))
    }

    /// A valid report without findings or stats.
    #[must_use]
    pub fn valid() -> Self {
        Self {
            valid: Validity::Valid,
            findings: Vec::new(),
            unlisted: Vec::new(),
            unlisted_origins: UnlistedOrigins::default(),
            undiagnosed: BTreeMap::new(),
            unknown: Vec::new(),
            notes: Vec::new(),
            unchecked: None,
            stats: BTreeMap::new(),
            facets: None,
            reach: Vec::new(),
            usage: None,
        }
    }

    /// The report of a check that could not decide anything: its validity is unknown, for the reason `why`.
    #[must_use]
    pub fn undecided(why: impl Into<String>) -> Self {
        Self { valid: Validity::Unknown, unknown: vec![why.into()], ..Self::valid() }
    }

    /// What could not be decided, as users see it: `unknown`, and that a stale read may instead be a lost write, which its
    /// name does not show.
    pub fn why_undecided(&self) -> impl Iterator<Item = &str> {
        let may_be_loss =
            self.findings.iter().any(|finding| is_lag(finding) && unproven_loss(finding).is_some());
        // A report that was read from a file already says so.
        let is_said = self.unknown.iter().any(|why| why == LAG_OR_LOSS);
        self.unknown.iter().map(String::as_str).chain((may_be_loss && !is_said).then_some(LAG_OR_LOSS))
    }

    /// Fills in the prose explanation of each listed finding, from the operations of `history`. Call this last and only once.
    pub fn explain(&mut self, history: &History<'_>) {
        if !self.findings.is_empty() {
            let text = Narrator::new(history.operations());
            self.findings.iter_mut().for_each(|finding| finding.explain(&text));
        }
    }
}
