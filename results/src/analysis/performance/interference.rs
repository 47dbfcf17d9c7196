//! Which misses the CPU use of processes outside the run can explain (`docs/checks/performance.md#busy-machines`).
//!
//! Only a miss is ever changed, and only into an undecided result.

use std::ops::Range;

use growler_checker::anomaly::NOT_RECOVERED;
use growler_checker::internal::Report;

use super::requests::{Load, Origin, Request};
use super::{measure, neighbours};
use crate::analysis::availability::overlaps;
use crate::files::outside_cpu::BusyPeriod;
use crate::files::phase_kind::PhaseKind;
use crate::files::test_file::{Neighbours, Recovery, TestFile};
use crate::history::long::Operations;
use crate::plan::PlanFile;
use crate::text::words::duration;
use crate::verdict::figures::{
    BASELINE, Evaluation, Figure, Metric, NOISY, Performance, QUIET, SURVIVOR, Scope, Status,
};
use crate::verdict::{RecoveryMiss, Results, VerdictInput};

/// The time that other processes affected: each busy period, and as long again for the queues that it left to drain.
#[derive(Debug, Clone, Default)]
pub(crate) struct BusyTime {
    periods: Vec<BusyPeriod>,
    /// Disjoint and in order.
    windows: Vec<(u64, u64)>,
}

impl BusyTime {
    pub(crate) fn of(test: &TestFile) -> Self {
        let mut periods = test.outside_cpu.as_ref().map(|cpu| cpu.busy.clone()).unwrap_or_default();
        periods.retain(|period| period.start_ns < period.end_ns);
        periods.sort_unstable_by_key(|period| period.start_ns);
        let mut windows: Vec<(u64, u64)> = Vec::new();
        for &BusyPeriod { start_ns, end_ns, .. } in &periods {
            let drained_ns = end_ns.saturating_add(end_ns - start_ns);
            match windows.last_mut() {
                Some((_, to)) if start_ns <= *to => *to = drained_ns.max(*to),
                _ => windows.push((start_ns, drained_ns)),
            }
        }
        Self { periods, windows }
    }

    /// How much of `period` was affected, ns.
    fn within(&self, period: &Range<u64>) -> u64 {
        self.windows.iter().map(|&(from, to)| to.min(period.end).saturating_sub(from.max(period.start))).sum()
    }

    /// Whether any of the main phase was affected.
    pub(crate) fn affects_main_phase(&self, test: &TestFile) -> bool {
        let main = PhaseKind::Main.find(&test.timings);
        main.is_some_and(|phase| self.within(&(phase.start_ns..phase.end_ns)) > 0)
    }

    /// Whether at least half of `period` was affected.
    pub(super) fn dominates(&self, period: &Range<u64>) -> bool {
        !period.is_empty() && self.within(period) >= (period.end - period.start).div_ceil(2)
    }

    /// What the other processes took, as a clause. `None` if the machine was never busy.
    pub(crate) fn describe(&self) -> Option<String> {
        let sum = |part: fn(&BusyPeriod) -> u64| self.periods.iter().map(part).reduce(u64::saturating_add);
        let (taken_ns, length_ns) = (sum(|p| p.taken_ns)?, sum(|p| p.end_ns - p.start_ns)?);
        Some(format!(
            "the machine was busy: processes outside the run took {:.0} % of the CPU for {}",
            100.0 * taken_ns.min(length_ns) as f64 / length_ns as f64,
            duration(length_ns)
        ))
    }

    /// The earliest time at which a probe might have been served on a quiet machine. Probes stop at the deadline, so
    /// one that was never served has a time only if most of its wait was affected.
    fn served_at_best(&self, allowed: &Range<u64>, served_ns: Option<u64>) -> Option<u64> {
        let at = served_ns.or(self.dominates(allowed).then_some(allowed.end))?;
        Some(at - self.within(&(allowed.start..at)))
    }

