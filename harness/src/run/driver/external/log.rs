//! A client's standard error: a log file of limited size, and the last lines for messages.
//!
//! The client is a program of the user's that sends the workload's operations (`--client`).

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;

use growler_results::text::redaction::known::masked_output;
use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::process::ChildStderr;

/// The directory of the client logs, within the run's directory.
pub(super) const DIRECTORY: &str = "clients";
/// The size limit of one log, in bytes.
const LARGEST: usize = 256 * 1024;
/// The most bytes that are read of one line. Half as many characters are kept, so that the cut does not split a secret before
/// it is redacted.
const LONGEST_LINE: usize = 8 * 1024;
/// How many of the last lines a message quotes, and how many characters of each.
const TAIL: (usize, usize) = (5, 200);

/// The log of one client, over all its restarts.
pub(super) struct Log {
    path: PathBuf,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    file: Option<File>,
    size: usize,
    tail: VecDeque<String>,
}

impl Log {
    /// A log whose file is created with its first line.
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, state: Mutex::default() }
    }

    /// Copies `stderr` into the log, with secrets redacted and long lines cut. It reads to the end even when the log is full, so
    /// that the client never blocks.
    pub(super) async fn follow(self: Arc<Self>, stderr: ChildStderr) {
        self.state.lock().tail.clear();
        let (mut stderr, mut line, mut is_new_line) = (BufReader::new(stderr), Vec::new(), true);
        while let Ok(1..) = (&mut stderr).take(LONGEST_LINE as u64).read_until(b'\n', &mut line).await {
            if is_new_line {
                let text = masked_output(String::from_utf8_lossy(&line).trim_end());
                let text: String = text.chars().take(LONGEST_LINE / 2).collect();
                self.remember(&text);
                self.write(&text);
            }
            is_new_line = line.ends_with(b"\n");
            line.clear();
        }
    }

    fn remember(&self, line: &str) {
        let tail = &mut self.state.lock().tail;
        tail.extend((!line.is_empty()).then(|| line.trim().chars().take(TAIL.1).collect::<String>()));
        if tail.len() > TAIL.0 {
            tail.pop_front();
        }
    }

    /// Appends a line without redacting it, unless the log is full. Errors are only traced: the history's writer reports a full
    /// disk.
    pub(super) fn write(&self, line: &str) {
        let mut state = self.state.lock();
        if state.size <= LARGEST {
            state.size += line.len() + 1;
            let line =
                if state.size > LARGEST { "growler: this log is full; the rest is dropped" } else { line };
            if let Err(e) = self.append(&mut state, line) {
                tracing::info!("cannot write {}: {e}", self.path.display());
            }
        }
    }

    fn append(&self, state: &mut State, line: &str) -> io::Result<()> {
        let file = match &mut state.file {
            Some(file) => file,
            none => {
                self.path.parent().map(std::fs::create_dir_all).transpose()?;
                none.insert(File::create(&self.path)?)
            }
        };
        file.write_all(format!("{line}\n").as_bytes())
    }

    /// A clause for an error message that quotes the last lines of the latest process's standard error, or says that it was
    /// empty.
    pub(super) fn tail(&self) -> String {
        let name = self.path.file_name().unwrap_or_default().to_string_lossy();
        match Vec::from(self.state.lock().tail.clone()).join(" | ") {
            tail if tail.is_empty() => "its stderr was empty".to_owned(),
            tail => format!("its stderr ({DIRECTORY}/{name}) ended with: {tail}"),
        }
    }
}
