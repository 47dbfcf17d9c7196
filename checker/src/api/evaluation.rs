//! The meaning of conditions, updates and projections in the reference model of DynamoDB.
//!
//! Items must be *canonical* (numbers normalised, sets sorted), and requests must have passed validation. A result is
//! *unspecified* if no *source*, that is, neither AWS's documentation nor a public test suite, says what it is.

use std::borrow::Cow;
use std::cmp::Ordering;

use smol_str::ToSmolStr;

use super::expression::{Action, Comparator, Condition, Operand, Path, Segment, resolve};
use super::number::Number;
use super::request::Syntax;
use super::validation::Invalid;
use super::value::AttributeValue::{B, L, M, N, S};
use super::value::{AttributeValue, Item, Text, Type, sorted};
use crate::collections::collect_tree::CollectTree;

/// Why an expression has no value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Obstacle {
    Invalid(Invalid),
    /// No source says what DynamoDB does.
    Unspecified,
}

impl From<Invalid> for Obstacle {
    fn from(reason: Invalid) -> Self {
        Self::Invalid(reason)
    }
}

/// Evaluates an operand against `item`. `Ok(None)` if it is a path that the item lacks, or the `size` of a number or Boolean.
fn value<'a>(operand: &Operand, item: &'a Item) -> Result<Option<Cow<'a, AttributeValue>>, Obstacle> {
    let both =
        |pair: &[Operand; 2]| Ok::<_, Obstacle>((required(&pair[0], item)?, required(&pair[1], item)?));
    let computed = match operand {
        Operand::Path(path) => return Ok(path.resolve(item).map(Cow::Borrowed)),
        Operand::Value(literal) => literal.canonical(),
        Operand::Size(path) => match path.resolve(item) {
            Some(N(_) | AttributeValue::Bool(_)) => return Ok(None),
            value => N(value.and_then(size).ok_or(Obstacle::Unspecified)?.to_smolstr()),
        },
        Operand::IfNotExists(path, fallback) => match (path.resolve(item), required(fallback, item)) {
            (Some(_), Err(_)) => return Err(Obstacle::Unspecified),
            (Some(value), _) => value.clone(),
            (None, fallback) => fallback?,
        },
        Operand::ListAppend(pair) => match both(pair)? {
            (L(first), L(second)) => L([first, second].concat()),
            _ => return Err(Invalid::OperandType.into()),
        },
        Operand::Plus(pair) | Operand::Minus(pair) => {
            let (left, right) = both(pair)?;
            sum(&left, &right, matches!(operand, Operand::Minus(_)))?
        }
    };
    Ok(Some(Cow::Owned(computed)))
}

fn required(operand: &Operand, item: &Item) -> Result<AttributeValue, Obstacle> {
    Ok(value(operand, item)?.ok_or(Invalid::MissingOperand)?.into_owned())
}

fn size(value: &AttributeValue) -> Option<usize> {
    match value {
        // DynamoDB counts UTF-16 units. The model asserts a size only if each character is one unit.
        S(text) => text.chars().all(|one| one.len_utf16() == 1).then(|| text.chars().count()),
        B(binary) => Some(binary.0.len()),
        L(list) => Some(list.len()),
        M(members) => Some(members.len()),
        other => other.kind().is_set().then(|| other.elements().len()),
    }
}

fn sum(left: &AttributeValue, right: &AttributeValue, subtracts: bool) -> Result<AttributeValue, Invalid> {
    let (N(left), N(right)) = (left, right) else { return Err(Invalid::OperandType) };
    let (left, right) = Number::parse(left).zip(Number::parse(right)).ok_or(Invalid::Number)?;
    Ok(N(left.plus(if subtracts { right.negated() } else { right }).ok_or(Invalid::Overflow)?.to_smolstr()))
}

