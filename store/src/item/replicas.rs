//! How the definition of a global table changes: by a request, or by what another region reports.

use std::collections::BTreeMap;

use super::definition::TableDefinition;
use super::extras::{Stream, View};
use super::global::{GlobalTable, Mode, Replica, ReplicaId, ReplicaState, Resolution};
use super::index::Index;
use super::schema::TableSchema;

/// The tag by which users choose a [`Resolution`], before they add the first replica.
const RESOLUTION_TAG: &str = "growler:conflict-resolution";

/// The `ReplicaUpdates` of a request.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReplicaChange {
    pub(crate) create: Vec<String>,
    pub(crate) delete: Vec<String>,
    /// The global indexes that the creations name.
    pub(crate) indexes: Vec<String>,
    /// None if the request names no `MultiRegionConsistency`.
    pub(crate) is_strong: Option<bool>,
}

impl ReplicaChange {
    /// The region in whose catalogue a request from `requester` takes effect: the first by name of that one and those that it
    /// deletes.
    ///
    /// Regions that delete each other, in a pair or a longer cycle, would leave no replica. The first region of any such cycle
    /// decides both its own request and the one against it, and so rejects one.
    pub(crate) fn arbiter<'a>(&'a self, requester: &'a str) -> &'a str {
        self.delete.iter().map(String::as_str).fold(requester, Ord::min)
    }

    /// Changes a table. If it becomes a global table, that gets `id`.
    pub(crate) fn apply(&self, table: &mut TableDefinition, region: &str, id: u64) -> Result<(), String> {
        let mut global = match table.settings.global.clone() {
            Some(global) if self.is_strong.is_some_and(|is| is != (global.mode == Mode::Strong)) => {
                return Err(String::from("MultiRegionConsistency cannot change once a table has replicas"));
            }
            Some(global) => global,
            None => self.convert(&mut table.schema, region, id)?,
        };
        let is_unknown = |name: &&String| table.schema.extras.global.iter().all(|index| index.name != **name);
        if let Some(name) = self.indexes.iter().find(is_unknown) {
            return Err(format!("The table has no global secondary index {name}"));
        }
        let counts = (self.create.len(), self.delete.len());
        if global.mode != Mode::Strong && counts.0 + counts.1 > 1 {
            return Err(String::from("Only one replica can be created or deleted per request"));
        }
        let others = global.others().count();
        if global.mode == Mode::Strong && counts != if others == 0 { (2, 0) } else { (0, others) } {
            return Err(String::from(
                "A table with MultiRegionConsistency STRONG has exactly three regions: create two replicas in one \
                 request, or delete all other replicas in one",
            ));
        }
        for region in &self.create {
            if global.state_of(region) != ReplicaState::Deleted {
                return Err(format!("The table already has a replica in {region}"));
            }
            let epoch = global.replicas.get(region).map_or(0, |replica| replica.epoch + 1);
            global.replicas.insert(region.clone(), Replica { epoch, state: ReplicaState::Creating });
        }
        for region in &self.delete {
            if *region == global.region || global.state_of(region) != ReplicaState::Active {
                return Err(format!("The table has no replica in {region} that this region can delete"));
            }
            global.advance(region, ReplicaState::Deleting);
        }
        check(&table.schema, table.settings.global.insert(global))
    }

    fn convert(&self, schema: &mut TableSchema, region: &str, id: u64) -> Result<GlobalTable, String> {
        let mode =
            if self.is_strong == Some(true) { Mode::Strong } else { Mode::Eventual(resolution(schema)?) };
        if mode != Mode::Strong && schema.extras.stream().is_none() {
            schema.extras.streams.push(Stream { id: 0, created_ms: 0, view: View::Both, is_on: true });
        }
        let replicas =
            BTreeMap::from([(region.to_owned(), Replica { epoch: 0, state: ReplicaState::Active })]);
        Ok(GlobalTable { id, region: region.to_owned(), mode, replicas, revision: (0, String::new()) })
    }
}

