//! The least load and caps with which a run on a healthy system can be expected to reach a verdict.
//!
//! The latency is unknown before a run, so the figures hold for the least favourable one, and include a margin.
//!
//! They assume the default keys and clients, and any latency up to 5 ms, or 90 ms with `--allow-remote`. So a smaller run
//! may still pass.
//!
//! A *cap* is a limit on a run's requests or capacity units, such as `--max-requests`. An *objective* (`--slo`) is a limit on a
//! performance *figure*, such as the p99 latency of reads. `--min-exposure` is the required number of writes that overlap another
//! write of their key.

use std::fmt;
use std::time::Duration;

use growler_checker::history::{Event, EventType, Number, Process};
use growler_plan::{FaultEntry, Plan};
use growler_results::analysis::objective::Objective;
use growler_results::analysis::performance::{Figure, Metric, Scope};
use growler_results::verdict::OPEN_MIN;
use growler_workloads::builtin::api::REMOTE_SESSIONS;
use growler_workloads::descriptor::TableKind;
use growler_workloads::descriptor::cost::{Contribution, Spending};
use growler_workloads::tables::Tables;
use growler_workloads::workload::{Context, Invocation, Next};

use super::estimate::{LATENCY, shares, uncapped};
use crate::clock::nanoseconds;
use crate::run::faults;
use crate::run::shape::{is_remote, shape};
use crate::spec::TestSpec;

/// The factor by which a cap must exceed the expected spending: the load may use only 90 % of it, and the estimate may be low.
const CAP_MARGIN: f64 = 1.4;

/// The requests, write units and read units that are added to the needed caps: room for reservations, and for polling a stream,
/// an index or an expiring item.
const CAP_SLACK: [f64; 3] = [400.0, 150.0, 400.0];

/// The seconds that an operation on a remote endpoint is assumed to take at most.
const REMOTE_LATENCY: f64 = 0.09;

/// The least fraction of operations that count towards `--min-exposure` in a closed loop, where all clients are always busy.
const BUSY_CONTENDED: f64 = 0.05;

/// The most operations that are drawn from a generator to estimate the fraction that one function has.
const DRAWS: u32 = 4000;

/// The fraction of operations that a function is assumed to have if it cannot be estimated from the workload's generator.
const SHARE_ASSUMED: f64 = 0.25;

/// The operations and the time of load that one run needs for a verdict. The needed rate and caps follow from them.
pub(crate) struct Need<'s> {
    pub(super) spec: &'s TestSpec,
    /// What one operation adds, on average, towards `--min-ok` and `--min-exposure`.
    each: Contribution,
    /// The first workload's part of the operations. Only it must reach `--min-exposure` and the objectives.
    lead_share: f64,
    /// The operations that `--min-ok` or the most demanding `--slo` needs, and the option that needs them.
    samples: (f64, String),
    /// The seconds that an operation is assumed to take at most.
    latency: f64,
    /// The seconds that the clients need to complete `samples`, however high the rate is.
    busy: f64,
    /// How long its load must last, for a restore or for each kind of fault.
    pub(super) time: Duration,
}

