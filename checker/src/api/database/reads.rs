//! Checks reads of items, indexes and streams against the reference model of DynamoDB, and finds the write to blame for a wrong
//! read.
//!
//! A *mismatch* is a response that the model does not allow. Its *sequence* is the requests that should reproduce it on empty
//! tables.
//!
//! A *plain* read is a GetItem or Scan without options, which shows the stored items as they are.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::damage::InvalidWrite;
use super::{Database, Verdict, check_validity};
use crate::api::feature::Features;
use crate::api::mismatch::{Aspect, Difference, Kind, Mismatch, SUCCESS};
use crate::api::read;
use crate::api::request::{Call, Change, Deadline, Get, IteratorType, Poll, Request, Search, Syntax, Write};
use crate::api::response::{CANCELED, NOT_FOUND, Outcome, Read, Reason, Response, Responses, returned};
use crate::api::search::{CONFIRMATIONS, Expectation, Snapshot};
use crate::api::stream::WrongRecord;
use crate::api::validation::Validation;
use crate::api::value::{AttributeValue, Item, Text, canonical, sorted};
use crate::collections::collect_tree::CollectTree;

impl Database {
    /// The verdict on a read that was rejected or is invalid. None if it was rightly accepted, so the caller must check
    /// its data.
    fn check_rejection(&self, request: &Arc<Request>, response: &Response) -> Option<Verdict> {
        let validation = self.validate(request);
        let is_cancelled = response.error() == Some(CANCELED);
        if is_cancelled
            && (!validation.invalid.is_empty()
                || response.cancellation_reasons.iter().any(Reason::is_transient))
        {
            return Some(Verdict::Unchecked);
        }
        let defect = match check_validity(&validation, response.error(), false) {
            Some((Kind::ValidRequestRejected, difference))
                if response.error() == Some(NOT_FOUND) && request.is_plain_read() =>
            {
                (Kind::MissingTable, difference)
            }
            Some(defect) => defect,
            None => return response.error.is_some().then_some(Verdict::Agrees),
        };
        Some(Verdict::Mismatch(self.mismatch(request, defect)))
    }

    /// The mismatch for the first statement of a PartiQL batch of reads that was wrongly accepted or rejected. None if there is
    /// no such statement.
    fn check_statement_errors(&self, request: &Arc<Request>, response: &Response) -> Option<Verdict> {
        let Some(Responses::ByMember(members)) = &response.responses else { return None };
        request.gets().iter().zip(members).enumerate().find_map(|(at, (get, member))| {
            let mut validation = Validation::default();
            validation.get(get, &get.projection, self.schema(&get.table));
            let error = match &member.error {
                Some(reason) => Some(reason.error()?),
                None => None,
            };
            let (kind, difference) = check_validity(&validation, error, false)?;
            Some(Verdict::Mismatch(self.mismatch(request, (kind, difference.of_member(at)))))
        })
    }

    pub(super) fn get(&mut self, request: &Arc<Request>, response: &Response) -> Verdict {
        let is_statement_batch =
            request.syntax == Syntax::Partiql && matches!(request.call, Call::BatchGet(_));
        let early = match is_statement_batch && response.error.is_none() && request.mistake.is_none() {
            true => self.check_statement_errors(request, response),
            false => self.check_rejection(request, response),
        };
        if let Some(verdict) = early {
            return verdict;
        }
        if let Some(mismatch) = self.check_damaged_item(request, response) {
            return Verdict::Mismatch(mismatch);
        }

        let shape = read::check_shape(&self.tables, request, response);
        let difference = read::check(&self.tables, request, response);
        match (&request.call, difference) {
            (Call::Get(get), Some(difference)) if request.is_plain_read() => {
                let mismatch = self.wrong_item(get, difference);
                self.tables.get_mut(&get.table).into_iter().for_each(|table| table.is_stale = true);
                Verdict::Mismatch(mismatch)
            }
            (_, Some(difference)) => {
                Verdict::Mismatch(self.mismatch(request, (Kind::WrongReadResult, difference)))
            }
            _ if request.tables().any(|name| self.table(name).is_some_and(|table| table.is_stale)) => {
                Verdict::Unchecked
            }
            (Call::Get(get), None) if request.is_plain_read() => {
                let (key, item) = (canonical(&get.key), returned(response.item.as_ref()));
                self.tables
                    .get_mut(&get.table)
                    .into_iter()
                    .for_each(|table| table.verify(&key, item.as_ref()));
                self.verdict_on_shape(request, shape)
            }
            _ => self.verdict_on_shape(request, shape),
        }
    }

