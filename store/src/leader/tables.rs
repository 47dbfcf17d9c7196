//! Looks up, creates, alters and deletes tables, through this node's copy of the catalogue or through its leader.
//!
//! Creation and deletion take several steps between the catalogue and the partitions. Any node may repeat a step. The
//! catalogue's leader periodically completes the operations that their initiators abandoned.

use std::sync::Arc;
use std::time::Duration;

use super::protocol::command::{Command, Reply, TableId, TableState};
use super::protocol::control::Control;
use super::protocol::operation::Operation;
use super::protocol::outcome::Outcome;
use super::protocol::table::{Entries, Table};
use super::protocol::wire::CATALOGUE;
use super::route::partitions::in_all;
use super::route::{Router, odd};
use super::state_machine::catalogue::by_name;
use crate::api::backend::BackendError;
use crate::item::definition::TableDefinition;

/// How often unfinished tables are checked, and so how long their initiator has before the leader takes over.
const REPAIR: Duration = Duration::from_secs(3);

/// How long to wait for a change to reach this node's copy of the catalogue.
const PROPAGATION: Duration = Duration::from_millis(500);

/// A change of a table, or its rejection.
type Change<'a, E> = dyn Fn(&mut TableDefinition) -> Result<(), E> + Send + Sync + 'a;

/// Reads and changes the catalogue.
pub(crate) struct Tables {
    pub(crate) router: Arc<Router>,
}

impl Tables {
    /// The tables as this node's copy of the catalogue has them.
    pub(crate) fn copy(&self) -> Arc<Entries> {
        self.router.member(CATALOGUE).map(|catalogue| catalogue.state().entries()).unwrap_or_default()
    }

    /// The names of the tables that this node knows.
    pub(crate) fn known_names(&self) -> Vec<String> {
        self.copy().values().map(|entry| entry.schema.name.clone()).collect()
    }

    /// The table as this node's copy of the catalogue has it, if it serves there.
    pub(crate) fn known(&self, name: &str) -> Option<Table> {
        // A transient state is not taken from a copy that may be stale.
        by_name(&self.copy(), name).filter(|entry| entry.serves() && entry.is_settled()).cloned()
    }

    /// All tables, as the catalogue's leader has them.
    pub(crate) async fn all(&self) -> Result<Arc<Entries>, BackendError> {
        match self.router.route(CATALOGUE, Operation::Tables).await? {
            Outcome::Tables(tables) => Ok(tables),
            other => Err(odd(&other)),
        }
    }

    /// The table as the catalogue's leader has it.
    pub(crate) async fn looked_up(&self, name: &str) -> Result<Table, BackendError> {
        self.find(name).await?.ok_or_else(|| BackendError::TableNotFound(name.to_owned()))
    }

    /// The same, if there is one.
    pub(crate) async fn find(&self, name: &str) -> Result<Option<Table>, BackendError> {
        Ok(by_name(&*self.all().await?, name).cloned())
    }

    /// The latest version of this very table, unless it is gone.
    pub(crate) async fn current(&self, entry: &Table) -> Result<Option<Table>, BackendError> {
        Ok(self.all().await?.get(&entry.id).cloned())
    }

    /// A table from this node's copy if it is [`known`](Self::known) there, else from the catalogue's leader.
    pub(crate) async fn entry(&self, name: &str) -> Result<Table, BackendError> {
        match self.known(name) {
            Some(entry) => Ok(entry),
            // Boxed, so that the future of every request stays small.
            None => Box::pin(self.looked_up(name)).await,
        }
    }

    /// The id of a table that serves. If `is_looked_up`, this node's copy is not used.
    pub(crate) async fn number(&self, name: &str, is_looked_up: bool) -> Result<TableId, BackendError> {
        let entry = if is_looked_up { self.looked_up(name).await? } else { self.entry(name).await? };
        if entry.serves_items() { Ok(entry.id) } else { Err(BackendError::TableNotFound(name.to_owned())) }
    }

    pub(crate) async fn create(&self, table: TableDefinition) -> Result<Table, BackendError> {
        self.create_at(table, self.router.clock.wall()).await
    }

