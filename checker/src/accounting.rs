//! Accounts for every operation of a history, so that no check ignores input silently.
//!
//! To a check, each operation is *examined* (its response could fail the check), *context* (it explains responses),
//! *ignored* by a named rule, or *not understood*. [`understand`] finds the last kind. [`account`] adds the counts to a
//! check's result, prevents a valid verdict if an operation is not understood, flags a check that examined nothing, and
//! notes its *blind spots*: what it could not have detected in this history.
//!
//! An operation that is not understood is rejected with its line in a file (exit code 254), and makes the checks of a run
//! unknown. A check that could not have failed has `"valid": true` and the reason in `stats.not_checked`, and is skipped
//! in JUnit.
//!
//! `provenance` runs for registers, counters, sets, carts, strings, queues, banks and `mutex`. Transactions, streams,
//! logs, global tables, restores and generated requests trace their values in their own checks. `leased-mutex`,
//! `unique-ids` and custom models have none.
//!
//! A check never samples the history, so one that runs out of budget is `unknown`.

pub(crate) mod accesses;
pub mod checks;
pub mod final_coverage;
pub mod impossible_values;
mod roles;
mod summary;

use std::collections::BTreeMap;

use roles::Role;
use serde_json::Value;
use summary::Pass;

use crate::collections::collect_tree::CollectTree;
use crate::finding::wording::clipped;
use crate::finding::{Note, NoteKind};
use crate::history::{History, Operation, Outcome, REPLICA_READ, TRANSACTION};
use crate::linearizability::modelled::VocabularyError;
use crate::linearizability::{HistoryError, InputError};
use crate::model::descriptor::{Descriptor, Function};
use crate::model::{built_in, descriptor_of};
use crate::verdict::{Report, Usage, Validity};

/// Checks that every operation has a function and values that this model defines, under any consistency model.
/// The operations of a custom model are left to its check, whose result is unknown if it rejects one.
///
/// # Errors
///
/// The first operation that the model does not define. If its result is at fault, the error names the completion.
pub fn understand(model: &str, history: &History<'_>) -> Result<(), VocabularyError> {
    let Some(model) = built_in(model) else { return Ok(()) };
    let operations = history.operations();
    if history.understood.get() != Some(&model.name) {
        operations.iter().try_for_each(|operation| check_shape(model, operation))?;
        history.understood.get_or_init(|| model.name);
    }
    Ok(())
}

/// The history index of the event with an unknown function or a malformed value that this error reports. `None` for other errors.
#[must_use]
pub fn event_of(error: &HistoryError) -> Option<u64> {
    match *error {
        HistoryError::Input(
            InputError::UnknownFunction { index, .. } | InputError::NotAPair { index, .. },
        )
        | HistoryError::Vocabulary(
            VocabularyError::UnknownFunction { index, .. } | VocabularyError::Shape { index, .. },
        ) => Some(index),
        _ => None,
    }
}

/// Adds the operation counts to the result of the named check. A valid result becomes unknown if an operation is not understood.
/// Otherwise it gains its blind spots, or the reason why the check could not have failed.
pub fn account(name: &str, model: &str, history: &History<'_>, result: &mut Report) {
    let check = checks::find(name);
    let descriptor = descriptor_of(model);
    let (Usage { examined, context }, ignored) = count(check, descriptor, history, result.usage);
    let ignored = ignored.into_iter().map(|(rule, count)| (format!("ignored_{rule}"), count));
    let used = [("used_examined".to_owned(), examined), ("used_as_context".to_owned(), context)];
    result.stats.extend(used.into_iter().chain(ignored).map(|(name, count)| (name, count.into())));
    if result.unknown.is_empty()
        && let Err(error) = understand(model, history)
    {
        result.valid = result.valid.max(Validity::Unknown);
        result.unknown.push(error.to_string());
    }
    if result.valid != Validity::Valid {
        return;
    }

    let pass = Pass { model: descriptor, history, report: result };
    let nothing = (examined == 0).then_some("no response in this history could fail it");
    match (check.why_unchecked)(&pass).or(nothing) {
        Some(why) => result.unchecked = Some(why.to_owned()),
        None => result.notes.extend(blind_spots(name, model, history, result)),
    }
}

/// Notes on what the named check, whose `report` is valid, could not have detected in this history.
pub(crate) fn blind_spots(check: &str, model: &str, history: &History<'_>, report: &Report) -> Vec<Note> {
    let spots = (checks::find(check).blind_spots)(&Pass { model: descriptor_of(model), history, report });
    spots.into_iter().map(|spot| Note::new(NoteKind::BlindSpot, spot)).collect()
}

/// Counts the operations that a check uses, and, by the name of the rule, those that it ignores. If the check has
/// counted its `own` usage, that is taken instead, and the remaining operations count as ignored `by_model`.
fn count(
    check: &checks::Descriptor,
    model: &Descriptor,
    history: &History<'_>,
    own: Option<Usage>,
) -> (Usage, BTreeMap<&'static str, u64>) {
    if let Some(usage) = own {
        let rest = (history.operations().len() as u64).saturating_sub(usage.examined + usage.context);
        return (usage, (rest > 0).then_some(("by_model", rest)).into_iter().collect_tree());
    }

    let mut usage = Usage::default();
    let mut ignored = BTreeMap::new();
    for operation in history.operations() {
        match (check.role)(operation, roles::access(model, operation.f())) {
            Role::Examined => usage.examined += 1,
            Role::Context => usage.context += 1,
            Role::Ignored(rule) => *ignored.entry(rule).or_default() += 1,
        }
    }
    (usage, ignored)
}

/// Checks an operation against its model's functions and values. The steps of transactions are left to their checks, which
/// parse all of them under every consistency model. A failed operation is not checked, unless its condition failed.
fn check_shape(model: &Descriptor, operation: &Operation<'_>) -> Result<(), VocabularyError> {
    let (name, f, outcome) = (model.name, operation.f(), operation.outcome());
    let has_only_transactions = matches!(model.functions, [Function { name: TRANSACTION, .. }]);
    if has_only_transactions || (outcome == Outcome::Fail && !operation.condition_failed()) {
        return Ok(());
    }
    let Some(Function { argument, result, .. }) = model.function(f) else {
        return Err(VocabularyError::UnknownFunction {
            index: operation.index,
            f: f.to_owned(),
            model: name,
        });
    };
    let wrong = |index, expected, found: &Value| {
        let found = clipped(&found.to_string());
        Err(VocabularyError::Shape { index, f: f.to_owned(), model: name, expected, found })
    };
    // The checks of an API model parse the requests themselves, and report any that they do not understand.
    if model.kind.is_api() {
        return Ok(());
    }
    if !(argument.fits)(operation, operation.argument()) {
        return wrong(operation.index, argument.expected, operation.argument());
    }
    let Some(completion) = operation.completion.filter(|_| outcome == Outcome::Ok) else { return Ok(()) };
    if f == REPLICA_READ && operation.node().is_none() {
        return wrong(operation.index, "the `node` that was read", &Value::Null);
    }
    // A file without usable indexes has its operations numbered by position.
    let index = operation.index + completion.index.saturating_sub(operation.invocation.index);
    if (result.fits)(operation, &completion.value) {
        Ok(())
    } else {
        wrong(index, result.expected, &completion.value)
    }
}
