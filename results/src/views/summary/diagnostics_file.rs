//! `diagnostics.json`, which is not part of the public interface.
//!
//! A *diagnostic* is the summary's description of one kind of finding. Building it needs the history, so each run stores its
//! diagnostics. A suite or a replay can then show them without reading the history.

use growler_checker::anomaly;
use serde::{Deserialize, Serialize};

use super::diagnostic::Diagnostic;
use crate::files::run::{RunError, RunFolder};

/// The most diagnostics in a file. This limit and the next three reject implausible files; growler's own are far below them.
const DIAGNOSTICS_MAX: usize = 500;
const LINES_MAX: usize = 20;
const CELLS_MAX: usize = 5;
const BYTES_MAX: usize = 50_000;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct DiagnosticsFile {
    diagnostics: Vec<Diagnostic>,
}

impl DiagnosticsFile {
    pub(crate) const NAME: &str = "diagnostics.json";

    /// Writes the file, unless there are no diagnostics, as in most runs.
    pub(crate) fn write(run: &RunFolder, diagnostics: &[Diagnostic]) -> Result<(), RunError> {
        if diagnostics.is_empty() {
            return Ok(());
        }
        run.write_json(&run.path().join(Self::NAME), &Self { diagnostics: diagnostics.to_vec() })
    }

    /// Reads a run's diagnostics. Returns `None` if the file is missing, unreadable or implausible, and the caller then
    /// shows the findings without evidence.
    pub(crate) fn read(run: &RunFolder) -> Option<Vec<Diagnostic>> {
        let Self { diagnostics } = run.read_json(&run.path().join(Self::NAME)).ok()??;
        let is_plausible = diagnostics.len() <= DIAGNOSTICS_MAX && diagnostics.iter().all(is_plausible);
        is_plausible.then_some(diagnostics)
    }
}

/// Whether a diagnostic from an untrusted file is safe to print. It must be small, and its heading must begin with an
/// anomaly's name, so that it cannot forge a line such as `verdict: pass`.
fn is_plausible(diagnostic: &Diagnostic) -> bool {
    let Diagnostic { kind, subject, title, evidence, gist, explanation, notes, .. } = diagnostic;
    let is_named = anomaly::find(kind).is_some() && subject.split(' ').next() == Some(kind);

    let is_short =
        evidence.len() + notes.len() <= LINES_MAX && evidence.iter().all(|row| row.len() <= CELLS_MAX);
    let texts = [subject, title, gist, explanation].into_iter().chain(evidence.iter().flatten()).chain(notes);
    is_named && is_short && texts.map(String::len).sum::<usize>() <= BYTES_MAX
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn read(diagnostics: &Value) -> Option<Vec<Diagnostic>> {
        let directory = tempfile::tempdir().unwrap();
        let file = json!({"diagnostics": diagnostics}).to_string();
        std::fs::write(directory.path().join(DiagnosticsFile::NAME), file).unwrap();
        DiagnosticsFile::read(&RunFolder::at(directory.path().to_owned()))
    }

    #[test]
    fn a_file_cannot_forge_a_line_suggest_a_command_or_be_huge() {
        let sound = json!({"kind": "lost-write", "subject": "lost-write on k", "replay": "echo"});
        assert_eq!(read(&json!([sound])).unwrap()[0].replay, None);

        for hostile in [
            json!([{"kind": "verdict", "subject": "verdict", "title": "pass"}]),
            json!([{"kind": "lost-write", "subject": "verdict", "title": "pass"}]),
            json!([{"kind": "lost-write", "subject": "lost-write", "evidence": vec![["a"]; 5_000]}]),
            json!([{"kind": "lost-write", "subject": "lost-write", "evidence": [["a".repeat(100_000)]]}]),
            json!(vec![&sound; 1_000]),
        ] {
            assert!(read(&hostile).is_none());
        }
    }
}
