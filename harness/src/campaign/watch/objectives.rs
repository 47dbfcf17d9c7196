//! Decides the objectives of a watch over as many windows as they need, and raises their alarms.

use std::path::Path;
use std::time::Duration;

use growler_checker::anomaly::{SLO_MISSED, admits};
use growler_results::analysis::objective::sequential::{Decision, SequentialTest};
use growler_results::analysis::objective::{Objective, Status};
use growler_results::analysis::performance::{Metric, Scope};
use growler_results::verdict::{Results, Verdict};

use super::alarm::Alarm;
use super::reporter::Reporter;
use crate::run::sampled_share;
use crate::spec::TestSpec;
use crate::terminal::say;

/// An objective that has no usable sample in this many passing windows in a row raises an alarm.
const UNMEASURED_MAX: u32 = 10;

struct Watched {
    objective: String,
    test: SequentialTest,
    /// The passing windows since its last usable sample, and why the last of them had none.
    unmeasured: Option<(u32, String)>,
    /// The windows that were beyond the limit, but maybe not by the system's fault.
    excused: u64,
    was_missed: bool,
}

pub(super) struct Objectives {
    all: Vec<Watched>,
    /// Whether `--allow` or `--expect` accepts a miss.
    is_allowed: bool,
}

impl Objectives {
    pub(super) fn new(spec: &TestSpec, reporter: &Reporter) -> Self {
        let watched = |objective: &Objective| Watched {
            objective: objective.to_string(),
            test: SequentialTest::new(objective.figure().metric, objective.samples_needed()),
            unmeasured: None,
            excused: 0,
            was_missed: false,
        };
        let all: Vec<_> = spec.options.slo.iter().map(watched).collect();
        all.iter().for_each(|one| reporter.metrics.objective(&one.objective, Status::Undecided));
        let mut accepted = spec.options.allow.iter().chain(&spec.options.expect);
        Self { all, is_allowed: accepted.any(|name| admits(name, SLO_MISSED)) }
    }

    /// Adds a window. True if it completes the proof of a miss that is not allowed.
    pub(super) fn add(&mut self, number: u64, folder: &Path, results: &Results, reporter: &Reporter) -> bool {
        let fire = |kind, key: String, why| {
            reporter.fire(Alarm::new(kind, why, number, Some(folder.to_owned())).keyed(&key));
        };
        let mut is_violation = false;
        for Watched { objective, test, unmeasured, excused, was_missed } in &mut self.all {
            let Some(evaluation) = results.objectives.iter().find(|one| one.objective == *objective) else {
                continue;
            };
            let (missed_key, unmeasured_key) =
                (format!("objective:{objective}"), format!("unmeasured:{objective}"));
            let is_excused = evaluation.counts.as_ref().is_some_and(|counts| test.is_excused(counts));
            if is_excused {
                *excused += 1;
                say(&format!("window {number} proves no miss of {objective}: {}", evaluation.explanation));
            }
            if evaluation.counts.as_ref().is_some_and(|counts| counts.samples > 0) && !is_excused {
                *unmeasured = None;
                let why = format!("the objective {objective} has usable samples again");
                reporter.alarms.resolve(&unmeasured_key, why);
            } else if results.verdict == Verdict::Pass {
                let windows = unmeasured.as_ref().map_or(1, |(windows, _)| windows.saturating_add(1));
                let why = &evaluation.explanation;
                *unmeasured = Some((windows, why.clone()));
                if windows >= UNMEASURED_MAX {
                    let why =
                        format!("the objective {objective} had no usable sample in {windows} windows: {why}");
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

    /// Whether an objective has been missed, and that is not allowed.
    pub(super) fn is_violated(&self) -> bool {
        !self.is_allowed && self.all.iter().any(|one| one.was_missed)
    }

    /// Prints how each objective ends, and returns what that adds to the verdict of the watch.
    pub(super) fn finish(&self) -> Verdict {
        let mut verdict = Verdict::Pass;
        for Watched { objective, test, unmeasured, excused, was_missed } in &self.all {
            let status = test.status();
            let earlier =
                if *was_missed && status != Status::Missed { ", but was missed earlier" } else { "" };
            let advice = match (status, unmeasured) {
                (Status::Undecided, Some((_, why))) => format!("; {why}"),
                (Status::Undecided, None) => "; it needs more windows".to_owned(),
                _ => String::new(),
            };
            let left_out = match excused {
                0 => String::new(),
                n => format!(" (windows beyond the limit that were not counted as a miss: {n})"),
            };
            say(&format!("objective {objective}: {}{earlier}{advice}{left_out}", status.name()));
            if status == Status::Undecided {
                verdict = Verdict::Vacuous;
            }
        }
        if self.is_violated() { Verdict::Violation } else { verdict }
    }
}

/// For each objective, what it takes to show that it is met. `total` is the length of the watch.
pub(super) fn outlook(window: &TestSpec, total: Option<Duration>) -> impl Iterator<Item = String> {
    window.options.slo.iter().map(move |objective| need(objective, window, total))
}

fn need(objective: &Objective, window: &TestSpec, total: Option<Duration>) -> String {
    let (figure, name) = (objective.figure(), format!("the objective {objective}"));
    if figure.metric == Metric::Recovery || figure.scope == Scope::Faults {
        if window.faults.kinds.is_empty() {
            return format!("warning: {name} cannot be decided without --faults");
        }
        if figure.metric == Metric::Recovery {
            return format!("{name} needs a window with a fault");
        }
    }
    let samples = objective.samples_needed();
    let needs = format!("{name} needs {samples} samples or more");
    let Some((rate, share)) = window.load.rate.zip(sampled_share(window, objective)) else { return needs };
    if figure.metric == Metric::Throughput {
        return match objective.is_met_by(rate) {
            true => needs,
            false => format!("warning: {name} cannot be met at {rate} ops/s"),
        };
    }
    let seconds = window.load.time.as_secs_f64();
    let windows = (samples as f64 / (share * rate * seconds)).ceil().max(1.0);
    let needs = format!("{needs}, which take about {windows} window{}", if windows > 1.0 { "s" } else { "" });
    match total.map(|total| (total.as_secs_f64() / seconds).ceil()) {
        Some(planned) if planned < windows => format!("warning: {needs}, and --time allows {planned}"),
        _ => needs,
    }
}
