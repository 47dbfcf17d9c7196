//! Opens a history, given as a file or a directory, plain or compressed.
//!
//! Histories are untrusted input, so every reader must enforce these limits:
//!
//! - An event has at most [`EVENT_BYTES_MAX`] bytes.
//! - A compressed file expands by a bounded factor ([`Decompressor`]).
//! - Times are bounded ([`crate::history::timestamp`]).
//! - The memory of parsed values is bounded ([`growler_checker::history::Room`]).
//!
//! Each error says what to do if the history is genuine.

use std::fs::{File, Metadata};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use super::{ReadError, find_in};
use crate::text::encoding::decoded;

/// The size limit of an event's text, which allows a read of a million elements.
pub(crate) const EVENT_BYTES_MAX: usize = 8 << 20;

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

/// Decompresses a history, with a limit on its expansion.
///
/// A real history compresses by a factor of 10 to 20. A decompression bomb expands by thousands.
struct Decompressor<R: BufRead> {
    decoder: zstd::stream::read::Decoder<'static, CountingReader<R>>,
    text: u64,
}

/// The size to which any compressed file may expand, however small it is.
const TEXT_BYTES: u64 = 8 << 20;
/// The bytes of text that each compressed byte may give, in addition to `TEXT_BYTES`.
const TEXT_PER_BYTE: u64 = 32;

impl<R: BufRead> Decompressor<R> {
    fn new(input: R) -> io::Result<Self> {
        let decoder = zstd::stream::read::Decoder::with_buffer(CountingReader { input, taken: 0 })?;
        Ok(Self { decoder, text: 0 })
    }
}

impl<R: BufRead> Read for Decompressor<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.decoder.read(buffer).map_err(|e| match e.kind() {
            io::ErrorKind::UnexpectedEof => e,
            kind => io::Error::new(kind, format!("{e}; test the file with `zstd -t`")),
        })?;
        self.text += bytes as u64;
        let packed = self.decoder.get_ref().taken;
        if self.text > TEXT_BYTES + packed * TEXT_PER_BYTE {
            return Err(io::Error::other(format!(
                "{packed} compressed bytes expanded to {}, which could exhaust memory; if it is a real \
                 history, decompress it with `zstd -d` first",
                self.text
            )));
        }
        Ok(bytes)
    }
}

struct CountingReader<R> {
    input: R,
    taken: u64,
}

impl<R: BufRead> Read for CountingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.input.read(buffer)?;
        self.taken += bytes as u64;
        Ok(bytes)
    }
}

impl<R: BufRead> BufRead for CountingReader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.input.fill_buf()
    }
    fn consume(&mut self, bytes: usize) {
        self.taken += bytes as u64;
        self.input.consume(bytes);
    }
}
