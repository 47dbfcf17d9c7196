//! Decides, for the reference model of DynamoDB, whether an invalid write that was accepted has destroyed stored data.
//!
//! A lenient server may do what the write asks for, or nothing. It must keep whatever the write did not ask to replace or
//! remove. For example, `ADD a 1` and `SET a.b = 1` must not replace the string in `a`, but `SET a = :empty_set` may.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::api::expression::{Action, Operand, Path, Segment};
use crate::api::request::{Change, Request, Schema};
use crate::api::table::Table;
use crate::api::validation::Invalid;
use crate::api::value::AttributeValue::{L, M, N};
use crate::api::value::{AttributeValue, Item};
use crate::collections::collect_tree::CollectTree;

/// The last write to a table, if it was invalid and accepted.
#[derive(Debug, Clone)]
pub(super) struct InvalidWrite {
    pub(super) op: u64,
    pub(super) request: Arc<Request>,
    pub(super) reason: Invalid,
    schema: Arc<Schema>,
    /// The items that the table certainly had, by key.
    pub(super) before: BTreeMap<Item, Item>,
}

impl InvalidWrite {
    pub(super) fn new(op: u64, request: &Arc<Request>, reason: Invalid, table: &Table) -> Self {
        let keyed = table.items().map(|item| (table.schema.key.extract(item), item.clone()));
        let before = keyed.filter(|(key, _)| !table.is_stale() && !table.is_frozen(key)).collect_tree();

        Self { op, request: Arc::clone(request), reason, schema: Arc::clone(&table.schema), before }
    }

    /// Whether the item with this key, which is now `after` (`None` if absent), has lost data that the write did not ask to
    /// change. False if its earlier content is unknown.
    pub(super) fn has_damaged(&self, key: &Item, after: Option<&Item>) -> bool {
        let Some(before) = self.before.get(key) else { return false };
        let mut actions = Vec::new();
        let mut is_replaced = false;

        for write in self.request.writes() {
            match &write.change {
                _ if write.table != self.schema.name || self.schema.key.extract(&write.key) != *key => {}
                Change::Delete => return false,
                Change::Put(_) => is_replaced = true,
                Change::Update(own) => actions.extend(own),
                Change::Check => {}
            }
        }

        // An update of a key attribute asks to move the item.
        if actions.iter().any(|action| self.schema.key.has(action.path().attribute())) {
            return false;
        }

        after.is_none_or(|after| !is_replaced && !members_survive(before, after, &actions, 0))
    }
}

/// The actions whose paths have this segment at this depth.
fn through<'a>(actions: &[&'a Action], depth: usize, segment: &Segment) -> Vec<&'a Action> {
    actions.iter().copied().filter(|action| action.path().0.get(depth) == Some(segment)).collect()
}

fn members_survive(old: &Item, new: &Item, actions: &[&Action], depth: usize) -> bool {
    old.iter().all(|(name, value)| {
        survives(value, new.get(name), &through(actions, depth, &Segment::Name(name.clone())), depth + 1)
    })
}

fn elements_survive(
    old: &[AttributeValue],
    new: &[AttributeValue],
    actions: &[&Action],
    depth: usize,
) -> bool {
    // Elements may have moved, but not changed their order.
    let mut rest = new.iter();

    old.iter().enumerate().all(|(index, element)| {
        let own = through(actions, depth, &Segment::Index(index));

        survives(element, None, &own, depth + 1)
            || rest.any(|new| survives(element, Some(new), &own, depth + 1))
    })
}

/// Whether `new` keeps all of `old`, except what the actions on that value, or inside it, ask to change. `depth` is the
/// number of segments in the value's path.
fn survives(old: &AttributeValue, new: Option<&AttributeValue>, actions: &[&Action], depth: usize) -> bool {
    let mut own = actions.iter().filter(|action| action.path().0.len() == depth);

    if new == Some(old) || own.any(|action| permits(action, old, new)) {
        return true;
    }

    match (old, new) {
        (M(old), Some(M(new))) => members_survive(old, new, actions, depth),
        (L(old), Some(L(new))) => elements_survive(old, new, actions, depth),
        _ => false,
    }
}

/// Whether an update action may change the value at its path from `old` to `new`, where `None` means removed.
fn permits(action: &Action, old: &AttributeValue, new: Option<&AttributeValue>) -> bool {
    match action {
        Action::Remove(_) => true,
        Action::Set(path, operand) if !reads(operand, path) => true,
        Action::Set(..) | Action::Add(..) => new.is_some_and(|new| extends(new, old)),
        Action::Delete(_, given) => {
            let mut accounted = parts(&given.canonical());
            accounted.extend(new.into_iter().flat_map(parts));

            parts(old).iter().all(|part| accounted.contains(part))
        }
    }
}

fn reads(operand: &Operand, path: &Path) -> bool {
    operand.path() == Some(path) || operand.arguments().iter().any(|argument| reads(argument, path))
}

/// Whether `new` can be `old` with something added. NULL holds no data, so a server may take it for an absent value.
fn extends(new: &AttributeValue, old: &AttributeValue) -> bool {
    if let Some((whole, part)) = new.bytes().zip(old.bytes()) {
        return whole.starts_with(part) || whole.ends_with(part);
    }

    let kept = parts(new);

    matches!((old, new), (N(_), N(_)) | (AttributeValue::Null(_), _))
        || kept.contains(old)
        || parts(old).iter().all(|part| kept.contains(part))
}

/// The elements of a list or set, or else the value itself.
fn parts(value: &AttributeValue) -> Vec<AttributeValue> {
    match value {
        L(list) => list.clone(),
        set if set.kind().is_set() => set.elements(),
        other => vec![other.clone()],
    }
}
