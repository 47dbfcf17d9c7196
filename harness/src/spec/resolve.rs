//! Resolves the user's options into a spec: validates them against one another, and fills in the defaults that follow from them.
//!
//! A *spec* is the plain data that describes one run. A *linked* client or model is Rust code in a program that uses growler as a
//! library. A *recipe* is a built-in fault schedule with a name.

pub(super) mod cases;
pub(super) mod companions;
mod defaults;
mod fault_kinds;
mod maintenance;
pub(super) mod planner;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use growler_checker::model::descriptor::ModelKind;
use growler_nemesis::cluster::Unavailable;
use growler_nemesis::fault::properties::{Property, with_implied};
use growler_nemesis::planner::recipes::{Recipe, recipes};
use growler_store::node::Style;
use growler_workloads::descriptor::Descriptor;

use self::fault_kinds::{check_combination, find_faults, possible};
use super::client::{self, UserClient};
use super::plan_file::PlanFile;
use super::{
    ClusterFile, Endpoints, Faults, Load, Restores, Scenarios, Seeds, Store, Target, TestOptions, TestSpec,
    What, Workloads, any_seed, objectives, regions,
};
use crate::error::CommandError;
use crate::linked::{self, Linked};

/// The shortest default duration of a fault on an endpoint or a cluster.
const ENDPOINT_WINDOW: Duration = Duration::from_millis(1_500);

/// A longer `--time` is cut to these fifty years, because the planner multiplies nanoseconds by ten in 64 bits.
const TIME_MAX: Duration = Duration::from_secs(50 * 365 * 86_400);

impl TestSpec {
    /// Resolves these options into the spec of a run.
    ///
    /// # Errors
    /// A usage error for the first option that is invalid, alone or with the others. An environment error for a fault
    /// that this machine cannot inject.
    pub(crate) fn of(options: &TestOptions) -> Result<Self, CommandError> {
        Self::linked_to(options, linked::INSTALLED.get())
    }

    /// Resolves the options as `of` does, with the same errors, but with `linked` instead of the globally installed client and
    /// model.
    pub(crate) fn linked_to(options: &TestOptions, linked: Option<&Linked>) -> Result<Self, CommandError> {
        resolve(options, linked).map_err(|e| match e.is::<Unavailable>() {
            true => CommandError::Environment(e),
            false => CommandError::Usage(e),
        })
    }
}

fn resolve(options: &TestOptions, linked: Option<&Linked>) -> anyhow::Result<TestSpec> {
    super::secrets::register_options(options);
    check_values(options)?;
    check_baseline(options)?;
    let (file, client) = read_cluster_and_client(options, linked)?;
    let has_client = client.is_some();
    let target = find_target(options, file, has_client)?;
    let workload = choose_workload(options.lead(), options, linked, client.as_ref(), &target)?;
    // Find the wanted kinds of fault: those of a plan file or a recipe, else those of `--faults` or the default ones.
    let recipe = options.plan.as_deref().and_then(find_recipe);
    let fixed = fixed_plan(options)?;
    let file = fixed.filter(|_| recipe.is_none()).map(PlanFile::read).transpose()?;
    let main_start_ns = file.as_ref().and_then(|file| file.main_start_ns);
    let mut warnings = file.as_ref().map(|file| file.warnings.clone()).unwrap_or_default();
    let wanted = match (&file, recipe) {
        (Some(file), _) => each_once(file.kinds()).context("--plan")?,
        (None, Some(recipe)) => each_once(recipe.faults.iter().copied())?,
        (None, None) => find_faults(options, workload, &target)?,
    };
    // Fit the target to the faults, and keep the kinds that it supports.
    let target = target.arranged(options, workload, &wanted)?;
    regions::check(workload, &target)?;
    let (kinds, skipped) = possible(wanted, options, &target, has_client)?;
    warnings.extend(skipped);
    check_combination(&kinds)?;
    target.cluster().map_or(Ok(()), |file| file.check_route(workload, !kinds.is_empty()))?;
    file.iter().try_for_each(|file| file.check(&kinds, &target))?;
    let (plan, script) = file.map(|file| (file.plan, file.scenarios)).unzip();
    let script: Vec<_> =
        script.into_iter().flatten().filter_map(|scenario| scenario.with_only(&kinds)).collect();
    let scenarios = (!script.is_empty()).then_some(Scenarios::Written(script));
    let target = if Property::UsesSpares.holds_for_any(&kinds) { target } else { without_spares(target) };
    check_min_failovers(options, &target)?;
    check_anomalies(&options.allow, &options.expect)?;
    objectives::check(&options.slo, workload)?;
    // The remaining defaults depend on the target and the faults.
    let promise = find_promise(options, workload, &target, &kinds, has_client)?;
    options.bounds.check(workload.model, &promise, workload.lags)?;
    let timeout = options.timeout_or_default(!kinds.is_empty());
    let window = options.fault_window.unwrap_or_else(|| fault_window(&target, timeout));
    let maintenance = maintenance::select_for(options, target.cluster(), !kinds.is_empty())?;
    let known = options.known.read()?;
    let mut baseline = options.known.gate(known.as_ref(), workload.name)?;
    let recovery = options.recovery.unwrap_or_else(|| target.default_recovery());
    let mut spec = TestSpec {
        cases: cases::case_plan(options, baseline.as_mut(), !kinds.is_empty(), target.is_ours())?,
        baseline,
        deadlines: options.waits.resolve(target.lag_bound(recovery), options.bounds.max_staleness),
        restores: Restores::resolve(options, workload, &target)?,
        deployment: target.deployment(),
        has_checkpoints: false,
        workloads: Workloads::default(),
        target,
        workload,
        client,
        promise,
        faults: Faults {
            kinds,
            warnings,
            window,
            plan,
            main_start_ns,
            recipe,
            scenarios,
            why_timed: None,
            maintenance,
        },
        load: load(options, timeout),
        recovery,
        fail_fast: options.fail_fast,
        seeds: Seeds::new(options.seed.unwrap_or_else(any_seed)),
        out: options.out.clone(),
        options: options.clone(),
        typed_command: None,
        external_model: None,
    };
    settle_faults(&mut spec)?;
    spec.workloads = companions::choose(&spec, known.as_ref(), linked)?;
    Ok(spec)
}

