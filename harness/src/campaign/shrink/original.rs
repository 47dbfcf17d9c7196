//! A recorded run, as options of `growler test` that are safe to run again.
//!
//! A run directory may come from anybody. Its consent to remote endpoints is dropped, and its commands need new consent.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use growler_checker::anomaly::{NODE_CRASHED, NOT_RECOVERED, admits};
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::verdict::Anomaly;
use growler_nemesis::scenario::step::Scenario;
use growler_nemesis::scenario::stored_plan::StoredPlan;
use growler_plan::FaultEntry;
use growler_results::files::directory::ResultDirectory;
use growler_results::files::former_names::recorded_expectations;
use growler_results::files::phase_kind::PhaseKind;
use growler_results::files::recording::{Reading, Recording};
use growler_results::files::run::read_json;
use growler_results::files::suite::SuiteFile;
use growler_results::text::escape::single_quoted;
use growler_results::verdict::Verdict;
use growler_results::{Results, RunFolder, TestFile};
use serde_json::Value;

use super::candidate::{Candidate, select};
use super::rate::FailureRate;
use crate::error::{Blame, CommandError};
use crate::spec::origin::Origin;
use crate::spec::{Arguments, LONGEST, TestSpec, WRONG_UNIT_NS, What};
use crate::terminal::{say, warn};

/// Scenarios that took longer might not fit in a run without `--time`.
const UNTIMED_MAX: Duration = Duration::from_secs(200);

/// The options that `growler replay` and `growler shrink` share.
#[derive(Debug, Args)]
pub(crate) struct Source {
    /// The run's directory, such as runs/latest
    #[arg(value_name = "RUN")]
    pub(crate) run: PathBuf,

    /// The anomaly to look for [default: the one that the run was shrunk for, or else the first in its summary]
    #[arg(long, value_name = "NAME")]
    pub(crate) anomaly: Option<String>,

    /// Allow an endpoint that is not on this machine
    #[arg(long)]
    allow_remote: bool,

    /// Allow the recorded --client, --model-command or --cluster file to run, or an application's command
    #[arg(long)]
    pub(crate) allow_commands: bool,

    /// Leave out a recorded option, such as `bug`
    #[arg(long, value_name = "OPTION")]
    #[arg(value_delimiter = ',', value_parser = crate::spec::listed_name())]
    pub(crate) without: Vec<String>,

    /// Output directory
    #[arg(long, default_value = "runs", value_name = "DIR")]
    pub(crate) out: PathBuf,

    /// Print only the result, as JSON
    #[arg(long)]
    pub(crate) json: bool,

    /// Options of `growler test` that replace the recorded ones; for an application, another command, such as a debugger
    #[arg(last = true, value_name = "TEST OPTIONS")]
    pub(crate) overrides: Vec<String>,
}

impl Source {
    /// Applies `--without`.
    fn leave_out(&self, arguments: &mut Arguments) -> anyhow::Result<()> {
        for name in self.without.iter().map(|name| name.trim_start_matches('-')) {
            if !arguments.has(name) {
                bail!("--without {name}: the run was not given that option");
            }
            arguments.remove(name);
        }
        Ok(())
    }

    /// Whether the overrides change only the system, and not how it is tested.
    pub(crate) fn keeps_test(&self) -> bool {
        const OF_SYSTEM: [&str; 6] = ["endpoint", "cluster", "var", "client", "bug", "set"];

        let overridden = self.overrides.iter().filter_map(|word| word.strip_prefix("--")?.split('=').next());
        overridden.chain(self.without.iter().map(String::as_str)).all(|name| OF_SYSTEM.contains(&name))
    }
}

