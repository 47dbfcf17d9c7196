//! Samples the CPU that processes outside the run take, to tell a busy machine from a slow system
//! (`docs/guides/performance.md#busy-machines`).

mod containers;
mod cpu_times;
mod processes;
mod quota;
mod servers;
mod waits;

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use growler_results::files::test_file::{BusyPeriod, OutsideCpu};
use growler_results::verdict::node_events::NodeEvent;
use parking_lot::Mutex;

use self::cpu_times::CpuTimes;
use self::servers::{Location, Search};
use self::waits::Waits;
use crate::clock::{RunClock, nanoseconds};
use crate::target::System;

/// The time between two samples. The kernel counts in hundredths of a second, so much shorter intervals are mostly rounding.
const INTERVAL: Duration = Duration::from_millis(500);

/// After each this many busy periods, the gap across which two are merged doubles. That bounds the size of `test.json`.
const PERIODS_PER_DOUBLING: usize = 500;

/// The thread that samples how much CPU other processes take. It runs until this is stopped or dropped.
pub(crate) struct CpuSampler {
    stop: Sender<()>,
    /// A thread, since a busy runtime would make the samples late.
    thread: JoinHandle<()>,
    gauge: CpuGauge,
}

/// The sampler's measurements so far. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct CpuGauge(Arc<Mutex<Measurements>>);

#[derive(Default)]
struct Measurements {
    outside: OutsideCpu,
    /// `None` unless the waits are being measured, which is costly.
    waits: Option<Waits>,
}

impl CpuSampler {
    /// Starts sampling on a thread of its own. `None` if a node is on another machine, or no thread can start.
    pub(crate) fn start(system: &System, clock: RunClock) -> Option<Self> {
        let location = Location::of(system)?;
        let (stop, stopped) = channel();
        let gauge = CpuGauge::default();
        let shared = gauge.clone();

        let sampler = thread::Builder::new().name("cpu-sampler".to_owned());
        let thread = sampler.spawn(move || sample(&location, clock, &stopped, &shared)).ok()?;
        Some(Self { stop, thread, gauge })
    }

    pub(crate) fn gauge(&self) -> CpuGauge {
        self.gauge.clone()
    }

    /// Stops sampling, and returns the measurements. `None` if nothing could be measured.
    pub(crate) fn stop(self) -> Option<OutsideCpu> {
        drop(self.stop);
        // The panic hook reports a panic.
        self.thread.join().ok()?;
        Some(self.gauge.0.lock().outside.clone()).filter(|measured| measured.measured_ns > 0)
    }
}

impl CpuGauge {
    /// The busy periods until now, as events. It first waits for the sample that covers the present.
    pub(crate) async fn busy_periods(&self) -> Vec<NodeEvent> {
        growler_clock::sleep(INTERVAL).await;
        self.0.lock().outside.busy.iter().copied().map(NodeEvent::Busy).collect()
    }

    /// Awaits `work`, and returns its output with an event that says how long the run's processes waited for a core meanwhile.
    pub(crate) async fn waits_during<T>(&self, work: impl Future<Output = T>) -> (T, NodeEvent) {
        self.0.lock().waits = Some(Waits::default());
        let output = work.await;
        let (waited_ns, measured_ns) = self.0.lock().waits.take().unwrap_or_default().longest();
        (output, NodeEvent::CpuWait { waited_ns, measured_ns })
    }
}

fn sample(location: &Location, clock: RunClock, stopped: &Receiver<()>, gauge: &CpuGauge) {
    let root = Path::new("/");
    let read = || Some((CpuTimes::read(root)?, clock.now_ns()));
    let mut search = Search::default();
    let Some((mut before, mut from_ns)) = read() else { return };
    let mut is_last = false;
    while !is_last {
        is_last = stopped.recv_timeout(INTERVAL) != Err(RecvTimeoutError::Timeout);
        let Some((now, to_ns)) = read().filter(|(_, at)| at - from_ns >= nanoseconds(INTERVAL) / 2) else {
            continue;
        };
        // Searching for the servers' processes costs CPU, so do it only if the known ones leave much of the load unexplained.
        if now.competition_since(&before, search.known()).is_none() {
            record(&mut gauge.0.lock().outside, [from_ns, to_ns], None);
        } else if let Some(servers) = search.servers(location, root, &now.processes, clock.elapsed()) {
            record(&mut gauge.0.lock().outside, [from_ns, to_ns], now.competition_since(&before, servers));
        }

        // Growler counts too, since it sends the probes, and the nodes' links may lead through it.
        if let Some(waits) = &mut gauge.0.lock().waits {
            let ours = now.processes.tree(search.known().iter().copied().chain([now.processes.own_id]));
            waits.sample(&root.join("proc"), &ours, clock.now_ns(), now.stolen_since(&before));
        }
        (before, from_ns) = (now, to_ns);
    }
}

/// Adds a sampled interval to `measured`. If the machine was busy, `taken` is the fraction of the CPU that other processes took,
/// and the interval extends the last busy period, if that is close enough, or else begins a new one.
fn record(measured: &mut OutsideCpu, [start_ns, end_ns]: [u64; 2], taken: Option<f64>) {
    let length_ns = end_ns - start_ns;
    measured.measured_ns += length_ns;
    let Some(taken_ns) = taken.map(|taken| (taken * length_ns as f64) as u64) else { return };
    let doublings = (measured.busy.len() / PERIODS_PER_DOUBLING).min(32);
    let bridged_ns = length_ns.saturating_mul((1 << doublings) - 1);
    match measured.busy.last_mut().filter(|last| start_ns - last.end_ns <= bridged_ns) {
        Some(last) => (last.end_ns, last.taken_ns) = (end_ns, last.taken_ns + taken_ns),
        None => {
            let mut period = BusyPeriod::default();
            (period.start_ns, period.end_ns, period.taken_ns) = (start_ns, end_ns, taken_ns);
            measured.busy.push(period);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn adjacent_busy_intervals_are_one_period_and_periods_stay_few() {
        let mut cpu = OutsideCpu::default();
        for (at, taken) in (0..).zip([None, Some(0.25), Some(0.75), None]) {
            record(&mut cpu, [at * 100, at * 100 + 100], taken);
        }
        let period = json!({"start_ns": 100, "end_ns": 300, "taken_ns": 100});
        assert_eq!(json!(cpu), json!({"measured_ns": 400, "busy": [period]}));
        (4..1_000_000)
            .for_each(|at| record(&mut cpu, [at * 100, at * 100 + 100], (at % 7 == 0).then_some(1.0)));
        assert!(cpu.busy.len() <= 2000, "{}", cpu.busy.len());
    }
}
