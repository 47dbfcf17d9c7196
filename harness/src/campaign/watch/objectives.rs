//! Decides the objectives of a watch over as many windows as they need, and raises their alarms.

use std::path::Path;

use growler_checker::anomaly::{SLO_MISSED, admits};
use growler_results::internal::{Decision, SequentialTest};
use growler_results::objective::{Objective, Status};
use growler_results::performance::Metric;
use growler_results::verdict::{Results, Verdict};

use super::alarm::Alarm;
use super::reporter::Reporter;
use crate::spec::TestSpec;
use crate::terminal::say;

/// An objective that has no sample in this many passing windows in a row raises an alarm.
const UNMEASURED_MAX: u32 = 10;

struct Watched {
    objective: String,
    test: SequentialTest,
    /// The passing windows since its last sample.
    unmeasured: u32,
    was_missed: bool,
}

pub(super) struct Objectives {
    all: Vec<Watched>,
    /// Whether `--allow` accepts a miss.
    is_allowed: bool,
}

impl Objectives {
    pub(super) fn new(spec: &TestSpec, reporter: &Reporter) -> Self {
        let watched = |objective: &Objective| Watched {
            objective: objective.to_string(),
            test: SequentialTest::new(objective.figure().metric, objective.samples_needed()),
            unmeasured: 0,
            was_missed: false,
        };
        let all: Vec<_> = spec.options.slo.iter().map(watched).collect();
        all.iter().for_each(|one| reporter.metrics.objective(&one.objective, Status::Undecided));
        Self { all, is_allowed: spec.options.allow.iter().any(|name| admits(name, SLO_MISSED)) }
    }

    /// Adds a window. True if it completes the proof of a miss that is not allowed.
    pub(super) fn add(&mut self, number: u64, folder: &Path, results: &Results, reporter: &Reporter) -> bool {
        let fire = |kind, key: String, why| {
            reporter.alarms.fire(Alarm::new(kind, why, number, Some(folder.to_owned())).keyed(&key));
        };
        let mut is_violation = false;
        for Watched { objective, test, unmeasured, was_missed } in &mut self.all {
            let Some(evaluation) = results.objectives.iter().find(|one| one.objective == *objective) else {
                continue;
            };
            let (missed_key, unmeasured_key) =
                (format!("objective:{objective}"), format!("unmeasured:{objective}"));
            if evaluation.measured.is_some_and(|measured| measured.samples > 0) {
                *unmeasured = 0;
                reporter
                    .alarms
                    .resolve(&unmeasured_key, format!("the objective {objective} has samples again"));
            } else if results.verdict == Verdict::Pass {
                *unmeasured = unmeasured.saturating_add(1);
                if *unmeasured >= UNMEASURED_MAX {
                    let why = &evaluation.explanation;
                    let why =
                        format!("the objective {objective} had no sample in {unmeasured} windows: {why}");
                    fire("objective-unmeasured", unmeasured_key, why);
                }
            }
            let before = test.status();
            match evaluation.counts.as_ref().and_then(|counts| test.add(counts)) {
                Some(Decision::Missed(counts)) => {
                    *was_missed = true;
                    let why = format!("the objective {objective} is missed: {counts}");
                    if !self.is_allowed {
                        is_violation = true;
                        fire(SLO_MISSED, missed_key, why);
                    } else if before != Status::Missed {
                        say(&format!("{why} (allowed)"));
                    }
                }
                Some(Decision::Met(counts)) if before != Status::Met => {
                    let why = format!("the objective {objective} is met: {counts}");
                    say(&why);
                    reporter.alarms.resolve(&missed_key, why);
                }
                _ => (),
            }
            reporter.metrics.objective(objective, test.status());
        }
        is_violation
    }

    /// Prints how each objective ends, and returns what that adds to the verdict of the watch.
    pub(super) fn finish(&self) -> Verdict {
        let mut verdict = Verdict::Pass;
        for Watched { objective, test, was_missed, .. } in &self.all {
            let status = test.status();
            let earlier =
                if *was_missed && status != Status::Missed { ", but was missed earlier" } else { "" };
            let advice = if status == Status::Undecided { "; it needs more windows" } else { "" };
            say(&format!("objective {objective}: {}{earlier}{advice}", status.name()));
            if *was_missed && !self.is_allowed {
                verdict = Verdict::Violation;
            } else if status == Status::Undecided {
                verdict = verdict.combine(Verdict::Vacuous);
            }
        }
        verdict
    }
}

/// For each objective, what it takes to show that it is met.
pub(super) fn outlook(window: &TestSpec) -> impl Iterator<Item = String> {
    window.options.slo.iter().map(|objective| {
        let needed = objective.samples_needed();
        if objective.figure().metric == Metric::Recovery {
            return format!("the objective {objective} needs a window with a fault");
        }
        let windows = window.load.rate.map_or_else(String::new, |rate| {
            let windows = (needed as f64 / (rate * window.load.time.as_secs_f64())).ceil().max(1.0);
            format!(", which take at least {windows} window{}", if windows > 1.0 { "s" } else { "" })
        });
        format!("the objective {objective} needs {needed} samples or more{windows}")
    })
}
