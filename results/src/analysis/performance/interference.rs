//! Decides which misses can be explained by the CPU use of processes outside the run
//! (`docs/guides/performance.md#busy-machines`).
//!
//! A *miss* is a missed objective or deadline. Only a miss is ever changed, and only into an undecided result. Time is *affected*
//! if those processes kept the machine busy then, and so is a request that overlaps such time.
//!
//! | miss | undecided if |
//! |---|---|
//! | `metastable-failure` | the machine was busy near the deadline, and the failures are not mostly throttling. With `--recovery 10s`, at least half of the last 5 s must be affected; other deadlines scale accordingly |
//! | `not-recovered` | half of the time allowed was affected, or half of the final reads' time if those failed |
//! | latency, `availability` | it would be met had every affected request been served at once, except the throttled ones |
//! | `throughput`, `recovery` | it would be met without the affected time |
//! | `quiet.*`, `noisy.*` | as for latency |
//! | `survivor.availability` | any of the time under faults was affected |
//! | `baseline.*`, either table's throughput, `quiet.goodput` without `--rate` | any of the main phase was affected |

use growler_plan::Plan;

use super::requests::{Load, Origin, Request};
use super::{measure, neighbours};
use crate::analysis::availability::overlaps;
use crate::files::phase_kind::PhaseKind;
use crate::files::test_file::{Neighbours, Recovery, TestFile};
use crate::history::long::Operations;
use crate::verdict::busy_time::BusyTime;
use crate::verdict::figures::{
    BASELINE, Evaluation, Figure, Metric, NOISY, Performance, QUIET, SURVIVOR, Scope, Status,
};

impl BusyTime {
    /// Whether any of the main phase was affected.
    pub(crate) fn affects_main_phase(&self, test: &TestFile) -> bool {
        let main = PhaseKind::Main.find(&test.timings);
        main.is_some_and(|phase| self.within(&(phase.start_ns..phase.end_ns)) > 0)
    }

    /// The recovery with the earliest times that it might have had on an idle machine.
    fn recovery_at_best(&self, heal: &Recovery) -> Recovery {
        let allowed = heal.healed_ns..heal.cut_short_ns.unwrap_or(heal.deadline_ns);
        let mut best = heal.clone();
        best.recovered_ns = self.served_at_best(&allowed, heal.recovered_ns);
        best.cut_short_ns = heal.cut_short_ns.and_then(|at| self.served_at_best(&allowed, Some(at)));
        best.per.iter_mut().for_each(|probe| probe.acked_ns = self.served_at_best(&allowed, probe.acked_ns));
        best
    }

    /// Whether the machine was busy between a request's due time and its end. A throttled request never counts, because a lack
    /// of CPU does not cause throttling.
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

    /// The figures of the quiet and noisy tables of the workload `noisy-neighbour`, if each affected request had been served at
    /// once. Requests from before the noisy table's load began are left unchanged, because a better baseline would make the
    /// ratios worse.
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

/// The effect of a busy machine on a run's objectives.
#[derive(Debug, Clone, Default)]
pub(crate) struct Interference {
    busy: BusyTime,
    /// `None` if the load was not affected.
    load: Option<AffectedLoad>,
}

#[derive(Debug, Clone)]
struct AffectedLoad {
    at_best: Performance,
    noise_at_best: Option<Performance>,
    /// The affected time in the main phase, and the part of it in fault windows.
    affected_ns: u64,
    affected_faults_ns: u64,
}

impl Interference {
    pub(crate) fn of(operations: Operations<'_>, test: Option<&TestFile>, plan: Option<&Plan>) -> Self {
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
        Self { busy, load }
    }

    /// Makes a missed objective undecided if an idle machine might have met it, and appends the reason to its explanation.
    /// `is_met` says whether a value of `figure` meets the objective.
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
}

impl AffectedLoad {
    /// The best value that a figure might have had on an idle machine, given its `measured` value. If it was affected but cannot
    /// be bounded, that is 0 or infinity. `None` if the figure was not measured, or cannot be bounded and was not affected.
    fn at_best(&self, figure: &Figure, measured: f64) -> Option<f64> {
        // The value for a figure that cannot be bounded: the best possible one.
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
