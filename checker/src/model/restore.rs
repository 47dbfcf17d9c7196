//! The descriptor of the model `restore`: items, their backups, and restored copies of their table. Its check is in
//! `dynamodb::restore`.

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, ModelKind, READ, READS_AND_WRITES, Shape,
    Staleness, one, replica_read,
};
use crate::dynamodb::restore::{
    BACKUP, NAME, RESTORE, RESTORE_STEP, Request, Restores, changes, is_contents,
};
use crate::history::TRANSACTION;

const CHANGES: Shape = Shape {
    expected: "a key, or steps [\"w\", key, value] with distinct keys",
    fits: |write, _| changes(write).is_some(),
};
const NUMBER: Shape = Shape { expected: "a number", fits: |_, value| value.is_u64() };
const REQUEST: Shape = Shape {
    expected: "[{source, tolerance_ns, transactions}]",
    fits: |_, value| Request::from_value(value).is_some(),
};
const CONTENTS: Shape =
    Shape { expected: "[{items, index}] with rows of [key, value]", fits: |_, value| is_contents(value) };

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: NAME,
    kind: ModelKind::Objects,
    about: "items and their restored copies: `write` v, `txn` of `[\"w\", k, v]`, `backup` n, `restore`",
    functions: &[
        Function { name: "write", access: Access::Write, argument: CHANGES, result: ANY },
        Function { name: TRANSACTION, access: Access::Conditional, argument: CHANGES, result: ANY },
        READ,
        Function { name: BACKUP, access: Access::Write, argument: NUMBER, result: ANY },
        Function { name: RESTORE, access: Access::Read, argument: REQUEST, result: CONTENTS },
        Function { name: RESTORE_STEP, access: Access::Write, argument: ANY, result: ANY },
        replica_read(ANY),
    ],
    is_inferred: |used| used.contains(RESTORE),
    initial: Initial::Empty,
    validate: |_| Ok(()),
    promises: &["dynamodb-region"],
    default_promise: "dynamodb-region",
    checks: |_| one(Restores),
    replicated: None,
    provenance: None,
    staleness: Staleness::Undefined("--restore-tolerance bounds a restore"),
    final_state: FinalState::MarkedRequests,
    impossible_result: |_, _| None,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};
