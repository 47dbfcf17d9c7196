//! The specification of a run: plain data, in which every default has been filled in.
//!
//! A user writes [`TestOptions`], on the command line or in a row of a suite. [`TestSpec::of`] validates them against
//! one another, so that a mistake is reported before anything starts, and resolves the defaults. All later code reads
//! the spec, and never works out a default or the target again.
//!
//! Nothing here may start or send anything.
//!
//! A *scenario* is a short sequence of faults that waits for the cluster's reactions. A *crash point* is a kill at a chosen disk
//! call. A *case* is a short sequence of requests that the workload `api` sends as one test.

mod arguments;
mod aws;
mod baseline;
mod bounds;
mod client;
mod cluster;
mod custom;
pub(crate) mod hint;
mod literal_secrets;
mod names;
mod objectives;
mod options;
pub(crate) mod origin;
mod plan_file;
mod planted_bugs;
mod regions;
mod resolve;
mod restores;
pub(crate) mod secrets;
mod seeds;
mod sizes;
mod target;
pub(crate) mod toml_file;
mod values;
mod waits;
mod workloads;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use growler_checker::convergence::write_order::settled::Deployment;
use growler_nemesis::fault::properties::Property;
use growler_nemesis::planner::PlanRequest;
use growler_nemesis::planner::recipes::Recipe;
use growler_nemesis::scenario::settings::ScenarioSettings;
use growler_nemesis::scenario::step::Scenario;
use growler_plan::{FaultFacts, Plan};
use growler_results::baseline::Gate;
use growler_workloads::case_plan::{CasePlan, Extent};
use growler_workloads::descriptor::Descriptor;
use growler_workloads::workload::Deadline;

use crate::clock::nanoseconds;
use crate::linked::Linked;
use crate::linked::model::CustomModel;

pub(crate) use arguments::{Arguments, TABLES, stored, stored_text, unknown_option};
pub(crate) use aws::AwsOptions;
pub(crate) use baseline::{API, BaselineOptions, sweep_of};
pub(crate) use bounds::{Bounds, ORDERED_WRITES};
pub(crate) use client::{ClientCommand, UserClient};
pub(crate) use cluster::{
    Addresses, CLIENT, ClusterFile, Commands, Condition, HealCheck, HttpProbe, LeaderOnly, Lifecycle,
    Maintenance, Member, Node, Variables, container_name, judges_errors, needs, with_host,
};
pub(crate) use custom::{CUSTOM, PROPOSE};
pub(crate) use growler_results::text::secrets::redacted;
pub(crate) use names::{What, workloads};
pub(crate) use objectives::check_operations;
pub(crate) use options::{PLAN_RANDOM, PLAN_SCENARIOS, TIME_DEFAULT, TestOptions};
pub(crate) use plan_file::WRONG_UNIT_NS;
pub(crate) use regions::is_region;
pub(crate) use resolve::cases::matching_cases;
pub(crate) use resolve::check_anomalies;
pub(crate) use resolve::companions::DEFAULT_COMPANIONS;
pub(crate) use resolve::planner::{LONGEST, missing_crash_points};
pub(crate) use restores::Restores;
pub(crate) use seeds::{Seeds, any_seed};
pub(crate) use target::{Endpoints, NodeState, Store, StoreNode, Target, Topology, write_order};
pub(crate) use values::{
    KeyPopularity, Trimmed, duration, key_value, listed_name, number, objective, rate, with_number_advice,
};
pub(crate) use waits::{CATCH_UP_DEFAULT, Deadlines, TABLE_WAIT_DEFAULT, TTL_WAIT_DEFAULT};
pub(crate) use workloads::{Companion, Workloads, rate_shares};

/// The fraction of the main phase in which a random plan has some fault active.
const COVER: f64 = 0.4;

/// The minimum fault window to fall back on, if a cluster file's run with scenarios is too short to be planned with its own.
const SHORTEST_STEP: Duration = Duration::from_millis(1_500);

