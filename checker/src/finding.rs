//! What a check finds, as data.
//!
//! A [`Finding`] has a name, a proof (the operations that show the violation) and [`Facts`]: the rule that was broken,
//! the operations concerned, and the values that were expected and observed. Its *sentence*, the explanation for users,
//! is derived from these after the finding is verified and diagnosed. No code parses that sentence. [`Anomaly`] is the
//! part that the verifiers take.
//!
//! To add a rule, or change a sentence, start at `checker/src/finding/facts/`.
//!
//! To name a cause, start at `checker/src/finding/cause.rs`; its evidence comes from `classify/missed_write.rs`,
//! `causes/missed_writes.rs` and `modelled/lag.rs`. Whether a missed write is lost or late is decided in `absence.rs`.
//!
//! A read that misses a write may come from a lagging replica, or the write may be gone. The name is chosen from the later
//! operations on the key, and never changes which histories are valid. A finding describes one incident, and counts the
//! wrong responses that it explains.

pub(crate) mod absence;
pub mod action;
pub mod api_parts;
pub(crate) mod cause;
pub mod citations;
pub mod class;
pub mod details;
pub mod excerpt;
pub mod facts;
mod narrator;
mod note;
mod op;
mod origin;
pub mod phrase;
pub mod register_parts;
mod rule_fields;
pub mod wording;

pub use facts::Facts;
pub(crate) use narrator::Narrator;
pub use note::{Note, NoteKind};
pub use op::Op;
pub use origin::Origin;
use serde::{Deserialize, Serialize};

use crate::anomaly::Anomaly;
#[doc(inline)]
pub use crate::anomaly::descriptor::Severity;
use crate::history::Key;
use absence::Absence;
use details::Details;
use op::Cites;

/// A violation with its proof and diagnosis. One finding covers all wrong responses that have the same cause.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Finding {
    /// The name of the check that found the violation.
    pub check: String,
    /// The anomaly's name, proof and explanation.
    #[serde(flatten)]
    pub anomaly: Anomaly,
    /// The rule that was broken, with the operations and values concerned.
    #[serde(default, deserialize_with = "facts::or_unstated")]
    pub facts: Facts,
    /// What the API calls reveal about the cause: the evidence for `type`, or for a name in `also_fits`. Absent if there is none.
    #[serde(default, deserialize_with = "facts::or_unstated", skip_serializing_if = "Facts::is_unstated")]
    pub diagnosis: Facts,
    /// Data for the report's diagrams: the wrong response, the writes that could explain it, and the expected result. Absent if
    /// there is none.
    #[serde(default, deserialize_with = "Details::or_empty", skip_serializing_if = "Details::is_empty")]
    #[cfg_attr(feature = "schema", schemars(with = "serde_json::Map<String, serde_json::Value>"))]
    pub details: Box<Details>,
    /// What its check knows about the write that the reads miss. The evaluation takes it, and derives the names from it.
    #[serde(skip)]
    pub(crate) absence: Option<Absence>,
    /// The number of wrong responses that this cause explains.
    pub count: u64,
    /// If it is a sample: the number of findings that directly followed it under its first name, and were only counted.
    #[serde(skip)]
    pub(crate) stands_for: u64,
    /// Later findings like this one that have no proof, but an origin of their own. They get its final name, and then move to the report.
    #[serde(skip)]
    pub(crate) recurrences: Vec<Origin>,
    /// The names of other anomalies that would explain the same responses. `--allow` and `--expect` do not match them. Absent if
    /// there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_fits: Vec<String>,
    /// More general anomaly names that also apply, the most specific first. `--allow` and `--expect` match them. Absent if there
    /// are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub general_names: Vec<String>,
    /// True if a limit ended the search for the cause, and otherwise absent. `type` is then a general name, and a more specific
    /// one may apply.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undiagnosed: bool,
    /// True if the finding quotes only parts of a long or deep value, and otherwise absent. Such a value is replaced with
    /// `{"excerpt": TEXT, "bytes": LENGTH}`, and the history has all of it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub abridged: bool,
    /// The operation at fault, such as the write that was lost. Absent if none was identified. Findings with the same name, key
    /// and cause are merged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Op>,
    /// How long the test waited for the replicas before its final reads, since the last write or heal. Absent unless the proof
    /// has reads that are marked as final.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waited_ns: Option<u64>,
    /// The API calls that the operations of the proof made. Absent if they are unknown, or if the diagnosis already names them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub api_calls: Vec<String>,
    /// The result of checking the proof with an independent verifier.
    #[serde(default)]
    pub verification: Verification,
    /// How the finding compares with the baseline. Absent if no baseline applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline: Option<BaselineStatus>,
    /// In `results.json` of a run with several workloads, the one whose history has the operations. Otherwise absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<String>,
}