/// Decides what depends on the whole specification: which default faults stay, and how they are scheduled.
fn settle_faults(spec: &mut TestSpec) -> anyhow::Result<()> {
    defaults::fit_to_machine(spec);
    planner::choose(spec)?;
    defaults::fit_to_time(spec);
    planner::enable_crash_points(spec);
    // Spending caps reserve nothing for the reads of checkpoints.
    spec.has_checkpoints = spec.faults.scenarios.is_some() && !spec.load.is_capped();
    Ok(())
}

fn without_spares(target: Target) -> Target {
    match target {
        Target::Cluster(file) => Target::Cluster(Arc::new(file.without_spares())),
        target => target,
    }
}

/// The value of `--plan` if it names a file or a built-in fault schedule, and not a planner. Fails if `--faults` is given too.
fn fixed_plan(options: &TestOptions) -> anyhow::Result<Option<&Path>> {
    let fixed = options.plan.as_deref().filter(|_| planner::named(options).is_none());
    if fixed.is_some() && !options.faults.is_empty() {
        bail!(
            "--plan cannot be used with --faults, unless it is `scenarios` or `random`: other plans have their own faults"
        );
    }
    Ok(fixed)
}

fn check_min_failovers(options: &TestOptions, target: &Target) -> anyhow::Result<()> {
    if options.min_failovers > Some(0) && !target.reports_leaders() {
        bail!(
            "--min-failovers: counting failovers needs a `leads` command or URL in a cluster file, or the bundled leader store"
        );
    }
    Ok(())
}

/// The recipe of this name, unless there is such a file.
fn find_recipe(name: &Path) -> Option<&'static Recipe> {
    recipes().iter().find(|recipe| Path::new(recipe.name) == name && !name.exists())
}

/// Validates the names of kinds of fault, and removes duplicates.
fn each_once<'k>(named: impl Iterator<Item = &'k str>) -> anyhow::Result<Vec<String>> {
    let mut kinds: Vec<String> = Vec::new();
    for kind in named {
        What::Faults.check(kind)?;
        if !kinds.iter().any(|known| known == kind) {
            kinds.push(kind.to_owned());
        }
    }
    Ok(kinds)
}

fn check_baseline(options: &TestOptions) -> anyhow::Result<()> {
    if options.known.baseline.is_some() && options.fail_fast {
        bail!("--fail-fast would stop at a known violation, so it cannot be combined with --baseline");
    }
    if options.known.baseline.is_some() && !options.expect.is_empty() {
        bail!("--expect cannot be combined with --baseline, under which a fix passes");
    }
    Ok(())
}

