//! `growler replay`: repeats a recorded run, once or many times.
//!
//! The exit code is that of the most severe verdict. Fault scenarios are repeated step by step, not by time, so on nodes that
//! growler runs, a replay may be shorter or longer than its original.

use anyhow::anyhow;
use clap::{Args, value_parser};
use growler_results::files::app::AppFile;
use growler_results::files::schema::Versioned;
use growler_results::files::test_file::command_line;
use growler_results::text::secrets::redacted_command;
use growler_results::verdict::Verdict;
use growler_results::views::app::AppFolder;
use growler_results::views::summary::data::Summary;
use serde::Serialize;
use serde_json::json;

use crate::campaign::app::Replay;
use crate::campaign::shrink::{Original, Session, Source, shows};
use crate::error::{Blame, CommandError};
use crate::terminal::{layout, print, print_json, print_lines, print_verdict, say, warn};

const EXAMPLES: &str = "Examples:
  growler replay runs/latest
  growler replay runs/latest --repeat 20 --until-fail
  growler replay runs/latest -- --endpoint http://127.0.0.1:8000
  growler replay runs/latest --finding 2 -- python3 -m pdb shop.py
  git bisect run growler replay RUN --bisect --repeat 5 --allow-commands";

/// The exit code with which `git bisect run` skips a commit.
const SKIP: u8 = 125;

/// Options of `growler replay`.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ReplayCommand {
    /// Number of runs [default: 1, or no limit with --until-fail]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    repeat: Option<u32>,

    /// Stop when the anomaly shows, or any violation if the run had none
    #[arg(long)]
    until_fail: bool,

    /// Exit as `git bisect run` expects: 0 every run passed, 1 the anomaly showed, 125 cannot tell
    #[arg(long)]
    bisect: bool,

    /// Print the command and write its plan file without running it
    #[arg(long, conflicts_with = "bisect")]
    dry_run: bool,

    /// For an application: the finding's number in its report [default: the first that is not allowed]
    #[arg(long, value_name = "N", conflicts_with = "anomaly")]
    finding: Option<usize>,

    #[command(flatten)]
    source: Source,
}

#[derive(Debug, Serialize)]
struct Replayed {
    verdict: Verdict,
    reproduced: bool,
    run: Option<String>,
    reasons: Vec<String>,
    /// Absent if the run printed no results, and for an application.
    #[serde(skip)]
    summary: Option<Summary>,
}

