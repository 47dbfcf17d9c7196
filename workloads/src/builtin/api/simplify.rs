//! The requests that are one step simpler than a given one, the simplest first. Each can still be written in its syntax.

use std::sync::Arc;

use growler_checker::api::AttributeValue::{L, M, N, S};
use growler_checker::api::{
    Action, AttributeValue, Call, Change, Condition, Get, Item, Operand, Request, Search, Style, Syntax,
    Write,
};
use serde::Deserialize;
use serde_json::{Value, json};

/// Collects changed copies of a value.
struct Variants<'a, T> {
    original: &'a T,
    all: Vec<T>,
}

impl<'a, T: Clone + PartialEq> Variants<'a, T> {
    fn of(original: &'a T) -> Self {
        Self { original, all: Vec::new() }
    }

    /// Adds a copy if `change` changes it.
    fn with(&mut self, change: impl FnOnce(&mut T)) -> &mut Self {
        let mut copy = self.original.clone();
        change(&mut copy);
        self.all.extend((copy != *self.original).then_some(copy));
        self
    }

    /// Adds a copy for each of the parts.
    fn each<P>(&mut self, parts: impl IntoIterator<Item = P>, put: impl Fn(&mut T, P)) -> &mut Self {
        parts.into_iter().for_each(|part| _ = self.with(|copy| put(copy, part)));
        self
    }

    fn done(&mut self) -> Vec<T> {
        std::mem::take(&mut self.all)
    }
}

/// Lists of at least `least` elements: single ones, all but one, and all with one simpler.
fn lists<T: Clone + PartialEq>(list: &[T], least: usize, simpler: impl Fn(&T) -> Vec<T>) -> Vec<Vec<T>> {
    let mut all = Vec::new();
    if list.len() > 2 && least <= 1 {
        all.extend(list.iter().map(|only| vec![only.clone()]));
    }
    if list.len() > least {
        all.extend((0..list.len()).map(|at| [&list[..at], &list[at + 1..]].concat()));
    }
    for (at, element) in list.iter().enumerate() {
        all.extend(simpler(element).into_iter().map(|one| [&list[..at], &[one], &list[at + 1..]].concat()));
    }
    all
}

pub(super) fn request(request: &Request) -> Vec<Request> {
    let mut all = Variants::of(request);
    all.with(|copy| copy.style = Style::Plain);
    // The legacy form and PartiQL mean nearly the same. A trial shows whether the difference matters.
    all.with(|copy| {
        copy.syntax = Syntax::Expression;
        if let Call::Search(search) = &mut copy.call {
            search.order_by = None;
        }
    });
    if matches!(request.call, Call::BatchWrite(_)) && request.syntax == Syntax::Partiql {
        // BatchWriteItem has neither updates nor conditions.
        all.all.retain(|one| one.syntax == Syntax::Partiql);
    }
    let alone = |write: &Write| match write.change {
        Change::Check => Call::Write(Write { change: Change::Delete, ..write.clone() }),
        _ => Call::Write(write.clone()),
    };
    let calls: Vec<Call> = match &request.call {
        Call::Write(one) => write(one).into_iter().map(Call::Write).collect(),
        Call::Get(one) => get(one).into_iter().map(Call::Get).collect(),
        Call::Search(one) => search(one).into_iter().map(Call::Search).collect(),
        Call::BatchWrite(all) => all
            .iter()
            .take(8)
            .map(alone)
            .chain(lists(all, 1, write).into_iter().map(Call::BatchWrite))
            .collect(),
        Call::TransactWrite(all) => {
            let is_legal = |all: &Vec<Write>| {
                request.syntax != Syntax::Partiql || all.iter().any(|one| one.change != Change::Check)
            };
            all.iter()
                .map(alone)
                .chain(lists(all, 1, write).into_iter().filter(is_legal).map(Call::TransactWrite))
                .collect()
        }
        Call::BatchGet(all) => all
            .iter()
            .cloned()
            .map(Call::Get)
            .chain(lists(all, 1, get).into_iter().map(Call::BatchGet))
            .collect(),
        Call::TransactGet(all) => all
            .iter()
            .cloned()
            .map(Call::Get)
            .chain(lists(all, 1, get).into_iter().map(Call::TransactGet))
            .collect(),
        Call::CreateTable(_) | Call::Poll(_) | Call::ProbeStream(_) => Vec::new(),
    };
    all.each(calls, |copy, call| copy.call = call).done()
}

