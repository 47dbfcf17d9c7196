//! The single faults that can be injected into a counter's history, to measure how many of them its check detects.
//!
//! | kind | fault | injected at |
//! |---|---|---|
//! | `lost-write` | later operations do not see an acknowledged increment | each acknowledged increment |
//! | `stale-read` | a read misses the last acknowledged increment | each strong read after one |

use serde_json::Value;

use super::whole;
use crate::anomaly::{LOST_WRITE, STALE_READ};
use crate::history::{Event, Operation, Outcome, Overlaps};
use crate::linearizability::modelled::SingleFault;

/// All faults that can be injected into a counter's history. In each, `at` is the operation at which it is injected and `other`
/// the increment that is missed, both as indices into `operations`. Skips increments of 0.
pub(super) fn candidates(operations: &[Operation<'_>]) -> Vec<SingleFault> {
    let is_addition =
        |operation: &Operation<'_>| operation.f() == "add" && operation.outcome() != Outcome::Fail;
    let mut additions: Vec<(usize, usize)> = operations
        .iter()
        .enumerate()
        .filter(|(_, operation)| is_addition(operation) && operation.outcome() == Outcome::Ok)
        .filter(|(_, operation)| delta(operation) != 0)
        .filter_map(|(at, operation)| Some((operation.ret?, at)))
        .collect();
    additions.sort_unstable();
    let lost =
        |&(_, at): &(usize, usize)| SingleFault { kind: LOST_WRITE, at, other: at, amid_writes: false };
    let mut candidates: Vec<SingleFault> = additions.iter().map(lost).collect();
    let interval = |one: &Operation<'_>| (one.call, one.ret.unwrap_or(usize::MAX));
    let writes = Overlaps::new(operations.iter().filter(|one| is_addition(one)).map(interval));
    for (at, read) in operations.iter().enumerate() {
        if read.f() != "read" || read.outcome() != Outcome::Ok || read.is_eventual() {
            continue;
        }
        let before = additions.partition_point(|&(ret, _)| ret < read.call);
        let Some(&(_, other)) = before.checked_sub(1).and_then(|last| additions.get(last)) else { continue };
        let amid_writes = writes.meeting(read.call, read.ret.unwrap_or(usize::MAX)) > 0;
        candidates.push(SingleFault { kind: STALE_READ, at, other, amid_writes });
    }
    candidates
}

/// Subtracts the missed increment from the sums in `completion`, the response of `operation`, if `fault` affects that
/// operation. A `stale-read` affects only its read, and a `lost-write` every successful operation invoked after the increment
/// was acknowledged. `fault` holds indices into `operations`.
pub(super) fn answer(
    fault: SingleFault,
    operations: &[Operation<'_>],
    operation: &Operation<'_>,
    completion: &mut Event,
) {
    let (wrong, missed) = (&operations[fault.at], &operations[fault.other]);
    let misses = if fault.kind == STALE_READ {
        operation.index == wrong.index
    } else {
        wrong.ret.is_some_and(|ret| operation.call > ret)
    };
    if !misses || operation.outcome() != Outcome::Ok {
        return;
    }
    let less = |sum: &Value| {
        let sum = whole(sum).unwrap_or_default() - delta(missed);
        i64::try_from(sum).map_or(Value::Null, Value::from)
    };
    if operation.f() == "read" {
        completion.value = less(&completion.value).into();
    }
    completion.observed = completion.observed.as_deref().map(less).map(Box::new);
}

fn delta(operation: &Operation<'_>) -> i128 {
    whole(operation.argument()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use crate::history::{History, HistoryBuilder};
    use crate::linearizability::modelled::Modelled;
    use crate::sensitivity::SensitivityPlan;
    use crate::specification::counter::Counter;
    use crate::verdict::Check;

    #[test]
    fn a_fault_is_found_if_somebody_looks_afterwards_and_nothing_else_explains_it() {
        let history = HistoryBuilder::new()
            .invoke(0, "add", 2)
            .ok(0, 2)
            .invoke(1, "read", ())
            .ok(1, 2)
            .invoke(0, "add", 3)
            .ok(0, 3)
            .events();
        let history = History::new(&history).unwrap();
        let measured = Modelled::new(Counter).sensitivity(&history, &SensitivityPlan::new(1)).unwrap();
        let of = |kind: &str| (measured.kinds[kind].injected, measured.kinds[kind].refuted);
        assert_eq!((of("lost-write"), of("stale-read")), ((2, 1), (1, 1)));
    }
}