    fn recovery_at_best(&self, heal: &Recovery) -> Recovery {
        let allowed = heal.healed_ns..heal.cut_short_ns.unwrap_or(heal.deadline_ns);
        let mut best = heal.clone();
        best.recovered_ns = self.served_at_best(&allowed, heal.recovered_ns);
        best.cut_short_ns = heal.cut_short_ns.and_then(|at| self.served_at_best(&allowed, Some(at)));
        best.per.iter_mut().for_each(|probe| probe.acked_ns = self.served_at_best(&allowed, probe.acked_ns));
        best
    }

    fn explains(&self, miss: &RecoveryMiss) -> bool {
        let allowed = miss.healed_ns..miss.healed_ns.saturating_add(miss.allowed_ns);
        self.within(&allowed) > 0
            && self.served_at_best(&allowed, miss.recovered_ns).is_some_and(|at| at <= allowed.end)
    }

    /// Whether a request was affected. A lack of CPU does not cause throttling.
    pub(super) fn affects(&self, request: &Request) -> bool {
        !request.is_throttled && overlaps(&self.windows, request.due_ns, request.end_ns)
    }

    /// The figures if each affected request had been served at once.
    fn figures_at_best(&self, load: Load<'_>) -> Performance {
        let adjust = |request: Request| {
            if !self.affects(&request) {
                return request;
            }
            Request { end_ns: request.due_ns, is_served: request.origin != Origin::Backlog, ..request }
        };
        let recoveries: Vec<_> = load.recoveries.iter().map(|heal| self.recovery_at_best(heal)).collect();
        let load = Load { recoveries: &recoveries, adjust: Some(&adjust), ..load };
        measure::period(&load, load.period.clone())
    }

    /// The same for the tables of `noisy-neighbour`. The baseline stays, since a better one would make the ratios worse.
    fn noise_at_best(&self, load: Load<'_>, tables: &Neighbours) -> Performance {
        let adjust = |request: Request| {
            if request.due_ns < tables.noise_ns[0] || !self.affects(&request) {
                return request;
            }
            let (at, origin) = (request.due_ns, request.origin);
            let origin = if origin == Origin::Backlog { Origin::Client } else { origin };
            Request { sent_ns: at, end_ns: at, is_served: true, origin, ..request }
        };
        let load = Load { adjust: Some(&adjust), ..load };
        let mut performance = Performance::default();
        neighbours::add_noise(&mut performance, &load, tables, &load.period);
        performance
    }
}

/// The effect of a busy machine on a run's objectives and recoveries.
#[derive(Debug, Clone, Default)]
pub(crate) struct Interference {
    busy: BusyTime,
    /// `None` if the load was not affected.
    load: Option<AffectedLoad>,
    has_busy_final_reads: bool,
}

#[derive(Debug, Clone)]
struct AffectedLoad {
    at_best: Performance,
    noise_at_best: Option<Performance>,
    /// The affected time in the main phase, and the part of it in fault windows.
    affected_ns: u64,
    affected_faults_ns: u64,
}

/// Whether the check `recovery` is undecided.
#[must_use]
pub(crate) struct ExcusedRecovery(bool);

impl Interference {
    pub(crate) fn of(operations: Operations<'_>, test: Option<&TestFile>, plan: Option<&PlanFile>) -> Self {
        let Some(test) = test else { return Self::default() };
        let busy = BusyTime::of(test);
        let load = (!busy.windows.is_empty()).then(|| Load::of(operations, Some(test), plan)).flatten();
        let noise_at_best =
            |tables| Some(busy.noise_at_best(Load::of(operations, Some(test), plan)?, tables));
        let load = load.map(|load| {
            let in_main = |&(from, to): &(u64, u64)| from.max(load.period.start)..to.min(load.period.end);
            AffectedLoad {
                affected_ns: busy.within(&load.period),
                affected_faults_ns: load
                    .fault_windows
                    .iter()
                    .map(|window| busy.within(&in_main(window)))
                    .sum(),
                noise_at_best: test.neighbours.as_ref().and_then(noise_at_best),
                at_best: busy.figures_at_best(load),
            }
        });
        let final_reads = PhaseKind::FinalReads.find(&test.timings);
        let has_busy_final_reads = final_reads.is_some_and(|p| busy.dominates(&(p.start_ns..p.end_ns)));
        Self { busy, load, has_busy_final_reads }
    }

