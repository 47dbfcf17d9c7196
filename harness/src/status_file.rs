//! The status file: what a child process of growler reports to the growler that started it, as JSON Lines.
//!
//! Standard error is for people, and the results are printed only at the end. Each record is appended at once, so it survives
//! `kill -9` of both processes.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

/// The hidden option that names the file. It is passed as `--status-file=PATH`.
pub(crate) const OPTION: &str = "--status-file=";

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Record {
    /// The run has created this directory, relative to `--out`. No operation precedes it.
    Run(PathBuf),
    /// A warning or an error that did not end the process.
    Warning(String),
}

static FILE: OnceLock<File> = OnceLock::new();

/// From now on, [`append`] writes to this file.
pub(crate) fn open(path: &Path) -> io::Result<()> {
    let file = File::options().create(true).append(true).open(path)?;
    FILE.get_or_init(|| file);
    Ok(())
}

/// Reports to the parent, if there is one.
pub(crate) fn append(record: &Record) -> io::Result<()> {
    FILE.get().map_or(Ok(()), |file| write(file, record))
}

fn write(mut file: &File, record: &Record) -> io::Result<()> {
    // One write, so that threads do not interleave. The leading newline ends a line that a full disk cut short.
    file.write_all(format!("\n{}", serde_json::to_string(record)?).as_bytes())
}

/// The complete records of a file. A child that never started has none.
pub(crate) fn read(path: &Path) -> impl Iterator<Item = Record> + use<> {
    let lines = File::open(path).into_iter().flat_map(|file| BufReader::new(file).split(b'\n'));
    lines.map_while(Result::ok).filter_map(|line| serde_json::from_slice(&line).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_truncated_record_does_not_hide_the_next() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        let records = [Record::Warning("two\nlines".into()), Record::Run("test/start".into())];
        write(file.as_file(), &records[0]).unwrap();
        file.write_all(b"\n{\"warning\":\"cut sh").unwrap();
        write(file.as_file(), &records[1]).unwrap();
        assert_eq!(Vec::from_iter(read(file.path())), records);
    }
}
