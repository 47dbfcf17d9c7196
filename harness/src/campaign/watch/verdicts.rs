//! Checks each window, reports its verdict, and combines the verdicts.

use std::path::Path;
use std::sync::Arc;

use growler_checker::anomaly::SLO_MISSED;
use growler_results::files::schema::Versioned;
use growler_results::verdict::{Results, Verdict};
use growler_results::views::summary::data::Summary;
use growler_results::views::watch::Checked;
use tokio::sync::mpsc::Receiver;

use super::alarm::{Alarm, Evidence};
use super::objectives::Objectives;
use super::reporter::{Reporter, VIOLATION, WINDOW};
use super::retention::Retention;
use super::settings::Settings;
use crate::interrupt::Interrupt;
use crate::run::Unchecked;
use crate::terminal::{layout, print, print_json_line, say, warn};

/// The watch's verdict is the first of these that a window had, else a pass. A signal is its normal end, once the
/// load has begun.
const MOST_SEVERE_FIRST: [Verdict; 6] = [
    Verdict::Violation,
    Verdict::Internal,
    Verdict::Usage,
    Verdict::Environment,
    Verdict::Unknown,
    Verdict::Vacuous,
];

/// So many passing windows in a row resolve a violation: a defect need not show in each.
const PASSES_TO_RESOLVE: u64 = 3;

/// Under an hourly cap, so many vacuous windows in a row fire an alarm: one with few operations may be vacuous by chance.
const VACUOUS_UNDER_CAP: u64 = 3;

/// A window's number, and the window or why it could not begin.
pub(super) type Queued = (u64, Result<Unchecked, String>);

pub(super) struct Verdicts {
    reporter: Arc<Reporter>,
    interrupt: Interrupt,
    retention: Retention,
    objectives: Objectives,
    fail_fast: bool,
    json: bool,
    counts: [(Verdict, u64); 8],
    had_load: bool,
    /// Passing windows in a row.
    passes: u64,
    /// Vacuous windows in a row, and how many fire an alarm.
    vacuous: u64,
    vacuous_to_fire: u64,
}

impl Verdicts {
    pub(super) fn new(settings: &Settings, reporter: Arc<Reporter>, interrupt: Interrupt) -> Self {
        Self {
            objectives: Objectives::new(&settings.spec, &reporter),
            reporter,
            interrupt,
            retention: Retention::new(&settings.options.retention),
            fail_fast: settings.fail_fast,
            json: settings.json,
            counts: Verdict::ALL.map(|verdict| (verdict, 0)),
            had_load: false,
            passes: 0,
            vacuous: 0,
            vacuous_to_fire: if settings.options.budget.caps() == [None; 3] { 1 } else { VACUOUS_UNDER_CAP },
        }
    }

    /// Checks windows until no more come, and returns the verdict of the watch.
    pub(super) async fn check_all(mut self, mut queued: Receiver<Queued>) -> Verdict {
        while let Some((number, window)) = queued.recv().await {
            let checked = match window {
                Ok(window) => self.check(number, window).await,
                Err(why) => {
                    warn(&format!("window {number} could not begin: {why}"));
                    let text = format!("the window could not begin: {why}");
                    self.fire_for_window(Verdict::Environment, why, number, None);
                    Checked::without_results(Verdict::Environment, &text)
                }
            };
            let verdict = checked.verdict;
            self.reporter.metrics.window(verdict);
            self.counts.iter_mut().for_each(|(counted, count)| *count += u64::from(*counted == verdict));
            let so_far = if self.objectives.is_violated() { Verdict::Violation } else { self.verdict() };
            self.reporter.page.record(|timeline, now| timeline.add_checked(number, checked, so_far, now));
            if self.fail_fast && verdict == Verdict::Violation {
                self.interrupt.halt(format!("window {number} had a violation (--fail-fast)"));
            }
        }
        let seen = self.counts.iter().filter(|(_, count)| *count > 0);
        let counts: Vec<_> = seen.map(|(verdict, count)| format!("{count} {}", verdict.name())).collect();
        say(&format!("windows: {}", if counts.is_empty() { "none".to_owned() } else { counts.join(", ") }));
        self.retention.summary().iter().for_each(|line| warn(line));
        self.verdict().combine(self.objectives.finish())
    }

    /// The verdict of the windows so far.
    fn verdict(&self) -> Verdict {
        let was_seen = |severe: &Verdict| self.counts.iter().any(|(one, count)| one == severe && *count > 0);
        let otherwise = if self.had_load { Verdict::Pass } else { Verdict::Interrupted };
        MOST_SEVERE_FIRST.into_iter().find(was_seen).unwrap_or(otherwise)
    }

