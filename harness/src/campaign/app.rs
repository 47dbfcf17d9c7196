//! Tests an application: runs its command again and again, against the bundled store behind a proxy that deviates.
//!
//! ```text
//! two clean runs → survey → schedule → search ⇄ runner (store, proxy, processes) → app.json
//! ```
//!
//! The [`search`] sees only the record of each run, so it is tested without processes.

mod advice;
mod allowance;
mod backend;
mod baseline;
mod batch;
mod diagnosis;
mod environment;
mod gate;
mod process;
mod records;
mod redaction;
mod replay;
mod runner;
mod schedule;
mod search;
mod verdict;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_results::internal::{AppFile, AppFolder, Baseline};
use growler_results::verdict::Verdict;
use growler_workloads::internal::{Effect, Kind, Policy, Precedent, Rule, Survey};

pub(crate) use allowance::Allowance;
pub(crate) use backend::{Backend, store_settings};
pub(crate) use gate::Gate;
pub(crate) use replay::Replay;
pub(crate) use runner::Application;

use self::runner::{Run, Runner, Stop};
use self::schedule::{SAMPLING_ROUNDS, Schedule};
use self::search::{Finding, Search};
use self::verdict::conclude;
use crate::error::{Blame, CommandError};
use crate::spec::What;
use crate::terminal::{counted, say, warn};

/// A run may go on for this long after its last deviation, plus a multiple of the clean run's time.
const TIMEOUT: (Duration, u32) = (Duration::from_secs(10), 3);

/// The SDKs wait at most this long before a late retry.
const BACKOFF_MAX: Duration = Duration::from_secs(20);

/// The kinds that `--deviations` names, where `default` and `all` stand for several.
pub(crate) fn kinds(names: &[String]) -> anyhow::Result<Vec<&'static Kind>> {
    let is_group = |name: &&String| *name == "default" || *name == "all";
    names.iter().filter(|name| !is_group(name)).try_for_each(|name| What::Deviations.check(name))?;
    let is_named = |kind: &&Kind| {
        names.iter().any(|name| {
            name == kind.name || (name == "all" && kind.is_in_all()) || (name == "default" && kind.default)
        })
    };
    Ok(Kind::ALL.into_iter().filter(is_named).collect())
}

/// What `growler app` was asked to do.
pub(crate) struct AppTest {
    pub(crate) application: Application,
    pub(crate) kinds: Vec<&'static Kind>,
    pub(crate) gate: Gate,
    pub(crate) baseline: Option<PathBuf>,
    pub(crate) time: Duration,
    pub(crate) timeout: Option<Duration>,
    pub(crate) seed: u64,
}

