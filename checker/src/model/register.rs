//! The models `register` and `cas-register`: one item with reads, writes, deletes and conditional writes.
//!
//! Each call and its response become a [`RegisterOp`]: a precondition on the current value, and the new value.

use serde_json::Value;

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, Mention, ModelKind, READ, READS_AND_WRITES,
    Replicated, Shape, Staleness, one, replica_read,
};
use crate::dynamodb::indexes::is_well_formed;
use crate::history::{Event, INDEX_READ, INDEX_STATUS};
use crate::linearizability::Linearizable;
use crate::provenance::ObjectKind;
pub use crate::specification::register::{ABSENT, Need, Register, RegisterOp, Symbol};
use crate::transactions::sequential::Sequential;
use crate::verdict::Check;

const PAIR: Shape =
    Shape { expected: "[old, new]", fits: |_, value| value.as_array().is_some_and(|pair| pair.len() == 2) };
const PAGES: Shape =
    Shape { expected: "`via`, and pages of [key, value]", fits: |read, _| is_well_formed(read) };

const WRITE: Function = Function { name: "write", access: Access::Write, argument: ANY, result: ANY };
const CAS: Function = Function { name: "cas", access: Access::Conditional, argument: PAIR, result: ANY };
const READ_INDEX: Function =
    Function { name: INDEX_READ, access: Access::Read, argument: ANY, result: PAGES };
const DESCRIBE_INDEX: Function =
    Function { name: INDEX_STATUS, access: Access::Read, argument: ANY, result: ANY };

const PROMISES: &[&str] =
    &["linearizable", "dynamodb-region", "sequential", "eventual", "sessions", "causal"];

pub(super) const REGISTER: Descriptor = Descriptor {
    name: "register",
    kind: ModelKind::Objects,
    about: "one item per key: `write` v (null deletes), `read`",
    functions: &[READ, WRITE, replica_read(ANY), READ_INDEX, DESCRIBE_INDEX],
    is_inferred: |_| true,
    initial: Initial::Written {
        calls: |value, _| Ok(vec![("write", value.clone())]),
        values: Some(|event| mentions(event, false)),
    },
    validate: |history| Linearizable::register().validate(history),
    promises: PROMISES,
    default_promise: "linearizable",
    checks: |promise| checks(Linearizable::register(), promise),
    replicated: Some(Replicated::Register),
    provenance: Some(ObjectKind::Register),
    staleness: Staleness::Checked,
    final_state: FinalState::Reads(&["read"]),
    impossible_result: |_, _| None,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

pub(super) const CAS_REGISTER: Descriptor = Descriptor {
    name: "cas-register",
    kind: ModelKind::Objects,
    about: "a register with conditional writes: `cas` [old, new]",
    functions: &[READ, WRITE, CAS, replica_read(ANY), READ_INDEX, DESCRIBE_INDEX],
    is_inferred: |used| used.contains("cas"),
    initial: Initial::Written {
        calls: |value, _| Ok(vec![("write", value.clone())]),
        values: Some(|event| mentions(event, true)),
    },
    validate: |history| Linearizable::cas_register().validate(history),
    promises: PROMISES,
    default_promise: "linearizable",
    checks: |promise| checks(Linearizable::cas_register(), promise),
    replicated: Some(Replicated::Register),
    provenance: Some(ObjectKind::Register),
    staleness: Staleness::Checked,
    final_state: FinalState::Reads(&["read"]),
    impossible_result: |_, _| None,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

fn checks(linearizable: Linearizable, promise: &str) -> Vec<Box<dyn Check>> {
    if promise == "sequential" { one(Sequential(linearizable)) } else { one(linearizable) }
}

fn mentions(event: &Event, has_cas: bool) -> Vec<Mention<'_>> {
    let values: Vec<(&Value, bool)> = match (event.f.as_str(), event.value.as_array().map(Vec::as_slice)) {
        ("read", _) => vec![(&*event.value, false)],
        ("write", _) => vec![(&*event.value, true)],
        ("cas", Some([old, new])) if has_cas => vec![(old, false), (new, true)],
        _ => Vec::new(),
    };
    let name = || event.key.as_ref().map_or_else(String::new, ToString::to_string);
    values.into_iter().map(|(value, is_written)| Mention { register: name(), value, is_written }).collect()
}
