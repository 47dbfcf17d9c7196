//! Checks single writes, batches and transactions against the reference model of DynamoDB, and applies them to it.
//!
//! A *member* is one write of a request, and a *prediction* is what a correct server does with it. A *defect* is the kind of a
//! wrong response, with the expected and the actual result. An item is *unknown* if the model cannot tell its content.

use std::sync::Arc;

use super::damage::InvalidWrite;
use super::tokens::{Precedent, check_repetition};
use super::{Database, Verdict, check_validity};
use crate::api::evaluation::Obstacle;
use crate::api::mismatch::{Aspect, Defect, Difference, Kind, Origin, SUCCESS};
use crate::api::request::{Call, Change, Request, Syntax, Write};
use crate::api::response::{
    CANCELED, CONDITION_FAILED, DUPLICATE_ITEM, Outcome, Reason, Response, Responses, Unprocessed, VALIDATION,
};
use crate::api::table::Content;
use crate::api::validation::Invalid;
use crate::api::value::Item;
use crate::api::write::{Prediction, Reply};

/// Whether one member of a request was applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Applied,
    Rejected,
    Indeterminate,
}

impl Database {
    pub(super) fn write(&mut self, op: u64, request: &Arc<Request>, outcome: &Outcome) -> Verdict {
        let precedent = self.tokens.precedent(request);
        self.tokens.record(request, outcome);

        for name in request.tables() {
            self.invalid_writes.remove(name);
        }

        match (precedent, outcome) {
            (_, Outcome::Failed) => Verdict::Unchecked,
            (Some(Precedent::Committed(committed)), Outcome::Response(response)) => {
                self.write_nothing(op, request, check_repetition(&committed, request, response))
            }
            (Some(Precedent::Rejected), Outcome::Response(response)) if response.error.is_some() => {
                self.write_nothing(op, request, None)
            }
            (Some(Precedent::Indeterminate), _) => self.evaluate(op, request, &Outcome::Indeterminate),
            _ => self.evaluate(op, request, outcome),
        }
    }

    /// Records a transaction that must have no effect, because its token was used before, and returns the verdict for `defect`.
    /// If the server wrongly accepted it, its items become unknown.
    fn write_nothing(&mut self, op: u64, request: &Arc<Request>, defect: Option<Defect>) -> Verdict {
        let keys: Vec<Item> = request.writes().iter().map(Write::canonical_key).collect();
        let is_accepted = matches!(defect, Some((Kind::InvalidRequestAccepted(_), _)));
        let fate = if is_accepted { Fate::Applied } else { Fate::Rejected };
        let verdict =
            defect.map_or(Verdict::Agrees, |defect| Verdict::Mismatch(self.mismatch(request, defect)));

        self.apply(op, request, &keys, vec![(None, fate); keys.len()]);
        verdict
    }

    fn evaluate(&mut self, op: u64, request: &Arc<Request>, outcome: &Outcome) -> Verdict {
        let writes = request.writes();
        let keys: Vec<Item> = writes.iter().map(Write::canonical_key).collect();
        let predictions = self.predict(request, &keys);
        let (fates, defect) = match outcome {
            Outcome::Response(response) => self.check_write(request, &predictions, response),
            Outcome::Failed => return Verdict::Unchecked,
            Outcome::Indeterminate => (vec![Fate::Indeterminate; writes.len()], None),
        };
        let is_stale = request.tables().any(|name| self.table(name).is_some_and(|table| table.is_stale));
        let verdict = match defect {
            Some(defect) => Verdict::Mismatch(self.mismatch(request, defect)),
            None if is_stale || !matches!(outcome, Outcome::Response(_)) => Verdict::Unchecked,
            None => Verdict::Agrees,
        };
        let kind = if let Verdict::Mismatch(mismatch) = &verdict { Some(mismatch.kind) } else { None };
        let is_accepted = matches!(kind, Some(Kind::InvalidRequestAccepted(_)));
        // A lenient server may apply the members of an invalid batch in any order.
        let is_unknown =
            is_accepted || (fates.contains(&Fate::Indeterminate) && self.invalidity(request).is_some());
        let is_doomed =
            !is_statement_batch(request) && predictions.iter().any(|one| one.holds == Some(false));
        let result = |(prediction, fate): (Prediction<'_>, Fate)| match fate {
            _ if is_unknown => (None, fate),
            Fate::Indeterminate if is_doomed || prediction.holds == Some(false) => {
                (prediction.before.map(Option::<&Item>::cloned), fate)
            }
            _ => (prediction.after.ok(), fate),
        };
        let results = predictions.into_iter().zip(fates).map(result).collect();

        if let Some(Kind::InvalidRequestAccepted(reason)) = kind {
            for table in request.tables().filter_map(|name| self.tables.get(name)) {
                self.invalid_writes
                    .insert(table.schema.name.clone(), InvalidWrite::new(op, request, reason, table));
            }
        }

        self.apply(op, request, &keys, results);
        // It may have changed other items too, such as one whose key it set.
        if is_accepted || kind.is_some_and(Kind::is_violation) {
            self.lose_track(request);
        }
        verdict
    }