/// A recorded run with the user's overrides, checked.
#[derive(Debug)]
pub(crate) struct Original {
    folder: RunFolder,
    results: Option<Results>,
    /// The anomaly and the time of each crash and missed recovery.
    node_failures: Vec<(&'static str, u64)>,
    /// When its main phase began, in nanoseconds since the run began.
    main_start_ns: u64,
    /// Without `--faults` and `--plan` if `has_plan`.
    arguments: Arguments,
    spec: TestSpec,
    /// Whether the faults are the recorded ones. They are not if overridden, or if growler was killed before it stored them.
    pub(crate) has_plan: bool,
    /// Whether a run of its scenarios may end with the last one, rather than at a time.
    may_omit_time: bool,
    pub(crate) anomaly: Option<String>,
    pub(crate) candidate: Candidate,
}

fn anomalies(results: &Results) -> impl Iterator<Item = &Anomaly> {
    results.findings_of_all_checks().map(|finding| &finding.anomaly)
}

/// Whether a run found this anomaly, or a special case of it, beyond what its baseline covers.
pub(crate) fn shows(results: &Results, anomaly: &str) -> bool {
    results.of_each_workload().any(|results| shows_itself(results, anomaly))
}

fn shows_itself(results: &Results, anomaly: &str) -> bool {
    results
        .findings_of_all_checks()
        .filter(|finding| !finding.passes_baseline())
        .any(|finding| finding.names().any(|name| admits(anomaly, name)))
}

impl Original {
    /// How often its anomaly shows, if `shrink` has measured that.
    pub(crate) fn failure_rate(&self) -> Option<FailureRate> {
        FailureRate::read(self.folder.path()).filter(|rate| Some(&rate.anomaly) == self.anomaly.as_ref())
    }

    pub(crate) fn read(source: &Source) -> Result<Self, CommandError> {
        let folder = open(&source.run).usage()?;
        let test: Option<TestFile> = folder.read_json(&folder.test_json()).usage()?;
        let test = test.context("the run has no test.json, so its settings are unknown").usage()?;
        crate::linked::check_repeatable(&test).usage()?;
        let results: Option<Results> = folder.read_json(&folder.results_json()).usage()?;
        let plan: Option<StoredPlan> = folder.read_json(&folder.plan_json()).usage()?;
        source.anomaly.iter().try_for_each(|name| What::Anomalies.check(name)).usage()?;

        let overrides = Arguments::parse(&source.overrides).usage()?;
        if overrides.has("out") || overrides.has("json") {
            return Err(anyhow!("--out and --json go before `--`")).usage();
        }
        let keeps_faults = !overrides.has("faults") && !overrides.has("plan");
        if keeps_faults && plan.is_none() {
            warn(
                "growler: warning: the run has no plan.json, so its faults are planned again from its options",
            );
        }
        let plan = plan.filter(|_| keeps_faults).map(StoredPlan::repeatable);
        let is_time_given = overrides.has("time");
        let mut arguments = Arguments::recorded(&test).usage()?;
        arguments.remove("allow-remote");
        source.leave_out(&mut arguments).usage()?;
        if !["workload", "cluster", "endpoint"].iter().any(|name| overrides.has(name)) {
            keep_maintenance(&mut arguments, &test);
        }
        arguments.make_room_for(&overrides);
        if plan.is_some() {
            arguments.remove("plan");
            arguments.set("faults", &"none");
        }
        check_secrets(&arguments, &test).usage()?;
        locate_files(&mut arguments, &test, &folder);
        check_commands(&arguments, source.allow_commands).usage()?;
        check_commands(&overrides, source.allow_commands || !names_file_of(&overrides, &folder)).usage()?;
        let is_cluster_given = overrides.has("cluster");
        arguments.extend(overrides);
        if source.allow_remote && (arguments.has("endpoint") || arguments.has("cluster")) {
            arguments.enable("allow-remote");
        }
        let spec = TestSpec::of(&arguments.options().usage()?)?;
        if !is_cluster_given {
            note_changed_cluster(&spec, &folder);
        }
        if arguments.has("allow-remote") {
            say("note: every run may cost money, and the caps apply to each run separately");
        }

        let main = PhaseKind::Main.find(&test.timings);
        let main_start_ns = main.map_or(0, |phase| phase.start_ns);
        let scenarios = plan.as_ref().map_or_else(Vec::new, |plan| scenarios(plan, main_start_ns));
        let lasted = main.filter(|_| !scenarios.is_empty() && !arguments.has("time"));
        let lasted = lasted
            .map(|main| Duration::from_nanos(main.end_ns.saturating_sub(main.start_ns)) + spec.load.warm_up);
        let may_omit_time = spec.target.is_ours() && !is_time_given && !spec.workload.needs_archive();
        let candidate = Candidate {
            scenarios,
            faults: plan.as_ref().map_or_else(Vec::new, |plan| faults(plan, main_start_ns)),
            time: lasted.map_or(spec.load.time, |lasted| Duration::from_secs(lasted.as_secs() + 1)),
            clients: spec.load.concurrency,
            keys: spec.load.keys,
        };
        let shrunk = FailureRate::read(folder.path()).map(|rate| rate.anomaly);
        let anomaly = source.anomaly.clone().or(shrunk).or_else(|| first_anomaly(results.as_ref()?, &test));
        let has_plan = plan.is_some();
        Ok(Self {
            folder,
            results,
            node_failures: node_failures(&test),
            main_start_ns,
            arguments,
            spec,
            has_plan,
            may_omit_time,
            anomaly,
            candidate,
        })
    }

