//! The workloads that an external client serves (`docs/guides/other-systems.md#external-clients`): generators and
//! checks, without DynamoDB's requests.
//!
//! Nothing here does I/O. An [`ExternalWorkload`] turns an operation into a [`Call`] of the [`protocol`], and the
//! client's [`Reply`] into a completion.

mod portable;
pub mod protocol;

use std::sync::LazyLock;

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::history::{CONDITION_FAILED, EventType, FINAL};
use growler_checker::verdict::Check;
use serde_json::{Value, json};

use crate::builtin::bank::{OPEN, OpenedAccounts};
use crate::builtin::{EXTERNAL_ONLY, WORKLOADS};
use crate::descriptor::{Descriptor, External, Object};
use crate::registry::UnknownWorkload;
use crate::workload::{Completion, Generator, Invocation, Mode, Service, Shape};
use portable::Portable;
use protocol::{Call, Reply, Returns};

/// The function that removes a register, which a client may leave out. The history records it as a write of null.
pub const DELETE: &str = "delete";

/// The characters of a client's error that the history keeps.
const LONGEST_ERROR: usize = 1000;

/// The characters of its first word that name it.
const LONGEST_NAME: usize = 48;

/// The workloads that an external client can serve. `needs` are functions of the protocol, and the first of `promises`
/// is the default.
#[must_use]
pub fn workloads() -> &'static [Descriptor] {
    static ALL: LazyLock<Vec<Descriptor>> =
        LazyLock::new(|| {
            let all = WORKLOADS.iter().chain(EXTERNAL_ONLY);
            let mut bound: Vec<_> = all.filter_map(|workload| Some((workload, workload.external?))).collect();
            bound.index_sort_by_key(|(_, binding)| binding.position);
            let external_form = |(workload, External { needs, promises, .. }): (&&Descriptor, _)| {
                Descriptor { needs, promises, ..**workload }
            };
            bound.into_iter().map(external_form).collect()
        });
    &ALL
}

/// A workload whose operations an external client carries out.
pub struct ExternalWorkload {
    descriptor: &'static Descriptor,
    object: Object,
    generator: fn(&Shape) -> Box<dyn Generator>,
    shape: Shape,
    /// Only a bank has any.
    accounts: OpenedAccounts,
}

impl ExternalWorkload {
    /// The workload of this name.
    ///
    /// # Errors
    /// When it is not one of [`workloads`].
    pub fn new(name: &str, shape: &Shape) -> Result<Self, UnknownWorkload> {
        let Some(descriptor @ &Descriptor { external: Some(External { object, generator, .. }), .. }) =
            workloads().iter().find(|workload| workload.name == name)
        else {
            return Err(UnknownWorkload { name: name.to_owned() });
        };
        // The protocol has no old images, so more reads make up for them.
        let shape = Shape { distrusts_images: true, ..shape.clone() };
        Ok(Self { descriptor, object, generator, accounts: OpenedAccounts::new(&shape), shape })
    }

    /// The source of operations for a client that offers these functions. Optional ones widen the load.
    #[must_use]
    pub fn generator(&self, functions: &[String]) -> Box<dyn Generator> {
        let can_delete = functions.iter().any(|f| f == DELETE);
        Box::new(Portable::new((self.generator)(&self.shape), self.shape.mode, can_delete))
    }

