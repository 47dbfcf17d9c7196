//! The noise of the workload `noisy-neighbour`: extra load on one table, which must not disturb the other, quiet table.
//! This module schedules the noise, and puts the two tables on different nodes.

use std::time::Duration;

use growler_results::files::test_file::Neighbours;
use growler_store::cells::cell_of_table;
use growler_workloads::neighbours::{CAPACITY, NAME, NOISY, QUIET};
use growler_workloads::tables::Tables;

use super::Crowd;
use crate::clock::{RunClock, nanoseconds};
use crate::spec::TestSpec;

/// The noisy table's requests per second during the noise.
const LOUD: f64 = 10.0 * CAPACITY;

/// The noisy table's requests per second for the rest of the run, so that there are always requests for both tables.
const LOW: f64 = CAPACITY / 2.0;

/// The start and end of the noise, as fractions of the main phase. The table then regains capacity for the final reads.
const PART: [f64; 2] = [0.4, 0.9];

/// Enough clients to sustain the noise at latencies of up to half a second.
const CLIENTS: usize = 256;

/// The number of clients that send the noise. Zero for other workloads.
pub(crate) fn clients(spec: &TestSpec) -> usize {
    if spec.workload.name == NAME { CLIENTS } else { 0 }
}

/// The number of requests that the noisy table is expected to get in the whole run. Zero for other workloads.
pub(crate) fn requests(spec: &TestSpec) -> f64 {
    let main = (spec.load.time - spec.load.warm_up).as_secs_f64();
    let all = LOW * spec.load.time.as_secs_f64() + (LOUD - LOW) * (PART[1] - PART[0]) * main;
    if spec.workload.name == NAME { all } else { 0.0 }
}

/// Extends the prefix of `tables` so that the quiet and the noisy table land in different cells (independent groups of nodes) of
/// the bundled store, and returns the nodes of each table. `None`, with `tables` unchanged, for another workload or target, or
/// if no prefix separates them.
pub(crate) fn separate(spec: &TestSpec, tables: &mut Tables) -> Option<Neighbours> {
    let roster = spec.target.store().filter(|_| spec.workload.name == NAME)?.roster();
    let cells = || roster.iter().filter_map(|node| node.cell.as_deref());
    let cells_of =
        |prefix: &str| [QUIET, NOISY].map(|table| cell_of_table(&format!("{prefix}{table}"), cells()));
    // With two or more cells, about every second prefix separates the tables.
    let mut prefixes = (0..64).map(|nth| format!("{}{nth}-", tables.prefix));
    let prefix = prefixes.find(|prefix| matches!(cells_of(prefix), [quiet, noisy] if quiet != noisy))?;
    let nodes = |cell: Option<&str>| -> Vec<String> {
        roster.iter().filter(|node| node.cell.as_deref() == cell).map(|node| node.name.clone()).collect()
    };
    let mut neighbours = Neighbours::default();
    [neighbours.quiet_nodes, neighbours.noisy_nodes] = cells_of(&prefix).map(nodes);
    tables.prefix = prefix;
    Some(neighbours)
}

/// Plans the noise for a main phase from `start` to `end`, and records its times and rate in `neighbours`. The returned future
/// makes `crowd`, the noisy table's clients, send at a low rate, at the high one during the noise, and then low again. It never
/// completes.
pub(crate) fn schedule(
    crowd: Crowd,
    clock: RunClock,
    [start, end]: [Duration; 2],
    neighbours: &mut Neighbours,
) -> impl Future<Output = ()> + use<> {
    let [from, to] = PART.map(|part| start + (end - start).mul_f64(part));
    neighbours.noise_ns = [from, to].map(nanoseconds);
    neighbours.noise_rate = LOUD as u64;
    NOISY.clone_into(&mut neighbours.noisy_prefix);
    async move {
        for (at, clients, rate) in
            [(Duration::ZERO, CLIENTS / 8, LOW), (from, CLIENTS, LOUD), (to, CLIENTS / 8, LOW)]
        {
            tokio::time::sleep(at.saturating_sub(clock.elapsed())).await;
            crowd.order(clients, Some(rate));
        }
        // The clients end when the crowd is dropped.
        std::future::pending::<()>().await;
    }
}
