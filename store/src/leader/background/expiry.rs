//! Deletes items whose TTL has expired, and ages change records and idempotency tokens.
//!
//! A partition's leader scans the tables that have a TTL attribute, and proposes to delete each item that has expired by its
//! wall clock. The deletion is conditional, so an item whose TTL is extended first survives.
//!
//! Records and tokens age by the time that leaders have observed ([`crate::leader::state_machine::changelog`]). A leader
//! counts from when it first sees itself lead in a term, so no interval is counted twice.

use std::sync::Arc;
use std::time::Duration;

use crate::api::BackendError;
use crate::bugs::Bug;
use crate::expression::{Condition, Operand, Path};
use crate::item::{AttributeValue, Item, Number};
use crate::leader::protocol::command::Command;
use crate::leader::protocol::group::Role;
use crate::leader::protocol::table::Table;
use crate::leader::protocol::wire::GroupId;
use crate::leader::raft::raft_group::RaftGroup;
use crate::leader::route::{Router, unreadable};
use crate::mutation::{Action, Mutation};
use crate::world::Mono;

/// How often a leader scans for expired items.
const POLL: Duration = Duration::from_secs(1);
/// The pause between two pages of a scan.
const REST: Duration = Duration::from_millis(20);
/// A TTL more than five years in the past is taken for a mistake, and ignored.
const LONG_AGO: u64 = 5 * 365 * 24 * 3600;

/// Expires data in the partitions that this node leads.
pub(crate) struct Expiry {
    pub(crate) router: Arc<Router>,
    /// How often the elapsed time is logged.
    pub(crate) ages: Duration,
}

impl Expiry {
    /// Expires one partition's data whenever this node leads it, for as long as it is polled.
    pub(crate) async fn watch(&self, member: &RaftGroup) {
        let group = member.id();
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
            let tables = member.state().entries();
            if now - begin >= self.ages {
                since = Some((status.term, now));
                if member.state().grows_old().unwrap_or(true) {
                    self.age(group, now - begin).await;
                }
            }
            if member.state().position().phase.is_sealed() {
                continue;
            }
            for entry in tables.values().filter(|entry| entry.serves_items()) {
                if let Some(attribute) = &entry.schema.extras.expiry
                    && let Err(error) = self.expire_items(member, entry, attribute).await
                {
                    tracing::debug!(group, %error, "items whose time is over stay for now");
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
        let mut behind = None;
        loop {
            let page = member.state().items_behind(entry.id, behind);
            let (items, has_more) = page.map_err(unreadable)?;
            let is_over = is_over(attribute, self.router.wall_ms() / 1000);
            for item in items.iter().filter(|item| is_over.holds(item)) {
                self.remove(member.id(), entry, item, &is_over).await?;
            }
            let last = items.last().and_then(|item| entry.schema.key_of_item(item).ok());
            let (Some(last), true) = (last, has_more) else { return Ok(()) };
            behind = Some(last.storage_key());
            self.router.clock.sleep(REST).await;
        }
    }

    async fn remove(
        &self,
        group: GroupId,
        entry: &Table,
        item: &Item,
        is_over: &Condition,
    ) -> Result<(), BackendError> {
        let Ok(key) = entry.schema.key_of_item(item) else { return Ok(()) };
        let condition = if self.router.bugs.has(Bug::ExpiresRenewed) {
            // As if expired items waited in a queue.
            self.router.clock.sleep(POLL).await;
            None
        } else {
            Some(is_over.clone())
        };
        let table = entry.schema.name.clone();
        let mutation = Box::new(Mutation { table, key, action: Action::Delete, condition });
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
