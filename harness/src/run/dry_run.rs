//! Describes a run without starting or sending anything (`--dry-run`).
//!
//! The options are checked as for a run, and the plan of faults is that of the run with the same seed. Without `--rate`,
//! the number of requests depends on the server's latency, so the [`mod@estimate`] says what it assumes.
//!
//! A *window* is one of the consecutive runs of a *watch* (`growler watch`).

mod advice;
mod estimate;
mod history_size;
mod need;
mod scenarios;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_results::verdict::Choice;
use growler_workloads::builtin::api::sweep_ids;
use growler_workloads::descriptor::cost::Spending;
use growler_workloads::descriptor::{Descriptor, TableKind};
use growler_workloads::permissions::{Policy, actions};

use crate::clock::nanoseconds;
use crate::error::{Blame, CommandError};
use crate::spec::{Endpoints, Target, TestSpec, redacted};
use crate::terminal::{counted, is_verbose};
pub(crate) use advice::{Allowance, shortfall};
pub(crate) use estimate::CAP_FLAGS;
use estimate::{Limit, estimate, per_hour};
pub(crate) use history_size::size_warnings;
pub(crate) use need::{Need, sampled_share};

/// DynamoDB's price for a million write request units on demand, in dollars (us-east-1, as of November 2024).
const WRITES: f64 = 0.625;

/// DynamoDB's price for a million read request units on demand, in dollars (us-east-1, as of November 2024).
const READS: f64 = 0.125;

/// The text of `--dry-run`: the run's load, target, tables, cost and faults. Fails if the faults cannot be planned.
pub(crate) fn outlook(spec: &TestSpec) -> Result<String, CommandError> {
    super::check(spec)?;
    let plan = super::faults::described(spec, 0).usage()?;
    let longest =
        spec.load.longest.map(|longest| format!(", or until it has tested enough (at most {longest:?})"));
    let length = match spec.ends_with_cases() {
        true => format!("until {} have run", counted(selected_cases(spec), "case")),
        false => format!("for {:?}{}", spec.load.time, longest.unwrap_or_default()),
    };
    let mut lines = vec![
        "dry run: nothing was started or sent".to_owned(),
        format!(
            "load: the {} workload, {} clients {length}, seed {}",
            spec.workload.name,
            spec.load.concurrency,
            spec.seeds.root()
        ),
        format!("checked against: {}", spec.promise),
    ];
    lines.extend(companions(spec));
    lines.extend(baseline(spec));
    lines.extend(history_size::batches(spec));
    lines.extend(spec.client.as_ref().map(|client| {
        let secrets = spec.target.cluster().map(|file| file.vars.secret_set()).unwrap_or_default();
        let shown = |command| redacted(&secrets.redact(command));
        format!("client: {}", client.command().map_or("this program's".to_owned(), shown))
    }));
    match &spec.target {
        Target::Bundled(store) => {
            let (style, shape) = (store.style, store.shape());
            lines.push(format!("target: the bundled {style} store, {shape} on this machine"));
        }
        Target::Cluster(file) => {
            let nodes = counted(file.nodes.len(), "node");
            lines.push(format!("target: the cluster of {}, {nodes}", file.path.display()));
        }
        Target::Endpoints(endpoints) if spec.client.is_some() => {
            let urls: Vec<_> = endpoints.urls.iter().map(|url| redacted(url)).collect();
            lines.push(format!("target: {}", urls.join(", ")));
        }
        Target::Endpoints(endpoints) => {
            lines.push(format!("target: {}", endpoints.values().join(", ")));
            lines.push(tables(spec, endpoints));
            lines.extend(on_aws(std::slice::from_ref(spec), endpoints));
        }
    }
    if spec.faults.scenarios.is_some() {
        lines.extend(scenarios::lines(spec));
    }
    if spec.faults.scenarios.is_none()
        || spec.faults.plan.as_ref().is_some_and(|plan| !plan.faults.is_empty())
    {
        lines.extend(faults(spec)?);
    }
    lines.extend(spec.faults.why_timed.clone());
    if !spec.faults.maintenance.is_empty() {
        let names =
            Vec::from_iter(spec.faults.maintenance.keys().map(|name| name.escape_debug().to_string()));
        lines.push(format!("maintenance: {}", names.join(", ")));
    }
    lines.extend(spec.faults.warnings.iter().cloned());
    lines.extend(super::shape::widened_tolerance(spec, &plan));
    Ok(lines.join("\n"))
}

/// A line for the other workloads, and one for each default that cannot run.
fn companions(spec: &TestSpec) -> Vec<String> {
    let others = spec.companions();
    let running = others.first().map(|first| {
        let names =
            Vec::from_iter(others.iter().map(|one| format!("{} ({})", one.workload.name, one.promise)));
        let condition = if first.workloads.chosen == Some(Choice::Default) { ", if offered" } else { "" };
        let clients = counted(first.load.concurrency, "client");
        format!("beside it, with {clients} each{condition}: {}", names.join(", "))
    });
    let omitted =
        spec.workloads.omitted.iter().map(|(name, omission)| format!("without {name}: {}", omission.why));
    running.into_iter().chain(omitted).collect()
}