/// How a finding compares with a baseline. Only a new one fails the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum BaselineStatus {
    /// The finding is a regression from the baseline.
    New,
    /// The finding is new, and `--baseline-update` accepts it.
    Accepted,
    /// The finding cannot be compared: its cases are random, or the baseline has no result for them.
    Unrecorded,
    /// The baseline already records the finding.
    Known,
}

impl BaselineStatus {
    /// Its name in files and reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Accepted => "accepted",
            Self::Unrecorded => "unrecorded",
            Self::Known => "known",
        }
    }
}

/// The result of verifying a finding's proof.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum Verification {
    /// No verifier checked the proof. The finding still counts as a violation.
    #[default]
    NotRun,
    /// The verifier confirmed the proof.
    Confirmed,
    /// The verifier could not decide. The finding still counts as a violation.
    Undecided {
        /// Why the verifier could not decide.
        reason: String,
    },
    /// The verifier rejected the proof. This is a bug in growler, and does not count as a violation.
    Refuted,
}

impl Finding {
    /// A finding of the anomaly `name` on `key`. Its proof is the operations with the indexes `ops`, sorted and deduplicated.
    pub(crate) fn new(name: &str, key: Option<&Key>, ops: Vec<u64>, facts: impl Into<Facts>) -> Self {
        Self::of(Anomaly { key: key.cloned(), ..Anomaly::claim(name, &sorted(ops)) }, facts)
    }

    /// An unverified finding with the name and proof of `anomaly`, a count of 1, and no check's name yet. The anomaly's
    /// explanation is replaced later, unless `facts` is `Facts::Unstated`.
    pub fn of(anomaly: Anomaly, facts: impl Into<Facts>) -> Self {
        Self {
            check: String::new(),
            anomaly,
            facts: facts.into(),
            diagnosis: Facts::Unstated,
            details: Box::default(),
            absence: None,
            count: 1,
            stands_for: 0,
            recurrences: Vec::new(),
            also_fits: Vec::new(),
            general_names: Vec::new(),
            undiagnosed: false,
            abridged: false,
            cause: None,
            waited_ns: None,
            api_calls: Vec::new(),
            verification: Verification::NotRun,
            baseline: None,
            workload: None,
        }
    }

    /// Adds operations, by index, to the anomaly's context, which helps a reader but proves nothing. Skips those in the proof.
    pub(crate) fn with_context(mut self, context: impl IntoIterator<Item = u64>) -> Self {
        let Anomaly { ops, context: known, .. } = &mut self.anomaly;
        *known = sorted(known.drain(..).chain(context).filter(|index| !ops.contains(index)).collect());
        self
    }

    /// Sets `cause` to the operation at fault, given by its index.
    pub(crate) fn caused_by(self, index: u64) -> Self {
        Self { cause: Some(Op::Index(index)), ..self }
    }

    /// Names the finding after the first of `causes` that is no worse than a stale read, or else after the first of
    /// all. The others go into `also_fits`. If `causes` is empty, nothing changes.
    ///
    /// The caller passes the causes that explain both the proof and all later operations on the finding's keys.
    pub(crate) fn named_after_mildest(mut self, causes: &[&str]) -> Self {
        let Some(name) = causes.iter().min_by_key(|name| Severity::of(name) > Severity::Stale) else {
            return self;
        };
        (*name).clone_into(&mut self.anomaly.kind);
        self.also_fits.clear();
        for other in causes.iter().filter(|other| *other != name) {
            if !self.also_fits.iter().any(|listed| listed == other) {
                self.also_fits.push((*other).to_owned());
            }
        }
        self
    }

