//! The clients of a run, and the workload that they carry out.

use std::sync::Arc;

use growler_checker::anomaly::{STALE_IMAGE, admits};
use growler_workloads::dynamodb::{Caps, ClientConfig, ClientFactory, Identity};
use growler_workloads::generator::final_reads;
use growler_workloads::tables::Tables;
use growler_workloads::workload::{Mode, Shape};

use crate::judge::terms;
use crate::spec::TestSpec;
use crate::target::System;

/// The clients' factory for this system, and the credentials to redact from what they receive.
pub(super) fn clients(spec: &TestSpec, system: &System) -> anyhow::Result<(ClientFactory, Vec<String>)> {
    let endpoints = system.endpoints();
    let identity = Identity::from_environment(&endpoints)?;
    let [requests, write_units, read_units] = spec.load.caps;
    let reads = final_reads(Mode::of(&spec.promise), endpoints.len() as u64);
    let caps = Caps::new(requests, write_units, read_units).keeping(reads * spec.load.keys as u64);
    let keys = &identity.credentials;
    let secrets = [keys.access_key_id(), keys.secret_access_key()].into_iter().chain(keys.session_token());
    let secrets = secrets.map(str::to_owned).collect();
    let factory = ClientFactory::new(ClientConfig {
        endpoints,
        identity,
        timeout: spec.load.timeout,
        cacert: spec.target.access().and_then(|access| access.cacert.clone()),
        caps: Arc::new(caps),
    })?;
    Ok((factory, secrets))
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
