//! `growler shrink`: reduces a failing run, and prints the smallest command.

use std::time::Instant;

use anyhow::anyhow;
use clap::Args;
use growler_results::files::schema::Versioned;
use growler_results::files::test_file::command_line;
use growler_results::verdict::Verdict;
use serde_json::{Value, json};

use crate::campaign::shrink::{
    Candidate, FailureRate, Limits, Original, Session, Shrunk, Source, Stop, Trials, shrink,
};
use crate::error::{Blame, CommandError};
use crate::terminal::{print_json, print_lines, say, warn};

const EXIT_CODES: &str = "Exit codes: 0 the printed command reproduced in fresh runs, 2 it was not confirmed, 3 the run \
     does not reproduce, 4 runs could not be carried out, 130 interrupted, 254 usage or no anomaly";

/// Options of `growler shrink`.
#[derive(Debug, Args)]
#[command(after_help = EXIT_CODES)]
pub(crate) struct ShrinkCommand {
    #[command(flatten)]
    limits: Limits,

    #[command(flatten)]
    source: Source,
}

impl ShrinkCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        let began = Instant::now();
        let (mut original, anomaly) = self.read()?;
        let mut has_fallback = original.narrow_to_workload(&anomaly)?;
        loop {
            if let Some(verdict) = self.search(original, &anomaly, began, has_fallback)? {
                return Ok(verdict);
            }
            say(&format!("{anomaly} did not show in its workload alone, so all workloads run"));
            (original, has_fallback) = (self.read()?.0, false);
        }
    }

    /// The run to shrink, and the anomaly to look for.
    fn read(&self) -> Result<(Original, String), CommandError> {
        let mut original = Original::read(&self.source)?;
        let Some(anomaly) = original.anomaly.clone() else {
            let why = "the run recorded no anomaly, or only allowed ones, so there is nothing to shrink";
            return Err(anyhow!("{why}; --anomaly NAME looks for one anyway")).usage();
        };
        if !original.has_plan {
            let why =
                "shrinking needs the run's own plan.json; make a run that has one with `growler replay`";
            return Err(anyhow!(why)).usage();
        }
        original.expect_nothing();
        Ok((original, anomaly))
    }

    /// Searches for what is left of the budget since `began`, and prints the result. If `original` does not reproduce and there
    /// is another to try (`has_fallback`), it prints nothing and returns `None`.
    fn search(
        &self,
        original: Original,
        anomaly: &str,
        began: Instant,
        has_fallback: bool,
    ) -> Result<Option<Verdict>, CommandError> {
        let findings = original.finding_times(anomaly);
        let session = Session::begin(original, &self.source.out, "shrink")?;
        let first = &session.original.candidate;
        // Print this even with `--quiet`, since the recorded options may be somebody else's.
        warn(&format!("shrinking: {}", command_line(&session.command(first)?)));
        say(&format!("looking for {anomaly}, from {}, for up to {:?}", first.describe(), self.limits.budget));

        let mut trials = Trials::new(&session, anomaly);
        let limits = Limits { budget: self.limits.budget.saturating_sub(began.elapsed()), ..self.limits };
        let shrunk = shrink(first, &findings, limits, &mut trials);
        if has_fallback && shrunk.best.is_none() && shrunk.stop == Stop::Finished && trials.failure.is_none()
        {
            session.discard();
            return Ok(None);
        }
        self.report(&session, &shrunk, &mut trials, anomaly, began).map(Some)
    }

    fn report(
        &self,
        session: &Session,
        shrunk: &Shrunk,
        trials: &mut Trials<'_>,
        anomaly: &str,
        began: Instant,
    ) -> Result<Verdict, CommandError> {
        let first = &session.original.candidate;
        let example = trials.example();
        if let Some(Err(error)) =
            example.as_ref().map(|run| FailureRate::new(anomaly, shrunk.fresh).write(run.as_ref()))
        {
            warn(&format!("warning: {error:#}"));
        }
        let (verdict, outcome) = conclusion(shrunk, trials, anomaly);
        let command = shrunk.best.as_ref().map(|best| session.command(best)).transpose()?;
        if command.is_none() {
            session.discard();
        }
        if self.source.json {
            let plan = shrunk.best.as_ref().filter(|best| best.has_faults()).map(|_| session.plan());
            let summary = json!({
                "anomaly": anomaly, "outcome": outcome, "stop": shrunk.stop,
                "original": size(first), "smallest": shrunk.best.as_ref().map(size),
                "command": command, "plan": plan.map(|path| path.display().to_string()), "run": example,
                "fresh": shrunk.fresh, "interval": shrunk.fresh.interval(),
                "runs": trials.runs, "errors": trials.errors, "seconds": began.elapsed().as_secs(),
            });
            print_json(&Versioned::new(summary)).internal()?;
            return Ok(verdict);
        }
        let mut lines = vec![outcome];
        if let Some((best, command)) = shrunk.best.as_ref().zip(command) {
            lines.extend([format!("from: {}", first.describe()), format!("to:   {}", best.describe())]);
            if shrunk.stop == Stop::Budget {
                lines.push(
                    "note: the budget ended the search; shrink the failing run below to continue".to_owned(),
                );
            }
            if trials.errors > 0 {
                let (errors, runs) = (trials.errors, trials.runs);
                lines.push(format!(
                    "note: {errors} of all {runs} runs ended without a result, and count as misses"
                ));
            }
            lines.extend(example.map(|run| format!("failing run: {run}")));
            lines.push(command_line(&command));
        }
        print_lines(lines);
        Ok(verdict)
    }
}

