//! `--only`, `--include`, `--skip` and `--require`: which guarantees an audit tests, and which it must decide.
//!
//! An audit leaves out `global-table`, `global-table-strong` and `restore` with `--allow-remote` or `--table`, or if the target
//! or `--time` does not suffice. To treat one like any other guarantee, name it in `--include`, `--only` or `--require`.
//! `--require all` does not name it. Otherwise it fails the audit only with a violation.

use anyhow::{bail, ensure};
use clap::Args;
use growler_checker::collections::index_sort::IndexSort;
use growler_workloads::GUARANTEES;
use growler_workloads::audit::Guarantee;
use growler_workloads::descriptor::Descriptor;

use crate::spec::API;
use crate::spec::hint::proposal;

/// `--require` for every selected guarantee.
const ALL: &str = "all";

const UNLESS_NAMED: &str = "Unless they are named, they run only where they are free and fit the time, and they fail an audit only with a violation.";

fn include_help() -> String {
    let names: Vec<_> = GUARANTEES.iter().filter(|row| is_opt_in(row)).map(|row| row.workload).collect();
    format!("Also test these guarantees, whatever they cost: {}", names.join(", "))
}

/// Guarantees by the names of their workloads.
#[derive(Debug, Default, Args)]
#[command(next_help_heading = "Guarantees (comma-separated workload names)")]
pub(crate) struct Selection {
    /// Test only these guarantees
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = crate::spec::listed_name())]
    pub(super) only: Vec<String>,

    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = crate::spec::listed_name())]
    #[arg(help = include_help(), long_help = format!("{}\n\n{UNLESS_NAMED}", include_help()))]
    pub(super) include: Vec<String>,

    /// Do not test these guarantees
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = crate::spec::listed_name())]
    pub(super) skip: Vec<String>,

    /// Fail if one of these guarantees, or with `all` any selected one, is not offered or cannot be tested
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = crate::spec::listed_name())]
    pub(super) require: Vec<String>,

    /// Whether a guarantee is kept only if the races that its workload provokes took place.
    #[arg(skip)]
    pub(crate) requires_races: bool,
}

impl Selection {
    /// Rejects unknown names, contradictions and an empty selection.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        let known: Vec<_> = GUARANTEES.iter().map(|guarantee| guarantee.workload).collect();
        let required: Vec<_> = self.require.iter().filter(|name| *name != ALL).cloned().collect();
        for (option, names) in [
            ("--only", &self.only),
            ("--include", &self.include),
            ("--skip", &self.skip),
            ("--require", &required),
        ] {
            if let Some(name) = names.iter().find(|name| !known.contains(&name.as_str())) {
                bail!("{option}: unknown guarantee `{name}`; {}", proposal(name, &known));
            }
        }
        if let Some(name) = required.iter().find(|name| !self.includes(name)) {
            bail!("--require {name}: --only or --skip leaves it out");
        }
        if let Some(name) = self.include.iter().find(|name| self.skip.contains(name)) {
            bail!("--include {name}: --skip leaves it out");
        }
        ensure!(!self.guarantees().is_empty(), "--skip leaves no guarantee to test");
        Ok(())
    }

    /// The selected guarantees, in the order of the report.
    pub(crate) fn guarantees(&self) -> Vec<&'static Guarantee> {
        let mut selected: Vec<_> = GUARANTEES.iter().filter(|row| self.includes(row.workload)).collect();
        // A defect that shows with one client explains findings of the others.
        selected.index_sort_by_key(|row| row.workload != API);
        selected
    }

    /// The names of the others.
    pub(super) fn skipped(&self) -> Vec<String> {
        let names = GUARANTEES.iter().map(|guarantee| guarantee.workload);
        names.filter(|name| !self.includes(name)).map(str::to_owned).collect()
    }

    pub(super) fn requires(&self, workload: &str) -> bool {
        self.require.iter().any(|name| name == workload || (name == ALL && !self.is_optional(workload)))
    }

    /// Whether this guarantee runs only on request where it costs money, and no option names it.
    pub(super) fn is_optional(&self, workload: &str) -> bool {
        let mut named = self.only.iter().chain(&self.include).chain(&self.require);
        GUARANTEES.iter().any(|row| row.workload == workload && is_opt_in(row))
            && !named.any(|name| name == workload)
    }

    fn includes(&self, workload: &str) -> bool {
        let lists = |names: &[String]| names.iter().any(|name| name == workload);
        (self.only.is_empty() || lists(&self.only) || lists(&self.include)) && !lists(&self.skip)
    }
}

pub(super) fn is_opt_in(guarantee: &Guarantee) -> bool {
    guarantee.descriptor().is_some_and(Descriptor::is_opt_in)
}
