//! Shows a test's progress on standard error: one updating line on a terminal, and otherwise periodic lines that list the
//! faults since the previous one. The remaining time is that of the load, or an estimate for the cases that are due.
//!
//! A *case* is a short sequence of requests that the workload `api` sends as one test.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use growler_nemesis::run::ActiveFault;
use growler_nemesis::scenario::messages::ScenarioProgress;
use growler_nemesis::stage::Capability;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use itertools::Itertools;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::load::{Counters, Load};
use crate::clock::RunClock;
use crate::spec::needs;
use crate::terminal::{is_watched, say};

/// Time between two plain lines, where standard error is not a terminal.
const PLAIN_EVERY: Duration = Duration::from_secs(5);
const REDRAW_EVERY: Duration = Duration::from_millis(200);

/// The display of one run. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Progress {
    bar: Option<ProgressBar>,
    is_silent: bool,
    scenario: watch::Sender<Option<ScenarioProgress>>,
}

impl Progress {
    pub(crate) fn new() -> Self {
        if !is_watched() {
            return Self::default();
        }
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
        bar.set_style(
            ProgressStyle::with_template("{spinner} {prefix:<12} {wide_msg}")
                .unwrap_or_else(|_| ProgressStyle::default_spinner()),
        );
        bar.enable_steady_tick(REDRAW_EVERY);
        Self { bar: Some(bar), ..Self::default() }
    }

    pub(crate) fn silent() -> Self {
        Self { is_silent: true, ..Self::default() }
    }

    pub(crate) fn show_scenario(&self, scenario: Option<ScenarioProgress>) {
        self.scenario.send_replace(scenario);
    }

    fn scenario(&self) -> String {
        match &*self.scenario.borrow() {
            Some(ScenarioProgress { name, percent_met }) => {
                format!("  goals {percent_met} % met, in {}", name.escape_debug())
            }
            None => String::new(),
        }
    }

    /// Prints a line that stays on the screen, unless the display is silent.
    pub(crate) fn say(&self, line: &str) {
        match &self.bar {
            Some(bar) => bar.suspend(|| say(line)),
            None if self.is_silent => (),
            None => say(line),
        }
    }

    pub(crate) fn phase(&self, name: &'static str, detail: &str) {
        match &self.bar {
            Some(bar) => {
                bar.set_prefix(name);
                bar.set_message(detail.to_owned());
            }
            None if detail.is_empty() => self.say(name),
            None => self.say(&format!("{name}: {detail}")),
        }
    }

    /// Spawns a task that periodically shows the rate and counts of all `loads`, the remaining time and the active `faults`, until the
    /// returned handle is aborted. `phase_end` is when the current phase ends, if that is known. `client_links` means that
    /// faults reach only the links between clients and nodes.
    pub(crate) fn follow(
        &self,
        loads: Vec<Arc<Load>>,
        clock: RunClock,
        phase_end: watch::Receiver<Option<Duration>>,
        mut faults: watch::Receiver<Vec<ActiveFault>>,
        client_links: bool,
    ) -> JoinHandle<()> {
        let display = self.clone();
        tokio::spawn(async move {
            let every = if display.bar.is_some() { REDRAW_EVERY } else { PLAIN_EVERY };
            let (load, mut before) = (&loads[0], 0);
            let mut cases = CaseProgress::new(load.owed_cases(), clock.elapsed());
            let mut changes = FaultChanges { client_links, ..FaultChanges::default() };
            loop {
                let line_due = tokio::time::sleep(every);
                tokio::pin!(line_due);
                loop {
                    tokio::select! {
                        () = &mut line_due => break,
                        Ok(()) = faults.changed() => changes.update(&faults.borrow_and_update()),
                    }
                }
                let total = |counter: fn(&Counters) -> &AtomicU64| -> u64 {
                    loads.iter().map(|load| counter(&load.counters).load(Ordering::Relaxed)).sum()
                };
                let [ok, fail, info] = [total(|all| &all.ok), total(|all| &all.fail), total(|all| &all.info)];
                let done = ok + fail + info;
                let rate = (done - before) as f64 / every.as_secs_f64();
                before = done;
                let end = phase_end.borrow().map(|end| end + load.paused());
                let left = end.map(|end| end.saturating_sub(clock.elapsed()).as_secs());
                cases.update(load.owed_cases(), load.dropped_cases(), clock.elapsed());
                let left = left.or_else(|| cases.seconds_left());
                let left =
                    left.map(|seconds| format!("{seconds:>3} s left  ")).unwrap_or_default() + &cases.count();
                let doing = match load.paused_for() {
                    Some(wait) => format!("  load paused for {} s, until the replicas agree", wait.as_secs()),
                    None => display.scenario(),
                };
                let counts = format!("{left}{rate:>6.0} ops/s  ok {ok}  fail {fail}  info {info}{doing}");
                match &display.bar {
                    Some(bar) => bar.set_message(format!("{counts}  faults: {}", changes.in_force())),
                    None => display.say(&format!("  {counts}  faults: {}", changes.take())),
                }
            }
        })
    }

