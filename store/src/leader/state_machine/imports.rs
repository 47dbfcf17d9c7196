//! How a partition's log applies changes from other regions and from the archive.

use std::io;

use super::items::{Cause, Items};
use crate::api::features::{Conflict, ConflictingWrite};
use crate::bugs::Bug;
use crate::engine::{GroupRows, GroupWrite};
use crate::item::Item;
use crate::item::global::{GlobalTable, Mode, Resolution};
use crate::leader::protocol::control::Import;
use crate::leader::protocol::global_items::register::{Register, Step};
use crate::leader::protocol::global_items::update::Update;
use crate::leader::protocol::global_items::versions::{Version, Versions};
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::row_format::{conflicts_of, decode, encode, is_held, item};
use crate::leader::protocol::table::Table;
use crate::mutation::Change;

/// How many conflicts of an item are kept.
const MAX_CONFLICTS: usize = 8;

/// One table of a partition, while a log entry is applied.
pub(crate) struct Importer<'a, 'rows> {
    pub(crate) items: &'a mut Items,
    pub(crate) rows: &'a mut GroupWrite<'rows>,
    pub(crate) entry: &'a mut Table,
    pub(crate) cause: Cause,
}

impl Importer<'_, '_> {
    /// The outcome is `NoSuchTable` if the import is for another replica or another attempt.
    pub(crate) fn apply(mut self, import: Import) -> io::Result<Outcome> {
        let settings = self.entry.settings().clone();
        Ok(match (import, &settings.global) {
            (Import::Updates(id, updates), Some(global)) if id == global.own_id() => {
                Outcome::TookEffect(global.is_leaving() || self.update_all(global, updates)?)
            }
            (Import::Paxos(id, key, step), Some(global)) if id == global.own_id() && !global.is_leaving() => {
                Outcome::Register(Box::new(self.step(&key, step)?))
            }
            (Import::Restore(attempt, items), _)
                if settings.restoring.as_ref().is_some_and(|now| now.attempt == attempt) =>
            {
                for (key, new) in items {
                    let old = item(self.rows, self.entry.id, &key)?;
                    self.store(&key, old.as_ref(), new.as_ref(), None)?;
                }
                Outcome::TookEffect(true)
            }
            _ => Outcome::NoSuchTable,
        })
    }

    fn store(
        &mut self,
        key: &[u8],
        old: Option<&Item>,
        new: Option<&Item>,
        update: Option<Update>,
    ) -> io::Result<()> {
        if old != new || update.is_some() {
            self.items.store(self.rows, self.entry, &self.cause, key, (old, new), update)?;
            self.cause.number += 1;
        }
        Ok(())
    }

    fn update_all(&mut self, global: &GlobalTable, updates: Vec<(Vec<u8>, Update)>) -> io::Result<bool> {
        let mut has_all = true;
        for (key, update) in updates {
            has_all &= match (update, &global.mode) {
                (Update::Eventual(version), Mode::Eventual(resolution)) => {
                    self.merge(&key, version, resolution)?
                }
                (Update::Strong(decision), Mode::Strong) => {
                    // An earlier version may still be on its way from the parent of a split.
                    let number = decision.number;
                    self.step(&key, Step::Learn(decision))?.decided.number >= number
                }
                _ => false,
            };
        }
        Ok(has_all)
    }

    /// False while a transaction holds the item, since that has checked its conditions already.
    fn merge(&mut self, key: &[u8], version: Version, resolution: &Resolution) -> io::Result<bool> {
        let (table, bugs) = (self.entry.id, self.items.bugs);
        let old = item(self.rows, table, key)?;
        let mut versions = Versions::load(self.rows, table, key, old.as_ref())?;
        let second = version.time.0 / 1000;
        if !versions.merge(version) {
            return Ok(true);
        }
        if is_held(self.rows, self.entry, key)? {
            return Ok(false);
        }
        let mut new = versions.resolve(resolution);
        if versions.0.iter().any(|version| version.item != new) {
            if bugs.has(Bug::RegionsBreakTiesDifferently)
                && versions.0.iter().all(|one| one.time.0 / 1000 == second)
            {
                new.clone_from(&old);
            }
            self.log_conflict(key, &versions, new.as_ref())?;
        }
        versions.store(self.rows, table, key, bugs)?;
        if bugs.has(Bug::OldWriteEchoes) && old != new {
            let echo = new.map_or(Change::Delete, Change::Put);
            self.items.change(self.rows, self.entry, &self.cause, key, old.as_ref(), &echo)?;
            self.cause.number += 1;
            return Ok(true);
        }
        self.store(key, old.as_ref(), new.as_ref(), None).map(|()| true)
    }

    fn log_conflict(&mut self, key: &[u8], versions: &Versions, result: Option<&Item>) -> io::Result<()> {
        let table = conflicts_of(self.entry.id);
        let mut log: Vec<Conflict> =
            self.rows.get(table, key)?.as_deref().map(decode).transpose()?.unwrap_or_default();
        let write = |version: &Version| ConflictingWrite {
            region: version.region.clone(),
            at_ms: version.time.0,
            item: version.item.clone(),
        };
        let writes = versions.0.iter().map(write).collect();
        log.push(Conflict { at_ms: self.cause.at_ms, writes, result: result.cloned() });
        log.drain(..log.len().saturating_sub(MAX_CONFLICTS));
        Ok(self.rows.put(table, key, &encode(&log)?)?)
    }

    fn step(&mut self, key: &[u8], step: Step) -> io::Result<Register> {
        self.items.heat.note(key);
        let was = Register::load(self.rows, self.entry.id, key)?;
        let mut register = was.clone();
        register.take(step);
        if register != was {
            register.clone().store(self.rows, self.entry.id, key)?;
        }
        let (old, new) = (&was.decided, &register.decided);
        // Every region forwards every version, since the one that decided it may be cut off.
        let update = (new.number > old.number).then(|| Update::Strong(new.clone()));
        self.store(key, old.item.as_ref(), new.item.as_ref(), update)?;
        Ok(register)
    }
}
