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
mod finding;
mod gate;
mod process;
mod records;
mod redaction;
mod replay;
mod roster;
mod run;
mod runner;
mod schedule;
mod search;
mod test_report;
mod verdict;

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_results::files::app::{AppFile, Baseline};
use growler_results::verdict::Verdict;
use growler_results::views::app::AppFolder;
use growler_workloads::deviation::{Effect, Kind, Policy, Precedent, Rule, Survey};

pub(crate) use allowance::Allowance;
pub(crate) use backend::{Backend, store_settings};
pub(crate) use gate::Gate;
pub(crate) use replay::Replay;
pub(crate) use runner::Application;

use self::finding::Finding;
use self::roster::Roster;
use self::run::Run;
use self::runner::{Runner, Stop};
use self::schedule::{SAMPLING_ROUNDS, Schedule};
use self::search::{Experiment, Search};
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

/// Removes the kinds that only `all` selected, and that are later than a baseline of this `revision`. Returns them.
pub(crate) fn take_unrecorded(
    kinds: &mut Vec<&'static Kind>,
    names: &[String],
    revision: Option<u32>,
) -> Vec<&'static str> {
    let is_later =
        |kind: &Kind| kind.revision > revision.unwrap_or(1) && !names.iter().any(|name| name == kind.name);
    kinds.extract_if(.., |kind| is_later(kind)).map(|kind| kind.name).collect()
}

