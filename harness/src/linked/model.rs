//! The trait of a user's model, and its translation for the checker.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use anyhow::bail;
use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::dynamodb::restore::{BACKUP, RESTORE};
use growler_checker::evaluation::Plan;
use growler_checker::history::payload::CustomCall;
use growler_checker::history::{
    History, INDEX_READ, INDEX_STATUS, Operation, Outcome, POLL, REPLICA_READ, TRANSACTION,
};
use growler_checker::linearizability::modelled::{Modelled, Names, Said, Vocabulary, VocabularyError, Weak};
use growler_checker::model::descriptor::ModelKind;
use growler_checker::verdict::Check;
use growler_results::text::values::is_name_character;
use growler_workloads::descriptor::Descriptor;
use serde_json::Value;

/// Functions that have a meaning to growler whatever the model.
pub(crate) const RESERVED: [&str; 10] = [
    "set-up",
    "tear-down",
    BACKUP,
    RESTORE,
    POLL,
    FINAL_READ,
    REPLICA_READ,
    INDEX_READ,
    INDEX_STATUS,
    TRANSACTION,
];

/// How an object behaves when operations run one at a time. Each key is one object, and its history must be linearizable.
///
/// Growler draws each operation's function from [`WRITES`](Self::WRITES) and [`READS`](Self::READS). List a function
/// twice to draw it twice as often.
pub trait Model: Send + Sync + 'static {
    /// The object's state. The default is that of an unused key.
    type State: Clone + Default + Eq + Hash;

    /// The name of the model and of its workload. It must differ from the built-in ones.
    const NAME: &'static str;
    /// The functions that may change the state.
    const WRITES: &'static [&'static str];
    /// The functions that never do. At the end, each is also sent to every key.
    const READS: &'static [&'static str];

    /// The argument of a new operation, or null. `unique` is a positive number that no other operation gets, and `random`
    /// comes from the seed. Unique arguments find more bugs, and are faster to check.
    fn argument(&self, function: &str, unique: u64, random: u64) -> Value;

    /// Applies an operation to the state, and returns the result that the client must get. It must be deterministic.
    fn apply(&self, state: &mut Self::State, function: &str, argument: &Value) -> Value;
}

/// A [`Model`] of any type.
pub(crate) trait AnyModel: Send + Sync {
    fn argument(&self, function: &str, unique: u64, random: u64) -> Value;
    fn check(self: Arc<Self>) -> Box<dyn Check>;
}

impl<M: Model> AnyModel for M {
    fn argument(&self, function: &str, unique: u64, random: u64) -> Value {
        Model::argument(self, function, unique, random)
    }

    fn check(self: Arc<Self>) -> Box<dyn Check> {
        Box::new(Modelled::new(Specification(self)))
    }
}

/// A user's model, with the description of its workload.
#[derive(Clone)]
pub(crate) struct CustomModel {
    pub(crate) description: &'static Descriptor,
    pub(crate) writes: &'static [&'static str],
    pub(crate) reads: &'static [&'static str],
    pub(crate) model: Arc<dyn AnyModel>,
}

impl std::fmt::Debug for CustomModel {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CustomModel").field("description", self.description).finish_non_exhaustive()
    }
}

impl CustomModel {
    pub(crate) fn new<M: Model>(model: M) -> Self {
        let description = Box::leak(Box::new(Descriptor {
            name: M::NAME,
            about: "The functions of the program's own model.",
            stores: &["leader", "quorum"],
            model: M::NAME,
            promises: &["linearizable"],
            needs: [M::WRITES, M::READS].concat().leak(),
            ..Descriptor::EMPTY
        }));
        Self { description, writes: M::WRITES, reads: M::READS, model: Arc::new(model) }
    }

    pub(crate) fn checks(&self) -> Vec<Box<dyn Check>> {
        vec![Arc::clone(&self.model).check()]
    }

