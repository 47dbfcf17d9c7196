//! Histories in other tools' formats: readers, and a writer so that other tools can judge ours.
//!
//! A history from another tool becomes the same [`ReadHistory`] that growler records itself
//! (`docs/contract.md#histories`); from there on nobody knows where it came from. [`read`] guesses the format
//! from the first bytes, or is told. Readers stream: beyond the events they hold one form or one line. What
//! is malformed is refused with the file, the line and the reason, and never with a panic; only a last line
//! that was not written to its end is forgiven, with a warning.
//!
//! [`edn`] is the notation, [`values`] what its values become, [`jepsen_edn`], [`porcupine`] and [`json_array`] the
//! formats, [`independent`] the keys inside Jepsen's values, [`collect`] the shape of a history; [`mod@export`] and [`perfetto`] write. The
//! notation has a reader of its own: the one on crates.io wants the whole file as one text and counts lines
//! from wherever it was called, and a history can be larger than memory allows to hold twice.

mod collect;
mod edn;
mod export;
mod independent;
mod jepsen_edn;
mod json_array;
mod perfetto;
mod porcupine;
mod process_names;
mod values;

use std::io::BufRead;
use std::path::Path;

use serde::Serialize;

pub use export::{ExportError, ExportOptions, Exported, export, export_annotated};
pub use perfetto::Annotations;

use crate::history::{MARK, ReadError, ReadHistory, Source, read_lines, skip_mark};
use edn::Flaw;
use jepsen_edn::Dialect;
use porcupine::Beside;

/// A format of histories.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// growler's own.
    Jsonl,
    /// The same, compressed.
    JsonlZst,
    /// The same events in one JSON array.
    JsonArray,
    /// Jepsen's, Knossos' and Elle's.
    JepsenEdn,
    /// Jepsen's `history.txt`.
    JepsenTxt,
    /// Jepsen's log, as of its test of etcd, which Porcupine's tests have.
    PorcupineEtcd,
    /// Porcupine's key-value files.
    PorcupineKv,
    /// A trace for Perfetto. It is only written.
    Perfetto,
}

/// A format as `growler list formats` shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Info {
    /// Its name, as `--format` takes it.
    pub name: &'static str,
    /// What it is, in one sentence.
    pub about: &'static str,
    /// Whether growler reads it.
    pub reads: bool,
    /// Whether growler writes it.
    pub writes: bool,
}

impl Format {
    /// Those that growler reads. The length is part of the public API, so new formats go in [`Self::all`].
    pub const ALL: [Self; 7] = [
        Self::Jsonl,
        Self::JsonlZst,
        Self::JsonArray,
        Self::JepsenEdn,
        Self::JepsenTxt,
        Self::PorcupineEtcd,
        Self::PorcupineKv,
    ];

    /// All of them, including those that are only written.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().chain([Self::Perfetto])
    }

    /// What it is.
    #[must_use]
    pub const fn info(self) -> Info {
        match self {
            Self::Jsonl => Info {
                name: "jsonl",
                about: "growler's JSON Lines: one event per line, in real-time order",
                reads: true,
                writes: true,
            },
            Self::JsonlZst => Info {
                name: "jsonl.zst",
                about: "growler's JSON Lines, compressed with zstd; detected by content, not by file name",
                reads: true,
                writes: true,
            },
            Self::JsonArray => {
                Info { name: "json", about: "growler's events in one JSON array", reads: true, writes: false }
            }
            Self::JepsenEdn => Info {
                name: "jepsen-edn",
                about: "EDN histories of Jepsen, Knossos and Elle: maps with :process, :type, :f and :value, \
                     one per line or in one vector or list",
                reads: true,
                writes: true,
            },
            Self::JepsenTxt => Info {
                name: "jepsen-txt",
                about: "Jepsen's history.txt: process, type, function and value on each line, separated by tabs",
                reads: true,
                writes: false,
            },
            Self::PorcupineEtcd => Info {
                name: "porcupine-etcd",
                about: "Jepsen logs, as in Porcupine's etcd tests: lines such as `INFO jepsen.util - 0 \
                     :invoke :write 3`; other lines are skipped",
                reads: true,
                writes: false,
            },
            Self::PorcupineKv => Info {
                name: "porcupine-kv",
                about: "Porcupine's key-value histories: EDN maps with :f :get, :put or :append, a :key and \
                     string values",
                reads: true,
                writes: false,
            },
            Self::Perfetto => Info {
                name: "perfetto",
                about: "A trace for ui.perfetto.dev, in Chrome's JSON trace format: operations by node and client, \
                     with a run's findings, faults and leaders",
                reads: false,
                writes: true,
            },
        }
    }

    /// The format of this name.
    #[must_use]
    pub fn find(name: &str) -> Option<Self> {
        Self::all().find(|format| format.info().name == name)
    }

    /// The model that a history in this format has where it holds no operation to tell it. For Jepsen's it is
    /// the one that Knossos takes then.
    #[must_use]
    pub fn model(self) -> Option<&'static str> {
        match self {
            Self::Jsonl | Self::JsonlZst | Self::JsonArray | Self::Perfetto => None,
            Self::JepsenEdn | Self::JepsenTxt | Self::PorcupineEtcd => Some("cas-register"),
            Self::PorcupineKv => Some("kv"),
        }
    }
}

