//! Which cases a run can send, given its plan and what the server offers.

use std::borrow::Cow;
use std::collections::BTreeSet;

use growler_checker::api::{
    Call, Change, Database, Failure, FailureRecord, Kind, Manifest, RANDOM, Request, Schema, Text, Write,
};
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::{Note, NoteKind};

use super::case::ApiCase;
use super::{REMOTE_SESSIONS, random, sweep, tables};
use crate::case_plan::{CasePlan, Extent};

/// What the set-up knows of the server, beside its tables.
#[derive(Debug, Clone, Default)]
pub(super) struct Server {
    pub(super) is_remote: bool,
    pub(super) missing_operations: BTreeSet<&'static str>,
}

pub(super) struct Selection {
    pub(super) plan: CasePlan,
    /// The logical tables, without what the server rejected.
    pub(super) tables: Database,
    wanted: Vec<Schema>,
    server: Server,
    /// Whether the baseline has a failure of an index or a stream.
    knows_loss: bool,
    /// Whether it has a violation. No random case can then fail the gate.
    knows_violation: bool,
}

/// The case with this id, in the sweep or random.
pub(super) fn find(id: &str) -> Option<Cow<'static, ApiCase>> {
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
    pub(super) fn new(plan: &CasePlan, created: &[(Text, Schema)], server: &Server) -> Self {
        let mut tables = Database::default();
        for (logical, schema) in created {
            tables.create(&Schema { name: logical.clone(), ..schema.clone() });
        }

        let knows_loss = plan.known.values().any(may_be_loss);
        let knows_violation = plan.known.values().any(|known| !known.warning);
        Self {
            plan: plan.clone(),
            tables,
            wanted: tables::schemas(),
            server: server.clone(),
            knows_loss,
            knows_violation,
        }
    }

    pub(super) fn manifest(&self) -> Manifest {
        let mut manifest = Manifest { sweep_size: sweep::cases().len(), ..Manifest::default() };
        // An update that a cap cut short would limit every later gate to an arbitrary part of the cases.
        if self.plan.extent == Extent::Whole || (self.plan.extent == Extent::Capped && self.plan.is_update) {
            manifest.due = self.cases(0).len();
        }

        for case in self.selected() {
            if self.is_skipped(case) {
                manifest.skipped.push(case.id.as_str().into());
            } else if !self.is_supported(case) {
                manifest.unsupported.push(case.id.as_str().into());
            }
        }
        manifest
    }

    /// What the run leaves out, and what the user may want to change on a remote endpoint.
    pub(super) fn notes(&self) -> Vec<Note> {
        let mut notes = Vec::new();
        if !self.server.missing_operations.is_empty() {
            let operations = Vec::from_iter(self.server.missing_operations.iter().copied());
            notes.push(Note::new(NoteKind::NotTested, format!("{} (not offered)", operations.join(", "))));
        }
        if self.selected().any(|case| self.is_withheld(case)) {
            let text = "cases that are known to crash servers (--case 'hazard/*' sends them)";
            notes.push(Note::new(NoteKind::NotTested, text));
        }
        if self.server.is_remote && self.plan.concurrency.is_none() && self.plan.only.is_none() {
            notes.push(Note::remark(format!(
                "api had at most {REMOTE_SESSIONS} requests open on this remote endpoint; --concurrency 8 runs more cases at once"
            )));
        }
        notes
    }

    /// The cases of the sweep that the user has asked for.
    fn selected(&self) -> impl Iterator<Item = &'static ApiCase> {
        let CasePlan { only, selected, .. } = &self.plan;
        sweep::cases().iter().filter(move |case| {
            only.as_ref().is_none_or(|only| *only == case.id)
                && selected.as_ref().is_none_or(|selected| selected.contains(&case.id))
        })
    }

    /// The cases before the random ones, in running order.
    pub(super) fn cases(&self, seed: u64) -> Vec<Cow<'static, ApiCase>> {
        let mut cases = match self.plan.only.as_deref() {
            Some(id) => Vec::from_iter(self.find(id)),
            None if self.plan.extent == Extent::Whole => self.selected().map(Cow::Borrowed).collect(),
            // The run may not reach them all, so another seed tests others.
            None => {
                let (owed, others): (Vec<_>, _) = self.selected().partition(|case| self.is_owed(case));
                owed.into_iter().chain(sweep::sampled(others, seed)).map(Cow::Borrowed).collect()
            }
        };
        cases.retain(|case| !self.plan.has_only_recorded || self.is_owed(case));
        cases.retain(|case| self.is_supported(case) && !self.is_skipped(case) && self.is_worth_risk(case));
        // The clean-up is not checked, so even the shortest run tests what it relies on.
        cases.index_sort_by_key(|case| !case.tests_deletion());
        cases
    }

    pub(super) fn find(&self, id: &str) -> Option<Cow<'static, ApiCase>> {
        random::number_of(id).map(|number| Cow::Owned(self.random(number))).or_else(|| find(id))
    }

    /// A random case, without the requests that the server cannot serve.
    pub(super) fn random(&self, number: u32) -> ApiCase {
        let mut case = random::case(number);
        case.steps.retain(|step| self.can_serve(step) && self.is_offered(step));
        case
    }

    fn is_skipped(&self, case: &ApiCase) -> bool {
        (self.plan.only.is_none() && self.plan.skipped.contains(&case.id)) || self.is_withheld(case)
    }

    fn is_withheld(&self, case: &ApiCase) -> bool {
        case.is_hazard() && !self.plan.allows_hazards()
    }

    fn is_supported(&self, case: &ApiCase) -> bool {
        let is_sent =
            |step: &Request| self.is_offered(step) || self.was_recorded_without(case, step.operation());
        case.steps.iter().all(|step| self.can_serve(step) && is_sent(step))
            && !self.tests_key_of_missing_index(case)
    }

    fn is_offered(&self, request: &Request) -> bool {
        !self.server.missing_operations.contains(request.operation())
    }

    /// A baseline may hold the responses of a missing operation, and not say whether it worked. A gate compares those.
    fn was_recorded_without(&self, case: &ApiCase, operation: &str) -> bool {
        !self.plan.is_update
            && self.plan.recorded.contains(&case.id)
            && !self.plan.features.contains(operation)
    }

    /// Without its index a key accepts any value, so such a case would test nothing.
    fn tests_key_of_missing_index(&self, case: &ApiCase) -> bool {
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
            Call::Poll(_) | Call::ProbeStream(_) => created.schema.stream.is_some(),
            Call::Search(search) => search.index.as_ref().is_none_or(|name| {
                created.schema.index(name) == wanted.and_then(|schema| schema.index(name))
            }),
            _ => true,
        }
    }

    /// Whether it must run even after the load has ended.
    pub(super) fn is_owed(&self, case: &ApiCase) -> bool {
        let is_open_suspect = self.plan.is_recording && self.plan.suspects.contains(&case.id);
        self.plan.only.is_some() || self.plan.recorded.contains(&case.id) || is_open_suspect
    }

    pub(super) fn may_crash(&self, case: &ApiCase) -> bool {
        case.is_hazard() || self.plan.suspects.contains(&case.id)
    }

    /// A gate must not crash an unchanged server, so it sends only the hazards that its baseline records.
    fn is_worth_risk(&self, case: &ApiCase) -> bool {
        !self.may_crash(case) || self.is_owed(case) || self.plan.is_recording || self.plan.requests_hazards
    }

    pub(super) fn is_known(&self, id: &str, failure: &Failure) -> bool {
        let known = self.plan.known.get(id).filter(|_| self.plan.only.is_none());
        known.is_some_and(|known| known.signature.contains(&failure.signature().primary))
    }

    /// Whether the full wait for its index or stream would tell nothing new.
    pub(super) fn expects_loss(&self, case: &ApiCase) -> bool {
        match self.plan.known.get(&case.id) {
            Some(known) => known.warning && may_be_loss(known),
            None if case.id.starts_with(RANDOM) && self.knows_violation => true,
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
        Selection::new(&CasePlan::default(), &created, &Server::default()).manifest().unsupported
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

    fn selection(plan: &CasePlan, server: &Server) -> Selection {
        let created =
            Vec::from_iter(tables::schemas().into_iter().map(|schema| (schema.name.clone(), schema)));
        Selection::new(plan, &created, server)
    }

    #[test]
    fn a_missing_operation_is_sent_only_to_a_gate_that_recorded_its_responses() {
        let id = "connective/or-in-not/011/filter/partiql";
        let server = Server { missing_operations: ["ExecuteStatement"].into(), ..Server::default() };
        // Whether the baseline has the case, and the operation as working; whether it is an update; and the result.
        for (is_recorded, has_worked, is_update, is_sent) in [
            (false, false, false, false),
            (true, false, false, true),
            (true, true, false, false),
            (true, false, true, false),
        ] {
            let recorded = is_recorded.then(|| id.to_owned()).into_iter().collect();
            let features = has_worked.then(|| "ExecuteStatement".to_owned()).into_iter().collect();
            let selection =
                selection(&CasePlan { recorded, features, is_update, ..CasePlan::default() }, &server);

            assert_eq!(selection.cases(1).iter().any(|case| case.id == id), is_sent);
            assert_eq!(selection.manifest().unsupported.contains(&id.into()), !is_sent);
        }
    }

    #[test]
    fn only_own_nodes_get_hazards_unless_they_are_requested() {
        let id = "hazard/copy-into-itself/expression";
        let listed = || BTreeSet::from([id.to_owned()]);
        let recording = || CasePlan { is_recording: true, ..CasePlan::default() };

        // The plan, and the hazards that it sends to growler's own nodes and to any others.
        for (plan, own, foreign) in [
            (recording(), 5, 0),
            (CasePlan { recorded: listed(), ..recording() }, 5, 0),
            (CasePlan { suspects: listed(), ..recording() }, 5, 0),
            (CasePlan { selected: Some(listed()), ..recording() }, 1, 0),
            (CasePlan { recorded: listed(), ..CasePlan::default() }, 1, 0),
            (CasePlan { requests_hazards: true, ..CasePlan::default() }, 5, 5),
        ] {
            for (owns_nodes, expected) in [(true, own), (false, foreign)] {
                let selection = selection(&CasePlan { owns_nodes, ..plan.clone() }, &Server::default());
                let sent = selection.cases(1).iter().filter(|case| case.is_hazard()).count();
                assert_eq!(sent, expected, "{:?}", selection.plan);

                let is_noted = selection.notes().iter().any(|note| note.to_string().contains("hazard/*"));
                assert_eq!(is_noted, sent == 0);
                assert_eq!(selection.manifest().skipped.contains(&id.into()), sent == 0);
            }
        }
    }

    #[test]
    fn no_other_case_has_a_request_that_may_crash_a_server() {
        let random = Vec::from_iter((0..300).map(random::case));
        let others = sweep::cases().iter().chain(&random).filter(|case| !case.is_hazard());
        let risky = others.filter(|case| case.steps.iter().any(super::super::hazard::may_crash));
        assert_eq!(Vec::from_iter(risky.map(|case| case.id.as_str())), [""; 0]);
    }

    #[test]
    fn only_a_run_that_may_end_early_takes_its_order_from_the_seed() {
        for (extent, most_shared) in [(Extent::Timed, 100), (Extent::Capped, 100), (Extent::Whole, 200)] {
            let selection = selection(&CasePlan { extent, ..CasePlan::default() }, &Server::default());
            let [one, other] = [1, 2].map(|seed| {
                BTreeSet::from_iter(selection.cases(seed).iter().take(200).map(|case| case.id.clone()))
            });
            let shared = one.intersection(&other).count();
            assert!(
                shared <= most_shared && (shared == 200) == (extent == Extent::Whole),
                "{extent:?}: {shared}"
            );
        }
    }
}
