//! Repeats one finding of an application's test, with only its deviations.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use growler_results::files::app::{AppFile, AppFinding, FindingStatus, Tally};
use growler_results::verdict::Verdict;
use growler_workloads::deviation::{Policy, Precedent, Rule};

use super::finding::Finding;
use super::gate::Gate;
use super::records;
use super::roster::Roster;
use super::run::Run;
use super::runner::{Application, Runner, Stop};
use super::test_report::{Test, TestName};
use crate::error::CommandError;

pub(crate) struct Replay {
    pub(crate) application: Application,
    pub(crate) title: String,
    pub(crate) kind: String,
    plan: Vec<Rule>,
    precedent: Precedent,
    /// The tests that fail by themselves.
    set_aside: BTreeSet<String>,
    /// The tests that the finding fails.
    tests: Vec<String>,
    timeout: Option<Duration>,
    /// Whether a debugger may be waiting for its user.
    is_attached: bool,
}

impl Replay {
    /// The finding of this `number`, or else the first of this `kind`. A `command` replaces the recorded one.
    pub(crate) fn of(
        file: &AppFile,
        number: Option<usize>,
        kind: Option<&str>,
        command: &[String],
    ) -> anyhow::Result<Self> {
        let finding = choose(&file.findings, number, kind)?;
        let Some(last) = finding.deviations.last() else {
            bail!("this failure had no deviation: the command is flaky")
        };
        let lacks_secret =
            |text: &String| file.redacted && text.contains(growler_results::text::secrets::REDACTED);
        ensure!(
            !file.set_up.as_ref().is_some_and(lacks_secret),
            "the set-up held a secret, which was not stored; pass it in a variable, and run `growler app` again"
        );
        ensure!(
            !command.is_empty() || !file.command.iter().any(lacks_secret),
            "the command held a secret, which was not stored; give the command again, after `--`"
        );
        let application = Application {
            command: if command.is_empty() { file.command.clone() } else { command.to_vec() },
            set_up: file.set_up.clone(),
            port: file.port,
            junit: file.junit.as_ref().map(Into::into),
        };
        let is_attached = !command.is_empty() || std::io::stdin().is_terminal();
        Ok(Self {
            application,
            title: finding.title(),
            kind: last.kind.clone(),
            plan: finding.deviations.iter().map(records::rule).collect::<anyhow::Result<_>>()?,
            precedent: records::precedent(file),
            set_aside: file.set_aside_tests.iter().map(|test| test.name.clone()).collect(),
            tests: finding.result.failed_tests.clone(),
            timeout: file.timeout_ms.map(Duration::from_millis),
            is_attached,
        })
    }

    fn failures(&self, run: &Run) -> BTreeSet<Test> {
        let mut set_aside = self.set_aside.clone();
        let names = run.report.names();
        // The search leaves out the suites if their names change in each run.
        if !names.iter().any(|name| set_aside.contains(&name.full)) {
            let listed = names.iter().filter(|name| self.set_aside.contains(&name.short));
            set_aside.extend(listed.map(|name| name.full.clone()));
        }
        Roster::new(&[], set_aside).failures(run)
    }

    /// Why a run shows neither the finding nor its fix, if so.
    fn doubt(&self, run: &Run, failed: &BTreeSet<Test>) -> Option<(Verdict, &'static str)> {
        let has_report = !run.report.names().is_empty();
        let is_own = |name: &TestName| self.tests.contains(&name.full) || self.tests.contains(&name.short);
        let has_own_result = run.report.passed.iter().chain(run.report.failed.keys()).any(is_own);

        match (failed.is_empty(), self.tests.is_empty()) {
            (true, false) if has_report && !has_own_result => Some((
                Verdict::Vacuous,
                "the deviation was applied, but the finding's tests did not pass or fail",
            )),
            (true, true) if run.has_failed() => Some((
                Verdict::Unknown,
                "only tests that were set aside failed, which may hide this finding's crash; run `growler app` again",
            )),
            (false, false) if !has_report && !self.set_aside.is_empty() => Some((
                Verdict::Unknown,
                "the command failed without a JUnit report, so a test that was set aside may be the cause",
            )),
            _ => None,
        }
    }

    /// A function that runs it once, and returns the verdict and the lines that explain it.
    pub(crate) fn start(&self) -> Result<impl FnMut() -> (Verdict, Vec<String>), CommandError> {
        let mut runner = Runner::new(&self.application, self.is_attached)?;
        runner.precedent = self.precedent.clone();
        runner.timeout = self.timeout.filter(|_| !self.is_attached);
        Ok(move || {
            let run = match runner.run(Policy::Plan(self.plan.clone())) {
                Ok(run) => run,
                Err(Stop::Interrupted | Stop::Time(_)) => return (Verdict::Interrupted, Vec::new()),
                Err(Stop::Failed(why, result)) => {
                    return (
                        Verdict::Environment,
                        [vec![why], result.map(|result| result.lines()).unwrap_or_default()].concat(),
                    );
                }
            };
            let failed = self.failures(&run);
            if run.rules().len() < self.plan.len() {
                let has_come = run
                    .journal
                    .equivalent_calls
                    .iter()
                    .all(|(rule, &calls)| calls >= rule.numbers.first().copied().unwrap_or(1));
                let what = if has_come {
                    "after a request on which the deviation is no longer possible;"
                } else {
                    "without sending the request that should deviate; if that has changed,"
                };
                let why = format!("the command {} {what} run `growler app` again", run.result.ending);
                let verdict = if failed.is_empty() { Verdict::Vacuous } else { Verdict::Environment };
                return (verdict, [vec![why], run.result.lines()].concat());
            }
            if let Some((verdict, why)) = self.doubt(&run, &failed) {
                return (verdict, [vec![why.to_owned()], run.result.lines()].concat());
            }
            if !run.has_failed() {
                let why = "the deviation was applied, and the command exited with 0 (as a debugger may after a failure)";
                return (Verdict::Pass, vec![why.to_owned()]);
            }
            if failed.is_empty() {
                return (
                    Verdict::Pass,
                    vec!["the deviation was applied, and only tests that were set aside failed".to_owned()],
                );
            }
            let found = Finding {
                status: FindingStatus::Confirmed,
                with: Tally::default(),
                ..Finding::new(run, failed)
            };
            (Verdict::Violation, records::finding(&found, &Gate::default(), &runner.secrets).lines())
        })
    }
}

fn choose<'f>(
    findings: &'f [AppFinding],
    number: Option<usize>,
    kind: Option<&str>,
) -> anyhow::Result<&'f AppFinding> {
    ensure!(!findings.is_empty(), "this test of an application has no finding to replay");
    match (number, kind) {
        (Some(number), _) => (number.checked_sub(1).and_then(|at| findings.get(at)))
            .with_context(|| format!("--finding {number}: the findings are 1 to {}", findings.len())),
        (None, Some(kind)) => {
            (findings.iter().find(|finding| finding.deviations.iter().any(|one| one.kind == kind)))
                .with_context(|| format!("--anomaly {kind}: no finding is of this kind"))
        }
        (None, None) => Ok(findings.iter().find(|finding| !finding.allowed).unwrap_or(&findings[0])),
    }
}