/// One test run.
#[derive(Debug, Clone)]
pub(crate) struct TestSpec {
    /// The system under test.
    pub(crate) target: Target,
    /// The workload that the clients run.
    pub(crate) workload: &'static Descriptor,
    /// The workloads that run beside it.
    pub(crate) workloads: Workloads,
    /// The user's own client. `None` means growler's DynamoDB client.
    pub(crate) client: Option<UserClient>,
    /// The model of the custom workload, once its programs have started.
    pub(crate) external_model: Option<CustomModel>,
    /// The consistency model that the history is checked against.
    pub(crate) promise: String,
    /// The known defects from `--baseline`, which do not fail the run.
    pub(crate) baseline: Option<Gate>,
    /// Which cases `api` runs.
    pub(crate) cases: CasePlan,
    /// The faults to inject.
    pub(crate) faults: Faults,
    /// The duration, rate and size of the load.
    pub(crate) load: Load,
    /// How long the system may take to serve again after a heal.
    pub(crate) recovery: Duration,
    /// Where the nodes run, and how the clients reach them.
    pub(crate) deployment: Deployment,
    /// Whether checkpoints follow the scenarios.
    pub(crate) has_checkpoints: bool,
    /// How long tables, streams and indexes are waited for.
    pub(crate) deadlines: Deadlines,
    /// The guarantees that a restored table is checked against.
    pub(crate) restores: Restores,
    /// Whether the first certain violation ends the run at once. A watch chooses this itself.
    pub(crate) fail_fast: bool,
    /// The source of every random choice.
    pub(crate) seeds: Seeds,
    /// The directory under which run directories are created.
    pub(crate) out: PathBuf,
    /// The options that it was resolved from. An option that needs no resolving is read here.
    pub(crate) options: TestOptions,
    /// The arguments of `growler test` as they were typed, without secrets. None: `test.json` derives them from `options`.
    pub(crate) typed_command: Option<Vec<String>>,
}

/// The faults of a run: their kinds, and how they are scheduled.
#[derive(Debug, Clone)]
pub(crate) struct Faults {
    /// The names of the kinds of fault.
    pub(crate) kinds: Vec<String>,
    /// A sentence for each kind that is skipped, and for each field of the plan that is ignored.
    pub(crate) warnings: Vec<String>,
    /// The least time for which a fault is active.
    pub(crate) window: Duration,
    /// The timed faults of a plan file. `None` if they are drawn from the seed.
    pub(crate) plan: Option<Plan>,
    /// The moment in `plan` at which the main phase starts. None: its times count from the start of the run.
    pub(crate) main_start_ns: Option<u64>,
    /// The built-in plan that `--plan` names, if it names one.
    pub(crate) recipe: Option<&'static Recipe>,
    /// The scenarios that run beside the timed faults.
    pub(crate) scenarios: Option<Scenarios>,
    /// A sentence that says why the faults are timed, if the run would otherwise have scenarios and the user named no plan.
    pub(crate) why_timed: Option<String>,
    /// The cluster file's maintenance commands that run during the load, by name.
    pub(crate) maintenance: BTreeMap<String, Maintenance>,
}

#[derive(Debug, Clone)]
pub(crate) enum Scenarios {
    /// Those of the catalogue, and random ones.
    BuiltIn,
    /// Those of a plan file.
    Written(Vec<Scenario>),
}

impl Faults {
    /// The scenarios written in a plan file. `None` if the run has built-in scenarios, or none.
    pub(crate) fn script(&self) -> Option<&[Scenario]> {
        if let Some(Scenarios::Written(script)) = &self.scenarios { Some(script) } else { None }
    }

    /// Whether a plan file has a crash point.
    pub(crate) fn names_crash_point(&self) -> bool {
        let timed = self.plan.iter().flat_map(|plan| &plan.faults).map(|fault| &fault.detail);
        let steps = self.script().into_iter().flatten().flat_map(|scenario| &scenario.steps);
        timed
            .chain(steps.map(|step| &step.detail))
            .any(|detail| FaultFacts::of_detail(detail).crash.is_some())
    }
}