    /// Leaves out every workload but the first that showed the anomaly, and returns whether there were others.
    pub(crate) fn narrow_to_workload(&mut self, anomaly: &str) -> Result<bool, CommandError> {
        let has_several = !self.spec.workloads.companions.is_empty();
        let Some((name, results)) = self.finder(anomaly).filter(|_| has_several) else { return Ok(false) };
        let name = name.unwrap_or(self.spec.workload.name).to_owned();
        let promise = results.promise.clone();

        self.arguments.remove("optional-workloads");
        if name != self.spec.workload.name {
            self.arguments.remove("slo");
        }
        self.arguments.set("workload", &name);
        self.arguments.set("promise", &promise);
        self.spec = TestSpec::of(&self.arguments.options().usage()?)?;
        Ok(true)
    }

    /// The results of the first workload that showed the anomaly, with its name unless it is the run's first.
    fn finder(&self, anomaly: &str) -> Option<(Option<&str>, &Results)> {
        let lead = self.results.as_ref()?;
        let others = lead.companions.iter().map(|other| (Some(other.workload.as_str()), &other.results));
        std::iter::once((None, lead)).chain(others).find(|(_, results)| shows_itself(results, anomaly))
    }

    /// Drops `--expect`, so that a run without the anomaly passes.
    pub(crate) fn expect_nothing(&mut self) {
        self.arguments.remove("expect");
    }

    /// The options of a candidate whose faults are in the file `plan`.
    pub(super) fn arguments(&self, candidate: &Candidate, plan: &Path) -> Arguments {
        let (mut arguments, first) = (self.arguments.clone(), &self.candidate);
        if candidate.has_faults() {
            arguments.remove("faults");
            arguments.set("plan", &plan.display());
        }
        if self.may_omit_time && !candidate.scenarios.is_empty() && candidate.time <= UNTIMED_MAX {
            arguments.remove("time");
        } else if candidate.time != first.time {
            arguments.set("time", &format!("{:?}", candidate.time));
        }
        // Without a limit, the run would end at its first violation, which may be another anomaly.
        if !arguments.has("time") && !arguments.has("longest-load") {
            arguments.set("longest-load", &format!("{LONGEST:?}"));
        }
        if candidate.clients != first.clients {
            arguments.set("concurrency", &candidate.clients);
        }
        if candidate.keys != first.keys {
            arguments.set("keys", &candidate.keys);
        }
        if candidate.fault_count() < first.fault_count() {
            arguments.remove("min-failovers");
        }
        // With the floors of the long run, a short one would be vacuous once the bug is fixed.
        let load =
            candidate.time.div_duration_f64(first.time) * candidate.clients as f64 / first.clients as f64;
        let options = &self.spec.options;
        for (name, floor) in [("min-ok", self.spec.min_ok()), ("min-exposure", options.min_exposure)] {
            if load < 1.0 && floor > 0 {
                arguments.set(name, &(floor as f64 * load).ceil());
            }
        }
        arguments
    }