fn check_values(options: &TestOptions) -> anyhow::Result<()> {
    if !options.var.is_empty() && options.cluster.is_none() {
        bail!("--var sets a variable of a cluster file, and needs --cluster");
    }
    super::sizes::check_load(options.concurrency_or_default(), options.keys)?;
    super::sizes::check_nodes(options.endpoint.len()).context("--endpoint")?;
    if options.ops_per_key == 0 {
        bail!("--ops-per-key 0: a key must live for at least one operation");
    }
    if let Some(rate) = options.rate
        && !(rate.is_finite() && rate > 0.0)
    {
        bail!("--rate {rate}: expected a positive number of operations per second");
    }
    if let Some(time) = options.time.filter(|time| *time < Duration::from_secs(1)) {
        bail!("--time {time:?}: a run must last at least one second");
    }
    if options.timeout == Some(Duration::ZERO) {
        bail!("--timeout 0: the timeout must be positive");
    }
    Ok(())
}

fn find_target(options: &TestOptions, file: Option<ClusterFile>, has_client: bool) -> anyhow::Result<Target> {
    let check = if has_client { Endpoints::check_for_client } else { Endpoints::check };
    if let Some(mut file) = file {
        let (table, cacert, aws) = (options.table.clone(), options.cacert.clone(), options.aws.clone());
        file.access = Endpoints { urls: file.client_urls(), table, cacert, aws, ..Endpoints::default() };
        check(&file.access, options.allow_remote)?;
        if file.shared_endpoint.is_some() || !file.backends().is_empty() {
            // Probes connect to the nodes' own endpoints, in any protocol.
            Endpoints { urls: file.urls(), ..Endpoints::default() }.check_for_client(options.allow_remote)?;
        }
        if options.bounds.min_availability.is_some() && file.declares_route() {
            bail!(super::bounds::NEEDS_SERVING_NODES);
        }
        if let Some(bug) = options.bug.first() {
            bail!("--bug {bug}: only the bundled store has planted bugs; the file may start it with one");
        }
        return Ok(Target::Cluster(Arc::new(file)));
    }
    if options.endpoint.is_empty() {
        let store = Store::new(options.store, options.nodes, &options.set, &options.bug)?;
        return Ok(Target::Bundled(store));
    }
    if let Some(bug) = options.bug.first() {
        bail!(
            "--bug {bug}: only the bundled store has planted bugs. To see an endpoint test fail, start \
             one with `growler store --bug {bug} --port 8000`, and test http://127.0.0.1:8000"
        );
    }
    let given = Endpoints::parse(&options.endpoint)?;
    if has_client && !given.regions.is_empty() {
        bail!("--endpoint REGION=URL needs growler's own client, not an external one");
    }
    let (table, cacert, wait) = (options.table.clone(), options.cacert.clone(), options.wait);
    let endpoints = Endpoints { table, cacert, wait, aws: options.aws.clone(), ..given };
    // An external client finds the user's proxy by itself.
    let endpoints = if has_client { endpoints } else { endpoints.with_proxy() };
    check(&endpoints, options.allow_remote)?;
    Ok(Target::Endpoints(endpoints))
}

fn read_cluster_and_client(
    options: &TestOptions,
    linked: Option<&Linked>,
) -> anyhow::Result<(Option<ClusterFile>, Option<UserClient>)> {
    let mut file =
        options.cluster.as_deref().map(|path| ClusterFile::read(path, &options.var)).transpose()?;
    if let Some(file) = file.as_mut().filter(|_| linked.is_some_and(|linked| !linked.is_command())) {
        file.is_run_by_growler = false;
        file.defaults
            .clone()
            .into_iter()
            .for_each(|mechanism| file.leave_out(mechanism, "it needs Test::main"));
    }
    let client = UserClient::of(options, file.as_ref(), linked)?;
    Ok((file, client))
}

/// Finds the workload of this name, and fails if the client or the bundled store cannot run it. A linked model takes
/// precedence over a built-in workload of the same name.
fn choose_workload(
    name: &str,
    options: &TestOptions,
    linked: Option<&Linked>,
    client: Option<&UserClient>,
    target: &Target,
) -> anyhow::Result<&'static Descriptor> {
    Ok(match linked.and_then(|linked| linked.model_named(name)) {
        Some(model) => model.description,
        None if super::custom::is_wanted(options) => super::custom::workload(options, client)?,
        None if client.is_some() => find_external_workload(name, target)?,
        None => find_workload(name, target)?,
    })
}

