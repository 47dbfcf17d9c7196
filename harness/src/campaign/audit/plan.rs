//! Divides an audit's time and caps among its runs.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use anyhow::{Context, ensure};
use growler_checker::anomaly::dynamodb::ATTRIBUTE_NOT_REMOVED;
use growler_checker::collections::collect_tree::CollectTree;
use growler_workloads::GUARANTEES;
use growler_workloads::audit::Guarantee;
use growler_workloads::descriptor::{Descriptor, TableKind};
use serde_json::json;

use super::budget::Budget;
use super::groups::{self, Group};
use super::outcome;
use super::run_options::{RunOptions, Sharing};
use super::selection::{Selection, is_opt_in};
use crate::campaign::suite::{self, Overrides, Ready, Seeds};
use crate::run::{Allowance, CAP_FLAGS};
use crate::spec::{API, BaselineOptions, Endpoints, PLAN_RANDOM, Restores, duration};

/// Concurrent runs: each has its own system, or mostly waits for a shared one.
const PARALLEL: u32 = 2;

/// The default `--time` for all guarantees but the optional ones. Each run gets its part of that.
const TIME: Duration = Duration::from_secs(300);

/// The load of each run if `--time` is too short for any, and its time for checking.
const FALLBACK: (Duration, Duration) = (Duration::from_secs(15), Duration::from_secs(10));

/// The workloads that report an ignored `REMOVE` before their load, and then do without it.
const PROBE_REMOVAL: [&str; 2] = ["mutex", "index"];

/// Which runs may overlap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Overlap {
    /// None: runs that share a cluster would suffer each other's faults.
    Serial,
    /// [`PARALLEL`] runs.
    Parallel,
    /// These, and the one that waits for an item to expire, which may take minutes.
    BesideExpiry,
}

/// What `api` runs if it gets no share of the time.
#[derive(Debug)]
pub(crate) enum ApiCases {
    Pattern(String),
    OfUpdate,
}

/// The runs of an audit.
#[derive(Debug)]
pub(crate) struct Plan {
    runs: Vec<Group>,
    pub(crate) parallel: u32,
    /// The position of the run that takes none of the `parallel` slots.
    beside: Option<usize>,
    /// The position of the run that may crash the server, and so follows the others.
    last: Option<usize>,
    /// The baseline of every run.
    known: BaselineOptions,
    cases: Option<ApiCases>,
    /// Each run's time for its load and its checks.
    load: Duration,
    check: Duration,
    /// The longest load of the runs with scenarios. None if there are none, or if `--time` gives them `load` too.
    longest: Option<Duration>,
}

impl Plan {
    /// Fits the load and checks of these guarantees into `time`.
    pub(crate) fn new(guarantees: Vec<&'static Guarantee>, time: Option<Duration>, overlap: Overlap) -> Self {
        Self::of_runs(guarantees.into_iter().map(Group::alone).collect(), time, overlap)
    }