/// The sequences in which a value that occurs several times, such as a key, is simpler everywhere.
pub(super) fn substitutions(requests: &[Arc<Request>]) -> Vec<Vec<Arc<Request>>> {
    fn collect(json: &Value, found: &mut Vec<AttributeValue>) {
        found.extend(AttributeValue::deserialize(json).ok().filter(|_| json.is_object()));
        let members = json.as_object().into_iter().flat_map(|members| members.values());
        members.chain(json.as_array().into_iter().flatten()).for_each(|inner| collect(inner, found));
    }
    let (whole, mut found) = (json!(requests), Vec::new());
    collect(&whole, &mut found);
    found.sort();
    // As text, since a value's JSON cannot occur inside a string.
    let (text, quote) = (whole.to_string(), |one: &AttributeValue| json!(one).to_string());
    let repeated = found.chunk_by(|a, b| a == b).filter(|same| same.len() > 1).map(|same| &same[0]);
    let pairs = repeated.flat_map(|old| value(old).into_iter().map(move |new| (old, new)));
    pairs
        .filter_map(|(old, new)| serde_json::from_str(&text.replace(&quote(old), &quote(&new))).ok())
        .collect()
}

fn write(write: &Write) -> Vec<Write> {
    let mut all = Variants::of(write);
    if write.change != Change::Check {
        all.with(|copy| (copy.condition, copy.returns_on_failure) = (None, false));
    }
    all.with(|copy| copy.returns = None)
        .with(|copy| copy.returns_on_failure = false)
        .with(|copy| copy.flaw = None);
    if write.returns.is_none() {
        all.with(|copy| copy.change = Change::Delete);
    }
    all.each(write.condition.iter().flat_map(condition), |copy, simpler| copy.condition = Some(simpler));
    match &write.change {
        Change::Put(attributes) => {
            all.each(item(attributes), |copy, simpler| copy.change = Change::Put(simpler))
        }
        Change::Update(actions) => {
            all.each(lists(actions, 1, action), |copy, simpler| copy.change = Change::Update(simpler))
        }
        Change::Delete | Change::Check => &mut all,
    };
    all.with(|copy| copy.key = write.canonical_key()).done()
}

fn get(get: &Get) -> Vec<Get> {
    let mut all = Variants::of(get);
    all.with(|copy| copy.projection.clear());
    all.each(lists(&get.projection, 1, |_| Vec::new()), |copy, paths| copy.projection = paths);
    all.with(|copy| copy.key.values_mut().for_each(|value| *value = value.canonical())).done()
}

fn search(search: &Search) -> Vec<Search> {
    let mut all = Variants::of(search);
    all.with(|copy| copy.filter = None).with(|copy| copy.select = None).with(|copy| copy.projection.clear());
    all.with(|copy| copy.limit = None).with(|copy| copy.segments = None).with(|copy| copy.start = None);
    all.with(|copy| copy.descending = false).with(|copy| copy.key.truncate(1));
    all.with(|copy| (copy.key, copy.descending, copy.order_by, copy.start) = (Vec::new(), false, None, None));
    if search.key.is_empty() {
        all.with(|copy| (copy.index, copy.rounds) = (None, 0));
    }
    all.with(|copy| copy.limit = copy.limit.map(|limit| limit.min(1)));
    all.each(lists(&search.projection, 1, |_| Vec::new()), |copy, paths| copy.projection = paths);
    all.each(search.filter.iter().flat_map(condition), |copy, simpler| copy.filter = Some(simpler)).done()
}

