//! `growler suite`: a matrix of tests as one gate.
//!
//! ```text
//! FILE.toml → file → matrix (rows) → arguments (checked) → run → child → outcome → suite.json, page, JUnit
//! ```
//!
//! [`mod@file`] reads the file, [`matrix`] expands it into rows, and [`arguments`] turns each row into arguments of
//! `growler test`. All rows are checked before the first run starts, so a mistake in the last row costs no time.
//! [`mod@run`] then starts the runs, some concurrently, and updates the record. Each run is a [`child`] process, so it can
//! neither leak memory into the next nor crash it, and tests exactly what `growler test` tests. [`outcome`] derives a
//! verdict from the process's exit, [`growler_results::files::suite`] decides how that counts, and [`reports`] writes every file
//! from the suite's one verdict.
//!
//! [`shard`] divides the runs among machines, and [`mod@merge`] joins their results. [`mod@resume`] finds a suite that
//! was cut short, and [`salvage`] the results that it did not record. A failed run is repeated only on `--resume`, and
//! only if its environment failed.

mod allowances;
mod arguments;
mod baseline;
pub(super) mod child;
mod dry_run;
mod file;
mod matrix;
mod merge;
pub(super) mod outcome;
mod record;
mod reports;
mod resume;
mod run;
mod salvage;
mod shard;

use std::path::Path;

use anyhow::{Context, anyhow};
use growler_results::Results;
use growler_results::files::input::read_text;
use growler_results::files::suite::{Row, Run, Shard, SuiteFile};

pub(crate) use dry_run::outlook;
pub(crate) use file::{RESERVED, Seeds};
pub(crate) use merge::merge;
pub(crate) use record::{add_note, add_results};
pub(crate) use reports::Reports;
pub(crate) use run::run;

use self::matrix::FlatOptions;
use crate::spec::{Arguments, BaselineOptions, TestSpec};

const FILE_MIB_MAX: u64 = 1;

/// What the command line sets instead of the file.
#[derive(Debug, Default)]
pub(crate) struct Overrides {
    pub(crate) seeds: Option<Seeds>,
    pub(crate) parallel: Option<usize>,
    /// Options of every row, by their long names.
    pub(crate) options: FlatOptions,
    pub(crate) known: BaselineOptions,
    /// Whether a row without `time` lasts as long as `growler test` would, instead of 30 s.
    pub(crate) allows_untimed: bool,
}

/// A suite that is ready to run: every row of it has been checked.
#[derive(Debug)]
pub(crate) struct Ready {
    /// Its record, without results.
    pub(crate) suite: SuiteFile,
    /// The arguments of `growler test` of each row, without seed and output options.
    pub(crate) arguments: Vec<Arguments>,
    /// What the progress lines call a run with these results, if not by its verdict.
    pub(crate) label: fn(&Results) -> Option<&'static str>,
    /// A row that mostly waits. Its runs start at once, and do not count towards `parallel`.
    pub(crate) beside: Option<usize>,
    /// A row that may crash a shared server. Its runs start when all others have ended.
    pub(crate) last: Option<usize>,
    /// Whether the first violation interrupts the other runs.
    pub(crate) fails_fast: bool,
}

impl Ready {
    /// The spec of each row. Every row was checked, so an error is internal.
    pub(crate) fn specs(&self) -> anyhow::Result<Vec<TestSpec>> {
        let spec =
            |arguments: &Arguments| TestSpec::of(&arguments.options()?).map_err(|e| anyhow!(e.describe()));
        self.arguments.iter().map(spec).collect()
    }

    /// Drops the runs of other shards. Every row stays, so that a merge can compare the suites.
    pub(crate) fn keep_only(&mut self, shard: Shard) -> anyhow::Result<()> {
        let (specs, seeds) = (self.specs()?, self.suite.seeds.len());
        let times: Vec<_> = specs.iter().flat_map(|spec| vec![spec.load.time; seeds]).collect();
        let mut owners = shard::assign(&times, shard.count).into_iter();
        for row in &mut self.suite.rows {
            row.runs.retain(|_| owners.next() == Some(shard.index));
        }
        self.suite.shard = Some(shard);
        Ok(())
    }
}

/// Counts the rows of a suite file with this text.
///
/// # Errors
/// The first mistake in the file, with its line.
pub fn rows_of_suite(text: &str) -> anyhow::Result<usize> {
    let file = file::File::parse("suite", text)?;
    Ok(matrix::rows(&file, "suite", text, file.seeds.0.len(), &FlatOptions::new())?.len())
}

/// Reads a suite's file, and parses it.
pub(crate) fn read(path: &Path, overrides: Overrides) -> anyhow::Result<Ready> {
    let name = path.display().to_string();
    let text = read_text(path, FILE_MIB_MAX).with_context(|| name.clone())?;
    parse_with(&name, &text, overrides)
}

/// Parses a suite's file, and checks every row. The error is the first mistake, with its line.
pub(crate) fn parse_with(name: &str, text: &str, overrides: Overrides) -> anyhow::Result<Ready> {
    let Overrides { seeds, parallel, options, known, allows_untimed } = overrides;
    let file = file::File::parse(name, text)?;
    let seeds = seeds.unwrap_or_else(|| file.seeds.clone()).0;
    let mut rows = matrix::rows(&file, name, text, seeds.len(), &options)?;
    baseline::apply(&known, &mut rows)?;
    let mut arguments = Vec::new();
    for row in &rows {
        let checked = arguments::checked(row, &seeds, allows_untimed);
        arguments.push(checked.map_err(|error| arguments::locate(error, name, row, &options))?);
    }
    let runs = || seeds.iter().map(|seed| Run { seed: *seed, ..Run::default() }).collect();
    let suite = SuiteFile {
        name: file.name.get_ref().clone(),
        // With `--resume`, the command would repeat nothing.
        command: crate::run::arguments().into_iter().filter(|argument| argument != "--resume").collect(),
        versions: crate::run::versions(),
        parallel: parallel.unwrap_or(file.parallel),
        rows: rows.into_iter().map(|row| Row { runs: runs(), ..row.record }).collect(),
        seeds,
        map: file.map,
        ..SuiteFile::default()
    };
    Ok(Ready { suite, arguments, label: |_| None, beside: None, last: None, fails_fast: false })
}

#[cfg(test)]
mod tests;
