//! How the histories of each model are judged: one entry a model.
//!
//! To add a model: its specification and its entry in [`crate::model`] (the docs of [`Modelled`] have a whole example), how a
//! history speaks of it (`linearizability/modelled/`), and an entry here. Tests then ask for where its values come from
//! (`provenance/semantics.rs`, and `initial.rs` for what was there before). Its violations are unconfirmed until the evidence has
//! a reading of its own (`evidence/certificate/reading/`, `evidence/provenance.rs`).

use super::EVENTUAL;
use crate::dynamodb::global_table::GlobalTable;
use crate::dynamodb::restore::Restores;
use crate::dynamodb::stream::Stream;
use crate::history::History;
use crate::invariants::bank::{Bank, malformed};
use crate::invariants::transfers::Transfers;
use crate::linearizability::modelled::{
    Bounded, DrainedQueue, EventualCounter, LinearizableCounter, Modelled, Vocabulary, VocabularyError,
};
use crate::linearizability::{HistoryError, Linearizable};
use crate::model::counter::Counter;
use crate::model::kv::Kv;
use crate::model::multi_register::MultiRegister;
use crate::model::mutex::TryLock;
use crate::model::set::Set;
use crate::model::unordered_queue::UnorderedQueue;
use crate::transactions::{self, Isolation, LEVELS, Objects};
use crate::verdict::Check;

/// How a model is judged.
pub(super) struct Judged {
    /// Its name.
    pub(super) model: &'static str,
    /// What it can be held to.
    pub(super) promises: &'static [&'static str],
    /// What it is held to when nobody says.
    pub(super) default: &'static str,
    /// The checks of its own: for what is none of [`EVENTUAL`], and of transactions and counters for everything.
    pub(super) checks: fn(&str) -> Vec<Box<dyn Check>>,
    /// Whether a history is one of this model.
    pub(super) validate: fn(&History<'_>) -> Result<(), HistoryError>,
}

impl Judged {
    /// Whether its operations concern several objects at once.
    pub(super) fn is_transactional(&self) -> bool {
        self.promises == ISOLATION
    }

    /// A model that nothing is known of but its name.
    const fn new(model: &'static str, promises: &'static [&'static str], default: &'static str) -> Self {
        Self { model, promises, default, checks: |_| Vec::new(), validate: |_| Ok(()) }
    }
}

const LINEARIZABLE: &[&str] = &["linearizable"];
const REGISTER: &[&str] = &["linearizable", "dynamodb-region", "eventual", "sessions", "causal"];

/// What transactions can be held to: every level of isolation, weaker ones first.
const ISOLATION: &[&str] = &{
    let mut names = [""; LEVELS.len()];
    let mut at = 0;
    while at < names.len() {
        names[at] = LEVELS[at].name;
        at += 1;
    }
    names
};

/// Every model, in the order of the catalogue.
pub(super) const MODELS: &[Judged] = &[
    Judged {
        checks: |_| one(Linearizable::register()),
        validate: |history| Linearizable::register().validate(history),
        ..Judged::new("register", REGISTER, "linearizable")
    },
    Judged {
        checks: |_| one(Linearizable::cas_register()),
        validate: |history| Linearizable::cas_register().validate(history),
        ..Judged::new("cas-register", REGISTER, "linearizable")
    },
    modelled::<MultiRegister>("multi-register", LINEARIZABLE),
    Judged {
        checks: counter,
        ..modelled::<Counter>("counter", &["linearizable", "dynamodb-region", "bounded", "eventual"])
    },
    modelled::<Set>("set", &["linearizable", "eventual", "sessions", "causal"]),
    Judged::new("cart", EVENTUAL, "eventual"),
    modelled::<DrainedQueue>("queue", LINEARIZABLE),
    modelled::<UnorderedQueue>("unordered-queue", LINEARIZABLE),
    modelled::<Kv>("kv", LINEARIZABLE),
    Judged {
        checks: bank,
        validate: validate_bank,
        ..Judged::new("bank", &["conservation", "dynamodb-region"], "dynamodb-region")
    },
    modelled::<TryLock>("mutex", &["linearizable", "dynamodb-region"]),
    Judged {
        checks: |level| isolation(Objects::Lists, level),
        validate: |history| Isolation::validate(Objects::Lists, history),
        ..Judged::new("list-append", ISOLATION, "dynamodb-region")
    },
    Judged {
        checks: |level| isolation(Objects::Registers, level),
        validate: |history| Isolation::validate(Objects::Registers, history),
        ..Judged::new("rw-register", ISOLATION, "dynamodb-region")
    },
    Judged { checks: |_| one(Stream), ..Judged::new("stream", &["dynamodb-region"], "dynamodb-region") },
    Judged {
        checks: |_| one(GlobalTable),
        ..Judged::new("global-table", &["dynamodb-global"], "dynamodb-global")
    },
    Judged { checks: |_| one(Restores), ..Judged::new("restore", &["dynamodb-region"], "dynamodb-region") },
];

/// A model whose objects are held against its specification.
const fn modelled<V: Vocabulary + Default + 'static>(
    model: &'static str,
    promises: &'static [&'static str],
) -> Judged {
    Judged {
        checks: |_| one(Modelled::new(V::default())),
        validate: |history| Modelled::new(V::default()).validate(history),
        ..Judged::new(model, promises, "linearizable")
    }
}

/// The entry of this model.
pub(super) fn find(model: &str) -> Option<&'static Judged> {
    MODELS.iter().find(|judged| judged.model == model)
}

fn one(check: impl Check + 'static) -> Vec<Box<dyn Check>> {
    vec![Box::new(check)]
}

fn counter(promise: &str) -> Vec<Box<dyn Check>> {
    match promise {
        "bounded" => one(Bounded),
        "eventual" => one(EventualCounter),
        _ => one(LinearizableCounter),
    }
}

/// The level is one of [`ISOLATION`].
fn isolation(objects: Objects, level: &str) -> Vec<Box<dyn Check>> {
    transactions::find(level).map_or_else(Vec::new, |level| one(Isolation::new(objects, level)))
}

/// In a region, strong reads also see every transfer that had ended.
fn bank(promise: &str) -> Vec<Box<dyn Check>> {
    let mut checks = one(Bank::from_history());
    if promise == "dynamodb-region" {
        checks.push(Box::new(Transfers::default()));
    }
    checks
}

fn validate_bank(history: &History<'_>) -> Result<(), HistoryError> {
    let Some(operation) = malformed(history.operations()) else { return Ok(()) };
    let (index, f, model) = (operation.index, operation.f().to_owned(), "bank");
    if f != "transfer" {
        return Err(VocabularyError::UnknownFunction { index, f, model }.into());
    }
    let (expected, found) = ("{from, to, amount} with an integer amount", operation.argument().to_string());
    Err(VocabularyError::Shape { index, f, model, expected, found }.into())
}
