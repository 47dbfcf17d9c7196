//! One real table, and the upkeep that makes it fit for the next case.
//!
//! Items under a prefix harm no later case, so they are deleted in full batches. A case that needs an empty table gets one
//! whose Scan was empty. A table is replaced if it cannot be emptied, if its stream cannot be resumed, or if a write
//! without a response may still arrive.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use growler_checker::api::{
    AttributeValue, Call, Change, Exchange, Item, Poll, Request, Role, Schema, Search, Text, Type, Write,
};

use super::stream_position::StreamPosition;

/// The most deletes in a BatchWriteItem.
const BATCH: usize = 25;
/// Server errors in a row after which a table is taken to be broken.
const ERRORS_MAX: u32 = 3;

/// What a case needs of one table.
#[derive(Debug, Default)]
pub(super) struct Need {
    pub(super) is_empty: bool,
    /// Nothing was ever written to it.
    pub(super) is_unused: bool,
    /// The indexes that must be empty too.
    pub(super) indexes: BTreeSet<Text>,
    /// The case reads its stream, with iterators of its own.
    pub(super) reads_stream: bool,
    /// Other cases wait for the stream records of their items, which must not be deleted yet.
    pub(super) has_listeners: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    Unused,
    Empty,
    /// It holds the items of cases that went as the model says.
    Used,
    /// It may hold items that break the reads of other partitions, such as one with a key of the wrong type.
    Doubtful,
    /// The items that a Scan found have been deleted one by one.
    Swept,
    Broken,
    /// A case that waits for an index or stream has kept it.
    Lent,
}

pub(super) enum Upkeep {
    Replace,
    Send(Arc<Request>, Role),
}

#[derive(Debug)]
pub(super) struct Slot {
    pub(super) position: usize,
    pub(super) logical: Text,
    pub(super) schema: Schema,
    pub(super) state: State,
    pub(super) may_get_late_write: bool,
    /// Reads that come before anything else, the next one last.
    pub(super) due_reads: Vec<(Arc<Request>, Role)>,
    pub(super) has_final_reads: bool,
    /// The keys of the items that the model knows.
    leftovers: Vec<Item>,
    /// The keys of the items that a Scan found, as the server spells them.
    strays: Vec<Item>,
    /// The keys of the items that stay for the final reads, and the types of their values.
    pub(super) kept: Vec<Item>,
    kept_types: HashSet<Type>,
    empty_indexes: BTreeSet<Text>,
    pub(super) stream: StreamPosition,
    errors: u32,
}

impl Slot {
    pub(super) fn new(position: usize, logical: &Text, schema: &Schema) -> Self {
        Self {
            position,
            logical: logical.clone(),
            schema: schema.clone(),
            state: State::Unused,
            may_get_late_write: false,
            due_reads: Vec::new(),
            has_final_reads: false,
            leftovers: Vec::new(),
            strays: Vec::new(),
            kept: Vec::new(),
            kept_types: HashSet::new(),
            empty_indexes: BTreeSet::new(),
            stream: StreamPosition::default(),
            errors: 0,
        }
    }

    /// The slot in its position, with this table.
    pub(super) fn successor(&self, schema: &Schema, state: State) -> Self {
        Self {
            state,
            has_final_reads: self.has_final_reads,
            ..Self::new(self.position, &self.logical, schema)
        }
    }

    /// A case has left the items with these keys. The one that it read last is kept if it has a new type of value, so that
    /// each type has to survive the faults.
    pub(super) fn note_use(&mut self, mut keys: Vec<Item>, state: State, resting: Option<&Item>) {
        self.state = self.state.max(state);
        self.empty_indexes.clear();
        self.stream.note_use();

        if let Some(item) = resting.filter(|item| {
            state == State::Used && item.values().any(|value| !self.kept_types.contains(&value.kind()))
        }) {
            self.kept_types.extend(item.values().map(AttributeValue::kind));
            self.kept.extend(keys.extract_if(.., |key| *key == self.schema.key.extract(item)));
        }
        self.leftovers.extend(keys);
    }

    /// Has it scanned next, which shows whether the server responds.
    pub(super) fn probe(&mut self) {
        self.due_reads.push((Arc::new(self.scan(None).into()), Role::Upkeep));
    }

