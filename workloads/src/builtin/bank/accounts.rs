//! The names of banks and their accounts.
//!
//! Each epoch is a bank, and its key in the history is `b0`, `b1` and so on. Accounts are numbered through all banks, since
//! an external client knows only their names. A read lists its accounts if the bank has fewer than usual.

use growler_checker::history::Key;
use serde_json::{Value, json};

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
pub(crate) struct Accounts {
    pub(super) per_bank: usize,
}

impl Accounts {
    /// Each bank has as many accounts as the shape has keys, between 2 and 25.
    pub(crate) fn new(shape: &Shape) -> Self {
        Self { per_bank: shape.keys.clamp(2, MOST_ACCOUNTS) }
    }

    /// The account at this place in a bank.
    pub(super) fn name(self, bank: usize, place: usize) -> String {
        format!("a{}", bank * self.per_bank + place)
    }

    /// The bank of an account, and its place there.
    pub(super) fn locate(self, account: &str) -> (usize, usize) {
        let number = number_after('a', account).unwrap_or_default();
        (number / self.per_bank, number % self.per_bank)
    }

    /// The accounts that a read asks for.
    pub(crate) fn of_read(self, read: &Invocation) -> Vec<String> {
        let listed = read.value.as_array().map(Vec::len);
        self.of_bank(Bank { number: bank_of(read.key.as_ref()), size: listed.unwrap_or(self.per_bank) })
    }

    pub(super) fn of_bank(self, bank: Bank) -> Vec<String> {
        (0..bank.size).map(|place| self.name(bank.number, place)).collect()
    }

    pub(super) fn read(self, bank: Bank) -> Invocation {
        let listed = if bank.size < self.per_bank { self.of_bank(bank).into() } else { Value::Null };
        invocation("read", listed).on(key(bank.number))
    }

    pub(super) fn opening(self, bank: usize, place: usize) -> Invocation {
        invocation(OPEN, json!({"account": self.name(bank, place), "balance": INITIAL_BALANCE})).on(key(bank))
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
