//! The logs in a run directory: `nodes/NODE/node.log` with its capture times, and `clients/*.log`.
//!
//! A log may have gigabytes, so it is only read in byte ranges.

mod line;
mod times;

use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::files::run_file;
use crate::narrative::clipped;
use crate::text::visible::visible;
pub(crate) use line::Line;
pub(crate) use times::Times;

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
    times_bytes_max: u64,
    times: OnceLock<io::Result<Times>>,
}

impl Logs {
    /// Finds the logs. Names come from the directory itself, so no name in a run file is used as a path.
    pub(crate) fn find(directory: &Path, notes: &mut Vec<String>) -> Self {
        let mut nodes = find(directory, "nodes", NODES_MAX, notes, |name| Some(name.join("node.log")));
        let times_bytes_max = TIMES_BYTES_MAX / nodes.len().max(1) as u64;
        nodes.iter_mut().for_each(|log| log.times_bytes_max = times_bytes_max);
        let is_log = |name: &Path| name.extension().is_some_and(|extension| extension == "log");
        let clients =
            find(directory, "clients", CLIENTS_MAX, notes, |name| is_log(name).then(|| name.into()));
        Self { nodes, clients }
    }
}

/// The logs of one subdirectory. `log_of` gives an entry's log, relative to that subdirectory.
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
            Ok(metadata) => logs.push(Log {
                name: visible(&clipped(&name.to_string_lossy())).into_owned(),
                path,
                size: metadata.len(),
                directory: directory.to_owned(),
                times_bytes_max: 0,
                times: OnceLock::new(),
            }),
            Err(e) if is_absent(&e) => {}
            Err(e) => notes.push(format!("cannot read {}: {e}", visible(&path.to_string_lossy()))),
        }
    }
    logs
}

impl Log {
    /// The capture times, read on first use. Runs of earlier releases have none.
    pub(crate) fn times(&self) -> Result<&Times, &io::Error> {
        let read = || {
            let file = run_file::open(&self.directory, self.path.with_extension("times"))?;
            Times::read(file.take(self.times_bytes_max), self.size)
        };
        self.times.get_or_init(read).as_ref()
    }

    /// The lines that begin in a range of bytes. The caller bounds the range.
    pub(crate) fn lines(&self, range: Range<u64>) -> io::Result<Vec<Line>> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        // The preceding byte shows whether the range starts at a line's beginning.
        let from = range.start.saturating_sub(1);
        let to = range.end.saturating_add(line::BYTES_MAX as u64).min(self.size);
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
}