/// Whether `condition`, written in `syntax`, holds for `item`. None if the result of any part of it is unspecified.
pub(super) fn holds(condition: &Condition, item: &Item, syntax: Syntax) -> Option<bool> {
    let parts = || condition.parts().iter().map(|part| holds(part, item, syntax)).collect::<Option<Vec<_>>>();
    match condition {
        Condition::And(_) => return Some(!parts()?.contains(&false)),
        Condition::Or(_) => return Some(parts()?.contains(&true)),
        Condition::Not(inner) => {
            let is_open = match syntax {
                Syntax::Expression => false,
                Syntax::Legacy => !inner.subject()?.resolve(item).is_some_and(is_container),
                Syntax::Partiql => !is_comparable(inner, item),
            };
            return if is_open { None } else { holds(inner, item, syntax).map(|holds| !holds) };
        }
        Condition::Exists(path) => return Some(path.resolve(item).is_some()),
        Condition::NotExists(path) => return Some(path.resolve(item).is_none()),
        Condition::Type(path, name) => {
            return Some(path.resolve(item).is_some_and(|value| value.kind().name() == name));
        }
        _ => {}
    }
    let operands = condition.operands();
    let values = operands.iter().map(|operand| value(operand, item).ok()).collect::<Option<Vec<_>>>()?;
    let at = |index: usize| values[index].as_deref();
    let equals = |index: usize| index < values.len() && at(0).is_some() && at(0) == at(index);
    let order = |index: usize| at(0)?.compare(at(index)?);
    Some(match condition {
        Condition::Compare(_, Comparator::Eq, _) => equals(1),
        Condition::Compare(left, Comparator::Ne, right) => {
            let has_size = [left, right].iter().any(|side| matches!(side, Operand::Size(_)));
            if (has_size || syntax == Syntax::Partiql) && values.contains(&None) {
                return None;
            }
            !equals(1)
        }
        _ if equals(1) && order(1).is_none() && !matches!(condition, Condition::In(..)) => return None,
        Condition::Compare(_, Comparator::Lt, _) => order(1).is_some_and(Ordering::is_lt),
        Condition::Compare(_, Comparator::Le, _) => order(1).is_some_and(Ordering::is_le),
        Condition::Compare(_, Comparator::Gt, _) => order(1).is_some_and(Ordering::is_gt),
        Condition::Compare(_, Comparator::Ge, _) => order(1).is_some_and(Ordering::is_ge),
        Condition::Between(..) => {
            order(1).is_some_and(Ordering::is_ge) && order(2).is_some_and(Ordering::is_le)
        }
        Condition::In(..) => (1..values.len()).any(equals),
        Condition::BeginsWith(path, _) | Condition::Contains(path, _) => {
            let Some((whole, part)) = path.resolve(item).zip(at(0)) else { return Some(false) };
            includes(whole, part, matches!(condition, Condition::BeginsWith(..)))?
        }
        _ => return None,
    })
}

/// Whether a condition of the legacy `Expected` parameter holds for `item`. None if that is unspecified. Unlike in other
/// conditions, a negation (`NOT_CONTAINS`) is false for a missing attribute.
pub(super) fn holds_as_expected(condition: &Condition, item: &Item) -> Option<bool> {
    let parts: Vec<bool> =
        condition.parts().iter().map(|part| holds_as_expected(part, item)).collect::<Option<_>>()?;

    match condition {
        Condition::And(_) => Some(!parts.contains(&false)),
        Condition::Or(_) => Some(parts.contains(&true)),
        Condition::Not(inner) if inner.subject()?.resolve(item).is_none() => Some(false),
        _ => holds(condition, item, Syntax::Legacy),
    }
}

/// Whether `contains` can search `value`: it is a string, a binary, a list or a set.
fn is_container(value: &AttributeValue) -> bool {
    matches!(value, S(_) | B(_) | L(_)) || value.kind().is_set()
}

/// Evaluates `begins_with` if `is_prefix`, or else `contains`. None if the result is unspecified.
fn includes(whole: &AttributeValue, part: &AttributeValue, is_prefix: bool) -> Option<bool> {
    match (whole.bytes().zip(part.bytes()).filter(|_| whole.kind() == part.kind()), whole) {
        (Some((_, [])), _) => None,
        (Some((whole, part)), _) if is_prefix => Some(whole.starts_with(part)),
        (Some((whole, part)), _) => Some(whole.windows(part.len()).any(|window| window == part)),
        _ if is_prefix => Some(false),
        (None, L(list))
            if matches!(part.kind(), Type::M | Type::Bool | Type::Null) && list.contains(part) =>
        {
            None
        }
        (None, L(list)) => Some(list.contains(part)),
        (None, _) => Some(whole.elements().contains(part)),
    }
}

