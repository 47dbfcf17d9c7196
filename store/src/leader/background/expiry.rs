//! What goes by itself: items whose time is over, and records and clients' tokens that are old enough.
//!
//! The leader of a partition looks through the tables that have an attribute for it, and asks the partition's log to remove
//! each item whose time was over by this node's wall clock. The log decides by the item as it is when its turn comes: who was
//! faster and gave an item more time keeps it.
//!
//! Records and tokens grow old by the time that leaders saw pass ([`crate::leader::state_machine::changelog`]). A leader counts from when it first found itself
//! one, and anew in each term: no moment is counted twice.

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

/// How often a leader looks for items whose time is over.
const POLL: Duration = Duration::from_secs(1);
/// How long it rests between two pages of a table.
const REST: Duration = Duration::from_millis(20);
/// Of items whose time was over longer ago than this, five years, it is believed to be a mistake.
const LONG_AGO: u64 = 5 * 365 * 24 * 3600;

/// Removes what is too old from the partitions that this node leads.
pub(crate) struct Expiry {
    pub(crate) router: Arc<Router>,
    /// How often it tells the log how much time has passed.
    pub(crate) ages: Duration,
}

impl Expiry {
    /// Looks after one partition whenever this node leads it, for as long as it is polled.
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
            for entry in tables.values() {
                if let Some(attribute) = &entry.schema.extras.expiry
                    && let Err(error) = self.expire_items(member, entry, attribute).await
                {
                    tracing::debug!(group, %error, "items whose time is over stay for now");
                }
            }
        }
    }

    /// Tells the log how much time has passed. If that does not arrive, records stay longer.
    async fn age(&self, group: GroupId, by: Duration) {
        let by_ms = u64::try_from(by.as_millis()).unwrap_or(0);
        if let Err(error) = self.router.propose(group, Command::Age { by_ms }).await {
            tracing::debug!(group, %error, "records do not grow older for now");
        }
    }

    /// Removes the items of a table whose time is over.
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
            // As if there were a queue of what was found.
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

/// Whether an item's time is over at a second since 1970.
fn is_over(attribute: &str, now: u64) -> Condition {
    let number = |seconds: u64| Operand::Value(AttributeValue::N(Number::from(seconds)));
    let end = Operand::Path(Path::attribute(attribute));
    Condition::Between(end, number(now.saturating_sub(LONG_AGO)), number(now.saturating_sub(1)))
}
