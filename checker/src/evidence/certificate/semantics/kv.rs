//! Strings, empty at first.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `put` s, ok or info | the string is s |
//! | `append` s, ok or info | s is its end |
//! | `get`, ok → s | it was s; null is the empty one |

use serde_json::Value;

use super::{Interpretation, Symbols, answer};
use crate::history::Operation;
use crate::specification::kv::KvOp;

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    _: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<KvOp>> {
    let text = || operation.argument().as_str().map(str::to_owned);
    let full = match operation.f() {
        "put" => KvOp::Put(text()?),
        "append" => KvOp::Append(text()?),
        "get" if !operation.is_eventual() => {
            let seen = answer(operation)?.as_str().unwrap_or_default();
            return Some(Interpretation::look(KvOp::Get(seen.to_owned())));
        }
        _ => return None,
    };
    let brings = (symbols.of(operation.argument()), u32::from(matches!(full, KvOp::Put(_))));
    Some(Interpretation::free(full, brings))
}
