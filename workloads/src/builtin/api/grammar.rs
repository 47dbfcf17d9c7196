//! Draws requests from the API's grammar.
//!
//! Each round switches on a random half of the [`Toggle`]s, because a defect that one feature shows is often hidden by
//! another (Groce et al., "Swarm testing", 2012). It reuses a few keys, names and values, and looks at the item that a request
//! will meet. So most paths exist, most operands have the right type, and conditions are as often true as false.

mod expressions;
mod invalid;
mod reads;
mod values;
mod writes;

use std::sync::Arc;

use growler_checker::api::{AttributeValue, Call, Item, Request, Schema, Style, Syntax, Text, Type};
use growler_checker::collections::collect_tree::CollectTree;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

pub(super) use values::numbered;

/// What a round may switch on.
#[derive(Debug, Clone, Copy)]
#[rustfmt::skip]
pub(super) enum Toggle {
    Puts, Updates, Deletes, Gets, Queries, Scans, Batches, Transactions, Streams, Indexes,
    Legacy, Partiql, Styles, Invalid,
    Conditions, Connectives, Comparisons, Functions, Existence,
    Set, Remove, Add, Delete, Arithmetic, Copies, Nesting, ReturnValues,
    Filters, Projections, Pages, Select,
    Numbers, Decimals, LongNumbers, Spellings, Unicode, Separators, EmptyValues, SpecialNames,
    Binaries, Flags, Lists, Maps, Sets,
}

/// The items that exist, by table and canonical key. It need not be exact.
pub(super) type Lookup<'a> = &'a dyn Fn(&Text, &Item) -> Option<&'a Item>;

/// A table, and the keys that a round uses in it.
pub(super) struct Pool {
    pub(super) schema: Arc<Schema>,
    pub(super) keys: Vec<Item>,
}

pub(super) struct Round {
    rng: ChaCha8Rng,
    toggles: u64,
    names: Vec<Text>,
    /// A few strings, numbers and binaries.
    scalars: [Vec<AttributeValue>; 3],
    pub(super) pools: Vec<Pool>,
    /// The language of the request that is being drawn.
    syntax: Syntax,
}

impl Round {
    /// A round without tables yet.
    pub(super) fn new(seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        // Update expressions have the largest grammar, so three rounds in four have them.
        let toggles = rng.random::<u64>() | (rng.random::<u64>() & 1 << Toggle::Updates as u32);
        let mut round = Self {
            rng,
            toggles,
            names: Vec::new(),
            scalars: Default::default(),
            pools: Vec::new(),
            syntax: Syntax::Expression,
        };
        round.draw_names_and_scalars();
        round
    }

    pub(super) fn has(&self, toggle: Toggle) -> bool {
        self.toggles >> toggle as u32 & 1 == 1
    }

    pub(super) fn set(&mut self, toggle: Toggle, is_on: bool) {
        self.toggles = self.toggles & !(1 << toggle as u32) | u64::from(is_on) << toggle as u32;
    }

    pub(super) fn chance(&mut self, percent: u32) -> bool {
        self.rng.random_ratio(percent, 100)
    }

    /// Whether the toggle is on, and chance agrees.
    fn maybe(&mut self, toggle: Toggle, percent: u32) -> bool {
        self.has(toggle) && self.chance(percent)
    }

    pub(super) fn below(&mut self, bound: usize) -> usize {
        self.rng.random_range(0..bound.max(1))
    }

    fn pick<T: Clone>(&mut self, options: &[T]) -> T {
        options[self.below(options.len())].clone()
    }

    /// One of the options that are switched on, by weight, or else `fallback`.
    fn choose<T: Copy>(&mut self, options: &[(Toggle, usize, T)], fallback: T) -> T {
        let toggles = self.toggles;
        let enabled = || options.iter().filter(move |(toggle, ..)| toggles >> *toggle as u32 & 1 == 1);
        let mut rest = self.below(enabled().map(|(_, weight, _)| weight).sum());
        let chosen =
            enabled().find(|(_, weight, _)| rest.checked_sub(*weight).map(|less| rest = less).is_none());
        chosen.map_or(fallback, |(.., option)| *option)
    }

