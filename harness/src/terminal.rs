//! Prints results on standard output, and everything else on standard error.
//!
//! Either may be closed during a test (`growler test 2>&1 | head -1`), which must still reach its verdict and report. The
//! standard print macros would panic, so only this module may write to the streams (`harness/tests/tidy.rs`). A result that
//! is lost in another way, as on a full disk, does not stop the command either, but changes its exit code ([`final_verdict`]).
//!
//! Text may hold keys, names and errors from the system under test. So control characters are escaped ([`visible()`]), and
//! only growler can begin a line. The exception is the user's own command line ([`complain`]). Long lines are [`shortened`]
//! for people; JSON and a run's files keep the whole text.

use std::borrow::Cow;
use std::io::{ErrorKind, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use anstream::stream::RawStream;
use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor, Style};
use growler_results::text::escape::json_line;
use growler_results::text::visible;
use growler_results::text::visible::visible;
use growler_results::verdict::Verdict;
use growler_results::views::summary::text::Layout;
use serde::Serialize;

pub(crate) use self::LogWriter::{Log, Warnings};
use crate::status_file::{self, Record};

/// Set by `--quiet`.
static SILENT: AtomicBool = AtomicBool::new(false);

/// From now on, only results, warnings and errors are printed.
pub(crate) fn be_quiet() {
    SILENT.store(true, Ordering::Relaxed);
}

/// Set by `--verbose`.
static VERBOSE: AtomicBool = AtomicBool::new(false);

/// From now on, results are printed in full instead of summarized.
pub(crate) fn be_verbose() {
    VERBOSE.store(true, Ordering::Relaxed);
}

pub(crate) fn is_verbose() -> bool {
    VERBOSE.load(Ordering::Relaxed)
}

/// How to lay results out. `COLUMNS` overrides the terminal's width, and gives one to a pipe.
pub(crate) fn layout() -> Layout {
    let given = std::env::var("COLUMNS").ok().and_then(|columns| columns.parse().ok());
    let measured =
        || terminal_size::terminal_size_of(std::io::stdout()).map(|(width, _)| usize::from(width.0));
    Layout { columns: given.or_else(measured), is_verbose: is_verbose() }
}

/// Whether standard error is a terminal, without `--quiet`.
pub(crate) fn is_watched() -> bool {
    std::io::stderr().is_terminal() && !SILENT.load(Ordering::Relaxed)
}

/// A line of results, to standard output.
pub(crate) fn print(line: &str) {
    write_result(&shortened(&visible(line)));
}

/// Lines of results, to standard output.
pub(crate) fn print_lines<L: AsRef<str>>(lines: impl IntoIterator<Item = L>) {
    let lines: Vec<String> =
        lines.into_iter().map(|line| shortened(&visible(line.as_ref())).into_owned()).collect();
    write_result(&lines.join("\n"));
}

/// The line that results begin with. Its colour is for terminals, unless `NO_COLOR` is set.
pub(crate) fn print_verdict(verdict: Option<Verdict>) {
    let name = verdict.map_or("none", Verdict::name);
    let colour = match verdict {
        Some(Verdict::Pass) => AnsiColor::Green,
        Some(Verdict::Violation | Verdict::Internal) => AnsiColor::Red,
        _ => AnsiColor::Yellow,
    };
    let coloured = has_colours(&std::io::stdout());
    let style = if coloured { colour.on_default().bold() } else { Style::new() };
    write_result(&format!("verdict: {style}{name}{style:#}"));
}

/// Whether what goes to this stream may have colours: to a terminal, unless `NO_COLOR` is set.
pub(crate) fn has_colours(stream: &impl RawStream) -> bool {
    AutoStream::choice(stream) != ColorChoice::Never
}

/// A result for programs, to standard output.
pub(crate) fn print_json(value: &impl Serialize) -> serde_json::Result<()> {
    write_result(&visible::json(value)?);
    Ok(())
}

/// One value of a stream of results, as a line of JSON Lines. It is never shortened.
pub(crate) fn print_json_line(value: &impl Serialize) -> serde_json::Result<()> {
    write_result(&json_line(value)?);
    Ok(())
}

