//! A read-only client on each node of a cluster file, and the note for a node that no read reached during its fault.
//!
//! The few workers of an isolated node soon all wait for writes, so nobody would see its stale reads. Readers also read
//! between faults, because an isolated node may accept no new session. They take no arrivals of `--rate`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use growler_checker::history::{Event, Operation};
use growler_nemesis::Plan;
use growler_nemesis::internal::Property;
use growler_nemesis::run::Outage;
use growler_nemesis::stage::Capability;
use growler_results::plan::PlanFile;
use growler_workloads::dynamodb::exchange;
use growler_workloads::workload::{BACK_OFF, Context, Invocation};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::Value;
use tokio::task::JoinSet;

use super::process_ids::Processes;
use super::{Invoked, Load, Member, Mode};
use crate::spec::{TestSpec, needs};

/// A reader's pause after each read.
const PAUSE: Duration = Duration::from_millis(50);

/// How often a reader asks the generator for one read: some operations of a burst are conditional writes.
const DRAWS: usize = 4;

/// A shorter fault may fall between two reads.
const SHORTEST_NS: u64 = 500_000_000;

/// The errors of operations that never left growler or found no listener.
const UNSENT: [&str; 8] = [
    "unsendable",
    "cap-reached",
    "client-busy",
    "client-not-running",
    "client-incompatible",
    "connection-refused",
    "connect-timeout",
    "not-connected",
];

/// The readers that a run needs.
pub(crate) fn clients(spec: &TestSpec) -> usize {
    let has_readers =
        spec.target.cluster().is_some() && spec.faults.kinds.iter().any(|kind| hits_nodes(kind));
    if has_readers { spec.target.nodes().len() } else { 0 }
}

fn hits_nodes(kind: &str) -> bool {
    needs(kind).iter().any(|need| !matches!(need, Capability::Requests | Capability::Load))
}

fn is_read(f: &str, argument: &Value) -> bool {
    match f {
        "read" | "poll" => true,
        "txn" => argument.as_array().is_some_and(|steps| steps.iter().all(|step| step[0] == "r")),
        _ => false,
    }
}

/// Adds the readers to `workers`. They end with the main phase.
pub(crate) fn start(load: &Arc<Load>, seed: u64, members: Vec<Member>, workers: &mut JoinSet<()>) {
    let mut seeds = ChaCha8Rng::seed_from_u64(seed);
    for member in members {
        let rng = ChaCha8Rng::seed_from_u64(seeds.random());
        workers.spawn(exchange::capturing(keep_reading(Arc::clone(load), member, rng)));
    }
}

async fn keep_reading(load: Arc<Load>, (client, mut processes, executor): Member, mut rng: ChaCha8Rng) {
    while is_main(&load) && load.prepare(&executor).await {
        let is_served = match begin(&load, client, &mut processes, executor.home(), &mut rng) {
            Some(begun) => load.complete(begun, client, &mut processes, &executor).await,
            None => true,
        };
        tokio::time::sleep(if is_served { PAUSE } else { BACK_OFF }).await;
    }
}

fn is_main(load: &Load) -> bool {
    !load.source.lock().is_ending && *load.mode.borrow() == Mode::Go
}

/// Takes a read of a recently written key from the generator, and records its invocation.
fn begin(
    load: &Load,
    client: u64,
    processes: &mut Processes,
    node: usize,
    rng: &mut ChaCha8Rng,
) -> Option<Invoked> {
    let context = Context { time: load.clock.elapsed(), client, nodes: load.nodes.len() };
    let mut source = load.source.lock();
    if source.is_ending || *load.mode.borrow() != Mode::Go || source.outages.is_unreachable(node) {
        return None;
    }
    let op = (0..DRAWS)
        .map_while(|_| source.generator.burst(rng.random()))
        .find(|op| is_read(&op.f, &op.value))?;
    Some(load.invoke(&mut source, Invocation { node: Some(node), ..op }, &context, processes, None))
}

/// A note for each node that clients could reach during a fault, and that no read did. `written` is `plan` as stored.
pub(crate) fn unread_nodes(plan: &Plan, written: &PlanFile, operations: &[Operation<'_>]) -> Vec<String> {
    let mut reads = operations.iter().filter(|op| is_read(op.f(), op.argument())).peekable();
    if reads.peek().is_none() {
        return Vec::new();
    }
    let was_sent =
        |op: &&Operation<'_>| op.completion.and_then(Event::error_name).is_none_or(|e| !UNSENT.contains(&e));
    let reads: Vec<_> = reads.filter(was_sent).collect();
    // A fault that was never healed lasts as long as the load.
    let end_ns = operations.last().map_or(0, Operation::start_ns);
    let mut unread: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (planned, fault) in plan.faults.iter().zip(&written.faults) {
        let is_absent = Outage::of(planned) == Some(Outage::Unreachable)
            || Property::ChangesMembers.holds_for(&fault.fault);
        let window =
            fault.window(end_ns).filter(|(from, to)| to.min(&end_ns).saturating_sub(*from) >= SHORTEST_NS);
        let Some((from, to)) = window.filter(|_| hits_nodes(&fault.fault) && !is_absent) else { continue };
        for node in &fault.targets {
            let reached = |op: &&Operation<'_>| {
                op.start_ns() <= to
                    && op.end_ns().is_none_or(|end| end >= from)
                    && op.node() == Some(node.as_str())
            };
            if !reads.iter().any(reached) {
                unread.entry(node).or_default().push(format!(
                    "{} at {:.1} s",
                    fault.name(),
                    from as f64 / 1e9
                ));
            }
        }
    }
    let note = |(node, faults): (&str, Vec<String>)| {
        let more = if faults.len() > 1 { format!(" and {} more", faults.len() - 1) } else { String::new() };
        format!(
            "no read reached {node} during its fault ({}{more}), so stale reads there would go unnoticed",
            faults[0]
        )
    };
    unread.into_iter().map(note).collect()
}
