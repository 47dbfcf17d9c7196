//! The generator of the workload `api-concurrent`: generated requests on a few shared items.
//!
//! Each item has a round of its own, and is replaced by a fresh one before its history gets hard to search.
//!
//! About four clients share an item. It is replaced after three indeterminate writes or 100 requests.

use std::collections::VecDeque;
use std::sync::Arc;

use growler_checker::api::{
    Call, Change, Get, Item, Outcome, Request, Schema, Transition, Write, transition,
};
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::model::api::outcome;

use super::generator::invocation_of;
use super::grammar::{Pool, Round, Toggle, numbered};
use super::hazard;
use crate::generator::prelude::*;
use crate::generator::refused_by_cap;

pub(super) const CLIENTS_PER_ITEM: usize = 4;

/// Requests on one item, unless `--ops-per-key` is lower.
pub(super) const REQUESTS_PER_ITEM: u64 = 100;

/// Each indeterminate write may double the states of the search.
const INDETERMINATE_MAX: u32 = 3;

struct SharedItem {
    name: Key,
    round: Round,
    /// What it probably holds.
    guess: Option<Item>,
    requests: u64,
    indeterminate: u32,
}

pub(super) struct ConcurrentGenerator {
    schemas: Vec<Arc<Schema>>,
    rng: ChaCha8Rng,
    items: Vec<SharedItem>,
    requests_per_item: u64,
    /// A read of every item so far. In the final phase, of those that still need one.
    unread: VecDeque<Invocation>,
    reading: Vec<Invocation>,
    is_finishing: bool,
}

impl ConcurrentGenerator {
    pub(super) fn new(schemas: &[Schema], shape: &Shape) -> Self {
        let mut generator = Self {
            schemas: schemas.iter().cloned().map(Arc::new).collect(),
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            items: Vec::new(),
            requests_per_item: REQUESTS_PER_ITEM.min(shape.ops_per_key),
            unread: VecDeque::new(),
            reading: Vec::new(),
            is_finishing: false,
        };
        let count = shape.concurrency.div_ceil(CLIENTS_PER_ITEM).min(shape.keys).max(1);
        generator.items = (0..count).map(|_| generator.fresh_item()).collect();
        generator
    }

    fn fresh_item(&mut self) -> SharedItem {
        let number = self.unread.len();
        let schema = Arc::clone(&self.schemas[number % self.schemas.len()]);
        let key: Item =
            schema.key.attributes().map(|key| (key.name.clone(), numbered(key.kind, number))).collect_tree();
        let name = Key::from(format!("item-{number}"));
        let request = Arc::new(Call::Get(Get::new(&schema.name, key.clone())).into());
        self.unread.push_back(invocation_of(request, None).on(name.clone()));
        let mut round = Round::new(self.rng.random());
        // Updates are what servers fail to make atomic.
        round.set(Toggle::Updates, true);
        round.pools.push(Pool { schema, keys: vec![key] });
        SharedItem { name, round, guess: None, requests: 0, indeterminate: 0 }
    }
}

impl SharedItem {
    /// A request that is probably valid, has a specified result, and is not known to crash servers.
    fn request(&mut self) -> Request {
        let (schema, key) = (Arc::clone(&self.round.pools[0].schema), self.round.pools[0].keys[0].clone());
        let guess = self.guess.as_ref();
        let mut drawn = (0..10).map(|_| {
            let request = self.round.request_on_item(&|_, _| guess);
            (transition(&schema, Some(guess), &request, None), request)
        });
        let (next, request) = drawn
            .find(|(next, request)| {
                !matches!(next, Transition::Unspecified | Transition::Invalid) && !hazard::may_crash(request)
            })
            .unwrap_or_else(|| {
                (Transition::Changed(None), Call::Write(Write::new(&schema.name, key, Change::Delete)).into())
            });
        if let Transition::Changed(item) = next {
            self.guess = item;
        }
        request
    }
}

impl Generator for ConcurrentGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if self.is_finishing {
            self.reading.extend(self.unread.front().cloned());
            let idle = if self.reading.is_empty() { Next::Done } else { Next::Wait(IDLE) };
            return self.unread.pop_front().map_or(idle, Next::Op);
        }
        // Chosen at random, a slow item would collect all clients, and the search grows exponentially with their number.
        let at = context.client as usize % self.items.len();
        if self.items[at].requests >= self.requests_per_item
            || self.items[at].indeterminate >= INDETERMINATE_MAX
        {
            self.items[at] = self.fresh_item();
        }
        let item = &mut self.items[at];
        item.requests += 1;
        Next::Op(invocation_of(Arc::new(item.request()), None).on(item.name.clone()))
    }

    fn update(&mut self, event: &Event) {
        if event.kind == EventType::Invoke {
            return;
        }
        if let Some(at) = self.reading.iter().position(|read| read.key == event.key && read.f == event.f) {
            let read = self.reading.swap_remove(at);
            self.unread.extend((event.kind != EventType::Ok && !refused_by_cap(event)).then_some(read));
        }
        let Some(item) = self.items.iter_mut().find(|item| event.key.as_ref() == Some(&item.name)) else {
            return;
        };
        item.indeterminate += u32::from(event.kind == EventType::Info);
        if let (true, Ok(Outcome::Response(response))) = (event.f == "GetItem", outcome(Some(event))) {
            // A projection mostly lacks the key.
            let is_whole =
                |read: &Item| item.round.pools[0].keys[0].keys().all(|name| read.contains_key(name));
            item.guess = response.item().filter(is_whole).or(item.guess.take());
        }
    }

    fn finish(&mut self) {
        self.is_finishing = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::builtin::api::tables;

    #[test]
    fn no_request_may_crash_a_server() {
        let mut generator = ConcurrentGenerator {
            schemas: tables::shared().into_iter().map(Arc::new).collect(),
            rng: ChaCha8Rng::seed_from_u64(1),
            items: Vec::new(),
            requests_per_item: REQUESTS_PER_ITEM,
            unread: VecDeque::new(),
            reading: Vec::new(),
            is_finishing: false,
        };
        for _ in 0..100 {
            let mut item = generator.fresh_item();
            for request in (0..30).map(|_| item.request()) {
                assert!(!hazard::may_crash(&request), "{}", request.short_summary());
            }
        }
    }
}