    /// Has its stream read next, for the cases that listen to it.
    pub(super) fn poll(&mut self) {
        let poll = Poll { table: self.schema.name.clone(), ..Poll::default() };
        self.due_reads.push((Arc::new(Call::Poll(poll).into()), Role::Upkeep));
    }

    /// What must happen before a case can start. None once the table is ready.
    pub(super) fn upkeep(&mut self, need: Option<&Need>) -> Option<Upkeep> {
        if let Some((request, role)) = self.due_reads.last() {
            return Some(Upkeep::Send(Arc::clone(request), role.clone()));
        }

        let need = need?;
        if need.is_empty {
            self.leftovers.append(&mut self.kept);
        }

        let is_unfit =
            (need.is_empty && self.may_get_late_write) || (need.is_unused && self.state != State::Unused);
        if is_unfit || self.state >= State::Broken {
            return Some(Upkeep::Replace);
        }
        self.clean_up(need).map(|call| Upkeep::Send(Arc::new(call.into()), Role::Upkeep))
    }

    fn clean_up(&self, need: &Need) -> Option<Call> {
        let must_verify = self.state > State::Used || (self.state == State::Used && need.is_empty);
        let has_full_batch = self.leftovers.len() >= BATCH && !need.has_listeners;
        let unverified =
            need.indexes.difference(&self.empty_indexes).next().filter(|_| self.state != State::Unused);

        if let Some(key) = self.strays.last() {
            Some(Call::Write(self.delete(key)))
        } else if has_full_batch || (must_verify && !self.leftovers.is_empty()) {
            Some(Call::BatchWrite(self.leftovers.iter().take(BATCH).map(|key| self.delete(key)).collect()))
        } else if must_verify {
            Some(self.scan(None))
        } else if unverified.is_some() {
            Some(self.scan(unverified))
        } else if need.reads_stream {
            self.stream.next_poll(&self.schema.name).map(Call::Poll)
        } else {
            None
        }
    }

    fn delete(&self, key: &Item) -> Write {
        Write::new(&self.schema.name, key.clone(), Change::Delete)
    }

    fn scan(&self, index: Option<&Text>) -> Call {
        let is_global = index.and_then(|name| self.schema.index(name)).is_some_and(|index| index.is_global);
        Call::Search(Search {
            index: index.cloned(),
            rounds: is_global.into(),
            ..Search::scan(&self.schema.name)
        })
    }

    /// Takes the result of its upkeep. Returns whether it waits for an index, which has so much time `left`.
    pub(super) fn complete(&mut self, exchange: &Exchange<'_>, left: Duration) -> bool {
        if !self.due_reads.is_empty() {
            self.stream.note_records(exchange);
            self.due_reads.pop_if(|_| exchange.is_answered());
            return false;
        }

        if matches!(exchange.request.call, Call::Poll(_)) {
            let is_lost = self.stream.complete(exchange).is_err();
            // A new table would do no better than an unused one, so there the case reports what is wrong.
            if is_lost && self.state != State::Unused {
                self.state = State::Broken;
            }
            return false;
        }

        self.errors = if exchange.has_server_error() { self.errors + 1 } else { 0 };

        if !exchange.is_answered() && self.errors < ERRORS_MAX {
            return false;
        }

        self.errors = 0;
        match &exchange.request.call {
            Call::CreateTable(schema) if exchange.is_answered() => {
                *self = self.successor(schema, State::Unused);
            }
            Call::Write(_) => drop(self.strays.pop()),
            Call::BatchWrite(deletes) => drop(self.leftovers.drain(..deletes.len())),
            Call::Search(Search { index: None, .. }) => self.note_items(exchange.scanned_items()),
            Call::Search(Search { index: Some(index), .. }) => match exchange.scanned_items() {
                Some(entries) if entries.is_empty() => _ = self.empty_indexes.insert(index.clone()),
                Some(_) if !left.is_zero() => return true,
                _ => self.state = State::Broken,
            },
            _ => {}
        }
        false
    }

