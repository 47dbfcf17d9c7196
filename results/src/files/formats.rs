//! Reads and writes histories in other tools' formats.
//!
//! Every format is read into the same [`ReadHistory`] that growler records itself
//! (`docs/reference/interface.md#histories`). [`read`] detects the format from the first bytes, unless it is given.
//! Readers stream: besides the events, they hold one form or one line. Malformed input is rejected with the file, the
//! line and the reason, and never panics. Only a truncated last line is tolerated, with a warning.
//!
//! [`edn`] parses EDN, and [`values`] converts its values. [`jepsen_edn`], [`porcupine`] and [`json_array`] read the
//! formats, [`independent`] extracts keys from Jepsen's values, and [`collect`] assembles the history. [`mod@export`] and
//! [`perfetto`] write.
//!
//! The EDN parser on crates.io is not used: it needs the whole file in one string, which may not fit in memory beside the
//! events, and counts lines only from where it was called.

pub mod bounded;
pub mod broadcast;
mod collect;
mod edn;
mod export;
mod independent;
mod jepsen_edn;
mod json_array;
mod kafka;
mod perfetto;
mod porcupine;
mod values;

use std::io::{BufRead, Cursor, Read};
use std::path::Path;

use serde::Serialize;

pub use export::{ExportError, ExportOptions, Exported, export, export_annotated};
pub use perfetto::Annotations;

use crate::history::limits::{Allowance, Limits};
use crate::history::{ReadError, ReadHistory, Source, read_lines};
use crate::text::encoding::decoded;
use edn::ParseError;
use jepsen_edn::Dialect;
use porcupine::LineFormat;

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
    /// Jepsen's log output, as in Porcupine's etcd tests.
    PorcupineEtcd,
    /// Porcupine's key-value files.
    PorcupineKv,
    /// A trace for Perfetto. It is only written.
    Perfetto,
}

/// A format as `growler list formats` shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Info {
    /// Its name for `--format`.
    pub name: &'static str,
    /// What it is, in one sentence.
    pub about: &'static str,
    /// Whether growler reads it.
    pub reads: bool,
    /// Whether growler writes it.
    pub writes: bool,
}

impl Format {
    /// The formats that growler reads. The length is part of the public API, so new formats go in [`Self::all`].
    pub const ALL: [Self; 7] = [
        Self::Jsonl,
        Self::JsonlZst,
        Self::JsonArray,
        Self::JepsenEdn,
        Self::JepsenTxt,
        Self::PorcupineEtcd,
        Self::PorcupineKv,
    ];

    /// All formats, including those that are only written.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().chain([Self::Perfetto])
    }

    /// Its name and description, and whether growler reads and writes it.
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

    /// The default data model, for a history without operations to infer one from. For Jepsen's formats it is Knossos'
    /// default, `cas-register`. `None` for the JSON formats.
    #[must_use]
    pub fn model(self) -> Option<&'static str> {
        match self {
            Self::Jsonl | Self::JsonlZst | Self::JsonArray | Self::Perfetto => None,
            Self::JepsenEdn | Self::JepsenTxt | Self::PorcupineEtcd => Some("cas-register"),
            Self::PorcupineKv => Some("kv"),
        }
    }
}

/// Reads the history at `path`, which may be a run directory, and returns it with its format.
///
/// Without `format`, the first bytes decide, or the name of an empty file. Compression is always detected.
///
/// # Errors
/// [`ReadError`] when the file is missing or malformed.
pub fn read(path: &Path, format: Option<Format>) -> Result<(Format, ReadHistory), ReadError> {
    read_path(path, format, &mut Limits::NONE.whole())
}

/// Reads the history at `path` like [`read`]. Returns `None` if it does not fit in the memory of `limits`.
///
/// # Errors
/// Those of [`read`].
pub fn read_whole(path: &Path, limits: Limits) -> Result<Option<ReadHistory>, ReadError> {
    let mut allowance = limits.whole();
    let read = read_path(path, None, &mut allowance);
    if allowance.is_spent() { Ok(None) } else { Ok(Some(read?.1)) }
}

fn read_path(
    path: &Path,
    format: Option<Format>,
    allowance: &mut Allowance,
) -> Result<(Format, ReadHistory), ReadError> {
    let mut input = Input::open(path, format)?;
    let Source { text, file, .. } = &mut input.source;
    let history =
        read_within(text, file, input.parser, allowance).map_err(|error| input.with_advice(error))?;
    let is_packed = input.source.compressed && input.format == Format::Jsonl;
    Ok((if is_packed { Format::JsonlZst } else { input.format }, history))
}

/// How much of a history decides its format.
const HEAD_BYTES: u64 = 64 << 10;

/// An open history, and its format.
struct Input {
    source: Source,
    format: Format,
    /// The format to parse it as. A guess of Porcupine's key-value dialect is parsed as general EDN, in case it is wrong.
    parser: Format,
    /// Whether it is taken for JSON Lines only because no format was recognized.
    is_strange: bool,
}

