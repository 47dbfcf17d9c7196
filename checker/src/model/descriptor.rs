//! Everything that the rest of growler needs to know about a data model.
//!
//! A *function* is an operation's `f`, such as `read`, and a *shape* is the form that its argument or result must have.
//!
//! To add a model, give it a file in `model/` with a [`Descriptor`], and list that in [`MODELS`](super::MODELS). Its
//! violations stay unconfirmed until a verifier in `evidence/` has its own semantics for it.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::history::{Event, History, Operation, REPLICA_READ, TRANSACTION, key_name};
use crate::linearizability::HistoryError;
use crate::provenance::ObjectKind;
use crate::verdict::Check;

pub(crate) struct Descriptor {
    /// Its name after `--model`.
    pub(crate) name: &'static str,
    pub(crate) kind: ModelKind,
    /// The object and its functions, in one line.
    pub(crate) about: &'static str,
    /// The functions in its histories (`docs/reference/interface.md#functions-and-values`).
    pub(crate) functions: &'static [Function],
    /// Whether it may be inferred for a history that uses just these of its functions.
    pub(crate) is_inferred: fn(&BTreeSet<&str>) -> bool,
    pub(crate) initial: Initial,
    /// Validates what the shapes of its functions do not cover.
    pub(crate) validate: fn(&History<'_>) -> Result<(), HistoryError>,
    /// The consistency models that it can be checked against.
    pub(crate) promises: &'static [&'static str],
    pub(crate) default_promise: &'static str,
    /// Its own checks for a consistency model, the main one first.
    pub(crate) checks: fn(&str) -> Vec<Box<dyn Check>>,
    /// If set, the checks in the module `convergence` replace `checks` under eventual consistency.
    pub(crate) replicated: Option<Replicated>,
    /// The rules of the check `provenance`. None if its own checks trace every value to a write.
    pub(crate) provenance: Option<ObjectKind>,
    pub(crate) staleness: Staleness,
    pub(crate) final_state: FinalState<'static>,
    /// If a successful operation returned a value that the model's checks cannot represent, describes what it should
    /// have returned. `None` for a well-formed result.
    pub(crate) impossible_result: fn(&Descriptor, &Operation<'_>) -> Option<&'static str>,
    /// Why a history could not have violated linearizability although its responses were examined, if that is so.
    pub(crate) why_vacuous: fn(&History<'_>) -> Option<&'static str>,
    /// Completes the sentence "a test needs …".
    pub(crate) test_needs: &'static str,
}

impl Descriptor {
    pub(crate) fn function(&self, name: &str) -> Option<&'static Function> {
        self.functions.iter().find(|function| function.name == name)
    }

    /// If an operation's result does not have its function's shape, describes the shape that was expected. This is the
    /// usual `impossible_result`.
    pub(super) fn misshapen_result(&self, operation: &Operation<'_>) -> Option<&'static str> {
        let shape = &self.function(operation.f())?.result;
        (!(shape.fits)(operation, operation.result()?)).then_some(shape.expected)
    }
}

/// The family that a model belongs to, which determines what its operations are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ModelKind {
    /// Functions of built-in objects, such as registers and queues.
    Objects,
    /// DynamoDB's requests, with one client for each table.
    SequentialApi,
    /// DynamoDB's requests, on items that clients share.
    ConcurrentApi,
    /// A user's own functions, which only the user's check understands.
    Custom,
}

impl ModelKind {
    /// The kind of the model of this name. `Custom` for any name that is not built in.
    #[must_use]
    pub fn of(model: &str) -> Self {
        super::descriptor_of(model).kind
    }

    /// Whether the values of its histories are DynamoDB's requests and responses.
    #[must_use]
    pub fn is_api(self) -> bool {
        matches!(self, Self::SequentialApi | Self::ConcurrentApi)
    }

    /// Whether a user defines the model.
    #[must_use]
    pub fn is_custom(self) -> bool {
        self == Self::Custom
    }
}

/// The descriptor that all user-defined models share. Their functions and checks come from the user.
pub(super) static CUSTOM: Descriptor = Descriptor {
    name: "custom",
    kind: ModelKind::Custom,
    about: "a user's own objects",
    functions: &[],
    is_inferred: |_| false,
    initial: Initial::Empty,
    validate: |_| Ok(()),
    promises: &["linearizable"],
    default_promise: "linearizable",
    checks: |_| Vec::new(),
    replicated: None,
    provenance: None,
    staleness: Staleness::Unchecked,
    final_state: FinalState::MarkedRequests,
    impossible_result: |_, _| None,
    why_vacuous: |_| None,
    test_needs: "operations that succeed",
};

pub(crate) struct Function {
    pub(crate) name: &'static str,
    pub(crate) access: Access,
    pub(crate) argument: Shape,
    /// The result of a successful call.
    pub(crate) result: Shape,
}

/// What a function does to its object, and so what its response shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    /// It returns the state, and changes nothing.
    Read,
    /// It changes the state. Only its old image, if it has one, shows the state.
    Write,
    /// A write for which the linearizability check ignores the old image.
    BlindWrite,
    /// It removes elements and returns them.
    Removal,
    /// Its outcome depends on the state, so that even a rejection shows something.
    Conditional,
}

