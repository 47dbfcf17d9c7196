//! Checkpoints: reads of keys that nobody writes any more, through every node, until the replicas agree.
//!
//! During the load, a checkpoint takes the keys that were written since the one before. The final reads are the last checkpoint,
//! and take all keys. [`rounds`] says when a checkpoint ends, and [`ledger`] what the replicas must hold.
//!
//! A key that is still wrong at a checkpoint's deadline is *closed*. It is neither read nor written again, because a later restart
//! could repair it, and the checks judge a key by its last reads.
//!
//! A *replica read* returns one node's own state, and repairs nothing. Where the server has those, ordinary reads of every key
//! follow the last checkpoint: read repair would otherwise make replicas agree that never would by themselves.

mod ledger;
mod rounds;
mod target;
mod versions;

use std::collections::BTreeSet;
use std::time::Duration;

use growler_checker::history::{Event, Key};
use serde_json::Value;

use self::ledger::Ledger;
use self::rounds::Rounds;
use super::{FinalReads, eventual_read};
use crate::workload::{Checkpoint, Context, Deadline, Mode, Next, Shape};

/// How long after the last write an ordinary read may lag behind. The checks take unmarked reads as final only after 5 s; a little
/// more, so that no clock's rounding matters.
pub(crate) const SETTLES_WITHIN: Duration = Duration::from_millis(5_100);

/// How long the load goes on while the replicas differ. Most stores repair within that.
pub(crate) const UNDER_LOAD: Duration = Duration::from_millis(1_500);

/// Ordinary reads of a key in one round, at least, since one address may hide several replicas.
const READS: usize = 3;

/// How the replicas are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Through {
    /// Each by itself.
    Replicas,
    /// By ordinary reads, which any of them may answer.
    Reads,
}

impl Through {
    /// How many reads of a key a round has, with this many nodes.
    pub(super) fn slots(self, nodes: usize) -> usize {
        if self == Self::Replicas { nodes } else { nodes.max(READS) }
    }
}

/// The checkpoints of one load.
#[derive(Debug)]
pub(crate) struct Checkpoints {
    through: Through,
    /// Whether a replica read must name the elements that it asks for.
    by_element: bool,
    mode: Mode,
    deadline: Deadline,
    ledger: Ledger,
    closed: BTreeSet<Key>,
    rounds: Option<Rounds>,
    /// All keys, once the load has ended.
    final_keys: Option<Vec<Key>>,
    ordinary_reads: Option<FinalReads>,
}

impl Checkpoints {
    /// With `by_element`, a replica read names, as its argument, the elements that it asks for.
    pub(crate) fn new(shape: &Shape, through: Through, by_element: bool) -> Self {
        Self {
            through,
            by_element: by_element && through == Through::Replicas,
            mode: shape.mode,
            deadline: shape.convergence,
            ledger: Ledger::new(shape),
            closed: BTreeSet::new(),
            rounds: None,
            final_keys: None,
            ordinary_reads: None,
        }
    }

    /// How many reads of a key the last checkpoint takes at least, where nobody knows who answers.
    pub(super) fn final_reads_of_a_key(nodes: u64) -> u64 {
        2 * nodes.max(READS as u64)
    }

    /// Begins a checkpoint, unless reads are strong or one is under way. If it returns true, the caller must retire its keys.
    pub(crate) fn begin(&mut self) -> bool {
        if self.mode == Mode::Strong || self.rounds.is_some() {
            return false;
        }
        let keys = self.ledger.take_written();
        self.rounds = Some(self.rounds_of(keys, false));
        true
    }

    /// The checkpoint that is under way during the load, if any.
    pub(crate) fn current(&mut self) -> Option<&mut dyn Checkpoint> {
        (self.rounds.is_some() && !self.is_ending()).then_some(self)
    }

    pub(crate) fn is_closed(&self, key: &Key) -> bool {
        self.closed.contains(key)
    }

    /// Whether the replicas agreed on the key at a checkpoint after its last write, or it has none.
    pub(crate) fn has_verified(&self, key: &Key) -> bool {
        !self.is_closed(key) && !self.ledger.is_unread(key)
    }

    /// Notes that the key's `value` must give way to the writes that have followed it.
    pub(crate) fn outdate(&mut self, key: &Key, value: &Value) {
        self.ledger.outdate(key, value);
    }

    /// Begins the last checkpoint, of all these keys, unless it has begun. It replaces one that is under way.
    pub(crate) fn finish(&mut self, keys: &[Key]) {
        if !self.is_ending() {
            self.rounds = Some(self.rounds_of(keys.iter().cloned(), true));
            self.final_keys = Some(keys.to_vec());
        }
    }

    pub(crate) fn is_ending(&self) -> bool {
        self.final_keys.is_some()
    }

    /// The next final read for this worker. None during the load.
    pub(crate) fn final_read(&mut self, context: &Context) -> Option<Next> {
        self.final_keys.as_ref()?;
        Some(match self.read(context) {
            Next::Done if self.through == Through::Replicas => {
                let open = self.final_keys.iter().flatten().filter(|key| !self.closed.contains(key));
                let reads = || FinalReads::new(open.map(eventual_read).collect());
                self.ordinary_reads.get_or_insert_with(reads).next(context)
            }
            next => next,
        })
    }

    /// Takes an event.
    pub(crate) fn update(&mut self, event: &Event) {
        self.ledger.update(event);
        if let Some(rounds) = &mut self.rounds {
            rounds.update(event, &self.ledger);
        } else if let Some(reads) = &mut self.ordinary_reads {
            reads.update(event);
        }
    }

    fn rounds_of(&self, keys: impl IntoIterator<Item = Key>, is_last: bool) -> Rounds {
        let read = |key: Key| {
            let mut read = eventual_read(&key);
            if self.by_element {
                read.value = self.ledger.tried(&key).into();
            }
            (key, read)
        };
        let reads = keys.into_iter().filter(|key| !self.is_closed(key)).map(read);
        Rounds::new(reads, self.through, self.deadline, is_last)
    }

    fn end(&mut self) {
        if let Some(rounds) = self.rounds.take() {
            let (closed, undecided) = rounds.into_keys();
            self.closed.extend(closed);
            self.ledger.read_again(undecided);
        }
    }
}

impl Checkpoint for Checkpoints {
    fn read(&mut self, context: &Context) -> Next {
        let next = self.rounds.as_mut().map_or(Next::Done, |rounds| rounds.next(context, &self.ledger));
        if next == Next::Done {
            self.end();
        }
        next
    }

    fn pauses_load(&self) -> bool {
        self.rounds.as_ref().is_some_and(Rounds::pauses_load)
    }

    fn abandon(&mut self) {
        self.end();
    }
}

#[cfg(test)]
mod tests;
