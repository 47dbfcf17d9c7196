//! What one write does to one item in the reference model of DynamoDB, and which responses that allows.
//!
//! An *image* is the item before or after the write. An *outcome* is success or the type of an error. A result is
//! *unspecified* if no *source*, that is, neither AWS's documentation nor a public test suite, says what it is.

use super::evaluation::{Obstacle, holds, holds_as_expected, project, update};
use super::expression::{Action, Path};
use super::limits;
use super::mismatch::{Aspect, Defect, Difference, Kind, SUCCESS};
use super::request::{Call, Change, Request, ReturnValues, Schema, Syntax, Write};
use super::response::{CONDITION_FAILED, DUPLICATE_ITEM, Response, VALIDATION, returned};
use super::validation::{Invalid, Validation, has_bad_index_key};
use super::value::{AttributeValue, Item, canonical};
use crate::collections::collect_tree::CollectTree;

/// Updates that copy values can double an item repeatedly. The model treats an item with more values than this as
/// unknown.
const VALUES_MAX: usize = 1000;

/// A server's response to one write: its error type, if any, and the item that it returned.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reply<'a> {
    pub(super) error: Option<&'a str>,
    /// The returned attributes, or the item that failed the condition.
    pub(super) item: Option<&'a Item>,
}

impl<'a> Reply<'a> {
    pub(super) fn of(response: &'a Response) -> Self {
        let item = match response.error {
            None => response.attributes.as_ref().or(response.items.first()),
            Some(_) => response.item.as_ref(),
        };
        Self { error: response.error(), item }
    }
}

/// The model's prediction for one write: whether it is valid, whether its condition holds, and the resulting item.
#[derive(Debug)]
pub(super) struct Prediction<'a> {
    write: &'a Write,
    syntax: Syntax,
    pub(super) validation: Validation,
    /// The item before the write: `None` if unknown, and `Some(None)` if absent.
    pub(super) before: Option<Option<&'a Item>>,
    /// Whether its condition holds, if that is specified.
    pub(super) holds: Option<bool>,
    /// The item after, if the condition holds.
    pub(super) after: Result<Option<Item>, Obstacle>,
}

impl<'a> Prediction<'a> {
    pub(super) fn new(
        write: &'a Write,
        request: &Request,
        schema: Option<&Schema>,
        before: Option<Option<&'a Item>>,
    ) -> Self {
        let (mut validation, syntax) = (Validation::of_parameters(request), request.syntax);
        validation.write(write, syntax, schema);
        let (holds, after) = match (schema, validation.invalid.first()) {
            (Some(schema), None) => (passes(write, syntax, before), effect(write, request, schema, before)),
            (_, reason) => (None, Err(reason.copied().unwrap_or(Invalid::Table).into())),
        };
        Self { write, syntax, validation, before, holds, after }
    }

    /// Why the write must be rejected even if its condition holds, if there is such a reason.
    pub(super) fn invalid(&self) -> Option<Invalid> {
        if let Err(Obstacle::Invalid(reason)) = self.after { Some(reason) } else { None }
    }

