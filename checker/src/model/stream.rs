//! The descriptor of the model `stream`: items and their change stream. Its check is in `dynamodb::stream`.

use serde::Deserialize;

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, ModelKind, READS_AND_WRITES, Shape, Staleness,
    one, replica_read,
};
use crate::dynamodb::stream::{Change, Stream, StreamRecord};
use crate::history::POLL;

const CHANGE: Shape = Shape {
    expected: "a key, and an integer or [integer, null]",
    fits: |write, value| write.key().is_some() && Change::of(value).is_some(),
};
const RECORDS: Shape = Shape {
    expected: "a list of stream records",
    fits: |_, value| value.is_null() || Vec::<StreamRecord>::deserialize(value).is_ok(),
};

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "stream",
    kind: ModelKind::Objects,
    about: "items and their change stream: `write` v, `cas` [v, null], `poll` [record, …]",
    functions: &[
        Function { name: "write", access: Access::Write, argument: CHANGE, result: ANY },
        Function { name: "cas", access: Access::Conditional, argument: CHANGE, result: ANY },
        Function { name: POLL, access: Access::Read, argument: ANY, result: RECORDS },
        replica_read(ANY),
    ],
    is_inferred: |used| used.contains(POLL),
    initial: Initial::Empty,
    validate: |_| Ok(()),
    promises: &["dynamodb-region"],
    default_promise: "dynamodb-region",
    checks: |_| one(Stream),
    replicated: None,
    provenance: None,
    staleness: Staleness::Unchecked,
    final_state: FinalState::Stream,
    impossible_result: |_, _| None,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};