    /// The verdict on a read whose data is right: a `WrongResponseShape` mismatch if there is a `difference`, or else agreement.
    fn verdict_on_shape(&self, request: &Arc<Request>, difference: Option<Difference>) -> Verdict {
        difference.map_or(Verdict::Agrees, |difference| {
            Verdict::Mismatch(self.mismatch(request, (Kind::WrongResponseShape, difference)))
        })
    }

    /// The mismatch, if a plain GetItem shows that an accepted invalid write destroyed data. The write is then forgotten.
    fn check_damaged_item(&mut self, read: &Arc<Request>, response: &Response) -> Option<Box<Mismatch>> {
        let get = read.gets().first().filter(|_| read.is_plain_read())?;
        let key = canonical(&get.key);
        let item = response.item();

        if !self.invalid_writes.get(&get.table)?.has_damaged(&key, item.as_ref()) {
            return None;
        }

        let write = self.invalid_writes.remove(&get.table)?;
        let difference = Difference::new(Aspect::Item, [write.before.get(&key)], item);

        Some(self.damage(&get.table, &write, read, difference))
    }

    /// The mismatch, if the `items` of a plain Scan of table `name` show that an accepted invalid write destroyed data. The write
    /// is forgotten in either case.
    fn check_damaged_table(
        &mut self,
        read: &Arc<Request>,
        name: &Text,
        items: &BTreeMap<Item, Item>,
    ) -> Option<Box<Mismatch>> {
        let write = self.invalid_writes.remove(name)?;

        if !write.before.keys().any(|key| write.has_damaged(key, items.get(key))) {
            return None;
        }

        let expected = sorted(write.before.values().collect());
        let difference = Difference::new(Aspect::Items, [expected], sorted(items.values().collect()));

        Some(self.damage(name, &write, read, difference))
    }

    fn damage(
        &self,
        table: &Text,
        write: &InvalidWrite,
        read: &Arc<Request>,
        difference: Difference,
    ) -> Box<Mismatch> {
        let puts = write.before.values().filter_map(|item| self.put(table, item));

        Box::new(Mismatch {
            kind: Kind::InvalidWriteDestroyedData(write.reason),
            difference,
            origin: Some(write.op),
            features: Features::of(&write.request),
            sequence: puts.chain([Arc::clone(&write.request), Arc::clone(read)]).collect(),
        })
    }

    /// Builds the mismatch for a wrong item that a plain read showed. It blames a rejected write to the item if that explains the
    /// change, or else the last applied write, or else the read itself.
    fn wrong_item(&self, get: &Get, difference: Difference) -> Box<Mismatch> {
        let read = Arc::new(Request::from(Call::Get(get.clone())));
        let cell = self.table(&get.table).and_then(|table| table.cells.get(&canonical(&get.key)));
        let (origin, kind) = match cell.map(|cell| (cell.is_verified, &cell.rejected, &cell.written)) {
            Some((true, Some(rejected), _)) => (rejected, Kind::RejectedRequestApplied),
            Some((false, Some(rejected), _)) if is_result_of(&rejected.request, &difference) => {
                (rejected, Kind::RejectedRequestApplied)
            }
            Some((_, _, Some(written))) => (written, Kind::WrongItem),
            _ => return self.mismatch(&read, (Kind::WrongItem, difference)),
        };
        // If an update wrongly created the item, blame only the operation. Its actions are not at fault, and listing
        // them would hide their defects on items that exist.
        let was_created = kind == Kind::WrongItem
            && matches!(origin.request.writes(), [Write { change: Change::Update(_), .. }])
            && difference.expected == [serde_json::Value::Null];
        let mut mismatch = self.mismatch_after(origin, vec![read], (kind, difference));
        if was_created {
            mismatch.features = mismatch.features.operations();
        }
        mismatch
    }

    pub(super) fn search(&mut self, request: &Arc<Request>, search: &Search, response: &Response) -> Verdict {
        if let Some(verdict) = self.check_rejection(request, response) {
            return verdict;
        }
        let (Some(table), Some(read)) = (self.table(&search.table), response.reads.first()) else {
            return Verdict::Unchecked;
        };
        if request.is_plain_read() && !read.unfinished {
            return self.scan(request, &search.table, read);
        }
        let is_global =
            search.index.as_ref().and_then(|name| table.schema.index(name)).is_some_and(|one| one.is_global);
        if table.is_stale || (search.rounds > 0 && !is_global) {
            return Verdict::Unchecked;
        }
        if is_global {
            return self.search_global(request, search, response).unwrap_or(Verdict::Unchecked);
        }
        let expectation = Expectation::of_table(table, search, request.syntax);

        match expectation.check(search, request.syntax, read) {
            Some(difference) => {
                Verdict::Mismatch(self.mismatch(request, (Kind::WrongReadResult, difference)))
            }
            None => self.verdict_on_shape(request, expectation.check_shape(search, request.syntax, read)),
        }
    }

