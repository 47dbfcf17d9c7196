//! Memoizes a model's answers, and checks that they are consistent with each other.
//!
//! The model is the program of `--model-command`. For the linearizability search, a *question* asks it which states can follow a
//! given state and operation (*call*). The operation is *accepted* if there is at least one.

use std::collections::{BTreeSet, HashMap};

use super::connection::{Call, Connection, Question, State, is_same};
use crate::spec::ClientCommand;

/// The memo is emptied when it exceeds this many bytes. `ENTRY` is the size of an entry without its text.
const LARGEST_MEMO: usize = 128 << 20;
const ENTRY: usize = 256;
/// The most questions that are repeated at the end.
const REPEATED: usize = 10_000;
/// The most questions that await an answer.
const BATCH: usize = 64;
/// How many accepted writes `confirm` asks about again without their result, unless `must_audit` requires all.
const AUDITED: usize = 1_000;

/// The questions of one check, and their answers. After an error, it must not be used again.
pub(super) struct Session {
    pub(super) connection: Connection,
    memo: HashMap<Question, Vec<State>>,
    memo_bytes: usize,
    /// The writes that were accepted with their result, and not yet asked without.
    unaudited: Vec<Question>,
    /// Whether the model has rejected a call without a result. From then on every write is audited, because only such a
    /// rejection can make a model that needs results cause a false violation.
    must_audit: bool,
}

impl Session {
    pub(super) fn start(command: &ClientCommand) -> Result<Self, String> {
        let connection = Connection::open(command)?;
        Ok(Self { connection, memo: HashMap::new(), memo_bytes: 0, unaudited: Vec::new(), must_audit: false })
    }

    /// The states that can follow `state` after `call`, from the memo or else from the model. Empty if the model rejects the
    /// call.
    pub(super) fn step(&mut self, state: &State, call: &Call) -> Result<Vec<State>, String> {
        let question = (state.clone(), call.clone());
        if let Some(next) = self.memo.get(&question) {
            return Ok(next.clone());
        }
        self.learn(std::slice::from_ref(&question))?;
        Ok(self.memo[&question].clone())
    }

    /// Memoizes the answers for these pairs of state and call, asking in batches, so that [`Self::step`] need not wait for each.
    pub(super) fn prefetch(&mut self, steps: &[(&State, &Call)]) -> Result<(), String> {
        let mut batch = Vec::new();
        for &(state, call) in steps {
            let question = (state.clone(), call.clone());
            if !self.memo.contains_key(&question) && !batch.contains(&question) {
                batch.push(question);
            }
            if batch.len() == BATCH {
                self.learn(&std::mem::take(&mut batch))?;
            }
        }
        self.learn(&batch)
    }

    /// Asks the model these questions and memoizes the answers, after emptying a memo that has grown too large. It also queues
    /// accepted writes for `audit`, and runs that when it is due.
    fn learn(&mut self, questions: &[Question]) -> Result<(), String> {
        if self.memo_bytes > LARGEST_MEMO {
            self.memo.clear();
            self.audit()?;
            self.memo = HashMap::new();
            self.memo_bytes = 0;
        }

        for (question, next) in questions.iter().zip(self.connection.ask(questions)?) {
            let (_, call) = question;
            self.must_audit |= next.is_empty() && !call.has_result();
            if !next.is_empty() && call.has_result() && !call.is_read {
                self.unaudited.push(question.clone());
            }
            self.remember(question.clone(), next);
        }
        if self.must_audit { self.audit() } else { Ok(()) }
    }

    fn remember(&mut self, question: Question, next: Vec<State>) {
        self.memo_bytes +=
            ENTRY + question.0.len() + next.iter().map(|next| ENTRY / 4 + next.len()).sum::<usize>();
        self.memo.insert(question, next);
    }

    /// Checks that accepted writes are also accepted without their result. Otherwise an indeterminate write could never
    /// take effect in the model, and its real effect would look like a violation.
    fn audit(&mut self) -> Result<(), String> {
        let unseen = |(state, call): &Question| (state.clone(), call.without_result());
        for accepted in std::mem::take(&mut self.unaudited).chunks(BATCH) {
            let new: Vec<_> =
                accepted.iter().map(unseen).filter(|question| !self.memo.contains_key(question)).collect();
            let answers = self.connection.ask(&new)?;
            new.into_iter().zip(answers).for_each(|(question, next)| self.remember(question, next));

            if let Some(question) = accepted.iter().find(|question| self.memo[&unseen(question)].is_empty()) {
                let rule = "without `result`, it must return the states for every possible result";
                let what = format!("rejected an operation without its result ({rule}), but accepted it");
                return Err(self.connection.fail(question, &what));
            }
        }
        Ok(())
    }

    /// Ends the session with two checks of the model. It must accept a sample of the accepted writes without their result too.
    /// It must also be deterministic, so memoized questions are repeated in another order, to a new process.
    ///
    /// Returns why the questions were not pipelined, if they were not.
    pub(super) fn confirm(mut self) -> Result<Option<String>, String> {
        self.unaudited.truncate(AUDITED);
        self.audit()?;

        self.connection.restart()?;
        let repeated: Vec<Question> = self.memo.keys().take(REPEATED).cloned().collect();
        for batch in repeated.chunks(BATCH) {
            for (question, second) in batch.iter().zip(self.connection.ask(batch)?) {
                let first = &self.memo[question];
                if *first != second && !(includes(first, &second) && includes(&second, first)) {
                    let [first, second] = [first, &second].map(|states| self.connection.quote(states));
                    let what = format!("is not deterministic: it returned {first} and then {second}");
                    return Err(self.connection.fail(question, &what));
                }
            }
        }
        Ok(self.connection.why_serial().map(str::to_owned))
    }
}

fn includes(all: &[State], some: &[State]) -> bool {
    let texts: BTreeSet<_> = all.iter().collect();
    some.iter().all(|state| texts.contains(state) || all.iter().any(|known| is_same(known, state)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A session in which a `cas` was accepted after more writes than are always audited. The model needs its result.
    fn session_with_late_fault() -> (Session, State, Call) {
        let model = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/register_model.py");
        let command =
            ClientCommand { command: format!("python3 -S {model} needs-cas-results"), folder: ".".into() };
        let mut session = Session::start(&command).unwrap();
        let state = session.connection.initial.clone();

        let write = |value| Call::new("write", &json!(value), false).with_result(&json!(value));
        let cas = Call::new("cas", &json!([null, 1]), false);
        let calls: Vec<Call> = (0..=AUDITED).map(write).chain([cas.with_result(&json!(true))]).collect();
        session.prefetch(&calls.iter().map(|call| (&state, call)).collect::<Vec<_>>()).unwrap();
        (session, state, cas)
    }

    #[test]
    fn a_rejection_without_a_result_audits_all_writes_even_if_the_memo_is_full() {
        for memo_bytes in [0, LARGEST_MEMO + 1] {
            let (mut session, state, cas) = session_with_late_fault();
            session.memo_bytes = memo_bytes;
            let error = session.step(&state, &cas).unwrap_err();
            assert!(error.contains("rejected an operation without its result"), "{error}");
        }
    }
}
