//! Checks each window, reports its verdict, and combines the verdicts.

use std::path::Path;
use std::sync::Arc;

use growler_results::schema::Versioned;
use growler_results::verdict::{Results, Verdict};
use tokio::sync::mpsc::Receiver;

use super::alarm::Alarm;
use super::reporter::Reporter;
use super::retention::Retention;
use super::settings::Settings;
use crate::interrupt::Interrupt;
use crate::run::Unchecked;
use crate::terminal::{print, print_json_line, say, warn};

/// The watch's verdict is the first of these that a window had, else a pass. A signal is its normal end.
const MOST_SEVERE_FIRST: [Verdict; 6] = [
    Verdict::Violation,
    Verdict::Internal,
    Verdict::Usage,
    Verdict::Environment,
    Verdict::Unknown,
    Verdict::Vacuous,
];

pub(super) struct Verdicts {
    reporter: Arc<Reporter>,
    interrupt: Interrupt,
    retention: Retention,
    fail_fast: bool,
    json: bool,
    counts: [(Verdict, u64); 8],
    previous: Verdict,
}

impl Verdicts {
    pub(super) fn new(settings: &Settings, reporter: Arc<Reporter>, interrupt: Interrupt) -> Self {
        Self {
            reporter,
            interrupt,
            retention: Retention::new(&settings.options.retention),
            fail_fast: settings.fail_fast,
            json: settings.json,
            counts: Verdict::ALL.map(|verdict| (verdict, 0)),
            previous: Verdict::Pass,
        }
    }

    /// Checks windows until no more come, and returns the verdict of the watch.
    pub(super) async fn check_all(mut self, mut queued: Receiver<(u64, Unchecked)>) -> Verdict {
        while let Some((number, window)) = queued.recv().await {
            let (folder, had_outage, had_alarm) =
                (window.folder.path().to_owned(), window.had_outage, window.had_alarm);
            let checked = tokio::select! {
                biased;
                () = self.interrupt.wait_insisted() => Err("interrupted twice".to_owned()),
                results = window.check() => results.map_err(|e| format!("{e:#}")),
            };
            let verdict = match checked {
                Ok(results) => {
                    self.print(number, &folder, &results);
                    self.raise(number, &folder, &results, had_outage);
                    // The signal that ends a watch must not hide an outage.
                    let is_hidden = had_outage && results.verdict == Verdict::Interrupted;
                    if is_hidden { Verdict::Environment } else { results.verdict }
                }
                Err(why) => {
                    let why = format!("not checked: {why}; `growler check` can still do it");
                    self.reporter.alarms.raise(Alarm::new(
                        "window-unknown",
                        why,
                        number,
                        Some(folder.clone()),
                    ));
                    Verdict::Unknown
                }
            };
            self.previous = verdict;
            self.reporter.metrics.window(verdict);
            self.counts.iter_mut().for_each(|(counted, count)| *count += u64::from(*counted == verdict));
            self.retention.add(&folder, if had_alarm { Verdict::Violation } else { verdict });
            if self.fail_fast && verdict == Verdict::Violation {
                self.interrupt.halt(format!("window {number} had a violation (--fail-fast)"));
            }
        }
        let seen = self.counts.iter().filter(|(_, count)| *count > 0);
        let counts: Vec<_> =
            seen.clone().map(|(verdict, count)| format!("{count} {}", verdict.name())).collect();
        say(&format!("windows: {}", if counts.is_empty() { "none".to_owned() } else { counts.join(", ") }));
        self.retention.summary().iter().for_each(|line| warn(line));
        let worst =
            MOST_SEVERE_FIRST.into_iter().find(|severe| seen.clone().any(|(verdict, _)| verdict == severe));
        worst.unwrap_or(Verdict::Pass)
    }

    fn print(&self, number: u64, folder: &Path, results: &Results) {
        if self.json {
            if let Err(e) = print_json_line(&Versioned::new(results)) {
                warn(&format!("cannot print the results of window {number}: {e}"));
            }
            return;
        }
        let (stats, verdict) = (&results.stats, results.verdict.name());
        let counts = format!("{} ok, {} fail, {} info", stats.ok, stats.fail, stats.info);
        let reason = results.reasons.first().filter(|_| results.verdict != Verdict::Pass);
        let reason = reason.map(|reason| format!("  {reason}")).unwrap_or_default();
        print(&format!("window {number}: {verdict}  {counts}  {}{reason}", folder.display()));
    }

    /// Every violation raises an alarm. Any other failure raises one when it begins, unless an outage has raised one.
    fn raise(&self, number: u64, folder: &Path, results: &Results, had_outage: bool) {
        let (verdict, run) = (results.verdict, Some(folder.to_owned()));
        let is_news = match verdict {
            Verdict::Pass | Verdict::Interrupted => false,
            Verdict::Violation => true,
            _ => verdict != self.previous && !had_outage,
        };
        if !is_news {
            return;
        }
        let mut anomalies = results.all_worth_telling().into_iter().map(|(_, anomaly)| anomaly);
        let anomaly = anomalies.find(|anomaly| !results.allowed.contains(&anomaly.kind));
        self.reporter.alarms.raise(match anomaly {
            Some(anomaly) => Alarm::of(anomaly, number, run),
            None => {
                Alarm::new(&format!("window-{}", verdict.name()), results.reasons.join("; "), number, run)
            }
        });
    }
}
