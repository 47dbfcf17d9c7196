//! The workload `bank`: transfers move money between accounts, and the total never changes.
//!
//! A transfer is a transaction of two conditional updates. A total is read by TransactGetItems, which is a snapshot, or by
//! a paginated Query, which is not; `via` records which.
//!
//! Each epoch is a bank, whose accounts are spread over a few partition keys of its own, the branches. So most transfers span
//! two partitions. The Query of a branch has small pages, so that it needs several.
//!
//! In a history, each epoch is a key: `b0`, `b1` and so on. While writes keep failing, new banks get fewer accounts.
//! Under a `strong-session-*` level there is a single epoch.

mod accounts;
mod openings;
mod transfers;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::history::EventType;
use growler_checker::invariants::transfers::serial::BANK_PROMISES;
use growler_checker::model::bank::bank_checks;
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
use accounts::{Accounts, Bank, INITIAL_BALANCE, MOST_ACCOUNTS, bank_of};
pub(crate) use accounts::{OPEN, OpenedAccounts};
use openings::{Openings, SPARE_BANKS};
use transfers::{BankGenerator, LIFE, OPENING};

pub(crate) static BANK: Descriptor = Descriptor {
    name: "bank",
    about: "Transfers between accounts by transactions of two items, totals by transaction and by Query",
    stores: &["leader"],
    model: "bank",
    promises: BANK_PROMISES,
    needs: table_and!["PutItem", "Query", "TransactWriteItems", "TransactGetItems"],
    lags: false,
    scenario: Scenario { functions: &["transfer", "read"], races: true, checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Banks::new(shape)),
        promised: promised::TRANSACTIONS,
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
    }),
    external: Some(External {
        position: 4,
        object: Object::Accounts,
        needs: &["write", "transfer", "balances"],
        promises: BANK_PROMISES,
        generator: external_generator,
    }),
};

fn external_generator(shape: &Shape) -> Box<dyn Generator> {
    Box::new(
        BankGenerator::new(Openings::new(Accounts::new(shape)), shape.seed).against(shape.promise.as_deref()),
    )
}

/// The initial balances serve a history that records no openings. It has one bank.
fn checks(_: &Descriptor, shape: &Shape, promise: &str) -> Vec<Box<dyn Check>> {
    let names = Accounts::new(shape);
    let accounts = names.of_bank(Bank { number: 0, size: names.per_bank });
    let initial = accounts.into_iter().map(|name| (name, INITIAL_BALANCE)).collect_tree();
    bank_checks(promise, Some(&initial))
}

/// Two thirds of the time, transfers are sent one by one, with pauses. In the rest they conflict.
fn cost(load: &Load) -> Cost {
    let accounts = load.keys.clamp(2.0, MOST_ACCOUNTS as f64);
    let open = load.operations / load.seconds * TRANSFER_SECONDS;
    let (busy, quiet) = (1.0 / 6.0, 2.0 / 3.0 / (2.0 + 3.0 * open));
    let (served, totals) = (quiet + busy / (1.0 + open / 2.0), (1.0 - busy - quiet) / 2.0);
    let (failed, reads) = (busy + quiet - served, totals * (2.0 * accounts + 6.0));
    let each = spending(1.0 + 5.0 * totals, 4.0 * served, 4.0 * failed, reads);
    let banks = load.epochs(LIFE) + spare_banks(load.operations, accounts);
    Cost::new(each, banks * accounts, spending(1.3, 1.0, 0.0, 4.3))
}

/// The banks that are opened in advance.
fn spare_banks(operations: f64, accounts: f64) -> f64 {
    (operations / f64::from(OPENING) / accounts).min(SPARE_BANKS as f64)
}

/// The latency that is assumed for a transfer: slower ones conflict more, and fewer are sent.
const TRANSFER_SECONDS: f64 = 0.008;

/// The partition keys of a bank, which its accounts get in turn.
const BRANCHES: usize = 3;

/// The `via` of a total that is a snapshot.
const BY_TRANSACTION: &str = "txn";

/// The `via` of a paginated total.
const BY_QUERY: &str = "query";

/// Pages per branch, if it has enough accounts.
const PAGES: usize = 2;

struct Banks {
    table: Table,
    accounts: Accounts,
    opened: OpenedAccounts,
    /// As the probes have left them.
    openings: Openings,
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

/// The key of an account's item.
struct Account {
    branch: String,
    name: String,
}

impl Account {
    fn key(&self) -> ItemKey<'_> {
        ItemKey::sorted(&self.branch, &self.name)
    }

    fn with(&self, balance: i64) -> Balance<'_> {
        Balance { key: self.key(), balance: Number(balance) }
    }
}

impl Banks {
    fn new(shape: &Shape) -> Self {
        let table = shape.tables.table(BANK.name, true, Some(Layout::Account));
        let accounts = Accounts::new(shape);
        Self {
            tokens: RequestTokens::new(&table),
            table,
            accounts,
            opened: OpenedAccounts::new(shape),
            openings: Openings::new(accounts),
        }
    }