    /// Rejects names that growler would misread.
    pub(crate) fn validate(&self) -> anyhow::Result<()> {
        let Descriptor { name, needs, .. } = *self.description;
        if name.is_empty() || !name.chars().all(|c| is_name_character(c) || "-_".contains(c)) {
            bail!("a model cannot be called `{name}`: use letters, digits and hyphens");
        }
        let is_workload = growler_workloads::workloads().iter().any(|workload| workload.name == name);
        if is_workload || !ModelKind::of(name).is_custom() {
            bail!("a model cannot be called `{name}`: that is the name of a built-in model or workload");
        }
        if self.writes.is_empty() {
            bail!("the model {name} has no WRITES");
        }
        if let Some(f) = needs.iter().find(|f| f.is_empty() || RESERVED.contains(f)) {
            bail!("the model {name} cannot have a function called `{f}`");
        }
        match self.reads.iter().find(|f| self.writes.contains(f)) {
            Some(f) => bail!("the model {name} lists `{f}` in both WRITES and READS"),
            None => Ok(()),
        }
    }
}

/// The plan for a recorded history and the checks of a user's model.
pub(crate) fn plan(
    name: &str,
    checks: Vec<Box<dyn Check>>,
    history: &History<'_>,
    promise: &str,
    has_initial: bool,
) -> anyhow::Result<Plan> {
    if has_initial || promise != "linearizable" {
        bail!("the model {name} can only be checked against `linearizable`, from its default state");
    }
    Ok(Plan::of_checks(name, promise, checks, history, false))
}

/// A [`Model`] in the checker's terms.
struct Specification<M>(Arc<M>);

/// An operation of a history.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Call {
    function: &'static str,
    argument: Value,
    /// None if any result will do.
    result: Option<Value>,
}

impl<M: Model> growler_checker::model::Model for Specification<M> {
    type State = M::State;
    type Op = Call;

    fn initial(&self) -> M::State {
        M::State::default()
    }

    fn step(&self, state: &M::State, call: &Call) -> impl Iterator<Item = M::State> {
        let mut next = state.clone();
        let expected = self.0.apply(&mut next, call.function, &call.argument);
        // The search would find false violations.
        assert!(
            !self.is_read(call) || next == *state,
            "`{}` is in READS, but changed the state",
            call.function
        );
        call.result.as_ref().is_none_or(|result| *result == expected).then_some(next).into_iter()
    }

    fn is_read(&self, call: &Call) -> bool {
        M::READS.contains(&call.function)
    }

    /// What a state hashes stands in for its heap data, with a factor for padding and spare capacity.
    fn bytes(&self, state: &M::State) -> usize {
        let mut hashed = ByteCount(0);
        state.hash(&mut hashed);
        size_of::<M::State>() + 2 * hashed.0
    }
}

/// Counts the bytes that are hashed.
struct ByteCount(usize);

impl Hasher for ByteCount {
    fn write(&mut self, bytes: &[u8]) {
        self.0 += bytes.len();
    }

    fn finish(&self) -> u64 {
        self.0 as u64
    }
}

impl<M: Model> Vocabulary for Specification<M> {
    fn name(&self) -> &'static str {
        M::NAME
    }

    fn say<'h>(
        &self,
        operation: &Operation<'h>,
        _: &mut Names<'h>,
    ) -> Result<Option<Said<Call>>, VocabularyError> {
        let function = M::WRITES.iter().chain(M::READS).find(|f| **f == operation.f());
        let function = *function.ok_or_else(|| self.unknown(operation))?;
        let shape = || self.shape(operation, "an object with its `argument`", &operation.invocation.value);
        let CustomCall { argument, result } = CustomCall::of_operation(operation).ok_or_else(shape)?;
        let unseen = Call { function, argument: argument.clone(), result: None };
        let seen = || Call { result: Some(result.cloned().unwrap_or_default()), ..unseen.clone() };
        Ok(match (operation.outcome(), M::READS.contains(&function)) {
            (Outcome::Fail, _) | (Outcome::Info, true) => None,
            (Outcome::Ok, true) => Some(Said::look(seen())),
            (Outcome::Ok, false) => Some(Said { op: seen(), weak: Weak::InTime(unseen) }),
            (Outcome::Info, false) => Some(Said::change_in_time(unseen)),
        })
    }
}