/// Whether all operands exist and have types that fit. If not, PartiQL may evaluate both the condition and its `NOT` as
/// false.
fn is_comparable(condition: &Condition, item: &Item) -> bool {
    let kind = |operand: &Operand| value(operand, item).ok().flatten().map(|value| value.kind());
    let kinds: Vec<_> = condition.operands().into_iter().map(kind).collect();
    match condition {
        Condition::Exists(_) | Condition::NotExists(_) => true,
        Condition::Type(path, _) => path.resolve(item).is_some(),
        Condition::BeginsWith(path, _) | Condition::Contains(path, _) => {
            path.resolve(item).is_some_and(|whole| {
                let element = whole.elements().first().map(AttributeValue::kind);
                let is_like = whole.bytes().is_some() && kinds[0] == Some(whole.kind());
                is_like
                    || (matches!(condition, Condition::Contains(..))
                        && element.is_some()
                        && element == kinds[0])
            })
        }
        Condition::Not(_) | Condition::And(_) | Condition::Or(_) => {
            condition.parts().iter().all(|part| is_comparable(part, item))
        }
        _ => kinds.iter().all(|kind| *kind == kinds[0] && kind.is_some_and(Type::is_ordered)),
    }
}

/// Applies `actions` to a copy of `old` and returns it. Every operand and list index refers to `old`. Fails if the update is
/// invalid for this item, or if its result is unspecified.
pub(super) fn update(actions: &[Action], old: &Item, syntax: Syntax) -> Result<Item, Obstacle> {
    if syntax == Syntax::Partiql && interact(actions, old) {
        return Err(Obstacle::Unspecified);
    }
    let results: Vec<_> =
        actions.iter().map(|action| Ok((action.path(), result(action, old, syntax)?))).collect();
    if results.iter().any(|result| matches!(result, Err(Obstacle::Unspecified))) {
        return Err(Obstacle::Unspecified);
    }
    let results = sorted(results.into_iter().collect::<Result<_, Obstacle>>()?);
    // A path beyond a list's end may mean an element that the same update appends.
    let beyond =
        |path: &Path| matches!(path.0.last(), Some(Segment::Index(_))) && path.resolve(old).is_none();
    let has_beyond = |is_set| results.iter().any(|(path, value)| value.is_some() == is_set && beyond(path));
    if has_beyond(true) && has_beyond(false) {
        return Err(Obstacle::Unspecified);
    }
    let mut new = old.clone();
    let (sets, removals): (Vec<_>, Vec<_>) = results.into_iter().partition(|(_, value)| value.is_some());
    // The last element is removed first, so that the others keep their indexes.
    for (path, value) in sets.into_iter().chain(removals.into_iter().rev()) {
        assign(&mut new, &path.0, value);
    }
    Ok(new)
}

/// Whether one of the actions may affect another, so that running them in sequence could give a different result than
/// evaluating all against `old`. No source says which of the two PartiQL does.
fn interact(actions: &[Action], old: &Item) -> bool {
    actions
        .iter()
        .any(|one| actions.iter().any(|other| !std::ptr::eq(one, other) && depends(one, other, old)))
}

/// Whether `other` may change what `one` reads, or the attribute or list element that `one` writes.
fn depends(one: &Action, other: &Action, old: &Item) -> bool {
    let name = other.path().attribute();
    let keeps_indexes = matches!(other, Action::Set(path, _) if path.resolve(old).is_some());

    one.path().overlaps(other.path())
        || (one.path().has_index() && one.path().attribute() == name && !keeps_indexes)
        || matches!(one, Action::Set(_, operand) if reads(operand, name))
}

fn reads(operand: &Operand, name: &str) -> bool {
    operand.path().is_some_and(|path| path.attribute() == name)
        || operand.arguments().iter().any(|one| reads(one, name))
}