impl AppTest {
    /// Runs the test, and writes its directory.
    pub(crate) fn run(&self, out: &Path) -> Result<AppFile, CommandError> {
        let (began, started) = (Instant::now(), jiff::Timestamp::now());
        let mut runner = Runner::new(&self.application, false)?;
        runner.deadline = began.checked_add(self.time);
        let folder = AppFolder::create(out, started).environment()?;
        let mut file = AppFile {
            directory: folder.path().display().to_string(),
            started: started.to_string(),
            seed: self.seed,
            ..records::description(&self.application, &runner.secrets)
        };
        folder.write(&file).environment()?;
        let mut verdict = self.test(&mut runner, &mut file).unwrap_or_else(|(verdict, reason)| {
            file.reasons.push(reason);
            verdict
        });
        file.notes.append(&mut runner.notes);
        (file.verdict, file.runs) = (Some(verdict), runner.runs);
        file.took_ms = milliseconds(began.elapsed());
        let step_summary = std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from);
        for error in folder.publish(&file, step_summary.as_deref()) {
            warn(&format!("growler: {error}"));
            verdict = verdict.combine(Verdict::Environment);
        }
        Ok(AppFile { verdict: Some(verdict), ..file })
    }

    /// An error is the verdict and its reason.
    fn test(&self, runner: &mut Runner<'_>, file: &mut AppFile) -> Result<Verdict, (Verdict, String)> {
        let began = Instant::now();
        let first = self.first_run(runner, file)?;
        let timeout = self.timeout(first.took)?;
        runner.timeout = Some(timeout);
        file.timeout_ms = Some(milliseconds(timeout));

        let second = match runner.run(self.observation()) {
            Ok(run) if run.has_failed() => {
                file.findings.push(records::finding(&Finding::new(run), &self.gate, &runner.secrets));
                return Err((
                    Verdict::Unknown,
                    "the command is flaky: its second clean run failed".to_owned(),
                ));
            }
            Ok(run) => run,
            // The search ends at once, and says how much time it needs.
            Err(Stop::Time(_) | Stop::Interrupted) => first.clone(),
            Err(Stop::Failed(why, _)) => return Err((Verdict::Environment, why)),
        };

        let kept: Vec<_> = self.gate.allowed.iter().filter_map(Allowance::table).collect();
        let survey = Survey::of([&first.journal.calls, &second.journal.calls], &kept, &|name| {
            runner.secrets.redact(name) != name
        });
        runner.precedent = Precedent::Names(Arc::clone(&survey.names));
        if let Some(clean) = &mut file.baseline {
            clean.names = Some(records::fixed_names(&survey.names));
        }
        let possible: usize = survey.targets.iter().map(|target| target.possible.len()).sum();
        say(&format!(
            "{} to try on {}",
            counted(possible, "deviation"),
            counted(survey.calls.len(), "shape")
        ));

        let gate = self.gate.adapted(&survey);
        let schedule = Schedule::new(&survey, &gate, self.seed);
        let mut search = Search::new(schedule, &gate, first.journal.requests);
        let stop = search.run(&mut |plan| run_plan(runner, plan)).err();

        self.report(&search, runner, file);
        let verdict = conclude(file, stop, &search.schedule.gaps(), began.elapsed());
        self.apply_baseline(&search, verdict, file)?;
        Ok(verdict)
    }

    fn observation(&self) -> Policy {
        Policy::Observe(self.kinds.iter().flat_map(|kind| kind.effects()).collect())
    }

    fn timeout(&self, clean: Duration) -> Result<Duration, (Verdict, String)> {
        let is_persistent = self.kinds.contains(&Effect::PersistentError.kind());
        let backoff = if is_persistent { BACKOFF_MAX } else { Duration::ZERO };

        let timeout = self.timeout.unwrap_or(TIMEOUT.0 + TIMEOUT.1 * clean + backoff);
        if timeout < clean {
            return Err((
                Verdict::Usage,
                format!("--timeout is shorter than the clean run, which took {clean:.1?}"),
            ));
        }
        Ok(timeout)
    }

    /// Runs the command without deviations. It must pass, and send requests.
    fn first_run(&self, runner: &mut Runner<'_>, file: &mut AppFile) -> Result<Run, (Verdict, String)> {
        let run = runner.run(self.observation()).map_err(|stop| {
            let (verdict, reason, result) = match stop {
                Stop::Time(result) => {
                    (Verdict::Environment, "the clean run did not end within --time".to_owned(), result)
                }
                Stop::Interrupted => {
                    (Verdict::Interrupted, "interrupted during the clean run".to_owned(), None)
                }
                Stop::Failed(why, result) => (Verdict::Environment, why, result),
            };
            file.baseline = result.map(|result| Baseline { result: *result, ..Baseline::default() });
            (verdict, reason)
        })?;

        let journal = &run.journal;
        file.baseline = Some(Baseline {
            took_ms: milliseconds(run.took),
            requests: journal.requests,
            tables: journal.tables.clone(),
            names: None,
            result: run.result.clone(),
        });

        let elsewhere = "no request reached growler: the command must read AWS_ENDPOINT_URL_DYNAMODB, or use the port \
                         that --port names";
        if run.has_failed() {
            file.notes.extend(advice::for_clean_run(&run.output));
            let hint = if journal.requests == 0 { format!("; {elsewhere}") } else { String::new() };
            return Err((
                Verdict::Environment,
                format!("without any deviation, the command {}{hint}", run.result.ending),
            ));
        }
        if journal.requests == 0 {
            return Err((Verdict::Vacuous, elsewhere.to_owned()));
        }

        for (count, which) in
            [(journal.statements, "that used PartiQL"), (journal.unlisted, "beyond the limit on calls")]
        {
            file.notes.extend((count > 0).then(|| format!("requests {which} did not deviate: {count}")));
        }
        say(&format!("clean run: passed in {:.1?}", run.took));
        Ok(run)
    }

    fn report(&self, search: &Search<'_>, runner: &Runner<'_>, file: &mut AppFile) {
        file.runs = runner.runs;
        file.findings = search
            .findings
            .iter()
            .map(|found| records::finding(found, search.gate, &runner.secrets))
            .collect();
        file.coverage = self.kinds.iter().map(|kind| search.schedule.coverage(kind)).collect();

        if let Some((rounds, case)) = search.schedule.least_sampled() {
            file.notes.push(format!(
                "calls of {} look alike and change their order, so they were sampled for {rounds} of {SAMPLING_ROUNDS} rounds",
                case.shape
            ));
        }
        if search.overloads > 0 {
            let failures = counted(search.overloads, "failure");
            file.notes
                .push(format!("{failures} occurred only with many retries at once, so later runs had fewer"));
        }
    }

    /// An update accepts each confirmed finding, so any verdict but a pass means that something else went wrong.
    fn apply_baseline(
        &self,
        search: &Search<'_>,
        verdict: Verdict,
        file: &mut AppFile,
    ) -> Result<(), (Verdict, String)> {
        let Some(path) = &self.baseline else { return Ok(()) };

        file.notes.extend(baseline::absent(search));
        if !self.gate.is_update {
            file.notes.extend(baseline::notes(search));
        } else if verdict == Verdict::Pass {
            let changes = baseline::update(path, search)
                .map_err(|error| (Verdict::Environment, format!("--baseline-update: {error}")))?;
            let is_partial = file.coverage.iter().any(|kind| kind.untried > 0);
            let caveat = if is_partial { "; more --time may find others" } else { "" };
            file.notes.push(format!("findings in the baseline {}: {changes}{caveat}", path.display()));
        } else {
            file.findings.iter_mut().for_each(|finding| finding.recorded = false);
            file.notes.push(format!("the baseline {} was not updated", path.display()));
        }
        Ok(())
    }
}

fn run_plan(runner: &mut Runner<'_>, plan: &[Rule]) -> Result<Run, Stop> {
    let run = runner.run(Policy::Plan(plan.to_vec()))?;

    let outcome = if run.has_failed() { &run.result.ending } else { "passed" };
    say(&format!("run {}: {}, {outcome}", runner.runs, records::summary(&run)));
    Ok(run)
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
