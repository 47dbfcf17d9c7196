//! The workload `bank`: transfers move money between accounts, and the total never changes.
//!
//! A transfer is a transaction of two conditional updates. A total is read by TransactGetItems, which is a snapshot, or by
//! a paginated Query, which is not; `via` records which.
//!
//! Accounts are spread over a few partition keys, the branches, so most transfers span two partitions. The Query of a
//! branch has small pages, so that it needs several.

mod transfers;

use growler_checker::internal::{BANK_PROMISES, CollectTree, check_of_transfers};
use growler_checker::invariants::bank::{Balances, Bank as Conservation};
use growler_checker::provenance::Provenance;
use growler_checker::verdict::Check;
use serde::Serialize;
use serde_json::Map;

use crate::descriptor::prelude::*;
use crate::dynamodb::Text;
use crate::dynamodb::request::{
    Expressions, Query, TransactGetItem, TransactGetItems, TransactGetOutput, TransactWriteItems, UpdateItem,
};
use crate::operations::request_tokens::RequestTokens;
use crate::pages;
use transfers::BankGenerator;

pub(crate) static BANK: Descriptor = Descriptor {
    description: Description {
        name: "bank",
        about: "Transfers between accounts by transactions of two items, totals by transaction and by Query",
        stores: &["leader"],
        model: "bank",
        promises: BANK_PROMISES,
        needs: table_and!["PutItem", "Query", "TransactWriteItems", "TransactGetItems"],
        lags: false,
    },
    scenario: Scenario { functions: &["transfer", "read"], races: true, checks },
    promised: promised::TRANSACTIONS,
    dynamodb: |shape, _| Box::new(Bank::new(shape)),
    tables: TableKind::Plain { carries_keys: false },
    actions: &["UpdateItem"],
    cost,
    contribution: Contribution { ok: 0.4, contended: 0.04 },
    footprint: Footprint { disk_bytes: 1_290, memory_bytes: 4_700, has_checks_across_keys: false },
    audit: Some(Audited {
        position: 10,
        statement: "a transaction is applied and read atomically",
        source: Audited::TRANSACTIONS,
        causes: &[Cause::Atomicity],
    }),
    external: Some(External {
        position: 4,
        object: Object::Accounts(initial_balances),
        needs: &["write", "transfer", "balances"],
        promises: BANK_PROMISES,
        generator: |shape| Box::new(BankGenerator::new(accounts(shape), shape.seed)),
    }),
};

fn checks(_: &Description, shape: &Shape, promise: &str) -> Vec<Box<dyn Check>> {
    let initial: Balances = initial_balances(shape).into_iter().collect_tree();
    let mut checks: Vec<Box<dyn Check>> =
        vec![Box::new(Conservation::new(initial.clone())), Box::new(Provenance::of_bank(initial.clone()))];
    checks.extend(check_of_transfers(promise, initial));
    checks
}

/// Two thirds of the time, transfers are sent one by one, with pauses. In the rest they conflict.
fn cost(load: &Load) -> Cost {
    let accounts = load.keys.clamp(2.0, MOST_ACCOUNTS as f64);
    let open = load.operations / load.seconds * TRANSFER_SECONDS;
    let (busy, quiet) = (1.0 / 6.0, 2.0 / 3.0 / (2.0 + 3.0 * open));
    let (served, totals) = (quiet + busy / (1.0 + open / 2.0), (1.0 - busy - quiet) / 2.0);
    let (failed, reads) = (busy + quiet - served, totals * (2.0 * accounts + 6.0));
    let each = spending(1.0 + 5.0 * totals, 4.0 * served, 4.0 * failed, reads);
    Cost::new(each, accounts, spending(1.3, 1.0, 0.0, 4.3))
}

/// The latency that is assumed for a transfer: slower ones conflict more, and fewer are sent.
const TRANSFER_SECONDS: f64 = 0.008;

/// The partition keys, which accounts get in turn.
const BRANCHES: [&str; 3] = ["branch0", "branch1", "branch2"];

const INITIAL_BALANCE: i64 = 100;

/// A total is one transaction, whose size DynamoDB limits.
const MOST_ACCOUNTS: usize = 25;

/// The `via` of a total that is a snapshot.
const BY_TRANSACTION: &str = "txn";

/// The `via` of a paginated total.
const BY_QUERY: &str = "query";

/// Pages per branch, if it has enough accounts.
const PAGES: usize = 2;

pub(crate) struct Bank {
    table: Table,
    /// The partition keys of the branches.
    branches: Vec<String>,
    accounts: Vec<String>,
    tokens: RequestTokens,
}

#[derive(Serialize)]
struct Balance<'a> {
    #[serde(flatten)]
    key: ItemKey<'a>,
    balance: Number,
}

/// One write of a transaction.
#[derive(Serialize)]
enum Part<'a> {
    Update(UpdateItem<'a, ItemKey<'a>>),
}

