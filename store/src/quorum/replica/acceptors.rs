//! This node's durable votes on table names.

use std::collections::BTreeMap;
use std::io;

use super::Replica;
use super::log::{Change, Durable};
use crate::quorum::catalogue::TableEntry;
use crate::quorum::paxos::{Acceptor, Step, Vote};

/// A node's catalogue, and its acceptors by table name.
pub(crate) type TableRecords = (Vec<TableEntry>, BTreeMap<String, Acceptor>);

impl Replica {
    /// Takes a step, and returns once all that the vote reports is on disk.
    pub(crate) async fn vote(&self, name: &str, step: &Step) -> io::Result<Vote> {
        if let Step::Commit(entry) = step {
            self.merge_table(entry.clone())?;
        }
        let entry = self.tables(|tables| tables.entry(name).cloned());
        let ((is_granted, acceptor), durable) =
            self.change_acceptor(name, |acceptor| (acceptor.take(step), acceptor.clone()))?;
        durable.wait().await?;
        Ok(Vote { is_granted, acceptor, entry })
    }

    /// Whether this node may have lost votes, and has not yet copied those of all its peers.
    pub fn abstains(&self) -> bool {
        self.inner.live.lock().abstains
    }

    /// Returns once the change is on disk.
    pub(crate) async fn set_abstains(&self, abstains: bool) -> io::Result<()> {
        let durable = {
            let mut live = self.inner.live.lock();
            self.inner.commit(&mut live, vec![Change::Abstains(abstains)])?
        };
        durable.wait().await
    }

    /// The highest ballot that this node has promised for a name.
    pub(crate) fn promised(&self, name: &str) -> u64 {
        self.inner.live.lock().acceptors.get(name).map_or(0, |acceptor| acceptor.promised)
    }

    pub(crate) fn table_records(&self) -> TableRecords {
        let acceptors = self.inner.live.lock().acceptors.clone();
        (self.tables(|tables| tables.entries().cloned().collect()), acceptors)
    }

    /// Merges another node's records, and returns once they are on disk.
    pub(crate) async fn merge_table_records(&self, (entries, acceptors): TableRecords) -> io::Result<()> {
        for entry in entries {
            self.merge_table(entry)?;
        }
        for (name, theirs) in acceptors {
            self.change_acceptor(&name, |acceptor| acceptor.merge(theirs))?;
        }
        self.draw_epoch()?.1.wait().await
    }

    /// It appends to the log even without a change, so that everything earlier is durable with it.
    fn change_acceptor<T>(
        &self,
        name: &str,
        change: impl FnOnce(&mut Acceptor) -> T,
    ) -> io::Result<(T, Durable)> {
        let mut live = self.inner.live.lock();
        let before = live.acceptors.get(name).cloned().unwrap_or_default();
        let mut after = before.clone();
        let result = change(&mut after);
        let changes = (after != before).then(|| Change::Acceptor(name.to_owned(), after));
        Ok((result, self.inner.commit(&mut live, changes.into_iter().collect())?))
    }
}
