//! One `growler test` as a child process, for commands other than `suite`.

use std::path::Path;

use growler_results::Results;
use growler_results::verdict::Verdict;

use super::child::{self, OnInterrupt};
use super::outcome;
use crate::interrupt::Interrupt;

/// How a test ended.
#[derive(Debug)]
pub(crate) struct TestOutcome {
    pub(crate) verdict: Verdict,
    /// Why it did not pass.
    pub(crate) reasons: Vec<String>,
    /// None if it printed none.
    pub(crate) results: Option<Results>,
    /// The warnings in its log.
    pub(crate) warnings: Vec<String>,
}

/// Runs growler with these arguments, which begin with `test`. Call it on the main thread: the child dies with its thread.
pub(crate) async fn test(
    mut arguments: Vec<String>,
    out: &Path,
    log: &Path,
    interrupt: &Interrupt,
) -> TestOutcome {
    arguments.extend([format!("--out={}", out.display()), "--json".to_owned()]);
    let (verdict, reasons, results) = match child::run(&arguments, log, interrupt, OnInterrupt::Forward).await
    {
        Ok(ended) => {
            let outcome = outcome::read(ended.exit, &ended.output, &ended.stderr_tail);
            (outcome.verdict, outcome.reasons, outcome.results.map(|(results, _)| results))
        }
        Err(e) => (Verdict::Environment, vec![format!("{e:#}")], None),
    };
    TestOutcome { verdict, reasons, results, warnings: child::warnings(log) }
}
