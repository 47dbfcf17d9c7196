//! The systematic cases of `api`: products over the API's grammar, with one module for each area.
//!
//! Baselines record cases by their identity, so a released case never changes. Add a case with a new identity, or remove
//! one that is wrong. An area forms its products freely, and [`syntax`] drops what a syntax cannot express.

mod composite;
mod conditions;
mod generated;
mod hazards;
mod indexes;
mod invalid;
mod keys;
mod limits;
mod literals;
mod members;
mod notation;
mod other_partitions;
mod pages;
mod parameters;
mod samples;
mod spellings;
mod streams;
mod syntax;
#[cfg(test)]
mod tests;
mod tokens;
mod updates;
mod values;

use std::borrow::Borrow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use growler_checker::api::{Call, Request, Syntax};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;

use super::case::{ApiCase, Scope};
use super::tables::{BINARIES, COMPOSITE, NUMBERS};

const AREAS: &[fn(&mut Sweep)] = &[
    composite::add,
    conditions::add,
    generated::add,
    hazards::add,
    indexes::add,
    invalid::add,
    keys::add,
    limits::add,
    literals::add,
    members::add,
    other_partitions::add,
    pages::add,
    parameters::add,
    spellings::add,
    streams::add,
    tokens::add,
    updates::add,
    values::add,
];

/// All cases, in the order in which a whole sweep runs them.
pub(super) fn cases() -> &'static [ApiCase] {
    static CASES: LazyLock<Vec<ApiCase>> = LazyLock::new(|| {
        let mut sweep = Sweep::default();
        AREAS.iter().for_each(|add| add(&mut sweep));
        interleaved(shuffled_topics(sweep.cases, 0))
    });
    &CASES
}

#[derive(Default)]
struct Sweep {
    cases: Vec<ApiCase>,
}

impl Sweep {
    fn add(&mut self, id: String, steps: Vec<Request>) {
        let scope = if steps.iter().any(needs_whole_table) { Scope::Table } else { Scope::Items };
        self.add_with_scope(id, scope, steps);
    }

    fn add_with_scope(&mut self, id: String, scope: Scope, steps: Vec<Request>) {
        if steps.iter().all(syntax::is_expressible) {
            self.cases.push(ApiCase { id, scope, steps });
        }
    }

    /// Adds a case for each syntax of the `tested` call. The name of the syntax ends its identity.
    fn add_in(
        &mut self,
        syntaxes: &[Syntax],
        id: &str,
        set_up: &[Request],
        tested: &Call,
        reads: &[Request],
    ) {
        for &syntax in syntaxes {
            let tested = syntax::written_in(syntax, tested.clone());
            self.add(format!("{id}/{}", syntax::name(syntax)), [set_up, &[tested], reads].concat());
        }
    }
}

fn needs_whole_table(request: &Request) -> bool {
    let has_exact_keys =
        request.tables().any(|table| [NUMBERS, BINARIES, COMPOSITE].contains(&table.as_str()));
    has_exact_keys
        || matches!(&request.call, Call::Search(search) if search.key.is_empty() || search.rounds > 0)
}

/// The cases whose identities share their first two parts, each with its position among all cases.
type Topic<C> = Vec<(usize, C)>;

/// The order for a run that may not reach all cases. Each topic begins with the form of request that most applications use.
pub(super) fn sampled(cases: Vec<&ApiCase>, seed: u64) -> Vec<&ApiCase> {
    let mut topics = shuffled_topics(cases, seed);
    for topic in &mut topics {
        let plainest = (0..topic.len()).min_by_key(|&at| Reverse(plainness(topic[at].1)));
        topic[..=plainest.unwrap_or(0)].rotate_right(1);
    }
    interleaved(topics)
}

/// Highest for a call on a single item, with expressions.
fn plainness(case: &ApiCase) -> usize {
    case.id.split('/').skip(2).filter(|part| ["single", "expression"].contains(part)).count()
}

fn shuffled_topics<C: Borrow<ApiCase>>(mut cases: Vec<C>, seed: u64) -> Vec<Topic<C>> {
    cases.shuffle(&mut ChaCha8Rng::seed_from_u64(seed));

    let mut topics: BTreeMap<String, Topic<C>> = BTreeMap::new();
    for (position, case) in cases.into_iter().enumerate() {
        let topic = case.borrow().id.split_inclusive('/').take(2).collect();
        topics.entry(topic).or_default().push((position, case));
    }
    topics.into_values().collect()
}

/// Orders the cases so that a short run samples every topic. A topic's share grows with the square root of its size, so that
/// the large products do not crowd out the others.
fn interleaved<C: Borrow<ApiCase>>(topics: Vec<Topic<C>>) -> Vec<C> {
    let mut ordered = BTreeMap::new();
    for topic in topics {
        let share = topic.len().isqrt();
        for (rank, (position, case)) in topic.into_iter().enumerate() {
            ordered.insert((case.borrow().is_hazard(), 1_000 * rank / share, position), case);
        }
    }
    ordered.into_values().collect()
}
