//! The descriptor of the model `global-table`: items that are replicated across regions, where the last writer wins. Its check
//! is in `dynamodb::global_table`.

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, ModelKind, READS_AND_WRITES, Shape, Staleness,
    one,
};
use crate::dynamodb::global_table::{FINAL_READ, GlobalTable, NAME, is_well_formed};
use crate::history::REPLICA_READ;

const IN_REGION: Shape =
    Shape { expected: "a key and a region", fits: |operation, _| is_well_formed(operation) };

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: NAME,
    kind: ModelKind::Objects,
    about: "items in several regions, where the last writer wins: `write` v (null deletes), `read`, `final-read`",
    functions: &[
        Function { name: "write", access: Access::Write, argument: IN_REGION, result: ANY },
        Function { name: "read", access: Access::Read, argument: IN_REGION, result: ANY },
        Function { name: FINAL_READ, access: Access::Read, argument: IN_REGION, result: ANY },
        Function { name: REPLICA_READ, access: Access::Read, argument: IN_REGION, result: ANY },
    ],
    is_inferred: |used| used.contains(FINAL_READ),
    initial: Initial::Empty,
    validate: |_| Ok(()),
    promises: &["dynamodb-global"],
    default_promise: "dynamodb-global",
    checks: |_| one(GlobalTable::default()),
    replicated: None,
    provenance: None,
    staleness: Staleness::Undefined("--max-lag bounds replication"),
    final_state: FinalState::Reads(&["read", FINAL_READ]),
    impossible_result: |_, _| None,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};
