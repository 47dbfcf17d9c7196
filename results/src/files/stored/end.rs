//! Infers how a run ended, and the kinds of its notes, if its `test.json` lacks them.

use growler_checker::finding::{Note, NoteKind};
use growler_checker::verdict::{NOT_TESTED, Validity};

use crate::verdict::{Coverage, Results, RunEnd, Verdict};

impl RunEnd {
    /// The run's notes, if `test.json` has only their text. Those on what was not tested and on
    /// unmonitored nodes are recognized by their wording, and all others become remarks.
    pub(crate) fn inferred_notes(&self) -> impl Iterator<Item = Note> {
        self.notes.iter().map(|text| match text.strip_prefix(NOT_TESTED) {
            Some(rest) => Note::new(NoteKind::NotTested, rest),
            None if text == Self::UNWATCHED => Note::new(NoteKind::NodesNotWatched, text),
            None => Note::remark(text),
        })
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
        let verdicts = before.map(|verdict| (verdict, sentence(verdict))).collect();
        let coverage = Coverage { sensitivity: self.sensitivity_details.clone(), ..Coverage::default() };
        RunEnd { coverage, told: verdicts, ..RunEnd::default() }
    }
}