    fn note_items(&mut self, items: Option<Vec<Item>>) {
        let Some(mut keys) = items else { return self.state = State::Broken };
        keys.iter_mut().for_each(|item| item.retain(|name, _| self.schema.key.has(name)));
        keys.retain(|key| !self.kept.contains(key));

        self.state = match self.state {
            _ if keys.is_empty() && self.kept.is_empty() => State::Empty,
            _ if keys.is_empty() => State::Used,
            State::Swept => State::Broken,
            _ => State::Swept,
        };
        self.strays = keys;
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::api::{IteratorType, Outcome};
    use serde_json::json;

    use super::*;
    use crate::builtin::api::tables;

    fn unused_slot() -> Slot {
        let schema = &tables::schemas()[0];
        Slot::new(0, &schema.name, schema)
    }

    fn stream_upkeep(slot: &mut Slot) -> Option<Upkeep> {
        slot.upkeep(Some(&Need { reads_stream: true, ..Need::default() }))
    }

    fn next_action(slot: &mut Slot) -> &'static str {
        match stream_upkeep(slot) {
            None => "start",
            Some(Upkeep::Replace) => "replace",
            Some(Upkeep::Send(..)) => "poll",
        }
    }

    /// An empty page, a rejection, an unfinished poll, a record's number or an error.
    fn outcome_of(word: &str) -> Outcome {
        let body = match word {
            "-" => json!({}),
            "rejected" => json!({"Error": "ValidationException"}),
            "part" => json!({"Records": [{"Shard": "other", "SequenceNumber": "1"}], "Unfinished": true}),
            "1" | "2" => json!({"Records": [{"Shard": "s", "SequenceNumber": word}]}),
            _ => return Outcome::Failed,
        };
        Outcome::Response(serde_json::from_value(body).unwrap())
    }

    /// Returns the iterators of the polls with these results. Those with a `!` come during a fault.
    fn resume(slot: &mut Slot, results: &str) -> Vec<IteratorType> {
        let mut iterators = Vec::new();
        for word in results.split_whitespace() {
            let Some(Upkeep::Send(request, role)) = &stream_upkeep(slot) else { panic!("{results}") };
            let Call::Poll(poll) = &request.call else { panic!("{request:?}") };
            iterators.extend(poll.iterator);

            let is_calm = !word.ends_with('!');
            let word = word.trim_end_matches('!');
            let outcome = &outcome_of(word);
            let error = matches!(outcome, Outcome::Failed).then_some(word);
            slot.complete(&Exchange { op: 0, request, role, outcome, error, is_calm }, Duration::ZERO);
        }
        iterators
    }

    #[test]
    fn a_case_gets_new_iterators_that_repeat_the_last_record() {
        for (results, opened, action) in [
            ("1", 1, "start"),
            ("- - - 1", 1, "start"),
            ("timeout part 1", 3, "start"),
            ("rejected", 1, "replace"),
            ("2 - - - - - -", 1, "replace"),
            (&"timeout ".repeat(7), 7, "replace"),
            (&"http-500 ".repeat(7), 7, "replace"),
            (&"timeout! http-500! ThrottlingException! part! ".repeat(7), 28, "poll"),
        ] {
            let mut slot = unused_slot();
            assert_eq!(resume(&mut slot, "-"), [IteratorType::TrimHorizon]);
            assert_eq!(next_action(&mut slot), "start");

            slot.note_use(Vec::new(), State::Used, None);
            assert_eq!(resume(&mut slot, "1"), [IteratorType::TrimHorizon]);

            slot.note_use(Vec::new(), State::Used, None);
            let iterators = resume(&mut slot, results);
            assert_eq!(iterators, vec![IteratorType::AtSequenceNumber; opened], "{results}");
            assert_eq!(next_action(&mut slot), action, "{results}");
        }
    }

    #[test]
    fn an_unreadable_stream_is_replaced_only_if_a_case_may_have_broken_it() {
        for results in ["rejected", &"timeout ".repeat(7)] {
            let mut slot = unused_slot();
            resume(&mut slot, results);
            assert_eq!(next_action(&mut slot), "start", "{results}");

            slot.note_use(Vec::new(), State::Used, None);
            resume(&mut slot, results);
            assert_eq!(next_action(&mut slot), "replace", "{results}");
        }
    }
}
