//! `growler export`: writes a history in another tool's format, and runs nothing.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use anyhow::{anyhow, bail};
use clap::{Args, ValueEnum};
use growler_checker::history::Event;
use growler_results::files::formats;
use growler_results::files::formats::{Annotations, ExportError, ExportOptions, Exported, Format};
use growler_results::files::run::{RunFolder, make_beside};
use growler_results::history::limits::Limits;
use growler_results::verdict::Verdict;

use crate::error::{Blame, CommandError};
use crate::terminal::{has_reader_left, warn};

const DETAILS: &str =
    "A Perfetto trace has a track for each client of each node and, for a run, tracks for its findings, phases, \
     faults, recoveries and leaders. Open the file at ui.perfetto.dev:

  growler export runs/latest --format perfetto --out trace.json

Jepsen's tools check less than growler does. Knossos drops failed operations, ignores old images, \
     and treats a read of nil as unknown. It finds violations that depend on these, including most lost \
     updates, only with --for knossos:

  growler export runs/latest --format jepsen-edn --key k7 --for \
     knossos --out k7.edn

This exports a put with an old image as a compare-and-set, a failed condition \
     with an old image as a read, and a missing item as a string. Check it with Knossos' cas-register \
     model, or read it back with `growler check k7.edn`.";

/// Options of `growler export`.
#[derive(Debug, Args)]
#[command(after_long_help = DETAILS)]
pub(crate) struct ExportCommand {
    /// A run directory, or a history in any format that growler reads
    #[arg(value_name = "RUN")]
    run: PathBuf,

    /// The format to write: jepsen-edn, jsonl, jsonl.zst or perfetto
    #[arg(long, value_name = "NAME", value_parser = crate::cli::format)]
    format: Format,

    /// The file to write. [default: standard output]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,

    /// Export only this key, as a single-object history [default: all keys; in jepsen-edn, values become [key
    /// value] pairs as in jepsen.independent]
    #[arg(long, value_name = "KEY")]
    key: Option<String>,

    /// Translate operations into those this tool's models support (needs --format jepsen-edn)
    #[arg(long = "for", value_name = "TOOL", value_enum)]
    tool: Option<Tool>,
}

/// An external checker whose models support only some of growler's operations, so that an export must translate them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Tool {
    /// Knossos' register and cas-register
    Knossos,
}

impl ExportCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        self.out.iter().try_for_each(|out| self.check_destination(out)).usage()?;
        // Half of the memory is left for the copies that some formats need.
        let limits = crate::memory::available().map_or(Limits::NONE, |bytes| Limits::within(bytes / 3 * 2));
        let read = formats::read_whole(&self.run, limits);
        let history = read.map_err(|e| crate::spec::hint::with_advice_on_history(&self.run, e)).usage()?;
        let too_long =
            || anyhow!("{} does not fit in memory, and an export needs all of it", self.run.display());
        let history = history.ok_or_else(too_long).environment()?;
        for warning in &history.warnings {
            warn(&format!("growler: warning: {warning}"));
        }
        let annotations = self.annotations(&history.events)?;
        for warning in annotations.warnings() {
            warn(&format!("growler: warning: {warning}"));
        }
        let options = ExportOptions {
            format: self.format,
            key: self.key,
            for_knossos: self.tool == Some(Tool::Knossos),
        };
        let export =
            |out: &mut dyn Write| formats::export_annotated(&history.events, &annotations, &options, out);
        let exported = match &self.out {
            Some(path) => to_file(path, &export)?,
            None => to_standard_output(&export)?,
        };
        let is_compressed = self.format.info().name == "jsonl.zst";
        let misleading = if is_compressed { "jsonl" } else { "zst" };
        if let Some(out) = self.out.filter(|out| out.extension().is_some_and(|end| end == misleading)) {
            let state = if is_compressed { "compressed" } else { "not compressed" };
            warn(&format!(
                "growler: warning: despite its name, {} is {state}: --format decides",
                out.display()
            ));
        }
        if exported.left_out > 0 {
            warn(&format!(
                "growler: {} operations were left out: Knossos cannot express their weaker consistency",
                exported.left_out
            ));
        }
        Ok(Verdict::Pass)
    }

    /// Rejects an `--out` that is a baseline or one of a run's own files, or that is the input while the export is lossy. A
    /// complete copy of a run's history in another format may be added to its directory.
    fn check_destination(&self, out: &Path) -> anyhow::Result<()> {
        let real = |path: &Path| Path::new(".").join(path).canonicalize().ok();
        let is_lossy = self.format == Format::Perfetto || self.key.is_some() || self.tool.is_some();
        let kept = self
            .source_run()
            .and_then(|run| run.find_history())
            .or_else(|| is_lossy.then(|| self.run.clone()));
        if out.is_file() && kept.and_then(|kept| real(&kept)) == real(out) {
            bail!("--out {}: that is the history to export; choose another name", out.display());
        }
        if let Some(run) = self.source_run() {
            let is_whole =
                self.key.is_none() && out.ends_with(format!("history.{}", self.format.info().name));
            if is_whole && !out.exists() && out.parent().and_then(real) == real(run.path()) {
                return Ok(());
            }
        }
        super::destination::check("--out", out)
    }

    /// The run whose history is exported, if any. Another history file in a run's directory does not count as the run's.
    fn source_run(&self) -> Option<RunFolder> {
        RunFolder::open(&self.run).ok().filter(|run| {
            self.run.is_dir() || run.find_history().is_some_and(|own| own.file_name() == self.run.file_name())
        })
    }

    /// Reads what a Perfetto trace shows besides the operations, such as the run's faults and anomalies. Empty for other formats,
    /// and for a history without a run.
    fn annotations(&self, events: &[Event]) -> Result<Annotations, CommandError> {
        match self.source_run() {
            Some(run) if self.format == Format::Perfetto && run.test_json().is_file() => {
                Annotations::of_run(&run, events).usage()
            }
            _ => Ok(Annotations::default()),
        }
    }
}

