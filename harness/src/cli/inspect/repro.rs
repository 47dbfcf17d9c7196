//! `growler repro`: writes a bug report and a boto3 script for one finding of a run, or for each distinct finding of an audit
//! or a suite.
//!
//! The files of a suite go to `repro/ROW/`, or to `repro/ROW/seed-N/` if the row has several seeds. The command exits
//! with 0 if it wrote a bug report, 254 if the run or finding does not exist, and 4 if it cannot write.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use clap::Args;
use growler_results::files::directory::ResultDirectory;
use growler_results::files::run::RunFolder;
use growler_results::files::suite::{SuiteFile, SuiteFolder};
use growler_results::verdict::Verdict;
use growler_results::views::repro::suite::SuiteRepro;
use growler_results::views::repro::{Repro, Scope};

use crate::error::{Blame, CommandError};

/// Options of `growler repro`.
#[derive(Debug, Args)]
pub(crate) struct ReproCommand {
    /// The directory of a run, an audit or a suite, such as runs/latest
    #[arg(value_name = "RUN")]
    run: PathBuf,

    /// The finding's number in the run's report. For a further workload, give its directory as RUN [default: the most severe of any workload; of an audit or a suite, each distinct finding]
    #[arg(long, value_name = "N")]
    finding: Option<usize>,

    /// Also cover the findings that the baseline accepts [default: only new ones]
    #[arg(long, conflicts_with = "finding")]
    include_known: bool,

    /// Where to write finding-N.md and finding-N.py [default: RUN/repro]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

impl ReproCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        if let Some(folder) = ResultDirectory::suite(&self.run).as_deref().map(SuiteFolder::at)
            && let Some(suite) = folder.read().usage()?
        {
            return self.run_on_suite(&folder, &suite);
        }
        let folder = RunFolder::open(&self.run).usage()?;
        let found = match self.finding {
            Some(number) => Repro::of(&folder, number).map(|repro| (repro, folder)),
            None => Repro::of_first(&folder, self.scope()),
        };
        let (repro, folder) = found.usage()?;
        let report = write(&repro, &self.out.unwrap_or_else(|| folder.path().join("repro")))?;
        let mut lines = vec![
            format!("finding {} of {}: {}", repro.number, repro.findings, repro.title),
            format!("bug report: {}", report.display()),
            match &repro.script {
                Ok(_) => format!("script: {}", report.with_extension("py").display()),
                Err(reason) => format!("no script: {reason}"),
            },
        ];
        if repro.may_need_fault && repro.script.is_ok() {
            lines.push(
                "note: this finding may need a fault, and the script injects none; see the bug report"
                    .to_owned(),
            );
        }
        crate::cli::print_lines(lines);
        Ok(Verdict::Pass)
    }

    fn scope(&self) -> Scope {
        if self.include_known { Scope::All } else { Scope::New }
    }

    fn run_on_suite(&self, folder: &SuiteFolder, suite: &SuiteFile) -> Result<Verdict, CommandError> {
        let path = folder.path().display();
        if self.finding.is_some() {
            return Err(anyhow!("{path} is an audit or a suite: omit --finding, or pass one of its runs"))
                .usage();
        }
        let directory = self.out.clone().unwrap_or_else(|| folder.path().join("repro"));
        let (mut lines, mut reports, mut scripts) = (Vec::new(), 0, 0);
        let (all, has_known) = SuiteRepro::all(folder, suite, self.scope());
        for SuiteRepro { name, repro } in all {
            let repro = match repro {
                Ok(repro) => repro,
                Err(error) => {
                    lines.push(format!("{name}: no bug report: {error}"));
                    continue;
                }
            };
            write(&repro, &directory.join(&name))?;
            reports += 1;
            scripts += usize::from(repro.script.is_ok());
            let remark = match &repro.script {
                Ok(_) if repro.may_need_fault => {
                    " (may need a fault, and the script injects none)".to_owned()
                }
                Ok(_) => String::new(),
                Err(reason) => format!(" (no script: {reason})"),
            };
            lines.push(format!("{name}/finding-{}: {}{remark}", repro.number, repro.title));
        }
        if has_known {
            lines.push(
                "the findings that the baseline accepts are left out; --include-known adds them".to_owned(),
            );
        }
        if reports == 0 {
            let reasons: String = lines.iter().map(|line| format!("; {line}")).collect();
            return Err(anyhow!("{path} has no findings to reproduce{reasons}")).usage();
        }
        lines.push(format!(
            "bug reports (.md): {reports}; scripts (.py): {scripts}; in {}",
            directory.display()
        ));
        crate::cli::print_lines(lines);
        Ok(Verdict::Pass)
    }
}

fn write(repro: &Repro, directory: &Path) -> Result<PathBuf, CommandError> {
    // The message already includes its cause.
    repro.write(directory).map_err(|e| anyhow!("{e}")).environment()
}
