//! Opens a history, given as a file or a directory, plain or compressed.
//!
//! Histories are untrusted input, so every reader must enforce these limits:
//!
//! - An event has at most [`EVENT_BYTES_MAX`] bytes, and its values at most [`VALUE_DEPTH_MAX`] levels.
//! - A compressed file expands by a bounded factor ([`Decompressor`]).
//! - Times are bounded ([`crate::history::timestamp`]).
//! - The memory of parsed values is bounded ([`growler_checker::history::Room`]).
//!
//! Each error says what to do if the history is genuine.

use std::fs::{File, Metadata};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use super::zstd_stream::Decompressor;
use super::{ReadError, find_in};
use crate::text::encoding::decoded;

/// The size limit of an event's text, which allows a read of a million elements.
pub(crate) const EVENT_BYTES_MAX: usize = 8 << 20;

/// The most levels of lists and objects in a value. With its event, that is as deep as the JSON parser goes.
pub(crate) const VALUE_DEPTH_MAX: usize = 126;

/// The error for a longer event.
pub(crate) const TOO_LONG: &str =
    "an event cannot be longer than 8 MiB: a history has one event per line or per form";

const BUFFER_BYTES: usize = 64 << 10;

/// The first bytes of a zstd frame.
const ZSTD: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// The magic numbers of unsupported files, and advice for each.
const UNSUPPORTED: [(&[u8], &str); 6] = [
    (&[0x1f, 0x8b], "it is compressed with gzip: decompress it with `gunzip` first"),
    (b"\xfd7zXZ", "it is compressed with xz: decompress it with `unxz` first"),
    (b"BZh", "it is compressed with bzip2: decompress it with `bunzip2` first"),
    (b"PK\x03\x04", "it is a zip archive: extract the history first"),
    (b"JEPSEN", OF_JEPSEN),
    // A Fressian map with names.
    (&[0xc0, 0xec], OF_JEPSEN),
];

const OF_JEPSEN: &str = "it is Jepsen's binary format: use the history.edn or history.txt next to it";

pub(crate) struct Source {
    /// The file itself, even if a directory was given.
    pub(crate) file: PathBuf,
    pub(crate) compressed: bool,
    /// In UTF-8, without a byte order mark.
    pub(crate) text: Box<dyn BufRead>,
}

impl Source {
    /// Opens the history at `path`: a file, or a directory that holds one. Zstd is detected and decompressed; other compressed or
    /// binary formats are rejected with advice. Data that is appended to the file later is not read.
    pub(crate) fn open(path: &Path) -> Result<Self, ReadError> {
        let refuse = |reason: String| ReadError { file: path.to_owned(), line: None, reason };
        let file = if path.is_dir() {
            find_in(path).ok_or_else(|| {
                refuse(
                    "no history.jsonl, history.jsonl.zst, history.edn or history.txt in this directory; \
                     pass a run directory"
                        .to_owned(),
                )
            })?
        } else {
            path.to_owned()
        };
        let opened = File::open(&file).map_err(|e| refuse(format!("cannot open the history: {e}")))?;
        let mut input = BufReader::with_capacity(BUFFER_BYTES, up_to_current_end(opened));
        let head = input.fill_buf().map_err(|e| refuse(format!("cannot read the history: {e}")))?;
        if let Some((_, advice)) = UNSUPPORTED.iter().find(|(magic, _)| head.starts_with(magic)) {
            return Err(refuse((*advice).to_owned()));
        }
        let compressed = head.starts_with(&ZSTD);
        let text: Box<dyn BufRead> = if compressed {
            let unpacked = Decompressor::new(input)
                .map_err(|e| refuse(format!("cannot decompress the history: {e}")))?;
            Box::new(decoded(unpacked))
        } else {
            Box::new(decoded(input))
        };
        Ok(Self { file, compressed, text })
    }
}

/// Limits reading to the file's current length. A pipe has no length, and is read to its end.
///
/// A live run may write an invocation with a provisional process and correct it later. Without the limit, a reader could see
/// the provisional line and then the completion, and the two would not pair.
fn up_to_current_end(file: File) -> io::Take<File> {
    let regular = file.metadata().ok().filter(Metadata::is_file);
    file.take(regular.map_or(u64::MAX, |metadata| metadata.len()))
}
