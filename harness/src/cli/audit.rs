//! `growler audit`: tests a system against DynamoDB's guarantees.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use growler_results::audit::Audit;
use growler_results::run::read_json;
use growler_results::schema::Versioned;
use growler_results::verdict::Verdict;
use serde_json::json;

use crate::error::{Blame, CommandError};
use crate::run::outlook_of_all;
use crate::spec::{ClusterFile, duration};
use crate::{audit, suite, terminal};

/// Options of `growler audit`.
#[derive(Debug, Args)]
pub(crate) struct AuditCommand {
    /// Test this DynamoDB-compatible endpoint; repeat it for the nodes of one cluster. [default: the bundled store]
    #[arg(long, value_name = "URL", group = "theirs")]
    endpoint: Vec<String>,

    /// Test the cluster that this file describes, under faults, as `growler test --cluster` does
    #[arg(long, value_name = "FILE.toml", conflicts_with = "endpoint", group = "theirs")]
    cluster: Option<PathBuf>,

    /// Use this existing table and create none, as `growler test --table` does
    #[arg(long, value_name = "NAME", requires = "endpoint")]
    table: Option<String>,

    /// Allow an endpoint that is not on this machine
    #[arg(long, requires = "theirs")]
    allow_remote: bool,

    /// Trust this PEM certificate authority for https endpoints
    #[arg(long, value_name = "FILE", requires = "endpoint")]
    cacert: Option<PathBuf>,

    /// Maximum operations per second, over all workloads
    #[arg(long, value_name = "OPS")]
    rate: Option<f64>,

    /// Run the bundled store with this planted bug: see `growler list bugs`
    #[arg(long, value_name = "NAME", conflicts_with_all = ["endpoint", "cluster"])]
    bug: Option<String>,

    /// Kinds of fault, separated by commas, or `none`. [default: as for `growler test`]
    #[arg(long, value_name = "KINDS")]
    faults: Option<String>,

    /// Approximate duration of the whole audit
    #[arg(long, default_value = "5m", value_parser = duration, value_name = "TIME")]
    time: Duration,

    /// Fail, rather than warn, if an item vanishes from a local index while its index key changes
    #[arg(long)]
    strict_indexes: bool,

    /// Print the plan and its estimated cost, and run nothing
    #[arg(long)]
    dry_run: bool,

    /// The audit.json of an earlier audit: the anomalies that it lists do not fail this one
    #[arg(long, value_name = "FILE")]
    expect_file: Option<PathBuf>,

    /// Output directory
    #[arg(long, default_value = "runs", value_name = "DIR")]
    out: PathBuf,

    /// Print only audit.json on standard output
    #[arg(long)]
    json: bool,
}

impl AuditCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        let earlier = self.expect_file.as_deref().map(earlier).transpose()?;
        let cluster = self.cluster.as_deref().map(ClusterFile::read).transpose().usage()?;
        // Runs that share a cluster would suffer each other's faults.
        let alone = cluster.as_ref().is_some_and(|cluster| !cluster.is_ours());
        let parallel = if alone { 1 } else { audit::PARALLEL };
        let text = audit::suite(self.time, parallel, &self.options(parallel));
        let suite = suite::parse("the audit", &text, None, None).usage()?;
        if self.dry_run || self.allow_remote {
            let outlook = outlook_of_all(&suite.specs().internal()?, parallel);
            if self.dry_run {
                super::print_lines(outlook);
                return Ok(Verdict::Pass);
            }
            outlook.iter().for_each(|line| terminal::say(line));
        }
        let finished = suite::run(suite, &self.out)?;
        let target = match cluster {
            Some(cluster) => cluster.name,
            None if self.endpoint.is_empty() => "the bundled store".to_owned(),
            None => self.endpoint.join(", "),
        };
        let audit = audit::evaluate(&finished.suite, target, &finished.folder, earlier.as_ref());
        let written = serde_json::to_vec_pretty(&Versioned::new(&audit)).context("audit.json").internal()?;
        let page = audit.page().context("audit.html").internal()?;
        for (name, text) in [("audit.json", written.as_slice()), ("audit.html", page.as_bytes())] {
            let path = finished.folder.join(name);
            std::fs::write(&path, text).with_context(|| path.display().to_string()).environment()?;
        }
        if self.json {
            super::print_json(&Versioned::new(&audit)).internal()?;
        } else {
            super::print_verdict(Some(audit.table.verdict));
            super::print_lines(audit.lines());
            super::print(&format!("report: {}", finished.folder.join("audit.html").display()));
            super::print(&finished.folder.display().to_string());
        }
        Ok(audit.table.verdict)
    }

    /// The options of every run, as lines of a suite's file. What JSON writes as text, TOML reads as the same.
    fn options(&self, parallel: u32) -> String {
        let mut options = Vec::new();
        if !self.endpoint.is_empty() {
            options.push(("endpoint", json!(self.endpoint)));
        }
        options.extend(self.cluster.as_ref().map(|file| ("cluster", json!(file.display().to_string()))));
        options.extend(self.table.as_ref().map(|table| ("table", json!(table))));
        options.extend(self.cacert.as_ref().map(|file| ("cacert", json!(file.display().to_string()))));
        options.extend(self.allow_remote.then_some(("allow-remote", json!(true))));
        options.extend(self.strict_indexes.then_some(("strict-indexes", json!(true))));
        options.extend(self.rate.map(|rate| ("rate", json!(rate / f64::from(parallel)))));
        options.extend(self.bug.as_ref().map(|bug| ("bug", json!(bug))));
        options.extend(self.faults.as_ref().map(|faults| ("faults", json!(faults))));
        options.iter().map(|(name, value)| format!("{name} = {value}\n")).collect()
    }
}

/// What an earlier audit found.
fn earlier(file: &Path) -> Result<Audit, CommandError> {
    let read = read_json(file).map_err(anyhow::Error::from);
    let found = read
        .and_then(|found| found.with_context(|| format!("--expect-file: there is no {}", file.display())));
    found.usage()
}