/// A constraint on a function's argument or result: a predicate, and a description of the values that satisfy it.
pub(crate) struct Shape {
    /// A description of the accepted values, for error messages.
    pub(crate) expected: &'static str,
    pub(crate) fits: fn(&Operation<'_>, &Value) -> bool,
}

/// Operations to perform, each as its function's name and its argument.
pub(crate) type Calls = Vec<(&'static str, Value)>;

/// How objects get an initial value (`--initial`). Errors describe the value that was expected.
pub(crate) enum Initial {
    /// Every value is rejected.
    Unsupported,
    /// Only null is accepted.
    Empty,
    /// Operations before the history write it.
    Written {
        /// The operations for one object, given its value and its events.
        calls: fn(&Value, &[&Event]) -> Result<Calls, &'static str>,
        /// The values in an event, if initial values can be inferred from them.
        values: Option<fn(&Event) -> Vec<Mention<'_>>>,
    },
    /// A read before the history returns it. The function derives that read from an object's events.
    Snapshot(fn(&Value, &[&Event]) -> Result<Calls, &'static str>),
    /// The initial value and null are exchanged throughout the history (see `initial::registers`).
    SwappedWithNull,
}

/// A value that an event writes to a register, or observes in it.
pub(crate) struct Mention<'e> {
    pub(crate) register: String,
    pub(crate) value: &'e Value,
    pub(crate) is_written: bool,
}

/// What the replicas of an eventually consistent store hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replicated {
    /// One value for each key.
    Register,
    /// One item for each element.
    Set,
    /// One item with all elements, whose siblings are merged.
    Cart,
}

/// How a test reads the state in which an object ends.
#[derive(Clone, Copy)]
pub(crate) enum FinalState<'f> {
    /// One call of any of these functions returns the whole state.
    Reads(&'f [&'f str]),
    /// The read steps of transactions return it.
    Transactions,
    /// The state is read in several calls of `reads`, whose results are combined. `reaches_end` tells whether the given
    /// calls have read all of it. `is_emptied` tells whether an object's operations have removed all that they wrote.
    Sweep {
        reads: &'f [&'f str],
        reaches_end: fn(&[Operation<'_>]) -> bool,
        is_emptied: fn(&[Operation<'_>]) -> bool,
    },
    /// A poll returns the changes of all objects.
    Stream,
    /// No function is known to return the state. The requests that the test marks as final probe it instead.
    MarkedRequests,
}

/// What `--max-staleness` means for a model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Staleness {
    /// The check `staleness` enforces it.
    Checked,
    /// The option is accepted, but adds no check.
    Unchecked,
    /// The option is rejected, with this advice.
    Undefined(&'static str),
}

pub(super) const ANY: Shape = Shape { expected: "any value", fits: |_, _| true };
pub(super) const ELEMENTS: Shape =
    Shape { expected: "a list of elements", fits: |_, value| value.is_null() || value.is_array() };

pub(super) const READ: Function = Function { name: "read", access: Access::Read, argument: ANY, result: ANY };
pub(super) const TXN: Function =
    Function { name: TRANSACTION, access: Access::Conditional, argument: ANY, result: ANY };

/// The function `replica-read`, which returns one replica's copy of the whole object. `result` is the shape of that copy.
pub(super) const fn replica_read(result: Shape) -> Function {
    Function { name: REPLICA_READ, access: Access::Read, argument: ANY, result }
}

pub(super) const READS_AND_WRITES: &str = "writes, and reads that succeed";

pub(super) fn one(check: impl Check + 'static) -> Vec<Box<dyn Check>> {
    vec![Box::new(check)]
}

/// One call of the function `f` for each element of `list`, with the element as its argument. If `list` is not an array, the
/// error describes what was expected.
pub(super) fn for_each_element(f: &'static str, list: &Value) -> Result<Calls, &'static str> {
    let elements = list.as_array().ok_or("a list of its elements, such as [1, 2]")?;
    Ok(elements.iter().map(|element| (f, element.clone())).collect())
}

/// The initial value of the register with the key `register`. `initial` is one value for all registers, or an object with one
/// for each. `None` if that object lacks the key.
pub(crate) fn initial_value<'v>(register: &Value, initial: &'v Value) -> Option<&'v Value> {
    let Value::Object(by_key) = initial else { return Some(initial) };
    by_key.get(&key_name(register))
}

/// Advice for the user if the model of this name rejects `--max-staleness`: why, or what to use instead. `None` if it accepts
/// the option.
pub(crate) fn instead_of_staleness(model: &str) -> Option<&'static str> {
    match super::descriptor_of(model).staleness {
        Staleness::Undefined(advice) => Some(advice),
        Staleness::Checked | Staleness::Unchecked => None,
    }
}
