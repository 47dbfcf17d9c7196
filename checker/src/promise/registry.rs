//! The checks of each model, one entry per model.
//!
//! To add a model, write its specification and entry in [`crate::specification`] (the docs of [`Modelled`] have a full example),
//! its mapping from history events (`linearizability/modelled/`), and an entry here. Tests then require its provenance
//! rules (`provenance/semantics.rs`) and initial values (`initial.rs`). Its violations stay unconfirmed until the verifier
//! has its own semantics for it (`evidence/certificate/semantics/`, `evidence/provenance.rs`).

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
use crate::specification::counter::Counter;
use crate::specification::kv::Kv;
use crate::specification::multi_register::MultiRegister;
use crate::specification::mutex::TryLock;
use crate::specification::set::Set;
use crate::specification::unordered_queue::UnorderedQueue;
use crate::transactions::{self, Isolation, LEVELS, Objects};
use crate::verdict::Check;

/// The promises and checks of one model.
pub(super) struct ModelChecks {
    pub(super) model: &'static str,
    /// The promises that it can be checked against.
    pub(super) promises: &'static [&'static str],
    /// The promise used if none is given.
    pub(super) default: &'static str,
    /// Its checks for a promise. Used for the [`EVENTUAL`] promises only by transactions and counters.
    pub(super) checks: fn(&str) -> Vec<Box<dyn Check>>,
    /// Validates that a history fits this model.
    pub(super) validate: fn(&History<'_>) -> Result<(), HistoryError>,
}

impl ModelChecks {
    /// Whether its operations concern several objects at once.
    pub(super) fn is_transactional(&self) -> bool {
        self.promises == ISOLATION
    }

    /// An entry without checks or validation.
    const fn new(model: &'static str, promises: &'static [&'static str], default: &'static str) -> Self {
        Self { model, promises, default, checks: |_| Vec::new(), validate: |_| Ok(()) }
    }
}

const LINEARIZABLE: &[&str] = &["linearizable"];
const REGISTER: &[&str] = &["linearizable", "dynamodb-region", "eventual", "sessions", "causal"];

/// The promises for transactions: every isolation level, weakest first.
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
pub(super) const MODELS: &[ModelChecks] = &[
    ModelChecks {
        checks: |_| one(Linearizable::register()),
        validate: |history| Linearizable::register().validate(history),
        ..ModelChecks::new("register", REGISTER, "linearizable")
    },
    ModelChecks {
        checks: |_| one(Linearizable::cas_register()),
        validate: |history| Linearizable::cas_register().validate(history),
        ..ModelChecks::new("cas-register", REGISTER, "linearizable")
    },
    modelled::<MultiRegister>("multi-register", LINEARIZABLE),
    ModelChecks {
        checks: counter,
        ..modelled::<Counter>("counter", &["linearizable", "dynamodb-region", "bounded", "eventual"])
    },
    modelled::<Set>("set", &["linearizable", "eventual", "sessions", "causal"]),
    ModelChecks::new("cart", EVENTUAL, "eventual"),
    modelled::<DrainedQueue>("queue", LINEARIZABLE),
    modelled::<UnorderedQueue>("unordered-queue", LINEARIZABLE),
    modelled::<Kv>("kv", LINEARIZABLE),
    ModelChecks {
        checks: bank,
        validate: validate_bank,
        ..ModelChecks::new("bank", &["conservation", "dynamodb-region"], "dynamodb-region")
    },
    modelled::<TryLock>("mutex", &["linearizable", "dynamodb-region"]),
    ModelChecks {
        checks: |level| isolation(Objects::Lists, level),
        validate: |history| Isolation::validate(Objects::Lists, history),
        ..ModelChecks::new("list-append", ISOLATION, "dynamodb-region")
    },
    ModelChecks {
        checks: |level| isolation(Objects::Registers, level),
        validate: |history| Isolation::validate(Objects::Registers, history),
        ..ModelChecks::new("rw-register", ISOLATION, "dynamodb-region")
    },
    ModelChecks {
        checks: |_| one(Stream),
        ..ModelChecks::new("stream", &["dynamodb-region"], "dynamodb-region")
    },
    ModelChecks {
        checks: |_| one(GlobalTable),
        ..ModelChecks::new("global-table", &["dynamodb-global"], "dynamodb-global")
    },
    ModelChecks {
        checks: |_| one(Restores),
        ..ModelChecks::new("restore", &["dynamodb-region"], "dynamodb-region")
    },
];

/// The entry of a model whose objects are checked against its sequential specification.
const fn modelled<V: Vocabulary + Default + 'static>(
    model: &'static str,
    promises: &'static [&'static str],
) -> ModelChecks {
    ModelChecks {
        checks: |_| one(Modelled::new(V::default())),
        validate: |history| Modelled::new(V::default()).validate(history),
        ..ModelChecks::new(model, promises, "linearizable")
    }
}

pub(super) fn find(model: &str) -> Option<&'static ModelChecks> {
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

/// Under `dynamodb-region`, strong reads must also include every completed transfer.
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