    fn branch(&self, bank: usize, branch: usize) -> String {
        self.table.partition(&format!("branch{}", bank * BRANCHES + branch)).into_owned()
    }

    fn account(&self, name: &str) -> Account {
        let (bank, index) = self.accounts.locate(name);
        Account { branch: self.branch(bank, index % BRANCHES), name: name.to_owned() }
    }

    async fn transfer(
        &self,
        client: &Client,
        node: usize,
        [from, to]: &[Account; 2],
        amount: i64,
    ) -> Answer<()> {
        let values = [(":a", Number(amount))];
        let change = |key, update_expression, condition| {
            let table_name = self.table.name();
            let expressions = Expressions::new(condition, &values);
            Part::Update(UpdateItem { table_name, key, update_expression, expressions, return_values: None })
        };
        let token = self.tokens.next();
        let request = TransactWriteItems {
            transact_items: &[
                change(from.key(), "SET balance = balance - :a", Some("balance >= :a")),
                change(to.key(), "SET balance = balance + :a", Some("attribute_exists(balance)")),
            ],
            client_request_token: &token,
        };
        client.send(node, &request).await.map(|_| ())
    }

    async fn total_by_transaction(
        &self,
        client: &Client,
        node: usize,
        read: &Invocation,
    ) -> Answer<Vec<Item>> {
        let accounts: Vec<_> = self.opened.of_read(read).iter().map(|name| self.account(name)).collect();
        let gets: Vec<_> =
            accounts.iter().map(|account| TransactGetItem::new(self.table.name(), account.key())).collect();
        let answer = client.send(node, &TransactGetItems { transact_items: &gets }).await;
        let items = |read: TransactGetOutput| read.responses.into_iter().filter_map(|got| got.item).collect();
        answer.map(items)
    }

    async fn total_by_query(&self, client: &Client, node: usize, bank: usize) -> Answer<Vec<Item>> {
        let limit = u32::try_from(self.accounts.per_bank.div_ceil(BRANCHES * PAGES)).unwrap_or(u32::MAX);
        let mut total = Vec::new();
        for branch in 0..BRANCHES {
            let branch = self.branch(bank, branch);
            let values = [(":pk", Text(&branch))];
            let query = Query::partition(self.table.name(), Pairs(&values), limit);
            let mut answer = pages::whole(client, node, query).await;
            let Outcome::Ok(accounts) = &mut answer.outcome else { return answer };
            total.append(accounts);
        }
        Outcome::Ok(total).into()
    }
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
impl Workload for Banks {
    fn table(&self) -> &Table {
        &self.table
    }

    /// Tries both kinds of transaction, on accounts that belong to no bank.
    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await?;
        let retrier = Retrier::new(client, BANK.name);
        let accounts = ["probe0", "probe1"]
            .map(|name| Account { branch: self.table.partition(name).into_owned(), name: name.to_owned() });
        for account in &accounts {
            retrier.ask(&self.table.put(account.with(INITIAL_BALANCE))).await?;
        }

        let get = TransactGetItem::new(self.table.name(), accounts[0].key());
        retrier.ask(&TransactGetItems { transact_items: &[get] }).await?;
        let node = client.home();
        while let Err(failure) = self.transfer(client, node, &accounts, 0).await.outcome.into_result() {
            retrier.give_up_or_wait(node, "TransactWriteItems", failure).await?;
        }
        Ok(())
    }

    /// Opens the first bank, so that even a short load begins with transfers. If that fails, the load opens another.
    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        for _ in 0..self.accounts.per_bank {
            let Some(opening) = self.openings.next() else { break };
            journal.begin(&opening);
            let completion = self.invoke(client, client.home(), &opening).await;
            journal.end(&completion);

            self.openings.complete(bank_of(opening.key.as_ref()), completion.kind);
            if completion.kind != EventType::Ok {
                break;
            }
        }
        Ok(Vec::new())
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(BankGenerator::new(self.openings.clone(), shape.seed).against(shape.promise.as_deref()))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let account = |field: &str| self.account(op.value[field].as_str().unwrap_or_default());
        let number = |field: &str| op.value[field].as_i64().unwrap_or_default();
        let bank = bank_of(op.key.as_ref());
        let answer = match (op.f.as_str(), op.via.as_deref()) {
            ("read", Some(BY_QUERY)) => self.total_by_query(client, node, bank).await.map(balances),
            ("read", _) => self.total_by_transaction(client, node, op).await.map(balances),
            (OPEN, _) => {
                let account = account("account");
                self.opened.add(&account.name);
                let put = self.table.put(account.with(number("balance")));
                client.send(node, &put).await.map(|_| op.value.clone())
            }
            _ => {
                let accounts = [account("from"), account("to")];
                self.transfer(client, node, &accounts, number("amount")).await.map(|()| op.value.clone())
            }
        };
        answer.completion(op)
    }
}