fn resolution(schema: &TableSchema) -> Result<Resolution, String> {
    match schema.extras.tags.get(RESOLUTION_TAG).map(String::as_str) {
        None | Some("last-writer") => Ok(Resolution::LastWriter),
        Some("union-of-sets") => Ok(Resolution::UnionOfSets),
        Some(other) => match other.strip_prefix("highest-version:") {
            Some(attribute) if !attribute.is_empty() => Ok(Resolution::HighestVersion(attribute.to_owned())),
            _ => Err(format!(
                "The tag {RESOLUTION_TAG} must be last-writer, highest-version:ATTRIBUTE or union-of-sets"
            )),
        },
    }
}

/// DynamoDB's restrictions on each mode.
fn check(schema: &TableSchema, global: &GlobalTable) -> Result<(), String> {
    let extras = &schema.extras;
    let why = match global.mode {
        Mode::Strong if extras.expiry.is_some() => {
            "MultiRegionConsistency STRONG does not support Time to Live"
        }
        Mode::Strong if !extras.local.is_empty() => {
            "MultiRegionConsistency STRONG does not support local secondary indexes"
        }
        Mode::Eventual(_) if extras.stream().is_none() => "The stream of a global table cannot be disabled",
        _ => return Ok(()),
    };
    Err(why.to_owned())
}

/// Checks any other change of a table. If it concerns all replicas, the result has a new revision.
pub(crate) fn revise(was: &TableDefinition, mut table: TableDefinition) -> Result<TableDefinition, String> {
    let concerns_all = shared(was) != shared(&table);
    let Some(global) = &mut table.settings.global else { return Ok(table) };
    check(&table.schema, global)?;
    if table.schema.extras.tags.get(RESOLUTION_TAG) != was.schema.extras.tags.get(RESOLUTION_TAG) {
        return Err(format!("The tag {RESOLUTION_TAG} cannot change once a table has replicas"));
    }
    if concerns_all {
        global.revision = (global.revision.0 + 1, global.region.clone());
    }
    Ok(table)
}

/// What all replicas have in common: keys, billing, indexes and TTL.
fn shared(table: &TableDefinition) -> TableDefinition {
    let mut shared = table.for_copy();
    shared.schema.extras.expiry.clone_from(&table.schema.extras.expiry);
    shared
}

/// The table that `region` creates for a replica of another region's.
pub(crate) fn replica_of(other: &TableDefinition, region: &str) -> TableDefinition {
    let mut table = shared(other);
    let (own, theirs) = (&mut table.schema.extras, &other.schema.extras);
    own.streams.extend(theirs.stream().map(|stream| Stream { id: 0, ..stream.clone() }));
    own.tags.extend(theirs.tags.get(RESOLUTION_TAG).map(|how| (RESOLUTION_TAG.to_owned(), how.clone())));
    table.settings.global =
        other.settings.global.clone().map(|global| GlobalTable { region: region.to_owned(), ..global });
    table
}

/// Begins to delete replicas for another region, as its [arbiter](ReplicaChange::arbiter). Returns false if another change of
/// the replicas came first.
pub(crate) fn delete_for(own: &mut TableDefinition, requester: &TableDefinition, regions: &[String]) -> bool {
    merge(own, requester);
    let (Some(global), Some(theirs)) = (&mut own.settings.global, &requester.settings.global) else {
        return false;
    };

    let is_current = regions.iter().chain([&theirs.region]).all(|region| {
        global.id_of(region) == theirs.id_of(region) && global.state_of(region) == ReplicaState::Active
    });
    if !is_current || !global.is_settled() {
        return false;
    }

    for region in regions {
        global.advance(region, ReplicaState::Deleting);
    }
    true
}

/// Notes that a region does not have the replica `id`.
pub(crate) fn note_absent(table: &mut TableDefinition, region: &str, id: ReplicaId) {
    let Some(global) = table.settings.global.as_mut().filter(|global| global.id_of(region) == id) else {
        return;
    };
    let is_source = |state| matches!(state, ReplicaState::Active | ReplicaState::Deleting);
    let was_source = is_source(global.state_of(region));
    global.advance(region, ReplicaState::Deleted);
    // A source that leaves says so, after it has sent its items. Without that, this replica can never be complete.
    if was_source
        && global.state() == ReplicaState::Creating
        && !global.others().any(|(_, state)| is_source(state))
    {
        global.advance(&global.region.clone(), ReplicaState::Deleted);
    }
}