impl<'s> Need<'s> {
    pub(crate) fn of(spec: &'s TestSpec, min_ok: u64) -> Self {
        let (options, load) = (&spec.options, &spec.load);
        let lanes = shares(spec);
        let lead_share = lanes[0].1;
        let mut each = Contribution {
            ok: lanes.iter().map(|(lane, share)| share * contribution(lane).ok).sum(),
            contended: lead_share * contribution(spec).contended,
        };
        let mut samples = (trials(min_ok, each.ok), format!("--min-ok {min_ok}"));
        for objective in &options.slo {
            let needed = sampled_share(spec, objective)
                .map(|share| trials(objective.samples_needed(), lead_share * share));
            if let Some(needed) = needed.filter(|needed| *needed > samples.0) {
                samples = (needed, format!("--slo '{objective}'"));
            }
        }
        // The endpoint's address cannot show that it is remote, because a tunnel has a loopback address.
        let is_distant = options.allow_remote;
        // Contention needs no extra operations with one client, or if faults delay local requests, which makes many overlap.
        if load.concurrency == 1 || !(is_distant || spec.faults.kinds.is_empty()) {
            each.contended = 0.0;
        }
        let latency = if is_distant { REMOTE_LATENCY } else { LATENCY.as_secs_f64() };
        let clients = match spec.workload.tables() {
            Some(TableKind::Generated { has_indexes: true }) if is_remote(spec) => {
                options.concurrency.unwrap_or(REMOTE_SESSIONS)
            }
            _ => load.concurrency,
        };
        let busy =
            if is_distant || !options.slo.is_empty() { samples.0 * latency / clients as f64 } else { 0.0 };
        let faults =
            faults::plan(spec, nanoseconds(load.warm_up)).map_or(Duration::ZERO, |plan| last_debut(&plan));
        let time = faults.max(spec.workload.min_duration(spec.restores.tolerance)).min(load.time);
        Self { spec, each, lead_share, samples, latency, busy, time }
    }

    /// The number of operations that `--min-exposure` needs at `rate` operations per second (`None` is unlimited). 0 if the
    /// workload has no contention, or the rate is too low for the minimum to be enforced.
    fn contention(&self, rate: Option<f64>) -> f64 {
        let Contribution { ok, contended } = self.each;
        // An operation on several items is open once for each, and those with the most items take longest.
        let width = if ok > 1.0 { 2.0 * ok } else { 1.0 };
        let is_enforced = rate.is_none_or(|rate| rate * self.lead_share * self.latency * width >= OPEN_MIN);
        let share = if rate.is_some() { contended } else { contended.max(self.lead_share * BUSY_CONTENDED) };
        if is_enforced && contended > 0.0 { trials(self.spec.options.min_exposure, share) } else { 0.0 }
    }

    fn operations(&self, rate: Option<f64>) -> f64 {
        self.contention(rate).max(self.samples.0)
    }

    /// The seconds of load that the run needs at `rate` operations per second. `None` stands for a run without `--rate`.
    pub(crate) fn seconds(&self, rate: Option<f64>) -> f64 {
        rate.map_or(0.0, |given| self.operations(rate) / given).max(self.busy)
    }

    /// The least requests, write units and read units that the caps must allow at `rate` operations per second (`None` is
    /// unlimited). All are 0 with an external client, to which caps do not apply.
    pub(crate) fn caps(&self, rate: Option<f64>) -> [f64; 3] {
        // Caps do not reach an external client.
        if self.spec.client.is_some() {
            return [0.0; 3];
        }
        let operations = self.operations(rate).max(rate.unwrap_or(0.0) * self.time.as_secs_f64()).max(1.0);
        let time = rate.and_then(|rate| Duration::try_from_secs_f64(operations / rate).ok());
        let Spending { requests, writes, failed, reads } =
            uncapped(self.spec, operations, time.unwrap_or(self.spec.load.time));
        let spent = [requests, writes + failed, reads];
        std::array::from_fn(|at| (spent[at] * CAP_MARGIN + CAP_SLACK[at]).ceil())
    }
}

impl fmt::Display for Need<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (operations, (samples, option)) = (self.operations(self.spec.load.rate), &self.samples);
        let contention = format!("--min-exposure {}", self.spec.options.min_exposure);
        let reason = if operations > *samples { &contention } else { option };
        write!(f, "about {operations:.0} operations for {reason}")?;
        if self.time.is_zero() { Ok(()) } else { write!(f, ", and a load that lasts {:.0?}", self.time) }
    }
}

/// What one operation of the spec's own workload adds.
fn contribution(spec: &TestSpec) -> Contribution {
    match spec.workload.dynamodb.map(|workload| workload.contribution) {
        Some(each) if spec.client.is_none() => each,
        builtin => Contribution { ok: builtin.map_or(1.0, |each| each.ok.min(1.0)), contended: 0.0 },
    }
}