fn size(candidate: &Candidate) -> Value {
    let Candidate { scenarios, time, clients, keys, .. } = candidate;
    json!({
        "faults": candidate.fault_count(), "scenarios": scenarios.len(),
        "seconds": time.as_secs_f64(), "clients": clients, "keys": keys,
    })
}

/// The verdict that gives the exit code, and a sentence that explains it. It is a pass if the smallest command reproduced
/// `anomaly` in a fresh run (one made after the search), and the search neither failed nor was interrupted.
fn conclusion(shrunk: &Shrunk, trials: &Trials<'_>, anomaly: &str) -> (Verdict, String) {
    let (reproduced, fresh, runs) = (shrunk.fresh.reproduced, shrunk.fresh.runs, trials.runs);
    let [low, high] = shrunk.fresh.interval().map(|rate| rate * 100.0);
    let rate = match (&shrunk.best, fresh) {
        (None, _) => format!("{anomaly} was not reproduced (runs: {runs})"),
        (Some(_), 0) => {
            format!("{anomaly} reproduced during the search, but no fresh run measured how often")
        }
        (Some(_), _) => format!(
            "{anomaly} reproduced in {reproduced} of {fresh} fresh runs (95 % interval: {low:.0} to {high:.0} %)"
        ),
    };
    if let Some(failure) = &trials.failure {
        return (failure.verdict(), format!("{}; {rate}", failure.describe()));
    }
    match (shrunk.stop, &shrunk.best, &trials.last_error) {
        (Stop::Interrupted, ..) => (Verdict::Interrupted, format!("interrupted: {rate}")),
        (_, Some(_), _) if reproduced > 0 => (Verdict::Pass, rate),
        (_, Some(_), _) => (Verdict::Unknown, format!("{rate}; raise --tries or --budget")),
        (_, None, Some(why)) => (
            Verdict::Environment,
            format!("{rate}; {} ended without a result, the last as {why}", trials.errors),
        ),
        (Stop::Budget, None, None) => {
            (Verdict::Unknown, format!("{rate}, and the budget allows no more; raise --budget"))
        }
        (Stop::Finished, None, None) => {
            (Verdict::Vacuous, format!("{rate}; it is fixed, or rare enough to need more --tries"))
        }
    }
}
