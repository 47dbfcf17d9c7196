//! `growler audit`: tests a system against DynamoDB's guarantees.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use growler_results::files::schema::Versioned;
use growler_results::verdict::Verdict;
use serde_json::json;

use crate::campaign::audit::{self, ApiCases, Overlap, Plan, RunOptions, Selection};
use crate::campaign::suite;
use crate::error::{Blame, CommandError};
use crate::run::outlook_of_all;
use crate::spec::{BaselineOptions, ClusterFile, duration};
use crate::terminal;

/// Options of `growler audit`.
#[derive(Debug, Args)]
pub(crate) struct AuditCommand {
    /// Test this DynamoDB-compatible endpoint; repeat it for the nodes of one cluster, or as `REGION=URL` for global
    /// tables. [default: the bundled store]
    #[arg(long, value_name = "URL", group = "theirs")]
    endpoint: Vec<String>,

    /// Test the cluster that this file describes, under faults, as `growler test --cluster` does
    #[arg(long, value_name = "FILE.toml", conflicts_with = "endpoint", group = "theirs")]
    cluster: Option<PathBuf>,

    /// Rejected, with the reason
    #[arg(long, value_name = "COMMAND", hide = true)]
    client: Option<String>,

    /// Allow an endpoint that is not on this machine
    #[arg(long, requires = "theirs")]
    allow_remote: bool,

    /// Maximum operations per second, over all workloads
    #[arg(long, value_name = "OPS", value_parser = crate::spec::rate)]
    rate: Option<f64>,

    /// Run the bundled store with this planted bug: see `growler list bugs`
    #[arg(long, value_name = "NAME", conflicts_with_all = ["endpoint", "cluster"])]
    bug: Option<String>,

    /// Time for load and checking, over all workloads; waits come on top [default: 5m, or up to 10m on nodes that growler runs]
    #[arg(long, value_parser = duration, value_name = "TIME")]
    time: Option<Duration>,

    /// Run these cases of `api` to their end, beside --time; '*' is the whole sweep
    #[arg(long, value_name = "PATTERN")]
    case: Option<String>,

    /// End at the first violation
    #[arg(long, conflicts_with = "baseline")]
    fail_fast: bool,

    /// Random seed of every run
    #[arg(long, default_value_t = 1, value_name = "N")]
    seed: u64,

    /// Print what would run and its estimated cost, without running it
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    known: BaselineOptions,

    /// Output directory
    #[arg(long, default_value = "runs", value_name = "DIR")]
    out: PathBuf,

    /// Print only audit.json on standard output
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    options: RunOptions,

    #[command(flatten)]
    selection: Selection,
}

impl AuditCommand {
    pub(crate) fn run(mut self) -> Result<Verdict, CommandError> {
        self.selection.check().usage()?;
        let given = self.known.read().usage()?;
        self.known.warn_of_unknown_keys();
        self.known.resolve_links();
        let cluster = self.read_cluster()?;
        let overlap = self.overlap(cluster.as_ref());
        let plan = Plan::new(self.selection.guarantees(), self.time, overlap);
        self.add_own_options(plan.peak());
        let left_out = plan.leave_out(&mut self.selection, &self.options, self.seed);
        self.selection.check().usage()?;
        let complete = |plan: Plan| plan.with_baseline(self.known.clone()).with_cases(self.api_cases());
        // Some options, such as the fault `surge`, need a run for each workload.
        let plan = Some(complete(Plan::in_groups(&self.selection.guarantees(), self.time, overlap)))
            .filter(|_| cluster.as_ref().is_some_and(ClusterFile::is_ours))
            .filter(|in_groups| in_groups.suite(&self.options, self.seed).is_ok())
            .unwrap_or_else(|| complete(Plan::new(self.selection.guarantees(), self.time, overlap)));

        let (mut suite, mut limits, shortfall) = plan.suite(&self.options, self.seed).usage()?;
        suite.fails_fast = self.fail_fast;
        self.selection.requires_races = self.time.is_none() && self.rate.is_none() && !self.options.has_cap();
        limits.extend(left_out.iter().map(|(name, why)| format!("{name} is left out: {why}")));
        let mut preview = if self.dry_run || terminal::is_verbose() { limits.clone() } else { Vec::new() };
        if self.dry_run || self.allow_remote {
            preview.splice(..0, outlook_of_all(&suite.specs().internal()?, plan.parallel));
        }
        let warn = || shortfall.iter().for_each(|line| terminal::warn(line));
        if self.dry_run {
            super::print("dry run: nothing was started or sent");
            super::print_lines(preview);
            warn();
            return Ok(Verdict::Pass);
        }
        preview.iter().for_each(|line| terminal::say(line));
        warn();
        let mut reports = suite::run(suite, &self.out, false)?;
        let not_reached = if self.fail_fast {
            audit::drop_unreached(&mut reports.suite, &mut self.selection)
        } else {
            Vec::new()
        };
        let target = match cluster {
            Some(cluster) => cluster.name,
            None if let Some(bug) = &self.bug => format!("the bundled store, planted bug {bug}"),
            None if self.endpoint.is_empty() => "the bundled store".to_owned(),
            None => self.endpoint.join(", "),
        };
        let directory = reports.folder.path().to_owned();
        let mut audit =
            audit::evaluate(&mut reports.suite, target, &directory, &self.selection, given.as_ref());
        audit.limits = limits;
        audit.left_out = left_out;
        audit.not_reached = not_reached;
        if let Some((path, given)) =
            self.known.baseline.as_ref().zip(given).filter(|_| self.known.baseline_update)
        {
            reports.errors.extend(audit::forget_unoffered(path, &given, &audit).err().map(|e| e.to_string()));
        }
        audit::compress_passing_runs(&reports.suite, &reports.folder);
        reports.audit = Some(audit);
        self.publish(reports)
    }

