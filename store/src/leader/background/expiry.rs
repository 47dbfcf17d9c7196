//! Deletes items whose TTL has expired, and ages and collects change records and idempotency tokens.
//!
//! A partition's leader scans the tables that have a TTL attribute, and proposes to delete each item that has expired by its
//! wall clock. The deletion is conditional, so an item whose TTL is extended first survives.
//!
//! Records and tokens age by the time that leaders have observed ([`crate::leader::state_machine::changelog`]). A leader
//! counts from when it first sees itself lead in a term, so no interval is counted twice.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join3, try_join_all};

use crate::api::backend::BackendError;
use crate::bugs::Bug;
use crate::expression::{Condition, Operand, Path};
use crate::item::key::PrimaryKey;
use crate::item::{AttributeValue, Item, Number};
use crate::leader::protocol::command::Command;
use crate::leader::protocol::control::Control;
use crate::leader::protocol::group::Role;
use crate::leader::protocol::table::Table;
use crate::leader::protocol::wire::GroupId;
use crate::leader::raft::raft_group::RaftGroup;
use crate::leader::route::{Router, unreadable};
use crate::mutation::{Action, Mutation};
use crate::world::Mono;

/// How often a leader scans for expired items.
const POLL: Duration = Duration::from_secs(1);
/// The pause after a page of a scan in which nothing had expired.
const REST: Duration = Duration::from_millis(20);
/// How many items are deleted at once. One at a time would not keep up with concurrent writers.
const AT_ONCE: usize = 256;
/// A TTL more than five years in the past is taken for a mistake, and ignored.
const LONG_AGO: u64 = 5 * 365 * 24 * 3600;

/// Expires data in the partitions that this node leads.
pub(crate) struct Expiry {
    pub(crate) router: Arc<Router>,
    /// How often the elapsed time is logged.
    pub(crate) ages: Duration,
    /// How long an expired item stays.
    pub(crate) delay: Duration,
}

impl Expiry {
    /// Expires one partition's data whenever this node leads it, for as long as it is polled.
    pub(crate) async fn watch(&self, member: &RaftGroup) {
        join3(self.keep_age(member), self.collect_garbage(member), self.expire_tables(member)).await;
    }

    async fn keep_age(&self, member: &RaftGroup) {
        let mut since: Option<(u64, Mono)> = None;
        loop {
            self.router.clock.sleep(POLL).await;
            let status = member.status();
            if status.role != Role::Leader {
                since = None;
                continue;
            }
            let now = self.router.clock.now();
            let begin = since.filter(|(term, _)| *term == status.term).map_or(now, |(_, begin)| begin);
            since = Some((status.term, begin));
            if now - begin >= self.ages {
                since = Some((status.term, now));
                if member.state().grows_old().unwrap_or(true) {
                    self.age(member.id(), now - begin).await;
                }
            }
        }
    }

    /// One log entry deletes only so many records and tokens. This logs as many more as it takes.
    async fn collect_garbage(&self, member: &RaftGroup) {
        loop {
            self.router.clock.sleep(POLL).await;
            while member.status().role == Role::Leader && member.state().has_garbage().unwrap_or(false) {
                if let Err(error) = self.router.control(member.id(), Control::Collect).await {
                    tracing::debug!(group = member.id(), %error, "old records and tokens stay for now");
                    break;
                }
            }
        }
    }

    async fn expire_tables(&self, member: &RaftGroup) {
        loop {
            self.router.clock.sleep(POLL).await;
            if member.status().role != Role::Leader || member.state().position().phase.is_sealed() {
                continue;
            }
            for entry in member.state().entries().values().filter(|entry| entry.serves_items()) {
                if let Some(attribute) = &entry.schema.extras.expiry
                    && let Err(error) = self.expire_items(member, entry, attribute).await
                {
                    tracing::debug!(group = member.id(), %error, "items whose time is over stay for now");
                }
            }
        }
    }

    /// Logs the elapsed time. If that fails, records are only kept longer.
    async fn age(&self, group: GroupId, by: Duration) {
        let by_ms = u64::try_from(by.as_millis()).unwrap_or(0);
        if let Err(error) = self.router.propose(group, Command::Age { by_ms }).await {
            tracing::debug!(group, %error, "records do not grow older for now");
        }
    }

    async fn expire_items(
        &self,
        member: &RaftGroup,
        entry: &Table,
        attribute: &str,
    ) -> Result<(), BackendError> {
        let clock = &self.router.clock;
        // With the planted bug, expired items wait in one queue.
        let at_once = if self.router.bugs.has(Bug::ExpiresRenewed) { 1 } else { AT_ONCE };
        let (mut behind, mut due, mut removed_at) = (None, Vec::new(), clock.now());
        loop {
            let page = member.state().items_behind(entry.id, behind);
            let (items, has_more) = page.map_err(unreadable)?;
            let now = (self.router.wall_ms() / 1000).saturating_sub(self.delay.as_secs());
            let (is_over, known) = (is_over(attribute, now), due.len());
            let key_of = |item: &Item| entry.schema.key_of_item(item).ok();
            due.extend(items.iter().filter(|item| is_over.holds(item)).filter_map(key_of));
            let found_any = due.len() > known;
            behind = items.last().filter(|_| has_more).and_then(key_of).map(|key| key.storage_key());
            if behind.is_none() || due.len() >= at_once || clock.now() - removed_at >= POLL {
                for keys in std::mem::take(&mut due).chunks(at_once) {
                    try_join_all(keys.iter().map(|key| self.remove(member.id(), entry, key, &is_over)))
                        .await?;
                }
                removed_at = clock.now();
            }
            match behind {
                None => return Ok(()),
                Some(_) if found_any => tokio::task::yield_now().await,
                Some(_) => clock.sleep(REST).await,
            }
        }
    }

    async fn remove(
        &self,
        group: GroupId,
        entry: &Table,
        key: &PrimaryKey,
        is_over: &Condition,
    ) -> Result<(), BackendError> {
        let condition = if self.router.bugs.has(Bug::ExpiresRenewed) {
            // As if expired items waited in a queue.
            self.router.clock.sleep(POLL).await;
            None
        } else {
            Some(is_over.clone())
        };
        let table = entry.schema.name.clone();
        let mutation = Box::new(Mutation { table, key: key.clone(), action: Action::Delete, condition });
        let command = Command::Expire { table: entry.id, mutation, at_ms: self.router.wall_ms() };
        self.router.propose(group, command).await.map(drop)
    }
}

/// The condition that an item has expired at `now`, in seconds since 1970.
fn is_over(attribute: &str, now: u64) -> Condition {
    let number = |seconds: u64| Operand::Value(AttributeValue::N(Number::from(seconds)));
    let end = Operand::Path(Path::attribute(attribute));
    Condition::Between(end, number(now.saturating_sub(LONG_AGO)), number(now.saturating_sub(1)))
}
