//! Compares two clean runs: which names and values are random, and which rules the calls allow.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use super::catalogue::Kind;
use super::effect::Effect;
use super::names::Names;
use super::rule::{CallRecord, Filter, Repeats, Rule};
use super::shape::Shape;
use super::values::{Fields, TABLE_FIELD};

/// Each rollover doubles the store's partitions, so only this many writes of a shape get one.
const ROLLOVERS: usize = 2;

/// A rule that is worth trying.
#[derive(Debug, Clone)]
pub struct Target {
    /// The rule, for all equivalent calls.
    pub rule: Rule,
    /// The numbers of the equivalent calls that allowed its effect.
    pub possible: Vec<u32>,
    /// The number of equivalent calls.
    pub equivalent_calls: u32,
    /// The most equivalent calls on one table.
    pub load: usize,
    /// The items that must have no other ambiguous write in the same run.
    pub written: Vec<u64>,
    /// Whether both runs allowed it.
    pub is_regular: bool,
}

/// What two clean runs show.
#[derive(Debug, Default)]
pub struct Survey {
    /// The names that are not random.
    pub names: Arc<Names>,
    /// What can be tried.
    pub targets: Vec<Target>,
    /// The number of calls of each shape.
    pub calls: HashMap<Arc<Shape>, u32>,
    /// The shapes that only one run had.
    pub sporadic: HashSet<Arc<Shape>>,
    /// The kinds that no call of a shape allowed, though more items would have.
    pub too_little_data: Vec<(&'static Kind, Arc<Shape>)>,
    /// Whether the calls came in the same order.
    pub is_ordered: bool,
    /// The writes that an item gets repeatedly, on a table whose calls change their order. By shape and digest.
    shared_writes: HashSet<(Arc<Shape>, u16)>,
}

/// Some calls of each run.
type Calls<'c> = [Vec<&'c CallRecord>; 2];

impl Survey {
    /// `kept` are the tables that the user tells apart. They may end in `*`. A secret name counts as random, since shapes are stored.
    #[must_use]
    pub fn of(runs: [&[CallRecord]; 2], kept: &[&str], is_secret: &dyn Fn(&str) -> bool) -> Self {
        let mut names = Names::shared(&names_in(runs[0]), &names_in(runs[1]), kept);
        names.tables.retain(|name| !is_secret(name));
        names.attributes.retain(|name| !is_secret(name));
        names.varying = varying(runs, &names);

        let mut by_shape: BTreeMap<Shape, Calls<'_>> = BTreeMap::new();
        let mut orders = [Vec::new(), Vec::new()];
        for (run, calls) in runs.into_iter().enumerate() {
            for call in calls {
                let shape = call.outline.shape(Some(&names));
                orders[run].push(shape.clone());
                by_shape.entry(shape).or_default()[run].push(call);
            }
            // A program that polls does so more or less often.
            orders[run].dedup();
        }

        let is_ordered = orders[0] == orders[1] && by_shape.values().all(has_same_order);
        let mut survey = Self { names: Arc::new(names), is_ordered, ..Self::default() };
        let shuffled =
            if is_ordered { HashSet::new() } else { shuffled_tables(runs, &survey.names, &by_shape) };
        for (shape, calls) in by_shape {
            survey.add(&Arc::new(shape), &calls, &shuffled);
        }
        survey
    }

    /// Whether a rule for all its equivalent calls may still hit another test in each run, because tests repeat its
    /// write on one item.
    #[must_use]
    pub fn is_shared_write(&self, rule: &Rule) -> bool {
        rule.filter
            .as_ref()
            .is_some_and(|filter| self.shared_writes.contains(&(Arc::clone(&rule.shape), filter.digest)))
    }

    fn add(&mut self, shape: &Arc<Shape>, calls: &Calls<'_>, shuffled: &HashSet<u64>) {
        self.calls.insert(Arc::clone(shape), count(calls));
        if calls.iter().any(Vec::is_empty) {
            self.sporadic.insert(Arc::clone(shape));
        }

        let mut fields = fixed_fields(calls, self.is_ordered);
        fields.names.retain(|name| name == TABLE_FIELD || self.names.attributes.contains(name));
        let equivalent_calls = equivalent_calls(calls, &Arc::new(fields));
        for (filter, [first, _]) in &equivalent_calls {
            if filter.repeats > 0 && first.iter().any(|call| shuffled.contains(&call.table)) {
                self.shared_writes.insert((Arc::clone(shape), filter.digest));
            }
        }

        let effects: BTreeSet<_> = calls.iter().flatten().flat_map(|call| &call.effects).collect();
        let lacking = calls.iter().flatten().find_map(|call| call.lacks_data_for).map(Effect::kind);
        if let Some(kind) = lacking.filter(|&kind| effects.iter().all(|effect| effect.kind() != kind)) {
            self.too_little_data.push((kind, Arc::clone(shape)));
        }

        for &effect in effects {
            let rule = Rule { effect, shape: Arc::clone(shape), filter: None, numbers: Vec::new() };
            if effect.is_blanket() {
                let is_regular = calls.iter().all(|run| !allowing(effect, run).is_empty());
                self.targets.push(Target {
                    rule,
                    possible: vec![1],
                    equivalent_calls: 1,
                    load: 0,
                    written: Vec::new(),
                    is_regular,
                });
                continue;
            }

            let targets = equivalent_calls.iter().filter_map(|(filter, equivalent_calls)| {
                target(Rule { filter: Some(filter.clone()), ..rule.clone() }, equivalent_calls)
            });
            self.targets.extend(targets.take(if effect == Effect::Rollover {
                ROLLOVERS
            } else {
                usize::MAX
            }));
        }
    }
}

fn count(calls: &Calls<'_>) -> u32 {
    u32::try_from(calls[0].len().max(calls[1].len())).unwrap_or(u32::MAX)
}