fn baseline(spec: &TestSpec) -> Option<String> {
    let gate = spec.baseline.as_ref()?;
    let role = if gate.update { "updated" } else { "compared" };
    let recorded = gate.record.recorded.len();
    let owed = (recorded > 0 && !spec.ends_with_cases())
        .then(|| format!("; its {} run first, beyond that time if need be", counted(recorded, "case")));
    Some(format!("baseline: {} is {role}{}", gate.file, owed.unwrap_or_default()))
}

fn selected_cases(spec: &TestSpec) -> usize {
    spec.cases.selected.as_ref().map_or_else(|| sweep_ids().count(), BTreeSet::len)
}

/// How long the load of these runs takes: `2.0 minutes of load`, or a range if some go on until they have tested enough.
pub(crate) fn minutes_of_load(specs: &[&TestSpec], at_a_time: usize) -> String {
    let minutes = |time_of: fn(&TestSpec) -> Duration| {
        let times = || specs.iter().map(|spec| time_of(spec));
        let shared = times().sum::<Duration>().div_f64(at_a_time as f64);
        format!("{:.1}", times().fold(shared, Duration::max).as_secs_f64() / 60.0)
    };
    let (least, most) =
        (minutes(|spec| spec.load.time), minutes(|spec| spec.load.longest.unwrap_or(spec.load.time)));
    if least == most {
        format!("{least} minutes of load")
    } else {
        format!("{least} to {most} minutes of load")
    }
}

/// Describes the combined duration, tables and cost of these runs, when `at_a_time` of them run in parallel.
pub(crate) fn outlook_of_all(specs: &[TestSpec], at_a_time: u32) -> Vec<String> {
    let (untimed, timed): (Vec<_>, Vec<_>) = specs.iter().partition(|spec| spec.ends_with_cases());
    let load = minutes_of_load(&timed, at_a_time as usize);
    let workloads = counted(specs.iter().flat_map(TestSpec::lanes).count(), "workload");
    let cases = untimed.first().map(|spec| format!(", and {} of api", counted(selected_cases(spec), "case")));
    let cases = cases.unwrap_or_default();
    let mut lines = vec![format!("{workloads}, {at_a_time} at a time: {load}{cases}")];
    let Some(Target::Endpoints(endpoints)) = specs.first().map(|spec| &spec.target) else { return lines };
    let location = match &endpoints.table {
        None => "growler-<run>-… are created, and removed at the end".to_owned(),
        Some(table) => format!("{table}, under run-specific keys that are removed at the end"),
    };
    lines.extend([format!("target: {}", endpoints.values().join(", ")), format!("tables: {location}")]);
    lines.extend(on_aws(specs, endpoints));
    lines
}

/// A line that estimates the requests, capacity units and cost per hour of a watch whose windows have this spec. `caps` are the
/// hourly limits on requests, write units and read units. `None` unless growler's own client tests an endpoint.
pub(crate) fn hourly_outlook(window: &TestSpec, caps: [Option<u64>; 3]) -> Option<String> {
    if window.client.is_some() || !matches!(window.target, Target::Endpoints(_)) {
        return None;
    }
    let (spending @ Spending { requests, writes, failed, reads }, limit) = per_hour(window, caps);
    Some(format!(
        "per hour: about {requests:.0} requests ({limit}), {reads:.0} read units and {:.0} write units; cost on AWS on \
         demand: {}",
        writes + failed,
        price(spending)
    ))
}

/// A line that describes the tables that a run uses on an endpoint.
fn tables(spec: &TestSpec, endpoints: &Endpoints) -> String {
    use TableKind::{
        Expiring, Generated, Global, Indexed, Neighbours, Plain, Restored, Streamed, StrongGlobal,
    };
    if let Some(table) = &endpoints.table {
        return format!(
            "tables: items with run-specific keys are written to {table}, and removed at the end"
        );
    }
    if !spec.workloads.companions.is_empty() {
        return "tables: growler-<run>-<workload> for each workload and growler-<run>-canary are created, and removed at the end"
            .to_owned();
    }
    let name = spec.workload.name;
    match spec.workload.tables() {
        Some(Neighbours) => {
            "tables: growler-<run>-quiet, growler-<run>-noisy (provisioned, which AWS bills by the hour) and \
             growler-<run>-canary are created, and removed at the end"
                .to_owned()
        }
        Some(Global | StrongGlobal) => format!(
            "tables: growler-<run>-{name} and growler-<run>-canary are created in every region, and removed at the end; on AWS, \
             a table that seeded a replica may be kept for 24 hours"
        ),
        Some(Restored) => format!(
            "tables: growler-<run>-{name} with point-in-time recovery, its backups, the tables restored from it and \
             growler-<run>-canary are created, and removed at the end; AWS bills backups and restores by size"
        ),
        Some(Generated { .. }) => {
            format!(
                "tables: several named growler-<run>-{name}-<n>, and growler-<run>-canary, are created, and removed at the end"
            )
        }
        Some(Plain { .. } | Indexed | Streamed | Expiring) | None => {
            format!(
                "tables: growler-<run>-{name} and growler-<run>-canary are created, and removed at the end"
            )
        }
    }
}