    /// Applies a request's writes to the model as a correct server would, which may be to reject them, and returns true. Returns
    /// false, and changes nothing, if the result is unspecified or depends on an unknown item.
    pub fn assume(&mut self, request: &Arc<Request>) -> bool {
        if let Some(Precedent::Committed(_)) = self.tokens.precedent(request) {
            return true;
        }

        let keys: Vec<Item> = request.writes().iter().map(Write::canonical_key).collect();
        let predictions = self.predict(request, &keys);
        let is_open = |one: &Prediction<'_>| {
            one.after == Err(Obstacle::Unspecified) || (one.holds.is_none() && one.invalid().is_none())
        };
        if predictions.iter().any(is_open) {
            return false;
        }
        let applies = |one: &Prediction<'_>| one.holds == Some(true) && one.after.is_ok();
        let all_apply = self.invalidity(request).is_none() && predictions.iter().all(applies);
        let is_atomic = !is_statement_batch(request);
        let result = |one: Prediction<'_>| {
            let fate =
                if all_apply || (!is_atomic && applies(&one)) { Fate::Applied } else { Fate::Rejected };
            (one.after.ok(), fate)
        };
        let results = predictions.into_iter().map(result).collect();
        self.apply(0, request, &keys, results);

        if all_apply {
            self.tokens.record(request, &Outcome::Response(Box::default()));
        }

        true
    }

    fn lose_track(&mut self, request: &Request) {
        for name in request.tables() {
            self.tables.get_mut(name).into_iter().for_each(|table| table.is_stale = true);
        }
    }

    fn predict<'a>(&'a self, request: &'a Request, keys: &[Item]) -> Vec<Prediction<'a>> {
        let predict = |(write, key): (&'a Write, &Item)| {
            let table = self.table(&write.table);
            let before = table.and_then(|table| table.content(key).certain());
            Prediction::new(write, request, table.map(|table| &*table.schema), before)
        };
        request.writes().iter().zip(keys).map(predict).collect()
    }

    /// Updates the tables. `results` has each member's new item and its fate. The item is `None` if unknown, and
    /// `Some(None)` if absent.
    fn apply(
        &mut self,
        op: u64,
        request: &Arc<Request>,
        keys: &[Item],
        results: Vec<(Option<Option<Item>>, Fate)>,
    ) {
        let members = || request.writes().iter().zip(keys);
        let before = members().map(|(write, key)| match self.table(&write.table)?.content(key) {
            Content::Certain(version) => version.clone(),
            _ => None,
        });
        let origin = Arc::new(Origin { op, request: Arc::clone(request), before: before.collect() });
        for ((write, key), (after, fate)) in members().zip(results) {
            let Some(table) = self.tables.get_mut(&write.table) else { continue };
            match (fate, &write.change) {
                (Fate::Rejected, _) | (Fate::Applied, Change::Check) => {
                    table.cell(key).rejected = Some(Arc::clone(&origin));
                }
                // The transaction may still commit later. Freeze the item, so that the condition then sees the state
                // that the prediction used.
                (Fate::Indeterminate, Change::Check) => table.cell(key).is_frozen = true,
                _ => table.write(key, after, &origin, fate == Fate::Applied),
            }
        }
    }

    fn check_write(
        &self,
        request: &Request,
        predictions: &[Prediction<'_>],
        response: &Response,
    ) -> (Vec<Fate>, Option<Defect>) {
        let fate = if response.error.is_none() { Fate::Applied } else { Fate::Rejected };
        let mut fates = vec![fate; predictions.len()];
        let defect = match &request.call {
            Call::Write(_) => predictions[0].check(Reply::of(response)),
            Call::TransactWrite(_) => self.check_transaction(request, predictions, response),
            _ if is_statement_batch(request) && fate == Fate::Applied => {
                check_statements(predictions, response, &mut fates)
            }
            _ => {
                for (write, fate) in request.writes().iter().zip(&mut fates) {
                    let unprocessed = response.unprocessed_items.get(&write.table).into_iter().flatten();
                    let mut keys = unprocessed.filter_map(|member| {
                        let (Unprocessed::PutRequest { item } | Unprocessed::DeleteRequest { key: item }) =
                            member;
                        Some(self.schema(&write.table)?.key.extract(item))
                    });
                    if keys.any(|key| key == write.canonical_key()) {
                        *fate = Fate::Rejected;
                    }
                }
                let may_be_invalid = predictions.iter().any(|one| one.after.is_err());
                check_validity(&self.validate(request), response.error(), may_be_invalid)
            }
        };
        (fates, defect)
    }

    fn check_transaction(
        &self,
        request: &Request,
        predictions: &[Prediction<'_>],
        response: &Response,
    ) -> Option<Defect> {
        let (validation, reasons) = (self.validate(request), &response.cancellation_reasons);
        let outcome = |kind, expected: &str| {
            Some((kind, Difference::new(Aspect::Outcome, [expected], response.error().unwrap_or(SUCCESS))))
        };
        let invalid = predictions.iter().find_map(Prediction::invalid);
        let must_fail = predictions.iter().any(|one| one.holds == Some(false));
        let may_fail = predictions.iter().any(|one| one.outcomes() != [SUCCESS]);
        match response.error() {
            // DynamoDB rejects some invalid transactions up front and cancels others, so a cancellation is accepted
            // too.
            Some(CANCELED) if !validation.invalid.is_empty() || reasons.iter().any(Reason::is_transient) => {
                None
            }
            error if !validation.invalid.is_empty() => check_validity(&validation, error, false),
            None if must_fail => outcome(Kind::WrongConditionResult, CANCELED),
            None => outcome(Kind::InvalidRequestAccepted(invalid?), CANCELED),
            Some(CANCELED) if reasons.iter().all(|reason| reason.error().is_none()) => {
                if may_fail {
                    Some((Kind::WrongResponseShape, Difference::new(Aspect::Reasons, [true], false)))
                } else {
                    outcome(Kind::ValidRequestRejected, SUCCESS)
                }
            }
            Some(CANCELED) if reasons.len() != predictions.len() => Some((
                Kind::WrongWriteResult,
                Difference::new(Aspect::Members, [predictions.len()], reasons.len()),
            )),
            // A member without a reason may not have been evaluated.
            Some(CANCELED) => {
                let defect =
                    predictions.iter().zip(reasons).enumerate().find_map(|(at, (prediction, reason))| {
                        let (kind, difference) = prediction.check(member_reply(prediction, reason)?)?;
                        Some((kind, difference.of_member(at)))
                    });
                defect.or_else(|| hidden_condition(predictions, reasons))
            }
            Some(CONDITION_FAILED | DUPLICATE_ITEM) if may_fail => {
                outcome(Kind::WrongErrorType(None), CANCELED)
            }
            Some(CONDITION_FAILED | DUPLICATE_ITEM) => outcome(Kind::WrongConditionResult, SUCCESS),
            Some(VALIDATION)
                if invalid.is_some() && predictions.iter().all(|one| one.after.is_ok() || is_masked(one)) =>
            {
                outcome(Kind::WrongErrorType(None), CANCELED)
            }
            error => check_validity(&validation, error, predictions.iter().any(|one| one.after.is_err())),
        }
    }
}

/// Whether the request is a PartiQL batch of writes, whose statements succeed or fail one by one.
fn is_statement_batch(request: &Request) -> bool {
    request.syntax == Syntax::Partiql && matches!(request.call, Call::BatchWrite(_))
}

/// Whether a member's update lacks an operand, but must not be evaluated, because its condition is false.
fn is_masked(prediction: &Prediction<'_>) -> bool {
    prediction.holds == Some(false) && prediction.invalid() == Some(Invalid::MissingOperand)
}

/// The defect for the first member of a cancelled transaction whose condition is false, but whose cancellation reason is that its
/// update lacks an operand. It matters because applications branch on `ConditionalCheckFailed`.
fn hidden_condition(predictions: &[Prediction<'_>], reasons: &[Reason]) -> Option<Defect> {
    let is_hidden = |(prediction, reason): (&Prediction<'_>, &Reason)| {
        is_masked(prediction) && reason.error() == Some(VALIDATION)
    };
    let member = predictions.iter().zip(reasons).position(is_hidden)?;
    Some((
        Kind::WrongErrorType(None),
        Difference::new(Aspect::Outcome, [CONDITION_FAILED], VALIDATION).of_member(member),
    ))
}

fn member_reply<'a>(prediction: &Prediction<'_>, reason: &'a Reason) -> Option<Reply<'a>> {
    let error = reason.error()?;
    // An INSERT of an existing item has different error codes in batches and in transactions.
    let is_duplicate = prediction.outcomes().contains(&DUPLICATE_ITEM);
    Some(Reply { error: Some(if is_duplicate { DUPLICATE_ITEM } else { error }), item: reason.item.as_ref() })
}

fn check_statements(
    predictions: &[Prediction<'_>],
    response: &Response,
    fates: &mut [Fate],
) -> Option<Defect> {
    let members =
        if let Some(Responses::ByMember(members)) = &response.responses { &members[..] } else { &[] };
    if members.len() != predictions.len() {
        return Some((
            Kind::WrongWriteResult,
            Difference::new(Aspect::Members, [predictions.len()], members.len()),
        ));
    }
    let mut defects = Vec::new();
    for (at, (prediction, member)) in predictions.iter().zip(members).enumerate() {
        let reply = match &member.error {
            None => Some(Reply { error: None, item: None }),
            Some(reason) => member_reply(prediction, reason),
        };
        fates[at] = match reply {
            Some(Reply { error: None, .. }) => Fate::Applied,
            Some(_) => Fate::Rejected,
            None => Fate::Indeterminate,
        };
        let defect = reply.and_then(|reply| prediction.check(reply));
        defects.extend(defect.map(|(kind, difference)| (kind, difference.of_member(at))));
    }
    defects.into_iter().min_by_key(|(kind, _)| *kind)
}