    /// Checks a complete plain Scan, and then replaces the model's items with the ones that the Scan returned.
    fn scan(&mut self, request: &Arc<Request>, name: &Text, read: &Read) -> Verdict {
        let Some(table) = self.table(name) else { return Verdict::Unchecked };
        let items: BTreeMap<Item, Item> =
            read.items().map(|item| (table.schema.key.extract(&item), item)).collect_tree();
        let mut keys = table.cells.keys().chain(items.keys());
        let is_stray = |key: &Item| table.may_have_invalid_keys && !table.is_valid_key(key);
        let wrong = keys.find(|key| !table.content(key).admits(items.get(*key)));
        let search = Search::scan(name);
        let difference = || {
            Expectation::of_table(table, &search, Syntax::Expression).check(&search, Syntax::Expression, read)
        };
        let verdict = match wrong {
            _ if table.is_stale || wrong.is_some_and(is_stray) => Verdict::Unchecked,
            Some(key) => {
                let versions = table.content(key).versions().unwrap_or_default();
                let of_item = Difference::new(Aspect::Item, versions, items.get(key));
                let mut mismatch = self.wrong_item(&Get::new(name, key.clone()), of_item);
                // After an indeterminate write, the item's own difference shows both versions that it may have.
                if let Some(difference) = difference().filter(|_| versions.len() == 1) {
                    self.widen(&mut mismatch, request, difference);
                }
                Verdict::Mismatch(mismatch)
            }
            None => difference().map_or(Verdict::Agrees, |difference| {
                Verdict::Mismatch(self.mismatch(request, (Kind::WrongReadResult, difference)))
            }),
        };
        self.tables.get_mut(name).into_iter().for_each(|table| table.adopt(items.clone()));
        self.check_damaged_table(request, name, &items).map_or(verdict, Verdict::Mismatch)
    }

    /// Replaces the last request of a mismatch's sequence with `read`, which covers the whole table. Prepends puts of
    /// the table's other items, so that the sequence still gives the same result. `difference` replaces the mismatch's own.
    fn widen(&self, mismatch: &mut Mismatch, read: &Arc<Request>, difference: Difference) {
        mismatch.sequence.pop();
        let written: Vec<_> =
            mismatch.sequence.iter().flat_map(|one| one.writes()).map(table_and_key).collect();
        let mut others = self.restoration(read);
        others.retain(|put| !put.writes().iter().any(|write| written.contains(&table_and_key(write))));
        others.append(&mut mismatch.sequence);
        others.push(Arc::clone(read));
        (mismatch.sequence, mismatch.difference) = (others, difference);
    }

    /// Checks a read of a global index, and the unpaged Scans (snapshots) around it. None if it cannot be checked.
    fn search_global(&self, request: &Arc<Request>, search: &Search, response: &Response) -> Option<Verdict> {
        let table = self.table(&search.table)?;
        let index = table.schema.index(search.index.as_ref()?)?;
        let mut snapshots: Vec<_> =
            response.snapshots.iter().map(|one| Snapshot::new(table, index, one)).collect();
        let wrong_entry = |snapshot: &Snapshot, key: &Item| {
            let scan = Search { index: search.index.clone(), rounds: 1, ..Search::scan(&search.table) };
            let scan = Arc::new(Request::from(Call::Search(scan)));
            let defect = (Kind::WrongIndexEntry, snapshot.difference(table, index));
            let mut mismatch = self.mismatch(&scan, defect.clone());
            if let Some(origin) = table.cells.get(key).and_then(|cell| cell.written.as_ref()) {
                let features = mismatch.features;
                mismatch = self.mismatch_after(origin, vec![Arc::clone(&scan)], defect.clone());
                self.widen(&mut mismatch, &scan, defect.1);
                mismatch.features = features;
            }
            mismatch
        };
        // No lag explains an entry that the index never had to hold.
        if let Some(mismatch) = snapshots.iter().find_map(|one| Some(wrong_entry(one, one.wrong.as_ref()?))) {
            return Some(Verdict::Mismatch(mismatch));
        }
        // Compare the reads with the last snapshot. `differences` is `Some` only if every read differs from it.
        let last = snapshots.pop()?;
        let expectation = Expectation::of_entries(table, search, request.syntax, &last.entries);
        let check = |read| expectation.check(search, request.syntax, read);
        let differences: Option<Vec<_>> = response.reads.iter().map(check).collect();
        // No lag explains a cursor that does not advance.
        let is_confirmed = search.rounds >= CONFIRMATIONS || response.reads.iter().all(|read| read.repeats);
        let verdict = match (last.lagging.first(), search.deadline, differences) {
            (Some(key), Some(Deadline::MaxLag), _) => Verdict::Mismatch(wrong_entry(&last, key)),
            (Some(key), Some(Deadline::CatchUp), _) => Verdict::Overdue(wrong_entry(&last, key)),
            (_, _, Some(mut differences)) if snapshots.is_empty() && is_confirmed => {
                Verdict::Mismatch(self.mismatch(request, (Kind::WrongReadResult, differences.swap_remove(0))))
            }
            (Some(_), ..) => Verdict::Lagging,
            (None, _, Some(_)) => Verdict::Suspect,
            (None, _, None) => Verdict::Agrees,
        };

        Some(verdict)
    }

