//! A read-only client on each node of a cluster file, and the note for a node that no read reached during its fault.
//!
//! The few workers of an isolated node soon all wait for writes, so nobody would see its stale reads. Readers also read
//! between faults, because an isolated node may accept no new session. They do not count towards `--rate`.
//!
//! They read recently written keys up to 20 times a second, under any fault other than `request` or `surge`, in the
//! workloads that have bursts. Their reads count towards the caps and `--min-ok`, but not towards the objectives.
//!
//! A *burst* is extra operations on recently written keys, which are sent to a node as it returns from a fault. Readers draw
//! their reads from the same source.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use growler_checker::history::Operation;
use growler_checker::history::unsent::was_never_sent;
use growler_nemesis::fault::outage::Outage;
use growler_nemesis::fault::properties::Property;
use growler_nemesis::stage::Capability;
use growler_plan::Plan;
use growler_results::history::long::Operations;
use growler_workloads::dynamodb::exchange;
use growler_workloads::workload::{BACK_OFF, Invocation};
use parking_lot::MutexGuard;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::Value;
use tokio::task::JoinSet;

use super::process_ids::Processes;
use super::{Invoked, Load, Member, Mode, Source};
use crate::spec::{TestSpec, needs};

/// A reader's pause after each read.
const PAUSE: Duration = Duration::from_millis(50);

/// The most operations that a reader draws to get one read, since some operations of a burst are conditional writes.
const DRAWS: usize = 4;

/// A shorter fault gets no note about an unread node, because it may fall between two reads.
const SHORTEST_NS: u64 = 500_000_000;

/// The number of readers: one for each endpoint, if the run has a cluster file and faults that affect nodes. Only the first
/// workload has any.
pub(crate) fn clients(spec: &TestSpec) -> usize {
    let has_readers =
        spec.target.cluster().is_some() && spec.faults.kinds.iter().any(|kind| hits_nodes(kind));
    let endpoints = if spec.target.hides_nodes() { 1 } else { spec.target.nodes().len() };
    if has_readers && !spec.is_companion() { endpoints } else { 0 }
}

fn hits_nodes(kind: &str) -> bool {
    needs(kind).iter().any(|need| !matches!(need, Capability::Requests | Capability::Load))
}

/// Whether the function `f` can be a read of the kind that readers send: `read`, `poll` or `txn`.
pub(crate) fn may_read(f: &str) -> bool {
    is_read(f, &Value::Array(Vec::new()))
}

pub(crate) fn is_read(f: &str, argument: &Value) -> bool {
    match f {
        "read" | "poll" => true,
        "txn" => argument.as_array().is_some_and(|steps| steps.iter().all(|step| step[0] == "r")),
        _ => false,
    }
}

/// Whether an operation only reads. Unlike [`is_read`], it also recognizes the kinds of read that readers never send.
pub(crate) fn only_reads(op: &Invocation) -> bool {
    let f = op.f.as_str();
    is_read(f, &op.value) || f.ends_with("read") || matches!(f, "GetItem" | "Scan")
}

/// Spawns a task into `workers` for each of `members`, the readers. They end with the main phase.
pub(crate) fn start(load: &Arc<Load>, seed: u64, members: Vec<Member>, workers: &mut JoinSet<()>) {
    let mut seeds = ChaCha8Rng::seed_from_u64(seed);
    for member in members {
        let rng = ChaCha8Rng::seed_from_u64(seeds.random());
        workers.spawn(exchange::capturing(keep_reading(Arc::clone(load), member, rng)));
    }
}

async fn keep_reading(load: Arc<Load>, (client, mut processes, executor): Member, mut rng: ChaCha8Rng) {
    let node = executor.home();
    while is_main(&load, &load.source.lock()) {
        let mut pause = PAUSE;
        // The draw comes first, so that no client is started for a node that is down, or for a workload without reads.
        if let Some(op) = draw(&load, node, &mut rng)
            && load.prepare(&executor).await
            && let Some(begun) = begin(&load, op, client, &mut processes, node)
            && !load.complete(begun, client, &mut processes, &executor).await
        {
            pause = BACK_OFF;
        }
        tokio::time::sleep(pause).await;
    }
}

pub(super) fn is_main(load: &Load, source: &Source) -> bool {
    !source.is_ending && *load.mode.borrow() == Mode::Go
}

/// Locks and returns the load's generator and its state. `None` if the load is held or stopped, the final reads have begun, or
/// `node` is known to be unreachable.
pub(super) fn source_for(load: &Load, node: usize) -> Option<MutexGuard<'_, Source>> {
    Some(load.source.lock()).filter(|source| is_main(load, source) && !source.outages.is_unreachable(node))
}

