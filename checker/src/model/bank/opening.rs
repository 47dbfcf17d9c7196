//! The recorded *openings* of the model `bank`: the `open` operations, which create accounts with their initial balances.
//!
//! The checks of a single bank assume that all accounts exist from the start, so a bank may be used only once all its
//! openings are acknowledged. A read may still [lag](super::early_reads) behind them.
//!
//! Without openings, the balances come from `--initial 100` or `--initial '{"a": 60, "b": 40}'`, or else from the reads,
//! which takes a longer search. With several banks, each has its own object under its key. An account that is opened
//! twice makes the result unknown.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::collections::collect_tree::CollectTree;
use crate::history::{OPEN_ACCOUNT, Operation, Outcome};
use crate::invariants::bank::Balances;

/// A well-formed `open` operation with its account and initial balance, whatever its outcome.
#[derive(Debug, Clone)]
pub(super) struct Opening<'h> {
    pub(super) operation: Operation<'h>,
    pub(super) account: String,
    pub(super) balance: i64,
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

    pub(super) fn precedes(&self, later: &Operation<'_>) -> bool {
        self.operation.outcome() == Outcome::Ok && self.operation.ret < Some(later.call)
    }
}

/// Whether an operation is a transfer that may have taken effect, or a read that returned.
pub(super) fn uses_bank(operation: &Operation<'_>) -> bool {
    match operation.f() {
        OPEN_ACCOUNT => false,
        "transfer" => operation.outcome() != Outcome::Fail,
        _ => operation.outcome() == Outcome::Ok,
    }
}

/// The openings of one bank that may have taken effect, by account.
pub(super) struct Accounts<'h>(BTreeMap<String, Opening<'h>>);

impl<'h> Accounts<'h> {
    /// Collects the openings that did not fail among one bank's operations. Returns an error message if one is malformed, opens
    /// an account again, or is not acknowledged before the bank is first used.
    pub(super) fn new(operations: &[Operation<'h>]) -> Result<Self, String> {
        let first_use = operations.iter().find(|operation| uses_bank(operation));
        let mut accounts = BTreeMap::new();
        for operation in
            operations.iter().filter(|op| op.f() == OPEN_ACCOUNT && op.outcome() != Outcome::Fail)
        {
            let index = operation.index;
            let opening = Opening::of(operation)
                .ok_or_else(|| format!("event {index}: `open` needs an account and an integer balance"))?;
            if let Some(early) = first_use.filter(|first| !opening.precedes(first)) {
                return Err(format!(
                    "event {} uses a bank before the `open` at event {index} is acknowledged",
                    early.index
                ));
            }
            if accounts.insert(opening.account.clone(), opening).is_some() {
                return Err(format!("event {index} opens an account again, which may undo transfers"));
            }
        }
        Ok(Self(accounts))
    }

    pub(super) fn openings(&self) -> impl Iterator<Item = &Opening<'h>> {
        self.0.values()
    }

    /// The opening balances, or `None` if the history opens no account.
    pub(super) fn initial(&self) -> Option<Balances> {
        let balances = self.openings().map(|opening| (opening.account.clone(), opening.balance));
        (!self.0.is_empty()).then(|| balances.collect_tree())
    }
}
