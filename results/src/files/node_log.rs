//! The logs in a run directory: `nodes/NODE/node.log` with its capture times, and `clients/*.log`.
//!
//! A *capture time* is when growler received a part of a node's output, in ns since the run began. `node.times` records them.
//!
//! A log may have gigabytes, so it is only read in byte ranges.

use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::files::run::folder_name;
use crate::files::run_file;
use crate::text::redaction::known::masked_output;
use crate::text::secrets::redacted;
use crate::text::visible::visible;
use crate::text::words::{clipped, displayed};
use anstream::adapter::strip_str;
use growler_plan::check_time;

const NODES_MAX: usize = 64;
const CLIENTS_MAX: usize = 1_024;
/// The most bytes that are read from all `node.times` together.
const TIMES_BYTES_MAX: u64 = 128 << 20;

#[derive(Debug, Default)]
pub(crate) struct Logs {
    pub(crate) nodes: Vec<Log>,
    /// The standard error of external clients. It has no capture times.
    pub(crate) clients: Vec<Log>,
}

#[derive(Debug)]
pub(crate) struct Log {
    /// The node's or the client's name, shortened and escaped.
    pub(crate) name: String,
    /// Relative to the run directory.
    pub(crate) path: PathBuf,
    pub(crate) size: u64,
    directory: PathBuf,
    /// Whether the log must not be quoted, because it may contain a secret that this process cannot redact.
    pub(super) is_withheld: bool,
    times_bytes_max: u64,
    times: OnceLock<io::Result<Times>>,
}

impl Logs {
    /// Finds the logs of nodes and clients in the run `directory`, and adds to `notes` if some are unreadable or exceed the
    /// limits. Names come from the directory listing, so no name in a run file is used as a path.
    pub(crate) fn find(directory: &Path, notes: &mut Vec<String>) -> Self {
        let mut nodes = find(directory, "nodes", NODES_MAX, notes, |name| Some(name.join("node.log")));
        let times_bytes_max = TIMES_BYTES_MAX / nodes.len().max(1) as u64;
        nodes.iter_mut().for_each(|log| log.times_bytes_max = times_bytes_max);
        let is_log = |name: &Path| name.extension().is_some_and(|extension| extension == "log");
        let clients =
            find(directory, "clients", CLIENTS_MAX, notes, |name| is_log(name).then(|| name.into()));
        Self { nodes, clients }
    }

    pub(crate) fn of_node(&self, node: &str) -> Option<&Log> {
        let name = folder_name(node).ok()?;
        self.nodes.iter().find(|log| log.name == name)
    }
}

/// Finds at most `logs_max` logs in the subdirectory `parent`, and adds a note if some are omitted or unreadable. `log_of` maps
/// the name of an entry to its log's path, relative to `parent`.
fn find(
    directory: &Path,
    parent: &str,
    logs_max: usize,
    notes: &mut Vec<String>,
    log_of: impl Fn(&Path) -> Option<PathBuf>,
) -> Vec<Log> {
    let is_absent =
        |e: &io::Error| matches!(e.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory);
    let names = run_file::list(directory, parent).unwrap_or_else(|e| {
        notes.extend((!is_absent(&e)).then(|| format!("cannot read {parent}/: {e}")));
        Vec::new()
    });
    if names.len() > logs_max {
        notes.push(format!("only the first {logs_max} logs in {parent}/ are shown"));
    }
    let mut logs = Vec::new();
    for name in names.iter().take(logs_max) {
        let Some(path) = log_of(name.as_ref()).map(|log| Path::new(parent).join(log)) else { continue };
        match run_file::open(directory, &path).and_then(|file| file.metadata()) {
            Ok(metadata) => {
                let name = visible(&clipped(&name.to_string_lossy())).into_owned();
                logs.push(Log::new(name, directory, path, metadata.len()));
            }
            Err(e) if is_absent(&e) => {}
            Err(e) => notes.push(format!("cannot read {}: {e}", visible(&path.to_string_lossy()))),
        }
    }
    logs
}

impl Log {
    fn new(name: String, directory: &Path, path: PathBuf, size: u64) -> Self {
        let directory = directory.to_owned();
        Self { name, path, size, directory, is_withheld: false, times_bytes_max: 0, times: OnceLock::new() }
    }

    /// The capture times, read on first use. A run may have none.
    pub(crate) fn times(&self) -> Result<&Times, &io::Error> {
        let read = || {
            let file = run_file::open(&self.directory, self.path.with_extension("times"))?;
            Times::read(file.take(self.times_bytes_max), self.size)
        };
        self.times.get_or_init(read).as_ref()
    }

