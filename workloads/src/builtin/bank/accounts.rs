//! The names of banks and their accounts.
//!
//! Each epoch is a bank, and its key in the history is `b0`, `b1` and so on. Accounts are numbered through all banks, since
//! an external client knows only their names.

use growler_checker::history::Key;
use serde_json::json;

use crate::generator::invocation;
use crate::workload::{Invocation, Shape};

pub(super) const INITIAL_BALANCE: i64 = 100;

/// A total is one transaction, whose size DynamoDB limits.
pub(super) const MOST_ACCOUNTS: usize = 25;

/// The function that creates an account.
pub(crate) const OPEN: &str = "open";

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

    /// All accounts of the bank that an operation is on.
    pub(crate) fn of(self, op: &Invocation) -> Vec<String> {
        self.of_bank(bank_of(op.key.as_ref()))
    }

    pub(super) fn of_bank(self, bank: usize) -> Vec<String> {
        (0..self.per_bank).map(|place| self.name(bank, place)).collect()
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
