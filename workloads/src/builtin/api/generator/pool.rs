//! The real tables of a run. Each serves one case at a time, so a server's races cannot change an outcome.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::api::{Schema, Text};

use super::slot::Slot;

/// The tables that a case needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Demand {
    /// Logical names.
    pub(super) tables: BTreeSet<Text>,
    pub(super) needs_empty: bool,
    /// It replaces the iterators, which would take the records of other cases that wait for them.
    pub(super) needs_own_stream: bool,
}

impl Demand {
    /// Emptying a table would add records to those that its listeners wait for.
    fn disturbs_listeners(&self) -> bool {
        self.needs_own_stream || self.needs_empty
    }
}

pub(super) struct Pool {
    /// The start of every real name.
    pub(super) namespace: String,
    /// The positions of the copies of each logical table.
    positions: BTreeMap<Text, Vec<usize>>,
    /// None while a job has it.
    slots: Vec<Option<Slot>>,
    /// The tables that were named so far.
    named: usize,
    /// The tables that are no longer used, and still have to be deleted.
    pub(super) retired: Vec<Text>,
}

/// The real name of a run's table with this number.
pub(in super::super) fn table_name(namespace: &str, number: usize) -> Text {
    format!("{namespace}-{number}").into()
}

impl Pool {
    /// Each table comes with its logical name.
    pub(super) fn new(namespace: &str, tables: &[(Text, Schema)]) -> Self {
        let mut positions: BTreeMap<Text, Vec<usize>> = BTreeMap::new();
        for (position, (logical, _)) in tables.iter().enumerate() {
            positions.entry(logical.clone()).or_default().push(position);
        }

        let slots = tables
            .iter()
            .enumerate()
            .map(|(position, (logical, schema))| Some(Slot::new(position, logical, schema)));
        Self {
            namespace: namespace.to_owned(),
            positions,
            slots: slots.collect(),
            named: tables.len(),
            retired: Vec::new(),
        }
    }

    pub(super) fn fresh_name(&mut self) -> Text {
        self.named += 1;
        table_name(&self.namespace, self.named - 1)
    }

    /// Cases that need an empty table take its first copy, and so follow each other in the same order in every run.
    fn candidates(&self, logical: &Text, needs_empty: bool) -> &[usize] {
        match self.positions.get(logical).map_or(&[][..], Vec::as_slice) {
            [_, others @ ..] if !needs_empty && !others.is_empty() => others,
            copies => &copies[..copies.len().min(1)],
        }
    }

    /// Takes all tables of a demand, or else reserves the free ones, so that later demands cannot starve it.
    pub(super) fn take(
        &mut self,
        demand: &Demand,
        has_listeners: &dyn Fn(&str) -> bool,
        reserved: &mut Vec<usize>,
    ) -> Option<Vec<Slot>> {
        let mut free = Vec::new();
        for logical in &demand.tables {
            let mut candidates = self.candidates(logical, demand.needs_empty).iter().copied();
            free.extend(candidates.find(|at| {
                let slot = self.slots[*at].as_ref().filter(|_| !reserved.contains(at));
                slot.is_some_and(|slot| !(demand.disturbs_listeners() && has_listeners(&slot.schema.name)))
            }));
        }

        if free.len() < demand.tables.len() {
            reserved.extend(free);
            return None;
        }
        free.into_iter().map(|at| self.slots[at].take()).collect()
    }

    pub(super) fn take_if(&mut self, test: impl Fn(&Slot) -> bool) -> Option<Slot> {
        self.slots.iter_mut().find_map(|slot| slot.take_if(|slot| test(slot)))
    }

    pub(super) fn give_back(&mut self, slot: Slot) {
        let position = slot.position;
        self.slots[position] = Some(slot);
    }
}