/// The number of trials needed for `successes`, with a margin of three standard deviations, if one trial yields `share`
/// successes on average.
fn trials(successes: u64, share: f64) -> f64 {
    let successes = successes as f64;
    ((successes + 3.0 * (successes * share.max(1.0)).sqrt()) / share).ceil()
}

/// The planned time by which each kind of fault in the plan has been injected and healed once. Zero without faults.
fn last_debut(plan: &Plan) -> Duration {
    let mut seen = std::collections::BTreeSet::new();
    let debuts = plan.faults.iter().filter(|fault| seen.insert(&fault.fault));
    Duration::from_nanos(debuts.map(|fault| fault.due()[1]).max().unwrap_or(0))
}

/// Estimates the fraction of a run's operations that are samples for an objective: those of its function, in its part of the
/// run. `None` for recovery, goodput and slowdown, which do not count operations as samples, or if that part is empty.
pub(crate) fn sampled_share(spec: &TestSpec, objective: &Objective) -> Option<f64> {
    let figure = objective.figure();
    if matches!(figure.metric, Metric::Recovery | Metric::Goodput | Metric::Slowdown) {
        return None;
    }
    let (time, plan) = (nanoseconds(spec.load.time), faults::plan(spec, nanoseconds(spec.load.warm_up)));
    let mut windows: Vec<_> = plan.iter().flat_map(|plan| &plan.faults).map(FaultEntry::due).collect();
    windows.sort_unstable();
    // Sum the time with an active fault, counting overlaps once.
    let (faulty, _) = windows.iter().fold((0, 0), |(sum, end): (u64, u64), [from, to]| {
        let to = (*to).min(time);
        (sum + to.saturating_sub(end.max(*from)), end.max(to))
    });
    let faulty = (faulty as f64 * faults::scale(spec)) as u64;
    let measured = time.saturating_sub(nanoseconds(spec.load.warm_up));
    let in_scope = match figure.scope {
        Scope::Faults => faulty,
        Scope::Healthy => measured.saturating_sub(faulty),
        Scope::Overall => measured,
    };
    let of_function = match figure.operation {
        Some(_) => drawn_share(spec, figure, objective.samples_needed()).unwrap_or(SHARE_ASSUMED),
        None => 1.0,
    };
    (in_scope > 0).then(|| of_function * in_scope as f64 / time as f64)
}

/// Estimates the fraction of operations that call a figure's function. It runs the workload's generator, as if every
/// operation succeeded, until it has more than `wanted` such operations or `DRAWS` is reached. `None` if it draws none, or
/// the run has an external client.
fn drawn_share(spec: &TestSpec, figure: &Figure, wanted: u64) -> Option<f64> {
    let shape = shape(spec, Tables::own("growler-"));
    let mut generator = spec.workload.create(&shape).filter(|_| spec.client.is_none())?.generator(&shape);
    let is_sample =
        |op: &Invocation| Figure::new(Some(op.f.as_str()), figure.scope, figure.metric) == *figure;
    let (mut drawn, mut samples) = (0_u64, 0_u64);
    for step in 0..DRAWS {
        let (time, client) = (LATENCY * step, u64::from(step) % spec.load.concurrency as u64);
        let Next::Op(op) = generator.next(&Context { time, client, nodes: 1 }) else { continue };
        let parts = || std::iter::once(&op).chain(&op.with);
        (drawn, samples) = (drawn + 1, samples + u64::from(parts().any(is_sample)));
        if samples > wanted {
            break;
        }
        for (kind, part) in [EventType::Invoke, EventType::Ok]
            .into_iter()
            .flat_map(|kind| parts().map(move |part| (kind, part)))
        {
            generator.update(&Event {
                key: part.key.clone(),
                via: part.via.clone(),
                client: Number::new(client),
                time: nanoseconds(time),
                ..Event::new(Process::Client(client), kind, part.f.clone(), part.value.clone())
            });
        }
    }
    (samples > 0).then(|| samples as f64 / drawn as f64)
}