/// The duration, rate and size of the load.
#[derive(Debug, Clone)]
pub(crate) struct Load {
    /// The load's duration, including the warm-up.
    pub(crate) time: Duration,
    /// The longest duration, if the load continues after `time` until it has tested enough.
    pub(crate) longest: Option<Duration>,
    /// The duration of the first part, which has no faults.
    pub(crate) warm_up: Duration,
    /// How many clients there are.
    pub(crate) concurrency: usize,
    /// Operations per second in an open loop. `None` means a closed loop.
    pub(crate) rate: Option<f64>,
    /// Keys in use at a time.
    pub(crate) keys: usize,
    /// How often each key is chosen.
    pub(crate) popularity: KeyPopularity,
    /// Operations on a key before a fresh one replaces it.
    pub(crate) ops_per_key: u64,
    /// How long a client waits for a response.
    pub(crate) timeout: Duration,
    /// The spending caps, at which the load ends, as `[requests, write units, read units]`.
    pub(crate) caps: [Option<u64>; 3],
}

impl Load {
    pub(crate) fn is_capped(&self) -> bool {
        self.caps != [None; 3]
    }
}

impl TestSpec {
    /// Whether the run has `--ordered-writes`, given or by default.
    pub(crate) fn has_ordered_writes(&self) -> bool {
        // DynamoDB's guarantees say nothing of what is behind an external client.
        let is_known = self.client.is_none() || self.target.store().is_some();
        let is_default = self.options.promise.is_none() && is_known;
        self.options.bounds.ordered_writes
            || (is_default && write_order::is_implied(&self.target, &self.promise))
    }

    /// The parameters from which timed faults are planned. `main_start` is the end of the warm-up, since the start of the run.
    /// `spares` are the nodes that are not members yet, and are left out.
    pub(crate) fn plan_request(&self, spares: &[String], main_start: Duration) -> PlanRequest {
        PlanRequest {
            seed: self.seeds.stream("nemesis"),
            kinds: self.faults.kinds.clone(),
            nodes: self.target.nodes().into_iter().filter(|node| !spares.contains(node)).collect(),
            window: [main_start, main_start + self.load.time - self.load.warm_up].map(nanoseconds),
            min_window_ns: nanoseconds(self.faults.window),
            cover: COVER,
            can: self.target.capabilities(),
            custom: self.target.own_faults(),
            zones: self.target.zones(),
        }
    }

    /// The same for a random plan. One that only stands in for scenarios has shorter faults, if the usual ones do not fit.
    pub(crate) fn random_request(&self, spares: &[String], main_start: Duration) -> PlanRequest {
        let mut request = self.plan_request(spares, main_start);
        if self.faults.scenarios.is_some()
            && self.target.cluster().is_some()
            && request.random_plan().is_err()
        {
            request.min_window_ns = request.min_window_ns.min(nanoseconds(SHORTEST_STEP));
        }
        request
    }

    /// Whether a scenario may send hundreds of writes to an isolated node.
    pub(crate) fn may_flood(&self) -> bool {
        let is_wanted = match &self.faults.scenarios {
            Some(Scenarios::Written(script)) => {
                script.iter().flat_map(|scenario| &scenario.steps).any(|step| step.flood)
            }
            Some(Scenarios::BuiltIn) => self.scenario_settings(Duration::ZERO).is_thorough(),
            None => false,
        };
        is_wanted && self.target.is_ours() && !self.load.is_capped() && !self.is_companion()
    }

    /// Whether the run needs all findings, even after one that fails it: for a baseline, `--expect`, an audit or the cases of `api`.
    pub(crate) fn needs_all_findings(&self) -> bool {
        let TestOptions { longest_load, expect, .. } = &self.options;
        self.baseline.is_some() || !expect.is_empty() || longest_load.is_some() || self.workload.name == API
    }

    /// Whether a certain violation ends the load.
    pub(crate) fn ends_early(&self) -> bool {
        self.fail_fast || (self.options.time.is_none() && !self.needs_all_findings())
    }

