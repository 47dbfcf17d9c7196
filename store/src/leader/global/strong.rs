//! Requests to a strongly consistent global table.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::select_ok;
use parking_lot::Mutex;
use rand::rngs::ChaCha8Rng;
use rand::{Rng as _, SeedableRng};

use super::paxos::{Progress, Proposer};
use super::regions::{Heads, RegionRequest, Regions, Target};
use super::replica_service::ReplicaService;
use crate::api::backend::{BackendError, Page};
use crate::bugs::Bug;
use crate::item::Item;
use crate::item::global::{GlobalTable, Mode};
use crate::item::key::{KeyRange, PrimaryKey};
use crate::leader::protocol::global_items::register::Step;
use crate::leader::protocol::table::Table;
use crate::leader::route::unavailable;
use crate::mutation::{Mutation, MutationRefused, MutationReply, apply};
use crate::world::World;

/// How long a request on one item may take. Clients wait a little longer.
const PATIENCE: Duration = Duration::from_millis(1500);

/// How often a region that is behind checks whether it has caught up.
const CATCH_UP: Duration = Duration::from_millis(20);

/// What requests to such tables need.
pub(crate) struct StrongTables {
    regions: Arc<Regions>,
    local: Arc<ReplicaService>,
    seeds: Mutex<ChaCha8Rng>,
}

/// One such table.
pub(crate) struct StrongTable<'a> {
    all: &'a StrongTables,
    entry: Table,
    global: GlobalTable,
}

impl StrongTables {
    pub(crate) fn new(world: &World, regions: Arc<Regions>, local: Arc<ReplicaService>) -> Self {
        Self { regions, local, seeds: Mutex::new(world.rng.stream("paxos")) }
    }

    /// None for any other kind of table.
    pub(crate) async fn table(&self, name: &str) -> Result<Option<StrongTable<'_>>, BackendError> {
        let entry = self.local.tables.entry(name).await?;
        match entry.global().filter(|global| global.mode == Mode::Strong).cloned() {
            Some(global) if global.is_settled() => Ok(Some(StrongTable { all: self, entry, global })),
            Some(_) => Err(unavailable("the table's replicas are being created or deleted")),
            None => Ok(None),
        }
    }
}

impl StrongTable<'_> {
    fn proposer(&self, key: Vec<u8>) -> Proposer<'_> {
        let StrongTables { regions, local, seeds } = self.all;
        // With the time, since a seed may repeat itself.
        let rng =
            ChaCha8Rng::seed_from_u64(seeds.lock().next_u64() ^ local.router.clock.wall().cast_unsigned());
        let (table, global) = (self.entry.schema.name.as_str(), &self.global);
        Proposer { regions, local, table, global, key, rng, progress: Progress::default() }
    }

    pub(crate) async fn write(
        &self,
        mutation: &Mutation,
    ) -> Result<Result<MutationReply, MutationRefused>, BackendError> {
        let mut proposer = self.proposer(mutation.key.storage_key());
        let change = |old: Option<&Item>| apply(mutation, &self.entry.schema, old);
        let outcome = self.all.local.router.within(PATIENCE, proposer.write(&change)).await;
        outcome.ok_or_else(|| proposer.progress.error())
    }

    pub(crate) async fn get(&self, key: &PrimaryKey) -> Result<Option<Item>, BackendError> {
        let (router, mut proposer) = (&self.all.local.router, self.proposer(key.storage_key()));
        if router.bugs.has(Bug::StrongReadStaysLocal) {
            return Ok(proposer.ask(&self.global.region, None).await?.decided.item);
        }
        let decided = router.within(PATIENCE, proposer.read()).await;
        decided.map(|decided| decided.item).ok_or_else(|| unavailable("two regions did not agree in time"))
    }

    /// A page of this region's items, read after the keys that it covers were brought up to date.
    pub(crate) async fn page<F>(
        &self,
        range: &KeyRange,
        forward: bool,
        read: impl Fn() -> F,
    ) -> Result<Page, BackendError>
    where
        F: Future<Output = Result<Page, BackendError>>,
    {
        let mut current: Option<Vec<u8>> = None;
        loop {
            let page = read().await?;
            let last = page.items.last().filter(|_| page.more);
            let last = last.and_then(|item| self.entry.schema.key_of_item(item).ok());
            let Some(last) = last.map(|key| key.storage_key()) else {
                self.synchronize(range).await?;
                return read().await;
            };
            if current.is_some_and(|end| if forward { last <= end } else { last >= end }) {
                return Ok(page);
            }
            let end = Bound::Included(last.clone());
            self.synchronize(&if forward { (range.0.clone(), end) } else { (end, range.1.clone()) }).await?;
            current = Some(last);
        }
    }

    /// Gives this region every write in a range that was acknowledged before the call.
    async fn synchronize(&self, range: &KeyRange) -> Result<(), BackendError> {
        let others: Vec<_> =
            self.global.others().map(|(region, _)| self.compare(region, range).boxed()).collect();
        select_ok(others).await.map(drop)
    }

    /// This region and another form a quorum, so an item on which they agree is current.
    async fn compare(&self, region: &str, range: &KeyRange) -> Result<(), BackendError> {
        let target = |region| Target::new(&self.entry.schema.name, &self.global, region);
        let mut low = Some(range.0.clone());
        while let Some(from) = low {
            let rest = (from, range.1.clone());
            let (ours, our_next) = self.all.local.heads(&target(&self.global.region), &rest).await?;
            let part = (rest.0, our_next.clone().map_or(rest.1, Bound::Excluded));
            let (theirs, next): Heads =
                self.all.regions.call(region, &RegionRequest::Heads(target(region), part)).await?;
            let next = next.or(our_next);
            let mut stale: Vec<_> = ours.iter().filter(|(_, head)| head.1).map(|(key, _)| key).collect();
            let newer =
                theirs.iter().filter(|(key, head)| **head > ours.get(*key).copied().unwrap_or_default());
            stale.extend(newer.map(|(key, _)| key));
            for key in stale {
                let caught_up = self.all.local.router.within(PATIENCE, self.catch_up(key.clone())).await;
                caught_up.unwrap_or_else(|| Err(unavailable("this region has not caught up")))?;
            }
            low = next.map(Bound::Included);
        }
        Ok(())
    }

    async fn catch_up(&self, key: Vec<u8>) -> Result<(), BackendError> {
        let mut proposer = self.proposer(key);
        let decided = proposer.read().await;
        while proposer.ask(&self.global.region, Some(Step::Learn(decided.clone()))).await?.decided.number
            < decided.number
        {
            self.all.local.router.clock.sleep(CATCH_UP).await;
        }
        Ok(())
    }
}