    async fn check(&mut self, number: u64, window: Unchecked) -> Checked {
        let Unchecked { had_load, had_outage, had_alarm, lacks_files, .. } = window;
        self.had_load |= had_load;
        let folder = window.folder.path().to_owned();
        let checked = tokio::select! {
            biased;
            () = self.interrupt.wait_insisted() => Err(None),
            results = window.check() => results.map_err(|e| Some(format!("{e:#}"))),
        };
        let is_checked = checked.is_ok();
        let mut checked = match checked {
            Ok(results) => {
                let summary = Summary::of_run(&folder, &results);
                self.print(number, &folder, &results, &summary);
                if number == 1 && !had_load && results.verdict != Verdict::Interrupted {
                    self.reporter
                        .stopped(format!("the first set-up failed: {}", results.reason_texts().join("; ")));
                } else {
                    self.alarm(number, &folder, &results, had_outage && !lacks_files);
                }
                if self.objectives.add(number, &folder, &results, &self.reporter) && self.fail_fast {
                    self.interrupt.halt(format!("an objective was missed in window {number} (--fail-fast)"));
                }
                // The signal that ends a watch must not hide an outage or a full disk.
                let mut checked = Checked::of(&results, summary, had_outage && !lacks_files);
                if (had_outage || lacks_files) && results.verdict == Verdict::Interrupted {
                    let cause = if had_outage { "had an outage" } else { "could not write its files" };
                    say(&format!("window {number} {cause}, so it counts as environment"));
                    checked.verdict = Verdict::Environment;
                }
                checked
            }
            Err(failure) => {
                let why = failure.as_deref().unwrap_or("interrupted twice");
                let why = format!("not checked: {why}; `growler check` can still do it");
                warn(&format!("window {number} was {why}"));
                let checked = Checked::without_results(Verdict::Unknown, &why);
                // Nobody is paged for the operator's own stop.
                if failure.is_some() {
                    self.fire_for_window(Verdict::Unknown, why, number, Some(&folder));
                }
                checked
            }
        };
        let kept_as = if had_alarm { Verdict::Violation } else { checked.verdict };
        self.retention.add(number, &folder, kept_as, |old| self.reporter.page.has_mark_or_outage(old));
        // The monitor's finding stands if the check could not repeat it.
        if had_alarm && (lacks_files || !is_checked) {
            checked.count_live_violation();
        }
        checked
    }

    fn print(&self, number: u64, folder: &Path, results: &Results, summary: &Summary) {
        if self.json {
            if let Err(e) = print_json_line(&Versioned::new(results)) {
                warn(&format!("cannot print the results of window {number}: {e}"));
            }
            return;
        }
        let (stats, verdict) = (&results.stats, results.verdict.name());
        let counts = format!("{} ok, {} fail, {} info", stats.ok, stats.fail, stats.info);
        let mut findings = Vec::new();
        if results.verdict == Verdict::Violation {
            findings = summary.indented_findings(layout());
        }

        // The first reason of a violation would repeat its first finding.
        let reason = if findings.is_empty() {
            results.reasons.first().map(|reason| reason.text.clone())
        } else {
            None
        };
        let reason = reason.or_else(|| results.failed_requests.as_ref().map(ToString::to_string));
        let reason = reason.map(|reason| format!("  {reason}")).unwrap_or_default();
        print(&format!("window {number}: {verdict}  {counts}  {}{reason}", folder.display()));
        findings.iter().for_each(|line| print(line));
    }

    /// Fires or resolves the alarms that a verdict decides. `is_explained`: by an outage, which has its own.
    fn alarm(&mut self, number: u64, folder: &Path, results: &Results, is_explained: bool) {
        let (alarms, why) = (&self.reporter.alarms, results.reason_texts().join("; "));
        let verdict = without_objectives(results);
        self.vacuous = if verdict == Verdict::Vacuous { self.vacuous + 1 } else { 0 };
        match verdict {
            Verdict::Interrupted => (),
            Verdict::Pass => {
                self.passes += 1;
                alarms.resolve(WINDOW, format!("window {number} had no such problem"));
                // The monitor is a window ahead.
                if self.passes >= PASSES_TO_RESOLVE && number > self.reporter.last_violated() {
                    alarms.resolve(VIOLATION, format!("the last {} windows had no violation", self.passes));
                }
            }
            Verdict::Violation => {
                self.passes = 0;
                let run = Some(folder.to_owned());
                let mut anomalies = results.findings.iter().map(|finding| &finding.anomaly);
                let alarm = match anomalies
                    .find(|one| !results.allowed.contains(&one.kind) && one.kind != SLO_MISSED)
                {
                    Some(anomaly) => Alarm::of(&self.reporter.target, anomaly, number, run),
                    None => Alarm::new("window-violation", why, number, run),
                };
                self.reporter.fire(Alarm { evidence: Evidence::Finding, ..alarm.keyed(VIOLATION) });
            }
            Verdict::Environment | Verdict::Vacuous if is_explained => self.passes = 0,
            Verdict::Vacuous if self.vacuous < self.vacuous_to_fire => self.passes = 0,
            verdict => self.fire_for_window(verdict, why, number, Some(folder)),
        }
    }

    fn fire_for_window(&mut self, verdict: Verdict, why: String, number: u64, folder: Option<&Path>) {
        self.passes = 0;
        let alarm =
            Alarm::new(&format!("window-{}", verdict.name()), why, number, folder.map(Path::to_owned));
        self.reporter.fire(alarm.keyed(WINDOW));
    }
}

/// The verdict that a window would have without its missed objectives, which have their own alarms.
fn without_objectives(results: &Results) -> Verdict {
    let violations = || results.reasons.iter().filter(|reason| reason.verdict == Verdict::Violation);
    let are_objectives = violations().next().is_some()
        && violations().all(|reason| reason.anomaly.as_deref() == Some(SLO_MISSED));
    if results.verdict == Verdict::Violation && are_objectives {
        return results.also.first().copied().unwrap_or(Verdict::Pass);
    }
    results.verdict
}
