//! Normalises one object's history into register actions, for the linearizability check.
//!
//! This is the only module that applies the rules of `docs/reference/interface.md#functions-and-values` for `register` and
//! `cas-register`. Operations that constrain nothing (a failed write, a read that never returned, an eventual read) are
//! left out. Failed writes are kept in a separate list, because observing one is a distinct anomaly. Values are interned,
//! so that the engines compare integers.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::history::{Key, Moment, Operation, Outcome, REPLICA_READ};
use crate::specification::register::{ABSENT, Symbol, symbol};

/// What one register operation did and observed, according to its invocation and response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    /// It returned this value.
    Read(Symbol),
    /// It wrote `new`. The server may have reported the value that it replaced.
    Write { new: Symbol, replaced: Option<Symbol> },
    /// It wrote `new` on the condition that the value was `old`.
    Cas { old: Symbol, new: Symbol, replaced: Option<Symbol> },
    /// It did not write `new`, because the value was not `old`. The server may have reported the actual value.
    Refused { old: Symbol, new: Symbol, met: Option<Symbol> },
    /// A failed conditional write that reported this value, after the outcome of its condition was excluded.
    Met(Symbol),
}

impl Action {
    pub(crate) fn wrote(self) -> Option<Symbol> {
        match self {
            Self::Write { new, .. } | Self::Cas { new, .. } => Some(new),
            Self::Read(_) | Self::Refused { .. } | Self::Met(_) => None,
        }
    }

    /// The value that the action observed: a read's result, an old image, or else the value that an applied condition required.
    pub(crate) fn saw(self) -> Option<Symbol> {
        match self {
            Self::Read(value) | Self::Met(value) => Some(value),
            Self::Write { replaced, .. } => replaced,
            Self::Cas { old, replaced, .. } => Some(replaced.unwrap_or(old)),
            Self::Refused { met, .. } => met,
        }
    }

    /// The same action without its old image.
    pub(crate) fn without_image(self) -> Self {
        match self {
            Self::Write { new, .. } => Self::Write { new, replaced: None },
            Self::Cas { old, new, .. } => Self::Cas { old, new, replaced: None },
            Self::Refused { old, new, .. } => Self::Refused { old, new, met: None },
            Self::Read(_) | Self::Met(_) => self,
        }
    }
}

/// An operation that constrains the order.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry {
    /// Its index in [`Object::ops`].
    pub(crate) op: usize,
    pub(crate) call: Moment,
    /// When it was completed; none where it is indeterminate.
    pub(crate) ret: Option<Moment>,
    /// What it did. An indeterminate operation has no observation.
    pub(crate) action: Action,
}

impl Entry {
    /// The value that the operation observed. `None` if it observed none, or is indeterminate.
    pub(crate) fn saw(&self) -> Option<Symbol> {
        self.ret.and_then(|_| self.action.saw())
    }

    /// The same write as an indeterminate operation; `None` if it is not a write.
    pub(crate) fn unanswered(self) -> Option<Self> {
        let action = match self.action {
            Action::Refused { old, new, .. } => Action::Cas { old, new, replaced: None },
            Action::Write { .. } | Action::Cas { .. } => self.action.without_image(),
            Action::Read(_) | Action::Met(_) => return None,
        };
        Some(Self { action, ret: None, ..self })
    }

    /// Whether it ended before the other began.
    pub(crate) fn precedes(&self, other: &Self) -> bool {
        self.ret.is_some_and(|ret| ret < other.call)
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Object<'h> {
    /// Its key; `None` if events carry no key.
    pub(crate) key: Option<&'h Key>,
    /// Its operations, in order of invocation.
    pub(crate) ops: Vec<Operation<'h>>,
    /// The operations that constrain the order, also in order of invocation.
    pub(crate) entries: Vec<Entry>,
    /// The interned values; [`ABSENT`] comes first.
    pub(crate) values: Vec<&'h Value>,
    /// Writes that certainly failed, each in its indeterminate form.
    pub(crate) failed: Vec<Entry>,
}

/// Why a history cannot be checked as a register's. Messages identify events by `index`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InputError {
    /// A function that the model does not have.
    #[error(
        "event {index}: the `{model}` model has no function `{f}`; choose the model that fits with --model"
    )]
    UnknownFunction {
        /// The invocation.
        index: u64,
        /// Its function.
        f: String,
        /// The requested model.
        model: &'static str,
    },
    /// An argument of the wrong shape.
    #[error("event {index}: the value of `cas` must be [old, new], not {found}")]
    NotAPair {
        /// The invocation.
        index: u64,
        /// The actual argument.
        found: String,
    },
    /// The history is longer than the checker can number.
    #[error("the history has more than {max} events; split it by key or by time")]
    TooLong {
        /// The greatest number of events.
        max: u32,
    },
}

