//! Reads the runs of maintenance commands from `node-events.jsonl`.
//!
//! A *maintenance command* is an administrative command, such as moving a shard, that growler runs on a node during a test.

use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use serde::Deserialize;

use crate::files::run_file;
use crate::text::words::clipped;

const FILE: &str = "node-events.jsonl";
const BYTES_MAX: u64 = 64 << 20;
const RUNS_MAX: usize = 20_000;

/// One run of a maintenance command.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct MaintenanceRun {
    pub(crate) name: String,
    pub(crate) node: String,
    /// Nanoseconds since the run began.
    pub(crate) from_ns: u64,
    pub(crate) to_ns: u64,
}

#[derive(Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
enum Line {
    Maintenance { name: String, node: String, period: Period },
}

#[derive(Deserialize)]
struct Period {
    from: i64,
    until: Option<i64>,
}

/// Reads up to `RUNS_MAX` runs of maintenance commands from the run `directory`, including those that failed, which may have done
/// part of their work. One without an end lasts until `end_ns`. A missing or unreadable file gives none, and the latter adds to
/// `notes`.
pub(crate) fn read(directory: &Path, end_ns: u64, notes: &mut Vec<String>) -> Vec<MaintenanceRun> {
    let runs =
        run_file::open(directory, FILE).and_then(|file| parse(BufReader::new(file.take(BYTES_MAX)), end_ns));
    runs.unwrap_or_else(|error| {
        notes.extend(
            (error.kind() != io::ErrorKind::NotFound).then(|| format!("cannot read {FILE}: {error}")),
        );
        Vec::new()
    })
}

fn parse(file: impl BufRead, end_ns: u64) -> io::Result<Vec<MaintenanceRun>> {
    // A window of a watch has negative times for what began before it.
    let to_ns = |time: i64| u64::try_from(time).unwrap_or(0);

    let mut runs = Vec::new();
    for line in file.split(b'\n') {
        let Ok(Line::Maintenance { name, node, period }) = serde_json::from_slice(&line?) else { continue };
        runs.push(MaintenanceRun {
            name: clipped(&name),
            node: clipped(&node),
            from_ns: to_ns(period.from),
            to_ns: period.until.map_or(end_ns, to_ns),
        });
        if runs.len() == RUNS_MAX {
            break;
        }
    }
    Ok(runs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::node_events::{self, NodeEvent, Time};

    #[test]
    fn it_reads_what_a_run_writes_and_skips_the_rest() {
        let period = node_events::Period { from: Time(-5), until: None };
        let event =
            NodeEvent::Maintenance { name: "move".to_owned(), node: "n1".to_owned(), period, error: None };
        let lines = [NodeEvent::ReplicasHidden, event].map(|event| serde_json::to_string(&event).unwrap());
        let text = lines.join("\r\n") + "\r\n{\"event\":\"maint";

        let expected =
            MaintenanceRun { name: "move".to_owned(), node: "n1".to_owned(), from_ns: 0, to_ns: 9 };
        assert_eq!(parse(text.as_bytes(), 9).unwrap(), [expected]);
    }
}