    /// The same, with the time that the table is to have.
    pub(crate) async fn create_at(
        &self,
        mut table: TableDefinition,
        created_ns: i64,
    ) -> Result<Table, BackendError> {
        table.schema.extras.date(self.router.wall_ms());
        let name = table.schema.name.clone();
        let command = Command::CreateTable { schema: table.into_stored(), created_ns };
        let entry = table_of(self.router.propose(CATALOGUE, command).await?, &name)?;
        match self.open_everywhere(&entry).await {
            // Another node completed the creation, and the table was deleted since. The creation still succeeded.
            Err(BackendError::TableNotFound(_)) => Ok(entry),
            opened => opened.map_err(unfinished),
        }
    }

    /// Begins to delete this version of a table. None if it has changed since.
    ///
    /// A table with series in the archive is only closed, and the archiver deletes it. For another,
    /// [`Tables::drop_everywhere`] must follow.
    pub(crate) async fn delete(&self, entry: &Table) -> Result<Option<Table>, BackendError> {
        if entry.state == TableState::Deleting || entry.is_closing() {
            return Ok(Some(entry.clone()));
        }
        let mut table = entry.definition();
        if table.settings.archiving.series().next().is_none() {
            return self.discard(entry).await;
        }
        table.settings.archiving.is_closing = true;
        self.swap(entry, table).await
    }

    /// Marks this version of a table as being deleted, whatever the archive lacks. None if it has changed since.
    pub(crate) async fn discard(&self, entry: &Table) -> Result<Option<Table>, BackendError> {
        let control = Control::DeleteTable { table: entry.id, version: entry.version };
        unless_altered(self.router.route(CATALOGUE, Operation::Control(Box::new(control))).await?, entry)
    }

    /// Deletes this very table, in whatever version.
    pub(crate) async fn remove(&self, entry: &Table) -> Result<(), BackendError> {
        while let Some(current) = self.current(entry).await? {
            match self.delete(&current).await? {
                Some(deleted) if deleted.is_closing() => break,
                Some(deleted) => return self.drop_everywhere(&deleted).await,
                None => {}
            }
        }
        Ok(())
    }

    /// Makes sure that every partition has this version of a table.
    pub(crate) async fn spread(&self, entry: &Table) -> Result<(), BackendError> {
        if matches!(entry.state, TableState::Creating | TableState::Updating) {
            self.open_everywhere(entry).await?;
        }
        Ok(())
    }

    /// Opens a table in every partition, then makes it active.
    async fn open_everywhere(&self, entry: &Table) -> Result<Table, BackendError> {
        let (table, version, schema) = (entry.id, entry.version, entry.schema.as_ref());
        let open = Command::OpenTable { table, version, schema: schema.clone() };
        in_all(&self.router, Operation::Propose(open)).await?;
        self.catalogue_step(Command::ActivateTable { table, version }).await
    }

    /// Changes a table in one step. `change` may be called several times.
    pub(crate) async fn alter<E: From<BackendError>>(
        &self,
        name: &str,
        change: &Change<'_, E>,
    ) -> Result<Table, E> {
        self.alter_numbered(name, None, change).await
    }

    /// The same, unless another table has taken its name.
    pub(crate) async fn amend<E: From<BackendError>>(
        &self,
        entry: &Table,
        change: &Change<'_, E>,
    ) -> Result<Table, E> {
        self.alter_numbered(&entry.schema.name, Some(entry.id), change).await
    }

    async fn alter_numbered<E: From<BackendError>>(
        &self,
        name: &str,
        number: Option<TableId>,
        change: &Change<'_, E>,
    ) -> Result<Table, E> {
        loop {
            let known = self.looked_up(name).await?;
            if number.is_some_and(|number| number != known.id) {
                return Err(BackendError::TableNotFound(name.to_owned()).into());
            }
            let mut table = known.definition();
            change(&mut table)?;
            // If another change came first, this one is made again on top of it.
            if let Some(altered) = self.swap(&known, table).await? {
                return Ok(altered);
            }
        }
    }

