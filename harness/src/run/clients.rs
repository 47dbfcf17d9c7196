//! The clients of a run, and the workload that they carry out.

use std::time::Duration;

use growler_checker::anomaly::{STALE_IMAGE, admits};
use growler_results::test_file::Recovery;
use growler_workloads::dynamodb::{Caps, ClientFactory};
use growler_workloads::generator::final_reads;
use growler_workloads::tables::Tables;
use growler_workloads::workload::{Mode, Shape};

use super::Run;
use crate::judge::terms;
use crate::spec::TestSpec;
use crate::target::{Connector, System};

/// A wait for credentials that is long enough to be reported.
const LONG_WAIT: Duration = Duration::from_secs(1);

/// The clients' factory for this system.
pub(super) fn clients(
    spec: &TestSpec,
    system: &System,
    connector: &Connector,
) -> anyhow::Result<ClientFactory> {
    let endpoints = system.endpoints();
    let [requests, write_units, read_units] = spec.load.caps;
    let reads = final_reads(Mode::of(&spec.promise), endpoints.len() as u64);
    let caps = Caps::new(requests, write_units, read_units).keeping(reads * spec.load.keys as u64);
    Ok(connector.factory(endpoints, spec.load.timeout, caps)?)
}

impl Run {
    /// Notes what the load suffered from expired credentials, so that the system is not blamed for it.
    pub(super) fn note_credentials(&mut self) {
        let credentials = &self.connector.credentials;
        let (lapse, wait) = (credentials.lapse(), credentials.longest_wait());
        let delay = (wait >= LONG_WAIT)
            .then(|| format!("requests waited up to {:.1} s for new AWS credentials", wait.as_secs_f64()));
        match &lapse {
            Some(lapse) if self.notes.environment.contains(lapse) => (),
            Some(lapse) => self.notes.environment.push(lapse.clone()),
            None => self.notes.warnings.extend(delay.clone()),
        }
        if self.test.timings.recoveries.iter().any(Recovery::missed) {
            self.notes.shortage = self.notes.shortage.take().or(lapse).or(delay);
        }
    }
}

/// The shape of the load, which writes to these tables.
pub(super) fn shape(spec: &TestSpec, tables: Tables) -> Shape {
    Shape {
        keys: spec.load.keys,
        popularity: spec.load.popularity.0,
        ops_per_key: spec.load.ops_per_key,
        concurrency: spec.load.concurrency,
        seed: spec.seeds.stream("generator"),
        tables,
        mode: Mode::of(&spec.promise),
        terms: terms(&spec.target, spec.demands.bounds),
        convergence: spec.recovery,
        distrusts_images: spec.demands.allow.iter().any(|name| admits(name, STALE_IMAGE)),
        clocks_jump: spec.faults.kinds.iter().any(|kind| kind == "clock"),
    }
}