    /// Gives the finding a more specific name. The old name is still true, so it moves to `general_names`, where
    /// `--allow` and `--expect` still match it.
    pub(crate) fn specialise(&mut self, name: &str) {
        let general = std::mem::replace(&mut self.anomaly.kind, name.to_owned());
        self.also_fits.retain(|other| other != name);
        if general != name {
            self.general_names.insert(0, general);
        }
    }

    /// Merges another finding of the same cause into this one: adds its count, combines what both know about a missed write,
    /// and takes over the observations that it excluded from later proofs (`dropped`).
    pub(crate) fn absorb(&mut self, other: Self) {
        self.count += other.count;
        self.absence = Absence::merged(self.absence, other.absence);
        self.anomaly.dropped.extend(other.anomaly.dropped);
        self.recurrences.extend(other.recurrences);
    }

    /// Its name in `growler list anomalies`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.anomaly.kind
    }

    /// The names by which `--allow` and `--expect` match the finding: its own, and then `general_names`. The parents of those
    /// anomalies are not included.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.name()).chain(self.general_names.iter().map(String::as_str))
    }

    /// Whether the finding was compared with a baseline and has any status but `New`, so that it does not fail the run.
    #[must_use]
    pub fn passes_baseline(&self) -> bool {
        self.baseline.is_some_and(|status| status != BaselineStatus::New)
    }

    /// Calls `visit` with each operation that its facts, diagnosis, suspects and `cause` cite.
    pub(crate) fn each_cited(&mut self, visit: &mut dyn FnMut(&mut Op)) {
        self.facts.each::<Op>(&mut *visit);
        self.diagnosis.each::<Op>(&mut *visit);
        self.details.suspects.iter_mut().for_each(|suspect| visit(&mut suspect.op));
        self.cause.each::<Op>(visit);
    }

    /// Writes the explanations of the finding and of its cycle's edges, from its diagnosis or else its facts. Call this last and
    /// only once, because it appends remarks on limits, verification and API calls.
    pub(crate) fn explain(&mut self, text: &Narrator<'_, '_>) {
        // The facts come first, because the sentence of a diagnosis may include theirs.
        for facts in [&self.facts, &self.diagnosis] {
            if let Some(sentence) = facts.explain(text, &self.anomaly) {
                self.anomaly.explanation = sentence;
            }
        }
        if let Facts::Isolation(facts) = &self.facts {
            facts.explain_dependencies(text, &mut self.anomaly.dependencies);
        }
        let difference = self.hidden_difference();
        let sentence = &mut self.anomaly.explanation;
        sentence.extend(difference);
        if !self.anomaly.irreducible && !self.facts.is_unstated() {
            sentence.push_str(NOT_MINIMAL);
        }
        if self.undiagnosed {
            sentence.push_str(" A limit ended the search for the cause.");
        }
        if let Verification::Undecided { reason } = &self.verification {
            sentence.push_str(&format!(" This is not confirmed: {reason}."));
        }
        if !self.api_calls.is_empty() {
            sentence.push_str(&format!(" API calls: {}.", self.api_calls.join(", ")));
        }
    }
}

const NOT_MINIMAL: &str = " The budget ran out before each of these operations was shown to be necessary.";

fn sorted(mut indexes: Vec<u64>) -> Vec<u64> {
    indexes.sort_unstable();
    indexes.dedup();
    indexes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::anomaly::{DOUBLE_APPLY, LOST_WRITE, NONLINEARIZABLE, STALE_READ};

    fn named(causes: &[&str]) -> (String, Vec<String>) {
        let finding =
            Finding::new(NONLINEARIZABLE, None, vec![], Facts::Unstated).named_after_mildest(causes);
        (finding.anomaly.kind, finding.also_fits)
    }

    #[test]
    fn the_mildest_cause_is_the_name_and_the_first_wins_a_tie() {
        assert_eq!(
            named(&[LOST_WRITE, STALE_READ, LOST_WRITE]),
            (STALE_READ.into(), vec![LOST_WRITE.into()])
        );
        assert_eq!(named(&[LOST_WRITE, DOUBLE_APPLY]), (LOST_WRITE.into(), vec![DOUBLE_APPLY.into()]));
        assert_eq!(named(&[]), (NONLINEARIZABLE.into(), vec![]));
    }
}
