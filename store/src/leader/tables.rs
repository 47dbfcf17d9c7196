//! Which tables there are, as this node knows it and as the catalogue's leader does; and how one comes and goes.
//!
//! Creating and deleting take steps between the catalogue and the partitions. Each step may be repeated by anyone. The
//! node that leads the catalogue looks now and then for tables whose creator or deleter went away half-way, and
//! finishes what they began.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;

use super::protocol::command::{Command, Reply, TableEntry, TableId, TableState};
use super::protocol::wire::{CATALOGUE, Operation, Outcome};
use super::route::{Router, is_sealed, odd};
use super::state_machine::catalogue::by_name;
use crate::api::BackendError;
use crate::api::backend::Alteration;
use crate::item::{Extras, TableSchema};
use crate::world::Clock;

/// How often unfinished tables are looked for, and so how long one may stay unfinished before
/// somebody else than its creator takes over.
const REPAIR: Duration = Duration::from_secs(3);

/// How long to wait until news of the catalogue have come to this node.
const HEARSAY: Duration = Duration::from_millis(500);

/// The catalogue of tables, for those who need one.
pub(crate) struct Tables {
    clock: Arc<dyn Clock>,
    router: Arc<Router>,
}

impl Tables {
    pub(crate) fn new(clock: Arc<dyn Clock>, router: Arc<Router>) -> Self {
        Self { clock, router }
    }

    /// The tables as this node's copy of the catalogue has them.
    pub(crate) fn copy(&self) -> Arc<BTreeMap<TableId, TableEntry>> {
        self.router.member(CATALOGUE).map(|catalogue| catalogue.state().tables()).unwrap_or_default()
    }

    /// The names of the tables that this node knows.
    pub(crate) fn known_names(&self) -> Vec<String> {
        self.copy().values().map(|entry| entry.schema.name.clone()).collect()
    }

    /// The table as this node's copy of the catalogue has it, if it serves there.
    pub(crate) fn known(&self, name: &str) -> Option<TableEntry> {
        // A state that soon passes is not taken from a copy that may be behind.
        let is_settled = |extras: &Extras| {
            !extras.is_restoring() && extras.global_table().is_none_or(|global| global.is_settled())
        };
        by_name(&self.copy(), name)
            .filter(|entry| entry.serves() && is_settled(&entry.schema.extras))
            .cloned()
    }

    /// All tables, as the catalogue's leader has them.
    pub(crate) async fn all(&self) -> Result<Arc<BTreeMap<TableId, TableEntry>>, BackendError> {
        match self.router.route(CATALOGUE, Operation::Tables).await? {
            Outcome::Tables(tables) => Ok(tables),
            other => Err(odd(&other)),
        }
    }

    /// The table as the catalogue's leader has it.
    pub(crate) async fn looked_up(&self, name: &str) -> Result<TableEntry, BackendError> {
        self.find(name).await?.ok_or_else(|| BackendError::TableNotFound(name.to_owned()))
    }

    /// The same, if there is one.
    pub(crate) async fn find(&self, name: &str) -> Result<Option<TableEntry>, BackendError> {
        Ok(by_name(&*self.all().await?, name).cloned())
    }

    /// The table of a name, from here if it is known here to serve.
    pub(crate) async fn entry(&self, name: &str) -> Result<TableEntry, BackendError> {
        match self.known(name) {
            Some(entry) => Ok(entry),
            None => self.looked_up(name).await,
        }
    }

    /// The number of a table that serves, as it is known here, or as it `is_looked_up`.
    pub(crate) async fn number(&self, name: &str, is_looked_up: bool) -> Result<TableId, BackendError> {
        let entry = if is_looked_up { self.looked_up(name).await? } else { self.entry(name).await? };
        if entry.serves() { Ok(entry.id) } else { Err(BackendError::TableNotFound(name.to_owned())) }
    }

    pub(crate) async fn create(&self, mut schema: TableSchema) -> Result<TableEntry, BackendError> {
        schema.extras.date(self.router.wall_ms());
        let name = schema.name.clone();
        let command = Command::CreateTable { schema, created_ns: self.clock.wall() };
        let entry = match self.router.route(CATALOGUE, Operation::Propose(command)).await? {
            Outcome::Applied(Reply::Table(entry)) => entry,
            Outcome::Applied(Reply::NameTaken(_)) => return Err(BackendError::TableInUse(name)),
            other => return Err(odd(&other)),
        };
        match self.open_everywhere(&entry).await {
            // Somebody else finished it, and it was deleted since: that it was created is true all the same.
            Err(BackendError::TableNotFound(_)) => Ok(entry),
            opened => opened,
        }
    }

    /// Marks a table as one that goes; [`Tables::drop_everywhere`] is what follows.
    pub(crate) async fn delete(&self, name: &str) -> Result<TableEntry, BackendError> {
        let command = Command::DeleteTable { name: name.to_owned() };
        match self.router.route(CATALOGUE, Operation::Propose(command)).await? {
            Outcome::Applied(Reply::Table(entry)) => Ok(entry),
            Outcome::Applied(Reply::NoSuchTable) => Err(BackendError::TableNotFound(name.to_owned())),
            Outcome::Applied(Reply::BeingCreated) => Err(BackendError::TableBeingCreated(name.to_owned())),
            other => Err(odd(&other)),
        }
    }

