//! For the check `indexes`: the versions of one item, and when each becomes obsolete, so that an index must no longer show it.
//!
//! Values are unique, so one version precedes another if the first was known to be applied before a write or read of the
//! second began, or if the second returned the first as its old image. Times are positions in the history.
//!
//! Example: a write of 1 runs during 1..2, and a write of 2 during 3..4. A read that begins after 4 must not show 1.
//!
//! Versions are compared pair by pair, and longer chains of inference are not followed. After an indeterminate delete,
//! its item's entry may be missing.

use rustc_hash::FxHashMap;

use crate::history::{Operation, Outcome};

const NEVER: usize = usize::MAX;

/// What an index has to reflect.
#[derive(Debug, Clone, Copy)]
pub(super) enum Requirement {
    /// Every acknowledged write: a strong read of a local index.
    Acknowledged = 0,
    /// Also every write that a read of the table returned: a global index that has converged.
    Observed = 1,
}

/// The result of one write that did not certainly fail.
pub(super) struct Version<'h> {
    pub(super) write: Operation<'h>,
    /// `None` for a delete.
    pub(super) value: Option<i64>,
    pub(super) acknowledged: usize,
    /// Indexed by `Requirement`: when this version became obsolete, and the operation that shows a later version.
    obsolete: [Option<(usize, Operation<'h>)>; 2],
}

impl<'h> Version<'h> {
    /// The operation that made this version obsolete before `read` began, if any.
    pub(super) fn obsoleted_by(
        &self,
        read: &Operation<'_>,
        requirement: Requirement,
    ) -> Option<&Operation<'h>> {
        self.obsolete[requirement as usize].as_ref().filter(|(since, _)| *since < read.call).map(|(_, by)| by)
    }

    fn supersede(&mut self, by: &Sighting<'h>) {
        for (obsolete, since) in self.obsolete.iter_mut().zip(by.required) {
            if obsolete.is_none_or(|(known, _)| since < known) {
                *obsolete = Some((since, by.operation));
            }
        }
    }
}

/// A successful write or strong read, which proves that the item had `value` at some moment during the operation.
struct Sighting<'h> {
    operation: Operation<'h>,
    value: Option<i64>,
    /// For each requirement, the time from which an index has to reflect that value.
    required: [usize; 2],
}

#[derive(Default)]
pub(super) struct Versions<'h> {
    /// In the order of their invocations.
    all: Vec<Version<'h>>,
    by_value: FxHashMap<i64, usize>,
    /// For each version, the latest acknowledgement among it and all earlier ones.
    acknowledged: Vec<usize>,
    /// For each requirement, when the initial absence became obsolete.
    created: [usize; 2],
}

fn end(operation: &Operation<'_>) -> usize {
    operation.ret.filter(|_| operation.outcome() == Outcome::Ok).unwrap_or(NEVER)
}

