//! Reads `leaders.jsonl`, the leader of each partition over time. Each line lists all nodes that claim leadership, and applies
//! until the next line.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::path::Path;

use serde::Deserialize;

use crate::files::run_file;
use crate::text::words::{clipped, seconds};

const FILE: &str = "leaders.jsonl";
const BYTES_MAX: u64 = 16 << 20;
const TENURES_MAX: usize = 20_000;
const POLL_NS: u64 = 250_000_000;

/// A period in which one node claimed to lead one partition. Tenures of one partition may overlap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tenure {
    /// Empty if the system names no partitions.
    pub(crate) partition: String,
    pub(crate) node: String,
    /// Nanoseconds since the run began.
    pub(crate) from_ns: u64,
    pub(crate) to_ns: u64,
    /// Until when the claim certainly lasted. `to_ns` is when a poll noticed its end.
    pub(crate) confirmed_ns: u64,
}

#[derive(Deserialize)]
struct Line {
    time: u64,
    leaders: BTreeSet<Claim>,
    /// When the claims that end here were last confirmed. If absent, one usual interval of the polls earlier.
    confirmed: Option<u64>,
}

#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Claim {
    #[serde(default)]
    partition: String,
    node: String,
}

/// Reads the periods of leadership from the run `directory`, ordered by start. Those still open end at `end_ns`, and later lines
/// are ignored. An unreadable, malformed or overlong file adds to `notes`. A missing one gives an empty list and no note.
pub(crate) fn read(directory: &Path, end_ns: u64, notes: &mut Vec<String>) -> Vec<Tenure> {
    let mut bytes = Vec::new();
    match run_file::open(directory, FILE).and_then(|file| file.take(BYTES_MAX).read_to_end(&mut bytes)) {
        Ok(_) => return parse(&bytes, end_ns, notes),
        Err(e) if e.kind() == io::ErrorKind::NotFound => {}
        Err(e) => notes.push(format!("cannot read {FILE}: {e}")),
    }
    Vec::new()
}

fn parse(bytes: &[u8], end_ns: u64, notes: &mut Vec<String>) -> Vec<Tenure> {
    let mut is_cut = bytes.len() as u64 == BYTES_MAX;
    let text = encoding_rs::UTF_8.decode(bytes).0.replace("\r\n", "\n");
    let lines = text.split(['\n', '\r']).zip(1_u64..);
    let mut tenures: Vec<Tenure> = Vec::new();
    // The current claims, with their indexes in `tenures`.
    let mut current: BTreeMap<Claim, usize> = BTreeMap::new();
    let (mut now, mut malformed, mut first_malformed) = (0, 0, 0);
    for (line, number) in lines.filter(|(line, _)| !line.trim().is_empty()) {
        let line = serde_json::from_str::<Line>(line).ok();
        let Some(Line { time, leaders, confirmed }) = line.filter(|line| line.time >= now) else {
            malformed += 1;
            first_malformed = if malformed == 1 { number } else { first_malformed };
            continue;
        };
        if time > end_ns {
            continue;
        }
        now = time;
        if tenures.len() + leaders.len() > TENURES_MAX {
            is_cut = true;
            break;
        }
        current.retain(|claim, at| {
            let continues = leaders.contains(claim);
            if !continues {
                tenures[*at].to_ns = now;
                tenures[*at].confirmed_ns = confirmed.unwrap_or(now.saturating_sub(POLL_NS)).min(now);
            }
            continues
        });
        for claim in leaders {
            current.entry(claim).or_insert_with_key(|claim| {
                let (partition, node) = (clipped(&claim.partition), clipped(&claim.node));
                tenures.push(Tenure { partition, node, from_ns: now, to_ns: end_ns, confirmed_ns: end_ns });
                tenures.len() - 1
            });
        }
    }
    if is_cut {
        current.into_values().for_each(|at| (tenures[at].to_ns, tenures[at].confirmed_ns) = (now, now));
        notes.push(format!("{FILE} is too long: leaders after {} are not shown", seconds(now)));
    } else if malformed > 0 {
        notes.push(format!(
            "{FILE} has malformed or out-of-order lines, which were skipped: {malformed}, from line \
             {first_malformed} on"
        ));
    }
    tenures
}
