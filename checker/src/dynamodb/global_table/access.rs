//! The input of the check `global-table`: the *accesses* of one key, which are its writes and successful reads, each with its
//! region.
//!
//! `growler check --model global-table` reads these functions, from JSON only. Each operation has a `key`, and names its
//! region in `region` or `via`. Keys start absent.
//!
//! - `write`: a value that is unique for the key; null deletes.
//! - `read`: the result of a strongly consistent read.
//! - `final-read`: the same, after the key's last write. With `"consistency": "eventual"`, the regions still have time to
//!   converge. The last one in each region counts.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use crate::finding::facts::copies::Regional;
use crate::history::{Operation, Outcome};

/// The operation name (`f`) of a strongly consistent read after the last write of its key. It is marked eventual while the
/// regions still have time to converge.
pub const FINAL_READ: &str = "final-read";

/// The region of an operation on a global table: its `region`, or else its `via`.
#[must_use]
pub fn region<'h>(operation: &Operation<'h>) -> Option<&'h str> {
    let mut events = [Some(operation.invocation), operation.completion].into_iter().flatten();
    events.find_map(|event| event.extra().region.as_deref()).or_else(|| operation.via())
}

/// The completion position of an indeterminate write, which may take effect at any later time, or never.
pub(super) const OPEN: usize = usize::MAX;

/// The symbol of a delete, and of a read of absence.
pub(super) const ABSENT: usize = 0;

#[derive(Debug, Clone, Copy)]
pub(super) struct Access<'h> {
    pub(super) operation: Operation<'h>,
    pub(super) region: &'h str,
    /// The number of its region among those of the key, from 0.
    pub(super) region_id: usize,
    pub(super) is_write: bool,
    /// What it wrote or returned. Null is a delete, or absence.
    pub(super) value: &'h Value,
    /// A number that stands for its value among those of the key.
    pub(super) symbol: usize,
    pub(super) call: usize,
    /// The position of its acknowledgement, or [`OPEN`].
    pub(super) ret: usize,
}

impl<'h> Access<'h> {
    /// The writes and successful reads among the operations, in order of invocation. Failed writes are included. `None`
    /// if a value is written twice, or an operation has no region, has another function or is an eventually consistent `read`.
    pub(super) fn all(operations: &[Operation<'h>]) -> Option<Vec<Self>> {
        let (mut all, mut written) = (Vec::new(), FxHashSet::default());
        let (mut symbols, mut regions) = (FxHashMap::default(), FxHashMap::default());
        for &operation in operations {
            let ret = operation.ret.filter(|_| operation.outcome() == Outcome::Ok).unwrap_or(OPEN);
            let (is_write, value) = match operation.f() {
                "write" => (true, operation.argument()),
                "read" | FINAL_READ if ret == OPEN => continue,
                "read" if operation.is_eventual() => return None,
                "read" | FINAL_READ => (false, operation.result()?),
                _ => return None,
            };
            let next = symbols.len() + 1;
            let symbol = if value.is_null() { ABSENT } else { *symbols.entry(value).or_insert(next) };
            if is_write && symbol != ABSENT && !written.insert(symbol) {
                return None;
            }
            let (region, next) = (region(&operation)?, regions.len());
            let region_id = *regions.entry(region).or_insert(next);
            all.push(Self {
                operation,
                region,
                region_id,
                is_write,
                value,
                symbol,
                call: operation.call,
                ret,
            });
        }
        Some(all)
    }

    pub(super) fn index(&self) -> u64 {
        self.operation.index
    }

    pub(super) fn is_final(&self) -> bool {
        self.operation.f() == FINAL_READ
    }

    pub(super) fn is_delete(&self) -> bool {
        self.is_write && self.symbol == ABSENT
    }

    pub(super) fn is_read_in(&self, region: &str) -> bool {
        !self.is_write && self.region == region
    }

    pub(super) fn is_acknowledged_write(&self) -> bool {
        self.is_write && self.ret != OPEN
    }

    pub(super) fn facts(&self) -> Regional {
        Regional { op: (&self.operation).into(), region: self.region.to_owned(), value: self.value.clone() }
    }
}
