//! Recognises requests that may crash a server. Only the sweep sends those, alone and last.

use growler_checker::api::{Action, Call, Change, Condition, Operand, Path, Request};

pub(super) fn may_crash(request: &Request) -> bool {
    let filter = if let Call::Search(search) = &request.call { search.filter.as_ref() } else { None };
    let mut conditions = request.writes().iter().filter_map(|write| write.condition.as_ref()).chain(filter);
    let mut actions = request.writes().iter().flat_map(|write| match &write.change {
        Change::Update(actions) => &actions[..],
        _ => &[],
    });

    conditions.any(may_lack_operand)
        || actions.any(|action| matches!(action, Action::Set(path, operand) if contains(operand, path)))
}

fn may_lack_operand(condition: &Condition) -> bool {
    match condition {
        Condition::BeginsWith(_, operand) => operand.path().is_some(),
        Condition::In(_, list) => list.iter().any(|operand| operand.path().is_some()),
        _ => condition.parts().iter().any(may_lack_operand),
    }
}

/// Whether an operand reads a value that has the target inside it.
fn contains(operand: &Operand, target: &Path) -> bool {
    operand.path().is_some_and(|source| source != target && target.0.starts_with(&source.0))
        || operand.arguments().iter().any(|argument| contains(argument, target))
}
