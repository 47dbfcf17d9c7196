//! The protocol of a model's program (`docs/reference/protocols.md#the-models-protocol`): pipelined questions, and their
//! answers.
//!
//! The program is the data model of `--model-command`. For the linearizability search, a *question* asks it which states can
//! follow a given state and operation (*call*).
//!
//! A program that fails when it gets several questions at once still works, but more slowly.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use growler_checker::history::json_line::numbers::as_given;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::process::{Process, START};
use crate::checking::time_budget::delegate;
use crate::spec::ClientCommand;

const PROTOCOL: u64 = 1;
/// The approximate bytes of a question besides its state and call.
const FRAMING: usize = 24;
/// How long an answer may take.
const PATIENCE: Duration = Duration::from_secs(5);

/// A model state, as the JSON text that the program wrote. Parsing could round its numbers, and so merge different states.
pub(super) type State = Arc<str>;

/// An operation, as the JSON fields of a question.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Call {
    request: Arc<str>,
    /// The operation's result. `None` if it is unknown, so that the model must allow every possible one.
    result: Option<Arc<str>>,
    pub(super) is_read: bool,
}

impl Call {
    pub(super) fn new(f: &str, argument: &Value, is_read: bool) -> Self {
        let request = format!(r#""f":{},"argument":{}"#, json!(f), as_given(&argument.to_string()));
        Self { request: request.into(), result: None, is_read }
    }

    pub(super) fn with_result(&self, result: &Value) -> Self {
        let result = format!(r#","result":{}"#, as_given(&result.to_string()));
        Self { result: Some(result.into()), ..self.clone() }
    }

    pub(super) fn without_result(&self) -> Self {
        Self { result: None, ..self.clone() }
    }

    pub(super) fn has_result(&self) -> bool {
        self.result.is_some()
    }

    /// The approximate size in bytes of a question about this call, without the state.
    fn bytes(&self) -> usize {
        FRAMING + self.request.len() + self.result.as_deref().map_or(0, str::len)
    }

    fn fields(&self, state: &str) -> String {
        format!(r#""state":{state},{}{}"#, self.request, self.result.as_deref().unwrap_or_default())
    }
}

#[derive(Deserialize)]
struct Ready<'l> {
    r#type: String,
    protocol: u64,
    #[serde(borrow)]
    initial: &'l RawValue,
    #[serde(default)]
    reads: BTreeSet<String>,
}

#[derive(Deserialize)]
struct Answer<'l> {
    id: u64,
    #[serde(borrow)]
    states: Vec<&'l RawValue>,
}

pub(super) type Question = (State, Call);

/// Whether the program can take several questions at once.
enum Pipelining {
    /// It has answered batches of up to this many bytes.
    UpTo(usize),
    /// It failed on a batch, for this reason. For example, a program may assume that each read of its stdin returns one line.
    Fails(String),
}

/// A connection to one running process of the model's program. After an error, it must not be used again.
pub(super) struct Connection {
    command: ClientCommand,
    process: Process,
    pub(super) initial: State,
    pub(super) reads: BTreeSet<String>,
    last_id: u64,
    pipelining: Pipelining,
}

impl Connection {
    pub(super) fn open(command: &ClientCommand) -> Result<Self, String> {
        let mut process = Process::spawn("the model", command)?;
        let init = format!("{}\n", json!({"type": "init", "protocol": PROTOCOL}));
        let line = process
            .exchange(&init, START)
            .map_err(|what| process.fail(&format!("{what} before it was ready")))?;
        let ready = serde_json::from_slice::<Ready<'_>>(&line).ok();
        let Some(ready) = ready.filter(|ready| ready.r#type == "ready" && ready.protocol == PROTOCOL) else {
            let expected = format!(r#"{{"type":"ready","protocol":{PROTOCOL},"initial":STATE,"reads":[…]}}"#);
            return Err(process.fail(&format!("sent {} instead of {expected}", process.quote(&line))));
        };
        let (initial, reads) = (ready.initial.get().into(), ready.reads);
        Ok(Self {
            command: command.clone(),
            process,
            initial,
            reads,
            last_id: 0,
            pipelining: Pipelining::UpTo(0),
        })
    }

    /// Replaces the process with a new one, which must report the same initial state and reads.
    pub(super) fn restart(&mut self) -> Result<(), String> {
        self.process.kill();
        let again = Self::open(&self.command)?;
        if !is_same(&self.initial, &again.initial) || self.reads != again.reads {
            return Err(again.process.fail("is not deterministic: a second process sent another `ready`"));
        }
        self.process = again.process;
        self.last_id = 0;
        Ok(())
    }

    /// The error with which the program failed on a batch of questions, after which it gets one at a time. `None` if it has not.
    pub(super) fn why_serial(&self) -> Option<&str> {
        match &self.pipelining {
            Pipelining::Fails(why) => Some(why),
            Pipelining::UpTo(_) => None,
        }
    }

    /// Sends the questions to the program, and returns the possible next states for each, in the same order. Fails if the program
    /// misbehaves, which includes changing the state in a read.
    pub(super) fn ask(&mut self, questions: &[Question]) -> Result<Vec<Vec<State>>, String> {
        let answers = self.pipeline(questions)?;
        questions.iter().zip(answers).map(|(question, states)| self.successors(question, states)).collect()
    }

    /// Sends the questions as one batch if the program can take that, and returns the next states for each, in order. If it fails
    /// on its largest batch so far, it is restarted, and gets one question at a time from then on.
    fn pipeline(&mut self, questions: &[Question]) -> Result<Vec<Vec<State>>, String> {
        let bytes: usize = questions.iter().map(|(state, call)| state.len() + call.bytes()).sum();
        if questions.len() > 1 && matches!(self.pipelining, Pipelining::UpTo(most) if bytes > most) {
            match self.exchange(questions) {
                Ok(answers) => {
                    self.pipelining = Pipelining::UpTo(bytes);
                    return Ok(answers);
                }
                // If one of the questions caused the failure, it fails again below when it is sent alone.
                Err(why) => self.pipelining = Pipelining::Fails(why),
            }
            self.restart()?;
        }

        if self.why_serial().is_none() {
            return self.exchange(questions);
        }
        questions.chunks(1).map(|one| Ok(self.exchange(one)?.concat())).collect()
    }

    /// Sends all questions at once, and returns the next states for each, in the questions' order; answers are matched by id.
    /// Kills the program and fails if an answer is late or invalid.
    fn exchange(&mut self, questions: &[Question]) -> Result<Vec<Vec<State>>, String> {
        let mut waiting = VecDeque::new();
        for (at, (state, call)) in questions.iter().enumerate() {
            self.last_id += 1;
            self.process.send(&format!("{{\"id\":{},{}}}\n", self.last_id, call.fields(state)));
            waiting.push_back((self.last_id, at));
        }

        let mut answers = vec![Vec::new(); questions.len()];
        while let Some(&(id, oldest)) = waiting.front() {
            let line = delegate(|| self.process.receive(PATIENCE));
            let line = line.map_err(|what| self.fail(&questions[oldest], &what))?;

            let matched = serde_json::from_slice::<Answer<'_>>(&line).ok().and_then(|answer| {
                let position = waiting.iter().position(|&(id, _)| id == answer.id)?;
                Some((waiting.remove(position)?.1, answer.states))
            });
            let Some((at, states)) = matched else {
                let what =
                    format!(r#"sent {} instead of {{"id":{id},"states":[…]}}"#, self.process.quote(&line));
                return Err(self.fail(&questions[oldest], &what));
            };
            answers[at] = states.iter().map(|next| State::from(next.get())).collect();
        }
        Ok(answers)
    }

    fn successors(&self, question: &Question, states: Vec<State>) -> Result<Vec<State>, String> {
        let (state, call) = question;
        if !call.is_read {
            return Ok(states);
        }
        // The search linearizes a read as early as it can, so a read that changes the state would cause false violations.
        if states.iter().any(|next| !is_same(next, state)) {
            return Err(self.fail(question, "changed the state in one of its `reads`"));
        }
        Ok(states.first().map(|_| state.clone()).into_iter().collect())
    }

    pub(super) fn quote(&self, states: &[State]) -> String {
        self.process.quote(format!("[{}]", states.join(",")).as_bytes())
    }

    /// Kills the program, and returns an error message: `what` it did wrong, and at which question.
    pub(super) fn fail(&self, (state, call): &Question, what: &str) -> String {
        let question = self.process.quote(format!("{{{}}}", call.fields(state)).as_bytes());
        self.process.fail(&format!("{what} at {question}"))
    }
}

/// Whether two states differ at most in spacing and in the order of fields.
pub(super) fn is_same(one: &str, other: &str) -> bool {
    let parse = |text| serde_json::from_str::<Value>(text).ok();
    one == other || parse(one).is_some_and(|one| Some(one) == parse(other))
}