impl Input {
    fn open(path: &Path, given: Option<Format>) -> Result<Self, ReadError> {
        let mut source = Source::open(path)?;
        let mut head = Vec::new();
        let (guessed, is_strange) = match (&mut source.text).take(HEAD_BYTES).read_to_end(&mut head) {
            // Too truncated to decompress anything. The reader reports that.
            Err(_) if head.is_empty() => (Format::Jsonl, false),
            _ => (guess(&head, &source.file), !head.trim_ascii_start().starts_with(b"{")),
        };
        source.text = Box::new(Cursor::new(head).chain(source.text));
        Ok(Self {
            source,
            format: given.unwrap_or(guessed),
            parser: given.unwrap_or(if guessed == Format::PorcupineKv { Format::JepsenEdn } else { guessed }),
            is_strange: is_strange && given.is_none() && guessed == Format::Jsonl,
        })
    }

    fn with_advice(&self, mut error: ReadError) -> ReadError {
        if self.is_strange {
            error.reason += "; see `growler list formats` for the supported formats";
        }
        error
    }
}

/// Reads a history from uncompressed bytes. `file` names them in errors.
///
/// # Errors
/// [`ReadError`] when they are malformed.
pub fn read_from(input: impl BufRead, file: &Path, format: Format) -> Result<ReadHistory, ReadError> {
    read_within(decoded(input), file, format, &mut Limits::NONE.whole())
}

/// Reads a history from UTF-8 text, and keeps only the events that fit in the memory budget `allowance`. JSON Lines
/// fail if some do not. `file` names the input in errors.
fn read_within(
    input: impl BufRead,
    file: &Path,
    format: Format,
    allowance: &mut Allowance,
) -> Result<ReadHistory, ReadError> {
    let size = || file.metadata().map_or(0, |file| file.len());
    match format {
        Format::Jsonl | Format::JsonlZst => {
            read_lines(file, input, allowance).map(collect::number_json_names)
        }
        Format::JsonArray => json_array::read(input, file, allowance).map(collect::number_json_names),
        Format::JepsenEdn => named(file, jepsen_edn::read(input, size(), Dialect::Jepsen, allowance)),
        Format::PorcupineKv => named(file, jepsen_edn::read(input, size(), Dialect::KeyValue, allowance)),
        Format::JepsenTxt => named(file, porcupine::read(input, LineFormat::Plain, allowance)),
        Format::PorcupineEtcd => named(file, porcupine::read(input, LineFormat::Log, allowance)),
        Format::Perfetto => Err(ReadError {
            file: file.to_owned(),
            line: None,
            reason: "growler writes perfetto, but does not read it".to_owned(),
        }),
    }
}

/// Adds the file to a parse error.
fn named(file: &Path, read: Result<ReadHistory, ParseError>) -> Result<ReadHistory, ReadError> {
    read.map_err(|error| ReadError {
        file: file.to_owned(),
        line: Some(error.at.line),
        reason: error.to_string(),
    })
}

/// Guesses the format from a file's first bytes, or else from its name. The default is JSON Lines, whose reader reports the
/// first invalid line.
fn guess(head: &[u8], file: &Path) -> Format {
    let by_name = match file.extension().and_then(|extension| extension.to_str()) {
        Some("edn") => Format::JepsenEdn,
        Some("log") => Format::PorcupineEtcd,
        _ => Format::Jsonl,
    };
    let mut ink = head.iter().copied().filter(|byte| !byte.is_ascii_whitespace() && *byte != b',');
    match (ink.next(), ink.next(), ink.next()) {
        (None, ..) => by_name,
        (Some(b'{'), Some(b'"' | b'}'), _) => Format::Jsonl,
        (Some(b'['), Some(b'{'), Some(b'"')) => Format::JsonArray,
        (Some(b'{' | b'[' | b'(' | b'#' | b';'), ..) if by_name != Format::PorcupineEtcd => edn_dialect(head),
        _ if porcupine::LOGGERS.iter().any(|logger| contains(head, logger)) => Format::PorcupineEtcd,
        _ if is_jepsen_txt(head) => Format::JepsenTxt,
        (Some(b'{' | b'[' | b'(' | b'#' | b';'), ..) => edn_dialect(head),
        _ => by_name,
    }
}

/// Whether `head`, the start of a file, looks like Jepsen's `history.txt`: its second word is an event type such as `:invoke`.
fn is_jepsen_txt(head: &[u8]) -> bool {
    porcupine::TYPES.contains(&porcupine::second_word(head))
}

/// The format of an EDN file that starts with `head`: Porcupine's key-value format if it has `:key` and one of the functions
/// `get`, `put` and `append`, and otherwise Jepsen's.
fn edn_dialect(head: &[u8]) -> Format {
    let has_function = [":f :get", ":f :put", ":f :append"].iter().any(|f| contains(head, f));
    if has_function && contains(head, ":key ") { Format::PorcupineKv } else { Format::JepsenEdn }
}

fn contains(head: &[u8], text: &str) -> bool {
    head.windows(text.len()).any(|window| window == text.as_bytes())
}
