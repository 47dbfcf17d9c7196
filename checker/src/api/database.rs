//! The reference model of DynamoDB for one client's tables. The client sends one request at a time, so each response can be
//! predicted.
//!
//! A *mismatch* is a response that the model does not allow. An item is *uncertain* if an indeterminate or unpredictable write
//! leaves its content in doubt.

mod damage;
mod reads;
mod stream_probes;
mod tokens;
mod writes;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::feature::{Feature, Features};
use super::mismatch::{Aspect, Defect, Difference, Kind, Mismatch, Origin, SUCCESS};
use super::request::{Call, Request, Schema, Write};
use super::response::{Outcome, VALIDATION};
use super::table::Table;
use super::validation::{Invalid, Validation};
use super::value::{Item, Text};

/// The result of checking one response against the model.
#[derive(Debug, Clone)]
pub enum Verdict {
    Agrees,
    /// There was no response, or the model does not know the state.
    Unchecked,
    /// Nothing is wrong so far, but the index or stream has not caught up.
    Lagging,
    /// A read of a global index differs from the Scans around it. Lag is ruled out only after
    /// [`CONFIRMATIONS`](super::search::CONFIRMATIONS) rounds.
    Suspect,
    /// The index or stream was still behind when the run stopped waiting. No bound on lag applied, so it may only be
    /// late.
    Overdue(Box<Mismatch>),
    Mismatch(Box<Mismatch>),
}

#[derive(Debug, Default)]
pub struct Database {
    tables: BTreeMap<Text, Table>,
    tokens: tokens::Tokens,
    /// Each table's last write, if it was invalid and accepted. It is kept until the next write or plain Scan.
    invalid_writes: BTreeMap<Text, damage::InvalidWrite>,
}

impl Database {
    #[must_use]
    pub fn table(&self, name: &str) -> Option<&Table> {
        self.tables.get(name)
    }

    pub(super) fn table_mut(&mut self, name: &str) -> Option<&mut Table> {
        self.tables.get_mut(name)
    }

    pub fn tables(&self) -> impl Iterator<Item = &Table> {
        self.tables.values()
    }

    /// Checks the `outcome` of a request against the model, and updates the model with its effects. `op` is the operation's
    /// index in the history. A CreateTable, and a request that got no response, give `Unchecked`.
    pub fn observe(&mut self, op: u64, request: &Arc<Request>, outcome: &Outcome) -> Verdict {
        match (&request.call, outcome) {
            (Call::CreateTable(schema), Outcome::Response(response)) if response.error.is_none() => {
                self.create(schema);
                Verdict::Unchecked
            }
            (Call::Write(_) | Call::BatchWrite(_) | Call::TransactWrite(_), _) => {
                self.write(op, request, outcome)
            }
            (Call::Poll(poll), _) => self.poll(request, poll, outcome),
            (Call::ProbeStream(probe), Outcome::Response(response)) => {
                self.probe_stream(request, probe.question, response)
            }
            (Call::Get(_) | Call::BatchGet(_) | Call::TransactGet(_), Outcome::Response(response)) => {
                self.get(request, response)
            }
            (Call::Search(search), Outcome::Response(response)) => self.search(request, search, response),
            _ => Verdict::Unchecked,
        }
    }

    pub fn create(&mut self, schema: &Schema) {
        self.insert(Table::new(Arc::new(schema.clone())));
    }

    pub(super) fn insert(&mut self, table: Table) {
        self.tables.insert(table.schema.name.clone(), table);
    }

    pub(super) fn into_tables(self) -> impl Iterator<Item = Table> {
        self.tables.into_values()
    }

    /// The first reason why a request is invalid whatever the items hold. None if there is no such reason.
    #[must_use]
    pub fn invalidity(&self, request: &Request) -> Option<Invalid> {
        self.validate(request).invalid.first().copied()
    }

    fn validate(&self, request: &Request) -> Validation {
        Validation::of(request, &|name| self.schema(name))
    }