    /// The error type for a false condition: `DuplicateItemException` for a PartiQL INSERT, else
    /// `ConditionalCheckFailedException`.
    fn failure(&self) -> &'static str {
        let is_insert = self.syntax == Syntax::Partiql && matches!(self.write.change, Change::Put(_));
        if is_insert { DUPLICATE_ITEM } else { CONDITION_FAILED }
    }

    /// The outcomes that a correct server may give this write, the most likely first.
    pub(super) fn outcomes(&self) -> Vec<&'static str> {
        if !self.validation.invalid.is_empty() {
            return self.validation.invalid.iter().map(|reason| reason.error()).collect();
        }
        let may_succeed = self.holds != Some(false) && self.invalid().is_none();
        let may_be_invalid = self.after.is_err() || self.validation.is_doubtful;
        let all = [
            (may_succeed, SUCCESS),
            (self.holds != Some(true), self.failure()),
            (may_be_invalid, VALIDATION),
        ];
        all.into_iter().filter_map(|(is_right, outcome)| is_right.then_some(outcome)).collect()
    }

    pub(super) fn check(&self, reply: Reply<'_>) -> Option<Defect> {
        let (outcomes, outcome) = (self.outcomes(), reply.error.unwrap_or(SUCCESS));
        if outcomes.contains(&outcome) {
            return match outcome {
                SUCCESS => self.check_attributes(reply.item),
                CONDITION_FAILED => self.check_failed_item(reply.item),
                _ => None,
            };
        }
        let kind = match (outcome, self.invalid()) {
            (SUCCESS, _) if self.holds == Some(false) => Kind::WrongConditionResult,
            (SUCCESS, Some(reason)) => Kind::InvalidRequestAccepted(reason),
            (_, Some(reason)) => Kind::WrongErrorType(Some(reason)),
            (CONDITION_FAILED | DUPLICATE_ITEM, None) if self.holds == Some(true) => {
                Kind::WrongConditionResult
            }
            (CONDITION_FAILED | DUPLICATE_ITEM, None) => Kind::WrongErrorType(None),
            _ => Kind::ValidRequestRejected,
        };
        Some((kind, Difference::new(Aspect::Outcome, outcomes, outcome)))
    }

    fn check_attributes(&self, actual: Option<&Item>) -> Option<Defect> {
        let actions = if let Change::Update(actions) = &self.write.change { &actions[..] } else { &[] };
        let image = match self.write.returns {
            None | Some(ReturnValues::None) => None,
            Some(ReturnValues::AllOld | ReturnValues::UpdatedOld) => self.before?,
            Some(ReturnValues::AllNew | ReturnValues::UpdatedNew) => self.after.as_ref().ok()?.as_ref(),
        };
        let mut expected = match self.write.returns {
            Some(ReturnValues::UpdatedOld | ReturnValues::UpdatedNew) => self.updated(image, actions)?,
            _ => vec![image.cloned()],
        };
        expected.dedup();

        let data = returned(actual);

        if !expected.contains(&data) {
            return Some((Kind::WrongWriteResult, Difference::new(Aspect::Attributes, expected, data)));
        }

        actual?.is_empty().then(|| (Kind::WrongResponseShape, Difference::new(Aspect::EmptyMaps, [0], 1)))
    }

    /// The results that `UPDATED_OLD` or `UPDATED_NEW` may return for `actions`, given the old or new `image`. An inner `None`
    /// means no attributes. None if any result is allowed.
    fn updated(&self, image: Option<&Item>, actions: &[Action]) -> Option<Vec<Option<Item>>> {
        let mut paths: Vec<&Path> = actions.iter().map(Action::path).collect();
        let mut allowed = vec![part_of(image, &paths)];

        // No source says whether PartiQL counts a value that stays the same as modified.
        if self.syntax == Syntax::Partiql {
            let before = self.before??;
            let after = self.after.as_ref().ok()?.as_ref()?;

            paths.retain(|path| path.resolve(before) != path.resolve(after));
            allowed.push(part_of(image, &paths));
        }

        (!actions.is_empty()).then_some(allowed)
    }

    fn check_failed_item(&self, actual: Option<&Item>) -> Option<Defect> {
        let expected = self.before?.filter(|_| self.write.returns_on_failure).cloned();
        let actual = returned(actual);
        // A server that predates `ReturnValuesOnConditionCheckFailure` returns no item. That is not wrong data, so it
        // is only a warning.
        let kind = if actual.is_none() { Kind::ValidRequestRejected } else { Kind::WrongWriteResult };
        Some((kind, Difference::between(Aspect::Item, &expected, &actual)?))
    }
}

/// The projection of the item `image` onto `paths`. None if there is no item, no path, or nothing at the paths.
fn part_of(image: Option<&Item>, paths: &[&Path]) -> Option<Item> {
    Some(project(image?, paths.iter().copied())).filter(|part| !part.is_empty() && !paths.is_empty())
}

/// Returns `Ok(Some(item))` if DynamoDB can store the item. Fails if it has a bad index key, or is too deep or too large. The
/// error is `Unspecified` if the item is only possibly too large.
fn storable(item: Item, schema: &Schema) -> Result<Option<Item>, Obstacle> {
    if has_bad_index_key(schema, &item) {
        Err(Invalid::IndexKey.into())
    } else if item.values().any(limits::is_too_deep) {
        Err(Invalid::ItemDepth.into())
    } else if limits::is_too_large(limits::bytes_min(&item)) {
        Err(Invalid::ItemSize.into())
    } else if limits::may_be_too_large(&item, schema) {
        Err(Obstacle::Unspecified)
    } else {
        Ok(Some(item))
    }
}

