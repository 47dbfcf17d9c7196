//! Which cases a run can send, given its plan and the tables that the server has created.

use std::borrow::Cow;

use growler_checker::internal::IndexSort;
use growler_checker::internal::api::{
    Call, Change, Database, Failure, FailureRecord, Kind, Manifest, Request, Schema, Text, Write,
};

use super::case::Case;
use super::{random, sweep, tables};
use crate::case_plan::CasePlan;

pub(super) struct Selection {
    pub(super) plan: CasePlan,
    /// The logical tables, without what the server rejected.
    pub(super) tables: Database,
    wanted: Vec<Schema>,
    /// Whether the baseline has a failure of an index or a stream.
    knows_loss: bool,
}

/// The case with this id, in the sweep or random.
pub(super) fn find(id: &str) -> Option<Cow<'static, Case>> {
    match random::number_of(id) {
        Some(number) => Some(Cow::Owned(random::case(number))),
        None => sweep::cases().iter().find(|case| case.id == id).map(Cow::Borrowed),
    }
}

fn may_be_loss(known: &FailureRecord) -> bool {
    [Kind::WrongIndexEntry, Kind::WrongStreamContent]
        .map(Kind::name)
        .contains(&known.signature.primary.name.as_str())
}

fn is_key(schema: &Schema, attribute: &str) -> bool {
    schema.key.has(attribute) || schema.indexes.iter().any(|index| index.key.has(attribute))
}

fn changed_attributes(change: &Change) -> Vec<&str> {
    match change {
        Change::Put(attributes) => attributes.keys().map(Text::as_str).collect(),
        Change::Update(actions) => actions.iter().map(|action| action.path().attribute()).collect(),
        Change::Delete | Change::Check => Vec::new(),
    }
}

impl Selection {
    /// Each of the `created` tables comes with its logical name.
    pub(super) fn new(plan: &CasePlan, created: &[(Text, Schema)]) -> Self {
        let mut tables = Database::default();
        for (logical, schema) in created {
            tables.create(&Schema { name: logical.clone(), ..schema.clone() });
        }

        let knows_loss = plan.known.values().any(may_be_loss);
        Self { plan: plan.clone(), tables, wanted: tables::schemas(), knows_loss }
    }

    pub(super) fn manifest(&self) -> Manifest {
        let mut manifest = Manifest { sweep_size: sweep::cases().len(), ..Manifest::default() };
        for case in
            sweep::cases().iter().filter(|case| self.plan.only.as_ref().is_none_or(|only| *only == case.id))
        {
            if self.is_skipped(case) {
                manifest.skipped.push(case.id.as_str().into());
            } else if !self.is_supported(case) {
                manifest.unsupported.push(case.id.as_str().into());
            }
        }
        manifest
    }

    /// The cases before the random ones, in running order.
    pub(super) fn cases(&self) -> Vec<Cow<'static, Case>> {
        let mut cases = match self.plan.only.as_deref() {
            Some(id) => Vec::from_iter(self.find(id)),
            None => sweep::cases().iter().map(Cow::Borrowed).collect(),
        };
        cases.retain(|case| self.is_supported(case) && !self.is_skipped(case));
        // The clean-up is not checked, so even the shortest run tests what it relies on.
        cases.index_sort_by_key(|case| !case.tests_deletion());
        cases
    }

    pub(super) fn find(&self, id: &str) -> Option<Cow<'static, Case>> {
        random::number_of(id).map(|number| Cow::Owned(self.random(number))).or_else(|| find(id))
    }

    /// A random case, without the reads that the tables cannot serve.
    pub(super) fn random(&self, number: u32) -> Case {
        let mut case = random::case(number);
        case.steps.retain(|step| self.can_serve(step));
        case
    }

    fn is_skipped(&self, case: &Case) -> bool {
        self.plan.only.is_none() && self.plan.skipped.contains(&case.id)
    }

    fn is_supported(&self, case: &Case) -> bool {
        case.steps.iter().all(|step| self.can_serve(step)) && !self.tests_key_of_missing_index(case)
    }

    /// Without its index a key accepts any value, so such a case would test nothing.
    fn tests_key_of_missing_index(&self, case: &Case) -> bool {
        let mut writes = case.steps.iter().flat_map(Request::writes);
        case.tests_key_values() && writes.any(|write| self.has_key_of_missing_index(write))
    }

    fn has_key_of_missing_index(&self, write: &Write) -> bool {
        let Some((created, wanted)) = self.tables.table(&write.table).zip(self.wanted(&write.table)) else {
            return false;
        };
        changed_attributes(&write.change)
            .iter()
            .any(|name| is_key(wanted, name) && !is_key(&created.schema, name))
    }

    fn wanted(&self, table: &str) -> Option<&Schema> {
        self.wanted.iter().find(|schema| schema.name == table)
    }

    fn can_serve(&self, request: &Request) -> bool {
        let Some(created) = request.tables().next().and_then(|name| self.tables.table(name)) else {
            return true;
        };
        let wanted = self.wanted(&created.schema.name);

        match &request.call {
            Call::Poll(_) => created.schema.stream.is_some(),
            Call::Search(search) => search.index.as_ref().is_none_or(|name| {
                created.schema.index(name) == wanted.and_then(|schema| schema.index(name))
            }),
            _ => true,
        }
    }

    /// Whether it must run even after the load has ended.
    pub(super) fn is_owed(&self, case: &Case) -> bool {
        let is_open_suspect = self.plan.is_recording && self.plan.suspects.contains(&case.id);
        self.plan.only.is_some() || self.plan.recorded.contains(&case.id) || is_open_suspect
    }

    pub(super) fn may_crash(&self, case: &Case) -> bool {
        case.is_hazard() || self.plan.suspects.contains(&case.id)
    }

    /// A gate must not crash an unchanged server, so it sends only the hazards that its baseline records.
    pub(super) fn risks_new_hazards(&self) -> bool {
        self.plan.is_recording
    }

    pub(super) fn is_known(&self, id: &str, failure: &Failure) -> bool {
        let known = self.plan.known.get(id).filter(|_| self.plan.only.is_none());
        known.is_some_and(|known| known.signature.contains(&failure.signature().primary))
    }

    /// Whether the full wait for its index or stream would tell nothing new.
    pub(super) fn expects_loss(&self, case: &Case) -> bool {
        match self.plan.known.get(&case.id) {
            Some(known) => known.warning && may_be_loss(known),
            None => self.knows_loss && !self.is_owed(case),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unsupported(has_indexes: bool) -> Vec<Text> {
        let mut created = Vec::new();
        for mut schema in tables::schemas() {
            schema.indexes.retain(|_| has_indexes);
            created.push((schema.name.clone(), schema));
        }
        Selection::new(&CasePlan::default(), &created).manifest().unsupported
    }

    #[test]
    fn a_case_with_an_invalid_index_key_needs_its_index() {
        assert!(unsupported(true).is_empty());

        let without_indexes = unsupported(false);
        assert!(without_indexes.contains(&"limits/key/too-long/g1/ascii".into()));
        assert!(!without_indexes.contains(&"index-read/scan/numbers/table/none/legacy".into()));
        assert!(!without_indexes.contains(&"limits/key/too-long/pk/ascii".into()));
        assert!(without_indexes.contains(&"invalid/index-key/g1-empty/update/single/legacy".into()));
    }
}
