//! What the clients of a run requested and were told.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// Milliseconds of true time since the run began.
pub(super) type Ms = u64;

/// The end of what has not ended.
pub(super) const NEVER: Ms = Ms::MAX;

/// An item's key, and its value or absence. A value is the number of the write that put it.
pub(super) type State = (String, Option<u64>);

/// The keys and values that a scan returned, sorted.
pub(super) type Rows = Vec<(String, u64)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Ok,
    /// Definitely not applied.
    Fail,
    /// May be applied at any later time.
    Unknown,
}

/// A write of one item, or a transaction.
#[derive(Clone, Debug)]
pub(super) struct Write {
    pub(super) number: u64,
    /// The table that the client meant.
    pub(super) table: usize,
    pub(super) node: String,
    pub(super) start: Ms,
    /// When it was acknowledged.
    pub(super) end: Ms,
    pub(super) outcome: Outcome,
    pub(super) changes: Vec<State>,
    /// What it found if it was applied: its conditions, and the old image that it returned.
    pub(super) reads: Vec<State>,
}

/// One table, from its creation to its deletion. A later one may have the same name.
#[derive(Clone, Debug, Default)]
pub(super) struct Table {
    pub(super) name: String,
    /// The region that created it, and that gets its owner's requests.
    pub(super) home: char,
    /// When its creation was first requested.
    pub(super) requested: Ms,
    /// Its `TableId`, once it has been seen active.
    pub(super) id: Option<String>,
    /// The nodes that have described it.
    pub(super) known_at: BTreeSet<String>,
    /// When its deletion was first requested.
    pub(super) deletion: Option<Ms>,
    pub(super) is_gone: bool,
    /// Since when point-in-time recovery has certainly been enabled.
    pub(super) recoverable_since: Option<Ms>,
    /// Whether its index exists; none if that is unknown.
    pub(super) has_index: Option<bool>,
    /// The same for each other region in which a replica was ever requested.
    pub(super) has_replica: BTreeMap<char, Option<bool>>,
    /// The region, start and end of each acknowledged request for a replica.
    pub(super) replica_requests: Vec<(char, Ms, Ms)>,
}

/// What a restore reads.
#[derive(Clone, Debug)]
pub(super) struct Source {
    pub(super) table: usize,
    /// The parameters that select it.
    pub(super) request: Value,
    /// The restored table must show the source at some time in this window.
    pub(super) window: (Ms, Ms),
}

/// A restore that did not fail.
#[derive(Clone, Debug)]
pub(super) struct Restore {
    pub(super) source: Source,
    pub(super) target: String,
    pub(super) is_acknowledged: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Violation {
    pub(super) rule: String,
    /// The name of the table that it concerns, if any.
    pub(super) table: String,
    /// The keys whose writes explain it.
    pub(super) keys: Vec<String>,
    pub(super) detail: String,
}

impl Violation {
    pub(super) fn new(rule: &str, table: &str, detail: String) -> Self {
        Self { rule: rule.to_owned(), table: table.to_owned(), keys: Vec::new(), detail }
    }

    pub(super) fn on(self, keys: impl IntoIterator<Item = impl ToString>) -> Self {
        Self { keys: keys.into_iter().map(|key| key.to_string()).collect(), ..self }
    }
}

#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) tables: Vec<Table>,
    pub(super) writes: Vec<Write>,
    /// The acknowledged backups that nobody has tried to delete.
    pub(super) backups: Vec<Source>,
    pub(super) restores: Vec<Restore>,
    /// The steps other than writes, for reports: the time, the table's name (empty for faults), and what happened.
    pub(super) log: Vec<(Ms, String, String)>,
    /// How often each kind of step succeeded.
    pub(super) successes: BTreeMap<String, usize>,
    pub(super) violations: Vec<Violation>,
}

impl History {
    /// The next table with this one's name.
    pub(super) fn successor(&self, table: usize) -> Option<&Table> {
        self.tables[table + 1..].iter().find(|later| later.name == self.tables[table].name)
    }

    /// The writes that may have been applied to a table. One that may have reached another table of its name is unknown.
    pub(super) fn writes_to(&self, table: usize) -> Vec<Write> {
        let replaced = |table| self.successor(table).map_or(NEVER, |later| later.requested);
        let concerns = |write: &&Write| {
            write.outcome != Outcome::Fail
                && self.tables[write.table].name == self.tables[table].name
                && (write.table == table
                    || (write.table < table && write.end >= self.tables[table].requested))
        };
        let as_seen = |write: &Write| match write.end < replaced(write.table) {
            true => write.clone(),
            false => write.unacknowledged(),
        };
        self.writes.iter().filter(concerns).map(as_seen).collect()
    }

    /// The broken rules, and the steps that led to the first.
    pub(super) fn explain(&self) -> String {
        let first = &self.violations[0];
        let steps = self.log.iter().filter(|(_, table, _)| table.is_empty() || *table == first.table);
        let mut steps: Vec<_> = steps.map(|(at, _, text)| (*at, text.clone())).collect();
        for write in self.writes.iter().filter(|write| self.tables[write.table].name == first.table) {
            let Write { node, outcome, changes, reads, .. } = write;
            if *outcome != Outcome::Fail
                && changes.iter().chain(reads).any(|(key, _)| first.keys.contains(key))
            {
                let end = if write.end == NEVER { String::new() } else { format!(" at {}", write.end) };
                steps.push((
                    write.start,
                    format!("{node} writes {changes:?} after {reads:?}: {outcome:?}{end}"),
                ));
            }
        }
        steps.sort_by_key(|(at, _)| *at);
        let rules: BTreeSet<_> = self.violations.iter().map(|violation| &violation.rule).collect();
        let steps: Vec<_> = steps.iter().map(|(at, text)| format!("{at:>8} ms  {text}")).collect();
        format!("{rules:?}\n{} {}: {}\n{}", first.rule, first.table, first.detail, steps.join("\n"))
    }
}

impl Write {
    pub(super) fn region(&self) -> char {
        region_of(&self.node)
    }

    pub(super) fn change_of(&self, key: &str) -> Option<Option<u64>> {
        self.changes.iter().find(|(changed, _)| changed == key).map(|(_, value)| *value)
    }

    pub(super) fn unacknowledged(&self) -> Self {
        Self { outcome: Outcome::Unknown, end: NEVER, ..self.clone() }
    }
}

/// Nodes are called `a1`, `a2`, `b1`, and so on.
pub(super) fn region_of(node: &str) -> char {
    node.chars().next().unwrap()
}
