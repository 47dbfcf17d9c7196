//! Checkpoints of the global indexes: reads until each has shown the items that retired since the checkpoint before.
//!
//! If an index lags, the load pauses. After the deadline, a read that is not marked eventual proves what it still lacks.

use std::time::Duration;

use growler_checker::history::{Consistency, INDEX_READ};

use super::retired_items::RetiredItems;
use crate::generator::prelude::*;
use crate::generator::{PAUSE, UNDER_LOAD};
use crate::workload::Checkpoint;

/// The pause between two reads is at least the wait so far divided by this.
const PAUSE_DIVISOR: u32 = 10;

pub(super) struct IndexCheckpoints {
    pub(super) items: RetiredItems,
    deadline: Duration,
    /// The items that retired before this time have had their checkpoint.
    checked_until: Duration,
    current: Option<Wait>,
}

#[derive(Default)]
struct Wait {
    began: Option<Duration>,
    due: Duration,
    paused: Option<Duration>,
    /// Whether the read at the deadline was sent.
    is_over: bool,
}

impl IndexCheckpoints {
    pub(super) fn new(deadline: Duration) -> Self {
        Self { items: RetiredItems::default(), deadline, checked_until: Duration::ZERO, current: None }
    }

    pub(super) fn begin(&mut self) {
        self.current.get_or_insert_default();
    }

    pub(super) fn current(&mut self) -> Option<&mut dyn Checkpoint> {
        self.current.is_some().then_some(self)
    }
}

impl Checkpoint for IndexCheckpoints {
    fn read(&mut self, context: &Context) -> Next {
        let (Some(wait), now) = (&mut self.current, context.time) else { return Next::Done };
        let began = *wait.began.get_or_insert(now);
        if self.items.is_reading() {
            return Next::Wait(IDLE);
        }
        let Some(index) = self.items.lagging(&(self.checked_until..began)).filter(|_| !wait.is_over) else {
            (self.checked_until, self.current) = (began, None);
            return Next::Done;
        };
        if now < wait.due {
            return Next::Wait(wait.due - now);
        }

        if now >= began + UNDER_LOAD {
            wait.paused.get_or_insert(now);
        }
        let quiet = wait.paused.zip(self.items.quiet_since()).map(|(paused, written)| paused.max(written));
        wait.is_over = quiet.is_some_and(|since| now >= since.saturating_add(self.deadline));
        wait.due = now + PAUSE.max(now.saturating_sub(began) / PAUSE_DIVISOR);
        let consistency = (!wait.is_over).then_some(Consistency::Eventual);
        Next::Op(Invocation { consistency, ..invocation(INDEX_READ, json!([])).on(index).by(index) })
    }

    fn pauses_load(&self) -> bool {
        self.current.as_ref().is_some_and(|wait| wait.paused.is_some())
    }

    fn abandon(&mut self) {
        self.current = None;
    }
}
