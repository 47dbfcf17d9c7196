//! No check ignores input silently.
//!
//! To a check, each operation is *examined* (its response could fail the check), *context* (it explains responses),
//! *ignored* by a named rule, or *not understood*. [`understand`] finds the last kind. [`account`] adds the counts to a
//! check's result, prevents a valid verdict if an operation is not understood, flags a check that examined nothing, and
//! notes its blind spots.

mod roles;
mod shapes;
mod summary;

use std::collections::BTreeMap;

use roles::Role;

use crate::finding::{Note, NoteKind};
use crate::history::History;
use crate::linearizability::modelled::VocabularyError;
use crate::linearizability::{HistoryError, InputError};
use crate::model::built_in;
use crate::model::descriptor::Descriptor;
use crate::verdict::{CheckResult, Report, Usage, Validity};

/// Checks that every operation has a function and values that this model defines, under any consistency model.
/// The operations of a custom model are left to its check, whose result is unknown if it rejects one.
///
/// # Errors
///
/// The first operation that does not. If its result is at fault, the error names the completion.
pub fn understand(model: &str, history: &History<'_>) -> Result<(), VocabularyError> {
    let Some(model) = built_in(model) else { return Ok(()) };
    let operations = history.operations();
    if history.understood.get() != Some(&model.name) {
        operations.iter().try_for_each(|operation| shapes::check(model, operation, &operations[0]))?;
        history.understood.get_or_init(|| model.name);
    }
    Ok(())
}

/// The index of the event that is not understood, if the error is of that kind.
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

/// Adds the operation counts and the blind spots to the result of the named check.
pub fn account(check: &str, model: &str, history: &History<'_>, result: &mut CheckResult) {
    let mut report = Report::from(result.clone());
    account_for(check, model, history, &mut report);
    *result = report.view();
}

pub(crate) fn account_for(check: &str, model: &str, history: &History<'_>, result: &mut Report) {
    let descriptor = built_in(model);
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
    let nothing = (examined == 0).then_some("no response in this history could fail it");
    match summary::why_unchecked(check, descriptor, history, result).or(nothing) {
        Some(why) => result.unchecked = Some(why.to_owned()),
        None => {
            let spots = summary::blind_spots(check, descriptor, result).into_iter();
            result.notes.extend(spots.map(|spot| Note::new(NoteKind::BlindSpot, spot)));
        }
    }
}

/// Counts the operations that a check uses, and those that it ignores by rule. `own` is the check's own count.
fn count(
    check: &str,
    model: Option<&Descriptor>,
    history: &History<'_>,
    own: Option<Usage>,
) -> (Usage, BTreeMap<&'static str, u64>) {
    if let Some(usage) = own {
        let rest = (history.operations().len() as u64).saturating_sub(usage.examined + usage.context);
        return (usage, (rest > 0).then_some(("by_model", rest)).into_iter().collect());
    }
    let role = roles::of(check);
    let mut usage = Usage::default();
    let mut ignored = BTreeMap::new();
    for operation in history.operations() {
        match role(operation, roles::access(model, operation.f())) {
            Role::Examined => usage.examined += 1,
            Role::Context => usage.context += 1,
            Role::Ignored(rule) => *ignored.entry(rule).or_default() += 1,
        }
    }
    (usage, ignored)
}