    /// Reads the lines that begin in a range of bytes, which the caller must keep small. Fails if the log is withheld because it
    /// may hold a secret.
    pub(crate) fn lines(&self, range: Range<u64>) -> io::Result<Vec<Line>> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        if self.is_withheld {
            return Err(io::Error::other("it may hold a secret, which only the run itself could redact"));
        }

        // The preceding byte shows whether the range starts at a line's beginning.
        let from = range.start.saturating_sub(1);
        let to = range.end.saturating_add(LINE_BYTES_MAX as u64).min(self.size);
        let mut file = run_file::open(&self.directory, &self.path)?;
        file.seek(SeekFrom::Start(from))?;
        let mut bytes = Vec::new();
        file.take(to.saturating_sub(from)).read_to_end(&mut bytes)?;
        let (mut lines, mut start) = (Vec::new(), from);
        for bytes in bytes.split_inclusive(|byte| *byte == b'\n') {
            if range.contains(&start) {
                lines.push(Line::new(start, bytes));
            }
            start += bytes.len() as u64;
        }
        Ok(lines)
    }

    /// The last `LAST_LINES` non-blank lines that the node logged before it exited at `exit_ns`, redacted and escaped. Frames
    /// of a stack trace are skipped. Other output may hide the cause too, so if none of the lines is a fatal message, the latest one from shortly before the exit is put in
    /// front. Empty if the log cannot be read.
    pub(crate) fn last_lines(&self, exit_ns: u64) -> Vec<String> {
        let times = self.times().ok().filter(|times| times.time_of(0).is_some());
        let end = times.map_or(self.size, |times| times.length_at(exit_ns.saturating_add(CAPTURE_LAG_NS)));
        let recent = times.map_or(0, |times| times.length_at(exit_ns.saturating_sub(LAST_MOMENTS_NS)));

        let mut lines = self.lines(end.saturating_sub(TAIL_BYTES)..end).unwrap_or_default();
        lines.retain(|line| !line.is_blank() && !line.is_frame());
        let (earlier, last) = lines.split_at(lines.len().saturating_sub(LAST_LINES));
        let fatal = earlier.iter().rfind(|line| line.bytes.start >= recent && line.is_fatal());
        let fatal =
            fatal.filter(|_| !last.iter().any(Line::is_fatal)).map(|line| [line.text(), "…".to_owned()]);
        fatal.into_iter().flatten().chain(last.iter().map(Line::text)).collect()
    }
}

/// The last few non-blank lines in the first `length` bytes of the node's log at `path`, redacted and escaped. If none is a fatal
/// message, an earlier one may be put in front. Empty if the log cannot be read.
#[must_use]
pub fn last_log_lines(path: &Path, length: u64) -> Vec<String> {
    let Some((directory, name)) = path.parent().zip(path.file_name()) else { return Vec::new() };
    Log::new(String::new(), directory, name.into(), length).last_lines(u64::MAX)
}

/// How many of its last log lines are quoted for a node that exited.
const LAST_LINES: usize = 4;
/// The bytes before a crash that are searched for its fatal line. A Go process prints the stack of every goroutine.
pub(crate) const TAIL_BYTES: u64 = 1 << 20;
/// How long after a line is written it may be captured.
const CAPTURE_LAG_NS: u64 = 1_000_000_000;
/// How long before its exit a node may have logged the cause.
const LAST_MOMENTS_NS: u64 = 2_000_000_000;

/// The most bytes that are kept of a line.
const LINE_BYTES_MAX: usize = 4 << 10;
/// The most characters that are shown of a line.
const LINE_CHARS_MAX: usize = 400;

/// What runtimes and loggers print when a process dies.
const FATAL: [&str; 12] = [
    "panic:",
    "panicked at",
    "\"panic\"",
    "PANIC",
    "fatal error",
    "\"fatal\"",
    "FATAL",
    "Exception in thread",
    "Traceback (most recent",
    "Assertion",
    "ASSERTION",
    "SIGSEGV",
];
/// The words, in lower case, that make a log line preferred when an excerpt must be shortened.
const NOTABLE: [&str; 9] =
    ["leader", "elect", "master", "primary", "recover", "truncat", "corrupt", "panic", "fatal"];

#[derive(Debug)]
pub(crate) struct Line {
    /// Its byte range in the log, as far as it was read.
    pub(crate) bytes: Range<u64>,
    /// The text as the log has it.
    logged: String,
    /// The text without terminal escape sequences and control codes. It is not redacted.
    raw: String,
    is_cut: bool,
}

impl Line {
    fn new(start: u64, bytes: &[u8]) -> Self {
        let kept = &bytes[..bytes.len().min(LINE_BYTES_MAX)];
        let logged = encoding_rs::UTF_8.decode_with_bom_removal(kept).0.trim_end().to_owned();
        let raw = strip_str(&logged).to_string();
        Self { bytes: start..start + bytes.len() as u64, logged, raw, is_cut: kept.len() == LINE_BYTES_MAX }
    }