    /// Deletes a table, with all steps.
    pub(crate) async fn remove(&self, name: &str) -> Result<(), BackendError> {
        self.drop_everywhere(&self.delete(name).await?).await
    }

    /// Makes sure that every partition has this version of a table.
    pub(crate) async fn spread(&self, entry: &TableEntry) -> Result<(), BackendError> {
        if matches!(entry.state, TableState::Creating | TableState::Updating) {
            self.open_everywhere(entry).await?;
        }
        Ok(())
    }

    /// Alters a table, unless another one has taken its name.
    pub(crate) async fn amend(
        &self,
        entry: &TableEntry,
        change: &Alteration<'_>,
    ) -> Result<TableEntry, BackendError> {
        self.alter_numbered(&entry.schema.name, Some(entry.id), change).await
    }

    /// Opens a table in every partition, then makes it active.
    async fn open_everywhere(&self, entry: &TableEntry) -> Result<TableEntry, BackendError> {
        let (table, version, schema) = (entry.id, entry.version, entry.schema.as_ref());
        let open = || Command::OpenTable { table, version, schema: schema.clone() };
        self.in_every_partition(open).await?;
        self.catalogue_step(Command::ActivateTable { table, version }).await
    }

    /// Makes a table what `change` makes of it.
    pub(crate) async fn alter(
        &self,
        name: &str,
        change: &Alteration<'_>,
    ) -> Result<TableEntry, BackendError> {
        self.alter_numbered(name, None, change).await
    }

    async fn alter_numbered(
        &self,
        name: &str,
        number: Option<TableId>,
        change: &Alteration<'_>,
    ) -> Result<TableEntry, BackendError> {
        let altered = loop {
            let known = self.looked_up(name).await?;
            if number.is_some_and(|number| number != known.id) {
                return Err(BackendError::TableNotFound(name.to_owned()));
            }
            let (table, version, mut schema) = (known.id, known.version, change(&known.schema)?);
            schema.extras.date(self.router.wall_ms());
            let command = Command::AlterTable { table, version, schema };
            match self.router.route(CATALOGUE, Operation::Propose(command)).await? {
                Outcome::Applied(Reply::Table(entry)) => break entry,
                // Somebody else was faster: what comes of both is asked for anew.
                Outcome::Applied(Reply::Altered) => {}
                Outcome::Applied(Reply::NoSuchTable) => {
                    return Err(BackendError::TableNotFound(name.to_owned()));
                }
                Outcome::Applied(Reply::BeingCreated) => {
                    return Err(BackendError::TableBeingCreated(name.to_owned()));
                }
                other => return Err(odd(&other)),
            }
        };
        // It is so from now on. Whom this does not reach now hears of it later.
        if let Err(error) = self.open_everywhere(&altered).await {
            tracing::debug!(table = name, %error, "not every partition knows yet what the table has become");
        }
        self.heard_of(&altered).await;
        Ok(altered)
    }

    /// Waits a little until this node's copy of the catalogue has this version of a table, so that who changed it here sees
    /// that here.
    async fn heard_of(&self, altered: &TableEntry) {
        let deadline = self.clock.now() + HEARSAY;
        let is_old = || self.copy().get(&altered.id).is_some_and(|entry| entry.version < altered.version);
        while is_old() && self.clock.now() < deadline {
            self.clock.sleep(HEARSAY / 100).await;
        }
    }

    /// Drops a table in every partition, then frees its name.
    pub(crate) async fn drop_everywhere(&self, entry: &TableEntry) -> Result<(), BackendError> {
        self.in_every_partition(|| Command::DropTable { table: entry.id }).await?;
        match self.catalogue_step(Command::ForgetTable { table: entry.id }).await {
            // Somebody else took the last step.
            Ok(_) | Err(BackendError::TableNotFound(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Logs a command in every open partition. One that is sealed first leaves it to its children; one that is sealed later
    /// passes its effect on to them.
    async fn in_every_partition(&self, command: impl Fn() -> Command) -> Result<(), BackendError> {
        let deadline = self.router.deadline();
        loop {
            let partitions = self.router.partitions().into_iter();
            let steps = partitions.map(|group| self.router.route(group, Operation::Propose(command())));
            if !try_join_all(steps).await?.iter().any(is_sealed) {
                return Ok(());
            }
            self.router.await_map(deadline).await?;
        }
    }

    async fn catalogue_step(&self, command: Command) -> Result<TableEntry, BackendError> {
        match self.router.route(CATALOGUE, Operation::Propose(command)).await? {
            Outcome::Applied(Reply::Table(entry)) => Ok(entry),
            Outcome::Applied(Reply::NoSuchTable) => {
                Err(BackendError::TableNotFound(String::from("it was deleted meanwhile")))
            }
            other => Err(odd(&other)),
        }
    }

    /// Finishes what others left half-done, for as long as it is polled.
    pub(crate) async fn repair(&self) {
        let mut seen: Vec<(TableId, TableState)> = Vec::new();
        loop {
            self.clock.sleep(REPAIR).await;
            if !self.router.leads(CATALOGUE) {
                seen.clear();
                continue;
            }
            let tables = self.copy();
            let unfinished = tables.values().filter(|entry| entry.state != TableState::Active);
            let mut still = Vec::new();
            for entry in unfinished {
                let mark = (entry.id, entry.state);
                // Who is at work gets the time between two looks.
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
