//! [`Test`]: a run from a Rust program, with the program's own client.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use clap::{Args, Command, FromArgMatches};
use growler_results::files::test_file::without_output;
use growler_results::text::visible::without_secrets;
use growler_results::verdict::{Results, Verdict};
use growler_results::views::summary::data::Summary;
use growler_results::views::summary::text::Layout;

use crate::error::{Blame, CommandError};
use crate::linked::Linked;
use crate::linked::client::Client;
use crate::linked::model::{CustomModel, Model};
use crate::panics::Panics;
use crate::spec::{TestOptions, TestSpec};

/// A test with your own [`Client`], and optionally your own [`Model`].
#[derive(Debug, Clone)]
pub struct Test {
    linked: Linked,
}

/// A finished run. It displays as `growler test` prints it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Outcome {
    /// The verdict, findings and figures, as in `results.json`.
    pub results: Results,
    /// The run's directory.
    pub directory: PathBuf,
    /// The HTML report. None if it could not be written.
    pub report: Option<PathBuf>,
}

/// Why a test could not start. Whatever happens later is in the [`Outcome`].
#[derive(Clone)]
#[non_exhaustive]
pub struct Error {
    /// `Usage`, `Environment` or `Internal`.
    pub verdict: Verdict,
    message: String,
}

impl Test {
    /// A test of the built-in workloads through this client.
    pub fn new(client: impl Client) -> Self {
        Self { linked: Linked { client: Arc::new(client), model: None, command: None } }
    }

    /// Adds a model. Its workload becomes the default.
    #[must_use]
    pub fn model(self, model: impl Model) -> Self {
        Self { linked: Linked { model: Some(CustomModel::new(model)), ..self.linked } }
    }

    /// Runs one test with these options of `growler test`, and blocks until it has ended. Options that choose what the
    /// command prints, such as `--dry-run`, do not apply.
    ///
    /// It can be called from any thread, such as that of a `#[test]`, and leaves signals to the program. The bundled store,
    /// namespaces, clock faults and disk faults need [`Test::main`].
    ///
    /// # Errors
    /// If the options are wrong, or the run's directory cannot be created.
    pub fn run(&self, options: impl IntoIterator<Item = impl Into<String>>) -> Result<Outcome, Error> {
        let arguments: Vec<String> = options.into_iter().map(Into::into).collect();
        crate::run::prepare_process();
        // The caller's thread may belong to another runtime.
        let run = || Panics::default().collect(|| self.run_here(&arguments));
        let ended = std::thread::scope(|scope| scope.spawn(run).join());
        let ended = ended.unwrap_or_else(|_| Err(anyhow::anyhow!("the run panicked")).internal());
        ended.map_err(|e| Error { verdict: e.verdict(), message: e.describe() })
    }

    fn run_here(&self, arguments: &[String]) -> Result<Outcome, CommandError> {
        let command = TestOptions::augment_args(Command::new("test").no_binary_name(true));
        let default = Linked::default_workload(Some(&self.linked));
        let mut command = command.mut_arg("workload", |arg| arg.default_value(default));
        let words: Vec<OsString> = arguments.iter().map(OsString::from).collect();
        let matches = command.try_get_matches_from_mut(&words);
        let matches = matches.map_err(|e| crate::cli::mistakes::with_tip(e, command, &words));
        let options = matches.and_then(|matches| TestOptions::from_arg_matches(&matches));
        let options =
            options.map_err(|e| anyhow::anyhow!(without_secrets(e.to_string().trim_end()))).usage()?;
        let typed = without_output(&crate::run::storable(&[&["test".to_owned()], arguments].concat()));
        let spec = TestSpec::linked_to(&options, Some(&self.linked))?;
        let finished = crate::run::run_test(TestSpec { typed_command: Some(typed), ..spec })?;
        // The program goes on, and its own threads may share the allocator.
        crate::memory::end_throttling();
        let report = Some(finished.folder.join("index.html")).filter(|page| page.is_file());
        Ok(Outcome { results: finished.results, directory: finished.folder, report })
    }

    /// Runs the `growler` command with the process's own arguments. Its tests use the client and the model.
    ///
    /// Call it first in `main`: growler starts the program again for helper processes, and can enter namespaces only
    /// before a thread has started.
    #[must_use]
    pub fn main(self) -> ExitCode {
        self.linked.install();
        crate::main()
    }
}

impl Outcome {
    /// The verdict. Only [`Verdict::Pass`] is a pass.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        self.results.verdict
    }
}

impl std::fmt::Display for Outcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "verdict: {}", self.verdict().name())?;
        let report = self.report.iter().map(|page| format!("report: {}", page.display()));
        let summary = Summary::of_run(&self.directory, &self.results);
        let mut lines = summary.lines(Layout::default()).into_iter().chain(report);
        lines.try_for_each(|line| write!(f, "\n{}", growler_results::text::visible::visible(&line)))
    }
}

impl std::fmt::Display for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

/// A `#[test]` that returns the error prints this.
impl std::fmt::Debug for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {self}", self.verdict.name())
    }
}

impl std::error::Error for Error {}
