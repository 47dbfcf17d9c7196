//! Histories on disk: written while the test runs, and read back afterwards.
//!
//! A history is UTF-8 JSON Lines, one event per line, in real-time order (`docs/reference/interface.md#histories`). The
//! [`Recorder`] appends, and [`read_history`] reads plain or compressed files. Even if the harness crashes, the file is
//! a prefix of the full history, and all its complete lines are valid.
//!
//! Each fault has two nemesis events, for its injection and its heal. A request for several objects is one operation per
//! object, each with its own `process` and the same `client`.

pub mod expected_rejections;
mod held_events;
pub mod limits;
pub mod long;
mod order;
mod read_error;
mod reader;
pub(crate) mod requests;
mod source;
mod tape;
mod temporary_file;
pub(crate) mod timestamp;
pub mod writer;
pub(crate) mod zstd_stream;

use std::path::{Path, PathBuf};

pub(crate) use order::Times;
pub use order::{Contradiction, Order};
pub use read_error::ReadError;
pub use reader::{ReadHistory, read_history};
pub(crate) use reader::{fill_indexes_and_times, read_blocks, read_lines, reason};
pub(crate) use source::{EVENT_BYTES_MAX, Source, TOO_LONG, VALUE_DEPTH_MAX};
pub use writer::{RecordError, Recorder, Written};

/// The names of a history in a run directory, in the order of preference.
const OWN: [&str; 2] = ["history.jsonl", "history.jsonl.zst"];

/// The names of a history in a directory of Jepsen's store.
const JEPSEN: [&str; 2] = ["history.edn", "history.txt"];

/// The path of growler's history in a directory: `history.jsonl`, or else `history.jsonl.zst`. `None` if neither exists.
pub(crate) fn find_own(folder: &Path) -> Option<PathBuf> {
    find(folder, &OWN)
}

/// The path of the history in a directory: growler's own, or else Jepsen's `history.edn` or `history.txt`.
fn find_in(folder: &Path) -> Option<PathBuf> {
    find_own(folder).or_else(|| find(folder, &JEPSEN))
}

fn find(folder: &Path, names: &[&str]) -> Option<PathBuf> {
    names.iter().map(|name| folder.join(name)).find(|path| path.is_file())
}
