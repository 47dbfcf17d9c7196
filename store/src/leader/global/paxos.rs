//! The proposer for one item of a strongly consistent global table.
//!
//! The acceptors are the three regions, each durable through the Raft group of the item's partition. Any two form a quorum. A
//! write runs both phases of Paxos for the item's next version. A read asks a quorum, and proposes only to finish a write that
//! has stalled.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rand::RngExt as _;
use rand::rngs::ChaCha8Rng;

use super::regions::{RegionRequest, Regions, Target};
use super::replica_service::ReplicaService;
use crate::api::backend::BackendError;
use crate::api::exception::Exception;
use crate::item::Item;
use crate::item::global::GlobalTable;
use crate::leader::protocol::global_items::register::{Decision, Register, Step};
use crate::leader::route::unavailable;
use crate::mutation::{Applied, Change, MutationRefused, MutationReply};

/// How many regions form a quorum.
const QUORUM: usize = 2;

/// The unit of waiting for another proposer.
const BACKOFF: Duration = Duration::from_millis(10);

/// How often a read waits for a write in progress before it finishes that itself.
const WAITS: u32 = 6;

type Outcome = Result<MutationReply, MutationRefused>;

/// One request on one item.
pub(crate) struct Proposer<'a> {
    pub(crate) regions: &'a Regions,
    pub(crate) local: &'a ReplicaService,
    pub(crate) table: &'a str,
    pub(crate) global: &'a GlobalTable,
    pub(crate) key: Vec<u8>,
    pub(crate) rng: ChaCha8Rng,
    pub(crate) progress: Progress,
}

/// What a request has learnt so far. It decides the error if time runs out.
#[derive(Default)]
pub(crate) struct Progress {
    /// The newest version known to be decided.
    base: Decision,
    /// The highest round seen.
    round: u64,
    /// The number and the response of the version that it has proposed, until that is known to have lost.
    proposed: Option<(u64, Outcome)>,
    was_preempted: bool,
}

impl Progress {
    pub(crate) fn error(&self) -> BackendError {
        if self.proposed.is_some() {
            BackendError::Unknown(String::from("two regions did not confirm the write in time"))
        } else if self.was_preempted {
            Exception::ReplicatedWriteConflict.error("The item is being modified by another request")
        } else {
            unavailable("no other region responds")
        }
    }
}

