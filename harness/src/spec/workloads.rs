//! The workloads of a run, and how they share its load.
//!
//! The *lead* is the first workload. It has the clients of `--concurrency` and half of `--rate`. Scenarios follow its writes, and
//! it probes the recovery. The *companions* run beside it, under the same faults, each with its own tables and history.

use std::collections::BTreeMap;

use growler_results::baseline::Gate;
use growler_results::verdict::{Choice, Omission};
use growler_workloads::descriptor::Descriptor;
use growler_workloads::workload::Mode;

use super::{Load, TestOptions, TestSpec};

/// The lead's part of `--rate`.
const LEAD_SHARE: f64 = 0.5;

/// A companion has the lead's clients and keys divided by this, so that its keys are as contended.
const SCALE: usize = 4;

/// A node's first worker never leaves it, so a second one is needed to go on during its faults.
const CLIENTS_PER_NODE: usize = 2;

/// Fewer keys would leave transactions no choice.
const KEYS_MIN: usize = 8;

/// A companion must reach `--min-ok` and `--min-exposure` divided by this.
const MINIMUMS_SCALE: u64 = 10;

/// What a run has besides the spec's own workload.
#[derive(Debug, Clone, Default)]
pub(crate) struct Workloads {
    pub(crate) companions: Vec<Companion>,
    /// The default workloads that the options or the target rule out, by name.
    pub(crate) omitted: BTreeMap<String, Omission>,
    /// Whether growler chose the workloads.
    pub(crate) is_default: bool,
    /// Set in the spec of a companion.
    pub(crate) chosen: Option<Choice>,
}

/// What sets a companion apart from the lead.
#[derive(Debug, Clone)]
pub(crate) struct Companion {
    pub(crate) workload: &'static Descriptor,
    pub(crate) promise: String,
    pub(crate) baseline: Option<Gate>,
    pub(crate) choice: Choice,
}

/// The parts of `--rate` that the lead and each of so many companions get.
pub(crate) fn rate_shares(companions: usize) -> [f64; 2] {
    if companions == 0 { [1.0, 0.0] } else { [LEAD_SHARE, (1.0 - LEAD_SHARE) / companions as f64] }
}

impl TestSpec {
    pub(crate) fn is_companion(&self) -> bool {
        self.workloads.chosen.is_some()
    }

    /// The spec of each companion, with the rate of the whole run.
    pub(crate) fn companions(&self) -> Vec<Self> {
        self.workloads.companions.iter().cloned().map(|companion| self.for_companion(companion)).collect()
    }

    /// The spec of each workload, with its part of the rate if the system offers them all.
    pub(crate) fn lanes(&self) -> Vec<Self> {
        let [of_lead, of_others] = rate_shares(self.workloads.companions.len());
        let others = self.companions().into_iter().map(|spec| (spec, of_others));
        let lead = Self { workloads: Workloads::default(), ..self.clone() };
        let divided = |(mut spec, share): (Self, f64)| {
            spec.load.rate = spec.load.rate.map(|rate| rate * share);
            spec
        };
        std::iter::once((lead, of_lead)).chain(others).map(divided).collect()
    }

    fn for_companion(&self, Companion { workload, promise, baseline, choice }: Companion) -> Self {
        let Load { concurrency, keys, .. } = self.load;
        let by_nodes = CLIENTS_PER_NODE * self.target.founders().len();
        let options = TestOptions {
            workload: vec![workload.name.to_owned()],
            optional_workloads: Vec::new(),
            slo: Vec::new(),
            min_ok: Some(self.min_ok().div_ceil(MINIMUMS_SCALE)),
            min_exposure: self.options.min_exposure.div_ceil(MINIMUMS_SCALE),
            ..self.options.clone()
        };
        Self {
            workload,
            promise,
            baseline,
            options,
            load: Load {
                concurrency: (concurrency / SCALE).max(by_nodes).min(concurrency),
                keys: (keys / SCALE).max(KEYS_MIN).min(keys),
                ..self.load.clone()
            },
            // Scenarios wait for checkpoints, which only a run of eventual consistency has the time for.
            has_checkpoints: self.has_checkpoints && Mode::of(&self.promise) == Mode::Eventual,
            workloads: Workloads { chosen: Some(choice), ..Workloads::default() },
            typed_command: None,
            ..self.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::spec::{Arguments, TestSpec};

    fn spec(options: &str) -> Result<TestSpec, String> {
        TestSpec::of(&Arguments::of(options).unwrap().options().unwrap()).map_err(|error| error.describe())
    }

    #[test]
    fn a_run_has_the_workloads_that_suit_its_options() {
        const ALL: &str = "register cas-register list-append bank set";
        for (options, expected) in [
            ("--seed 1", ALL),
            ("--time 5s --rate 100 --max-requests 9000", ALL),
            ("--endpoint http://127.0.0.1:1", ALL),
            ("--endpoint kv://127.0.0.1:1 --client true", ALL),
            ("--slo p99<1s", ALL),
            ("--workload register", "register"),
            ("--workload set,bank", "set bank"),
            ("--workload register --optional-workloads counter", "register counter"),
            ("--store quorum", "register set"),
            ("--promise eventual", "register set"),
            ("--promise linearizable", "register cas-register"),
            ("--expect stale-read", "register"),
            ("--slo throughput>5", "register"),
            ("--faults surge", "register"),
        ] {
            let names = Vec::from_iter(spec(options).unwrap().lanes().iter().map(|lane| lane.workload.name));
            assert_eq!(names.join(" "), expected, "{options}");
        }
    }

    #[test]
    fn a_named_workload_that_cannot_run_is_an_error() {
        for (options, words) in [
            ("--workload register,api", "the api workload runs only alone"),
            ("--workload ttl,register", "the ttl workload runs only alone"),
            ("--workload set,set", "names set twice"),
            ("--workload register,bank --store quorum", "cannot run the bank workload"),
            ("--workload register,bank --promise linearizable", "cannot be checked against"),
            ("--workload register,set --expect stale-read", "--expect names the anomalies of one workload"),
        ] {
            let error = spec(options).unwrap_err();
            assert!(error.contains(words), "{options}: {error}");
        }
    }

    #[test]
    fn the_workloads_share_the_rate_and_none_has_more_clients_than_the_first() {
        for (options, expected) in [
            ("--rate 400", [(200.0, 24), (50.0, 6)]),
            ("--rate 400 --nodes 5", [(200.0, 24), (50.0, 10)]),
            ("--rate 400 --concurrency 1 --workload register,set", [(200.0, 1), (200.0, 1)]),
        ] {
            let lanes = spec(options).unwrap().lanes();
            let loads =
                Vec::from_iter(lanes.iter().map(|lane| (lane.load.rate.unwrap(), lane.load.concurrency)));
            assert_eq!(loads[..2], expected, "{options}");
            assert_eq!(loads.iter().map(|(rate, _)| rate).sum::<f64>(), 400.0, "{options}");
        }
    }
}