    /// The checks of a history against `promise`.
    #[must_use]
    pub fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        self.descriptor.checks(&self.shape, promise)
    }

    /// The functions that must be `ok` at least once for the run to mean anything.
    #[must_use]
    pub fn functions(&self) -> Vec<&str> {
        self.descriptor.scenario.functions.to_vec()
    }

    /// Whether its clients write to the same items at the same time on purpose.
    #[must_use]
    pub fn races(&self) -> bool {
        self.descriptor.scenario.races
    }

    /// What recovery probes ask for.
    #[must_use]
    pub fn services(&self) -> &'static [Service] {
        match (self.object, self.shape.mode) {
            (Object::Lock(_) | Object::Queue | Object::IdSource, _) => &[Service::Write],
            (Object::Transactions { .. }, _) | (_, Mode::Strong) => &[Service::Write, Service::StrongRead],
            (_, Mode::Eventual) => &[Service::Write, Service::EventualRead],
        }
    }

    /// A recovery probe of `key`, which the load must not use.
    #[must_use]
    pub fn probe(&self, service: Service, key: String) -> Call {
        let write = |f, key| Call::new(f, Some(key), json!(1), Returns::Nothing);
        let read = |f, key, returns| Call::new(f, Some(key), Value::Null, returns);
        let call = match (self.object, service) {
            (Object::Transactions { lists: true }, Service::Write) => {
                self.transaction(json!([["append", key, 1]]))
            }
            (Object::Transactions { lists: false }, Service::Write) => {
                self.transaction(json!([["w", key, 1]]))
            }
            (Object::Lock(lease), _) => Call::new("acquire", Some(key), lease(), Returns::Token),
            (Object::Queue, _) => write("enqueue", key),
            (Object::IdSource, _) => Call::new("generate", None, Value::Null, Returns::Id),
            (Object::Log, Service::Write) => Call::new("append", Some(key), json!(1), Returns::Offset),
            (Object::Log, _) => Call::new("poll", Some(key), json!(0), Returns::Records),
            (Object::Set, Service::Write) => write("add", key),
            (Object::Counter, Service::Write) => write("increment", key),
            (Object::Register | Object::Accounts, Service::Write) => write("write", key),
            (Object::Transactions { .. }, _) => self.transaction(json!([["r", key, null]])),
            (Object::Set, _) => read("members", key, Returns::Members),
            (Object::Accounts, _) => Call::new("balances", None, json!([key]), Returns::Balances),
            (Object::Register | Object::Counter, _) => read("read", key, Returns::Integer),
        };
        call.prefixed(self.key_prefix())
    }

    /// The call that deletes the key of a probe's write. None unless the workload is of registers.
    #[must_use]
    pub fn probe_deletion(&self, key: String) -> Option<Call> {
        matches!(self.object, Object::Register)
            .then(|| Call::new(DELETE, Some(key), Value::Null, Returns::Nothing).prefixed(self.key_prefix()))
    }

    /// The call that carries out `op`. None if the protocol cannot express it.
    #[must_use]
    pub fn call(&self, op: &Invocation) -> Option<Call> {
        // The mark of a checkpoint's final read is only for the checks.
        let is_final = op.f != "read" && op.via.as_deref() == Some(FINAL);
        let call = |f, returns| {
            Call::new(f, op.key.as_ref().map(ToString::to_string), op.value.clone(), returns).marked(is_final)
        };
        let call = match (self.object, op.f.as_str()) {
            _ if !op.with.is_empty() => return None,
            (Object::Lock(_), "acquire") => call("acquire", Returns::Token),
            (Object::Lock(_), "release") => call("release", Returns::Nothing),
            (Object::Queue, "enqueue") => call("enqueue", Returns::Nothing),
            (Object::Queue, "dequeue") => call("dequeue", Returns::Integer),
            (Object::Log, "append") => call("append", Returns::Offset),
            (Object::Log, "poll") => call("poll", Returns::Records),
            (Object::IdSource, "generate") => call("generate", Returns::Id),
            (Object::Set, "read") => call("members", Returns::Members),
            (Object::Set, "add") => call("add", Returns::Nothing),
            (Object::Counter, "add") => call("increment", Returns::Nothing),
            (Object::Accounts, "read") => {
                Call::new("balances", None, self.accounts.of_read(op).into(), Returns::Balances)
            }
            (Object::Accounts, OPEN) => {
                let account = op.value["account"].as_str()?;
                self.accounts.add(account);
                Call::new("write", Some(account.to_owned()), op.value["balance"].clone(), Returns::Nothing)
            }
            (_, "read") => call("read", Returns::Integer),
            (_, "write") if op.value.is_i64() => call("write", Returns::Nothing),
            (Object::Register, "write") if op.value.is_null() => call(DELETE, Returns::Nothing),
            (_, "cas") if op.value[1].is_i64() => call("cas", Returns::Nothing),
            (_, "transfer") => Call::new("transfer", None, op.value.clone(), Returns::Nothing),
            (_, "txn") => self.transaction(op.value.clone()),
            _ => return None,
        };
        Some(call.checked().prefixed(self.key_prefix()))
    }

    /// What the history records for the client's reply to `op`.
    #[must_use]
    pub fn completion(&self, op: &Invocation, reply: Reply) -> Completion {
        let is_conditional = matches!(op.f.as_str(), "cas" | "transfer" | "acquire" | "release");
        let value = match reply {
            Reply::Fail(error) if is_conditional && error == CONDITION_FAILED => {
                return unsuccessful(op, EventType::Fail, CONDITION_FAILED, "");
            }
            Reply::Fail(error) => return unsuccessful(op, EventType::Fail, &error_name(&error), &error),
            Reply::Info(error) => return unsuccessful(op, EventType::Info, &error_name(&error), &error),
            Reply::Ok(None) => op.value.clone(),
            Reply::Ok(Some(Value::Null)) if matches!(self.object, Object::Counter) => json!(0),
            Reply::Ok(Some(offset)) if op.f == "append" => json!([offset, op.value]),
            Reply::Ok(Some(result)) => self.without_prefix(result),
        };
        completion(EventType::Ok, value, None)
    }

    /// What begins each key that the client sees. It separates the workloads of a run, even if the client ignores their `name`.
    fn key_prefix(&self) -> &str {
        &self.shape.tables.prefix
    }

    /// A result with the keys that the history has.
    fn without_prefix(&self, mut result: Value) -> Value {
        let bare = |key: &str| key.strip_prefix(self.key_prefix()).unwrap_or(key).to_owned();
        match (self.object, &mut result) {
            (Object::Accounts, Value::Object(balances)) => {
                *balances =
                    std::mem::take(balances).into_iter().map(|(key, all)| (bare(&key), all)).collect();
            }
            (Object::Transactions { .. }, Value::Array(steps)) => {
                for key in steps.iter_mut().filter_map(|step| step.get_mut(1)) {
                    if let Value::String(text) = key {
                        *text = bare(text);
                    }
                }
            }
            _ => (),
        }
        result
    }

    fn transaction(&self, steps: Value) -> Call {
        let lists = matches!(self.object, Object::Transactions { lists: true });
        Call::new("txn", None, steps, Returns::Steps { lists })
    }
}