    /// The line, redacted, shortened and escaped.
    pub(crate) fn text(&self) -> String {
        let logged = if self.is_cut { format!("{}…", self.logged) } else { self.logged.clone() };
        // Redact twice: a secret may contain a control code, and a colour may begin inside a secret.
        let raw = masked_output(&strip_str(&masked_output(&logged)).to_string());
        let text = match raw.split_once("://") {
            // The `@` that marks a password may be in the part that was cut off.
            Some((before, _)) if self.is_cut => format!("{}://…", redacted(before)),
            _ => redacted(&raw),
        };
        displayed(&text.replace('\t', "    "), LINE_CHARS_MAX)
    }

    pub(crate) fn is_blank(&self) -> bool {
        self.raw.is_empty()
    }

    /// Whether it is a frame of a stack trace that follows its error, as those of Java, .NET, Node.js and Ruby do.
    pub(crate) fn is_frame(&self) -> bool {
        let text = self.raw.trim_start();
        text.len() < self.raw.len() && ["at ", "... ", "from "].iter().any(|start| text.starts_with(start))
    }

    pub(crate) fn is_fatal(&self) -> bool {
        FATAL.iter().any(|words| self.raw.contains(words))
    }

    pub(crate) fn is_notable(&self) -> bool {
        let text = self.raw.to_ascii_lowercase();
        NOTABLE.iter().any(|word| text.contains(word))
    }

    /// The line's unredacted text without times of day, so that repetitions of a message are equal. Other numbers are kept.
    pub(crate) fn message(&self) -> String {
        let is_of_time = |c: char| c.is_ascii_digit() || matches!(c, ':' | '.' | ',');
        let mut message = String::with_capacity(self.raw.len());
        for piece in self.raw.split_inclusive(|c| !is_of_time(c)) {
            let rest = piece.trim_start_matches(is_of_time);
            let is_time = matches!(piece.as_bytes(), [_, _, b':', _, _, b':', b'0'..=b'9', ..])
                && piece.len() - rest.len() >= "00:00:00".len();
            message.push_str(if is_time { rest } else { piece });
        }
        message
    }
}

/// `node.times`: lines `NS BYTES`, each giving the log's length at a time on the run's clock.
#[derive(Debug, Default)]
pub(crate) struct Times {
    /// Times and lengths. Neither decreases, and no length exceeds the log's.
    entries: Vec<(u64, u64)>,
    /// The number of malformed or inconsistent entries. The log lines that they covered get a later time.
    pub(crate) skipped: u64,
}

impl Times {
    fn read(mut file: impl Read, log_size: u64) -> io::Result<Self> {
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let mut times = Self::default();
        for line in bytes.split(|byte| matches!(byte, b'\n' | b'\r')).map(<[u8]>::trim_ascii) {
            let (last_ns, last_length) = times.entries.last().copied().unwrap_or_default();
            let follows =
                |&(ns, length): &(u64, u64)| ns >= last_ns && (last_length..=log_size).contains(&length);
            match parse_time(line).filter(follows) {
                Some(entry) if entry.1 > last_length => times.entries.push(entry),
                Some(_) => {}
                None => times.skipped += u64::from(!line.is_empty()),
            }
        }
        Ok(times)
    }

    pub(crate) fn length_at(&self, ns: u64) -> u64 {
        let after = self.entries.partition_point(|entry| entry.0 <= ns);
        after.checked_sub(1).map_or(0, |last| self.entries[last].1)
    }

    /// When the byte at this offset was captured, in ns since the run began. `None` if the entries end before it.
    pub(crate) fn time_of(&self, offset: u64) -> Option<u64> {
        self.entries.get(self.entries.partition_point(|entry| entry.1 <= offset)).map(|entry| entry.0)
    }
}

/// When the byte at this offset of the node's log at `log` was captured, in ns since the run began. `None` if `node.times` is
/// unreadable or does not cover that byte yet. It can be called while the run is still writing both files.
#[must_use]
pub fn capture_time(log: &Path, offset: u64) -> Option<u64> {
    let file = std::fs::File::open(log.with_extension("times")).ok()?;
    Times::read(file.take(TIMES_BYTES_MAX), u64::MAX).ok()?.time_of(offset)
}

fn parse_time(line: &[u8]) -> Option<(u64, u64)> {
    let mut words = std::str::from_utf8(line).ok()?.split_ascii_whitespace();
    let (ns, length) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    (words.next().is_none() && check_time(ns).is_ok()).then_some((ns, length))
}
