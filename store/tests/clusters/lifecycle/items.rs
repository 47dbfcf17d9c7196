//! The load: writes and transactions on all tables, through all nodes, at a rate that does not wait for responses.

use futures_util::{StreamExt, stream};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, IteratorRandom};
use serde_json::{Value, json};

use super::history::{NEVER, Outcome, Write};
use super::run::{END, Response, Run, value_of};
use super::scenario::Deck;
use super::scenario::Mode;

/// The mean time between two requests.
const INTERVAL_MS: u64 = 25;

/// How often a client repeats a request while its table is not found. So many requests arrive just as a table begins to serve.
const ATTEMPTS: u64 = 10;

/// How many keys of a table most requests contend for.
const HOT_KEYS: u64 = 3;

/// A request, or a part of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    PutItem,
    DeleteItem,
    /// A put, if the item does not exist.
    CreateItem,
    /// A put of the value that the item has, on that condition.
    PutEqualItem,
    ConditionCheck,
    Transaction,
}

const REQUESTS: [(Action, usize); 4] =
    [(Action::PutItem, 3), (Action::DeleteItem, 2), (Action::CreateItem, 2), (Action::Transaction, 5)];

/// The parts of a transaction after its first, which is a put.
const PARTS: [Action; 4] =
    [Action::PutItem, Action::DeleteItem, Action::PutEqualItem, Action::ConditionCheck];

pub(super) fn kinds() -> Vec<String> {
    REQUESTS.iter().map(|(action, _)| action).chain(&PARTS).map(|action| format!("{action:?}")).collect()
}

pub(super) async fn load(run: &Run) {
    let mut rng = run.scenario.rng("load");
    let applies = |(action, _): &(Action, usize)| *action != Action::Transaction || !run.scenario.is_quorum();
    let mut deck = Deck::new(REQUESTS.into_iter().filter(applies));
    let requests =
        (0..END / INTERVAL_MS).map(|number| (number, rng.random_range(0..INTERVAL_MS), deck.draw(&mut rng)));
    let due = stream::iter(requests).then(async |(number, offset, action)| {
        run.sleep((number * INTERVAL_MS + offset).saturating_sub(run.now())).await;
        (number, action)
    });
    due.for_each_concurrent(None, async |(number, action)| {
        client(run, number, action).await;
    })
    .await;
}

/// None if there is no table to write to.
async fn client(run: &Run, number: u64, action: Action) -> Option<()> {
    let mut rng = run.scenario.rng(&format!("client {number}"));
    let (index, table) = {
        let tables = &run.history.borrow().tables;
        let open = tables.iter().enumerate().filter(|(_, table)| table.id.is_some() && !table.is_gone);
        // Most go to the tables that their owners are working on, and above all to the one that lives longest.
        let (oldest, newest) = (open.clone().take(1), open.clone().rev().take(super::OWNERS));
        let chosen = match rng.random_range(0..6) {
            0 => open.choose(&mut rng),
            1 | 2 => oldest.choose(&mut rng),
            _ => newest.choose(&mut rng),
        };
        chosen.map(|(index, table)| (index, table.clone()))?
    };
    let node = run.node_in(*table.has_replica.keys().chain([&table.home]).choose(&mut rng)?);
    // In quorum mode a node may still serve a deleted table of this name, so the manual says to wait for each node.
    if run.scenario.is_quorum() && !table.known_at.contains(&node) {
        run.describe(&node, &table.name)
            .await
            .ok()?
            .filter(|found| found["TableId"].as_str() == table.id.as_deref())?;
        run.note(index, |table| table.known_at.extend([node.clone()]));
    }
    for attempt in 0..ATTEMPTS {
        let response = request(run, index, &node, number * ATTEMPTS + attempt, action).await;
        if !response.is("ResourceNotFound") || run.table(index).deletion.is_some() || run.now() >= END {
            break;
        }
        run.sleep(INTERVAL_MS).await;
    }
    Some(())
}

async fn request(run: &Run, table: usize, node: &str, number: u64, action: Action) -> Response {
    let (start, outcome, changes, reads) = (run.now(), Outcome::Unknown, Vec::new(), Vec::new());
    let write = Write { number, table, node: node.to_owned(), start, end: NEVER, outcome, changes, reads };
    let (rng, name) = (run.scenario.rng(&format!("write {number}")), run.table(table).name);
    let mut builder = Builder { run, rng, name: &name, write, actions: vec![action] };
    let (operation, body) = builder.request(action);
    let (wants_old, Builder { write, actions, .. }) = (!body["ReturnValues"].is_null(), builder);
    let position = run.history.borrow().writes.len();
    run.history.borrow_mut().writes.push(write);
    let response = run.send(node, operation, body).await;
    if response.is_ok() {
        actions.into_iter().for_each(|action| run.count(action));
    }
    let write = &mut run.history.borrow_mut().writes[position];
    write.outcome = response.outcome;
    if response.is_ok() {
        write.end = run.now();
        let old = (write.changes[0].0.clone(), value_of(&response.body["Attributes"]));
        write.reads.extend(wants_old.then_some(old));
    }
    response
}

