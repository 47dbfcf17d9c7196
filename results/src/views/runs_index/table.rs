//! The columns of the listing, shared by the terminal and the index page.

use growler_checker::collections::index_sort::IndexSort;

use super::entry::{Entry, Kind, Status};
use crate::text::visible::visible;
use crate::text::words::{clip, count, duration};
use crate::verdict::Verdict;

/// The most characters in a cell of the text table, other than the directory.
const CELL_CHARS_MAX: usize = 36;

/// The most workloads, systems or seeds that a cell names. More are counted.
const NAMED_MAX: usize = 2;

pub(super) struct Column {
    pub(super) title: &'static str,
    pub(super) text: fn(&Entry) -> String,
    /// The value to sort by, for a column of numbers.
    pub(super) number: Option<fn(&Entry) -> Option<u64>>,
}

pub(super) const COLUMNS: [Column; 11] = [
    Column { title: "Start (UTC)", text: start, number: None },
    Column { title: "Name", text: name, number: None },
    Column { title: "Verdict", text: verdict, number: None },
    Column { title: "Anomalies", text: anomalies, number: None },
    Column { title: "Workload", text: |entry| few(entry.workloads.iter(), "workloads"), number: None },
    Column { title: "System", text: |entry| few(entry.systems.iter(), "systems"), number: None },
    Column { title: "Faults", text: |entry| joined(entry.faults.iter()), number: None },
    Column {
        title: "Operations",
        text: |entry| entry.operations.map(count).unwrap_or_default(),
        number: Some(|entry| entry.operations),
    },
    Column {
        title: "Seed",
        text: |entry| few(entry.seeds.iter(), "seeds"),
        number: Some(|entry| entry.seeds.first().copied()),
    },
    Column { title: "Length", text: length, number: Some(|entry| entry.length_ms) },
    Column { title: "Directory", text: |entry| entry.directory.clone(), number: None },
];

fn start(entry: &Entry) -> String {
    entry.start.map(|start| start.strftime("%Y-%m-%d %H:%M:%S").to_string()).unwrap_or_default()
}

fn name(entry: &Entry) -> String {
    match entry.kind {
        Kind::Run => entry.name.clone(),
        Kind::Audit if entry.name == "audit" => entry.name.clone(),
        Kind::Audit => format!("audit {}", entry.name),
        Kind::App => format!("app {}", entry.name),
        Kind::Suite => format!("suite {}", entry.name),
    }
}

fn verdict(entry: &Entry) -> String {
    let status = match entry.status {
        Status::Finished => None,
        Status::Unfinished => Some("unfinished"),
        Status::Damaged => Some("damaged"),
        Status::Newer => Some("newer format"),
    };
    joined(entry.verdict.map(Verdict::name).into_iter().chain(status))
}

/// The entry's anomalies with their counts, the most frequent first.
fn anomalies(entry: &Entry) -> String {
    let mut found: Vec<_> = entry.anomalies.iter().collect();
    found.index_sort_by(|a, b| b.1.cmp(a.1));
    joined(found.into_iter().map(|(kind, &times)| match times {
        1 => kind.clone(),
        _ => format!("{kind} ×{}", count(times)),
    }))
}

fn length(entry: &Entry) -> String {
    match entry.length_ms {
        None => String::new(),
        Some(ms @ ..120_000) => duration(ms * 1_000_000),
        Some(ms @ ..7_200_000) => format!("{:.1} min", ms as f64 / 6e4),
        Some(ms) => format!("{:.1} h", ms as f64 / 3.6e6),
    }
}

fn few(items: impl ExactSizeIterator<Item = impl ToString>, plural: &str) -> String {
    if items.len() > NAMED_MAX { format!("{} {plural}", items.len()) } else { joined(items) }
}

fn joined(items: impl Iterator<Item = impl ToString>) -> String {
    items.map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

/// Three lines about one run, suite or audit: its start, verdict, name and anomalies; its workload, system, faults,
/// operations, seed and length; and its directory.
pub(super) fn summary(entry: &Entry) -> [String; 3] {
    let [start, name, verdict, anomalies, workload, system, faults, operations, seed, length, directory] =
        COLUMNS.map(|column| visible(&(column.text)(entry)).into_owned());
    let labelled = |label: &str, text: String| if text.is_empty() { text } else { format!("{label}{text}") };
    let seed = labelled(if entry.seeds.len() > NAMED_MAX { "" } else { "seed " }, seed);
    let operations = if operations.is_empty() { operations } else { operations + " operations" };
    let mut facts = vec![workload, system, labelled("faults: ", faults), operations, seed, length];
    facts.retain(|fact| !fact.is_empty());
    let facts = if facts.is_empty() { "nothing recorded".to_owned() } else { facts.join("; ") };
    [
        format!("{start:19}  {verdict:10}  {name}{}", labelled(": ", anomalies)),
        format!("    {facts}"),
        format!("    {directory}"),
    ]
}

/// The listing as aligned text: a header and a line for each entry. Cells are cut to `CELL_CHARS_MAX` characters, except
/// the directory, which comes last.
pub(super) fn lines(entries: &[Entry]) -> Vec<String> {
    let mut lines = vec![String::new(); entries.len() + 1];
    for (at, column) in COLUMNS.iter().enumerate() {
        let is_last = at + 1 == COLUMNS.len();
        let cell = |entry| match visible(&(column.text)(entry)) {
            text if text.is_empty() => "-".to_owned(),
            text if is_last => text.into_owned(),
            text => clip(&text, CELL_CHARS_MAX),
        };
        let cells: Vec<String> =
            std::iter::once(column.title.to_uppercase()).chain(entries.iter().map(cell)).collect();
        let width = cells.iter().map(|cell| cell.chars().count()).max().unwrap_or(0);
        for (line, cell) in lines.iter_mut().zip(cells) {
            *line += &match column.number {
                _ if is_last => cell,
                Some(_) => format!("{cell:>width$}  "),
                None => format!("{cell:<width$}  "),
            };
        }
    }
    lines
}
