//! Restricts a generator to what the client protocol can express, before anything is recorded.

use growler_checker::history::{CHECKPOINT, Consistency, Event, FINAL, Key};
use serde_json::Value;

use crate::workload::{
    Checkpoint, Context, Deletion, Disturbance, Generator, Invocation, Mode, Next, Witness,
};

/// Values that replace deletes start here: above those of the generators, and within 32 bits.
const FIRST_VALUE: i64 = 1_000_000_000;

/// A generator with one way to send each function, and without the deletes that the client cannot make.
pub(super) struct Portable {
    inner: Box<dyn Generator>,
    mode: Mode,
    /// Whether the client offers `delete`. That has no condition.
    can_delete: bool,
    last_value: i64,
}

impl Portable {
    pub(super) fn new(inner: Box<dyn Generator>, mode: Mode, can_delete: bool) -> Self {
        Self { inner, mode, can_delete, last_value: FIRST_VALUE }
    }

    fn restrict(&mut self, mut op: Invocation) -> Invocation {
        let written = match op.f.as_str() {
            "write" if !self.can_delete => Some(&mut op.value),
            "cas" => op.value.get_mut(1),
            _ => None,
        };
        if let Some(deleted) = written.filter(|value| value.is_null()) {
            self.last_value += 1;
            *deleted = Value::from(self.last_value);
        }
        // A client has one kind of read, and the promise says which.
        let consistency = (self.mode == Mode::Eventual && op.f == "read").then_some(Consistency::Eventual);
        let via = op.via.take().filter(|via| *via == FINAL || *via == CHECKPOINT);
        Invocation { via, context: None, consistency, ..op }
    }

    fn restrict_next(&mut self, next: Next) -> Next {
        match next {
            Next::Op(op) => Next::Op(self.restrict(op)),
            other => other,
        }
    }
}

impl Generator for Portable {
    fn next(&mut self, context: &Context) -> Next {
        let next = self.inner.next(context);
        self.restrict_next(next)
    }

    fn next_write(&mut self, context: &Context) -> Next {
        let next = self.inner.next_write(context);
        self.restrict_next(next)
    }

    fn update(&mut self, event: &Event) {
        self.inner.update(event);
    }

    fn outage_begins(&mut self) {
        self.inner.outage_begins();
    }

    fn follow(&mut self, disturbance: &Disturbance) {
        self.inner.follow(disturbance);
    }

    fn begin_checkpoint(&mut self) {
        self.inner.begin_checkpoint();
    }

    fn checkpoint(&mut self) -> Option<&mut dyn Checkpoint> {
        self.inner.checkpoint()
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        self.inner.burst(seed).map(|op| self.restrict(op))
    }

    fn witness(&mut self) -> Option<Witness> {
        let Witness { write, delete, read } = self.inner.witness()?;
        let delete = delete.map(|delete| self.restrict(delete));
        Some(Witness { write: self.restrict(write), delete, read: self.restrict(read) })
    }

    fn fresh_write(&mut self) -> Option<Invocation> {
        self.inner.fresh_write().map(|op| self.restrict(op))
    }

    fn deletion(&mut self) -> Option<Deletion> {
        let Deletion { read, delete } = self.inner.deletion().filter(|_| self.can_delete)?;
        Some(Deletion { read: self.restrict(read), delete: self.restrict(delete) })
    }

    fn retire_keys(&mut self, of_set_up: &[Key]) -> Vec<Key> {
        self.inner.retire_keys(of_set_up)
    }

    fn finish(&mut self) {
        self.inner.finish();
    }
}