    fn schema(&self, table: &str) -> Option<&Schema> {
        self.tables.get(table).map(|table| &*table.schema)
    }

    fn put(&self, table: &str, item: &Item) -> Option<Arc<Request>> {
        Some(Arc::new(Call::Write(Write::put(self.schema(table)?, item)).into()))
    }

    /// The PutItem requests that would recreate, on empty tables, the items that `request` names or, for a Query or Scan, all
    /// items of its table. Uncertain items are left out.
    #[must_use]
    pub fn restoration(&self, request: &Request) -> Vec<Arc<Request>> {
        let written = request.writes().iter().map(|write| (&write.table, &write.key));
        let mut items: Vec<(&Text, &Item)> = written
            .chain(request.gets().iter().map(|get| (&get.table, &get.key)))
            .filter_map(|(name, key)| {
                let table = self.table(name)?;
                Some((name, table.item(&table.schema.key.extract(key))?))
            })
            .collect();
        if let Call::Search(search) = &request.call {
            items.extend(
                self.table(&search.table)
                    .into_iter()
                    .flat_map(Table::items)
                    .map(|item| (&search.table, item)),
            );
        }
        items.sort_unstable();
        items.dedup();
        items.into_iter().filter_map(|(table, item)| self.put(table, item)).collect()
    }

    /// Builds the mismatch for a request whose own response is wrong. Its reproduction puts the items that the request can see,
    /// and then sends it.
    fn mismatch(&self, request: &Arc<Request>, (kind, difference): Defect) -> Box<Mismatch> {
        let mut sequence = self.restoration(request);
        sequence.push(Arc::clone(request));
        let mut features = Features::of(request);
        if (kind, difference.aspect) == (Kind::ValidRequestRejected, Aspect::Item) {
            // The option was ignored, whatever the condition.
            features = features.operations().union(vec![Feature::ReturnsOnFailure].into());
        }
        Box::new(Mismatch { kind, difference, origin: None, features, sequence })
    }

    /// Builds a mismatch that blames the earlier write `origin`. Its reproduction puts the items as they were before that write,
    /// sends the write, and then the requests in `then`, which reveal the wrong result.
    fn mismatch_after(
        &self,
        origin: &Origin,
        then: Vec<Arc<Request>>,
        (kind, difference): Defect,
    ) -> Box<Mismatch> {
        let met = origin.request.writes().iter().zip(&origin.before);
        let mut sequence: Vec<_> =
            met.filter_map(|(write, item)| self.put(&write.table, item.as_ref()?)).collect();
        sequence.push(Arc::clone(&origin.request));
        sequence.extend(then);
        let features = Features::of(&origin.request);
        Box::new(Mismatch { kind, difference, origin: Some(origin.op), features, sequence })
    }
}

/// Checks that a request was accepted or rejected as its validation requires. With `may_be_invalid`, the stored items
/// may make the request invalid, so a `ValidationException` is allowed too. `error` is the response's error name, if any.
/// Returns the kind of mismatch with the expected and actual outcomes, or None if the outcome is allowed.
fn check_validity(validation: &Validation, error: Option<&str>, may_be_invalid: bool) -> Option<Defect> {
    let mut allowed: Vec<&str> = validation.invalid.iter().map(|reason| reason.error()).collect();
    let reason = validation.invalid.first().copied();
    allowed.extend(reason.is_none().then_some(SUCCESS));
    allowed.extend((validation.is_doubtful || may_be_invalid).then_some(VALIDATION));
    allowed.dedup();
    let outcome = error.unwrap_or(SUCCESS);
    let kind = match (reason, error) {
        (Some(reason), None) => Kind::InvalidRequestAccepted(reason),
        (Some(_), Some(_)) => Kind::WrongErrorType(reason),
        (None, _) => Kind::ValidRequestRejected,
    };
    (!allowed.contains(&outcome)).then(|| (kind, Difference::new(Aspect::Outcome, allowed, outcome)))
}