/// Reads the history at `path`, which may be a run's folder, and says in which format it was.
///
/// `format` is what it is said to be; without it the first bytes tell, and for an empty file its name.
/// Compressed files are recognised whatever else is said.
///
/// # Errors
/// [`ReadError`] when there is no such file, or something in it is no event.
pub fn read(path: &Path, format: Option<Format>) -> Result<(Format, ReadHistory), ReadError> {
    let Source { file, compressed, text: mut input } = Source::open(path)?;
    let (guessed, strange) = match input.fill_buf() {
        Ok(head) => (guess(head, &file), !head.trim_ascii_start().starts_with(b"{")),
        // Cut so short that nothing comes out: the reader says it.
        Err(_) => (Format::Jsonl, false),
    };
    let history = match format {
        Some(format) => read_from(input, &file, format),
        // What is only guessed is not held to it.
        None if guessed == Format::PorcupineKv => read_from(input, &file, Format::JepsenEdn),
        None => read_from(input, &file, guessed).map_err(|mut error| {
            if guessed == Format::Jsonl && strange {
                error.reason += "; see `growler list formats` for the supported formats";
            }
            error
        }),
    }?;
    let format = format.unwrap_or(guessed);
    Ok((if compressed && format == Format::Jsonl { Format::JsonlZst } else { format }, history))
}

/// Reads a history from bytes that are not compressed. `file` is what errors call them.
///
/// # Errors
/// [`ReadError`] when something in them is no event.
pub fn read_from(mut input: impl BufRead, file: &Path, format: Format) -> Result<ReadHistory, ReadError> {
    skip_mark(&mut input);
    let size = || file.metadata().map_or(0, |file| file.len());
    match format {
        Format::Jsonl | Format::JsonlZst => read_lines(file, input).map(process_names::number),
        Format::JsonArray => json_array::read(input, file).map(process_names::number),
        Format::JepsenEdn => named(file, jepsen_edn::read(input, size(), Dialect::Jepsen)),
        Format::PorcupineKv => named(file, jepsen_edn::read(input, size(), Dialect::KeyValue)),
        Format::JepsenTxt => named(file, porcupine::read(input, Beside::Nothing)),
        Format::PorcupineEtcd => named(file, porcupine::read(input, Beside::ALog)),
        Format::Perfetto => Err(ReadError {
            file: file.to_owned(),
            line: None,
            reason: "growler writes perfetto, but does not read it".to_owned(),
        }),
    }
}

/// Says in which file a flaw is.
fn named(file: &Path, read: Result<ReadHistory, Flaw>) -> Result<ReadHistory, ReadError> {
    read.map_err(|flaw| ReadError {
        file: file.to_owned(),
        line: Some(flaw.at.line),
        reason: flaw.to_string(),
    })
}

/// The format that a file's first bytes look like. What looks like nothing is left to the reader of our own
/// format, which says in which line it is no JSON.
fn guess(head: &[u8], file: &Path) -> Format {
    let by_name = match file.extension().and_then(|extension| extension.to_str()) {
        Some("edn") => Format::JepsenEdn,
        Some("log") => Format::PorcupineEtcd,
        _ => Format::Jsonl,
    };
    let text = head.strip_prefix(&MARK).unwrap_or(head);
    let mut ink = text.iter().copied().filter(|byte| !byte.is_ascii_whitespace() && *byte != b',');
    match (ink.next(), ink.next(), ink.next()) {
        (None, ..) => by_name,
        (Some(b'{'), Some(b'"' | b'}'), _) => Format::Jsonl,
        (Some(b'['), Some(b'{'), Some(b'"')) => Format::JsonArray,
        (Some(b'{' | b'[' | b'(' | b'#' | b';'), ..) if by_name != Format::PorcupineEtcd => edn_dialect(text),
        _ if porcupine::LOGGERS.iter().any(|logger| contains(text, logger)) => Format::PorcupineEtcd,
        _ if is_jepsen_txt(text) => Format::JepsenTxt,
        (Some(b'{' | b'[' | b'(' | b'#' | b';'), ..) => edn_dialect(text),
        _ => by_name,
    }
}

/// On each line of Jepsen's `history.txt` stands the type behind the process.
fn is_jepsen_txt(head: &[u8]) -> bool {
    porcupine::TYPES.contains(&porcupine::second_word(head))
}

/// Porcupine's key-value histories are EDN with a key and functions of their own.
fn edn_dialect(head: &[u8]) -> Format {
    let has_function = [":f :get", ":f :put", ":f :append"].iter().any(|f| contains(head, f));
    if has_function && contains(head, ":key ") { Format::PorcupineKv } else { Format::JepsenEdn }
}

fn contains(head: &[u8], text: &str) -> bool {
    head.windows(text.len()).any(|window| window == text.as_bytes())
}