    fn begin_request(&mut self, has_legacy_form: bool) {
        self.syntax = if has_legacy_form && self.maybe(Toggle::Legacy, 20) {
            Syntax::Legacy
        } else if self.maybe(Toggle::Partiql, 20) {
            Syntax::Partiql
        } else {
            Syntax::Expression
        };
    }

    fn finish_request(&mut self, call: Call) -> Request {
        let style =
            if self.maybe(Toggle::Styles, 60) { self.pick(styles(self.syntax)) } else { Style::Plain };

        Request { syntax: self.syntax, style, ..call.into() }
    }

    /// Any request on the round's tables.
    pub(super) fn request(&mut self, items: Lookup<'_>) -> Request {
        type Draw = for<'a> fn(&mut Round, Lookup<'a>) -> Call;
        let options: [(Toggle, usize, Draw); 11] = [
            (Toggle::Puts, 3, Self::single_write),
            (Toggle::Updates, 8, Self::single_write),
            (Toggle::Deletes, 1, Self::single_write),
            (Toggle::Gets, 2, Self::single_get),
            (Toggle::Queries, 5, |round, items| round.search(items, true)),
            (Toggle::Scans, 3, |round, items| round.search(items, false)),
            (Toggle::Batches, 2, Self::batch_write),
            (Toggle::Batches, 1, |round, items| Call::BatchGet(round.gets(items, true))),
            (Toggle::Transactions, 3, Self::transaction),
            (Toggle::Transactions, 1, |round, items| Call::TransactGet(round.gets(items, false))),
            (Toggle::Streams, 1, Self::poll),
        ];
        let call = self.choose(&options, Self::single_write)(self, items);
        let mut request = self.finish_request(call);
        if self.maybe(Toggle::Invalid, 20) {
            self.invalidate(&mut request);
        }
        request
    }

    /// A read or write of one item.
    pub(super) fn request_on_item(&mut self, items: Lookup<'_>) -> Request {
        let call = if self.chance(25) { self.single_get(items) } else { self.single_write(items) };
        self.finish_request(call)
    }

    /// A table, and a key in some spelling.
    fn target(&mut self) -> (Arc<Schema>, Item) {
        let pool = self.below(self.pools.len());
        let at = self.below(self.pools[pool].keys.len());
        let key = self.pools[pool].keys[at].clone();
        let key = key.into_iter().map(|(name, value)| (name, self.respelled(&value))).collect_tree();
        (Arc::clone(&self.pools[pool].schema), key)
    }

    /// Up to so many distinct targets.
    fn targets(&mut self, most: usize) -> Vec<(Arc<Schema>, Item)> {
        let mut targets: Vec<(Arc<Schema>, Item)> = Vec::new();
        for _ in 0..=self.below(most) {
            let (schema, key) = self.target();
            let is_same = |(other, known): &(Arc<Schema>, Item)| {
                other.name == schema.name && schema.key.extract(known) == schema.key.extract(&key)
            };
            if !targets.iter().any(is_same) {
                targets.push((schema, key));
            }
        }
        targets
    }

    fn ordered_type(&mut self) -> Type {
        self.pick(&[Type::S, Type::N, Type::B])
    }
}

/// The styles that differ from the plain one in a syntax.
fn styles(syntax: Syntax) -> &'static [Style] {
    use Style::{
        Boto3, Commented, Compact, Explicit, Go, Inline, Java, Keywords, Multiline, Parenthesized, Terse,
    };

    match syntax {
        Syntax::Expression => {
            &[Inline, Compact, Parenthesized, Go, Boto3, Java, Multiline, Keywords, Explicit]
        }
        Syntax::Legacy => &[Explicit, Terse],
        Syntax::Partiql => &[Inline, Compact, Parenthesized, Multiline, Commented, Terse],
    }
}

/// The item that a request on this key will probably meet.
fn current<'a>(items: Lookup<'a>, schema: &Schema, key: &Item) -> &'a Item {
    static ABSENT: Item = Item::new();
    items(&schema.name, &schema.key.extract(key)).unwrap_or(&ABSENT)
}