impl ReplayCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        let runs = self.replay();
        if !self.bisect {
            return Ok(verdict(&runs?));
        }
        let runs = runs.inspect_err(|e| warn(&format!("growler: {}", e.describe())));
        // Exit directly, since no verdict has the code 125. That is safe, because every child has been reaped.
        std::process::exit(runs.map_or(SKIP, |runs| bisect_code(&runs)).into())
    }

    fn replay(&self) -> Result<Vec<Replayed>, CommandError> {
        if let Some((_, file)) = AppFolder::open(&self.source.run).usage()? {
            return self.replay_application(&file);
        }
        if self.finding.is_some() {
            return Err(anyhow!(
                "--finding is for the test of an application; choose an anomaly of a run with --anomaly"
            ))
            .usage();
        }
        let mut original = Original::read(&self.source)?;
        if self.bisect {
            original.expect_nothing();
        }
        let session = Session::begin(original, &self.source.out, "replay")?;
        let command = session.command(&session.original.candidate)?;
        if self.dry_run && !session.original.candidate.has_faults() {
            session.discard();
        } else if self.dry_run {
            // The run's own `plan.json` cannot be used instead, because its times do not count from the main phase.
            say(&format!("wrote {}, which the command needs", session.plan().display()));
        }
        if self.dry_run && !self.source.json {
            print(&command_line(&command));
            return Ok(Vec::new());
        }
        // Print this even with `--quiet`, since the recorded options may be somebody else's.
        warn(&format!("replaying: {}", command_line(&command)));
        let runs = self.repeat(|number| self.replay_once(&session, number));
        let meaning = meaning_of_passes(&session.original, &runs).filter(|_| self.source.keeps_test());
        self.report(runs, &command, session.original.anomaly.as_deref(), meaning.as_deref())
    }

    fn replay_once(&self, session: &Session, number: u32) -> (Replayed, bool) {
        let tested = session.replay(&self.source.out, number);
        let reproduced = match &session.original.anomaly {
            Some(anomaly) => tested.results.as_ref().is_some_and(|results| shows(results, anomaly)),
            None => tested.verdict == Verdict::Violation,
        };
        // Check for an interruption separately, since the signal may arrive just as the child ends by itself.
        let stopped = session.is_interrupted();
        let verdict = if stopped { tested.verdict.combine(Verdict::Interrupted) } else { tested.verdict };
        let run = tested.results.as_ref().and_then(|results| results.run.clone());
        let summary =
            run.as_ref().zip(tested.results).map(|(run, results)| Summary::of_run(run.as_ref(), &results));
        (Replayed { verdict, reproduced, run, reasons: tested.reasons, summary }, stopped)
    }

    fn replay_application(&self, file: &AppFile) -> Result<Vec<Replayed>, CommandError> {
        let source = &self.source;
        if !source.without.is_empty() {
            return Err(anyhow!("--without is not for the test of an application")).usage();
        }
        let replay = Replay::of(file, self.finding, source.anomaly.as_deref(), &source.overrides).usage()?;
        let command = redacted_command(&replay.application.command);
        let set_up = replay.application.set_up.as_ref().map(|script| format!("{script}; then "));
        let commands = format!("{}{}", set_up.as_deref().unwrap_or_default(), command.join(" "));
        if self.dry_run && !source.json {
            print(&commands);
            return Ok(Vec::new());
        }
        // The directory may come from anybody, so its recorded commands run only with `--allow-commands`.
        if !self.dry_run && !source.allow_commands && (set_up.is_some() || source.overrides.is_empty()) {
            return Err(anyhow!(
                "this would run a recorded command: {commands}; add --allow-commands if you trust it"
            ))
            .usage();
        }
        warn(&format!("replaying {}: {commands}", replay.title));
        let mut run = replay.start()?;
        let runs = self.repeat(|_| {
            let (verdict, lines) = run();
            let reasons =
                lines.iter().map(|line| line.strip_prefix("  ").unwrap_or(line).to_owned()).collect();
            (
                Replayed {
                    verdict,
                    reproduced: verdict == Verdict::Violation,
                    run: None,
                    reasons,
                    summary: None,
                },
                verdict == Verdict::Interrupted,
            )
        });
        self.report(runs, &command, Some(&replay.kind), None)
    }

    /// Calls `once` with the number of each run, from 1, and prints and collects the results. `once` also returns whether the
    /// user interrupted. That ends the repetition early, as does a reproduction with `--until-fail` or `--bisect`, or a run that
    /// could not be carried out, with `--bisect` or no limit. With `--dry-run`, nothing is run.
    fn repeat(&self, mut once: impl FnMut(u32) -> (Replayed, bool)) -> Vec<Replayed> {
        let endless = self.until_fail && self.repeat.is_none();
        let count = if self.dry_run { 0 } else { self.repeat.unwrap_or(if endless { u32::MAX } else { 1 }) };
        let mut runs = Vec::new();
        for number in 1..=count {
            let (run, stopped) = once(number);
            let Replayed { verdict, reproduced, .. } = run;
            let found = if reproduced { ", reproduced" } else { "" };
            say(&format!("run {number}: {verdict}{found}  {}", run.run.as_deref().unwrap_or_default()));
            runs.push(run);
            let is_broken = matches!(verdict, Verdict::Environment | Verdict::Usage | Verdict::Internal);
            if stopped
                || (is_broken && (endless || self.bisect))
                || (reproduced && (self.until_fail || self.bisect))
            {
                break;
            }
        }
        runs
    }

    /// Prints the overall result, with the summary of one run: preferably one that reproduced the anomaly. `meaning` is a
    /// sentence on what it means that all runs passed. Returns `runs` unchanged.
    fn report(
        &self,
        runs: Vec<Replayed>,
        command: &[String],
        anomaly: Option<&str>,
        meaning: Option<&str>,
    ) -> Result<Vec<Replayed>, CommandError> {
        let reproduced = runs.iter().filter(|run| run.reproduced).count();
        if self.source.json {
            let verdict = (!self.dry_run).then(|| verdict(&runs));
            let summary = json!({
                "verdict": verdict, "command": command, "anomaly": anomaly, "reproduced": reproduced, "runs": runs,
            });
            print_json(&Versioned::new(summary)).internal()?;
            return Ok(runs);
        }
        let overall = verdict(&runs);
        let telling = runs.iter().max_by_key(|run| (run.reproduced, run.verdict == overall));
        print_verdict(Some(overall));
        if let Some(summary) = telling.and_then(|run| run.summary.as_ref()) {
            print_lines(summary.lines(layout()));
        } else {
            telling.iter().flat_map(|run| &run.reasons).for_each(|why| print(&format!("  {why}")));
        }
        print(&format!("{} showed in {reproduced} of {} runs", anomaly.unwrap_or("a violation"), runs.len()));
        meaning.into_iter().for_each(print);
        telling.iter().filter_map(|run| run.run.as_deref()).for_each(print);
        Ok(runs)
    }
}

/// If every replay of a failing run passed, a sentence on how strongly that suggests a fix.
fn meaning_of_passes(original: &Original, runs: &[Replayed]) -> Option<String> {
    if original.anomaly.is_none() || runs.is_empty() || verdict(runs) != Verdict::Pass {
        return None;
    }

    let unmeasured =
        "that shows a fix only if the anomaly was frequent; `growler shrink` measures that before the fix";
    let passes = u32::try_from(runs.len()).unwrap_or(u32::MAX);
    Some(original.failure_rate().map_or_else(|| unmeasured.to_owned(), |rate| rate.meaning_of(passes)))
}

/// The most severe verdict of `runs`, or `Pass` if there are none.
fn verdict(runs: &[Replayed]) -> Verdict {
    runs.iter().fold(Verdict::Pass, |worst, run| worst.combine(run.verdict))
}

fn bisect_code(runs: &[Replayed]) -> u8 {
    match verdict(runs) {
        _ if runs.iter().any(|run| run.reproduced) => 1,
        // Ctrl-C should end the bisection, and git aborts on the exit code 130.
        _ if runs.iter().any(|run| run.verdict == Verdict::Interrupted) => Verdict::Interrupted.exit_code(),
        Verdict::Pass => 0,
        _ => SKIP,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_is_bad_only_with_the_anomaly_and_good_only_if_every_run_passed() {
        let run = |verdict, reproduced| Replayed {
            verdict,
            reproduced,
            run: None,
            reasons: Vec::new(),
            summary: None,
        };
        let codes =
            Verdict::ALL.map(|verdict| bisect_code(&[run(verdict, false), run(Verdict::Pass, false)]));
        assert_eq!(codes, [0, 125, 125, 125, 125, 130, 125, 125]);
        assert_eq!(bisect_code(&[run(Verdict::Vacuous, false), run(Verdict::Violation, true)]), 1);
    }
}
