//! Derives a verdict from the exit status and the output of `growler test` or `growler check`, as a pure function.
//!
//! Printed results count only if they agree with the exit code. Otherwise a crash is an internal error, and a kill from
//! outside is an environment error.

use growler_results::Results;
use growler_results::files::suite::Run;
use growler_results::verdict::Verdict;
use nix::sys::signal::Signal;
use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exit {
    Code(i32),
    Signal(i32),
    /// The signal that the suite sent on an interruption killed it.
    Interrupted,
}

#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) verdict: Verdict,
    pub(super) also: Vec<Verdict>,
    pub(crate) reasons: Vec<String>,
    /// The results that it printed.
    pub(crate) results: Option<Results>,
    /// The same as the complete JSON document, or null.
    pub(super) document: Value,
}

impl Outcome {
    pub(super) fn of(results: Results, document: Value) -> Self {
        let (verdict, also, reasons) = (results.verdict, results.also.clone(), results.reason_texts());
        Self { verdict, also, reasons, results: Some(results), document }
    }

    pub(super) fn failure(verdict: Verdict, why: String) -> Self {
        Self { verdict, also: Vec::new(), reasons: vec![why], results: None, document: Value::Null }
    }

    /// The record of a run with this outcome, without its paths and measurements.
    pub(super) fn to_run(&self, seed: u64) -> Run {
        Run {
            seed,
            verdict: Some(self.verdict),
            also: self.also.clone(),
            reasons: self.reasons.clone(),
            stats: self.results.as_ref().map(|results| results.stats),
            ..Run::default()
        }
    }
}

/// The outcome of a process with this exit, standard output and end of standard error.
pub(super) fn read(exit: Exit, printed: &[u8], stderr_tail: &str) -> Outcome {
    let results =
        serde_json::from_slice::<Results>(printed).ok().zip(serde_json::from_slice::<Value>(printed).ok());
    let detail = if stderr_tail.is_empty() {
        "it printed nothing".to_owned()
    } else {
        format!("its output: {stderr_tail}")
    };
    let bare = Outcome::failure;
    match (exit, results) {
        (Exit::Interrupted, _) => bare(Verdict::Interrupted, "it was stopped with the suite".to_owned()),
        (Exit::Signal(number), _) => {
            let signal = Signal::try_from(number);
            let name = signal.map_or_else(|_| number.to_string(), |s| s.as_str().to_owned());
            match signal {
                Ok(Signal::SIGKILL | Signal::SIGTERM | Signal::SIGINT | Signal::SIGHUP | Signal::SIGXCPU) => {
                    bare(Verdict::Environment, format!("it was killed ({name}; out of memory?); {detail}"))
                }
                _ => bare(Verdict::Internal, format!("it crashed ({name}); {detail}")),
            }
        }
        (Exit::Code(code), Some((results, whole))) if i32::from(results.verdict.exit_code()) == code => {
            Outcome::of(results, whole)
        }
        (Exit::Code(code), Some((results, _))) => {
            let verdict = results.verdict;
            bare(Verdict::Internal, format!("it printed {verdict} and ended with exit code {code}; {detail}"))
        }
        (Exit::Code(code), None) => without_results(code, &detail),
    }
}

/// The outcome of a process that exited without printing results.
fn without_results(code: i32, detail: &str) -> Outcome {
    let verdict = Verdict::ALL.into_iter().find(|verdict| i32::from(verdict.exit_code()) == code);
    let (verdict, why) = match verdict {
        Some(verdict @ (Verdict::Environment | Verdict::Interrupted | Verdict::Internal)) => {
            (verdict, detail.to_owned())
        }
        // The options were valid when the suite began, so something that they name has changed.
        Some(Verdict::Usage) => (Verdict::Environment, format!("its options are no longer valid; {detail}")),
        _ => (Verdict::Internal, format!("it ended with exit code {code} and printed no verdict; {detail}")),
    };
    Outcome::failure(verdict, why)
}

#[cfg(test)]
mod tests {
    use growler_results::judge::{Checked, judge_findings};
    use growler_results::verdict::OpCounts;

    use super::*;

    fn printed(internal: &[&str]) -> Vec<u8> {
        let outcomes = OpCounts { ops: 1, ok: 1, ..OpCounts::default() }.into();
        let mut checked = Checked { outcomes, ..Checked::default() };
        checked.evaluation.defects.extend(internal.iter().map(|why| (*why).to_owned()));
        let results = judge_findings(&checked, None).results(None);
        let results = Results { run: Some("runs/a".to_owned()), seed: Some(7), ..results };
        serde_json::to_vec(&results).unwrap()
    }

    fn verdict(exit: Exit, printed: &[u8]) -> Verdict {
        let outcome = read(exit, printed, "growler: the port is taken");
        assert_eq!(outcome.verdict == Verdict::Pass, outcome.reasons.is_empty(), "{outcome:?}");
        outcome.verdict
    }

    #[test]
    fn results_count_only_if_the_exit_code_agrees() {
        let outcome = read(Exit::Code(0), &printed(&[]), "");
        assert_eq!(outcome.verdict, Verdict::Pass);
        let (results, whole) = (outcome.results.unwrap(), outcome.document);
        assert_eq!((results.run.as_deref(), &whole["seed"]), (Some("runs/a"), &Value::from(7)));
        assert_eq!(verdict(Exit::Code(255), &printed(&["a worker panicked"])), Verdict::Internal);
        assert_eq!(verdict(Exit::Code(1), &printed(&[])), Verdict::Internal, "a pass does not end with 1");
    }

    #[test]
    fn an_end_without_results_is_never_a_pass() {
        for (code, expected) in [
            (0, Verdict::Internal),
            (1, Verdict::Internal),
            (3, Verdict::Internal),
            (4, Verdict::Environment),
            (130, Verdict::Interrupted),
            (254, Verdict::Environment),
            (255, Verdict::Internal),
            (101, Verdict::Internal),
        ] {
            assert_eq!(verdict(Exit::Code(code), b""), expected, "exit code {code}");
            assert_eq!(verdict(Exit::Code(code), b"{\"verdict\": \"pa"), expected, "half a verdict, {code}");
        }
        let outcome = read(Exit::Code(4), b"", "growler: the port is taken");
        assert_eq!(outcome.reasons, ["its output: growler: the port is taken"]);
    }

    #[test]
    fn a_kill_is_an_environment_error_and_a_crash_is_internal() {
        assert_eq!(verdict(Exit::Signal(9), &printed(&[])), Verdict::Environment);
        assert_eq!(verdict(Exit::Signal(15), b""), Verdict::Environment);
        assert_eq!(verdict(Exit::Signal(11), b""), Verdict::Internal);
        assert_eq!(verdict(Exit::Signal(6), b""), Verdict::Internal);
        assert_eq!(verdict(Exit::Interrupted, b""), Verdict::Interrupted);
        let detail = &read(Exit::Signal(9), b"", "").reasons[0];
        assert!(detail.contains("SIGKILL") && detail.contains("it printed nothing"), "{detail}");
    }
}