    /// When the recorded run showed the anomaly, in nanoseconds since its main phase began. Only a hint for the search.
    pub(crate) fn finding_times(&self, anomaly: &str) -> Vec<u64> {
        let finder = self.finder(anomaly);
        let folder = match finder {
            Some((Some(name), _)) => self.folder.of_companion(name).ok(),
            _ => Some(self.folder.clone()),
        };
        let history =
            folder.and_then(|folder| Recording::read(&folder.find_history()?, Reading::default()).ok());
        let results = finder.map(|(_, results)| results);
        let events = history.as_ref().and_then(|history| history.around(results?).ok()).unwrap_or_default();
        let time = |found: &Anomaly| {
            let position = events.binary_search_by_key(found.ops.iter().max()?, |event| event.index).ok()?;
            Some(events[position].time.saturating_sub(self.main_start_ns))
        };
        let found = results.into_iter().flat_map(anomalies).filter(|found| admits(anomaly, &found.kind));
        let of_nodes = self.node_failures.iter().filter(|(kind, _)| admits(anomaly, kind));
        found.filter_map(time).chain(of_nodes.map(|(_, at)| at.saturating_sub(self.main_start_ns))).collect()
    }
}

fn node_failures(test: &TestFile) -> Vec<(&'static str, u64)> {
    let Some(end) = &test.end else { return Vec::new() };
    let crashes = end.crashed.iter().map(|crash| (NODE_CRASHED, crash.at_ns));
    crashes.chain(end.not_recovered.iter().map(|miss| (NOT_RECOVERED, miss.healed_ns))).collect()
}

/// Opens a run. For a suite or an audit, the error names its failing runs.
fn open(path: &Path) -> anyhow::Result<RunFolder> {
    if ResultDirectory::app(path).is_some() {
        bail!("{} is the test of an application, whose findings are minimal already", path.display());
    }
    let Some(path) = ResultDirectory::suite(path) else {
        // The message already includes its cause.
        return RunFolder::open(path).map_err(|e| anyhow!("{e}"));
    };

    let suite: SuiteFile = read_json(&path.join("suite.json")).ok().flatten().unwrap_or_default();
    let runs = suite.rows.iter().flat_map(|row| &row.runs);
    let failing = runs.filter(|run| run.verdict == Some(Verdict::Violation));
    let mut named: Vec<PathBuf> =
        failing.filter_map(|run| Some(path.join(run.run.as_ref()?))).take(3).collect();
    if named.is_empty() {
        named.push(path.join("runs/latest"));
    }
    let named: Vec<_> = named.iter().map(|run| run.to_string_lossy()).collect();
    bail!("{} is a suite or an audit: pass one of its runs, such as {}", path.display(), named.join(" or "))
}

fn check_secrets(arguments: &Arguments, test: &TestFile) -> anyhow::Result<()> {
    let listed = test.redacted_options();
    let mut vars = listed.iter().filter_map(|name| name.strip_prefix("var."));
    if let Some(name) = vars.find(|name| arguments.has_var(name)) {
        bail!(
            "the run's --var {name} held a secret, which was not stored; give it again after the other \
             options: -- --var {name}=VALUE"
        );
    }
    match listed.iter().find(|name| arguments.has(name)) {
        Some(name) => bail!(
            "the run's --{name} held a secret, which was not stored; give it again after the other options: \
             -- --{name} VALUE"
        ),
        None => Ok(()),
    }
}

/// Points the recorded paths and commands at this checkout. A cluster file that is not found gives way to the run's copy.
fn locate_files(arguments: &mut Arguments, test: &TestFile, run: &RunFolder) {
    let origin = Origin::of(test, run.path());
    for name in arguments.paths() {
        let Some(file) = arguments.get(name) else { continue };
        let found = origin.places(Path::new(file)).into_iter().find(|path| path.is_file());
        if let Some(found) = found.or_else(|| cluster_copy(run).filter(|_| name == "cluster")) {
            arguments.set(name, &found.display());
        }
    }
    for name in ["client", "model-command"] {
        let Some((directory, command)) = origin.other_directory().zip(arguments.get(name)) else { continue };
        let directory = single_quoted(&directory.to_string_lossy());
        arguments.set(name, &format!("cd {directory} || exit; {command}"));
    }
}

/// The absolute path of the run's copy of its cluster file. A link does not count, since it could lead to any file.
fn cluster_copy(run: &RunFolder) -> Option<PathBuf> {
    let path = std::path::absolute(run.cluster_toml()).ok()?;
    path.symlink_metadata().is_ok_and(|found| found.is_file()).then_some(path)
}

/// Whether `--cluster` names a file that came with the run, and so may come from anybody.
fn names_file_of(arguments: &Arguments, run: &RunFolder) -> bool {
    let Some(file) = arguments.get("cluster") else { return false };
    // A link in the run may lead out of it.
    let file = std::path::absolute(file).unwrap_or_default();
    let mut places = file.ancestors().filter_map(|place| place.canonicalize().ok());
    run.path().canonicalize().is_ok_and(|run| places.any(|place| place.starts_with(&run)))
}

/// Says so if the cluster file that was found is not the one that the run had.
fn note_changed_cluster(spec: &TestSpec, run: &RunFolder) {
    if let Some((file, copy)) = spec.target.cluster().zip(cluster_copy(run))
        && file.differs_from(&copy)
    {
        let (file, copy) = (file.path.display(), copy.display());
        say(&format!(
            "note: {file} differs from the run's cluster file; to use that, add: -- --cluster {copy}"
        ));
    }
}

/// Names the commands that ran by default, or a candidate without faults would lose them.
fn keep_maintenance(arguments: &mut Arguments, test: &TestFile) {
    let names = test.disruptions.iter().flat_map(|all| all.maintenance.keys().map(String::as_str));
    let names = Vec::from_iter(names).join(",");
    if !names.is_empty() {
        arguments.set("maintenance", &names);
    }
}

fn check_commands(arguments: &Arguments, allowed: bool) -> anyhow::Result<()> {
    let client = arguments.get("client").map(|command| format!("the client `{command}`"));
    let model = arguments.get("model-command").map(|command| format!("the model `{command}`"));
    // A variable's value becomes part of a command, so a trusted file is not enough.
    let vars: Vec<_> = arguments.words().into_iter().filter(|word| word.starts_with("--var=")).collect();
    let vars = (!vars.is_empty()).then(|| format!(" with `{}`", vars.join("` `")));
    let file = arguments.get("cluster").or(vars.as_ref().map(|_| "the cluster file"));
    let cluster = file.map(|file| format!("the commands in {file}{}", vars.unwrap_or_default()));
    let commands: Vec<String> = client.into_iter().chain(model).chain(cluster).collect();
    if !allowed && !commands.is_empty() {
        bail!("repeating this run executes {}; add --allow-commands if you trust it", commands.join(" and "));
    }
    Ok(())
}

/// The scenarios, timed from the start of the main phase.
fn scenarios(plan: &StoredPlan, main_start_ns: u64) -> Vec<Scenario> {
    let mut scenarios = plan.scenarios.clone();
    for times in scenarios.iter_mut().filter_map(|scenario| scenario.actual.as_mut()) {
        *times = times.map(|at| at.saturating_sub(main_start_ns));
    }
    scenarios
}

/// The timed faults, without their outcomes, by start, and timed from the start of the main phase.
fn faults(plan: &StoredPlan, main_start_ns: u64) -> Vec<FaultEntry> {
    let mut order: Vec<usize> = (0..plan.faults.len()).collect();
    order.index_sort_by_key(|&i| plan.faults[i].due()[0]);
    let planned = |fault: FaultEntry| FaultEntry {
        planned: {
            let [start, end] = fault.due().map(|at| at.saturating_sub(main_start_ns));
            // `--plan` would take a plan of only such faults for one in seconds.
            Some([start, if WRONG_UNIT_NS.contains(&end) { WRONG_UNIT_NS.end } else { end }])
        },
        actual: None,
        outcome: None,
        reason: None,
        evidence: Value::Null,
        ..fault
    };
    select(&plan.faults, &order).into_iter().map(planned).collect()
}

/// The first anomaly of the run's summary that neither `--allow` nor the baseline accepts.
fn first_anomaly(results: &Results, test: &TestFile) -> Option<String> {
    let allowed = recorded_expectations(test, results).allow;
    let is_known =
        |name: &str| results.baseline.is_some() && results.allowed.iter().any(|known| known == name);
    let mut names = results.all_findings().into_iter().map(|(_, finding)| finding.name());
    names.find(|name| !is_known(name) && !allowed.iter().any(|one| admits(one, name))).map(str::to_owned)
}
