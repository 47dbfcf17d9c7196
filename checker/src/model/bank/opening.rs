//! The recorded openings of a bank's accounts, which give its initial balances.
//!
//! The checks of a single bank assume that all accounts exist from the start. An account that a read may lack has had no
//! transfer in that read's view, so it counts as its opening balance. A read may lack an account whose `open` was not
//! acknowledged before it. It *lags* if it lacks another one that a later read shows, and its balances fit that: this is a
//! stale read if the consistency model follows real time, and legal otherwise. Any other absence is left to the check
//! `bank`, as a `nil-balance`.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::collections::collect_tree::CollectTree;
use crate::history::{Event, OPEN_ACCOUNT, Operation, Outcome};
use crate::invariants::bank::{Balances, Transfer, reads};
use crate::invariants::transfers::is_strong;

/// An `open`, whatever its outcome.
#[derive(Debug, Clone)]
pub(super) struct Opening<'h> {
    operation: Operation<'h>,
    account: String,
    balance: i64,
}

impl<'h> Opening<'h> {
    pub(super) fn of(operation: &Operation<'h>) -> Option<Self> {
        let argument = Some(operation).filter(|operation| operation.f() == OPEN_ACCOUNT)?.argument();
        let account = match argument.get("account")? {
            Value::String(name) => name.clone(),
            Value::Number(number) => number.to_string(),
            _ => return None,
        };
        Some(Self { operation: *operation, account, balance: argument.get("balance")?.as_i64()? })
    }

    fn precedes(&self, later: &Operation<'_>) -> bool {
        self.operation.outcome() == Outcome::Ok && self.operation.ret < Some(later.call)
    }
}

/// A read that had to show an account, and saw the state from before its opening. Operations are given by index.
#[derive(Debug)]
pub(super) struct StaleRead {
    pub(super) open: u64,
    pub(super) read: u64,
    pub(super) account: String,
}

/// One bank, as if all its accounts had always existed.
#[derive(Debug, Default)]
pub(super) struct OpenedBank<'h> {
    /// None if the history does not open its accounts.
    pub(super) initial: Option<Balances>,
    pub(super) stale_reads: Vec<StaleRead>,
    /// Without the openings and the stale reads, each with the completion that replaces its own.
    operations: Vec<(Operation<'h>, Option<Box<Event>>)>,
}

impl<'h> OpenedBank<'h> {
    /// An error says why the bank cannot be checked.
    pub(super) fn new(operations: &[Operation<'h>], is_real_time: bool) -> Result<Self, String> {
        if !operations.iter().any(|operation| operation.f() == OPEN_ACCOUNT) {
            let operations = operations.iter().map(|operation| (*operation, None)).collect();
            return Ok(Self { operations, ..Self::default() });
        }

        let accounts = Accounts::new(operations)?;
        let mut bank = Self { initial: Some(accounts.initial()), ..Self::default() };
        for operation in operations.iter().filter(|operation| operation.f() != OPEN_ACCOUNT) {
            accounts.check_transfer(operation)?;
            let Some(balances) = balances_of(operation) else {
                bank.operations.push((*operation, None));
                continue;
            };

            let lagging = accounts.lagging(operation, balances, operations);
            match lagging.first().filter(|_| is_real_time && is_strong(operation)) {
                Some(opening) => bank.stale_reads.push(StaleRead {
                    open: opening.operation.index,
                    read: operation.index,
                    account: opening.account.clone(),
                }),
                None => {
                    let completion = accounts.complete(operation, balances, !lagging.is_empty());
                    bank.operations.push((*operation, completion));
                }
            }
        }
        Ok(bank)
    }

    pub(super) fn operations(&self) -> Vec<Operation<'_>> {
        let mut operations = Vec::with_capacity(self.operations.len());
        for (operation, replacement) in &self.operations {
            operations.push(Operation {
                completion: replacement.as_deref().or(operation.completion),
                ..*operation
            });
        }
        operations
    }
}