impl Proposer<'_> {
    /// One region's register, after the step if there is one.
    pub(crate) async fn ask(&self, region: &str, step: Option<Step>) -> Result<Register, BackendError> {
        let (target, key) = (Target::new(self.table, self.global, region), self.key.clone());
        if region == self.global.region {
            self.local.paxos(&target, key, step).await
        } else {
            self.regions.call(region, &RegionRequest::Paxos(target, key, step)).await
        }
    }

    /// Asks all regions, and returns the first quorum that `agrees`. Gives up as soon as one has moved on.
    async fn quorum(
        &mut self,
        step: Option<Step>,
        agrees: impl Fn(&Register) -> bool,
    ) -> Option<Vec<Register>> {
        let (mut agreed, mut seen) = (Vec::new(), Vec::new());
        let mut asked = FuturesUnordered::new();
        for region in self.global.replicas.keys() {
            asked.push(self.ask(region, step.clone()));
        }
        while agreed.len() < QUORUM
            && let Some(response) = asked.next().await
        {
            match response {
                Ok(register) if agrees(&register) => agreed.push(register),
                Ok(register) if register.decided.number >= self.progress.base.number => {
                    seen.push(register);
                    break;
                }
                _ => {}
            }
        }
        drop(asked);
        self.progress.was_preempted = !seen.is_empty();
        for register in agreed.iter().chain(&seen) {
            self.observe(register);
        }
        (agreed.len() == QUORUM).then_some(agreed)
    }

    fn observe(&mut self, register: &Register) {
        if register.decided.number >= self.progress.base.number {
            self.progress.base = register.decided.clone();
            self.progress.round = self.progress.round.max(register.promised.0);
        }
    }

    async fn back_off(&mut self, failures: u32) {
        let pause = BACKOFF.mul_f64(self.rng.random_range(0.2..1.0) * f64::from(1 << failures.min(4)));
        self.local.router.clock.sleep(pause).await;
    }

    /// The version that was current at some moment of the call.
    pub(crate) async fn read(&mut self) -> Decision {
        // A write that was acknowledged before the call is decided or accepted in every quorum.
        let mut needed = u64::MAX;
        for _ in 0..WAITS {
            if let Some(registers) = self.quorum(None, |_| true).await {
                let newest =
                    registers.iter().map(|one| one.decided.number + u64::from(one.accepted.is_some()));
                needed = needed.min(newest.max().unwrap_or(u64::MAX));
                if self.progress.base.number >= needed {
                    return self.progress.base.clone();
                }
            }
            self.local.router.clock.sleep(BACKOFF).await;
        }
        let keep = |_: Option<&Item>| Applied { change: Change::Keep, reply: Ok(MutationReply::default()) };
        drop(self.write(&keep).await);
        self.progress.base.clone()
    }

    /// Applies a change exactly once. Without a quorum this never returns, so the caller sets a deadline.
    pub(crate) async fn write(&mut self, change: &(dyn Fn(Option<&Item>) -> Applied + Sync)) -> Outcome {
        let (me, mut failures) = (self.rng.random::<u64>(), 0);
        if let Ok(register) = self.ask(&self.global.region, None).await {
            self.observe(&register);
        }
        loop {
            let base = self.progress.base.clone();
            match self.progress.proposed.as_ref().filter(|(number, _)| *number <= base.number) {
                Some((number, outcome)) if base.writer_of(*number) == Some(me) => return outcome.clone(),
                Some((number, _)) if base.writer_of(*number).is_some() => self.progress.proposed = None,
                // So many versions have followed that its fate is forgotten.
                Some(_) => std::future::pending().await,
                None => {}
            }
            self.progress.round += 1;
            let ballot = (self.progress.round, me);
            let has_promised = |one: &Register| one.decided.number == base.number && one.promised == ballot;
            if let Some(promises) =
                self.quorum(Some(Step::Prepare { base: base.clone(), ballot }), has_promised).await
            {
                let accepted =
                    promises.into_iter().filter_map(|one| one.accepted).max_by_key(|(ballot, _)| *ballot);
                let value = match (accepted, change(base.item.as_ref())) {
                    (Some((_, value)), _) => value,
                    (None, Applied { change: Change::Keep, reply }) => return reply,
                    (None, Applied { change, reply }) => {
                        self.progress.proposed = Some((base.number + 1, reply));
                        base.next(me, if let Change::Put(item) = change { Some(item) } else { None })
                    }
                };
                let has_accepted = |one: &Register| {
                    one.accepted
                        .as_ref()
                        .is_some_and(|(at, what)| (*at, what.number) == (ballot, value.number))
                };
                if self
                    .quorum(Some(Step::Accept { value: value.clone(), ballot }), has_accepted)
                    .await
                    .is_some()
                {
                    self.learn(value).await;
                }
            }
            if self.progress.base.number == base.number {
                self.back_off(failures).await;
                failures += 1;
            }
        }
    }

    /// Has one region apply a decided version, this one if it can. Replication takes it from there to the others.
    async fn learn(&mut self, value: Decision) {
        let global = self.global;
        let regions: Vec<_> =
            [global.region.as_str()].into_iter().chain(global.others().map(|(name, _)| name)).collect();
        for region in regions {
            if let Ok(register) = self.ask(region, Some(Step::Learn(value.clone()))).await
                && register.decided.number >= value.number
            {
                return self.observe(&register);
            }
        }
    }
}
