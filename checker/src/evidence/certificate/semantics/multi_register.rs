//! Several registers, all absent at first.
//!
//! | operation and outcome | what it did, at one moment |
//! |---|---|
//! | `txn`, ok | each `["r", k, v]` of the response saw v in k, each `["w", k, v]` left it there |
//! | `txn`, info | its `["w", k, v]` left v in k |

use serde_json::Value;

use super::{Interpretation, Symbols, Weak, answer};
use crate::history::Operation;
use crate::specification::multi_register::{Txn, TxnStep};
use crate::specification::register::ABSENT;

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    untold: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<Txn>> {
    let is_write = |step: &&'h Value| step.get(0).and_then(Value::as_str) == Some("w");
    let mut named = |step: &'h Value| {
        let (register, value) = (symbols.of(step.get(1)?), symbols.of(step.get(2)?));
        Some(if is_write(&step) { TxnStep::Write(register, value) } else { TxnStep::Read(register, value) })
    };
    let asked = operation.argument().as_array()?;
    let writes: Vec<TxnStep> = asked.iter().filter(is_write).filter_map(&mut named).collect();
    let answered = answer(operation).filter(|_| !operation.is_eventual()).and_then(Value::as_array);
    let full = answered.map_or_else(
        || writes.clone(),
        |steps| {
            let is_told =
                |step: &&'h Value| is_write(step) || step.get(1).is_none_or(|k| !untold.contains(&k));
            steps.iter().filter(is_told).filter_map(&mut named).collect()
        },
    );
    if full.is_empty() {
        return None;
    }
    let written = writes.iter().filter_map(|step| match *step {
        TxnStep::Write(register, value) => Some((register, value)),
        TxnStep::Read(..) => None,
    });
    let mut brings: Vec<_> = written.collect();
    brings.sort_unstable();
    brings.dedup();
    let deletes = brings.iter().any(|&(_, value)| value == ABSENT);
    let weak = Weak { op: Txn(writes), is_free: !deletes, brings };
    Some(Interpretation { full: Txn(full), weak: Some(weak).filter(|weak| !weak.brings.is_empty()) })
}