    /// Replaces this version of a table. None if it has changed since.
    async fn swap(&self, known: &Table, mut table: TableDefinition) -> Result<Option<Table>, BackendError> {
        table.schema.extras.date(self.router.wall_ms());
        let command =
            Command::AlterTable { table: known.id, version: known.version, schema: table.into_stored() };
        let Some(altered) = unless_altered(self.router.propose(CATALOGUE, command).await?, known)? else {
            return Ok(None);
        };
        // The change is committed. A partition that misses this gets it from the repair.
        if let Err(error) = self.open_everywhere(&altered).await {
            let table = &known.schema.name;
            tracing::debug!(table, %error, "not every partition knows yet what the table has become");
        }
        self.await_local_copy(&altered).await;
        Ok(Some(altered))
    }

    /// Waits briefly until this node's copy has this version of a table, so that a client reads its own change here.
    async fn await_local_copy(&self, altered: &Table) {
        let deadline = self.router.clock.now() + PROPAGATION;
        let is_old = || self.copy().get(&altered.id).is_some_and(|entry| entry.version < altered.version);
        while is_old() && self.router.clock.now() < deadline {
            self.router.clock.sleep(PROPAGATION / 100).await;
        }
    }

    /// Drops a table in every partition, then frees its name.
    pub(crate) async fn drop_everywhere(&self, entry: &Table) -> Result<(), BackendError> {
        in_all(&self.router, Operation::Propose(Command::DropTable { table: entry.id })).await?;
        match self.catalogue_step(Command::ForgetTable { table: entry.id }).await {
            // Another node took the last step.
            Ok(_) | Err(BackendError::TableNotFound(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn catalogue_step(&self, command: Command) -> Result<Table, BackendError> {
        table_of(self.router.propose(CATALOGUE, command).await?, "it was deleted meanwhile")
    }

    /// Completes abandoned creations, changes and deletions, for as long as it is polled.
    pub(crate) async fn repair(&self) {
        let mut seen: Vec<(TableId, TableState)> = Vec::new();
        loop {
            self.router.clock.sleep(REPAIR).await;
            if !self.router.leads(CATALOGUE) {
                seen.clear();
                continue;
            }
            let tables = self.copy();
            let unfinished = tables.values().filter(|entry| entry.state != TableState::Active);
            let mut still = Vec::new();
            for entry in unfinished {
                let mark = (entry.id, entry.state);
                // The initiator has one interval to finish.
                let outcome = match entry.state {
                    _ if !seen.contains(&mark) => Ok(()),
                    TableState::Deleting => self.drop_everywhere(entry).await,
                    _ => self.open_everywhere(entry).await.map(drop),
                };
                if let Err(error) = outcome {
                    tracing::debug!(table = entry.schema.name, %error, "an unfinished table waits for the next look");
                }
                still.push(mark);
            }
            seen = still;
        }
    }
}

/// The error of a later step. The first is committed and the repair follows, so it must not look like a rejection.
pub(crate) fn unfinished(error: BackendError) -> BackendError {
    match error {
        BackendError::Unavailable(why) => BackendError::Unknown(why),
        other => other,
    }
}

/// The table in the catalogue's reply to a compare-and-set, or none if that failed.
fn unless_altered(outcome: Outcome, known: &Table) -> Result<Option<Table>, BackendError> {
    match outcome {
        Outcome::Applied(Reply::Altered) => Ok(None),
        outcome => table_of(outcome, &known.schema.name).map(Some),
    }
}

/// The table in the catalogue's reply to a command about `name`.
fn table_of(outcome: Outcome, name: &str) -> Result<Table, BackendError> {
    match outcome {
        Outcome::Applied(Reply::Table(entry)) => Ok(Table::new(entry)?),
        Outcome::Applied(Reply::NameTaken(_)) => Err(BackendError::TableInUse(name.to_owned())),
        Outcome::Applied(Reply::NoSuchTable) => Err(BackendError::TableNotFound(name.to_owned())),
        Outcome::Applied(Reply::BeingCreated) => Err(BackendError::TableBeingCreated(name.to_owned())),
        other => Err(odd(&other)),
    }
}
