//! The known dependencies of a subhistory, and those that each order of two versions would add (Papadimitriou's polygraph).
//!
//! Under serializability a transaction is one node. Under snapshot isolation it is two, its snapshot and its commit (as in Zhang
//! et al., "Viper", EuroSys 2023). Either way, the level holds if and only if some version order leaves the graph acyclic.
//!
//! Example: T1 and T2 write x, and T3 reads T1's version. If T1's version is first, T1 and T3 precede T2. Otherwise T2
//! precedes T1.
//!
//! The isolation check's solver searches this graph. A *subhistory* is a set of committed transactions, its *members*. A
//! *version* is a write that others may read, identified by its index in the subhistory.

use crate::collections::groups::Groups;
use crate::collections::index_sort::IndexSort;
use crate::transactions::cycles::real_time;
use crate::transactions::graph::{Edge, Edges, Label, Relation};
use crate::transactions::observations::NONE;
use crate::transactions::phenomena::Within;
use crate::transactions::subhistory::{Observation, Subhistory, Version};

/// Builds the edges of the graph. A *member* is a transaction of the subhistory, and the commit of member `n` is node
/// `n`.
pub(crate) struct Polygraph<'p> {
    pub(crate) history: &'p Subhistory<'p>,
    /// The snapshot of member `n` is node `n + offset`.
    offset: u32,
    /// The members that read each version.
    readers: Groups<u32, u32>,
}

impl<'p> Polygraph<'p> {
    pub(crate) fn new(history: &'p Subhistory<'p>, has_snapshots: bool) -> Self {
        let reads = history.reads.iter().filter(|read| read.version != NONE);
        let pairs: Vec<(u32, u32)> = reads.map(|read| (read.version, read.reader)).collect();
        let offset = if has_snapshots { history.members.len() as u32 } else { 0 };
        Self { history, offset, readers: Groups::new(history.versions.len(), &pairs) }
    }

    /// The member that a node belongs to, if any.
    pub(crate) fn member(&self, node: u32) -> Option<u32> {
        let members = self.history.members.len() as u32;
        (node < members + self.offset).then(|| node % members)
    }

    /// The edges that hold in every version order: write-read dependencies, those that follow from the known part of each key's
    /// version order, and those of the order `within`, such as real time.
    pub(crate) fn known(&self, within: Within) -> Edges {
        let history = self.history;
        let members = history.members.len() as u32;
        let mut edges = Edges::new(members + self.offset);
        real_time::order(history.parsed, history.members, within, &mut edges);
        edges.all.iter_mut().filter(|edge| edge.to < members).for_each(|edge| edge.to += self.offset);
        (0..self.offset).for_each(|member| edges.add(member + self.offset, member, Relation::On, 0));
        let mut initial: Vec<Observation> = Vec::new();
        for read in &history.reads {
            match history.writer(read.version) {
                NONE => initial.push(*read),
                writer => edges.add(writer, read.reader + self.offset, Relation::Read, read.key),
            }
        }
        initial.index_sort_by_key(|read| read.key);
        let mut first = 0;
        for versions in history.versions.chunk_by(|one, other| one.key == other.key) {
            let key = versions[0].key;
            let reads = initial[initial.partition_point(|read| read.key < key)..].iter();
            let readers: Vec<u32> =
                reads.take_while(|read| read.key == key).map(|read| read.reader).collect();
            let (ordered, unordered) =
                versions.split_at(versions.partition_point(|version| version.position != NONE));
            let mut previous = (NONE, &readers[..]);
            for (version, at) in ordered.iter().zip(first..) {
                self.precede(previous, std::slice::from_ref(version), &mut edges);
                previous = (version.writer, self.readers.of(at));
            }
            self.precede(previous, unordered, &mut edges);
            first += versions.len() as u32;
        }
        edges
    }

    /// Adds edges from the `writer` (`NONE` for the initial state) and the `readers` of one version to the writers of the
    /// `later` versions, which must be sorted by writer. The number of edges is linear.
    fn precede(&self, (writer, readers): (u32, &[u32]), later: &[Version], edges: &mut Edges) {
        let Some(&Version { key, .. }) = later.first() else { return };
        for version in later.iter().filter(|version| writer != NONE && version.writer != writer) {
            edges.add(writer, version.writer + self.offset, Relation::Write, key);
        }
        // A reader that is also a later writer must come first among them, so the other readers need only precede it.
        let updater = readers
            .iter()
            .find(|reader| later.binary_search_by_key(*reader, |version| version.writer).is_ok());
        let (target, source, relation) = match updater {
            Some(&updater) => (updater, updater + self.offset, Relation::Anti),
            None if readers.is_empty() => return,
            None => {
                let joint = edges.joint();
                (joint, joint, Relation::On)
            }
        };
        for reader in readers.iter().filter(|&&reader| reader != target) {
            edges.add(reader + self.offset, target, Relation::Anti, key);
        }
        for version in later.iter().filter(|version| version.writer != target) {
            edges.add(source, version.writer, relation, key);
        }
    }

    /// The edges that follow if the version `earlier` precedes the version `later`: a write dependency between their writers,
    /// and an anti-dependency from each other reader of `earlier` to the writer of `later`.
    pub(crate) fn implied(&self, earlier: u32, later: u32) -> impl Iterator<Item = Edge> {
        let Version { key, writer, .. } = self.history.versions[later as usize];
        let edge = move |from, to, relation| Edge { from, to, label: Label::new(relation, key) };
        let readers = self.readers.of(earlier).iter().filter(move |&&reader| reader != writer);
        std::iter::once(edge(self.history.writer(earlier), writer + self.offset, Relation::Write))
            .chain(readers.map(move |reader| edge(reader + self.offset, writer, Relation::Anti)))
    }

    /// The topological position halfway between a version's write and its last read, given the `position` of each node.
    pub(crate) fn centre(&self, version: u32, position: &[u32]) -> u32 {
        let written = position[self.history.writer(version) as usize];
        let reads = self.readers.of(version).iter().map(|&reader| position[(reader + self.offset) as usize]);
        written.midpoint(reads.fold(written, u32::max))
    }

    /// Whether real time suggests that the version `earlier` precedes the version `later`. This only guides the search.
    pub(crate) fn is_likely(&self, earlier: u32, later: u32) -> bool {
        // When the write began, when it had certainly taken effect, and when its last read began.
        let [one, other] = [earlier, later].map(|version| {
            let write = self.history.spans[self.history.writer(version) as usize];
            let reads = self.readers.of(version).iter().map(|&reader| self.history.spans[reader as usize]);
            let applied = reads.clone().chain([write]).filter_map(|span| span.end).min().unwrap_or(NONE);
            [write.call, applied, reads.map(|span| span.call).fold(write.call, u32::max)].map(u64::from)
        });
        let ([began, applied, read], [other_began, other_applied, other_read]) = (one, other);
        applied < other_began || (began < other_applied && applied + read <= other_applied + other_read)
    }
}