/// Lines that give these runs' estimated requests, capacity units and cost on AWS, and the permissions and IAM policy they need.
pub(crate) fn on_aws(specs: &[TestSpec], endpoints: &Endpoints) -> Vec<String> {
    let mut total = Spending::default();
    let mut limits = Vec::new();
    for (spending, limit) in specs.iter().map(estimate) {
        total = total.plus(1.0, spending);
        limits.push(limit);
    }

    let Spending { requests, writes, failed, reads } = total;
    let limits = describe_limits(&limits);
    let mut lines = vec![
        format!("requests: about {requests:.0} ({limits}); cost on AWS on demand: {}", price(total)),
        format!(
            "capacity: about {reads:.0} read units, {writes:.0} write units, and {failed:.0} more for failed conditions"
        ),
    ];

    if !shows_policy(endpoints) {
        return lines;
    }
    let workloads = Vec::from_iter(specs.iter().flat_map(TestSpec::lanes).map(|lane| lane.workload));
    let allowed: BTreeSet<_> =
        workloads.iter().flat_map(|one| actions(one, endpoints.table.is_some())).collect();
    lines.extend([
        format!("permissions on AWS: {}", Vec::from_iter(allowed).join(", ")),
        "IAM policy:".to_owned(),
    ]);
    lines.extend(policy(&workloads, endpoints).lines());
    lines
}

fn describe_limits(limits: &[Limit]) -> String {
    if let [only] = limits {
        return only.to_string();
    }

    // The runs may divide the user's `--rate` and caps among them, so only the flags are named, not their values.
    let mut flags = BTreeSet::new();
    let mut assumption = None;
    for limit in limits {
        match limit {
            Limit::Latency => assumption = Some(limit.to_string()),
            Limit::Cases => _ = flags.insert("the cases of api"),
            Limit::Option { flag, .. } => _ = flags.insert(flag.as_str()),
        }
    }

    let mut parts = Vec::from_iter(assumption);
    if !flags.is_empty() {
        parts.push(format!("limited by {}", Vec::from_iter(flags).join(", ")));
    }
    parts.join("; ")
}

/// The lines of the IAM policy that a watch needs on AWS if its windows have this spec. Empty unless growler's own client tests
/// an endpoint.
pub(crate) fn watch_permissions(window: &TestSpec) -> Vec<String> {
    let Some(endpoints) =
        window.target.endpoints().filter(|one| window.client.is_none() && shows_policy(one))
    else {
        return Vec::new();
    };
    [vec!["IAM policy:".to_owned()], policy(&[window.workload], endpoints).for_windows().lines()].concat()
}

/// A server on this machine seldom enforces an IAM policy, so only `--verbose` shows one for it.
fn shows_policy(endpoints: &Endpoints) -> bool {
    endpoints.is_remote() || is_verbose()
}

fn policy(workloads: &[&Descriptor], endpoints: &Endpoints) -> Policy {
    Policy::new(workloads, endpoints.urls.first().map_or("", String::as_str), endpoints.table.as_deref())
}

fn price(Spending { writes, failed, reads, .. }: Spending) -> String {
    let dollars = ((writes + failed) * WRITES + reads * READS) / 1e6;
    if dollars < 0.01 { "less than a cent".to_owned() } else { format!("${dollars:.2}") }
}

/// Lines that describe the planned faults: one for each kind, or with `--verbose` for each fault. If the schedule is not known
/// before the run, they give an estimate instead.
fn faults(spec: &TestSpec) -> Result<Vec<String>, CommandError> {
    let plan = super::faults::described(spec, nanoseconds(spec.load.warm_up)).usage()?;
    if let Some(lines) = super::faults::estimate(spec, &plan) {
        return Ok(lines);
    }
    let mut schedule = Vec::new();
    let mut kinds: BTreeMap<String, (usize, f64)> = BTreeMap::new();
    for fault in &plan.faults {
        let [from, to] = fault.due().map(|ns| ns as f64 / 1e9);
        let of = if fault.targets.is_empty() { "" } else { " of " };
        schedule.push(format!("  {}{of}{}, {from:.1} s to {to:.1} s", fault.fault, fault.targets.join(", ")));
        let (count, seconds) = kinds.entry(fault.fault.clone()).or_default();
        *count += 1;
        *seconds += to - from;
    }
    let mut lines = Vec::new();
    if schedule.is_empty() {
        lines.push("faults: none".to_owned());
    } else if is_verbose() {
        lines.push("faults, from the start of the load:".to_owned());
        lines.extend(schedule);
    } else {
        lines.push(format!("faults: {} (-v prints the plan)", schedule.len()));
        lines.extend(
            kinds
                .iter()
                .map(|(kind, (count, seconds))| format!("  {count} × {kind}, {seconds:.1} s in total")),
        );
    }
    Ok(lines)
}