    /// The settings with which scenarios are chosen and run. `main_start` is the end of the warm-up, since the start of the run.
    pub(crate) fn scenario_settings(&self, main_start: Duration) -> ScenarioSettings {
        let script = self.faults.script();
        let mut request = PlanRequest { nodes: self.target.founders(), ..self.plan_request(&[], main_start) };
        let earliest_end = self.load.longest.map(|_| Duration::from_nanos(request.window[1]));
        request.window[1] += self.load.longest.map_or(0, |longest| nanoseconds(longest - self.load.time));
        request.kinds.retain(|kind| match script {
            Some(script) => script.iter().flat_map(Scenario::kinds).any(|used| used == kind),
            // On a cluster that growler does not run, scenarios do not change membership. It gets only a few timed
            // joins and leaves.
            None => self.target.is_ours() || !Property::UsesSpares.holds_for(kind),
        });

        let file = self.target.cluster();
        ScenarioSettings {
            request,
            script: script.map(<[Scenario]>::to_vec),
            load_start: main_start.saturating_sub(self.load.warm_up),
            earliest_end,
            is_brief: self.target.store().is_some() && self.load.time <= TIME_DEFAULT,
            has_named_kinds: !self.options.faults.is_empty(),
            optional_kinds: self.optional_kinds(),
            reports_leaders: self.target.reports_leaders(),
            spares: self.target.nodes().len() - self.target.founders().len(),
            has_maintenance: !self.faults.maintenance.is_empty(),
            can_delay_links: file.is_none_or(|file| file.lacks_peer_links("delay").is_none()),
            failover: self.target.limits().detection,
            learns_failover: file.is_some_and(|file| file.is_ours() && !file.sets_failover),
            is_external: !self.target.is_ours(),
            start_deadline: file.map_or(self.recovery, |file| file.deadline),
            recovery: self.recovery,
        }
    }

    /// How long the replicas may take to converge. Unless the user or the bundled store sets that bound, replicas that are still
    /// coming closer then are not accused.
    pub(crate) fn convergence(&self) -> Deadline {
        Deadline {
            wait: self.options.recovery.unwrap_or_else(|| self.target.default_convergence()),
            is_bound: self.options.recovery.is_some() || self.target.store().is_some(),
        }
    }

    pub(crate) fn is_leader_only(&self) -> bool {
        self.target.cluster().is_some_and(|file| file.leader_only.is_some())
    }

    /// Whether the run must finish the cases that its baseline records. Those take fewer requests than the run that
    /// recorded them, so `--min-ok` then defaults to 0.
    pub(crate) fn has_recorded_cases(&self) -> bool {
        self.baseline.as_ref().is_some_and(|gate| !gate.record.recorded.is_empty())
    }

    /// Whether the load lasts until its last case of `api` has run, whatever `load.time` is.
    pub(crate) fn ends_with_cases(&self) -> bool {
        self.cases.extent != Extent::Timed
    }

    pub(crate) fn min_ok(&self) -> u64 {
        if self.has_recorded_cases() {
            self.options.min_ok.unwrap_or(0)
        } else {
            self.min_ok_without_baseline()
        }
    }

    pub(crate) fn min_ok_without_baseline(&self) -> u64 {
        self.options.min_ok.unwrap_or(options::MIN_OK_DEFAULT)
    }

    /// The client and models that a program using growler as a library has linked in, if the run uses that client.
    pub(crate) fn linked(&self) -> Option<&Linked> {
        self.client.as_ref()?.linked()
    }

    /// The user-defined data model that the run is checked against: that of `--workload custom`, else a linked one that has the
    /// workload's name. `None` for a built-in model.
    pub(crate) fn custom_model(&self) -> Option<&CustomModel> {
        self.external_model.as_ref().or_else(|| self.linked()?.model_named(self.workload.name))
    }

    /// The name of the test, such as `leader-register`: the kind of system, the workload and any planted bugs. It is the first
    /// directory level below `--out`.
    pub(crate) fn name(&self) -> String {
        let (system, bugs) = match &self.target {
            Target::Bundled(store) => (store.style.name(), &store.bugs[..]),
            Target::Cluster(_) => ("cluster", &[][..]),
            Target::Endpoints(_) => ("endpoint", &[][..]),
        };
        let parts = [system, self.workload.name].into_iter().chain(bugs.iter().map(String::as_str));
        parts.collect::<Vec<_>>().join("-")
    }
}
