//! The generator of the workload `api`. A worker takes any session that has no request in flight.

use std::collections::BTreeMap;
use std::time::Duration;

use growler_checker::internal::api::{self, Feature, Features, Outcome, Recorded, Schema};

use super::session::{Ending, Knowledge, Session};
use crate::generator::prelude::*;
use crate::generator::refused_by_cap;
use crate::workload::Deadline;

/// Server errors after which a feature that was never served is avoided. Each such write costs its keys.
const SERVER_ERRORS: u32 = 3;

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
    /// The server errors of each feature.
    errors: BTreeMap<Feature, u32>,
    served: Features,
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
            errors: BTreeMap::new(),
            served: Features::NONE,
            deadline,
            now: Duration::ZERO,
            is_finishing: false,
            ending: None,
        }
    }

    fn count_errors(&mut self, features: Features, event: &Event) {
        let served = self.served;
        if event.kind == EventType::Ok {
            self.served = served.union(features);
        } else if matches!(event.error_name(), Some("http-500" | "http-501")) {
            features.iter().for_each(|feature| *self.errors.entry(feature).or_default() += 1);
        } else {
            return;
        }
        if event.kind != EventType::Ok || self.served != served {
            let crashing = self
                .errors
                .iter()
                .filter(|(one, errors)| **errors >= SERVER_ERRORS && !self.served.has(**one));
            self.knowledge.crashing = crashing.map(|(feature, _)| vec![*feature].into()).collect();
        }
    }
}

impl Generator for ApiGenerator {
    fn next(&mut self, context: &Context) -> Next {
        self.now = context.time;
        if self.is_finishing && self.ending.is_none() {
            let deadline =
                if self.deadline.is_bound { api::Deadline::MaxLag } else { api::Deadline::CatchUp };
            self.ending =
                Some(Ending { began: self.now, due: self.now.saturating_add(self.deadline.wait), deadline });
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
        slot.session.complete(op, &outcome, now, self.ending, &self.knowledge);
        slot.is_done |= self.ending.is_some() && refused_by_cap(event);
        self.count_errors(features, event);
    }

    fn finish(&mut self) {
        self.is_finishing = true;
    }
}
