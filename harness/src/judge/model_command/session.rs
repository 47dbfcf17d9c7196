//! The questions to a model's program (`docs/guides/custom-clients.md#the-models-protocol`), their memo, and what makes an answer wrong.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use growler_checker::internal::as_given;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::process::{Process, START};
use crate::judge::time_budget::delegate;
use crate::spec::{ClientCommand, Secrets};

const PROTOCOL: u64 = 1;
/// How long an answer may take.
const PATIENCE: Duration = Duration::from_secs(5);
/// The bytes of the memo at which it is emptied, and those of an entry besides its text.
const LARGEST_MEMO: usize = 128 << 20;
const ENTRY: usize = 256;
/// The most questions that are repeated at the end.
const REPEATED: usize = 10_000;

/// A state as the program wrote it. Parsing could round its numbers, and so merge different states.
pub(super) type State = Arc<str>;

/// An operation, as the JSON fields of a question.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Call {
    request: Arc<str>,
    /// None if any result will do.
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

/// One process of a model. After an error, which is a sentence, it is of no further use.
pub(super) struct Session {
    process: Process,
    pub(super) initial: State,
    pub(super) reads: BTreeSet<String>,
    last_id: u64,
    memo: HashMap<(State, Call), Vec<State>>,
    memo_bytes: usize,
}

impl Session {
    pub(super) fn start(command: &ClientCommand) -> Result<Self, String> {
        let secrets = Secrets::of([command.command.as_str()].into_iter());
        let mut process = Process::spawn("the model", command, secrets)?;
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
        Ok(Self { process, initial, reads, last_id: 0, memo: HashMap::new(), memo_bytes: 0 })
    }

    /// The possible states after a call.
    pub(super) fn step(&mut self, state: &State, call: &Call) -> Result<Vec<State>, String> {
        let question = (state.clone(), call.clone());
        if let Some(next) = self.memo.get(&question) {
            return Ok(next.clone());
        }
        let next = self.ask(state, call)?;
        // An indeterminate operation could never take effect, and what it did would look like a violation.
        if !call.is_read && call.result.is_some() && !next.is_empty() {
            let unseen = Call { result: None, ..call.clone() };
            if self.step(state, &unseen)?.is_empty() {
                let rule = "without `result`, it must return the states for every possible result";
                return Err(self.fail(
                    state,
                    call,
                    &format!("rejected an operation without its result ({rule}), but accepted it"),
                ));
            }
        }
        if self.memo_bytes > LARGEST_MEMO {
            (self.memo, self.memo_bytes) = (HashMap::new(), 0);
        }
        self.memo_bytes +=
            ENTRY + state.len() + next.iter().map(|next| ENTRY / 4 + next.len()).sum::<usize>();
        self.memo.insert(question, next.clone());
        Ok(next)
    }

    /// Repeats questions in another order, to another process. The memo would hide that a model is not a function.
    pub(super) fn confirm(self, command: &ClientCommand) -> Result<(), String> {
        drop(self.process);
        let mut again = Self::start(command)?;
        if !is_same(&self.initial, &again.initial) || self.reads != again.reads {
            return Err(again.process.fail("is not deterministic: a second process sent another `ready`"));
        }
        for ((state, call), first) in self.memo.iter().take(REPEATED) {
            let second = again.ask(state, call)?;
            if !includes(first, &second) || !includes(&second, first) {
                let [first, second] = [first, &second]
                    .map(|states| again.process.quote(format!("[{}]", states.join(",")).as_bytes()));
                return Err(again.fail(
                    state,
                    call,
                    &format!("is not deterministic: it returned {first} and then {second}"),
                ));
            }
        }
        Ok(())
    }

    fn ask(&mut self, state: &State, call: &Call) -> Result<Vec<State>, String> {
        self.last_id += 1;
        let id = self.last_id;
        let question = format!("{{\"id\":{id},{}}}\n", call.fields(state));
        let line = delegate(|| self.process.exchange(&question, PATIENCE));
        let line = line.map_err(|what| self.fail(state, call, &what))?;
        let Some(answer) = serde_json::from_slice::<Answer<'_>>(&line).ok().filter(|answer| answer.id == id)
        else {
            let what = format!(r#"sent {} instead of {{"id":{id},"states":[…]}}"#, self.process.quote(&line));
            return Err(self.fail(state, call, &what));
        };
        let next = answer.states.iter().map(|next| next.get());
        if !call.is_read {
            return Ok(next.map(State::from).collect());
        }
        // The search places a read as early as it can, and would find false violations.
        if next.into_iter().any(|next| !is_same(next, state)) {
            return Err(self.fail(state, call, "changed the state in one of its `reads`"));
        }
        Ok(answer.states.first().map(|_| state.clone()).into_iter().collect())
    }

    fn fail(&mut self, state: &str, call: &Call, what: &str) -> String {
        let question = self.process.quote(format!("{{{}}}", call.fields(state)).as_bytes());
        self.process.fail(&format!("{what} at {question}"))
    }
}

/// Whether two states differ at most in spacing and in the order of fields.
fn is_same(one: &str, other: &str) -> bool {
    let parse = |text| serde_json::from_str::<Value>(text).ok();
    one == other || parse(one).is_some_and(|one| Some(one) == parse(other))
}

fn includes(all: &[State], some: &[State]) -> bool {
    let texts: BTreeSet<_> = all.iter().collect();
    some.iter().all(|state| texts.contains(state) || all.iter().any(|known| is_same(known, state)))
}
