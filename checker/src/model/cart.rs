//! The model `cart`: a set in one item, whose siblings are merged on read. It is only ever eventually consistent.

use super::descriptor::{
    Descriptor, FinalState, Initial, ModelKind, READS_AND_WRITES, Replicated, Staleness, for_each_element,
};
use super::set;
use crate::provenance::ObjectKind;

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "cart",
    kind: ModelKind::Objects,
    about: "a set whose siblings are merged on read: `add` e, `remove` e, `read` [e, …]",
    functions: set::FUNCTIONS,
    // It has the functions of a set, so it must be named.
    is_inferred: |_| false,
    initial: Initial::Written { calls: |list, _| for_each_element("add", list), values: None },
    validate: |_| Ok(()),
    promises: &["eventual", "sessions", "causal"],
    default_promise: "eventual",
    checks: |_| Vec::new(),
    replicated: Some(Replicated::Cart),
    provenance: Some(ObjectKind::Elements),
    staleness: Staleness::Checked,
    final_state: FinalState::Reads(&["read"]),
    impossible_result: Descriptor::misshapen_result,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};
