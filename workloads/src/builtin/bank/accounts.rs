//! The names of banks and their accounts.
//!
//! Each epoch is a bank, and its key in the history is `b0`, `b1` and so on. Accounts are numbered through all banks, since
//! an external client knows only their names.

use std::collections::BTreeMap;

use growler_checker::history::Key;
use parking_lot::Mutex;
use serde_json::json;

use crate::generator::invocation;
use crate::workload::{Invocation, Shape};

pub(super) const INITIAL_BALANCE: i64 = 100;

/// A total is one transaction, whose size DynamoDB limits.
pub(super) const MOST_ACCOUNTS: usize = 25;

/// The function that creates an account.
pub(crate) const OPEN: &str = "open";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Bank {
    pub(super) number: usize,
    /// Its number of accounts.
    pub(super) size: usize,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Accounts {
    pub(super) per_bank: usize,
}

impl Accounts {
    /// Each bank has as many accounts as the shape has keys, between 2 and 25.
    pub(super) fn new(shape: &Shape) -> Self {
        Self { per_bank: shape.keys.clamp(2, MOST_ACCOUNTS) }
    }

    /// The account at this index in a bank.
    pub(super) fn name(self, bank: usize, index: usize) -> String {
        format!("a{}", bank * self.per_bank + index)
    }

    /// The bank of an account, and its index there.
    pub(super) fn locate(self, account: &str) -> (usize, usize) {
        let number = number_after('a', account).unwrap_or_default();
        (number / self.per_bank, number % self.per_bank)
    }

    pub(super) fn of_bank(self, bank: Bank) -> Vec<String> {
        (0..bank.size).map(|index| self.name(bank.number, index)).collect()
    }

    pub(super) fn opening(self, bank: usize, index: usize) -> Invocation {
        invocation(OPEN, json!({"account": self.name(bank, index), "balance": INITIAL_BALANCE})).on(key(bank))
    }
}

/// The accounts that a binding has opened, and so asks for in a read. A bank may have fewer than usual.
#[derive(Debug)]
pub(crate) struct OpenedAccounts {
    accounts: Accounts,
    /// By bank.
    sizes: Mutex<BTreeMap<usize, usize>>,
}

impl OpenedAccounts {
    pub(crate) fn new(shape: &Shape) -> Self {
        Self { accounts: Accounts::new(shape), sizes: Mutex::default() }
    }

    pub(crate) fn add(&self, account: &str) {
        let (bank, index) = self.accounts.locate(account);
        let mut sizes = self.sizes.lock();
        let size = sizes.entry(bank).or_default();
        *size = (index + 1).max(*size);
    }

    pub(crate) fn of_read(&self, read: &Invocation) -> Vec<String> {
        let number = bank_of(read.key.as_ref());
        let size = self.sizes.lock().get(&number).copied();
        self.accounts.of_bank(Bank { number, size: size.unwrap_or(self.accounts.per_bank) })
    }
}

pub(super) fn key(bank: usize) -> Key {
    Key::from(format!("b{bank}"))
}

/// An operation that names no bank is on the first.
pub(super) fn bank_of(key: Option<&Key>) -> usize {
    key.and_then(|key| number_after('b', &key.to_string())).unwrap_or_default()
}

fn number_after(prefix: char, name: &str) -> Option<usize> {
    name.strip_prefix(prefix)?.parse().ok()
}