impl<'h> Versions<'h> {
    /// Builds the versions from the operations on one key. The error is the index of a write that neither deletes nor
    /// writes a new integer.
    pub(super) fn new(operations: &[Operation<'h>]) -> Result<Self, u64> {
        let mut versions = Self { created: [NEVER; 2], ..Self::default() };
        let writes =
            operations.iter().filter(|op| matches!(op.f(), "write" | "cas") && op.outcome() != Outcome::Fail);
        for write in writes {
            let value = write.argument().as_i64();
            let is_new =
                value.is_some_and(|value| versions.by_value.insert(value, versions.all.len()).is_none());
            if !is_new && !write.argument().is_null() {
                return Err(write.index);
            }
            versions.acknowledged.push(end(write).max(versions.acknowledged.last().copied().unwrap_or(0)));
            versions.all.push(Version {
                write: *write,
                value,
                acknowledged: end(write),
                obsolete: [None; 2],
            });
        }
        versions.order(&versions.sightings(operations));
        Ok(versions)
    }

    fn sightings(&self, operations: &[Operation<'h>]) -> Vec<Sighting<'h>> {
        // An absence is required once every delete that may have caused it is acknowledged.
        let deletes = self.all.iter().filter(|version| version.value.is_none()).scan(0, |latest, delete| {
            *latest = delete.acknowledged.max(*latest);
            Some((delete.write.call, *latest))
        });
        let deletes: Vec<_> = deletes.collect();
        let sighting = |operation: &Operation<'h>| {
            let (value, acknowledged) = match operation.f() {
                "write" => (operation.argument().as_i64(), end(operation)),
                "read" if operation.result()?.is_null() => {
                    (None, deletes[..deletes.partition_point(|(call, _)| *call < end(operation))].last()?.1)
                }
                "read" => {
                    self.find(operation.result()?.as_i64()?).map(|read| (read.value, read.acknowledged))?
                }
                _ => return None,
            };
            Some(Sighting {
                operation: *operation,
                value,
                required: [acknowledged, acknowledged.min(end(operation))],
            })
        };
        operations
            .iter()
            .filter(|op| op.outcome() == Outcome::Ok && !op.is_eventual())
            .filter_map(sighting)
            .collect()
    }

    /// Records when each version, and the initial absence, became obsolete. `sightings` are the item's successful writes and
    /// strong reads, in order of invocation.
    fn order(&mut self, sightings: &[Sighting<'h>]) {
        // Find the time by which each version was certainly applied. A version that a write returns as its old image is
        // superseded by that write.
        let mut applied: Vec<usize> = self.all.iter().map(|version| version.acknowledged).collect();
        for sighting in sightings {
            if let Some(&at) = sighting.value.and_then(|value| self.by_value.get(&value)) {
                applied[at] = applied[at].min(end(&sighting.operation));
                self.created = [0, 1].map(|mode| self.created[mode].min(sighting.required[mode]));
            }
            let image = sighting.operation.observed().and_then(serde_json::Value::as_i64);
            if let Some(&at) =
                image.filter(|_| image != sighting.value).and_then(|value| self.by_value.get(&value))
            {
                self.all[at].supersede(sighting);
            }
        }
        // A version is also superseded by the writes, and the reads of other values, that began after it was applied.
        for (version, applied) in self.all.iter_mut().zip(applied) {
            let mut overwritten = NEVER;
            for later in &sightings[sightings.partition_point(|one| one.operation.call <= applied)..] {
                if later.operation.call > overwritten {
                    break;
                }
                let is_write = later.operation.f() == "write";
                // A stale read of the table is not the index's fault.
                if is_write || (later.value != version.value && later.required[0] > version.write.call) {
                    version.supersede(later);
                }
                if is_write {
                    overwritten = overwritten.min(later.required[0]);
                }
            }
        }
    }

    pub(super) fn find(&self, value: i64) -> Option<&Version<'h>> {
        self.by_value.get(&value).map(|&at| &self.all[at])
    }

    /// The version whose write began just before that of `value`.
    pub(super) fn before(&self, value: i64) -> Option<&Version<'h>> {
        self.all[..*self.by_value.get(&value)?].last()
    }

    /// Whether some write is in flight during `read`. An indeterminate write stays in flight forever.
    pub(super) fn is_written_during(&self, read: &Operation<'_>) -> bool {
        let invoked = self.all.partition_point(|version| version.write.call < end(read));
        self.acknowledged[..invoked].last().is_some_and(|all| *all > read.call)
    }

    /// Whether `read` may still see the item as never written.
    pub(super) fn may_be_unwritten(&self, read: &Operation<'_>, requirement: Requirement) -> bool {
        self.created[requirement as usize] > read.call
    }

    /// The versions that `read` may show: those invoked before it completed, and not obsolete when it began. The last invoked
    /// comes first.
    pub(super) fn visible(
        &self,
        read: &Operation<'_>,
        requirement: Requirement,
    ) -> impl Iterator<Item = &Version<'h>> + Clone {
        let invoked = &self.all[..self.all.partition_point(|version| version.write.call < end(read))];
        invoked.iter().rev().filter(move |version| version.obsoleted_by(read, requirement).is_none())
    }
}
