//! The form in which `test.json` stores a [`RunEnd`] and the sentences of the run's notes, and what is inferred if it lacks them.

use growler_checker::finding::{Note, NoteKind};
use growler_checker::verdict::Validity;
use serde::{Deserialize, Serialize};

use crate::verdict::{Coverage, Crash, Reason, RecoveryMiss, Results, RunEnd, Verdict};

/// How a run ended: everything that affects its verdict, other than the results of the checks.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schema", schemars(rename = "RunEnd"))]
#[serde(default)]
pub struct EndFile {
    /// What the run covered, and its requirements.
    pub coverage: Coverage,
    /// Recoveries that missed their deadline.
    pub not_recovered: Vec<RecoveryMiss>,
    /// Nodes that crashed.
    pub crashed: Vec<Crash>,
    /// Notes that do not affect the verdict.
    pub notes: Vec<String>,
    /// Features that the test needs and the system lacks, as sentences. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub usage: Vec<String>,
    /// Failures of the environment, as sentences.
    pub environment: Vec<String>,
    /// A sentence that says when the run was interrupted. Absent if it was not.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interrupted: Option<String>,
    /// Defects of growler outside the checks, as sentences.
    pub internal: Vec<String>,
    /// The steps after the load that failed, as pairs of a verdict and its explanation. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub told: Vec<(Verdict, String)>,
}

impl EndFile {
    #[must_use]
    pub fn new(end: RunEnd, notes: &[Note]) -> Self {
        let RunEnd { coverage, not_recovered, crashed, reasons } = end;
        let notes = notes.iter().map(Note::to_string).collect();
        let mut file = Self { coverage, not_recovered, crashed, notes, ..Self::default() };
        for Reason { verdict, text, is_after_load, .. } in reasons {
            match (verdict, is_after_load) {
                (Verdict::Internal, _) => file.internal.push(text),
                (Verdict::Usage, false) => file.usage.push(text),
                (Verdict::Environment, false) => file.environment.push(text),
                (Verdict::Interrupted, false) if file.interrupted.is_none() => file.interrupted = Some(text),
                _ => file.told.push((verdict, text)),
            }
        }
        file
    }

    /// The notes, for a file that has only their sentences. Two kinds are recognized by their wording.
    pub(crate) fn inferred_notes(&self) -> Vec<Note> {
        let note = |text: &String| match text.strip_prefix(NoteKind::NotTested.label()) {
            Some(rest) => Note::new(NoteKind::NotTested, rest),
            None if text == RunEnd::UNWATCHED => Note::new(NoteKind::NodesNotWatched, text),
            None => Note::remark(text),
        };
        self.notes.iter().map(note).collect()
    }
}

impl From<EndFile> for RunEnd {
    fn from(file: EndFile) -> Self {
        let EndFile { coverage, not_recovered, crashed, .. } = file;
        let mut reasons = Vec::from_iter(file.internal.into_iter().map(Reason::internal));
        reasons.extend(file.interrupted.map(|why| Reason::new(Verdict::Interrupted, why)));
        reasons.extend(file.usage.into_iter().map(Reason::usage));
        reasons.extend(file.environment.into_iter().map(Reason::environment));
        reasons.extend(file.told.into_iter().map(|(verdict, why)| Reason::after_load(verdict, why)));
        Self { coverage, not_recovered, crashed, reasons }
    }
}

impl Results {
    /// Reconstructs how the run ended, if its `test.json` has no `end`. It carries over the
    /// sensitivity, and with their reasons the verdicts that checking the history cannot reproduce: all but `pass`, `unknown`,
    /// and a violation that is not about recovery or crashes.
    pub(crate) fn inferred_end(&self) -> RunEnd {
        let befell = |name: &str| self.checks.get(name).is_some_and(|c| c.valid == Validity::Invalid);
        let stays = |verdict: &Verdict| match verdict {
            Verdict::Pass | Verdict::Unknown => false,
            Verdict::Violation => befell("recovery") || befell("crashes"),
            _ => true,
        };
        let before = [self.verdict].into_iter().chain(self.also.iter().copied()).filter(stays);
        let sentence = |verdict| {
            format!(
                "the verdict recorded at the end of the run was {verdict}: {}",
                self.reason_texts().join("; ")
            )
        };
        let verdicts = before.map(|verdict| Reason::after_load(verdict, sentence(verdict))).collect();
        let coverage = Coverage { sensitivity: self.sensitivity_details.clone(), ..Coverage::default() };
        RunEnd { coverage, reasons: verdicts, ..RunEnd::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_are_read_back_as_they_are_shown() {
        let reasons = vec![
            Reason::after_load(Verdict::Environment, "no report"),
            Reason::environment("no disk"),
            Reason::new(Verdict::Usage, "no streams"),
            Reason::new(Verdict::Interrupted, "Ctrl-C"),
            Reason::internal("a panic"),
        ];
        let end = RunEnd { reasons, ..RunEnd::default() };
        assert_eq!(RunEnd::from(EndFile::new(end.clone(), &[])).reasons, end.ordered_reasons());
    }
}
