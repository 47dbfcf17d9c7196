//! A *paired* history, in which each invocation is matched with its completion to form an operation. All checks share it.
//!
//! Every check needs operations, and most need to know which responses include which writes. Each costs about as much as a
//! check, so it is computed once: the operations when a [`History`] is created, a [`VersionIndex`] on first use. [`History::new`]
//! rejects a malformed history.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use super::version_index::{Rules, VersionIndex};
use super::{Event, Key, Operation, PairError, by_key, pair};

/// The events of a history, with the operations and indexes derived from them.
#[derive(Debug, Default)]
pub struct History<'h> {
    events: &'h [Event],
    operations: Arc<Vec<Operation<'h>>>,
    /// The version indexes without and with last-writer-wins ([`Rules::lww`]).
    indexes: [OnceLock<VersionIndex<'h>>; 2],
    /// The name of a model that all operations were validated against. Cached because every check needs the validation,
    /// which is slow.
    pub(crate) understood: OnceLock<&'static str>,
    /// The process whose operations only state initial values.
    pub(crate) initial_process: Option<u64>,
    /// The times, in nanoseconds, during which the load deliberately sent no reads.
    write_only_periods: Vec<Range<u64>>,
}

impl<'h> History<'h> {
    /// Builds a history by pairing each invocation with its completion, in linear time.
    ///
    /// # Errors
    ///
    /// A [`PairError`] for the first event that cannot belong to a history.
    pub fn new(events: &'h [Event]) -> Result<Self, PairError> {
        Ok(Self { events, operations: pair(events)?.into(), ..Self::default() })
    }

    /// A history of only these operations. Their positions still refer to the complete list of `events`. `initial_process`
    /// is the process, if any, whose operations only state initial values.
    pub(crate) fn of_operations(
        events: &'h [Event],
        operations: Vec<Operation<'h>>,
        initial_process: Option<u64>,
    ) -> Self {
        Self { events, operations: operations.into(), initial_process, ..Self::default() }
    }

    /// Whether the operation began while the load deliberately sent no reads.
    pub(crate) fn is_in_write_only_period(&self, operation: &Operation<'_>) -> bool {
        self.write_only_periods.iter().any(|period| period.contains(&operation.invocation.time))
    }

    /// The events, including those of the nemesis.
    #[must_use]
    pub fn events(&self) -> &'h [Event] {
        self.events
    }

    /// The operations, in the order of their invocations.
    #[must_use]
    pub fn operations(&self) -> &[Operation<'h>] {
        &self.operations
    }

    /// Copies of the operations, grouped by key, each group in order of invocation. Those without a key are under `None`.
    #[must_use]
    pub fn by_key(&self) -> BTreeMap<Option<&'h Key>, Vec<Operation<'h>>> {
        by_key(&self.operations)
    }

    /// The index of the store's version metadata, built on first use and cached. Of `rules`, only [`Rules::lww`] matters.
    pub(crate) fn version_index(&self, rules: Rules) -> &VersionIndex<'h> {
        self.indexes[usize::from(rules.lww)].get_or_init(|| {
            let mut index = VersionIndex::new(&self.operations, rules);
            index.initial_process = self.initial_process;
            index
        })
    }
}

/// A history that shares the events and operations of `history`, and has these `write_only_periods`: the times, in nanoseconds,
/// during which the load deliberately sent no reads. No verdict of a check depends on them.
#[must_use]
pub fn with_write_only_periods<'a>(
    history: &History<'a>,
    write_only_periods: Vec<Range<u64>>,
) -> History<'a> {
    History {
        events: history.events,
        operations: Arc::clone(&history.operations),
        understood: history.understood.clone(),
        initial_process: history.initial_process,
        write_only_periods,
        ..History::default()
    }
}