fn balances_of<'h>(operation: &Operation<'h>) -> Option<&'h Map<String, Value>> {
    reads(std::slice::from_ref(operation)).next()?.result()?.as_object()
}

fn lacks(balances: &Map<String, Value>, account: &str) -> bool {
    balances.get(account).is_none_or(Value::is_null)
}

/// The openings that may have taken effect, by account.
struct Accounts<'h>(BTreeMap<String, Opening<'h>>);

impl<'h> Accounts<'h> {
    fn new(operations: &[Operation<'h>]) -> Result<Self, String> {
        let mut accounts = BTreeMap::new();
        for operation in
            operations.iter().filter(|op| op.f() == OPEN_ACCOUNT && op.outcome() != Outcome::Fail)
        {
            let index = operation.index;
            let opening = Opening::of(operation)
                .ok_or_else(|| format!("event {index}: `open` needs an account and an integer balance"))?;
            if accounts.insert(opening.account.clone(), opening).is_some() {
                return Err(format!("event {index} opens an account again, which may undo transfers"));
            }
        }
        Ok(Self(accounts))
    }

    fn initial(&self) -> Balances {
        self.0.iter().map(|(account, opening)| (account.clone(), opening.balance)).collect_tree()
    }

    /// An opening that takes effect after a transfer would overwrite it.
    fn check_transfer(&self, operation: &Operation<'_>) -> Result<(), String> {
        let Some(Transfer { from, to, .. }) = Transfer::of(operation) else { return Ok(()) };
        if self.was_opened(&from, operation) && self.was_opened(&to, operation) {
            return Ok(());
        }
        Err(format!("event {}: a transfer began before both of its accounts were opened", operation.index))
    }

    fn was_opened(&self, account: &str, before: &Operation<'_>) -> bool {
        self.0.get(account).is_some_and(|opening| opening.precedes(before))
    }

    /// The earlier openings that a read lacks, if lag explains all of them.
    fn lagging(
        &self,
        read: &Operation<'_>,
        balances: &Map<String, Value>,
        operations: &[Operation<'_>],
    ) -> Vec<&Opening<'h>> {
        let missed: Vec<_> = self
            .0
            .values()
            .filter(|opening| lacks(balances, &opening.account) && opening.precedes(read))
            .collect();
        if missed.is_empty() || (is_strong(read) && !self.adds_up(balances)) {
            return Vec::new();
        }

        let later = operations.iter().rev().take_while(|later| Some(later.call) > read.ret);
        let shows_all = later
            .filter_map(balances_of)
            .any(|later| missed.iter().all(|opening| !lacks(later, &opening.account)));
        if shows_all { missed } else { Vec::new() }
    }

    /// Whether the accounts that a read shows have the total with which they were opened.
    fn adds_up(&self, balances: &Map<String, Value>) -> bool {
        let mut change = 0_i128;
        for (account, opening) in &self.0 {
            let balance = balances.get(account).and_then(Value::as_i64).unwrap_or(opening.balance);
            change += i128::from(balance) - i128::from(opening.balance);
        }
        change == 0
    }

    /// A read's completion with the opening balance of each account that it may lack. None if nothing changes.
    fn complete(
        &self,
        read: &Operation<'_>,
        balances: &Map<String, Value>,
        is_lagging: bool,
    ) -> Option<Box<Event>> {
        let has_all =
            balances.len() == self.0.len() && self.0.keys().all(|account| !lacks(balances, account));
        if has_all {
            return None;
        }

        let mut completed = balances.clone();
        // A client may ask for an account that was never opened, and report it as null.
        completed.retain(|account, balance| !balance.is_null() || self.0.contains_key(account));
        for (account, opening) in &self.0 {
            if lacks(balances, account) && (is_lagging || !opening.precedes(read)) {
                completed.insert(account.clone(), opening.balance.into());
            }
        }
        Some(Box::new(Event { value: Value::Object(completed).into(), ..read.completion?.clone() }))
    }
}