/// Builds a request together with its record.
struct Builder<'a> {
    run: &'a Run,
    rng: ChaCha8Rng,
    name: &'a str,
    write: Write,
    actions: Vec<Action>,
}

impl Builder<'_> {
    fn request(&mut self, action: Action) -> (&'static str, Value) {
        if action == Action::Transaction {
            return ("TransactWriteItems", json!({"TransactItems": self.transaction()}));
        }
        let key = match (action, self.rng.random_range(0..4)) {
            (Action::PutItem | Action::CreateItem, 0) => self.new_key(),
            (Action::CreateItem, _) | (_, 1) => self.old_key(),
            _ => self.hot_key(),
        };
        let (kind, mut body) = self.part(action, key);
        if action != Action::CreateItem && self.rng.random() {
            body["ReturnValues"] = json!("ALL_OLD");
        }
        (if kind == "Put" { "PutItem" } else { "DeleteItem" }, body)
    }

    /// A first part on a new key shows for good whether the transaction is in a table.
    fn transaction(&mut self) -> Vec<Value> {
        let mut keys = vec![if self.rng.random_ratio(3, 4) { self.new_key() } else { self.hot_key() }];
        for _ in 0..*[1, 1, 2].choose(&mut self.rng).unwrap() {
            let key = if self.rng.random_ratio(3, 4) { self.hot_key() } else { self.old_key() };
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
        let part = |(position, key): (usize, String)| {
            let action = match *PARTS.choose(&mut self.rng).unwrap() {
                _ if position == 0 => Action::PutItem,
                // In a global table that is a write like any other, and may win against a concurrent one.
                Action::PutEqualItem if self.run.scenario.mode == Mode::Regions => Action::ConditionCheck,
                Action::PutEqualItem if self.expected(&key).is_none() => Action::DeleteItem,
                action => action,
            };
            self.actions.push(action);
            let (kind, body) = self.part(action, key);
            json!({kind: body})
        };
        keys.into_iter().enumerate().map(part).collect()
    }

    fn part(&mut self, action: Action, key: String) -> (&'static str, Value) {
        let (expected, number) = (self.expected(&key), self.write.number);
        let (kind, put, change, condition) = match action {
            Action::PutItem => ("Put", Some(number), Some(Some(number)), None),
            Action::CreateItem => ("Put", Some(number), Some(Some(number)), Some(None)),
            Action::DeleteItem => ("Delete", None, Some(None), None),
            Action::PutEqualItem => ("Put", expected, None, Some(expected)),
            Action::ConditionCheck => ("ConditionCheck", None, None, Some(expected)),
            Action::Transaction => unreachable!("transactions do not nest"),
        };
        let mut body = match put {
            Some(value) => {
                json!({"TableName": self.name, "Item": {"k": {"S": key}, "v": {"N": value.to_string()}}})
            }
            None => json!({"TableName": self.name, "Key": {"k": {"S": key}}}),
        };
        match condition {
            Some(Some(value)) => {
                body["ConditionExpression"] = json!("v = :v");
                body["ExpressionAttributeValues"] = json!({":v": {"N": value.to_string()}});
            }
            Some(None) => body["ConditionExpression"] = json!("attribute_not_exists(k)"),
            None => {}
        }
        self.write.changes.extend(change.map(|value| (key.clone(), value)));
        self.write.reads.extend(condition.map(|value| (key, value)));
        (kind, body)
    }

    /// The value of the last acknowledged write of a key.
    fn expected(&self, key: &str) -> Option<u64> {
        let writes = &self.run.history.borrow().writes;
        let known =
            writes.iter().filter(|write| write.table == self.write.table && write.outcome == Outcome::Ok);
        known.rev().find_map(|write| write.change_of(key)).flatten()
    }

    fn new_key(&self) -> String {
        format!("k{}", self.write.number)
    }

    fn hot_key(&mut self) -> String {
        format!("hot{}", self.rng.random_range(0..HOT_KEYS))
    }

    fn old_key(&mut self) -> String {
        let writes = &self.run.history.borrow().writes;
        let known =
            writes.iter().filter(|write| write.table == self.write.table && write.outcome == Outcome::Ok);
        known.choose(&mut self.rng).map_or_else(|| self.new_key(), |write| write.changes[0].0.clone())
    }
}