fn find_workload(name: &str, target: &Target) -> anyhow::Result<&'static Descriptor> {
    let all = growler_workloads::workloads();
    What::Workloads.check(name)?;
    let found = all.iter().find(|w| w.name == name);
    let found = found.ok_or_else(|| {
        anyhow!(
            "the {name} workload needs an external client: give --client COMMAND, or `client` in the cluster file"
        )
    })?;
    if let Some(store) = target.store()
        && !found.stores.contains(&store.style.name())
    {
        let elsewhere = match found.stores {
            [] => String::new(),
            stores => format!(" run it with --store {}, or", stores.join(" or ")),
        };
        bail!(
            "the bundled {} store cannot run the {} workload, which needs {};{elsewhere} test an endpoint \
             that has them with --endpoint URL",
            store.style,
            found.name,
            found.needs.join(", ")
        );
    }
    Ok(found)
}

fn find_external_workload(name: &str, target: &Target) -> anyhow::Result<&'static Descriptor> {
    What::Workloads.check(name)?;
    let found = client::find_workload(name)?;
    // A workload that lists no stores runs only with an external client, so there is no need to check it against the store.
    if !found.stores.is_empty() {
        find_workload(name, target)?;
    }
    Ok(found)
}

/// Checks that `--allow` and `--expect` name anomalies that exist.
pub(crate) fn check_anomalies(allow: &[String], expect: &[String]) -> anyhow::Result<()> {
    for (option, names) in [("--allow", allow), ("--expect", expect)] {
        names.iter().try_for_each(|name| What::Anomalies.check(name).context(option))?;
    }
    Ok(())
}

fn find_promise(
    options: &TestOptions,
    workload: &Descriptor,
    target: &Target,
    faults: &[String],
    has_client: bool,
) -> anyhow::Result<String> {
    options.promise.iter().try_for_each(|name| What::Promises.check(name))?;
    let promised = target.promises(&with_implied(faults)).promise(workload.name);
    let needs_client = workload.stores.is_empty() || ModelKind::of(workload.model).is_custom();
    let promise = match (&options.promise, promised.promise) {
        (Some(name), _) => name.clone(),
        // DynamoDB's guarantees say nothing of what is behind an external client.
        (None, _) if has_client && (target.store().is_none() || needs_client) => {
            workload.promises[0].to_owned()
        }
        (None, Some(name)) => name.to_owned(),
        (None, None) => bail!(
            "with these settings and faults nothing is guaranteed for the {} workload: {}; choose a \
             consistency model with --promise: {}",
            workload.name,
            promised.why,
            workload.promises.join(", ")
        ),
    };
    if !workload.promises.contains(&promise.as_str()) {
        bail!(
            "the {} workload cannot be checked against `{promise}`; it can be checked against: {}",
            workload.name,
            workload.promises.join(", ")
        );
    }
    Ok(promise)
}

/// The default of `--fault-window`, the least time for which a fault is active.
///
/// The fault must outlast the system's reaction, so that the run sees what the system does then. That takes three election
/// timeouts in the leader store, and 1.5 times the failure detection in the quorum store or a cluster. On an endpoint, a cut can
/// block every client until its timeout, so the fault lasts longer than that: without an invocation it would show nothing.
fn fault_window(target: &Target, timeout: Duration) -> Duration {
    let detection = target.limits().detection;
    if matches!(target, Target::Cluster(_)) {
        return (detection * 3 / 2).max(ENDPOINT_WINDOW);
    }
    match target.store().map(|store| store.style) {
        Some(Style::Leader) => detection * 3 / 4,
        Some(Style::Quorum) => detection * 3 / 2,
        None => (timeout * 5 / 4).max(ENDPOINT_WINDOW),
    }
}

fn load(options: &TestOptions, timeout: Duration) -> Load {
    Load {
        time: options.time_or_default().min(TIME_MAX),
        longest: None,
        warm_up: (options.time_or_default() / 10).min(Duration::from_secs(2)),
        concurrency: options.concurrency_or_default(),
        rate: options.rate,
        keys: options.keys,
        popularity: options.key_popularity.clone(),
        ops_per_key: options.ops_per_key,
        timeout,
        caps: [options.max_requests, options.max_write_units, options.max_read_units],
    }
}
