//! The models `list-append` and `rw-register`: Elle's transactions over many objects.

use super::descriptor::{Descriptor, FinalState, Initial, ModelKind, READS_AND_WRITES, Staleness, TXN, one};
use crate::history::{Operation, Packed, elements};
use crate::transactions::{self, Isolation, LEVELS, Objects};
use crate::verdict::Check;

pub(super) const LIST_APPEND: Descriptor = Descriptor {
    name: "list-append",
    kind: ModelKind::Objects,
    about: "transactions that append to and read lists: `txn`, as in Elle",
    functions: &[TXN],
    is_inferred: |_| true,
    initial: Initial::Unsupported,
    validate: |history| Isolation::validate(Objects::Lists, history),
    promises: ISOLATION,
    default_promise: "dynamodb-region",
    checks: |level| isolation(Objects::Lists, level),
    replicated: None,
    provenance: None,
    staleness: Staleness::Unchecked,
    final_state: FinalState::Transactions,
    impossible_result: |_, transaction| reads_no_list(transaction).then_some("a list in each read step"),
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

pub(super) const RW_REGISTER: Descriptor = Descriptor {
    name: "rw-register",
    kind: ModelKind::Objects,
    about: "transactions that write and read registers: `txn`, as in Elle",
    functions: &[TXN],
    is_inferred: |_| true,
    initial: Initial::SwappedWithNull,
    validate: |history| Isolation::validate(Objects::Registers, history),
    promises: ISOLATION,
    default_promise: "dynamodb-region",
    checks: |level| isolation(Objects::Registers, level),
    replicated: None,
    provenance: None,
    staleness: Staleness::Unchecked,
    final_state: FinalState::Transactions,
    impossible_result: |_, _| None,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

/// Every isolation level, weakest first.
const ISOLATION: &[&str] = &{
    let mut names = [""; LEVELS.len()];
    let mut at = 0;
    while at < names.len() {
        names[at] = LEVELS[at].name;
        at += 1;
    }
    names
};

/// A list with the one check of `objects` against the isolation level named `level`. Empty if that is not one of [`ISOLATION`].
fn isolation(objects: Objects, level: &str) -> Vec<Box<dyn Check>> {
    transactions::find(level).map_or_else(Vec::new, |level| one(Isolation::new(objects, level)))
}

/// Whether some read step of the transaction returned neither a list, nor null, nor an abbreviated list (an object with a
/// `length`).
fn reads_no_list(transaction: &Operation<'_>) -> bool {
    let Some(completion) = transaction.completion else { return false };
    if let Some(mut steps) = completion.value.steps() {
        return steps.any(|step| {
            matches!(step.act, "r" | "read")
                && matches!(step.value, Packed::Scalar(_))
                && !step.value.is_null()
        });
    }

    let reads = elements(&completion.value).iter().filter(|step| step[0] == "r" || step[0] == "read");
    reads.map(|step| &step[2]).any(|list| !list.is_null() && !list.is_array() && list.get("length").is_none())
}
