//! The least load and caps with which a run on a healthy system can be expected to reach a verdict.
//!
//! The latency is unknown before a run, so the figures hold for the least favourable one, and include a margin.

use std::time::Duration;

use growler_checker::history::{Event, EventType, Number, Process};
use growler_nemesis::Plan;
use growler_results::objective::Objective;
use growler_results::performance::{Figure, Metric, Scope};
use growler_workloads::internal::{
    Contribution, REMOTE_SESSIONS, Spending, TableKind, descriptor, table_kind,
};
use growler_workloads::tables::Tables;
use growler_workloads::workload::{Context, Invocation, Next};

use super::estimate::{CAP_FLAGS, LATENCY, uncapped};
use crate::clock::nanoseconds;
use crate::run::faults;
use crate::run::shape::{is_remote, shape};
use crate::spec::TestSpec;

/// A cap over the expected spending: the load may use nine tenths, and the estimate may be low.
const CAP_MARGIN: f64 = 1.4;

/// What a cap needs besides: room for reservations, and for the polls of a stream, an index or an expiring item.
const CAP_SLACK: [f64; 3] = [400.0, 150.0, 400.0];

/// The seconds that an operation on a remote endpoint is assumed to take at most.
const REMOTE_LATENCY: f64 = 0.09;

/// The operations that are drawn to find the share of one function.
const DRAWS: u32 = 4000;

/// The share of a function that cannot be drawn.
const SHARE_ASSUMED: f64 = 0.25;

/// What a run needs for a verdict.
#[derive(Debug)]
pub(crate) struct Need {
    /// The operations of its load.
    pub(crate) operations: f64,
    /// The seconds that its clients need for `--min-ok` on a remote endpoint, whatever the rate.
    pub(crate) seconds: f64,
    /// The option that needs most of them.
    reason: String,
    /// How long its load must last.
    time: Duration,
}

impl Need {
    pub(crate) fn of(spec: &TestSpec) -> Self {
        let options = &spec.options;
        let builtin = descriptor(spec.workload.name).map(|workload| workload.contribution);
        let each = match builtin {
            Some(each) if spec.client.is_none() => each,
            _ => Contribution { ok: builtin.map_or(1.0, |each| each.ok.min(1.0)), contended: 0.0 },
        };
        let plan = faults::plan(spec, nanoseconds(spec.load.warm_up)).ok();
        let mut floors = vec![(trials(options.min_ok, each.ok), format!("--min-ok {}", options.min_ok))];
        let clients = match table_kind(spec.workload) {
            Some(TableKind::Generated { has_indexes: true }) => spec.load.concurrency.min(REMOTE_SESSIONS),
            _ => spec.load.concurrency,
        };
        let seconds = if is_remote(spec) { floors[0].0 * REMOTE_LATENCY / clients as f64 } else { 0.0 };
        // Without a rate, all clients are always busy, and contend.
        if each.contended > 0.0 && spec.load.rate.is_some() && spec.load.concurrency > 1 {
            let floor = options.min_exposure;
            floors.push((trials(floor, each.contended), format!("--min-exposure {floor}")));
        }
        for objective in &options.slo {
            let share = sampled_share(spec, plan.as_ref(), objective);
            floors
                .extend(share.map(|share| {
                    (trials(objective.samples_needed(), share), format!("--slo '{objective}'"))
                }));
        }
        let (operations, reason) =
            floors.into_iter().max_by(|one, other| one.0.total_cmp(&other.0)).unwrap_or_default();
        let restores = spec.workload.min_duration(spec.restores.tolerance);
        let time = plan.as_ref().map_or(Duration::ZERO, last_debut).max(restores).min(spec.load.time);
        Self { operations: operations.max(1.0), seconds, reason, time }
    }

    /// The least requests, write units and read units that the caps must allow at this rate.
    pub(crate) fn caps(&self, spec: &TestSpec, rate: Option<f64>) -> [f64; 3] {
        let operations = self.operations.max(rate.unwrap_or(0.0) * self.time.as_secs_f64());
        let time = rate.and_then(|rate| Duration::try_from_secs_f64(operations / rate).ok());
        let Spending { requests, writes, failed, reads } =
            uncapped(spec, operations, time.unwrap_or(spec.load.time));
        let spent = [requests, writes + failed, reads];
        std::array::from_fn(|at| (spent[at] * CAP_MARGIN + CAP_SLACK[at]).ceil())
    }
}

