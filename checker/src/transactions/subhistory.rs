//! Some committed transactions, with the versions that they wrote and their reads of those versions.
//!
//! These transactions are its *members*. Reads of writes by non-members are left out, and so are reads that are
//! ambiguous or anomalies on their own. That only removes constraints, so a level that a subhistory violates is
//! violated by the whole history.
//!
//! The isolation check searches a subhistory for a version order. A *level* is an isolation level. A *case* is a cycle
//! together with the order of writes that it assumes.

use super::cycles::exclusion::Excluded;
use super::cycles::real_time::Span;
use super::cycles::search::Step;
use super::graph::{Edge, Relation};
use super::observations::{NONE, ParsedHistory, Read};
use super::versions::Versions;

/// A write that other transactions may observe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version {
    pub(crate) key: u32,
    /// Its position in a list, or [`NONE`] if no read reveals its order.
    pub(crate) position: u32,
    /// An index into [`ParsedHistory::writes`].
    pub(crate) write: u32,
    pub(crate) writer: u32,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Observation {
    pub(crate) reader: u32,
    pub(crate) key: u32,
    /// An index into [`Subhistory::versions`], or [`NONE`] for the initial state.
    pub(crate) version: u32,
}

/// A cycle that exists if some writes are in a certain order.
#[derive(Debug, Clone)]
pub(crate) struct CycleCase {
    /// Pairs of an earlier and a later write to one key, as indexes into [`ParsedHistory::writes`].
    pub(crate) assumptions: Vec<(u32, u32)>,
    pub(crate) steps: Vec<Step>,
}

impl CycleCase {
    /// The case for a cycle that exists in every version order, and so assumes nothing.
    pub(crate) fn of(steps: Vec<Step>) -> Self {
        Self { assumptions: Vec::new(), steps }
    }

    /// The transactions whose writes the assumptions order.
    pub(crate) fn writers(&self, parsed: &ParsedHistory<'_>) -> impl Iterator<Item = u32> {
        let writes = self.assumptions.iter().flat_map(|&(earlier, later)| [earlier, later]);
        writes.map(|write| parsed.writes[write as usize].by)
    }
}

/// Whether some version order satisfies an isolation level.
#[derive(Debug)]
pub(crate) enum Decision {
    Satisfied,
    /// Every version order satisfies the assumptions of one of these cases.
    Refuted(Vec<CycleCase>),
    /// The budget ran out.
    Unknown,
}

/// Some committed transactions (`members`), their versions, and their reads of those versions. Writers and readers are numbered
/// by their index in `members`.
pub(crate) struct Subhistory<'s> {
    pub(crate) parsed: &'s ParsedHistory<'s>,
    /// Sorted indexes into [`ParsedHistory::operations`].
    pub(crate) members: &'s [u32],
    pub(crate) spans: Vec<Span>,
    /// Sorted.
    pub(crate) versions: Vec<Version>,
    /// Sorted by reader.
    pub(crate) reads: Vec<Observation>,
}

impl<'s> Subhistory<'s> {
    pub(crate) fn new(
        parsed: &'s ParsedHistory<'s>,
        known: &Versions,
        members: &'s [u32],
        excluded: Excluded<'_>,
    ) -> Self {
        let mut history =
            Self { parsed, members, spans: Vec::new(), versions: Vec::new(), reads: Vec::new() };
        for (&member, writer) in members.iter().zip(0..) {
            history.spans.push(Span::of(parsed.operation(member), writer));
            let counts = |key: u32| known.is_clear(key) && !excluded.has_write(member, key);
            for (write, at) in parsed.writes_of(member).filter(|(write, _)| counts(write.key)) {
                let position = match known {
                    Versions::Lists(lists) if lists.may_be_unseen(write.key, at) => continue,
                    Versions::Lists(lists) => lists.position(at),
                    Versions::Registers(_) => NONE,
                };
                if write.is_last || position != NONE {
                    history.versions.push(Version { key: write.key, position, write: at, writer });
                }
            }
        }
        history.versions.sort_unstable();
        for (&member, reader) in members.iter().zip(0..) {
            let counts = |key: u32| known.is_clear(key) && !excluded.has_read(member, key);
            for read in parsed.reads_of(member).iter().filter(|read| counts(read.key)) {
                let version =
                    history.observed(known, read).filter(|&version| history.writer(version) != reader);
                history.reads.extend(version.map(|version| Observation { reader, key: read.key, version }));
            }
        }
        history
    }

    /// The index in `versions` of the version that a read returned, or `Some(NONE)` for the initial state. For a list, that is
    /// the last member's append that it includes. `None` if the read is left out.
    fn observed(&self, known: &Versions, read: &Read) -> Option<u32> {
        match known {
            Versions::Lists(_) => {
                let end = (read.key, read.length() as u32);
                let last = self
                    .versions
                    .partition_point(|version| (version.key, version.position) < end)
                    .checked_sub(1);
                Some(last.filter(|&at| self.versions[at].key == read.key).map_or(NONE, |at| at as u32))
            }
            Versions::Registers(registers) if read.seen.is_null() => {
                registers.begins_empty(read.key).then_some(NONE)
            }
            Versions::Registers(_) => {
                let write = (read.key, self.parsed.writer(read.key, read.seen)?);
                let found =
                    self.versions.binary_search_by_key(&write, |version| (version.key, version.write));
                found.ok().map(|at| at as u32)
            }
        }
    }

    /// The writer of a version, as an index into `members`, or [`NONE`] for the initial state.
    pub(crate) fn writer(&self, version: u32) -> u32 {
        self.versions.get(version as usize).map_or(NONE, |version| version.writer)
    }

    /// For each member, the position of its completion in the history, or [`NONE`] if it is indeterminate.
    pub(crate) fn completions(&self) -> Vec<u32> {
        self.spans.iter().map(|span| span.end.unwrap_or(NONE)).collect()
    }

    /// Converts a cycle of edges to a case that assumes `order`, pairs of an earlier and a later version. Edges that only
    /// forward (`Relation::On`) are merged into the edge before them. Node `n` and node `n + members.len()` both belong to
    /// member `n`.
    pub(crate) fn case(&self, cycle: &[Edge], order: impl IntoIterator<Item = (u32, u32)>) -> CycleCase {
        let edges = cycle.iter().filter(|edge| edge.label.relation() != Relation::On);
        let source = |edge: &Edge| self.members[edge.from as usize % self.members.len()];
        let step = |(edge, next)| Step { from: source(edge), to: source(next), label: edge.label };
        let write = |version: u32| self.versions[version as usize].write;
        CycleCase {
            assumptions: order.into_iter().map(|(earlier, later)| (write(earlier), write(later))).collect(),
            steps: edges.clone().zip(edges.cycle().skip(1)).map(step).collect(),
        }
    }
}