    pub(super) fn poll(&mut self, request: &Arc<Request>, poll: &Poll, outcome: &Outcome) -> Verdict {
        let Some(table) = self.tables.get_mut(&poll.table).filter(|table| table.schema.stream.is_some())
        else {
            return Verdict::Unchecked;
        };
        // Pending records may never arrive: a `LATEST` iterator skips them, and a lost or garbled response may have
        // held them.
        if poll.iterator == Some(IteratorType::Latest) || matches!(outcome, Outcome::Indeterminate) {
            table.stream.forgive();
        }
        let Outcome::Response(response) = outcome else { return Verdict::Unchecked };
        let mut stream = std::mem::take(&mut table.stream);
        // A lenient server may have stored a key that no valid request can name.
        let is_tracked = |key: &Item| table.is_valid_key(key) || !table.may_have_invalid_keys;
        let wrong = stream.deliver(&response.records, is_tracked);
        let owed = stream.owed();
        // Report an empty image only once all records have arrived, so that the outcome does not depend on the stream's
        // lag.
        let has_empty_image = owed.is_none() && std::mem::take(&mut stream.has_empty_image);
        table.stream = stream;
        if let Some(error) = response.error().filter(|_| wrong.is_none()) {
            let difference = Difference::new(Aspect::Outcome, [SUCCESS], error);
            return Verdict::Mismatch(self.mismatch(request, (Kind::ValidRequestRejected, difference)));
        }
        match (wrong, owed, poll.deadline) {
            (Some(wrong), ..) => Verdict::Mismatch(self.wrong_record(poll, wrong)),
            (None, None, _) => self
                .verdict_on_shape(request, Difference::between(Aspect::EmptyImage, &false, &has_empty_image)),
            (None, Some(owed), Some(Deadline::MaxLag)) if !response.unfinished => {
                Verdict::Mismatch(self.wrong_record(poll, owed))
            }
            (None, Some(owed), Some(_)) => Verdict::Overdue(self.wrong_record(poll, owed)),
            (None, Some(_), None) => Verdict::Lagging,
        }
    }

    fn wrong_record(&self, poll: &Poll, wrong: WrongRecord) -> Box<Mismatch> {
        let read = |iterator| {
            Arc::new(Call::Poll(Poll { table: poll.table.clone(), iterator, deadline: None }).into())
        };
        // The reproduction adds a later write. Once its record arrives, an earlier record that is missing cannot merely
        // be late.
        let later = Change::Put([("later".into(), AttributeValue::Bool(true))].into());
        let later = Arc::new(Call::Write(Write::new(&poll.table, wrong.key.clone(), later)).into());
        // The reproduction also reads the item: if the item is wrong too, the stream is not at fault.
        let get = Arc::new(Call::Get(Get::new(&poll.table, wrong.key)).into());
        let then = match wrong.iterator {
            Some(_) => vec![read(None), read(wrong.iterator), later, read(None)],
            None => vec![get, later, read(None)],
        };
        let defect = (Kind::WrongStreamContent, wrong.difference);
        let mut mismatch = match &wrong.origin {
            Some(origin) => self.mismatch_after(origin, then, defect),
            None => Box::new(Mismatch { sequence: then, ..*self.mismatch(&read(None), defect) }),
        };
        if wrong.iterator.is_some() {
            mismatch.features = Features::of(&read(wrong.iterator));
        }
        mismatch
    }
}

fn table_and_key(write: &Write) -> (Text, Item) {
    (write.table.clone(), write.canonical_key())
}

/// Whether the item that was read is what a put or delete of this request would leave.
fn is_result_of(request: &Request, difference: &Difference) -> bool {
    request.writes().iter().any(|write| match &write.change {
        Change::Put(attributes) => {
            let item: Item = canonical(attributes).into_iter().chain(write.canonical_key()).collect_tree();
            serde_json::to_value(item).is_ok_and(|item| item == difference.actual)
        }
        Change::Delete => difference.actual.is_null(),
        Change::Update(_) | Change::Check => false,
    })
}