/// The trials that give so many successes, if this share succeeds, with a margin of three standard deviations.
fn trials(successes: u64, share: f64) -> f64 {
    let successes = successes as f64;
    ((successes + 3.0 * (successes * share.max(1.0)).sqrt()) / share).ceil()
}

/// When each kind of fault has had its first window.
fn last_debut(plan: &Plan) -> Duration {
    let mut seen = std::collections::BTreeSet::new();
    let debuts = plan.faults.iter().filter(|fault| seen.insert(&fault.fault));
    Duration::from_nanos(debuts.map(|fault| fault.planned[1]).max().unwrap_or(0))
}

/// The share of the operations that are samples of an objective. None if more operations would not help.
fn sampled_share(spec: &TestSpec, plan: Option<&Plan>, objective: &Objective) -> Option<f64> {
    let figure = objective.figure();
    if matches!(figure.metric, Metric::Recovery | Metric::Goodput | Metric::Slowdown) {
        return None;
    }
    let time = nanoseconds(spec.load.time);
    let mut windows: Vec<_> = plan.iter().flat_map(|plan| &plan.faults).map(|fault| fault.planned).collect();
    windows.sort_unstable();
    let (faulty, _) = windows.iter().fold((0, 0), |(sum, end): (u64, u64), [from, to]| {
        let to = (*to).min(time);
        (sum + to.saturating_sub(end.max(*from)), end.max(to))
    });
    let faulty = (faulty as f64 * faults::scale(spec)) as u64;
    let measured = time - nanoseconds(spec.load.warm_up);
    let in_scope = match figure.scope {
        Scope::Faults => faulty,
        Scope::Healthy => measured.saturating_sub(faulty),
        _ => measured,
    };
    let of_function = match figure.operation {
        Some(_) => drawn_share(spec, figure, objective.samples_needed()).unwrap_or(SHARE_ASSUMED),
        None => 1.0,
    };
    (in_scope > 0).then(|| of_function * in_scope as f64 / time as f64)
}

/// The share of a figure's function among the first operations of the workload's generator, if they all succeed.
fn drawn_share(spec: &TestSpec, figure: &Figure, wanted: u64) -> Option<f64> {
    let workload = growler_workloads::create(spec.workload.name, &shape(spec, Tables::own("growler-")));
    let mut generator = workload.ok().filter(|_| spec.client.is_none())?.generator();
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

/// A line for each of the `given` caps that is below what is `needed`.
pub(crate) fn cap_advice(given: [Option<u64>; 3], needed: [f64; 3]) -> Vec<String> {
    let caps = CAP_FLAGS.into_iter().zip(given).zip(needed);
    caps.filter_map(|((flag, given), needed)| {
        let given = given.filter(|given| (*given as f64) < needed)?;
        Some(format!("  {given} is too low a cap: use {flag} {needed:.0}"))
    })
    .collect()
}

/// A warning with advice, if this run may not reach a verdict.
pub(crate) fn shortfall(spec: &TestSpec) -> Vec<String> {
    let load = &spec.load;
    if load.rate.is_none() && load.caps == [None; 3] {
        return Vec::new();
    }
    let (need, seconds) = (Need::of(spec), load.time.as_secs_f64());
    let least_rate = (need.operations / seconds).ceil();
    let too_low = load.rate.filter(|rate| rate * seconds < need.operations);
    let mut lines = Vec::from_iter(too_low.map(|rate| {
        let (sent, time) = (rate * seconds, (need.operations / rate).ceil());
        format!("  the load has about {sent:.0} operations: use --rate {least_rate}, or --time {time}s")
    }));
    if seconds < need.seconds {
        lines.push(format!(
            "  its clients may be too few for a distant server: use --time {}s",
            need.seconds.ceil()
        ));
    }
    let is_metered = spec.client.is_none();
    let needed = need.caps(spec, too_low.map(|_| least_rate).or(load.rate));
    lines.extend(cap_advice(load.caps.map(|cap| cap.filter(|_| is_metered)), needed));
    let is_paced = need.time.is_zero() || load.rate.is_some();
    if !is_paced && is_metered && super::estimate::is_cut_before(spec, need.time) {
        lines.push(format!("  without a rate, a cap may end the load sooner: use --rate {least_rate}"));
    }
    if !lines.is_empty() {
        let Need { operations, reason, time, .. } = need;
        let lasting = if time.is_zero() { String::new() } else { format!(", and {time:.0?} of load") };
        lines.insert(
            0,
            format!("warning: this run may not reach a verdict: it needs about {operations:.0} operations for {reason}{lasting}"),
        );
    }
    lines
}
