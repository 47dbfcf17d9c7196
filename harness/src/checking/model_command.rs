//! `--model-command`: a data model that is defined by a program of the user's (`docs/guides/other-systems.md#custom-models`).
//!
//! The checker's general search runs as for any model, and each of its steps is a *question* to the program
//! ([`session`]): which states can follow this state and operation? A step cannot fail. So after the program has
//! misbehaved, every operation is accepted, which ends the search soon, and the search's result is discarded.
//!
//! The program has misbehaved if it:
//!
//! - exits, takes more than 60 s to start or 5 s to answer, or sends an invalid line or one over 1 MiB;
//! - changes the state in one of its `reads`;
//! - accepts an operation with its result, and rejects it without. Growler checks the first 1,000 such requests, and
//!   all once the model has rejected one without its result;
//! - responds differently to a repeated request. After the search, growler sends up to 10,000 of them again, to a new process.
//!
//! A counterexample is minimal if the search's budget allows. Growler must try every state that the earlier operations
//! could leave, which is too many after some hundred distinct values. It then keeps those operations in `ops` and
//! shrinks only the end: the explanation reads "After 1140 earlier operations, …", followed by the few that conflict.
//! This is done for a key's first violation.
//!
//! The results of operations that are marked as eventually consistent are ignored unless you pass `--all-reads`.
//!
//! Indeterminate writes make the search much harder if their effects stay hidden for long, as in a stack.

mod connection;
mod process;
mod session;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use growler_checker::finding::Note;
use growler_checker::history::payload::CustomCall;
use growler_checker::history::{History, Operation, Outcome};
use growler_checker::linearizability::modelled::{Modelled, Names, Said, Vocabulary, VocabularyError, Weak};
use growler_checker::model::Model;
use growler_checker::specification::NextSteps;
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Budget, Check, Report};
use parking_lot::Mutex;

use self::connection::{Call, Connection, State};
use self::session::Session;
use super::checks::LINEARIZABLE;
use crate::spec::ClientCommand;
pub(crate) use process::{Process, START};

/// The name of the data model in results.
pub(crate) const NAME: &str = "custom";

/// The check of linearizability against a command's model. Each history gets new processes.
#[derive(Debug, Clone)]
pub(crate) struct ModelCommand {
    command: ClientCommand,
    /// The first way in which the program misbehaved. Clones share it.
    failure: Arc<OnceLock<String>>,
}

impl ModelCommand {
    /// Creates the check without starting the program.
    pub(crate) fn new(command: &str) -> Self {
        let command = ClientCommand { command: command.to_owned(), folder: ".".into() };
        Self { command, failure: Arc::default() }
    }

    /// Starts a temporary process of the program, and returns the operation names (`f`) that it declares read-only.
    pub(crate) fn reads(&self) -> Result<BTreeSet<String>, String> {
        Ok(Connection::open(&self.command)?.reads)
    }

    /// A message about the first way in which the program misbehaved, which left the check without a result. `None` if it has
    /// not.
    pub(crate) fn failure(&self) -> Option<String> {
        self.failure.get().cloned()
    }

    fn search(
        &self,
        history: &History<'_>,
        budget: &Budget,
        interim: &Interim<'_>,
    ) -> Result<Report, String> {
        let session = Session::start(&self.command)?;
        let initial = session.connection.initial.clone();
        let reads = session.connection.reads.clone();
        let session = Mutex::new(Ok(session));
        let mut report = Modelled::new(Specification { initial, reads, session: &session })
            .check(history, budget, interim);
        let serial = session.into_inner()?.confirm()?;
        report.notes.extend(serial.map(|why| {
            Note::remark(format!(
                "the model got one request at a time, which is slower. With several at once, {why}"
            ))
        }));

        let rejected = history.operations().iter().filter(|operation| operation.condition_failed()).count();
        if rejected > 0 {
            report.notes.push(Note::remark(format!(
                "{rejected} failed conditions were not checked: a custom model sees a rejection only as the \
                 result of an `ok`"
            )));
        }
        Ok(report)
    }
}

impl Check for ModelCommand {
    fn name(&self) -> &'static str {
        LINEARIZABLE
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        self.failure().map_or_else(|| self.search(history, budget, interim), Err).unwrap_or_else(|why| {
            self.failure.get_or_init(|| why);
            Report::undecided("the model command failed")
        })
    }
}

/// Adapts a running model program to the checker's `Model` and `Vocabulary` traits.
struct Specification<'s> {
    initial: State,
    reads: BTreeSet<String>,
    session: &'s Mutex<Result<Session, String>>,
}

impl Model for Specification<'_> {
    type State = State;
    type Op = Call;

    fn initial(&self) -> State {
        self.initial.clone()
    }

    fn step(&self, state: &State, call: &Call) -> impl Iterator<Item = State> {
        let mut session = self.session.lock();
        let next = match session.as_mut().map(|session| session.step(state, call)) {
            Ok(Ok(next)) => next,
            Ok(Err(why)) => {
                *session = Err(why);
                vec![state.clone()]
            }
            Err(_) => vec![state.clone()],
        };
        next.into_iter()
    }

    fn is_read(&self, call: &Call) -> bool {
        call.is_read
    }

    fn bytes(&self, state: &State) -> usize {
        2 * size_of::<State>() + state.len()
    }
}

impl Vocabulary for Specification<'_> {
    fn name(&self) -> &'static str {
        NAME
    }

    fn has_slow_steps(&self) -> bool {
        true
    }

    fn prefetch(&self, NextSteps(steps): NextSteps<'_, State, Call>) {
        let mut session = self.session.lock();
        if let Ok(Err(why)) = session.as_mut().map(|session| session.prefetch(steps)) {
            *session = Err(why);
        }
    }

    fn say<'h>(
        &self,
        operation: &Operation<'h>,
        _: &mut Names<'h>,
    ) -> Result<Option<Said<Call>>, VocabularyError> {
        let plain = || CustomCall { argument: operation.argument(), result: operation.result() };
        let CustomCall { argument, result } = CustomCall::of_operation(operation).unwrap_or_else(plain);
        let is_read = self.reads.contains(operation.f());
        let unseen = Call::new(operation.f(), argument, is_read);
        let seen = || unseen.with_result(result.unwrap_or_default());
        Ok(match (operation.outcome(), is_read) {
            (Outcome::Fail, _) | (Outcome::Info, true) => None,
            (Outcome::Ok, true) if operation.is_eventual() => None,
            // Its result may be stale, but it may have had an effect.
            (Outcome::Ok, false) if operation.is_eventual() => {
                Some(Said { op: unseen.clone(), weak: Weak::InTime(unseen) })
            }
            (Outcome::Ok, true) => Some(Said::look(seen())),
            (Outcome::Ok, false) => Some(Said { op: seen(), weak: Weak::InTime(unseen) }),
            (Outcome::Info, false) => Some(Said::change_in_time(unseen)),
        })
    }
}
