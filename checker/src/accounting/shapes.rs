//! Checks operations against the functions and values of their model (`docs/contract.md#functions-and-values`).
//!
//! Steps of transactions are left to their checks, which parse all of them under every consistency model.

use serde_json::Value;

use crate::finding::wording::clipped;
use crate::history::{Operation, Outcome, REPLICA_READ, TRANSACTION};
use crate::linearizability::modelled::VocabularyError;
use crate::model::descriptor::{Descriptor, Function};

/// Checks one operation. `first` is the history's first one.
pub(super) fn check(
    model: &Descriptor,
    operation: &Operation<'_>,
    first: &Operation<'_>,
) -> Result<(), VocabularyError> {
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
    if let Some(expected) = model.single_key.filter(|_| operation.key() != first.key()) {
        return wrong(operation.index, expected, &serde_json::to_value(operation.key()).unwrap_or_default());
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
