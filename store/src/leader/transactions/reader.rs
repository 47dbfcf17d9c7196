//! Reads several items as of one moment, for TransactGetItems, and writes nothing.
//!
//! All items are read twice, in all partitions at once. If no item was locked or changed between the two passes, all had
//! these values at every moment in between. Otherwise the transaction is rejected with a conflict.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;

use crate::api::backend::{BackendError, Together};
use crate::bugs::Bug;
use crate::compile_time::collect_tree::CollectTree;
use crate::item::key::PrimaryKey;
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::operation::Operation;
use crate::leader::protocol::outcome::{Outcome, Seen};
use crate::leader::protocol::wire::Look;
use crate::leader::route::{Router, Split, odd};
use crate::leader::tables::Tables;

/// Serves TransactGetItems.
pub(crate) struct Reader<'a> {
    pub(crate) router: &'a Router,
    pub(crate) tables: &'a Tables,
}

impl Reader<'_> {
    pub(crate) async fn read(&self, asked: &[(String, PrimaryKey)]) -> Result<Together, BackendError> {
        let mut keys = Vec::with_capacity(asked.len());
        for (table, key) in asked {
            keys.push((key.partition_hash(), (self.tables.number(table, false).await?, key.clone())));
        }
        let deadline = self.router.deadline();
        loop {
            if let Some(together) = self.attempt(&self.router.split(keys.clone())).await? {
                return Ok(together);
            }
            self.router.await_map(deadline).await?;
        }
    }

    /// None if a partition is sealed.
    async fn attempt(&self, keys: &Split<(TableId, PrimaryKey)>) -> Result<Option<Together>, BackendError> {
        let Some(first) = self.look(keys, true).await? else { return Ok(None) };
        let mut conflicts: Vec<bool> = first.iter().map(|seen| seen.is_held).collect();
        let looks_once = self.router.bugs.has(Bug::TornRead);
        // One partition's items come from one snapshot.
        if keys.len() > 1 && !conflicts.contains(&true) && !looks_once {
            let Some(second) = self.look(keys, false).await? else { return Ok(None) };
            let has_moved = |(first, second): (&Seen, &Seen)| second.is_held || first.place != second.place;
            conflicts = first.iter().zip(&second).map(has_moved).collect();
        }
        if conflicts.contains(&true) && !looks_once {
            return Ok(Some(Together::Conflicts(conflicts)));
        }
        Ok(Some(Together::Items(first.into_iter().map(|seen| seen.item).collect())))
    }

    /// One pass over the items, in the order of the request; none if a partition is sealed.
    async fn look(
        &self,
        keys: &Split<(TableId, PrimaryKey)>,
        shows_items: bool,
    ) -> Result<Option<Vec<Seen>>, BackendError> {
        let looks = keys.iter().map(|(group, (indexes, keys))| async move {
            let look = Operation::Look(Look { keys: keys.clone(), shows_items });
            match self.router.route(*group, look).await? {
                Outcome::Seen(seen) => Ok(Some(indexes.iter().copied().zip(seen))),
                Outcome::Sealed => Ok(None),
                Outcome::NoSuchTable => {
                    Err(BackendError::TableNotFound(String::from("one of the transaction's")))
                }
                other => Err(odd(&other)),
            }
        });
        let parts: Option<Vec<_>> = try_join_all(looks).await?.into_iter().collect();
        Ok(parts.map(|parts| {
            parts.into_iter().flatten().collect_tree::<BTreeMap<_, _>>().into_values().collect()
        }))
    }
}