    /// Makes a missed objective undecided if a quiet machine might have met it.
    pub(crate) fn excuse(&self, evaluation: &mut Evaluation, figure: &Figure, is_met: impl Fn(f64) -> bool) {
        let (Status::Missed, Some(measured), Some(load), Some(why)) =
            (evaluation.status, evaluation.measured, &self.load, self.busy.describe())
        else {
            return;
        };
        if load.at_best(figure, measured.value).is_some_and(is_met) {
            evaluation.status = Status::Undecided;
            evaluation.explanation = format!("{}; {why}", evaluation.explanation);
        }
    }

    /// Removes the failures to recover that a busy machine can explain.
    pub(crate) fn excuse_recoveries(&self, input: &mut VerdictInput) -> ExcusedRecovery {
        let (Some(run), Some(why)) = (&mut input.run, self.busy.describe()) else {
            return ExcusedRecovery(false);
        };
        let misses = run.not_recovered.len();
        run.not_recovered.retain(|miss| !self.busy.explains(miss));
        let is_late = run.not_recovered.len() < misses;
        let ending = run.coverage.ending.as_mut();
        let unread = ending.filter(|ending| self.has_busy_final_reads && ending.is_not_recovered());
        let what = match unread {
            Some(ending) => {
                // Failed final reads are an anomaly only if growler gave the system time to respond.
                ending.ours = false;
                "final reads failed"
            }
            None if is_late => "the system did not serve again in time",
            None => return ExcusedRecovery(false),
        };
        if input.expectations.expect.iter().any(|name| name == NOT_RECOVERED) {
            input.expectations.relax();
        }
        input.inconclusive.push(format!("the check recovery is undecided: {what}, but {why}"));
        ExcusedRecovery(true)
    }
}

impl AffectedLoad {
    /// The best value that a figure might have had on a quiet machine.
    fn at_best(&self, figure: &Figure, measured: f64) -> Option<f64> {
        // Without a bound, any value is possible.
        let best = if figure.metric.higher_is_better() { f64::INFINITY } else { 0.0 };
        let is_rate = figure.metric == Metric::Throughput
            || (figure.metric == Metric::Goodput && !self.at_best.open_loop);
        match figure.operation.as_deref() {
            Some(QUIET | NOISY) if !is_rate => return Some(self.noise_at_best.as_ref()?.get(figure)?.value),
            Some(QUIET | NOISY | BASELINE) => return (self.affected_ns > 0).then_some(best),
            Some(SURVIVOR) => return (self.affected_faults_ns > 0).then_some(best),
            _ if !is_rate => return self.at_best.get(figure).map(|best| best.value),
            _ => {}
        }
        let Performance { duration_ns, faults_ns, .. } = self.at_best;
        let (length_ns, affected_ns) = match figure.scope {
            Scope::Overall => (duration_ns, self.affected_ns),
            Scope::Healthy => (duration_ns - faults_ns, self.affected_ns - self.affected_faults_ns),
            Scope::Faults => (faults_ns, self.affected_faults_ns),
        };
        // As if all requests had been served in the rest of the time.
        Some(match length_ns - affected_ns {
            0 => f64::INFINITY,
            quiet_ns => measured * (length_ns as f64 / quiet_ns as f64),
        })
    }
}

impl ExcusedRecovery {
    pub(crate) fn add_to(self, results: &mut Results) {
        if !self.0 {
            return;
        }
        if let Some(check) = results.checks.get_mut("recovery").filter(|check| check.anomalies.is_empty()) {
            *check = Report { unchecked: Some("it is undecided".to_owned()), ..Report::valid() }.view();
        }
    }
}
