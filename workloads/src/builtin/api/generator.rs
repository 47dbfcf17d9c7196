//! The generator of the workload `api`. A worker takes any session that has no request in flight.

use std::time::Duration;

use growler_checker::internal::api::{self, Features, Outcome, Recorded, Schema, Support};

use super::session::{Completed, Ending, Knowledge, Session};
use crate::generator::prelude::*;
use crate::generator::refused_by_cap;
use crate::workload::Deadline;

pub(super) fn invocation_of(key: Key, recorded: &Recorded) -> Invocation {
    invocation(recorded.request.operation(), json!(recorded)).on(key)
}

/// The key of a session's events.
pub(super) fn session_key(number: usize) -> Key {
    format!("client-{number}").into()
}

struct Slot {
    key: Key,
    session: Session,
    /// The index and features of the operation in flight.
    open: (u64, Features),
    is_done: bool,
}

pub(super) struct ApiGenerator {
    slots: Vec<Slot>,
    knowledge: Knowledge,
    deadline: Deadline,
    now: Duration,
    is_finishing: bool,
    ending: Option<Ending>,
}

impl ApiGenerator {
    /// `tables` has those of each session.
    pub(super) fn new(tables: &[Vec<Schema>], seed: u64, deadline: Deadline) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let slot = |(number, tables): (usize, &Vec<Schema>)| Slot {
            key: session_key(number),
            session: Session::new(tables, rng.random()),
            open: (0, Features::NONE),
            is_done: false,
        };
        Self {
            slots: tables.iter().enumerate().map(slot).collect(),
            knowledge: Knowledge::default(),
            deadline,
            now: Duration::ZERO,
            is_finishing: false,
            ending: None,
        }
    }
}

impl Generator for ApiGenerator {
    fn next(&mut self, context: &Context) -> Next {
        self.now = context.time;
        if self.is_finishing && self.ending.is_none() {
            let deadline =
                if self.deadline.is_bound { api::Deadline::MaxLag } else { api::Deadline::CatchUp };
            self.ending = Some(Ending { began: self.now, wait: self.deadline.wait, deadline });
        }
        let (mut wait, count) = (IDLE, self.slots.len());
        for at in (0..count).map(|offset| (context.client as usize + offset) % count) {
            let slot = &mut self.slots[at];
            if slot.is_done || slot.session.is_busy {
                continue;
            }
            if slot.session.resumes > self.now {
                wait = wait.min(slot.session.resumes - self.now);
                continue;
            }
            match slot.session.next(self.now, self.ending, &mut self.knowledge) {
                Some(recorded) => {
                    slot.open.1 = Features::of(&recorded.request);
                    return Next::Op(invocation_of(slot.key.clone(), &recorded));
                }
                None => slot.is_done = true,
            }
        }
        if self.slots.iter().all(|slot| slot.is_done) { Next::Done } else { Next::Wait(wait) }
    }

    fn update(&mut self, event: &Event) {
        let Some(slot) = self.slots.iter_mut().find(|slot| event.key.as_ref() == Some(&slot.key)) else {
            return;
        };
        if event.kind == EventType::Invoke {
            return slot.open.0 = event.index;
        }
        let outcome = api::outcome(Some(event)).unwrap_or(Outcome::Indeterminate);
        let (op, features) = slot.open;
        let now = self.now.max(Duration::from_nanos(event.time));
        let is_server_error = event.error_name().is_some_and(Support::is_server_error);
        slot.session.complete(
            &Completed { op, outcome: &outcome, is_server_error, now },
            self.ending,
            &mut self.knowledge,
        );
        slot.is_done |= self.ending.is_some() && refused_by_cap(event);
        if is_server_error || matches!(&outcome, Outcome::Response(response) if response.is_served()) {
            self.knowledge.support.count(features, !is_server_error);
        }
    }

    fn finish(&mut self) {
        self.is_finishing = true;
    }
}