static NULL: Value = Value::Null;

/// Interns values. Unsigned integers, which nearly all written values are, have their own map; other values are hashed as
/// JSON. No value is in both maps, and `1` differs from `1.0`.
struct Interner<'h> {
    numbers: FxHashMap<u64, Symbol>,
    others: FxHashMap<&'h Value, Symbol>,
    values: Vec<&'h Value>,
}

impl<'h> Interner<'h> {
    fn new() -> Self {
        const { assert!(ABSENT == 0, "null is the first value") };
        Self { numbers: HashMap::default(), others: HashMap::default(), values: vec![&NULL] }
    }

    fn symbol(&mut self, value: &'h Value) -> Symbol {
        let values = &mut self.values;
        let next = || {
            values.push(value);
            symbol(values.len() - 1)
        };
        match value.as_u64() {
            Some(number) => *self.numbers.entry(number).or_insert_with(next),
            None if value.is_null() => ABSENT,
            None => *self.others.entry(value).or_insert_with(next),
        }
    }
}

impl<'h> Object<'h> {
    /// The largest history that can be checked, in events.
    pub(crate) const MAX_EVENTS: u32 = u32::MAX / 4;

    /// Normalises the operations of one key, given in order of invocation.
    pub(crate) fn new(
        model: &'static str,
        key: Option<&'h Key>,
        ops: Vec<Operation<'h>>,
    ) -> Result<Self, InputError> {
        let mut interner = Interner::new();
        let mut entries = Vec::with_capacity(ops.len());
        let mut failed = Vec::new();
        for (op, operation) in ops.iter().enumerate() {
            let Some(action) = action_of(model, operation, &mut |value| interner.symbol(value))? else {
                continue;
            };
            let ret = if operation.outcome() == Outcome::Info { None } else { operation.ret };
            let (call, ret) = (moment(operation.call)?, ret.map(moment).transpose()?);
            let entry = Entry { op, call, ret, action };
            let has_failed = operation.outcome() == Outcome::Fail;
            failed.extend(entry.unanswered().filter(|_| has_failed));
            if !has_failed || action.wrote().is_none() {
                entries.push(entry);
            }
        }
        Ok(Self { key, ops, entries, values: interner.values, failed })
    }

    pub(crate) fn operation(&self, entry: usize) -> &Operation<'h> {
        &self.ops[self.entries[entry].op]
    }
}

fn moment(position: usize) -> Result<Moment, InputError> {
    let max = Object::MAX_EVENTS;
    if position < max as usize { Ok(Moment::of(position)) } else { Err(InputError::TooLong { max }) }
}

/// The action of `operation` in the model named `model`, with values interned by `symbol`. `None` for a read that is not `ok`
/// or not strongly consistent, and for an operation on an index. A failed write keeps its value, for [`Object::failed`]. Fails
/// for an unknown function or a malformed `cas`.
pub(crate) fn action_of<'h>(
    model: &'static str,
    operation: &Operation<'h>,
    symbol: &mut impl FnMut(&'h Value) -> Symbol,
) -> Result<Option<Action>, InputError> {
    let outcome = operation.outcome();
    let observed = operation.observed();
    let f = operation.f();
    Ok(match (f, outcome) {
        ("read", Outcome::Ok) if !operation.is_eventual() => {
            operation.result().map(|value| Action::Read(symbol(value)))
        }
        ("read", _) | (REPLICA_READ, _) => None,
        _ if operation.is_on_index() => None,
        ("write", _) => {
            let new = symbol(operation.argument());
            let replaced = observed.filter(|_| outcome == Outcome::Ok).map(&mut *symbol);
            Some(Action::Write { new, replaced })
        }
        ("cas", _) if model == "cas-register" => {
            let Some([old, new]) = operation.argument().as_array().map(Vec::as_slice) else {
                let found = operation.argument().to_string();
                return Err(InputError::NotAPair { index: operation.index, found });
            };
            let (old, new) = (symbol(old), symbol(new));
            let seen = observed.filter(|_| outcome != Outcome::Info).map(&mut *symbol);
            Some(match outcome {
                Outcome::Fail if operation.condition_failed() => Action::Refused { old, new, met: seen },
                Outcome::Ok | Outcome::Fail | Outcome::Info => Action::Cas { old, new, replaced: seen },
            })
        }
        _ => {
            return Err(InputError::UnknownFunction { index: operation.index, f: f.to_owned(), model });
        }
    })
}
