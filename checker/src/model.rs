//! Data models: what the objects of a history are, and how their operations behave.
//!
//! [`catalogue`] lists the built-in models. Most have a sequential specification, a [`Model`]: given a state and an
//! operation with its response, it returns the possible next states.
//!
//! A custom model needs a state type, an operation type and `step`:
//!
//! ```
//! use growler_checker::model::Model;
//!
//! /// A counter whose `add` returns nothing and whose `read` returns the sum.
//! struct Counter;
//! #[derive(Clone, PartialEq, Eq, Hash)]
//! enum Op { Add(i64), Read(i64) }
//!
//! impl Model for Counter {
//!     type State = i64;
//!     type Op = Op;
//!     fn initial(&self) -> i64 { 0 }
//!     fn step(&self, state: &i64, op: &Op) -> impl Iterator<Item = i64> {
//!         match *op {
//!             Op::Add(d) => Some(state + d),
//!             Op::Read(n) => (n == *state).then_some(n),
//!         }
//!         .into_iter()
//!     }
//!     fn is_read(&self, op: &Op) -> bool { matches!(op, Op::Read(_)) }
//! }
//!
//! assert_eq!(Counter.step(&2, &Op::Add(3)).collect::<Vec<_>>(), [5]);
//! assert_eq!(Counter.step(&2, &Op::Read(3)).count(), 0);
//! ```

pub mod api;
pub mod bank;
mod cart;
pub mod counter;
pub mod descriptor;
mod fencing_token;
mod global_table;
mod inference;
pub mod kv;
mod leased_mutex;
mod log;
pub(crate) mod multi_register;
pub mod mutex;
pub mod queue;
pub mod register;
mod restore;
pub mod set;
mod stream;
mod transactions;
mod unique_ids;
pub mod unordered_queue;

use std::sync::LazyLock;

use descriptor::Descriptor;
pub use inference::{InferError, infer_model};
use serde::Serialize;

use crate::history::{INDEX_READ, INDEX_STATUS, REPLICA_READ};
pub use crate::specification::{END, Job, JobId, Model};

/// Every built-in model, in the order of the catalogue.
pub(crate) static MODELS: &[Descriptor] = &[
    register::REGISTER,
    register::CAS_REGISTER,
    multi_register::DESCRIPTOR,
    counter::DESCRIPTOR,
    set::DESCRIPTOR,
    cart::DESCRIPTOR,
    queue::DESCRIPTOR,
    unordered_queue::DESCRIPTOR,
    log::DESCRIPTOR,
    kv::DESCRIPTOR,
    bank::DESCRIPTOR,
    mutex::DESCRIPTOR,
    leased_mutex::DESCRIPTOR,
    unique_ids::DESCRIPTOR,
    transactions::LIST_APPEND,
    transactions::RW_REGISTER,
    stream::DESCRIPTOR,
    global_table::DESCRIPTOR,
    restore::DESCRIPTOR,
    api::SEQUENTIAL,
    api::CONCURRENT,
];

/// The built-in model of this name. None for a custom model, whose operations only its own check understands.
pub(crate) fn built_in(name: &str) -> Option<&'static Descriptor> {
    MODELS.iter().find(|model| model.name == name)
}

/// The descriptor of the built-in model `name`, or else the one descriptor that all custom models share.
pub(crate) fn descriptor_of(name: &str) -> &'static Descriptor {
    built_in(name).unwrap_or(&descriptor::CUSTOM)
}

/// Whether a function inspects a replica or an index, and so is no operation on a model's object.
pub(crate) fn is_auxiliary(function: &str) -> bool {
    matches!(function, REPLICA_READ | INDEX_READ | INDEX_STATUS)
}

/// The name, description and functions of one built-in model, as `growler list models` shows them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Info {
    /// Its name after `--model`.
    pub name: &'static str,
    /// The object and its functions, in one line.
    pub about: &'static str,
    /// The functions in its histories, except those that inspect a replica or an index.
    pub functions: &'static [&'static str],
    /// Whether this version has a check for it.
    pub checked: bool,
}

/// Every built-in model.
#[must_use]
pub fn catalogue() -> &'static [Info] {
    static CATALOGUE: LazyLock<Vec<Info>> = LazyLock::new(|| {
        let info = |model: &Descriptor| {
            let names = model.functions.iter().map(|function| function.name);
            let functions = names.filter(|name| !is_auxiliary(name)).collect::<Vec<_>>().leak();
            Info { name: model.name, about: model.about, functions, checked: true }
        };
        MODELS.iter().map(info).collect()
    });
    &CATALOGUE
}

/// The catalogue's entry of this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Info> {
    catalogue().iter().find(|model| model.name == name)
}
