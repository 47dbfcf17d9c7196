//! A whole history, read once for all who judge it.
//!
//! Every check needs operations, and most need to know which answers include which writes. Both cost about as much as
//! judging does, so they are made once: the operations when a [`History`] is, a [`Book`] when the first check asks for
//! one. What is no history never gets this far: [`History::new`] says what is wrong with it.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use super::version_index::{Book, Rules};
use super::{Event, Key, Operation, PairError, by_key, pair};

/// The events of a history, and what is made of them.
#[derive(Debug, Default)]
pub struct History<'h> {
    events: &'h [Event],
    operations: Arc<Vec<Operation<'h>>>,
    /// One for each way to compare versions ([`Rules`]).
    books: [OnceLock<Book<'h>>; 4],
    /// A model whose shapes all operations are known to have. Every check asks, and a pass over the events is slow.
    pub(crate) understood: OnceLock<&'static str>,
}

impl<'h> History<'h> {
    /// Pairs the events. Linear.
    ///
    /// # Errors
    ///
    /// A [`PairError`] for the first event that cannot belong to a history.
    pub fn new(events: &'h [Event]) -> Result<Self, PairError> {
        Ok(Self { events, operations: pair(events)?.into(), ..Self::default() })
    }

    /// The events, those of the nemesis too.
    #[must_use]
    pub fn events(&self) -> &'h [Event] {
        self.events
    }

    /// The operations, in the order of their invocations.
    #[must_use]
    pub fn operations(&self) -> &[Operation<'h>] {
        &self.operations
    }

    /// The operations of each object. Copies them: O(n log keys).
    #[must_use]
    pub fn by_key(&self) -> BTreeMap<Option<&'h Key>, Vec<Operation<'h>>> {
        by_key(&self.operations)
    }

    /// What a store with these rules said of its versions. Read when it is first asked for.
    pub(crate) fn book(&self, rules: Rules) -> &Book<'h> {
        let place = usize::from(rules.lww) * 2 + usize::from(rules.ordered_writes);
        self.books[place].get_or_init(|| Book::new(&self.operations, rules))
    }
}