/// Takes a read of a recently written key from the generator, addressed to `node`. `None` if `DRAWS` tries yield none, the load
/// is not running, or `node` is known to be unreachable.
fn draw(load: &Load, node: usize, rng: &mut ChaCha8Rng) -> Option<Invocation> {
    let mut source = source_for(load, node)?;
    let mut ops = (0..DRAWS).map_while(|_| source.generator.burst(rng.random()));
    Some(Invocation { node: Some(node), ..ops.find(|op| is_read(&op.f, &op.value))? })
}

/// Records the invocation of a read. `None` if the load is not running, or `node` is known to be unreachable.
fn begin(
    load: &Load,
    op: Invocation,
    client: u64,
    processes: &mut Processes,
    node: usize,
) -> Option<Invoked> {
    let context = load.context(client);
    Some(load.invoke(&mut *source_for(load, node)?, op, &context, processes, None))
}

/// The start and the end of each read that was sent, in nanoseconds, by node name and in order of start. A read without an end
/// ends at `u64::MAX`. `None` if `operations` has no reads.
fn sent_reads<'h>(operations: &[Operation<'h>]) -> Option<BTreeMap<&'h str, Vec<(u64, u64)>>> {
    let mut reads = operations.iter().filter(|op| is_read(op.f(), op.argument())).peekable();
    reads.peek()?;
    let mut sent: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for read in reads.filter(|read| !was_never_sent(read)) {
        if let Some(node) = read.node() {
            sent.entry(node).or_default().push((read.start_ns(), read.end_ns().unwrap_or(u64::MAX)));
        }
    }
    Some(sent)
}

/// Whether one of `reads`, sorted by start, began between `from` and `to` or spanned that whole time. A read that only
/// ended then could not be stale.
fn is_reached(reads: &[(u64, u64)], from: u64, to: u64) -> bool {
    let (earlier, later) = reads.split_at(reads.partition_point(|&(start, _)| start < from));
    later.first().is_some_and(|&(start, _)| start <= to) || earlier.iter().rev().any(|&(_, end)| end >= to)
}

/// One note that lists the nodes which no read reached during a fault, although clients could reach them. `None` if there are
/// none, or the history has no reads. `written` is `plan` as stored. Reads reach `backends` only through other
/// nodes, so those are left out.
pub(crate) fn unread_nodes(
    plan: &Plan,
    written: &Plan,
    operations: Operations<'_>,
    backends: &[String],
) -> Option<String> {
    let mut has_reads = false;
    // A fault that was never healed lasts as long as the load.
    let mut end_ns = 0;
    let mut reached = BTreeSet::new();
    operations.each_chunk(&mut |chunk| {
        end_ns = chunk.last().map_or(0, Operation::start_ns).max(end_ns);
        // Collect the pairs of fault and target node that a read reached.
        let Some(reads) = sent_reads(chunk) else { return };
        has_reads = true;
        for (number, fault) in written.faults.iter().enumerate() {
            let Some((from, to)) = fault.window(end_ns) else { continue };
            let is_read = |node: &&String| {
                reads.get(node.as_str()).is_some_and(|reads| is_reached(reads, from, to.max(from)))
            };
            reached.extend(fault.targets.iter().filter(is_read).map(|node| (number, node)));
        }
    });
    if !has_reads {
        return None;
    }

    // List the other pairs, except for faults that are too short, or during which clients could not reach the node anyway.
    let mut unread: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (number, (planned, fault)) in plan.faults.iter().zip(&written.faults).enumerate() {
        let is_absent = Outage::of(planned) == Some(Outage::Unreachable)
            || Property::ChangesMembers.holds_for(&fault.fault);
        let window =
            fault.window(end_ns).filter(|(from, to)| to.min(&end_ns).saturating_sub(*from) >= SHORTEST_NS);
        let Some((from, _)) = window.filter(|_| hits_nodes(&fault.fault) && !is_absent) else { continue };
        for node in &fault.targets {
            if !reached.contains(&(number, node)) && !backends.contains(node) {
                unread.entry(node).or_default().push(format!(
                    "{} at {:.1} s",
                    fault.name(),
                    from as f64 / 1e9
                ));
            }
        }
    }
    let describe = |(node, faults): (&str, Vec<String>)| {
        let more = if faults.len() > 1 { format!(" and {} more", faults.len() - 1) } else { String::new() };
        format!("{node} during its fault ({}{more})", faults[0])
    };
    let nodes = Vec::from_iter(unread.into_iter().map(describe));
    (!nodes.is_empty())
        .then(|| format!("no read reached {}, so stale reads there would go unnoticed", nodes.join(" or ")))
}

#[cfg(test)]
mod tests {
    use super::is_reached;

    #[test]
    fn a_read_must_begin_in_the_window_or_outlast_it() {
        for (read, expected) in
            [((1, 9), false), ((9, 11), false), ((10, 30), true), ((9, 20), true), ((21, 22), false)]
        {
            assert_eq!(is_reached(&[(0, 1), read, (40, 41)], 10, 20), expected, "{read:?}");
        }
    }
}