/// The value that an action leaves at its path. `Ok(None)` means that the path ends up absent.
fn result(action: &Action, old: &Item, syntax: Syntax) -> Result<Option<AttributeValue>, Obstacle> {
    let path = action.path();
    if let [parent @ .., last] = &path.0[..]
        && !parent.is_empty()
        && !matches!(
            (resolve(parent, old), last),
            (Some(M(_)), Segment::Name(_)) | (Some(L(_)), Segment::Index(_))
        )
    {
        let is_specified = matches!(action, Action::Set(..)) || syntax != Syntax::Partiql;
        return Err(if is_specified { Invalid::DocumentPath.into() } else { Obstacle::Unspecified });
    }
    let (current, given) = match action {
        Action::Set(_, operand) => return required(operand, old).map(Some),
        Action::Remove(_) => return Ok(None),
        Action::Add(_, given) | Action::Delete(_, given) => (path.resolve(old), given.canonical()),
    };
    let (adds, kind) = (matches!(action, Action::Add(..)), given.kind());
    let is_element = matches!(path.0.last(), Some(Segment::Index(_)));
    let current = match current {
        None if is_element && !adds => return Err(Obstacle::Unspecified),
        None => return Ok(adds.then_some(given)),
        Some(current) if current.kind() != kind => return Err(Invalid::OperandType.into()),
        Some(current) => current,
    };
    Ok(Some(match (current, &given) {
        (N(_), _) => sum(current, &given, false)?,
        (L(first), L(second)) => L([&first[..], second].concat()),
        _ => {
            let given = given.elements();
            let mut elements = current.elements();
            elements.retain(|element| !given.contains(element));
            elements.extend(given.into_iter().filter(|_| adds));
            if elements.is_empty() {
                return if is_element { Err(Obstacle::Unspecified) } else { Ok(None) };
            }
            AttributeValue::set_of(kind, sorted(elements))
        }
    }))
}

fn assign(members: &mut Item, segments: &[Segment], value: Option<AttributeValue>) {
    let [Segment::Name(name), rest @ ..] = segments else { return };
    match (rest, value) {
        ([], Some(value)) => _ = members.insert(name.clone(), value),
        ([], None) => _ = members.remove(name),
        (_, value) => members.get_mut(name).into_iter().zip([value]).for_each(|(inner, value)| {
            assign_inside(inner, rest, value);
        }),
    }
}

fn assign_inside(parent: &mut AttributeValue, segments: &[Segment], value: Option<AttributeValue>) {
    match (parent, segments) {
        (M(members), _) => assign(members, segments, value),
        (L(list), [Segment::Index(index), rest @ ..]) => match (list.get_mut(*index), value) {
            (Some(inner), value) if !rest.is_empty() => assign_inside(inner, rest, value),
            (Some(element), Some(value)) => *element = value,
            (Some(_), None) => _ = list.remove(*index),
            (None, value) => list.extend(value),
        },
        _ => {}
    }
}

/// The parts of an item at these paths, or all of it if there are none. Selected list elements keep their order, without gaps.
pub(super) fn project<'a>(item: &Item, paths: impl IntoIterator<Item = &'a Path>) -> Item {
    let paths: Vec<&[Segment]> = paths.into_iter().map(|path| &path.0[..]).collect();
    if paths.is_empty() { item.clone() } else { project_members(item, &paths) }
}

fn project_members(members: &Item, paths: &[&[Segment]]) -> Item {
    let part =
        |(name, value): (&Text, _)| Some((name.clone(), part(value, &Segment::Name(name.clone()), paths)?));
    members.iter().filter_map(part).collect_tree()
}

fn part(value: &AttributeValue, at: &Segment, paths: &[&[Segment]]) -> Option<AttributeValue> {
    let inner: Vec<_> = paths.iter().filter_map(|path| path.strip_prefix(std::slice::from_ref(at))).collect();
    match value {
        _ if inner.is_empty() => None,
        _ if inner.iter().any(|path| path.is_empty()) => Some(value.clone()),
        M(members) => Some(project_members(members, &inner)).filter(|members| !members.is_empty()).map(M),
        L(list) => {
            let parts =
                list.iter().enumerate().filter_map(|(at, value)| part(value, &Segment::Index(at), &inner));
            Some(parts.collect::<Vec<_>>()).filter(|list| !list.is_empty()).map(L)
        }
        _ => None,
    }
}