    pub(crate) fn finish(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

/// How far a workload is with its cases.
struct CaseProgress {
    total: usize,
    owed: usize,
    dropped: usize,
    began: Duration,
    elapsed: Duration,
}

impl CaseProgress {
    fn new(total: usize, now: Duration) -> Self {
        Self { total, owed: total, dropped: 0, began: now, elapsed: Duration::ZERO }
    }

    /// Updates the counts from the numbers of cases that are still pending (`owed`) and that were `dropped` so far. The pending
    /// count never grows, since repeating and shrinking a case adds no new one. Dropped cases leave the total.
    fn update(&mut self, owed: usize, dropped: usize, now: Duration) {
        self.total = self.total.saturating_sub(dropped.saturating_sub(self.dropped));
        self.dropped = dropped;
        self.owed = self.owed.min(owed).min(self.total);
        self.elapsed = now.saturating_sub(self.began);
    }

    fn done(&self) -> usize {
        self.total - self.owed
    }

    /// Estimates the remaining seconds from the mean time per case so far. `None` until a case is done.
    fn seconds_left(&self) -> Option<u64> {
        let per_case = self.elapsed.checked_div(u32::try_from(self.done()).ok()?)?;
        Some(per_case.checked_mul(u32::try_from(self.owed).ok()?)?.as_secs())
    }

    fn count(&self) -> String {
        if self.total > 1 { format!("cases {}/{}  ", self.done(), self.total) } else { String::new() }
    }
}

/// The active faults, and those that were healed since the last line.
#[derive(Debug, Default)]
struct FaultChanges {
    client_links: bool,
    now: Vec<ActiveFault>,
    ended: Vec<String>,
}

impl FaultChanges {
    fn update(&mut self, now: &[ActiveFault]) {
        let is_in = |all: &[ActiveFault], one: &ActiveFault| all.iter().any(|fault| fault.index == one.index);
        // A fault's targets may be known only after it began.
        let ended = self.now.iter().filter(|fault| !is_in(now, fault)).map(|fault| self.describe(fault));
        self.ended.extend(ended.collect::<Vec<_>>());
        self.now = now.to_vec();
    }

    fn in_force(&self) -> String {
        if self.now.is_empty() {
            return "none".to_owned();
        }
        self.now.iter().map(|fault| self.describe(fault)).collect::<Vec<_>>().join(", ")
    }

    /// Lists the active faults and those that were healed since the last call, and forgets the healed ones.
    fn take(&mut self) -> String {
        let ended = std::mem::take(&mut self.ended);
        if ended.is_empty() {
            return self.in_force();
        }

        let counted = |fault: &String| match ended.iter().filter(|other| *other == fault).count() {
            1 => fault.clone(),
            times => format!("{fault} ({times} times)"),
        };
        format!("{}; ended: {}", self.in_force(), ended.iter().unique().map(counted).join(", "))
    }

    fn describe(&self, fault: &ActiveFault) -> String {
        let is_of_links = needs(&fault.fault).contains(&Capability::Network);
        let reach = if self.client_links && is_of_links { " (client links only)" } else { "" };
        format!("{} {}{reach}", fault.fault, fault.targets.join("+"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fault(index: usize, fault: &str, targets: &[&str]) -> ActiveFault {
        let targets = targets.iter().map(|&target| target.to_owned()).collect();
        ActiveFault { index, fault: fault.to_owned(), targets, since: 0 }
    }

    #[test]
    fn the_time_left_follows_from_the_cases_done() {
        let mut cases = CaseProgress::new(1_000, Duration::from_secs(5));
        assert_eq!(cases.seconds_left(), None);

        cases.update(800, 0, Duration::from_secs(15));
        assert_eq!((cases.count().trim(), cases.seconds_left()), ("cases 200/1000", Some(40)));

        // The load's end drops 700 cases that no baseline records.
        cases.update(100, 700, Duration::from_secs(15));
        assert_eq!((cases.count().trim(), cases.seconds_left()), ("cases 200/300", Some(5)));
        assert_eq!(CaseProgress::new(0, Duration::ZERO).count(), "");
    }

    #[test]
    fn a_line_tells_what_came_and_went_since_the_last_one_and_what_is_there() {
        let mut changes = FaultChanges::default();
        assert_eq!(changes.take(), "none");
        changes.update(&[fault(0, "kill", &[])]);
        changes.update(&[fault(0, "kill", &["n1"])]);
        changes.update(&[]);
        changes.update(&[fault(2, "kill", &["n1"])]);
        changes.update(&[]);
        assert_eq!(changes.take(), "none; ended: kill n1 (2 times)");
        changes.update(&[fault(1, "partition", &["n1", "n2"])]);
        assert_eq!(changes.take(), "partition n1+n2");
        let mut changes = FaultChanges { client_links: true, ..FaultChanges::default() };
        changes.update(&[fault(0, "partition", &["n1"]), fault(1, "kill", &["n2"])]);
        assert_eq!(changes.in_force(), "partition n1 (client links only), kill n2");
    }
}
