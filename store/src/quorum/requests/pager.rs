//! Queries and scans: pages of rows from R nodes of a partition, merged key by key.
//!
//! One node's page may end before another's. Only keys up to the earliest such end are covered by all responses, so the
//! merge stops there and the next round resumes from it. Tombstones are merged like other versions, and then left out.

use std::collections::BTreeMap;
use std::ops::Bound;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use crate::api::backend::{BackendError, Page, QueryRange, ScanRange};
use crate::item::Item;
use crate::item::key::{KeyRange, hashes, is_void};
use crate::item::size::item_size;
use crate::quorum::catalogue::TableId;
use crate::quorum::hints::Key;
use crate::quorum::node::QuorumNode;
use crate::quorum::replica::{Limits, States};
use crate::quorum::ring::{PartitionId, partition_name};
use crate::quorum::version::State;
use crate::quorum::wire::{Answer, Request};

/// The fewest rows that are asked for at once: some may turn out to be tombstones.
const FEWEST: usize = 64;
/// The most rows that are asked for at once.
const MOST: usize = 4096;

/// What to read, and how much of it.
#[derive(Clone, Debug)]
struct PageRequest {
    table: TableId,
    forward: bool,
    max_items: usize,
    max_bytes: usize,
    /// How many nodes must answer.
    r: usize,
}

impl QuorumNode {
    /// The next items of a hash key, as `r` nodes know them.
    pub(crate) async fn query(
        &self,
        table: TableId,
        range: &QueryRange,
        r: usize,
    ) -> Result<Page, BackendError> {
        let partition = self.cluster.ring.partition_of(range.hash.partition_hash());
        let QueryRange { forward, max_items, max_bytes, .. } = *range;
        let wanted = PageRequest { table, forward, max_items, max_bytes, r };
        let (items, more) = self.read_range(partition, range.storage_range(), &wanted).await?;
        Ok(Page { items, more, partition: partition_name(partition) })
    }

    /// The next items of a table, partition by partition.
    pub(crate) async fn scan(
        &self,
        table: TableId,
        range: &ScanRange,
        r: usize,
    ) -> Result<Page, BackendError> {
        let keys = range.storage_range();
        let ScanRange { max_items, max_bytes, .. } = *range;
        let mut wanted = PageRequest { table, forward: true, max_items, max_bytes, r };
        let mut whole = Page::default();
        let mut names = Vec::new();
        let (first, last) = hashes(&keys);
        let (first, last) = (self.cluster.ring.partition_of(first), self.cluster.ring.partition_of(last));
        for partition in first..=last {
            if whole.more {
                break;
            }
            let own = self.replica.range_of(partition);
            let low = if partition == first { keys.0.clone() } else { own.0 };
            let high = if partition == last { keys.1.clone() } else { own.1 };
            let (items, more) = self.read_range(partition, (low, high), &wanted).await?;
            wanted.max_items -= items.len().min(wanted.max_items);
            let bytes: usize = items.iter().map(item_size).sum();
            wanted.max_bytes = wanted.max_bytes.saturating_sub(bytes);
            // The one item that a page may hold above its limit counts for the first page only.
            whole.more = more || wanted.max_items == 0 || wanted.max_bytes == 0;
            if !items.is_empty() {
                names.push(partition_name(partition));
            }
            whole.items.extend(items);
        }
        whole.partition = names.join(",");
        // A page without items is the last one.
        whole.more &= !whole.items.is_empty();
        Ok(whole)
    }

    /// The next items of a range that lies in one partition, and whether the page is full.
    async fn read_range(
        &self,
        partition: PartitionId,
        mut range: KeyRange,
        wanted: &PageRequest,
    ) -> Result<(Vec<Item>, bool), BackendError> {
        let (mut items, mut bytes) = (Vec::new(), 0);
        while !is_void(&range) {
            if items.len() >= wanted.max_items {
                return Ok((items, true));
            }
            let answers =
                self.quorum_pages(partition, &range, wanted, wanted.max_items - items.len()).await?;
            let (merged, horizon) = self.merge_pages(answers, wanted.forward);
            for (_, state) in merged {
                let Some(item) = state.shown().and_then(|version| version.value.clone()) else { continue };
                bytes += item_size(&item);
                if items.len() >= wanted.max_items || (!items.is_empty() && bytes > wanted.max_bytes) {
                    return Ok((items, true));
                }
                items.push(item);
            }
            let Some(horizon) = horizon else { break };
            if wanted.forward {
                range.0 = Bound::Excluded(horizon);
            } else {
                range.1 = Bound::Excluded(horizon);
            }
        }
        Ok((items, false))
    }

    /// Pages of the same range from R different nodes.
    async fn quorum_pages(
        &self,
        partition: PartitionId,
        range: &KeyRange,
        wanted: &PageRequest,
        items: usize,
    ) -> Result<Vec<(States, bool)>, BackendError> {
        let view = self.cluster.view();
        let placement = view.placement_of(partition);
        let (readers, spares) = self.cluster.readers(placement);
        let limits =
            Limits { forward: wanted.forward, rows: items.clamp(FEWEST, MOST), bytes: wanted.max_bytes };
        let mut spares = spares.into_iter();
        let mut asked: FuturesUnordered<_> =
            readers.into_iter().map(|node| self.page_of(node, wanted.table, range, limits)).collect();
        let (mut found, mut responded) = (Vec::new(), Vec::new());
        while let Some(page) = asked.next().await {
            match page {
                Some((node, page)) => {
                    found.push(page);
                    responded.push(node);
                }
                None => {
                    asked.extend(spares.next().map(|node| self.page_of(node, wanted.table, range, limits)));
                }
            }
            if found.len() >= wanted.r
                && self.cluster.has_groups(placement, wanted.r, |node| responded.iter().any(|id| id == node))
            {
                return Ok(found);
            }
        }
        Err(BackendError::Unavailable(format!("{} of {} nodes answered in time", found.len(), wanted.r)))
    }

    async fn page_of(
        &self,
        node: String,
        table: TableId,
        range: &KeyRange,
        limits: Limits,
    ) -> Option<(String, (States, bool))> {
        if node == self.cluster.me() {
            return Some((node, self.replica.page(table, range, limits).ok()?));
        }
        let Limits { forward, rows, bytes } = limits;
        let request = Request::Page { table, range: range.clone(), forward, rows, bytes };
        match self.cluster.peers.ask(&node, &request, self.options.request_timeout).await {
            Ok(Answer::Rows(rows, more)) => Some((node, (rows, more))),
            _ => None,
        }
    }

    /// The merged rows in order, as far as all pages reach, and the last key covered unless that is the end of the range.
    fn merge_pages(&self, pages: Vec<(States, bool)>, forward: bool) -> (Vec<(Key, State)>, Option<Key>) {
        let ends = pages.iter().filter(|(_, more)| *more).filter_map(|(rows, _)| rows.last());
        let ends = ends.map(|(key, _)| key.clone());
        let horizon = if forward { ends.min() } else { ends.max() };
        let rules = self.replica.rules();
        let mut merged: BTreeMap<Key, State> = BTreeMap::new();
        for (key, state) in pages.into_iter().flat_map(|(rows, _)| rows) {
            let is_known = |horizon: &Key| if forward { key <= *horizon } else { key >= *horizon };
            if horizon.as_ref().is_none_or(is_known) {
                let known = merged.entry(key).or_default();
                *known = rules.sync(known, &state);
            }
        }
        let mut rows: Vec<_> = merged.into_iter().collect();
        if !forward {
            rows.reverse();
        }
        (rows, horizon)
    }
}
