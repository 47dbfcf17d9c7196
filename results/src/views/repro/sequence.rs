//! Builds the script's case for a finding of the check `api`: exactly the requests of its counterexample, on renamed
//! tables.
//!
//! The requests are applied to the reference model to compute what the script has to wait for: the records of a stream,
//! and the entries of a global index.

use std::sync::Arc;

use growler_checker::api::{
    Aspect, Call, Database, Index, Irregularity, Item, Outcome, Request, Schema, Search, Style, Table, Text,
};
use growler_checker::finding::facts::api::Counterexample;
use serde_json::{Value, json};

use crate::text::narrative::api::subject;

/// The prefix of each table's name in the case. The script replaces it with a unique one.
const TABLE_PREFIX: &str = "repro-table-";

const UNSPECIFIED: &str = "AWS does not document the effect of one of the requests";
const UNREPEATABLE: &str =
    "the expected response depends on more than these requests, such as a write that was throttled";

/// The names and values of the fields of `CASE`, the dictionary that tells the Python script what to send and expect. The
/// error says why `counterexample` can have no script.
pub(super) fn derive(counterexample: &Counterexample) -> Result<Vec<(&'static str, Value)>, &'static str> {
    let (tables, requests) = renamed(counterexample);
    let (difference, last) = (&counterexample.difference, requests.last().ok_or("it has no requests")?);
    if requests.iter().any(|request| request.style == Style::Arn) {
        return Err("it needs the ARN that the server gives its table");
    }
    if requests.iter().any(|request| matches!(request.call, Call::ProbeStream(_))) {
        return Err("scripts only read on in a stream, and send no other request about it");
    }
    if difference.aspect == Aspect::RepeatedPage {
        return Err("its last read never ends");
    }

    let mut model = Model::default();
    tables.iter().for_each(|schema| model.database.create(schema));
    let entries = requests.iter().enumerate().map(|(at, request)| {
        match counterexample.irregular.iter().find(|(position, _)| *position == at) {
            Some(&(_, irregularity)) if !matches!(request.call, Call::Poll(_)) => {
                Ok(model.irregular_step(request, irregularity))
            }
            _ => model.step(request),
        }
    });
    let entries = entries.collect::<Result<Vec<_>, _>>()?;
    if model.stored(last, difference.aspect).is_some_and(|value| !difference.expected.contains(&value)) {
        return Err(UNREPEATABLE);
    }
    let create = |schema: &Schema| Request::from(Call::CreateTable(schema.clone())).body();
    let member_table = difference.member.and_then(|at| last.gets().get(at)).map(|get| &get.table);
    Ok(vec![
        ("tables", tables.iter().map(create).collect()),
        ("requests", entries.into()),
        ("subject", subject(difference).into()),
        ("aspect", json!(difference.aspect)),
        ("member", json!(difference.member)),
        ("member_table", json!(member_table)),
        ("expected", json!(difference.expected)),
        ("found", difference.actual.clone()),
    ])
}

/// Copies of the counterexample's table schemas and requests, with the tables renamed to `TABLE_PREFIX` and a number from
/// 1. Tables that do not exist are renamed too, so that a script touches none but its own.
fn renamed(counterexample: &Counterexample) -> (Vec<Schema>, Vec<Arc<Request>>) {
    let mut names = Vec::<Text>::new();
    let mut rename = |name: &mut Text| {
        let at = names.iter().position(|known| known == name).unwrap_or(names.len());
        names.extend((at == names.len()).then(|| name.clone()));
        *name = format!("{TABLE_PREFIX}{}", at + 1).into();
    };
    let mut tables = counterexample.tables.clone();
    tables.iter_mut().for_each(|schema| rename(&mut schema.name));
    let requests = counterexample.requests.iter().map(|request| {
        let mut request = Request::clone(request);
        match &mut request.call {
            Call::CreateTable(schema) => rename(&mut schema.name),
            Call::Write(write) => rename(&mut write.table),
            Call::Get(get) => rename(&mut get.table),
            Call::Search(search) => rename(&mut search.table),
            Call::Poll(poll) => rename(&mut poll.table),
            Call::ProbeStream(probe) => rename(&mut probe.table),
            Call::BatchWrite(all) | Call::TransactWrite(all) => {
                all.iter_mut().for_each(|one| rename(&mut one.table));
            }
            Call::BatchGet(all) | Call::TransactGet(all) => {
                all.iter_mut().for_each(|one| rename(&mut one.table));
            }
        }
        Arc::new(request)
    });
    (tables, requests.collect())
}

/// The state that a correct server would have, according to the reference model.
#[derive(Default)]
struct Model {
    database: Database,
    /// Every item that a table has held, with the table's name.
    versions: Vec<(Text, Item)>,
    /// Whether a write had an unspecified effect, so that the model's state may be wrong.
    is_uncertain: bool,
}

impl Model {
    /// Applies `request` to the model, and returns its entry in the case: its API call and parameters, plus the expected
    /// stream records or index entries, or whether a write must succeed. Fails if those records or entries depend on a
    /// write whose effect AWS does not document.
    fn step(&mut self, request: &Arc<Request>) -> Result<Value, &'static str> {
        let mut entry = json!({"api": request.operation(), "params": request.body()});
        match &request.call {
            Call::Poll(poll) => {
                // An iterator at LATEST makes the unread records optional.
                self.database.observe(0, request, &Outcome::Failed);
                let table = self.database.table(&poll.table);
                let records: Vec<_> = table.into_iter().flat_map(Table::pending_records).collect();
                if self.is_uncertain || records.iter().any(|expected| expected.record.is_none()) {
                    return Err(UNSPECIFIED);
                }
                entry = json!({"api": entry["api"], "table": poll.table, "iterator": poll.iterator, "records": records});
            }
            Call::Search(search) if search.rounds > 0 && self.database.invalidity(request).is_none() => {
                if self.is_uncertain {
                    return Err(UNSPECIFIED);
                }
                self.global_index(search).into_iter().for_each(|index| entry["index"] = index);
            }
            _ if request.writes().is_empty() => {}
            _ => {
                let before = self.items();
                self.is_uncertain |= !self.database.assume(request);
                let after = self.items();
                // Record whether the write must succeed. If its outcome differs from the model's, the last response
                // proves nothing.
                if before != after {
                    entry["succeeds"] = true.into();
                } else if self.database.invalidity(request).is_some() {
                    entry["succeeds"] = false.into();
                }
                self.versions.extend(after);
            }
        }
        Ok(entry)
    }

    /// The case's entry for a request whose recorded outcome differed from DynamoDB's. The script's result counts only if
    /// the request has that outcome again. The request is not applied; if it may have written anything, the model's state
    /// becomes uncertain.
    fn irregular_step(&mut self, request: &Request, irregularity: Irregularity) -> Value {
        let is_rejected =
            irregularity == Irregularity::Rejected && !matches!(request.call, Call::BatchWrite(_));
        self.is_uncertain |= !is_rejected && !request.writes().is_empty();
        json!({"api": request.operation(), "params": request.body(), "irregular": irregularity})
    }

    /// The items of all tables, each with its table's name.
    fn items(&self) -> Vec<(Text, Item)> {
        let tables = self.database.tables();
        tables
            .flat_map(|table| table.items().map(move |item| (table.schema.name.clone(), item.clone())))
            .collect()
    }

    /// For a read of a global index: a Scan of that index, the entries that it must eventually hold, and the outdated
    /// entries that it may show until then.
    fn global_index(&self, search: &Search) -> Option<Value> {
        let table = self.database.table(&search.table)?;
        let index = table.schema.index(search.index.as_ref()?)?;
        let entry_of = |item: &Item| entry(&table.schema, index, item);
        let entries: Vec<Item> = table.items().filter_map(entry_of).collect();
        let versions = self.versions.iter().filter(|(name, _)| *name == search.table);
        let mut past: Vec<Item> = versions.filter_map(|(_, item)| entry_of(item)).collect();
        past.retain(|entry| !entries.contains(entry));
        past.sort_unstable();
        past.dedup();
        let scan = Search { index: search.index.clone(), rounds: 1, ..Search::scan(&search.table) };
        Some(
            json!({"scan": Request::from(Call::Search(scan)).body(), "entries": entries, "past_entries": past}),
        )
    }

    /// What a GetItem or Scan without options must return in the model's current state. `None` for other requests, if `aspect`
    /// is not the returned item or items, or if an earlier write had an unspecified effect.
    fn stored(&self, read: &Request, aspect: Aspect) -> Option<Value> {
        let table = self
            .database
            .table(read.tables().next()?)
            .filter(|_| read.is_plain_read() && !self.is_uncertain)?;
        match (&read.call, aspect) {
            (Call::Get(get), Aspect::Item) => Some(json!(table.item(&table.schema.key.extract(&get.key)))),
            (Call::Search(_), Aspect::Items) => {
                let mut items: Vec<_> = table.items().collect();
                items.sort_unstable();
                Some(json!(items))
            }
            _ => None,
        }
    }
}

/// The attributes of `item` that `index` projects. `None` if the item lacks one of the index's key attributes.
fn entry(schema: &Schema, index: &Index, item: &Item) -> Option<Item> {
    let mut entry = item.clone();
    entry.retain(|name, _| schema.projects(index, name));
    index.key.attributes().all(|key| item.contains_key(&key.name)).then_some(entry)
}
