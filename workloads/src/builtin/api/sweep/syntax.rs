//! What each syntax can express.

use std::collections::BTreeSet;

use growler_checker::api::{Action, Call, Change, Condition, Operand, Path, Request, Search, Syntax, Write};

pub(super) const ALL: &[Syntax] = &[Syntax::Expression, Syntax::Legacy, Syntax::Partiql];
pub(super) const EXPRESSION: &[Syntax] = &[Syntax::Expression];
/// Few of PartiQL's rules for invalid requests are recorded.
pub(super) const NATIVE: &[Syntax] = &[Syntax::Expression, Syntax::Legacy];

pub(super) fn name(syntax: Syntax) -> &'static str {
    match syntax {
        Syntax::Expression => "expression",
        Syntax::Legacy => "legacy",
        Syntax::Partiql => "partiql",
    }
}

pub(super) fn written_in(syntax: Syntax, mut call: Call) -> Request {
    if let Call::Search(search) = &mut call
        && syntax != Syntax::Partiql
    {
        search.order_by = None;
    }
    Request { syntax, ..call.into() }
}

pub(super) fn is_expressible(request: &Request) -> bool {
    let has_flat_gets = request.gets().iter().all(|get| is_flat(&get.projection));
    match (request.syntax, &request.call) {
        (Syntax::Expression, Call::BatchWrite(writes)) => writes.iter().all(fits_a_batch),
        (Syntax::Expression, _) => true,
        (Syntax::Legacy, Call::Write(write)) => is_legacy_write(write),
        (Syntax::Legacy, Call::Search(search)) => {
            is_flat(&search.projection) && search.filter.iter().all(is_legacy_condition)
        }
        (Syntax::Legacy, Call::Get(_) | Call::BatchGet(_)) => has_flat_gets,
        (Syntax::Legacy, _) => false,
        (Syntax::Partiql, Call::Search(search)) => is_select(search),
        // EXISTS goes only with writes.
        (Syntax::Partiql, Call::TransactWrite(writes))
            if writes.iter().all(|write| write.change == Change::Check) =>
        {
            false
        }
        (Syntax::Partiql, _) => has_flat_gets && request.writes().iter().all(is_statement),
    }
}

/// Legacy projections have no paths, and PartiQL flattens nested ones.
fn is_flat(projection: &[Path]) -> bool {
    !projection.iter().any(Path::is_nested)
}

fn fits_a_batch(write: &Write) -> bool {
    write.condition.is_none() && matches!(write.change, Change::Put(_) | Change::Delete)
}

fn is_legacy_write(write: &Write) -> bool {
    let has_legacy_change = match &write.change {
        Change::Update(actions) => {
            actions.iter().all(is_legacy_action) && are_distinct(actions.iter().map(Action::path))
        }
        Change::Put(_) | Change::Delete => true,
        Change::Check => false,
    };
    // Without these, the request is the same in both syntaxes.
    let has_parameters =
        write.condition.is_some() || matches!(&write.change, Change::Update(actions) if !actions.is_empty());
    has_legacy_change
        && has_parameters
        && write.flaw.is_none()
        && !write.returns_on_failure
        && write.condition.iter().all(is_legacy_condition)
}

fn is_legacy_action(action: &Action) -> bool {
    !action.path().is_nested() && !matches!(action, Action::Set(_, operand) if !is_literal(operand))
}

fn is_legacy_condition(condition: &Condition) -> bool {
    match condition {
        Condition::And(parts) | Condition::Or(parts) => {
            parts.iter().all(is_legacy_comparison)
                && are_distinct(parts.iter().filter_map(Condition::subject))
        }
        single => is_legacy_comparison(single),
    }
}

/// It compares a top-level attribute with literals.
fn is_legacy_comparison(condition: &Condition) -> bool {
    let operands = condition.operands();
    let compared = match condition {
        Condition::Not(inner) => {
            return matches!(**inner, Condition::Contains(..)) && is_legacy_comparison(inner);
        }
        Condition::Compare(Operand::Path(_), ..)
        | Condition::Between(Operand::Path(_), ..)
        | Condition::In(Operand::Path(_), _) => &operands[1..],
        Condition::Exists(_)
        | Condition::NotExists(_)
        | Condition::BeginsWith(..)
        | Condition::Contains(..) => &operands[..],
        _ => return false,
    };
    !condition.reads(&Path::is_nested) && compared.iter().copied().all(is_literal)
}

fn is_literal(operand: &Operand) -> bool {
    matches!(operand, Operand::Value(_))
}

fn are_distinct<'p>(mut paths: impl Iterator<Item = &'p Path>) -> bool {
    let mut seen = BTreeSet::new();
    paths.all(|path| seen.insert(path))
}

fn is_select(search: &Search) -> bool {
    let has_native_option = search.select.is_some() || search.start.is_some() || search.segments.is_some();
    !has_native_option && is_flat(&search.projection) && (!search.descending || search.order_by.is_some())
}

fn is_statement(write: &Write) -> bool {
    let has_form = match &write.change {
        Change::Put(_) => write.condition.is_none() && write.returns.is_none(),
        Change::Update(actions) => !actions.is_empty() && actions.iter().all(is_statement_action),
        Change::Delete | Change::Check => true,
    };
    has_form && write.flaw.is_none() && !write.returns_on_failure
}

fn is_statement_action(action: &Action) -> bool {
    match action {
        Action::Set(_, operand) => !has_fallback(operand),
        Action::Remove(_) => true,
        Action::Add(_, value) | Action::Delete(_, value) => value.kind().is_set(),
    }
}

fn has_fallback(operand: &Operand) -> bool {
    matches!(operand, Operand::IfNotExists(..)) || operand.arguments().iter().any(has_fallback)
}