    /// The same, with the workloads in groups under scenarios.
    pub(crate) fn in_groups(
        guarantees: &[&'static Guarantee],
        time: Option<Duration>,
        overlap: Overlap,
    ) -> Self {
        let plan = Self::of_runs(Group::all(guarantees), time, overlap);
        let groups = plan.runs.iter().filter(|run| run.has_scenarios).count();
        let others = plan.runs.len() - groups - usize::from(plan.beside.is_some());
        let others = (plan.load + plan.check, rounds(others, plan.parallel, plan.last) as u32);
        let longest = groups::longest_load(groups as u32, plan.parallel, others);
        Self { longest: Some(longest).filter(|_| groups > 0 && time.is_none()), ..plan }
    }

    fn of_runs(all: Vec<Group>, time: Option<Duration>, overlap: Overlap) -> Self {
        let guarantees = Vec::from_iter(all.iter().map(|run| run.lead));
        let count = |runs: usize| u32::try_from(runs).unwrap_or(u32::MAX).max(1);
        let most = if overlap == Overlap::Serial { 1 } else { PARALLEL };
        let is_beside = |row: &Guarantee| {
            overlap == Overlap::BesideExpiry
                && row.descriptor().and_then(Descriptor::tables) == Some(TableKind::Expiring)
        };
        let beside =
            guarantees.iter().position(|row| is_beside(row)).filter(|_| count(guarantees.len()) > most);
        let runs = count(guarantees.len() - usize::from(beside.is_some()));
        let parallel = runs.min(most);
        let last = guarantees.iter().position(|row| row.workload == API && overlap != Overlap::Parallel);
        let usual = GUARANTEES.iter().filter(|row| !is_opt_in(row) && !is_beside(row));
        let slot = time.map_or(TIME / count(usual.count()).div_ceil(most), |time| {
            time / count(rounds(runs as usize, parallel, last))
        });
        let tenths = |time: Duration| Duration::new(time.as_secs(), time.subsec_millis() / 100 * 100_000_000);
        // What remains is for reading the history back, which the limit of the checks does not cover.
        Self {
            runs: all,
            parallel,
            beside,
            last,
            known: BaselineOptions::default(),
            cases: None,
            load: tenths(slot * 2 / 3),
            check: tenths(slot * 3 / 10),
            longest: None,
        }
    }

    pub(crate) fn with_baseline(self, known: BaselineOptions) -> Self {
        Self { known, ..self }
    }

    pub(crate) fn with_cases(self, cases: Option<ApiCases>) -> Self {
        Self { cases, ..self }
    }

    /// The most runs that are under load at one time.
    pub(crate) fn peak(&self) -> u32 {
        self.parallel + u32::from(self.beside.is_some())
    }

    /// Removes from `selection` the optional guarantees that must not run unasked. Returns the reason for each.
    pub(crate) fn leave_out(
        &self,
        selection: &mut Selection,
        options: &RunOptions,
        seed: u64,
    ) -> BTreeMap<String, String> {
        let mut reasons = BTreeMap::new();
        for guarantee in self.runs.iter().flat_map(Group::members) {
            let name = guarantee.workload;
            if selection.is_optional(name)
                && let Some(why) = self.obstacle(guarantee, options, seed)
            {
                selection.skip.push(name.to_owned());
                reasons.insert(name.to_owned(), why);
            }
        }
        reasons
    }

    fn obstacle(&self, guarantee: &'static Guarantee, options: &RunOptions, seed: u64) -> Option<String> {
        let name = guarantee.workload;
        let unless = |why: &str| Some(format!("{why}; add --include {name} to run it"));
        if options.get("table").is_some() {
            return Some("it needs tables of its own".to_owned());
        }
        if let Err(error) = (Self {
            runs: vec![Group::alone(guarantee)],
            beside: None,
            last: None,
            known: BaselineOptions::default(),
            cases: None,
            ..*self
        })
        .suite_with((self.load, self.check), "", options, seed, None)
        {
            return Some(error.to_string());
        }
        if options.get("allow-remote").is_some() {
            return unless("it may cost money on a remote endpoint");
        }
        let needed = least_load(guarantee, options);
        if needed > self.load { unless(&format!("it needs {needed:?} of load")) } else { None }
    }

    /// The suite of these runs, checked; sentences that report their limits; and a warning with advice, if those may leave
    /// guarantees undecided.
    pub(crate) fn suite(
        &self,
        options: &RunOptions,
        seed: u64,
    ) -> anyhow::Result<(Ready, Vec<String>, Vec<String>)> {
        let (mut times, mut origin) = ((self.load, self.check), "--time gives each run");
        let mut equal = self.suite_with(times, origin, options, seed, None);
        let is_too_short = equal.is_err() && self.load < FALLBACK.0;
        if is_too_short {
            (times, origin) = (FALLBACK, "--time is too short and is exceeded: each run gets");
            equal = self.suite_with(times, origin, options, seed, None);
        }
        let specs = equal?.0.specs()?;
        let budget = Budget::new(&specs, self.rounds());
        let divided =
            |loads: &[Duration]| self.suite_with(times, origin, options, seed, Some((&budget, loads)));
        // A shorter load may be too short for the faults.
        let by_need = divided(&budget.loads(times.0));
        let is_divided = by_need.is_ok();
        let (ready, limits) = by_need.or_else(|_| divided(&vec![times.0; specs.len()]))?;
        let mut warnings = self.shortfall(&budget, (times.0, is_divided), options);
        warnings.extend(is_too_short.then(|| "warning: the audit will take longer than --time".to_owned()));
        Ok((ready, limits, warnings))
    }

    fn shortfall(
        &self,
        budget: &Budget<'_>,
        (load, is_divided): (Duration, bool),
        options: &RunOptions,
    ) -> Vec<String> {
        let caps = CAP_FLAGS.map(|flag| options.get(&flag[2..])?.as_str()?.parse().ok());
        // The inverse of `new`, which rounds the load down to tenths.
        let time_for = |load: f64| ((load * 10.0).ceil() * self.rounds() as f64 * 0.15).floor() + 1.0;
        let allowance = Allowance { caps, load: load.as_secs_f64(), peak: self.peak() };
        let least_load = |rate| if is_divided { budget.least_load(rate) } else { budget.longest_load(rate) };
        let mut lines = allowance.advice(&budget.needs, least_load, time_for);
        if !lines.is_empty() {
            lines.insert(0, "warning: this audit may report guarantees as not shown".to_owned());
        }
        lines
    }

    /// How many runs follow each other in one slot.
    fn rounds(&self) -> usize {
        rounds(self.runs.len() - usize::from(self.beside.is_some()), self.parallel, self.last)
    }

    /// Without a `division` of the budget and the load, the runs get equal parts.
    fn suite_with(
        &self,
        (load, check): (Duration, Duration),
        origin: &str,
        options: &RunOptions,
        seed: u64,
        division: Option<(&Budget<'_>, &[Duration])>,
    ) -> anyhow::Result<(Ready, Vec<String>)> {
        let Self { parallel, beside, .. } = self;
        let runs = self.runs.len();
        let extra =
            beside.map(|at| format!(", and {} beside them", self.runs[at].name())).unwrap_or_default();
        let origin = if self.longest.is_some() { "each other run gets" } else { origin };
        let times = format!(
            "{origin} {load:?} of load and {check:?} of checking ({runs} in all, {parallel} at a time{extra})"
        );
        let tables = Vec::from_iter(
            self.runs.iter().flat_map(Group::members).filter_map(|one| one.descriptor()?.tables()),
        );
        let mut limits: Vec<_> = std::iter::once(times).chain(options.deadlines(&tables)).collect();
        if let Some(longest) = self.longest {
            let groups = self.runs.iter().filter(|run| run.has_scenarios).count();
            let runs_all_cases = self.cases.is_some() || self.known.baseline.is_some();
            limits.insert(0, groups::announcement(groups, longest, runs_all_cases));
        }

        let mut text = format!("name = \"audit\"\nparallel = {parallel}\n[defaults]\n");
        let (mut first, mut caps) = (String::new(), vec![String::new(); runs]);
        // TOML reads these JSON values as the same.
        for (name, sharing, value) in &options.0 {
            match sharing {
                _ if *name == "var" => writeln!(text, "var = {}", inline_table(value))?,
                Sharing::Same | Sharing::Deadline(..) => writeln!(text, "{name} = {value}")?,
                Sharing::First => writeln!(first, "{name} = {value}")?,
                Sharing::Cap(unit) => {
                    let parts = cap_parts(name, value, runs, division.map(|(budget, _)| budget))?;
                    for (own, part) in caps.iter_mut().zip(&parts) {
                        writeln!(own, "{name} = \"{part}\"")?;
                    }
                    let [least, most] =
                        [parts.iter().min(), parts.iter().max()].map(|part| part.unwrap_or(&0));
                    let part = if least == most { least.to_string() } else { format!("{least} to {most}") };
                    let cap = value.as_str().unwrap_or_default();
                    limits.push(format!("--{name} {cap} gives each run {part} {unit}"));
                }
            }
        }
        let mut longer = Vec::new();
        for (at, run) in self.runs.iter().enumerate() {
            let (guarantee, name) = (run.lead, run.name());
            let ahead = at - beside.iter().chain(&self.last).filter(|other| **other < at).count();
            let own = if ahead < *parallel as usize || *beside == Some(at) { first.as_str() } else { "" };
            write!(text, "[[test]]\nname = \"{name}\"\n[test.options]\n{own}{}", caps[at])?;
            text.push_str(&self.options_of(run, check, options));
            if self.longest.is_some() && run.has_scenarios {
                continue;
            }

            let needed = least_load(guarantee, options);
            let part = division.map_or(load, |(_, loads)| loads[at]);
            let cases = self.cases.as_ref().filter(|_| name == API);
            match cases {
                Some(ApiCases::Pattern(pattern)) => writeln!(text, "case = {}", json!(pattern))?,
                Some(ApiCases::OfUpdate) => {}
                None => writeln!(text, "time = \"{}ms\"", needed.max(part).as_millis())?,
            }
            if cases.is_some() {
                limits.push(format!(
                    "{name} has no share of --time: it runs as `growler test` would without one"
                ));
            } else if needed > part {
                limits.push(format!("{name} gets {needed:?} of load, which --restore-tolerance needs"));
            } else if part > load {
                longer.push(format!("{name} ({part:.0?})"));
            }
            if let Some(endpoints) = in_first_region(guarantee, options)? {
                writeln!(text, "endpoint = {}", json!(endpoints))?;
            }
        }
        if !longer.is_empty() {
            limits.push(format!("these need more load, and take it from the others: {}", longer.join(", ")));
        }
        Ok((self.parse(&text, seed)?, limits))
    }

    /// The lines of the suite's file that choose the workloads of a run, and how it injects faults and checks.
    fn options_of(&self, run: &Group, check: Duration, options: &RunOptions) -> String {
        let mut lines = vec![format!("workload = \"{}\"\n", run.lead.workload)];
        if !run.companions.is_empty() {
            let names = Vec::from_iter(run.companions.iter().map(|one| one.workload));
            lines.push(format!("optional-workloads = {}\n", json!(names)));
        }
        if !run.has_scenarios && options.get("plan").is_none() {
            lines.push(format!("plan = \"{PLAN_RANDOM}\"\n"));
        }
        // The number of its cases does not depend on `--time`, so `api` then checks them as `growler test` would.
        let has_cases = run.lead.workload == API && (self.known.baseline.is_some() || self.cases.is_some());
        match self.longest.filter(|_| run.has_scenarios) {
            Some(longest) => lines.push(format!("longest-load = \"{}s\"\n", longest.as_secs())),
            None if has_cases => (),
            None => lines.push(format!("check-time = \"{}ms\"\n", check.as_millis())),
        }
        // The run still decides its own guarantee, and the audit counts the finding.
        if run.members().any(|one| PROBE_REMOVAL.contains(&one.workload)) {
            lines.push(format!("allow = [\"{ATTRIBUTE_NOT_REMOVED}\"]\n"));
        }
        lines.concat()
    }

    fn parse(&self, text: &str, seed: u64) -> anyhow::Result<Ready> {
        let overrides = Overrides {
            seeds: Some(Seeds(vec![seed])),
            known: self.known.clone(),
            allows_untimed: true,
            ..Overrides::default()
        };
        // The line in a file that the user never saw would only confuse.
        let ready = suite::parse_with("audit", text, overrides).map_err(|e| {
            let causes: Vec<_> = e.chain().skip(1).map(ToString::to_string).collect();
            if causes.is_empty() { e } else { anyhow::anyhow!(causes.join(": ")) }
        })?;
        Ok(Ready { label: outcome::label, beside: self.beside, last: self.last, ..ready })
    }
}

/// How many of these runs follow each other. The `last` has a round to itself.
fn rounds(runs: usize, parallel: u32, last: Option<usize>) -> usize {
    let alone = usize::from(last.is_some());
    (runs - alone).div_ceil(parallel as usize) + alone
}

/// Each run's part of the cap `name`: by its need, or without a `budget` an equal one.
fn cap_parts(
    name: &str,
    value: &serde_json::Value,
    runs: usize,
    budget: Option<&Budget<'_>>,
) -> anyhow::Result<Vec<u64>> {
    let cap: u64 = value.as_str().unwrap_or_default().parse().with_context(|| format!("--{name}"))?;
    ensure!(cap >= runs as u64, "--{name} {cap} is too little for {runs} runs: raise it, or use --only");
    let at = CAP_FLAGS.iter().position(|flag| flag[2..] == *name);
    Ok(budget.zip(at).map_or_else(|| vec![cap / runs as u64; runs], |(budget, at)| budget.parts(at, cap)))
}

/// The shortest load with which a run can decide its guarantee, with a margin.
fn least_load(guarantee: &Guarantee, options: &RunOptions) -> Duration {
    let is_bundled = options.get("endpoint").or(options.get("cluster")).is_none();
    // The run itself rejects an invalid value.
    let given = options.get("restore-tolerance").and_then(|value| duration(value.as_str()?).ok());
    let tolerance = given.unwrap_or(Restores::default_tolerance(is_bundled));
    guarantee
        .descriptor()
        .map_or(Duration::ZERO, |workload| workload.min_duration(tolerance).saturating_mul(5) / 4)
}

/// The endpoints of a run that uses one region, if the audit has several.
fn in_first_region(guarantee: &Guarantee, options: &RunOptions) -> anyhow::Result<Option<Vec<String>>> {
    let given =
        options.get("endpoint").and_then(|values| serde_json::from_value::<Vec<String>>(values.clone()).ok());
    let endpoints = Endpoints::parse(&given.unwrap_or_default())?;
    let is_global = guarantee.descriptor().is_some_and(|workload| workload.regions().is_some());
    Ok((!is_global && !endpoints.regions.is_empty()).then(|| endpoints.values_in_first_region()))
}

/// A list of `NAME=VALUE` as a TOML table. A name's last value counts.
fn inline_table(pairs: &serde_json::Value) -> String {
    let pairs = pairs.as_array().into_iter().flatten().filter_map(|pair| pair.as_str()?.split_once('='));
    let pairs: BTreeMap<_, _> = pairs.collect_tree();
    let entries: Vec<_> =
        pairs.iter().map(|(name, value)| format!("{} = {}", json!(name), json!(value))).collect();
    format!("{{ {} }}", entries.join(", "))
}

#[cfg(test)]
mod tests;