fn names_in(calls: &[CallRecord]) -> Names {
    let mut names = Names::default();
    for call in calls {
        call.outline.add_names_to(&mut names);
    }
    names
}

/// The loosened forms of the shapes that only one run has.
fn varying(runs: [&[CallRecord]; 2], names: &Names) -> BTreeSet<String> {
    let [first, second] =
        runs.map(|calls| calls.iter().map(|call| call.outline.shape(Some(names))).collect::<HashSet<_>>());
    first.symmetric_difference(&second).map(|shape| shape.loosened().to_string()).collect()
}

fn digests(calls: &Calls<'_>, fields: &Fields) -> [Vec<u16>; 2] {
    calls.each_ref().map(|run| run.iter().map(|call| call.values.digest(fields)).collect())
}

fn has_same_order(calls: &Calls<'_>) -> bool {
    let [mut first, mut second] = digests(calls, &fixed_fields(calls, true));
    first.dedup();
    second.dedup();
    first == second
}

/// The tables of the first run whose sequence of calls no table of the second has.
fn shuffled_tables(
    runs: [&[CallRecord]; 2],
    names: &Names,
    by_shape: &BTreeMap<Shape, Calls<'_>>,
) -> HashSet<u64> {
    let fields: HashMap<_, _> =
        by_shape.iter().map(|(shape, calls)| (shape, fixed_fields(calls, false))).collect();

    let mut sequences: [HashMap<u64, Vec<(Shape, u16)>>; 2] = Default::default();
    for (run, calls) in runs.into_iter().enumerate() {
        for call in calls {
            let shape = call.outline.shape(Some(names));
            let digest = call.values.digest(&fields[&shape]);
            sequences[run].entry(call.table).or_default().push((shape, digest));
        }
    }

    let second: HashSet<_> = sequences[1].values().collect();
    sequences[0].iter().filter(|(_, calls)| !second.contains(calls)).map(|(table, _)| *table).collect()
}

/// Fields that have the same combinations of values in both runs.
fn fixed_fields(calls: &Calls<'_>, digits: bool) -> Fields {
    let [first, second] =
        calls.each_ref().map(|run| run.iter().flat_map(|call| call.values.fields()).collect::<BTreeSet<_>>());

    let mut fields = Fields { names: Vec::new(), digits };
    for &name in first.intersection(&second) {
        fields.names.push(name.clone());
        let [first, second] = digests(calls, &fields).map(BTreeSet::from_iter);
        if first != second {
            fields.names.pop();
        }
    }
    fields
}

fn equivalent_calls<'c>(calls: &Calls<'c>, fields: &Arc<Fields>) -> BTreeMap<Filter, Calls<'c>> {
    let mut equivalent_calls: BTreeMap<Filter, Calls<'c>> = BTreeMap::new();
    for (run, calls) in calls.iter().enumerate() {
        let mut writes: HashMap<u16, Repeats> = HashMap::new();
        for call in calls {
            let digest = call.values.digest(fields);
            let repeats = writes.entry(digest).or_default().count(call);
            equivalent_calls.entry(Filter { fields: Arc::clone(fields), digest, repeats }).or_default()[run]
                .push(call);
        }
    }
    equivalent_calls
}

/// The numbers of the calls that allow an effect.
fn allowing(effect: Effect, calls: &[&CallRecord]) -> Vec<u32> {
    (1..).zip(calls).filter(|(_, call)| call.effects.contains(&effect)).map(|(number, _)| number).collect()
}

/// Whether they only create items with random keys, which no other client can know.
fn has_only_random_keys(equivalent_calls: &Calls<'_>) -> bool {
    let [first, second] = equivalent_calls
        .each_ref()
        .map(|run| run.iter().flat_map(|call| &call.fresh_keys).collect::<HashSet<_>>());
    first.is_disjoint(&second) && equivalent_calls.iter().flatten().all(|call| !call.fresh_keys.is_empty())
}

fn target(mut rule: Rule, equivalent_calls: &Calls<'_>) -> Option<Target> {
    if rule.effect == Effect::Conflict && has_only_random_keys(equivalent_calls) {
        return None;
    }

    let allowed = equivalent_calls.each_ref().map(|run| allowing(rule.effect, run));
    let run = (0..2).filter(|&run| !allowed[run].is_empty()).min_by_key(|&run| allowed[run].len())?;
    let mut possible = allowed[run].clone();
    rule.numbers = match rule.effect {
        Effect::Rollover => {
            possible.truncate(1);
            possible.clone()
        }
        // The proxy cannot foresee whether a transaction will use the item of another equivalent call.
        Effect::Conflict if allowed[0] == allowed[1] => possible.clone(),
        _ => (1..=count(equivalent_calls)).collect(),
    };

    let calls = &equivalent_calls[run];
    let mut written: Vec<_> = calls.iter().flat_map(|call| &call.written).copied().collect();
    // Both halves of a transfer could cancel out, so one of the two effects keeps them apart.
    if rule.effect == Effect::NoResponse {
        written.extend(calls.iter().flat_map(|call| &call.neighbours));
    }

    Some(Target {
        rule,
        possible,
        equivalent_calls: u32::try_from(calls.len()).unwrap_or(u32::MAX),
        load: load(calls.iter().map(|call| call.table)),
        written,
        is_regular: allowed.iter().all(|numbers| !numbers.is_empty()),
    })
}

/// The most calls on one table, given the table of each. One test may have made all of those.
pub fn load(tables: impl Iterator<Item = u64>) -> usize {
    let mut counts: HashMap<u64, usize> = HashMap::new();
    for table in tables {
        *counts.entry(table).or_default() += 1;
    }
    counts.into_values().max().unwrap_or(0)
}