fn condition(whole: &Condition) -> Vec<Condition> {
    let others: Vec<Condition> = match whole {
        Condition::And(parts) => lists(parts, 2, condition).into_iter().map(Condition::And).collect(),
        Condition::Or(parts) => lists(parts, 2, condition).into_iter().map(Condition::Or).collect(),
        Condition::Not(inner) => condition(inner).into_iter().map(|one| Condition::Not(one.into())).collect(),
        Condition::In(left, list) => {
            lists(list, 1, operand).into_iter().map(|list| Condition::In(left.clone(), list)).collect()
        }
        Condition::Compare(left, comparator, right) => {
            let rights =
                operand(right).into_iter().map(|right| Condition::Compare(left.clone(), *comparator, right));
            rights
                .chain(
                    operand(left)
                        .into_iter()
                        .map(|left| Condition::Compare(left, *comparator, right.clone())),
                )
                .collect()
        }
        Condition::Contains(path, part) => {
            operand(part).into_iter().map(|part| Condition::Contains(path.clone(), part)).collect()
        }
        _ => Vec::new(),
    };
    whole.parts().iter().cloned().chain(others).collect()
}

fn action(action: &Action) -> Vec<Action> {
    let path = || action.path().clone();
    match action {
        Action::Set(_, right) => {
            let literal = (!matches!(right, Operand::Value(_))).then(|| Operand::Value(S("a".into())));
            literal.into_iter().chain(operand(right)).map(|right| Action::Set(path(), right)).collect()
        }
        Action::Remove(_) => Vec::new(),
        Action::Add(_, given) => value(given).into_iter().map(|given| Action::Add(path(), given)).collect(),
        Action::Delete(_, given) => {
            value(given).into_iter().map(|given| Action::Delete(path(), given)).collect()
        }
    }
}

fn operand(whole: &Operand) -> Vec<Operand> {
    let pairs = |make: fn(Box<[Operand; 2]>) -> Operand| -> Vec<Operand> {
        let simpler = lists(whole.arguments(), 2, operand).into_iter();
        simpler.filter_map(|pair| pair.into_boxed_slice().try_into().ok().map(make)).collect()
    };
    let others = match whole {
        Operand::Value(literal) => value(literal).into_iter().map(Operand::Value).collect(),
        Operand::IfNotExists(path, fallback) => {
            let simpler =
                operand(fallback).into_iter().map(|one| Operand::IfNotExists(path.clone(), one.into()));
            [Operand::Path(path.clone())].into_iter().chain(simpler).collect()
        }
        Operand::ListAppend(_) => pairs(Operand::ListAppend),
        Operand::Plus(_) => pairs(Operand::Plus),
        Operand::Minus(_) => pairs(Operand::Minus),
        Operand::Path(_) | Operand::Size(_) => Vec::new(),
    };
    whole.arguments().iter().cloned().chain(others).collect()
}

fn item(item: &Item) -> Vec<Item> {
    let members: Vec<_> = item.clone().into_iter().collect();
    let simpler =
        lists(&members, 1, |(name, one)| value(one).into_iter().map(|one| (name.clone(), one)).collect());
    (!item.is_empty()).then(Item::new).into_iter().chain(simpler.into_iter().map(Item::from_iter)).collect()
}

fn value(whole: &AttributeValue) -> Vec<AttributeValue> {
    let mut all = Variants::of(whole);
    // Two strings, since the defect may need values that differ.
    if !matches!(whole, S(text) if text == "a") {
        all.with(|copy| *copy = S("a".into())).with(|copy| *copy = S("b".into()));
    }
    let others: Vec<AttributeValue> = match whole {
        N(text) if text == "1" => Vec::new(),
        N(_) => vec![N("1".into()), N("2".into()), whole.canonical()],
        L(list) => lists(list, 0, value).into_iter().map(L).collect(),
        M(members) => item(members).into_iter().map(M).collect(),
        set if set.kind().is_set() => {
            let simpler = lists(&set.elements(), 1, |one| {
                value(one).into_iter().filter(|new| new.kind() == one.kind()).collect()
            });
            simpler.into_iter().map(|elements| AttributeValue::set_of(set.kind(), elements)).collect()
        }
        _ => Vec::new(),
    };
    all.each(others, |copy, simpler| *copy = simpler).done()
}