/// What `growler app` was asked to do.
pub(crate) struct AppTest {
    pub(crate) application: Application,
    pub(crate) kinds: Vec<&'static Kind>,
    /// The kinds that are left out, because the baseline is older.
    pub(crate) unrecorded: Vec<&'static str>,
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
            ..records::description(&self.application)
        };
        folder.write(&file).environment()?;
        let mut verdict = self.test(&mut runner, &mut file).unwrap_or_else(|(verdict, reason)| {
            file.reasons.push(reason);
            verdict
        });
        file.notes.append(&mut runner.notes);
        file.notes.extend(self.notes(&file));
        file.reasons.extend(runner.junit_problem.take().filter(|why| !file.reasons.contains(why)));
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
        let [first, second] = self.clean_runs(runner, file)?;
        let roster = Roster::new(&[&first, &second], self.gate.set_aside.clone());
        let failed = roster.failures(&second);
        if !failed.is_empty() {
            file.findings.push(records::finding(&Finding::new(second, failed), &self.gate, &runner.secrets));
            return Err((Verdict::Unknown, "the command is flaky: its second clean run failed".to_owned()));
        }

        let kept: Vec<_> = self.gate.allowed.iter().filter_map(Allowance::table).collect();
        let survey = Survey::of([&first.journal.calls, &second.journal.calls], &kept, &|name| {
            growler_results::text::secrets::redacted_name(name) != name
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

        let gate = self.gate.adapted(&survey, &first.report);
        let schedule = Schedule::new(&survey, &gate, self.seed);
        let runner = RefCell::new(runner);
        let mut oracle = |plan: &[Rule]| run_plan(&mut runner.borrow_mut(), plan);
        let mut search =
            Search::new(Experiment::new(schedule, roster, &gate, &mut oracle), first.journal.requests);
        let stop = search.run().err();

        let runner = runner.borrow();
        self.report(&search, &runner, file);
        let mut verdict = conclude(file, stop, &search.experiment.schedule.gaps(), began.elapsed());

        let is_exhausted = search.experiment.roster.is_exhausted();
        let exhaustion = is_exhausted.then(|| "every test was set aside".to_owned());
        let omission = search.lacks_tests.then(|| {
            "the search ended before all failing tests of the findings were known; it needs more --time"
                .to_owned()
        });
        let not_run = baseline::newly_not_run(&search);
        for reason in [runner.junit_problem.clone(), exhaustion, omission, not_run].into_iter().flatten() {
            verdict = verdict.combine(Verdict::Unknown);
            file.reasons.push(reason);
        }
        self.apply_baseline(&search, verdict, file)?;
        Ok(verdict)
    }

    fn clean_runs(&self, runner: &mut Runner<'_>, file: &mut AppFile) -> Result<[Run; 2], (Verdict, String)> {
        let first = self.first_run(runner, file)?;
        let timeout = self.timeout(first.took)?;
        runner.timeout = Some(timeout);
        file.timeout_ms = Some(milliseconds(timeout));

        let second = match runner.run(self.observation()) {
            Ok(run) => run,
            // The search ends at once, and says how much time it needs.
            Err(Stop::Time(_) | Stop::Interrupted) => first.clone(),
            Err(Stop::Failed(why, _)) => return Err((Verdict::Environment, why)),
        };

        runner.ignores_suites = first.report.has_other_suites(&second.report);
        let mut runs = [first, second];
        if runner.ignores_suites {
            runs.iter_mut().for_each(|run| run.report = run.report.without_suites());
            file.notes.push(
                "the names of the suites differ between runs, so tests of the same name count as one"
                    .to_owned(),
            );
        }
        Ok(runs)
    }

    fn notes(&self, file: &AppFile) -> Vec<String> {
        let mut notes = Vec::new();
        if !self.unrecorded.is_empty() {
            let kinds = self.unrecorded.join(", ");
            notes.push(format!("unrecorded in the baseline, and left out until --baseline-update: {kinds}"));
        }

        let has_failed = !file.findings.is_empty()
            || file
                .baseline
                .as_ref()
                .is_some_and(|clean| clean.requests > 0 && clean.result.exit_code != Some(0));
        if self.application.junit.is_none() && has_failed {
            notes.push(advice::for_junit(&self.application.command));
        }
        notes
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

    /// Runs the command without deviations. It must send requests, and pass, or name tests that pass.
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
        let hints = if run.has_failed() { advice::for_clean_run(&run.output) } else { Vec::new() };
        file.notes.extend_from_slice(&hints);
        let can_go_on =
            !run.report.failed.is_empty() && !run.report.passed.is_empty() && journal.requests > 0;
        if run.has_failed() && !(can_go_on && self.gate.accepts_exit_code(&run)) {
            let hint = if journal.requests == 0 { format!("; {elsewhere}") } else { String::new() };
            return Err((
                Verdict::Environment,
                format!("without any deviation, the command {}{hint}", run.result.ending),
            ));
        }
        if journal.requests == 0 {
            return Err((Verdict::Vacuous, elsewhere.to_owned()));
        }

        for (count, which) in [
            (journal.statements, "that used PartiQL, which needs --deviations all,"),
            (journal.stream_requests, "of the Streams API, which needs --deviations all,"),
            (journal.unlisted, "beyond the limit on calls"),
        ] {
            file.notes.extend((count > 0).then(|| format!("requests {which} did not deviate: {count}")));
        }
        say(&format!("clean run: {} in {:.1?}", records::outcome(&run), run.took));
        // The search goes on without the failed tests, and the summary may be minutes away.
        for hint in hints {
            warn(&format!("note: {hint}"));
        }
        Ok(run)
    }

    fn report(&self, search: &Search<'_>, runner: &Runner<'_>, file: &mut AppFile) {
        file.runs = runner.runs;
        let Experiment { schedule, roster, gate, .. } = &search.experiment;
        file.findings = records::findings(&search.findings, gate, &runner.secrets);
        for finding in
            file.findings.iter_mut().filter(|finding| finding.without.failed == 0 && finding.without.runs > 0)
        {
            finding.without.runs = finding.without.runs.max(roster.controls());
        }
        file.set_aside_tests = roster.set_aside_tests();
        for test in &mut file.set_aside_tests {
            test.allowed |= gate.is_update && test.without.failed > 0;
        }
        file.coverage = self.kinds.iter().map(|kind| schedule.coverage(kind)).collect();

        if let Some((rounds, case)) = schedule.least_sampled() {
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

        let unexplained = search.unexplained_tests();
        if let Some(example) = unexplained.first() {
            let tests = counted(unexplained.len(), "test");
            file.notes.push(format!(
                "no finding names {tests} that failed in some run with deviations, such as `{}`",
                example.full
            ));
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

        file.notes.extend(baseline::absent(search, &self.kinds));
        file.notes.extend(baseline::recovered(search));
        file.notes.extend(baseline::not_run(search));
        file.notes.extend(baseline::hidden(search));
        if !self.gate.is_update {
            file.notes.extend(baseline::notes(search));
        } else if verdict == Verdict::Pass {
            let changes = baseline::update(path, search, &self.kinds)
                .map_err(|error| (Verdict::Environment, format!("--baseline-update: {error}")))?;
            file.notes.extend(baseline::without_tests(search));
            let is_partial = file.coverage.iter().any(|kind| kind.untried > 0);
            let caveat = if is_partial { "; more --time may find others" } else { "" };
            file.notes.push(format!("findings in the baseline {}: {changes}{caveat}", path.display()));
        } else {
            file.findings.iter_mut().for_each(|finding| finding.recorded = false);
            file.set_aside_tests = search.experiment.roster.set_aside_tests();
            file.notes.push(format!("the baseline {} was not updated", path.display()));
        }
        Ok(())
    }
}

fn run_plan(runner: &mut Runner<'_>, plan: &[Rule]) -> Result<Run, Stop> {
    let run = runner.run(Policy::Plan(plan.to_vec()))?;

    say(&format!("run {}: {}, {}", runner.runs, records::summary(&run), records::outcome(&run)));
    Ok(run)
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