    /// Reads the cluster file, if there is one. An external client, wherever it is configured, is a usage error.
    fn read_cluster(&self) -> Result<Option<ClusterFile>, CommandError> {
        let cluster = self.cluster.as_deref().map(|path| ClusterFile::read(path, &[])).transpose().usage()?;
        let has_client = self.client.is_some() || crate::linked::INSTALLED.get().is_some();
        if has_client || cluster.as_ref().is_some_and(|cluster| cluster.client.is_some()) {
            let why = "an audit checks DynamoDB's API, which an external client hides; use `growler test` or `growler suite`";
            return Err(anyhow::anyhow!(why)).usage();
        }
        Ok(cluster)
    }

    fn overlap(&self, cluster: Option<&ClusterFile>) -> Overlap {
        match cluster {
            // Copies of a stack may need the same static addresses, and more memory than the machine has.
            Some(cluster) if !cluster.has_only_processes() => Overlap::Serial,
            // The bundled store deletes an expired item at once, so there is no wait for expiry to overlap with.
            None if self.endpoint.is_empty() => Overlap::Parallel,
            _ => Overlap::BesideExpiry,
        }
    }

    /// The test cases that the run of the `api` workload must finish: those of `--case`, else `OfUpdate` for a baseline update.
    /// Otherwise `None`.
    fn api_cases(&self) -> Option<ApiCases> {
        self.case.clone().map(ApiCases::Pattern).or(self.known.baseline_update.then_some(ApiCases::OfUpdate))
    }

    /// Writes the audit's files, prints its summary (or `audit.json`, with `--json`), and returns its verdict.
    fn publish(&self, mut reports: suite::Reports) -> Result<Verdict, CommandError> {
        let verdict = reports.publish();
        let audit = reports.audit.as_ref().context("the audit has no result").internal()?;
        if self.json {
            super::suite::warn_of_notes(&reports.suite);
            super::print_json(&Versioned::new(&audit)).internal()?;
        } else {
            super::results::print_with_directory(&reports.summary, reports.folder.path());
        }
        Ok(verdict)
    }

    /// Adds the options that the audit defines itself to those of its runs. `--rate` is divided among `parallel` runs.
    fn add_own_options(&mut self, parallel: u32) {
        let options = [
            ("endpoint", (!self.endpoint.is_empty()).then(|| json!(self.endpoint))),
            ("cluster", self.cluster.as_ref().map(|file| json!(file.display().to_string()))),
            ("allow-remote", self.allow_remote.then_some(json!(true))),
            ("rate", self.rate.map(|rate| json!((rate / f64::from(parallel)).to_string()))),
            ("fail-fast", self.fail_fast.then_some(json!(true))),
            ("bug", self.bug.as_ref().map(|bug| json!(bug))),
        ];
        for (name, value) in options {
            value.into_iter().for_each(|value| self.options.set(name, value));
        }
    }
}
