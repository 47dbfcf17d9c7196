//! What a run would do, told without anything being started or sent (`--dry-run`).
//!
//! The options are checked as for a run, and the plan of faults is that of the run with the same seed. How many requests
//! an endpoint is sent depends on how fast it answers, so that the price is a bound, and says for what.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_workloads::permissions::actions;
use growler_workloads::workload::Description;

use crate::clock::nanoseconds;
use crate::error::{Blame, CommandError};
use crate::spec::{Endpoints, Target, TestSpec};
use crate::terminal::is_verbose;

/// DynamoDB's price for a million write request units on demand, in dollars (us-east-1, as of November 2024).
const WRITES: f64 = 0.625;

/// The same for read request units.
const READS: f64 = 0.125;

/// How fast a server may be taken to answer where nobody bounds the load.
const ANSWER: Duration = Duration::from_millis(5);

/// What this run would do, in a few lines.
pub(crate) fn outlook(spec: &TestSpec) -> Result<String, CommandError> {
    super::check(spec)?;
    let mut lines = vec![
        "dry run: nothing was started or sent".to_owned(),
        format!(
            "load: the {} workload, {} clients for {:?}, seed {}",
            spec.workload.name,
            spec.load.concurrency,
            spec.load.time,
            spec.seeds.root()
        ),
        format!("checked against: {}", spec.promise),
    ];
    match &spec.target {
        Target::Bundled(store) => {
            let (style, nodes) = (store.style, store.nodes);
            lines.push(format!("target: the bundled {style} store, {nodes} nodes on this machine"));
        }
        Target::Cluster(file) => {
            let (file, nodes) = (file.path.display(), file.nodes.len());
            lines.push(format!("target: the cluster of {file}, {nodes} nodes"));
        }
        Target::Endpoints(endpoints) => {
            lines.push(format!("target: {}", endpoints.urls.join(", ")));
            lines.extend(on_endpoint(spec, endpoints));
        }
    }
    lines.extend(faults(spec)?);
    Ok(lines.join("\n"))
}

/// What all these runs would do to the endpoints, taken together, with so many at a time.
pub(crate) fn outlook_of_all(specs: &[TestSpec], at_a_time: u32) -> Vec<String> {
    let load: Duration = specs.iter().map(|spec| spec.load.time).sum();
    let minutes = (load / at_a_time).as_secs_f64() / 60.0;
    let mut lines =
        vec![format!("{} workloads, {at_a_time} at a time: {minutes:.0} minutes of load", specs.len())];
    let Some(Target::Endpoints(endpoints)) = specs.first().map(|spec| &spec.target) else { return lines };
    let is_lent = endpoints.table.is_some();
    let allowed: BTreeSet<String> = specs.iter().flat_map(|spec| actions(spec.workload, is_lent)).collect();
    let place = match &endpoints.table {
        None => "growler-<run>-… are created, and removed at the end".to_owned(),
        Some(table) => format!("{table}, under run-specific keys that are removed at the end"),
    };
    let number: f64 = specs.iter().map(|spec| requests(spec).0).sum();
    let dollars: f64 = specs.iter().map(|spec| requests(spec).0 * dearest(spec.workload) / 1e6).sum();
    lines.extend([
        format!("target: {}", endpoints.urls.join(", ")),
        format!("tables: {place}"),
        format!("permissions on AWS: {}", allowed.into_iter().collect::<Vec<_>>().join(", ")),
        format!(
            "requests: about {number:.0} ({}); worst-case cost on AWS on demand: {}",
            requests(&specs[0]).1,
            price(dollars)
        ),
    ]);
    lines
}

/// What is done to an endpoint, and about what it costs.
fn on_endpoint(spec: &TestSpec, endpoints: &Endpoints) -> [String; 3] {
    let workload = spec.workload;
    let place = match &endpoints.table {
        None => format!(
            "growler-<run>-{} and growler-<run>-canary are created, and removed at the end",
            workload.name
        ),
        Some(table) => {
            format!("items with run-specific keys are written to {table}, and removed at the end")
        }
    };
    let (requests, why) = requests(spec);
    let price = price(requests * dearest(workload) / 1e6);
    let allowed = actions(workload, endpoints.table.is_some()).into_iter().collect::<Vec<_>>().join(", ");
    [
        format!("tables: {place}"),
        format!("permissions on AWS: {allowed}"),
        format!("requests: about {requests:.0} ({why}); worst-case cost on AWS on demand: {price}"),
    ]
}

fn price(dollars: f64) -> String {
    if dollars < 0.01 { "less than a cent".to_owned() } else { format!("${dollars:.2}") }
}

/// How many requests there may be, and where that comes from.
fn requests(spec: &TestSpec) -> (f64, String) {
    let load = &spec.load;
    let seconds = load.time.as_secs_f64();
    let (sent, why) = match load.rate {
        Some(rate) => (rate * seconds, format!("--rate {rate}")),
        None => (
            load.concurrency as f64 * seconds / ANSWER.as_secs_f64(),
            format!("assuming a latency of {ANSWER:?}; limit them with --rate"),
        ),
    };
    match load.caps[0] {
        Some(most) if (most as f64) < sent => (most as f64, format!("--max-requests {most}")),
        _ => (sent, why),
    }
}

/// The price of a million of the dearest requests that the workload sends, in dollars.
fn dearest(workload: &Description) -> f64 {
    if workload.needs.contains(&"BatchWriteItem") {
        // Up to 25 items, of up to two units.
        50.0 * WRITES
    } else if workload.needs.contains(&"TransactGetItems") {
        // The bank reads up to 25 accounts in one transaction, at two units each.
        50.0 * READS
    } else if workload.needs.contains(&"TransactWriteItems") {
        16.0 * WRITES
    } else {
        // Two units, and of an item that moves in two indexes four times as much for them.
        2.0 * WRITES * if workload.needs.contains(&"UpdateTable") { 5.0 } else { 1.0 }
    }
}

/// The planned faults: a line for each kind, or with `--verbose` for each fault.
fn faults(spec: &TestSpec) -> Result<Vec<String>, CommandError> {
    let plan = super::faults::plan(spec, nanoseconds(spec.load.warm_up)).usage()?;
    let mut schedule = Vec::new();
    let mut kinds: BTreeMap<String, (usize, f64)> = BTreeMap::new();
    for fault in &plan.faults {
        let [from, to] = fault.planned.map(|ns| ns as f64 / 1e9);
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
        lines.push(format!("faults: {} (-v prints the schedule)", schedule.len()));
        lines.extend(
            kinds
                .iter()
                .map(|(kind, (count, seconds))| format!("  {count} × {kind}, {seconds:.1} s in total")),
        );
    }
    lines.extend(spec.faults.skipped.iter().cloned());
    Ok(lines)
}