/// Adds what another region knows of the same global table. A stored deletion may have asked no arbiter. If that region
/// and this one delete each other's replicas, the table becomes an ordinary one instead, so that its items remain.
pub(crate) fn merge(own: &mut TableDefinition, other: &TableDefinition) {
    let (Some(global), Some(theirs)) = (&mut own.settings.global, other.settings.global.clone()) else {
        return;
    };
    if global.id != theirs.id {
        return;
    }
    let is_last = global.state() == ReplicaState::Active
        && global.others().all(|(_, state)| state == ReplicaState::Deleting);
    for (region, mut replica) in theirs.replicas {
        let known = global.replicas.entry(region.clone()).or_insert(replica);
        if region == global.region && replica.epoch > known.epoch {
            // The region has been added again, which takes a new table.
            replica = Replica { epoch: known.epoch, state: ReplicaState::Deleted };
        }
        *known = replica.max(*known);
    }
    if is_last && global.is_leaving() {
        own.settings.global = None;
    } else if theirs.revision > global.revision {
        global.revision = theirs.revision;
        adopt(&mut own.schema, &other.schema);
        own.settings.on_demand.clone_from(&other.settings.on_demand);
    }
}

/// Takes another region's shared settings. An index that stays the same keeps its entries.
fn adopt(schema: &mut TableSchema, other: &TableSchema) {
    let adopted = |index: &Index| {
        let is_same = |own: &&Index| {
            (&own.name, &own.hash, &own.range, &own.projected)
                == (&index.name, &index.hash, &index.range, &index.projected)
        };
        let own = schema.extras.global.iter().find(is_same);
        let (id, is_ready) = own.map_or((0, false), |own| (own.id, own.is_ready));
        Index { id, is_ready, ..index.clone() }
    };
    schema.extras.global = other.extras.global.iter().map(adopted).collect();
    schema.billing = other.billing;
    schema.extras.expiry.clone_from(&other.extras.expiry);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::definition::Settings;
    use crate::item::key::{KeyAttribute, KeyType};
    use crate::item::{Billing, Extras};

    /// A table in region a, and the replica that it is creating in b.
    fn source_and_replica() -> (TableDefinition, TableDefinition) {
        let hash = KeyAttribute { name: String::from("k"), kind: KeyType::S };
        let (name, billing, extras) = (String::from("things"), Billing::PayPerRequest, Extras::default());
        let schema = TableSchema { name, hash, range: None, billing, extras };
        let mut source = TableDefinition { schema, settings: Settings::default() };
        let change = ReplicaChange { create: vec![String::from("b")], ..ReplicaChange::default() };
        change.apply(&mut source, "a", 1).unwrap();
        let replica = replica_of(&source, "b");
        (source, replica)
    }

    #[test]
    fn a_new_replica_outlives_only_a_source_that_has_sent_its_items() {
        for (last_heard, expected) in
            [(ReplicaState::Active, ReplicaState::Deleted), (ReplicaState::Deleted, ReplicaState::Creating)]
        {
            let (mut source, mut replica) = source_and_replica();
            let global = source.settings.global.as_mut().unwrap();
            global.advance("a", last_heard);
            let id = global.own_id();
            merge(&mut replica, &source);
            note_absent(&mut replica, "a", id);
            assert_eq!(replica.settings.global.unwrap().state(), expected);
        }
    }

    #[test]
    fn the_absence_of_a_removed_replica_does_not_delete_its_successor() {
        let (mut source, _) = source_and_replica();
        let global = source.settings.global.as_mut().unwrap();
        let removed = global.id_of("b");
        global.replicas.insert(String::from("b"), Replica { epoch: 1, state: ReplicaState::Creating });
        note_absent(&mut source, "b", removed);
        assert_eq!(source.settings.global.unwrap().state_of("b"), ReplicaState::Creating);
    }
}
