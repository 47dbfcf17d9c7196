//! Rules, and the calls that they select.
//!
//! A rule picks calls by their values, which do not depend on the order of the tests. Calls that those cannot tell apart
//! are *equivalent*. Only equivalent calls are numbered, so a rule for all of them hits the same calls in any order.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::effect::Effect;
use super::shape::{Outline, Shape};
use super::values::{Fields, Values};

/// An effect on the requests of one shape.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Rule {
    /// What is done.
    pub effect: Effect,
    /// The requests' shape.
    pub shape: Arc<Shape>,
    /// Selects some of its calls.
    pub filter: Option<Filter>,
    /// Which of the selected calls deviate, from 1. If it is empty, every request does, and also a retry.
    pub numbers: Vec<u32>,
}

/// Selects a call and the calls that are equivalent to it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Filter {
    /// The fields that count.
    pub fields: Arc<Fields>,
    /// The digest of their values.
    pub digest: u16,
    /// How often the same write has come before on its item.
    pub repeats: u32,
}

/// What is known of a call, which is a request together with its retries.
#[derive(Debug, Clone, Default)]
pub struct CallRecord {
    /// Its names and expressions.
    pub outline: Arc<Outline>,
    /// Its values.
    pub values: Values,
    /// Identifies its first table. One that is created again is another.
    pub table: u64,
    /// Identifies the items that it writes. One that is replaced or deleted is another.
    pub written: Vec<u64>,
    /// If it is an update, the items of the updates before and after it on its table.
    pub neighbours: Vec<u64>,
    /// If it is a transaction that only creates items, their keys.
    pub fresh_keys: Vec<u64>,
    /// The effects that it allows.
    pub effects: Vec<Effect>,
    /// The effect that it would allow with more items.
    pub lacks_data_for: Option<Effect>,
}

/// Counts how often each item gets the same write.
#[derive(Debug, Default)]
pub(super) struct Repeats(HashMap<u64, u32>);

impl Repeats {
    pub(super) fn count(&mut self, call: &CallRecord) -> u32 {
        let before = call.written.iter().filter_map(|item| self.0.get(item)).max().copied().unwrap_or(0);
        self.0.extend(call.written.iter().map(|&item| (item, before + 1)));
        before
    }
}

/// A call that a rule selected.
#[derive(Debug, Clone)]
pub struct Hit {
    /// The rule.
    pub rule: Arc<Rule>,
    /// The call's number among its equivalent calls, from 1.
    pub number: u32,
    /// Identifies its table.
    pub table: u64,
    /// Whether an earlier equivalent call may have been mistaken for a retry, which would make the number too low.
    pub is_doubtful: bool,
}

#[derive(Debug)]
struct Counter {
    rule: Arc<Rule>,
    repeats: Repeats,
    calls: u32,
    is_doubtful: bool,
}

impl Counter {
    /// Counts a call of the rule's shape, and returns whether it is to deviate.
    fn selects(&mut self, call: &CallRecord, is_retry: bool) -> bool {
        let is_blanket = self.rule.numbers.is_empty();
        if is_retry && !is_blanket {
            return false;
        }
        if let Some(filter) = &self.rule.filter
            && (call.values.digest(&filter.fields) != filter.digest
                || self.repeats.count(call) != filter.repeats)
        {
            return false;
        }

        self.calls = self.calls.saturating_add(1);
        is_blanket || self.rule.numbers.contains(&self.calls)
    }
}

/// Applies rules to the calls of one run.
#[derive(Debug, Default)]
pub struct Matcher {
    counters: Vec<Counter>,
    /// The items that had an ambiguous write. A second one could cancel it out.
    ambiguous: HashSet<u64>,
}

impl Matcher {
    /// A matcher that has seen no call.
    #[must_use]
    pub fn new(rules: &[Rule]) -> Self {
        let counters = rules.iter().map(|rule| Counter {
            rule: Arc::new(rule.clone()),
            repeats: Repeats::default(),
            calls: 0,
            is_doubtful: false,
        });
        Self { counters: counters.collect(), ambiguous: HashSet::new() }
    }

    /// The first rule that selects this request, and whose effect it allows.
    pub fn choose(&mut self, shape: &Shape, call: &CallRecord, is_retry: bool) -> Option<Hit> {
        let mut hit = None;
        for counter in self.counters.iter_mut().filter(|counter| *counter.rule.shape == *shape) {
            let effect = counter.rule.effect;
            if !counter.selects(call, is_retry) || hit.is_some() || !call.effects.contains(&effect) {
                continue;
            }

            if effect.is_ambiguous() {
                if call.written.iter().any(|item| self.ambiguous.contains(item)) {
                    continue;
                }
                self.ambiguous.extend(&call.written);
            }
            hit = Some(Hit {
                rule: Arc::clone(&counter.rule),
                number: counter.calls,
                table: call.table,
                is_doubtful: counter.is_doubtful,
            });
        }
        hit
    }

    /// Notes that a request of this shape was taken for a retry, without an ID to prove it.
    pub(super) fn doubt(&mut self, shape: &Shape) {
        for counter in &mut self.counters {
            counter.is_doubtful |= *counter.rule.shape == *shape;
        }
    }

    /// How many calls passed each rule's filter.
    #[must_use]
    pub fn equivalent_calls(&self) -> HashMap<Arc<Rule>, u32> {
        self.counters.iter().map(|counter| (Arc::clone(&counter.rule), counter.calls)).collect()
    }
}