/// A progress line, to standard error, unless `--quiet` was given.
pub(crate) fn say(line: &str) {
    if !SILENT.load(Ordering::Relaxed) {
        warn(line);
    }
}

/// A line that must not be missed, to standard error: a warning, or why a command could not do its work.
pub(crate) fn warn(line: &str) {
    let _ = write_line(std::io::stderr().lock(), &shortened(&visible(line)));
}

/// A warning that a suite, a replay or a search passes on from its runs.
pub(crate) fn warning(message: &str) {
    warn(&format!("growler: warning: {message}"));
    report_warning(message);
}

fn report_warning(message: &str) {
    // Standard error has it too, and a full disk fails the run by itself.
    let _ = status_file::append(&Record::Warning(shortened(&visible(message)).into_owned()));
}

/// Clap's error message, with its own lines and colours, to standard error.
pub(crate) fn complain(text: &str) {
    let _ = write_line(std::io::stderr().lock(), text);
}

const LINE_MAX: usize = 4_000;

/// The line, or only its beginning and end if it is long.
fn shortened(line: &str) -> Cow<'_, str> {
    if line.len() <= LINE_MAX {
        return line.into();
    }
    let (begin, end) =
        (line.floor_char_boundary(LINE_MAX / 4), line.ceil_char_boundary(line.len() - LINE_MAX / 4));
    format!("{} … ({} bytes left out) … {}", &line[..begin], end - begin, &line[end..]).into()
}

/// Where log events go, each as one line.
pub(crate) enum LogWriter {
    /// Standard error.
    Log,
    /// The status file.
    Warnings,
}

impl Write for LogWriter {
    fn write(&mut self, event: &[u8]) -> std::io::Result<usize> {
        let text = String::from_utf8_lossy(event);
        match self {
            Log => warn(text.trim_end_matches('\n')),
            Warnings => report_warning(text.trim()),
        }
        Ok(event.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// `1 table`, `2 tables`.
pub(crate) fn counted(n: usize, noun: &str) -> String {
    format!("{n} {noun}{}", if n == 1 { "" } else { "s" })
}

/// Set once a result could not be written.
static RESULT_LOST: AtomicBool = AtomicBool::new(false);

fn write_result(text: &str) {
    check_written(write_line(std::io::stdout().lock(), text));
}

/// Takes the outcome of a write to standard output, and reports the first failure. A reader that went away wants no more, so a
/// closed pipe or socket is none.
pub(crate) fn check_written(outcome: std::io::Result<()>) {
    if let Some(e) = outcome.err().filter(|e| !has_reader_left(e))
        && !RESULT_LOST.swap(true, Ordering::Relaxed)
    {
        warn(&format!("growler: cannot write to standard output: {e}"));
    }
}

/// Whether a write failed only because its reader has left, as `head` does.
pub(crate) fn has_reader_left(error: &std::io::Error) -> bool {
    matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset)
}

/// The verdict with which the process ends: a command's own, combined with `environment` if one of its results was lost.
pub(crate) fn final_verdict(verdict: Verdict) -> Verdict {
    if RESULT_LOST.load(Ordering::Relaxed) { verdict.combine(Verdict::Environment) } else { verdict }
}

fn write_line(mut stream: impl Write, text: &str) -> std::io::Result<()> {
    // One write, so that other processes' output does not interleave.
    stream.write_all(format!("{text}\n").as_bytes())?;
    stream.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_keeps_its_beginning_and_its_end() {
        assert_eq!(shortened("usual"), "usual");
        let long = format!("at {} ends", "é".repeat(10_000));
        let short = shortened(&long);
        assert!(short.len() < LINE_MAX && short.starts_with("at é") && short.ends_with("é ends"));
        assert!(short.contains("bytes left out"), "{short}");
    }

    #[test]
    fn a_reader_that_went_away_is_no_error() {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        check_written(write_line(writer, "nobody hears this"));
        assert_eq!(final_verdict(Verdict::Pass), Verdict::Pass);
    }
}
