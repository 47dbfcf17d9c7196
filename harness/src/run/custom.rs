//! `--workload custom`: the client names the functions and proposes their arguments, and `--model-command` checks the
//! results (`docs/reference/protocols.md#proposing-operations`).
//!
//! The two programs form a [`CustomModel`], which runs like a model written in Rust. An extra process of the client
//! serves only proposals, so that a proposal never waits for the system under test.
//!
//! Recovery probes send the first function that changes the state, and the first read, to unused keys. The final reads
//! call each read-only function on every key.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use growler_checker::verdict::Check;
use growler_workloads::descriptor::Descriptor;
use growler_workloads::external::protocol::{self, Call, NotReady, Reply};
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::driver::SetUpFailure;
use crate::checking::model_command::{ModelCommand, Process, START};
use crate::linked::model::{AnyModel, CustomModel, RESERVED};
use crate::spec::{ClientCommand, PROPOSE, TestSpec, UserClient, check_operations};

/// The functions that belong to the client protocol itself, and are not operations of the workload.
const OF_PROTOCOL: [&str; 3] = [PROPOSE, "set-up", "tear-down"];
/// How long a proposal may take. The load waits for it.
const PATIENCE: Duration = Duration::from_secs(5);

/// The user's two programs: the model, and the client process that proposes arguments.
pub(super) struct Custom {
    pub(super) model: ModelCommand,
    proposer: Mutex<Proposer>,
}

struct Proposer {
    /// `Ok(None)` once the proposals have ended normally, and `Err` with the reason if the process failed.
    process: Result<Option<Process>, String>,
    last_id: u64,
    /// Each function's latest argument.
    latest: HashMap<String, Value>,
}

impl Custom {
    /// Starts the model and the client process for proposals, and builds the workload from the functions that they list. It
    /// blocks, and requests a first argument for each function. `nodes` are `(name, URL)`.
    pub(super) fn start(
        spec: &TestSpec,
        nodes: &[(String, String)],
    ) -> Result<(Arc<Self>, CustomModel), SetUpFailure> {
        let (Some(command), Some(UserClient::Command(client))) = (&spec.options.model_command, &spec.client)
        else {
            return Err(SetUpFailure::Usage("the custom workload needs a client and a model".to_owned()));
        };
        let model = ModelCommand::new(command);
        let read_only = model.reads().map_err(SetUpFailure::Environment)?;
        let (process, offered) = greet(spec, client, nodes)?;
        let (reads, writes) = functions(offered, &read_only).map_err(SetUpFailure::Usage)?;
        let needs = [writes, reads].concat().leak();
        check_operations(&spec.options.slo, needs).map_err(|e| SetUpFailure::Usage(e.to_string()))?;
        // Request one argument for each function now, so that `latest` has a fallback for all of them.
        let mut proposer = Proposer { process: Ok(Some(process)), last_id: 0, latest: HashMap::new() };
        needs.iter().for_each(|f| proposer.propose(f, 1, 0));
        if let Err(why) = proposer.process {
            return Err(SetUpFailure::Environment(why));
        }
        let custom = Arc::new(Self { model, proposer: Mutex::new(proposer) });
        let description = Box::leak(Box::new(Descriptor { needs, ..*spec.workload }));
        Ok((Arc::clone(&custom), CustomModel { description, writes, reads, model: custom }))
    }

    /// Stops the client process that proposes arguments. If it failed earlier, returns a message that says why.
    pub(super) fn finish(&self) -> Option<String> {
        let failure = std::mem::replace(&mut self.proposer.lock().process, Ok(None)).err();
        failure.map(|why| format!("{why}; the load went on with earlier arguments"))
    }
}

impl AnyModel for Custom {
    /// Requests an argument from the client. A generator cannot fail, so after a failure of the client, this returns the
    /// function's last argument, or null if it had none.
    fn argument(&self, function: &str, unique: u64, random: u64) -> Value {
        let mut proposer = self.proposer.lock();
        proposer.propose(function, unique, random);
        proposer.latest.get(function).cloned().unwrap_or_default()
    }

    fn check(self: Arc<Self>) -> Box<dyn Check> {
        Box::new(self.model.clone())
    }
}

impl Proposer {
    fn propose(&mut self, f: &str, unique: u64, random: u64) {
        let Ok(Some(process)) = &mut self.process else { return };
        self.last_id += 1;
        // The seed is cut to 32 bits, which every language can represent exactly.
        let call = Call::custom(PROPOSE, None, json!({"f": f, "unique": unique, "seed": random >> 32}));
        let argument = process.exchange(&call.line(self.last_id), PATIENCE).and_then(|line| {
            match call.reply(self.last_id, &line) {
                Ok(Reply::Ok(argument)) => Ok(argument.unwrap_or_default()),
                _ => Err(format!("sent {} instead of an `ok`", process.quote(&line))),
            }
        });
        match argument {
            Ok(argument) => _ = self.latest.insert(f.to_owned(), argument),
            Err(what) => self.process = Err(process.fail(&format!("{what} at `{PROPOSE}` for `{f}`"))),
        }
    }
}

/// Starts the client process for proposals, and returns it with the functions that its `ready` message lists.
fn greet(
    spec: &TestSpec,
    client: &ClientCommand,
    nodes: &[(String, String)],
) -> Result<(Process, Vec<String>), SetUpFailure> {
    let mut process = Process::spawn("the client", client).map_err(SetUpFailure::Environment)?;
    let timeout_ms = u64::try_from(spec.load.timeout.as_millis()).unwrap_or(u64::MAX).max(1);
    let init = protocol::init(spec.workload.name, "growler_proposals", nodes, &nodes[0], timeout_ms);
    let what = match process.exchange(&init, START).map(|line| (protocol::ready(&line), line)) {
        Ok((Ok(functions), _)) => return Ok((process, functions)),
        Ok((Err(NotReady::Version(theirs)), _)) => {
            let ours = protocol::VERSION;
            let why = format!("the client speaks protocol {theirs}, and growler speaks protocol {ours}");
            return Err(SetUpFailure::Usage(why));
        }
        Ok((Err(NotReady::Malformed), line)) => format!("sent {} instead of `ready`", process.quote(&line)),
        Err(what) => format!("{what} before it was ready"),
    };
    Err(SetUpFailure::Environment(process.fail(&what)))
}

type Functions = &'static [&'static str];

/// Splits the client's functions, except those of the protocol, into `(reads, writes)`. Duplicates are kept, so a function
/// listed twice is drawn twice as often. Fails if `propose` is missing, a name is empty or reserved, or there is no write.
fn functions(
    mut offered: Vec<String>,
    read_only: &BTreeSet<String>,
) -> Result<(Functions, Functions), String> {
    if !offered.iter().any(|f| f == PROPOSE) {
        return Err(format!("the client lacks {PROPOSE}, which the custom workload needs"));
    }
    offered.retain(|f| !OF_PROTOCOL.contains(&f.as_str()));
    if let Some(f) = offered.iter().find(|f| f.is_empty() || RESERVED.contains(&f.as_str())) {
        return Err(format!(
            "the custom workload cannot have a function called `{f}`: rename it in the client"
        ));
    }
    let (reads, writes): (Vec<_>, Vec<_>) =
        offered.into_iter().map(|f| &*f.leak()).partition(|f| read_only.contains(*f));
    if writes.is_empty() {
        return Err("the client names no function that changes the state".to_owned());
    }
    Ok((reads.leak(), writes.leak()))
}