/// The name under which a client's error is counted: its first word. The prefix keeps it apart from the names that have
/// a meaning to checks and verdicts.
#[must_use]
pub fn error_name(error: &str) -> String {
    let word = error.chars().take_while(|c| c.is_ascii_alphanumeric() || "_-.".contains(*c));
    let word: String = word.take(LONGEST_NAME).collect();
    format!("client:{}", if word.is_empty() { "error" } else { &word })
}

/// A `fail` or `info` completion of `op`.
#[must_use]
pub fn unsuccessful(op: &Invocation, kind: EventType, name: &str, message: &str) -> Completion {
    let message: String = message.chars().take(LONGEST_ERROR).collect();
    let error = if name.ends_with(&message) { json!(name) } else { json!([name, message]) };
    completion(kind, op.value.clone(), Some(error))
}

fn completion(kind: EventType, value: Value, error: Option<Value>) -> Completion {
    let (observed, partition, versioning, sent) = (None, None, None, None);
    Completion { kind, value, observed, error, partition, versioning, sent, with: Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::generator::invocation;
    use crate::registry::tests::shape;
    use crate::workload::{Context, Next};

    #[test]
    fn every_promise_has_checks_and_transactions_have_every_level() {
        for description in workloads() {
            let workload = ExternalWorkload::new(description.name, &shape()).unwrap();
            for promise in description.promises {
                assert!(!workload.checks(promise).is_empty(), "{} {promise}", description.name);
            }
        }
        for level in growler_checker::transactions::LEVELS {
            assert!(External::ISOLATION.contains(&level.name), "{}", level.name);
        }
    }

    #[test]
    fn every_generated_operation_is_a_call_of_a_needed_function() {
        for description in workloads() {
            for promise in description.promises {
                let shape = Shape { mode: Mode::of(promise), ..shape() };
                let workload = ExternalWorkload::new(description.name, &shape).unwrap();
                let mut generator = workload.generator(&[]);
                let context = Context { time: std::time::Duration::ZERO, client: 0, nodes: 3 };
                for _ in 0..500 {
                    let Next::Op(op) = generator.next(&context) else { continue };
                    let call = workload.call(&op).unwrap_or_else(|| panic!("{op:?}"));
                    assert!(description.needs.contains(&call.function()) && op.via.is_none(), "{op:?}");
                }
            }
        }
    }

    #[test]
    fn only_a_client_that_offers_delete_gets_any() {
        let workload = ExternalWorkload::new("register", &shape()).unwrap();
        for (offered, expected) in [("delete", true), ("cas", false)] {
            let mut generator = workload.generator(&[offered.to_owned()]);
            let delete = generator.witness().unwrap().delete.unwrap();
            assert_eq!(workload.call(&delete).unwrap().function() == "delete", expected);
        }
    }

    #[test]
    fn every_workload_that_has_a_load_of_writes_sends_no_read_in_it() {
        for (name, promise) in [
            ("register", "linearizable"),
            ("register", "eventual"),
            ("set", "eventual"),
            ("counter", "linearizable"),
            ("log", "append-only"),
        ] {
            let workload =
                ExternalWorkload::new(name, &Shape { mode: Mode::of(promise), ..shape() }).unwrap();
            let mut generator = workload.generator(&[]);
            let context = Context { time: std::time::Duration::ZERO, client: 0, nodes: 3 };
            for _ in 0..100 {
                let Next::Op(op) = generator.next_write(&context) else { panic!("{name}") };
                assert!(["write", "add", "append"].contains(&op.f.as_str()), "{name}: {op:?}");
            }
        }
    }

    #[test]
    fn only_workloads_with_an_external_binding_are_listed() {
        let names: Vec<_> = workloads().iter().map(|workload| workload.name).collect();
        assert_eq!(
            names[..7],
            ["register", "cas-register", "set", "counter", "bank", "list-append", "rw-register"]
        );
        assert!(ExternalWorkload::new("stream", &shape()).is_err());
    }

    #[test]
    fn only_a_condition_can_fail() {
        let workload = ExternalWorkload::new("cas-register", &shape()).unwrap();
        let error = |f: &str, reply| workload.completion(&invocation(f, json!(1)), reply).error.unwrap();
        let failed = || CONDITION_FAILED.to_owned();
        assert_eq!(error("cas", Reply::Fail(failed())), CONDITION_FAILED);
        assert_eq!(error("cas", Reply::Info(failed())), "client:condition-failed");
        assert_eq!(error("write", Reply::Fail(failed())), "client:condition-failed");
        assert_eq!(error("read", Reply::Fail("Busy: later".into())), json!(["client:Busy", "Busy: later"]));
    }
}