impl Bank {
    /// The bank, with as many accounts as the shape has keys, between 2 and 25.
    #[must_use]
    pub(crate) fn new(shape: &Shape) -> Self {
        let table = shape.tables.table(BANK.name(), true, Some(Layout::Account));
        Self {
            branches: BRANCHES.iter().map(|branch| table.partition(branch).into_owned()).collect(),
            tokens: RequestTokens::new(&table),
            table,
            accounts: accounts(shape),
        }
    }

    fn account<'a>(&'a self, name: &'a str) -> ItemKey<'a> {
        let number = self.accounts.iter().position(|account| account == name).unwrap_or_default();
        ItemKey::sorted(&self.branches[number % BRANCHES.len()], name)
    }

    async fn transfer(&self, client: &Client, node: usize, from: &str, to: &str, amount: i64) -> Answer<()> {
        let values = [(":a", Number(amount))];
        let change = |name, update_expression, condition| {
            let (table_name, key) = (self.table.name(), self.account(name));
            let expressions = Expressions::new(condition, &values);
            Part::Update(UpdateItem { table_name, key, update_expression, expressions, return_values: None })
        };
        let token = self.tokens.next();
        let request = TransactWriteItems {
            transact_items: &[
                change(from, "SET balance = balance - :a", Some("balance >= :a")),
                change(to, "SET balance = balance + :a", Some("attribute_exists(balance)")),
            ],
            client_request_token: &token,
        };
        client.send(node, &request).await.map(|_| ())
    }

    async fn total_by_transaction(&self, client: &Client, node: usize) -> Answer<Vec<Item>> {
        let get = |name| TransactGetItem::new(self.table.name(), self.account(name));
        let gets: Vec<_> = self.accounts.iter().map(|name| get(name.as_str())).collect();
        let answer = client.send(node, &TransactGetItems { transact_items: &gets }).await;
        let items = |read: TransactGetOutput| read.responses.into_iter().filter_map(|got| got.item).collect();
        answer.map(items)
    }

    async fn total_by_query(&self, client: &Client, node: usize) -> Answer<Vec<Item>> {
        let limit = u32::try_from(self.accounts.len().div_ceil(BRANCHES.len() * PAGES)).unwrap_or(u32::MAX);
        let mut total = Vec::new();
        for branch in &self.branches {
            let values = [(":pk", Text(branch))];
            let query = Query::partition(self.table.name(), Pairs(&values), limit);
            let mut answer = pages::whole(client, node, query).await;
            let Outcome::Ok(accounts) = &mut answer.outcome else { return answer };
            total.append(accounts);
        }
        Outcome::Ok(total).into()
    }
}

fn accounts(shape: &Shape) -> Vec<String> {
    (0..shape.keys.clamp(2, MOST_ACCOUNTS)).map(|n| format!("a{n}")).collect()
}

fn initial_balances(shape: &Shape) -> Vec<(String, i64)> {
    accounts(shape).into_iter().map(|name| (name, INITIAL_BALANCE)).collect()
}

/// `{account: balance}`, as the history records a total.
fn balances(items: Vec<Item>) -> Value {
    let entry = |item: Item| {
        let name = match item.recorded("sk") {
            Value::String(name) => name,
            other => other.to_string(),
        };
        (name, item.recorded("balance"))
    };
    Value::Object(items.into_iter().map(entry).collect::<Map<_, _>>())
}

#[async_trait]
impl Binding for Bank {
    fn table(&self) -> &Table {
        &self.table
    }

    /// Opens every account, and tries both kinds of transaction.
    async fn set_up(&mut self, client: &Client) -> Result<(), PrepareError> {
        self.table.create(client).await?;
        let retrier = Retrier::new(client, BANK.name());
        for name in &self.accounts {
            let account = Balance { key: self.account(name), balance: Number(INITIAL_BALANCE) };
            retrier.ask(&self.table.put(account)).await?;
        }
        let (from, to, node) = (&self.accounts[0], &self.accounts[1], client.home());
        let get = TransactGetItem::new(self.table.name(), self.account(from));
        retrier.ask(&TransactGetItems { transact_items: &[get] }).await?;
        while let Err(failure) = self.transfer(client, node, from, to, 0).await.outcome.into_result() {
            retrier.give_up_or_wait(node, "TransactWriteItems", failure).await?;
        }
        Ok(())
    }

    fn generator(&self, shape: &Shape, _deadline: Deadline) -> Box<dyn Generator> {
        Box::new(BankGenerator::new(self.accounts.clone(), shape.seed))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let text = |field: &str| op.value.get(field).and_then(Value::as_str).unwrap_or_default();
        let total = match (op.f.as_str(), op.via.as_deref()) {
            ("read", Some(BY_QUERY)) => self.total_by_query(client, node).await,
            ("read", _) => self.total_by_transaction(client, node).await,
            _ => {
                let amount = op.value.get("amount").and_then(Value::as_i64).unwrap_or_default();
                let answer = self.transfer(client, node, text("from"), text("to"), amount).await;
                return answer.map(|()| op.value.clone()).completion(op);
            }
        };
        total.map(balances).completion(op)
    }
}