type Export<'e> = &'e dyn Fn(&mut dyn Write) -> Result<Exported, ExportError>;

/// Writes to standard output. A closed pipe, as in `growler export … | head`, is not an error.
fn to_standard_output(export: Export<'_>) -> Result<Exported, CommandError> {
    let mut out = BufWriter::new(io::stdout().lock());
    match export(&mut out) {
        Err(ExportError::Io(e)) if has_reader_left(&e) => Ok(Exported::default()),
        written => sorted(written, "standard output"),
    }
}

/// Exports to `path` through a temporary file and a rename, so that a failure leaves the old file intact. A link to a file
/// stays a link. A device or a pipe is written directly.
fn to_file(path: &Path, export: Export<'_>) -> Result<Exported, CommandError> {
    let shown = path.display().to_string();
    if path.file_name().is_none() {
        return Err(anyhow!("--out {shown}: not a file name")).usage();
    }
    let write = |file: &File| -> Result<Exported, ExportError> {
        let mut out = BufWriter::new(file);
        let exported = export(&mut out)?;
        out.flush()?;
        Ok(exported)
    };
    let target = path.canonicalize().ok().filter(|_| !names_descriptor(path));
    let path = target.as_deref().unwrap_or(path);
    let written = (|| {
        if fs::symlink_metadata(path).is_ok_and(|found| !found.is_file()) {
            return write(&File::create(path)?);
        }
        let draft = make_beside(path, |path| File::create_new(path))?;
        let exported = write(draft.as_file())?;
        draft.as_file().sync_data()?;
        draft.persist(path).map_err(io::Error::from)?;
        Ok(exported)
    })();
    sorted(written, &shown)
}

/// Whether `path` leads to an open file, as `/dev/stdout` does. That file's reader would miss a replacement.
fn names_descriptor(path: &Path) -> bool {
    let directory = |link: &Path| Path::new(".").join(link).parent().map(Path::to_owned);
    // The system follows at most 40 links.
    std::iter::successors(Some(path.to_owned()), |link| Some(directory(link)?.join(link.read_link().ok()?)))
        .take(40)
        .filter_map(|link| directory(&link)?.canonicalize().ok())
        .any(|directory| directory.starts_with("/proc") || directory == Path::new("/dev/fd"))
}

/// Classifies an export's error: a wrong path or option is a usage error, and any other I/O error is one of the environment.
/// `to` names the destination in the message.
fn sorted(written: Result<Exported, ExportError>, to: &str) -> Result<Exported, CommandError> {
    match written {
        Err(ExportError::Io(e)) => {
            let wrong_path = matches!(e.kind(), io::ErrorKind::NotFound | io::ErrorKind::IsADirectory);
            let is_full = matches!(e.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
            let advice =
                if is_full { "free some space or choose another --out" } else { "choose another --out" };
            let error = Err(anyhow!("cannot write to {to}: {e}; {advice}"));
            if wrong_path { error.usage() } else { error.environment() }
        }
        other => other.usage(),
    }
}