fn passes(write: &Write, syntax: Syntax, before: Option<Option<&Item>>) -> Option<bool> {
    if syntax == Syntax::Partiql {
        match (&write.change, before?) {
            (Change::Put(_), before) => return Some(before.is_none()),
            (Change::Update(_) | Change::Check, None) => return Some(false),
            (Change::Delete, None) => return Some(true),
            _ => {}
        }
    }
    let Some(condition) = &write.condition else { return Some(true) };
    let absent = Item::new();
    let item = before?.unwrap_or(&absent);

    if syntax == Syntax::Legacy { holds_as_expected(condition, item) } else { holds(condition, item, syntax) }
}

fn effect(
    write: &Write,
    request: &Request,
    schema: &Schema,
    before: Option<Option<&Item>>,
) -> Result<Option<Item>, Obstacle> {
    let (syntax, is_member) = (request.syntax, !matches!(request.call, Call::Write(_)));
    let before = before.ok_or(Obstacle::Unspecified);
    match &write.change {
        Change::Put(attributes) => {
            storable(canonical(attributes).into_iter().chain(write.canonical_key()).collect_tree(), schema)
        }
        Change::Delete => Ok(None),
        Change::Check => Ok(before?.cloned()),
        Change::Update(actions) => {
            let only = |test: fn(&Action) -> bool| !actions.is_empty() && actions.iter().all(test);
            let only_removes = only(|action| matches!(action, Action::Remove(_)));
            let adds_nothing = only(|action| matches!(action, Action::Remove(_) | Action::Delete(..)));
            let removes_inside = |action: &Action| matches!(action, Action::Remove(path) if path.is_nested());
            let after = match before? {
                Some(item) => update(actions, item, syntax)?,
                None if adds_nothing && syntax == Syntax::Legacy => return Ok(None),
                None if only_removes && !is_member => return Ok(None),
                None if adds_nothing || actions.iter().any(removes_inside) => {
                    return Err(Obstacle::Unspecified);
                }
                // Unlike the condition, operands see the key.
                None => update(actions, &write.canonical_key(), syntax)?,
            };
            if after.values().map(AttributeValue::count).sum::<usize>() > VALUES_MAX {
                return Err(Obstacle::Unspecified);
            }
            storable(after, schema)
        }
    }
}

/// What a request does to an item.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Transition {
    /// The response contradicts the item's state.
    Impossible,
    Unchanged,
    Changed(Option<Item>),
    /// The item may now be anything.
    Unspecified,
    /// DynamoDB rejects the write on this item. A lenient server may do anything.
    Invalid,
}

/// The effect of a Get or Write on a single item; any other request gives `Unchanged`. `before` is `None` if the item's state is
/// unknown, and `Some(None)` if it is absent. `response` is `None` if there was no response. A GetItem without options of an
/// unknown item gives `Changed`, with the item that it read.
///
/// A write without a response is assumed to apply if it can. A rejection other than a failed condition says nothing
/// about the item.
#[must_use]
pub fn transition(
    schema: &Schema,
    before: Option<Option<&Item>>,
    request: &Request,
    response: Option<&Response>,
) -> Transition {
    let error = response.and_then(Response::error);
    match (&request.call, response) {
        _ if error.is_some_and(|error| !matches!(error, CONDITION_FAILED | DUPLICATE_ITEM)) => {
            Transition::Unchanged
        }
        (Call::Get(get), Some(response)) => {
            let actual = returned(response.item.as_ref().or(response.items.first()));
            match before.map(|item| returned(item.map(|item| project(item, &get.projection)).as_ref())) {
                None if request.is_plain_read() => Transition::Changed(actual),
                Some(expected) if expected != actual => Transition::Impossible,
                _ => Transition::Unchanged,
            }
        }
        (Call::Write(write), _) => {
            let prediction = Prediction::new(write, request, Some(schema), before);
            match response.and_then(|response| prediction.check(Reply::of(response))) {
                Some((Kind::ValidRequestRejected | Kind::WrongResponseShape, _)) | None => {}
                Some((Kind::WrongErrorType(_), _)) if prediction.holds != Some(true) => {}
                Some((Kind::InvalidRequestAccepted(_), _)) => return Transition::Invalid,
                Some(_) => return Transition::Impossible,
            }
            match prediction.after {
                _ if error.is_some() || prediction.holds == Some(false) => Transition::Unchanged,
                Ok(after) => Transition::Changed(after),
                Err(Obstacle::Invalid(_)) => Transition::Invalid,
                Err(Obstacle::Unspecified) => Transition::Unspecified,
            }
        }
        _ => Transition::Unchanged,
    }
}
